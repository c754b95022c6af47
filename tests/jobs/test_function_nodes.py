"""The jobs of functions between real nodes: stores, large values and event loops."""

import sqlite3
import subprocess
import sys
import threading
import time
from contextlib import closing

import anyio
import numpy as np
import pytest

import zyre
from tests.support.nodes import meeting, until, unused_port
from tests.support.patience import PATIENCE
from zyre.jobs import store as job_store


def square(x: int) -> int:
    return x * x


def double(pixels: np.ndarray) -> np.ndarray:
    return 2 * pixels


@pytest.fixture
def node(tmp_path):
    """Creates nodes that meet. Those called "keeper" share one store."""
    port = unused_port()
    return lambda name: zyre.Node(name, port=port, interface="lo", store=tmp_path / "db" if name == "keeper" else None)


def offer(worker):
    """Offer ``square``, and return the list of its arguments."""
    calls = []
    worker.function(lambda x: calls.append(x) or x * x, name="square")
    return calls


def test_a_restarted_program_finds_more_results_than_are_usually_kept(node, monkeypatch, tmp_path):
    monkeypatch.setattr(job_store, "MAX_FINISHED_JOBS", 10)
    with node("worker") as worker:
        calls = offer(worker)
        for _ in range(2):
            with node("keeper") as keeper:
                assert list(keeper.jobs(square, id="all").map(range(40))) == [x * x for x in range(40)]
        assert sorted(calls) == list(range(40))
        monkeypatch.setattr(job_store, "_MIN_KEY_LIFETIME", 0.0)
        with node("keeper") as keeper:
            assert keeper.jobs(square).put(1).result(PATIENCE) == 1
    with closing(sqlite3.connect(tmp_path / "db.jobs")) as database:
        assert [database.execute(f"SELECT COUNT(*) FROM {name}").fetchone()[0] for name in ("jobs", "plans")] == [10, 9]


@pytest.mark.parametrize(("shift", "runs"), [(10_500, 2), (500, 1), (-1e8, 1)])
def test_one_run_makes_up_for_the_periods_that_have_passed(node, monkeypatch, shift, runs):
    with node("keeper") as keeper:
        calls = offer(keeper)
        keeper.jobs(square, every=1000, id="nightly").put(3).result(PATIENCE)
    date = time.time
    monkeypatch.setattr(time, "time", lambda: date() + shift)
    with node("keeper") as keeper:
        keeper.function(lambda x: calls.append(x) or 0, name="square")
        jobs = keeper.jobs(square, every=1000, id="nightly")
        jobs.put(3)
        until(lambda: len(calls) == runs and jobs.ticket("nightly").info.state == "scheduled")
        book = keeper.jobs("square()")._group.service
        with book.runner.use():
            assert 0 < book.book.first_due("square()")[1] - time.time() <= 1001


def test_a_keeper_resumes_its_jobs_without_any_code(node):
    with node("client") as client, node("keeper"):
        id = client.jobs(square, peer="keeper", timeout=PATIENCE).put(5).id
    with node("keeper"), node("worker") as worker:
        calls = offer(worker)
        until(lambda: calls == [5])
        with node("other") as other:
            assert other.jobs(square, peer="keeper").ticket(id).result(PATIENCE) == 25


@pytest.mark.slow
def test_several_jobs_of_50_megabytes_pass_through_a_keeper(node):
    with node("client") as client, node("keeper"), node("worker") as worker:
        worker.function(double, at_once=2)
        jobs = client.jobs(double, peer="keeper", timeout=PATIENCE)
        results = jobs.map(np.full(50_000_000 // 8, float(number)) for number in range(3))
        assert [(result.size, result[-1]) for result in results] == [(6_250_000, 2.0 * n) for n in range(3)]


def test_an_ending_worker_gives_its_job_back_without_using_up_a_try(node):
    begun, over = threading.Event(), threading.Event()
    with node("issuer") as issuer:
        with node("worker") as worker:
            worker.function(lambda x: begun.set() or over.wait(PATIENCE), name="square")
            ticket = issuer.jobs(square, tries=1).put(3)
            assert begun.wait(PATIENCE)
        over.set()
        issuer.function(square)
        assert ticket.result(PATIENCE) == 9


@pytest.mark.parametrize("backend", ["asyncio", "trio"])
def test_async_workers_and_clients(backend):
    seen = []

    async def nap(seconds: float) -> float:
        try:
            seen.append("begun")
            await anyio.sleep(seconds)
        finally:
            seen.append("ended")
        return seconds

    async def nap_for(job):
        return await nap(job.value), "slept"

    async def wait_for(events):
        while seen != events:
            await anyio.sleep(0.01)

    async def main(port):
        async with zyre.AsyncNode("client", port=port, interface="lo") as node, anyio.create_task_group() as tasks:
            node.function(nap)
            ticket = await node.jobs(nap, peer="keeper", timeout=PATIENCE).put_async(1000)
            await wait_for(["begun"])
            assert await ticket.cancel_async()
            await wait_for(["begun", "ended"])
            assert await (await node.jobs(nap, peer="keeper").put_async(0)) == 0
            assert [seconds async for seconds in node.jobs(nap).map([0.02, 0.01])] == [0.02, 0.01]

            named = node.jobs("NAPS")
            tasks.start_soon(lambda: named.work(nap_for, limit=0.3))
            with pytest.raises(zyre.JobFailed, match="took longer than"):
                await named.put(1000, tries=1)
            assert (await named.put(0)).value == (0, "slept")
            tasks.cancel_scope.cancel()

    async def bounded(port):
        with anyio.fail_after(PATIENCE):
            await main(port)

    with meeting("keeper", port=(port := unused_port())):
        anyio.run(bounded, port, backend=backend)


@pytest.mark.slow
def test_a_job_that_kills_its_workers_fails():
    program = (
        "import os, sys, zyre\n"
        "with zyre.Node(port=int(sys.argv[1]), interface='lo') as node:\n"
        "    node.function(lambda x: x * x if x else os._exit(1), name='square')\n"
        "    node.wait_for('issuer')\n"
        "    assert not any(name.startswith(('zyre.jobs', 'sqlite3')) for name in sys.modules)\n"
        "    print(flush=True)\n"
        "    node.run()\n"
    )
    port = unused_port()
    with zyre.Node("issuer", port=port, interface="lo") as issuer:
        command = [sys.executable, "-c", program, str(port)]
        workers = [subprocess.Popen(command, stdout=subprocess.PIPE) for _ in range(3)]
        try:
            assert all(worker.stdout.readline() for worker in workers)
            with pytest.raises(zyre.JobFailed, match="has crashed"):
                issuer.jobs(square, tries=1).put(0).result(PATIENCE)
            assert issuer.jobs(square).put(3).result(PATIENCE) == 9
        finally:
            for worker in workers:
                worker.kill()
                worker.communicate()
