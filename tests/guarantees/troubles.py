"""Three programs on computers of their own, which are paused, killed and cut off in turn."""

import json
import shutil
import signal
import subprocess
import sys
import time
from collections import defaultdict
from pathlib import Path
from types import SimpleNamespace

from tests.support.nodes import until

NAMES = "abc"
#: Seconds of each trouble: longer than a lease.
_TROUBLE = 3.0
#: Seconds after which peers have given up a member that is cut off.
EXPIRED = 35.0


class Troubles:
    """Runs ``member.py`` in one of its roles."""

    def __init__(self, lab, folder, role):
        self._lab, self._folder, self._role = lab, folder, role
        self._hosts = {name: lab.host(name, "lan") for name in NAMES}
        self._processes = {}
        (folder / "log").touch()

    def __enter__(self):
        for name in NAMES:
            (self._folder / name).mkdir()
            self._start(name)
        return self

    def __exit__(self, *error):
        for name in list(self._processes):
            self._kill(name)

    def _start(self, name):
        command = sys.executable, Path(__file__).with_name("member.py"), self._role, name, self._folder
        before = len(self.notes("started"))
        self._processes[name] = subprocess.Popen([*self._hosts[name].prefix, *command], stdin=subprocess.PIPE)
        until(lambda: len(self.notes("started")) > before)

    def _kill(self, name):
        with self._processes.pop(name) as process:
            process.kill()

    def notes(self, kind):
        lines = (self._folder / "log").read_text().split("\n")[:-1]
        return [SimpleNamespace(**note) for note in map(json.loads, lines) if note["kind"] == kind]

    def notes_by(self, kind, *fields):
        found = defaultdict(list)
        for note in self.notes(kind):
            found[tuple(getattr(note, field) for field in fields)].append(note)
        return found

    def await_more(self, kind):
        """Wait for a further note, and return it."""
        before = len(self.notes(kind))
        until(lambda: len(self.notes(kind)) > before, f"a further note {kind!r}")
        return self.notes(kind)[-1]

    def pause(self, name):
        self._processes[name].send_signal(signal.SIGSTOP)
        time.sleep(_TROUBLE)
        self._processes[name].send_signal(signal.SIGCONT)

    def cut_off(self, name, seconds=_TROUBLE):
        one, others = [self._hosts[name]], [host for other, host in self._hosts.items() if other != name]
        self._lab.block(one, others)
        self._lab.block(others, one)
        time.sleep(seconds)
        self._lab.unblock()

    def restart(self, name):
        self._kill(name)
        self._start(name)

    def restore_backup(self, name):
        """Copy the files of a member, let it work on, and start it again from that copy."""
        self._kill(name)
        shutil.copytree(self._folder / name, self._folder / "backup")
        self._start(name)
        time.sleep(_TROUBLE)
        self._kill(name)
        shutil.rmtree(self._folder / name)
        (self._folder / "backup").rename(self._folder / name)
        self._start(name)

    def of_each_kind(self, progress):
        """Cause each trouble for each member. A note of the kind ``progress`` must follow each time."""
        for trouble in (self.pause, self.cut_off, self.restart):
            for name in NAMES:
                self.await_more(progress)
                time.sleep(1)
                trouble(name)
        self.await_more(progress)

    def end_activity(self):
        """Let all members only read. Returns the number of steps for each of their present runs."""
        (self._folder / "quiet").touch()
        until(lambda: len(self.notes("quiet")) == len(NAMES))
        return {note.run: note.steps for note in self.notes("quiet")}
