"""Connects the parts of one shared folder: ``Replica`` decides, ``Disk`` reads and changes files, and ``Index`` stores
versions between runs.

``scan`` finds local changes, ``learn`` merges the records of a peer, ``plan`` changes the folder to match them, and
``serve`` replies to peers. A record is written to the index before peers get it. Otherwise this node could crash and
forget a change that other nodes already know.
"""

from __future__ import annotations

import errno
import logging
import secrets
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Final, NamedTuple

from zyre.errors import InvalidConfig
from zyre.files.checksums import checksum, without_zeros
from zyre.files.wire import CHANGED, Message
from zyre.share.changed_files import ChangeDebouncer, FileStat, has_old_fingerprint, older_files, were_put_back
from zyre.share.conflict_copies import surplus_copies
from zyre.share.disk import Disk
from zyre.share.ignoring.ignored_files import IGNORE_FILE
from zyre.share.index import Entry, Index
from zyre.share.patching import list_chunks
from zyre.share.postponed_records import PostponedRecords
from zyre.share.programs import git_links
from zyre.share.programs.git_deletions import deletes_all, harmful_deletions
from zyre.share.programs.git_files import NotReady
from zyre.share.programs.git_index import index_times
from zyre.share.programs.git_paths import may_be_pointer
from zyre.share.replica import Replica, Task
from zyre.share.rereading import Rereading, hides_changes
from zyre.share.subfolders import folders_with, is_marker
from zyre.share.together.receiving import Staging, divide, must_wait, needed_digest
from zyre.share.together.repository_snapshots import Found
from zyre.share.together.sending import SnapshotScheduler
from zyre.share.together.snapshots import ONLY_IN_SNAPSHOT
from zyre.share.values import Change
from zyre.share.versions import NOTHING, Present, Record, Version, deleter_of, folders_of, mode_of, with_mode
from zyre.share.wire import (
    MAX_LISTED_DIGESTS,
    PAGE,
    PIECE,
    SMALL_FILE_BYTES,
    Page,
    ShareRequest,
    encode_page,
    piece_digest,
)
from zyre.support.disk.busy_files import FileBusy, remove_file
from zyre.support.folders.changes import Changed
from zyre.support.folders.left_out import reason_of
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.walk import Walk

__all__ = ["Keeper"]

#: Hashing many changed files takes long. So that peers need not wait for all of them, the files that were hashed so far
#: are reported at this interval in seconds.
_REPORT_INTERVAL: Final = 1.0
#: A tombstone (the record of a deleted file) is kept until the folder has been shared for this many seconds after the
#: deletion. A node that was offline for longer brings the deleted file back.
TOMBSTONE_LIFETIME: Final = 365 * 86400
#: At the start, a partly received file is deleted if it had been idle for this many seconds when the last run ended.
_PARTIAL_FILE_LIFETIME: Final = 7 * 86400.0
#: Retry delays in seconds for a file that cannot be written: the first one, which doubles each time, and the longest.
_INITIAL_RETRY_DELAY: Final = 60.0
_MAX_RETRY_DELAY: Final = 3600.0
_MANY_COPIES: Final = (
    "has had many conflicts, so its oldest conflict copies are in the trash. If programs on several nodes write it all "
    f"the time, add it to {IGNORE_FILE}"
)
_KEPT_REPOSITORY: Final = (
    "another computer has deleted or renamed the repository %s without knowing of its latest changes, so it stays. "
    "'git restore .' brings its files back"
)
_READ_AGAIN: Final = "has changed while it was read, and is read again"
#: The error code for reading a file that a program on Windows has locked. Other systems get it on network drives.
_LOCKED: Final = errno.EACCES if sys.platform == "win32" else errno.EBUSY

_log = logging.getLogger("zyre")


class _Refusal(NamedTuple):
    """The reason why a file cannot be written."""

    why: str
    delay: float
    """Delay in seconds until the next attempt."""
    due: float
    """Time of the next attempt."""
    is_writable: bool
    """Whether the folder's permissions allowed writing when the attempt failed. If that changes, the next attempt
    follows at once.
    """
    is_busy: bool = False
    """Whether a program has the file open. The next attempt follows when it is closed."""


class Keeper:
    """One shared folder on this node. Its methods may be called from several threads. ``on_change`` is called with each
    change of a file, in any thread."""

    def __init__(self, disk: Disk, index: Index, replica: Replica, on_change: Callable[[Change], object]) -> None:
        self.disk, self.index, self.replica = disk, index, replica
        self.epoch = secrets.token_hex(8)
        self._tombstones: dict[str, int] = {}
        """For each deleted file, the age of the index when this node learned of the deletion."""
        self._unread: dict[str, str] = {}
        """Files that cannot be shared, and the reasons: they cannot be read, or have the same name as another file."""
        self.has_locked_files = False
        """Whether the last scan could not read a file because a program has locked it. The operating system does not
        report the unlocking, so scans must stay frequent.
        """
        self._refused: dict[str, _Refusal] = {}
        """Files that cannot be written."""
        self._contested: set[str] = set()
        """Files that have had so many conflicts that some of their conflict copies were moved to the trash."""
        self.is_learning = False
        """Whether a peer has sent only some pages of its records so far. Changes to git repositories wait for the rest,
        because they may be incomplete.
        """
        self.lost = ""
        """The reason if the folder cannot be used: its drive is missing, or ``.zyreignore`` has an error."""
        self._original: set[str] | None = None
        """Files that existed when the folder was first shared. The program gets no change event for them."""
        self.is_outdated = True
        """Whether something has changed that requires another call of ``plan``. Most calls of ``supply`` do not."""
        self.has_read_files = False
        """Whether a scan has hashed files, which this node can now serve to peers. ``SharedFolder`` resets this."""
        self.has_updates = False
        """Whether this node has changes that it has not announced to its peers yet."""
        self.confirmed = False
        """Whether a person has confirmed that most files were deleted."""
        self._is_first = True
        """Whether there was no scan yet."""
        self._is_catching_up = True
        """Whether the scans after the start are still finding changes. If the last run crashed, the index may lack
        changes that were already made on the disk.
        """
        self.closed = False
        self.scan_seconds = 0.0
        """How long the last scan took, without the time to read changed files."""
        self._on_change = on_change
        self._guard = threading.RLock()
        self._debouncer = ChangeDebouncer()
        self._rereading = Rereading(disk, replica.present) if hides_changes(disk) else None
        self._repositories = replica.repositories
        self._snapshot_scheduler = SnapshotScheduler(disk, self._repositories)
        self._staging = Staging(disk, replica)
        self._links = git_links.Links(disk.root, disk.locate)
        self._unready: dict[str, str] = {}
        """The git repositories whose update must wait although all its contents are here, and the reasons."""
        self._leaving: set[str] = set()
        """The git repositories that are about to be deleted entirely. ``_move`` may take files only out of these,
        because it would break any other repository.
        """
        self._postponed = PostponedRecords(disk, replica)
        self._waiting: dict[str, list[Task]] = {}
        """Changes of the folder that need a content from a peer, by the digest of this content."""

    @property
    def held(self) -> str:
        """The reason why sharing is paused, or an empty string."""
        return self.lost or self.replica.held

    def _lose(self) -> None:
        """Pause sharing because the folder or its index is unavailable, and set ``lost`` to the most likely cause."""
        walk = Walk(root := self.disk.root)
        try:
            next(iter(walk), None)
        except OSError as error:
            self.lost = f"{root} cannot be read ({error.strerror}): is its drive connected?"
            return
        failure = self.index.error
        if failure is not None and failure.errno not in (errno.ENOENT, errno.ENOTDIR):
            self.lost = f"{self.index.path} cannot be written: {failure.strerror}"
        elif "" in walk.empty:
            self.lost = f"{root} is empty: is its drive connected?"
        elif CONTROL in walk.own and (self.disk.control / "index").exists():
            self.lost = (
                f"{root} is not the folder that was shared, or is an earlier state of it: start to share it again, or "
                "connect the other drive"
            )
        else:
            self.lost = (
                f"{root} has lost its hidden folder {CONTROL}. If this is the right folder, start to share it again. "
                "Otherwise, connect its drive"
            )

    # -- the index ------------------------------------------------------------------------------------------------

    def load(self, entries: list[Entry]) -> None:
        """Restore the state of the last run from the entries of the index. Then write a new index file without outdated
        lines."""
        if entries:
            self._original = set()
        age = self.index.age
        for path, record, present, place, learned in entries:
            if present is None and not record.versions:
                if learned and age - learned > TOMBSTONE_LIFETIME:
                    continue
                self._tombstones[path] = learned or age
            self.replica.restore(path, record, present)
            if present is not None and not is_marker(path):
                self.disk.places.remember(path, place or path)
        # Measure the age of partial files from now or from the last write of the index, whichever is earlier. A system
        # clock that is ahead, now or in the last run, would otherwise make recent files look old, and delete them.
        self.disk.clean(min(time.time(), self.index.written) - _PARTIAL_FILE_LIFETIME)
        self._rewrite()

    def _rewrite(self) -> None:
        self.index.rewrite(self._entries(self.replica.records.keys() | self.replica.present.keys()))
        self.replica.touched.clear()

    def _require_index(self) -> None:
        # Take the lock, because while another thread rewrites the index, ``is_there`` would briefly take the new index
        # file for that of another folder.
        with self._guard:
            if not self.index.is_there:
                raise FileNotFoundError

    def _entries(self, paths: Iterable[str]) -> Iterable[Entry]:
        replica, places = self.replica, self.disk.places
        for path in paths:
            record, file = replica.records.get(path, NOTHING), replica.present.get(path)
            if file is None and not record.versions:
                learned = self._tombstones.setdefault(path, self.index.age)
            else:
                learned = 0
                self._tombstones.pop(path, None)
            yield Entry(path, record, file, places.irregular(path), learned)

    def save(self) -> None:
        """Write the changed records (what this node knows of each file) to the index."""
        with self._guard:
            while self.disk.moved:
                self.replica.touched.add(self.disk.moved.pop())
            if not self.replica.touched or self.lost:
                return
            try:
                if self.index.append(self._entries(self.replica.touched), len(self.replica.records)):
                    self._rewrite()
                self.replica.touched.clear()
            except OSError:
                self._lose()

    def stop(self) -> None:
        self.closed = self.disk.is_stopped = True

    def close(self) -> None:
        """Write the last changes to the index, and record a clean shutdown there."""
        with self._guard:
            self.stop()
            self.save()
            self.disk.trash.sync_and_evict()
            self.disk.snapshots.clear()
            try:
                self.index.close()
            except OSError:
                # The drive was probably disconnected. No clean shutdown is recorded, so the next start behaves as after
                # a crash.
                pass

    # -- changes of the folder ------------------------------------------------------------------------------------

    def scan(self) -> bool:
        """Look for changed files in the folder. Returns whether some files are still being written, so that the next
        scan should follow soon."""
        was_held, was_confirmed = bool(self.held), self.confirmed
        began = time.monotonic()
        try:
            self._require_index()
            if self.disk.rules.refresh():
                self._reconsider()
            known, from_trash = dict(self.replica.present), self.disk.restored()
            seen = self.disk.scan(known, confirmed=self.confirmed)
            self.scan_seconds = time.monotonic() - began
            if self.disk.rules.settle():
                self._reconsider()
                seen = {path: file_stat for path, file_stat in seen.items() if not self.disk.ignores(path)}
            self._drop_private_files(seen, known)
            # Check again: if a drive was mounted over the folder during the scan, the scan has seen other files, and
            # ours would count as deleted.
            self._require_index()
            self._expect_restored(known, seen)
            if self._is_first:
                self._recognize(known, seen)
                self._is_first = False
        except InvalidConfig as error:
            self.lost = str(error)
            return False
        except OSError:
            self._lose()
            return False
        self.lost = ""
        if self._original is None:
            self._original = set(seen)
        now = time.monotonic()
        stable, is_moving = self._debouncer.compare(known, seen, now)
        found = self._snapshot_scheduler.choose(stable, self._debouncer.since, known, seen, now)
        if self.replica.sends:
            is_moving |= self._links.hold_back(found, seen)
        self._take(found, known)
        self.disk.snapshots.prune(self.replica.present, self._snapshot_scheduler.is_restless)
        is_moving |= self._snapshot_scheduler.is_waiting
        if self._rereading is not None and not self.held:
            self._report({**self._rereading.changes()})
            is_moving |= self._rereading.has_suspects
        with self._guard:
            if self._postponed.release(seen):
                self.is_outdated = self.has_updates = True
        if not (is_moving or self.closed or self.held or _READ_AGAIN in self._unread.values()):
            self._is_catching_up = False
            self.replica.restored.clear()
            if from_trash and from_trash == self.disk.restored():  # otherwise this scan may have missed a file
                self.disk.forget_restored()
        if was_confirmed and not is_moving:  # the confirmation must not carry over to a later mass deletion
            self.confirmed = False
        if was_held or self.disk.removed:
            self.is_outdated = True
        # If a pause has just ended, notify the peers, whose requests for contents have failed during the pause.
        self.has_updates |= was_held and not self.held
        # If a new disk in the folder lacks files, scan again soon. Only after a scan has found that disk complete do
        # files that vanish from it count as deleted.
        return is_moving or bool(self.disk.elsewhere.unseen)

    def _drop_private_files(self, seen: dict[str, FileStat], known: dict[str, Present]) -> None:
        """Look for new git repositories, and remove their locks from ``seen``. ``Disk`` knows only the usual names."""
        with self._guard:
            self._repositories.notice(seen.keys() - known.keys())
        if unusual := self._repositories.unusual:
            for path in [path for path in seen if path.startswith(unusual) and self._repositories.is_private(path)]:
                del seen[path]

    def _ignores(self, path: str) -> bool:
        return self.disk.ignores(path) or (bool(self._repositories.unusual) and self._repositories.is_private(path))

    def _expect_restored(self, known: dict[str, Present], seen: dict[str, FileStat]) -> None:
        """Make files that were restored from the trash count as new local changes.

        Suppose that zyre deletes a file for a peer, and crashes before it updates the index. If the user then restores
        the file, it looks unchanged, and zyre would apply the peer's deletion again.
        """
        with self._guard:
            restored = self._newly_restored() & seen.keys()
            self.replica.restored |= restored
            for path in restored & known.keys():
                self.replica.hide(path)
                del known[path]

    def _newly_restored(self) -> set[str]:
        """Return the files that were restored from the trash, and that no scan has seen yet. The result is empty once
        the index has caught up with the disk after the start.
        """
        return self.disk.restored() - self.replica.restored if self._is_catching_up else set()

    def _recognize(self, known: dict[str, Present], seen: dict[str, FileStat]) -> None:
        """Match the files of the first scan with those in the index, without reading them. This also updates ``known``.

        If the folder is a copy, or its drive assigns new inodes when it is connected, files are matched by size and
        time alone. Files that a copy lacks may never have been copied, so they are fetched again instead of reported as
        deleted. A drive with FAT that was only connected again is no copy.

        The same applies if the files were restored from a backup while the index stayed. In addition, the backup's
        older files must then not replace newer versions on other nodes.
        """
        is_copy = self.index.is_copy
        is_restored = not is_copy and were_put_back(known, seen)
        is_reconnected = self.index.is_at_home and not self.disk.has_inodes
        lacking = self._vanished(known, seen) if (is_copy and not is_reconnected) or is_restored else []
        older = older_files(known, seen) if is_restored else []
        with self._guard:
            for path in (*lacking, *older):
                self.replica.hide(path)
                del known[path]
            for path, file in list(known.items()):
                file_stat = seen.get(path)
                if not file_stat or file[1:4] != file_stat[:3] or file.fingerprint == ONLY_IN_SNAPSHOT:
                    continue
                # an index that version 1.0 has stored has no modes
                lacks_mode = file_stat.mode and not file.mode and file.fingerprint == file_stat.fingerprint
                if is_copy or lacks_mode or (has_old_fingerprint(file, file_stat) and not is_marker(path)):
                    known[path] = self.replica.present[path] = file._replace(
                        fingerprint=file_stat.fingerprint, mode=file_stat.mode
                    )
                    self.replica.touched.add(path)
            if older:
                self.index.change_writer()
                self.replica.writer = self.index.writer
            if (is_copy or older) and not self.closed:
                self.index.is_copy = False
                self._rewrite()
        if lacking := [path for path in lacking if not is_marker(path)]:
            _log.warning(
                "%s may be a copy or a backup, so the other nodes keep the files that it lacks (%d, such as %s). "
                "To delete a file everywhere, delete it while the folder is shared",
                self.disk.root,
                len(lacking),
                min(lacking),
            )

    def _vanished(self, known: dict[str, Present], seen: dict[str, FileStat]) -> list[str]:
        """Return the known files that are missing from the scan, except those that were only renamed."""
        missing = {path: file for path, file in known.items() if path not in seen}
        sizes, moved = {file.size for file in missing.values()}, set()
        for path in seen.keys() - known.keys():
            if seen[path].size in sizes and not self.closed:
                with suppress(Changed, OSError, ValueError):
                    moved.add(self.disk.digest(path, seen[path])[:3])
        return [path for path, file in missing.items() if file[:3] not in moved]

    def _reconsider(self) -> None:
        with self._guard:
            self.replica.reconsider()
        self.is_outdated = True

    def _take(self, stable: Found, known: dict[str, Present]) -> None:
        """Hash the changed files, and report them to the ``Replica``. ``stable`` has the changed files that are no
        longer being written, and ``known`` has the files of the last scan.

        Folders are reported first, and each git repository is reported as a whole. Missing files come last, so that
        peers learn the new name of a moved file before they delete the old one.
        """
        gone = sorted(path for path, file_stat in stable.items() if file_stat is None)
        moved = {file[1:]: file.digest for path in gone if (file := known.get(path)) and file.fingerprint}
        folders = folders_with(gone)
        locked: set[str] = set()
        """Encrypted folders of which the key is not loaded."""
        portion: dict[str, Present | None] = {}
        of_repositories: dict[str, Present | None] = {}
        began = time.monotonic()
        unread = self._unread = self.disk.clashes | self._snapshot_scheduler.problems | self._links.problems
        self.has_locked_files = False
        for path in sorted(stable, key=is_marker, reverse=True):
            if self.closed:
                return
            if (file_stat := stable[path]) is None:
                continue
            try:
                if not isinstance(file_stat, Present):
                    file_stat = (
                        Present(moved[file_stat], *file_stat)
                        if file_stat in moved
                        else self.disk.digest(path, file_stat)
                    )
                (of_repositories if self._repositories.of(path) and not is_marker(path) else portion)[path] = file_stat
            except Changed:
                unread[path] = _READ_AGAIN
            except OSError as error:
                unread[path] = f"cannot be read: {error.strerror}"
                self.has_locked_files |= error.errno == _LOCKED
                if error.errno == getattr(errno, "ENOKEY", None):
                    locked.add(next((folder for folder in folders_of(path) if folder in folders), ""))
            if time.monotonic() - began > _REPORT_INTERVAL:
                self._report(portion)
                portion, began = {}, time.monotonic()
        # While an encrypted folder is locked, its files appear under encrypted names. Don't report their real names as
        # deleted.
        if locked:
            gone = [path for path in gone if locked.isdisjoint((*folders_of(path), ""))]
        # If a file of a git repository has changed while it was read, hold back the whole repository, which would be
        # inconsistent. A file that cannot be read at all does not hold it back.
        torn = {self._repositories.of(path) for path, why in unread.items() if why == _READ_AGAIN} - {""}
        whole = [path for path in of_repositories if self._repositories.of(path) not in torn]
        portion |= {path: of_repositories[path] for path in sorted(whole, key=self._repositories.order_of)}
        self._report_last(portion, [path for path in gone if self._repositories.of(path) not in torn])

    def _report_last(self, changes: dict[str, Present | None], gone: list[str]) -> None:
        """Finish a scan: report the remaining ``changes`` to the ``Replica``, and the missing files in ``gone`` as
        deleted.

        If a missing file is now ignored, or belongs on a newly mounted disk that may never have had it, it is forgotten
        on this node only, and peers keep it.
        """
        unseen = self.disk.elsewhere.unseen
        kept = {path for path in gone if path in unseen or self._ignores(path)}
        deleted = dict.fromkeys(path for path in gone if path not in kept)
        with self._guard:
            remaining = (path for path in (*self.replica.present, *changes) if path not in deleted) if deleted else ()
            markers = self.disk.subfolders.markers_of_emptied(deleted, remaining)
            for path in kept:
                self.replica.hide(path)
        self._report({**markers, **changes, **deleted})

    def _report(self, changes: dict[str, Present | None]) -> None:
        replica = self.replica
        with self._guard:
            before = {path for path in changes if path in replica.present}
            times = index_times(changes, replica.present, self._repositories, self.disk.locate)
            from_trash = replica.restored | self.disk.restored() if before else ()
            made = replica.report(changes, time.time(), confirmed=self.confirmed, times=times, from_trash=from_trash)
            if None in changes.values() and not replica.held:
                self.confirmed = False
            for path in made:
                if changes[path] is None:
                    self.disk.places.forget(path)
            self.has_updates |= bool(made)
            if changes:
                self.is_outdated = self.has_read_files = True
            self.save()
        original = self._original or set()
        for path in made:
            if path in original or is_marker(path):
                original.discard(path)
                continue
            kind = "deleted" if changes[path] is None else "changed" if path in before else "added"
            self._on_change(Change(path, kind, replica.name, True))

    def take_updates(self, since: int, most: int) -> tuple[int, Page | None]:
        """Return the number of the latest record, and the changed records to announce to peers: a page of up to
        ``most`` records after the number ``since``.

        The page is None if nothing needs announcing since the last call.
        """
        with self._guard:
            self.save()
            has_updates, self.has_updates = self.has_updates, False
            return self.replica.last, Page(self.epoch, *self.replica.changes(since, most)) if has_updates else None

    # -- records of peers -----------------------------------------------------------------------------------------

    def learn(self, page: Page) -> None:
        """Merge a page of records from a peer. Each record has the versions of one file that the peer knows."""
        forgotten = (time.time() - TOMBSTONE_LIFETIME) * 1e6
        with self._guard:
            for path, record in page.records:
                if self._postponed.hold_back(path, record):
                    continue
                # Skip expired tombstones of files that this node does not know. Otherwise nodes would keep sending each
                # other the tombstones that they have just dropped.
                is_recent = max(record.context.values(), default=0) > forgotten
                if (record.versions or path in self.replica.records or is_recent) and self.replica.merge(path, record):
                    self.is_outdated = True

    # -- tasks: changes that this folder still needs --------------------------------------------------------------

    def plan(self) -> list[Version]:
        """Make this folder equal to those of the other nodes, as far as the necessary contents are on this disk.
        Returns the versions of files that must be fetched for the remaining changes."""
        waiting: defaultdict[str, list[Task]] = defaultdict(list)
        batches: dict[str, list[Task]] = {}
        self.is_outdated = False
        while not self.held:
            with self._guard:
                tasks = list(self.replica.tasks(self._ignores))
                # Don't replace or delete a file that the user has just restored, although an outdated index may ask for
                # it; see ``_expect_restored``.
                if restored := self._newly_restored():
                    tasks = [task for task in tasks if not (task.replaces and task.path in restored)]
                # Write the peer's versions to the index before files are replaced. Suppose that we crash, and the user
                # then restores a file from the trash. The restored file supersedes only the versions that the index
                # knows, so an unsaved version could replace it again.
                if any(task.replaces for task in tasks):
                    self.save()
                self._trash_surplus_copies(tasks)
            waiting.clear()
            single, batches = divide(tasks, self._repositories)
            if self.is_learning:  # the next page may show that these files belong to a repository
                single = [task for task in single if is_marker(task.path) or not may_be_pointer(task.path)]
            if self._keep_needed_files(batches):
                continue
            # Don't update a git repository's refs while its objects are still to be written, or while no connected node
            # has one of its files.
            incomplete = {self._repositories.of(path) for path in (*(task.path for task in single), *self.lacking)}
            with self.disk.trash.series():
                count = sum(self._begin(task, waiting) for task in single)
            self._unready = {name: why for name, why in self._unready.items() if name in batches}
            for repository, batch in batches.items():
                count += self._begin_together(repository, batch, waiting, may_apply=repository not in incomplete)
            for path in self._refused.keys() - {task.path for task in tasks}:
                del self._refused[path]  # other nodes have deleted or changed the file
            self.disk.drop_empty_folders(self.replica.present)
            if not count:
                break
        self._waiting = waiting
        self._staging.after_plan(batches, waiting)
        with self._guard:
            self.save()
            if not self.held:
                self.disk.discard_parts(lambda digest: digest in waiting or self.replica.needs(digest))
        return [self._to_fetch(tasks) for tasks in self._waiting.values()]

    def _keep_needed_files(self, batches: dict[str, list[Task]]) -> bool:
        """Override the peers' deletions that would break a git repository. Returns whether there were any."""
        self._leaving.clear()
        has_revived = False
        with self._guard:
            for repository, batch in () if self.is_learning else batches.items():
                is_whole = deletes_all(repository, batch)
                needed = harmful_deletions(self.replica, repository, batch, self.disk.locate)
                if [path for path in needed if self._revive(path)]:
                    has_revived = True
                    if is_whole:
                        _log.warning(_KEPT_REPOSITORY, self.disk.root / repository)
                elif is_whole and all(
                    self._can_replace(task) for task in batch if self._repositories.has_refs(task.path)
                ):
                    self._leaving.add(repository)
        return has_revived

    def _revive(self, path: str) -> bool:
        is_revived = self.replica.revive(path, time.time())
        self.has_updates |= is_revived
        return is_revived

    def _to_fetch(self, tasks: list[Task]) -> Version:
        """Return the version to fetch for tasks that need the same content.

        The temporary file for the download gets the mode of this version. So that other users cannot read private
        content there, the mode is 0o600 if one of the files lies in a private folder, or if their modes differ.
        """
        version, *others = (task.version for task in tasks if task.version is not None)
        is_hidden = any(self.disk.subfolders.is_hidden(task.path) for task in tasks)
        if is_hidden or any(mode_of(other) != mode_of(version) for other in others):
            return version._replace(writer=with_mode("", 0o600))
        return version

    def _trash_surplus_copies(self, tasks: list[Task]) -> None:
        for path, copy in list(surplus_copies(self.replica, tasks)):
            with suppress(Changed, OSError, ValueError):
                self.disk.perform(Task(copy, None, self.replica.present[copy]), None, self.replica.name)
                self._report({copy: None})
                self._contested.add(path)

    def _begin_together(
        self, repository: str, batch: list[Task], waiting: dict[str, list[Task]], *, may_apply: bool
    ) -> bool:
        """Perform the tasks of one git repository together, if all their contents are on this disk.

        Otherwise, add the tasks that lack their content to ``waiting``. Returns whether any task was performed.
        """
        # If a file cannot be written now, update the others, but delete nothing: the outdated file may still refer to
        # what would be deleted.
        if any(self._must_wait(task.path) for task in batch):
            batch = [task for task in batch if task.version is not None and not self._must_wait(task.path)]
        missing = [task for task in batch if not self._stage(task)]
        for task in missing:
            waiting[needed_digest(task)].append(task)
        if missing or not batch or not may_apply or self.is_learning:
            return False
        with self._guard:
            if self.closed or self.held:
                return False
            try:  # the lock is held for the whole batch, so that ``close`` cannot leave the repository half updated
                has_changed = self._staging.apply(repository, batch, self._can_replace, self._change, self._revive)
            except NotReady as reason:
                self._unready[repository] = f"waits: {reason}"
                return False
            except (OSError, ValueError) as error:
                self._refuse(batch[0].path, error)
                return False
            self._unready.pop(repository, None)
            return has_changed

    def _stage(self, task: Task) -> bool:
        """If the content that a task needs exists on this disk, copy it to the staging area, where it waits for the
        other files of its git repository.

        Returns False if the content must be fetched.
        """
        digest = needed_digest(task)
        if task.version is None or not digest or self._staging.has(digest):
            return True
        if (content := self._copy_here(task.version)) is not None:
            self._staging.add(digest, content)
        return content is not None

    def _can_replace(self, task: Task) -> bool:
        try:
            self.disk.check(task.path, task.replaces)
        except Changed:
            # The file has changed since the last scan. Wait for the next scan, which may find that the file already has
            # the right content.
            return False
        except (OSError, ValueError) as error:
            self._refuse(task.path, error, is_fetched=False)
            return False
        return True

    def _begin(self, task: Task, waiting: dict[str, list[Task]]) -> bool:
        """Perform a task (a change of one file) if the necessary content is on this disk. Otherwise, add the task to
        ``waiting``. Returns whether the task was performed."""
        if self._must_wait(task.path):
            return False
        if task.version is None or not needed_digest(task) or is_marker(task.path):
            return self._perform(task, None)
        if task.replaces is None and self._move(task, task.version):
            return True
        content = self._copy_here(task.version)
        if content is None:
            if self._can_replace(task):
                waiting[task.version.digest].append(task)
            return False
        return self._perform(task, content)

    def _must_wait(self, path: str) -> bool:
        refusal = self._refused.get(path)
        if refusal is None:
            return False
        if refusal.is_busy:
            return self.disk.is_busy(path)
        return time.monotonic() < refusal.due and refusal.is_writable == self.disk.is_writable(path)

    def _move(self, task: Task, version: Version) -> bool:
        """If a task creates a file, and an equal file will be deleted, rename the old file instead. After a user has
        renamed a folder with thousands of files, this is much faster than copying and deleting them. Returns False if
        there is no such file."""
        with self._guard:
            if self.closed or self.held or task.path in self.replica.present:
                return False
            for path in self.replica.superfluous(version):
                if (repository := self._repositories.of(path)) and repository not in self._leaving:
                    continue
                file = self.replica.present[path]
                try:
                    renamed = self.disk.rename(path, file, task.path)
                except Changed, OSError, ValueError:
                    continue
                removal = Task(path, None, file)
                self.replica.done(removal, None)
                self.replica.done(task, renamed)
                if self.disk.moved:
                    self.save()
                self._notify(task, NOTHING)
                self._notify(removal, self.replica.records[path])
                return True
        return False

    def _copy_here(self, version: Version) -> Path | None:
        """Look for a file in this folder with the content of ``version``, and return a temporary copy of it. If the
        found file will be deleted anyway, the result is a link instead of a copy. Returns None if there is no such
        file."""
        for path in self.replica.where(version.digest):
            file = self.replica.present.get(path)
            if file is not None:
                try:
                    is_free = not self.replica.records.get(path, NOTHING).versions
                    return (self.disk.move if is_free else self.disk.copy)(path, file, version)
                except Changed, OSError, ValueError:
                    continue
        return None

    def supply(self, digest: str, content: Path) -> None:
        """Perform the changes that have waited for a content from a peer. ``digest`` is the hash of this content, and
        ``content`` a file with it."""
        waiting = self._waiting.pop(digest, [])
        tasks = [task for task in waiting if not must_wait(task, self._repositories)]
        self.is_outdated |= self._staging.on_arrival(digest)
        if len(tasks) < len(waiting):
            self._staging.add(digest, self.disk.duplicate(content) if tasks else content)
        for task in tasks[1:]:
            try:
                self._perform(task, self.disk.duplicate(content))
            except OSError as error:  # the disk may have space for only one copy
                self._refuse(task.path, error)
        if not tasks or not self._perform(tasks[0], content):
            remove_file(content)

    @property
    def is_waiting(self) -> bool:
        """Whether changes of the folder wait for contents from peers."""
        return bool(self._waiting)

    @property
    def has_busy_files(self) -> bool:
        """Whether some updates wait for a program to close a file, or for git to release a lock.

        The caller must then retry regularly, because the operating system doesn't report when that happens.
        """
        return bool(self._unready) or any(refusal.is_busy for refusal in list(self._refused.values()))

    def old(self, digest: str, offset: int, length: int) -> bytes | None:
        """Read from the local file that the content ``digest`` will replace, for a delta transfer. Returns None if
        there is no such file.
        """
        for task in self._waiting.get(digest, []):
            if task.replaces is not None:
                try:
                    return self.disk.read(task.path, task.replaces, offset, length)
                except Changed, OSError, ValueError:
                    continue
        return None

    def lack(self, digest: str) -> None:
        """Called when this folder needs a content that no connected peer has. ``digest`` is the hash of the content."""
        with self._guard:
            for task in self._waiting.pop(digest, []):
                self.replica.lack(task)
                self.is_outdated = True

    @property
    def lacking(self) -> list[str]:
        """Files that are not up to date, because no connected peer has their new content."""
        if not self.replica.is_lacking:
            return []
        with self._guard:
            return self.replica.lacking

    def retry(self) -> None:
        """Let the next ``plan`` include contents that no peer had before: another peer may have them now."""
        with self._guard:
            self.replica.retry()
        self.is_outdated = True

    def _perform(self, task: Task, content: Path | None) -> bool:
        if self._rereading and task.replaces and not self._rereading.is_intact(task.path, task.replaces):
            return False
        with self._guard:
            return not (self.closed or self.held) and self._change(task, content)

    def _change(self, task: Task, content: Path | None) -> bool:
        with self._guard:
            if self.replica.present.get(task.path) != task.replaces:
                return False
            record, last = self.replica.records.get(task.path, NOTHING), self.replica.last
            try:
                file = self.disk.perform(task, content, "" if record.versions else deleter_of(record))
            except Changed:
                return False
            except (OSError, ValueError) as error:
                self._refuse(task.path, error)
                return False
            self.replica.done(task, file)
            # If a file was renamed on this disk only, for example to ``name (2)``, save the index at once. Otherwise,
            # after a crash, we would take the new name for a rename by the user, and send it to the peers.
            if self.disk.moved:
                self.save()
            self.has_updates |= self.replica.last > last
        self._refused.pop(task.path, None)
        self._notify(task, record)
        return True

    def _refuse(self, path: str, error: Exception, *, is_fetched: bool = True) -> None:
        """Record that a file cannot be written, and when to retry. If its content was already fetched, the retry backs
        off exponentially, because each attempt fetches the content again.
        """
        before = self._refused[path].delay if path in self._refused else 0.0
        delay = min(max(2 * before, _INITIAL_RETRY_DELAY), _MAX_RETRY_DELAY) if is_fetched else 0.0
        why = f"cannot be written: {reason_of(error)}"
        is_writable = self.disk.is_writable(path)
        self._refused[path] = _Refusal(why, delay, time.monotonic() + delay, is_writable, isinstance(error, FileBusy))

    @property
    def problems(self) -> dict[str, str]:
        """Files that cannot be read or written here, and the reasons."""
        about = {f"{CONTROL}/index": self.index.damage, IGNORE_FILE: self.disk.rules.problem}
        return (
            {path: why for path, why in about.items() if why}
            | self._unread
            | self._unready
            | {path: _MANY_COPIES for path in list(self._contested) if path in self.replica.present}
            | {path: refusal.why for path, refusal in list(self._refused.items())}
        )

    def _notify(self, task: Task, record: Record) -> None:
        if is_marker(task.path):
            return
        if task.keep is not None and task.replaces is not None:
            digest = task.replaces.digest
            author = next(
                (version.author for version in record.versions if version.digest == digest), self.replica.name
            )
            self._on_change(Change(task.keep, "conflict", author, author == self.replica.name))
        if task.version is None:
            self._on_change(Change(task.path, "deleted", "" if record.versions else deleter_of(record), False))
        else:
            kind = "added" if task.replaces is None else "changed"
            self._on_change(Change(task.path, kind, task.version.author, False))

    # -- requests of peers ----------------------------------------------------------------------------------------

    def serve(self, request: ShareRequest) -> tuple[bytes, ...]:
        """Return the reply to a request of a peer. The reply is empty if this node lacks the requested content."""
        if request.do == "changes":
            with self._guard:
                self.save()
                since = request.since if request.epoch == self.epoch else 0
                if self.replica.digest in request.digests:  # the peer already has the same records, so send none
                    since = self.replica.last
                last, records = self.replica.changes(since, PAGE)
            return (encode_page(Page(self.epoch, last, records)),)
        if request.do == "small":
            found = (self.read(digest) for digest in request.digests[:1000])
            return tuple(data for data in found if data is not None and len(data) <= SMALL_FILE_BYTES)
        if request.do == "digests" and request.digests and request.since >= 0:
            offsets = range(request.since * PIECE, (request.since + MAX_LISTED_DIGESTS) * PIECE, PIECE)
            pieces = (self.read(request.digests[0], offset) for offset in offsets)
            return tuple(takewhile(bool, (piece_digest(data) if data else b"" for data in pieces)))
        if request.do == "chunks" and request.digests and request.since >= 0:
            data = self.read(request.digests[0], request.since * PIECE)
            return (list_chunks(data),) if data else ()
        return ()

    def serve_part(self, message: Message) -> tuple[bytes, ...]:
        """Return the reply to a request for a part of a large file; see ``zyre.files.wire``."""
        data = self.read(message.content, message.offset, message.length)
        return (CHANGED,) if data is None else (checksum(data), without_zeros(data))

    def read(self, digest: str, offset: int = 0, length: int = PIECE) -> bytes | None:
        """Return a part of a content. Returns None if no file of the folder has this content."""
        for path in self.replica.where(digest):
            file = self.replica.present.get(path)
            if file is not None and not self.disk.ignores(path):
                try:
                    return self.disk.read(path, file, offset, length)
                except Changed, OSError, ValueError:
                    continue
        return None
