"""Services that keep records in files, in programs that are killed or forked."""

import os
import signal
import subprocess
import sys
from typing import NamedTuple

import pytest

import zyre
from tests.support.patience import PATIENCE
from zyre.testing import simulated


class Use(NamedTuple):
    """How a program uses a service: expressions that open its object, add a number, and return all numbers."""

    open: str
    add: str
    read: str


USES = {
    "state": Use(
        "node.state('SHOW', store=path + '.state')",
        "it.update({str(number): 1, f'twin {number}': 'x' * (number % 3000)})",
        "sorted(int(key.removeprefix('twin ')) for key in it)[::2] if len(it) % 2 == 0 else 'a part of an update'",
    ),
    "document": Use(
        "node.document('notes', store=path + '.notes')['text']",
        "it.insert(len(it), f'{number} ')",
        "map(int, str(it).split())",
    ),
    "event log": Use(
        "node.eventlog('SCORES', keep=1_000_000)",
        "it.append(str(number)).wait_stored()",
        "[int(record.text) for record in it.read().at_hand()]",
    ),
}

WRITER = """
import sys, zyre
path = sys.argv[1]
with zyre.Node("stage", store=path, interface="lo", port=0) as node:
    it = {}
    for number in range(50_000):
        {}
        print(number, flush=True)
"""


@pytest.mark.slow
@pytest.mark.parametrize("service", USES)
def test_each_write_survives_a_killed_process(tmp_path, service):
    if service == "document":
        pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    use = USES[service]
    for lines in (1, 300):
        path = str(tmp_path / f"{lines}.db")
        program = [sys.executable, "-c", WRITER.format(use.open, use.add), path]
        with subprocess.Popen(program, stdout=subprocess.PIPE) as process:
            for _ in range(lines):
                process.stdout.readline()
            process.kill()
            printed = int([lines - 1, *process.stdout.read().split()][-1])
        with zyre.Node("stage", store=path, interface="lo", port=0) as node:
            names = {"node": node, "path": path}
            names["it"] = eval(use.open, names)
            numbers = list(eval(use.read, names))
        assert numbers == list(range(len(numbers)))
        assert len(numbers) > printed


FORKING = """
import os, sys, time, zyre
with zyre.Node("stage", store=sys.argv[1], interface="lo", port=0) as node:
    show = node.state("SHOW", store=sys.argv[1] + ".state")
    log, orders = node.eventlog("SCORES"), node.eventlog("ORDERS", order="agreed", size=1)
    show["scene"] = 3
    log.append("one")
    if not os.fork():
        show._content._file.write(b"from the child")
        for _ in range(2):
            try:
                log.append("from the child")
            except zyre.ForkedNodeError:
                print(os.getpid(), flush=True)
        log.read()
        time.sleep(600)
    os.read(0, 1)
    log.append("two")
    print("written", flush=True)
    time.sleep(600)
"""


@pytest.mark.slow
@pytest.mark.not_on_windows("has no fork")
def test_the_child_of_a_fork_neither_locks_nor_changes_the_files(tmp_path):
    path = str(tmp_path / "stage.db")
    program = [sys.executable, "-c", FORKING, path]
    with subprocess.Popen(program, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        child, again = int(process.stdout.readline()), int(process.stdout.readline())
        try:
            assert child == again, "each call fails, not only the first one"
            process.stdin.write(b"x")
            process.stdin.flush()
            assert process.stdout.readline() == b"written\n"
            process.kill()
            process.wait(PATIENCE)
            with zyre.Node("stage", store=path, interface="lo", port=0) as node:
                assert node.state("SHOW", store=path + ".state").copy() == {"scene": 3}
                assert [record.text for record in node.eventlog("SCORES").read().at_hand()] == ["one", "two"]
                node.eventlog("ORDERS", order="agreed", size=1)
        finally:
            os.kill(child, signal.SIGKILL)


@pytest.mark.parametrize("service", ["state", "document"])
def test_a_simulated_kill_frees_a_real_file(service, tmp_path):
    use, path = USES[service], str(tmp_path / "store")
    with simulated(1) as lan:
        node = lan.node("alice")
        eval(use.add, {"it": eval(use.open, {"node": node, "path": path}), "number": 7})
        again = eval(use.open, {"node": lan.restart(node), "path": path})
        assert list(eval(use.read, {"it": again})) == [7]
