"""Only a peer that can pair gets the advice to run ``zyre pair``."""

import pytest

import zyre
from tests.support.nodes import until
from zyre.identity import GuestId
from zyre.services.trust import advice_on_members, pairing_advice
from zyre.triggers import Rule
from zyre.triggers.strangers import Strangers
from zyre.version import PROTOCOL
from zyre.wire.guests import BROKER, NO_NODE_HEADER, ROUTE_HEADER

GATEWAY = zyre.PeerId("B" * 32)


def peer(name, *, protocol=0, via=None, headers=None):
    uuid = zyre.PeerId(name.encode().hex().upper().ljust(32, "0"))
    return zyre.Peer(GuestId(uuid, via) if via else uuid, name, "", headers or {}, frozenset(), "", protocol=protocol)


@pytest.mark.parametrize(
    ("refused", "remedy"),
    [
        (peer("old", protocol=1), "upgrade zyre there"),
        (peer("far and old", protocol=1, via=GATEWAY, headers={ROUTE_HEADER: GATEWAY}), "upgrade zyre there"),
        (peer("pyre"), "open=True"),
        (peer("bulb", via=GATEWAY), "zyre keys device"),
        (peer("far bulb", via=GATEWAY, headers={ROUTE_HEADER: GATEWAY, NO_NODE_HEADER: "1"}), "zyre keys device"),
        (peer("far", via=GATEWAY, headers={ROUTE_HEADER: GATEWAY}), "each bridge"),
        (peer("client", via=GATEWAY, headers={NO_NODE_HEADER: BROKER}), "broker with --open"),
    ],
    ids=lambda value: getattr(value, "name", ""),
)
def test_a_peer_that_cannot_pair_has_its_own_remedy(refused, remedy):
    advice = pairing_advice([refused])
    assert (advice.startswith(repr(refused.name)), remedy in advice, "zyre pair" in advice) == (True, True, False)


def test_each_member_is_named_once_with_its_remedy():
    members = [peer("old", protocol=1), peer("eve", protocol=PROTOCOL), peer("pyre")]
    advice = advice_on_members(members, members)
    assert [advice.count(repr(one.name)) for one in members] == [1, 1, 1]
    assert "; 'eve' is here but not paired; run `zyre pair` on both" in advice
    assert advice_on_members(members[1:], []) == ""


def test_a_trigger_does_not_advise_pairing_for_a_plain_sender(own, stranger, caplog):
    pump, strangers = own("pump", groups=["PUMP"]), Strangers(Rule("shout", groups="PUMP"))
    sender = stranger("sensor", extensions=())
    until(lambda: sender.peers_in("PUMP"))
    sender.shout("PUMP", "off")
    until(lambda: [strangers.take(event) for event in pump.stream().until(0.05)] and "'sensor'" in caplog.text)
    assert ("open=True" in caplog.text, "zyre pair" in caplog.text) == (True, False)
