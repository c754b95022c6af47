"""What a programmer expects of jobs: a queue like ``queue.Queue``, tickets like futures, and ``work`` like an executor.

``test_workers`` has the cases that need a process of their own.
"""

import asyncio
import gc
import logging
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import zyre
from tests.support.loops import LOOPS
from tests.support.nodes import maker, until, unused_port
from tests.support.patience import PATIENCE
from zyre.config import chosen_extensions
from zyre.jobs import JobCancelled, JobFailed, JobTimeout, issuer, working
from zyre.support.system import stuck_functions

SMALL = zyre.NodeConfig(limits=zyre.Limits.within("16 MB"))


@pytest.fixture
def new():
    """Returns the jobs of a new node."""
    with maker(interface="lo") as make:
        yield lambda name, **options: make(name, **options).jobs("G")


@pytest.fixture
def release(monkeypatch):
    """The event for which hung functions wait. They count as stuck after a moment."""
    for module in (stuck_functions, working):
        monkeypatch.setattr(module, "STUCK_AFTER", 0.1)
    for name in ("working._POLL_INTERVAL", "service.WATCHDOG_INTERVAL"):
        monkeypatch.setattr(f"zyre.jobs.{name}", 0.05)
    event = threading.Event()
    yield event
    event.set()


def start(function, *arguments, **options):
    threading.Thread(target=function, args=arguments, kwargs=options, daemon=True).start()


def async_node():
    return zyre.AsyncNode("both", port=unused_port(), interface="lo")


def why_waiting(ticket):
    with pytest.raises(JobTimeout) as caught:
        ticket.result(0)
    return caught.value.reason


# -- two threads, two tasks --------------------------------------------------------------------------------------------


def test_threads_share_a_queue_and_a_ticket(new):
    jobs, worker, seen = new("issuer"), new("worker"), []
    for _ in range(4):
        start(worker.work, lambda job: seen.append(job.text) or job.text)
    with ThreadPoolExecutor(4) as pool:
        tickets = list(pool.map(jobs.put, map(str, range(40))))
        results = list(pool.map(lambda ticket: ticket.result(PATIENCE).text, tickets * 2))
    assert results == [str(number) for number in range(40)] * 2
    assert sorted(seen) == sorted(results[:40])


def test_of_two_threads_that_end_a_job_one_wins(new):
    jobs = new("both")
    ticket, job = jobs.put("scene"), jobs.get(PATIENCE)
    with ThreadPoolExecutor(2) as pool:
        won = list(pool.map(job.done, "01"))
    assert won.count(True) == 1
    assert ticket.result(PATIENCE).text == str(won.index(True))


@pytest.mark.parametrize("loop", LOOPS)
def test_tasks_share_a_queue_and_a_ticket_and_a_cancelled_wait_leaves_the_job(loop):
    async def main():
        async with async_node() as node:
            jobs = node.jobs("G")
            await loop.cancelled_when(jobs.get_async, lambda: jobs._group._section.worker.readers)
            first, second = jobs.put("a"), jobs.put("b")
            await loop.cancelled_when(first.result_async, lambda: True)

            async def work():
                job = await jobs.get_async()
                job.done(job.text)

            found = await loop.together(first.result_async, first.result_async, second.result_async, work, work)
            assert [result.text for result in found[:3]] == ["a", "a", "b"]

    loop.run(main)


def test_a_loop_that_goes_on_before_its_job_is_finished_names_the_remedy(new, caplog):
    jobs, handed = new("both"), []
    start(handed.extend, jobs)
    with pytest.raises(JobFailed, match=r"took its next job.*jobs\.get\(\).*jobs\.get_async\(\)"):
        jobs.put("scene", tries=1).result(PATIENCE)
    assert "jobs.get_async()" in caplog.text


# -- an orderly end ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("in_loop", [True, False], ids=["async for", "get_async"])
def test_cancelled_tasks_cost_a_job_no_try(loop, in_loop):
    begun = []

    async def main():
        async with async_node() as node:
            jobs = node.jobs("G")

            async def do(job):
                begun.append(job.tries)
                await loop.pause(3600)

            async def work():
                if not in_loop:
                    await do(await jobs.get_async())
                async for job in jobs:
                    await do(job)

            ticket = jobs.put("scene", tries=1)
            for count in range(issuer.MAX_LOSSES + 2):
                await loop.cancelled_when(work, lambda count=count: len(begun) > count)
            (await jobs.get_async()).done("picture")
            assert (await ticket).text == "picture"

    loop.run(main)


def test_a_cancelled_task_that_the_program_keeps_gives_its_job_back_but_a_late_result_counts():
    async def main():
        async with async_node() as node:
            jobs, passed_on = node.jobs("G"), asyncio.Queue()

            async def take():
                passed_on.put_nowait(await jobs.get_async())
                await asyncio.sleep(3600)

            ticket, task = jobs.put("scene", tries=1), asyncio.create_task(take())
            job = await passed_on.get()
            task.cancel()
            await asyncio.wait([task])
            assert ticket.info.state == "waiting"
            assert job.done("picture")
            assert (await ticket.result_async(PATIENCE)).text == "picture"

    asyncio.run(main())


def test_a_job_that_stops_all_its_workers_fails_in_the_end(monkeypatch):
    monkeypatch.setattr(issuer, "MAX_LOSSES", 1)
    monkeypatch.setattr(issuer, "MAX_INTERRUPTIONS", 3)
    with maker(interface="lo") as make:
        ticket = make("issuer").jobs("G").put("scene", tries=1)
        for _ in range(3):
            node = make("worker")
            node.jobs("G").work(lambda job, node=node: node.stop())
        with pytest.raises(JobFailed, match="3 workers were stopped"):
            ticket.result(PATIENCE)


# -- exceptions --------------------------------------------------------------------------------------------------------


def read_price(job):
    try:
        return {}["unit"]
    except KeyError as error:
        raise ValueError("no price") from error


def fail_by_hand(jobs):
    for job in jobs:
        try:
            read_price(job)
        except ValueError as error:
            job.fail(error)


@pytest.mark.parametrize(
    "work",
    [lambda jobs: jobs.work(read_price), lambda jobs: jobs.work(read_price, limit=3600), fail_by_hand],
    ids=["work", "limit", "fail"],
)
def test_an_exception_is_logged_with_traceback_and_cause(new, caplog, work):
    jobs = new("both")
    start(work, jobs)
    with pytest.raises(JobFailed, match=r"ValueError: no price$"):
        jobs.put("invoice", tries=1).result(PATIENCE)
    assert [record.levelno for record in caplog.records] == [logging.ERROR]
    assert "in read_price" in caplog.text
    assert "KeyError: 'unit'" in caplog.text


@pytest.mark.parametrize("in_loop", [True, False], ids=["async for", "get_async"])
def test_the_exception_of_a_task_that_the_program_keeps_is_logged_and_fails_its_job(caplog, in_loop):
    async def main():
        async with async_node() as node:
            jobs = node.jobs("G")

            async def work():
                if not in_loop:
                    read_price(await jobs.get_async())
                async for job in jobs:
                    read_price(job)

            ticket, task = jobs.put("invoice", tries=1), asyncio.create_task(work())
            with pytest.raises(JobFailed, match="ValueError: no price"):
                await ticket.result_async(PATIENCE)
            assert [record.levelno for record in caplog.records] == [logging.ERROR]
            assert "in read_price" in caplog.text
            assert "KeyError: 'unit'" in caplog.text
            with suppress(ValueError):
                await task

    asyncio.run(main())


# -- functions that hang -----------------------------------------------------------------------------------------------


def fetcher(release, began):
    def fetch(job):
        if job.text == "dead link":
            began.append(job)
            release.wait(PATIENCE)
        return "fetched"

    return fetch


def test_a_job_fails_at_its_time_limit_and_the_next_one_runs(new, release, caplog):
    jobs, began = new("both"), []
    start(jobs.work, fetcher(release, began), limit=0.3)
    hung, good = jobs.put("dead link", tries=1), jobs.put("good link")
    with pytest.raises(JobFailed, match=r"took longer than 0.3 s, in fetch \(test_jobs.py, line \d+\), inside wait"):
        hung.result(PATIENCE)
    assert good.result(PATIENCE).text == "fetched"
    assert began[0].cancelled
    assert not began[0].done("too late")
    assert caplog.text.count("in fetch (test_jobs.py") == 1


def test_a_worker_with_a_limit_does_not_wait_for_a_cancelled_job(new, release):
    jobs, began = new("both"), []
    start(jobs.work, fetcher(release, began), limit=3600)
    hung = jobs.put("dead link")
    until(lambda: began)
    hung.cancel()
    assert jobs.put("good link").result(PATIENCE / 2).text == "fetched"


def test_a_worker_with_a_limit_keeps_its_thread_and_does_the_jobs_for_which_its_job_waits(new):
    jobs, threads = new("both"), set()

    def render(job):
        threads.add(threading.current_thread())
        return jobs.put("frame").result(PATIENCE).text if job.text == "film" else "picture"

    start(jobs.work, render, limit=3600)
    assert [jobs.put("film").result(PATIENCE).text for _ in range(2)] == ["picture"] * 2
    assert len(threads) == 1


def test_too_many_hung_calls_end_the_worker(new, release, monkeypatch):
    monkeypatch.setattr(working, "_MAX_ABANDONED_CALLS", 2)
    jobs = new("both")
    for wrong in (0, "1"):
        with pytest.raises(zyre.UsageError, match="limit is"):
            jobs.work(print, limit=wrong)
    jobs.put("dead link"), jobs.put("dead link")
    with pytest.raises(zyre.ResourceError, match="2 calls of the function have not returned"):
        jobs.work(fetcher(release, []), limit=0.1)
    for job in jobs.list():
        jobs.cancel(job.id)


def test_a_function_that_outlives_its_cancellation_is_named_to_all_issuers(new, release, caplog):
    jobs, began = new("issuer"), []
    start(new("worker").work, fetcher(release, began))
    hung = jobs.put("dead link")
    until(lambda: began)
    hung.cancel()
    with pytest.raises(JobCancelled):
        hung.result(0)
    until(lambda: "in fetch (test_jobs.py" in hung.info.reason)
    waiting = new("later issuer").put("good link")
    until(lambda: f"the worker worker still runs the cancelled job {hung.id}, in fetch" in why_waiting(waiting))
    release.set()
    assert waiting.result(PATIENCE).text == "fetched"
    until(lambda: not jobs._group._section.issuer.describe_stuck())
    assert len(re.findall(r"still runs in fetch \(test_jobs.py, line \d+\)", caplog.text)) == 1


@pytest.mark.parametrize("loop", LOOPS)
def test_a_task_that_outlives_its_cancellation_is_named_but_not_one_that_has_gone_on(loop, release, caplog):
    async def main():
        async with async_node() as node:
            jobs = node.jobs("G")
            skipped, hung = jobs.put("skip"), jobs.put("hang")

            async def crawl():
                first = await jobs.get_async()
                skipped.cancel()
                second = await jobs.get_async()
                hung.cancel()
                await loop.pause(3600)
                return first, second

            await loop.cancelled_when(crawl, lambda: hung.info.reason)
            assert skipped.id not in caplog.text
            assert "still runs in pause (loops.py" in caplog.text

    loop.run(main)


def test_a_job_that_a_future_keeps_is_not_lost():
    with maker(interface="lo") as make, ThreadPoolExecutor(1) as pool:
        jobs, worker = make("issuer").jobs("G"), make("worker")
        dropped, kept = jobs.put("dropped", tries=1), jobs.put("kept", tries=1)
        pool.submit(read_price, worker.jobs("G").get(PATIENCE)).exception()
        future = pool.submit(read_price, worker.jobs("G").get(PATIENCE))
        assert isinstance(future.exception(), ValueError)
        gc.collect()
        with pytest.raises(JobFailed, match=r"without job\.done"):
            dropped.result(PATIENCE)
        assert kept.info.state == "running"
        worker.stop()
        jobs.get(PATIENCE).done("by another")
        assert kept.result(PATIENCE).text == "by another"


# -- messages that are refused for their size --------------------------------------------------------------------------


def test_a_result_that_its_issuer_would_refuse_fails_its_job_at_once(new):
    jobs = new("issuer", config=SMALL)
    start(new("worker").work, lambda job: bytes(int(job.text)))
    ticket = jobs.put("6000000")
    with pytest.raises(JobFailed, match=r"more than its issuer accepts.*Limits\.unfinished_bytes"):
        ticket.result(PATIENCE)
    assert ticket.info.tries == 1
    assert len(jobs.put("3900000").result(PATIENCE).content[0]) == 3_900_000


@pytest.mark.slow
def test_results_that_are_refused_because_they_arrive_together_are_sent_again(new):
    jobs = new("issuer", config=SMALL, extensions=chosen_extensions() - {"direct"})
    tickets = [jobs.put("scene", tries=1) for _ in range(4)]
    begun = [new("worker").get(PATIENCE) for _ in tickets]
    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(lambda job: job.done(bytes(3_500_000)), begun))
    assert [len(ticket.result(PATIENCE).content[0]) for ticket in tickets] == [3_500_000] * 4


def test_a_job_that_is_too_large_for_its_only_worker_fails_and_others_run(new):
    jobs = new("issuer")
    start(new("board", config=SMALL).work, lambda job: "picture")
    large, small = jobs.put(bytes(6_000_000), tries=1), jobs.put("scene")
    with pytest.raises(JobFailed, match="more than the worker board accepts"):
        large.result(PATIENCE)
    assert small.result(PATIENCE).text == "picture"


def test_a_job_that_is_too_large_for_one_worker_waits_for_another(new):
    jobs, server = new("issuer"), new("server")
    jobs.put("first")
    busy = server.get(PATIENCE)
    start(new("board", config=SMALL).work, lambda job: "by the board")
    large, small = jobs.put(bytes(6_000_000), tries=1), jobs.put("scene")
    assert small.result(PATIENCE).name == "board"
    busy.done()
    server.get(PATIENCE).done()
    assert large.result(PATIENCE).name == "server"
