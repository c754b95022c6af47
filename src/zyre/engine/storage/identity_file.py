"""Keeps the identity of a node in a file. Only one node at a time can use the file."""

from __future__ import annotations

import logging
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from zyre.engine import clock
from zyre.engine.earlier_nodes import name_holder
from zyre.engine.storage.identity import new_identity, new_incarnation
from zyre.engine.storage.zplfile import load_zpl, save_zpl
from zyre.errors import IdentityInUse, InvalidConfig, InvalidPeer, StoreError, ZyreError
from zyre.identity import PeerId
from zyre.support.disk import filelock
from zyre.support.disk.damage import DamagedSettings, keep_copy, report_damage
from zyre.support.disk.textfiles import make_folder_of
from zyre.wire.zpl import Setting

__all__ = ["REMEDY", "KeptIdentity"]

#: The advice in the error message if the identity file or the store cannot be used.
REMEDY = "choose a path at which this program can create files"
#: Seconds to wait for the lock, because a process that is about to end, or that was just forked, may still hold it.
_LOCK_TIMEOUT = 0.5
_LOCK_POLL_INTERVAL = 0.01

_log = logging.getLogger("zyre")

_UUID = "identity/uuid"
_INCARNATION = "identity/incarnation"


class KeptIdentity:
    """A node's identity, which is kept in a file, and the number of the node's present start (incarnation). The file is
    created if it does not exist.

    The file has the format ZPL. If you write it yourself, it needs only ``identity/uuid``. While a node uses the
    identity, it locks ``FILE.lock``; the operating system releases the lock when the process ends, even after a crash.
    ``FILE.spare`` is a backup, so that a node keeps its identity, and so its durable messages, if the file is damaged.

    Raises IdentityInUse if another node uses the identity, InvalidConfig if the file has a syntax error and no spare,
    and StoreError if it cannot be read or created.
    """

    def __init__(self, path: str | os.PathLike[str], wanted: PeerId | None = None) -> None:
        self.path = Path(path).absolute()
        self._spare = self.path.with_name(self.path.name + ".spare")
        self._lock: IO[bytes] | None = None
        self._owner = 0
        self._began_at = 0.0
        """Time at which the present start began; 0 until the file was read."""
        self.take()
        try:
            with self._as_store_error():
                is_kept = self.path.exists()
                self.uuid, last = self._restore(wanted) if is_kept else (wanted or new_identity(), 0)
                self.incarnation = new_incarnation(last)
                self._began_at = clock.now()
                try:
                    self._write(self.path, self.incarnation)
                    self._keep_spare()
                except OSError as error:
                    if not is_kept:
                        raise
                    # The disk may be full. Start the node anyway, so that it can deliver the messages that fill the
                    # disk. The file then lacks the new incarnation number, which matters only if the clock is set back
                    # before the next start.
                    _log.warning("the identity file %s cannot be updated: %s", self.path, error.strerror)
        except BaseException:
            self.release()
            raise

    @contextmanager
    def _as_store_error(self) -> Iterator[None]:
        """Raise StoreError, with the path, instead of the system's exceptions."""
        try:
            yield
        except ZyreError:
            raise
        except (OSError, ValueError) as error:  # ValueError: the path has a null character
            why = getattr(error, "strerror", None) or error
            raise StoreError(f"the identity file {self.path} cannot be used: {why}; {REMEDY}") from error

    def take(self) -> None:
        """Lock the identity, if it is not already locked. Raises StoreError, and IdentityInUse if another node has
        locked it."""
        if self._lock is not None:
            return
        with self._as_store_error():
            make_folder_of(self.path)
            file = self.path.with_name(self.path.name + ".lock").open("ab")  # Windows cannot truncate a locked file
        deadline = time.monotonic() + _LOCK_TIMEOUT
        while True:
            try:
                filelock.lock(file.fileno())
                break
            except BlockingIOError:
                if not time.monotonic() < deadline:
                    file.close()
                    name_holder(error := IdentityInUse(str(self.path)), error.path)
                    raise error from None
            except OSError:  # the drive has no locks
                file.close()
                with self._as_store_error():
                    raise
            time.sleep(_LOCK_POLL_INTERVAL)
        self._lock, self._owner = file, os.getpid()

    def _restore(self, wanted: PeerId | None) -> tuple[PeerId, int]:
        """Read the file, or its spare if it is damaged."""
        try:
            found = _read(self.path)
        except InvalidConfig as error:
            return self._replace_damaged(error, wanted)
        if wanted not in (None, found[0]):
            raise InvalidConfig(f"{self.path} holds the identity {found[0]}, and uuid= says {wanted}: give one of them")
        # A flipped bit looks like an edit. So obey the file, but name the identity that is about to be forgotten.
        if wanted is None and (spare := self._read_spare()) and spare[0] != found[0]:
            _log.warning(
                "%s has the identity %s, which is used, but its spare had %s; unless you have changed the identity, "
                "one of the two files was damaged", self.path, found[0], spare[0],
            )  # fmt: skip
        return found

    def _replace_damaged(self, error: InvalidConfig, wanted: PeerId | None) -> tuple[PeerId, int]:
        """Return the identity to use instead of a file that cannot be read. Raises ``error`` if there is none."""
        found = self._read_spare()
        if found is None or wanted not in (None, found[0]):
            # Without its spare, a file with a syntax error may be some other file of the user.
            if wanted is None or not isinstance(error, DamagedSettings):
                raise error
            found = wanted, 0
        why = error.why if isinstance(error, DamagedSettings) else str(error).removeprefix(f"{self.path}: ")
        kept = keep_copy(self.path.resolve(), link=True)
        loss = f"nothing is lost, and the node keeps its identity {found[0]}"
        report_damage(self.path, why, loss=loss, remedy="For another identity, edit or delete the file", kept=kept)
        return found

    def _read_spare(self) -> tuple[PeerId, int] | None:
        with suppress(OSError, InvalidConfig):
            return _read(self._spare)
        return None

    def _keep_spare(self) -> None:
        spare = self._read_spare()
        if spare is None or spare[0] != self.uuid:
            self._write(self._spare, self.incarnation)

    def _write(self, path: Path, incarnation: int) -> None:
        root = Setting()
        root.put(_UUID, str(self.uuid))
        root.put(_INCARNATION, str(incarnation))
        save_zpl(root, path)

    def release(self) -> None:
        """Unlock the identity, so that other nodes can use it. Further calls do nothing.

        In leader elections, a node derives its term numbers from its incarnation number and the time since its start.
        Terms must keep rising after a restart, even if the clock was set back. So the running time is added to the
        incarnation number in the file.
        """
        if self._lock is not None and self._owner == os.getpid():
            if self._began_at:
                with suppress(OSError, ZyreError):
                    if _read(self.path)[0] == self.uuid:  # the file may have another node's identity by now
                        self._write(self.path, self.incarnation + round((clock.now() - self._began_at) * 1e9))
            # Unlock the file explicitly. Closing it is not enough if a process that was just forked has a copy of the
            # descriptor.
            filelock.unlock(self._lock.fileno())
        self.abandon()

    def abandon(self) -> None:
        """In a forked child process, close the copy of the lock file. The parent process keeps the lock."""
        if self._lock is not None:
            self._lock.close()
            self._lock = None


def _read(path: Path) -> tuple[PeerId, int]:
    """Return the identity in a file, and the number of its last start. Raises OSError, InvalidConfig."""
    remedy = "Restore it from a backup, or move it away for a new identity, to which no earlier message is delivered"
    settings = load_zpl(path, loss="the identity of the node is unknown", remedy=remedy)
    try:
        uuid = PeerId.parse(settings.get(_UUID))
        last = int(settings.get(_INCARNATION, "0"))
    except InvalidPeer, ValueError:
        raise InvalidConfig(f"{path}: {_UUID} is to be 32 hexadecimal digits, {_INCARNATION} a number") from None
    return uuid, last
