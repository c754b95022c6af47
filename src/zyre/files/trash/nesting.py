"""Finds all trashes that can have files of a folder.

A subfolder of a shared folder can be shared separately. A deleted file then lies in the trash of the folder through
which its deletion has arrived, and the user should not have to know which one that is.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from zyre.files.trash.batches import IN_CONTROL, PLAIN, Batch, TrashedFile, TrashedFolder, batches_in
from zyre.support.folders.marks import CONTROL
from zyre.support.folders.names import composed
from zyre.support.folders.walk import Walk

__all__ = ["Related", "has_trash", "is_trusted", "own_batches", "related_batches"]


class Related(NamedTuple):
    """A batch, and the way from its folder to the one that the user has named."""

    batch: Batch
    above: tuple[str, ...] = ()
    """If the batch belongs to an outer folder: the path of the user's folder in it."""
    below: tuple[str, ...] = ()
    """If the batch belongs to an inner folder: the path of that one in the user's folder."""

    def read(self) -> Iterator[tuple[TrashedFile, bool]]:
        """Like ``Batch.read``, but only for files of the user's folder, and with their paths in it."""
        for file, is_here in self.batch.read():
            if path := self._path_in_folder(file.path):
                yield file._replace(path=path), is_here

    def folders(self) -> Iterator[TrashedFolder]:
        """Like ``read``, for ``Batch.folders``."""
        for folder in self.batch.folders():
            if path := self._path_in_folder(folder.path):
                yield folder._replace(path=path)

    def _path_in_folder(self, path: str) -> str:
        """Return an empty text if a path of the batch lies outside of the user's folder."""
        parts, depth = path.split("/"), len(self.above)
        is_inside = parts[depth:] and list(map(composed, parts[:depth])) == list(map(composed, self.above))
        return "/".join((*self.below, *parts[depth:])) if is_inside else ""


def has_trash(folder: Path) -> bool:
    """Whether a folder is shared, or has received files that were deleted or replaced later."""
    return os.path.isdir(folder / CONTROL) or os.path.isdir(folder / PLAIN)


def own_batches(folder: Path) -> list[Batch]:
    """Return the batches in the trash of this very folder."""
    return [batch for place in (IN_CONTROL, PLAIN) for batch in batches_in(folder / place)]


def related_batches(folder: Path, path: str) -> list[Related]:
    """Return the batches that can have files at or below ``path``, which is relative to ``folder``."""
    found = [Related(batch) for batch in own_batches(folder)]
    real = Path(os.path.realpath(folder))
    for outer in real.parents:
        batches = (batch for batch in own_batches(outer) if is_trusted(batch.folder, real))
        found += [Related(batch, above=real.relative_to(outer).parts) for batch in batches]
    for inner in sorted(_inner_folders(folder, composed(path).split("/") if path else [])):
        found += [Related(batch, below=inner) for batch in own_batches(folder.joinpath(*inner))]
    return found


def is_trusted(outer: Path, folder: Path) -> bool:
    """Whether a working folder of zyre above ``folder`` belongs to this user, to root or to the owner of ``folder``. In
    a place such as ``/tmp``, any other user could have created it."""
    try:
        return os.name == "nt" or outer.stat().st_uid in (0, os.geteuid(), folder.stat().st_uid)
    except OSError:
        return False


def _inner_folders(folder: Path, wanted: list[str]) -> set[tuple[str, ...]]:
    """Return the subfolders with a trash that lie on the way to the path ``wanted``, or below it."""
    walk = Walk(folder)
    with suppress(OSError):  # the folder cannot be listed
        for name, about in walk:
            if stat.S_ISDIR(about.st_mode):
                parts = composed(name).split("/")
                if parts[: len(wanted)] != wanted[: len(parts)]:
                    walk.left_out[name] = "it lies beside the path"
    places = (name.split("/") for name in walk.own)
    return {tuple(above) for *above, last in places if above and last in (CONTROL, PLAIN)}
