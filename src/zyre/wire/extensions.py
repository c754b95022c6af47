"""Extensions of 36/ZRE. The HELLO header ``X-ZYRE-EXT-2`` says that a node has the base set of extensions, and lists
the options and notices that it has in addition.

The header's name ends with the number of zyre's protocol. So a node with another number does not find the header, and
takes the sender for a plain 36/ZRE peer, as other implementations do. No other code has to tell versions apart.

Most of these messages are defined as NamedTuples. Their fields follow the 36/ZRE header, encoded by zyre.wire.codec.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from functools import cache, lru_cache
from typing import Any, Final

from zyre.config import BASE_EXTENSIONS
from zyre.valid_names import RESERVED_PREFIX
from zyre.version import PROTOCOL
from zyre.wire.codec import Layout
from zyre.wire.zre import HEADER_SIZE

__all__ = [
    "CERTIFICATE_HEADER",
    "EXTENSION_HEADER",
    "VERSION_HEADER",
    "application_headers",
    "decode_extension",
    "encode_extension",
    "format_extensions",
    "offered_extensions",
    "told_protocol",
    "told_version",
    "with_version",
]

EXTENSION_HEADER: Final = f"X-ZYRE-EXT-{PROTOCOL}"
#: The same header of any protocol. Its name has no number in protocol 1, which zyre spoke up to version 1.1.
_ANY_EXTENSION_HEADER: Final = re.compile(r"X-ZYRE-EXT(?:-([1-9][0-9]{0,3}))?")
#: HELLO header with the certificate of a node, if its cluster has a certificate authority: see
#: zyre.security.credential.
CERTIFICATE_HEADER: Final = "X-ZYRE-CERTIFICATE"
#: The header in which a node announces its version of zyre, in its HELLO and in its roster entry in a large cluster.
#: The version is only displayed, and never affects the protocol.
VERSION_HEADER: Final = "X-ZYRE-VER"
#: Maximum length of a peer's version string. It allows ``10.10.10rc1.dev1+local``, and still fits into a table column.
_MAX_VERSION_CHARS: Final = 32
_VERSION_CHARACTERS: Final = frozenset("0123456789abcdefghijklmnopqrstuvwxyz.+-")


@cache
def _layout_of(message: type[Any]) -> Layout[Any]:
    return Layout(message, HEADER_SIZE)


def encode_extension(message: tuple[Any, ...]) -> bytes:
    """Encode the fields of an extension's message, without the header."""
    return _layout_of(type(message)).encode(message)


def decode_extension[M: tuple[Any, ...]](message: type[M], frame: bytes) -> M:
    """Decode the fields in the first frame of an extension's message. Raises DecodeError."""
    kind: type = message  # mypy does not know that every class is hashable
    decoded: M = _layout_of(kind).decode(frame)
    return decoded


def format_extensions(extensions: Iterable[str]) -> str:
    """The value of the header ``X-ZYRE-EXT-2``: the sorted names of the options and notices, separated by spaces."""
    return " ".join(sorted(frozenset(extensions) - BASE_EXTENSIONS))


def offered_extensions(headers: Mapping[str, str]) -> frozenset[str] | None:
    """The base set, and the names that a peer has listed, including unknown ones. None for other implementations, and
    for nodes with another protocol number."""
    offered = headers.get(EXTENSION_HEADER)
    return None if offered is None else _names(offered)


@lru_cache(maxsize=256)
def _names(offered: str) -> frozenset[str]:
    """Split a list of extensions. Cached, so that similar peers share one set."""
    return BASE_EXTENSIONS.union(offered.split())


def told_protocol(headers: Mapping[str, str]) -> int:
    """Return the number of a peer's protocol, or 0 if the peer has no extensions of any protocol."""
    if EXTENSION_HEADER in headers:
        return PROTOCOL
    return max((int(found[1] or 1) for found in map(_ANY_EXTENSION_HEADER.fullmatch, headers) if found), default=0)


def with_version(headers: Mapping[str, str], version: str) -> dict[str, str]:
    """Return a copy of ``headers`` with the version header added. An empty ``version`` adds nothing."""
    return {**headers, VERSION_HEADER: version} if version else dict(headers)


def told_version(headers: Mapping[str, str]) -> str:
    """Return the version that a peer has announced in its headers, or an empty string if the header is missing or
    malformed.
    """
    text = headers.get(VERSION_HEADER, "")
    return (
        text if len(text) <= _MAX_VERSION_CHARS and text[:1].isdigit() and _VERSION_CHARACTERS.issuperset(text) else ""
    )


def application_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """The headers of the application, without those of the protocol, which start with ``X-ZYRE-``."""
    return {name: value for name, value in headers.items() if not name.startswith(RESERVED_PREFIX)}
