"""Entries and STATUS of large clusters."""

import pytest

from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire import roster, zre


def test_an_entry_never_contains_the_separator():
    member = roster.Member(PeerId("0A1B" * 8), 10, roster.State.GONE, None, "\n\x1b2\x1b1")
    entry = roster.encode_member(member)
    assert roster.SEPARATOR not in entry
    assert roster.decode_member(entry) == member
    with pytest.raises(DecodeError, match="separator"):
        roster.decode_member(entry + roster.SEPARATOR)


@pytest.mark.parametrize("entries", [[], [b"one", b"two"]])
def test_a_status_has_a_complete_head_and_any_number_of_entries(entries):
    head = zre.pack_header(roster.STATUS, 1) + roster.pack_status(roster.KEEP, 7, 8, bytes(16), 3)
    frame = head + roster.SEPARATOR.join(entries)
    assert roster.decode_status(frame) == (roster.KEEP, 7, 8, bytes(16), 3, entries)
    assert roster.decode_size(frame) == (roster.KEEP, 7)
    for decode in (roster.decode_size, roster.decode_status):
        with pytest.raises(DecodeError, match="truncated"):
            decode(head[:-1])
