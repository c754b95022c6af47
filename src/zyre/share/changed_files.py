"""Compares scans of a shared folder, and reports a changed file once it has stayed unchanged for a second.

This debouncing keeps half-written files from being shared, and hides the moment in which an editor has deleted a file
to write it again. The module uses no disk and no clock: scans and the time are parameters.

If the user runs ``chmod -R`` while sharing is off, the folder looks as if it had been restored from a backup. After a
restore, the node fetches the missing files, and keeps outdated ones as conflict copies.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from zyre.share.versions import Present
from zyre.support.folders.changes import change_time_in
from zyre.support.folders.settling import Settling

__all__ = [
    "QUIET_PERIOD",
    "FileStat",
    "ChangeDebouncer",
    "has_old_fingerprint",
    "is_put_back",
    "is_same",
    "older_files",
    "were_put_back",
]

#: The quiet period: seconds for which a file must stay unchanged before it is sent. A program that is still writing a
#: file usually pauses for less than that.
QUIET_PERIOD: Final = 1.0
#: Deletions are held back until no more files vanish, so that a mass deletion is seen as a whole and can be stopped as
#: a possible mistake. If files keep vanishing, each deletion is reported after this many quiet periods.
_MAX_QUIET_PERIODS: Final = 10


class FileStat(NamedTuple):
    """Size, time and other attributes that tell whether a file has changed, without reading it."""

    size: int
    mtime_ns: int
    executable: bool
    fingerprint: int
    """A value that changes whenever the file is written or replaced, even if its size and time stay the same; see
    ``Disk.file_stat``. It is 0 if the disk offers no such value.
    """
    mode: int = 0
    """See ``Present.mode``."""


class ChangeDebouncer(Settling):
    """Remembers since when each changed file has had its present state, or has been missing."""

    def __init__(self, settle: float = QUIET_PERIOD) -> None:
        self._settle = settle
        super().__init__(settle)

    def compare(
        self, known: Mapping[str, Present], seen: Mapping[str, FileStat], now: float
    ) -> tuple[dict[str, FileStat | None], bool]:
        """Compare the files of the last scan, ``known``, with those of a new scan, ``seen``.

        Returns the changed files that have stayed the same for long enough, with None for each missing file, and
        whether other files are still changing.
        """
        different: dict[str, FileStat | None] = {
            path: file_stat for path, file_stat in seen.items() if not is_same(known.get(path), file_stat)
        }
        different |= dict.fromkeys(known.keys() - seen.keys())
        settled = self.settled(different, now)
        last = max((self.since[path] for path, file_stat in different.items() if file_stat is None), default=now)
        deletion_delay = 0.0 if now - last >= self._settle else _MAX_QUIET_PERIODS * self._settle
        stable = {path: different[path] for path in settled if path in seen or now - self.since[path] >= deletion_delay}
        _pair_renames(stable, different, known)
        return stable, len(stable) < len(different)


def _pair_renames(
    stable: dict[str, FileStat | None], different: Mapping[str, FileStat | None], known: Mapping[str, Present]
) -> None:
    """Adjust ``stable``, so that the old and the new name of a renamed file are reported in the same scan.

    Otherwise, the other nodes would for a while have the file twice, or not at all. That matters for mail programs,
    which rename each message that they show. Renames are recognized by equal size and time.
    """
    missing = {
        path: known[path][1:3] for path, file_stat in different.items() if file_stat is None and known[path].size
    }
    new = {
        file_stat[:2]: path in stable
        for path, file_stat in different.items()
        if missing and file_stat and path not in known
    }
    for path, size_and_time in missing.items():
        if new.get(size_and_time):
            stable[path] = None
        elif size_and_time in new:
            stable.pop(path, None)


def is_same(file: Present | None, file_stat: FileStat) -> bool:
    """Whether a file is unchanged since the last scan. Fingerprints and modes are compared only if both are known."""
    if file is None or file[1:4] != file_stat[:3]:
        return False
    has_same_mark = file.fingerprint == file_stat.fingerprint or not file.fingerprint or not file_stat.fingerprint
    return has_same_mark and (file.mode == file_stat.mode or not file.mode or not file_stat.mode)


def has_old_fingerprint(file: Present, file_stat: FileStat) -> bool:
    """Whether the stored fingerprint matches the file in the format of earlier releases: only the inode, or 0."""
    return file.fingerprint in (0, file_stat.fingerprint >> 64)


def were_put_back(known: Mapping[str, Present], seen: Mapping[str, FileStat]) -> bool:
    """Whether the folder seems to have been restored from a backup.

    A restore rewrites files, but preserves their size and modification time. So among the files with unchanged size and
    time, this checks whether most have a new fingerprint (which depends on the inode).
    """
    alike = [
        (file, file_stat)
        for path, file in known.items()
        if (file_stat := seen.get(path)) and file[1:3] == file_stat[:2]
    ]
    # leave out the markers of folders, which have no time
    alike = [(file, file_stat) for file, file_stat in alike if file.mtime_ns]
    rewritten = sum(
        file_stat.fingerprint not in (0, file.fingerprint) and not has_old_fingerprint(file, file_stat)
        for file, file_stat in alike
    )
    return 2 * rewritten > len(alike)


def is_put_back(before: Present, file: Present) -> bool:
    """Whether an older file has taken the place of a newer one.

    The time of a received file is from another computer's clock, which may be ahead. So an edit here may have an
    earlier time, but never one from before the file was put on this disk.
    """
    placed_at = change_time_in(before.fingerprint) or before.mtime_ns
    return file.digest != before.digest and file.mtime_ns < min(before.mtime_ns, placed_at)


def older_files(known: Mapping[str, Present], seen: Mapping[str, FileStat]) -> list[str]:
    """Return the files that have an older modification time than at the last scan."""
    return [path for path, file_stat in seen.items() if path in known and file_stat.mtime_ns < known[path].mtime_ns]
