"""Messages for a moment, and barriers, on simulated and real nodes."""

import select

import pytest

import zyre
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import drain, expect, in_threads, meeting, until
from tests.support.patience import PATIENCE
from zyre.clock.machine import Reading
from zyre.clock.schedule import Schedule, Timed


def received(node):
    """Wait for the next message, and return it with the time at which the program got it."""
    while True:
        event = node.recv(60)
        if isinstance(event, (zyre.Whisper, zyre.Shout)):
            return event, node.clock.now()


def ready(lan, *nodes):
    lan.run_for(3)
    for node in nodes:
        node.clock.wait()
    lan.run_for(1)


def test_all_programs_get_a_message_at_its_moment(lan):
    nodes = [lan.node(f"n{number}", groups=["WALL"]) for number in range(5)]
    ready(lan, *nodes)
    readers = [lan.spawn(received, node) for node in nodes[1:]]
    start = nodes[0].clock.now() + 2
    assert nodes[0].shout("WALL", "play", at=start) == 4
    lan.run_for(1.9)
    assert not any(reader.finished for reader in readers)
    lan.run_for(1)
    for reader in readers:
        event, time = reader.result
        assert type(event) is zyre.Shout
        assert (event.content, event.group, event.late) == ((b"play",), "WALL", 0.0)
        assert start - 1e-4 <= time <= start + 0.01


def test_programs_without_a_clock_and_plain_peers_get_it_then_too(lan):
    alice, bob, plain = lan.node("alice"), lan.node("bob"), lan.node("plain", extensions=())
    ready(lan, alice)
    for peer in (bob, plain):
        assert alice.whisper(peer.uuid, "now", at=alice.clock.now() + 1)
        lan.run_for(0.9)
        assert not [event for event in drain(peer) if isinstance(event, zyre.Whisper)]
        assert expect(peer, zyre.Whisper).content == (b"now",)
    assert alice.clock.dropped == 0


def test_a_node_that_stops_waits_for_a_moment_that_is_near(lan):
    alice, plain = lan.node("alice"), lan.node("plain", extensions=())
    ready(lan, alice)
    alice.whisper(plain.uuid, "now", at=alice.clock.now() + 0.1)
    began = lan.now
    alice.stop()
    assert (expect(plain, zyre.Whisper).text, lan.now - began) == ("now", pytest.approx(0.15, abs=0.06))


def test_waiting_messages_are_limited_and_leave_at_their_moments(monkeypatch):
    monkeypatch.setattr("zyre.clock.schedule.MAX_SCHEDULED_MESSAGES", 3)
    monkeypatch.setattr("zyre.clock.schedule.MAX_SCHEDULED_BYTES", 10)
    schedule, peer = Schedule(), zyre.PeerId("A" * 32)
    schedule.ahead = lambda group: 1
    messages = [Timed(5, peer, "bob", "", (bytes(size),), is_ours=size == 6) for size in (6, 5, 4, 0, 0)]
    assert ([schedule.add(message) for message in messages], schedule.dropped) == ([1, 0, 1, 1, 0], 2)
    schedule.move(2, b"")
    moved = [message._replace(moment=7) for message in messages]
    assert [schedule.take(time) for time in (4, 6, 7)] == [[], moved[2:4], moved[:1]]


def test_guests_get_a_shout_at_its_moment(lan):
    """Shouts with a moment were lost for all guests, although they counted as accepted."""
    teacher, member = (lan.node(name, groups=["CLASS"]) for name in ("teacher", "member"))
    other = lan.node("other")
    lan.run_for(2)
    for node in (teacher, member, other):
        node.clock.wait()
    heard = []
    for node in (teacher, member, other):
        for seat in "ab":
            node.guests.add(f"{node.name} {seat}", groups=["CLASS"], on_event=heard.append)
    lan.run_for(1)
    assert teacher.shout("CLASS", "now", at=teacher.clock.now() + 2) == 7
    lan.run_for(1.9)
    assert not [event for event in heard if type(event) is zyre.Shout]
    lan.run_for(0.5)
    assert [event.text for event in heard if type(event) is zyre.Shout] == ["now"] * 6
    assert [event.text for event in drain(member) if type(event) is zyre.Shout] == ["now"]
    assert not [event for event in (*drain(teacher), *drain(other)) if type(event) is zyre.Shout]


def test_a_message_that_arrives_too_late_says_so(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    ready(lan, alice, bob)
    alice.whisper(bob.uuid, "now", at=alice.clock.now() - 5)
    event = expect(bob, zyre.Whisper)
    assert event.late == pytest.approx(5, abs=0.1)
    assert event.content == (b"now",)


@pytest.mark.parametrize("pattern", ["WALL", "W*"])
@pytest.mark.parametrize("ahead", [2, -5])
def test_a_subscription_gets_a_shout_at_its_moment_or_late(lan, pattern, ahead):
    alice, bob = lan.node("alice"), lan.node("bob")
    subscription = bob.subscribe(pattern)
    ready(lan, alice, bob)
    began = lan.now
    assert alice.shout("WALL", "7", at=alice.clock.now() + ahead) == 1
    assert (subscription.get(10).value, lan.now - began) == (7, pytest.approx(max(0, ahead), abs=0.01))


def test_a_real_subscription_gets_no_shout_early():
    with meeting("alice", "bob") as (alice, bob):
        subscription = bob.subscribe("WALL")
        in_threads(alice.clock.wait, bob.clock.wait)
        alice.group("WALL").wait_for(1, timeout=PATIENCE)
        until(lambda: alice.clock.timescale == bob.clock.timescale and alice.clock.peers)
        for _ in range(3):
            start = alice.clock.now() + 0.1
            alice.shout("WALL", "7", at=start)
            assert subscription.get(PATIENCE).value == 7
            assert bob.clock.now() >= start


def test_a_message_waits_although_its_sender_dies(lan):
    alice, bob = lan.node("alice", groups=["WALL"]), lan.node("bob", groups=["WALL"])
    ready(lan, alice, bob)
    alice.shout("WALL", "play", at=alice.clock.now() + 20)
    lan.run_for(0.1)
    lan.kill(alice)
    lan.run_for(19)
    assert not [event for event in drain(bob) if isinstance(event, zyre.Shout)]
    lan.run_for(1.5)
    assert [event.content for event in drain(bob) if isinstance(event, zyre.Shout)] == [(b"play",)]


@pytest.mark.parametrize("ahead", [0, 3600])
def test_a_program_meets_a_clock_and_sends_a_message_for_a_moment_and_ends(lan, ahead):
    """The message had waited in the sender until its own clock was settled, and was lost with it."""
    bob = lan.node("bob", groups=["WALL"])
    ready(lan, bob)

    def command(node):
        node.recv()
        node.group("WALL").wait_for(1, timeout=10)
        set_ahead(node.clock._machine, ahead)
        node.shout("WALL", "play", at=node.clock.now() + 5)
        node.timeline("film").play(100)
        node.stop()
        return lan.now

    program = lan.spawn(command, lan.node("alice", groups=["WALL"]))
    film = bob.timeline("film")
    lan.run_for(4.9)
    assert not [event for event in drain(bob) if isinstance(event, zyre.Shout)]
    lan.run_for(3)
    assert [event.content for event in drain(bob) if isinstance(event, zyre.Shout)] == [(b"play",)]
    assert film.position == pytest.approx(100 + lan.now - program.result, abs=1)


def test_a_peer_whose_clock_starts_ahead_gets_no_message_early(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    ready(lan, alice)
    lan.run_for(5)
    assert alice.whisper(bob.uuid, "now", at=alice.clock.now() + 10)
    set_ahead(bob.clock._machine, 3600)
    lan.run_for(9.9)
    assert not [event for event in drain(bob) if isinstance(event, zyre.Whisper)]
    lan.run_for(0.5)
    assert [event.content for event in drain(bob) if isinstance(event, zyre.Whisper)] == [(b"now",)]


def set_ahead(machine, seconds):
    """Let a clock show the time of a computer that is ahead, as after its first use there."""
    segments, bounds = machine.reading
    machine.born += seconds
    machine.reading = Reading(
        tuple(part._replace(value=part.value + seconds) for part in segments),
        bounds._replace(low=bounds.low + seconds, high=bounds.high + seconds),
    )


def test_modes_and_impossible_moments_are_refused(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    lan.settle()
    with pytest.raises(zyre.UsageError, match="leave out mode="):
        alice.whisper(bob.uuid, "now", at=1.0, mode="reliable")
    milliseconds = (alice.clock.now() + 1e8) * 1000
    for moment in (float("inf"), float("nan"), True, "soon", milliseconds, 10**400):
        with pytest.raises(zyre.InvalidConfig, match=r"node.clock.now\(\) \+ 0.5"):
            alice.whisper(bob.uuid, "now", at=moment)
        with pytest.raises(zyre.InvalidConfig, match=r"node.clock.now\(\) \+ 0.5"):
            alice.clock.sleep_until(moment)


def test_simulated_nodes_start_together(lan):
    nodes = [lan.node(f"n{number}") for number in range(4)]
    programs = [
        lan.spawn(lambda node=node: node.group("WALL").barrier("scene 3", size=4, timeout=30)) for node in nodes
    ]
    lan.run_for(10)
    (start,) = {program.result for program in programs}
    assert start > 0


@pytest.mark.parametrize(("size", "notes"), [(3, []), (4, ["refused"])])
def test_a_broken_barrier_names_the_missing(lan, monkeypatch, size, notes):
    """A refused node is mentioned only if the group has too few members."""
    monkeypatch.setattr("zyre.services.meeting.absence.why_absent", lambda violations: "refused")
    nodes = [lan.node(name, groups=["WALL"]) for name in ("alice", "bob", "carol")]
    lan.settle()

    def program(node):
        with pytest.raises(zyre.BarrierBroken) as caught:
            node.group("WALL").barrier("scene 3", size=size, timeout=5)
        return caught.value

    programs = [lan.spawn(program, node) for node in nodes[:2]]
    lan.run_for(5.1)
    for task in programs:
        assert (task.result.missing, getattr(task.result, "__notes__", [])) == (("carol",), notes)
        assert f"2 of {size} nodes arrived" in str(task.result)


def test_a_node_whose_time_is_over_after_the_last_arrival_starts_with_the_others(lan):
    """It gave up just before the start. A node that had returned from the barrier by then started alone."""
    alice, bob = nodes = [lan.node(name, groups=["WALL"]) for name in ("alice", "bob")]
    for node in nodes:
        node.clock.wait()
    lan.run_for(5)
    programs = [lan.spawn(lambda: alice.group("WALL").barrier("scene 3", size=2, timeout=5))]
    lan.run_for(4.9)
    programs.append(lan.spawn(lambda: bob.group("WALL").barrier("scene 3", size=2, timeout=5)))
    lan.run_for(1)
    assert programs[0].result == programs[1].result


@pytest.mark.slow
def test_real_nodes_start_together_and_get_a_message_together():
    with meeting("alice", "bob", "carol", groups=["WALL"]) as nodes:
        starts = in_threads(
            *(lambda node=node: node.group("WALL").barrier("start", size=3, timeout=PATIENCE) for node in nodes)
        )
        assert len(set(starts)) == 1
        start = nodes[0].clock.now() + nodes[0].clock.lead_time("WALL") + 0.1
        nodes[0].shout("WALL", "play", at=start)
        for node in nodes[1:]:
            event = expect(node, zyre.Shout, content=(b"play",))
            assert node.clock.now() + node.clock.error + nodes[0].clock.error >= start
            assert event.late >= 0.0


@pytest.mark.slow
def test_a_message_leaves_even_if_its_sender_stops_at_its_moment(port):
    with meeting("screen", port=port, groups=["WALL"]) as screen:
        for number in range(3):
            with zyre.Node("remote", port=port, interface="lo", groups=["WALL"]) as remote:
                remote.group("WALL").wait_for(1, timeout=PATIENCE)
                start = remote.clock.now() + 0.2
                remote.shout("WALL", str(number), at=start)
                remote.clock.sleep_until(start)
            assert expect(screen, zyre.Shout).text == str(number)


def reading(way, node):
    """Return a function that returns the next Shout, read in one of the ways that threads have."""
    if way == "recv":
        return lambda: expect(node, zyre.Shout)
    if way == "stream":
        return lambda: next(event for event in node.stream() if isinstance(event, zyre.Shout))
    return lambda: selected(node)


def selected(node):
    """Wait at the node's descriptor for the next Shout."""
    while select.select([node], [], [], PATIENCE)[0]:
        for event in drain(node):
            if isinstance(event, zyre.Shout):
                return event
    raise AssertionError("no Shout")


@pytest.mark.slow
@pytest.mark.parametrize("way", ["recv", "stream", "descriptor"])
def test_each_way_of_reading_waits_for_the_moment(way):
    with meeting("alice", "bob", groups=["WALL"]) as (alice, bob):
        in_threads(alice.clock.wait, bob.clock.wait)
        read = reading(way, bob)
        for _ in range(3):
            start = alice.clock.now() + 0.1
            alice.shout("WALL", "play", at=start)
            event = read()
            assert event.content == (b"play",)
            assert bob.clock.now() + bob.clock.error + alice.clock.error >= start


@pytest.mark.slow
@pytest.mark.parametrize("loop", LOOPS)
def test_tasks_wait_for_the_moment_and_get_other_messages_meanwhile(loop):
    async def main():
        here = {"interface": "lo", "port": 0, "groups": ["WALL"]}
        async with zyre.AsyncNode("alice", **here) as alice, zyre.AsyncNode("bob", **here) as bob:
            bob.connect(alice.endpoint)
            await bob.group("WALL").wait_for(1, timeout=PATIENCE)
            await alice.group("WALL").wait_for(1, timeout=PATIENCE)
            await alice.clock.wait_async(PATIENCE)
            await bob.clock.wait_async(PATIENCE)
            await alice.shout("WALL", "tomorrow", at=alice.clock.now() + 86400)
            await alice.shout("WALL", "ready")
            assert (await loops.expect(bob, zyre.Shout)).text == "ready"
            start = alice.clock.now() + 0.3
            await alice.shout("WALL", "play", at=start)
            assert (await loops.expect(bob, zyre.Shout)).text == "play"
            assert bob.clock.now() + bob.clock.error + alice.clock.error >= start

    loop.run(main)


@pytest.mark.parametrize("loop", LOOPS)
def test_tasks_start_together(loop, monkeypatch):
    monkeypatch.setattr("zyre.clock.machine._SETTLING_DELAY", 0.01)

    async def main():
        async with zyre.AsyncNode("alice", interface="lo", port=0) as node:
            start = await node.group("WALL").barrier("start", size=1, timeout=PATIENCE)
            await node.clock.sleep_until_async(start)
            assert node.clock.now() >= start
            with pytest.raises(zyre.BarrierBroken, match="1 of 2"):
                await node.group("WALL").barrier("start", size=2, timeout=0.01)

    loop.run(main)


@pytest.mark.parametrize("days", [-3, 3])
@pytest.mark.parametrize("holder", ["nobody", "alice", "bob"])
def test_messages_keep_their_waiting_time_when_clusters_with_other_dates_meet(lan, days, holder):
    """After a jump back, they waited for days. After a jump forward, they came at once."""
    pi, alice, bob, plain = (lan.node(name, groups=["WALL"]) for name in ("pi", "alice", "bob", "plain"))
    lan.partition([pi])
    set_ahead(pi.clock._machine, days * 86400)
    ready(lan, pi)
    ready(lan, alice, bob)
    alice.shout("WALL", "before", at=alice.clock.now() + 60)
    with {"nobody": pi, "alice": alice, "bob": bob}[holder].clock.hold():
        lan.heal()
        lan.run_for(40)
        alice.shout("WALL", "after", at=alice.clock.now() + 20)
        lan.run_for(1)
    assert alice.clock.now() == pytest.approx(pi.clock.now(), abs=1)
    for seconds, expected in ((18.5, set()), (1, {"before", "after"})):
        lan.run_for(seconds)
        heard = [{event.text for event in drain(node) if type(event) is zyre.Shout} for node in (bob, plain, pi)]
        assert heard == [expected, expected, expected - {"before"}]
