"""A cluster of `zyre dask` beside a Dask cluster that was set up by hand: throughput, idle cost, and takeover.

    python -m bench.compute [--rounds 11] [--tasks 400] [--workers 1] [--idle 30] [--open]

Both clusters have the same number of workers with one thread each, on loopback, encrypted with the same certificates
unless --open is given. In each round, both do the same empty tasks, one after the other, so that other load affects
both. The cluster by hand is started with `dask scheduler` and `dask worker`.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from typing import Any

import psutil

from bench.harness.network import enter

SECRET = "a secret for the benchmark of computing"
PORT = 9786


def increase(number: int) -> int:
    """The task."""
    return number + 1


def moment(_: int) -> tuple[str, float]:
    """Where and when a task runs."""
    from distributed import get_worker

    began = time.time()
    time.sleep(0.005)
    return str(get_worker().name), began


@contextmanager
def process(*command: str, **environment: str) -> Iterator[subprocess.Popen[bytes]]:
    """Run a command of Python until the end of the block."""
    made = subprocess.Popen(
        [sys.executable, "-m", *command],
        stdout=subprocess.PIPE,
        env={**os.environ, **environment},
        start_new_session=True,  # as in a terminal of its own: Linux may divide the CPU by sessions
    )
    try:
        yield made
    finally:
        made.terminate()
        made.wait(30)


@contextmanager
def machine(name: str, workers: int) -> Iterator[subprocess.Popen[bytes]]:
    """Run `zyre dask` until the end of the block, and wait until it works."""
    with process("zyre", "dask", "--json", "--name", name, "--nice", "0", "--cores", str(workers)) as made:
        assert made.stdout is not None
        for line in made.stdout:
            if json.loads(line)["type"] == "working":
                break
        else:
            raise SystemExit("zyre dask has ended")
        yield made


@contextmanager
def by_hand(workers: int, tls: list[str]) -> Iterator[list[subprocess.Popen[bytes]]]:
    """Run a scheduler and workers as Dask's manual explains it."""
    address = f"{'tls' if tls else 'tcp'}://127.0.0.1:{PORT}"
    quiet = {"DASK_LOGGING__DISTRIBUTED": "error", "DASK_LOGGING": "{'distributed': 'error'}"}
    with (
        process("distributed.cli.dask_scheduler", "--host", address, "--no-dashboard", *tls, **quiet) as scheduler,
        process(
            "distributed.cli.dask_worker", address, "--nworkers", str(workers), "--nthreads", "1", "--no-dashboard",
            *tls, **quiet,
        ) as worker,
    ):  # fmt: skip
        yield [scheduler, worker]


def tasks_per_second(client: Any, tasks: int) -> float:
    """Do a number of empty tasks."""
    began = time.perf_counter()
    futures = client.map(increase, range(tasks), pure=False)
    assert client.gather(futures) == list(range(1, tasks + 1))
    return tasks / (time.perf_counter() - began)


def cpu_seconds(processes: list[int]) -> float:
    """CPU time that processes have used, without that of their children."""
    return sum(sum(psutil.Process(number).cpu_times()[:2]) for number in processes)


def family(number: int) -> list[int]:
    """A process and all its descendants."""
    return [number, *(child.pid for child in psutil.Process(number).children(recursive=True))]


def compare_idle(own: subprocess.Popen[bytes], hand: list[subprocess.Popen[bytes]], seconds: float) -> None:
    """Print how much of a core the idle clusters need."""
    families = {
        "zyre dask itself, without Dask's processes": [own.pid],
        "zyre dask with its worker and scheduler": family(own.pid),
        "by hand: dask worker and dask scheduler": [one for made in hand for one in family(made.pid)],
    }
    before = {name: cpu_seconds(members) for name, members in families.items()}
    time.sleep(seconds)
    for name, members in families.items():
        print(f"idle: {100 * (cpu_seconds(members) - before[name]) / seconds:5.2f} % of a core  {name}")


def retry(action: Callable[[], Any]) -> Any:
    """Repeat an action until it succeeds, as a program does after its tasks were cancelled."""
    while True:
        try:
            return action()
        except Exception:
            time.sleep(0.02)


def measure_joining(client: Any) -> None:
    """Print the time from the entry of a new machine to its first task."""
    import zyre
    import zyre.compute

    with zyre.Node("observer", interface="lo") as observer, ExitStack() as stack:
        stack.enter_context(process("zyre", "dask", "--name", "newcomer", "--cores", "1"))
        entered = next(time.time() for event in observer if isinstance(event, zyre.Enter) and event.name == "newcomer")
        while True:
            for name, began in client.gather(client.map(moment, range(40), pure=False)):
                if name.startswith("newcomer"):
                    print(f"joining: first task {began - entered:.2f} s after the machine's Enter")
                    return


def measure_takeover(client: Any, own: subprocess.Popen[bytes]) -> None:
    """Kill the scheduler's process, and then its whole machine. Print the time to the next result."""
    with machine("standby", 1):
        for victim in ("process", "machine"):
            scheduler = next(
                child
                for child in psutil.Process(own.pid).children()
                if child.cmdline()[-1] == "scheduler" and child.net_connections("tcp")
            )
            began = time.perf_counter()
            (scheduler if victim == "process" else own).kill()
            retry(lambda: client.submit(increase, 1, pure=False).result(timeout=30))
            print(
                f"takeover: next result {time.perf_counter() - began:.2f} s after kill -9 of the scheduler's {victim}"
            )
            time.sleep(5)
        client.close()


def main() -> None:
    """Measure everything in one run."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=11)
    parser.add_argument("--tasks", type=int, default=400)
    parser.add_argument("--workers", type=int, default=1)
    parser.add_argument("--idle", type=float, default=30.0, help="seconds to measure the idle clusters for")
    parser.add_argument("--open", action="store_true", help="without encryption")
    options = parser.parse_args()
    if obstacle := enter():
        raise SystemExit(f"needs a private network: {obstacle}")
    os.environ["ZYRE_INTERFACE"] = "lo"
    os.environ.update({"ZYRE_SCOPE": "host"} if options.open else {"ZYRE_SECRET": SECRET})

    import distributed

    import zyre.compute
    from zyre.compute.authority import Authority

    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        tls, security = [], None
        if not options.open:
            authority = Authority.of_secrets([SECRET])
            certificate, key = authority.issue()
            for name, text in (("ca-file", authority.certificates), ("cert", certificate), ("key", key)):
                Path(folder, name).write_text(text)
                tls += [f"--tls-{name}", str(Path(folder, name))]
            security = distributed.Security(**authority.settings())
        own = stack.enter_context(machine("bench", options.workers))
        hand = stack.enter_context(by_hand(options.workers, tls))
        address = f"{'tcp' if options.open else 'tls'}://127.0.0.1:{PORT}"
        clients = {
            "zyre": stack.enter_context(zyre.compute.client()),
            "hand": stack.enter_context(distributed.Client(address, security=security, set_as_default=False)),
        }
        for client in clients.values():
            client.wait_for_workers(options.workers)
            tasks_per_second(client, options.tasks)
        ratios = []
        for turn in range(options.rounds):
            order = ("zyre", "hand") if turn % 2 else ("hand", "zyre")
            speed = {name: tasks_per_second(clients[name], options.tasks) for name in order}
            ratios.append(speed["zyre"] / speed["hand"])
            print(f"tasks per second: {speed['zyre']:6.0f} zyre dask  {speed['hand']:6.0f} by hand")
        print(f"throughput: {median(ratios):.2f} of the cluster by hand (median of {options.rounds} rounds)")
        compare_idle(own, hand, options.idle)
        measure_joining(clients["zyre"])
        measure_takeover(clients["zyre"], own)


if __name__ == "__main__":
    main()
