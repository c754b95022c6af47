"""Services that programs define: on the virtual network, and on simulated nodes."""

from typing import NamedTuple

import pytest

import zyre
from zyre.services import Service, start
from zyre.services.testing import Network


class Note(NamedTuple):
    text: str


class Notes(Service):
    """What this member has noted, and what it got from each other one. ``calls`` has the names of called methods."""

    messages = (Note,)

    def __init__(self, *own):
        self.noted, self.received, self.calls = list(own), {}, []

    def add(self, text):
        self.noted.append(text)
        self.send(Note(text))

    def started(self):
        self.calls.append("started")

    def greet(self, peer):
        self.calls.append(f"greet {self.members[peer]}")
        for text in self.noted:
            self.send(Note(text), to=peer)

    def receive(self, peer, message):
        if message.text == "defect":
            raise RuntimeError("a defect of this service")
        self.received.setdefault(self.members[peer], set()).add(message.text)

    def left(self, peer):
        self.calls.append(f"left {self.members[peer]}")


class OtherNotes(Notes):
    """A second service in the same group."""


@pytest.mark.parametrize("seed", range(20))
def test_lost_messages_are_sent_again(seed):
    network = Network(seed, loss=0.3)
    one, other = (network.add(Notes(f"first of {name}"), name) for name in "ab")
    for number in range(20):
        one.service.add(str(number))
        network.run_for(0.1)
    network.loss = 0
    network.run_for(3)
    assert other.service.received == {"a": {"first of a", *map(str, range(20))}}
    assert one.service.received == {"b": {"first of b"}}


def test_members_come_and_go():
    network = Network()
    one, other = network.add(Notes(), "a"), network.add(Notes("hello"), "b")
    network.run_for(1)
    assert one.service.members == {other.peer: "b"}
    network.cut(one, other)
    network.run_for(1)
    assert one.service.members == {}
    network.heal()
    network.run_for(1)
    network.stop(other)
    network.restart(other, Notes("hello again"))
    network.run_for(1)
    assert one.service.calls == ["started"] + ["greet b", "left b"] * 2 + ["greet b"]
    assert one.service.received == {"b": {"hello", "hello again"}}


def test_a_timer_calls_a_method():
    network = Network()
    one, other = network.add(Notes(), "a"), network.add(Notes(), "b")
    one.service.call_later(5, one.service.add, "later")
    network.run_for(4.9)
    assert other.service.received == {}
    network.run_for(0.2)
    assert other.service.received == {"a": {"later"}}


def test_a_defect_is_raised_in_a_test():
    network = Network()
    one, _ = network.add(Notes()), network.add(Notes())
    network.run_for(1)
    one.service.add("defect")
    with pytest.raises(RuntimeError, match="a defect of this service"):
        network.run_for(1)


@pytest.fixture
def nodes(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    lan.run_for(3)
    return alice, bob


def test_a_service_runs_on_nodes(lan, nodes, caplog):
    lan.allow(RuntimeError)
    alice, bob = nodes
    here = start(alice, Notes(), "TALK")
    assert "TALK" in alice.groups
    with here.use() as notes:
        notes.add("before the other member was there")
    there = start(bob, Notes(), "TALK")
    other = start(bob, OtherNotes(), "TALK")  # alice has no such service
    lan.run_for(1)
    assert not caplog.text
    with here.use() as notes:
        notes.add("defect")
        notes.add("after")
    assert there.wait(lambda notes: "after" in notes.received.get("alice", ()), timeout=5)
    assert "a defect of this service" in caplog.text
    with other.use() as notes:
        assert (notes.received, notes.members) == ({}, {})
    there.stop()
    there.stop()
    assert "TALK" in bob.groups, "the other service needs the group"
    other.stop()
    assert "TALK" not in bob.groups
    lan.run_for(1)
    with here.use() as notes:
        assert notes.members == {}
    with pytest.raises(zyre.NodeStopped, match="the service Notes was stopped"):
        there.wait(lambda notes: False)


def test_a_large_message_arrives_on_simulated_nodes(lan, nodes):
    """The simulator took it for a message that the program had never got, and failed the test."""
    _, there = (start(node, Notes("x" * 2_000_000), "TALK") for node in nodes)
    lan.run_for(3)
    assert there.wait(lambda notes: notes.received, timeout=0)


def test_a_wait_ends_with_the_message_that_fulfils_it(lan, nodes):
    here, there = (start(node, Notes(), "TALK") for node in nodes)
    task = lan.spawn(lambda node: there.wait(lambda notes: notes.received), nodes[1])
    lan.run_for(1)
    with here.use() as notes:
        notes.add("hello")
    lan.run_for(0.1)
    assert task.result


def test_a_member_that_has_sent_something_waits_half_a_second_for_the_first_other_one():
    network = Network(delay=0)
    one = network.add(Notes())
    one.service.add("hello")
    assert [one.machine.has_undelivered(one.now() + later) for later in (0.49, 0.5)] == [True, False]
    network.add(Notes())
    network.run_for(0)
    assert not one.machine.has_undelivered(one.now())


def test_the_end_of_the_node_ends_a_wait(lan, nodes):
    running = start(nodes[0], Notes(), "TALK")
    lan.spawn(lambda node: running.wait(lambda notes: False), nodes[0])
    lan.run_for(1)
    nodes[0].stop()
    with pytest.raises(zyre.NodeStopped):
        lan.run_for(1)


def test_mistakes_are_explained(nodes):
    alice, bob = nodes
    with pytest.raises(zyre.UsageError, match="Notes has no node yet"):
        Notes().add("too early")
    with pytest.raises(zyre.UsageError, match="is no service"):
        start(alice, Notes, "TALK")
    notes = Notes()
    running = start(alice, notes, "TALK")
    with pytest.raises(zyre.UsageError, match="create a new one"):
        start(bob, notes, "TALK")
    with pytest.raises(zyre.UsageError, match="already has a service with the name 'Notes'"):
        start(alice, Notes(), "TALK")
    with pytest.raises(zyre.UsageError, match="call its methods within"):
        notes.add("outside")
    other = start(alice, OtherNotes(), "TALK")
    with running.use(), other.use() as notes:  # one block in the other
        for call, complaint in [
            (lambda: notes.add(5), r"Note.text \(str\) cannot be 5"),
            (lambda: notes.send("text"), "OtherNotes.messages does not have str"),
            (lambda: notes.send(Note("a"), to="bob"), "to='bob' is no uuid"),
            (lambda: running.wait(lambda notes: True), r"wait\(\) was called in a use\(\) block"),
            (running.stop, r"stop\(\) was called"),
            (lambda: start(alice, Notes(), "OTHER"), r"start\(\) was called"),
        ]:
            with pytest.raises(zyre.UsageError, match=complaint):
                call()

    assert (zyre.services.Running, hasattr(zyre.services, "Sevrice")) == (type(running), False)

    class Wrong(Service):
        messages = Note

    with pytest.raises(zyre.UsageError, match="not a tuple of NamedTuple classes"):
        start(alice, Wrong(), "TALK")
