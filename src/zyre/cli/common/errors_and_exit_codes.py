"""Exit codes of all commands, and the conversion of exceptions to exit codes.

======  ==================================================================================================
code    meaning
======  ==================================================================================================
0       success (also if the reader of the output closes the pipe early)
1       no result: no peer was found, or not within the timeout
2       wrong usage, or an optional package is missing; nothing was done
3       a problem with the network or the disk
130     interrupted by Ctrl-C, after cleaning up
143     terminated by SIGTERM, after cleaning up
======  ==================================================================================================

Every code except 0 comes with a message on standard error. A traceback is a bug in zyre.
"""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from enum import IntEnum
from typing import IO, Any

import click

import zyre
from zyre.cli.common.line_wrapping import fit
from zyre.cli.common.terminal import say, warn
from zyre.support.disk.textfiles import home_advice
from zyre.support.installation import missing_module

__all__ = ["EPILOG", "ExitCode", "NoResult", "SystemFailure", "exit_codes"]

EPILOG = (
    "Exit codes: 0 success, 1 no result (no peer found, or timeout), 2 wrong usage, "
    "3 network or disk problem, 130 interrupted."
)

#: The error numbers for a full disk or quota. These errors have no file name if they come from a write to standard
#: output or to a temporary file.
_DISK_FULL_ERRORS = (errno.ENOSPC, errno.EFBIG, getattr(errno, "EDQUOT", errno.ENOSPC))
_OPTIONS = {
    "Node(interface='lo')": "--interface lo",
    "encrypted=False": "--plain",
    "connect(endpoint, public_key=...)": "--connect 'ENDPOINT|KEY'",
}


class ExitCode(IntEnum):
    """Exit codes of the commands."""

    SUCCESS = 0
    NO_RESULT = 1
    USAGE = 2
    SYSTEM_FAILURE = 3
    INTERRUPTED = 130
    TERMINATED = 143


class NoResult(click.ClickException):
    """The command had no result (exit code 1). The message gives the reason, and says what the user can do."""

    exit_code = ExitCode.NO_RESULT

    def show(self, file: IO[Any] | None = None) -> None:
        file = file or sys.stderr
        say(fit(f"zyre: {self.format_message()}", file), file)


class SystemFailure(NoResult):
    """The command failed because of the network or the disk."""

    exit_code = ExitCode.SYSTEM_FAILURE


class WrongUsage(click.UsageError):
    """A usage error with a message that is wrapped to the width of the terminal."""

    def format_message(self) -> str:
        """The message, as click prints it after "Error: "."""
        return fit(f"Error: {self.message}", sys.stderr).removeprefix("Error: ")

    def show(self, file: IO[Any] | None = None) -> None:
        # Always pass a file: by default, click would write UTF-8 even to an ASCII terminal.
        super().show(file or sys.stderr)


@contextmanager
def exit_codes() -> Iterator[None]:
    """Run a command in a ``with`` block. Exceptions become an exit code and at most one message."""
    try:
        yield
    except KeyboardInterrupt, click.Abort:
        # click raises Abort if the user presses Ctrl-C at a prompt.
        if sys.stderr.isatty():
            warn("")  # start a new line after the ^C that the terminal shows
        raise click.exceptions.Exit(ExitCode.INTERRUPTED) from None
    except click.NoSuchOption as error:
        message = error.format_message()
        if not error.option_name.startswith("--"):  # such as the -5 of "zyre state SHOW set temperature -5"
            message += " To pass a text that begins with '-', put '--' before it."
        raise WrongUsage(message, error.ctx) from None
    except click.UsageError as error:
        # Leave subclasses with their own ``show`` alone: they are ``WrongUsage`` already, or they print the help.
        if type(error).show is not click.UsageError.show:
            raise
        # click lists the choices of a missing argument on several lines
        raise WrongUsage(error.format_message().replace("\n\t", " "), error.ctx) from None
    except BrokenPipeError:
        _be_silent()
        raise click.exceptions.Exit(ExitCode.SUCCESS) from None
    except zyre.UsageError as error:
        raise WrongUsage(_for_the_shell(error)) from None
    except zyre.ResourceError as error:
        raise SystemFailure(_for_the_shell(error)) from None
    except zyre.ZyreError as error:
        raise NoResult(str(error)) from None
    except ModuleNotFoundError as error:
        if error.name not in sys.stdlib_module_names:
            raise
        raise WrongUsage(f"this needs {missing_module(error.name)}") from None
    except OSError as error:
        if error.filename is not None:
            raise SystemFailure(f"{error.filename}: {error.strerror}{home_advice(error)}") from None
        if error.errno not in _DISK_FULL_ERRORS:  # neither a named file nor a full disk, so it is a bug
            raise
        _be_silent()
        raise SystemFailure(f"cannot write: {error.strerror}") from None


def _for_the_shell(error: zyre.ZyreError) -> str:
    """Reword an error message of the library for users of the command line.

    Python arguments in the message are replaced by the equivalent options. If the error is caused by an unusable home
    folder, advice about that is added.
    """
    message = str(error)
    for argument, option in _OPTIONS.items():
        message = message.replace(argument, option)
    return message + home_advice(error)


def _be_silent() -> None:
    """After a closed pipe or a full disk, discard the output that is still buffered. Otherwise the interpreter would
    try to write it at exit, and report the error again."""
    nowhere = os.open(os.devnull, os.O_WRONLY)
    try:
        os.dup2(nowhere, sys.stdout.fileno())
    except OSError:  # standard output is not a file, as in tests
        pass
    finally:
        os.close(nowhere)
