"""Workers that say nothing, because a function in C keeps Python's global lock."""

import os
import signal
import subprocess
import sys

import pytest

import zyre
from tests.support.nodes import meeting, until, unused_port
from tests.support.patience import PATIENCE

PROGRAM = """
import ctypes, sys, zyre
def solve(job):
    ctypes.PyDLL(None).sleep(int(job.text))  # keeps the lock
    return sys.argv[1]
with zyre.Node(sys.argv[1], port=int(sys.argv[2]), interface="lo") as node:
    node.jobs("SOLVE").work(solve)
"""


@pytest.mark.full
@pytest.mark.not_on_windows("has no SIGSTOP")
def test_a_function_that_keeps_the_global_lock_is_not_done_twice():
    """After a while the worker counted as gone, and the next one began the same job."""
    timing = zyre.Timing.within(1)  # a silent node is gone after 3 s
    port = unused_port()
    with meeting("issuer", port=port, config=zyre.NodeConfig(timing=timing)) as issuer:
        jobs = issuer.jobs("SOLVE")
        command = [sys.executable, "-c", PROGRAM]
        workers = {}
        try:
            for name in ("first", "second"):
                workers[name] = subprocess.Popen([*command, name, str(port)])
            until(lambda: len(issuer.peers_in("SOLVE")) == 2)
            ticket = jobs.put("10")
            until(lambda: ticket.info.worker)
            assert ticket.result(PATIENCE).text in workers
            assert ticket.info.tries == 1
            ticket = jobs.put("1000")  # a suspended process does not answer: its job goes to the other worker
            until(lambda: ticket.info.worker)
            name = ticket.info.worker
            os.kill(workers[name].pid, signal.SIGSTOP)
            until(lambda: ticket.info.worker not in ("", name))
            assert ticket.info.tries == 2
            issuer.stop(timeout=0)  # the job would take 1,000 s
        finally:
            for worker in workers.values():
                worker.kill()
                worker.wait()
