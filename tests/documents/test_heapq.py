"""A change that bypasses the methods of a plain list in a document takes effect, or raises."""

import heapq

import pytest

import zyre
from tests.support.nodes import meeting, until

pycrdt = pytest.importorskip("pycrdt", reason="needs the extra documents")


@pytest.fixture
def notes():
    with zyre.Node("alone", interface="lo", port=0) as node:
        yield node.document("notes")


@pytest.mark.parametrize("place", ["queue", 0])
def test_heapq_takes_effect_at_the_next_use(notes, place):
    notes["shared"] = shared = pycrdt.Array([[]]) if place == 0 else pycrdt.Map({"queue": []})
    seen = []
    shared.observe(lambda event: seen.append(len(shared[place])))
    heapq.heappush(shared[place], 3)
    with notes.new_transaction():
        heapq.heappush(shared[place], 1)
        heapq.heappush(shared[place], 2)
    assert heapq.heappop(shared[place]) == 1
    assert shared.to_py()[place] == [2, 3]
    assert seen[-1] == 2


def test_heapq_raises_once_if_the_value_was_replaced(notes):
    notes["shared"] = shared = pycrdt.Map({"queue": []})
    stale = shared["queue"]
    shared["queue"] = [1]
    heapq.heappush(stale, 2)
    with pytest.raises(zyre.Conflict):
        str(notes["text"])
    assert shared["queue"] == [1]


@pytest.mark.parametrize("end", ["close", "stop"])
def test_heapq_takes_effect_at_the_end(end):
    with meeting("alice", "bob") as (alice, bob):
        ours, theirs = (node.document("notes").get("shared", type=pycrdt.Map) for node in (alice, bob))
        ours["queue"] = []
        heapq.heappush(ours["queue"], 1)
        getattr(alice if end == "stop" else ours.doc, end)()
        until(lambda: theirs.get("queue") == [1])
