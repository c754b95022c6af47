"""A write that rests on a read takes effect, or its thread gets Conflict."""

from contextlib import contextmanager, nullcontext

import pytest

import zyre
from tests.support.nodes import in_threads
from zyre.state.shared import blind


@pytest.fixture
def nodes(lan):
    return lan.node("alice"), lan.node("bob")


@pytest.fixture
def pair(lan, nodes):
    left, right = (node.state("SHOW") for node in nodes)
    left.update(number=0, items=[], text="old")
    lan.run_for(3)
    return left, right


@contextmanager
def apart(lan, nodes):
    lan.partition(*([node] for node in nodes))
    lan.run_for(60)
    yield
    lan.heal()
    lan.run_for(30)


def increment(state):
    state["number"] += 1


def increment_in_batch(state):
    with state.batch(), state.batch():
        increment(state)
        increment(state)


def add_another_key(state):
    state["number"] = state["number"] + len(state["text"])


def extend(state):
    state["items"] += ["tea"]


UPDATES = [
    increment,
    increment_in_batch,
    add_another_key,
    extend,
    lambda state: state["items"].append("tea"),
    lambda state: state.pop("text"),
]


@pytest.mark.parametrize("update", UPDATES)
@pytest.mark.parametrize("is_cut", [False, True])
def test_only_the_loser_of_two_updates_is_told_and_only_once(lan, nodes, pair, update, is_cut):
    left, right = pair
    with apart(lan, nodes) if is_cut else nullcontext():
        update(left)
        lan.run_for(1 if is_cut else 0)
        update(right)
    lan.run_for(3)
    told = []
    for state in pair:
        assert repr(state).startswith("<State")
        try:
            state.copy()
        except zyre.Conflict:
            told.append(state)
    assert len(told) == 1
    assert told[0] is left or not is_cut
    assert left.copy() == right.copy()


def test_updates_in_turn_have_no_conflict(lan, pair):
    for state in pair * 5:
        increment(state)
        state["new"] = state.get("new", 0) + 1
        state.setdefault("list", []).append(1)
        assert state.pop("token", "first") in ("first", "next")
        lan.run_for(0.1)
        state["token"] = "next"
        lan.run_for(1)
    assert [(state["number"], state["new"], len(state["list"])) for state in pair] == [(10, 10, 10)] * 2


@pytest.mark.parametrize("in_batch", [False, True])
def test_an_update_raises_at_once_if_the_other_write_has_arrived(lan, pair, in_batch):
    left, right = pair

    def update_slowly():
        with left.batch() if in_batch else nullcontext():
            number = left["number"]
            right["number"] = 7
            lan.run_for(0.2)
            left["number"] = number + 1

    with pytest.raises(zyre.Conflict) as caught:
        update_slowly()
    assert (caught.value.key, left["number"]) == ("number", 7)


def assign_the_same_text(state):
    if state["text"] != "new":
        state["text"] = "new"


def assign_blindly(state):
    if "number" in state:
        state["number"] = 5


def delete(state):
    del state["text"]


def act_like_a_page(state):
    increment(blind(state))
    blind(state).pop("text")
    blind(state)["items"].append("only here")
    blind(state).map("votes")["count"] = blind(state).map("votes").get("count", 0) + 1


@pytest.mark.parametrize("write", [assign_the_same_text, assign_blindly, delete, act_like_a_page])
def test_other_writes_have_no_conflict(lan, nodes, pair, write):
    with apart(lan, nodes):
        for state in pair:
            write(state)
    assert pair[0].copy() == pair[1].copy()
    assert pair[0]["items"] == []


def test_another_thread_is_told_only_if_the_loser_has_ended(lan, nodes, pair):
    left, right = pair
    with apart(lan, nodes):
        increment(left)
        lan.run_for(1)
        increment(right)
    assert in_threads(lambda: left["number"]) == [1]
    with pytest.raises(zyre.Conflict):
        left["other"] = 1
    with apart(lan, nodes):
        in_threads(lambda: increment(left))
        lan.run_for(1)
        increment(right)
    with pytest.raises(zyre.Conflict):
        len(left)


def add_to_a_copy(state, item):
    state["list"] = [*state.get("list", []), item]


def add_in_place(state, item):
    state.setdefault("list", []).append(item)


def add_in_batch(state, item):
    with state.batch():
        add_in_place(state, item)


def add_after_a_test(state, item):
    if "list" not in state:
        state["list"] = []
    state["list"] += [item]


def add_to_an_empty_state(state, item):
    if not state:
        state.update(list=[])
    state["list"] += [item]


@pytest.mark.parametrize("add", [add_to_a_copy, add_in_place, add_in_batch, add_after_a_test, add_to_an_empty_state])
@pytest.mark.parametrize("began_blindly", [False, True])
def test_updates_of_a_missing_key_do_not_replace_a_stored_value(lan, tmp_path, add, began_blindly):
    server = lan.node("server")
    stored = server.state("HOME", store=tmp_path / "home")
    lan.run_for(3)
    if began_blindly:
        stored["list"] = []
    add(stored, "milk")
    server.stop()
    state = lan.node("laptop").state("HOME")
    lan.run_for(5)
    for item in ("tea", "jam", "salt"):
        add(state, item)
    assert state["list"] == ["tea", "jam", "salt"]
    stored = lan.node("server").state("HOME", store=tmp_path / "home")
    lan.run_for(5)
    with pytest.raises(zyre.Conflict):
        state.get("list")
    add(state, "tea")
    lan.run_for(3)
    assert stored["list"] == state["list"] == ["milk", "tea"]


@pytest.mark.parametrize("others", range(6))
def test_a_write_in_the_first_second_of_the_clock_beats_a_default(lan, others):
    for number in range(others):  # these vary the writer ids
        lan.node(f"other {number}")
    left, right = lan.node("alice").state("SHOW"), lan.node("bob").state("SHOW")
    right["scene"] = 2
    with left._content.locked() as sync:
        sync.add_defaults({("", "scene"): b"1"}, lan.now, is_last=True)
    lan.run_for(3)
    assert left["scene"] == right["scene"] == 2
