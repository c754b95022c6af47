"""A process that was paused gets all shared data and files that it has missed."""

import os
import signal
import subprocess
import sys

import pytest

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytest.importorskip("pycrdt", reason="needs the extra documents")

MEMBER = """
import sys, time, zyre
with zyre.Node("member", port=int(sys.argv[1]), interface="lo") as node:
    changes, records = node.state("G").changes(), node.eventlog("G").read()
    notes, inbox = node.document("notes"), node.files.receive(sys.argv[2], accept="always")
    print("ready", flush=True)
    print(changes.get().value, [records.get().text for _ in range(3)], inbox.next().wait())
    while not len(notes["text"]):
        time.sleep(0.01)
    print(notes["text"])
"""


@pytest.mark.slow
@pytest.mark.not_on_windows("has no SIGSTOP")
def test_a_paused_process_catches_up(port, tmp_path):
    (report := tmp_path / "report.txt").write_text("figures")
    command = [sys.executable, "-c", MEMBER, str(port), tmp_path / "in"]
    with (
        zyre.Node("writer", port=port, interface="lo") as node,
        subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as member,
    ):
        try:
            state, log, notes = node.state("G"), node.eventlog("G"), node.document("notes")
            assert member.stdout.readline() == "ready\n"
            until(lambda: log.members)
            os.kill(member.pid, signal.SIGSTOP)
            os.waitpid(member.pid, os.WUNTRACED)
            state["scene"] = 3
            receipts = [log.append(letter) for letter in "abc"]
            notes["text"] += "minutes"
            transfer = node.files.send("member", report)
            assert not receipts[-1].wait(timeout=1.0)
            os.kill(member.pid, signal.SIGCONT)
            assert member.communicate(timeout=PATIENCE)[0] == "3 ['a', 'b', 'c'] True\nminutes\n"
            assert transfer.results == {"member": "done"}
        finally:
            member.kill()
