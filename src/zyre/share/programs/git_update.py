"""Does what git needs before and after a peer's changes are applied to a repository."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from zyre.share.programs.git_branches import Branches
from zyre.share.programs.git_files import NotReady, format_of_refs, read_text
from zyre.share.programs.git_paths import TABLE_LIST, prefix_of
from zyre.share.programs.git_stacks import OwnRefs, StackMerge, listed_tables, read_stack
from zyre.share.replica import Replica, Task
from zyre.support.disk.busy_files import remove_file
from zyre.support.folders.left_out import reason_of

__all__ = ["RepositoryUpdate"]

#: Splits a path in a repository. ``module`` is the folder of a submodule, whose name may have slashes. ``worktree`` is
#: that of a linked worktree.
_PLACE: Final = re.compile(
    r"(?P<module>modules/.+?/)??(?P<worktree>worktrees/[^/]+/)?"
    r"(?P<name>HEAD|config|packed-refs|shallow|(?:refs|reftable|logs|objects)/.+)"
)
#: Files that only make git faster. They list packs or commits, and ``git fsck`` fails if one of those is missing.
_CACHES: Final = (
    "objects/info/commit-graph",
    "objects/info/commit-graphs/commit-graph-chain",
    "objects/pack/multi-pack-index",
    "objects/pack/multi-pack-index.d/multi-pack-index-chain",
)
_CONFLICT: Final = "two computers have changed the repository %s without knowing of each other. %s"

_log = logging.getLogger("zyre")


class RepositoryUpdate:
    """One update of a repository, with its submodules and linked worktrees, by the tasks in ``batch``.

    ``locate`` returns the absolute path of a file in the shared folder, and ``staged`` has the new contents by path.
    Hold the locks of ``files_to_lock``, call ``begin``, perform the tasks that it returns, and call ``finish``.
    """

    def __init__(
        self, repository: str, batch: Sequence[Task], locate: Callable[[str], str], staged: dict[str, Path]
    ) -> None:
        self._batch, self._locate, self._staged = batch, locate, staged
        self._places = {
            task: place for task in batch if (place := _PLACE.fullmatch(task.path.removeprefix(prefix_of(repository))))
        }
        self._homes = {task: prefix_of(repository) + (place["module"] or "") for task, place in self._places.items()}
        """For each task, the prefix of the repository or submodule that it changes."""
        self._branches: dict[str, Branches] = {}
        self._merges: dict[Task, StackMerge] = {}
        self._own_refs: dict[Task, OwnRefs] = {}

    def files_to_lock(self) -> list[str]:
        paths = {
            task.path
            for task, place in self._places.items()
            if place["name"] in ("HEAD", "packed-refs", TABLE_LIST) or place["name"].startswith("refs/")
            if task.replaces is not None
        }
        paths |= {home + TABLE_LIST for home in self._homes.values()}  # conflict branches are written there
        return [self._locate(path) for path in sorted(paths)]

    def begin(self, replica: Replica) -> list[Task]:
        """Return the tasks to perform. Raises NotReady if they would leave a repository that git cannot use here."""
        try:
            for task, place in self._places.items():
                if task.path in self._staged:
                    self._check(task, place["name"])
                    if place["name"] == TABLE_LIST and task.replaces is not None:
                        self._compare_stacks(task, replica)
        except (OSError, ValueError) as error:
            raise NotReady(reason_of(error)) from None
        for home in set(self._homes.values()):
            tasks = {task.path.removeprefix(home): task for task in self._batch}
            lost = [name for name, task in tasks.items() if task.keep is not None]
            self._branches[home] = Branches(home, self._locate, tasks.keys(), lost)
        for merge in self._merges.values():
            merge.write()
        skipped = {task for task, merge in self._merges.items() if merge.has_additions}
        skipped |= {task for task, refs in self._own_refs.items() if refs.is_up_to_date}
        return [task for task in self._batch if task not in skipped]

    def _folder(self, home: str) -> Path:
        return Path(self._locate(f"{home}HEAD")).parent

    def _check(self, task: Task, name: str) -> None:
        content = self._staged[task.path]
        if name == "config" and (storage := format_of_refs(content)) not in ("files", "reftable"):
            raise NotReady(f"it stores its branches as {storage!r}, a format that zyre does not know")
        if name == "objects/info/alternates":
            objects = self._folder(self._homes[task]) / "objects"
            for line in read_text(content).splitlines():
                if not line.startswith("#") and not (objects / line).is_dir():
                    raise NotReady(
                        f"it borrows objects from {line!r}, which this computer lacks. On the other computer, run "
                        "'git repack -a -d' and delete objects/info/alternates"
                    )
        if name == TABLE_LIST and not all(self._table(task, table).exists() for table in listed_tables(content)):
            raise NotReady("some of its branches have not arrived yet")

    def _table(self, list_task: Task, name: str) -> Path:
        """Return the file that has the content of a table in the peer's list."""
        path = f"{list_task.path.rpartition('/')[0]}/{name}"
        return self._staged.get(path) or Path(self._locate(path))

    def _compare_stacks(self, task: Task, replica: Replica) -> None:
        """Prepare to keep the refs that would be lost if the peer's list of tables replaced ours."""
        home, ours, theirs = self._folder(self._homes[task]), Path(self._locate(task.path)), self._staged[task.path]
        if not replica.sends:
            folder = task.path.rpartition("/")[0]
            if own := [name for name in listed_tables(ours) if f"{folder}/{name}" not in replica.records]:
                stack = read_stack(theirs, partial(self._table, task))
                self._own_refs[task] = OwnRefs(home, ours, own, stack, listed_tables(theirs))
        elif task.keep is not None and task.version is not None:
            stack = read_stack(theirs, partial(self._table, task))
            self._merges[task] = StackMerge(home, ours, stack, task.version.mtime_ns)

    def finish(self) -> None:
        """Save the commits that have lost their branch, and tell the user. Raises OSError, ValueError."""
        for merge in self._merges.values():
            merge.finish()
        for refs in self._own_refs.values():
            refs.finish()
        for home, branches in self._branches.items():
            branches.repair()
            for advice in branches.advice():
                _log.warning(_CONFLICT, self._folder(home), advice)
            self._remove_stale_caches(home)

    def needed_objects(self, deletions: Sequence[Task]) -> set[Task]:
        """Call this after ``finish``. Returns the deletions of objects that must not be performed.

        Objects arrive before their branch. If ``git gc --prune=now`` has run on the peer in between, it has deleted
        them as garbage.
        """
        needed: set[Task] = set()
        for home, branches in self._branches.items():
            tasks = [task for task in deletions if self._homes.get(task) == home]
            if tasks and branches.needs_any({Path(self._locate(task.path)) for task in tasks}):
                needed.update(tasks)
        return needed

    def _remove_stale_caches(self, home: str) -> None:
        """Remove the caches that may list what another computer has deleted. Git writes them again when it packs."""
        tasks = [task for task in self._batch if task.path.startswith(f"{home}objects/")]
        if any(task.version is None or task.keep is not None for task in tasks):
            fresh = {task.path for task in tasks if task.keep is None}
            for path in {home + name for name in _CACHES} - fresh:
                remove_file(self._locate(path))
