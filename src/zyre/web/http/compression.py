"""Compresses pages, scripts and styles with gzip, the encoding that browsers also accept over plain HTTP.

Use this module only for public content. If an attacker can add text beside a secret, the size of the compressed
response reveals the secret (the BREACH attack). That is why we do not put ``GZipMiddleware`` around all routes. The
middleware would also remove Content-Length from downloads, and compress each file again for each phone.
"""

from __future__ import annotations

import asyncio
import gzip
import hashlib
import os
import re
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

from starlette.datastructures import Headers
from starlette.responses import FileResponse, Response
from starlette.types import Receive, Scope, Send

from zyre.support.disk.user_files import open_user_file

__all__ = ["Compressor"]

#: Endings of the parts of a page. Other files are compressed already, or are downloads, which browsers must resume.
_ENDINGS: Final = frozenset(
    (".html", ".htm", ".js", ".mjs", ".css", ".json", ".webmanifest", ".svg", ".wasm", ".ttf", ".otf")
)
#: Bytes of the largest content that is compressed. It is read into memory, and the first phone waits for it.
_MAX_CONTENT_BYTES: Final = 8 << 20
#: Size limit of the cache of compressed files. Once it is full, further files are sent uncompressed. We do not evict,
#: because a small computer would then compress a large site again and again.
_MAX_CACHE_BYTES: Final = 16 << 20
#: Bytes for each write. The server buffers a whole write for each slow phone.
_CHUNK_BYTES: Final = 64 << 10
#: zlib's default. Higher levels take much longer, and save little.
_LEVEL: Final = 6
_POSITIVE_WEIGHT: Final = re.compile(r"q=(1(\.0*)?|0\.0*[1-9]\d*)")


class _Compressed(NamedTuple):
    """A compressed file. ``digest`` is the hash of the original. ``body`` is empty if the original should be sent."""

    digest: bytes
    body: bytes = b""
    etag: str = ""


class Compressor:
    """Compresses the responses for one folder, and caches the result for each version of a file. With ``is_repeated``,
    generated responses are cached, too; use it only if there are few different ones."""

    def __init__(self, is_repeated: bool = False) -> None:
        self._compress_generated = _compress_once if is_repeated else _compress
        self._cache: dict[Path, _Compressed] = {}
        self._lock = asyncio.Lock()  # one compression at a time bounds memory and processor load

    async def encode(self, response: Response, request: Headers) -> Response:
        """Return a file or a generated page in the best encoding for a request. Raises OSError."""
        response.headers.add_vary_header("Accept-Encoding")
        if response.status_code != 200 or "range" in request or not _accepts_gzip(request):
            return response
        if int(response.headers["content-length"]) > _MAX_CONTENT_BYTES:
            return response
        if not isinstance(response, FileResponse):
            async with self._lock:
                compressed = await asyncio.to_thread(self._compress_generated, bytes(response.body))
        elif (path := Path(response.path)).suffix.lower() in _ENDINGS:
            compressed = await self._cached(path)
        else:
            return response
        return _GzipResponse(response, compressed) if compressed.body else response

    async def _cached(self, path: Path) -> _Compressed:
        digest = await asyncio.to_thread(_digest_of, path)  # an edit can keep the size and the time of a file
        if known := self._lookup(path, digest):
            return known
        async with self._lock:
            if known := self._lookup(path, digest):  # an earlier request has added it
                return known
            return await asyncio.to_thread(self._add, path, digest)

    def _lookup(self, path: Path, digest: bytes) -> _Compressed | None:
        known = self._cache.get(path)
        return known if known and known.digest == digest else None

    def _add(self, path: Path, digest: bytes) -> _Compressed:
        self._cache.pop(path, None)
        if self._is_full():  # drop deleted files: bundlers give each build of a script a new name
            self._cache = {file: entry for file, entry in self._cache.copy().items() if os.path.exists(file)}
        if self._is_full():
            return _Compressed(digest)
        with open_user_file(path) as file:
            content = file.read(_MAX_CONTENT_BYTES + 1)
        if len(content) > _MAX_CONTENT_BYTES:  # it has grown since the request began
            return _Compressed(digest)
        compressed = self._cache[path] = _compress(content)
        return compressed

    def _is_full(self) -> bool:
        return sum(len(entry.body) for entry in self._cache.copy().values()) >= _MAX_CACHE_BYTES


class _GzipResponse(Response):
    """A gzip response. It has its own ETag and offers no ranges, so that a client that resumes a download never mixes
    compressed and uncompressed bytes."""

    def __init__(self, original: Response, compressed: _Compressed) -> None:
        super().__init__(compressed.body, headers=original.headers)
        self.headers["Content-Encoding"] = "gzip"
        self.headers["Content-Length"] = str(len(compressed.body))
        self.headers["ETag"] = compressed.etag
        self.headers["Accept-Ranges"] = "none"

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await send({"type": "http.response.start", "status": self.status_code, "headers": self.raw_headers})
        body = b"" if scope["method"] == "HEAD" else self.body
        for start in range(0, len(body), _CHUNK_BYTES):
            await send({"type": "http.response.body", "body": body[start : start + _CHUNK_BYTES], "more_body": True})
        await send({"type": "http.response.body", "body": b""})


def _accepts_gzip(request: Headers) -> bool:
    accepted = {}
    for item in ",".join(request.getlist("accept-encoding")).lower().split(","):
        encoding, _, weight = item.partition(";")
        accepted[encoding.strip()] = not weight or _POSITIVE_WEIGHT.fullmatch(weight.strip()) is not None
    return accepted.get("gzip", accepted.get("*", False))


def _digest_of(path: Path) -> bytes:
    with open_user_file(path) as file:
        return hashlib.file_digest(file, "sha256").digest()


@lru_cache
def _compress_once(content: bytes) -> _Compressed:
    return _compress(content)


def _compress(content: bytes) -> _Compressed:
    digest = hashlib.sha256(content).digest()
    body = gzip.compress(content, _LEVEL, mtime=0)  # without a time, the ETag is the same after a restart
    if len(body) >= len(content):
        return _Compressed(digest)
    return _Compressed(digest, body, f'"{hashlib.sha256(body).hexdigest()[:32]}"')
