"""Finds the person behind a process that runs under ``sudo``, and keeps that person's files theirs."""

from __future__ import annotations

import os
from contextlib import suppress

__all__ = ["give_to_owner_of", "user_home"]


def _is_root() -> bool:
    return hasattr(os, "geteuid") and os.geteuid() == 0


def user_home() -> str | None:
    """The home folder of the present user or, under ``sudo``, of the calling user. None if there is none."""
    caller = os.environ.get("SUDO_USER", "root") if _is_root() else "root"
    if caller in ("", "root"):
        home = os.path.expanduser("~")
        return home if os.path.isabs(home) else None
    home = os.environ.get("SUDO_HOME") or os.path.expanduser(f"~{caller}")
    return home if os.path.isabs(home) and os.path.isdir(home) else None


def give_to_owner_of(folder: str | os.PathLike[str], made: str | os.PathLike[str] | int) -> None:
    """If root has ``made`` a file or folder in another user's ``folder``, give it to that user. ``made`` is a path or a
    descriptor."""
    with suppress(OSError):
        if _is_root() and (about := os.stat(folder)).st_uid:
            os.chown(made, about.st_uid, about.st_gid, follow_symlinks=isinstance(made, int))
