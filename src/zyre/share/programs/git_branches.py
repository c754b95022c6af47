"""Saves the commits that lose a conflict in a shared git repository on a new branch, so that they are not lost."""

from __future__ import annotations

import re
import stat
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.share.programs.git_files import format_of_refs, read_text, write_file
from zyre.share.programs.git_history import History
from zyre.share.programs.git_names import STASH, conflict_ref, is_conflict_ref, is_plain, is_worth_saving
from zyre.share.programs.git_paths import TABLE_LIST
from zyre.share.programs.git_stacks import add_refs, read_stack
from zyre.support.folders.walk import Walk

__all__ = ["Branches"]

_COMMIT: Final = re.compile(r"[0-9a-f]{40}|[0-9a-f]{64}")
#: Matches a line of a reflog. The group is the commit after the change.
_LOGGED_COMMIT: Final = re.compile(rf"^\w+ ({_COMMIT.pattern}) ", re.MULTILINE)
_PACKED: Final = "packed-refs"
#: A shallow clone has only the latest commits. This file lists the commits at which its history is cut off.
_SHALLOW: Final = "shallow"
#: The folders in which git keeps the state of an unfinished rebase.
_REBASE_FOLDERS: Final = ("rebase-merge", "rebase-apply")


class Branches:
    """The refs (branches, tags and so on) of one repository or submodule, read before a peer's changes are applied.

    Its paths begin with ``prefix``, and ``locate`` turns them into absolute ones. ``changed`` has those of its files
    that are about to change, and ``lost`` those among them that lose a conflict.
    """

    def __init__(
        self, prefix: str, locate: Callable[[str], str], changed: Collection[str], lost: Collection[str]
    ) -> None:
        self._prefix, self._locate, self._changed, self._lost = prefix, locate, changed, lost
        self._folder = Path(locate(f"{prefix}HEAD")).parent
        self._history = History(self._folder / "objects")
        self._had_tables = self._has_tables()
        self._before = self._read()
        self._lost_stashes = self._stashes() if f"logs/{STASH}" in lost else set()
        self._lost_ends = set(self._text(_SHALLOW).split()) if _SHALLOW in lost else set()

    def _has_tables(self) -> bool:
        return format_of_refs(self._folder / "config") == "reftable"

    def _read(self) -> dict[str, tuple[str, str]]:
        """Return the commit of each ref, and the file that stores it. As in git, a loose ref overrides
        ``packed-refs``.
        """
        if self._has_tables():
            try:
                stack = read_stack(self._folder / TABLE_LIST, with_logs=False)
            except OSError, ValueError:
                return {}
            return {name: (ref.commit, TABLE_LIST) for name, ref in stack.refs.items() if ref.commit}
        refs = {}
        for line in self._text(_PACKED).splitlines():
            commit, _, name = line.partition(" ")
            if _COMMIT.fullmatch(commit):
                refs[name] = commit, _PACKED
        names = ["HEAD", *(f"{worktree}HEAD" for worktree in self._linked_worktrees())]
        with suppress(OSError):
            names += [f"refs/{name}" for name, about in Walk(self._folder / "refs") if stat.S_ISREG(about.st_mode)]
        for name in names:
            if not name.endswith(".lock") and _COMMIT.fullmatch(commit := self._text(name).strip()):
                refs[name] = commit, name
        return refs

    def _stashes(self) -> set[str]:
        return set(_LOGGED_COMMIT.findall(self._text(f"logs/{STASH}")))

    def _linked_worktrees(self) -> list[str]:
        try:
            return [f"worktrees/{name}/" for name, _ in Walk(self._folder / "worktrees", is_deep=False)]
        except OSError:
            return []

    def _text(self, name: str) -> str:
        return read_text(self._folder / name)

    def repair(self) -> None:
        """Call this after the peer's changes were applied. Raises OSError, ValueError."""
        if self._lost_ends - (ends := set(self._text(_SHALLOW).split())):
            # Without its line, git would look for the parents of a commit that only this computer has fetched.
            write_file(
                self._folder / _SHALLOW,
                "".join(f"{end}\n" for end in sorted(ends | self._lost_ends)).encode("utf-8", "surrogateescape"),
            )
        if not (self._folder / "HEAD").exists() or not (repairs := self._repairs()):
            return
        if self._has_tables():
            add_refs(self._folder / TABLE_LIST, repairs)
        else:
            for name, commit in repairs.items():
                write_file(Path(self._locate(self._prefix + name)), f"{commit}\n".encode())

    def _repairs(self) -> dict[str, str]:
        """Return the refs that must be written, each with its commit. A commit that has lost its branch gets a new
        one.
        """
        refs = self._read()
        after = {name: commit for name, (commit, _) in refs.items()}
        tips, repairs = set(after.values()), {}
        is_converted = self._had_tables != self._has_tables()
        for name, (commit, file) in self._before.items():
            if commit in tips or not is_worth_saving(name):
                continue
            if is_converted:  # the peer has run ``git refs migrate``, perhaps without knowing of this commit
                if not self._history.leads_to(after.get(name, ""), commit):
                    repairs[conflict_ref(name, commit)] = commit
            elif file == TABLE_LIST:
                continue  # see ``git_stacks``
            elif self._is_packed_on_both_sides(name, refs) and file in self._lost and is_plain(name):
                # All packed refs share one file, so its conflict need not be one of this ref.
                if self._history.leads_to(commit, after[name]):
                    repairs[name] = commit
                elif not self._history.leads_to(after[name], commit):
                    repairs[conflict_ref(name, commit)] = commit
            elif file in self._lost:
                repairs[conflict_ref(name, commit)] = commit
            elif (name == "HEAD" or is_plain(name)) and self._was_unknown(name, commit, after.get(name)):
                if file == _PACKED and name in after and self._has_index_of(name):
                    # Our commit is the later one. The peer's commit has only won because its loose ref overrides our
                    # packed one. Put the branch back, and save the peer's commit instead.
                    repairs |= {conflict_ref(name, after[name]): after[name], name: commit}
                else:
                    repairs[conflict_ref(name, commit)] = commit
        for commit in self._lost_stashes - self._stashes():
            repairs[conflict_ref(STASH, commit)] = commit
        for branch in self._moved_under_rebase(after):
            repairs[conflict_ref(branch, after[branch])] = after[branch]
        return {name: commit for name, commit in repairs.items() if after.get(name) != commit}

    def _is_packed_on_both_sides(self, name: str, refs: Mapping[str, tuple[str, str]]) -> bool:
        """Whether ``packed-refs`` has stored a ref before the peer's changes, and stores it in ``refs``, too."""
        return name in refs and self._before[name][1] == refs[name][1] == _PACKED

    def _has_index_of(self, branch: str) -> bool:
        """Whether ``branch`` is checked out here, and git's index file is not replaced by the peer's changes."""
        return "index" not in self._changed and self._text("HEAD").strip() == f"ref: {branch}"

    def _moved_under_rebase(self, refs: Mapping[str, str]) -> Iterator[str]:
        """Yield the branch of each unfinished rebase, if another computer has committed on it since the rebase began.
        ``git rebase --abort`` would drop these commits."""
        for worktree in ("", *self._linked_worktrees()):
            for state in (worktree + folder for folder in _REBASE_FOLDERS):
                branch, start = self._text(f"{state}/head-name").strip(), self._text(f"{state}/orig-head").strip()
                if branch in refs and refs[branch] not in (start, refs.get(f"{worktree}HEAD")):
                    yield branch

    def needs_any(self, objects: Collection[Path]) -> bool:
        """Whether the commit of a ref exists only in these files of the folder ``objects``."""
        now, then = History(self._folder / "objects"), History(self._folder / "objects", without=objects)
        return any(not then.has(commit) and now.has(commit) for commit, _ in set(self._read().values()))

    def advice(self) -> Iterator[str]:
        """Call this after the repairs. Yields a hint for the user about each new conflict ref, whichever node has
        created it.
        """
        for name in sorted(self._read().keys() - self._before.keys()) if self._before else ():
            if is_conflict_ref(name):
                remedy = "'git stash apply' takes that name" if "/stash-" in name else "merge or delete it with git"
                if any((self._folder / state).exists() for state in (*_REBASE_FOLDERS, "MERGE_HEAD")):
                    remedy += ". First abort the unfinished rebase or merge, because its staged files may be wrong now"
                yield f"The commits of one of them are now on {name.removeprefix('refs/heads/')!r}: {remedy}"

    def _was_unknown(self, name: str, old: str, new: str | None) -> bool:
        """Whether a peer has moved or deleted a branch without knowing its commit ``old`` on this computer.

        If ``git gc`` has packed the ref here, the two computers have changed different files, so no file conflict shows
        this. The reflog does: it lists each commit that the branch has pointed to, and git deletes it with the branch.
        A bare repository has no reflogs, so there the new commit must build on the old one.
        """
        if name != "HEAD" and not name.startswith("refs/heads/"):
            return False
        if log := self._text(f"logs/{name}"):
            return old not in log or (name != "HEAD" and (new is None or new not in log))
        is_overridden = self._before[name][1] == _PACKED and name in self._changed
        return is_overridden and new is not None and not self._history.leads_to(new, old)
