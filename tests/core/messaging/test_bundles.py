"""Bundles between simulated nodes: messages arrive as if sent one by one, and are counted correctly."""

import pytest

from tests.core.rig import Rig, fates
from tests.support.extensions import without
from zyre.config import Limits, NodeConfig
from zyre.core.effects import LinkBlocked, LinkWritable, Send
from zyre.core.messaging.outcome import Outcome
from zyre.core.peers.outqueue import window_of
from zyre.events import Shout, Whisper
from zyre.sim import World
from zyre.sim.checks.checkers import all_checkers
from zyre.statistics import Fates
from zyre.wire import bundle

PLAIN = ()
#: The sender in these tests has no direct connections: they lose nothing, and add messages of their own.
ZEROMQ = without("direct", "durable")
MANY = [b"text %d" % number for number in range(20)]


def trio(*extensions, limits=None):
    world = World(1, checkers=all_checkers())
    nodes = [
        world.node(name, groups=["G"], extensions=each, config=NodeConfig(limits=limits or Limits()))
        for name, each in zip(("alice", "bob", "carol"), (ZEROMQ, *extensions), strict=False)
    ]
    world.run_for(2)
    return world, nodes


def heard(node):
    return [event.content[0] for event in node.events if isinstance(event, (Whisper, Shout))]


def messages(node):
    return node.host.statistics().messages_sent


def test_a_bundle_is_one_frame_only_for_peers_that_support_it():
    world, (alice, bob, carol) = trio(None, PLAIN)
    before = messages(alice)
    assert alice.bundle(bob, MANY) == 20
    assert messages(alice) == before + 2  # the bundle, after a request to count (TALLY 0)
    assert alice.bundle(carol, MANY) == 20
    assert messages(alice) == before + 22
    world.run_for(3)
    assert heard(bob) == heard(carol) == MANY
    assert fates(alice) == Fates(offered=40, delivered=20, unknown=20)


def test_order_is_kept_between_bundled_and_other_messages():
    world, (alice, bob) = trio(None)
    alice.whisper(bob, b"first")
    alice.bundle(bob, [b"a", b"bb"])
    alice.shout("G", b"between")
    alice.bundle(bob, [b"c", b"d"], group="G")
    alice.whisper(bob, b"last")
    world.run_for(1)
    assert heard(bob) == [b"first", b"a", b"bb", b"between", b"c", b"d", b"last"]
    assert [type(event) for event in bob.events[-3:]] == [Shout, Shout, Whisper]


def test_bundled_shouts_reach_all_members_with_and_without_support():
    world, (alice, bob, carol) = trio(None, PLAIN)
    assert alice.shout_many("G", MANY) == 40
    world.run_for(1)
    assert heard(bob) == heard(carol) == MANY
    carol.leave("G")
    world.run_for(1)
    assert alice.shout_many("G", MANY) == 20
    assert alice.bundle(carol, MANY, group="G") == 0
    world.run_for(3)
    assert fates(alice) == Fates(offered=80, delivered=40, unknown=20, refused=20)


def test_a_bundle_for_an_absent_peer_is_refused():
    world, (alice, bob) = trio(None)
    bob.stop()
    world.run_for(1)
    assert alice.bundle(bob, MANY) == 0
    assert alice.host.statistics().dropped == {"absent": 20}
    assert fates(alice) == Fates(offered=20, refused=20)


def test_each_message_of_a_bundle_lost_in_a_reset_is_counted():
    world, (alice, bob) = trio(None)
    alice.bundle(bob, MANY)
    world.run_for(2)
    alice.bundle(bob, MANY)
    world.reset(alice, bob)
    world.run_for(3)
    assert fates(alice) == Fates(offered=40, delivered=20, lost=20)


def test_the_number_of_unconfirmed_messages_is_limited():
    """A peer that reads nothing blocks its sender at the window limit. The sender continues when the peer
    reads again."""
    limits = Limits(link_messages=50, inbox_messages=50)
    world, (alice, bob) = trio(None, limits=limits)
    sent = 0
    while alice.bundle(bob, MANY):
        sent += 20
    assert window_of(limits) <= sent < window_of(limits) + 20
    assert fates(alice) == Fates(offered=sent, in_flight=sent)
    room = []
    alice.host.sending.on_capacity(lambda: room.append(True))
    world.run_for(2)
    assert room
    assert alice.bundle(bob, MANY) == 20
    world.run_for(3)
    assert heard(bob) == [*MANY * (sent // 20), *MANY]
    assert fates(alice) == Fates(offered=sent + 20, delivered=sent + 20)


def test_a_shed_peer_gets_bundles_again_after_it_reads():
    world, (alice, bob) = trio(None, limits=Limits(link_messages=20, inbox_messages=20))
    while alice.bundle(bob, MANY):
        pass
    alice.host.sending.start_dropping(bob.uuid)
    assert alice.bundle(bob, MANY) == 0
    assert not alice.whisper(bob, b"x")
    assert alice.host.statistics().dropped == {"peer_slow": 21}
    world.run_for(3)
    assert alice.bundle(bob, MANY) == 20
    world.run_for(3)
    assert fates(alice) == Fates(offered=81, delivered=60, refused=21)


def test_waiting_senders_are_woken_when_a_full_peer_disappears():
    world, (alice, bob) = trio(None, limits=Limits(link_messages=20, inbox_messages=20))
    while alice.bundle(bob, MANY):
        pass
    room = []
    alice.host.sending.on_capacity(lambda: room.append(True))
    bob.kill()
    world.run_for(15)
    assert room
    assert alice.bundle(bob, MANY) == 0


def test_a_sender_refused_by_a_full_link_is_woken_when_it_has_room():
    """The sender's queue is empty, but too many messages are unconfirmed."""
    limits = Limits(link_messages=50, inbox_messages=50)
    rig = Rig(extensions=("bundle", "tally"), limits=limits)
    peer = rig.ready(headers={"X-ZYRE-EXT-2": "bundle tally"})
    rig.machine.join("A", rig.now)
    (join,) = (effect for effect in rig.machine.effects if isinstance(effect, Send))
    while peer.record.counters.unsettled < window_of(limits):
        assert rig.machine.bundles.bundle(peer.id, "", [(b"x",)] * 20) is Outcome.SENT
    rig.machine.effects.clear()
    rig.machine.receive_report(LinkBlocked(peer.link, join.frames), rig.now)
    assert rig.machine.bundles.bundle(peer.id, "", [(b"x",)] * 20) is Outcome.BLOCKED
    assert not rig.machine.settled
    rig.machine.receive_report(LinkWritable(peer.link), rig.now)
    assert rig.machine.settled, "who waits for room looks again"


@pytest.mark.parametrize("contents", [[b""], [], [b"hello", b""]])
def test_a_malformed_bundle_is_counted_and_ignored(contents):
    rig = Rig(extensions=("bundle", "tally"))
    peer = rig.ready(headers={"X-ZYRE-EXT-2": "bundle tally"})
    fields, body = bundle.encode_bundle("", [(b"hello",)])
    peer.send(bundle.BUNDLE, fields, *contents)
    assert rig.count("frame_malformed") == 1
    peer.send(bundle.BUNDLE, fields, body)
    assert [event for event in rig.events() if isinstance(event, Whisper)] == [Whisper(peer.id, peer.name, (b"hello",))]
