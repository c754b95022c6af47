"""Clusters of several machines in processes of their own. Each test is a report of Dask's users, or a hard case."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.compute.room import LONG, Machine, run_program
from tests.lan.lab import Lab, missing
from tests.peers.harness import unused_port
from tests.support.clusters import LabCluster

pytestmark = pytest.mark.slow

SECRET = "a secret for the tests of computing"
EXAMPLE = Path(__file__).parents[2] / "examples" / "compute" / "primes.py"

#: Passes a value from worker to worker.
PLAIN = """
from dask.distributed import Client
with Client() as client:
    value = 5
    for worker in client.nthreads():
        value = client.submit(int, value, workers=[worker], pure=False)
    print(client.submit(sum, [value, 1]).result())
"""
#: Prints a number for each line that it reads, whatever happens to the scheduler in between.
STEADY = """
import sys, time
from dask.distributed import Client
client = Client()
for line in sys.stdin:
    while True:
        try:
            print(client.submit(int, line, pure=False).result(), flush=True)
            break
        except Exception as error:
            print("again after", type(error).__name__, file=sys.stderr)
            time.sleep(0.1)
"""


@pytest.fixture
def port(monkeypatch: pytest.MonkeyPatch) -> int:
    """The UDP port of a cluster of its own on this computer."""
    port = unused_port()
    for name, value in (
        ("ZYRE_INTERFACE", "lo"),
        ("ZYRE_SECRET", SECRET),
        ("DASK_SCHEDULER_ADDRESS", f"zyre://:{port}"),
    ):
        monkeypatch.setenv(name, value)
    return port


@pytest.fixture
def one(port: int) -> Iterator[Machine]:
    """The machine that schedules."""
    with Machine("one", "--port", str(port)) as machine:
        machine.wait_for("working")
        yield machine


@pytest.fixture
def two(one: Machine, port: int) -> Iterator[Machine]:
    """A machine that joined later."""
    with Machine("two", "--port", str(port)) as machine:
        machine.wait_for("working", scheduler="one")
        yield machine


def write(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


@pytest.mark.lan
def test_two_bare_machines_need_one_command_each_and_no_address(tmp_path: Path) -> None:
    if reason := missing():
        pytest.skip(reason)
    program = write(tmp_path / "program.py", PLAIN)
    with Lab() as lab:
        one, two = lab.host("one", "lan"), lab.host("two", "lan")
        with Machine("one", prefix=one.prefix, ZYRE_SECRET=SECRET):
            address = {"ZYRE_SECRET": SECRET, "DASK_SCHEDULER_ADDRESS": "zyre://"}
            assert run_program(program, prefix=two.prefix, **address) == "6\n"


@pytest.mark.full
def test_the_next_result_comes_from_the_next_scheduler(one: Machine, two: Machine, port: int, tmp_path: Path) -> None:
    """distributed#3323, kuberay#1141: without zyre, workers end with their scheduler and do not return. The scheduler
    is killed alone, then with its machine, and the next machine leaves after Ctrl-C.
    """
    program = write(tmp_path / "program.py", STEADY)
    with (
        Machine("three", "--port", str(port)) as three,
        subprocess.Popen([sys.executable, str(program)], stdin=-1, stdout=-1, text=True) as client,
    ):
        assert client.stdin is not None
        assert client.stdout is not None
        three.wait_for("working", scheduler="one")
        for number in range(4):
            client.stdin.write(f"{number}\n")
            client.stdin.flush()
            assert client.stdout.readline() == f"{number}\n"
            if number == 0:
                one.child("scheduler").kill()
            elif number == 1:
                one.process.kill()
                two.wait_for("scheduling")
            elif number == 2:
                two.end()
                three.wait_for("scheduling")
        client.stdin.close()
        assert client.wait(LONG) == 0


@pytest.mark.full
def test_all_results_arrive_once_although_workers_are_killed(one: Machine, two: Machine, tmp_path: Path) -> None:
    """distributed#3154: even when all workers are lost at once, the tasks wait for the next one."""
    program = write(
        tmp_path / "program.py",
        """
import sys, time
import zyre.compute
def work(number):
    time.sleep(0.01)
    return number
with zyre.compute.client(sys.argv[1]) as client:
    client.wait_for_workers(2)
    futures = client.map(work, range(1000))
    while sum(future.done() for future in futures) < 100:
        time.sleep(0.01)
    print("working", flush=True)
    print(client.gather(futures) == list(range(1000)), flush=True)
""",
    )
    place = os.environ["DASK_SCHEDULER_ADDRESS"].removeprefix("zyre://")
    with subprocess.Popen([sys.executable, str(program), place], stdout=-1, text=True) as client:
        assert client.stdout is not None
        assert client.stdout.readline() == "working\n"
        for machine in (one, two):
            machine.child("worker").kill()
        assert client.stdout.readline() == "True\n"


@pytest.mark.full
def test_modules_beside_the_script_travel_in_their_present_version(one: Machine, tmp_path: Path) -> None:
    """pangeo#187, distributed#344. A first program keeps a result of the old code while a second one runs."""
    write(tmp_path / "tools" / "__init__.py", "FACTOR = 2\nclass Point:\n    x = 5\n")
    write(
        tmp_path / "tools" / "maths.py", "from tools import FACTOR, Point\ndef scale(x): return FACTOR * x, Point()\n"
    )
    program = write(
        tmp_path / "program.py",
        """
import sys
from dask.distributed import Client
with Client() as client:
    from tools import Point, maths
    future = client.submit(maths.scale, 3)
    number, point = future.result()
    print(number, isinstance(point, Point), client.submit(sum, [1, 2]).result(), flush=True)
    sys.stdin.readline()
""",
    )
    with subprocess.Popen([sys.executable, str(program)], stdin=-1, stdout=-1, text=True) as first:
        assert first.stdin is not None
        assert first.stdout is not None
        assert first.stdout.readline() == "6 True 3\n"
        write(tmp_path / "tools" / "__init__.py", "FACTOR = 100\nclass Point:\n    x = 5\n")
        with subprocess.Popen([sys.executable, str(program)], stdin=-1, stdout=-1, text=True) as second:
            assert second.communicate("\n", timeout=LONG)[0] == "300 True 3\n"
        first.communicate("\n", timeout=LONG)


@pytest.mark.full
def test_own_code_travels_with_annotations_that_are_undefined(one: Machine, tmp_path: Path) -> None:
    write(
        tmp_path / "shapes.py",
        """
from dataclasses import dataclass
@dataclass
class Square:
    side: Length
    def area(self) -> Area: return self.side ** 2
""",
    )
    program = """
from dask.distributed import Client
from shapes import Square
def twice(area: Area) -> Area: return 2 * area
with Client() as client:
    print(client.submit(twice, client.submit(Square.area, Square(3))).result())
"""
    assert run_program(write(tmp_path / "program.py", program)) == "18\n"


@pytest.mark.full
def test_a_missing_package_is_named_with_the_machine_that_lacks_it(port: int, tmp_path: Path) -> None:
    """Without zyre, the worker ends and the program waits without end, as it does with joblib in any Dask cluster."""
    pytest.importorskip("joblib")
    folders = {name: tmp_path / name / "site-packages" for name in ("one", "two")}
    for name, folder in folders.items():
        write(folder / f"missing_on_{name}" / "__init__.py", "def double(x): return 2 * x\n")
    program = write(
        tmp_path / "program.py",
        """
from importlib import import_module
import joblib
from dask.distributed import Client
with Client() as client:
    client.wait_for_workers(2)
    names = [worker["name"] for worker in client.scheduler_info()["workers"].values()]
    for package in ("missing_on_one", "missing_on_two"):
        double = import_module(package).double
        calls = [(double, 1, name) for name in names] + [(import_module, package, name) for name in names]
        for function, argument, name in calls:
            try:
                client.submit(function, argument, workers=[name], pure=False).result()
            except ModuleNotFoundError as error:
                print(error)
        try:
            with joblib.parallel_config("dask"):
                joblib.Parallel()(joblib.delayed(double)(number) for number in range(100))
        except ModuleNotFoundError as error:
            print(error)
    with joblib.parallel_config("dask"):
        print(sum(joblib.Parallel()(joblib.delayed(abs)(number) for number in range(100))))
""",
    )

    def paths(*names: str) -> dict[str, str]:
        found = [*(str(folders[name]) for name in names), os.environ.get("PYTHONPATH", "")]
        return {"PYTHONPATH": os.pathsep.join(filter(None, found))}

    with Machine("one", "--port", str(port), **paths("two")) as one:
        one.wait_for("working")
        with Machine("two", "--port", str(port), **paths("one")) as two:
            two.wait_for("working", scheduler="one")
            *errors, last = run_program(program, **paths("one", "two")).splitlines()
    assert last == "4950", "both machines still work"
    # the scheduler needs the package of a function, too, so "one" refuses it for both machines
    expected = 4 * ["one"] + 3 * ["two"]
    assert len(errors) == len(expected), errors
    for name, error in zip(expected, errors, strict=True):
        assert f"'missing_on_{name}' is missing on: {name}. If it is your own, move it into" in error


@pytest.mark.full
def test_a_machine_with_another_version_is_left_out(one: Machine, port: int, tmp_path: Path) -> None:
    """distributed#7017, datatrove#498: a warning at best, and a crash at worst."""
    write(tmp_path / "distributed-2020.1.0.dist-info" / "METADATA", "Name: distributed\nVersion: 2020.1.0\n")
    paths = os.pathsep.join(filter(None, [str(tmp_path), os.environ.get("PYTHONPATH")]))
    with Machine("old", "--port", str(port), PYTHONPATH=paths) as old:
        assert "distributed 2020.1" in old.wait_for("left_out", name="this machine")["reason"]
        assert "pip install 'distributed==" in one.wait_for("left_out", name="old")["reason"]
        program = write(tmp_path / "program.py", "import zyre.compute, sys\nzyre.compute.client(sys.argv[1])")
        done = subprocess.run(
            [sys.executable, str(program), f":{port}"],
            env={**os.environ, "PYTHONPATH": paths},
            capture_output=True,
            text=True,
            timeout=LONG,
            check=False,
        )
        assert "this program has Python" in done.stderr.splitlines()[-1]


@pytest.mark.full
def test_members_of_a_cluster_with_an_authority_compute(
    port: int, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    cluster = LabCluster(tmp_path)
    monkeypatch.delenv("ZYRE_SECRET")
    options = ("--port", str(port), "--membership")
    program = write(tmp_path / "program.py", PLAIN)
    with Machine("one", *options, str(cluster.member("one"))) as one:
        one.wait_for("working")
        with Machine("two", *options, str(cluster.member("two"))) as two:
            two.wait_for("working", scheduler="one")
            member = {"ZYRE_MEMBERSHIP": str(cluster.member("ann"))}
            assert run_program(program, **member) == "6\n"
            with Machine("stranger", "--port", str(port), "--no-scheduler", ZYRE_SECRET=SECRET) as stranger:
                assert stranger.wait_for("refused")["reason"] == "wrong secret"
            one.process.kill()
            two.wait_for("scheduling")
            assert run_program(program, **member) == "6\n"


@pytest.mark.full
def test_the_example_of_the_manual_runs_on_one_computer_without_a_secret(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ZYRE_SCOPE", "host")
    with Machine("one") as one:
        address = one.wait_for("scheduling")["address"]
        assert address.startswith("tls://127.0.0.1:57"), "a port of the range that 'zyre ports' shows"
        assert run_program(EXAMPLE) == "17984 primes\n"
        assert one.end() == 130


@pytest.mark.full
def test_a_task_that_takes_all_memory_ends_only_its_worker(port: int, tmp_path: Path) -> None:
    program = write(
        tmp_path / "program.py",
        """
import time
from dask.distributed import Client
def grow():
    data = b"x" * 450_000_000
    time.sleep(1000)
with Client() as client:
    future = client.submit(grow)
    input()
    future.cancel()
    print(client.submit(sum, [1, 2, 3]).result())
""",
    )
    with Machine("one", "--port", str(port), "--memory", "400M") as one:
        one.wait_for("working")
        with subprocess.Popen([sys.executable, str(program)], stdin=-1, stdout=-1, text=True) as client:
            assert one.wait_for("restarted")["limit"] == 400_000_000
            assert client.communicate("\n", timeout=LONG)[0] == "6\n"


@pytest.mark.full
@pytest.mark.lan
def test_a_blocked_port_is_explained(tmp_path: Path) -> None:
    """distributed#5479: which ports must the firewall open?"""
    if reason := missing():
        pytest.skip(reason)
    program = write(
        tmp_path / "program.py",
        """
import zyre, zyre.compute
try:
    zyre.compute.client(timeout=10)
except zyre.NetworkError as error:
    print(error)
""",
    )
    rules = """table inet firewall {
        chain incoming { type filter hook input priority 0; iifname "eth0" tcp dport 5700-5733 drop; }
    }
    """
    with Lab() as lab:
        one, two = lab.host("one", "lan"), lab.host("two", "lan")
        with Machine("one", prefix=one.prefix, ZYRE_SECRET=SECRET) as machine:
            machine.wait_for("working")
            one.run("nft", "-f", "-", text=rules)
            explained = run_program(program, prefix=two.prefix, ZYRE_SECRET=SECRET)
            assert "does not answer there" in explained
            assert "zyre ports" in explained


@pytest.mark.full
@pytest.mark.lan
def test_halves_of_a_network_compute_alone_and_together_again(tmp_path: Path) -> None:
    if reason := missing():
        pytest.skip(reason)
    program = write(tmp_path / "program.py", PLAIN)
    address = {"ZYRE_SECRET": SECRET, "DASK_SCHEDULER_ADDRESS": "zyre://"}
    with Lab() as lab:
        hosts = [lab.host(name, "lan") for name in ("one", "two")]
        with Machine("one", prefix=hosts[0].prefix, ZYRE_SECRET=SECRET) as one:
            one.wait_for("working")
            with Machine("two", prefix=hosts[1].prefix, ZYRE_SECRET=SECRET) as two:
                two.wait_for("working", scheduler="one")
                assert run_program(program, prefix=hosts[1].prefix, **address) == "6\n"
                one.wait_for("workers", workers=2)
                lab.block(hosts[:1], hosts[1:])
                lab.block(hosts[1:], hosts[:1])
                one.wait_for("workers", workers=1)
                two.wait_for("working", scheduler="two")
                for host in hosts:
                    assert run_program(program, prefix=host.prefix, **address) == "6\n"
                lab.unblock()
                two.wait_for("working", scheduler="one")
                assert run_program(program, prefix=hosts[1].prefix, **address) == "6\n"
