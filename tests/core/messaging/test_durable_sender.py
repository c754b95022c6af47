"""Durable streams in the simulator, with a modelled disk: each message is processed once, despite crashes."""

import random
from collections import OrderedDict

import pytest

from tests.core.rig import LOCALITY, Foreign, Rig, fates, peer_id
from tests.support.seeds import seeds
from zyre.config import Limits, NodeConfig, Timing
from zyre.core.effects import Discard, NotPersisted, Persisted, Restored, Send, StoredMessage, Taken
from zyre.core.host import Empty
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.core.messaging.durable_stream import DurableOutbox
from zyre.core.messaging.outcome import Outcome
from zyre.events import DurableShout, DurableWhisper, Enter
from zyre.fates import Fate, Fates
from zyre.sim import World
from zyre.sim.checks.checkers import all_checkers
from zyre.sim.node import Receipt
from zyre.wire import batch, durable, zre
from zyre.wire.extensions import decode_extension, encode_extension


class Program:
    """Reads a node's events across restarts, and stores the number of the last message together with its work."""

    def __init__(self, world, node, *, reads=True):
        self.world, self.node, self.reads = world, node, reads
        self.done = []
        self.again = 0
        self._last = (0, 0)
        self._run()

    def _run(self):
        if self.reads and self.node.alive and not self.node.host.stalled:
            try:
                while True:
                    self.take(self.node.host.event_queue.get_nowait())
            except Empty:
                pass
        self.world.after(0.01, self._run)

    def take(self, event):
        if isinstance(event, (DurableWhisper, DurableShout)):
            if (place := (event.stream, event.number)) <= self._last:
                self.again += 1
                return
            self._last = place
            self.done.append(event.content[0])


def pair(seed=1, *, reads=True, **config):
    world = World(seed, checkers=all_checkers(), trace=False)
    settings = NodeConfig(**config)
    alice, bob = (world.node(name, groups=["G"], config=settings, store=True) for name in ("alice", "bob"))
    world.run_until(lambda: len(alice.peers) == len(bob.peers) == 1, 10)
    return world, alice, bob, Program(world, bob, reads=reads)


def numbers(first, last):
    return [b"%d" % number for number in range(first, last)]


def disk(node):
    return node.host.store


def test_a_message_is_stored_then_processed_then_confirmed_and_deleted():
    world, alice, bob, program = pair(reads=False)
    receipt = alice.keep(bob, b"0", b"more")
    assert not receipt.stored
    world.run_for(1)
    assert receipt.stored
    assert receipt.fate is None, "it waits in the event queue, which is not enough"
    assert bob.events[-1] == DurableWhisper(alice.uuid, "alice", (b"0", b"more"), alice.host.profile.incarnation, 1)
    assert disk(alice)._letters
    program.reads = True
    world.run_for(1)
    assert receipt.fate is Fate.DELIVERED
    assert fates(alice) == Fates(offered=1, delivered=1) == alice.machine.transfers.fates(bob.uuid)
    assert not disk(alice)._letters


def test_nothing_is_sent_before_it_is_on_disk():
    world, alice, bob, _ = pair()
    disk(alice)._agenda.at(world.now() + 0.001, lambda: None)
    alice.keep(bob, b"0")
    alice.kill()
    world.run_for(1)
    assert not [event for event in bob.events if isinstance(event, DurableWhisper)]


def test_whispers_and_shouts_share_one_order():
    world, alice, bob, program = pair()
    for number in range(6):
        alice.keep(bob, b"%d" % number, group="G" if number % 2 else "")
    world.run_for(1)
    kinds = [type(event) for event in bob.events if isinstance(event, (DurableWhisper, DurableShout))]
    assert kinds == [DurableWhisper, DurableShout] * 3
    assert program.done == numbers(0, 6)


def test_many_messages_pass_a_small_window():
    world, alice, bob, program = pair(limits=Limits(window_messages=50, window_bytes=5000))
    receipts = [alice.keep(bob, b"%d" % number, bytes(300)) for number in range(2000)]
    world.run_until(lambda: all(receipt.fate for receipt in receipts), 60)
    assert program.done == numbers(0, 2000)
    assert {receipt.fate for receipt in receipts} == {Fate.DELIVERED}


def test_a_program_that_does_not_read_receives_at_most_one_window():
    world, alice, bob, program = pair(reads=False, limits=Limits(window_messages=50))
    for number in range(500):
        alice.keep(bob, b"%d" % number)
    world.run_for(30)
    assert len(bob.host.event_queue) == 50
    program.reads = True
    world.run_for(5)
    assert program.done == numbers(0, 500)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(2)))
def test_resets_cause_no_loss_and_no_duplicates(seed):
    world, alice, bob, program = pair(seed)
    for number in range(400):
        world.after(number / 100, lambda number=number: alice.keep(bob, b"%d" % number))
        if number % 7 == 0:
            world.after(number / 100, lambda: world.reset(alice, bob))
    world.run_until(lambda: fates(alice).delivered == 400, 60)
    assert program.done == numbers(0, 400)
    assert program.again == 0


def test_an_absent_peer_gets_its_messages_when_it_enters():
    world, alice, bob, program = pair()
    bob.stop()
    world.run_for(1)
    receipt = alice.keep(bob, b"0")
    world.run_for(100)
    assert receipt.fate is None
    assert alice.machine.transfers.fates(bob.uuid) == Fates(offered=1, in_flight=1)
    program.node = world.restart(bob, same_identity=True)
    world.run_for(5)
    assert receipt.fate is Fate.DELIVERED
    assert program.done == [b"0"]


def test_a_restarted_sender_continues_its_stream():
    world, alice, bob, program = pair()
    bob.stop()
    before = alice.keep(bob, b"0")
    world.run_for(1)
    alice.stop()
    assert before.fate is Fate.KEPT
    alice = world.restart(alice, same_identity=True)
    assert fates(alice) == Fates(offered=1, in_flight=1)
    after = alice.keep(bob, b"1")
    program.node = world.restart(bob, same_identity=True)
    world.run_until(lambda: after.fate is Fate.DELIVERED, 20)
    assert program.done == numbers(0, 2)
    assert fates(alice) == Fates(offered=2, delivered=2)


def test_an_unconfirmed_message_is_delivered_again_after_a_crash():
    world, alice, bob, program = pair(reads=False)
    receipts = [alice.keep(bob, b"%d" % number) for number in range(2)]
    world.run_for(1)
    while not program.done:
        program.take(bob.host.event_queue.get_nowait())
    bob.kill()
    program.node = world.restart(bob, same_identity=True)
    program.reads = True
    world.run_for(5)
    assert program.done == numbers(0, 2)
    assert program.again == 1, "the same number: a program can know"
    assert [receipt.fate for receipt in receipts] == [Fate.DELIVERED] * 2


def test_a_regular_stop_confirms_the_last_message():
    world, alice, bob, program = pair(reads=False)
    receipts = [alice.keep(bob, b"%d" % number) for number in range(2)]
    world.run_for(1)
    while not program.done:
        program.take(bob.host.event_queue.get_nowait())
    bob.host.event_queue.finish()
    bob.stop()
    world.run_for(1)
    assert [receipt.fate for receipt in receipts] == [Fate.DELIVERED, None]
    program.node = world.restart(bob, same_identity=True)
    program.reads = True
    world.run_for(5)
    assert (program.done, program.again) == (numbers(0, 2), 0)


def test_messages_also_expire_while_no_node_runs():
    world, alice, bob, _ = pair()
    bob.stop()
    short = alice.keep(bob, b"short", ttl=5)
    long = alice.keep(bob, b"long", ttl=60)
    world.run_for(10)
    assert (short.fate, long.fate) == (Fate.EXPIRED, None)
    alice.stop()
    world.run_for(100)
    alice = world.restart(alice, same_identity=True)
    world.run_for(2)
    assert fates(alice) == Fates(offered=1, expired=1)
    assert not disk(alice)._letters


def test_an_expired_message_is_skipped():
    world, alice, bob, program = pair()
    bob.stop()
    for number in range(10):
        alice.keep(bob, b"%d" % number, ttl=5 if number in (0, 4, 5, 9) else 600)
    world.run_for(10)
    program.node = world.restart(bob, same_identity=True)
    world.run_until(lambda: fates(alice).delivered == 6, 20)
    assert program.done == [b"1", b"2", b"3", b"6", b"7", b"8"]
    assert fates(alice) == Fates(offered=10, delivered=6, expired=4)


def test_a_full_store_refuses_messages_until_others_are_deleted():
    world, alice, bob, _ = pair(limits=Limits(durable_messages=10, durable_bytes=1000))
    bob.stop()
    for _ in range(10):
        assert alice.keep(bob, b"0")
    assert alice.host.sending.keep(bob.uuid, "", (b"0",), 1.0, Receipt()) is Outcome.BLOCKED
    assert fates(alice).offered == 10
    bob = world.restart(bob, same_identity=True)
    Program(world, bob)
    world.run_for(5)
    assert alice.keep(bob, bytes(5000)), "one of any size is taken"
    assert alice.host.sending.keep(bob.uuid, "", (b"0",), 1.0, Receipt()) is Outcome.BLOCKED


def test_a_failing_disk_refuses_new_messages_and_keeps_old_ones():
    world, alice, bob, program = pair()
    bob.stop()
    before = alice.keep(bob, b"before")
    world.run_for(1)
    disk(alice).broken = "no space left"
    refused = alice.keep(bob, b"refused")
    world.run_for(0.1)
    assert (before.fate, refused.fate) == (None, Fate.REFUSED)
    assert alice.host.sending.keep(bob.uuid, "", (b"0",), 1.0, Receipt()) is Outcome.BROKEN
    assert alice.host.machine.durable.trouble == "no space left"
    assert alice.host.statistics().failures["store"] == 1
    disk(alice).broken = ""
    world.run_for(2)
    after = alice.keep(bob, b"after")
    program.node = world.restart(bob, same_identity=True)
    world.run_for(5)
    assert program.done == [b"before", b"after"]
    assert (before.fate, after.fate) == (Fate.DELIVERED, Fate.DELIVERED)
    assert alice.host.machine.durable.trouble == ""


def test_failed_deletions_are_repeated():
    """Confirmed and expired messages must not return after a restart, even if the disk failed when they were to be
    deleted."""
    world, alice, bob, program = pair(reads=False)
    confirmed, overdue = alice.keep(bob, b"0"), alice.keep(alice.world.new_identity(), b"1", ttl=2)
    world.run_for(1)
    disk(alice).broken = "read-only"
    program.reads = True
    world.run_for(5)
    assert (confirmed.fate, overdue.fate) == (Fate.DELIVERED, Fate.EXPIRED)
    assert len(disk(alice)._letters) == 2
    disk(alice).broken = ""
    world.run_for(5)
    assert not disk(alice)._letters


def test_a_receiver_with_a_failing_disk_confirms_later():
    world, alice, bob, program = pair()
    disk(bob).broken = "read-only"
    receipt = alice.keep(bob, b"0")
    world.run_for(10)
    assert program.done == [b"0"]
    assert receipt.fate is None
    disk(bob).broken = ""
    world.run_for(5)
    assert receipt.fate is Fate.DELIVERED
    assert program.again == 0


def test_a_sender_with_a_new_store_starts_a_new_stream():
    world, alice, bob, program = pair()
    alice.keep(bob, b"0")
    world.run_for(1)
    alice.kill()
    world.run_for(1)
    again = world.node("alice", identity=alice.uuid, box=alice.box, store=True)
    world.run_until(lambda: bool(again.peers), 20)
    again.keep(bob, b"1")
    world.run_for(2)
    assert program.done == numbers(0, 2), "and its number 1 is another message than the first one's"


@pytest.mark.parametrize("sent_before_meeting", [1, 30])
def test_new_messages_of_a_restored_older_store_are_not_taken_for_former_ones(sent_before_meeting):
    """Regression test: a sender whose store came from a backup numbered its messages as before, and the receiver
    dropped those whose numbers it had."""
    world, alice, bob, program = pair(reads=False)
    alice.keep(bob, b"0")
    world.run_for(1)
    disk(alice).back_up()
    program.reads = True
    for number in range(1, 20):
        alice.keep(bob, b"%d" % number)
    world.run_until(lambda: fates(alice).delivered == 20, 60)
    bob.stop()
    alice.stop()
    disk(alice).restore_backup()
    alice = world.restart(alice, same_identity=True)
    receipts = [alice.keep(bob.uuid, b"%d" % number) for number in range(20, 20 + sent_before_meeting)]
    program.node = world.restart(bob, same_identity=True)
    world.run_until(lambda: all(receipt.fate for receipt in receipts), 60)
    assert program.done == numbers(0, 20 + sent_before_meeting)
    assert {receipt.fate for receipt in receipts} == {Fate.DELIVERED}


def from_backup(world, node, behind=0.0):
    node.kill()
    disk(node).restore_backup()
    return world.restart(node, same_identity=True, behind=behind)


def test_the_confirmation_of_a_restored_stream_deletes_no_new_message():
    """Regression test: the receiver had taken 69 more messages than the backup knew. As many new ones were deleted from
    the disk, and lost if the sender ended before the busy receiver had read them."""
    world, alice, bob, program = pair(reads=False)
    alice.keep(bob, b"0")
    world.run_for(1)
    disk(alice).back_up()
    program.reads = True
    for content in numbers(1, 70):
        alice.keep(bob, content)
    world.run_until(lambda: fates(alice).delivered == 70, 60)
    program.reads = False
    alice = from_backup(world, alice)
    for content in numbers(70, 170):
        alice.keep(bob.uuid, content)
    world.run_until(lambda: fates(alice).delivered == 1, 60)
    world.run_for(1)
    assert len(disk(alice).contents()) == 100


@pytest.mark.parametrize("trouble", ["", "the disk is full"])
def test_numbers_rise_after_a_backup_was_restored_with_a_date_in_the_past(trouble):
    world, alice, bob, program = pair()
    alice.keep(bob, b"0")
    world.run_for(1)
    bob.stop()
    alice = from_backup(world, alice, behind=3 * 86400)
    receipt = alice.keep(bob.uuid, b"1")
    world.run_for(1)
    disk(alice).broken = trouble
    program.node = world.restart(bob, same_identity=True)
    world.run_for(5)
    assert program.done == numbers(0, 1 if trouble else 2), "the new number has to be on disk first"
    disk(alice).broken = ""
    world.run_until(lambda: receipt.fate is Fate.DELIVERED, 60)
    assert program.done == numbers(0, 2)


def test_messages_that_the_receiver_has_skipped_can_be_offered_again(rig):
    """Regression test: they came back with a backup, were never confirmed, and blocked all later ones."""
    peer = entered(rig)
    for first in (9, 2):
        peer.send(durable.OFFER, encode_extension(durable.Offer(durable.ASK, STREAM, 0, first)))
    peer.send(durable.LETTERS, *letters(2, 2))
    assert [event.number for event in rig.events()] == [2, 3]


def test_messages_of_several_starts_arrive_in_order():
    """Each start numbers its messages in a stream of its own, and one can expire as a whole."""
    world, alice, bob, program = pair()
    bob.stop()
    for number in range(6):
        alice.keep(bob.uuid, b"%d" % number, ttl=5 if number in (2, 3) else 600)
        if number % 2:
            world.run_for(3)
            alice.stop()
            alice = world.restart(alice, same_identity=True)
    program.node = world.restart(bob, same_identity=True)
    world.run_until(lambda: not fates(alice).in_flight, 60)
    assert program.done == [b"0", b"1", b"4", b"5"]
    assert program.again == 0


def test_sending_without_a_store_on_either_side_is_refused():
    world = World(1, checkers=all_checkers(), trace=False)
    alice, bob = world.node("alice", store=True), world.node("bob")
    world.run_for(2)
    assert alice.host.sending.keep(bob.uuid, "", (b"0",), 1.0, Receipt()) is Outcome.PLAIN
    assert bob.host.sending.keep(alice.uuid, "", (b"0",), 1.0, Receipt()) is Outcome.UNABLE
    assert fates(alice) == Fates(offered=1, refused=1)
    assert "durable" not in bob.host.profile.extensions


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(range(12)))
def test_confirmed_messages_were_processed_once_despite_crashes(seed):
    """Both nodes send, and crash at random times. A program that stores message numbers processes each message once."""
    world, alice, bob, bobs = pair(seed, timing=Timing.within(6), limits=Limits(window_messages=40))
    alices = Program(world, alice)
    chance = random.Random(seed)
    sent = {"alice": [], "bob": []}
    programs = {"alice": alices, "bob": bobs}
    uuids = {"alice": alice.uuid, "bob": bob.uuid}
    others = {"alice": "bob", "bob": "alice"}

    def talk():
        for name, program in programs.items():
            if program.node.alive:
                for _ in range(chance.randrange(8)):
                    content = b"%s%d" % (name.encode(), len(sent[name]))
                    sent[name].append((content, program.node.keep(uuids[others[name]], content)))
        if world.now() < 40:
            world.after(0.05, talk)

    def die():
        name = chance.choice(["alice", "bob"])
        programs[name].node.kill()
        programs[name].node = world.restart(programs[name].node, same_identity=True)
        if world.now() < 40:
            world.after(chance.uniform(0.05, 5), die)

    talk()
    die()
    world.run_until(lambda: world.now() > 41, 60)
    world.run_until(lambda: not any(fates(program.node).in_flight for program in programs.values()), 60)
    for name, receipts in sent.items():
        done = programs[others[name]].done
        assert len(done) == len(set(done)), "once"
        assert done == [content for content, _ in receipts if content in set(done)], "in order"
        confirmed = {content for content, receipt in receipts if receipt.fate is Fate.DELIVERED}
        stored = {content for content, receipt in receipts if receipt.stored}
        assert confirmed <= set(done)
        assert stored <= set(done)
        assert len(confirmed) > 100


# -- a single machine --------------------------------------------------------------------------------------------------

STREAM = 77


def able(*kept):
    """A node with messages from before its restart."""
    rig = Rig(extensions=["durable"], incarnation=STREAM, start=False)
    streams = tuple((each.peer, STREAM, each.number + 1) for each in kept)
    rig.machine.receive_report(Restored(kept, streams, ()), rig.now)
    rig.machine.start(LOCALITY, rig.now)
    return rig


@pytest.fixture
def rig():
    return able()


def entered(rig):
    peer = Foreign(rig)
    peer.hello(headers={"X-ZYRE-EXT-2": "durable"})
    assert [event for event in rig.events() if isinstance(event, Enter)]
    return peer


def letters(first, count):
    return batch.encode_batch(STREAM, first, [("", (b"%d" % number,)) for number in range(first, first + count)])


def test_messages_that_expired_before_a_restart_are_not_sent():
    """Also if the peer connects before the next regular search for expired messages."""
    rig = able(StoredMessage(peer_id(1), 4, "", (b"old",), 0.0))
    peer = entered(rig)
    peer.send(durable.HAVE, encode_extension(durable.Have(durable.ANSWER, STREAM, 3, 3, 10, 1000)))
    sent = [zre.unpack_header(effect.frames[0])[0] for effect in rig.effects() if isinstance(effect, Send)]
    assert durable.LETTERS not in sent
    assert rig.machine.transfers.fates(peer.id) == Fates(offered=1, expired=1)


def test_messages_of_unknown_streams_or_after_a_gap_are_ignored(rig):
    peer = entered(rig)
    peer.send(durable.LETTERS, *letters(1, 2))
    assert rig.events() == []
    peer.send(durable.OFFER, encode_extension(durable.Offer(durable.ASK, STREAM, 0, 1)))
    peer.send(durable.LETTERS, *letters(2, 2))
    assert rig.events() == []
    peer.send(durable.LETTERS, *letters(1, 2))
    peer.send(durable.LETTERS, *letters(1, 3))
    assert [event.number for event in rig.events() if isinstance(event, DurableWhisper)] == [1, 2, 3]


def test_messages_beyond_the_window_are_a_violation_and_ignored(rig):
    peer = entered(rig)
    peer.send(durable.OFFER, encode_extension(durable.Offer(durable.ASK, STREAM, 0, 1)))
    for round in range(200):
        peer.send(durable.LETTERS, *letters(1 + 100 * round, 100))
    limits = Limits()
    assert len(rig.events()) <= limits.window_messages + 100
    assert rig.machine.counters.violations["credit_exceeded"] > 0


@pytest.mark.parametrize("have", [durable.Have(0, STREAM, 5, 5, 10, 10), durable.Have(1, STREAM, 3, 0, 10, 10)])
def test_confirming_unsent_messages_is_a_violation(have, rig):
    peer = entered(rig)
    rig.machine.durable.keep(peer.id, 1, "", (b"0",), 60.0, rig.now)
    rig.machine.receive_report(Persisted(1), rig.now)
    peer.send(durable.HAVE, encode_extension(have))
    assert rig.machine.counters.violations["ack_wrong"] == 1
    assert rig.machine.transfers.fates(peer.id) == Fates(offered=1, in_flight=1)


@pytest.mark.parametrize(
    ("message_id", "message"),
    [(durable.HAVE, durable.Have(0, STREAM, 2, 3, 4, 5)), (durable.OFFER, durable.Offer(0, STREAM, 2, 2))],
)
def test_numbers_in_a_wrong_order_are_malformed(rig, message_id, message):
    entered(rig).send(message_id, encode_extension(message))
    assert rig.machine.counters.violations["frame_malformed"] == 1


def test_a_checkpoint_contains_durable_messages(rig):
    peer = entered(rig)
    rig.machine.durable.keep(peer.id, 1, "G", (b"0", b""), 60.0, rig.now)
    rig.machine.receive_report(Persisted(1), rig.now)
    rig.machine.durable.keep(peer.id, 2, "", (b"1",), 60.0, rig.now)
    peer.send(durable.OFFER, encode_extension(durable.Offer(durable.ASK, STREAM, 0, 1)))
    peer.send(durable.LETTERS, *letters(1, 2))
    thawed = thaw(freeze(rig.machine))
    for machine in (rig.machine, thawed):
        machine.receive_report(NotPersisted(2, "full"), rig.now)
        machine.receive_report(Taken(peer.id, STREAM, 2), rig.now)
        machine.handle_timeout(rig.now + 2)
    assert thawed.take_effects() == rig.machine.take_effects()
    assert thawed.settled == rig.machine.settled == [(1, None), (2, Fate.REFUSED)]


def test_a_failed_deletion_is_repeated_although_later_writes_succeed(rig):
    """Otherwise the message would be sent again after a restart."""
    peer = entered(rig)
    disk = rig.machine.durable._disk
    rig.machine.take_effects()
    disk.discard(peer.id, 1, (3,))
    disk.mark(peer.id, STREAM, 4)
    first, mark = rig.machine.take_effects()
    rig.machine.receive_report(NotPersisted(first.serial, "full"), rig.now)
    rig.machine.receive_report(Persisted(mark.serial), rig.now)
    rig.machine.handle_timeout(rig.now + 2)
    assert [(one.peer, one.below, one.numbers) for one in rig.machine.take_effects() if isinstance(one, Discard)] == [
        (peer.id, 1, (3,))
    ]


def test_numbers_that_are_not_on_disk_are_not_offered():
    """Regression test: after a failed write, a repeated question said that the number was given up. After a restart,
    the sender used it again, and the peer took the new message for an old one."""
    rig = able(StoredMessage(peer_id(1), 4, "", (b"a",), 60.0))
    peer = entered(rig)
    peer.send(durable.HAVE, encode_extension(durable.Have(durable.ANSWER, STREAM, 4, 4, 10, 1000)))
    rig.machine.receive_report(Persisted(1), rig.now)
    rig.machine._membership.remove(peer.record, "crashed")
    peer = entered(rig)
    rig.machine.take_effects()
    rig.machine.durable.keep(peer.id, 1, "", (b"b",), 60.0, rig.now)
    rig.machine.receive_report(NotPersisted(2, "full"), rig.now)
    rig.run_for(2)
    frames = [effect.frames[0] for effect in rig.machine.take_effects() if isinstance(effect, Send)]
    offers = [
        decode_extension(durable.Offer, frame) for frame in frames if zre.unpack_header(frame)[0] == durable.OFFER
    ]
    assert len(offers) > 1
    assert {offer.first for offer in offers} == {5}


def test_a_full_store_is_emptied_in_linear_time():
    """Regression test: with 100,000 messages in a plain dict, each confirmation took 0.1 ms, under the node's lock."""
    assert isinstance(DurableOutbox(peer_id(1), STREAM).letters, OrderedDict)
