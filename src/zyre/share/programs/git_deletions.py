"""Finds the deletions that would break a git repository, because the deleting computer lacked its latest commits.

Suppose that one computer deletes a repository while another one commits to it. The usual conflict rule keeps only the
changed files. But the new commit also needs unchanged files, such as its parents, so the whole repository is kept.

For the same reason, objects that ``git gc`` has pruned on one computer are kept if another one has committed since. So
are tables of refs that are still in use here, and the control folder of a linked worktree that still exists here.
"""

from __future__ import annotations

import os
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.share.programs.git_files import read_text
from zyre.share.programs.git_paths import TABLE_LIST, prefix_of
from zyre.share.programs.git_stacks import listed_tables
from zyre.share.replica import Replica, Task
from zyre.share.versions import last_writer, plain_writer

__all__ = ["deletes_all", "harmful_deletions"]

#: Matches the file in a linked worktree's control folder that has the path of the worktree's file ``.git``.
_BACK_LINK: Final = re.compile(r"((?:.*/)?worktrees/[^/]+/)gitdir")


def deletes_all(repository: str, batch: Collection[Task]) -> bool:
    """Whether these tasks delete the whole repository. A rename counts as a deletion of the old path."""
    return any(task.version is None and task.path == f"{prefix_of(repository)}HEAD" for task in batch)


def harmful_deletions(
    replica: Replica, repository: str, batch: Collection[Task], locate: Callable[[str], str]
) -> list[str]:
    """Return the files that the tasks of a repository would delete, although git may need them. ``locate`` returns the
    absolute path of a file in the shared folder.
    """
    repositories = replica.repositories
    doomed = [task.path for task in batch if task.version is None]
    if deletes_all(repository, batch):
        unseen = _unseen_files(replica, prefix_of(repository), doomed)
        return doomed if any(repositories.is_object(path) or repositories.has_refs(path) for path in unseen) else []
    needed = {
        *_needed_objects(replica, doomed),
        *_needed_tables(batch, locate),
        *_needed_by_worktrees(replica, doomed, locate),
    }
    return [path for path in doomed if path in needed]


def _needed_objects(replica: Replica, doomed: Collection[str]) -> Iterator[str]:
    repositories = replica.repositories
    by_module = defaultdict(list)
    for path in filter(repositories.is_object, doomed):
        by_module[path.rpartition("objects/")[0]].append(path)
    for module, objects in by_module.items():
        # The objects were probably deleted by `git gc`, which repacks all objects and refs that it finds, except in
        # submodules. So if objects and refs from another computer remain, `git gc` did not see that computer's commits,
        # and may have pruned objects that they need. Keep the objects then. At worst, they take up space until the next
        # `git gc`.
        unseen = [path for path in _unseen_files(replica, module, objects) if not path.startswith(f"{module}modules/")]
        if any(map(repositories.is_object, unseen)) and any(map(repositories.has_refs, unseen)):
            yield from objects


def _needed_tables(batch: Collection[Task], locate: Callable[[str], str]) -> Iterator[str]:
    """Yield the tables of each list that stays, if a peer has compacted some of them for a list that has lost."""
    folders = {task.path.rpartition("/")[0] for task in batch if task.version is None}
    changed = {task.path for task in batch}
    for folder in folders:
        if (table_list := f"{folder}/tables.list").endswith(TABLE_LIST) and table_list not in changed:
            with suppress(OSError, ValueError):
                yield from (f"{folder}/{name}" for name in listed_tables(Path(locate(table_list))))


def _needed_by_worktrees(replica: Replica, doomed: Collection[str], locate: Callable[[str], str]) -> Iterator[str]:
    """Yield the control files of the linked worktrees that stay on this computer.

    A worktree's path is valid only where it was added. On other computers, git takes the worktree for deleted, and
    ``git worktree prune`` or ``git gc`` removes its control folder.
    """
    root = Path(locate("")).resolve()
    for found in filter(None, map(_BACK_LINK.fullmatch, doomed)):
        back_link = Path(locate(found[0]))
        link = (back_link.parent / read_text(back_link).rstrip("\r\n").replace("\0", "")).resolve()
        record = replica.records.get(link.relative_to(root).as_posix()) if link.is_relative_to(root) else None
        if os.path.isfile(link) and (record is None or record.versions):
            yield from (path for path in doomed if path.startswith(found[1]))


def _unseen_files(replica: Replica, folder: str, deleted: Collection[str]) -> list[str]:
    """Return the remaining files in ``folder`` that were written by another computer than those that have deleted the
    files ``deleted``. The deleting computers may not have known of them.
    """
    deleters = {last_writer(replica.records[path]) for path in deleted}
    return [
        path
        for path in replica.present
        if path.startswith(folder) and path in replica.records
        if any(plain_writer(version.writer) not in deleters for version in replica.records[path].versions)
    ]
