"""Writes files so that they survive a power failure, and so that only their owner can read them."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from pathlib import Path
from typing import Final

from zyre.support.disk.busy_files import hard_link, remove_file, rename_to_new, replace_file
from zyre.support.system.users import give_to_owner_of

__all__ = [
    "UNSUPPORTED",
    "create_private",
    "fsync",
    "make_private",
    "publish",
    "replace_text",
    "set_owner",
    "sync",
    "sync_folder",
    "without_syncs",
    "write_file",
]

#: The errors with which a drive says that it lacks a call.
UNSUPPORTED: Final = frozenset((errno.EINVAL, errno.ENOSYS, errno.ENOTSUP, errno.EOPNOTSUPP))
_CREATE: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL | getattr(os, "O_BINARY", 0)
_PRIVATE: Final = 0o600

_skips_syncs: Final = ContextVar("skips_syncs", default=False)


@contextmanager
def without_syncs() -> Iterator[None]:
    """Let ``sync`` do nothing in this thread. A simulated disk must not wait for the real one."""
    token = _skips_syncs.set(True)
    try:
        yield
    finally:
        _skips_syncs.reset(token)


def sync(descriptor: int) -> None:
    """Sync a file to the disk. On macOS, fsync alone leaves data in the disk's cache."""
    if _skips_syncs.get():
        return
    try:
        from fcntl import F_FULLFSYNC, fcntl  # type: ignore[attr-defined,unused-ignore]

        fcntl(descriptor, F_FULLFSYNC)
    except ImportError, OSError:  # another system, or a network drive that does not support it
        fsync(descriptor)


def fsync(descriptor: int) -> None:
    """Like ``os.fsync``, but does nothing on a drive that cannot sync. A failed write still raises OSError."""
    try:
        os.fsync(descriptor)
    except OSError as error:
        if error.errno not in UNSUPPORTED:
            raise


def create_private(path: str | os.PathLike[str], flags: int = 0) -> int:
    """Create a file that only its owner can access (mode 600), and return a descriptor for writing.

    Raises OSError, also if the file already exists. Reusing an existing file would be unsafe, because it would keep its
    permissions, and another user may already have it open.
    """
    descriptor = os.open(path, _CREATE | flags, _PRIVATE)
    with suppress(OSError, AttributeError):  # a drive or a system without modes
        os.fchmod(descriptor, _PRIVATE)  # a umask can take the owner's rights, too
    return descriptor


def make_private(path: str | os.PathLike[str]) -> None:
    """Take all rights to a file from other users, if that is possible."""
    with suppress(OSError):
        mode = os.stat(path).st_mode
        if stat.S_ISREG(mode) and mode & 0o077:
            os.chmod(path, mode & 0o700)


def write_file(
    path: Path,
    content: str | bytes,
    *,
    private: bool = True,
    replace: bool = True,
    draft: Path | None = None,
    for_folder_owner: bool = False,
) -> None:
    """Write a file atomically: after a crash, it has either the old content or the new one. Raises OSError.

    If ``private`` is true, only the owner can access the file; otherwise an existing file keeps its permissions. If
    ``replace`` is false and the file exists, FileExistsError is raised. With ``for_folder_owner``, a file that root
    writes belongs to the owner of its folder.

    The content is first written to a temporary file with a random name. If the caller is the only writer, it can pass a
    fixed name as ``draft``, so that repeated crashes leave at most one temporary file behind.
    """
    # Zyre's folder scans skip names with this prefix.
    draft = draft or path.with_name(f".zyre-{os.urandom(6).hex()}.part")
    try:
        remove_file(draft)
        with open(create_private(draft) if private else os.open(draft, _CREATE, 0o666), "wb") as file:
            _inherit(file.fileno(), path, with_mode=not private)
            if for_folder_owner:
                give_to_owner_of(path.parent, file.fileno())
            file.write(content.encode() if isinstance(content, str) else content)
            file.flush()
            sync(file.fileno())
        if replace:
            replace_file(draft, path)
        else:
            publish(draft, path)
    except OSError as error:  # name the file that the caller knows, not the temporary one
        raise OSError(error.errno, error.strerror or str(error), os.fspath(path)) from None
    finally:
        with suppress(OSError):
            remove_file(draft)
    with suppress(OSError):  # some network drives cannot sync folders
        sync_folder(path.parent)


def _inherit(descriptor: int, path: Path, *, with_mode: bool) -> None:
    """Give a new file the owner, and optionally the mode, of the file ``path`` that it will replace. Otherwise, running
    the program once with sudo would leave a file that its real owner can no longer read.
    """
    with suppress(OSError, AttributeError):  # no such file, no right to do it, or Windows
        about = path.stat()
        if with_mode:
            os.fchmod(descriptor, stat.S_IMODE(about.st_mode))
        # In a shared folder such as /tmp, any user could have created the old file, so its owner is not to be trusted.
        if about.st_uid == path.parent.stat().st_uid:
            set_owner(descriptor, about.st_uid, about.st_gid)


def set_owner(file: Path | int, user: int, group: int = -1) -> None:
    """Give a file to a user and a group, if that is possible. The group -1 stays as it is."""
    with suppress(OSError, AttributeError):  # only root may give files away, and Windows has no such call
        about = os.stat(file)
        if about.st_uid != user or group not in (-1, about.st_gid):  # a strict sandbox forbids even a needless chown
            os.chown(file, user, group)


def publish(draft: Path, path: Path) -> None:
    """Give the finished file ``draft`` the name ``path``, without replacing an existing file. Raises FileExistsError if
    ``path`` exists, for example because another process created it first.
    """
    try:
        hard_link(draft, path)
    except OSError:  # the drive may lack hard links; any other cause makes the rename fail as well
        rename_to_new(draft, path)


def replace_text(path: Path, text: str) -> None:
    """Write a small text file that has no secrets and no other writer; see ``write_file``."""
    write_file(path, text, private=False, draft=path.with_suffix(".new"))


def sync_folder(folder: str | os.PathLike[str]) -> None:
    """Sync a folder to the disk, so that new and renamed files are still in it after a power failure."""
    if os.name == "nt":  # Windows does this by itself
        return
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        sync(descriptor)
    finally:
        os.close(descriptor)
