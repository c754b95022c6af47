"""The jobs and results of a named queue take every value, and ``value`` returns what was given."""

from dataclasses import dataclass

import numpy as np
import pytest

import zyre
from zyre.jobs import Result


@dataclass
class Size:
    width: int


@pytest.fixture
def jobs(lan):
    return lan.node("node").jobs("ECHO")


def test_a_value_arrives_as_it_was_given(lan, jobs):
    lan.spawn(jobs.work, lambda job: job.value)
    values = [5, "5", b"5", 5.0, True, None, "", b"", "null", [], (), (640, 480), ("a", b"b"), ("a",), {1: 2}]
    for value in (*values, {"raw": b"\0", 2: float("inf")}, 1 << 70, "\udcff", "\udcc3\udca9", "\ud800"):
        found = jobs.put(value).result(10).value
        assert (type(found), found) == (type(value), value)
    assert jobs.put(Size(3)).result(10).value == {"width": 3}
    assert jobs.put(1, "2").result(10).value == (1, "2")
    assert jobs.put(640, 480).result(10).json() == [640, 480]
    assert jobs.put("5", codec="json").result(10).value == "5"


@pytest.mark.parametrize("value", [{"a": 1}, {1: 2}, {1: np.arange(3), "b": b""}, np.arange(6).reshape(2, 3)])
def test_dicts_and_arrays_can_also_be_unpacked(jobs, value):
    ticket, job = jobs.put(value), jobs.get(10)
    job.progress(value)
    job.done(value)
    for content in (job, ticket.result(10), ticket.progress):
        np.testing.assert_equal(content.unpack(), value)
        np.testing.assert_equal(content.value, value)


def test_a_frame_of_unknown_form_is_not_guessed():
    result = Result((b"5",), zyre.PeerId.parse(bytes(16)), "worker")
    assert result.json() == 5
    with pytest.raises(zyre.PayloadError, match="its type is not known"):
        _ = result.value
