"""A node runs under systemd's usual filters, if they refuse calls with an error, as the manual asks."""

import errno
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.support.patience import PATIENCE
from tests.systems.limited.seccomp import ALLOW, calls_in, failing, filtering
from zyre.clock.system_time import SystemTime
from zyre.engine.storage.downtime import this_moment
from zyre.support import kernel_clock

pytestmark = pytest.mark.only_on_linux("has no seccomp")

GUIDE = Path(__file__).parents[3] / "docs/guides/hosts/boot.md"
NODE = """
import zyre
config = zyre.NodeConfig(clock="system")
with zyre.Node("meter", interface="lo", port=0, store="meter.db", config=config) as node:
    node.clock.wait(30)
"""
OPTIONAL_CALLS = """
from pathlib import Path
from zyre.files.thread_priority import _lower
from zyre.support.disk.syncing import set_owner, write_file
_lower()
for text in ("first", "second"):
    write_file(Path("secret"), text)
set_owner(Path("secret"), 12345)
"""


def refusing(allowed, but="", again=""):
    """Code for ``SystemCallErrorNumber=EPERM`` and three lines ``SystemCallFilter=``, the second one with "~"."""
    calls = sorted(calls_in(allowed) - calls_in(but) | calls_in(again))
    return filtering(failing(errno.EPERM), dict.fromkeys(calls, ALLOW))


def python(code, folder, user=1000):
    """Run code as a user. For root, libraries make further calls."""
    as_user = ["unshare", f"--map-user={user}", f"--map-group={user}"]
    if subprocess.run([*as_user, "true"], check=False).returncode:
        pytest.skip("this user may not create a namespace of users")
    command = [*as_user, sys.executable, "-c", code]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=PATIENCE, check=False)


@pytest.mark.slow
@pytest.mark.parametrize(("but", "user"), [("", 1000), ("@privileged @resources", 1000), ("@privileged", 0)])
def test_a_node_with_a_store_survives(tmp_path, but, user):
    sandbox = refusing("@system-service", but, again="sched_setscheduler")
    done = python(sandbox + NODE + OPTIONAL_CALLS, tmp_path, user)
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "secret").read_text() == "second"


@pytest.mark.slow
def test_the_unit_of_the_manual_lets_a_node_ask_about_the_clock(tmp_path):
    assert "\nSystemCallErrorNumber=EPERM\n" in GUIDE.read_text("utf-8")
    (allowed,) = re.findall(r"(?m)^SystemCallFilter=(.*)", GUIDE.read_text("utf-8"))
    ask = "from zyre.support.kernel_clock import read_kernel; print(read_kernel() is None)"
    done = python(refusing(allowed) + NODE + ask, tmp_path)
    assert done.stdout.strip() == str(kernel_clock.read_kernel() is None), done.stderr


@pytest.mark.parametrize(("age", "is_synchronised"), [(60, True), (86400, False), (-86400, False), (None, False)])
def test_timesyncd_tells_what_the_kernel_may_not(monkeypatch, tmp_path, age, is_synchronised):
    monkeypatch.setattr(kernel_clock, "read_kernel", lambda: None)
    monkeypatch.setattr(kernel_clock, "_TIMESYNCD_MARK", mark := tmp_path / "synchronized")
    if age is not None:
        mark.touch()
        os.utime(mark, (time.time() - age,) * 2)
    assert this_moment().is_synchronised == is_synchronised
    assert (SystemTime(time.monotonic).measure() is not None) == is_synchronised
