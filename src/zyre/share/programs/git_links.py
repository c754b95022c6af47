"""Makes a linked git worktree usable on other computers.

A worktree has a file ``.git`` with the path of its control folder, usually an absolute one. On another computer, that
path leads nowhere or to another repository. Every version of git also accepts a relative path there.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from zyre.share.changed_files import FileStat
from zyre.share.programs.git_files import read_text, write_file
from zyre.share.versions import Present
from zyre.support.folders.left_out import reason_of

__all__ = ["Links"]

_PREFIX: Final = "gitdir: "
_OUTSIDE: Final = (
    "stays here, because the git repository that it names is not in the shared folder. Share a folder that has both, "
    "or ignore this file"
)


class Links:
    """The files ``.git`` in the shared folder ``root``. ``locate`` returns the absolute path of a shared file."""

    def __init__(self, root: Path, locate: Callable[[str], str]) -> None:
        self._root, self._locate = root, locate
        self._is_first = True
        self.problems: dict[str, str] = {}
        """The links that are not sent, and the reasons."""

    def hold_back(self, changed: dict[str, Present | FileStat | None], seen: Mapping[str, FileStat]) -> bool:
        """Remove the links that cannot be sent as they are from ``changed``, and make them portable if possible.

        Returns whether a link was rewritten, so that another scan should follow. The first call checks all files in
        ``seen``, because version 1.1 has shared absolute paths.
        """
        paths, self._is_first = seen if self._is_first else changed, False
        problems, has_rewritten = {}, False
        for path in [path for path in paths if (path.endswith("/.git") or path == ".git") and path in seen]:
            try:
                if not _make_portable(Path(self._locate(path)), self._root):
                    continue
                has_rewritten = True
            except ValueError:
                problems[path] = _OUTSIDE
            except OSError as error:
                problems[path] = f"stays here, because its path cannot be made relative: {reason_of(error)}"
            changed.pop(path, None)
        self.problems = problems
        return has_rewritten


def _make_portable(link: Path, root: Path) -> bool:
    """Make the path in the file ``link`` relative, and return whether the file was changed.

    Raises ValueError if the path leads out of the shared folder ``root``, and OSError.
    """
    text = read_text(link)
    if not text.startswith(_PREFIX):
        return False
    named = text.removeprefix(_PREFIX).rstrip("\r\n")
    folder = link.parent.resolve()
    if not (target := (folder / named).resolve()).is_relative_to(root.resolve()):
        raise ValueError(named)
    if not os.path.isabs(named):
        return False
    relative = target.relative_to(folder, walk_up=True).as_posix()
    write_file(link, f"{_PREFIX}{relative}\n".encode("utf-8", "surrogateescape"))
    return True
