"""A transaction of a document behaves like a lock: any end of its block frees it, and a long wait for it is told."""

import asyncio
import threading
from contextlib import suppress

import pytest

import zyre
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, repeat, until
from tests.support.patience import PATIENCE, patience

pycrdt = pytest.importorskip("pycrdt", reason="needs the extra documents")


@pytest.fixture
def notes():
    with zyre.Node("alone", interface="lo", port=0) as node:
        yield node.document("notes")


def test_threads_lose_no_edit(notes):
    def write(_):
        for _ in range(100):
            notes["text"] += "x"

    in_threads(*repeat(4, write))
    assert len(notes["text"]) == 400


@pytest.mark.parametrize("error", [ValueError, SystemExit])
def test_an_exception_ends_a_transaction_and_its_edits_stay(notes, error):
    with suppress(error), notes.new_transaction():
        notes["text"] += "a"
        raise error
    assert in_threads(lambda: str(notes["text"])) == ["a"]


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("end", ["exception", "cancellation"])
async def test_tasks_take_turns_after_any_end_of_a_transaction(notes, loop, end):
    async def fail():
        async with notes.new_transaction():
            notes["text"] += "a"
            if end == "exception":
                raise ValueError
            await loop.pause(PATIENCE)

    async def edit(letter):
        async with notes.new_transaction():
            notes["text"] += letter
            await loop.pause()
            notes["text"] += letter

    if end == "exception":
        with pytest.raises((ValueError, ExceptionGroup)):
            await fail()
    else:
        await loop.cancelled_when(fail, lambda: len(notes["text"]))
    await loop.together(lambda: edit("b"), lambda: edit("c"))
    assert str(notes["text"]) in ("abbcc", "accbb")


def test_a_transaction_that_hangs_is_named(notes, monkeypatch, caplog):
    monkeypatch.setattr("zyre.documents.shared_doc.SILENCE", 0.1)
    is_open = threading.Event()

    def slow_edit():
        with notes.new_transaction():
            is_open.set()
            until(lambda: "still waiting for the document 'notes'" in caplog.text)

    assert in_threads(slow_edit, lambda: is_open.wait(PATIENCE) and str(notes["text"]))[1] == ""
    assert "stands in" in caplog.text


def test_an_observer_that_hangs_is_named(monkeypatch, caplog):
    monkeypatch.setattr("zyre.documents.service.STUCK_AFTER", patience(0.3))  # time to reach the observer
    may_return = threading.Event()

    def slow_observer(event):
        may_return.wait(PATIENCE)

    with meeting("a", "b") as (a, b):
        ours, theirs = a.document("notes"), b.document("notes")
        theirs["text"].observe(slow_observer)
        ours["text"] += "a"
        until(lambda: "slow_observer (test_document.py" in caplog.text)
        may_return.set()
        ours["text"] += "b"
        until(lambda: str(theirs["text"]) == "ab")


# -- lists and dicts -------------------------------------------------------------------------------------------------


@pytest.fixture
def meta(notes):
    notes["meta"] = pycrdt.Map({"tags": [], "inner": pycrdt.Map({"tags": []}), "rows": pycrdt.Array([{"tags": []}])})
    return notes["meta"]


@pytest.mark.parametrize(
    "read",
    [
        lambda meta: meta["tags"],
        lambda meta: meta.get("tags"),
        lambda meta: dict(meta.items())["tags"],
        lambda meta: meta["inner"]["tags"],
        lambda meta: meta["rows"][0]["tags"],
        lambda meta: next(iter(meta["rows"]))["tags"],
    ],
)
def test_a_change_in_place_reaches_the_document(meta, read):
    tags = read(meta)
    tags.append("milk")
    tags.append(1)
    assert read(meta) == ["milk", 1]
    assert (str(meta.to_py()).count("milk"), len(meta["rows"])) == (1, 1)


def test_a_change_to_a_replaced_value_raises(meta):
    tags, row = meta["tags"], meta["rows"][0]
    meta["tags"] = ["new"]
    meta["rows"].insert(0, {"tags": ["first"]})
    for stale in (tags, row["tags"]):
        with pytest.raises(zyre.Conflict):
            stale.append("milk")
        assert stale == []
    assert (meta["tags"], meta["rows"].to_py()) == (["new"], [{"tags": ["first"]}, {"tags": []}])


def test_a_changed_value_may_be_assigned_again(notes, meta, caplog):
    for number in range(100):
        tags = meta["tags"]
        tags.append(number)
        meta["tags"] = tags
    meta["inner"]["tags"] += ["milk"]
    tags.append("last")
    meta["tags"] = tags[1:]
    meta["photo"] = {"data": b"no JSON"}
    meta.to_py()["inner"]["tags"].clear()
    meta["rows"].pop()["tags"].append("milk")
    assert (type(meta), len(meta["tags"]), meta["inner"]["tags"]) == (pycrdt.Map, 100, ["milk"])
    notes.close()
    assert not caplog.messages


def test_edits_after_the_stop_raise_and_reads_do_not():
    with zyre.Node("alone", interface="lo", port=0) as node:
        notes = node.document("notes", "early")
        text, meta = notes["text"], notes.get("meta", type=pycrdt.Map)

    async def edit_in_task():
        async with notes.transaction():
            text.clear()

    assert str(text) == "early"
    for edit in (lambda: text.insert(0, "late"), lambda: meta.update({"a": 1}), lambda: asyncio.run(edit_in_task())):
        with pytest.raises(zyre.Closed):
            edit()
        assert isinstance(str(text), str)
