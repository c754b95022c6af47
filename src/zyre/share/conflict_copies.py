"""Limits the number of conflict copies of one file, by choosing the oldest ones for the trash.

If programs on several nodes rewrite a file all the time, such as the window layout of a note-taking program, its
conflict copies would fill the folder.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from zyre.share.replica import Replica, Task
from zyre.share.versions import original_of

__all__ = ["surplus_copies"]

#: Maximum number of conflict copies of one file: in total, and with modification times within an hour of a new copy.
_MAX_COPIES: Final = 20
_MAX_COPIES_AN_HOUR: Final = 5
_HOUR_NS: Final = 3600 * 10**9


def surplus_copies(replica: Replica, tasks: Sequence[Task]) -> Iterator[tuple[str, str]]:
    """Yield the conflict copies that must go into the trash because their file is about to get another one. Each result
    is the path of the file, and the path of the copy.
    """
    times = {path: [version.mtime_ns for version in replica.records[path].versions] for path in replica.disputed}
    times |= {task.path: [task.replaces.mtime_ns] for task in tasks if task.keep is not None and task.replaces}
    if not times:
        return
    copies = defaultdict(list)
    for path, file in replica.present.items():
        if (original := original_of(path)) is not None and replica.is_untouched_copy(path):
            copies[original].append((file.mtime_ns, path))
    for path, new_times in times.items():
        own = sorted(copies.get(replica.repositories.conflict_place(path), ()))
        surplus = own[: -(_MAX_COPIES - 1)]
        for new_time in new_times:
            surplus += [copy for copy in own if abs(copy[0] - new_time) < _HOUR_NS][: -(_MAX_COPIES_AN_HOUR - 1)]
        yield from ((path, copy) for _, copy in sorted(set(surplus)))
