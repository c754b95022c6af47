"""Presents the files and folders of one account to wsgidav. An upload is written to a temporary file, and gets its real
name only when it is complete."""

from __future__ import annotations

import errno
import logging
import os
import re
import stat
import threading
import unicodedata
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import datetime
from email.utils import mktime_tz, parsedate_tz
from pathlib import Path
from typing import IO, Any, Final

from wsgidav.dav_error import (
    HTTP_BAD_REQUEST,
    HTTP_CONFLICT,
    HTTP_FORBIDDEN,
    HTTP_INSUFFICIENT_STORAGE,
    HTTP_LOCKED,
    DAVError,
)
from wsgidav.dav_provider import _DAVResource
from wsgidav.fs_dav_provider import FileResource, FilesystemProvider, FolderResource

from zyre.errors import DecodeError
from zyre.files.names import Places
from zyre.support.disk.busy_files import FileBusy, remove_file, rename_file
from zyre.support.disk.file_attributes import copy_file, if_supported, move_file
from zyre.support.disk.holes import SparseFile
from zyre.support.disk.modes import file_mode, mode_of
from zyre.support.disk.syncing import sync
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.left_out import LeftOut
from zyre.support.folders.other_names import refuse_short_names
from zyre.support.folders.walk import Walk
from zyre.support.system.dates import set_file_time
from zyre.web.pages.inbox.contents import is_ignored
from zyre.web.pages.inbox.drafts import new_draft
from zyre.web.pages.inbox.storage import Storage, refuse_if_in_use

__all__ = ["ANSWER_HEADERS", "STAND_INS", "Provider", "is_forbidden", "request"]

#: The key under which a request's WSGI environment has a list of extra headers for the response.
ANSWER_HEADERS: Final = "zyre.headers"
#: wsgidav percent-decodes the destination of a MOVE before it splits the URL, and so would cut a file name at these
#: characters. We hide them from wsgidav by replacing them with code points that Unicode reserves for internal use.
STAND_INS: Final = str.maketrans("?;\t\r", "\ufdd0\ufdd1\ufdd2\ufdd3")
_ORIGINALS: Final = {stand_in: original for original, stand_in in STAND_INS.items()}
#: Names with this prefix are zyre's own files. WebDAV clients can neither see nor write them, and shared folders do not
#: send them.
_OWN: Final = ".zyre"
#: Names with these characters are left out of listings. A line break matches no route of the server, and any of the
#: others would make the XML of the whole listing invalid.
_UNUSABLE: Final = re.compile("[\0-\x08\n\x0b\x0c\x0e-\x1f\ufffe\uffff]")
#: The properties with which clients set the date of a file.
_DATES: Final = ("{DAV:}getlastmodified", "{DAV:}lastmodified", "{urn:schemas-microsoft-com:}Win32LastModifiedTime")
_STATUSES: Final = {
    **dict.fromkeys((errno.ENOSPC, errno.EDQUOT, errno.EFBIG), HTTP_INSUFFICIENT_STORAGE),
    **dict.fromkeys((errno.EROFS, errno.ENAMETOOLONG, errno.EINVAL, errno.EILSEQ), HTTP_FORBIDDEN),
    **dict.fromkeys((errno.EPERM, errno.ENOTEMPTY), HTTP_FORBIDDEN),
}

_log = logging.getLogger("zyre")

request = threading.local()
"""Thread-local data: ``mount_path`` is the URL prefix of the request that this thread is handling."""


def is_forbidden(path: str) -> bool:
    """Whether a path leads out of its folder, or to the files of zyre."""
    return "\0" in path or any(part == ".." or part.lower().startswith(_OWN) for part in re.split(r"[/\\]", path))


def _seconds_of(date: str) -> float | None:
    """Parse a date that is given as seconds since 1970, as an HTTP date, or in ISO 8601. Returns None if it is
    invalid."""
    date = date.strip()
    if re.fullmatch(r"-?\d{1,11}(\.\d*)?", date):
        return float(date)
    try:
        return mktime_tz(parts) if (parts := parsedate_tz(date)) else datetime.fromisoformat(date).timestamp()
    except ValueError, OverflowError:
        return None


def _name_on_windows(folder: Path, name: str) -> str:
    """Escape a name that Windows would take for a device, or for a hidden stream of another file. Raises DAVError."""
    try:
        name = os.path.basename(Places(folder).find(name))
        refuse_short_names(folder, name)
    except DecodeError:
        raise DAVError(HTTP_FORBIDDEN) from None
    return name


def _as_on_disk(folder: Path, name: str) -> Path:
    """Return the path for ``name`` in ``folder``, using an existing file if it differs only in Unicode normalization.
    macOS sends accents as separate characters (NFD)."""
    if os.name == "nt" and name not in ("", "."):
        name = _name_on_windows(folder, name)
    forms = () if name.isascii() else (name, unicodedata.normalize("NFC", name), unicodedata.normalize("NFD", name))
    return folder / next((form for form in forms if os.path.lexists(folder / form)), name)


@contextmanager
def _specific_status() -> Iterator[None]:
    """Respond with 423 if a program uses a file, and with the status of any other known cause. In a DELETE, MOVE or
    COPY, wsgidav would turn each OSError into an internal error."""
    try:
        yield
    except FileBusy:
        raise DAVError(HTTP_LOCKED, "A program on the computer has this file open. Try again later.") from None
    except OSError as error:
        if error.errno not in _STATUSES:
            raise
        raise DAVError(_STATUSES[error.errno], error.strerror, src_exception=error) from None


class _Entry(_DAVResource):  # type: ignore[misc]
    """The part that files and folders have in common."""

    @property
    def place(self) -> Path:
        return Path(self._file_path)

    def set_property_value(self, name: str, value: Any, *, dry_run: bool = False) -> None:
        if name in _DATES and value is not None:
            if (seconds := _seconds_of(value.text or "")) is None:
                raise DAVError(HTTP_CONFLICT, "This is no date.")
            if not dry_run:
                set_file_time(self.place, round(seconds * 1e6) * 1000)
                self.provider.storage.contents.note(self.place)
        elif name != "{DAV:}creationdate":
            # Silently ignore the creation date. It cannot be set, and refusing it would also fail the modification date
            # in the same request.
            super().set_property_value(name, value, dry_run=dry_run)

    @_specific_status()
    def delete(self) -> None:
        if not self.path.strip("/"):
            raise DAVError(HTTP_FORBIDDEN)
        self.provider.storage.remove(self.place)
        self.remove_all_properties(recursive=True)
        self.remove_all_locks(recursive=True)

    def _is_also(self, path: str) -> bool:
        """Whether ``path`` names this same file in another spelling, such as another case. wsgidav would then delete
        the destination before a move or copy, and so destroy the source."""
        other = self.provider.place_of(path, self.environ)
        return bool(other.parent == self.place.parent and other.exists() and other.samefile(self.place))

    def check_copy_move(self, dest_path: str, *, is_move: bool) -> bool:
        """Whether a move only changes the spelling. wsgidav would refuse one that changes the form of an accent,
        because ``place_of`` gives the same path for both forms."""
        if is_move and self.provider.place_of(dest_path, self.environ) == self.place:
            return True
        return bool(super().check_copy_move(dest_path, is_move=is_move))

    def handle_copy(self, dest_path: str, *, depth_infinity: bool) -> bool:
        return self._is_also(dest_path)

    @_specific_status()
    def handle_move(self, dest_path: str) -> bool:
        refuse_if_in_use(self.place)
        if self._is_also(dest_path):
            rename_file(self.place, self.place.with_name(Path(dest_path.translate(_ORIGINALS)).name))
            self.provider.storage.contents.expire()
            return True
        if self.is_collection or not self.provider.place_of(dest_path, self.environ).is_file():
            return False
        self.provider.get_resource_inst(dest_path, self.environ).remove_all_properties(recursive=True)
        # Programs save by moving a temporary file over the old one. wsgidav would first delete the old file with its
        # lock; we replace it in one step, and the program keeps its lock.
        self.move_recursive(dest_path)
        return True

    @_specific_status()
    def move_recursive(self, dest_path: str) -> None:
        storage, target = self.provider.storage, self.provider.place_of(dest_path, self.environ)
        if self.is_collection:
            move_file(self.place, target)
            storage.contents.expire()
        else:
            storage.put(self.place, target)
        moved = self.provider.get_resource_inst(dest_path, self.environ).get_ref_url()
        self.provider.prop_manager.move_properties(self.get_ref_url(), moved, with_children=True, environ=self.environ)
        self.remove_all_locks(recursive=True)


class _File(_Entry, FileResource):  # type: ignore[misc]
    """A file, which need not exist before it is written."""

    def __init__(self, path: str, environ: dict[str, Any], place: Path) -> None:
        super().__init__(path, environ, str(place if place.exists() else place.parent))
        self._file_path, self.name = str(place), place.name
        self._draft = new_draft(place)

    @_specific_status()
    def copy_move_single(self, dest_path: str, *, is_move: bool) -> None:
        """Copy one file. We don't use wsgidav's own copy, which would overwrite the destination, fill the holes of a
        sparse file, and leave the copy readable by other users until it is complete."""
        target = self.provider.place_of(dest_path, self.environ)
        draft = new_draft(target)
        try:
            copy_file(self.place, draft)
            self.provider.storage.put(draft, target)
        finally:
            remove_file(draft)
        urls = self.get_ref_url(), self.provider.get_resource_inst(dest_path, self.environ).get_ref_url()
        if is_move:
            self.provider.prop_manager.move_properties(*urls, with_children=False, environ=self.environ)
        else:
            self.provider.prop_manager.copy_properties(*urls, self.environ)

    def get_content(self) -> IO[bytes]:
        return open_user_file(self.place)

    def begin_write(self, *, content_type: str | None = None) -> IO[bytes]:
        self._file = SparseFile(self._draft, file_mode(mode_of(self.place)))
        return self._file

    def end_write(self, *, with_errors: bool) -> None:
        try:
            if with_errors:
                with suppress(OSError, AttributeError):
                    self._file.close()
            else:
                self._store()
        finally:
            remove_file(self._draft)

    @_specific_status()
    def _store(self) -> None:
        headers, storage = self.environ[ANSWER_HEADERS], self.provider.storage
        # The Finder uploads with chunked encoding, and announces the length in this header.
        expected = self.environ.get("HTTP_X_EXPECTED_ENTITY_LENGTH", "")
        if expected.isdecimal() and int(expected) != self._draft.stat().st_size:
            raise DAVError(HTTP_BAD_REQUEST, "The file has not arrived in its announced length.")
        # Sync to disk before we respond, because the app may then delete the file on the phone.
        with self._draft.open("ab") as file:
            sync(file.fileno())
        if (seconds := _seconds_of(self.environ.get("HTTP_X_OC_MTIME", ""))) is not None:
            with if_supported():
                set_file_time(self._draft, round(seconds * 1e6) * 1000)
                headers.append(("X-OC-Mtime", "accepted"))
        if "HTTP_X_ZYRE_ADD" in self.environ:
            # Our own page sends this header, to add a file without replacing one of the same name.
            if is_ignored(self.place.relative_to(storage.contents.folder).as_posix()):
                raise DAVError(HTTP_FORBIDDEN, "A file with this name would be neither listed nor copied.")
            headers.append(("X-Zyre-Add", "new" if storage.add(self._draft, self.place) else "known"))
        else:
            storage.put(self._draft, self.place)


class _Folder(_Entry, FolderResource):  # type: ignore[misc]
    def get_member_names(self) -> list[str]:
        walk = Walk(self._file_path, is_deep=False, needs_utf8=True)
        names = dict(walk)
        odd = (name for name in names if is_forbidden(name) or _UNUSABLE.search(name))
        reasons = walk.left_out | dict.fromkeys(odd, "WebDAV cannot use this name, so rename it")
        unlisted = self.provider.unlisted
        unlisted.update(unlisted.reasons | {os.path.join(self.path[1:], name): why for name, why in reasons.items()})
        return [name for name in names if name not in reasons]

    def get_member_list(self) -> list[Any]:
        """Leave out the files that have vanished since the listing."""
        return [member for member in map(self.get_member, self.get_member_names()) if member is not None]

    def create_empty_resource(self, name: str) -> _File:
        path = f"{self.path.rstrip('/')}/{name}"
        place = self.provider.place_of(path, self.environ)
        if self.environ["REQUEST_METHOD"] == "LOCK":  # RFC 4918, 7.3: locking a new name makes an empty file
            place.touch()
        return _File(path, self.environ, place)

    def support_recursive_delete(self) -> bool:
        return True


class Provider(FilesystemProvider):  # type: ignore[misc]
    """The folder of one account."""

    def __init__(self, storage: Storage) -> None:
        super().__init__(str(storage.folder), fs_opts={})
        self.storage = storage
        self.unlisted = LeftOut(f"not listed from {storage.folder}")

    def custom_request_handler(self, environ: dict[str, Any], start_response: Any, default_handler: Any) -> Any:
        """Handle a request, and turn file system errors into specific HTTP statuses. Clients show the cause of a
        failure only if the status identifies it."""
        if environ["REQUEST_METHOD"] == "HEAD" and isinstance(
            self.get_resource_inst(environ["PATH_INFO"], environ), _Folder
        ):  # some clients ask this way whether a folder exists, and wsgidav would refuse
            start_response("200 OK", [("Content-Length", "0")])
            return [b""]
        try:
            return default_handler(environ, start_response)
        except (OSError, DAVError) as error:
            cause = getattr(error, "src_exception", error)
            if not isinstance(cause, OSError) or cause.errno not in _STATUSES:
                raise
            _log.warning("%s was not stored in %s: %s", environ["PATH_INFO"][1:], self.storage.folder, cause.strerror)
            raise DAVError(_STATUSES[cause.errno], cause.strerror) from None

    @property
    def mount_path(self) -> str:
        """The URL prefix of the account's folder. It depends on the request, because an account can be used both
        through a proxy and directly."""
        return str(request.mount_path)

    @mount_path.setter
    def mount_path(self, path: str) -> None:
        pass

    def _loc_to_file_path(self, path: str, environ: dict[str, Any] | None = None) -> str:
        if is_forbidden(path):
            raise DAVError(HTTP_FORBIDDEN)
        place = root = self.storage.folder
        for name in path.translate(_ORIGINALS).split("/"):
            place = _as_on_disk(place, name)
        if not place.is_relative_to(root):  # on Windows, a name such as "C:"
            raise DAVError(HTTP_FORBIDDEN)
        return str(super()._loc_to_file_path(place.relative_to(root).as_posix(), environ))

    def place_of(self, path: str, environ: dict[str, Any]) -> Path:
        """Return the place on disk for the path in a request. Raises DAVError if it lies outside of the folder."""
        return Path(self._loc_to_file_path(path, environ))

    def get_resource_inst(self, path: str | None, environ: dict[str, Any]) -> Any:
        """Return the file or folder at a path, or None."""
        if path is None:  # wsgidav asks for the parent of the root
            return None
        path = path.translate(_ORIGINALS)
        place = self.place_of(path, environ)
        try:
            mode = (os.lstat if path.strip("/") else os.stat)(place).st_mode
            if stat.S_ISDIR(mode):
                return _Folder(path, environ, str(place))
            if stat.S_ISREG(mode):
                return _File(path, environ, place)
        except OSError:
            return None
        # Refuse anything else, such as a symbolic link, or a pipe, which would block its reader.
        raise DAVError(HTTP_FORBIDDEN)
