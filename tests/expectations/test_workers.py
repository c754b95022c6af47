"""What becomes of a job when its worker ends, for each way in which a program can take jobs.

As with a ``queue.Queue`` that outlives its reader, the job waits for the next worker. Only a fault of the program costs
it a try, and a job that ends one worker after the other fails in the end.
"""

import signal
import subprocess
import sys
import textwrap
from contextlib import contextmanager

import pytest

import zyre
from tests.cli.command import Command
from tests.process.programs import PRELUDE
from tests.support.nodes import until, unused_port
from tests.support.patience import PATIENCE
from tests.support.releases import ROOT
from zyre.jobs import JobFailed, Jobs

pytestmark = pytest.mark.slow
needs_signals = pytest.mark.not_on_windows("cannot send these signals to one process")

#: The text of a job is the code that its worker runs.
WORKER = """
import zyre
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
def do(job):
    print("began", flush=True)
    exec(job.text, globals() | {"job": job})
async def do_async(job):
    if job.text != "hang()":
        do(job)
    print("began", flush=True)
    await library.sleep(3600)
def hang():
    for _ in range(36000):
        time.sleep(0.1)
def run(main):
    library.run(main() if library.__name__ == "asyncio" else main)
def poll(jobs):
    while True:
        try:
            return jobs.get_nowait()
        except zyre.WouldBlock:
            time.sleep(0.01)
"""
ASYNC_LOOP = """
async def main():
    async with node(kind="AsyncNode") as own:
        async for job in own.jobs("G"):
            await do_async(job)
run(main)
"""
ASYNC_GET = """
async def main():
    async with node(kind="AsyncNode") as own:
        await do_async(await own.jobs("G").get_async())
run(main)
"""
#: Each key begins with the method of ``Jobs`` that takes the job.
WAYS = {
    "work": "with node() as own: own.jobs('G').work(do)",
    "work with a limit": "with node() as own: own.jobs('G').work(do, limit=3600)",
    "work in a thread": "with node() as own:\n threading.Thread(target=own.jobs('G').work, args=(do,), daemon=True)"
    ".start()\n hang()",
    "__iter__": "with node() as own:\n for job in own.jobs('G'): do(job)",
    "__iter__ without with": "own = node()\nown.start()\nfor job in own.jobs('G'): do(job)",
    "__iter__ with a long cleanup": "with node() as own:\n try:\n  for job in own.jobs('G'): do(job)\n"
    " finally: time.sleep(1.5)",
    "get": "with node() as own: do(own.jobs('G').get())",
    "get_nowait": "with node() as own: do(poll(own.jobs('G')))",
    "__aiter__ in asyncio": "import asyncio as library" + ASYNC_LOOP,
    "__aiter__ in trio": "import trio as library" + ASYNC_LOOP,
    "get_async in asyncio": "import asyncio as library" + ASYNC_GET,
    "get_async in trio": "import trio as library" + ASYNC_GET,
}
OWN_CODE = [way for way in WAYS if not way.startswith("work")]


def cases(ways, *in_gate):
    return [pytest.param(way, marks=() if way in in_gate else pytest.mark.full) for way in ways]


class Farm:
    def __init__(self, node, port):
        self.node, self.port, self.jobs = node, port, node.jobs("G")

    @contextmanager
    def worker(self, code):
        """A worker's process that has begun a job."""
        command = [sys.executable, "-c", PRELUDE + WORKER + textwrap.dedent(code), str(self.port), str(PATIENCE)]
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        with subprocess.Popen(command, cwd=ROOT, **pipes) as process:
            try:
                assert process.stdout.readline() == "began\n", process.stderr.read()
                yield process
            finally:
                process.kill()

    def outcome(self, ticket):
        """State and reason of a job after its worker has given it up."""
        until(lambda: ticket.info.state != "running")
        return ticket.info.state, ticket.info.reason


@pytest.fixture
def farm():
    port = unused_port()
    with zyre.Node("issuer", port=port, interface="lo") as node:
        yield Farm(node, port)
        node.stop(timeout=0)  # most tests leave a job that has no worker


def test_all_ways_to_take_a_job_are_tried():
    returns = {name: getattr(member, "__annotations__", {}).get("return", "") for name, member in vars(Jobs).items()}
    takers = {name for name, text in returns.items() if text == "Job" or text.endswith("[Job]")}
    assert {way.split()[0] for way in WAYS} == takers - {"_started"} | {"work"}


@needs_signals
@pytest.mark.parametrize("way", cases(WAYS, "work", "work with a limit", "__iter__", "__aiter__ in asyncio"))
@pytest.mark.parametrize("name", ["SIGTERM", pytest.param("SIGINT", marks=pytest.mark.full)])
def test_a_signal_costs_no_try(farm, way, name):
    ticket = farm.jobs.put("hang()", tries=1)
    with farm.worker(WAYS[way]) as worker:
        worker.send_signal(getattr(signal, name))
        worker.wait(PATIENCE)
    assert farm.outcome(ticket) == ("waiting", "the worker there was stopped")


@pytest.mark.parametrize("way", cases(OWN_CODE, "__iter__ without with"))
def test_sys_exit_costs_a_try(farm, way):
    ticket = farm.jobs.put("sys.exit(3)", tries=2)
    for state in ("retrying", "failed"):
        with farm.worker(WAYS[way]) as worker:
            worker.wait(PATIENCE)
        assert farm.outcome(ticket)[0] == state
        assert "the worker there has ended" in ticket.info.reason


@pytest.mark.parametrize("way", cases(OWN_CODE, "__iter__"))
def test_an_exception_that_ends_the_program_is_named_to_the_issuer(farm, way):
    ticket = farm.jobs.put("{}['unit']", tries=1)
    with farm.worker(WAYS[way]) as worker:
        worker.wait(PATIENCE)
    state, reason = farm.outcome(ticket)
    assert state == "failed"
    assert "KeyError: 'unit'" in reason or "cleanup" in way


@needs_signals
@pytest.mark.parametrize(
    "code",
    [
        pytest.param("try: hang()\nexcept KeyboardInterrupt: sys.exit(1)", id="the function calls sys.exit"),
        pytest.param("try: hang()\nexcept KeyboardInterrupt: raise OSError", id="it raises", marks=pytest.mark.full),
    ],
)
def test_ctrl_c_costs_no_try_if_the_function_catches_it(farm, code):
    ticket = farm.jobs.put(code.replace("try: ", "try: signal.raise_signal(signal.SIGINT); "), tries=1)
    with farm.worker(WAYS["work"].replace("work(do)", "work(lambda job: hang() if job.tries else do(job))")) as worker:
        until(lambda: ticket.info.reason == "the worker there was stopped")
        if "sys.exit" in code:
            assert worker.wait(PATIENCE) == 1
    assert not ticket.finished


@needs_signals
@pytest.mark.parametrize(("name", "first"), [("SIGINT", "KeyboardInterrupt"), ("SIGTERM", "SystemExit")])
def test_a_signal_ends_the_worker_although_the_cleanup_of_its_function_raises(farm, name, first):
    ticket = farm.jobs.put(f"try: signal.raise_signal(signal.{name}); hang()\nfinally: {{}}['unit']", tries=1)
    with farm.worker(WAYS["work"]) as worker:
        assert worker.wait(PATIENCE) == 1
        shown = worker.stderr.read()
    assert first in shown
    assert "KeyError: 'unit'" in shown
    assert farm.outcome(ticket) == ("waiting", "the worker there was stopped")


@needs_signals
def test_a_signal_to_all_processes_of_the_command_costs_no_try(farm):
    """systemd stops a service in this way, and the program may end before the command has noticed its own signal."""
    ticket = farm.jobs.put("scene", tries=1)
    program = "import os, time; parent = os.getppid(); os.kill(parent, 15); os.kill(os.getpid(), 15); time.sleep(60)"
    place = ("--interface", "lo", "--port", farm.port)
    with Command("jobs", "work", "G", *place, "--", sys.executable, "-c", program) as worker:
        assert worker.end()[0] == 143
    assert farm.outcome(ticket)[0] == "waiting"
    assert "was stopped" in ticket.info.reason


@pytest.mark.full
def test_a_job_that_crashes_its_workers_fails_in_the_end(farm):
    ticket = farm.jobs.put("os._exit(1)", tries=2)
    for _ in range(2):
        with farm.worker(WAYS["work"]) as worker:
            worker.wait(PATIENCE)
    with pytest.raises(JobFailed, match="the worker there has crashed"):
        ticket.result(PATIENCE)


@needs_signals
@pytest.mark.full
def test_the_job_of_a_paused_worker_goes_to_another_and_the_first_learns_it(farm):
    ticket = farm.jobs.put("until(lambda: job.cancelled); print('cancelled', flush=True)", tries=1)
    with farm.worker(WAYS["work"].replace("with", "sys.argv[2] = '600'\nwith", 1)) as worker:
        worker.send_signal(signal.SIGSTOP)
        farm.jobs.get(60 + PATIENCE).done("by another")
        worker.send_signal(signal.SIGCONT)
        assert worker.stdout.readline() == "cancelled\n"
    assert ticket.result(0).text == "by another"


def test_a_job_that_crashes_a_worker_with_threads_fails_alone(farm):
    code = """
    def do(job):
        os.write(1, b"began\\n")  # with print, the lines of the threads could mix
        exec(job.text)
    with node() as own:
        for _ in range(3):
            threading.Thread(target=own.jobs('G').work, args=(do,), daemon=True).start()
        hang()
    """
    harmless = [farm.jobs.put("time.sleep(0.3)", tries=1) for _ in range(2)]
    killer = farm.jobs.put("os._exit(1)", tries=1)
    for _ in range(2):
        if not killer.finished:
            with farm.worker(code) as worker:
                worker.wait(PATIENCE)
            farm.outcome(killer)
    assert farm.outcome(killer) == ("failed", "the worker there has crashed")
    assert "failed" not in {ticket.info.state for ticket in harmless}
