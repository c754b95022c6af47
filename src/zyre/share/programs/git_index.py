"""Decides which computer's index wins a conflict in a git repository.

Even ``git status`` rewrites the index. If the file's own time counted, running that command in an outdated copy would
replace the index of a newer commit, and the next commit would undo that one.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

from zyre.share.programs.git_paths import TABLE_LIST, Repositories
from zyre.share.programs.git_stacks import read_stack
from zyre.share.versions import Present

__all__ = ["index_times"]


def index_times(
    changes: Mapping[str, Present | None],
    present: Mapping[str, Present],
    repositories: Repositories,
    locate: Callable[[str], str],
) -> dict[str, int]:
    """Return the time that counts for each index among ``changes``: that of the last commit or checkout.

    The main worktree, each submodule and each linked worktree have their own index, with their own HEAD beside it.
    """
    times = {}
    for path, file in changes.items():
        if file is None or not path.endswith("index") or not repositories.of(path):
            continue
        reflog, table_list = (path.removesuffix("index") + name for name in ("logs/HEAD", TABLE_LIST))
        files = (file, *(changes.get(other, present.get(other)) for other in (reflog, table_list)))
        times[path] = min(one.mtime_ns for one in files if one is not None)
        # The list of tables also changes with each ``git fetch``. The reflog is in the tables, and has whole seconds.
        with suppress(OSError, ValueError):
            if seconds := read_stack(Path(locate(table_list))).time_of("HEAD"):
                times[path] = min(times[path], (seconds + 1) * 10**9)
    return times
