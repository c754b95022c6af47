"""The clock's protocol in virtual time, where the true time is known."""

import itertools

import pytest

from tests.clock.clocks import Clocks
from tests.support.seeds import seeds
from zyre.clock.steering import jump, local_at, stand_still, steer, time_at
from zyre.clock.wire import CODEC, Answer


class Watch:
    """Reads all clocks, and compares them with the truth."""

    def __init__(self, net):
        self.net = net
        self.last = {}
        self.jumps = {}
        self.worst = 0.0
        net.on_message = self.note_answer

    def __call__(self):
        clocks = {}
        for host in self.net.members:
            if host.is_asleep:
                continue
            machine, local = host.service, host.now()
            time = machine.reading.time(local)
            self.check_monotonic(host, time)
            if machine.settled:
                clocks.setdefault((machine.timescale, machine.reference, machine.term), []).append(
                    (time, machine.reading.error(local), host)
                )
        for same in clocks.values():
            for number, (time, error, host) in enumerate(same):
                for other_time, other_error, other in same[:number]:
                    if not (self.is_stale(host) or self.is_stale(other)):
                        assert abs(time - other_time) <= error + other_error, (self.net.now, host.name, other.name)
                        self.worst = max(self.worst, abs(time - other_time))

    def expect_wrong_bounds(self):
        """A clock that others may follow has been stopped."""
        for host in self.net.members:
            host.woke_at, host.answered_at = host.now(), -1

    def note_answer(self, sender, host, frames):
        """A bound is true again when it contains an answer to a question asked since, from a node with a true bound."""
        message = CODEC.decode(frames[0])
        if isinstance(message, Answer) and message.asked >= host.woke_at and not self.is_stale(sender):
            host.answered_at = host.now()

    def is_stale(self, host):
        if host.service.reading.bounds.at == host.answered_at:
            host.woke_at = -1
        return host.woke_at != -1 and host.service.source is not None

    def check_monotonic(self, host, time):
        jumps = len(host.service.jumps)
        key = jumps, host.service.settled
        if host.service.settled and self.jumps.get(host) == key:
            assert time >= self.last[host], (self.net.now, host.name, time - self.last[host])
        self.jumps[host], self.last[host] = key, time


def agree(net):
    """The only timescale, reference and term of all clocks."""
    (only,) = {(host.service.timescale, host.service.reference, host.service.term) for host in net.members}
    return only


@pytest.mark.parametrize("count", [1, 2, pytest.param(10, marks=pytest.mark.slow)])
def test_clocks_agree_soon_after_the_start(count):
    net = Clocks(1)
    watch = Watch(net)
    for number in range(count):
        net.start(f"n{number}")
    net.run_for(3, watch, 0.01)
    agree(net)
    assert all(host.service.settled and not host.service.jumps for host in net.members)
    net.run_for(600, watch)
    assert watch.worst < 0.005


def test_the_time_goes_on_when_its_reference_dies():
    net = Clocks(2)
    watch = Watch(net)
    for number in range(6):
        net.start(f"n{number}")
    net.run_for(60, watch)
    timescale = agree(net)[0]
    while len(net.members) > 1:
        net.kill(next(host for host in net.members if host.peer == agree(net)[1]))
        net.run_for(5, watch, 0.01)
        assert agree(net)[0] == timescale
        assert agree(net)[1] in {host.peer for host in net.members}
    assert not any(host.service.jumps for host in net.started)


def two_clusters(seed):
    """An old and a young cluster that do not see each other. Their times differ."""
    net = Clocks(seed)
    old = [net.start(f"old{number}") for number in range(3)]
    net.run_for(30)
    young = []
    for number in range(3):
        young.append(net.start(f"young{number}", apart=old))
    net.run_for(30)
    return net, old, young


def test_the_timescale_that_ran_longer_wins_and_the_other_nodes_jump_once():
    net, old, young = two_clusters(3)
    (timescale,) = {host.service.timescale for host in old}
    assert timescale not in {host.service.timescale for host in young}
    watch = Watch(net)
    net.heal()
    net.run_for(30, watch, 0.1)
    assert agree(net)[0] == timescale
    assert [len(host.service.jumps) for host in old + young] == [0, 0, 0, 1, 1, 1]


def test_a_recording_has_no_jump():
    """Timestamps in a recording must not jump when clusters merge (labstreaminglayer had such files)."""
    net, _old, young = two_clusters(4)
    recorder = young[0]
    recorder.service.hold(recorder.now())
    before = recorder.service.reading.time(recorder.now()) - net.now
    net.heal()
    net.run_for(60)
    assert recorder.service.reading.time(recorder.now()) - net.now == pytest.approx(before, abs=0.01)
    assert not recorder.service.jumps
    assert recorder.service.reading.error(recorder.now()) > 1, "the error tells that others are elsewhere"
    recorder.service.release(recorder.now())
    assert len(recorder.service.jumps) == 1
    assert recorder.service.reading.error(recorder.now()) < 0.1


def test_the_error_is_true_where_one_direction_is_slow():
    """Half the difference between the two directions, 40 ms, cannot be measured. The error must include it."""
    net = Clocks(5)
    one, other = net.start("one"), net.start("other")
    net.paths = {(one, other): (0.080, 1e-4), (other, one): (0.0001, 1e-4)}
    watch = Watch(net)
    net.run_for(120, watch)
    assert 0.039 < watch.worst < 0.045
    assert max(host.service.reading.error(host.now()) for host in (one, other)) > 0.039


def test_a_settled_clock_sends_little():
    net = Clocks(6)
    for number in range(10):
        net.start(f"n{number}")
    net.run_for(60)
    before = net.messages
    net.run_for(600)
    assert (net.messages - before) / 600 / 10 <= 0.3, "messages of one node in a second"


def test_corrections_are_slow_and_never_go_back():
    segments = jump(0.0, 100.0, 1.0)
    for apart in (0.04, -0.04):
        steered = steer(segments, 10.0, 110.0 + apart, 1.0)
        times = [time_at(steered, 10 + step / 100) for step in range(10_000)]
        speeds = [(after - time) * 100 for time, after in itertools.pairwise(times)]
        assert max(abs(speed - 1) for speed in speeds) <= 0.00101
        assert times[-1] == pytest.approx(110 + apart + 99.99)
    held = stand_still(segments, 10.0, 108.0, 1.0)
    assert [time_at(held, local) for local in (10, 11, 12, 13)] == [110, 110, 110, 111]
    assert local_at(held, 110.5) == pytest.approx(12.5)


def history(seed):
    """Random events among a few nodes, then a minute without any."""
    net = Clocks(seed, delay=(2e-4, 10 ** -(seed % 3 + 1)))
    chance = net.random
    watch = Watch(net)
    for number in range(chance.randint(2, 4)):
        net.start(f"n{number}")
        net.run_for(chance.choice((0, 0, 0.3, 5)), watch, 0.1)
    for step in range(chance.randint(1, 6)):
        living = net.members[:]
        one = chance.choice(living)
        match chance.randint(0, 7):
            case 0 if len(living) > 1:
                net.kill(one)
            case 1:
                net.start(f"late{step}")
            case 2:
                net.cut([one], [host for host in living if host is not one], unnoticed=10)
            case 3:
                side = chance.sample(living, len(living) // 2)
                net.cut(side, [host for host in living if host not in side], unnoticed=10)
            case 4:
                net.heal()
            case 5 if not one.is_asleep:
                seconds, counted = chance.choice((2, 15, 600)), chance.random() < 0.5
                net.sleep(one, seconds, counted)
                net.call_later(seconds, watch.expect_wrong_bounds)
            case 6:
                net.loss = chance.choice((0.0, 0.1, 0.5))
            case 7:
                for host in living:
                    net.change_speed(host)
        net.run_for(chance.choice((0.1, 1, 10, 30, 100)), watch, 0.5)
    net.loss = 0.0
    net.heal()
    net.run_for(700 if any(host.is_asleep for host in net.members) else 60, watch)
    agree(net)
    assert net.messages < 10 * len(net.started) * (net.now + 10), "messages"


@pytest.mark.parametrize("seed", [1672, 1803, 6536])
def test_nodes_that_do_not_all_see_each_other_do_not_run_in_circles(seed):
    """Each named another one as the reference, and the next node asked that one at once, without end."""
    history(seed)


@pytest.mark.slow
@pytest.mark.parametrize("first", seeds(range(0, 2_000, 50)))
def test_random_histories_end_in_agreement(first):
    for seed in range(first, first + 50):
        history(seed)
