"""Runs programs as Docker does: as PID 1, with their own host name and mounts. The network is that of the tests."""

import functools
import json
import os
import secrets
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.cli.command import Command
from tests.support.patience import PATIENCE
from zyre.engine.pairing.pairings import shared_pairings

_NAMESPACES = ("--map-root-user", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc")
#: A user id that has no entry in /etc/passwd, like those of ``docker run --user`` and of OpenShift.
_UNKNOWN_USER = ("unshare", "--map-user=54321", "--map-group=54321")


class Container:
    """``volume`` is a folder in which its programs can write. ``home`` is the value of HOME; without one, the user is
    unknown to the system. ``mounts`` are further pairs of a folder and its place in the container."""

    def __init__(self, volume, home, *, name=None, is_read_only=False, directory="/", mounts=(), variables=None):
        settings = {
            "name": name or secrets.token_hex(6),
            "mounts": [(str(source), str(target)) for source, target in ((volume, volume), *mounts)],
            "is_read_only": is_read_only,
            "directory": str(directory),
        }
        runtime = (sys.executable, "-P", str(Path(__file__).with_name("runtime.py")), json.dumps(settings))
        self.prefix = ["unshare", *_NAMESPACES, *runtime, *(() if home else _UNKNOWN_USER)]
        if "ZYRE_PAIRINGS" in os.environ:
            shared_pairings()  # creates the key that pairs it with the test; a read-only container cannot
        left_out = ("HOME", "TMP", "TEMP", "XDG_", "COLUMNS")
        self.variables = {name: value for name, value in os.environ.items() if not name.startswith(left_out)}
        self.variables |= ({"HOME": str(home)} if home else {}) | (variables or {})

    def zyre(self, *arguments, **options):
        """Start the command, for a ``with`` block. ``options`` are those of ``Command``."""
        return _FirstProcess(self, *arguments, **options)

    def python(self, program):
        """Run a program to its end, and return its output."""
        command = [*self.prefix, sys.executable, "-c", program]
        done = subprocess.run(command, env=self.variables, capture_output=True, text=True, timeout=3 * PATIENCE)
        assert done.returncode == 0, done.stderr
        return done.stdout


class _FirstProcess(Command):
    """Its ``lines`` have standard error, too, as the log of a container has."""

    def __init__(self, container, *arguments, **options):
        self._container = container
        super().__init__(*arguments, **options)

    def _start(self, command, **options):
        options |= {"env": self._container.variables, "stderr": subprocess.STDOUT}
        process = subprocess.Popen([*self._container.prefix, *command], start_new_session=True, **options)
        process.stderr = open(os.devnull, "rb")  # noqa: SIM115  # Command reads and closes it
        return process

    @property
    def pid(self):
        """The process id of the container's PID 1, as the tests see it."""
        (pid,) = children_of(self.process.pid)
        return pid

    def stop(self, number=signal.SIGTERM):
        """Do what ``docker stop`` does, and return the exit code."""
        os.kill(self.pid, number)
        return self.end()[0]

    @property
    def log(self):
        """The output so far, without the line breaks that fit it to a terminal."""
        return " ".join(" ".join(self.lines).split())


def children_of(parent):
    """Return the state of each child of a process by its id, such as "Z" for a zombie."""
    children = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            state, its_parent = path.read_text().rpartition(")")[2].split()[:2]
        except OSError:  # it has just ended
            continue
        if int(its_parent) == parent:
            children[int(path.parent.name)] = state
    return children


@functools.cache
def _can_run():
    if sys.platform != "linux" or not shutil.which("unshare"):
        return False
    container = Container(Path(__file__).parent, None, is_read_only=True)
    return subprocess.run([*container.prefix, "true"], capture_output=True, check=False).returncode == 0


@pytest.fixture
def volume(tmp_path):
    if not _can_run():
        pytest.skip("needs user namespaces, Linux 5.12 and util-linux 2.35")
    (tmp_path / "volume").mkdir()
    return tmp_path / "volume"
