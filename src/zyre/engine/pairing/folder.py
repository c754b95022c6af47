"""The folder with a user's key and pairings. All processes of the user share it, also those under ``sudo``.

Every node reads this folder at its start, but few write to it. So the modules for writing are imported on first use.
"""

from __future__ import annotations

import errno
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final

from zyre.process.late_imports import delaying_forks
from zyre.support.disk.checked_format import format_checked, parse_checked
from zyre.support.disk.filelock import lock, unlock
from zyre.support.disk.textfiles import user_path
from zyre.support.environment import from_environment
from zyre.support.folders.changes import file_state
from zyre.support.system.users import give_to_owner_of, user_home

__all__ = ["KEY", "LIST", "PAIRINGS_VARIABLE", "PRIVATE", "PairingFolder", "folder_of_user"]

PAIRINGS_VARIABLE: Final = "ZYRE_PAIRINGS"
_NAME: Final = ".zyre-pairings"

#: The files of the folder. Only the existence of ``PRIVATE`` counts, so no damage can open a private computer.
KEY, LIST, PRIVATE = "key", "list", "private"
_LOCK: Final = "lock"
#: Seconds to wait for another process that changes the folder. It may have to sync a file to a slow card.
_LOCK_TIMEOUT: Final = 3.0
_LOCK_POLL_INTERVAL: Final = 0.005


def folder_of_user() -> PairingFolder | None:
    """The folder in ZYRE_PAIRINGS, or else the one in the user's home. None if the user has no home."""
    if chosen := from_environment(PAIRINGS_VARIABLE):
        return PairingFolder(os.path.abspath(user_path(chosen)))
    home = user_home()
    return None if home is None else PairingFolder(os.path.join(home, _NAME))


def _title_of(name: str) -> str:
    return f"zyre pairing {name} 1"


class PairingFolder:
    """Reads and writes the files of one folder. The methods that change it need ``locked``, and raise OSError."""

    def __init__(self, path: str) -> None:
        self.path = path

    def path_of(self, name: str) -> str:
        return os.path.join(self.path, name)

    def state_of(self, name: str) -> tuple[int, ...]:
        return file_state(self.path_of(name))

    def has(self, name: str) -> bool:
        """Whether a file exists. Raises OSError if that is unknown."""
        try:
            os.lstat(self.path_of(name))
        except FileNotFoundError, NotADirectoryError:
            return False
        return True

    def read(self, name: str) -> str | None:
        """The text of a file, or None if it is missing. Raises OSError, and ValueError if the file is damaged."""
        try:
            with open(self.path_of(name), "rb") as file:
                return parse_checked(file.read(), _title_of(name))
        except FileNotFoundError:
            return None

    def write(self, name: str, text: str, *, is_trial: bool = False) -> None:
        """Replace a file atomically. With ``is_trial``, only find out whether that would work."""
        with delaying_forks():
            from pathlib import Path

            from zyre.support.disk.syncing import write_file

        path = Path(self.path_of(f"{name}.trial" if is_trial else name))
        write_file(path, format_checked(_title_of(name), text), draft=path.with_suffix(".new"), for_folder_owner=True)
        if is_trial:
            path.unlink()

    def give_up(self, name: str, why: object, *, loss: str, remedy: str) -> None:
        """Set a damaged file aside, and report it."""
        from pathlib import Path

        from zyre.support.disk.damage import give_up

        give_up(Path(self.path_of(name)), why, loss=loss, remedy=remedy)

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Create the folder if it is missing, and keep other processes and threads from changing it."""
        with suppress(FileExistsError):
            os.makedirs(self.path, 0o700)
            with suppress(OSError):
                os.chmod(self.path, 0o700)  # a umask can take the owner's rights, too
            give_to_owner_of(os.path.dirname(self.path), self.path)
        try:
            descriptor = self._create_lock()
        except FileExistsError:
            descriptor = os.open(self.path_of(_LOCK), os.O_WRONLY)
        try:
            self._lock(descriptor)
            yield
        finally:
            with suppress(OSError):
                unlock(descriptor)  # a forked child may have the descriptor, too
            os.close(descriptor)

    def _lock(self, descriptor: int) -> None:
        for _ in range(round(_LOCK_TIMEOUT / _LOCK_POLL_INTERVAL)):
            try:
                return lock(descriptor)
            except BlockingIOError:
                time.sleep(_LOCK_POLL_INTERVAL)
            except OSError:  # some network drives have no locks
                return None
        raise OSError(errno.EBUSY, "another program keeps it locked", self.path)

    def _create_lock(self) -> int:
        with delaying_forks():
            from zyre.support.disk.syncing import create_private

        descriptor = create_private(self.path_of(_LOCK))
        give_to_owner_of(self.path, descriptor)
        return descriptor
