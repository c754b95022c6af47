"""Shared state with a store: it survives restarts, crashes, full disks and old backups."""

import os
import shutil
from contextlib import contextmanager
from pathlib import Path

import pytest

import zyre
from tests.support.disk import files_up_to, needs_file_limit
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE
from zyre.services.storage import content_file, record_file
from zyre.state.file_format import encode_change, read_damaged
from zyre.state.replica import Replica
from zyre.state.values import Change
from zyre.support.disk.file_threads import wait_for_file_threads


@pytest.fixture
def path(tmp_path):
    return tmp_path / "show.state"


@contextmanager
def alone(path, name="stage"):
    """The state of a node that meets nobody."""
    with zyre.Node(name, interface="lo", port=0) as node:
        yield node.state("SHOW", store=path)


def test_a_state_survives_a_restart(path):
    with alone(path) as show:
        show.update({"scene": 3, "\U0001f3ad": b"\0\xff", "gone": 1})
        show.counter("visitors").add(4)
        show.map("question 7")["voter 1"] = "a"
        del show["gone"]
    for _ in range(2):
        with alone(path, "later") as show:
            assert show.copy() == {"scene": 3, "\U0001f3ad": b"\0\xff"}
            assert Change("scene", 3, "stage") in [show.changes().get_nowait(), *show.changes()._more()]
            assert (show.counters, dict(show.maps["question 7"])) == ({"visitors": 4}, {"voter 1": "a"})
            assert show.store_error == ""


def test_the_folder_of_a_store_is_created(tmp_path):
    with alone(tmp_path / "new" / "folder" / "show.state") as show:
        show["scene"] = 3
    with alone(tmp_path / "new" / "folder" / "show.state") as show:
        assert show["scene"] == 3
    (tmp_path / "file").touch()
    with pytest.raises(zyre.StoreError, match="Not a directory"), alone(tmp_path / "file" / "show.state"):
        pass


def test_a_file_of_the_first_version_opens(path):
    shutil.copyfile(Path(__file__).with_name("version-1.state"), path)
    with alone(path) as show:
        assert show.copy() == {"scene": 3, "blob": b"\0\xff"}
        assert (show.counters, dict(show.maps["question 7"])) == ({"visitors": 4}, {"voter 1": "a"})


@needs_file_limit
def test_a_full_disk_is_reported(path, monkeypatch):
    monkeypatch.setattr(record_file, "_RETRY_DELAY", 0.05)
    with alone(path) as show:
        with files_up_to(10):
            for write in (lambda: show.update(scene=3), show.counter("visitors").add):
                with pytest.raises(zyre.ResourceError, match="large"):
                    write()
            assert "large" in show.store_error
        until(lambda: not show.store_error, "the store has everything")
        show["light"] = 1
    with alone(path) as show:
        assert (show.copy(), show.counters) == ({"scene": 3, "light": 1}, {"visitors": 1})


@pytest.mark.slow
def test_an_old_backup_undoes_nothing(path, tmp_path, port):
    with meeting("stage", "hall", port=port) as (stage, hall):
        show, other = stage.state("SHOW", store=path), hall.state("SHOW")
        show.update(scene=1, old="x", gone=1)
        show.counter("visitors").add(1)
        assert show.sync(PATIENCE) == 1
        backup = shutil.copyfile(path, tmp_path / "backup")
        show["scene"] = 2
        show.counter("visitors").add(1)
        del other["gone"]
        for number in range(1500):  # more deletions than are recorded
            other["job"] = number
            del other["job"]
        assert other.sync(PATIENCE) == 1
        stage.stop()
        with alone(shutil.copyfile(backup, tmp_path / "copy")) as old:
            assert old.copy() == {"scene": 1, "old": "x", "gone": 1}
        with zyre.Node("stage", port=port, interface="lo") as again:
            show = again.state("SHOW", store=backup)
            show["new"] = 5
            show.counter("visitors").add(1)
            until(lambda: show.copy() == other.copy() == {"scene": 2, "old": "x", "new": 5}, "both are equal")
            until(lambda: show.counters == other.counters == {"visitors": 3}, "the counters are equal")


@pytest.mark.slow
def test_the_file_is_bounded_by_the_content(path, monkeypatch):
    monkeypatch.setattr(content_file, "_COMPACTION_MARGIN_BYTES", 10_000)
    with alone(path) as show:
        for number in range(2000):
            show["sensor"] = number
        until(lambda: path.stat().st_size < 15_000, "the file was written anew")
    with alone(path) as show:
        assert show["sensor"] == 1999


def test_a_store_can_be_added_to_a_state_that_is_in_use(path):
    with alone(path) as show:
        show.update(scene=1, light=1)
    with zyre.Node("stage", interface="lo", port=0) as node:
        show = node.state("SHOW")
        changes = show.changes()
        show["scene"] = 2
        assert node.state("SHOW", store=path).copy() == {"scene": 2, "light": 1}
        assert changes.get(PATIENCE).key == "scene"
        assert changes.get(PATIENCE) == Change("light", 1, "stage")
        with pytest.raises(zyre.InvalidConfig, match=r"already stored in .*show\.state"):
            node.state("SHOW", store=f"{path} 2")
    with alone(path) as show:
        assert show.copy() == {"scene": 2, "light": 1}


def test_other_files_are_refused_and_left_alone(path):
    for content, message in [
        (b"PNG\n\n", "is not a file of the kind 'zyre state'"),
        (b"zyre state 99\nSHOW\n", "was written by a later version of zyre"),
        (b"zyre state 1\nHALL\n", "belongs to 'HALL', not to 'SHOW'"),
    ]:
        path.write_bytes(content)
        with pytest.raises(zyre.StoreError, match=message), alone(path):
            pass
        assert path.read_bytes() == content


@pytest.mark.slow
def test_one_wrong_byte_costs_one_write(path, caplog):
    with alone(path) as show:
        for number in range(20):
            show[f"key {number}"] = number
        show.counter("visitors").add(4)
    whole = path.read_bytes()
    for place in (0, 11, 12, *range(18, len(whole), 37)):
        damaged = bytearray(whole)
        damaged[place] ^= 1
        path.write_bytes(damaged)
        with alone(path) as show:
            assert len(show) + show.counter("visitors").value / 4 >= 20, place


def test_damage_costs_a_part_of_a_large_state(path, caplog):
    """The whole content was one entry, so one wrong byte cost everything."""
    with alone(path) as show, show.batch():
        for number in range(1000):
            show[f"key {number}"] = number
    with zyre.Node("stage", interface="lo", port=0) as node:
        show = node.state("SHOW")
        show["own"] = 1
        assert len(node.state("SHOW", store=path)) == 1001  # writes the whole content to a new file
    wait_for_file_threads(PATIENCE)
    damaged = bytearray(path.read_bytes())
    damaged[len(damaged) // 3] ^= 1
    path.write_bytes(damaged)
    with alone(path) as show:
        assert 850 < len(show) <= 1001
        assert path.with_name("show.state.damaged").read_bytes() == damaged
    assert str(path) in caplog.text
    with alone(path) as show:
        assert 850 < len(show) <= 1001


def test_a_damaged_change_leaves_the_earlier_writes_with_their_writer():
    """Otherwise they would seem to be new, and keys that other members have deleted would return."""
    replica, entries = Replica(5, "stage"), []
    for time, key in enumerate(("before", "damaged", "after"), 1):
        replica.write({("", key): b"1"}, time)
        entries.append(encode_change(replica, [replica.updates.pop()], [5]))
    stored, rescued = read_damaged(entries[:1], entries[2:])
    assert (list(stored.sections[""]), stored.version_vector) == (["before"], {5: 1})
    assert [list(items) for _, items in rescued.sections] == [["after"]]
    assert rescued.writers[0].writer_id != 5, "other members must send the damaged write"


def test_a_store_that_was_emptied_is_reported(path, caplog):
    path.touch()  # a program has reserved the name
    with alone(path) as show:
        show["a"] = 1
    assert not caplog.text
    path.write_bytes(b"")
    with alone(path) as show:
        assert not show
    assert str(path) in caplog.text


def test_many_short_runs_do_not_let_a_store_grow_without_end(path):
    """Each run writes less than the margin of a compaction, which used to be counted from the size at the start."""
    for _ in range(12):
        with alone(path) as show:
            for _ in range(8):
                show["picture"] = last = os.urandom(60_000)
    with alone(path) as show:
        assert show["picture"] == last
        until(lambda: path.stat().st_size < 2 << 20)
