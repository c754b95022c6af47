"""Names the branches that save the commits which have lost a conflict in a git repository."""

from __future__ import annotations

import re
from typing import Final

__all__ = ["STASH", "conflict_ref", "is_conflict_ref", "is_plain", "is_worth_saving"]

#: The ref of the latest stash. The earlier ones are only in its reflog.
STASH: Final = "refs/stash"
_PLAIN_NAME: Final = re.compile(r"refs(/\w[\w.-]{0,100})+")
_CONFLICT_REF: Final = re.compile(r"-conflict-[0-9a-f]{8}$")


def is_plain(name: str) -> bool:
    """Whether the name of a ref is safe to use in a file path. A peer can write any name into ``packed-refs``."""
    return _PLAIN_NAME.fullmatch(name) is not None


def is_worth_saving(name: str) -> bool:
    """Whether a ref may be the only way to somebody's work, unlike ``ORIG_HEAD`` or a copy of a remote branch."""
    if name.startswith("refs/"):
        return not name.startswith("refs/remotes/")
    return name.rpartition("/")[2] == "HEAD"


def conflict_ref(name: str, commit: str) -> str:
    """Return the ref that saves the commit of the ref ``name``. All nodes choose the same one."""
    return f"{name if is_plain(name) else 'refs/heads/detached'}-conflict-{commit[:8]}"


def is_conflict_ref(name: str) -> bool:
    return _CONFLICT_REF.search(name) is not None
