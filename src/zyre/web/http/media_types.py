"""Tells browsers the type of a file, and the encoding of its text."""

from __future__ import annotations

import codecs
import mimetypes
import os
from pathlib import Path
from typing import Final

from zyre.support.disk.user_files import open_user_file

__all__ = ["content_type", "media_type"]

#: Types without which browsers refuse a file. Python's module mimetypes reads others from the registry of Windows. Many
#: programs write there that ".js" is "text/plain".
_TYPES: Final = {
    **dict.fromkeys((".js", ".mjs"), "text/javascript"),
    ".css": "text/css",
    ".html": "text/html",
    ".htm": "text/html",
    ".json": "application/json",
    ".webmanifest": "application/manifest+json",
    ".wasm": "application/wasm",
    ".svg": "image/svg+xml",
    ".png": "image/png",
    ".jpg": "image/jpeg",
    ".jpeg": "image/jpeg",
    ".gif": "image/gif",
    ".webp": "image/webp",
    ".avif": "image/avif",
    ".ico": "image/x-icon",
    ".mp4": "video/mp4",
    ".m4v": "video/mp4",
    ".mov": "video/quicktime",
    ".webm": "video/webm",
    ".mp3": "audio/mpeg",
    ".m4a": "audio/mp4",
    ".ogg": "audio/ogg",
    ".wav": "audio/wav",
    ".woff": "font/woff",
    ".woff2": "font/woff2",
    ".ttf": "font/ttf",
    ".otf": "font/otf",
    ".txt": "text/plain",
    ".vtt": "text/vtt",
    ".pdf": "application/pdf",
}
#: Bytes of a text that are read to find its encoding.
_MAX_SEARCHED_BYTES: Final = 1 << 20


def media_type(path: str | os.PathLike[str]) -> str:
    """Return the media type of a file with this name."""
    known = _TYPES.get(Path(path).suffix.lower())
    return known or mimetypes.guess_type(path)[0] or "application/octet-stream"


def content_type(path: str | os.PathLike[str]) -> str:
    """Return the header ``Content-Type`` for a file. It names the encoding of a text only if that is UTF-8, because
    browsers prefer the header to the encoding that a page itself declares. Raises OSError."""
    kind = media_type(path)
    if not kind.startswith("text/"):
        return kind
    with open_user_file(path) as file:
        return f"{kind}; charset=utf-8" if _is_utf8(file.read(_MAX_SEARCHED_BYTES)) else kind


def _is_utf8(text: bytes) -> bool:
    if b"\0" in text or b"\x1b" in text:  # UTF-16 without a mark, and ISO-2022-JP, are valid UTF-8, too
        return False
    try:
        codecs.getincrementaldecoder("utf-8")().decode(text)  # accepts a character that is cut at the end
    except UnicodeDecodeError:
        return False
    return True
