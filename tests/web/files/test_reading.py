"""A reader that fails in any way gives a cause, and the next file is read."""

import os
import re
import sys

import pytest

from zyre.web.files.media.encodings import decode_any
from zyre.web.files.media.reading import Unreadable, read_apart

needs_limit = [
    pytest.mark.not_under_wine("does not enforce the memory limit of a job object"),
    pytest.mark.skipif(sys.platform == "darwin", reason="macOS: the memory is not limited"),
]


@pytest.mark.parametrize(
    ("call", "cause"),
    [
        ((decode_any, b"\1\2\3\4"), "it is not text"),
        ((int, "x"), "it is damaged"),
        ((os.abort,), "damaged"),
        pytest.param((bytearray, 2 << 30), "it needs too much memory", marks=needs_limit),
    ],
)
def test_a_failure_has_a_cause(call, cause):
    with pytest.raises(Unreadable, match=cause):
        read_apart(*call)
    assert read_apart(len, "abc") == 3


def test_an_endless_call_into_c_is_ended():
    with pytest.raises(Unreadable, match=r"more than 0\.2 s"):
        read_apart(re.findall, "(a+)+b", "a" * 60, seconds=0.2)


def test_one_process_reads_many_files_whatever_it_prints():
    first = read_apart(os.getpid)
    assert read_apart(os.write, 1, b"noise") == 5
    assert read_apart(os.getpid) == first != os.getpid()
