"""The values that programs get about a shared folder."""

from __future__ import annotations

from typing import NamedTuple

from zyre.support.folders.in_use import WAITS

__all__ = ["Change", "Status"]


class Change(NamedTuple):
    """A file that has changed, here or on another node."""

    path: str
    kind: str
    """``added``, ``changed``, ``deleted`` or ``conflict``. If two nodes change a file at the same time, the older
    version is kept as a copy, and ``conflict`` reports this copy."""
    name: str
    """Name of the node on which the file was changed."""
    here: bool
    """Whether the file was changed on this node."""


class Status(NamedTuple):
    """The state of a shared folder."""

    files: int
    """Files in the folder."""
    size: int
    """Size of these files in bytes."""
    peers: tuple[str, ...]
    """Names of the connected nodes that share the folder."""
    coming: int
    """Number of files that still have to arrive."""
    coming_size: int
    """Number of bytes that still have to arrive."""
    lacking: tuple[str, ...]
    """Files that cannot arrive yet, because the nodes that have them are not connected."""
    problems: dict[str, str]
    """Files that cannot be shared or written here, and the reasons."""
    held: str
    """The reason why sharing is paused: the drive is missing, or most files have vanished. Empty if it is not
    paused."""
    received: int
    """Bytes that have arrived since the node began to share the folder."""

    @property
    def waiting(self) -> tuple[str, ...]:
        """Files whose change or deletion waits until a program here closes them. They are also in ``problems``."""
        return tuple(path for path, why in self.problems.items() if why.endswith(WAITS))

    @property
    def in_step(self) -> bool:
        """Whether the folder has all files and changes of the connected nodes."""
        return not self.coming and not self.held and not self.waiting
