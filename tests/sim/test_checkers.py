"""Each checker detects the defect that it is made for: every test breaks one rule."""

import pytest

from zyre.core.messaging.outcome import Outcome
from zyre.core.messaging.outgoing import Outgoing
from zyre.core.messaging.send_queue import Delivery
from zyre.core.states import Input
from zyre.events import Enter, Evasive, Exit, Gap, Join, Leader, Leave, Returned, Silent, Whisper
from zyre.identity import PeerId
from zyre.sim import CheckFailed, World, all_checkers, check_agreement
from zyre.sim.checks.checkers import check_fates, check_leaders, check_no_events
from zyre.sim.checks.message_accounts import MessageAccounts
from zyre.sim.checks.numbered_messages import message
from zyre.sim.scenarios.history import settling_time
from zyre.sim.transport import SimTransport
from zyre.wire import zre

GHOST = PeerId("0" * 31 + "1")


def pair(seed=1, *, plain=False):
    world = World(seed, checkers=all_checkers())
    extensions = () if plain else None
    a, b = (world.node(name, groups=["G"], extensions=extensions) for name in "ab")
    world.run_for(2.0)
    return world, a, b


def tell(node, *events):
    """Deliver events to a node's program that its protocol code did not produce."""
    node.host._deliver(list(events))


ENTER = Enter(GHOST, "ghost", "tcp://10.0.0.9:1", {})

LIES = {
    "entered twice": (ENTER, ENTER),
    "gone without having been here": (Exit(GHOST, "ghost", "left"),),
    "in a group, but not here": (Join(GHOST, "ghost", "G"),),
    "joined twice": (ENTER, Join(GHOST, "ghost", "G"), Join(GHOST, "ghost", "G")),
    "left a group that it is not in": (ENTER, Leave(GHOST, "ghost", "G")),
    "evasive twice": (ENTER, Evasive(GHOST, "ghost"), Evasive(GHOST, "ghost")),
    "returned from nowhere": (ENTER, Returned(GHOST, "ghost")),
    "evasive after silent": (ENTER, Silent(GHOST, "ghost"), Evasive(GHOST, "ghost")),
    "led by nobody": (Leader(GHOST, "ghost", "G"),),
}


@pytest.mark.parametrize("lie", LIES)
def test_impossible_events_are_detected(lie):
    _, a, _ = pair()
    with pytest.raises(CheckFailed, match="one event for each change of state") as caught:
        tell(a, *LIES[lie])
    assert caught.value.seed == 1


def test_a_false_crash_report_is_detected():
    _, a, b = pair()
    with pytest.raises(CheckFailed, match="no running peer is reported as crashed"):
        tell(a, Exit(b.uuid, "b", "crashed"))


def test_a_wrong_message_order_is_detected():
    _, a, b = pair()
    with pytest.raises(CheckFailed, match="per-sender order"):
        tell(a, Whisper(b.uuid, "b", message(2)), Whisper(b.uuid, "b", message(1)))


def test_a_message_that_was_never_sent_is_detected():
    _, a, b = pair()
    with pytest.raises(CheckFailed, match="every message accounted for"):
        tell(a, Whisper(b.uuid, "b", (b"never sent",)))


def test_a_missing_message_event_is_detected(monkeypatch):
    world, a, b = pair()
    monkeypatch.setattr(a.host.driver, "_deliver", lambda events: None)
    b.whisper(a.uuid, b"x")
    with pytest.raises(CheckFailed, match="a never got the events"):
        world.run_for(1.0)


def test_a_false_gap_is_detected():
    world, a, b = pair()
    a.machine.directory.by_id[b.uuid].sent += 1
    a.whisper(b.uuid, b"x")
    with pytest.raises(CheckFailed, match="the network lost no message in between"):
        world.run_for(1.0)


def test_a_message_that_was_accepted_but_not_sent_is_detected(monkeypatch):
    world, a, b = pair()
    monkeypatch.setattr(SimTransport, "send", lambda transport, link, frames: True)
    a.whisper(b.uuid, b"x")
    with pytest.raises(CheckFailed, match="messages were accepted"):
        world.run_for(1.0)


def test_a_gap_for_a_lost_message_is_allowed():
    world, a, b = pair(plain=True)
    a.whisper(b.uuid, b"lost")
    world.reset(a, b)
    a.whisper(b.uuid, b"comes")
    world.run_for(1.0)
    assert [event for event in b.events if isinstance(event, Gap)] == [Gap(a.uuid, "a", 1)]
    accounts = next(checker for checker in world.checkers if isinstance(checker, MessageAccounts))
    assert accounts.lost == 1


def test_a_lost_last_message_is_reported_after_the_next_ping():
    """The receiver notices the broken connection and sends a PING. The answer has the next sequence number, which
    reveals the loss."""
    world, a, b = pair(plain=True)
    told = len(b.events)
    a.whisper(b.uuid, b"lost")
    world.reset(a, b)
    world.run_for(3.0)
    assert b.events[told:] == [Gap(a.uuid, "a", 1)]


@pytest.mark.parametrize(
    ("counts", "is_lost", "why"),
    [
        ({"offered": 2}, False, "do not add up"),
        ({"delivered": 1, "tallied": 1}, True, "have arrived"),
        ({"lost": 1, "tallied": 1}, False, "are reported as lost"),
    ],
)
def test_false_statistics_are_detected(counts, is_lost, why):
    world, a, b = pair()
    a.whisper(b.uuid, b"x")
    if is_lost:
        world.reset(a, b)
    account = a.machine.directory.by_id[b.uuid].counters
    for name, count in counts.items():
        setattr(account, name, count)
    with pytest.raises(CheckFailed, match=why):
        world.run_for(0.5)


def test_messages_without_a_fate_are_detected():
    world, a, b = pair()
    a.whisper(b.uuid, b"x")
    check_fates_fails(world)
    world.run_for(3.0)
    check_fates(world)


def test_an_event_without_a_cause_is_detected():
    world, a, b = pair()
    told = [len(node.events) for node in world.nodes]
    world.run_for(3.0)
    check_no_events(world, told)
    a.machine._membership.depart(a.machine.directory.by_id[b.uuid], Input.OVERDUE)
    world.run_for(3.0)
    with pytest.raises(CheckFailed, match=r"without a cause: a got Exit"):
        check_no_events(world, told)


def check_fates_fails(world):
    with pytest.raises(CheckFailed, match="every message has a fate"):
        check_fates(world)


def _report_sent_without_sending(patch):
    patch.setattr(Outgoing, "whisper", lambda outgoing, peer, content, care: Outcome.SENT)


def _skip_the_last_receiver(patch):
    real = Delivery.offer_to_all
    patch.setattr(
        Delivery, "offer_to_all", lambda delivery, records, *message: real(delivery, [*records][:-1], *message)
    )


def _send_to_another_peer(patch):
    def whisper(outgoing, peer, content, care):
        return real(outgoing, next(other for other in outgoing._directory.by_id if other != peer), content, care)

    real = Outgoing.whisper
    patch.setattr(Outgoing, "whisper", whisper)


def _drop_all_but_the_first_frame(patch):
    real = Outgoing.whisper
    patch.setattr(Outgoing, "whisper", lambda out, peer, content, care: real(out, peer, content[:1], care))


@pytest.mark.parametrize(
    ("defect", "why"),
    [
        (_report_sent_without_sending, "a sent 3 messages, but its statistics are"),
        (_skip_the_last_receiver, "a sent 3 messages, but its statistics are"),
        (_send_to_another_peer, "messages reach the right node: c got"),
        (_drop_all_but_the_first_frame, "messages reach the right node: b got"),
    ],
)
def test_wrong_receivers_and_contents_are_detected(defect, why, monkeypatch):
    defect(monkeypatch)
    world = World(seed=1, checkers=all_checkers())
    a, b, _ = (world.node(name, groups=["G"]) for name in "abc")
    world.run_for(2.0)
    a.whisper(b.uuid, *message(1), b"more")
    a.shout("G", *message(2))
    with pytest.raises(CheckFailed, match=why):
        world.run_for(1.0)


def test_repeated_greetings_are_detected():
    world, a, b = pair()
    hello = [b.transport.identity, zre.pack_header(zre.HELLO, 1) + a.machine._own_hello.hello_to(_record(a))]
    with pytest.raises(CheckFailed, match="no storm of greetings"):
        a.host.on_messages([hello] * 30)
    assert world.now() == 2.0


def _record(node):
    return next(iter(node.machine.directory.by_id.values()))


def _set_a_timer_far_ahead(a):
    a.machine._timers.clear()
    a.machine._timers.add(a.box.clock.now() + 1000, "never")


def _leak_timers(a):
    for _ in range(100):
        a.machine._timers.add(a.box.clock.now() + 5, a.machine._timers._heap[0][2])


@pytest.mark.parametrize("harm", [_set_a_timer_far_ahead, _leak_timers])
def test_unbounded_timers_and_memory_are_detected(harm):
    world, a, _ = pair()
    harm(a)
    with pytest.raises(CheckFailed, match="bounded timers and memory"):
        world.run_for(0.0)


def test_different_rosters_are_detected():
    world, a, b = pair()
    check_agreement(world)
    b.machine._groups.join("SECRET")
    with pytest.raises(CheckFailed, match=r"a misses \[\], sees ghosts \[\], has wrong groups or headers of \['b'\]"):
        check_agreement(world, {b.uuid: {"SECRET"}})
    a.kill()
    with pytest.raises(CheckFailed, match=r"b misses \[\], sees ghosts \['a'\]"):
        check_agreement(world)


def test_plain_nodes_may_miss_lost_group_changes():
    world = World(seed=1)
    a, b = world.node("a"), world.node("b", extensions=(), groups=["G"])
    world.run_for(2.0)
    b.machine._groups.join("SECRET")
    b.host.set_header("load", "1")
    with pytest.raises(CheckFailed, match="has wrong groups or headers of"):
        check_agreement(world)
    check_agreement(world, {b.uuid: {"SECRET"}})
    assert a.peers[b].headers == {}


def test_different_headers_are_detected():
    world, _, b = pair()
    b.machine._own_hello.set_header("load", "1")
    with pytest.raises(CheckFailed, match=r"a misses \[\], sees ghosts \[\], has wrong groups or headers of \['b'\]"):
        check_agreement(world)


def test_two_leaders_are_detected():
    world, a, b = pair()
    a.contest("G")
    b.contest("G")
    with pytest.raises(CheckFailed, match="one leader"):
        check_leaders(world)
    world.run_for(5.0)
    check_leaders(world)


def test_the_settling_time_follows_from_the_timing():
    _, a, _ = pair()
    timing = a.host.profile.config.timing
    assert settling_time(timing) > 2 * timing.expired
