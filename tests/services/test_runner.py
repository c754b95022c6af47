"""The runner of a service on simulated and real nodes."""

import threading
from contextlib import suppress
from functools import partial

import pytest

import zyre
from tests.support.nodes import until
from zyre.services.machine import ServiceMachine
from zyre.services.message_wait import MessageWait
from zyre.services.runner import Runner
from zyre.testing import Lan
from zyre.wire.services import CLOCK


class Greeter(ServiceMachine):
    """Greets each peer that enters, and notes what it hears."""

    service = CLOCK

    def __init__(self):
        super().__init__()
        self.heard = []
        self.groups = {}
        self.due = float("inf")

    @property
    def next_timeout(self):
        return self.due

    def handle_timeout(self, now):
        self.due = float("inf")
        self.heard.append(("time", now))

    def peer_entered(self, peer, name, groups, now):
        self.groups[peer] = set(groups)
        self.send(peer, b"hello", b"from me")

    def peer_exited(self, peer, now):
        del self.groups[peer]

    def peer_joined(self, peer, group, now):
        self.groups[peer].add(group)

    def peer_left(self, peer, group, now):
        self.groups[peer].discard(group)

    def receive(self, peer, frames, now):
        self.heard.append((peer, *map(bytes, frames)))


def test_services_of_simulated_nodes_hear_each_other(lan):
    alice, bob, plain = lan.node("alice", groups=["A"]), lan.node("bob"), lan.node("plain", extensions=())
    one, two = Greeter(), Greeter()
    first = Runner(alice._host, one)
    lan.run_for(3)
    Runner(bob._host, two)
    lan.run_for(3)
    assert one.heard == [(bob.uuid, b"hello", b"from me")]
    assert two.heard == [], "bob had no service yet when alice greeted it"
    assert two.groups == {alice.uuid: {"A"}}
    alice.join("B")
    with first.use() as machine:
        machine.send(bob.uuid, b"again")
        machine.due = alice._host.unadjusted_time() + 0.5
    lan.run_for(1)
    assert two.heard == [(alice.uuid, b"again")]
    assert two.groups == {alice.uuid: {"A", "B"}}
    assert [kind for kind, *_ in one.heard] == [bob.uuid, "time"]
    alice.stop()
    lan.run_for(3)
    assert two.groups == {}
    events = [*iter_events(bob), *iter_events(plain)]
    assert not [event for event in events if isinstance(event, zyre.Whisper)], "programs do not see these messages"


def test_a_service_is_alone_only_after_it_could_have_found_its_peers(lan):
    runner = Runner(lan.node("alice")._host, Greeter())
    assert not runner.is_alone()
    lan.run_for(0.6)
    assert runner.is_alone()
    lan.node("bob", groups=["A"])
    lan.run_for(3)
    assert [runner.is_alone(group) for group in (None, "A", "B")] == [False, False, True]


@pytest.mark.parametrize(("is_undelivered", "seconds"), [(True, 2), (False, 0)])
def test_the_rest_is_sent_at_once_and_waited_for_until_a_timeout(lan, is_undelivered, seconds):
    alice, machine = lan.node("alice"), Greeter()
    runner, now = Runner(alice._host, machine), alice._host.unadjusted_time
    began = now()
    runner.send_rest(2, lambda now: is_undelivered)
    assert machine.heard[0][1] > began, "changes that are being collected are due"
    assert now() - began == pytest.approx(seconds, abs=0.1)


@pytest.mark.parametrize("is_interrupted", [True, False])
def test_a_message_wakes_the_waiting_thread_instead_of_that_of_the_service(lan, is_interrupted):
    """If the waiting thread is interrupted, it will not process the message."""
    alice, bob, machine, woken = lan.node("alice"), lan.node("bob"), Greeter(), []
    wait = MessageWait(Runner(alice._host, machine), lambda waker: True, lambda waker: None)
    lan.run_for(3)
    wake = partial(woken.append, True)
    assert wait.park(wake)
    bob.join("A")
    lan.run_for(1)
    assert (woken, machine.groups) == ([True], {bob.uuid: set()})
    assert not wait.park(woken.clear), "the thread must process the event before it waits again"
    with suppress(KeyboardInterrupt):
        try:
            if is_interrupted:
                raise KeyboardInterrupt
        finally:
            wait.unpark(wake)
    lan.run_for(1)
    assert machine.groups == {bob.uuid: {"A"} if is_interrupted else set()}


def test_a_message_that_makes_a_service_fail_is_ignored(lan, caplog):
    """It ended the threads of the service, so one defective peer stopped all others."""

    class Fragile(Greeter):
        def receive(self, peer, frames, now):
            super().receive(peer, frames, now)
            raise IndexError("no such entry")

    alice, bob = lan.node("alice"), lan.node("bob")
    machine, defective = Fragile(), Greeter()
    Runner(alice._host, machine)
    Runner(bob._host, defective)
    lan.run_for(3)
    defective.send(alice.uuid, b"again")
    defective.due = 0.0
    lan.run_for(10)
    assert len(machine.heard) == machine.refused >= 1
    assert caplog.text.count("a message of bob is ignored") == 1


def iter_events(node):
    while True:
        try:
            yield node.recv_nowait()
        except zyre.WouldBlock:
            return


@pytest.mark.parametrize("bob_reads", [True, False])
def test_services_of_real_nodes_hear_each_other(bob_reads):
    with zyre.Node("alice") as alice, zyre.Node("bob") as bob:
        one, two = Greeter(), Greeter()
        runners = [Runner(alice._host, one), Runner(bob._host, two)]
        if bob_reads:
            threading.Thread(target=lambda: list(bob), daemon=True).start()
        until(lambda: alice.uuid in two.groups and bob.uuid in one.groups, "both services know each other")
        with runners[0].use() as machine:
            machine.send(bob.uuid, b"hi", b"x" * 200_000)
        until(lambda: (alice.uuid, b"hi", b"x" * 200_000) in two.heard, "a large message arrives")
    until(lambda: all(runner.over for runner in runners), "the runners end with their nodes")


def test_a_message_to_several_peers_waits_only_for_those_with_full_queues(monkeypatch):
    with zyre.Node("alice") as alice, zyre.Node("bob") as bob, zyre.Node("carl") as carl:
        machines = [Greeter() for _ in range(3)]
        runner, *_ = [Runner(node._host, machine) for node, machine in zip((alice, bob, carl), machines, strict=True)]
        one, *others = machines
        until(lambda: all(len(machine.groups) == 2 for machine in machines), "all services know each other")
        until(lambda: len(one.heard) == 2, "both greetings")
        send = alice._host.sending.tell
        refused = []

        def refuse_some(peers, content):
            if bob.uuid in peers and len(refused) < 3:
                refused.append(content)
                return [bob.uuid, *send([peer for peer in peers if peer != bob.uuid], content)]
            return send(peers, content)

        monkeypatch.setattr(alice._host.sending, "tell", refuse_some)
        for number in b"123":
            with runner.use() as machine:
                for peer in (bob.uuid, carl.uuid, alice.uuid):  # alice is no peer of its own
                    machine.send(peer, b"%c" % number)
        for machine in others:
            until(lambda machine=machine: (alice.uuid, b"3") in machine.heard, "the last message")
            assert [frames for peer, *frames in machine.heard if peer == alice.uuid][-3:] == [[b"1"], [b"2"], [b"3"]]


def test_equal_messages_to_a_peer_with_a_full_queue_all_arrive(monkeypatch):
    with zyre.Node("alice") as alice, zyre.Node("bob") as bob:
        one, two = Greeter(), Greeter()
        _, runner = Runner(bob._host, two), Runner(alice._host, one)  # or bob could miss the greeting
        until(lambda: two.heard and bob.uuid in one.groups, "both services know each other")
        two.heard.clear()
        with monkeypatch.context() as patch:
            patch.setattr(alice._host.sending, "tell", lambda peers, content: list(peers))
            for _ in range(2):
                with runner.use() as machine:
                    machine.send(bob.uuid, b"x")
                    machine.send(bob.uuid, b"x")
        until(lambda: len(two.heard) == 4, "four messages")


def test_a_timer_that_is_set_before_the_thread_waits(monkeypatch):
    """The background thread has planned its next wait, but does not wait yet. A view of log lines that was opened at
    that moment stayed empty, because its requests were not repeated."""
    with zyre.Node("alice", interface="lo", port=0) as alice:
        machine, host = Greeter(), alice._host
        runner = Runner(host, machine)
        until(lambda: runner._waker, "the background thread waits")
        new_parker, set_at = host.new_parker, []

        def set_timer():
            if not set_at:
                set_at.append(host.unadjusted_time())
                with runner.use() as machine:
                    machine.due = set_at[0]
            return new_parker()

        monkeypatch.setattr(host, "new_parker", set_timer)
        with runner.use() as machine:
            machine.due = host.unadjusted_time()
        until(lambda: len(machine.heard) == 2, "both timers")


def test_a_message_comes_after_the_join_that_arrived_with_it():
    """The sender joins a group, and its service at once sends something about this group."""
    lan = Lan(checkers=())
    alice, bob = lan.node("alice"), lan.node("bob")
    one, two = Greeter(), Greeter()
    first = Runner(alice._host, one)
    Runner(bob._host, two)
    groups = []
    two.receive = lambda peer, frames, now: groups.append(set(two.groups[peer]))
    lan.run_for(3)
    groups.clear()
    driver = bob._host.driver
    arrived, driver_reads = [], type(driver).on_messages
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(type(driver), "on_messages", lambda self, messages: arrived.extend(messages))
        alice.join("B")
        with first.use() as machine:
            machine.send(bob.uuid, b"about B")
        lan.run_for(0.1)
    driver_reads(driver, arrived)
    lan.run_for(1)
    lan.close()
    assert groups == [{"B"}]


def test_a_thread_that_reads_for_a_service_wakes_no_other(monkeypatch):
    """It processes the messages itself. If it is interrupted, the background thread does."""
    with zyre.Node("alice", interface="lo", port=0) as alice:
        machine = Greeter()
        runner = Runner(alice._host, machine)
        until(lambda: runner._waker, "the background thread waits")
        peer = alice.uuid
        runner._members[peer] = set()
        assert runner.lead()
        runner._receive(peer, (b"one",))
        assert runner._waker is not None, "the background thread still waits"
        assert not runner.lead(), "a message waits"
        runner.end_leading(is_interrupted=False)
        runner.catch_up()
        assert machine.heard == [(peer, b"one")]
        assert runner.lead()
        runner._receive(peer, (b"two",))
        runner.end_leading(is_interrupted=True)
        until(lambda: machine.heard[1:] == [(peer, b"two")], "the background thread reads it")
