"""Jobs between real nodes: what programs see."""

import gc
import io
import logging
import pickle
import signal
import sys
import threading
import time
from contextlib import suppress

import numpy as np
import pytest

import zyre
from tests.jobs.test_lan import poll
from tests.support.loops import LOOPS
from tests.support.nodes import maker, meeting, until, unused_port
from tests.support.patience import PATIENCE
from zyre.jobs import Job, JobCancelled, JobFailed, JobTimeout, contents, nested_jobs


def in_background(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


@pytest.fixture
def pair():
    """The jobs of an issuer and of a worker."""
    with meeting("issuer", "worker") as (issuer, worker):
        jobs = issuer.jobs("RENDER"), worker.jobs("RENDER")
        until(lambda: any("RENDER" in peer.groups for peer in issuer.peers))
        yield jobs


def test_results_and_progress_come_back(pair):
    issuer, worker = pair
    ticket = issuer.put({"frame": 7}, codec="json")
    job = worker.get(PATIENCE)
    assert (job.json(), job.name, job.id, job.tries) == ({"frame": 7}, "issuer", ticket.id, 0)
    assert job.progress("half")
    until(lambda: ticket.progress is not None)
    assert (ticket.progress.text, ticket.info.state, ticket.info.worker) == ("half", "running", "worker")
    assert job.done("picture", b"\0")
    result = ticket.result(PATIENCE)
    assert (result.content, result.name) == ((b"picture", b"\0"), "worker")
    assert not job.done("again")
    assert [info.state for info in issuer.list()] == ["done"]


def test_a_timeout_says_what_the_job_waits_for(pair):
    issuer, worker = pair
    ticket = issuer.put("film")
    with pytest.raises(zyre.RecvTimeout, match="no result after 0 s: it is waiting"):
        ticket.result(timeout=0)
    job = worker.get(PATIENCE)
    job.progress("half")
    until(lambda: ticket.progress is not None)
    with pytest.raises(JobTimeout) as caught:
        ticket.result(timeout=0)
    again = pickle.loads(pickle.dumps(caught.value))
    assert str(again) == f"the job {ticket.id} has no result after 0 s: it is running on worker"
    job.done()


def test_higher_priority_first_then_the_oldest(pair):
    issuer, worker = pair
    for text, priority in (("a", 0), ("b", 0), ("c", 1_000_000), ("d", -1_000_000)):
        issuer.put(text, priority=priority)
    begun = [worker.get(PATIENCE) for _ in range(4)]
    assert [job.text for job in begun] == ["c", "a", "b", "d"]
    for job in begun:
        job.done()


def test_an_exception_in_the_loop_gives_the_job_back(pair):
    issuer, worker = pair
    ticket = issuer.put("scene", tries=2)

    def careless():
        for _job in worker:
            raise RuntimeError("out of memory")

    with suppress(RuntimeError):
        careless()
    until(lambda: "ended its work on the job" in ticket.info.reason)
    job = worker.get(PATIENCE)
    assert job.tries == 1
    job.fail(ValueError("no such scene"))
    with pytest.raises(JobFailed, match="ValueError: no such scene"):
        ticket.result(PATIENCE)
    (info,) = issuer.list("failed")
    assert (info.tries, info.worker, info.reason) == (2, "worker", "ValueError: no such scene")


@pytest.mark.slow
def test_a_forgotten_job_fails_when_the_loop_goes_on_or_drops_it(pair):
    issuer, worker = pair
    tickets = [issuer.put(text, tries=1) for text in "abc"]
    for job in worker:
        if job.text == "b":
            job.done()
            break
    dropped = worker.get(PATIENCE)
    assert dropped.text == "c"
    del dropped
    gc.collect()
    for ticket, words in ((tickets[0], "next job without job.done"), (tickets[2], "ended its work on the job")):
        with pytest.raises(JobFailed, match=words):
            ticket.result(PATIENCE)


def test_cancelled_jobs_are_not_done(pair):
    issuer, worker = pair
    waiting = issuer.put("waiting")
    assert waiting.cancel()
    assert not waiting.cancel()
    running = issuer.put("running")
    job = worker.get(PATIENCE)
    assert job.text == "running"
    assert worker.cancel(running.id, PATIENCE)  # any member can cancel a job
    until(lambda: job.cancelled)
    assert job.ended
    assert not job.done("too late")
    for ticket in (waiting, running):
        with pytest.raises(JobCancelled):
            ticket.result(PATIENCE)
    assert not worker.cancel(running.id, PATIENCE)
    assert [info.state for info in worker.list_all(timeout=PATIENCE)] == ["cancelled", "cancelled"]


def test_each_job_goes_to_one_worker_and_a_dead_worker_gives_its_job_back():
    with maker() as new:
        jobs = new("issuer").jobs("RENDER")
        first = new("first")
        ticket = jobs.put("scene")
        job = first.jobs("RENDER").get(PATIENCE)
        second = new("second").jobs("RENDER")
        with pytest.raises(zyre.RecvTimeout, match=r"0\.1 s"):
            second.get(0.1)
        first.stop()
        again = second.get(PATIENCE)
        assert (again.text, again.tries) == ("scene", 1)
        assert not job.done("from the grave")
        again.done("picture")
        assert ticket.result(PATIENCE).name == "second"


def test_an_issuer_does_its_own_jobs_and_a_loop_ends_with_the_node():
    with maker() as new:
        node = new("alone")
        jobs = node.jobs("RENDER")
        done = in_background(jobs.work, lambda job: job.text.upper())
        assert jobs.put("scene").result(PATIENCE).text == "SCENE"
        node.stop()
        done.join(PATIENCE)
        assert not done.is_alive()
        with pytest.raises(zyre.NodeStopped):
            jobs.put("late")


def test_jobs_and_results_can_have_arrays(pair):
    issuer, worker = pair
    in_background(worker.work, lambda job: {"twice": 2 * job.unpack()})
    assert issuer.put(np.arange(3)).result(PATIENCE).unpack()["twice"].tolist() == [0, 2, 4]


def test_work_encodes_results_with_its_codec(pair):
    issuer, worker = pair
    in_background(worker.work, lambda job: f"{job.json()} pictures", "json")
    assert issuer.put(2, codec="json").result(PATIENCE).text == '"2 pictures"'


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (SystemExit("usage: render SCENE"), "SystemExit: usage: render SCENE"),
        (ValueError(10**5000), "the text cannot be shown: ValueError"),  # str() fails for so long a number
        (OSError("x" * 1991), "OSError: x{1991}$"),
        (OSError("x" * 1992), "OSError: x{1991}…$"),
    ],
    ids=["sys.exit", "no text", "longest text", "cut text"],
)
def test_an_exception_of_the_function_ends_only_its_job(pair, error, reason):
    """One job with wrong arguments ended the first worker with ``sys.exit``, was tried again, and ended all others."""
    issuer, worker = pair

    def work(job):
        if job.text == "bad":
            raise error

    in_background(worker.work, work)
    with pytest.raises(JobFailed, match=reason):
        issuer.put("bad", tries=1).result(PATIENCE)
    assert issuer.put("good").result(PATIENCE).content == ()


def test_work_takes_no_job_for_something_that_cannot_do_it(pair):
    issuer, worker = pair

    async def render(job): ...

    ticket = issuer.put("scene", tries=1)
    for wrong, remedy in ((render, "AsyncNode"), (None, "function"), (lambda job: (yield), "with 'return'")):
        with pytest.raises(zyre.UsageError, match=remedy):
            worker.work(wrong)
    in_background(worker.work, lambda job: "picture")
    assert ticket.result(PATIENCE).text == "picture"


def test_changes_show_the_latest_state_of_each_job(pair):
    issuer, worker = pair
    changes = issuer.changes()
    ticket = issuer.put("scene")
    worker.get(PATIENCE).done("picture")
    states = []
    while states[-1:] != ["done"]:
        info = changes.get(PATIENCE)
        assert info.id == ticket.id
        states.append(info.state)


@pytest.mark.parametrize("loop", LOOPS)
def test_tasks(loop):
    options = {"port": unused_port(), "interface": "lo"}

    async def main():
        async with zyre.AsyncNode("issuer", **options) as one, zyre.AsyncNode("worker", **options) as other:
            jobs, worker = one.jobs("RENDER"), other.jobs("RENDER")

            async def work():
                async for job in worker:
                    job.done(job.text.upper())
                    if job.text == "b":
                        break

            async def put():
                tickets = [jobs.put(text) for text in "ab"]
                assert [(await ticket).text for ticket in tickets] == ["A", "B"]

            await loop.together(work, put)
            with pytest.raises(zyre.RecvTimeout, match=r"0\.01 s"):
                await worker.get_async(0.01)
            spare = jobs.put("c").id
            assert [await worker.cancel_async(spare, PATIENCE) for _ in range(2)] == [True, False]
            assert [info.state for info in await worker.list_all_async(timeout=PATIENCE)].count("done") == 2

    loop.run(main)


def test_a_node_that_stops_tells_which_jobs_are_lost(caplog, tmp_path):
    with zyre.Node("issuer", port=unused_port(), interface="lo") as issuer:
        jobs = issuer.jobs("RENDER")
        done, cancelled, lost = [jobs.put(text) for text in ("hall", "garden", "kitchen")]
        jobs.get(PATIENCE).done()
        cancelled.cancel()
        issuer.stop(timeout=0.2)
    assert "without finishing 1 job of 'RENDER'" in caplog.text
    assert done.result(0).name == "issuer"
    with pytest.raises(zyre.NodeStopped):
        lost.result(PATIENCE)
    caplog.clear()
    with zyre.Node("issuer", port=unused_port(), interface="lo", store=tmp_path / "farm.db") as issuer:
        issuer.jobs("RENDER").put("kitchen")
    assert not caplog.text


def test_jobs_and_results_survive_a_restart_of_the_issuer(tmp_path):
    options = {"port": unused_port(), "interface": "lo"}
    store = tmp_path / "issuer.db"
    with zyre.Node("worker", **options) as other:
        worker = other.jobs("RENDER")
        with zyre.Node("issuer", store=store, **options) as node:
            jobs = node.jobs("RENDER")
            ids = [jobs.put(text).id for text in "abc"]
            worker.get(PATIENCE).done("first")
            until(lambda: jobs.count("done") == 1)
            second = worker.get(PATIENCE)
        second.done("while it was away")
        with zyre.Node("issuer", store=store, **options) as node:
            jobs = node.jobs("RENDER")
            assert [info.id for info in jobs.list()] == ids
            assert jobs.ticket(ids[0]).result(0).text == "first"
            assert jobs.ticket(ids[1]).result(PATIENCE).text == "while it was away"
            worker.get(PATIENCE).done("third")
            assert jobs.ticket(ids[2]).result(PATIENCE).text == "third"


def test_a_restarted_issuer_without_a_store_gets_no_results_of_its_former_jobs(tmp_path):
    """Its new jobs have the numbers of the former ones, so a result of a former job was taken for a new one."""
    with maker(interface="lo") as new:
        worker = new("worker").jobs("RENDER")
        with new("issuer", identity=tmp_path / "identity") as issuer:
            issuer.jobs("RENDER").put("former")
            job = worker.get(PATIENCE)
            issuer.stop(timeout=1)
        ticket = new("issuer", identity=tmp_path / "identity").jobs("RENDER").put("new")
        until(lambda: job.cancelled)
        assert not job.done("result of the former job")
        worker.get(PATIENCE).done("result of the new job")
        assert ticket.result(PATIENCE).text == "result of the new job"


def test_wrong_calls_are_refused(pair):
    jobs, _ = pair
    with pytest.raises(zyre.InvalidPayload):
        jobs.put(object())
    for name, wrong in (("tries", 0), ("priority", "high"), ("priority", 1_000_001)):
        with pytest.raises(zyre.InvalidConfig, match=f"{name}="):
            jobs.put("a", **{name: wrong})
    with pytest.raises(zyre.InvalidConfig, match="not the id of a job"):
        jobs.cancel("17")
    with pytest.raises(zyre.UsageError, match="choose from: scheduled, waiting"):
        jobs.list("lost")
    assert jobs.list() == []
    with pytest.raises(zyre.NodeNotStarted):
        zyre.Node("new", interface="lo").jobs("RENDER")


def test_a_signal_still_ends_a_program_that_works(pair):
    issuer, worker = pair
    ticket = issuer.put("kitchen")
    before = signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
    try:
        with pytest.raises(SystemExit, match="7"):
            worker.work(lambda job: signal.raise_signal(signal.SIGTERM))
    finally:
        signal.signal(signal.SIGTERM, before)
    ticket.cancel()


@pytest.mark.parametrize(
    ("result", "reason"),
    [
        (b"x" * (2 << 20), "at most 1 MiB"),
        (object(), "result"),
        ({"a": print}, "result"),
    ],
    ids=["too large", "an object", "a function"],
)
def test_a_result_that_cannot_be_sent_fails_once(pair, result, reason, monkeypatch):
    """The whole work was repeated three times, and failed each time for the same reason."""
    monkeypatch.setattr(contents, "MAX_BYTES", 1 << 20)
    issuer, worker = pair
    calls = []
    in_background(worker.work, lambda job: calls.append(job.text) or result)
    ticket = issuer.put("film")
    with pytest.raises(JobFailed, match=reason):
        ticket.result(PATIENCE)
    assert (calls, ticket.info.tries) == (["film"], 1)


@pytest.mark.parametrize("on_error", [lambda *_: 1 / 0, lambda *_: None, Job.fail], ids=["ends", "goes on", "reports"])
def test_a_refused_result_fails_once_in_a_loop(pair, on_error):
    issuer, worker = pair

    def work():
        for job in worker:
            try:
                job.done(object())
            except zyre.UsageError as error:
                on_error(job, str(error))

    ticket = issuer.put("film")
    in_background(_quietly, work)
    with pytest.raises(JobFailed, match="result"):
        ticket.result(PATIENCE)
    assert ticket.info.tries == 1


def _quietly(function):
    with suppress(zyre.UsageError, ZeroDivisionError):
        function()


def test_ordinary_objects_become_json(pair):
    issuer, worker = pair
    results = {"dict": {"frames": 3}, "list": [1, None], "number": 0.5, "both": ("a", {"b": True}, b"c")}
    in_background(worker.work, lambda job: results[job.text])
    assert issuer.put("dict").result(PATIENCE).json() == {"frames": 3}
    assert issuer.put("list").result(PATIENCE).json() == [1, None]
    assert issuer.put("number").result(PATIENCE).json() == 0.5
    assert issuer.put("both").result(PATIENCE).content == (b"a", b'{"b":true}', b"c")


def test_a_worker_can_fail_a_job_for_good(pair):
    issuer, worker = pair
    ticket = issuer.put("film", tries=5)
    worker.get(PATIENCE).fail("no such scene", retry=False)
    with pytest.raises(JobFailed, match="no such scene"):
        ticket.result(PATIENCE)


def film(jobs):
    """A function that puts a job for each frame into its own group, and waits for the results."""

    def render(job):
        if job.text != "film":
            return f"picture of {job.text}"
        frames = [jobs.put(f"frame {number}") for number in range(3)]
        return ", ".join(frame.result(PATIENCE).text for frame in frames)

    return render


@pytest.mark.parametrize("is_own", [True, False])
def test_a_worker_does_the_jobs_for_which_its_job_waits(pair, is_own):
    """The only worker waited for jobs that only it could do."""
    issuer, worker = pair
    in_background(worker.work, film(worker if is_own else issuer))
    result = issuer.put("film", tries=1).result(PATIENCE)
    assert result.text == "picture of frame 0, picture of frame 1, picture of frame 2"


def test_a_loop_that_waits_for_its_own_jobs_is_an_error(pair, monkeypatch):
    monkeypatch.setattr(nested_jobs, "_DEADLOCK_TIMEOUT", 0.1)
    issuer, worker = pair

    def work():
        for job in worker:
            job.done(film(worker)(job))

    in_background(_quietly, work)
    with pytest.raises(JobFailed, match=r"use jobs\.work\(function\)"):
        issuer.put("film").result(PATIENCE)
    for frame in worker.list():
        worker.cancel(frame.id)


@pytest.mark.parametrize("loop", LOOPS)
def test_a_task_that_waits_for_its_own_jobs_is_an_error(loop, monkeypatch):
    monkeypatch.setattr(nested_jobs, "_DEADLOCK_TIMEOUT", 0.1)

    async def main():
        async with zyre.AsyncNode("worker", port=unused_port(), interface="lo") as node:
            jobs = node.jobs("RENDER")
            ticket = jobs.put("film")
            async for job in jobs:
                assert job.text == "film"
                with pytest.raises(zyre.UsageError, match="waits for the job"):
                    await jobs.put("frame")
                break
            with pytest.raises(JobFailed, match="waits for the job"):
                await ticket
            await node.stop(timeout=0)

    loop.run(main)


def test_a_loop_may_wait_for_jobs_that_another_worker_does(pair, monkeypatch):
    monkeypatch.setattr(nested_jobs, "_DEADLOCK_TIMEOUT", 0.0)
    issuer, worker = pair
    film = issuer.put("film")
    job = worker.get(PATIENCE)
    in_background(issuer.work, lambda job: job.text.upper())
    until(lambda: len(worker._group._section.issuer.workers) == 2)
    assert worker.put("frame").result(PATIENCE).text == "FRAME"
    assert job.done()
    assert film.result(PATIENCE).name == "worker"


@pytest.mark.parametrize("pause", [0, 0.05])
def test_jobs_of_two_groups_may_wait_for_each_other(pause):
    """With one worker for each group, both waited without end. A pause lets the offer leave before the wait begins."""
    with meeting("ann", "ben") as (ann, ben):

        def tell(own, other):
            def function(job):
                if not (depth := int(job.text)):
                    return "0"
                ticket = other.put(str(depth - 1))
                time.sleep(pause)
                return f"{depth} {ticket.result(PATIENCE).text}"

            in_background(own.work, function)

        tell(ann.jobs("A"), ann.jobs("B"))
        tell(ben.jobs("B"), ben.jobs("A"))
        assert ben.jobs("A").put("4").result(PATIENCE).text == "4 3 2 1 0"


@pytest.mark.parametrize("waits", [True, False])
def test_a_damaged_job_does_not_end_its_worker(pair, waits):
    """Regression test: each worker that got the job ended with a DecodeError."""
    issuer, worker = pair
    tickets = [*(issuer._group.put(b"\0\0\0\7", 0, 3) for _ in range(2)), issuer.put("c")]
    if waits:
        job = worker.get(PATIENCE)
    else:
        found = []
        until(lambda: found.append(poll(worker)) or found[-1] is not None)
        job = found[-1]
    assert job.text == "c"
    job.done()
    tickets[2].result(PATIENCE)
    for ticket in tickets[:2]:
        with pytest.raises(JobFailed, match="the stored job is damaged"):
            ticket.result(PATIENCE)


class NoText(Exception):
    def __str__(self):
        raise SystemExit(1)


def test_a_function_that_closes_standard_error_ends_only_its_job(pair, monkeypatch):
    """The warning about the failure raised an exception, which ended the worker."""
    issuer, worker = pair
    monkeypatch.setattr(logging.getLogger("zyre"), "propagate", False)  # otherwise pytest handles the warning
    monkeypatch.setattr(sys, "stderr", io.StringIO())

    def render(job):
        if job.text == "close":
            sys.stderr.close()
        if job.text != "kitchen":
            raise NoText
        return "picture"

    in_background(worker.work, render)
    for text in ("no text", "close"):
        with pytest.raises(JobFailed, match="the text cannot be shown: SystemExit"):
            issuer.put(text, tries=1).result(PATIENCE)
    assert issuer.put("kitchen").result(PATIENCE).text == "picture"
