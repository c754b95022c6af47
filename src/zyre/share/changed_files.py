"""Compares scans of a shared folder, and reports a changed file once it has stayed unchanged for a second.

So half-written files are not reported, nor files that an editor deletes and writes again. This module has no disk and
no clock: scans and the time are parameters.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from zyre.share.versions import Present
from zyre.support.folders.settling import Settling

__all__ = ["SETTLE", "Look", "Survey", "has_earlier_mark", "is_same", "older_files", "were_put_back"]

#: Seconds for which a file must stay unchanged before it is sent. Programs that are still writing a file make shorter
#: pauses.
SETTLE: Final = 1.0
#: Deleted files are reported together, when no more files vanish, so that a large deletion can be recognized as a
#: possible mistake. If files go on vanishing, each is reported after this many times ``SETTLE``.
_MOST_WAITS: Final = 10


class Look(NamedTuple):
    """Size, time and other attributes that tell whether a file has changed, without reading it."""

    size: int
    mtime_ns: int
    executable: bool
    mark: int
    """Changes whenever the file is written or replaced, also if its size and time stay; see ``Disk.look``. It is 0 if
    the disk has nothing like it."""
    mode: int = 0
    """See ``Present.mode``."""


class Survey(Settling):
    """Remembers since when each changed file has had its present state, or has been missing."""

    def __init__(self, settle: float = SETTLE) -> None:
        self._settle = settle
        super().__init__(settle)

    def compare(
        self, known: Mapping[str, Present], seen: Mapping[str, Look], now: float
    ) -> tuple[dict[str, Look | None], bool]:
        """Compare the files of the last scan, ``known``, with those of a new scan, ``seen``.

        Returns the changed files that have stayed the same for long enough, with None for each missing file, and
        whether other files are still changing.
        """
        different: dict[str, Look | None] = {
            path: look for path, look in seen.items() if not is_same(known.get(path), look)
        }
        different |= dict.fromkeys(known.keys() - seen.keys())
        settled = self.settled(different, now)
        last = max((self.since[path] for path, look in different.items() if look is None), default=now)
        calm = 0.0 if now - last >= self._settle else _MOST_WAITS * self._settle
        stable = {path: different[path] for path in settled if path in seen or now - self.since[path] >= calm}
        _pair_renames(stable, different, known)
        return stable, len(stable) < len(different)


def _pair_renames(
    stable: dict[str, Look | None], different: Mapping[str, Look | None], known: Mapping[str, Present]
) -> None:
    """Let the old name of a renamed file leave exactly when its new name is reported. Otherwise, the other nodes would
    have it twice for a while, or not at all. Mail programs rename each message that they show."""
    missing = {path: known[path][1:3] for path, look in different.items() if look is None and known[path].size}
    new = {look[:2]: path in stable for path, look in different.items() if missing and look and path not in known}
    for path, size_and_time in missing.items():
        if new.get(size_and_time):
            stable[path] = None
        elif size_and_time in new:
            stable.pop(path, None)


def is_same(file: Present | None, look: Look) -> bool:
    """Whether a file is unchanged. A mark or a mode counts only if both states have one."""
    if file is None or file[1:4] != look[:3]:
        return False
    has_same_mark = file.mark == look.mark or not file.mark or not look.mark
    return has_same_mark and (file.mode == look.mode or not file.mode or not look.mode)


def has_earlier_mark(file: Present, look: Look) -> bool:
    """Whether the mark of an earlier release fits the file. These stored only the inode, or nothing."""
    return file.mark in (0, look.mark >> 64)


def were_put_back(known: Mapping[str, Present], seen: Mapping[str, Look]) -> bool:
    """Whether a backup seems to be restored: of the files with their former size and time, most were rewritten."""
    alike = [(file, look) for path, file in known.items() if (look := seen.get(path)) and file[1:3] == look[:2]]
    alike = [(file, look) for file, look in alike if file.mtime_ns]  # the marks of folders have no time
    rewritten = sum(look.mark not in (0, file.mark) and not has_earlier_mark(file, look) for file, look in alike)
    return 2 * rewritten > len(alike)


def older_files(known: Mapping[str, Present], seen: Mapping[str, Look]) -> list[str]:
    """Return the files with a modification time that has gone back."""
    return [path for path, look in seen.items() if path in known and look.mtime_ns < known[path].mtime_ns]
