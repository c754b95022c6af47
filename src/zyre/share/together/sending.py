"""Decides when a repository, a database, or a file that never rests is reported to the peers.

A *unit* is a git repository, or any other single file. It is *restless* if it has changed again and again for some
time. A restless unit is reported from snapshots, because it would change again before a peer has fetched it.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, TypeAlias

from zyre.share.changed_files import SETTLE, Look, is_same
from zyre.share.disk import Disk
from zyre.share.programs import git_paths, sqlite
from zyre.share.subfolders import is_mark
from zyre.share.versions import Present
from zyre.support.folders.changes import Changed
from zyre.support.folders.left_out import reason_of
from zyre.support.folders.settling import STILL_WRITTEN

__all__ = ["Found", "Moments"]

#: The changes to report, by path: a Present was read already, a Look must still be read, and None is a deletion.
Found: TypeAlias = dict[str, Present | Look | None]

#: Seconds between two snapshots of a repository or database that does not rest even for a second.
_INTERVAL: Final = 10.0
#: The same for an ordinary file. It is longer, because the file may be a download, which is useless until it is whole.
_FILE_INTERVAL: Final = 30.0
#: Seconds without a change after which a unit is at rest again.
_REST: Final = 10.0
#: Seconds of changes after which a unit is restless, and the user is told that it waits.
_TELL_AFTER: Final = 5.0
#: The pause after a snapshot is at least this many times as long as it took, so that large files cost little.
_PAUSE_FACTOR: Final = 5
#: A snapshot is not replaced if a peer has fetched a part within so many seconds. On a slow link, none would arrive.
_IN_TRANSFER: Final = 3.0
#: An ordinary file waits for its end if it grows by more bytes a second, like a film that is being copied, or if it
#: has more bytes in all, like the disk of a running virtual machine.
_MAX_GROWTH: Final = 500_000
_MAX_SIZE: Final = 4 << 30
#: Number of tries for a snapshot in each scan.
_ATTEMPTS: Final = 4
_SENT_IN_STEPS: Final = "changes all the time, so the other nodes get it as it was a moment ago"


@dataclass(slots=True)
class _Spell:
    """A time in which a unit keeps changing."""

    began: float
    changed_at: float
    reported_at: float
    size: int
    """The size of an ordinary file at ``reported_at``."""
    pause_until: float = 0.0
    problem: str = ""
    was_reported: bool = False
    waiting_since: float | None = None
    """When a change was first held back since the last report."""

    @property
    def is_restless(self) -> bool:
        """Whether the unit has gone on changing after a report. A file that is saved once is not, however slowly."""
        return self.was_reported and self.changed_at - self.began >= _TELL_AFTER

    def is_like_log(self, size: int, now: float) -> bool:
        """Whether an ordinary file is small enough for snapshots, and grows slowly enough."""
        return size <= min(_MAX_SIZE, self.size + _MAX_GROWTH * max(now - self.reported_at, _INTERVAL))

    def on_report(self, now: float, problem: str) -> None:
        self.reported_at, self.problem, self.was_reported = now, problem, True
        self.waiting_since = None

    def on_wait(self, now: float) -> None:
        if self.waiting_since is None:
            self.waiting_since = now
        elif now - self.waiting_since > _TELL_AFTER:
            self.problem = self.problem or STILL_WRITTEN


class Moments:
    """The units of one shared folder that have changed recently."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._spells: dict[str, _Spell] = {}
        self.problems: dict[str, str] = {}
        """The units that wait, or are sent in steps, and the reasons."""
        self.is_waiting = False
        """Whether a change is held back, so that the next scan should follow soon."""

    def is_restless(self, path: str) -> bool:
        spell = self._spells.get(git_paths.repository_of(path) or path)
        return spell is not None and spell.is_restless

    def choose(
        self,
        settled: Mapping[str, Look | None],
        since: Mapping[str, float],
        known: Mapping[str, Present],
        seen: Mapping[str, Look],
        now: float,
    ) -> Found:
        """Return the changes to report now. ``since`` has the time of the last change of each changed file, and
        ``settled`` those that have rested for a second. ``known`` and ``seen`` are the files before and in the scan."""
        units: defaultdict[str, list[str]] = defaultdict(list)
        for path in since:
            if not (is_mark(path) and path in seen):  # a new folder never has to wait
                units[git_paths.repository_of(path) or path].append(path)
        spells = self._spells.items()
        self._spells = {unit: spell for unit, spell in spells if unit in units or now < spell.changed_at + _REST}
        found: Found = dict(settled)
        self.is_waiting = False
        for unit, paths in units.items():
            if paths == [unit] and unit not in seen:  # a deleted file
                self._spells.pop(unit, None)
                continue
            size = seen[unit].size if unit in seen else 0
            spell = self._spells.get(unit) or self._spells.setdefault(unit, _Spell(now, now, now, size))
            spell.changed_at = max(map(since.__getitem__, paths))
            is_settled = all(path in settled for path in paths)
            if is_settled and not (
                unit in self._disk.databases or (spell.is_restless and spell.is_like_log(size, now))
            ):
                spell.on_report(now, "")
            else:
                changes = {path: found.pop(path) for path in paths if path in found}
                if self._is_due(unit, spell, size, known, is_settled=is_settled, now=now):
                    found |= self._try_snapshot(unit, spell, changes if is_settled else None, known, now)
            if spell.reported_at == now:
                spell.size = size
            else:
                self.is_waiting = True
                spell.on_wait(now)
        self.problems = {unit: spell.problem for unit, spell in self._spells.items() if spell.problem}
        return found

    def _is_due(
        self, unit: str, spell: _Spell, size: int, known: Mapping[str, Present], *, is_settled: bool, now: float
    ) -> bool:
        snapshot = self._disk.snapshots.get(unit, known.get(unit))
        if now < spell.pause_until or (snapshot is not None and now < snapshot.read_at + _IN_TRANSFER):
            return False
        waited = now - spell.reported_at
        if is_settled or waited < SETTLE:
            return is_settled
        if _is_repository(unit) or sqlite.is_database(self._disk.locate(unit)):
            # A new one does not wait, because its empty folders and the files around it are being sent now.
            return waited >= _INTERVAL or not (unit in known or f"{unit}/HEAD" in known)
        return waited >= _FILE_INTERVAL and spell.is_like_log(size, now)

    def _try_snapshot(
        self, unit: str, spell: _Spell, settled: Found | None, known: Mapping[str, Present], now: float
    ) -> Found:
        """Return the changes of a unit from one moment, or nothing. ``settled`` has them if the unit is at rest."""
        found: Found | None = None
        began = time.monotonic()
        try:
            found = self._snapshot(unit, settled, known)
            spell.on_report(now, _SENT_IN_STEPS if settled is None else "")
        except Changed:
            spell.problem = STILL_WRITTEN if settled is None else spell.problem
        except (OSError, ValueError) as error:
            if settled is not None and unit not in self._disk.databases:  # at rest, it needs no snapshot
                spell.on_report(now, "")
                return settled
            spell.problem = f"is in use, and waits: {reason_of(error)}"
            spell.pause_until = now + _INTERVAL
        spell.pause_until = max(spell.pause_until, now + _PAUSE_FACTOR * (time.monotonic() - began))
        return found or {}

    def _snapshot(self, unit: str, settled: Found | None, known: Mapping[str, Present]) -> Found:
        """Raises Changed, OSError, ValueError."""
        for attempts_left in reversed(range(_ATTEMPTS)):
            try:
                if not _is_repository(unit):
                    return {unit: self._disk.snapshots.take(unit, self._disk.path(unit), is_at_rest=bool(settled))}
                return self._snapshot_of_repository(unit, known) if settled is None else self._with_pointers(settled)
            except (Changed, FileNotFoundError):
                if not attempts_left or settled is not None:
                    break
        raise Changed

    def _snapshot_of_repository(self, repository: str, known: Mapping[str, Present]) -> Found:
        """Git writes objects before the pointers to them. So a listing after the copies of the pointers has all their
        objects, even if commits go on. That does not hold while git moves or deletes files, as ``git gc`` does."""
        before = self._disk.list_repository(repository)
        pointers = [
            path for path, look in before.items() if not (git_paths.is_object(path) or is_same(known.get(path), look))
        ]
        # Git writes the log of a branch before the branch, and the log must not lack its last commit.
        changes: Found = {path: self._copy(path) for path in sorted(pointers, key=lambda path: "/logs/" in path)}
        after, packed = self._disk.list_repository(repository), f"{repository}/packed-refs"
        has_only_new_objects = all(path in after and git_paths.is_object(path) for path in before.keys() ^ after.keys())
        if not has_only_new_objects or before.get(packed) != after.get(packed):
            raise Changed
        changes |= {
            path: look
            for path, look in after.items()
            if git_paths.is_object(path) and not is_same(known.get(path), look)
        }
        inside = (path for path in known if path.startswith(f"{repository}/") and not is_mark(path))
        return changes | dict.fromkeys(path for path in inside if path not in after)

    def _with_pointers(self, settled: Found) -> Found:
        """Replace the changed pointers of a repository by snapshots. Objects never change, so they need none."""
        found = dict(settled)
        for path, look in settled.items():
            if look is not None and not git_paths.is_object(path):
                file = found[path] = self._copy(path)
                if file[1:] != look:
                    raise Changed
        return found

    def _copy(self, pointer: str) -> Present:
        # Git replaces a pointer by a new file, or appends to it, so each change shows in its state.
        return self._disk.snapshots.take(pointer, self._disk.path(pointer), is_at_rest=True)


def _is_repository(unit: str) -> bool:
    return git_paths.repository_of(f"{unit}/HEAD") == unit
