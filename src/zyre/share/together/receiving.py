"""Updates a git repository only when all its new files have arrived, so that it stays valid if sharing stops.

Objects are written as they arrive, like any other file. Files that point to objects, such as refs and the index, are
first *staged* in the control folder. When nothing is missing, all of them are replaced in one go. Deletions come last.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path

from zyre.share.disk import Disk
from zyre.share.programs.git_files import RefLocks
from zyre.share.programs.git_paths import TABLE_LIST, Repositories
from zyre.share.programs.git_update import RepositoryUpdate
from zyre.share.replica import Replica, Task
from zyre.share.subfolders import is_marker
from zyre.support.disk.busy_files import remove_file, replace_file

__all__ = ["Staging", "divide", "must_wait", "needed_digest"]


def must_wait(task: Task, repositories: Repositories) -> bool:
    """Whether a task must wait for the rest of its repository."""
    if not repositories.of(task.path):
        return False
    return task.version is None or not (repositories.is_object(task.path) or is_marker(task.path))


def divide(tasks: Iterable[Task], repositories: Repositories) -> tuple[list[Task], dict[str, list[Task]]]:
    """Return the tasks that can be performed by themselves, and the others by repository, in a safe order."""
    single, together = [], defaultdict(list)
    for task in tasks:
        if must_wait(task, repositories):
            together[repositories.of(task.path)].append(task)
        else:
            single.append(task)
    for batch in together.values():
        batch.sort(key=lambda task: (task.version is None, repositories.order_of(task.path)))
    return single, together


def needed_digest(task: Task) -> str:
    """Return the digest of the content that a task needs, or an empty string if it needs none."""
    if task.version is None or (task.replaces is not None and task.replaces.digest == task.version.digest):
        return ""
    return task.version.digest


class Staging:
    """The staged contents of one shared folder. Only the thread that changes the folder may use it."""

    def __init__(self, disk: Disk, replica: Replica) -> None:
        self._disk, self._replica = disk, replica
        self._locks = RefLocks(disk.control / "git-locks")
        self._locks.release()
        self._contents: dict[str, Path] = {}
        self._awaited: list[set[str]] = []
        """For each repository with staged changes, the digests of the contents that it still lacks."""

    def has(self, digest: str) -> bool:
        return digest in self._contents

    def add(self, digest: str, content: Path) -> None:
        """Move the temporary file ``content`` into the staging area. Raises OSError."""
        replace_file(content, staged := self._disk.control / f"{digest}.staged")
        self._contents[digest] = staged

    def after_plan(self, batches: Mapping[str, list[Task]], waiting: Mapping[str, list[Task]]) -> None:
        """Delete the staged files that are no longer needed, and record which contents each git repository still waits
        for.

        ``batches`` has the tasks of each repository, and ``waiting`` the tasks that lack their content, by its digest.
        """
        for digest in self._contents.keys() - {needed_digest(task) for batch in batches.values() for task in batch}:
            remove_file(self._contents.pop(digest))
        awaited: dict[str, set[str]] = {repository: set() for repository in batches}
        for digest, tasks in waiting.items() if batches else ():
            for repository in {self._replica.repositories.of(task.path) for task in tasks} & awaited.keys():
                awaited[repository].add(digest)
        self._awaited = list(awaited.values())

    def on_arrival(self, digest: str) -> bool:
        """Note that a content has arrived. Returns whether it was the last one for a repository."""
        lacking = [digests for digests in self._awaited if digest in digests]
        for digests in lacking:
            digests.remove(digest)
        return not all(lacking)

    def apply(
        self,
        repository: str,
        batch: Sequence[Task],
        can_replace: Callable[[Task], bool],
        perform: Callable[[Task, Path | None], bool],
        revive: Callable[[str], bool],
    ) -> bool:
        """Perform the tasks of a repository if ``can_replace`` allows all of them, and create refs for commits that
        lose their branch. ``revive`` overrides the deletion of a file that is still needed.

        Returns whether anything was changed. Raises NotReady, OSError, ValueError.
        """
        if not all(map(can_replace, batch)):
            return False
        is_object = self._replica.repositories.is_object
        staged = {task.path: self._contents[digest] for task in batch if (digest := needed_digest(task))}
        update = RepositoryUpdate(repository, batch, self._disk.path, staged)
        with self._locks.holding(update.files_to_lock()):
            # Check again, because git may have committed before we had the locks.
            if not all(can_replace(task) for task in batch if not is_object(task.path)):
                return False
            tasks = [task for task in update.begin(self._replica) if not is_object(task.path)]
            try:
                results = self._perform_all(tasks, perform)
            finally:
                update.finish()
        # Objects are deleted at the very end, because an old ref may point to them. That can take long, so git's
        # locks are released first.
        if all(results):
            deletions = [task for task in batch if is_object(task.path)]
            needed = update.needed_objects(deletions)
            results += [revive(task.path) if task in needed else perform(task, None) for task in deletions]
        return any(results)

    def _perform_all(self, tasks: Sequence[Task], perform: Callable[[Task, Path | None], bool]) -> list[bool]:
        last_users = {needed_digest(task): task for task in tasks}
        results: list[bool] = []
        for task in tasks:
            # After a failure, an old list of tables may remain, or a table of the new list may be missing.
            if (task.version is None or task.path.endswith(TABLE_LIST)) and not all(results):
                break
            digest = needed_digest(task)
            results.append(perform(task, self._take(digest, is_last=last_users[digest] is task) if digest else None))
        return results

    def _take(self, digest: str, *, is_last: bool) -> Path:
        return self._contents.pop(digest) if is_last else self._disk.duplicate(self._contents[digest])
