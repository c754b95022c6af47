"""A state behaves like a dict, its batches like transactions of sqlite3, and ``changes()`` like a queue."""

import asyncio
import copy
import dataclasses
import inspect
import json
import operator
import pickle
import sys
import threading
from collections.abc import Mapping
from contextlib import nullcontext, suppress

import pytest

import zyre
from tests.process.programs import run
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, repeat, until
from tests.support.patience import PATIENCE
from zyre.conversion import from_plain
from zyre.state import State


@pytest.fixture
def state():
    with zyre.Node("alone", interface="lo", port=0) as node:
        yield node.state("FARM")


# -- lists and dicts -------------------------------------------------------------------------------------------------

#: For each public name of a state that hands out values, a way to get the value of the key "last".
READS = {
    "__getitem__": lambda state: state["last"],
    "get": lambda state: state.get("last"),
    "setdefault": lambda state: state.setdefault("last", {}),
    "items": lambda state: dict(state.items())["last"],
    "values": lambda state: max(state.values(), key=lambda value: value["number"]),
    "changes": lambda state: next(change.value for change in state.changes() if change.key == "last"),
}
#: These return no value of a key, one that is not in the state any more, or say by their name that it is a copy.
#: ``on_change`` passes on the items of ``changes``.
OTHERS = """batch clear close close_async copy counter counters group keys map maps on_change pop popitem refused
    store_error sync sync_async update"""


def test_all_ways_to_read_are_listed():
    public = {name for name, _ in inspect.getmembers(State) if not name.startswith("_")}
    assert public | {"__getitem__"} == {*READS, *OTHERS.split()}


@pytest.mark.parametrize("read", READS)
@pytest.mark.parametrize("in_map", [False, True])
def test_a_value_writes_through_however_it_was_read(lan, read, in_map):
    state = lan.node("desk").state("FARM")
    farm = state.map("hall") if in_map else state
    farm.update(first={"number": 1}, last={"number": 2, "tags": {"all": []}})
    tags = READS[read](farm)["tags"]["all"]
    lan.run_for(20)
    tags.append({"new": []})
    tags[0]["new"].append(1)
    assert farm.copy()["last"] == {"number": 2, "tags": {"all": [{"new": [1]}]}}


CHANGES = [
    *(("list", name) for name in ("clear", "pop", "reverse", "sort")),
    *(("list", name, 2) for name in ("append", "remove", "__delitem__", "__imul__")),
    *(("list", name, [7]) for name in ("extend", "__iadd__")),
    *(("list", name, 0, 7) for name in ("insert", "__setitem__")),
    ("list", "__setitem__", slice(1), [8, 9]),
    *(("dict", name) for name in ("clear", "popitem")),
    *(("dict", name, "a") for name in ("pop", "__delitem__")),
    *(("dict", name, {"b": 2}) for name in ("update", "__ior__")),
    *(("dict", name, "b", 2) for name in ("setdefault", "__setitem__")),
]


@pytest.mark.parametrize("case", CHANGES, ids=str)
def test_a_change_gives_the_result_of_a_dict_or_raises(lan, case):
    state, part, change = lan.node("desk").state("FARM"), case[0], operator.methodcaller(*case[1:])
    state["key"] = model = {"list": [3, 1, 2], "dict": {"a": 1}}
    stale, original = state["key"], copy.deepcopy(model)
    assert change(state["key"][part]) == change(model[part])
    with pytest.raises(zyre.Conflict):
        change(stale[part])
    assert (state["key"], stale) == (model, original)


def test_a_refused_change_is_undone(lan):
    node = lan.node("desk")
    votes = node.state("FARM").map("votes", until=node.clock.now() + 5)
    items = votes.setdefault("items", [1])
    for wrong in (object(), items, "x" * 70_000):
        with pytest.raises(zyre.StateError):
            items.append(wrong)
    lan.run_for(10)
    with pytest.raises(zyre.Closed):
        items.append(2)
    assert items == votes["items"] == [1]


def test_values_work_like_plain_ones(lan):
    @dataclasses.dataclass
    class Game:
        rows: list[dict[str, int]]

    state = lan.node("desk").state("FARM")
    state["game"] = model = {"rows": [{"a": 1}]}
    game = state["game"]
    assert (json.dumps(game), repr(game)) == (json.dumps(model), repr(model))
    assert dataclasses.asdict(from_plain(game, Game)) == dataclasses.asdict(Game(game["rows"])) == model
    assert type(copy.copy(game)) is type(game.copy()) is dict
    for own in (copy.deepcopy(game), pickle.loads(pickle.dumps(game)), state.copy()["game"]):
        assert (own, type(own["rows"])) == (model, list)
        own["rows"].clear()
    assert state["game"] == model


@pytest.mark.parametrize("in_batch", [False, True])
def test_an_augmented_assignment_counts_once(lan, in_batch):
    state = lan.node("desk").state("FARM")
    state.update(cast=[], game={"tags": []})
    with state.batch() if in_batch else nullcontext():
        state["cast"] += ["Ann"]
        state["cast"] += ["Bob"]
        state["game"]["tags"] += [1]
        state["game"] |= {"over": True}
        state.setdefault("rooms", {}).setdefault("hall", []).append(20)
    assert state.copy() == {"cast": ["Ann", "Bob"], "game": {"tags": [1], "over": True}, "rooms": {"hall": [20]}}


def test_a_changed_value_can_be_assigned_back_after_another_one(lan):
    state = lan.node("desk").state("FARM")
    items = state.setdefault("items", [])
    items.append("milk")
    state["items"] = []
    state["items"] = items
    assert state["items"] == ["milk"]


def test_the_dict_of_counters_refuses_a_change(lan):
    state = lan.node("desk").state("FARM")
    state.counter("visits").add(1)
    with pytest.raises(zyre.StateError, match=r"state.counter\(name\).add"):
        state.counters["visits"] += 1


def test_headers_refuse_a_change():
    with meeting("a", "b", headers={"role": "camera"}) as (a, _):
        headers = a.peers["b"].headers
        assert isinstance(headers, Mapping)
        with pytest.raises(TypeError):
            headers["role"] = "screen"


@pytest.mark.slow
def test_sys_exit_drops_an_open_batch_and_keeps_a_change_in_place(tmp_path):
    program = f"""
        import logging; logging.basicConfig(stream=sys.stdout)
        (own := node()).start()
        state = own.state("FARM", store={str(tmp_path / "farm")!r})
        print(state.copy())
        state["items"] = []
        state["items"].append("milk")
        with state.batch():
            state["half"] = 1
            sys.exit(3)
    """
    run(program, status=3)
    assert run(program, status=3)[0] == "{'items': ['milk']}"


# -- two threads -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("take", [lambda state: state.popitem()[1], lambda state: state.pop(next(iter(state), ""))])
def test_each_value_is_taken_by_one_thread(state, take):
    state.update({str(number): number for number in range(300)})

    def work(_):
        taken = []
        while state:
            with suppress(KeyError):
                taken.append(take(state))
        return taken

    assert sorted(value for taken in in_threads(*repeat(6, work)) for value in taken) == list(range(300))


def test_an_update_of_what_another_thread_has_changed_raises(lan):
    state = lan.node("desk").state("FARM")
    state["count"] = 0
    count = state["count"]
    in_threads(lambda: state.update(count=state["count"] + 1))
    with pytest.raises(zyre.Conflict, match=r"state.counter\(name\).add"):
        state["count"] = count + 5
    assert state["count"] == 1


def test_counters_and_a_lock_lose_no_update(state, caplog):
    lock = threading.Lock()

    def work(_):
        for _ in range(50):
            state.counter("count").add(1)
            with lock:
                state["count"] = state.get("count", 0) + 1

    in_threads(*repeat(6, work))
    assert (state["count"], state.counter("count").value, caplog.messages) == (300, 300, [])


def test_a_loop_survives_changes(state):
    state.update(a=1, b=2, c=3)
    for key, value in state.items():
        state.clear()
        state[key * 2] = value
    assert state.copy() == {"cc": 3}


# -- batches ---------------------------------------------------------------------------------------------------------


def test_an_inner_batch_that_fails_leaves_nothing(state):
    with state.batch():
        state["outer"] = 1
        with suppress(ValueError), state.batch():
            state.update(outer=2, failed=1)
            state.counter("sum").add(10)
            raise ValueError
        with state.batch():
            state["inner"] = state["outer"]
            assert (state.setdefault("outer", 5), state.setdefault("default", 5)) == (1, 5)
            state.counter("sum").add(1)
    assert (state.copy(), state.counters) == ({"outer": 1, "inner": 1, "default": 5}, {"sum": 1})


def test_sync_within_a_batch_says_that_the_writes_are_not_made(state, caplog):
    with state.batch():
        state["scene"] = 1
        state.sync(0)
    assert "after the block" in caplog.text


async def test_a_task_that_outlives_its_batch_writes_to_the_state(state):
    async def write():
        state["late"] = 1

    with state.batch():
        task = asyncio.create_task(write())
    await task
    assert state.copy() == {"late": 1}


@pytest.mark.parametrize("loop", LOOPS)
async def test_a_cancelled_batch_drops_only_its_own_writes(state, loop):
    began = []

    async def cancelled():
        with state.batch():
            state["half"] = 1
            began.append(True)
            await loop.pause(PATIENCE)

    async def other():
        while not began:
            await loop.pause()
        state["other"] = 1

    await loop.together(lambda: loop.cancelled_when(cancelled, lambda: "other" in state), other)
    assert state.copy() == {"other": 1}


def test_a_batch_that_hangs_holds_up_no_other_thread(state):
    is_open, may_end = threading.Event(), threading.Event()

    def hang():
        with state.batch():
            state["slow"] = 1
            is_open.set()
            may_end.wait(PATIENCE)

    def look():
        is_open.wait(PATIENCE)
        state["quick"] = 1
        seen = state.copy()
        may_end.set()
        return seen

    assert in_threads(hang, look)[1] == {"quick": 1}


# -- changes() -------------------------------------------------------------------------------------------------------


def test_threads_share_the_changes_and_all_end():
    with meeting("a", "b") as (a, b):
        changes, keys = b.state("FARM").changes(), []

        def write():
            for number in range(200):
                a.state("FARM")[str(number)] = number
            until(lambda: len(keys) >= 200)
            b.stop()

        in_threads(write, *repeat(4, lambda _: [keys.append(change.key) for change in changes]))
    assert sorted(map(int, keys)) == list(range(200))


@pytest.mark.parametrize("loop", LOOPS)
async def test_each_waiting_task_gets_a_change_also_beside_a_cancelled_one(loop):
    async with loops.meeting() as (alice, bob):
        changes = bob.state("FARM").changes()

        async def write():
            await loop.cancelled_when(changes.get_async, lambda: len(changes._wakers) == 3)
            alice.state("FARM").update(a=1, b=2)

        *got, _ = await loop.together(changes.get_async, changes.get_async, write)
        assert sorted(change.key for change in got) == ["a", "b"]


def test_a_paused_reader_gets_the_last_values(lan):
    writer, reader = lan.node("writer").state("FARM"), (node := lan.node("reader")).state("FARM")
    changes = reader.changes()
    lan.run_for(3)
    lan.stall(node, 60)
    writer.update(a=1, b=1)
    lan.run_for(30)
    writer["a"] = 2
    lan.run_for(50)
    assert {change.key: change.value for change in (changes.get_nowait(), changes.get_nowait())} == {"a": 2, "b": 1}


def test_a_member_with_a_wrong_clock_is_named_once(lan, caplog):
    ours, theirs = lan.node("desk").state("FARM"), lan.node("board").state("FARM")
    lan.run_for(3)
    with theirs._content._runner.use() as machine:
        clock = machine._clock
        machine._clock = lambda: clock() + 3600
    ours["scene"] = theirs["level"] = 1
    lan.run_for(60)
    assert sum("no state is exchanged with board" in message for message in caplog.messages) == 1


def test_keys_keep_their_order_as_in_a_dict(lan):
    results = []
    for mapping in ({}, lan.node("desk").state("FARM")):
        mapping |= {"a": 1, "b": 2, "c": 3}
        mapping["a"] = 4
        results.append((mapping.popitem(), list(mapping.items())))
    assert results[0] == results[1]


def test_a_key_that_is_being_replaced_is_never_missing_for_another_thread(lan):
    state, seen = lan.node("desk").state("FARM"), set()
    state["hens"] = 1
    replica = state._content._sync.replica

    def look(frame, event, argument):
        seen.add(replica.get(("", "hens")) is not None)
        return look

    earlier = sys.gettrace()
    sys.settrace(look)
    try:
        state["hens"] = 2
    finally:
        sys.settrace(earlier)
    assert seen == {True}
