"""Changes that a state notices late still take effect, or raise."""

import asyncio
import heapq
from contextlib import suppress

import pytest

import zyre
from tests.state.test_updates import add_in_batch, add_in_place, add_to_a_copy, apart, increment, nodes, pair
from tests.support.nodes import in_threads

__all__ = ["nodes", "pair"]

# -- functions that bypass the methods of a list ---------------------------------------------------------------------


def test_heapq_gives_the_result_of_a_dict(lan, pair):
    model = {}
    for state in (pair[0], model):
        state.update(queue=[5, 3], game={"queue": []})
        heapq.heapify(state["queue"])
        for number in (4, 1, 2):
            heapq.heappush(state["queue"], number)
            heapq.heappush(state["game"]["queue"], [number, "job"])
        assert (heapq.heappop(state["queue"]), heapq.heappop(state["game"]["queue"])) == (1, [1, "job"])
        len(state)
    lan.run_for(1)
    assert {key: pair[1][key] for key in model} == model


def test_heapq_changes_a_part_that_the_program_has_held_for_long(pair):
    state = pair[0]
    state["game"] = {"queue": []}
    queue = state["game"]["queue"]
    for number in (2, 1):
        assert all(state["items"] == [] for _ in range(100))
        heapq.heappush(queue, (number, "job"))
        assert state["game"]["queue"][0] == [number, "job"]
    state["game"] = {"queue": queue}
    assert state["game"] == {"queue": [[1, "job"], [2, "job"]]}


def test_heapq_raises_once_at_the_next_use_if_it_cannot_take_effect(pair):
    state = pair[0]
    stale = state["items"]
    state["items"] = [1]
    for items, value, error in ((stale, 2, zyre.Conflict), (state["items"], object(), zyre.StateError)):
        with suppress(TypeError):
            heapq.heappush(items, value)
        with pytest.raises(error):
            state.get("text")
        assert state["items"] == [1]


def test_heapq_respects_the_bounds_of_a_batch(pair):
    state = pair[0]
    heapq.heappush(state["items"], 1)
    with suppress(ValueError), state.batch():
        heapq.heappush(state["items"], 2)
        raise ValueError
    with state.batch():
        heapq.heappush(state["items"], 3)
    assert state["items"] == [1, 3]


def test_heapq_takes_effect_after_its_thread_has_ended(pair):
    in_threads(lambda: heapq.heappush(pair[0]["items"], 1))
    assert pair[0]["items"] == [1]


@pytest.mark.parametrize("end", ["sync", "close", "stop"])
def test_heapq_takes_effect_at_the_end_however_many_values_are_held(lan, nodes, pair, end):
    left, right = pair
    held = [left["items"] for _ in range(100)]
    heapq.heappush(held[50], 1)
    getattr(nodes[0] if end == "stop" else left, end)()
    lan.run_for(1)
    assert right["items"] == [1]


def test_dropped_values_are_freed(pair):
    state = pair[0]
    state["game"] = {"rows": [[1], [2]]}
    for _ in range(50):
        rows = state["game"]["rows"]
        rows.append(rows[0])
        rows.pop()
    del rows
    len(state)
    assert not state._content.lent.has_any


# -- slow updates ----------------------------------------------------------------------------------------------------


def keep_the_value(state, work):
    number = state["number"]
    work()
    state["number"] = number + 1


def keep_the_result(state, work):
    number = state.get("number", 0) + 1
    print(state["number"])
    work()
    state.update(number=number)


def work_within_the_statement(state, work):
    state["number"] += work() or 1


def pass_the_value_on(state, work):
    def finish(number):
        work()
        state["number"] = number + 1

    finish(state["number"])


def read_other_keys(state, work):
    number = state["number"]
    assert not any(state.get(str(key)) for key in range(1000))
    work()
    state["number"] = number + 1


def keep_it_through_a_call(state, work):
    numbers = []
    numbers.append(state["number"])
    work()
    state["number"] = numbers[0] + 1


def read_all_items(state, work):
    values = dict(state.items())
    work()
    state["number"] = values["number"] + 1


def read_a_copy(state, work):
    values = state.copy()
    work()
    state["number"] = values["number"] + 1


def extend_a_text(state, work):
    text = state["text"]
    work()
    state["text"] = text + "er"


def shorten_a_text(state, work):
    text = state["text"]
    work()
    state["text"] = text[1:].upper()


def replace_a_text_by_a_sentence(state, work):
    text = state["text"]
    work()
    state["text"] = f"The text that stood here before had {len(text)} letters."


def assign_a_changed_list(state, work):
    items = state["items"]
    items.append(1)
    work()
    state["items"] = items


@pytest.mark.parametrize(
    "update",
    [
        keep_the_value,
        keep_the_result,
        work_within_the_statement,
        pass_the_value_on,
        read_other_keys,
        keep_it_through_a_call,
        read_all_items,
        read_a_copy,
        extend_a_text,
        shorten_a_text,
        replace_a_text_by_a_sentence,
        assign_a_changed_list,
    ],
)
def test_a_slow_update_raises(lan, pair, update):
    left, right = pair

    def work():
        lan.run_for(30)
        right.update(number=7, text="new", items=[7])
        lan.run_for(30)

    with pytest.raises(zyre.Conflict):
        update(left, work)
    assert left.copy() == {"number": 7, "text": "new", "items": [7]}


def test_choices_and_keys_that_were_not_read_stay_blind(lan, pair):
    left, right = pair
    shown = left["text"]
    lan.run_for(1)
    right.update(dict.fromkeys(("number", "items", "text"), 7))
    lan.run_for(1)
    assert left == right
    chosen = {"number": 2, "items": [], "text": "typed"}
    left.update(chosen)
    assert (shown, left.copy()) == ("old", chosen)


def test_a_number_that_was_only_displayed_can_be_set_at_the_second_try(lan, pair):
    left, right = pair
    print(left["number"])
    right["number"] = 7
    lan.run_for(1)
    with pytest.raises(zyre.Conflict):
        left["number"] = 2
    left["number"] = 2


def test_a_change_that_was_seen_is_no_conflict(lan, pair):
    left, right = pair
    first = left["number"]
    right["number"] = 7
    lan.run_for(1)
    assert next(change.value for change in left.changes() if change.key == "number") == 7
    left["number"] = first


def test_a_slow_start_of_an_empty_state_does_not_replace_a_value(lan, nodes):
    left, right = (node.state("SHOW") for node in nodes)
    with apart(lan, nodes):
        right["items"] = ["milk"]
        if not left:
            lan.run_for(5)
            left["items"] = []
    assert right["items"] == ["milk"]


async def test_the_slower_of_two_tasks_gets_a_conflict():
    async def update():
        number = state["number"]
        await asyncio.sleep(0)
        state["number"] = number + 1

    async with zyre.AsyncNode("alone", interface="lo", port=0) as node:
        state = node.state("SHOW")
        state["number"] = 0
        first, second = await asyncio.gather(update(), update(), return_exceptions=True)
        assert (first, type(second), state["number"]) == (None, zyre.Conflict, 1)


# -- the end ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("end", ["close", "stop"])
@pytest.mark.parametrize("is_cut", [False, True])
def test_the_end_raises_a_lost_update(lan, nodes, pair, end, is_cut):
    left, right = pair
    if is_cut:
        with apart(lan, nodes):
            increment(left)
            lan.run_for(1)
            increment(right)
    else:  # both writes are still in flight
        increment(left)
        increment(right)
    errors = []
    for one in pair if end == "close" else nodes:
        try:
            getattr(one, end)()
        except (zyre.Conflict, zyre.Unfinished) as error:
            errors.append(error)
    assert [type(error) for error in errors] == [zyre.Conflict if end == "close" else zyre.Unfinished]
    assert "'number'" in str(errors[0])
    left.close()


# -- a missing key ---------------------------------------------------------------------------------------------------


def take_all(state, item):
    add_to_a_copy(state, item)
    state.pop("list")


@pytest.mark.parametrize("add", [add_to_a_copy, add_in_place, add_in_batch, take_all])
@pytest.mark.parametrize("began_blindly", [False, True])
@pytest.mark.parametrize("together", [False, True])
def test_several_laptops_do_not_replace_a_stored_value(lan, tmp_path, add, began_blindly, together):
    server = lan.node("server")
    stored = server.state("HOME", store=tmp_path / "home")
    lan.run_for(3)
    if began_blindly:
        stored["list"] = []
    add_to_a_copy(stored, "milk")
    server.stop()
    stays = lan.node("stays").state("HOME")
    laptops = [lan.node(f"laptop {number}") for number in range(2)] * 2 if together else None
    items = ["tea", "jam", "salt", "rice"]
    for number, item in enumerate(items):
        laptop = laptops[number] if together else lan.node(f"laptop {number}")
        state = laptop.state("HOME")
        lan.run_for(3)
        add(state, item)
        lan.run_for(3)
        if not together:
            laptop.stop()
    assert stays.get("list") == (None if add is take_all else items)
    stored = lan.node("server").state("HOME", store=tmp_path / "home")
    lan.run_for(5)
    assert stored["list"] == stays["list"] == ["milk"]
    if together:
        with pytest.raises(zyre.Conflict):
            len(state)


def test_the_loser_of_two_updates_of_a_default_is_told(lan, nodes, pair):
    pair[0].setdefault("visits", 0)
    lan.run_for(1)
    feeds = [state.changes() for state in pair]
    with apart(lan, nodes):
        for amount, state in enumerate(pair, 1):
            state["visits"] += amount
    told = []
    for amount, (state, feed) in enumerate(zip(pair, feeds, strict=True), 1):
        try:
            len(state)
        except zyre.Conflict:
            told.append(amount)
            assert next(change.lost for change in feed if change.key == "visits") == amount
    assert [pair[0]["visits"], pair[1]["visits"]] == [3 - sum(told)] * 2
    assert len(told) == 1


# -- a first read after the end --------------------------------------------------------------------------------------

READS = {
    "state": lambda state: state.get("scene"),
    "eventlog": lambda log: list(log.read(since="beginning").at_hand()),
    "timeline": lambda timeline: timeline.position,
    "document": lambda document: str(document["text"]),
}


@pytest.mark.parametrize("kind", READS)
async def test_a_first_read_after_the_end_raises(kind):
    if kind == "document":
        pytest.importorskip("pycrdt")
    async with zyre.AsyncNode("late") as node:
        shared = getattr(node, kind)("SHOW")
    for _ in range(2):
        with pytest.raises(zyre.NodeStopped, match="not known"):
            READS[kind](shared)
    assert repr(shared)


def test_a_read_after_the_end_works_if_the_content_had_arrived(lan, nodes, pair):
    nodes[1].stop()
    assert pair[1]["text"] == "old"


def test_a_first_read_raises_also_in_a_with_block(lan):
    node = lan.node("late")
    state = node.state("SHOW")
    node.stop()
    with state, pytest.raises(zyre.NodeStopped):
        len(state)
