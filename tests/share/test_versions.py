"""Nodes combine versions in any order, and agree."""

from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.share.versions import Record, Version, best, conflict_name, merge


def version(digest, writer, number, age=0):
    return Version(digest, 1, 10**18 - age, False, writer, writer, number)


A = Record({"a": 1}, (version("1", "a", 1),))
B = Record({"b": 1}, (version("2", "b", 1, age=5),))
GONE = Record({"a": 1, "c": 1}, ())
"""The deletion of A's version by node c."""


def test_an_edit_beats_a_deletion_that_did_not_know_it():
    assert merge(A, GONE).versions == ()
    assert merge(merge(A, B), GONE).versions == B.versions


def test_the_latest_version_wins():
    assert merge(A, B).versions == B.versions + A.versions
    assert best(merge(B, A)) == A.versions[0]


def test_equal_contents_are_no_conflict():
    assert merge(A, Record({"b": 1}, (version("1", "b", 1),))).versions == (version("1", "b", 1),)


@pytest.mark.parametrize(
    ("path", "copy"),
    [
        ("plan.txt", "plan (desk, 2026-05-01 12.03).txt"),
        ("a.b/c/plan", "a.b/c/plan (desk, 2026-05-01 12.03)"),
        ("a.sixteen_letters_", "a (desk, 2026-05-01 12.03).sixteen_letters_"),
        (".bashrc", ".bashrc (desk, 2026-05-01 12.03)"),
        ("plan (hall, 2026-04-01 11.11).txt", "plan (desk, 2026-05-01 12.03).txt"),
    ],
)
def test_the_copy_of_a_conflict_names_node_and_time(path, copy):
    lost = Version("1", 1, 1_777_637_000_000_000_000, False, "desk", "w", 1)
    assert conflict_name(path, lost) == copy
    marked = conflict_name(path, lost, marked=True)
    assert conflict_name(marked, lost, marked=True) != marked


def test_the_name_of_a_copy_is_never_too_long_and_has_no_slash():
    lost = Version("1", 1, 1 << 80, False, "a/b\0" * 99, "w", 1)
    name = conflict_name("ü" * 127 + ".txt", lost, marked=True)
    assert len(name.encode()) <= 255 == len(conflict_name("a" * 255, lost))
    assert "/" not in name
    assert name.endswith(".txt")


@given(st.datetimes(datetime(1000, 1, 1), datetime(9999, 12, 31, 23, 59)))
def test_the_time_in_the_name_of_a_copy_is_that_of_the_calendar(moment):
    age = moment.replace(tzinfo=UTC) - datetime(1970, 1, 1, tzinfo=UTC)
    lost = Version("1", 1, age // timedelta(microseconds=1) * 1000, False, "desk", "w", 1)
    assert conflict_name("plan", lost) == f"plan (desk, {moment:%Y-%m-%d %H.%M})"


@pytest.mark.parametrize("mtime_ns", [-(1 << 70), 1 << 70])
def test_a_time_that_no_calendar_has_still_gives_a_name(mtime_ns):
    assert conflict_name("plan", Version("1", 1, mtime_ns, False, "desk", "w", 1)) == "plan (desk, 1970-01-01 00.00)"
