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


def pause(rig, seconds):
    rig.now += seconds
    rig.machine.handle_timeout(rig.now)


def test_a_pause_of_the_receiver_loses_no_message(peer):
    """Regression test: after the pause, a timer removed the peer before its messages were read."""
    pause(peer.rig, 2)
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


@pytest.mark.parametrize("seconds", [0, 0.15])
def test_a_plain_peer_stays_until_its_messages_are_read(seconds):
    """Regression test: libzyre and pyre send no GOODBYE, and were removed at a fixed time."""
    rig = Rig()
    peer = rig.ready()
    peer.beacon(port=0)
    pause(rig, seconds)
    for _ in range(10):
        peer.whisper(b"late")
        rig.run_for(0.4)
    rig.run_for(0.3)
    assert [type(event) for event in rig.events()] == [Whisper] * 10 + [Exit]


def test_a_plain_peer_leaves_although_every_timer_is_late():
    rig = Rig()
    rig.ready().beacon(port=0)
    for _ in range(5):
        pause(rig, 0.15)
    assert [event.reason for event in rig.events()] == ["left"]
