"""Writes the files that a server sends into the folder of a subscription. Each file appears there only when it is
complete.

``.zyre-filemq.list`` in that folder lists the received files with their digests. So a later subscription need not read
the files to tell the server which ones it has. Files that did not come from the server are never deleted.

If a C server sends a name that is not UTF-8, its bytes are percent-encoded, as in ``caf%E9.txt``. The holes of a sparse
file are transferred as zeros, and become holes again here.

If a different folder is later published at the same address, the files from the first one aren't lost. They aren't
deleted, and if a new file has the same name, the old one is renamed with a number. Each case is logged.
"""

from __future__ import annotations

import errno
import hashlib
import json
import logging
import os
from collections.abc import Collection, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

from zyre.errors import DecodeError, UsageError
from zyre.files.names import forbids_characters, free_name, numbered, place
from zyre.files.trash.trash_bin import TrashBin
from zyre.support.disk.busy_files import remove_file, rename_file, replace_file
from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.disk.damage import give_up
from zyre.support.disk.drives import DriveFolder
from zyre.support.disk.filelock import lock
from zyre.support.disk.holes import SparseFile
from zyre.support.disk.modes import file_mode, limit_along, mode_of, narrow, prepare_copy
from zyre.support.disk.syncing import replace_text
from zyre.support.disk.user_files import have_same_content, open_user_file
from zyre.support.folders.in_use import is_in_use, must_wait
from zyre.support.folders.litter import remove_emptied
from zyre.support.folders.marks import COPIED, marks_in, without_echo
from zyre.support.folders.other_names import folded, is_other_name
from zyre.support.folders.walk import MAX_FOLDER_DEPTH

__all__ = ["Inbox"]

_RECORD: Final = ".zyre-filemq.list"
_TITLE: Final = "zyre filemq 1"
_LOSS: Final = "some received files count as your own, and stay if the server deletes them"
_REMEDY: Final = "The server sends the files that it still has again"
#: The file in which earlier versions listed the received files, without checksums.
_EARLIER_RECORD: Final = ".zyre-filemq.json"
_LOCK: Final = ".zyre-filemq.lock"
_PART: Final = ".zyre-filemq.part"
#: Maximum number of folder markers that we store (see ``zyre.support.folders.marks``), so that a server can't grow
#: their file without limit.
_MAX_MARKS: Final = 1000

_log = logging.getLogger("zyre")


def _are_equal(one: Path, other: Path) -> bool:
    try:
        return have_same_content(one, other)
    except OSError:  # the other file does not exist, or cannot be read
        return False


def _digest(path: Path) -> str:
    with open_user_file(path) as file:
        return hashlib.file_digest(file, "sha1").hexdigest().upper()


class _Received(NamedTuple):
    size: int
    mtime_ns: int
    digest: str
    origin: str = ""
    own_name: str = ""
    """The local file name, if it differs from the server's. This happens if the disk treats two of the server's names
    as the same, for example because it ignores case."""


class Inbox:
    """The folder of a subscription. A lock keeps other subscriptions from using it at the same time. Deleted and
    replaced files go to the trash, which records ``server`` as the cause."""

    def __init__(self, folder: Path, server: str = "") -> None:
        self.folder, self._server = folder, server
        self._drive = DriveFolder(folder)
        self.trash = TrashBin(folder)
        self.digests: dict[str, str] = {}
        """SHA-1 digests of the received files, by name. Files that were changed or deleted in the folder later are left
        out."""
        try:
            self._drive.make()
            self._lock = open(folder / _LOCK, "ab")  # noqa: SIM115  # closed by close()
        except OSError as error:
            raise UsageError(f"files cannot be copied into {folder}: {error.strerror}") from None
        try:
            lock(self._lock.fileno())
        except BlockingIOError:
            self._lock.close()
            raise UsageError(f"another subscription writes to {folder}: give each a folder of its own") from None
        self._forbids = forbids_characters(folder)
        self._received = self._load()
        self._is_saved = not (folder / _EARLIER_RECORD).exists()
        self._part: SparseFile | None = None
        self._remaining: set[str] = set()
        self._names: dict[str, str] = {}
        """The server's name for each received file, by its case-folded local path."""
        self._undeleted: dict[str, str] = {}
        """Files that the server has deleted, but that we couldn't delete yet because a program has them open. Each has
        the ``origin`` for the later call of ``delete``."""
        kind = f"filemq {folder.stat().st_ino} "  # with the inode, a copy of the folder gets a new marker
        marks = marks_in(folder)
        self._marks = marks if marks and marks[0][0].startswith(kind) else []
        self._mark = marks[0][0] if self._marks else kind + os.urandom(8).hex()
        self._real_name = folder.resolve().name
        with suppress(OSError):  # the disk may be full; we retry when the first file arrives
            self._note_marks(())

    def _load(self) -> dict[str, _Received]:
        try:
            rows = read_records(self.folder / _RECORD, _TITLE, loss=_LOSS, remedy=_REMEDY)
            return self._load_earlier() if rows is None else {name: _Received(*row) for name, row in rows.items()}
        except OSError:  # without a list, the server sends all files again
            return {}

    def _load_earlier(self) -> dict[str, _Received]:
        path = self.folder / _EARLIER_RECORD
        try:
            rows = json.loads(path.read_text("utf-8")).items()
            return {name: _Received(int(size), int(mtime_ns), str(digest)) for name, (size, mtime_ns, digest) in rows}
        except ValueError, TypeError, AttributeError, OverflowError:
            give_up(path, "it is no list of files", loss=_LOSS, remedy=_REMEDY)
            return {}

    def refresh(self) -> None:
        """Update ``digests``, the list of files that the client has and does not need again. Files that were changed or
        deleted in this folder are left out, so the server sends them again. If the folder's drive is unplugged,
        ``digests`` stays as it is."""
        if not self._drive.is_here:
            return
        self.digests.clear()
        for name, received in self._received.items():
            try:
                about = (path := self._place(name)).lstat()
            except OSError, DecodeError:
                continue
            self._names[folded(str(path))] = name
            # Windows rounds times down to 100 ns, also in a folder that comes from another system.
            if (about.st_size, about.st_mtime_ns // 100) == (received.size, received.mtime_ns // 100):
                self.digests[name] = received.digest

    def save(self) -> None:
        """Write the list of received files to the disk, if it has changed. Raises OSError."""
        if not self._is_saved:
            self._drive.make()
            write_records(self.folder / _RECORD, _TITLE, self._received)
            (self.folder / _EARLIER_RECORD).unlink(missing_ok=True)
            self._is_saved = True

    # -- files -------------------------------------------------------------------------------------------------------

    def write(self, name: str, offset: int, data: bytes, modes: Sequence[int] = ()) -> None:
        """Write a part of a file that is being received. Until ``complete``, it has a hidden name. Raises OSError,
        DecodeError."""
        if offset == 0:
            self._begin(name, modes)
        assert self._part is not None, "a file begins at offset 0"
        self.trash.make_room(len(data))
        self._part.write(data)

    def _begin(self, name: str, modes: Sequence[int]) -> None:
        self._drive.make()
        path = self._place(name)
        self.discard()
        remove_file(self.folder / _PART)  # an earlier subscription may have left it, with another mode
        # The temporary file is in the top folder, so the permissions of its final subfolders don't protect it. Restrict
        # its own mode to keep out the same users.
        self._part = SparseFile(self.folder / _PART, file_mode(limit_along(modes) & mode_of(path)))

    def complete(
        self,
        name: str,
        digest: str,
        marks: Collection[tuple[str, str]] = (),
        origin: str = "",
        modes: Sequence[int] = (),
    ) -> Path:
        """Rename the received file from its hidden name to ``name``. An older copy from the server is replaced.
        Any other file with this name is kept, and renamed with a number. Returns the path. Raises OSError,
        DecodeError."""
        if self._part is None:  # an empty file has no parts
            self._begin(name, modes)
        assert self._part is not None
        self._part.close()
        self._part = None
        self._drive.make()
        path, part = self._place(name), self.folder / _PART
        if digest and _digest(part) != digest:
            remove_file(part)
            raise OSError(errno.EIO, "another program has changed the file before it was complete")
        is_echo = self.digests.get(without_echo(name, self._real_name)) == digest
        if is_echo or any(place and mark == self._mark for mark, place in marks):
            remove_file(part)
            raise DecodeError(f"the server publishes the copies in {self.folder} again, so choose a folder outside")
        self._note_marks(marks)
        if name not in self._received and self._is_taken(name, path):
            path = free_name(path)
            _log.warning("%s is stored as %s, because this disk takes its name for that of another file", name, path)
        # If the file is unchanged, leave it alone, so that it keeps its modification time. Otherwise a server that
        # publishes this very folder would see a change, and send the file again without end.
        if _are_equal(part, path):
            remove_file(part)
            narrow(path, limit_along(modes))
        else:
            if is_in_use(path):
                raise must_wait(path)
            prepare_copy(path, name, modes)
            self._keep_own(name, path, origin)
            with self.trash.replacing(path, self._server):
                replace_file(part, path)
        about = path.stat()
        own_name = "" if path.name == self._usual_place(name).name else path.name
        self._received[name] = _Received(about.st_size, about.st_mtime_ns, digest, origin, own_name)
        self._names[folded(str(path))] = name
        self._undeleted.pop(name, None)
        self.digests[name] = digest
        self._is_saved = False
        return path

    def _is_taken(self, name: str, path: Path) -> bool:
        """Whether the path for a new file already belongs to a file with a different name, for example on a disk that
        ignores case."""
        other = self._names.get(folded(str(path)), name)
        with suppress(OSError):
            if other in self._received and path.samefile(self._place(other)):
                return True
        return self._forbids and is_other_name(path)

    def _note_marks(self, marks: Collection[tuple[str, str]]) -> None:
        """Store the markers of the folders that a file was copied from; see ``zyre.support.folders.marks``. This must
        happen before the file appears, or a service that scans the folder could take its own output for new input."""
        noted = list(dict.fromkeys([(self._mark, ""), *self._marks, *marks]))[:_MAX_MARKS]
        if noted != self._marks or not (self.folder / COPIED).exists():
            replace_text(self.folder / COPIED, json.dumps(noted))
            self._marks = noted

    def _is_received(self, path: Path) -> bool:
        return path.relative_to(self.folder).as_posix() in self._received

    def _is_changed(self, name: str, path: Path) -> bool:
        """Whether ``path`` exists, but isn't the file that the server sent. This compares digests, not modification
        times."""
        received = self._received.get(name)
        if received is None or not path.is_file():
            return os.path.lexists(path)
        return bool(received.digest) and _digest(path) != received.digest

    def _is_of_other_server(self, name: str, origin: str) -> bool:
        former = self._received[name].origin if name in self._received else ""
        return bool(origin and former) and set(origin.split(" ")).isdisjoint(former.split(" "))

    def _keep_own(self, name: str, path: Path, origin: str) -> None:
        """Before a file is replaced, rename it if it did not come from the server, or was changed here."""
        is_foreign = self._is_of_other_server(name, origin) and path.exists()
        if path.is_dir() or not (is_foreign or self._is_changed(name, path)):
            return
        kept = free_name(path)
        rename_file(path, kept)
        _log.warning("%s comes from the server now; the file that was here is %s", path, kept.name)

    def discard(self) -> None:
        """Delete the incomplete file that is being received."""
        if self._part is not None:
            self._part.close()
            self._part = None
            (self.folder / _PART).unlink(missing_ok=True)

    def delete(self, name: str, origin: str = "") -> Path | None:
        """Delete a file, and then the folders that are empty without it. A file that did not come from the server, or
        that was changed here, stays, and the result is None. Otherwise, returns the path of the file. Raises OSError,
        DecodeError."""
        self._drive.make()
        path = self._place(name)
        if name not in self._received:
            return None
        if self._is_of_other_server(name, origin):
            _log.warning("%s stays, because it came from another server or folder", path)
            return None
        if is_in_use(path):
            _log.warning("%s was deleted by the server, but stays as long as a program has it open", path)
            self._undeleted[name] = origin
            return None
        if not (is_changed := self._is_changed(name, path)):
            self.trash.delete(path, self._server)
        del self._received[name]
        self.digests.pop(name, None)
        self._is_saved = False
        if is_changed:
            _log.warning("%s was deleted by the server, but stays, because it was changed here", path)
            return None
        self._pass_name_on(path)
        self._remaining |= remove_emptied(self.folder, [str(path)], self._is_received)
        return path

    def _pass_name_on(self, deleted: Path) -> None:
        """Give a file its proper name back, if it was numbered because it collided with the file that has now been
        deleted. This happens if the server renames ``a`` to ``A``, and our disk ignores case."""
        name = self._names.get(folded(next(islice(numbered(str(deleted)), 1, None))), "")
        if name in self._received and not os.path.lexists(usual := self._usual_place(name)):
            with suppress(OSError):  # if a program has the file open, it keeps its numbered name
                rename_file(self._place(name), usual)
                self._received[name] = self._received[name]._replace(own_name="")
                self._names[folded(str(usual))] = name

    def take_closed(self) -> list[tuple[str, str]]:
        """Return the postponed deletions that can be done now, because no program has the file open any more. Each is a
        pair of arguments for ``delete``."""
        closed = []
        for name in list(self._undeleted):
            with suppress(OSError, DecodeError):
                if not is_in_use(self._place(name)):
                    closed.append((name, self._undeleted.pop(name)))
        return closed

    def drop_empty_folders(self) -> None:
        """Retry removing the folders that the server has deleted, but that had to stay because a document in them was
        open."""
        self._remaining = remove_emptied(self.folder, self._remaining, self._is_received)

    def _place(self, name: str) -> Path:
        path, received = self._usual_place(name), self._received.get(name)
        return path.with_name(received.own_name) if received and received.own_name else path

    def _usual_place(self, name: str) -> Path:
        if any(part.startswith(".") for part in name.split("/")):  # a server never publishes hidden files
            raise DecodeError(f"the name {name!r} is that of a hidden file")
        if name.count("/") > MAX_FOLDER_DEPTH:
            raise DecodeError(f"it lies in over {MAX_FOLDER_DEPTH} folders")
        return place(self.folder, name, windows=self._forbids)

    def close(self) -> None:
        """Let another subscription use the folder. An incomplete file keeps its hidden name, and the next subscription
        overwrites it."""
        if self._part is not None:
            self._part.close()
        self.trash.sync_and_evict()
        self._lock.close()
