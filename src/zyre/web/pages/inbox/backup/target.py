"""The interface of a backup target, which is a folder or an rclone remote. It has no method that deletes a copy."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, TypeAlias

if TYPE_CHECKING:
    from zyre.web.pages.inbox.backup.disk import Disk
from zyre.support.disk.user_files import open_user_file

__all__ = [
    "BATCH_BYTES",
    "BATCH_FILES",
    "UNREADABLE",
    "Interrupted",
    "Problem",
    "Proceed",
    "Stamp",
    "Target",
    "Throttled",
    "Upload",
    "blocks_of",
    "digest_of",
    "escaped",
    "is_within",
    "overlap",
    "part_of",
]

#: Files are read in blocks of this many bytes. After each block, we check whether the work must stop.
_BLOCK_BYTES: Final = 1 << 20

#: Limits of a batch in files and in bytes. Phones see the progress only after each batch.
BATCH_FILES: Final = 200
BATCH_BYTES: Final = 256 << 20
#: The digest of a copy that no program can read, such as an encrypted one that was cut off.
UNREADABLE: Final = ""
#: The size of a copy (-1 if the server reports none) and its modification time. If a copy's stamp changes, we verify
#: the copy again.
Stamp: TypeAlias = tuple[int, str]
#: Called often during long work. Raises Interrupted if the work has to stop.
Proceed: TypeAlias = Callable[[], None]


class Interrupted(Exception):
    """The cable was pulled, another writer has taken a name, or the program ends."""


class Problem(Exception):
    """A failure that may be temporary. Phones are shown only the sentence ``cause``; the terminal also shows
    ``detail``."""

    def __init__(self, cause: str, detail: str = "") -> None:
        super().__init__(f"{cause} {detail}".strip())
        self.cause, self.detail = cause, detail


class Throttled(Problem):
    """The cloud is limiting our request rate. All copies should pause, because further requests would prolong the
    limit."""


class Upload(NamedTuple):
    """A file to send, and the name for its copy. The name must be free, unless ``is_repair`` says that it holds our own
    failed copy."""

    source: Path
    name: str
    is_repair: bool = False


class Target(Protocol):
    """A place that stores backup copies. File names use "/" as separator. All methods may raise Problem, OSError and
    Interrupted."""

    label: str
    """The name for the terminal, without credentials."""
    folder_name: str
    """The name for phones. Empty for a cloud."""
    host: str | None
    """The server's host name. It is empty for a cloud with an unknown address, and None for a local folder."""
    disks: list[Disk]
    """The disks of this computer that get copies."""

    def prepare(self, forget_copies: Callable[[], None]) -> None:
        """Raise Problem if the target as a whole cannot be used now. See ``Disk.prepare`` for the argument."""

    def usable_name(self, name: str) -> str:
        """Return a name without the characters that the target cannot store."""

    def survey(self, names: Collection[str]) -> dict[str, Stamp]:
        """Like ``stamps``, but efficient for very many names. It may be called without a preceding ``prepare``."""

    def stamps(self, names: Collection[str]) -> dict[str, Stamp]:
        """Return the size and time of each of these names that exists at the target."""

    def digests(self, names: Collection[str]) -> dict[str, str]:
        """Read copies back, and return the SHA-256 of each."""

    def part(self, name: str, offset: int, size: int) -> bytes:
        """Read at most ``size`` bytes of a copy."""

    def reserve(self, digests: Mapping[str, str]) -> set[str]:
        """Reserve names against other computers that use the same target. ``digests`` maps each name to the SHA-256 of
        the content that we want to store there. Returns the names that another computer wants for different content."""

    def release(self) -> None:
        """End the reservation, if there is one."""

    def move(self, name: str, new_name: str) -> None:
        """Give a file another name. A file that has this name already may be replaced."""

    def send(self, uploads: Sequence[Upload]) -> dict[str, Problem]:
        """Write copies. Returns the problem of each name that was not written."""


def blocks_of(path: Path, proceed: Proceed, size: int | None = None) -> Iterator[bytes]:
    """Yield the content of a file, or its first ``size`` bytes. Raises OSError."""
    with open_user_file(path) as file:
        while block := file.read(_BLOCK_BYTES if size is None else min(_BLOCK_BYTES, size - file.tell())):
            proceed()
            yield block


def digest_of(path: Path, proceed: Proceed, size: int | None = None) -> str:
    """Return the SHA-256 of a file, or of its first ``size`` bytes. Raises OSError."""
    digest = hashlib.sha256()
    for block in blocks_of(path, proceed, size):
        digest.update(block)
    return digest.hexdigest()


def part_of(path: Path, offset: int, size: int) -> bytes:
    """Return at most ``size`` bytes of a file. Raises OSError."""
    with open_user_file(path) as file:
        file.seek(offset)
        return file.read(size)


def escaped(name: str, unusable: re.Pattern[str]) -> str:
    """Replace characters by codes such as ``%3F``."""
    return unusable.sub(lambda found: "".join(f"%{byte:02X}" for byte in os.fsencode(found[0])), name)


def is_within(inner: Path, outer: Path) -> bool:
    """Whether a folder lies within another, also by way of a link or a second mount."""
    real = Path(os.path.realpath(inner))
    return os.path.exists(outer) and any(os.path.exists(up) and up.samefile(outer) for up in (real, *real.parents))


def overlap(one: Path, other: Path) -> bool:
    """Whether one of two folders lies within the other."""
    return is_within(one, other) or is_within(other, one)
