"""Reads keys from the terminal, and restores the terminal at the end.

The table uses the terminal's alternate screen, so the user's earlier output reappears afterwards. Ctrl-C and other
signals work as usual. Ctrl-Z restores the terminal until the program continues.
"""

from __future__ import annotations

import errno
import os
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType, TracebackType
from typing import Any, Final

from rich.console import Console

from zyre.cli.top.key_codes import KeyParser

__all__ = ["Terminal"]

#: Seconds to wait for the rest of an escape sequence. If nothing follows, the user has pressed Escape.
_ESCAPE_TIMEOUT: Final = 0.05
#: Polling interval in seconds for keys on Windows, where a program cannot wait for a key with a timeout.
_KEY_POLL_INTERVAL: Final = 0.05
#: The names of special keys on Windows, by the second of the two codes that such a key sends.
_WINDOWS_KEYS: Final = {
    "H": "up", "P": "down", "I": "page up", "Q": "page down", "G": "home", "O": "end",
}  # fmt: skip


class Terminal:
    """The terminal while a full-screen program runs, in a ``with`` block. If the terminal is gone, for example because
    the user has closed its window, the block ends without an exception."""

    def __init__(self, console: Console) -> None:
        self._console = console
        self._parser = KeyParser()
        self._modes: list[Any] | None = None
        self._handler: Any = None
        self._is_suspended = False

    def __enter__(self) -> Terminal:
        self._take()
        if hasattr(signal, "SIGTSTP"):
            self._handler = signal.signal(signal.SIGTSTP, self._on_suspend)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool:
        try:
            self._give_back()
        except OSError as gone:
            if not _is_gone(gone):
                raise
            error = error or gone
        finally:
            if hasattr(signal, "SIGTSTP"):
                signal.signal(signal.SIGTSTP, self._handler)
        return _is_gone(error)

    def _take(self) -> None:
        if sys.platform != "win32":
            import termios

            descriptor = sys.stdin.fileno()
            self._modes = termios.tcgetattr(descriptor)
            modes = termios.tcgetattr(descriptor)
            modes[3] &= ~(termios.ICANON | termios.ECHO)
            modes[6][termios.VMIN], modes[6][termios.VTIME] = 1, 0
            modes[6][termios.VQUIT] = b"\0"  # Ctrl-\ would end the program without restoring the terminal
            termios.tcsetattr(descriptor, termios.TCSADRAIN, modes)
        self._console.set_alt_screen(True)
        self._console.show_cursor(False)
        self._console.file.flush()

    def _give_back(self) -> None:
        try:
            self._console.show_cursor(True)
            self._console.set_alt_screen(False)
            self._console.file.flush()
        finally:
            if sys.platform != "win32" and self._modes is not None:
                import termios

                try:
                    termios.tcsetattr(sys.stdin.fileno(), termios.TCSADRAIN, self._modes)
                except termios.error as error:
                    raise OSError(*error.args) from None

    @contextmanager
    def lent(self) -> Iterator[None]:
        """Let another program use the terminal. Ctrl-C ends only that program, and Ctrl-Z stops both."""
        self._give_back()
        # Ignore Ctrl-C with an empty handler, not with SIG_IGN. The other program would inherit SIG_IGN, and then
        # Ctrl-C could not end it.
        interrupt = signal.signal(signal.SIGINT, lambda number, frame: None)
        if hasattr(signal, "SIGTSTP"):
            signal.signal(signal.SIGTSTP, signal.SIG_DFL)
        try:
            yield
        finally:
            signal.signal(signal.SIGINT, interrupt)
            if hasattr(signal, "SIGTSTP"):
                signal.signal(signal.SIGTSTP, self._on_suspend)
            self._take()

    # -- Ctrl-Z --------------------------------------------------------------------------------------------------------

    def _on_suspend(self, number: int, frame: FrameType | None) -> None:
        # the signal may interrupt a redraw, so only set a flag; ``read`` suspends the process
        self._is_suspended = True

    def _suspend(self) -> None:
        """Stop the process after Ctrl-Z, and continue after ``fg``."""
        self._is_suspended = False
        self._give_back()
        signal.signal(signal.SIGTSTP, signal.SIG_DFL)
        os.kill(os.getpid(), signal.SIGTSTP)
        signal.signal(signal.SIGTSTP, self._on_suspend)
        self._take()

    # -- keys ----------------------------------------------------------------------------------------------------------

    @property
    def size(self) -> tuple[int, int]:
        """Width and height in characters. The user can change it at any time."""
        try:
            size = os.get_terminal_size(sys.stdout.fileno())
        except OSError:
            return 80, 24
        return max(20, size.columns or 80), max(4, size.lines or 24)

    def read(self, seconds: float) -> list[str] | None:
        """Wait for keys, and return them. Returns None if the program was stopped and continues, so that everything
        must be drawn again."""
        if sys.platform == "win32":
            return _read_windows(seconds)
        keys = self._read_once(seconds)
        if self._parser.is_waiting:
            keys += self._read_once(_ESCAPE_TIMEOUT) or self._parser.flush()
        if self._is_suspended:
            self._suspend()
            return None
        return keys

    def _read_once(self, seconds: float) -> list[str]:
        import select

        descriptor = sys.stdin.fileno()
        if not select.select([descriptor], [], [], seconds)[0]:
            return []
        data = os.read(descriptor, 1024)
        if not data:
            raise EOFError
        return self._parser.feed(data)


def _is_gone(error: BaseException | None) -> bool:
    """Whether an error says that the terminal does not exist any more."""
    return isinstance(error, EOFError) or (isinstance(error, OSError) and error.errno == errno.EIO)


def _read_windows(seconds: float) -> list[str]:
    import msvcrt

    console: Any = msvcrt  # type checkers on other systems do not know its functions
    deadline = time.monotonic() + seconds
    parser, keys = KeyParser(), []
    while not console.kbhit():
        if time.monotonic() > deadline:
            return []
        time.sleep(_KEY_POLL_INTERVAL)
    while console.kbhit():
        character = console.getwch()
        if character in ("\0", "\xe0"):
            keys.append(_WINDOWS_KEYS.get(console.getwch(), ""))
        else:
            keys += parser.feed(character.encode()) or parser.flush()
    return [key for key in keys if key]
