"""Updates the refs of a repository in the format "reftable", and merges them after a conflict.

All refs hang on the one file ``tables.list``, so a conflict of this file would lose all the work of one computer. The
computer that has lost the conflict therefore merges both stacks, ref by ref. It stores the result as a new local change
with a later time, which wins. The other computer then finds that it has nothing to add, and takes the result.

A folder that only receives cannot send a merged stack. It takes the peer's list, and appends a table with its own refs.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Final

from zyre.share.programs.git_files import write_file
from zyre.share.programs.git_history import History
from zyre.share.programs.git_names import STASH, conflict_ref, is_worth_saving
from zyre.share.programs.git_paths import TABLE_LIST
from zyre.share.programs.git_reftable import Ref, Stack, decode_stack, encode_stack, table_names
from zyre.support.disk.busy_files import remove_file

__all__ = ["OwnRefs", "StackMerge", "add_refs", "listed_tables", "read_stack"]

#: A merged list is at least this much later than the peer's list. FAT stores times in steps of two seconds.
_LEAD_NS: Final = 2 * 10**9


def listed_tables(table_list: Path) -> list[str]:
    """Raises OSError, ValueError."""
    return table_names(table_list.read_bytes())


def read_stack(table_list: Path, locate: Callable[[str], Path] | None = None, *, with_logs: bool = True) -> Stack:
    """Read the tables that a list names. They lie beside it, or where ``locate`` says. Raises OSError, ValueError."""
    tables = map(locate or table_list.with_name, listed_tables(table_list))
    return decode_stack((table.read_bytes() for table in tables), with_logs=with_logs)


def add_refs(table_list: Path, commits: Mapping[str, str]) -> None:
    """Create refs, given by their names. The caller must hold the lock of the list. Raises OSError, ValueError."""
    _append_table(table_list, {name: Ref.to(commit, 0) for name, commit in commits.items()})


def _append_table(table_list: Path, refs: Mapping[str, Ref]) -> None:
    stack = read_stack(table_list, with_logs=False)
    index, present = stack.last_index + 1, _values(stack)
    if new := {name: ref._replace(update_index=index) for name, ref in refs.items() if present.get(name) != ref.value}:
        name, table = encode_stack(Stack(stack.hash_bytes, index, new), index)
        write_file(table_list.with_name(name), table, like=table_list)
        write_file(table_list, "".join(f"{one}\n" for one in (*listed_tables(table_list), name)).encode())


def _write_stack(table_list: Path, stack: Stack, mtime_ns: int) -> None:
    (name, table), old = encode_stack(stack), listed_tables(table_list)
    write_file(table_list.with_name(name), table, like=table_list)
    write_file(table_list, f"{name}\n".encode(), mtime_ns=mtime_ns)
    _remove_unlisted(table_list, old)


def _remove_unlisted(table_list: Path, tables: Collection[str]) -> None:
    for name in set(tables).difference(listed_tables(table_list)):
        remove_file(table_list.with_name(name))


class StackMerge:
    """Merges the local stack in ``table_list`` with a peer's stack ``theirs``, which has won a conflict.

    ``home`` is the repository or submodule. The stack may be its own, or that of one of its linked worktrees. Creating
    the object changes nothing on the disk. Raises OSError, ValueError.
    """

    def __init__(self, home: Path, table_list: Path, theirs: Stack, their_mtime_ns: int) -> None:
        self._home_list, self._table_list = home / TABLE_LIST, table_list
        self._history = History(home / "objects")
        self._mtime_ns = max(time.time_ns(), their_mtime_ns + _LEAD_NS)
        self._our_tables, ours = listed_tables(table_list), read_stack(table_list)
        _require_same_hash(ours, theirs)
        last_index = max(ours.last_index, theirs.last_index) + 1
        self._merged = Stack(theirs.hash_bytes, last_index, dict(theirs.refs), dict(theirs.logs))
        self._saved_at_home: dict[str, str] = {}
        for name, ref in ours.refs.items():
            if name not in theirs.refs:  # we cannot tell a new ref from one that the peer has deleted, so it stays
                self._take(ours, name)
            elif ref.value != theirs.refs[name].value:
                self._choose(name, ours, theirs)
        self.has_additions = _values(self._merged) != _values(theirs)
        """Whether the peer's stack lacks something. If so, it must not replace ours."""

    def _choose(self, name: str, ours: Stack, theirs: Stack) -> None:
        """Give a ref its later value, and save the other one unless the later change was made with knowledge of it."""
        we_knew = _has_known(ours, theirs, name, self._history)
        they_knew = _has_known(theirs, ours, name, self._history)
        if is_ours_later := (we_knew, _age(ours, name)) > (they_knew, _age(theirs, name)):
            self._take(ours, name)
        loser = theirs if is_ours_later else ours
        commit = loser.refs[name].commit
        if not commit or not is_worth_saving(name) or we_knew or they_knew:
            return
        for saved in {commit} | (_stashes(loser) - _stashes(self._merged) if name == STASH else set()):
            if self._table_list == self._home_list:
                self._merged.refs[conflict_ref(name, saved)] = Ref.to(saved, self._merged.last_index)
            else:
                self._saved_at_home[conflict_ref(name, saved)] = saved

    def _take(self, source: Stack, name: str) -> None:
        self._merged.refs[name] = source.refs[name]
        self._merged.logs[name] = source.logs.get(name, {})

    def write(self) -> None:
        """Store the merged stack if it has additions. The caller must hold the lock of the list."""
        if self.has_additions:
            _write_stack(self._table_list, self._merged, self._mtime_ns)

    def finish(self) -> None:
        """Call this after the peer's changes were applied, with the lock of the repository's own list."""
        _remove_unlisted(self._table_list, self._our_tables)
        if self._saved_at_home:
            add_refs(self._home_list, self._saved_at_home)


class OwnRefs:
    """Keeps the refs that were written in a folder that only receives, while a peer's list replaces ``table_list``.

    ``own_tables`` are the listed tables that no peer knows, and ``their_tables`` those of the peer's stack ``theirs``.
    A ref that the peer lacks keeps its name. If the peer has the name, our commit gets a conflict ref in ``home``.
    Creating the object changes nothing on the disk. Raises OSError, ValueError.
    """

    def __init__(
        self, home: Path, table_list: Path, own_tables: list[str], theirs: Stack, their_tables: list[str]
    ) -> None:
        self._home_list, self._table_list, self._own_tables = home / TABLE_LIST, table_list, own_tables
        own = decode_stack(table_list.with_name(name).read_bytes() for name in own_tables)
        history = History(home / "objects")
        _require_same_hash(own, theirs)
        self._new: dict[str, Ref] = {}
        self._saved = {conflict_ref(STASH, commit): commit for commit in _stashes(own) - _stashes(theirs)}
        for name, ref in own.refs.items():
            if name == STASH or not is_worth_saving(name):
                continue
            if name not in theirs.refs:
                self._new[name] = ref
            elif ref.commit and ref.value != theirs.refs[name].value and not _has_known(theirs, own, name, history):
                self._saved[conflict_ref(name, ref.commit)] = ref.commit
        self.is_up_to_date = (
            bool(self._new)
            and listed_tables(table_list) == their_tables + own_tables
            and _values(read_stack(table_list, with_logs=False))
            == _values(theirs) | {name: ref.value for name, ref in self._new.items()}
        )
        """Whether our list is the peer's list with nothing but new refs after it. If so, it need not be replaced."""

    def finish(self) -> None:
        """Call this after the peer's changes were applied, with the locks of both lists."""
        _append_table(self._table_list, self._new)
        add_refs(self._home_list, self._saved)
        _remove_unlisted(self._table_list, self._own_tables)


def _require_same_hash(ours: Stack, theirs: Stack) -> None:
    if ours.hash_bytes != theirs.hash_bytes:
        raise ValueError("two computers have created it with different hash functions. Rename one of the two")


def _has_known(one: Stack, other: Stack, name: str, history: History) -> bool:
    """Whether the ref in the stack ``one`` has had the commit that it has in ``other``, or builds on it."""
    tip, commit = one.refs[name].commit, other.refs[name].commit
    if any(commit in entry.commits for entry in one.logs.get(name, {}).values()):
        return True
    return bool(tip and commit) and history.leads_to(tip, commit)


def _values(stack: Stack) -> dict[str, bytes]:
    return {name: ref.value for name, ref in stack.refs.items()}


def _stashes(stack: Stack) -> set[str]:
    return {entry.commits[1] for entry in stack.logs.get(STASH, {}).values()}


def _age(stack: Stack, name: str) -> int:
    """A sort key for two values of a ref. Bare repositories have no reflogs, and so no times."""
    return stack.time_of(name) or stack.refs[name].update_index
