"""Texts that outlets could take for code, and commands that run beside a peer with such texts."""

import json
import os
import re
import signal
import subprocess
import sys
import threading
from contextlib import ExitStack, suppress
from functools import cached_property

import click

import zyre
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.cli import cli

#: Sets the title of the window, begins a C1 sequence, reverses the text, and forges a line. The rest has a meaning for
#: rich, ``format``, ``logging``, HTML and shells, or is not ASCII.
_AWKWARD = "\x1b]0;t\x07\x9b\u202e\r\nforged [b]{0}%s<i>'$(x) \u732b"
_BEGINNING = r"\x1b]0;t\x07\x9b\u202e"
_BEGINNING_IN_JSON = r"\u001b]0;t\u0007\u009b\u202e"
NAME, GROUP, HEADER, FILE, ERROR, TEXT = (word + _AWKWARD for word in ("nam", "grp", "hdr", "fil", "err", "txt"))
#: Colours and cursor movements of zyre itself.
_OWN_CODES = re.compile(r"\x1b\[[\d;?]*[A-Za-z]")


def shown(text, as_json=False):
    """The beginning of one of the texts, as an outlet must show it."""
    return text[:3] + (_BEGINNING_IN_JSON if as_json else _BEGINNING)


def assert_harmless(output):
    assert not re.search("[\0\x1b\x07\x9b\u202e\ud800-\udfff]|[\r\n]forged", output), ascii(output)


def all_commands(command=cli, words=()):
    """Yield the name of each command of the parser, such as ``jobs put``."""
    if not isinstance(command, click.Group):
        yield " ".join(words)
        return
    context = click.Context(command)
    for name in command.list_commands(context):
        yield from all_commands(command.get_command(context, name), (*words, name))


class Running:
    """A command that prints to a ``terminal``, to a ``pipe`` for ASCII, or as ``json`` to a pipe."""

    def __init__(self, arguments, mode, typed):
        self._mode, self._data = mode, b""
        source, sink = os.openpty() if mode == "terminal" else os.pipe()
        settings = {"COLUMNS": "1500", "TERM": "xterm", "PYTHONIOENCODING": "utf-8" if mode == "terminal" else "ascii"}
        command = [sys.executable, "-m", "zyre", *map(str, arguments)]
        self._process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=sink, stderr=sink, env=os.environ | settings
        )
        os.close(sink)
        with self._process.stdin as keys:
            keys.write(typed.encode())
        self._reader = threading.Thread(target=self._read, args=(source,))
        self._reader.start()

    def _read(self, source):
        with open(source, "rb", buffering=0) as file, suppress(OSError):  # a terminal ends with an error
            while data := file.read(1 << 16):
                self._data += data

    @property
    def output(self):
        return _OWN_CODES.sub("", self._data.decode("utf-8", "surrogateescape"))

    def find(self, pattern):
        """Wait for a pattern in the output, and return the text that it matches."""
        until(lambda: re.search(pattern, self.output) or not self._reader.is_alive(), f"{pattern} is shown")
        found = re.search(pattern, self.output)
        assert found, f"ended without {pattern}"
        return found[0]

    def shows(self, *texts):
        """Wait until the texts were shown. With ``--json``, errors and the log still are lines for people."""
        for text in texts:
            self.find("|".join(map(re.escape, {shown(text), shown(text, self._mode == "json")})))
        return self

    def wait(self):
        self._process.wait(PATIENCE)
        return self

    def stop(self):
        """End the command, and check all its output."""
        self._process.send_signal(signal.SIGTERM)
        try:
            self.wait()
        finally:
            self._process.kill()
            self._reader.join()
            print(ascii(self.output))
        assert_harmless(self.output)
        assert "Traceback" not in self.output
        for line in self.output.split("\n"):
            if self._mode == "json" and line.startswith("{"):
                json.loads(line)
        assert self._mode != "pipe" or self.output.isascii()
        assert not re.search(r"\\u(2026|201[cd]|25..)", self.output), "zyre's own punctuation or drawing is escaped"
        return self


class Scene(ExitStack):
    """A network of its own on loopback. ``used`` has the names of the commands that were started."""

    def __init__(self, mode, port, folder):
        super().__init__()
        self.mode, self.port, self.folder, self.used = mode, port, folder, set()

    def node(self, name=NAME, **options):
        options = {"groups": ["G", GROUP], "headers": {HEADER: TEXT}, "port": self.port} | options
        return self.enter_context(zyre.Node(name, interface="lo", **options))

    @cached_property
    def peer(self):
        return self.node()

    @cached_property
    def file(self):
        """A file with an awkward name, alone in its folder."""
        path = self.folder / "source" / FILE
        path.parent.mkdir()
        path.write_text("content")
        os.utime(path, (1e9, 1e9))
        return path

    def run(self, command, *arguments, words=None, typed=""):
        """Start a command that has no node. ``words`` are typed in the place of its name."""
        self.used.add(command)
        arguments = [*(words or command.split()), *["--json"] * (self.mode == "json"), *arguments]
        running = Running(arguments, self.mode, typed)
        self.callback(running.stop)
        return running

    def join(self, command, *arguments, **options):
        """Start a command beside ``peer``."""
        assert self.peer is not None
        return self.run(command, "--interface", "lo", "--port", self.port, "--name", command, *arguments, **options)

    def meet(self, command):
        """Wait until ``peer`` knows the node of a command, and return it."""
        return self.peer.wait_for(command, timeout=PATIENCE)
