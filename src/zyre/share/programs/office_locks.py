"""Mirrors the lock files of office programs to the other members, so that a second user of a document is warned.

Lock files are not shared like other files, because a lock must disappear when its computer does. Instead, they are
leases: each node regularly announces its own locks, and the other members keep local copies only while that node is
connected and renews them.
"""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final
from zlib import crc32

from zyre.share.wire import ShareRequest, is_valid_path
from zyre.support.disk.busy_files import remove_file, rename_to_new
from zyre.support.disk.file_attributes import if_supported
from zyre.support.disk.user_files import open_user_file
from zyre.support.system.dates import set_file_time

if TYPE_CHECKING:
    from zyre.identity import PeerId
    from zyre.share.disk import Disk
    from zyre.share.own_node import Members

__all__ = ["OfficeLocks"]

#: Matches the lock files of LibreOffice and of Microsoft Office, and captures the document's name. Word leaves out the
#: first letters of that name.
_LOCK: Final = re.compile(r"\.~lock\.(.+)#|~\$(.+)")
#: Seconds between two announcements of a node's locks, and seconds after the last announcement until they expire.
_RENEW_INTERVAL: Final = 25.0
_LEASE_SECONDS: Final = 100.0
#: Maximum number of locks from one node, and maximum size of each in bytes. A lock file contains only the names of a
#: user and a computer, in about 200 bytes.
_MAX_LOCKS: Final = 200
_MAX_LOCK_BYTES: Final = 1024
#: Copies of remote locks get a modification time in this range, on 1 January 2000. This timestamp distinguishes them
#: from the locks of local programs, even after a crash. Only even seconds are used, because FAT cannot store odd ones.
_TIMES_OF_COPIES: Final = range(946_684_800, 946_684_800 + 86_400, 2)


def _is_lock(path: str) -> bool:
    return _LOCK.fullmatch(path.rpartition("/")[2]) is not None


def _has_document(lock: str, files: Collection[str]) -> bool:
    folder, slash, name = lock.rpartition("/")
    if (found := _LOCK.fullmatch(name)) is None:
        return False
    document = found[1] or found[2]
    return folder + slash + document in files or any(
        path.endswith(document) and path.rpartition("/")[0] == folder for path in list(files)
    )


class OfficeLocks:
    """The office locks of one shared folder. ``files`` has its shared files; locks of other files are not announced."""

    def __init__(self, disk: Disk, members: Members, files: Collection[str], *, sends: bool, receives: bool) -> None:
        self._disk, self._members, self._files = disk, members, files
        self._sends, self._receives = sends, receives
        # We recognize our copies of remote lock files by a special modification time. Shared folders can be nested, and
        # each must remove only its own copies, so each derives a different time from its name.
        self._time_of_copies = _TIMES_OF_COPIES[crc32(members.name.encode(errors="replace")) % len(_TIMES_OF_COPIES)]
        self._announced: dict[str, str] = {}
        """This computer's locks by path. Their contents are in Latin-1, which can hold any bytes."""
        self._informed: set[PeerId] = set()
        self._renew_at = 0.0
        self._of_peers: dict[PeerId, tuple[dict[str, str], float]] = {}
        """The locks of each member, and the time at which they expire."""
        self._copies: dict[str, str] = {}
        """The contents of our copies of remote locks, by path. A copy from an earlier run counts as empty."""

    def on_announcement(self, peer: PeerId, text: str, wake: Callable[[], object]) -> None:
        """Store the locks that a member has announced. Any thread may call this. ``wake`` must lead to a call of
        ``update``.
        """
        with suppress(ValueError, TypeError, RecursionError):
            locks = {
                path: content
                for path, content in json.loads(text)[:_MAX_LOCKS]
                if is_valid_path(path) and isinstance(content, str) and len(content) <= _MAX_LOCK_BYTES
            }
            self._of_peers[peer] = locks, time.monotonic() + _LEASE_SECONDS
            wake()

    def update(self) -> None:
        """Announce this computer's locks if that is due, and create or remove the copies of the others."""
        own = self._read_locks()
        if not (own or self._announced or self._of_peers or self._copies):
            return
        present, now = {peer.uuid for peer in self._members.peers}, time.monotonic()
        wanted: dict[str, str] = {}
        for peer, (locks, expires_at) in self._of_peers.copy().items():
            if peer in present and now < expires_at:
                wanted |= locks
            else:
                del self._of_peers[peer]
        self._keep_copies(wanted if self._receives else {})
        if own != self._announced or now >= self._renew_at:
            self._informed, self._renew_at = set(), now + _RENEW_INTERVAL
        if own or self._announced:
            self._members.notify(
                present - self._informed, ShareRequest("locks", self._members.name, json.dumps([*own.items()]))
            )
        self._announced, self._informed = own, present

    def has_document(self, place: str) -> bool:
        """Whether a file on this disk is the lock of a shared document."""
        return _has_document(self._disk.places.path_of(place), self._files)

    def close(self) -> None:
        """Remove the copies of remote locks when sharing ends. Otherwise they would keep the documents locked."""
        self._keep_copies({})

    def _read_locks(self) -> dict[str, str]:
        """Return the lock files of local office programs: their contents by path.

        If an earlier run has left copies of remote locks, add them to ``_copies``, so that they can be removed.
        """
        own: dict[str, str] = {}
        for place in filter(_is_lock, self._disk.system_files):
            file, path = self._disk.root / place, self._disk.places.path_of(place)
            with suppress(OSError):
                if (modified := _time_of(file)) == self._time_of_copies:
                    self._copies.setdefault(path, "")
                elif modified not in _TIMES_OF_COPIES and len(own) < _MAX_LOCKS and self._is_shared(path):
                    with open_user_file(file) as lock:
                        own[path] = lock.read(_MAX_LOCK_BYTES).decode("latin-1")
        return own

    def _is_shared(self, path: str) -> bool:
        return self._sends and _has_document(path, self._files)

    def _keep_copies(self, wanted: dict[str, str]) -> None:
        # A copy is also replaced if its content has changed. A program first creates its lock, and then writes the
        # user's name into it, so we may have copied an empty file.
        for path, _ in self._copies.items() - wanted.items():
            del self._copies[path]
            with suppress(OSError, ValueError):
                # If a local user has opened the document despite the warning, the office program has replaced our copy
                # by a real lock. That one must stay.
                if _time_of(file := Path(self._disk.path(path))) == self._time_of_copies:
                    remove_file(file)
        for path in wanted.keys() - self._copies.keys():
            with suppress(OSError, ValueError):  # for example, because this computer has a lock of its own
                if _has_document(path, self._files) and not os.path.lexists(target := self._disk.path(path)):
                    self._write(target, wanted[path].encode("latin-1"))
                    self._copies[path] = wanted[path]

    def _write(self, target: str, content: bytes) -> None:
        draft = Path(target).with_name(".zyre-lock")
        try:
            remove_file(draft)
            draft.write_bytes(content)
            with if_supported():
                set_file_time(draft, self._time_of_copies * 10**9)
            # We recognize our copies of remote locks by their modification time. If the disk cannot store this time,
            # create no copy, because we could never remove it.
            if _time_of(draft) == self._time_of_copies:
                rename_to_new(draft, target)
        finally:
            remove_file(draft)


def _time_of(file: Path) -> int:
    return int(file.lstat().st_mtime)
