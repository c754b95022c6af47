"""Lets pages download the files of a folder, and upload files to it.

The addresses contain a TOKEN, which only pages that have joined get, and which ends with their link. Downloads and
uploads have different tokens.

    GET  TOKEN/                list of the files, the oldest first: [{"name", "size", "time"}]
    GET  TOKEN/NAME            a file, or a range of it
    PUT  TOKEN/NAME?id=ID      the next piece of an upload, which is written directly to disk

A PUT needs the header ``Content-Range: bytes FIRST-LAST/SIZE``. The answer contains ``have``, the number of bytes that
have arrived so far. When the file is complete, the answer also contains its ``name``. If FIRST is not the number of
bytes that have arrived, the piece is refused with status 409. To ask for this number, send ``bytes */SIZE`` without a
body. With ``&time=SECONDS``, the complete file gets this modification time. With ``&repeated=1``, an equal file of
this name is taken for an earlier attempt, which ended just before a restart of the server.
"""

from __future__ import annotations

import asyncio
import errno
import os
import re
import secrets
import time
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Collection, Mapping
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from zyre.errors import DecodeError, InvalidConfig
from zyre.files.landing import take_name
from zyre.files.names import numbered, place
from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.holes import append_sparse
from zyre.support.disk.textfiles import user_path
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import State
from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.support.folders.other_names import refuse_short_names
from zyre.support.folders.walk import files_in
from zyre.web.access.gate import entry_of
from zyre.web.access.link_validity import Access, Grant, NotAdmitted
from zyre.web.access.received_links import Right
from zyre.web.files.duplicates import equal_file
from zyre.web.files.media.file_answer import FileAnswer
from zyre.web.files.media.place_removal.any_file import SIDECAR, SIDECARS, Withheld, WithoutPlace, remove_place
from zyre.web.files.private_files import has_private_name
from zyre.web.files.shared_listing import OTHER_KIND, Listing, Sharing, is_among
from zyre.web.files.twins import has_lone_raw, is_raw, is_twin
from zyre.web.http.refusals import refused
from zyre.web.limits import WebLimits

__all__ = ["SharedFolder", "Sharing"]

#: Folder for incomplete uploads.
_PARTIAL: Final = ".zyre-uploads"
#: An incomplete upload is deleted if it has not grown for this time in seconds. This is checked when the server starts.
_PARTIAL_UPLOAD_TIMEOUT: Final = 7 * 86400
#: Received data is collected into blocks of this size before it is written, because each write costs a switch to
#: another thread.
_WRITE_BATCH_BYTES: Final = 1 << 20
#: Largest number of running uploads that are remembered, and also of completed ones. A page may ask for a completed
#: upload again if it did not get the answer.
_MAX_REMEMBERED_UPLOADS: Final = 1000
#: Listing a large folder again and again would keep a small computer busy. So a listing is reused for this many times
#: as long as it took, but for at most ``_MAX_LISTING_AGE`` seconds.
_LISTING_CACHE_FACTOR: Final = 40
_MAX_LISTING_AGE: Final = 10.0

_RANGE: Final = re.compile(r"bytes (?:(\d{1,15})-(\d{1,15})|\*)/(\d{1,15})\Z")
_ID: Final = re.compile(r"[0-9a-f]{16,64}\Z")


class SharedFolder:
    """Serves the files of one folder, and receives uploads."""

    def __init__(self, folder: str | os.PathLike[str], limits: WebLimits, sharing: Sharing | None = None) -> None:
        self.folder = Path(user_path(folder))
        self._sharing, self._rules = sharing, sharing or Sharing()
        self._limits = limits
        self.latest: list[dict[str, Any]] = []
        """The last result of ``files``."""
        self.companions: Mapping[str, State] = {}
        """The companion files, such as subtitles, that the last listing has found; see ``Sharing.companions``."""
        self._fresh_until = 0.0
        self.hidden: Collection[Path] = ()
        """Files that no guest may get, also if they lie in the folder."""
        self.group = ""
        """The group of the page that shares this folder, if the page has a program."""
        self.reserved: Collection[str] = ()
        """Names, in lower case, that no upload may have."""
        self.unlisted, self.withheld = LeftOut(f"not shown from {self.folder}"), LeftOut(f"not sent from {self.folder}")
        self._partial = self.folder / _PARTIAL
        self._writers: dict[str, _Writer] = {}
        self._done: OrderedDict[str, str] = OrderedDict()
        self.on_upload: Callable[[], None] = lambda: None
        """Called in the event loop when a file is complete."""
        self.on_name: Callable[[str, Mapping[str, str]], None] = lambda name, query: None
        """Called just before ``on_upload``, with the file's final name and the query parameters of its upload."""
        self.before_answer: Callable[[], None] = lambda: None
        """Called in a thread after ``on_name``. The page learns that its upload is complete only after this returns."""
        self._naming = asyncio.Lock()
        self._download_purpose, self._upload_purpose = secrets.token_hex(8), secrets.token_hex(8)
        if not self._rules.has_uploads:
            return
        try:
            (self.folder if self._rules.may_be_locked else self._partial).mkdir(parents=True, exist_ok=True)
            self._drive = self.folder.stat().st_dev
        except OSError as error:
            raise InvalidConfig(f"files cannot be stored in {self.folder}: {error.strerror}") from None
        self._delete_forgotten()

    def _delete_forgotten(self) -> None:
        for path in files_in(self._partial):
            if time.time() - path.stat().st_mtime > _PARTIAL_UPLOAD_TIMEOUT:
                with suppress(OSError):  # the folder is locked
                    remove_file(path)

    def places(self, access: Access, grant: Grant) -> dict[str, str]:
        """Return the addresses for downloads and uploads with one link, as fields of the first frame to a page."""
        purposes = {"files": self._download_purpose} | (
            {"upload": self._upload_purpose} if self._rules.has_uploads else {}
        )
        return {field: f"files/{purpose}{access.token(grant, purpose)}/" for field, purpose in purposes.items()}

    def _enter(self, request: Request) -> Right:
        """Authorize a download by its token. Raises NotAdmitted."""
        return entry_of(request.scope).with_token(request.path_params["token"], self._download_purpose)

    def files_for(self, right: Right) -> list[dict[str, Any]]:
        """Return the files that a link opens. Raises OSError."""
        return [file for file in self.files() if right.shows(self.group, file["name"], file["size"])]

    def withholds(self, name: str, right: Right) -> bool:
        """Whether a link opens only a part of the folder, which lacks this name. Reads the disk."""
        if self.group not in right.copies:
            return False
        try:
            return (path := self.find(name)) is None or not right.shows(self.group, name, path.stat().st_size)
        except OSError:
            return True

    def files(self) -> list[dict[str, Any]]:
        """Return the files; see ``Listing``. Raises OSError."""
        began = time.monotonic()
        listing = Listing(self.folder, self._sharing, self.hidden)
        self.unlisted.update(listing.left_out)
        self.latest, self.companions = listing.files, listing.companions
        self._fresh_until = began + min(_MAX_LISTING_AGE, _LISTING_CACHE_FACTOR * (time.monotonic() - began))
        return listing.files

    def look(self) -> None:
        """Update ``latest``, unless it is recent enough. If the folder's drive was removed, the old listing is kept."""
        if time.monotonic() >= self._fresh_until:
            with suppress(OSError):
                self.files()

    @property
    def routes(self) -> list[Route]:
        """The routes of this folder."""
        routes = [
            Route(f"/files/{self._download_purpose}{{token}}/", self._list),
            Route(f"/files/{self._download_purpose}{{token}}/{{name:path}}", self._send),
        ]
        upload = Route(f"/files/{self._upload_purpose}{{token}}/{{name}}", self._receive, methods=["PUT"])
        return [*routes, upload] if self._rules.has_uploads else routes

    # -- to the page -----------------------------------------------------------------------------------------------

    async def _list(self, request: Request) -> Response:
        right = self._enter(request)
        try:
            files = await asyncio.to_thread(self.files_for, right)
            return JSONResponse(files, headers={"Cache-Control": "no-store"})
        except OSError as error:  # for example, its drive was taken out
            return refused(
                503, "folder-unreadable", f"The shared folder cannot be read: {error.strerror}.\n", cause=error.strerror
            )

    async def _send(self, request: Request) -> Response:
        right, name = self._enter(request), request.path_params["name"]
        path = self.find(name)
        if path is None or not os.path.isfile(path) or self.withholds(name, right):
            return refused(404, "no-such-file", "There is no such file.\n")
        try:
            return await asyncio.to_thread(self._answer, path)
        except (OSError, Withheld) as error:
            self.withheld.add(path.name, why := reason_of(error))
            return refused(403, "file-withheld", f"This file is not sent: {why}.\n", cause=why)

    def _answer(self, path: Path) -> Response:
        # Fail now if the file is unreadable; once the response has begun, we cannot send an error.
        open_user_file(path).close()
        return FileAnswer(path, WithoutPlace(path) if self._rules.hides_place_of(path.name) else None)

    def find(self, name: str) -> Path | None:
        """Return the path of a file, or None for a name that is not allowed. A name that is too long for this disk is
        shortened."""
        if not self._rules.shows(name):
            return None
        try:
            path = place(self.folder, name)
            refuse_short_names(self.folder, path.relative_to(self.folder).as_posix())
        except DecodeError, ValueError:
            return None
        # A link to another subfolder would be a second name for its files, even if that subfolder is hidden.
        is_linked = any((self.folder / one).is_symlink() for one in path.relative_to(self.folder).parents[:-1])
        return None if is_linked or is_among(path, self.hidden) or self._is_raw_twin(path) else path

    def _is_raw_twin(self, path: Path) -> bool:
        try:
            return self._rules.shows_lone_raws and is_raw(path.name) and is_twin(path)
        except OSError:
            return True

    # -- from the page ---------------------------------------------------------------------------------------------

    async def _receive(self, request: Request) -> Response:
        right = entry_of(request.scope).with_token(request.path_params["token"], self._upload_purpose)
        if right.invitation.read_only:
            raise NotAdmitted("This link cannot add files on this computer.", code="no-uploads")
        id, asked = request.query_params.get("id", ""), _RANGE.match(request.headers.get("content-range", ""))
        name = request.path_params["name"]
        if not self._rules.shows_kind_of(name) and not has_private_name(name):
            return refused(415, "file-not-accepted", f"This file is not accepted: {OTHER_KIND}.\n", cause=OTHER_KIND)
        path = self.find(name)
        if path is None or path.name.casefold() in self.reserved:
            return refused(400, "file-name", "A file with this name is not accepted: choose another name.\n")
        if asked is None or not _ID.match(id):
            return refused(400, "wrong-upload", "An upload needs an id, and the header Content-Range.\n")
        first, size = asked[1], int(asked[3])
        if size > self._limits.upload:
            return refused(
                413,
                "file-too-large",
                f"A file may have at most {self._limits.upload:,} bytes.\n",
                count=self._limits.upload,
            )
        if id in self._done:
            return JSONResponse({"have": size, "name": self._done[id]}, 201)
        writer = self._take_over(id)
        try:
            if self._rules.hides_place and name.lower().endswith(SIDECARS):
                raise Withheld(SIDECAR)
            self._make_partial()
            have = await writer.begin()
            if first is not None and int(first) != have:
                return JSONResponse({"have": have}, 409)
            have = await writer.write(request.stream(), size)
            if have != size:
                return JSONResponse({"have": have})
            async with writer.lock:
                final = self._done.get(id) or await self._finish(id, path, request.query_params)
        except Withheld as reason:
            remove_file(self._partial / id)
            return refused(415, "file-not-accepted", f"This file is not accepted: {reason}.\n", cause=reason)
        except OSError as error:
            return refused(
                507, "file-not-stored", f"The file cannot be stored: {error.strerror}.\n", cause=error.strerror
            )
        return JSONResponse({"have": size, "name": final}, 201)

    def _make_partial(self) -> None:
        """Create the folder for incomplete uploads again if a person has deleted it. Raises OSError if it is missing
        because the drive was taken out: files would be written to another disk, under the drive's mount point."""
        if not self._partial.exists():
            if self.folder.stat().st_dev != self._drive:
                raise OSError(errno.ENODEV, "its drive was taken out")
            self._partial.mkdir(exist_ok=True)

    def _take_over(self, id: str) -> _Writer:
        """Return a writer for an upload on a new connection. The writer of the former connection stops, because that
        connection may be broken without this server having noticed it."""
        writer = self._writers[id] = _Writer(self._partial / id, self._writers.pop(id, None))
        if len(self._writers) > _MAX_REMEMBERED_UPLOADS:
            del self._writers[next(iter(self._writers))]
        return writer

    async def _finish(self, id: str, path: Path, query: Mapping[str, str]) -> str:
        """Move a complete upload to the shared folder, and return its name there."""
        await asyncio.to_thread(self._prepare, self._partial / id, path.name, query.get("time", ""))
        async with self._naming:  # without hard links, two uploads that finish together could take the same name
            may_repeat = self._rules.keeps_one_copy or "repeated" in query
            copy = await asyncio.to_thread(self._drop_if_there, self._partial / id, path) if may_repeat else ""
            name = copy or await asyncio.to_thread(self._take_name, self._partial / id, path)
            self._done[id] = name
        self._writers.pop(id, None)
        if len(self._done) > _MAX_REMEMBERED_UPLOADS:
            self._done.popitem(last=False)
        if not copy:  # skip duplicates, or a guest could become the owner of any file by uploading a copy of it
            self.on_name(name, query)
            await asyncio.to_thread(self.before_answer)
            self.on_upload()
        return name

    def _take_name(self, upload: Path, path: Path) -> str:
        """Give an upload a free name. It avoids the stem of a lone raw file, which would then count as its twin."""
        names = numbered(str(path))
        wanted = next(name for name in names if not (self._rules.shows_lone_raws and has_lone_raw(Path(name))))
        return os.path.basename(take_name(str(upload), wanted))

    def _prepare(self, path: Path, name: str, modified: str) -> None:
        if self._rules.cleans_upload(name):
            remove_place(path)
        with suppress(ValueError, OverflowError, OSError):  # none was given, or the disk cannot store it
            os.utime(path, (float(modified),) * 2)

    def _drop_if_there(self, upload: Path, path: Path) -> str:
        """If the folder has an upload's content already, delete the upload and return that file's name."""
        others = [Path(other) for other in takewhile(os.path.lexists, numbered(str(path)))]
        if self._rules.keeps_one_copy:
            self.look()
            size = upload.stat().st_size
            names = [file["name"] for file in self.latest if file["size"] == size]
            others += [self.folder / name for name in (*names, *self._done.values())]  # these may not be listed yet
        equal = equal_file(upload, dict.fromkeys(others), hides_place=self._rules.cleans_upload(path.name))
        if equal is None:
            return ""
        remove_file(upload)
        return equal.relative_to(self.folder).as_posix()


class _Writer:
    """Appends the data that arrive on one connection to an incomplete upload."""

    def __init__(self, path: Path, earlier: _Writer | None) -> None:
        self._path = path
        self.lock: asyncio.Lock = asyncio.Lock() if earlier is None else earlier.lock
        self._is_current = True
        self._have = 0
        if earlier is not None:
            earlier._is_current = False

    async def begin(self) -> int:
        """Wait until the writer of the former connection has stopped, and return the size of the incomplete upload."""
        async with self.lock:
            self._path.touch()
            self._have = self._path.stat().st_size
            return self._have

    async def write(self, pieces: AsyncIterator[bytes], size: int) -> int:
        """Append received data until the file has ``size`` bytes, or until the connection breaks. Returns the size of
        the file."""
        batch = bytearray()
        with suppress(ClientDisconnect):
            async for piece in pieces:
                batch += piece
                if len(batch) >= _WRITE_BATCH_BYTES:
                    await self._append(batch, size)
        await self._append(batch, size)
        return self._have

    async def _append(self, batch: bytearray, size: int) -> None:
        async with self.lock:
            if self._is_current and batch:
                await asyncio.to_thread(self._store, batch, size)
            batch.clear()

    def _store(self, batch: bytearray, size: int) -> None:
        """Append a batch. The file is open only during this call: on Windows, a broken connection that kept it open
        would prevent the next connection from completing the upload."""
        with self._path.open("r+b", buffering=0) as file:
            have = file.seek(0, os.SEEK_END)
            data = memoryview(batch[: max(0, size - have)])
            append_sparse(file, have, data)
            self._have = have + len(data)
