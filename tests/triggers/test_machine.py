"""When programs start, and with which events, in virtual time."""

import sys
from collections import Counter
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.errors import InvalidConfig
from zyre.events import (
    Away,
    Back,
    Enter,
    Exit,
    Join,
    Leader,
    Leaderless,
    Leave,
    Returned,
    Shout,
    Silent,
    Updated,
    Whisper,
)
from zyre.identity import PeerId
from zyre.process.garbage_collection import without_collections
from zyre.triggers.machine import TriggerMachine
from zyre.triggers.rule import KINDS, Rule


def peer(number):
    return PeerId(f"{number:032X}")


def enter(number, name, *groups, **headers):
    return Enter(peer(number), name, f"tcp://10.0.0.{number}:1", headers, frozenset(groups))


def play(rule, events, until, duration=0.0):
    """The starts of a program that runs for ``duration`` seconds: time, and names of the peers."""
    machine = TriggerMachine(rule)
    starts = []
    now, ends, events = 0.0, float("inf"), sorted(events, key=lambda pair: pair[0])
    while now <= until:
        if ends <= now:
            machine.ended()
            ends = float("inf")
        while events and events[0][0] <= now:
            machine.take(events.pop(0)[1], lambda event: b"{}", now)
        batch = machine.start(now)
        if batch is not None:
            starts.append((round(now, 6), [item.event.name for item in batch.items]))
            ends = now + duration
        if ends > now:
            now = max(min(ends, machine.next_timeout, events[0][0] if events else float("inf")), now + 1e-9)
    return starts


def test_500_joins_within_a_second_start_at_most_5_programs():
    """serf#8: when many nodes joined, an agent started as many handlers at once."""
    joins = [(number / 500, Join(peer(number), f"n{number}", "G")) for number in range(500)]
    for duration in (0.0, 0.01, 0.5, 3.0):
        starts = play(Rule(["join"]), joins, 60, duration)
        assert starts[0] == (0.0, ["n0"]), "the first event starts the program at once"
        assert len(starts) <= 5
        assert [name for _, names in starts for name in names] == [f"n{number}" for number in range(500)], (
            "none is lost"
        )


def test_an_alert_waits_whether_the_peer_comes_back():
    rule = Rule(["exit"], reasons=["crashed"], groups=["CAMERAS"], lasting=30)
    events = [
        (0.0, enter(1, "cam1", "CAMERAS")),
        (0.0, enter(2, "cam2", "CAMERAS")),
        (0.0, enter(3, "hall")),
        (10.0, Exit(peer(1), "cam1", "crashed")),
        (10.0, Exit(peer(3), "hall", "crashed")),  # is no camera
        (11.0, Exit(peer(2), "cam2", "crashed")),
        (20.0, enter(4, "cam2", "CAMERAS")),  # restarted, so it has another identity
    ]
    assert play(rule, events, 100) == [(40.0, ["cam1"])]
    early = [(9.9, enter(5, "cam1", "CAMERAS")), *events]  # the new one is here before the old one counts as dead
    assert play(rule, early, 100) == []


def test_quiet_is_the_time_between_two_alerts_and_loses_nothing():
    exits = [(float(number), Exit(peer(number), f"cam{number}", "crashed")) for number in range(5)]
    assert play(Rule(["exit"], quiet=600), exits, 2000) == [
        (0.0, ["cam0"]),
        (600.0, ["cam1", "cam2", "cam3", "cam4"]),
    ]
    back = [*exits, (100.0, enter(9, "cam3"))]
    assert play(Rule(["exit"], quiet=600, lasting=0.5), back, 2000) == [
        (0.5, ["cam0"]),
        (600.5, ["cam1", "cam2", "cam4"]),
    ], "a camera that is back again needs no second alert"


@pytest.mark.parametrize(
    ("kind", "events", "end"),
    [
        ("enter", [enter(1, "a")], Exit(peer(1), "a", "left")),
        ("join", [enter(1, "a"), Join(peer(1), "a", "G")], Leave(peer(1), "a", "G")),
        ("join", [enter(1, "a"), Join(peer(1), "a", "G")], Exit(peer(1), "a", "left")),
        ("leave", [enter(1, "a", "G"), Leave(peer(1), "a", "G")], Join(peer(1), "a", "G")),
        ("silent", [enter(1, "a"), Silent(peer(1), "a")], Returned(peer(1), "a")),
        ("silent", [enter(1, "a"), Silent(peer(1), "a")], Exit(peer(1), "a", "expired")),
        ("returned", [enter(1, "a"), Silent(peer(1), "a"), Returned(peer(1), "a")], Silent(peer(1), "a")),
        ("leader", [enter(1, "a"), Leader(peer(1), "a", "G")], Leader(peer(2), "b", "G")),
        ("leader", [enter(1, "a"), Leader(peer(1), "a", "G")], Exit(peer(1), "a", "left")),
        (
            "leaderless",
            [enter(1, "a"), Leader(peer(1), "a", "G"), Leaderless(peer(1), "a", "G", 1)],
            Leader(peer(2), "b", "G"),
        ),
        ("away", [enter(1, "a"), Away(peer(1), "a", "farm", 3)], Back(peer(1), "a", "farm")),
        ("away", [enter(1, "a"), Away(peer(1), "a", "farm", 3)], Exit(peer(1), "a", "left")),
        ("back", [enter(1, "a"), Back(peer(1), "a", "farm")], Away(peer(1), "a", "farm", 3)),
    ],
)
def test_each_state_lasts_until_its_opposite(kind, events, end):
    rule = Rule([kind], groups=["G"] if "leader" in kind else [], lasting=5)
    history = [(0.0, event) for event in events]
    assert play(rule, history, 20) == [(5.0, ["a"])]
    assert [names for _, names in play(rule, [*history, (3.0, end)], 7)] == []


def test_a_program_starts_exactly_at_the_announced_time():
    machine = TriggerMachine(Rule("exit", lasting=5, quiet=10))
    for number, due in ((1, 5.0), (2, 15.0)):
        machine.take(Exit(peer(number), "cam", "crashed"), lambda event: b"{}", 0.0)
        assert (machine.next_timeout, machine.start(due - 0.001)) == (due, None)
        assert machine.start(due)
        machine.ended()


def test_peers_with_equal_names_are_reported_one_by_one():
    """Each new peer took the place of the one before it. If they came often enough, the program never started."""
    workers = [(4.0 * number, enter(number + 1, "worker")) for number in range(5)]
    starts = play(Rule("enter", lasting=5), workers, 100)
    assert starts == [(5.0 + 4.0 * number, ["worker"]) for number in range(5)]
    ends = [(20.0 + number, Exit(peer(number + 1), "worker", "crashed")) for number in range(5)]
    assert play(Rule("exit", lasting=5), [*workers, *ends], 100) == [(29.0, ["worker"])], "only now, none is there"


def test_an_event_takes_no_longer_after_many_others():
    """After the loss of a site with 2000 nodes, the program was busy with their events for 5 seconds."""

    def calls(peers):
        """Number of function calls for the last of so many exits."""
        machine, events = TriggerMachine(Rule("exit", lasting=30)), Counter[str]()
        for number in range(peers):
            machine.take(enter(number, f"n{number}", "G"), lambda event: b"{}", 0.0)
        for number in range(peers):
            if number == peers - 1:
                sys.setprofile(lambda frame, event, argument: events.update((event,)))
            machine.take(Exit(peer(number), f"n{number}", "crashed"), lambda event: b"{}", 1.0)
            assert machine.next_timeout == 31
        sys.setprofile(None)
        return events["call"] + events["c_call"]

    with without_collections():  # the finalizers of garbage would count, too
        assert calls(200) < 2 * calls(2)


def test_filters():
    def chosen(rule):
        events = [
            enter(1, "cam1", "CAMERAS", role="camera"),
            enter(2, "cam2", role="spare"),
            enter(3, "hall", "LIGHTS", role="camera"),
            enter(4, "printer [2]", room="Lab [A]"),
            Updated(peer(2), "cam2", {"role": "camera"}, frozenset()),
            Whisper(peer(2), "cam2", (b"x",)),
            Exit(peer(3), "hall", "left"),
        ]
        return [name for _, names in play(rule, [(0.0, event) for event in events], 10) for name in names]

    assert chosen(Rule(["enter"])) == ["cam1", "cam2", "hall", "printer [2]"]
    assert chosen(Rule(["enter"], names=["cam*"])) == ["cam1", "cam2"]
    assert chosen(Rule("enter", names="cam*")) == ["cam1", "cam2"], "a text is one pattern, not its letters"
    assert chosen(Rule(["enter", "exit"], groups=["LIGHTS"])) == ["hall", "hall"]
    assert chosen(Rule(["enter"], headers={"role": "cam*"})) == ["cam1", "hall"]
    assert chosen(Rule(["whisper"], headers={"role": "camera"})) == ["cam2"], "a changed header counts"
    assert chosen(Rule(["exit"], reasons=["crashed"])) == []
    assert chosen(Rule(["enter"], names=["printer [2]"], headers={"room": "Lab [A]"})) == ["printer [2]"]


def test_waiting_events_are_bounded_and_the_missing_ones_counted():
    machine = TriggerMachine(Rule(["whisper"]))
    for number in range(10_007):
        machine.take(Whisper(peer(1), str(number), (b"",)), lambda event: b"{}", 0.0)
    batch = machine.start(0.0)
    assert (len(batch.items), batch.dropped, batch.items[0].event.name) == (10_000, 7, "7")
    for megabytes, kept in ((8, 2), (17, 1)):  # 16 fit, but a single event may have any size
        machine.ended()
        for _ in range(3):
            machine.take(Whisper(peer(1), "large", (b"",)), lambda event, size=megabytes << 20: bytes(size), megabytes)
        batch = machine.start(megabytes)
        assert (len(batch.items), batch.dropped) == (kept, 3 - kept)


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        ({"kinds": []}, "no such event"),
        ({"kinds": ["gone"]}, "gone: no such event; there are enter, exit"),
        ({"kinds": ["exit"], "reasons": ["died"]}, "no such reason; there are left, crashed"),
        ({"kinds": ["enter"], "reasons": ["crashed"]}, "only exit events"),
        ({"kinds": ["shout"]}, "name the group"),
        ({"kinds": ["refused"], "groups": ["G"]}, "no group"),
        ({"kinds": ["whisper"], "lasting": 3}, "could last"),
        ({"kinds": ["exit"], "lasting": -1}, "0 or more"),
        ({"kinds": ["exit"], "quiet": float("nan")}, "0 or more"),
        ({"kinds": ["exit"], "lasting": "3"}, "0 or more"),
        ({"kinds": Exit}, "kinds is .*Exit"),
        ({"kinds": "exit", "names": 5}, "names is 5"),
    ],
)
def test_rules_that_could_never_work_are_refused(options, cause):
    with pytest.raises(InvalidConfig, match=cause):
        Rule(**options)


MOMENTS = st.lists(
    st.tuples(
        st.floats(0, 20),
        st.integers(1, 3).flatmap(
            lambda number: st.sampled_from(
                [
                    enter(number, f"n{number % 2}", "G"),
                    Exit(peer(number), f"n{number % 2}", "crashed"),
                    Join(peer(number), f"n{number % 2}", "G"),
                    Leave(peer(number), f"n{number % 2}", "G"),
                    Shout(peer(number), f"n{number % 2}", "G", (b"x",)),
                ]
            )
        ),
    ),
    max_size=30,
)


@given(MOMENTS, st.floats(0, 3), st.floats(0, 3))
def test_any_history_ends_and_loses_no_event_without_a_state(events, duration, quiet):
    rule = Rule(["shout"], groups=["G"], quiet=quiet)
    starts = play(rule, list(events), 500, duration)
    assert sum(len(names) for _, names in starts) == sum(isinstance(event, Shout) for _, event in events)
    times = [time for time, _ in starts]
    assert all(later - earlier >= max(quiet, duration) - 1e-5 for earlier, later in pairwise(times))
    for kind in KINDS.keys() - {"shout", "leader", "leaderless"}:
        play(Rule([kind]), list(events), 100)
