"""When batches open and close, and what senders do at full queues: in virtual time, without sockets."""

import operator
import threading
from collections import defaultdict
from unittest.mock import Mock

import pytest

from tests.core.rig import Rig, peer_id
from tests.engine.helpers import instant_engine
from zyre.config import Limits
from zyre.core.driver import Driver
from zyre.core.effects import LinkWritable
from zyre.core.host import Lifecycle
from zyre.core.messaging.outcome import Outcome
from zyre.engine.sending import batching, sending
from zyre.engine.sending.waiting_senders import FullLinks
from zyre.wire import zre


class Desk:
    """The sending side of a node with two plain peers in the group G."""

    def __init__(self, time):
        self.time, self.rig, self.got = time, Rig(limits=Limits(link_messages=10)), defaultdict(list)
        self.slow, self.quick = (self.rig.ready(number, groups=("G",)) for number in (1, 2))
        self.driver = Driver(self.rig.machine, links=self, transport=None, clock=time, alarm=Mock(), deliver=len)
        self.sending = sending.Sending(threading.Lock(), self.driver, Mock(wait=time.sleep), 1.0, guard=operator.call)
        self.sending.lifecycle, self.batches = Lifecycle.RUNNING, self.sending.send_batches

    def send(self, link, frames):
        self.got[link] += frames[1:]
        return True

    def whisper(self, count=1, size=1):
        for _ in range(count):
            self.sending.whisper(self.quick.id, (bytes(size),))

    def shout(self, count=1, group="G"):
        return [self.sending.shout(group, (b"x",)) for _ in range(count)][-1]

    def block(self):
        """Fill the connection and the queue of the slow peer."""
        self.slow.record.blocked = True
        assert Outcome.BLOCKED in [self.driver.whisper(self.slow.id, (b"filling",)) for _ in range(10)]

    def unblock(self):
        self.driver.on_report(LinkWritable(self.slow.link))


@pytest.fixture
def desk(virtual):
    return Desk(virtual(batching, sending))


@pytest.mark.parametrize(("count", "size", "waiting"), [(18, 1, 0), (19, 4096, 1), (19, 4097, 0), (35, 4096, 1)])
def test_small_messages_in_quick_succession_wait_until_their_batch_is_full_or_the_program_waits(
    desk, count, size, waiting
):
    desk.whisper(count, size)
    assert len(desk.got[desk.quick.link]) == count - waiting
    desk.sending.flush_batches()
    assert len(desk.got[desk.quick.link]) == count


def test_shouts_to_changing_or_empty_groups_open_no_batch(desk):
    for _ in range(20):
        desk.shout()
        desk.shout(group="empty")
    desk.shout(20, "empty")
    assert not desk.batches.all


def test_a_batch_stays_open_while_it_collects_32_messages_in_a_millisecond(desk):
    desk.whisper(18)
    for count, is_open in ((32, True), (31, False)):
        assert desk.sending.alarm.deadline == desk.time.at + 0.001
        desk.whisper(count)
        desk.time.ring(desk.sending.alarm)
        assert bool(desk.batches.all) == is_open


def test_whispers_take_the_place_of_a_batch_of_shouts(desk):
    desk.shout(20)
    desk.whisper(20)
    assert (list(desk.batches.groups), list(desk.batches.open)) == ([], [desk.quick.id])


def test_a_member_that_is_behind_holds_up_only_its_own_messages(desk):
    desk.shout(20)
    desk.block()
    peers = [desk.slow.id, desk.quick.id, peer_id(9)]
    assert desk.sending.tell(peers, (b"service",)) == [desk.slow.id]
    assert (desk.got[desk.quick.link][-3:], desk.batches.fates.in_flight) == ([b"x", b"x", b"service"], 2)
    desk.unblock()
    assert desk.sending.shout_to_nowait(desk.slow.id, "G", (b"last",)) is Outcome.SENT
    assert desk.got[desk.slow.link][-3:] == [b"x", b"x", b"last"]


def test_a_stopping_node_counts_the_shouts_that_a_member_has_not_taken(desk):
    desk.shout(20)
    desk.block()
    desk.batches.close_all()
    assert desk.rig.machine.counters.dropped == {"peer_slow": 2}


def test_a_shout_waits_for_a_full_queue_as_long_as_the_patience(desk):
    desk.block()
    assert (desk.shout(), desk.time.at) == (1, 101.0)


@pytest.mark.parametrize("end", [FullLinks.on_maybe_writable, FullLinks.on_closed])
def test_a_full_link_is_watched_until_it_has_room_or_is_closed(end):
    links = FullLinks(threading.RLock(), lambda link: True, instant_engine())
    links.on_blocked(1, 7)
    links.engine.poke = lambda descriptor: links.engine.watch.call_args.args[1]()
    links.engine.unwatch.reset_mock()
    end(links, 1)
    links.engine.unwatch.assert_called_once_with(7)


def test_a_later_shout_does_not_overtake_those_for_which_a_member_is_behind(desk):
    _, behind = batching._shout_skipping(desk.driver, "G", [(b"later",)], {desk.slow.id})
    assert (behind, desk.got[desk.quick.link]) == ([(desk.slow.id, 0)], [b"later"])


def test_a_batch_ends_with_its_peer(desk):
    desk.whisper(20)
    batch = desk.batches.open[desk.quick.id]
    desk.quick.send(zre.GOODBYE)
    desk.rig.effects()
    desk.sending.flush_batches()
    assert batch.has_no_recipients


@pytest.mark.parametrize(("life", "sent"), [(Lifecycle.RUNNING, [b"late"]), (Lifecycle.STOPPED, [])])
def test_a_message_in_a_batch_that_has_just_closed_is_sent_if_the_node_runs(desk, life, sent):
    batch, desk.sending.lifecycle = batching.PeerBatch(desk.quick.id, 1, print), life
    batch.pending.append((b"late",))
    desk.sending._on_late_append(batch)
    assert (desk.got[desk.quick.link], batch.pending) == (sent, [])


def test_a_check_needs_no_lock_while_the_sender_fills_batches_and_the_next_one_sends_the_rest(desk):
    desk.whisper(1500)
    desk.sending.alarm.deadline = 0.0
    lock, desk.sending._lock = desk.sending._lock, None
    desk.sending.alarm.callback()
    assert len(desk.got[desk.quick.link]) < 1500
    assert desk.sending.alarm.deadline > 0
    desk.sending._lock = lock
    desk.sending.alarm.callback()
    assert len(desk.got[desk.quick.link]) == 1500


@pytest.mark.parametrize("verb", ["whisper", "shout"])
def test_a_late_message_for_a_closed_batch_loses_nothing_of_the_next_batch(desk, verb):
    """The closed batch once removed the new one from the table, with its messages."""
    getattr(desk, verb)(25)
    [closed] = desk.batches.all
    desk.batches._close(closed)
    getattr(desk, verb)(25)
    closed.pending.append((b"late",))
    closed.on_late_append(closed)
    desk.sending.flush_batches()
    assert len(desk.got[desk.quick.link]) == 51


def test_the_end_of_a_flood_has_acknowledgements_read_only_if_it_waits_for_room(desk):
    desk.shout(20)
    desk.sending.alarm.callback()
    assert not desk.sending.full_links.on_wait.called
    desk.shout(20)
    desk.block()
    desk.sending.alarm.callback()
    assert desk.sending.full_links.on_wait.called
