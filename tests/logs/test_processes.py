"""Viewers and programs in processes of their own, which are stopped and killed."""

import json
import logging
import os
import signal
import subprocess
import sys
import time

import pytest

import zyre.logs
from tests.cli.command import Command
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE
from zyre.logs.handler import store_of

pytestmark = pytest.mark.slow


@pytest.mark.full
def test_a_viewer_stopped_by_ctrl_z_gets_the_rest_and_a_count():
    """The program does not wait for a full queue: the oldest lines are dropped and counted."""
    place = "--port", str(unused_port()), "--interface", "lo"
    log = logging.getLogger("stopped")
    log.propagate = False
    log.addHandler(logging.NullHandler())
    with zyre.Node("cam2", port=int(place[1]), interface="lo") as node:
        log.addHandler(handler := zyre.logs.Handler(node))
        log.warning("0")
        with Command("logs", "--json", *place) as command:
            command.wait_for('"text": "0"')
            os.kill(command.process.pid, signal.SIGSTOP)
            deadline = time.monotonic() + 2
            number = 1
            while time.monotonic() < deadline or store_of(node).since(0)[0] < 12_000:
                log.warning("%d %s", number, "x" * 400)
                number += 1
            os.kill(command.process.pid, signal.SIGCONT)
            log.warning("%d", number)
            command.wait_for(f'"text": "{number}"')
            command.interrupt()
            assert command.end()[0] == 130
        log.removeHandler(handler)
    expected = 0
    for record in map(json.loads, command.lines):
        if record["type"] == "missing":
            assert record["exact"]
            expected += record["lines"]
        elif record["type"] == "log":
            assert int(record["text"].split()[0]) == expected
            expected += 1
    assert expected == number + 1
    assert any('"missing"' in line for line in command.lines)


ENDS = {
    "the end of the block": ("logging.critical('giving up')", "giving up"),
    "sys.exit": ("logging.critical('giving up'); sys.exit('no lens')", "giving up", "the program ends: no lens"),
    "an exception": ("1 / 0", "the node stops after an exception: ZeroDivisionError: division by zero"),
    "SIGTERM": (
        "signal.signal(signal.SIGTERM, lambda *_: sys.exit(3)); logging.critical('told to end'); "
        "os.kill(os.getpid(), signal.SIGTERM); time.sleep(60)",
        "told to end",
    ),
}


@pytest.mark.full
@pytest.mark.parametrize("has_block", [True, False])
@pytest.mark.parametrize("end", ENDS)
def test_the_last_words_of_a_program_arrive(end, has_block, port):
    """People watch for the line that says why a program ends, and it was never sent."""
    last, *expected = ENDS[end]
    if end == "sys.exit" and not has_block:
        del expected[1]  # at the end of the interpreter, Python does not tell it any more
    program = f"""
import logging, os, signal, sys, time, zyre, zyre.logs
def main(node):
    zyre.logs.install(node)
    logging.warning("begin")
    sys.stdin.readline()
    {last}
node = zyre.Node("camera", port={port}, interface="lo")
if {has_block}:
    with node:
        main(node)
else:
    node.start()
    main(node)
"""
    texts = []
    with (
        zyre.Node("viewer", port=port, interface="lo") as viewer,
        zyre.logs.watch(viewer) as view,
        subprocess.Popen([sys.executable, "-c", program], stdin=-1, stderr=-1, text=True) as running,
    ):
        texts += [entry.text for entry in view.read(PATIENCE)]
        _, errors = running.communicate("\n", timeout=PATIENCE)  # the handler does not delay the end
        while expected[-1] not in texts:
            texts += [entry.text for entry in view.read(PATIENCE)]
    assert texts == ["begin", *expected]
    if end == "the end of the block":  # warnings are still printed, because the program has no other handler
        assert (running.returncode, errors) == (0, "begin\ngiving up\n")
