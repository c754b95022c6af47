"""Runs programs that look at their own process."""

import os
import subprocess
import sys
import textwrap

from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE
from tests.support.releases import ROOT

PRELUDE = """
import os, signal, sys, threading, time
from tests.process.snapshot import changes_since, snapshot
def node(name="there", kind="Node", **options):
    import zyre
    return getattr(zyre, kind)(name, port=int(sys.argv[1]), interface="lo", **options)
def until(condition):
    deadline = time.monotonic() + float(sys.argv[2])
    while not condition():
        assert time.monotonic() < deadline, "the condition did not come true"
        time.sleep(0.01)
"""


def run(*parts, port=None, status=0, **variables):
    """Run the parts as one program, which must end with ``status`` and print no error. Returns its lines of output."""
    code = PRELUDE + "\n".join(map(textwrap.dedent, parts))
    command = [sys.executable, "-c", code, str(port or unused_port()), str(PATIENCE)]
    environment = {**os.environ, "PYTHONWARNINGS": "ignore:This process:DeprecationWarning", **variables}
    done = subprocess.run(command, capture_output=True, text=True, timeout=2 * PATIENCE, cwd=ROOT, env=environment)
    assert (done.returncode, done.stderr) == (status, ""), f"status {done.returncode}: {done.stderr}"
    return done.stdout.splitlines()
