"""Messages, names and partial files, without a network."""

import asyncio
import errno
import json
import os
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import DEFAULT, Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.files.conftest import content
from tests.support.patience import PATIENCE
from tests.systems.left_out import ON_WINDOWS
from zyre.errors import DecodeError
from zyre.files import landing, partial
from zyre.files.landing import Landing, hidden_name, is_here
from zyre.files.names import Places, free_name, place, similar_names
from zyre.files.packs import SMALL_FILE_BYTES, Packs
from zyre.files.partial import PartialFile, remove_forgotten
from zyre.files.pieces import PIECE, Pieces
from zyre.files.thread_priority import ThreadPriority
from zyre.files.values import Begun, Progress, Tracked
from zyre.files.window import MAX_REQUESTS_IN_FLIGHT, Window
from zyre.files.wire import Entry, Message, decode, decode_entries, encode, encode_entries


def film(folder, size=PIECE + 1):
    return PartialFile(folder / "film.mkv", Entry("film.mkv", size, 1))


def test_messages_and_entries_survive_the_wire():
    message = Message("offer", "ab", files=2, bytes=7, names=("a", "größer"), have=3)
    assert decode(encode(message)) == message
    assert decode(b'{"do":"x","transfer":"a","first":0,"got":[0,1]}') == Message("x", "a", got=(0, 1))
    entries = [Entry("dir", -1, 5), Entry("dir/\udcff", 3, 6, True), Entry("dir/link", 0, 6, link="x")]
    assert decode_entries(encode_entries(entries)) == entries


@given(st.binary(max_size=60))
def test_garbage_is_a_decode_error(data):
    for reader in (decode, decode_entries):
        try:
            reader(data)
        except DecodeError:
            pass


@pytest.mark.parametrize("field", [{"first": -1}, {"do": 1}, {"transfer": ""}, {"got": [-1]}, {"got": [0.5]}])
def test_fields_out_of_range_are_refused(field):
    with pytest.raises(DecodeError):
        decode(json.dumps({"do": "read", "transfer": "a"} | field).encode())


def test_names_that_windows_does_not_allow_are_escaped(tmp_path):
    assert (
        place(tmp_path, 'a:b/CON.txt/c?"/end.', windows=True) == tmp_path / "a%3Ab" / "%43ON.txt" / "c%3F%22" / "end%2E"
    )
    assert place(tmp_path, "a:b", windows=False).name == "a:b"


@pytest.mark.only_on_linux("counts the length of names in characters")
def test_names_that_are_too_long_are_shortened(tmp_path):
    """On a Mac, a name may have 255 Russian letters, which are 510 bytes. One such file ended the whole transfer."""
    names = ["я" * 200 + end for end in ("1.fb2", "2.fb2")]
    place(tmp_path, "1. " + names[0].partition(".")[0]).mkdir()  # this dot begins no extension
    paths = [place(tmp_path, name) for name in names]
    for path in paths:
        path.touch()
    assert [place(tmp_path, name) for name in names] == paths
    assert len(os.listdir(tmp_path)) == 3
    assert {path.suffix for path in paths} == {".fb2"}


@pytest.mark.parametrize(
    ("taken", "free"),
    [
        (["film.mkv", "film (2).mkv"], "film (3).mkv"),
        (["é" * 125 + "x.txt"], "é" * 123 + " (2).txt"),
        (["x" * 255], "x" * 251 + " (2)"),
    ],
)
def test_a_taken_name_gets_a_number_within_255_bytes(tmp_path, taken, free):
    for name in taken:
        (tmp_path / name).touch()
    assert free_name(tmp_path / taken[0]).name == free


def test_a_refused_name_is_escaped_and_shortened_only_as_far_as_needed(tmp_path, monkeypatch):
    assert list(similar_names("x" * 143)) == []
    assert list(similar_names("À")) == ["%C3%80"]
    (short,) = similar_names("x" * 128 + ".with 16 letters")
    assert (len(short), short[-16:]) == (143, ".with 16 letters")
    monkeypatch.setattr(os, "makedirs", Mock(side_effect=[OSError(errno.EINVAL, "no colon"), None]))
    (places := Places(tmp_path, windows=False)).make_folder("12:30")
    assert places.find("12:30/photo") == str(tmp_path / "12%3A30" / "photo")


@pytest.mark.parametrize(
    ("size", "count", "packs"), [(1, 257, [256, 1]), (PIECE // 16, 17, [16, 1]), (SMALL_FILE_BYTES, 1, [])]
)
def test_a_pack_has_up_to_256_small_files_and_the_size_of_a_piece(size, count, packs):
    """Sender and receivers must make the same packs."""
    assert list(map(len, Packs(enumerate([Entry("file", size, 0)] * count)).files)) == packs


def test_files_of_one_name_are_kept_on_disks_without_links(tmp_path, monkeypatch):
    """On a USB drive, a photo could replace one with the same name that another sender had just sent."""

    def slow_rename(part, final, rename=os.rename):
        threading.Event().wait(0.01)
        rename(part, final)

    monkeypatch.setattr(os, "link", Mock(side_effect=PermissionError(errno.EPERM, "no links here")))
    monkeypatch.setattr(os, "rename", slow_rename)
    parts = [tmp_path / str(number) for number in range(8)]
    for part in parts:
        part.touch()
    with ThreadPoolExecutor(len(parts)) as pool:
        list(pool.map(lambda part: landing.take_name(str(part), str(tmp_path / "photo")), parts))
    assert len(list(tmp_path.iterdir())) == len(parts)


def test_files_are_recognized_on_disks_that_store_only_whole_seconds(tmp_path, monkeypatch):
    """On a USB drive, a repeated transfer made a second copy of each file."""
    utime = os.utime

    def coarse(path, *, ns):
        utime(path, ns=(ns[0] // 10**9 * 10**9, ns[1] // 10**9 * 10**9))

    monkeypatch.setattr(landing.os, "utime", coarse)
    entry = Entry("photo", 1, 1_700_000_000_123_456_789)
    path = str(tmp_path / "photo")
    landing.write_small(path, b"1", entry.mtime_ns)
    assert landing.is_here(path, os.stat(path), entry)
    assert not landing.is_here(path, os.stat(path), entry._replace(mtime_ns=entry.mtime_ns + 10**9))
    assert not landing.is_here(path, os.stat(path), entry._replace(size=2))
    assert os.listdir(tmp_path) == ["photo"]


def test_small_files_get_their_names_after_a_second(tmp_path, clock, monkeypatch):
    monkeypatch.setattr(landing, "sync_disk", Mock())
    small = Landing(tmp_path, {})
    small.add([(str(tmp_path / "run"), Entry("run", 3, 10**18, executable=True), b"new")])
    small.add([(str(tmp_path / "read"), Entry("read", 3, 10**18), b"new")])
    for names in ({}, {"run": 0 if ON_WINDOWS else 0o100, "read": 0}):
        clock.now += 1
        small.flush_if_due()
        assert {path.name: path.stat().st_mode & 0o100 for path in tmp_path.glob("r*")} == names


def test_a_large_file_is_synced_after_a_second_or_after_many_bytes(tmp_path, clock, monkeypatch):
    monkeypatch.setattr(partial, "_UNSYNCED_BYTES", 3 * PIECE)
    monkeypatch.setattr(partial, "_MAX_UNJOURNALED_BYTES", 2 * PIECE)
    monkeypatch.setattr(os, "fsync", Mock())
    file, noted = PartialFile(tmp_path / "film", Entry("film", 9 * PIECE, 1)), []
    for piece, seconds in enumerate((2, 0, 1, 0, 0)):
        clock.now += seconds
        file.write(piece, bytes(PIECE))
        journal = json.loads(file.part.with_suffix(".json").read_text())
        noted.append((os.fsync.call_count, journal["written"][0][1]))
    file.close()
    assert noted == [(1, 1), (1, 1), (1, 3), (2, 4), (2, 4)]


@pytest.mark.parametrize("size", [1, PIECE])
def test_a_name_that_a_crash_has_left_does_not_lead_to_the_complete_file(tmp_path, size):
    """A file has its hidden and its final name for a moment. If the program was killed then, and the file sent again
    later, the changes that a user had made in it were lost."""
    entry = Entry("notes", size, 10**18)
    part, path = tmp_path / hidden_name(entry), tmp_path / "notes"
    path.write_bytes(b"changed")
    os.link(path, part)
    if size == 1:
        landing.write_small(str(part), b"1", entry.mtime_ns)
    else:
        part.with_suffix(".json").write_text(json.dumps({"version": 2, "pieces": [[0, 1]], "written": [[0, 1]]}))
        PartialFile(path, entry).close()
    assert path.read_bytes() == b"changed"


def test_a_partial_file_continues_where_it_was_synced(tmp_path, monkeypatch):
    if pwrite := getattr(os, "pwrite", None):  # the system may write fewer bytes than asked
        monkeypatch.setattr(os, "pwrite", lambda file, data, offset: pwrite(file, data[:500_000], offset))
    entry = Entry("a/film.mkv", 3 * PIECE + 2, 1_000_000_000, True)
    path = tmp_path / "a" / "film.mkv"
    pieces = [letter * PIECE for letter in (b"a", b"b", b"c")] + [b"de"]
    file = PartialFile(path, entry)
    file.write(0, pieces[0])
    file.write(3, pieces[3])
    file.close()
    again = PartialFile(path, entry)
    assert again.stored == PIECE + 2
    assert not again.pieces.bytes, "the disk may have damaged them"
    for number, data in enumerate(pieces):
        assert again.kept(number) == (data if number in (0, 3) else b"")
        if again.kept(number):
            again.confirm(number)
    again.write(2, pieces[2])
    assert not again.is_whole
    again.write(1, pieces[1])
    assert again.is_whole
    assert not path.exists(), "it appears complete or not at all"
    assert again.complete() == path
    assert path.read_bytes() == b"".join(pieces)
    assert again.read(3) == b"de"
    assert is_here(str(path), path.stat(), entry)
    assert path.stat().st_mode & 0o100 or ON_WINDOWS
    assert list(path.parent.iterdir()) == [path]


def test_a_killed_program_loses_nothing_that_it_has_written(tmp_path, monkeypatch):
    """The system has the data, so they need no sync."""
    killed = film(tmp_path, 20 * PIECE)
    monkeypatch.setattr(partial, "_UNSYNCED_SECONDS", PATIENCE)  # a slow disk is no reason for a sync here
    monkeypatch.setattr(os, "fsync", pytest.fail)
    for piece in range(9):
        killed.write(piece, b"x" * PIECE)
    killed._file.close()
    again = film(tmp_path, 20 * PIECE)
    assert [number for number in range(20) if again.kept(number)] == list(range(9))
    monkeypatch.undo()
    again.close()


def test_two_programs_do_not_receive_one_file_into_one_folder(tmp_path):
    """The second deleted what the first had written, and the first reported the file as complete."""
    first = film(tmp_path, 2 * PIECE)
    first.write(0, b"x" * PIECE)
    with pytest.raises(OSError, match="another program receives it into the same folder"):
        film(tmp_path, 2 * PIECE)
    first.write(1, b"x" * PIECE)
    assert first.complete().read_bytes() == b"x" * 2 * PIECE


def test_two_programs_that_receive_small_files_into_one_folder_leave_one_copy(tmp_path):
    """One of them failed, and there were two copies of many files. Both must find the same free name."""
    (tmp_path / "2").write_bytes(b"mine")
    files = [(str(tmp_path / name), Entry(name, 3, 10**18), b"new") for name in "123"]
    landed = [{}, {}]
    one, other = (Landing(tmp_path, table) for table in landed)
    one.add(files[:2])
    other.add(files[1:])
    one.flush()
    other.add(files[:1])
    one.add(files[2:])
    other.flush()
    one.flush()
    assert content(tmp_path) == {"1": b"new", "2": b"mine", "2 (2)": b"new", "3": b"new"}
    assert landed[0] == landed[1]


def test_another_program_replaces_a_file_just_before_it_gets_its_name(tmp_path, monkeypatch):
    """Linux then reports that there is no such file, and the transfer failed."""
    monkeypatch.setattr(os, "link", Mock(wraps=os.link, side_effect=[FileNotFoundError(), DEFAULT]))
    landing = Landing(tmp_path, {})
    landing.add([(str(tmp_path / "notes"), Entry("notes", 3, 10**18), b"new")])
    landing.flush()
    assert [path.name for path in tmp_path.iterdir()] == ["notes"]


@pytest.mark.not_on_windows("deletes no open file")
def test_another_program_completes_a_large_file_first(tmp_path):
    """It can delete the hidden file that the second program has just begun. That program failed."""
    entry = Entry("film.mkv", 2, 10**18, executable=True)
    file = PartialFile(tmp_path / "film.mkv", entry)
    file.write(0, b"ab")
    file.part.unlink()
    (tmp_path / "film.mkv").write_bytes(b"ab")
    os.utime(tmp_path / "film.mkv", ns=(0, entry.mtime_ns))
    assert file.complete() == tmp_path / "film.mkv"
    assert [path.name for path in tmp_path.iterdir()] == ["film.mkv"]


def test_a_partial_file_of_an_earlier_release_continues(tmp_path):
    film(tmp_path, 8 << 20).close()
    (journal,), (part,) = tmp_path.glob(".zyre-*.json"), tmp_path.glob(".zyre-*.part")
    part.write_bytes(b"x" * (3 << 20))
    journal.write_text(json.dumps({"version": 1, "synced": 2 << 20, "name": "film.mkv"}))
    again = film(tmp_path, 8 << 20)
    assert [len(again.kept(number).rstrip(b"\0")) for number in range(5)] == [PIECE] * 3 + [(3 << 20) - 3 * PIECE, 0]
    again.close()


@given(st.sets(st.integers(0, 9)), st.integers(1, PIECE))
def test_pieces_survive_the_journal(numbers, rest):
    pieces = Pieces(9 * PIECE + rest)
    assert all(map(pieces.add, numbers))
    assert not any(map(pieces.add, [*numbers, 10, -1]))
    again = Pieces(pieces.size, pieces.ranges())
    assert set(again.missing()) == set(range(10)) - numbers
    assert again.bytes == sum(map(pieces.length, numbers))


def test_a_partial_file_of_another_user_is_replaced(tmp_path, monkeypatch):
    """After an interrupted ``sudo zyre receive``, the file could never be received without ``sudo``."""
    film(tmp_path).close()
    monkeypatch.setattr(partial, "open_part", Mock(wraps=partial.open_part, side_effect=[PermissionError(), DEFAULT]))
    file = film(tmp_path)
    file.write(0, b"x" * PIECE)
    file.write(1, b"x")
    assert file.complete().read_bytes() == b"x" * (PIECE + 1)
    assert partial.open_part.call_count == 2


def test_a_wrong_clock_deletes_no_partial_file(tmp_path, monkeypatch):
    """A Raspberry Pi starts in 1970, and others are 40 days ahead. Only days with transfers count."""
    file = film(tmp_path)
    days = [f"2026-01-{day:02}" for day in range(1, 31)]
    for day in ("1970-01-01", "2026-01-01", "1970-01-01", "2062-01-01"):
        monkeypatch.setattr("time.strftime", lambda form, day=day: day)
        remove_forgotten(str(tmp_path))
        file.write(1, b"a")
        file.close()
        file = film(tmp_path)
        assert file.kept(1) == b"a"
    file.close()
    for day in days:
        monkeypatch.setattr("time.strftime", lambda form, day=day: day)
        assert len(os.listdir(tmp_path)) == 2
        for _ in range(3):
            remove_forgotten(str(tmp_path))
    monkeypatch.setattr("time.strftime", lambda form: "2026-02-01")
    remove_forgotten(str(tmp_path))
    assert not os.listdir(tmp_path)


@pytest.mark.parametrize("journal", ["", "{", "[]", '{"version": 1, "synced": "x"}', '{"written": [[5, 2]]}', None])
def test_a_damaged_journal_loses_no_piece(tmp_path, journal):
    file = film(tmp_path)
    file.write(1, b"a")
    file.close()
    (path,) = tmp_path.glob(".zyre-*.json")
    path.unlink() if journal is None else path.write_text(journal)
    again = film(tmp_path)
    assert [again.kept(number) for number in range(2)] == [b"", b"a"]
    again.close()


@pytest.mark.parametrize("pieces", [[[0, 2]], []])
def test_zeros_replace_what_an_earlier_transfer_has_left(tmp_path, pieces):
    """Zeros are not written, so the piece of another version stayed. The journal can be older than the file."""
    file = film(tmp_path)
    file.write(0, b"x" * PIECE)
    file.write(1, b"a")
    file.close()
    file.part.with_suffix(".json").write_text(json.dumps({"version": 2, "pieces": pieces, "written": pieces}))
    again = film(tmp_path)
    again.write(0, bytes(PIECE))
    again.write(1, b"b")
    assert again.complete().read_bytes() == bytes(PIECE) + b"b"


def test_zeros_stay_a_hole_also_after_an_interruption(tmp_path):
    film(tmp_path, 8 * PIECE).close()
    file = film(tmp_path, 8 * PIECE)
    for number in range(8):
        file.write(number, bytes(PIECE) if number else b"x" * PIECE)
    about = file.complete().stat()
    assert about.st_size == 8 * PIECE
    assert ON_WINDOWS or about.st_blocks * 512 < 4 * PIECE


@pytest.mark.parametrize(
    ("speed", "way", "work", "has_messages", "allowed", "part"),
    [
        (125e6, 0.0002, 0.0001, True, 2, PIECE // 8),
        (125e6, 0.0002, 0.0001, False, 4, PIECE // 8),
        (12.5e6, 0.0002, 0.0001, False, 2, PIECE // 32),
        (125e6, 0.2, 0.0001, True, MAX_REQUESTS_IN_FLIGHT, PIECE),  # the distance delays messages, not the data
        (125e6, 0.0002, 0.008, True, 3, PIECE),  # the sender is busy: small requests would cost throughput
    ],
)
def test_the_window_follows_the_link(speed, way, work, has_messages, allowed, part):
    """A link of 125 MB/s carries a piece in 8 ms, after the sender has worked on the request."""
    window, now, worked_until, sent_until = Window(0.0, lambda: has_messages), 0.0, 0.0, 0.0
    under_way = []
    sizes = []
    for _ in range(3000):
        while len(under_way) < window.allowed:
            worked_until = max(now + way, worked_until) + work
            sent_until = max(worked_until, sent_until) + window.part / speed
            under_way.append((sent_until, now, window.part))
        now, began, size = under_way.pop(0)
        if size >= window.part:
            window.measure(now, began, size)
        sizes.append((window.part, window.allowed))
    assert Counter(sizes).most_common(1) == [((part, allowed), sizes.count((part, allowed)))]


def test_the_first_requests_go_alone_and_timeouts_follow_the_slowest_reply(clock):
    window, steps = Window(clock.now, lambda: True), []

    def exchange(timeout):
        steps.append((window.allowed, timeout))
        clock.now += 0.25
        return (bytes(window.part if len(steps) == 4 else 0),)

    for attempt in (0, 1, 0, 0, 0, 1):
        window.limit(exchange, attempt)
    assert steps == [(1, 30), (1, 60), (1, 30), (2, 30), (2, 5), (2, 10)]


def test_requests_do_not_shrink_on_a_fast_link_between_busy_computers():
    """Regression test: each reply took 3 ms on average, although the link needs 1 ms. So requests became smaller, which
    seemed to help, because the transfer had just begun."""
    window, now = Window(0.0, lambda: True), 0.0
    for number in range(300):
        began, size = now, window.part
        now += 200e-6 + size / 125e6 + (0.005 if number < 24 and number % 2 else 0.002 if number % 2 else 0.0)
        window.measure(now, began, size)
        assert window.part >= PIECE // 8


def test_requests_grow_again_after_a_busy_moment():
    """Each doubling gains less than a measurement varies, but both together a fifth."""
    window, now = Window(0.0, lambda: True), 0.0
    window.part = PIECE // 32
    for _ in range(1000):
        began, size = now, window.part
        now += 80e-6 + size / 125e6
        window.measure(now, began, size)
    assert window.part >= PIECE // 8


@pytest.mark.only_on_linux("has no nice values for threads")
def test_threads_give_way_while_the_program_exchanges_messages():
    now, count = 100.0, 0
    priority = ThreadPriority(lambda: count)
    niceness = []

    def transfer():
        nonlocal now, count
        for messages in (0, 1000, 0, 5, 0, 6, 1000):  # the first thousand belongs to the start of the transfer
            count, now = count + messages, now + 0.25
            priority.adjust(now)
            niceness.append(os.getpriority(os.PRIO_PROCESS, 0))

    thread = threading.Thread(target=transfer)
    thread.start()
    thread.join()
    usual = os.getpriority(os.PRIO_PROCESS, 0)
    assert niceness == [usual] * 5 + [min(usual + 5, 19)] * 2


def test_an_inbox_remembers_all_transfers_only_for_a_program_that_reads_them():
    inbox = Begun[int]()
    for number in range(1100):
        inbox.add(number)
    assert [inbox.next(0) for _ in range(1001)] == [*range(100, 1100), None]
    for number in range(1000):
        inbox.add(number)
    inbox.end()
    assert [inbox.next() for _ in range(998)] == list(range(998))

    async def rest():
        return [number async for number in inbox]

    assert asyncio.run(rest()) == [998, 999]
    assert list(inbox) == []


def test_progress_has_the_rate_of_the_last_three_seconds_and_ends_at_100_percent(clock):
    """A piece that a video player and the transfer got at the same time was counted twice: 102 %, and -0.3 s left."""
    transfer = Tracked(100)
    for now, done, rate, left in ((0, 0, 0, None), (1, 10, 10, 9), (4, 20, 5, 16), (5, 50, 10, 5), (9, 102, 12.5, 0)):
        clock.now, transfer._state = 1000 + now, Mock(return_value=(done, "running", "", done > 100))
        assert (transfer.progress.rate, transfer.progress.seconds_left) == (rate, left)
    assert [progress.percent for progress in transfer] == [100]
    assert [Progress(0, 0, 0, state).percent for state in ("waiting", "done")] == [0, 100]
