"""zyre makes no call for which systemd's usual filters would kill it."""

import os
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import get_args

import pytest

from tests.support.patience import PATIENCE
from tests.systems.limited.places import users_of
from tests.systems.limited.seccomp import ALLOW, KILL, calls_in, failing, filtering
from zyre.clock.system_time import SystemTime
from zyre.engine.storage.downtime import this_moment
from zyre.support import kernel_clock
from zyre.support.system import sandbox

pytestmark = pytest.mark.only_on_linux("has no seccomp")

GUIDE = Path(__file__).parents[3] / "docs/guides/hosts/boot.md"
#: The functions of Python and of C that make a call of systemd's sets @privileged and @resources.
RISKY = """adjtimex clock_settime clock_settime_ns chown fchown lchown chroot setuid setgroups sethostname setpriority
    os.nice sched_setaffinity sched_setparam sched_setscheduler"""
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


def killing(allowed, but="", again=""):
    """Code for a filter with three lines ``SystemCallFilter=``, of which the second begins with "~"."""
    return filtering(KILL, dict.fromkeys(sorted(calls_in(allowed) - calls_in(but) | calls_in(again)), ALLOW))


def python(code, folder, user=1000):
    """Run code as a user. For root, libraries make further calls."""
    as_user = ["unshare", f"--map-user={user}", f"--map-group={user}"]
    if subprocess.run([*as_user, "true"], check=False).returncode:
        pytest.skip("this user may not create a namespace of users")
    command = [*as_user, sys.executable, "-c", code]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=PATIENCE, check=False)


def test_each_module_with_a_risky_call_asks_first():
    source = Path(sandbox.__file__).parents[2]
    callers = users_of(*RISKY.split()) - {"support/system/sandbox_probe.py"}
    assert not [path for path in callers if "is_safe(" not in (source / path).read_text("utf-8")]


@pytest.mark.slow
@pytest.mark.parametrize("but", ["", "@privileged @resources"])
def test_a_node_with_a_store_survives(tmp_path, but):
    done = python(killing("@system-service", but, again="sched_setscheduler") + NODE + OPTIONAL_CALLS, tmp_path)
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "secret").read_text() == "second"


@pytest.mark.slow
@pytest.mark.parametrize("action", [KILL, failing()])
def test_a_program_learns_that_libzmq_would_end_it(tmp_path, action):
    done = python(filtering(ALLOW, {"sched_setscheduler": action}) + NODE, tmp_path)
    assert (done.returncode, "SystemCallFilter=sched_setscheduler" in done.stderr) == (1, True), done.stderr


@pytest.mark.slow
def test_root_learns_that_sqlite_would_be_killed(tmp_path):
    done = python(killing("@system-service", "@privileged") + NODE, tmp_path, user=0)
    assert (done.returncode, "SystemCallErrorNumber=EPERM" in done.stderr) == (1, True), done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("call", sorted(set(get_args(sandbox.Call)) - {"sched_setscheduler"}))
def test_the_child_tells_each_call_apart_also_from_a_filter_that_comes_later(tmp_path, call):
    variants = {"adjtimex": "clock_adjtime clock_adjtime64", "chown": "chown32 fchownat", "fchown": "fchown32"}
    ask = f"print([call for call in {get_args(sandbox.Call)} if not is_safe(call)])\n"
    steps = [
        "import signal; signal.signal(signal.SIGCHLD, signal.SIG_IGN)\n",
        "from zyre.support.system.sandbox import is_safe\n",
        filtering(ALLOW, {call: failing()}) + ask,
        filtering(ALLOW, dict.fromkeys([call, *variants.get(call, "").split()], KILL)) + ask,
    ]
    done = python("".join(steps), tmp_path)
    assert done.stdout.splitlines() == ["[]", f"['{call}']"], done.stderr


@pytest.mark.slow
def test_the_unit_of_the_manual_lets_a_node_ask_about_the_clock(tmp_path):
    (allowed,) = re.findall(r"(?m)^SystemCallFilter=(.*)", GUIDE.read_text("utf-8"))
    ask = "from zyre.support.kernel_clock import read_kernel; print(read_kernel() is None)"
    done = python(killing(allowed) + NODE + ask, tmp_path)
    assert done.stdout.strip() == str(kernel_clock.read_kernel() is None), done.stderr


def test_an_application_that_embeds_python_is_not_started_again(monkeypatch, tmp_path):
    (application := tmp_path / "editor").write_text('#!/bin/sh\ntouch "$0.started"\n')
    application.chmod(0o755)
    monkeypatch.setattr(sys, "executable", str(application))
    monkeypatch.setattr(sandbox, "_filters", lambda: bytes(tmp_path))
    assert (sandbox.is_safe("adjtimex"), sandbox.is_fatal("adjtimex")) == (False, False)
    assert os.listdir(tmp_path) == ["editor"]


@pytest.mark.parametrize(("age", "is_synchronised"), [(60, True), (86400, False), (-86400, False), (None, False)])
def test_timesyncd_tells_what_the_kernel_may_not(monkeypatch, tmp_path, age, is_synchronised):
    monkeypatch.setattr(kernel_clock, "is_safe", lambda call: False)
    monkeypatch.setattr(kernel_clock, "_TIMESYNCD_MARK", mark := tmp_path / "synchronized")
    if age is not None:
        mark.touch()
        os.utime(mark, (time.time() - age,) * 2)
    assert this_moment().is_synchronised == is_synchronised
    assert (SystemTime(time.monotonic).measure() is not None) == is_synchronised
