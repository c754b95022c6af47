"""The index of a shared folder: an append-only file that stores versions and tombstones between runs.

The first line has the format, its version and the writer id: a random string that identifies the changes made in this
copy of the folder. Each further line is the state of one file, as a checksum and JSON. A later line about a file
overrides earlier ones.

The changes of a writer are numbered, and no number may be used twice. Otherwise a new change could silently replace
changes that this folder has forgotten. Numbers could repeat if the index is rolled back by a crash, a backup or a disk
snapshot, or if the folder is copied to a USB stick. So each run takes a new writer id, unless a second file,
``closed``, proves that the index is exactly as the last run left it.

``closed`` is written after each change of the index. It records the index's change time and its own inode, which a copy
does not preserve, and a hash of the index's place. At a clean shutdown, it also records the computer's boot id.

Damaged lines are skipped, and the damaged index is kept under another name. No file is deleted as a result, but files
that other nodes have deleted can come back. If the index is rolled back while the folder is shared, sharing pauses.
"""

from __future__ import annotations

import errno
import json
import os
import secrets
import sys
import time
from collections.abc import Iterable
from contextlib import suppress
from io import FileIO
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError
from zyre.files.partial import write_at
from zyre.share.versions import Present, Record
from zyre.share.wire import decode_record, encode_record
from zyre.support.disk.busy_files import replace_file
from zyre.support.disk.checked_format import checksum_of
from zyre.support.disk.damage import keep_copy, report_damage
from zyre.support.disk.free_space import disk_space
from zyre.support.disk.modes import mode_of, narrow
from zyre.support.disk.syncing import sync
from zyre.support.folders.changes import change_time

__all__ = ["Entry", "Index", "present_names"]

_FORMAT: Final = "zyre shared folder"
_VERSION: Final = 1
#: Earlier releases wrote this as the last line when sharing ended.
_END: Final = "end"
#: Changes when the computer is started.
_BOOT_ID: Final = "/proc/sys/kernel/random/boot_id"
#: An impossible inode. The first line of an index normally stores the index's own inode, and a mismatch reveals a copy.
#: If we know that the index is a copy, we store this value, so that the next run still sees a mismatch if this run ends
#: before it has handled the copy.
_NO_INODE: Final = -1
#: Like ``json.dumps``, but faster, because it does not look for cycles.
_to_json: Final = json.JSONEncoder(check_circular=False).encode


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
        self._closed_path = path.with_name("closed")
        self.writer = ""
        """The writer id: a random string that identifies the changes made in this folder on this computer."""
        self.damage = ""
        """The reason if the index was damaged, and the new name of the damaged file; otherwise empty."""
        self.is_copy = False
        """Whether the index was copied from another disk or a backup. Files that are missing from the folder may then
        never have been copied, so they must not count as deleted. On disks without stable inodes, such as FAT, the
        index always looks like a copy. ``rewrite`` stores this flag.
        """
        self.is_at_home = False
        """Whether the index has the path and the modification time with which the last run left it, on a disk of the
        same size. On FAT, nothing else tells it from a copy.
        """
        self.written = 0.0
        """Time at which the last run has written the index, by the clock of the computer; 0 if there was none."""
        self._lines = 0
        self._head, self._size = b"", 0
        """The first line and the size of the index, as this program has written it. ``_open`` uses them to detect that
        the file was replaced.
        """
        self._age, self._opened = 1, time.monotonic()

    @property
    def age(self) -> int:
        """Total seconds for which the folder has been shared, over all runs. Changes of the system clock do not affect
        it.
        """
        return self._age + int(time.monotonic() - self._opened)

    def load(self) -> list[Entry]:
        """Read all entries. The result is empty if the index file is missing.

        This also sets ``writer``: to the stored id if the index is exactly as the last run left it, otherwise to a new
        one.
        """
        self.change_writer()
        try:
            self.written = self.path.stat().st_mtime
            data = self.path.read_bytes()
        except FileNotFoundError:
            return []
        about, entries, why = _read(data)
        closed, expected = self._closed(), self._closed_fields(str(about.get("writer")))
        if not why and closed.get("writer") == expected["writer"] and len(data) < _number(closed.get("size")):
            why = "its end is missing"
        self.is_copy = (
            any(closed.get(name, expected[name]) != expected[name] for name in expected)
            or _has_other_inode(self.path, about)
            or _has_other_inode(self._closed_path, closed)
        )
        self.is_at_home = not why and closed.get("home") == self._home()
        self._age = max(1, _number(about.get("age")), _number(closed.get("age")))
        if why:
            self._report(why)
            # A cut-off last line is normal after a crash. After any other damage, treat the index as a copy, so that
            # missing files do not count as deleted.
            self.is_copy |= data.endswith(b"\n")
        # Never reuse the writer id on Windows, where a copy or a backup can preserve all times of its original.
        elif not self.is_copy and closed.get("boot") == _boot() and sys.platform != "win32":
            self.writer = expected["writer"]
        # Delete ``closed``, the record of the last shutdown, unless the index is a copy. In that case, the file is the
        # evidence for it, and the next start needs it again if this one fails.
        if not self.is_copy:
            with suppress(OSError):
                self._closed_path.unlink()
        return entries

    def change_writer(self) -> None:
        """Choose a new writer id, so that new changes cannot be mistaken for successors of forgotten ones. ``rewrite``
        stores the id.
        """
        self.writer = secrets.token_hex(8)

    def _report(self, why: str) -> None:
        kept = keep_copy(self.path)
        loss = "files that other nodes have deleted may return"
        self.damage = f"damaged ({why}), and kept as {kept.name}: {loss}"
        report_damage(self.path, why, loss=loss, remedy="Delete them again; no file is lost", kept=kept)

    def _closed(self) -> dict[str, Any]:
        """Read the file ``closed``. The result is empty if it is missing or damaged."""
        try:
            return _read_object(self._closed_path.read_bytes())
        except OSError:
            return {}

    def _closed_fields(self, writer: str) -> dict[str, Any]:
        return {"writer": writer, "changed": change_time(self.path)}

    def _home(self) -> str:
        space = disk_space(self.path.parent)
        return checksum_of(ascii((os.path.realpath(self.path), self.path.stat().st_mtime_ns, space and space.total)))

    def _write_closed_file(self, **ending: object) -> None:
        """Record the index's change time in the file ``closed``, so that the next run can tell the original index from
        a restored copy.

        Write errors are ignored because they fail safe: the next run takes a new writer id, and if it finds an outdated
        ``closed``, it does not treat missing files as deletions.
        """
        fresh = self._closed_path.with_suffix(".new")
        with suppress(OSError):
            with open(fresh, "wb", buffering=0) as file:
                fields = self._closed_fields(self.writer) | {"inode": os.fstat(file.fileno()).st_ino} | ending
                if self.is_at_home or not self.is_copy:
                    fields["home"] = self._home()
                write_at(file, 0, _format_object(fields).encode())
                if ending:
                    sync(file.fileno())
            replace_file(fresh, self._closed_path)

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
        """Open the index file, but never create it.

        Raises FileNotFoundError if the file is missing, for example because its drive is disconnected. The same error
        is raised if it is not the file that this program has written: another drive was connected, or a backup was
        restored.
        """
        file = open(self.path, "r+b", buffering=0)  # noqa: SIM115
        if self._head and file.read(len(self._head)) == self._head and file.seek(0, os.SEEK_END) >= self._size:
            return file
        file.close()
        raise FileNotFoundError(errno.ENOENT, "this is the index of another folder", str(self.path))

    def rewrite(self, entries: Iterable[Entry]) -> None:
        """Replace the index file by one with these entries."""
        fresh = self.path.with_name("index.new")
        with open(fresh, "wb") as file:
            # The index lists the file names in private subfolders, too. So only users that may write it, and could
            # therefore share the folder themselves, get permission to read it.
            may_write = mode_of(fresh) & 0o022
            narrow(fresh, may_write | may_write << 1)
            inode = _NO_INODE if self.is_copy else os.fstat(file.fileno()).st_ino
            head = {"format": _FORMAT, "version": _VERSION, "writer": self.writer, "inode": inode, "age": self.age}
            first_line = _format_object(head).encode() + b"\n"
            file.write(first_line)
            self._lines = 0
            for entry in entries:
                file.write(_encode(entry))
                self._lines += 1
            file.flush()
            sync(file.fileno())
            size = file.tell()
        replace_file(fresh, self.path)
        self._head, self._size = first_line, size
        self._write_closed_file()

    def append(self, entries: Iterable[Entry], files: int) -> bool:
        """Append the new state of some shared files to the index. Returns whether ``rewrite`` should be called, because
        most lines of the index are outdated. ``files`` is the number of files that the index must remember."""
        lines = [_encode(entry) for entry in entries]
        with self._open() as file:
            end = file.seek(0, os.SEEK_END)
            try:
                write_at(file, end, b"".join(lines))
            except OSError:
                file.truncate(end)  # remove the partial line that a full disk may have left
                raise
        self._size = end + sum(map(len, lines))
        self._write_closed_file()
        self._lines += len(lines)
        return self._lines > 2 * files + 1000

    def close(self) -> None:
        """Sync the index, and record a clean shutdown, so that the next run may keep the writer id."""
        with self._open() as file:
            sync(file.fileno())
        self._write_closed_file(boot=_boot(), age=self.age, size=self.path.stat().st_size)


def _has_other_inode(path: Path, fields: dict[str, Any]) -> bool:
    """Whether the file at ``path`` may be a copy: its inode differs from the one that is stored in its ``fields``.

    On drives where all inodes are 0, a copy cannot be ruled out, so the result is True.
    """
    return "inode" in fields and (not fields["inode"] or fields["inode"] != path.stat().st_ino)


def _boot() -> str:
    """Return a text that changes when the computer is started."""
    try:
        with open(_BOOT_ID, encoding="ascii") as file:
            return file.read().strip()
    except OSError:  # not on Linux: use the boot time, rounded to 100 seconds
        return f"{(time.time() - time.monotonic()) // 100:.0f}"


def _number(value: object) -> int:
    return value if isinstance(value, int) and value > 0 else 0


def _with_checksum(text: str) -> bytes:
    return f"{checksum_of(text)} {text}\n".encode()


def _encode(entry: Entry) -> bytes:
    # The last field is the local name of an existing file, or the age of a tombstone.
    last = entry.place if entry.present is not None else entry.learned
    return _with_checksum(_to_json([*encode_record(entry.path, entry.record), entry.present, last]))


def _format_object(fields: dict[str, Any]) -> str:
    return json.dumps(fields | {"checksum": checksum_of(json.dumps(fields))})


def _read_object(text: bytes) -> dict[str, Any]:
    """Return the fields of a JSON object, or an empty dict if it is damaged.

    An object without a checksum is accepted, because earlier releases wrote none.
    """
    try:
        fields = dict(json.loads(text))
    except ValueError, TypeError:
        return {}
    return fields if fields.pop("checksum", None) in (None, checksum_of(json.dumps(fields))) else {}


def present_names(path: Path) -> list[str]:
    """Return the local names of the files that the index at ``path`` lists as present. Unlike ``Index.load``, this
    changes nothing on the disk. Raises OSError.
    """
    return [entry.place or entry.path for entry in _read(path.read_bytes())[1] if entry.present]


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
