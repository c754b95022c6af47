"""Barriers in virtual time: all nodes get one start, or none does."""

import pytest

from tests.clock.clocks import Clocks
from tests.support.seeds import seeds
from zyre.clock.barriers import Barriers
from zyre.clock.wire import CODEC, Broken, Ready, Start
from zyre.core.timers import NEVER
from zyre.identity import PeerId

KEY = ("WALL", "scene 3")
A, B, C = (PeerId(letter * 32) for letter in "ABC")


class Stage:
    """Nodes that wait at one barrier."""

    def __init__(self, seed, count):
        self.net = Clocks(seed, delay=(2e-4, 5e-3))
        self.hosts = [self.net.start(f"n{number}", ["WALL"]) for number in range(count)]
        self.net.run_for(4)
        self.waits = {}

    def time(self, host):
        return host.service.reading.time(host.now())

    def enter(self, host, size, timeout=10):
        wait = self.waits[host] = host.service.barriers.enter(KEY, size, self.time(host))
        self.net.call_later(timeout, self.give_up, host, wait)
        return wait

    def give_up(self, host, wait):
        if host.is_running and not wait.is_over:
            self.leave(host)

    def leave(self, host):
        host.service.barriers.leave(KEY, self.waits[host], self.time(host))

    def kill_while_sending(self, host):
        """End a node. Some of its last messages do not arrive."""
        if host.is_running:
            survivors = [other for other in self.hosts if other is not host and self.net.random.random() < 0.5]
            self.net.cut(host, survivors, unnoticed=0.5)
            self.net.kill(host)

    def starts(self):
        return {wait.start for host, wait in self.waits.items() if host.is_running}


def test_all_get_one_start_after_the_last_arrival():
    stage = Stage(1, 6)
    for host in stage.hosts:
        stage.net.run_for(0.3)
        assert not any(wait.is_over for wait in stage.waits.values())
        last = stage.time(host)
        stage.enter(host, 6)
    stage.net.run_for(0.4)
    assert all(wait.is_over for wait in stage.waits.values())
    (start,) = stage.starts()
    assert start == pytest.approx(last + 0.5, abs=0.01)


def test_a_barrier_can_be_used_again_and_again():
    stage = Stage(2, 4)
    starts = []
    for _ in range(5):
        for host in stage.hosts:
            stage.enter(host, 4)
        stage.net.run_for(0.5)
        assert all(wait.is_over for wait in stage.waits.values())
        starts += stage.starts()
        for host in stage.hosts:
            stage.leave(host)
    assert len(starts) == 5


def test_all_are_told_when_one_gives_up():
    stage = Stage(3, 4)
    for host in stage.hosts[:3]:
        stage.enter(host, 4, timeout=3 if host is stage.hosts[0] else 100)
    stage.net.run_for(4)
    assert all(wait.is_over or host is stage.hosts[0] for host, wait in stage.waits.items())
    assert stage.starts() == {float("inf")}


def test_a_node_that_died_while_it_waited_does_not_count():
    stage = Stage(4, 4)
    first, *others = stage.hosts
    stage.enter(first, 3)
    stage.net.run_for(0.1)
    stage.net.kill(first)
    stage.net.run_for(2)
    for host in others[:2]:
        stage.enter(host, 3)
    stage.net.run_for(2)
    assert stage.starts() == {float("inf")}, "only two are there"
    stage.enter(others[2], 3)
    stage.net.run_for(1)
    assert stage.starts() != {float("inf")}


@pytest.fixture
def barriers():
    """The barriers of the node A, in a group with B and C. ``sent`` has its messages."""
    barriers = Barriers(A, lambda peer, frame: barriers.sent.append((peer, CODEC.decode(frame))), lambda group: [B, C])
    barriers.sent = []
    return barriers


def test_a_waiting_node_reminds_the_members_in_turn(barriers):
    wait = barriers.enter(KEY, 3, 100)
    for moment in (100.25, 100.5, 100.75):
        assert barriers.next_moment == moment
        barriers.handle_time(moment)
    assert [peer for peer, _ in barriers.sent[2:]] == [B, C, B]
    barriers.receive(B, Start(102, *KEY, {A: 99, B: 101, C: 101.5}), 101)
    assert wait.start == NEVER, "this start is that of an earlier wait"
    barriers.receive(B, Start(102, *KEY, {A: 100, B: 101, C: 101.5}), 101)
    barriers.handle_time(101)
    assert (wait.start, wait.is_over, len(barriers.sent), barriers.next_moment) == (102, False, 5, 101.2)
    barriers.handle_time(101.2)
    assert wait.is_over


@pytest.mark.parametrize(("size", "answer"), [(2, Start), (3, Broken)])
def test_a_node_that_has_missed_the_result_gets_it_for_a_minute(barriers, size, answer):
    wait = barriers.enter(KEY, size, 100)
    barriers.receive(B, Ready(0, *KEY, {B: 101}), 101)
    barriers.handle_time(101.25)
    barriers.leave(KEY, wait, 101.25)
    for time, kinds in [(160, [answer]), (230, [])]:
        barriers.sent.clear()
        assert barriers.next_moment < NEVER
        barriers.handle_time(time)
        barriers.receive(B, Ready(0, *KEY, {B: 101}), time)
        assert [type(message) for _, message in barriers.sent] == kinds
    assert barriers.next_moment == NEVER


def test_the_arrival_of_a_node_that_has_died_counts_only_if_the_start_was_decided(barriers):
    waits = [barriers.enter(("WALL", name), size, 100) for name, size in [("pair", 2), ("trio", 3)]]
    for name in ("pair", "trio"):
        barriers.receive(B, Ready(0, "WALL", name, {B: 100}), 100)
    barriers.peer_exited(B)
    assert [wait.arrivals.keys() for wait in waits] == [{A, B}, {A}]


def test_arrivals_at_an_earlier_use_do_not_count_even_if_the_clock_stands_still(barriers):
    wait = barriers.enter(KEY, 2, 100)
    barriers.receive(B, Ready(0, *KEY, {B: 100}), 100)
    barriers.leave(KEY, wait, 100)
    wait = barriers.enter(KEY, 3, 100)
    barriers.receive(C, Ready(0, *KEY, {B: 100, C: 101}), 101)
    assert (wait.arrivals[A] > 100, wait.arrivals.keys()) == (True, {A, C})


def history(seed):
    """Nodes arrive, and some die before, while or after the others learn the start."""
    stage = Stage(seed, count := 3 + seed % 4)
    net, chance = stage.net, stage.net.random
    for host in stage.hosts:
        net.call_later(chance.uniform(0, 0.2), stage.enter, host, count)
    for host in chance.sample(stage.hosts, chance.randint(0, 2)):
        when = chance.uniform(0, 0.3)
        net.call_later(when, stage.kill_while_sending, host)
    net.run_for(15)
    living = [host for host in stage.hosts if host.is_running]
    assert all(stage.waits[host].is_over or stage.waits[host].start == float("inf") for host in living)
    assert len(stage.starts()) == 1, (seed, stage.starts())


@pytest.mark.parametrize("first", seeds(range(0, 10_000, 50)))
def test_deaths_leave_one_start_or_none(first):
    for seed in range(first, first + 50):
        history(seed)


def test_guests_count_like_nodes_as_long_as_they_are_in_the_group():
    mia, tom, far = (PeerId(digit * 32) for digit in "123")
    guests, sent = [mia, tom, far], []
    barriers = Barriers(A, lambda peer, frame: sent.append(CODEC.decode(frame)), lambda group: [B], lambda _: guests)
    wait = barriers.enter(KEY, 3, 100, mia)
    assert (barriers.enter(KEY, 3, 101, tom), barriers.enter(KEY, 3, 101, tom)) == (wait, None)
    guests.remove(mia)
    barriers.leave(KEY, wait, 102, mia)
    barriers.receive(B, Ready(0, *KEY, {far: 103}), 103)
    assert (wait.is_over, wait.start, {type(message) for message in sent}) == (False, NEVER, {Ready})
    assert barriers.enter(KEY, 3, 104).start == wait.start == 104.5

    barriers.receive(B, Ready(0, *KEY, {far: 103}), 104)  # its node has missed the last arrival
    assert (type(sent[-1]), sent[-1].start) == (Start, 104.5)
    barriers.leave(KEY, wait, 104.1, tom)
    assert barriers.enter(KEY, 3, 104.1, tom).arrivals == {tom: 104.1}
