"""Files of entries with checksums: damage harms no other entry."""

import random

import pytest

from zyre.support.disk.checked_entries import Damage, packed, read_entries
from zyre.support.disk.checked_text import read_checked, write_checked
from zyre.support.disk.damage import set_aside

TITLE = b"title\n"
CONTENTS = [b"one", b"\0" * 40, b"three" * 100, b"four"]


def file(contents=CONTENTS):
    return TITLE + b"".join(map(packed, contents))


def read(data):
    return list(read_entries(data, len(TITLE)))


def test_undamaged_entries_are_read():
    assert read(file()) == CONTENTS


def test_one_changed_byte_costs_one_entry():
    data = file()
    for place in range(len(TITLE), len(data)):
        changed = bytearray(data)
        changed[place] ^= random.Random(place).randrange(1, 256)
        found = read(bytes(changed))
        left = [entry for entry in found if not isinstance(entry, Damage)]
        assert len(left) == len(CONTENTS) - 1, place
        assert set(left) <= set(CONTENTS), place


@pytest.mark.parametrize("end", [b"", b"\0" * 500])
def test_an_entry_that_a_crash_has_cut_off_is_recognized(end):
    """After a power failure, zeros can stand in place of the last bytes."""
    whole = file(CONTENTS[:2])
    for cut in range(len(whole) + 1, len(file(CONTENTS[:3])) if not end else len(whole) + 1):
        *entries, damage = read(file(CONTENTS[:3])[:cut])
        assert entries == CONTENTS[:2]
        assert damage.is_cut
    if end:
        assert read(whole + end) == [*CONTENTS[:2], Damage(len(whole), len(whole) + len(end), True)]


def test_a_damaged_last_entry_is_not_taken_for_a_cut_one():
    data = bytearray(file([b"one", file()]))  # an entry can contain a file with entries
    data[-1] ^= 1
    assert read(bytes(data)) == [b"one", Damage(len(file([b"one"])), len(data), False)]


def test_a_damaged_file_replaces_no_earlier_one(tmp_path):
    for number in range(3):
        path = tmp_path / "log"
        path.write_text(str(number))
        set_aside(path)
    assert sorted(path.read_text() for path in tmp_path.iterdir()) == ["0", "1", "2"]


def test_a_changed_byte_in_a_small_file_is_noticed(tmp_path):
    path = tmp_path / "limits"
    write_checked(path, "title 1", "[100, 200]")
    assert read_checked(path, "title 1") == "[100, 200]"
    data = path.read_bytes()
    end_of_text = data.rindex(b"\n", 0, -1)  # without this line feed, the text itself is not valid
    for place in {*range(len(data) - 1)} - {end_of_text}:
        changed = bytearray(data)
        changed[place] ^= 1
        path.write_bytes(changed)
        with pytest.raises(ValueError, match=r"checksum|begin|text"):
            read_checked(path, "title 1")
    path.write_text("title 1\n[100, 200]\n")  # as earlier versions wrote it
    assert read_checked(path, "title 2", unchecked_title="title 1") == "[100, 200]"
