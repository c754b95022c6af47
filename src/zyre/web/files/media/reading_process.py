"""The child process of ``read_apart``. Requests and answers are pickles on its standard input and output."""

from __future__ import annotations

import faulthandler
import os
import pickle
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from zyre.support.installation import missing_module
from zyre.web.files.media.reading import IDLE_SECONDS, Unreadable

#: Memory limit of this process. A slide with a photo of 50 megapixels needs less than half of it.
_MAX_MEMORY_BYTES: Final = 640 << 20


def _limit_memory() -> None:
    if sys.platform == "linux":
        import resource

        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # C libraries abort when out of memory; write no core dump
        with suppress(ValueError):  # a lower limit is set already
            resource.setrlimit(resource.RLIMIT_DATA, (_MAX_MEMORY_BYTES, _MAX_MEMORY_BYTES))
    elif sys.platform == "win32":
        from zyre.support.system.windows_jobs import limit_own_memory

        limit_own_memory(_MAX_MEMORY_BYTES)


def _end_after(seconds: float) -> None:
    """Make this process exit after ``seconds``, replacing any earlier deadline. faulthandler's watchdog thread works
    even while C code hangs, and even if the server was killed."""
    faulthandler.dump_traceback_later(seconds, exit=True)


def _answer(function: Callable[..., object], arguments: tuple[Any, ...]) -> object:
    try:
        return function(*arguments)
    except Unreadable as error:
        return error
    except ModuleNotFoundError as error:
        return Unreadable(f"the computer lacks {missing_module(error.name, 'web')}")
    except MemoryError:
        return Unreadable("it needs too much memory")
    except Exception as error:  # libraries raise errors of any type for damaged files
        return Unreadable(getattr(error, "strerror", None) or "it is damaged")


def _serve() -> None:
    _limit_memory()
    with os.fdopen(os.dup(sys.stdout.fileno()), "wb") as answers, suppress(EOFError):
        os.dup2(sys.stderr.fileno(), sys.stdout.fileno())  # a library's output must not mix with the answers
        while True:
            _end_after(2 * IDLE_SECONDS)
            function, arguments, seconds = pickle.load(sys.stdin.buffer)
            _end_after(seconds)
            pickle.dump(_answer(function, arguments), answers)
            answers.flush()


if __name__ == "__main__":
    _serve()
