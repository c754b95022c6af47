"""The index of a shared folder: a file that remembers versions and deletions while the program does not run.

The first line names the format, its version and the writer: a random text that identifies the changes made in this
folder on this computer. Each other line is the state of one shared file, as a checksum and JSON. A later line about a
file replaces earlier ones.

The changes of a writer are numbered, and no number may be used twice. Otherwise, a new change would look like an old
one, and silently replace changes that this folder does not know any more. An index can go back to an earlier state: by
a crash, a backup, or a snapshot of the disk. A copy of the folder on a USB stick uses the same numbers, too. So each
start uses a new writer, unless ``closed`` proves that the index is as the last program left it. This second file is
written when sharing ends. It has the time at which the index was last changed, which no copy has, and an identifier of
the time since the computer was started.

Damaged lines are left out. For their files, the index has then gone back to an earlier state: no file is deleted, but
files that other nodes have deleted can come back. The damaged file is kept.
"""

from __future__ import annotations

import errno
import json
import os
import secrets
import sys
import time
from collections.abc import Iterable
from io import FileIO
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError
from zyre.files.partial import write_at
from zyre.share.versions import Present, Record
from zyre.share.wire import decode_record, encode_record
from zyre.support.disk.busy_files import replace_file
from zyre.support.disk.checked_text import checksum_of
from zyre.support.disk.damage import keep_copy, report_damage
from zyre.support.disk.syncing import replace_text, sync

__all__ = ["Entry", "Index"]

_FORMAT: Final = "zyre shared folder"
_VERSION: Final = 1
#: Earlier releases wrote this as the last line when sharing ended.
_END: Final = "end"
#: The first line is shorter than this number of bytes.
_HEAD: Final = 200
#: Changes when the computer is started.
_BOOT_ID: Final = "/proc/sys/kernel/random/boot_id"


class Entry(NamedTuple):
    """What the index remembers of one shared file."""

    path: str
    record: Record
    present: Present | None
    place: str | None
    """Name of the file on this disk, or None if it is the same as ``path``, the name on all nodes."""
    learned: int = 0
    """For a deleted file: the age of the index in seconds when this node learned of the deletion; see ``Index.age``."""


class Index:
    """The index file. Its methods raise OSError if the disk cannot be read or written."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.writer = ""
        """Random text that identifies the changes made in this folder on this computer."""
        self.damage = ""
        """The reason if the index was damaged, and the new name of the damaged file; otherwise empty."""
        self.is_copy = False
        """Whether the index comes from another disk or a backup. Then the missing files of the folder were perhaps not
        deleted, but never copied. Disks without lasting inodes, such as USB drives with FAT, always look like
        copies."""
        self.written = 0.0
        """Time at which the last run has written the index, by the clock of the computer; 0 if there was none."""
        self._lines = 0
        self._age, self._opened = 1, time.monotonic()

    @property
    def age(self) -> int:
        """For how many seconds the folder was shared until now, in all runs together. The clock of the computer has no
        influence on it."""
        return self._age + int(time.monotonic() - self._opened)

    def load(self) -> list[Entry]:
        """Read all entries. Also set ``writer``: to the stored text if the index is as the last program left it,
        otherwise to a new one.

        The result is empty if the index file is missing.
        """
        self.writer = secrets.token_hex(8)
        try:
            self.written = self.path.stat().st_mtime
            data = self.path.read_bytes()
        except FileNotFoundError:
            return []
        about, entries, why = _read(data)
        closed, seal = self._closed(), self._seal(str(about.get("writer")))
        size = _number(closed.pop("size", 0))
        if not why and closed.get("writer") == seal["writer"] and len(data) < size:
            why = "its end is missing"
        inode = self.path.stat().st_ino
        is_replaced = closed.get("writer") == seal["writer"] and closed.get("changed") != seal["changed"]
        self.is_copy = is_replaced or about.get("inode", inode) != inode
        self._age = max(1, _number(about.get("age")), _number(closed.pop("age", 0)))
        if why:
            self._report(why)
            self.is_copy |= data.endswith(b"\n")  # a torn last line is usual after a crash
        elif closed == seal and sys.platform != "win32":  # there, a copy or a backup can have all times of its original
            self.writer = seal["writer"]
        return entries

    def _report(self, why: str) -> None:
        kept = keep_copy(self.path)
        loss = "files that other nodes have deleted may return"
        self.damage = f"damaged ({why}), and kept as {kept.name}: {loss}"
        report_damage(self.path, why, loss=loss, remedy="Delete them again; no file is lost", kept=kept)

    def _closed(self) -> dict[str, Any]:
        """Read and delete the file ``closed``. The result is empty if the last program did not end normally."""
        file = self.path.with_name("closed")
        try:
            closed = _read_object(file.read_bytes())
            file.unlink()
        except OSError:
            return {}
        return closed

    def _seal(self, writer: str) -> dict[str, Any]:
        with self.path.open("rb") as file:  # on Windows, only fstat tells the time of the last change
            return {"writer": writer, "changed": os.fstat(file.fileno()).st_ctime_ns, "boot": _boot()}

    @property
    def is_there(self) -> bool:
        """Whether the index file exists, is that of this folder, and can be written."""
        return self.error is None

    @property
    def error(self) -> OSError | None:
        """The reason why the index file cannot be used now, or None."""
        try:
            self._open().close()
        except OSError as error:
            return error
        return None

    def _open(self) -> FileIO:
        """Open the index file, but never create it. Raises FileNotFoundError if it is missing, because its drive may be
        disconnected, or if it is the index of another folder, because a drive was connected in the meantime."""
        file = open(self.path, "r+b", buffering=0)  # noqa: SIM115
        try:
            if json.loads(file.read(_HEAD).partition(b"\n")[0])["writer"] == self.writer:
                return file
        except (ValueError, KeyError, TypeError):
            pass
        file.close()
        raise FileNotFoundError(errno.ENOENT, "this is the index of another folder", str(self.path))

    def rewrite(self, entries: Iterable[Entry]) -> None:
        """Replace the index file by one with these entries."""
        fresh = self.path.with_name("index.new")
        with open(fresh, "wb") as file:
            inode = os.fstat(file.fileno()).st_ino
            head = {"format": _FORMAT, "version": _VERSION, "writer": self.writer, "inode": inode, "age": self.age}
            file.write(_format_object(head).encode() + b"\n")
            self._lines = 0
            for entry in entries:
                file.write(_encode(entry))
                self._lines += 1
            file.flush()
            sync(file.fileno())
        replace_file(fresh, self.path)

    def append(self, entries: Iterable[Entry], files: int) -> bool:
        """Append the new state of some shared files to the index. Returns whether ``rewrite`` should be called, because
        most lines of the index are outdated. ``files`` is the number of files that the index must remember."""
        lines = [_encode(entry) for entry in entries]
        with self._open() as file:
            end = file.seek(0, os.SEEK_END)
            try:
                write_at(file, end, b"".join(lines))
            except OSError:
                file.truncate(end)  # if the disk is full, the file ends with a part of a line
                raise
        self._lines += len(lines)
        return self._lines > 2 * files + 1000

    def close(self) -> None:
        """Write the file ``closed``. It tells the next start that the program has not crashed."""
        with self._open() as file:
            sync(file.fileno())
        closed = self._seal(self.writer) | {"age": self.age, "size": self.path.stat().st_size}
        replace_text(self.path.with_name("closed"), _format_object(closed))


def _boot() -> str:
    """Return a text that changes when the computer is started."""
    try:
        with open(_BOOT_ID, encoding="ascii") as file:
            return file.read().strip()
    except OSError:  # not on Linux: take the time of the start, to 100 seconds
        return f"{(time.time() - time.monotonic()) // 100:.0f}"


def _number(value: object) -> int:
    return value if isinstance(value, int) and value > 0 else 0


def _sealed(text: str) -> bytes:
    return f"{checksum_of(text)} {text}\n".encode()


def _encode(entry: Entry) -> bytes:
    # Earlier releases ignore the last field of a deleted file.
    last = entry.place if entry.present is not None else entry.learned
    return _sealed(json.dumps([*encode_record(entry.path, entry.record), entry.present, last]))


def _format_object(fields: dict[str, Any]) -> str:
    return json.dumps(fields | {"checksum": checksum_of(json.dumps(fields))})


def _read_object(text: bytes) -> dict[str, Any]:
    """Return the fields of a JSON object, or none if it is damaged. Earlier releases wrote no checksum."""
    try:
        fields = dict(json.loads(text))
    except (ValueError, TypeError):
        return {}
    return fields if fields.pop("checksum", None) in (None, checksum_of(json.dumps(fields))) else {}


def _read(data: bytes) -> tuple[dict[str, Any], list[Entry], str]:
    """Return the first line of an index, its undamaged entries, and the reason if it is damaged."""
    head, *lines = data.removesuffix(b"\n").split(b"\n")
    about = _read_object(head)
    if about and (about.get("format"), about.get("version")) != (_FORMAT, _VERSION):
        return {}, [], "it has another format"
    why = "" if "writer" in about else "its first line cannot be read"
    entries: dict[str, Entry] = {}
    for number, line in enumerate(lines, 2):
        try:
            if f"{checksum_of(line[9:])} ".encode() != line[:9]:
                raise DecodeError("wrong checksum")
            if (fields := json.loads(line[9:])) != _END:
                entry = _decode(fields)
                entries[entry.path] = entry
        except ValueError:
            why = why or f"its line {number} cannot be read"
    return about, list(entries.values()), why


def _decode(fields: Any) -> Entry:
    try:
        *row, present, last = fields
        path, record = decode_record(row)
        if present is None:
            return Entry(path, record, None, None, _number(last))
        return Entry(path, record, Present(*present), last)
    except (TypeError, ValueError) as error:
        raise DecodeError(f"the index of a shared folder cannot be read: {error}") from None
