"""The file with the jobs of a node: full disks, other versions, limits."""

from __future__ import annotations

import shutil
import sqlite3
import subprocess
import sys
import threading
from contextlib import closing
from pathlib import Path

import pytest

import zyre
from tests.support.nodes import maker, unused_port
from tests.support.patience import PATIENCE
from zyre.jobs import JobFailed
from zyre.jobs.store import JobStore, Plan, State
from zyre.jobs.tables import LOST
from zyre.jobs.wire import pack_content

VERSION_1 = Path(__file__).parent / "version-1.jobs"
VERSION_2 = Path(__file__).parents[1] / "compatibility/samples/b217c3594/services/jobs/farm.db.jobs"
PLAN = Plan("f()", "key", b"digest", 5.0, 5.0, 4.0, 0.0)


@pytest.fixture
def jobs():
    with maker() as new:
        yield new("alone").jobs("RENDER")


def change(path, *statement):
    with closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.execute(*statement)


def test_a_file_of_version_1_opens(tmp_path):
    path = tmp_path / "issuer.db.jobs"
    shutil.copyfile(VERSION_1, path)
    stored = JobStore(str(path))
    assert stored.queue.hex() == "0102030405"
    rows = list(stored.rows("RENDER", 0, 10))
    assert [(row.number, row.state, row.preview, row.worker, row.reason) for row in rows] == [
        (1, State.DONE, b"scene 1", "ada", ""),
        (2, State.FAILED, b"scene 2", "ada", "no such scene"),
        (3, State.RUNNING, b"scene 3", "ada", ""),
        (4, State.WAITING, b"scene 4", "", ""),
    ]
    assert stored.outcome(1)[1] == pack_content((b"picture 1", b"\0"))
    assert [job.number for job in stored.next("RENDER", 10, 1 << 20)] == [4]
    stored.close()


@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_file_of_version_2_gets_the_table_of_plans(tmp_path, is_damaged):
    path = str(shutil.copyfile(VERSION_2, tmp_path / "farm.db.jobs"))
    if is_damaged:
        change(path, "UPDATE jobs SET priority = 77 WHERE state = ?", (State.FAILED,))
    with closing(JobStore(path)) as stored:
        assert (stored.repairs, stored.counts.total()) == (is_damaged, 3 - is_damaged)
        number = stored.put("f()", pack_content(()), 0, 3, 1.0, PLAN)
        stored.commit()
    with closing(JobStore(path)) as stored:
        assert (stored.repairs, stored.plan(number), stored.counts["RENDER", State.WAITING]) == (0, PLAN, 1)


def test_a_scheduled_job_that_has_lost_its_date_fails(tmp_path):
    path = str(tmp_path / "farm.jobs")
    with closing(JobStore(path)) as stored:
        number = stored.put("f()", pack_content(()), 0, 3, 1.0, PLAN)
        stored.commit()
    change(path, "UPDATE plans SET due = 7")
    with closing(JobStore(path)) as stored:
        assert (stored.find(number).state, stored.first_due("f()")) == (State.FAILED, None)


def test_a_file_of_a_later_version_is_left_as_it_is(tmp_path):
    path = tmp_path / "later.jobs"
    shutil.copyfile(VERSION_1, path)
    change(path, "UPDATE about SET value = '2' WHERE key = 'version'")
    with pytest.raises(zyre.StoreError, match=r"another version of zyre \(2\)"):
        JobStore(str(path))


def test_a_file_that_is_in_use_is_not_taken_for_a_damaged_one(tmp_path, monkeypatch):
    monkeypatch.setattr("zyre.jobs.store._LOCK_TIMEOUT", 0.0)
    with closing(JobStore(str(tmp_path / "farm.jobs"))) as stored, pytest.raises(zyre.StoreError, match="locked"):
        JobStore(stored.path)


def test_a_restored_backup_never_gives_an_old_number_to_a_new_job(tmp_path):
    """Workers may still have the results of jobs that were put after the backup, and took the new jobs for these."""
    live, backup = tmp_path / "live.jobs", tmp_path / "backup.jobs"
    numbers: list[int] = []
    for day in range(4):
        stored = JobStore(str(live))
        numbers += [stored.put("RENDER", pack_content((b"scene",)), 0, 3, 0.0) for _ in range(100)]
        stored.commit()
        stored.close()
        if day == 0:
            shutil.copyfile(live, backup)
        else:
            shutil.copyfile(backup, live)
    assert numbers[:100] == list(range(1, 101))
    assert len(set(numbers)) == len(numbers)
    assert min(numbers[100:]) > 100  # older jobs come first


def test_the_numbers_of_jobs_do_not_run_out(tmp_path, monkeypatch):
    path = tmp_path / "old.jobs"
    for last in ((1 << 62) - (1 << 30), (1 << 62) - 1000):
        shutil.copyfile(VERSION_1, path)
        change(path, "INSERT INTO contents VALUES (?, zeroblob(4))", (last,))
        change(path, "INSERT INTO jobs VALUES (?, 'RENDER', 0, 0, 3, 0, 0, 0, 0, zeroblob(16), '', '', x'')", (last,))
        stored = JobStore(str(path))
        assert last < stored.put("RENDER", pack_content(()), 0, 3, 0.0) < 1 << 62
        stored.close()


def test_a_file_without_any_job_is_kept_beside_a_new_one(tmp_path, caplog):
    path = tmp_path / "farm.db.jobs"
    for name in ("farm.db.jobs.damaged", "farm.db.jobs.damaged-2"):
        path.write_text(name * 1000)
        JobStore(str(path)).close()
        assert (tmp_path / name).read_text() == name * 1000
        assert f"{path} is damaged" in caplog.messages[-1]
        assert name in caplog.messages[-1]


def test_a_full_disk_refuses_new_jobs_and_loses_no_old_ones(tmp_path):
    with maker() as new:
        jobs = new("issuer", store=tmp_path / "issuer.db").jobs("RENDER")
        database = jobs._group.service.book._database
        tickets = [jobs.put("a"), jobs.put("b")]
        ((pages,),) = database.execute("PRAGMA page_count")
        database.execute(f"PRAGMA max_page_count = {pages}")  # SQLite then reports a full disk
        with pytest.raises(zyre.StoreError, match="full"):
            jobs.put(bytes(100_000))
        assert jobs.count("waiting") == len(jobs.list()) == 2
        worker = new("worker").jobs("RENDER")
        job = worker.get(PATIENCE)
        job.done(bytes(100_000))  # this result cannot be stored yet, so the worker keeps it
        with pytest.raises(zyre.RecvTimeout):
            tickets[0].result(0.1)
        database.execute("PRAGMA max_page_count = 1000000")
        assert len(tickets[0].result(PATIENCE).content[0]) == 100_000
        worker.get(PATIENCE).done("b")
        assert tickets[1].result(PATIENCE).text == "b"


def test_memory_is_limited_and_old_results_are_removed_first(jobs, monkeypatch):
    monkeypatch.setattr("zyre.jobs.store.MAX_MEMORY_BYTES", 1 << 20)
    monkeypatch.setattr("zyre.jobs.store.MAX_FINISHED_JOBS", 10)
    while not jobs._group.service.book.is_full:
        jobs.put(bytes(100_000))
    with pytest.raises(zyre.WouldBlock, match="store="):
        jobs.put("one more")
    assert 8 < jobs.count("waiting") < 15
    for ticket in jobs.list():
        jobs.cancel(ticket.id)
    for number in range(25):
        jobs.put(f"{number}")
        jobs.get(PATIENCE).done()
    assert [int(info.text) for info in jobs.list("done")] == list(range(15, 25))


def test_no_result_is_removed_before_the_program_has_it(jobs, monkeypatch):
    """Jobs end in another order than they were put, while the memory is full. A lost result was waited for forever."""
    monkeypatch.setattr("zyre.jobs.store.MAX_MEMORY_BYTES", 1 << 20)
    tickets = [jobs.put(bytes(200_000)) for _ in range(5)]
    while not jobs._group.service.book.is_full:
        jobs.put(bytes(100_000))
    begun = [jobs.get(PATIENCE) for _ in tickets]
    for job in reversed(begun):
        job.done(bytes(200_000))
    assert [len(ticket.result(PATIENCE).content[0]) for ticket in tickets] == [200_000] * 5
    for filler in jobs.list():
        jobs.cancel(filler.id)


def test_a_failed_job_can_be_tried_again(jobs):
    ticket = jobs.put("scene", tries=1)
    assert not ticket.retry()
    jobs.get(PATIENCE).fail("the server was down")
    with pytest.raises(JobFailed):
        ticket.result(PATIENCE)
    assert ticket.retry()
    assert not ticket.finished
    jobs.get(PATIENCE).done("picture")
    assert not ticket.retry()
    assert ticket.result(PATIENCE).text == "picture"
    assert (jobs.ticket(ticket.id), jobs.ticket(f"{ticket.id}0")) == (ticket, None)


@pytest.mark.not_on_windows("has no fork")
def test_a_forked_process_leaves_the_jobs_to_its_parent(tmp_path):
    """If the child closes the database, SQLite deletes its log, and the parent's later jobs are only there."""
    program = f"""
import os, signal, sys, zyre
node = zyre.Node("issuer", port={unused_port()}, interface="lo", store={str(tmp_path / "issuer.db")!r})
node.start()
jobs = node.jobs("RENDER")
jobs.put("before")
child = os.fork()
if not child:
    try:
        jobs.put("in the child")
    except zyre.ForkedNodeError:
        del jobs, node
        sys.exit(7)
assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
jobs.put("after")
os.kill(os.getpid(), signal.SIGKILL)
"""
    subprocess.run([sys.executable, "-W", "ignore", "-c", program], timeout=PATIENCE, check=False)
    stored = JobStore(str(tmp_path / "issuer.db.jobs"))
    assert [row.preview for row in stored.rows("RENDER", 0, 10)] == [b"before", b"after"]
    stored.close()


def test_a_slow_reader_of_changes_gets_each_job_once(jobs, monkeypatch):
    """Finished jobs were removed from the list before the reader had them, and it got others twice instead. So
    ``zyre jobs put`` waited forever for the results of a long list of quick jobs."""
    monkeypatch.setattr("zyre.jobs.store.MAX_FINISHED_JOBS", 50)
    changes = jobs.changes()
    put = []
    for number in range(300):
        put.append(jobs.put(f"{number}").id)
        jobs.get(PATIENCE).done(f"{number}")
    ended = []
    while len(ended) < len(put):
        info = changes.get(PATIENCE)
        assert jobs.ticket(info.id).result(0).text == info.text
        ended.append(info.id)
    assert ended == put
    for _ in range(10):
        jobs.put("more")
        jobs.get(PATIENCE).done()
        changes.get(PATIENCE)
    assert jobs.count("done") < 100


def test_finished_jobs_of_one_group_leave_room_for_those_of_another_one(monkeypatch):
    monkeypatch.setattr("zyre.jobs.store.MAX_MEMORY_BYTES", 1 << 20)
    with maker() as new:
        node = new("alone")
        jobs = node.jobs("RENDER")
        while not jobs._group.service.book.is_full:
            jobs.put()
            jobs.get(PATIENCE).done(bytes(90_000))
            if jobs.count("done") > 10:
                break
        other = node.jobs("PRINT")
        tickets = [other.put(bytes(60_000)) for _ in range(8)]
        assert len(tickets) == other.count("waiting") == 8
        node.stop(timeout=0)


def test_a_page_of_a_long_list_is_found_without_reading_all_jobs():
    """Each change of a job sorted all jobs of the group, so 30,000 quick jobs took many minutes."""
    stored = JobStore()
    for number in range(2000):
        stored.put("RENDER" if number % 2 else "PRINT", pack_content((b"%d" % number,)), 0, 3, 0.0)
    steps = 0

    def count() -> None:
        nonlocal steps
        steps += 1

    stored._database.set_progress_handler(count, 10)
    assert [row.preview for row in stored.rows("RENDER", 1000, 3)] == [b"1001", b"1003", b"1005"]
    assert stored.row("RENDER", 1002).preview == b"1001"
    assert stored.row("RENDER", 1001) is stored.row("RENDER", 5000) is None
    assert steps < 100
    assert len(stored.next("RENDER", 10, max_bytes=2 * len(pack_content((b"1",))))) == 2
    stored.undo()
    assert stored.row("RENDER", 1002) is None
    stored.close()


@pytest.mark.parametrize("place", ["content", "row", "tail", "all"])
def test_damage_while_the_node_runs_ends_the_lost_jobs_and_blocks_no_other(tmp_path, caplog, place):
    path, texts = tmp_path / "farm.db.jobs", [f"begin {number:02} {'x' * 6000} end {number:02}" for number in range(20)]
    with maker() as new:
        jobs = new("alone", store=tmp_path / "farm.db").jobs("RENDER")
        tickets = [jobs.put(text) for text in texts]
        with jobs._group.service.runner.use():  # empty all caches, as many more jobs would
            book = jobs._group.service.book
            book.undo()
            book._database.executescript("PRAGMA wal_checkpoint(TRUNCATE); PRAGMA shrink_memory")
            data = path.read_bytes()
            changed = {"content": data.replace(b"end 07", b"end 97"), "row": data.replace(b"begin 07", b"begin 97")}
            path.write_bytes({**changed, "tail": data[:-4096], "all": b""}[place])
        threading.Thread(target=jobs.work, args=(lambda job: job.text,), daemon=True).start()
        lost = []
        for ticket, text in zip(tickets, texts, strict=True):
            try:
                assert ticket.result(PATIENCE).text == text
            except JobFailed as error:
                lost.append((error.reason, ticket.retry()))
        assert lost == [(LOST, False)] * (20 if place == "all" else 1)
        assert f"{path} is damaged" in caplog.text
        assert jobs.put("new").result(PATIENCE).text == "new"
