"""One node's choice of the clock to follow, with peers that say what a test prescribes."""

from itertools import pairwise

import pytest

from zyre.clock.machine import SYSTEM, ClockMachine
from zyre.clock.wire import CLAIM, CODEC, Answer, Ask, Here, Standing
from zyre.identity import PeerId

LOW, OWN, HIGH, FAR = (PeerId(digit * 32) for digit in "1589")


class Clock(ClockMachine):
    """A reference whose timescale began ``age`` seconds ago at the time 1000. It is connected to LOW and HIGH."""

    def __init__(self, age=100.0):
        super().__init__(OWN, b"our time", 1000.0, 0.0, lambda: self.local)
        self.local, self.sent = 0.0, []
        self.run_for(age)
        for peer in (LOW, HIGH):
            self.peer_entered(peer, "peer", (), age)
        self.open()
        self.sent.clear()

    def send(self, peer, frame):
        self.sent.append((peer, CODEC.decode(frame)))

    def run_for(self, seconds, answer=None):
        end = self.local + seconds
        while self.next_timeout <= end:
            self.local, before = self.next_timeout, len(self.sent)
            self.handle_timeout(self.local)
            assert self.next_timeout > self.local or self.source is not None, "a timer is over at its timeout"
            if answer is not None and len(self.sent) > before:
                self.answer(self.sent[-1][0], **answer)
        self.local = end

    def of(self, peer, ahead=0.0, **changes):
        """The report of a peer that is a reference of this node's first timescale, too."""
        return Standing(b"our time", 1000.0, peer, 0, self.local, 0, 0.0, 1000 + self.local + ahead)._replace(**changes)

    def hear(self, peer, flags=0, **report):
        self.receive(peer, [CODEC.encode(Here(self.of(peer, **report), flags))], self.local)

    def answer(self, peer, **report):
        standing = self.of(peer, **report)
        self.receive(peer, [CODEC.encode(Answer(standing, self.asked(peer)[-1], standing.time))], self.local)

    def asked(self, peer):
        return [message.asked for to, message in self.sent if to == peer and isinstance(message, Ask)]

    def follow(self, peer, **report):
        self.hear(peer, CLAIM, **report)
        self.run_for(0.25, report)

    @property
    def ahead(self):
        return self.reading.time(self.local) - 1000 - self.local


@pytest.mark.parametrize(
    ("report", "is_followed"),
    [
        ({"timescale": b"another!", "born": 999.5}, True),  # the older timescale continues
        ({"timescale": b"another!", "born": 999.6}, False),  # of about equal ones, that with the lower uuid
        ({"timescale": b"another!", "born": 1001.0}, False),
        ({}, False),
        # Drift (0.04 s), the other's error (1 s) and a small correction (0.05 s) explain a difference up to 1.09 s.
        ({"term": 1, "error": 1.0, "ahead": 1.08}, False),
        ({"term": 1, "error": 1.0, "ahead": 1.1}, True),  # this clock had stopped, so its successor is right
        ({"term": 1, "error": 1.0, "ahead": -1.1}, True),
    ],
)
def test_one_of_two_references_gives_way(report, is_followed):
    clock = Clock()
    clock.hear(HIGH, **report)
    clock.answer(HIGH, **report)
    assert (clock.source == HIGH) is is_followed
    assert (clock.sent[-1] == (HIGH, Here(clock.standing(100), CLAIM))) is not is_followed


@pytest.mark.parametrize(
    ("peer", "reference", "sent"),
    [(HIGH, HIGH, (HIGH, Ask)), (LOW, LOW, (LOW, Here)), (LOW, HIGH, (HIGH, Ask)), (LOW, FAR, (LOW, Ask))],
)
def test_the_reference_with_the_lower_uuid_asks_the_other_one_once_in_a_second(peer, reference, sent):
    """A reference that is not connected is reached through its follower."""
    clock = Clock()
    for pause in (0.5, 0.5, 0.5):
        clock.hear(peer, reference=reference)
        clock.run_for(pause)
    assert [(to, type(message)) for to, message in clock.sent] == [sent] * 2


@pytest.mark.parametrize(("peer", "reference", "source"), [(HIGH, LOW, None), (LOW, LOW, None), (LOW, FAR, LOW)])
def test_an_answer_leaves_the_decision_to_a_reference_with_a_lower_uuid(peer, reference, source):
    clock = Clock()
    clock.running.add(peer)
    clock.measure([peer], clock.local)
    clock.answer(peer, reference=reference, timescale=b"another!", born=0.0)
    assert clock.source == source
    assert not any(isinstance(message, Here) and message.flags for _, message in clock.sent)


@pytest.mark.parametrize(("timescale", "kinds"), [(SYSTEM, [Ask]), (b"another!", [Ask, Ask, Here])])
def test_a_synchronised_clock_leaves_its_equals_alone_and_claims_all_others(timescale, kinds):
    clock = Clock()
    clock.follow_system(999.99, 1000.01, clock.local)
    clock.running.add(HIGH)
    clock.measure([HIGH], clock.local - 2)
    clock.hear(HIGH, timescale=timescale)
    clock.answer(HIGH, timescale=timescale)
    assert (clock.source, [type(message) for _, message in clock.sent]) == (None, kinds)


@pytest.mark.parametrize(("seconds", "is_told"), [(20, True), (40, False)])
def test_a_reference_that_gives_way_tells_those_that_have_asked_it_recently(seconds, is_told):
    clock = Clock()
    clock.receive(LOW, [CODEC.encode(Ask(clock.of(OWN), 0))], clock.local)
    clock.run_for(seconds)
    clock.follow(HIGH)
    assert any(to == LOW and message.standing.reference == HIGH for to, message in clock.sent) is is_told


def test_a_message_for_a_moment_is_handed_over_when_its_receiver_has_the_same_time():
    clock = Clock()
    clock.send = lambda peer, frame, *content: clock.sent.append((peer, *content))
    clock.send_timed([(LOW, "low"), (HIGH, "high")], "", (b"play",), 2000)
    clock.hear(HIGH, timescale=b"another!")
    clock.hear(LOW, reference=OWN)
    assert [message for message in clock.sent if b"play" in message] == [(LOW, b"play")]


def test_a_reference_asks_all_peers_in_turn():
    clock = Clock()
    clock.running.add(HIGH)
    clock.run_for(32)
    assert [(to, type(message)) for to, message in clock.sent] == [(LOW, Here), (HIGH, Ask)] * 2


def test_a_follower_asks_quickly_then_each_second_and_then_seldom():
    clock = Clock()
    clock.hear(HIGH, CLAIM)
    clock.run_for(17, {})
    times = clock.asked(HIGH)
    assert [round(later - time, 2) for time, later in pairwise(times)] == [0.03] * 8 + [1] * 8 + [8]


@pytest.mark.parametrize(("has_answered", "seconds", "term"), [(True, 10, 1), (False, 3, 0)])
def test_a_silent_reference_is_given_up(has_answered, seconds, term):
    """A node that has not got the time from it yet goes on as before."""
    clock = Clock()
    clock.hear(HIGH, CLAIM)
    clock.run_for(0.25 * has_answered, {})
    clock.run_for(seconds - 0.1)
    assert clock.source == HIGH
    clock.run_for(1.1)
    assert (clock.source, clock.reference, clock.term) == (None, OWN, term)
    assert clock.next_timeout > clock.local


def test_a_successor_keeps_the_time_and_reports_its_former_error_for_half_a_minute():
    clock = Clock()
    clock.follow(HIGH, timescale=SYSTEM, born=0.0, error=0.01, reign=50.0)
    assert clock.standing(clock.local).reign == pytest.approx(50, abs=0.1)
    clock.peer_exited(HIGH, clock.local)
    clock.run_for(29)
    standing = clock.standing(clock.local)
    assert standing.timescale != SYSTEM, "its own system clock is not synchronised"
    assert (standing.born, standing.reign, standing.error) == pytest.approx((1100.25, 29, 0.01), abs=1e-3)
    clock.run_for(1)
    assert (clock.ahead, clock.standing(clock.local).error) == pytest.approx((0, 0), abs=1e-4)


@pytest.mark.parametrize(
    ("report", "source"),
    [
        ({"reference": LOW, "hops": 1}, LOW),
        ({"reference": FAR, "hops": 3}, HIGH),
        ({"reference": FAR, "hops": 4}, LOW),  # too far: the node with the lowest uuid takes its place
        ({"reference": OWN, "hops": 1}, None),
    ],
)
def test_a_node_asks_at_once_when_its_source_follows_another_one(report, source):
    clock = Clock()
    clock.follow(HIGH)
    clock.hear(LOW, reference=FAR)
    clock.hear(HIGH)
    assert clock.next_timeout > clock.local
    clock.hear(HIGH, **report)
    clock.handle_timeout(clock.local)
    assert clock.asked(HIGH)[-1] == clock.local
    clock.answer(HIGH, **report)
    assert clock.source == source


def test_peers_that_refer_to_each_other_are_asked_with_pauses():
    clock = Clock()
    clock.hear(LOW, reference=OWN)
    clock.hear(HIGH, CLAIM)
    for _ in range(4):
        assert clock.next_timeout == clock.local
        clock.handle_timeout(clock.local)
        clock.answer(clock.source, reference=LOW if clock.source == HIGH else HIGH)
    assert (len(clock.sent), clock.next_timeout) == (4, clock.local + 1)


@pytest.mark.parametrize(
    ("report", "jumps", "ahead"),
    [
        ({"ahead": 0.04}, [], 0.00095),  # less than a millisecond in a second
        ({"ahead": 5.0}, [5], 5),
        ({"ahead": -5.0}, [], -1),  # the time stands still
        ({"ahead": -11.0}, [-11], -11),
        ({"ahead": -5.0, "timescale": b"another!"}, [-5], -5),
    ],
)
def test_the_time_is_corrected_after_eight_answers(report, jumps, ahead):
    clock = Clock()
    clock.hear(HIGH, CLAIM)
    clock.run_for(0.2, report)
    assert clock.reference == OWN
    clock.run_for(0.01 + 1e-9, report)
    assert clock.reference == HIGH
    clock.run_for(1)
    assert (clock.jumps, clock.ahead) == (pytest.approx(jumps, abs=1e-3), pytest.approx(ahead, rel=0.01))


def test_a_new_term_is_measured_again():
    clock = Clock()
    clock.follow(HIGH)
    clock.run_for(1, {"term": 1, "ahead": 5.0})
    clock.run_for(0.1, {"term": 1, "ahead": 5.0})
    assert (clock.term, clock.jumps) == (0, [])
    clock.run_for(0.2, {"term": 1, "ahead": 5.0})
    assert (clock.term, len(clock.jumps)) == (1, 1)


def test_round_trips_are_measured_at_most_every_eight_seconds():
    clock = Clock()
    clock.follow(HIGH)
    clock.hear(LOW, reference=HIGH)
    assert clock.measure([LOW, FAR], clock.local) == [None, None]
    clock.local += 0.25
    clock.answer(LOW, reference=HIGH)
    assert [clock.measure([LOW], 100.25 + later) for later in (1, 8, 9)] == [[0.25]] * 3
    assert (clock.asked(LOW), clock.asked(FAR)) == ([100.25, 109.25], [])
