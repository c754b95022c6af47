"""Recording files survive cuts, full disks and editors."""

import errno
import gzip
import json
import os
import random
import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest

import zyre
from tests.support.disk import files_up_to, needs_file_limit
from zyre.recording.mcap_file import write_mcap
from zyre.recording.playing import schedule
from zyre.recording.reading import Reader, damage_of, in_order_of_begin
from zyre.recording.records import checked_line, frames_of_record, header, iso_time
from zyre.recording.writing import LinesFile, RecordingFiles
from zyre.support.event_json import json_line


def shout(number, text="grüße \u2028 \x1b[31m", group="SENSORS"):
    content = [text, str(number)]
    return {"type": "shout", "time": iso_time(1e9 + number), "name": "cam", "group": group, "content": content}


def begin():
    return [
        header(iso_time(1e9), "0" * 32, "recorder"),
        {"type": "enter", "name": "cam", "groups": ["SENSORS"], "present": True},
    ]


def record(path, count, **options):
    files = RecordingFiles(path, begin, **options)
    for number in range(count):
        files.write([shout(number)])
    files.close()
    return files


@pytest.mark.slow
def test_a_file_cut_at_any_byte_loses_one_line(path):
    """As after a power failure (rosbag2#2133)."""
    record(path, 60)
    whole = path.read_bytes()
    records = list(Reader(path))
    chance = random.Random(1)
    for _ in range(1000):
        cut = chance.randrange(1, len(whole))
        path.write_bytes(whole[:cut] + b"\0" * chance.choice((0, 0, 100)))  # zeros: some file systems after a power cut
        complete = whole.count(b"\n", 0, cut)
        if not complete:
            continue
        reader = Reader(path)
        found = list(reader)
        assert found[:complete] == records[:complete]
        assert len(found) <= complete + 1  # a line that lacks only its end is complete, too


def test_lines_that_are_recorded_during_the_reading_are_left_out(path):
    record(path, 2)
    records = iter(Reader(path))
    next(records)
    record(path, 2, resume=True)
    assert [found["type"] for found in records] == ["enter", "shout", "shout"]


def test_a_cut_file_is_continued(path):
    record(path, 3)
    path.write_bytes(path.read_bytes()[:-10])
    with pytest.raises(zyre.UsageError, match="exists; --append continues it"):
        record(path, 1)
    record(path, 2, resume=True)
    reader = Reader(path)
    kinds = [found["type"] for found in reader]
    assert kinds == ["recording", "enter", "shout", "shout", "recording", "enter", "shout", "shout"]
    assert reader.unreadable == 1


@needs_file_limit
def test_a_full_disk_keeps_all_complete_lines(path):
    files = RecordingFiles(path, begin)
    with files_up_to(5000), pytest.raises(OSError, match="too large") as caught:
        files.write(map(shout, range(1000)))
    assert caught.value.filename == str(path)
    files.write([shout(7)])  # there is room again
    files.close()
    assert path.read_bytes().endswith(b"\n")
    reader = Reader(path)
    assert next(reversed(list(reader))) == shout(7)
    assert (reader.unreadable, reader.is_cut) == (0, False)


def test_lines_are_synced_once_a_second_and_at_the_end(path, monkeypatch):
    """Some network drives do not support this."""
    clock, sync = Mock(return_value=100.0), Mock(side_effect=OSError(errno.EINVAL, "not supported"))
    monkeypatch.setattr("zyre.recording.writing.time", Mock(monotonic=clock))
    monkeypatch.setattr(os, "fsync", sync)
    files = RecordingFiles(path, begin)
    for clock.return_value, count in ((100.9, 0), (101.0, 1), (101.9, 1)):
        files.write([shout(1)])
        assert sync.call_count == count
    files.close()
    assert sync.call_count == 2


def test_files_are_split_and_the_oldest_deleted(tmp_path, path):
    (tmp_path / "night-3.jsonl").write_text("not ours")
    files = record(path, 100, split=2000, keep=3)
    assert len(files.paths) == 3
    assert not path.exists()
    assert (tmp_path / "night-3.jsonl").read_text() == "not ours"
    for part in files.paths:
        assert list(Reader(part))[:2] == begin(), "each file begins with the state"
        assert part.stat().st_size < 2500


def test_a_split_recording_is_continued_in_a_new_file(tmp_path, path):
    before = b"".join(map(checked_line, [*begin(), *map(shout, range(10))]))
    parts = record(path, 30, split=len(before)).paths
    files = RecordingFiles(path, begin, resume=True, split=len(before))
    files.write([shout(30)])
    files.close()
    assert path.read_bytes() == before  # its lines stay older than those of the next files
    assert files.paths == [path, tmp_path / f"night-{len(parts) + 1}.jsonl"]
    assert list(Reader(files.paths[1]))[-1] == shout(30)


def test_files_of_earlier_runs_are_never_deleted(tmp_path, path):
    """A recorder that is started again with ``--append --split --keep`` had deleted the file that it continued."""
    parts = record(path, 30, split=2000).paths
    before = path.read_bytes()
    files = record(path, 90, resume=True, split=2000, keep=2)
    assert path.read_bytes() == before
    assert files.paths[0] == path
    assert len(files.paths) == 3
    assert set(tmp_path.iterdir()) == {*parts, *files.paths}


@pytest.mark.not_on_windows("deletes no open file")
def test_a_next_file_that_cannot_be_created_leaves_the_last_one_open(tmp_path):
    folder = tmp_path / "stick"
    files = RecordingFiles(folder / "night.jsonl", begin, split=1)
    shutil.rmtree(folder)
    files.write([])  # a file with only its first lines is never full
    with pytest.raises(FileNotFoundError):
        files.write([shout(1)])
    with open(os.devnull) as other:  # it would get the number of a closed descriptor
        files.close()
        assert os.fstat(other.fileno())


def test_files_are_read_as_people_save_them(tmp_path):
    lines = [json.dumps(found, ensure_ascii=False) for found in (*begin(), shout(1))]
    saved = {
        "windows.jsonl": "\ufeff" + "\r\n\r\n".join(lines),
        "powershell.jsonl": "\r\n".join(lines).encode("utf-16"),
        "listen.jsonl": "\n".join(lines[1:]),  # the output of zyre listen --json has no first line of its own
        "night.jsonl.gz": gzip.compress("\n".join(lines).encode()),
    }
    for name, content in saved.items():
        path = tmp_path / name
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        reader = Reader(path)
        assert list(reader)[-1] == shout(1), name
        assert reader.unreadable == 0
    cut = tmp_path / "cut.gz"
    cut.write_bytes(gzip.compress(b"".join(map(json_line, (shout(number) for number in range(2000)))))[:-500])
    assert list(Reader(cut))[:1000] == [shout(number) for number in range(1000)]


def test_a_recording_that_jq_has_filtered_is_read(path):
    """Without -c, jq writes an object over several lines."""
    path.write_bytes(b"".join(json_line(shout(number), indent=2) for number in range(3)) + b'{\n  "type": "cut')
    reader = Reader(path)
    assert list(reader) == [shout(0), shout(1), shout(2)]
    assert (reader.unreadable, reader.is_cut) == (1, True)


def test_lines_in_another_encoding_are_counted_with_the_reason(path):
    path.write_bytes(json_line(shout(1)) + b'{"type": "shout", "name": "B\xfcro"}\n')
    reader = Reader(path)
    assert list(reader) == [shout(1)]
    assert damage_of([reader]) == "; 1 damaged line was skipped, because the file is not UTF-8; save it as UTF-8"


def test_a_recording_with_many_damaged_lines_is_read(path):
    first = header("", "0" * 32, "recorder") | {"version": "new"}
    path.write_bytes(b"title\n" * 1000 + json_line(first) + b"damaged\n" * 2000 + json_line(shout(1)))
    assert list(Reader(path)) == [first, shout(1)]


def test_other_files_are_refused(path):
    for content, complaint in ((b"", "is empty"), (b"hello\n", "not a recording"), (b"[" * 10**6, "not a recording")):
        path.write_bytes(content)
        with pytest.raises(zyre.UsageError, match=complaint):
            list(Reader(path))


def test_a_later_version_is_read_but_not_continued(path):
    later = {"type": "hologram", "time": iso_time(1e9), "group": {"x": 1}}
    first = header(iso_time(1e9), "0" * 32, "recorder") | {"version": 9}
    path.write_bytes(b"".join(map(json_line, (first, later, shout(1)))))
    reader = Reader(path)
    assert [due.frames for due in schedule(reader)] == [frames_of_record(shout(1))]
    assert reader.is_later
    with pytest.raises(zyre.UsageError, match="later version"):
        RecordingFiles(path, begin, resume=True)


@pytest.mark.parametrize("save", [gzip.compress, lambda data: data.decode().encode("utf-16")], ids=["gzip", "utf-16"])
def test_a_file_in_another_form_is_read_but_not_continued(path, save):
    """Regression test: readers do not find plain lines after compressed ones, so the new recording was lost."""
    record(path, 2)
    path.write_bytes(save(path.read_bytes()))
    before = path.read_bytes()
    with pytest.raises(zyre.UsageError, match="begin a new file"):
        RecordingFiles(path, begin, resume=True)
    assert path.read_bytes() == before
    assert len(list(Reader(path))) == 4


def test_the_schedule_follows_speed_and_choice():
    records = [shout(0), shout(4), shout(2), shout(102, group="OTHER"), {"type": "exit"}, {"type": "shout", "time": 3}]
    assert [due.after for due in schedule(records, speed=2)] == [0, 2, 2, 52, 52]
    assert [due.after for due in schedule(records, speed=float("inf"))] == [0] * 5
    assert [due.after for due in schedule(records, longest_pause=10)] == [0, 4, 4, 14, 14]
    assert [due.group for due in schedule(records, groups=("OT*",))] == ["OTHER"]
    assert not list(schedule(records, names=("nobody",)))


def test_parts_are_ordered_by_their_begin(tmp_path):
    paths = [tmp_path / name for name in ("b", "a", "c")]
    for number, path in enumerate(paths):
        path.write_bytes(json_line(shout(number)))
    assert in_order_of_begin(sorted(paths)) == paths


def test_a_recording_becomes_an_mcap_file(tmp_path):
    reader_module = pytest.importorskip("mcap.reader", reason="the extra mcap is not installed")
    path = tmp_path / "night.mcap"
    records = [*begin(), shout(1), shout(2) | {"content": ['{"temperature": 71, "most": 1e999}']}]
    assert write_mcap(records, path) == 4
    with path.open("rb") as file:
        _, channels, messages = zip(*reader_module.make_reader(file).iter_messages(), strict=True)
    assert [channel.topic for channel in channels] == ["//presence", "//presence", "/SENSORS", "/SENSORS"]
    assert [message.log_time for message in messages[2:]] == [10**18 + 10**9, 10**18 + 2 * 10**9]
    assert json.loads(messages[3].data, parse_constant=pytest.fail)["data"] == {"temperature": 71, "most": "1e999"}
    assert [due.frames for due in schedule(Reader(path))] == [frames_of_record(one) for one in records[2:]]


@pytest.mark.parametrize(("arrived", "kept"), [(0, b""), (6, b"two\n"), (10, b"two\nthree\n")])
def test_ctrl_c_during_a_write_keeps_the_complete_lines(tmp_path, monkeypatch, arrived, kept):
    """Regression test: lines that were already in the file were removed."""
    file, write = LinesFile.create(tmp_path / "night.jsonl"), os.write
    file.write(b"one\n")

    def interrupted(descriptor, data):
        write(descriptor, data[:arrived])
        raise KeyboardInterrupt

    monkeypatch.setattr("zyre.recording.writing.os", Mock(wraps=os, write=interrupted, SEEK_END=os.SEEK_END))
    with pytest.raises(KeyboardInterrupt):
        file.write(b"two\nthree\n")
    file.close()
    assert file.path.read_bytes() == b"one\n" + kept
    assert file.size == 4 + len(kept)


def test_half_an_mcap_file_is_removed(tmp_path):
    pytest.importorskip("mcap", reason="the extra mcap is not installed")

    def interrupted():
        yield shout(1)
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        write_mcap(interrupted(), tmp_path / "night.mcap")
    assert not list(tmp_path.iterdir())


def test_messages_that_several_nodes_have_recorded_are_played_once():
    records = [shout(number) | {"peer": "A" * 32, "node": node} for number in range(3) for node in ("ann", "ben")]
    assert [due.frames[1] for due in schedule(records)] == [b"0", b"1", b"2"]


def test_files_of_version_1_can_be_played():
    reader = Reader(Path(__file__).with_name("version-1.jsonl"))
    assert [(due.name, due.group, due.frames) for due in schedule(reader)] == [
        ("cam", "SENSORS", (b"71",)),
        ("cam", "SENSORS", (b"\xff", b"two")),
    ]
    assert (reader.version, reader.unreadable) == (1, 0)
