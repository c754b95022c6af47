"""The checkers for large, reliable and durable messages detect broken guarantees."""

from functools import partial

import pytest

from zyre.config import Limits, NodeConfig
from zyre.core.effects import Discard
from zyre.core.lossless.stream import OutgoingStream
from zyre.core.messaging.durable_receiver import DurableReceiver
from zyre.core.messaging.durable_sender import DurableSender
from zyre.core.messaging.durable_stream import DurableOutbox
from zyre.events import DurableWhisper, ReliableWhisper, Whisper
from zyre.fates import Fate
from zyre.sim import CheckFailed, World, all_checkers
from zyre.sim.actions import Keep
from zyre.sim.checks.delivery_checkers import TrueReceipts, check_durable_messages, check_receipts
from zyre.sim.checks.numbered_messages import message, number_of

SMALL = NodeConfig(limits=Limits(chunk_bytes=500, chunk_window=2000))
LARGE = message(7, 5000)


def pair(*, reads=True):
    world = World(seed=1, checkers=all_checkers())
    a, b = (world.node(name, config=SMALL, store=True) for name in "ab")
    world.run_until(lambda: len(a.peers) == len(b.peers) == 1, 5)
    if reads:
        b.read_on(0.0)
    return world, a, b


def tell(node, *events):
    """Deliver events to a node's program that its protocol code did not produce."""
    node.host._deliver(list(events))


def test_a_message_is_derived_from_its_number():
    assert number_of(message(7)) == 7
    assert message(12, 8) == (*message(12), b"12 12 12")


@pytest.mark.parametrize("text", [b"#7", b"#ff0000", b"", b"\0#", b"\0#one"])
def test_other_messages_have_no_number(text):
    assert number_of((text,)) is None
    assert number_of(()) is None


def test_correct_deliveries_pass_all_checks():
    world, a, b = pair()
    for octets in (0, 100, 5000, 0):
        Keep("a", "b", count=3, octets=octets).apply(world)
        a.whisper(b, *message(next(world.numbers), octets))
        a.post(b, *message(next(world.numbers), octets))
    world.run_for(5)
    check_durable_messages(world)
    assert {kept.receipt.fate for kept in a.kept} == {Fate.DELIVERED}
    assert len([event for event in b.events if isinstance(event, Whisper)]) == 12 + 4 + 4
    b.kill()
    again = world.restart(b, same_identity=True)
    world.run_until(lambda: bool(again.peers), 5)
    Keep("a", "b").apply(world)
    world.run_for(5)
    assert len([event for event in again.events if isinstance(event, DurableWhisper)]) == 1


def peer_of(node):
    return next(iter(node.peers)).uuid


LIES = {
    "a large one that was not sent": (
        "did not send to it",
        lambda b: [Whisper(peer_of(b), "a", message(8, 5000))],
    ),
    "a large one twice": (
        "per-sender order: b got #7 after #7",
        lambda b: [Whisper(peer_of(b), "a", LARGE)],
    ),
    "a reliable one out of order": (
        "got number 5 and not 0",
        lambda b: [ReliableWhisper(peer_of(b), "a", (b"x",), 5)],
    ),
    "a durable one twice": (
        "after",
        lambda b: [event for event in b.events if isinstance(event, DurableWhisper)],
    ),
}


@pytest.mark.parametrize("lie", LIES)
def test_unsent_and_repeated_messages_are_detected(lie):
    world, a, b = pair()
    a.whisper(b, *LARGE)
    a.keep(b, b"x")
    world.run_for(1)
    why, events = LIES[lie]
    with pytest.raises(CheckFailed, match=why):
        tell(b, *events(b))


def test_a_number_with_two_messages_is_detected():
    world, a, b = pair(reads=False)
    a.keep(b, b"x")
    world.run_for(1)
    (told,) = (event for event in b.events if isinstance(event, DurableWhisper))
    b.kill()
    again = world.restart(b, same_identity=True)
    world.run_until(lambda: bool(again.peers), 5)
    with pytest.raises(CheckFailed, match="was the number of another message"):
        tell(again, DurableWhisper(told.peer, told.name, (b"y",), told.stream, told.number))


# -- defects of the protocol code, each of which breaks a guarantee ----------------------------------------------------


def _send_before_the_commit(patch):
    def accept(outbox, durable_message):
        number = real(outbox, durable_message)
        outbox.saved = number
        return number

    real = DurableOutbox.accept
    patch.setattr(DurableOutbox, "accept", accept)


def _confirm_unread_messages(patch):
    def answer(durable_inboxes, record, durable_inbox, flags=0):
        durable_inbox.saved = durable_inbox.arrived
        real(durable_inboxes, record, durable_inbox, flags)

    real = DurableReceiver._acknowledge
    patch.setattr(DurableReceiver, "_acknowledge", answer)


def _delete_unconfirmed_messages(patch):
    def on_written(durable, now):
        real(durable, now)
        for peer, outbox in durable._outboxes.items():
            durable._delivery.effects.append(Discard(10**6, peer, outbox.next))

    real = DurableSender._on_written
    patch.setattr(DurableSender, "_on_written", on_written)


def _skip_a_message(patch):
    def take_run(outbox):
        run = real(outbox)
        return (
            run if run is None or len(run.parcels) < 2 else run._replace(first=run.first + 1, parcels=run.parcels[1:])
        )

    real = DurableOutbox.take_run
    patch.setattr(DurableOutbox, "take_run", take_run)


def _expire_too_early(patch):
    def look(durable, now):
        real(durable, now)
        durable._sweep(now + 1e6)

    real = DurableSender._check_replies
    patch.setattr(DurableSender, "_check_replies", look)


@pytest.mark.parametrize(
    ("defect", "why"),
    [
        (_send_before_the_commit, "before it was on the sender's disk"),
        (_confirm_unread_messages, "no program has read it"),
        (_delete_unconfirmed_messages, "has disappeared from the disk"),
        (_skip_a_message, "was skipped"),
        (_expire_too_early, "is reported as expired too early"),
    ],
)
def test_a_defect_of_durable_messages_is_detected(defect, why, monkeypatch):
    defect(monkeypatch)
    world, _, _ = pair(reads=False)
    for step in range(10):
        world.after(step * 0.003, partial(Keep("a", "b", count=2, ttl=600.0).apply, world))
    with pytest.raises(CheckFailed, match=why):
        world.run_for(3)


@pytest.mark.parametrize(
    ("fate", "said", "why"),
    [
        (Fate.DELIVERED, Fate.LOST, "is reported as lost after .* and has arrived"),
        (Fate.DELIVERED, Fate.EXPIRED, "is reported as expired after .* and has arrived"),
        (Fate.EXPIRED, Fate.DELIVERED, "is reported as delivered after .* and has not arrived"),
    ],
)
def test_a_false_receipt_is_detected(fate, said, why, monkeypatch):
    def settle(stream, entry, found):
        real(stream, entry, said if found is fate else found)

    real = OutgoingStream._settle
    monkeypatch.setattr(OutgoingStream, "_settle", settle)
    world = World(seed=1, checkers=[TrueReceipts()])
    a, b = world.node("a"), world.node("b")
    world.run_until(lambda: len(a.peers) == len(b.peers) == 1, 5)
    if fate is Fate.EXPIRED:
        b.kill()
    a.post(b, *message(1))
    seconds = 2 * a.host.profile.config.timing.keep if fate is Fate.EXPIRED else 2
    with pytest.raises(CheckFailed, match=why):
        world.run_for(seconds)


def test_a_missing_receipt_is_detected(monkeypatch):
    world, a, b = pair()
    a.post(b, *message(1))
    world.run_for(2)
    check_receipts(world)
    monkeypatch.setattr(OutgoingStream, "_settle", lambda stream, entry, fate: None)
    a.post(b, *message(2))
    world.run_for(2)
    with pytest.raises(CheckFailed, match="a never learned the fate of"):
        check_receipts(world)


def test_undelivered_messages_for_a_present_peer_are_detected():
    world, a, b = pair(reads=False)
    a.keep(b, b"x")
    world.run_for(1)
    with pytest.raises(CheckFailed, match="a still keeps 1 messages for b, which is present"):
        check_durable_messages(world)
    b.read_on(0.0)
    world.run_for(1)
    check_durable_messages(world)


def test_a_false_delivered_count_of_large_messages_is_detected():
    world, a, _ = pair()
    a.machine.transfers.delivered += 1
    with pytest.raises(CheckFailed, match="are reported as delivered, but 0 have arrived"):
        world.run_for(1)


def test_a_reader_continues_after_a_stall_and_ends_with_its_node():
    world, a, b = pair(reads=False)
    b.read_on(0.5)
    for _ in range(4):
        a.keep(b, b"x")
    b.stall(2)
    world.run_for(1.9)
    assert a.machine.durable.delivered == 0
    world.run_for(2)
    assert 0 < a.machine.durable.delivered < 4
    b.kill()
    world.run_for(5)
    again = world.restart(b, same_identity=True)
    world.run_for(10)
    assert again.reader is not None
    assert a.machine.durable.delivered == 4
