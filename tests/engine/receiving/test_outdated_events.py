"""Outdated events: what a program that reads nothing for weeks does not have to keep."""

import random

import pytest

from zyre.config import Limits
from zyre.engine.receiving.event_queue import EventQueue
from zyre.engine.receiving.outdated_events import remove_outdated
from zyre.events import DurableWhisper, Enter, Exit, Join, Leader, Leave, Updated, Whisper
from zyre.identity import PeerId

ANN, BEN = PeerId("a" * 32), PeerId("b" * 32)


def enter(peer=ANN):
    return Enter(peer, "peer", "tcp://127.0.0.1:1", {})


def leave(peer=ANN):
    return Exit(peer, "peer", "left")


def update(value, peer=ANN):
    return Updated(peer, "peer", {"temperature": value}, frozenset())


def needed(*events):
    batch = [*events]
    remove_outdated([batch])
    return [event for event in batch if event is not None]


def test_a_peer_that_has_come_and_gone_leaves_nothing():
    assert needed(enter(), Join(ANN, "peer", "G"), update("1"), leave()) == []
    assert needed(leave(), enter(), leave()) == [leave()]


def test_messages_stay_between_the_events_of_their_sender():
    history = [enter(), Whisper(ANN, "peer", (b"hello",)), leave()]
    assert needed(enter(BEN), *history, leave(BEN)) == history


def test_a_program_learns_that_a_peer_left_a_group_in_which_it_entered():
    """Enter.groups has the group, too."""
    history = [Enter(ANN, "peer", "tcp://127.0.0.1:1", {}, frozenset({"G"})), Join(ANN, "peer", "G")]
    assert needed(*history, Leave(ANN, "peer", "G"))[-1] == Leave(ANN, "peer", "G")


def test_a_leader_is_not_taken_for_the_present_one():
    history = [enter(), Leader(BEN, "ben", "G"), Leader(ANN, "peer", "G"), leave()]
    assert needed(*history) == history


def test_changes_of_headers_become_one():
    first = Updated(ANN, "peer", {"a": "1", "b": "1"}, frozenset({"c", "d"}))
    second = Updated(ANN, "peer", {"a": "2", "c": "2"}, frozenset({"b"}))
    merged = needed(first, second)
    assert merged == [Updated(ANN, "peer", {"a": "2", "c": "2"}, frozenset({"b", "d"}))]
    assert type(merged[0].removed) is frozenset, "so that events stay hashable"


def random_history(seed):
    """Events of three peers in the order in which a node reports them. Some peers are there before the first event."""
    rng = random.Random(seed)
    present = {PeerId(digit * 32): rng.random() < 0.5 for digit in "abc"}
    groups = {peer: set() for peer in present}
    for number in range(rng.randrange(60)):
        peer, group = rng.choice(list(present)), rng.choice("GH")
        if not present[peer] or rng.random() < 0.2:
            present[peer] = not present[peer]
            groups[peer].clear()
            yield enter(peer) if present[peer] else leave(peer)
        elif rng.random() < 0.1:
            yield Whisper(peer, "peer", (b"%d" % number,))
        elif rng.random() < 0.3:
            yield update(str(number), peer)
        else:
            yield Leave(peer, "peer", group) if group in groups[peer] else Join(peer, "peer", group)
            groups[peer] ^= {group}


def outcome(events, known):
    """Groups and headers of the present peers, for a program that reads these events. ``known`` are present before."""
    peers = {peer: (set(), "") for peer in known}
    for event in events:
        match event:
            case Enter(peer=peer):
                assert peer not in peers
                peers[peer] = set(), ""
            case Exit(peer=peer):
                del peers[peer]
            case Join(peer=peer, group=group):
                peers[peer][0].add(group)
            case Leave(peer=peer, group=group):
                peers[peer][0].remove(group)
            case Updated(peer=peer, changed=changed):
                peers[peer] = peers[peer][0], changed["temperature"]
            case _:
                assert event.peer in peers
    return peers


@pytest.mark.parametrize("seed", range(200))
def test_the_program_learns_the_same(seed):
    history = list(random_history(seed))
    first = {event.peer: event for event in reversed(history)}
    known = {peer for peer, event in first.items() if not isinstance(event, Enter)}
    rest = needed(*history)
    assert outcome(rest, known) == outcome(history, known)
    assert [event for event in rest if isinstance(event, Whisper)] == [
        event for event in history if isinstance(event, Whisper)
    ]


@pytest.mark.full
def test_the_queue_of_a_program_that_reads_nothing_stops_growing():
    box = EventQueue(Limits(), lambda: None)
    durable = DurableWhisper(BEN, "peer", (b"kept",), 1, 1)
    taken = []
    box.put([enter(BEN)])
    box.put([enter(ANN)])
    box.put_durable(durable, taken.append)
    for number in range(25_000):
        box.put([update(str(number))])
        peer = PeerId(f"{number:032x}")
        box.put([enter(peer)])
        box.put([leave(peer)])
    assert len(box._batches) < 20_000
    events = []
    while (event := box.poll()) is not None:
        events.append(event)
    assert events[:3] == [enter(BEN), enter(ANN), durable]
    assert taken == [durable]
    assert events[-3] == update("24999")
    assert len(box) == 0
