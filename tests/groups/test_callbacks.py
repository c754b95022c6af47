"""``state.on_change`` and ``group.on_leader``. Like the callbacks of an MQTT client, they run without a loop of the
program, and one that fails gets the next call."""

import gc
import weakref

import pytest

import zyre
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import until


def contestants(lan, count, **options):
    """Return the nodes, and for each the list of its calls."""
    nodes = [lan.node(f"n{number}") for number in range(count)]
    calls = {node: [] for node in nodes}
    for node in nodes:
        node.group("G").on_leader(calls[node].append)
        node.group("G").contest(**options)
    lan.run_for(15)
    return nodes, calls


def leader_of(nodes):
    return next(node for node in nodes if node.leader("G") == node.uuid)


def test_a_function_gets_the_content_and_then_each_change(lan):
    ann, bob = lan.node("ann").state("S"), lan.node("bob").state("S")
    ann["a"] = 1
    lan.run_for(5)
    seen, votes, counts = [], [], []
    bob.on_change(lambda change: seen.append((change.key, change.value, change.name, change.deleted)))
    bob.map("votes").on_change(votes.append)
    bob.counter("visitors").on_change(counts.append)
    lan.run_for(1)
    assert seen == [("a", 1, "ann", False)]
    bob["b"] = 2
    del ann["a"]
    ann.map("votes")["ann"] = "yes"
    ann.counter("visitors").add(3)
    gc.collect()
    lan.run_for(1)
    assert seen[1:] == [("b", 2, "bob", False), ("a", None, "ann", True)]
    assert [change.value for change in votes + counts] == ["yes", 3]


def test_a_function_that_fails_is_logged_and_goes_on_until_the_state_is_closed(lan, caplog):
    node, seen = lan.node("ann"), []
    state = node.state("S")

    @state.on_change
    def divide(change):
        seen.append(1 / change.value)

    lan.allow(ZeroDivisionError)
    state.update(a=0, b=2)
    lan.run_for(1)
    assert "ZeroDivisionError" in caplog.text
    state.close()
    node.state("S")["c"] = 4
    lan.run_for(1)
    assert seen == [0.5]


@pytest.mark.parametrize("register", ["node.state('S').on_change", "node.group('G').on_leader"])
def test_a_cell_that_runs_again_replaces_its_function(lan, register):
    names = {"__name__": "__main__", "node": lan.node("ann"), "seen": []}
    for run in (1, 2):
        exec(compile(f"@{register}\ndef react(item): seen.append({run})", "cell", "exec"), names)
    names["node"].state("S")["a"] = 1
    names["node"].contest("G")
    lan.run_for(15)
    assert names["seen"] == [2]


def test_a_wrong_function_is_refused_at_once(lan):
    node = lan.node("ann")

    async def needs_loop(item):
        pass

    for register in (node.state("S").on_change, node.group("G").on_leader):
        for function in (lambda key, value: None, lambda: None, "key"):
            with pytest.raises(zyre.InvalidType, match="one parameter"):
                register(function)
        with pytest.raises(zyre.UsageError, match="AsyncNode"):
            register(needs_loop)


@pytest.mark.parametrize("options", [{}, {"size": 3}])
@pytest.mark.parametrize("end", ["kill", "stop", "leave"])
def test_another_node_takes_over(lan, options, end):
    nodes, calls = contestants(lan, 3, **options)
    first = leader_of(nodes)
    assert calls[first][-1] is True
    told = len(calls[first])
    {"kill": lambda: lan.kill(first), "stop": first.stop, "leave": lambda: first.leave("G")}[end]()
    lan.run_for(20)
    assert calls[first][told:] == ([] if end == "kill" else [False])
    nodes.remove(first)
    assert [node for node in nodes if calls[node][-1:] == [True]] == [leader_of(nodes)]
    for each in calls.values():
        assert each == [number % 2 == 0 for number in range(len(each))]


def test_a_leader_without_a_majority_is_told_before_its_successor(lan):
    nodes, calls = contestants(lan, 3, size=3)
    first = leader_of(nodes)
    others = [node for node in nodes if node is not first]
    lan.partition(first, others)
    lan.run_until(lambda: any(calls[node] for node in others))
    assert calls[first] == [True, False]


def test_a_leader_that_stays_is_not_called_for_new_members(lan):
    leader, *others = sorted((lan.node(name) for name in "abc"), key=lambda node: node.uuid)
    calls = []
    leader.contest("G")
    lan.run_for(15)
    leader.group("G").on_leader(calls.append)
    for node in others:
        node.contest("G")
        lan.run_for(15)
    others[0].stop()
    lan.run_for(15)
    assert calls == [True]


def test_a_slow_function_is_not_told_of_a_leadership_that_has_ended(lan):
    node, calls = lan.node("ann"), []

    @node.group("G").on_leader
    def switch(is_leader):
        calls.append(is_leader)
        lan.sleep(100)

    for _ in range(3):
        node.contest("G")
        lan.run_for(15)
        node.leave("G")
    lan.run_for(400)
    assert calls == [True, False]


def test_a_node_that_does_not_contest_gets_a_warning(lan, caplog):
    contestants(lan, 1)
    assert "no candidate" not in caplog.text
    lan.node("ann", groups=["G"]).group("G").on_leader(lambda is_leader: None)
    lan.run_for(15)
    assert "no candidate in 'G': call group.contest()" in caplog.text


def test_real_nodes_need_no_run_and_are_not_kept_by_their_callbacks(port):
    node, seen = zyre.Node("ann", port=port, interface="lo"), []
    node.group("G").on_leader(seen.append)  # before the start
    node.start()
    node.contest("G")
    until(lambda: seen == [True], "the leadership")
    node.state("S").on_change(lambda change: seen.append(change.value))
    with zyre.Node("bob", port=port, interface="lo") as bob:
        bob.state("S")["a"] = "new"
        until(lambda: seen == [True, "new"], "the change")
    reference = weakref.ref(node)
    del node
    until(lambda: reference() is None and seen == [True, "new", False], "the end of the node")


@pytest.mark.parametrize("loop", LOOPS)
async def test_an_async_node_awaits_coroutine_functions(loop):
    seen = []

    async def note(item):
        await loop.pause()
        seen.append(getattr(item, "value", item))

    async with loops.meeting() as (alice, bob):
        bob.state("S").on_change(note)
        bob.group("G").on_leader(note)
        bob.group("G").contest()
        alice.state("S")["a"] = "new"
        while len(seen) < 2:  # the loop's own timeout bounds this
            await loop.pause(0.01)
    assert set(seen[:2]) == {True, "new"}
    assert seen[2:] == [False]
