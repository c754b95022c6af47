"""Reads recordings, even if they were cut off, compressed with gzip, or saved again by an editor or a shell."""

from __future__ import annotations

import codecs
import gzip
import io
import json
import os
import zlib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO, Any, Final

from zyre.errors import UsageError
from zyre.recording.records import FORMAT, VERSION, moment_of, unchecked_line
from zyre.support.disk.damage import report_damage
from zyre.support.disk.textfiles import user_path
from zyre.support.event_json import Record

__all__ = ["MAX_LINE_BYTES", "Reader", "damage_of", "in_order_of_begin"]

#: Maximum size of a line, in bytes. A longer line is skipped, so that a file without line ends cannot fill the memory.
MAX_LINE_BYTES: Final = 256 << 20
_GZIP: Final = b"\x1f\x8b"
_MCAP: Final = b"\x89MCAP0\r\n"
#: A file that begins with more than this number of unreadable lines is not a recording.
_MAX_LEADING_BAD_LINES: Final = 1000


class Reader:
    """Iterates over the records of one file. Lines that cannot be read are skipped and counted. Raises OSError, and
    UsageError for a file that is not a recording.

    Lines that are appended while the file is being read are left out.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self.path = Path(user_path(path))
        self.records = 0
        self.unreadable = 0
        """Number of lines that were skipped, because they are damaged or cut off."""
        self.foreign = 0
        """How many of the skipped lines were not valid UTF-8."""
        self.version = 0
        """The highest format version found in this file. If it is above ``VERSION``, some types of records may be
        unknown.
        """
        self.is_cut = False
        """Whether the last line is incomplete, because writing was interrupted."""
        self.is_plain = True
        """Whether lines of UTF-8 can be added to the file, because it is neither compressed nor in another encoding."""
        self.position = 0
        """Number of bytes that were read from the disk."""
        self._has_zeros = False
        self._is_reported = False

    @property
    def is_later(self) -> bool:
        """Whether a later version of zyre has written the file."""
        return self.version > VERSION

    def __iter__(self) -> Iterator[Record]:
        with open(self.path, "rb") as raw:
            start = raw.read(len(_MCAP))
            raw.seek(0)
            if start == _MCAP:
                from zyre.recording.mcap_file import read_mcap

                self.is_plain = False
                lines: Iterable[bytes] = read_mcap(raw)
            else:
                lines = self._lines(raw, start)
            for line in _whole_objects(lines):
                self.position = raw.tell()
                self._has_zeros |= b"\0" in line
                if line.strip(b"\0\r\n\t "):  # after a power failure, the end of a file can be zeros
                    yield from self._decode(line)
        if not self.records:
            raise UsageError(self._why_empty())
        self._report_damage()

    def _report_damage(self) -> None:
        if (self.unreadable or self.is_cut or self._has_zeros) and not self._is_reported:
            self._is_reported = True
            remedy = 'Restore it from a copy. In a line that you have edited, delete the field "checksum"'
            report_damage(
                self.path, f"{self.records:,} lines can be read", loss="the others are left out", remedy=remedy
            )

    def _why_empty(self) -> str:
        if not self.unreadable:
            return f"{self.path} is empty; 'zyre record' makes a recording"
        return f"{self.path} is not a recording, which has a JSON object on each line; 'zyre record' makes one"

    def _lines(self, raw: IO[bytes], start: bytes) -> Iterator[bytes]:
        """Yield the lines in UTF-8."""
        file: Any = gzip.GzipFile(fileobj=raw) if start.startswith(_GZIP) else raw
        if start.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):  # PowerShell's > writes UTF-16
            file = io.TextIOWrapper(file, encoding="utf-16", errors="replace", newline="\n")
        self.is_plain = file is raw
        # Stop at the file's current end. If it is being played while a recorder appends to it, we would otherwise play
        # our own messages again, endlessly.
        end = os.fstat(raw.fileno()).st_size
        try:
            while (not self.is_plain or raw.tell() < end) and (line := file.readline(MAX_LINE_BYTES)):
                yield line.encode("utf-8", "replace") if isinstance(line, str) else line
        except EOFError, zlib.error, gzip.BadGzipFile:  # a compressed file that is cut or damaged
            self.is_cut = True
        finally:
            if isinstance(file, io.TextIOWrapper) and not raw.closed:
                file.detach()

    def _decode(self, line: bytes) -> Iterator[Record]:
        record = None
        try:
            record = json.loads(unchecked_line(line.strip(b"\0").removeprefix(codecs.BOM_UTF8)).decode())
        except UnicodeDecodeError:
            self.foreign += 1
        except ValueError, RecursionError:
            pass
        if not isinstance(record, dict) or not isinstance(record.get("type"), str):
            self.unreadable += 1
            self.is_cut = not line.endswith(b"\n")
            if not self.records and self.unreadable > _MAX_LEADING_BAD_LINES:
                raise UsageError(self._why_empty())
            return
        if record.get("format") == FORMAT and isinstance(record.get("version"), int):
            self.version = max(self.version, record["version"])
        record.pop("checksum", None)  # still present if another program has reformatted the line
        self.records += 1
        yield record


def _whole_objects(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Join JSON objects that are spread over several lines, as ``jq`` prints them. Other lines pass unchanged."""
    parts: list[bytes] = []
    size = 0
    for line in lines:
        if not parts and line.rstrip() != b"{":
            yield line
            continue
        parts.append(line)
        size += len(line)
        if line.rstrip() == b"}" or size > MAX_LINE_BYTES:
            yield b"".join(parts)
            parts, size = [], 0
    if parts:
        yield b"".join(parts)


def damage_of(readers: Iterable[Reader]) -> str:
    """Describe what these readers had to skip, as text to append to a sentence. Returns "" if they skipped nothing."""
    readers = list(readers)
    text = ""
    if unreadable := sum(reader.unreadable for reader in readers):
        text += f"; {unreadable:,} damaged lines were skipped" if unreadable > 1 else "; 1 damaged line was skipped"
    if any(reader.foreign for reader in readers):
        text += ", because the file is not UTF-8; save it as UTF-8"
    if any(reader.is_later for reader in readers):
        text += "; a later version of zyre wrote the file, and what this one does not know was left out"
    return text


def in_order_of_begin(paths: Iterable[str | os.PathLike[str]]) -> list[Path]:
    """Sort the parts of a recording by the time at which they begin, whatever their names are. Raises OSError,
    UsageError."""

    def begin(path: Path) -> float:
        moments = (moment for record in Reader(path) if (moment := moment_of(record)) is not None)
        return next(moments, 0.0)

    found = [Path(path) for path in paths]
    return sorted(found, key=begin) if len(found) > 1 else found
