"""A value in a document is kept whole, or refused."""

from datetime import date

import pytest

import zyre

pycrdt = pytest.importorskip("pycrdt", reason="needs the extra documents")

PLACES = {
    "map": lambda notes, value: notes.get("map", type=pycrdt.Map).update({"key": value}),
    "array": lambda notes, value: notes.get("array", type=pycrdt.Array).append(value),
    "new map": lambda notes, value: notes.__setitem__("new", pycrdt.Map({"key": value})),
    "nested": lambda notes, value: notes.get("array", type=pycrdt.Array).append(pycrdt.Array([value])),
}


@pytest.fixture(scope="module")
def notes():
    with zyre.Node("alone", interface="lo", port=0) as node:
        yield node.document("notes")


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize(
    ("value", "text"),
    [
        ({"due": [date.min]}, r"\['due'\]\[0\] is a date"),
        ({1: 2}, "has the key 1"),
        ([2**63], "more than 64 bits"),
        ("half \udc00", "surrogate"),
        ([pycrdt.Text()], "is a type of pycrdt"),
    ],
    ids=lambda part: type(part).__name__,
)
def test_a_value_that_would_be_lost_is_refused(notes, place, value, text):
    with pytest.raises(zyre.InvalidType, match=text):
        PLACES[place](notes, value)
    assert (len(notes.get("map", type=pycrdt.Map)), len(notes.get("array", type=pycrdt.Array))) == (0, 0)


@pytest.mark.parametrize(("place", "value"), [(0, date.min), (-1, [{1: 2}]), (slice(1, 1), ["fine", date.min])])
def test_a_refused_assignment_leaves_an_array_as_it_was(notes, place, value):
    notes["lists"] = pycrdt.Map({"days": pycrdt.Array(["Monday", "Tuesday"])})
    with pytest.raises(zyre.InvalidType):
        notes["lists"]["days"][place] = value
    notes["lists"]["days"][-1] += "s"
    assert notes["lists"].to_py() == {"days": ["Monday", "Tuesdays"]}


def test_bytes_in_a_list_survive_a_change_of_the_list(notes):
    notes["files"] = files = pycrdt.Map({"icons": [b"\xff"]})
    files["icons"].append(b"\x00")
    assert files["icons"] == [b"\xff", b"\x00"]
    with pytest.raises(zyre.InvalidType, match="is a date"):
        files["icons"].append(date.min)
    assert len(files["icons"]) == 2
