"""The state machine of a shared folder: it decides how the folder on this disk must change.

It has no disk, clock or network; ``zyre.share.keeper`` connects it to them. Scans report which files have changed in
the folder. Peers send their records, which have the versions of each file. ``tasks`` then returns the files to replace,
create or delete. The keeper performs each task and confirms it with ``done``.

    scan ──report──> ┌─────────┐ ──tasks──> keeper: fetch, replace, delete ──done──┐
    peer ──merge───> │ Replica │ <─────────────────────────────────────────────────┘
                     └─────────┘ ──changes──> peers
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Callable, Container, Iterator, Mapping
from hashlib import blake2b
from typing import NamedTuple

from zyre.share.changed_files import is_put_back
from zyre.share.mass_deletion import is_mass_deletion
from zyre.share.programs.git_paths import Repositories, prefix_of
from zyre.share.subfolders import is_marker
from zyre.share.versions import (
    NOTHING,
    Present,
    Record,
    Version,
    best,
    conflict_name,
    covers,
    folders_of,
    has_attributes,
    is_displaced,
    merge,
    mode_of,
    rival_writer,
    version_with,
    with_deleter,
    with_mode,
    without,
)

__all__ = ["Replica", "Task"]


class Task(NamedTuple):
    """A change of the folder: the file at ``path`` must get the content ``version``, or must be deleted if ``version``
    is None."""

    path: str
    version: Version | None
    replaces: Present | None
    """The file that is at ``path`` now, or None. If it has changed when the task begins, the task must not be
    performed."""
    keep: str | None = None
    """If the present file has lost a conflict, it must first be copied to this path."""


class Replica:
    """What one node knows of a shared folder: the files on its disk, and the versions of these files on all nodes."""

    def __init__(
        self, writer: str, name: str, *, sends: bool = True, receives: bool = True, keeps_deleted: bool = False
    ) -> None:
        self.writer = writer
        """The writer id: a random string that identifies the changes made in this folder on this node. After a crash,
        it is replaced by a new one.
        """
        self.name = name
        self.clock = 0
        """Number of the last change made here. Changes are numbered by the time in microseconds since 1970, so that
        numbers rise even if a user restores an old index from a backup."""
        self.records: dict[str, Record] = {}
        self.present: dict[str, Present] = {}
        self.repositories = Repositories()
        self.restored: set[str] = set()
        """Files that a user has restored from the trash. Their next local version supersedes all known versions."""
        self.disputed: set[str] = set()
        """Files in conflict: they have several concurrent versions."""
        self.held = ""
        """The reason why sharing is paused, if too many files vanished at once; otherwise empty."""
        self.last = 0
        """A sequence number that increases whenever a record (what this node knows of a file) changes. Peers use it as
        a cursor for ``changes``.
        """
        self.sends, self._receives, self._keeps_deleted = sends, receives, keeps_deleted
        self._digest = 0
        self._latest: dict[str, int] = {}
        self._numbers: list[int] = []
        self._paths: list[str] = []
        self._open: set[str] = set()
        """Files that ``tasks`` must check, because the file on this disk or its record has changed."""
        self._absent: set[str] = set()
        """Digests (hashes) of contents that this folder needs, but no connected peer has."""
        self._folders: Counter[str] = Counter()
        """For each subfolder, the number of files below it that should exist."""
        self._where: dict[str, tuple[str, ...]] = {}
        """The files on this disk that have a certain content, by the digest of this content."""
        self.touched: set[str] = set()
        """Files with changes that are not in the index yet. The keeper writes these changes to the index, and empties
        this set."""
        self._edited: set[str] = set()
        """Files that a user has changed in this folder, although it must only receive changes. ``tasks`` undoes these
        changes."""

    @property
    def digest(self) -> str:
        """A hash of all records."""
        return f"{self._digest:x}"

    # -- changes of the folder ------------------------------------------------------------------------------------

    def report(
        self,
        changes: Mapping[str, Present | None],
        now: float,
        *,
        confirmed: bool = False,
        times: Mapping[str, int] | None = None,
        from_trash: Container[str] = (),
    ) -> list[str]:
        """Process the changed files that a scan has found: the new state of each file, or None if it is missing.

        Returns the files that have a new version to send. If most files have vanished, sharing pauses instead, unless a
        person has ``confirmed`` the deletion. If a file is in ``times``, that time decides its conflicts instead of its
        own. An older file leaves a conflict copy of the one that it replaces, unless it has come back ``from_trash``.
        """
        arrived = {file.digest for file in changes.values() if file is not None}
        gone = {path for path, file in changes.items() if file is None and path in self.present}
        digests = [self.present[path].digest for path in gone if not self._is_routine_loss(path, gone)]
        lost = sum(digest not in arrived and gone.issuperset(self.where(digest)) for digest in digests)
        if is_mass_deletion(lost, len(self.present)) and not confirmed:
            self.held = f"{lost} of {len(self.present)} files vanished at once"
            return []
        self.held = ""
        times = times or {}
        old = {path for path, file in changes.items() if path not in from_trash and self._is_old(path, file, arrived)}
        return [path for path, file in changes.items() if self._found(path, file, now, times.get(path), path in old)]

    def _is_old(self, path: str, file: Present | None, arrived: Container[str]) -> bool:
        """Whether a file has replaced a newer one, which was not just moved to another name."""
        before = self.present.get(path)
        return file is not None and before is not None and is_put_back(before, file) and before.digest not in arrived

    def _is_routine_loss(self, path: str, gone: Container[str]) -> bool:
        """Whether a missing file should not count towards a mass deletion: it is only a folder's marker, or a git
        object that ``git gc`` has packed.
        """
        head = f"{prefix_of(self.repositories.of(path))}HEAD"
        return is_marker(path) or (self.repositories.is_object(path) and head in self.present and head not in gone)

    def _found(self, path: str, file: Present | None, now: float, mtime_ns: int | None, is_old: bool) -> bool:
        before, record = self.present.get(path), self.records.get(path, NOTHING)
        self._place(path, file)
        has_new_mode = self.sends and _has_new_mode(before, file, record)
        is_alike = file and before and (file.digest, file.executable) == (before.digest, before.executable)
        if file == before or (is_alike and not has_new_mode):
            return False
        if not self.sends:
            self._edited.add(path)
            return False
        known = (
            file is not None
            and not has_new_mode
            and any(
                (version.digest, version.executable) == (file.digest, file.executable) for version in record.versions
            )
        )
        mode = 0 if file is None else _mode_to_share(before, file, record)
        if is_old and file and before and (rival := self._rival_change(record, before, file, mode, now, mtime_ns)):
            return self._learn(path, merge(record, rival))
        if before is not None and (file is None or file.digest != before.digest or not known):
            # The user has edited or deleted the previous content, so remove its version from the record. Otherwise it
            # would count as a conflict with the new change.
            record = without(record, before.digest)
        if not known:
            if file is not None and has_new_mode:
                record = without(record, file.digest)
            for version in record.versions if path in self.restored else ():
                record = without(record, version.digest)
            if before is None and file is None:
                return False
            record = merge(record, self._new_change(file, mode, now, mtime_ns))
        return self._learn(path, record)

    def _new_change(self, file: Present | None, mode: int, now: float, mtime_ns: int | None = None) -> Record:
        """Return a record with only the next change of this node: a new version, or a deletion."""
        self.clock = max(self.clock + 1, int(now * 1e6))
        if file is None:
            return Record({with_deleter(self.writer, self.name): self.clock}, ())
        writer, mtime_ns = with_mode(self.writer, mode), file.mtime_ns if mtime_ns is None else mtime_ns
        version = Version(file.digest, file.size, mtime_ns, file.executable, self.name, writer, self.clock)
        return Record({writer: self.clock}, (version,))

    def _rival_change(
        self, record: Record, before: Present, file: Present, mode: int, now: float, mtime_ns: int | None
    ) -> Record | None:
        """Return the change for an old ``file`` that has replaced the newer ``before``, or None if ``record`` has no
        version of ``before``.

        The change conflicts with that version, instead of superseding it, so that the loser is kept as a conflict copy.
        It has a writer id of its own, because ours would cover our earlier changes.
        """
        if (displaced := version_with(record, before.digest)) is None:
            return None
        # The old file wins. Git's index comes with a time of its own, and so loses: an old one would undo commits.
        if mtime_ns is None:
            mtime_ns = max(version.mtime_ns for version in record.versions) + 1
        [version] = self._new_change(file, mode, now, mtime_ns).versions
        writer = with_mode(rival_writer(self.writer, displaced), mode)
        return Record({writer: version.number}, (version._replace(writer=writer),))

    def _catch_up(self, record: Record) -> None:
        """Advance ``clock`` past all of this node's change numbers in ``record``, so that no number is used twice."""
        for writer, number in record.context.items():
            if number > self.clock and writer.startswith(self.writer):
                self.clock = number

    def revive(self, path: str, now: float) -> bool:
        """Override a peer's deletion, by sharing the local file as a new version. Returns False if this folder only
        receives.
        """
        if self.sends:
            file = self.present[path]
            self._learn(path, merge(self.records[path], self._new_change(file, file.mode, now)))
        return self.sends

    def hide(self, path: str) -> None:
        """Stop sharing a file that is now in ``.zyreignore``. Other nodes keep the file."""
        self._place(path, None)

    def reconsider(self) -> None:
        """Let ``tasks`` check all files again, because ``.zyreignore`` has changed."""
        self._open.update(self.records)

    def _place(self, path: str, file: Present | None) -> None:
        before = self.present.pop(path, None)
        if before is not None:
            if len(paths := self._where[before.digest]) > 1:
                self._where[before.digest] = tuple(other for other in paths if other != path)
            else:
                del self._where[before.digest]
        if file is not None:
            self.present[path] = file
            self._where[file.digest] = (*self._where.get(file.digest, ()), path)
        self._open.add(path)
        self.touched.add(path)

    def where(self, digest: str) -> tuple[str, ...]:
        """Return the files on this disk that have a certain content."""
        return self._where.get(digest, ())

    def needs(self, digest: str) -> bool:
        """Whether a version of a file has this content."""
        return any(version.digest == digest for record in self.records.values() for version in record.versions)

    def superfluous(self, version: Version) -> list[str]:
        """Return the files on this disk that will be deleted, and are equal to ``version`` except for their names."""
        if self._keeps_deleted:
            return []
        return [
            path
            for path in self.where(version.digest)
            if has_attributes(self.present[path], version)
            if path in self.records and not self.records[path].versions
        ]

    def is_untouched_copy(self, path: str) -> bool:
        """Whether a file that is named like a conflict copy may be deleted automatically, because no user has edited
        it.
        """
        record = self.records.get(path)
        # A folder that only receives may delete just the conflict copies that no peer knows. If it deleted a shared
        # one, it would fetch that copy again.
        if not self.sends:
            return record is None
        return record is not None and bool(record.versions) and all("." in one.writer for one in record.versions)

    def restore(self, path: str, record: Record, file: Present | None) -> None:
        """Restore the state that a file had in the last run, from the index."""
        self._learn(path, record)
        if file is not None:
            self._place(path, file)
            if not record.versions:
                self.repositories.notice((path,))
        self._catch_up(record)

    # -- records of peers -----------------------------------------------------------------------------------------

    def merge(self, path: str, record: Record) -> bool:
        """Add what a peer knows of the versions of a file. Returns whether any of it was new to this node."""
        self._catch_up(record)  # if the index was restored from a backup, the peer may know later changes of this node
        return self._learn(path, merge(self.records.get(path, NOTHING), record))

    def _learn(self, path: str, record: Record) -> bool:
        before = self.records.get(path, NOTHING)
        if record == before:
            return False
        self.records[path] = record
        (self.disputed.add if len(record.versions) > 1 else self.disputed.discard)(path)
        self._digest ^= _hash(path, before) ^ _hash(path, record)
        if record.versions and not before.versions:
            self.repositories.notice((path,))
        if bool(record.versions) != bool(before.versions):
            for folder in folders_of(path):
                self._folders[folder] += 1 if record.versions else -1
                self._open.add(folder)
        self.last += 1
        self._latest[path] = self.last
        self._numbers.append(self.last)
        self._paths.append(path)
        if len(self._numbers) > 1000 + 2 * len(self._latest):
            self._compact()
        self._open.add(path)
        self.touched.add(path)
        return True

    def _compact(self) -> None:
        """Shorten the log of changed records, from which ``changes`` reads, to the last entry of each file."""
        current = [(n, path) for n, path in zip(self._numbers, self._paths, strict=True) if self._latest.get(path) == n]
        self._numbers, self._paths = [number for number, _ in current], [path for _, path in current]

    def changes(self, since: int, most: int) -> tuple[int, list[tuple[str, Record]]]:
        """Return up to ``most`` records that have changed since an earlier call, and a number for the next call.

        ``since`` is the number that the earlier call has returned, or 0 for the first call.
        """
        found: list[tuple[str, Record]] = []
        for place in range(bisect_right(self._numbers, since), len(self._numbers)):
            path, number = self._paths[place], self._numbers[place]
            if self._latest.get(path) == number:
                if len(found) == most:
                    return since, found
                found.append((path, self.records[path]))
            since = number
        return since, found

    # -- tasks: changes that this folder still needs --------------------------------------------------------------

    def tasks(self, ignores: Callable[[str], bool] = lambda path: False) -> Iterator[Task]:
        """Yield the tasks (changes of single files) that make this folder equal to those of the other nodes.

        Files for which ``ignores`` returns True are left out. Folders come first, so that a private folder has its
        permissions before files arrive in it. Deletions come last, so that a moved file can still be taken from its old
        path.
        """
        if not self._receives or self.held:
            return
        files, removals = [], []
        for path in sorted(self._open):
            if (task := self._task(path)) is None or ignores(path):
                if not self._is_blocked(path) and not (self._absent and self._is_lacking(path)):
                    self._open.discard(path)
            elif task.version is None:
                removals.append(task)
            elif is_marker(path):
                yield task
            else:
                files.append(task)
        yield from files
        yield from removals

    def _task(self, path: str) -> Task | None:
        record, file = self.records.get(path), self.present.get(path)
        if record is None:
            return None
        wanted = best(record, self._absent)
        # If a file on one node has the name of a folder on another node, the file is kept as a conflict copy.
        if self._folders[path] > 0 and wanted is not None:
            return self._replace(path, record, file, None) if file is not None else None
        if wanted is None and self._absent and self._misses(record):
            return None
        if wanted is None:
            return Task(path, None, file) if file is not None and not self._keeps_deleted else None
        if file is not None and (file.digest, file.executable) == (wanted.digest, wanted.executable):
            return Task(path, wanted, file) if _is_more_open(file.mode, mode_of(wanted)) else None
        if self._lies_in_file(path):
            return None
        return self._replace(path, record, file, wanted)

    def _is_blocked(self, path: str) -> bool:
        wanted = best(self.records.get(path, NOTHING))
        return wanted is not None and (self._folders[path] > 0 or self._lies_in_file(path))

    def _lies_in_file(self, path: str) -> bool:
        """Whether a file still has the name of a parent folder."""
        return not self.present.keys().isdisjoint(folders_of(path))

    def _replace(self, path: str, record: Record, file: Present | None, wanted: Version | None) -> Task:
        """Return the task that replaces a file by the version ``wanted``, or deletes it if ``wanted`` is None. If the
        present content has lost a conflict, or is a change that this node may not send, the task keeps a copy of it."""
        if file is None or (wanted is not None and wanted.digest == file.digest):
            return Task(path, wanted, file)
        loser = version_with(record, file.digest)
        if loser is None and path in self._edited:
            loser = Version(*file[:4], self.name, self.writer, 0)
        if loser is None:
            return Task(path, wanted, file)
        copy = _copy_of(loser)
        for marked in (False, True):
            keep = conflict_name(self.repositories.conflict_place(path), loser, marked=marked)
            there, known = self.present.get(keep), self.records.get(keep, NOTHING)
            if covers(known.context, copy) and copy not in known.versions:
                # Keep no conflict copy: the same copy was made before, and a user has since deleted or edited it.
                return Task(path, wanted, file)
            if keep != path and (there is None or there.digest == file.digest) and not self._folders[keep]:
                break
        return Task(path, wanted, file, keep)

    def lack(self, task: Task) -> None:
        """Called when no connected peer has the content that a task needs.

        Until ``retry`` is called, ``tasks`` falls back to the latest version of the file whose content is still
        available.
        """
        if task.version is not None:
            self._absent.add(task.version.digest)

    def retry(self) -> None:
        """Let ``tasks`` include contents that no peer had before: another peer may have them now."""
        self._absent.clear()

    @property
    def is_lacking(self) -> bool:
        """Whether this folder needs a content that no connected peer has."""
        return bool(self._absent)

    @property
    def lacking(self) -> list[str]:
        """Files that are not up to date, because no connected peer has their new content."""
        return [path for path in sorted(self._open) if self._misses(self.records.get(path, NOTHING))]

    def _misses(self, record: Record) -> bool:
        """Whether a content is absent. A displaced version doesn't count, because no peer may ever have had it."""
        return any(version.digest in self._absent and not is_displaced(record, version) for version in record.versions)

    def _is_lacking(self, path: str) -> bool:
        return any(version.digest in self._absent for version in self.records.get(path, NOTHING).versions)

    def done(self, task: Task, file: Present | None) -> None:
        """Called when a task was performed. ``file`` is the new state of the file, or None if it was deleted."""
        before = task.replaces
        if before is not None:
            record = self.records[task.path]
            loser = version_with(record, before.digest)
            if task.keep is not None:
                self._place(task.keep, before)
                if loser is not None:
                    copy = _copy_of(loser)
                    made = Record({copy.writer: copy.number}, (copy,))
                    self._learn(task.keep, merge(self.records.get(task.keep, NOTHING), made))
            if loser is not None and (task.version is None or task.version.digest != before.digest):
                self._learn(task.path, without(record, before.digest))
        self._edited.discard(task.path)
        self._place(task.path, file)


def _is_more_open(mode: int, other: int) -> bool:
    """Whether ``mode`` has permissions that ``other`` lacks. The result is False if either is 0, which means
    unknown.
    """
    return bool(other and mode & ~other)


def _has_new_mode(before: Present | None, file: Present | None, record: Record) -> bool:
    """Whether a file with known content needs a new version because of its mode: a user has changed the mode here, or
    has added the file with stricter permissions than the shared version has.
    """
    if file is None or (version := version_with(record, file.digest)) is None:
        return False
    if before is None:
        return _is_more_open(mode_of(version), file.mode)
    return bool(before.mode and file.mode) and before.mode != file.mode


def _mode_to_share(before: Present | None, file: Present, record: Record) -> int:
    """Return the mode for a new version of a file.

    If the user has only edited the content, the mode of the previous version is kept. The local mode may be unknown, or
    may only result from this node's umask, and should then not spread to other nodes.
    """
    if before is None or before.mode != file.mode:
        return file.mode
    return next((mode_of(one) for one in record.versions if one.digest == before.digest), 0) or file.mode


def _hash(path: str, record: Record) -> int:
    if record == NOTHING:
        return 0
    text = ascii((path, sorted(record.context.items()), [*map(tuple, record.versions)]))
    return int.from_bytes(blake2b(text.encode(), digest_size=8).digest())


def _copy_of(version: Version) -> Version:
    """Return the version under which the loser of a conflict is shared as a conflict copy.

    The result depends only on the losing version. If several nodes make the copy independently, they therefore create
    the same version, and no new conflict arises.
    """
    return version._replace(writer=f"{version.writer}.{version.number}", number=1)
