"""Access to a gossip hub: many refused handshakes from one address, and keys that change."""

from functools import partial

import pytest

import zyre
from tests.support.nodes import expect
from zyre import Enter
from zyre.engine.gossip.access import HubSecurity
from zyre.engine.security.certificate_files import new_certificate
from zyre.engine.security.curve_protection import CertificateProtection
from zyre.security.access_rules import Access
from zyre.wire.security.zap import ZapRequest

plain = partial(zyre.Node, interface="lo", port=0)


def test_an_address_above_the_limit_is_judged_from_memory():
    looked = []
    known = []

    def judge(address, key):
        looked.append(address)
        return "unknown key"

    protection = CertificateProtection(new_certificate(), Access(certificates="*"))
    security = HubSecurity(protection, judge, lambda address, key: None if key in known else "unknown key", 3)

    def ask(address):
        return security._answer(ZapRequest(b"1", "domain", address, "CURVE", bytes(32)))

    assert [ask("10.0.0.1") for _ in range(5)] == [None] * 5
    assert looked == ["10.0.0.1"] * 3
    assert ask("10.0.0.2") is None
    assert looked[3:] == ["10.0.0.2"], "others are looked into"
    known.append("0" * 40)
    assert ask("10.0.0.1") == "0" * 40, "who belongs gets in from there"


@pytest.mark.slow
@pytest.mark.lan
def test_a_hub_uses_the_keys_of_the_current_secret():
    old, new = "the former secret", "the secret of today"
    with plain("hub", secret=old) as hub:
        endpoint = hub.gossip_bind("tcp://127.0.0.1:*")
        with plain("member", secret=old, gossip_connect=endpoint) as member:
            expect(member, Enter, name="hub")
            for node in (hub, member):
                node.set_secret([new, old])
            with plain("late", secret=new, gossip_connect=endpoint) as late:
                assert {expect(late, Enter).name, expect(late, Enter).name} == {"hub", "member"}
                expect(member, Enter, name="late")
