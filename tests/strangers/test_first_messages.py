"""A short program reaches a paired member that is busy during or after its move to the encrypted port."""

import socket
import time

import pytest

import zyre
from tests.support.computers import meet
from tests.support.nodes import expect, until
from zyre.core.host import DISCOVERY_PERIOD
from zyre.endpoint import Endpoint
from zyre.engine.listening import was_used_lately
from zyre.engine.security.zap_handler import ZapHandler

pytestmark = pytest.mark.slow

#: Seconds. This is longer than a program that doesn't wait for the member takes to send and to close its sockets.
BUSY = 2.0


def shout_and_end(own, member, **options):
    sender = own("short", **options)
    assert sender.shout("CREW", "go") == 1
    sender.stop()
    assert expect(member, zyre.Shout).text == "go"


def test_a_member_that_follows_the_redirect_late_gets_the_first_shout(own, monkeypatch):
    member = own(
        "member",
        groups=["CREW"],
        config=zyre.NodeConfig(timing=zyre.Timing(beacon=60, evasive=120, silent=200, expired=300)),
    )
    time.sleep(2 * DISCOVERY_PERIOD)  # until its first beacons are over
    redirects, end = member._host._redirects, time.monotonic() + BUSY
    read = redirects._read
    monkeypatch.setattr(redirects, "_read", lambda link: time.monotonic() < end or read(link))
    shout_and_end(own, member, config=zyre.NodeConfig())


def test_a_member_that_accepts_the_encrypted_connection_late_gets_the_first_shout(own, monkeypatch):
    *witnesses, member = own("first"), own("second"), own("member", groups=["CREW"])
    meet(*witnesses, member)
    domain, end = member._host.paired_port._token.encode(), time.monotonic() + BUSY / 2
    answer = ZapHandler._answer

    def answer_late(handler, frames):
        return [] if domain in frames and time.monotonic() < end else answer(handler, frames)

    monkeypatch.setattr(ZapHandler, "_answer", answer_late)
    shout_and_end(own, member, config=zyre.NodeConfig(timing=zyre.Timing(handshake=BUSY)))


def test_a_new_node_avoids_the_port_of_one_whose_encrypted_connection_is_still_unread(own):
    earlier = own("earlier")
    plain = Endpoint.parse(earlier.endpoint)
    encrypted = plain.with_key(earlier._host.machine._own_hello.locality.key).paired_port
    with socket.create_connection(("127.0.0.1", encrypted)) as busy_member:
        assert busy_member.recv(1)
        earlier.stop()
        until(lambda: not was_used_lately("*", plain.port), "the end of the listener")
        assert Endpoint.parse(own("later").endpoint).port != plain.port
