"""Functions that print to standard output and standard error, and escape control characters.

Names and messages from peers could contain escape sequences that control the terminal, or line breaks that forge a line
of output. So commands print only with these functions, or with the console of ``tables``.
"""

from __future__ import annotations

import codecs
import io
import logging
import os
import shutil
import sys
import threading
from typing import IO, Any

import click

from zyre.cli.common.windows_streams import reopen_redirected_streams
from zyre.support.log_shield import escape_record, safe_traceback
from zyre.support.plain_text import SafeText, safe
from zyre.support.system.terminal_encoding import substitute

__all__ = [
    "ask_secret",
    "confirm",
    "guard_streams",
    "is_interactive",
    "line_eraser",
    "say",
    "styled",
    "warn",
    "write_data",
]

#: Name of the codec error handler that substitutes characters which the encoding of the terminal lacks.
_SUBSTITUTE = "zyre.substitute"


def say(text: str, file: IO[Any] | None = None) -> None:
    """Print ``text`` with its control characters escaped. Line breaks are escaped, too, unless ``safe_join`` has
    inserted them."""
    click.echo(safe(text), file or sys.stdout)  # without a file, click would write UTF-8 to an ASCII terminal


def warn(text: str) -> None:
    """Like ``say``, on standard error."""
    say(text, sys.stderr)


def styled(text: str, **style: Any) -> str:
    """Apply a click style, such as a colour, to ``text``. ``say`` removes the style again if it prints to a pipe."""
    return text if "NO_COLOR" in os.environ else SafeText(click.style(safe(text), **style))


def line_eraser() -> str:
    """Return the characters that erase the current line. On Windows, they overwrite it with spaces, because the classic
    console would print an escape sequence literally."""
    return f"\r{' ' * (shutil.get_terminal_size().columns - 1)}\r" if sys.platform == "win32" else "\r\x1b[2K"


def is_interactive() -> bool:
    """Whether a person can answer questions. A script with a pipe, or a service, must not be asked to admit anybody."""
    return all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout))


def confirm(question: str) -> bool:
    """Ask for yes or no. Raises click.Abort."""
    return click.confirm(safe(question), default=False)


def ask_secret(name: str) -> str:
    """Ask for a password without showing it. Raises click.Abort."""
    return str(click.prompt(safe(name), hide_input=True, err=True))


def write_data(data: bytes) -> None:
    """Write bytes to standard output and flush them, because another program may be waiting for them. A pipe gets the
    bytes unchanged; a terminal gets them as escaped text."""
    if sys.stdout.isatty():
        for line in data.decode("utf-8", "replace").removesuffix("\n").split("\n"):
            say(line)
    else:
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()


def guard_streams() -> None:
    """Make the standard streams safe for texts from peers, also where other code does the printing.

    Control characters are escaped in uncaught exceptions and in the log lines of other packages.
    """
    if sys.platform == "win32":
        reopen_redirected_streams()
    codecs.register_error(_SUBSTITUTE, _substitute_lacking)
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):  # its encoding may lack characters of a peer's name
            stream.reconfigure(errors=_SUBSTITUTE)
    sys.excepthook = lambda kind, error, traceback: _print_uncaught(error)
    threading.excepthook = lambda uncaught: _print_uncaught(uncaught.exc_value)
    if logging.lastResort is not None:
        logging.lastResort.addFilter(escape_record)


def _substitute_lacking(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeEncodeError)
    return substitute(error.object[error.start : error.end]), error.end


def _print_uncaught(error: BaseException | None) -> None:
    if error is not None and not isinstance(error, SystemExit):
        warn(safe_traceback(error))
