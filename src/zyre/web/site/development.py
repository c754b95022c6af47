"""Development mode: reloads open pages when their files are saved, and logs their JavaScript errors in the terminal.

Each page gets a small script, zyre-develop.js, with its own WebSocket. So reloading and logging work even if the page's
own script does not run, for example because of a syntax error.

    page      first {key, page: path of its file, version}, then {file, line, message} for each error
    server    the version of the page, as text: at first, and after each change
"""

from __future__ import annotations

import asyncio
import logging
import os
import re
import time
from contextlib import suppress
from pathlib import Path
from typing import Final
from urllib.parse import quote, unquote

from starlette.requests import Request
from starlette.websockets import WebSocket, WebSocketDisconnect

from zyre.errors import DecodeError
from zyre.guests.fields import number_field, text_field
from zyre.support.disk.user_files import read_user_file
from zyre.support.markup import html
from zyre.support.plain_text import safe_join
from zyre.support.token_bucket import TokenBucket
from zyre.web.access.gate import entry_of
from zyre.web.access.link_validity import NotAdmitted
from zyre.web.connection.websocket import HELLO_TIMEOUT, close_socket, read_frame
from zyre.web.files.module_scripts import MODULE_QUERY, is_webkit, module_part, with_watched_modules
from zyre.web.files.page_sources import Sources, text_encoding
from zyre.web.frames import Record, decode_frame

__all__ = ["Development"]

#: Seconds between two polls of the files. A change counts only when two polls agree, because editors save in steps.
_POLL_INTERVAL: Final = 0.1
#: Rate limit of the log: errors per second, and the burst size. An error is logged once, however many phones report it.
_LOG_RATE: Final = 1.0
_LOG_BURST: Final = 10
#: Characters of an error message, and of a line of a script, that are logged.
_MAX_MESSAGE_CHARS: Final = 300
_MAX_LINE_CHARS: Final = 76
#: Number of logged errors that are remembered.
_MAX_REMEMBERED_ERRORS: Final = 1000
#: Our script must be inserted after the doctype. Otherwise browsers render the page in quirks mode.
_DOCTYPE: Final = re.compile(
    r"\ufeff?(?:\s*(?><!--.*?-->\s*|<\?xml[^>]*>\s*)*+<!doctype[^>]*>)?", re.IGNORECASE | re.DOTALL
)
#: Error messages about a wrong name in an import. WebKit and Chromium give no file or line for them, so we search the
#: sources for the captured name.
_IMPORTED: Final = re.compile(r"""(?:binding name|Module name,|[Mm]odule specifier,?) ['"]([^'"]{1,200})""")

_log = logging.getLogger("zyre")


class Development:
    """Watches the open pages of a site. ``first`` is the file name of the first page."""

    def __init__(self, sources: Sources, first: str) -> None:
        self._sources, self._first = sources, first
        self._pages: dict[Path, set[WebSocket]] = {}
        self._versions: dict[Path, str] = {}
        self._watcher: asyncio.Task[None] | None = None
        self._logged: set[tuple[str, str]] = set()
        self._bucket = TokenBucket(_LOG_RATE, _LOG_BURST)

    def with_script(self, page: Path, request: Request) -> bytes:
        """Return a page with the script, or a part of one of its modules. Lines keep their numbers. Raises OSError."""
        version, data = self._sources.version(page), read_user_file(page)
        encoding = text_encoding(data)
        errors = "surrogateescape" if encoding == "utf-8" else "replace"  # keeps the bytes of other encodings
        text = data.decode(encoding, errors)
        if MODULE_QUERY in request.query_params:
            return module_part(text, quote(os.fsencode(page.name)), request.query_params[MODULE_QUERY]).encode()
        # Addresses are relative, because a proxy may serve the site below a path.
        folders = request.scope["path"].removeprefix(request.scope.get("root_path", "")).split("/")[1:-1]
        file = page.relative_to(self._sources.folder)
        root, name = "../" * len(folders), quote(os.fsencode(file.as_posix()))
        # Behind a symbolic link, the wrappers' relative imports would resolve to another folder.
        is_at_home = file.parent == Path(*folders)
        if is_at_home and is_webkit(request.headers.get("user-agent", "")):
            text = with_watched_modules(text, root + name)
        doctype = _DOCTYPE.match(text)
        end = 0 if doctype is None else doctype.end()
        script = html(
            '<script src="{root}zyre-develop.js?zyre-library" data-page="/{name}" data-version="{version}"></script>',
            root=root,
            name=name,
            version=version,
        )
        return f"{text[:end]}{script}{text[end:]}".encode(encoding, errors)

    async def serve(self, websocket: WebSocket) -> None:
        """Serve the script of one page until its connection ends."""
        await websocket.accept()
        try:
            async with asyncio.timeout(HELLO_TIMEOUT):
                hello, _ = decode_frame(await read_frame(websocket))
            entry_of(websocket.scope).with_key(text_field(hello, "key"))
            await self._follow(websocket, self._file(text_field(hello, "page")), text_field(hello, "version"))
        except (DecodeError, NotAdmitted, TimeoutError) as error:
            await close_socket(websocket, 1008, str(error))
        except WebSocketDisconnect:
            pass

    def _file(self, address: str) -> Path:
        """Return the file for the path of an address."""
        name = self._first if address == "/" else unquote(address).lstrip("/") + "index.html" * address.endswith("/")
        path = Path(os.path.normpath(self._sources.folder / name))
        if not path.is_relative_to(self._sources.folder):
            raise DecodeError("a page named a file outside the site")
        return path

    async def _follow(self, websocket: WebSocket, page: Path, loaded: str) -> None:
        version = await asyncio.to_thread(self._sources.version, page)
        self._versions.setdefault(page, version)
        self._pages.setdefault(page, set()).add(websocket)
        if self._watcher is None or self._watcher.done():
            self._watcher = asyncio.create_task(self._watch())
        try:
            await _send(websocket, version)
            while True:
                error, _ = decode_frame(await read_frame(websocket))
                if loaded == await asyncio.to_thread(self._sources.version, page):  # skip errors of an outdated page
                    self._report(page, loaded, error)
                await asyncio.sleep(_POLL_INTERVAL)
        finally:
            self._pages[page].discard(websocket)
            if not self._pages[page]:
                del self._pages[page], self._versions[page]

    async def _watch(self) -> None:
        before: dict[Path, str] = {}
        while self._pages:
            now = await asyncio.to_thread(self._read_versions, tuple(self._pages))
            for page, version in now.items():
                if version == before.get(page) and version != self._versions.get(page, version):
                    self._versions[page] = version
                    for websocket in tuple(self._pages[page]):
                        await _send(websocket, version)
            before = now
            await asyncio.sleep(_POLL_INTERVAL)

    def _read_versions(self, pages: tuple[Path, ...]) -> dict[Path, str]:
        return {page: self._sources.version(page) for page in pages}

    def _report(self, page: Path, version: str, error: Record) -> None:
        address, line = text_field(error, "file"), int(number_field(error, "line", 0))
        path = self._file(address) if address else page
        if not line and (imported := _IMPORTED.search(text_field(error, "message"))):
            path, line = self._sources.place_of_import(page, imported[1]) or (path, 0)
        place = f"{path.relative_to(self._sources.folder)}"[:_MAX_MESSAGE_CHARS] + (f":{line}" if line else "")
        text = f"{place}: {text_field(error, 'message')[:_MAX_MESSAGE_CHARS]}"
        key = version, text
        if key in self._logged or self._bucket.pause(time.monotonic()):
            return
        self._bucket.take()
        if len(self._logged) >= _MAX_REMEMBERED_ERRORS:
            self._logged.clear()
        self._logged.add(key)
        code = self._sources.line(path, line).strip()
        code = code if len(code) <= _MAX_LINE_CHARS else f"{code[: _MAX_LINE_CHARS - 1]}…"
        _log.warning(safe_join([text, f"    {code}"] if code else [text]))


async def _send(websocket: WebSocket, version: str) -> None:
    with suppress(WebSocketDisconnect, RuntimeError, OSError):  # the page has disconnected
        await websocket.send_text(version)
