"""Runs the programs of the manual as its readers do: each file in its own process, and each computer in its own folder.

A page shows a program in a block ``python file``, which begins with a comment that names the file. The programs of the
tutorial are in ``examples/tutorial``. A *scene* is a block ``console`` that runs programs, and shows their output:

    hall$ python display.py  # keeps running
    climate/kitchen 21.5
    kitchen$ python sensor.py

The commands start in this order. Each runs to its end, unless its comment begins with "keeps running" or "waits". In
the output, ``...`` stands for any text.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from tests.support.releases import ROOT
from zyre.services.interests import patterns_of

_FILE = re.compile(r"^```python file\n(# (\w+\.py)\n.*?)^```", re.MULTILINE | re.DOTALL)
_PROMPT = re.compile(r"^(\w*)\$ (.*)\n", re.MULTILINE)
_RUNS_PYTHON = re.compile(r"^\w*\$ (?:\w+=\S+ )*(?:python|pytest) ", re.MULTILINE)
_SUBSCRIPTION = re.compile(r'node\.(?:subscribe|join)\("([^"]+)"')


def blocks(page: Path, kind: str) -> list[str]:
    return re.findall(rf"^```{kind}\n(.*?)^```", page.read_text("utf-8"), re.MULTILINE | re.DOTALL)


def files(page: Path) -> dict[str, str]:
    """The programs that a page shows, by their names."""
    return {name: source for source, name in _FILE.findall(page.read_text("utf-8"))}


def scenes(page: Path) -> list[str]:
    return [block for block in blocks(page, "console") if _RUNS_PYTHON.search(block)]


def _is_ready(script: Path, peer: zyre.Peer, observer: zyre.Node) -> bool:
    """Whether a program would get what the next one sends. Its node is visible before it subscribes or takes files."""
    source = script.read_text("utf-8")
    if "files.receive(" in source:  # a node does not announce this, so send it a file
        (transfer := observer.files.send(peer.uuid, script)).wait(PATIENCE)
        if list(transfer.results.values()) != ["done"]:
            return False
    return set(_SUBSCRIPTION.findall(source)) <= {*peer.groups, *patterns_of(peer)}


@dataclass
class Program:
    """A command in a terminal, which shows both its output and its errors."""

    process: subprocess.Popen
    terminal: Path

    @property
    def output(self) -> str:
        return self.terminal.read_text("utf-8")

    def has_printed(self, shown: str) -> bool:
        return bool(re.fullmatch(".*".join(map(re.escape, shown.split("..."))), self.output, re.DOTALL))

    def expect(self, shown: str) -> None:
        """Wait until the whole output is ``shown``."""
        with suppress(AssertionError):  # the assertion below has the better message
            until(lambda: self.has_printed(shown) or self.process.poll() is not None)
        assert self.has_printed(shown), f"{self.process.args[-1]}\nshould print:\n{shown}but prints:\n{self.output}"

    def finish(self, shown: str) -> None:
        code = self.process.wait(3 * PATIENCE)
        self.expect(shown)
        assert code == 0

    def kill(self) -> None:
        """End the command and its children."""
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


class Room:
    """Computers with the programs of a page and of the tutorial, in a cluster of their own."""

    def __init__(self, page: Path, folder: Path, python: Path | str = sys.executable) -> None:
        self._files, self._folder, self._python = files(page), folder, shlex.quote(str(python))
        self._programs: list[Program] = []
        self._seen: set[zyre.PeerId] = set()
        self._cluster, self._secret = uuid4().hex, uuid4().hex
        self.variables = {"ZYRE_INTERFACE": "lo", "ZYRE_CLUSTER": self._cluster}

    def __enter__(self) -> Room:
        return self

    def __exit__(self, *error: object) -> None:
        for program in self._programs:
            program.kill()

    def home_of(self, computer: str) -> Path:
        home = self._folder / (computer or "computer")
        if not home.exists():
            shutil.copytree(ROOT / "examples/tutorial", home)
            for name, source in self._files.items():
                (home / name).write_text(source, "utf-8")
            (home / ".zyre-secret").touch(0o600)
            (home / ".zyre-secret").write_text(self._secret)
        return home

    def node(self, secret: str = "") -> zyre.Node:
        return zyre.Node(interface="lo", cluster=self._cluster, secret=secret)

    def start(self, computer: str, command: str) -> Program:
        home, terminal = self.home_of(computer), self._folder / f"terminal-{len(self._programs)}"
        command = re.sub(r"^(pytest|uvicorn) ", r"python -m \1 ", command)
        command = re.sub(r"^((?:\w+=\S+ )*)python ", lambda found: f"{found[1]}exec {self._python} ", command)
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        terminal_like = {"PYTHONUNBUFFERED": "1", "PYTHONUTF8": "1", "COLUMNS": "80"}
        with terminal.open("w") as output:
            process = subprocess.Popen(
                ["sh", "-c", command],
                cwd=home,
                env=inherited | terminal_like | self.variables | {"HOME": str(home)},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        self._programs.append(Program(process, terminal))
        return self._programs[-1]

    def keep_running(self, computer: str, command: str) -> Program:
        """Start a program, and wait until other nodes can see it and its subscriptions."""
        scripts = [self.home_of(computer) / name for name in re.findall(r"python (\w+\.py)", command)]

        def is_ready(peer: zyre.Peer) -> bool:
            return peer.uuid not in self._seen and all(_is_ready(script, peer, observer) for script in scripts)

        with self.node(self._secret if "ZYRE_SECRET_FILE" in command else "") as observer:
            program = self.start(computer, command)
            until(lambda: program.process.poll() is not None or any(map(is_ready, observer.peers)))
            self._seen |= {peer.uuid for peer in observer.peers}
        return program

    def play(self, scene: str) -> None:
        """Run the commands of a scene, and compare all that they print with the page."""
        parts, running = _PROMPT.split(scene)[1:], []
        for computer, command, shown in zip(parts[::3], parts[1::3], parts[2::3], strict=True):
            if re.search("# (keeps running|waits)", command):
                running.append((self.keep_running(computer, command), command, shown))
            else:
                self.start(computer, command).finish(shown)
        for program, _, shown in running:
            program.expect(shown)
        for program, command, shown in running:
            if "# waits" in command:
                program.finish(shown)
            else:
                assert program.process.poll() is None, program.output
                assert program.has_printed(shown), program.output
