"""Finds changed files on FAT and exFAT whose size and modification time have stayed the same.

Such a disk has no change time, and FAT counts in steps of two seconds. VeraCrypt even resets the time on purpose. Only
the content shows these changes, so all files are read again in rounds, with a small share of the disk's time.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.share.disk import Disk
from zyre.share.subfolders import is_marker
from zyre.share.versions import Present
from zyre.share.wire import PIECE, digest_of, piece_digest
from zyre.support.folders.changes import Changed
from zyre.support.system.dates import set_file_time

__all__ = ["Rereading", "hides_changes"]

#: During a round, each scan reads for this fraction of the time since the last scan, within these bounds in seconds.
_TIME_FRACTION: Final = 0.05
_MIN_TURN: Final = 0.05
_MAX_TURN: Final = 3.0
#: The next round begins after this multiple of the time that the last one has spent reading.
_PAUSE_FACTOR: Final = 100
#: A modification time in 2001 with an odd millisecond, which neither FAT nor exFAT can store.
_PROBE_TIME_NS: Final = 1_000_000_001_001_000_000


def hides_changes(disk: Disk) -> bool:
    """Whether a disk is like FAT: it has no permissions, and only coarse times."""
    return not disk.has_modes and _has_coarse_times(disk.control)


def _has_coarse_times(folder: Path) -> bool:
    probe = folder / "probe"
    try:
        probe.touch()
        set_file_time(probe, _PROBE_TIME_NS)
        stored = probe.stat().st_mtime_ns
        probe.unlink()
    except OSError:
        return False
    return stored != _PROBE_TIME_NS


class Rereading:
    """The rounds over the files of one disk. ``present`` has the files as they are known, and changes over time."""

    def __init__(self, disk: Disk, present: Mapping[str, Present], clock: Callable[[], float] = time.monotonic) -> None:
        self._disk, self._present, self._clock = disk, present, clock
        self._round: Iterator[tuple[str, Present, str] | None] | None = None
        self._round_seconds = 0.0
        self._due_at = self._paused_at = clock()
        self._suspects: dict[str, str] = {}
        """The new digest of each file that has differed once. It may still be written, so it is read a second time."""

    @property
    def has_suspects(self) -> bool:
        return bool(self._suspects)

    def changes(self) -> dict[str, Present]:
        """Read on for a short time, and return the files that have turned out to be changed."""
        began = self._clock()
        if self._round is None:
            if began < self._due_at and not self._suspects:
                return {}
            self._round = self._read_all(list(self._present if began >= self._due_at else self._suspects))
        deadline = began + min(max(_MIN_TURN, (began - self._paused_at) * _TIME_FRACTION), _MAX_TURN)
        changed = {}
        for found in self._round:
            if found is not None:
                path, file, digest = found
                changed[path] = file._replace(digest=digest)
            if self._clock() > deadline:
                break
        else:
            self._round = None
        self._paused_at = self._clock()
        self._round_seconds += self._paused_at - began
        if self._round is None:
            self._due_at = max(self._due_at, self._paused_at + self._round_seconds * _PAUSE_FACTOR)
            self._round_seconds = 0.0
        return changed

    def is_intact(self, path: str, file: Present) -> bool:
        """Whether a file still has its known content. Ask this before it is replaced or deleted. If it has not, one of
        the next calls of ``changes`` returns it."""
        if path in self._suspects:
            return False
        with suppress(Changed, OSError, ValueError):  # the attempt to replace the file reports it
            if self._is_checked(path) and (digest := digest_of(self._pieces(path, file))) != file.digest:
                self._suspects[path] = digest
        return path not in self._suspects

    def _is_checked(self, path: str) -> bool:
        # The digest of a database with a journal is that of its snapshot, and the journal shows each change.
        return not is_marker(path) and path not in self._disk.databases

    def _read_all(self, paths: list[str]) -> Iterator[tuple[str, Present, str] | None]:
        """Yield each changed file with its new digest, and None after each piece. Small files come first."""
        files = {path: file for path in paths if (file := self._present.get(path)) and self._is_checked(path)}
        for path in set(paths) - files.keys():
            self._suspects.pop(path, None)
        for path, file in sorted(files.items(), key=lambda item: item[1].size):
            pieces = []
            try:
                for piece in self._pieces(path, file):
                    pieces.append(piece)
                    yield None
            except Changed, OSError, ValueError:  # a scan finds that
                self._suspects.pop(path, None)
                continue
            digest, before = digest_of(pieces), self._suspects.pop(path, None)
            if digest == file.digest or self._present.get(path) != file:
                continue
            if digest == before:
                yield path, file, digest
            else:
                self._suspects[path] = digest

    def _pieces(self, path: str, file: Present) -> Iterator[bytes]:
        for offset in range(0, file.size or 1, PIECE):
            if self._disk.is_stopped:
                raise Changed
            yield piece_digest(self._disk.read(path, file, offset, PIECE))
