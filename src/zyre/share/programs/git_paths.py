"""Finds git repositories, and classifies their files by their paths, following gitrepository-layout(5).

A *repository* here is git's control folder, with those of its submodules and linked worktrees inside it. *Objects*
never change, and do no harm if they arrive early. All other files, such as branches and the index, are called
*pointers*. They refer to objects, so they must not be written before those objects have arrived.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from zyre.share.versions import original_of

__all__ = ["TABLE_LIST", "TOP", "Repositories", "is_private", "may_be_pointer", "prefix_of"]

#: The name of a repository that is the shared folder itself.
TOP: Final = "."
#: In the format "reftable", this file names the tables that hold the refs.
TABLE_LIST: Final = "reftable/tables.list"
#: The folder in a repository for conflict copies. They cannot stay beside their originals: git takes each file in
#: ``refs`` and ``logs`` for a branch, and fails on a name with spaces.
_CONFLICTS: Final = "zyre-conflicts"

#: Matches git's own names in a repository. Unless the folder is called ``.git``, it can also hold other files, such as
#: a linked worktree.
_OWN_NAME: Final = (
    r"(?:(?:(?:[A-Z_]+_)?HEAD|config|packed-refs|index|shallow|gc\.pid)(?:\.lock|\.new)?$|sharedindex\."
    rf"|(?:objects|refs|reftable|logs|modules|worktrees|rebase-merge|rebase-apply|{_CONFLICTS})/)"
)
_STARTS_WITH_OWN_NAME: Final = re.compile(_OWN_NAME)
_HAS_OWN_NAME: Final = re.compile(rf"(?:^|/){_OWN_NAME}")
#: Matches a folder ``.git``, or a bare repository such as ``shop.git``. They are known before any file has arrived.
_NAMED: Final = re.compile(rf"(?:.*?/)??(?:\.git(?=/)|[^/]+\.git(?=/{_OWN_NAME}))", re.DOTALL)
#: Git takes a folder of any name for a repository if it has these three entries.
_SIGNS: Final = frozenset(("HEAD", "objects/", "refs/"))
_SIGN: Final = re.compile(r"(?<![^/])(?:HEAD$|objects/|refs/)")
_OBJECT: Final = re.compile(r"/objects/(?:[0-9a-f]{2}/|pack/pack-)")
#: Matches the files that refer to commits. HEAD is left out, because it usually only names a branch, and `git gc` does
#: not rewrite it. ``logs/HEAD`` is included instead, because it also records commits on a detached HEAD.
_REFS: Final = re.compile(r"/(?:packed-refs$|logs/HEAD$|reftable/tables\.list$|refs/(?!heads$|.*\.zyre-folder$))")
_TEMPORARY: Final = re.compile(
    r"\.lock$|/gc\.pid$|/packed-refs\.new$|/objects/(?:.*/)?\.?tmp[-_]|/reftable/[^/]+\.temp\.\w+$"
)


class Repositories:
    """The git repositories of one shared folder, as far as the paths given to ``notice`` show them."""

    def __init__(self) -> None:
        self._signs: defaultdict[str, set[str]] = defaultdict(set)
        self.unusual: tuple[str, ...] = ()
        """The prefixes of the repositories that are not called ``.git``, each before those inside it."""

    def notice(self, paths: Iterable[str]) -> None:
        """Look for repositories among files that exist here or on a peer."""
        for path in paths:
            if ("objects/" in path or "refs/" in path or path.endswith("HEAD")) and "/.git/" not in f"/{path}":
                for sign in _SIGN.finditer(path):
                    self._add_sign(path[: sign.start()], sign[0])

    def _add_sign(self, prefix: str, sign: str) -> None:
        if sign not in (signs := self._signs[prefix]):
            signs.add(sign)
            if signs == _SIGNS:
                self.unusual = tuple(sorted((*self.unusual, prefix)))

    def of(self, path: str) -> str:
        """Return the repository that a file belongs to, such as ``shop/.git``, or an empty string."""
        if path.startswith(self.unusual):
            for prefix in self.unusual:
                if path.startswith(prefix) and _STARTS_WITH_OWN_NAME.match(path, len(prefix)):
                    return prefix[:-1] or TOP
        named = _NAMED.match(path) if ".git/" in path else None
        return named[0] if named else ""

    def is_repository(self, folder: str) -> bool:
        return self.of(f"{prefix_of(folder)}HEAD") == folder

    def _inside(self, path: str) -> str:
        """Return the part of a path after its repository, such as ``/refs/heads/main``. The result is empty for a path
        outside of any repository.
        """
        return f"/{path.removeprefix(prefix_of(repository))}" if (repository := self.of(path)) else ""

    def is_object(self, path: str) -> bool:
        return _OBJECT.search(self._inside(path)) is not None

    def has_refs(self, path: str) -> bool:
        """Whether a file refers to commits that git must keep: a branch, a tag, a list of them, or HEAD's reflog."""
        return _REFS.search(self._inside(path)) is not None

    def is_private(self, path: str) -> bool:
        """Whether a file would break git on another computer: a lock, an unfinished object or table, or a conflict copy
        that an earlier version of zyre has put among the branches."""
        if not (inside := self._inside(path)):
            return False
        is_stray_copy = inside.startswith(("/refs/", "/logs/")) and original_of(inside) is not None
        return is_stray_copy or _TEMPORARY.search(inside) is not None

    def order_of(self, path: str) -> tuple[bool, bool, bool, bool, str]:
        """A sort key for writing the files of a repository, so that it is valid after each step: objects first, then
        refs, HEAD and the index. HEAD comes late, because git ignores a new repository until HEAD exists.
        """
        name = path.rpartition("/")[2]
        return not self.is_object(path), name == "index", name == "HEAD", path.endswith(TABLE_LIST), path

    def conflict_place(self, path: str) -> str:
        """Return the path from which the name of a file's conflict copy is derived.

        That is ``path`` itself, except for git's own files: their copies go into a separate folder, where git doesn't
        take them for branches.
        """
        inside = self._inside(path)
        if not inside or inside.startswith(f"/{_CONFLICTS}/"):
            return path
        return f"{prefix_of(self.of(path))}{_CONFLICTS}{inside}"


def prefix_of(repository: str) -> str:
    """Return the text with which the paths of a repository's files begin."""
    return "" if repository == TOP else f"{repository}/"


def may_be_pointer(path: str) -> bool:
    """Whether a file has a name that git uses, so that it may turn out to belong to a repository."""
    return _HAS_OWN_NAME.search(path) is not None and _OBJECT.search(f"/{path}") is None


#: ``Repositories.is_private`` for the repositories that their names alone give away.
is_private: Final = Repositories().is_private
