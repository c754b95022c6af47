"""Values that exceed 32 bits. These tests imitate a small system, and ``test_machines.py`` repeats them on ARM."""

import os
import socket
import sys
import threading
from datetime import UTC, datetime

import pytest

import zyre
from tests.support.nodes import PATIENCE, meeting, until
from zyre.engine.direct.streams import stream_of
from zyre.eventlog.limits_file import Limits
from zyre.files.partial import PartialFile
from zyre.files.pieces import PIECE
from zyre.files.wire import Entry
from zyre.support.folders.changes import state_of
from zyre.support.folders.reading import read_part
from zyre.support.system import wide_hash
from zyre.support.system.dates import local_time, set_file_time, utc_time

LARGEST = 2**31 - 1
YEAR_2100 = 4_102_444_800


def test_dates_after_2038_and_before_1970_are_converted():
    assert utc_time(YEAR_2100 + 0.25) == local_time(YEAR_2100 + 0.25) == datetime(2100, 1, 1, 0, 0, 0, 250_000, UTC)
    assert utc_time(-86400) == local_time(-86400) == datetime(1969, 12, 31, tzinfo=UTC)


def test_a_file_gets_the_nearest_date_that_the_system_has(tmp_path, monkeypatch):
    def utime(path, ns, real=os.utime):
        if ns[1] // 10**9 > LARGEST:
            raise OverflowError("timestamp out of range for platform time_t")
        real(path, ns=ns)

    (tmp_path / "photo").touch()
    monkeypatch.setattr(os, "utime", utime)
    set_file_time(tmp_path / "photo", YEAR_2100 * 10**9)
    assert (tmp_path / "photo").stat().st_mtime == LARGEST


def test_values_with_the_same_hash_are_told_apart(monkeypatch):
    """A file was left out of a transfer if its entry had the hash of one that had arrived."""
    monkeypatch.setattr(wide_hash, "_IS_NARROW", True)
    entries = [Entry("photo", 5, 1), Entry("photo", 5, 1 + sys.hash_info.modulus)]
    assert hash(entries[0]) == hash(entries[1])
    values = [*entries, (b"ab", b"c"), (b"a", b"bc"), ("\udce9",)]
    assert len(set(map(wide_hash.wide_hash, 2 * values))) == len(values)


def test_damaged_limits_keep_an_event_log_above_2_gib(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "maxsize", LARGEST)
    (tmp_path / "limits").write_text("damaged")
    assert Limits(None, None, None).complete(tmp_path).size > 1 << 50


def test_the_largest_message_and_its_copy_fit_into_the_address_space():
    assert 2 * zyre.Limits().unfinished_bytes < sys.maxsize


@pytest.mark.only_on_linux("has no memfd_create, so nodes share no memory")
def test_a_segment_beyond_the_address_space_is_a_lack_of_memory(monkeypatch):
    from zyre.engine.memory.segments import create_segment, map_segment

    _, descriptor = create_segment(65536)
    with monkeypatch.context() as patch:
        patch.setattr(sys, "maxsize", 65535)
        with pytest.raises(OSError, match="memory"):
            map_segment(descriptor, 65536)


def test_the_system_accepts_the_timeouts_of_a_direct_connection():
    """Debian 13 for armhf refused a ``timeval`` of two longs, so no direct connection was opened."""
    one, other = socket.socketpair()
    with one, other, pytest.raises(BlockingIOError):
        stream_of(one, 0.01, 0.01).recv(1, 0)


@pytest.mark.parametrize("timeout", [LARGEST, 1e10, float("inf")])
def test_a_timeout_may_end_after_2038(timeout):
    answers = []
    with meeting("desk", "hall") as (desk, hall):
        waiting = threading.Thread(target=lambda: answers.append(desk.group("LAB").wait_for(1, timeout=timeout)))
        waiting.start()  # only the main thread waits in short pieces
        assert desk.whisper(hall, "hello", mode="reliable").wait(timeout)
        assert hall.recv(timeout).text == "hello"
        hall.join("LAB")
        until(lambda: answers)
        waiting.join(PATIENCE)


@pytest.mark.only_on_linux("may write all 5 GiB of a sparse file")
def test_a_piece_beyond_4_gib_is_written_and_read(tmp_path):
    offset = (5 << 30) // PIECE * PIECE
    film = PartialFile(tmp_path / "film", Entry("film", offset + 3, 0))
    film.write(offset // PIECE, b"end")
    film.close()
    assert read_part(film.part, state_of(film.part.stat()), offset, 3) == b"end"
