"""Runs a program for a batch of events, without a shell.

The arguments never change. Names of peers are untrusted input, so they are passed only as data: in the environment, and
as JSON on standard input.

Environment variables cannot hold NUL characters, so these are removed there; standard input keeps them. On Windows,
PYTHONIOENCODING is set so that Python programs read the input as UTF-8, and a program that times out is killed without
a SIGTERM first.

A timeout ends the program and its children, except for children that have started their own session or process group.
If our own process is killed with SIGKILL, the program keeps running.
"""

from __future__ import annotations

import os
import secrets
import shutil
import signal
import sys
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import IO, Any, Final

from zyre.errors import InvalidConfig
from zyre.events import Refused
from zyre.support.disk.temporary import temporary_file
from zyre.support.system.command_lines import quote
from zyre.support.system.processes import UserProgram
from zyre.triggers.machine import Batch
from zyre.triggers.rule import KINDS

__all__ = ["Program", "Run", "runnable", "signal_name"]

#: Seconds between SIGTERM and SIGKILL, for a program that takes too long.
_KILL_DELAY: Final = 2.0
#: Longest time in seconds between two checks whether the program has ended.
_MAX_POLL_INTERVAL: Final = 0.05
#: Maximum size, in bytes, of a message that is also passed in an environment variable. The environment's size is
#: limited, so larger messages are only on standard input.
_MAX_ENVIRONMENT_CONTENT_BYTES: Final = 32 * 1024
_WINDOWS_PROGRAMS: Final = (".exe", ".com", ".bat", ".cmd")
_BOM: Final = b"\xef\xbb\xbf"


@dataclass(frozen=True, slots=True)
class Run:
    """How a program has ended."""

    events: int
    """Number of events that the program got."""
    dropped: int
    """Number of earlier events that were dropped because the queue was full."""
    seconds: float
    code: int | None
    """The exit code, negative for a signal. None if the program could not be started."""
    trouble: str = ""
    """What went wrong, in words. Empty if the exit code is 0."""


class Program:
    """A program with fixed arguments. Each run may take ``timeout`` seconds. Raises InvalidConfig if the program cannot
    be run."""

    def __init__(self, command: Sequence[str], timeout: float, stdout: IO[Any] | None = None) -> None:
        self.name = os.path.basename(command[0]) if command else ""
        self.mark = secrets.token_hex(8)
        """A random token that the program gets in its environment. Nodes that the program starts put the token into a
        header, so that the trigger can recognise their events.
        """
        self._command = runnable(command)
        self._timeout = timeout
        self._stdout = stdout
        self._stopping = threading.Event()

    def run(self, batch: Batch) -> Run:
        """Run the program to its end."""
        began = time.monotonic()
        variables = _variables(batch) | {"TRIGGER": self.mark}
        try:
            with _input_file() as lines:
                lines.write(b"".join(item.line for item in batch.items))
                lines.seek(0)
                # C programs often end a message with NUL, which a variable cannot hold. Remove it instead of replacing
                # it.
                process = UserProgram(self._command, variables, nul="", stdin=lines, stdout=self._stdout)
        except OSError as error:
            return Run(len(batch.items), batch.dropped, 0.0, None, f"cannot be started: {error.strerror}")
        trouble = ""
        if not self._wait(process, began + self._timeout):
            trouble = f"was ended after {time.monotonic() - began:.1f} s, with its children"
            if _waits_for_terminal(process):
                trouble = "was ended, because it asked for input at the terminal"
            _end(process)
        code = process.wait()
        if code and not trouble:
            trouble = f"failed with exit code {code}" if code > 0 else f"was ended by {signal_name(-code)}"
        return Run(len(batch.items), batch.dropped, time.monotonic() - began, code, trouble)

    def _wait(self, process: UserProgram, deadline: float) -> bool:
        """Wait for the program to exit, and return True if it does. Returns False if the caller has to end the program,
        because the deadline has passed, ``stop`` was called, or the program is blocked on the terminal.
        """
        pause = 0.001
        while not _has_ended(process):
            left = deadline - time.monotonic()
            if left <= 0 or self._stopping.wait(min(pause, left)) or _waits_for_terminal(process):
                return _has_ended(process)
            pause = min(2 * pause, _MAX_POLL_INTERVAL)
        return True

    def stop(self) -> None:
        """End the program if it runs, and its children. Any thread may call this."""
        self._stopping.set()


def runnable(command: Sequence[str]) -> list[str]:
    """Return the command with the full path of its program. A script without a ``#!`` line is run by ``/bin/sh``, as it
    would be in a terminal. Raises InvalidConfig with the cause if the program cannot be run.
    """
    if not command:
        raise InvalidConfig("name a program to run, as in: zyre on exit -- ./wake-me.sh")
    path = shutil.which(command[0])
    if path is None:
        raise InvalidConfig(f"{command[0]}: {_why_not_found(command[0])}")
    if os.name == "nt":
        if not path.lower().endswith(_WINDOWS_PROGRAMS):
            raise InvalidConfig(f"{command[0]}: {_needs_interpreter(command[0])}")
        return [os.path.abspath(path), *command[1:]]
    try:
        with open(path, "rb") as file:
            first = file.readline(4096)
    except PermissionError:  # a program like sudo, which may be run but not read
        return [os.path.abspath(path), *command[1:]]
    if first.startswith(_BOM):
        raise InvalidConfig(f"{command[0]} begins with a byte order mark; save it as UTF-8 without one")
    if first.startswith(b"#!"):
        words = first[2:].strip(b" \t\n").split()
        interpreter = os.fsdecode(words[0]) if words else ""
        if interpreter.endswith("\r") or first.endswith(b"\r\n"):
            raise InvalidConfig(f"{command[0]} has line ends of Windows; save it with line ends of Unix (LF)")
        if not os.path.exists(interpreter):
            raise InvalidConfig(f"{command[0]} needs {interpreter!r}, which does not exist")
    elif b"\0" not in first:
        return ["/bin/sh", os.path.abspath(path), *command[1:]]
    return [os.path.abspath(path), *command[1:]]


def _why_not_found(name: str) -> str:
    if os.path.isdir(name):
        return "this is a folder, not a program"
    if os.path.isfile(name):
        if os.name == "nt" and not name.lower().endswith(_WINDOWS_PROGRAMS):
            return _needs_interpreter(name)
        if os.path.basename(name) == name:
            return f"no such command; for the file in this folder, write ./{name}"
        return f"the file may not be run; allow it with: chmod +x {quote(name)}"
    return "no such program"


def _needs_interpreter(name: str) -> str:
    interpreter = "powershell -File" if name.lower().endswith(".ps1") else "python"
    return f"Windows starts only programs and batch files; name the interpreter, as in: {interpreter} {quote(name)}"


def _input_file() -> IO[bytes]:
    """Create a temporary file for the program's standard input. With a pipe, we would block if the program never read
    it.
    """
    return temporary_file(is_small=True)


def _variables(batch: Batch) -> dict[str, str | None]:
    """The first event, as variables of the environment."""
    first = batch.items[0]
    event = first.event
    content: tuple[bytes, ...] = getattr(event, "content", ())
    is_short = len(content) == 1 and len(content[0]) <= _MAX_ENVIRONMENT_CONTENT_BYTES
    return {
        "EVENT": next(name for name, kind in KINDS.items() if isinstance(event, kind)),
        "NAME": event.name,
        "PEER": str(event.peer),
        "ADDRESS": first.address or getattr(event, "address", ""),
        "GROUP": getattr(event, "group", ""),
        "SITE": getattr(event, "site", ""),
        "REASON": event.code if isinstance(event, Refused) else getattr(event, "reason", ""),
        "COUNT": str(len(batch.items)),
        "DROPPED": str(batch.dropped),
        "CONTENT": content[0].decode("utf-8", "replace") if is_short else None,
    }


def signal_name(number: int) -> str:
    """The name of a signal. Most real-time signals have none."""
    try:
        return signal.Signals(number).name
    except ValueError:
        return f"signal {number}"


def _end(process: UserProgram) -> None:
    """End a program and its children: first with SIGTERM, then with SIGKILL."""
    if sys.platform == "win32":
        process.kill_all()
        return
    _signal_group(process.pid, signal.SIGTERM)
    _signal_group(process.pid, signal.SIGCONT)  # a stopped program handles SIGTERM only after this
    deadline = time.monotonic() + _KILL_DELAY
    # ``_has_ended`` does not reap the program, so it remains a zombie and the system cannot reuse its process id. The
    # SIGKILL below therefore cannot hit an unrelated process.
    while time.monotonic() < deadline and not _has_ended(process):
        time.sleep(0.01)
    process.kill_all()


def _has_ended(process: UserProgram) -> bool:
    if not hasattr(os, "waitid"):  # Windows
        return process.poll() is not None
    try:
        return os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None
    except ChildProcessError:  # this process ignores SIGCHLD, so the system has already reaped the child
        return True


def _waits_for_terminal(process: UserProgram) -> bool:
    """Whether the program was stopped by SIGTTIN or SIGTTOU. This happens when it tries to use the terminal, because it
    runs in a background process group.
    """
    if not hasattr(os, "waitid"):
        return False
    try:
        found = os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return False
    return found is not None and found.si_status in (signal.SIGTTIN, signal.SIGTTOU)


def _signal_group(group: int, number: signal.Signals) -> None:
    try:
        os.killpg(group, number)
    except ProcessLookupError, PermissionError:  # all have ended
        pass
