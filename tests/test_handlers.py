import pytest

import zyre
from zyre.events import Join, Shout, Whisper
from zyre.identity import PeerId
from zyre.waiting.handlers import Handlers, matcher

ALICE, BOB = PeerId("A" * 32), PeerId("B" * 32)
WHISPER = Whisper(ALICE, "alice", (b"x",))
SHOUT = Shout(ALICE, "alice", "CHAT", (b"x",))


def test_nothing_registered_is_false_and_matches_nothing():
    handlers = Handlers()
    assert not handlers
    assert handlers.matching(WHISPER) == []
    handlers.dispatch(WHISPER)


def test_handlers_match_by_kind_group_and_peer():
    handlers = Handlers()
    seen = []

    def add(label, kinds, group=None, peer=None):
        handlers.add(lambda event: seen.append(label), kinds, group, None if peer is None else matcher(peer))

    add("shouts", (Shout,))
    add("whispers", (Whisper,))
    add("either", (Shout, Whisper))
    add("in CHAT", (Shout, Join), "CHAT")
    add("in DEV", (Shout,), "DEV")
    add("of alice", (Shout,), None, ALICE)
    add("of bob", (Shout,), None, BOB)
    add("of one with the name alice", (Shout,), None, "alice")
    add("of one with the name bob", (Shout,), None, "bob")
    add("a group, but whispers have none", (Whisper,), "CHAT")
    handlers.dispatch(SHOUT)
    assert seen == ["shouts", "either", "in CHAT", "of alice", "of one with the name alice"]
    assert handlers


def test_handlers_are_called_in_order_of_registration():
    handlers, seen = Handlers(), []
    first, second = (lambda event: seen.append(1)), (lambda event: seen.append(2))
    for handler in (first, second, first):
        handlers.add(handler, (Whisper,), None, None)
    handlers.dispatch(WHISPER)
    assert seen == [1, 2, 1]


def test_removing_a_handler_removes_all_its_registrations():
    handlers, seen = Handlers(), []

    def handler(event):
        seen.append(event)

    handlers.add(handler, (Whisper,), None, None)
    handlers.add(handler, (Shout,), None, None)
    handlers.remove(handler)
    handlers.remove(handler)
    handlers.dispatch(WHISPER)
    assert not handlers
    assert seen == []


def test_handlers_may_be_added_and_removed_while_being_called():
    handlers, seen = Handlers(), []

    def late(event):
        seen.append("late")

    def once(event):
        seen.append("once")
        handlers.remove(once)
        handlers.add(late, (Whisper,), None, None)

    handlers.add(once, (Whisper,), None, None)
    handlers.dispatch(WHISPER)
    assert seen == ["once"]
    handlers.dispatch(WHISPER)
    assert seen == ["once", "late"]


def test_a_group_cannot_select_events_that_have_none():
    node = zyre.Node(interface="lo", port=0)
    with pytest.raises(zyre.UsageError, match=r"Exit events belong to no group.*Leave"):
        node.on(zyre.Leave, zyre.Exit, group="CHAT")


@pytest.mark.parametrize("reads", [False, True])
def test_a_program_that_reads_no_events_is_told_to_run_its_node(lan, caplog, reads):
    """Its functions were never called, and nothing said why."""
    ann, _ben = lan.node("ann"), lan.node("ben")
    ann.on(zyre.Enter)(print)
    lan.settle()
    if reads:
        ann.run(timeout=1)
    ann.stop()
    assert ("call node.run()" in caplog.text) is not reads


def test_a_block_is_a_layer_that_can_keep_events_from_the_others(lan):
    alice, bob = lan.node("alice"), lan.node("bob")
    lan.settle()
    seen = []
    alice.on(Whisper)(lambda event: seen.append(f"outer {event.text}"))

    def keep(event):
        seen.append(f"inner {event.text}")
        return zyre.HANDLED if event.text == "mine" else None

    def read(text):
        bob.whisper(alice.uuid, text)
        assert any(isinstance(event, Whisper) for event in iter(alice.recv, None)), "the reader gets every event"

    with alice.on(Whisper) as register:
        register(keep)
        read("mine")
        read("yours")
    read("later")
    assert seen == ["inner mine", "inner yours", "outer yours", "outer later"]
