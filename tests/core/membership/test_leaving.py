"""The last beacon of a peer overtakes its last messages."""

import pytest

from tests.core.rig import Rig
from zyre.core.effects import LinkRefused
from zyre.events import Exit, Whisper
from zyre.wire import zre
from zyre.wire.extensions import EXTENSION_HEADER


@pytest.fixture
def peer():
    rig = Rig(extensions=["goodbye"])
    peer = rig.ready(headers={EXTENSION_HEADER: "goodbye"})
    peer.beacon(port=0)
    return peer


def test_a_pause_of_the_receiver_loses_no_message(peer):
    """Regression test: after the pause, a timer removed the peer before its messages were read."""
    peer.rig.now += 2
    peer.rig.machine.handle_timeout(peer.rig.now)
    peer.whisper(b"last words")
    peer.send(zre.GOODBYE)
    assert [type(event) for event in peer.rig.events()] == [Whisper, Exit]


def test_the_peer_stays_while_its_messages_arrive(peer):
    for _ in range(10):
        peer.rig.run_for(0.4)
        peer.whisper(b"late")
    assert [type(event) for event in peer.rig.events()] == [Whisper] * 10


def test_a_peer_has_left_and_not_crashed_if_its_goodbye_is_lost(peer):
    for _ in range(2):
        peer.rig.machine.receive_report(LinkRefused(peer.link), peer.rig.now)
        peer.rig.run_for(0.3)
    assert [event.reason for event in peer.rig.events()] == ["left"]
