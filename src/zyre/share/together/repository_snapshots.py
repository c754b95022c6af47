"""Takes snapshots of the changed files of a git repository, which fit together although git may be writing."""

from __future__ import annotations

import os
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import TypeAlias

from zyre.share.changed_files import FileStat, is_same
from zyre.share.disk import Disk
from zyre.share.programs.git_paths import TABLE_LIST, Repositories, prefix_of
from zyre.share.programs.git_stacks import listed_tables
from zyre.share.subfolders import is_marker
from zyre.share.versions import Present
from zyre.support.folders.changes import Changed
from zyre.support.folders.walk import Walk

__all__ = ["Found", "RepositorySnapshots"]

#: The changes to report, by path. A Present is a file that was already hashed, a FileStat is one that must still be
#: hashed, and None is a deletion.
Found: TypeAlias = dict[str, Present | FileStat | None]


class RepositorySnapshots:
    """All methods may raise Changed, OSError and ValueError."""

    def __init__(self, disk: Disk, repositories: Repositories) -> None:
        self._disk, self._repositories = disk, repositories

    def take(self, repository: str, known: Mapping[str, Present]) -> Found:
        """Take a snapshot of a repository that keeps changing. ``known`` has the files that were reported before.

        Git writes objects before the refs that point to them. So the refs and other pointers are copied first, and the
        objects are listed afterwards: that listing includes all objects that the copies need. This fails if git moves
        or deletes files during the snapshot, as ``git gc`` does, and Changed is then raised.
        """
        is_object = self._repositories.is_object
        before = self._list(repository)
        changes: Found = {}
        # Each commit replaces some tables of refs, so the listing is already too old for them.
        stacks = tuple(path.removesuffix("tables.list") for path in before if path.endswith(TABLE_LIST))
        tables = {path for folder in stacks for path in self._copy_stack(folder, known, changes)}
        pointers = [
            path
            for path, file_stat in before.items()
            if not (is_object(path) or path.startswith(stacks) or is_same(known.get(path), file_stat))
        ]
        # Copy reflogs last. Git writes a reflog before its branch, so the copied reflog then includes the commit of the
        # copied branch.
        changes |= {path: self._copy(path) for path in sorted(pointers, key=lambda path: "/logs/" in f"/{path}")}
        after, packed = self._list(repository), f"{prefix_of(repository)}packed-refs"
        moved = [path for path in before.keys() ^ after.keys() if not path.startswith(stacks)]
        if not all(path in after and is_object(path) for path in moved) or before.get(packed) != after.get(packed):
            raise Changed
        changes |= {
            path: file_stat
            for path, file_stat in after.items()
            if is_object(path) and not is_same(known.get(path), file_stat)
        }
        missing = (path for path in known if path not in after and path not in tables and not is_marker(path))
        return changes | dict.fromkeys(path for path in missing if self._repositories.of(path) == repository)

    def _copy_stack(self, folder: str, known: Mapping[str, Present], changes: Found) -> list[str]:
        """Add a list of tables, and the new tables that it names, to ``changes``. Returns the paths of all of them."""
        table_list = f"{folder}tables.list"
        file = changes[table_list] = self._copy(table_list)
        if (snapshot := self._disk.snapshots.get(table_list, file)) is None:
            raise Changed
        tables = [folder + name for name in listed_tables(snapshot.content)]
        changes |= {path: self._copy(path) for path in reversed(tables) if path not in known}
        return [table_list, *tables]

    def with_pointers(self, settled: Found) -> Found:
        """Take snapshots of the changed files of a repository that has stopped changing, and return ``settled`` with
        their states.

        Git objects never change, so they need no snapshots.
        """
        found = dict(settled)
        for path, file_stat in settled.items():
            if file_stat is not None and not self._repositories.is_object(path):
                file = found[path] = self._copy(path)
                if file[1:] != file_stat:
                    raise Changed
        return found

    def _copy(self, pointer: str) -> Present:
        # Pass ``is_at_rest``, so that the next scan may trust the file's stat result. That is safe for refs and git's
        # index: git only replaces them or appends to them, so the stat result shows every change.
        return self._disk.snapshots.take(pointer, self._disk.path(pointer), is_at_rest=True)

    def _list(self, repository: str) -> dict[str, FileStat]:
        """Scan the shared files of a repository. Raises Changed if a part of it cannot be read or vanishes."""
        disk, repositories = self._disk, self._repositories
        start = disk.subfolders.location_of(repository) or disk.locate(repository)
        walk, prefix = Walk(start), prefix_of(Path(os.path.relpath(start, disk.root)).as_posix())

        def is_shared(path: str) -> bool:
            return repositories.of(path) == repository and not (repositories.is_private(path) or disk.ignores(path))

        files = {disk.places.path_of(prefix + name): about for name, about in walk if stat.S_ISREG(about.st_mode)}
        unread = (disk.places.path_of(prefix + name) for name in walk.unread)
        if any(is_shared(path) or is_shared(f"{path}/") for path in unread if not _is_temporary(path, repositories)):
            raise Changed
        return {path: disk.file_stat(about) for path, about in files.items() if is_shared(path)}


def _is_temporary(path: str, repositories: Repositories) -> bool:
    """Whether git removes a file in its ordinary work: a lock, or a table of refs."""
    return repositories.is_private(path) or ("reftable/" in path and path.endswith(".ref"))
