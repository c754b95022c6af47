"""Failure detector: signs of life, and the results of checks."""

import pytest

from tests.core.rig import Rig, names
from zyre.config import Timing
from zyre.core.effects import (
    Broadcast,
    LinkAnswered,
    LinkBlocked,
    LinkLost,
    LinkWritable,
    OpenLink,
    Probe,
    Send,
)
from zyre.events import Evasive, Exit, Returned
from zyre.sim import World
from zyre.wire import zre
from zyre.wire.zre import identity_frame


def beacons_only(peer, seconds):
    for _ in range(seconds):
        peer.rig.run_for(1.0)
        peer.beacon()


def sleep(rig, seconds):
    """Suspend the process, and continue with a timer that is that late."""
    rig.now += seconds
    rig.machine.handle_timeout(rig.now)


# -- beacons alone -----------------------------------------------------------------------------------------------------


def test_a_peer_that_only_beacons_gets_a_ping_now_and_then(rig, peer):
    beacons_only(peer, 9)
    assert rig.commands() == []
    beacons_only(peer, 4)
    assert set(rig.commands()) == {"PING"}
    peer.send(zre.PING_OK)
    beacons_only(peer, 9)
    assert rig.commands() == []
    assert rig.events() == []


def test_the_ping_interval_grows_with_the_number_of_peers():
    rig = Rig(timing=Timing(prove=4.0, prove_next=2.0))
    peers = [rig.ready(number) for number in (1, 2, 3)]
    rig.commands()
    for second in range(1, 8):
        rig.run_for(1.0)
        for peer in peers:
            peer.beacon()
        assert ("PING" in rig.commands()) is (second > 6), f"three times two seconds, and it is {second}"


def test_one_ping_proves_the_link_to_both_nodes():
    world = World(1)
    nodes = [world.node(name) for name in ("a", "b")]
    world.run_for(3.0)
    before = [node.machine.counters.sent for node in nodes]
    world.run_for(100.0)
    said = [node.machine.counters.sent - sent for node, sent in zip(nodes, before, strict=True)]
    assert said[0] == said[1], "a question or its answer"
    assert 7 <= said[0] <= 10


def test_a_dead_link_is_noticed_although_beacons_arrive(rig, peer):
    beacons_only(peer, 14)
    assert rig.events() == []
    beacons_only(peer, 30)
    assert names(rig.events()) == ["Evasive", "Silent", "Exit"], "and it does not enter again without a word"


def test_a_full_link_that_accepts_more_is_a_sign_of_life(rig, peer):
    rig.machine.outgoing.whisper(peer.id, (b"x",))
    for _ in range(40):
        *_, waiting = (effect for effect in rig.effects() if isinstance(effect, Send))
        rig.machine.receive_report(LinkBlocked(peer.link, waiting.frames), rig.now)
        rig.run_for(1.0)
        rig.machine.receive_report(LinkWritable(peer.link), rig.now)
    assert rig.events() == [], "neither a beacon nor a message came"
    rig.run_for(40.0)
    assert names(rig.events()) == ["Evasive", "Silent", "Exit"]


def test_room_in_a_link_that_was_not_full_is_no_sign_of_life(rig):
    link = rig.ready().link
    for _ in range(40):
        rig.run_for(1.0)
        rig.machine.receive_report(LinkWritable(link), rig.now)
    assert names(rig.events()) == ["Evasive", "Silent", "Exit"]


def test_a_message_ends_the_doubt(rig, peer):
    beacons_only(peer, 17)
    assert names(rig.events()) == ["Evasive"]
    peer.send(zre.PING_OK)
    assert names(rig.events()) == ["Returned"]
    beacons_only(peer, 9)
    assert rig.events() == []


def test_after_a_lost_connection_beacons_count_only_once_a_probe_succeeds(rig):
    peer, other = rig.ready(1), rig.ready(2)
    for each in (peer, other):
        rig.machine.receive_report(LinkLost(identity_frame(each.id.octets)), rig.now)
    rig.machine.receive_report(LinkAnswered(other.link), rig.now)
    for _ in range(6):
        rig.run_for(1.0)
        peer.beacon()
        other.beacon()
    assert rig.events() == [Evasive(peer.id, "peer1")]


def test_the_endpoint_of_an_evasive_peer_is_probed(rig, peer):
    rig.run_for(4.9)
    assert Probe not in {type(effect) for effect in rig.effects()}
    rig.run_for(0.2)
    assert Probe(peer.link, peer.endpoint) in rig.effects()


# -- our own sleep -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("seconds", [7.0, 9.0, 60.0, 86400.0])
def test_after_our_sleep_the_silence_of_every_peer_starts_again(seconds, rig, peer):
    rig.run_for(4.0)
    sleep(rig, seconds)
    rig.run_for(0.9)
    assert rig.events() == []
    peer.send(zre.PING_OK)
    rig.run_for(4.0)
    assert rig.events() == []


def test_after_our_sleep_beacons_go_out_and_every_peer_gets_a_ping(rig, peer):
    rig.run_for(2.0)
    rig.effects()
    sleep(rig, 60.0)
    effects = rig.effects()
    assert Broadcast in {type(effect) for effect in effects}
    peer.send(zre.PING_OK)
    rig.run_for(1.1)
    assert len(rig.beacons()) == 4


def test_a_busy_computer_does_not_send_more_messages_after_each_delay(rig, peer):
    """A regression: in large clusters, the PINGs and beacons after each delay caused the next one."""
    counts = []
    for _ in range(12):
        sleep(rig, 6.0)
        peer.whisper(b"still here")
        counts.append(rig.commands(peer).count("PING"))
    assert sum(counts) == 6


def test_a_dead_peer_expires_even_if_every_timer_is_late(rig, peer):
    for _ in range(100):
        rig.now = rig.machine.next_timeout() + 0.3
        rig.machine.handle_timeout(rig.now)
    assert Exit(peer.id, "peer1", "expired") in rig.events()


def test_a_silent_peer_returns_with_its_first_message(rig, peer):
    rig.run_for(8.0)
    peer.whisper(b"here")
    assert names(rig.events()) == ["Evasive", "Silent", "Returned", "Whisper"]


# -- peers that were removed -------------------------------------------------------------------------------------------


def test_an_expired_peer_that_still_sends_gets_a_hello_at_its_last_address(rig, peer):
    """The peer slept and does not know that it was removed. It need not wait for a beacon."""
    rig.run_for(11.0)
    rig.effects()
    peer.send(zre.PING)
    assert [effect.endpoint for effect in rig.effects() if isinstance(effect, OpenLink)] == [peer.endpoint]
    peer.send(zre.PING)
    assert rig.effects() == [], "once"
    peer.hello()
    assert names(rig.events()) == ["Evasive", "Silent", "Exit", "Enter"]


def test_a_late_message_of_a_peer_that_left_causes_no_hello(rig, peer):
    peer.send(zre.GOODBYE)
    rig.effects()
    peer.whisper(b"late")
    assert rig.effects() == []


def test_short_timeouts_work_with_the_other_defaults():
    rig = Rig(timing=Timing(evasive=0.2, silent=0.4, expired=1.0))
    peer = rig.ready()
    rig.run_for(0.3)
    peer.beacon()
    rig.run_for(0.9)
    peer.send(zre.PING_OK)
    assert [type(event) for event in rig.events()].count(Returned) == 2
    rig.run_for(1.1)
    assert rig.events()[-1] == Exit(peer.id, "peer1", "expired")


def test_five_seconds_of_delay_are_a_sleep_but_not_twice_in_a_row(rig, peer):
    on_late = rig.machine._membership.failure_detector.on_late
    assert [on_late(late, now) for late, now in ((4.5, 105), (5.0, 110), (5.0, 119), (5.0, 120))] == [
        False,
        True,
        False,
        True,
    ]


@pytest.mark.parametrize(("silence", "is_doubted"), [(14.5, False), (15.0, True)])
def test_a_test_connection_restores_trust_only_soon_after_the_last_message(rig, peer, silence, is_doubted):
    detector = rig.machine._membership.failure_detector
    detector.doubt_link(peer.record)
    detector.trust_link(peer.record, rig.now + silence)
    assert peer.record.doubted == is_doubted
