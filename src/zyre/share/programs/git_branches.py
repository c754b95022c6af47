"""Keeps the commits that lose a conflict in a git repository, on a branch of their own.

The files of git are read directly. Running git itself would run the hooks and filters that a peer has configured.
"""

from __future__ import annotations

import re
import stat
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.share.replica import Task
from zyre.support.folders.walk import Walk

__all__ = ["Branches", "branches_changed_by"]

#: A file with refs, and its repository or submodule.
_REF_FILE: Final = re.compile(r"(.*?\.git(?:/modules/.+?)??)/(?:HEAD|packed-refs|refs/.+)")
_COMMIT: Final = re.compile(r"[0-9a-f]{40}|[0-9a-f]{64}")
#: The names that are safe as a part of a path. A peer can write any name into ``packed-refs``.
_PLAIN_NAME: Final = re.compile(r"refs(/\w[\w.-]{0,100})+")
_PACKED: Final = "packed-refs"


class Branches:
    """The branches, tags and other refs of one repository, before the changes of a peer are applied. ``lost`` has the
    names of the files in it that are about to lose a conflict."""

    def __init__(self, folder: Path, lost: Collection[str]) -> None:
        self._folder, self._lost = folder, lost
        self._before = self._read()

    def _read(self) -> dict[str, tuple[str, str]]:
        """Return the commit of each ref, and the file that has it. A file of its own overrides ``packed-refs``."""
        refs = {}
        for line in self._text(_PACKED).splitlines():
            commit, _, name = line.partition(" ")
            if _COMMIT.fullmatch(commit):
                refs[name] = commit, _PACKED
        names = ["HEAD"]
        with suppress(OSError):
            names += [f"refs/{name}" for name, about in Walk(self._folder / "refs") if stat.S_ISREG(about.st_mode)]
        for name in names:
            if _COMMIT.fullmatch(commit := self._text(name).strip()):
                refs[name] = commit, name
        return refs

    def _text(self, name: str) -> str:
        try:
            return (self._folder / name).read_text("utf-8", "replace")
        except OSError:
            return ""

    def rescues(self) -> dict[str, str]:
        """After the changes, return a new name for each commit that they have displaced, with that commit. The name
        does not depend on the node, so that all nodes create the same ref."""
        after = {name: commit for name, (commit, _) in self._read().items()}
        tips, rescues = set(after.values()), {}
        for name, (commit, file) in self._before.items():
            if commit in tips or name.startswith("refs/remotes/"):
                continue
            is_plain = name == "HEAD" or _PLAIN_NAME.fullmatch(name) is not None
            if file in self._lost or (is_plain and self._was_unknown(name, commit, after.get(name))):
                usable = name if is_plain and name != "HEAD" else "refs/heads/detached"
                rescues[f"{usable}-conflict-{commit[:8]}"] = commit
        return rescues

    def _was_unknown(self, name: str, old: str, new: str | None) -> bool:
        """Whether a branch was moved by a computer that did not know its commit. That happens without a conflict of
        the branch's file if ``git gc`` has packed it here. The log of a branch has each commit at which it has stood,
        and git deletes the log together with the branch."""
        log = self._text(f"logs/{name}") if name == "HEAD" or name.startswith("refs/heads/") else ""
        return bool(log) and (old not in log or (name != "HEAD" and (new is None or new not in log)))


def branches_changed_by(tasks: Collection[Task], locate: Callable[[str], str]) -> Iterator[tuple[str, Branches]]:
    """Yield the path and the present refs of each repository or submodule in which tasks will change refs. ``locate``
    returns the absolute path of a file in the shared folder."""
    for folder in {found[1] for task in tasks if (found := _REF_FILE.fullmatch(task.path))}:
        lost = [task.path.removeprefix(f"{folder}/") for task in tasks if task.keep is not None]
        yield folder, Branches(Path(locate(f"{folder}/HEAD")).parent, lost)
