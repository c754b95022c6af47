"""Starts the programs of users with texts of peers, and ends them together with their children."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import PureWindowsPath
from typing import Any, Final

from zyre.support.environment import environment_with
from zyre.support.system.command_lines import in_double_quotes

__all__ = ["WITHOUT_CTRL_C", "UserProgram"]

#: The ``creationflags`` of a child that Ctrl-C must not reach. Windows ignores ``start_new_session``.
WITHOUT_CTRL_C: Final[int] = getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0)

_BATCH_FILES: Final = (".bat", ".cmd")
#: cmd.exe inserts the value of %NAME% before it reads a line, and then obeys these characters.
_SYNTAX_OF_CMD: Final = re.compile(r'[&|<>^%"!()\x01-\x1f]')


class UserProgram(subprocess.Popen[bytes]):
    """A program in a process group of its own, which Ctrl-C does not reach. A ``command`` that is one text is for the
    shell. ``texts`` and ``nul`` are those of ``environment_with``, and ``options`` those of Popen. Raises OSError."""

    def __init__(
        self, command: str | Sequence[str], texts: Mapping[str, str | None], nul: str = "\ufffd", **options: Any
    ) -> None:
        if sys.platform == "win32" and os.name == "nt":  # pragma: no cover  (tests/systems/wine)
            from zyre.support.system.windows_jobs import CREATE_SUSPENDED, Job

            command, texts = _for_windows(command, texts)
            options["creationflags"] = WITHOUT_CTRL_C | CREATE_SUSPENDED
            super().__init__(command, shell=isinstance(command, str), env=environment_with(texts, nul), **options)
            self._job = Job(self._handle)
            return
        # A new session delays the start on a busy computer: Linux schedules each session like one program, and a new
        # session comes last.
        options["process_group"] = None if options.get("start_new_session") else 0
        super().__init__(command, shell=isinstance(command, str), env=environment_with(texts, nul), **options)

    def kill_all(self) -> None:
        """End the program and its children at once."""
        if sys.platform == "win32" and os.name == "nt":  # pragma: no cover
            self._job.kill()
            self.kill()
            return
        with suppress(ProcessLookupError, PermissionError):  # all have ended
            os.killpg(self.pid, signal.SIGKILL)


def _for_windows(
    command: str | Sequence[str], texts: Mapping[str, str | None]
) -> tuple[str | Sequence[str], Mapping[str, str | None]]:
    """If cmd.exe reads the command, keep it from taking arguments and variables for code."""
    if not isinstance(command, str):
        program = PureWindowsPath(command[0].lower())
        if program.suffix in _BATCH_FILES:
            command = " ".join(
                word if re.fullmatch(r"[\w:./\\-]+", word) else in_double_quotes(word) for word in command
            )
        elif program.stem != "cmd":
            return command, texts
    harmless = {name: text and _SYNTAX_OF_CMD.sub("_", text) for name, text in texts.items()}
    return command, harmless | {f"UNCHANGED_{name}": text for name, text in texts.items()}
