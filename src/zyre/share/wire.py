"""The requests between nodes that share a folder, and the replies.

A request is one frame: a JSON list of the fields of ``ShareRequest``. ``do`` says what is asked for. A large file
travels as *pieces* of 960 KiB, numbered from 0. They are requested as in ``zyre.files``; see
``zyre.share.fetching_pieces``.

===========  =================================================  ==================================================
``do``       other fields                                       reply
===========  =================================================  ==================================================
``news``     none: the sender has changes                       nothing; the receiver then asks for ``changes``
``changes``  ``epoch`` and ``since`` of the last reply          a ``Page`` of records that changed after that reply
``small``    ``digests`` of small files                         the contents of those files that the node has
``digests``  ``digests``: that of a file; ``since``: the        the digests of up to 64 pieces, beginning with that
             number of a piece                                  number
``chunks``   as for ``digests``                                 the chunks of the piece; see ``zyre.share.patching``
``locks``    ``epoch``: a JSON list of paths and contents       nothing; see ``zyre.share.programs.office_locks``
===========  =================================================  ==================================================

In a ``changes`` request, ``digests`` may have the digest of all the requester's records. If the replying node has the
same digest, it returns an empty page. The first ``changes`` request to a peer has a ``Reach`` as its second frame,
which says which members the requester reaches; see ``zyre.share.notices``.

A request can allow a compressed reply with a third frame; see ``zyre.files.link.compression``. Its second frame may
then be empty.

A reply without frames means that the node does not have the content. Contents are requested by their digest, not by the
name of a file, so any node that has the content can answer.
"""

from __future__ import annotations

import json
import re
import unicodedata
from collections.abc import Iterable
from hashlib import blake2b
from typing import Any, Final, NamedTuple

from zyre.errors import DecodeError
from zyre.share.versions import Record, Version

__all__ = [
    "MAX_LISTED_DIGESTS",
    "PAGE",
    "PIECE",
    "SERVICE",
    "SMALL_FILE_BYTES",
    "Page",
    "ShareRequest",
    "decode_page",
    "decode_request",
    "decode_record",
    "digest_of",
    "encode_page",
    "encode_request",
    "encode_record",
    "is_valid_path",
    "piece_digest",
]

#: Name of the service that answers these requests. It contains the protocol version, so that a node with another
#: version finds no such service, and gets no records.
SERVICE: Final = "zyre.share/2"
#: Size of a piece in bytes. The message with a piece stays below 1 MiB, because a node splits larger messages, which
#: costs a copy.
PIECE: Final = 960 << 10
#: Files up to this size in bytes are small: one reply contains many of them.
SMALL_FILE_BYTES: Final = 1 << 16
#: Maximum number of digests in a reply to the request ``digests``. The answering node reads 60 MiB to calculate them.
MAX_LISTED_DIGESTS: Final = 64
#: Maximum number of records in a reply to ``changes``, which then has about 300 KiB.
PAGE: Final = 1000
#: For validating a ``Version`` from a peer: the types of its fields, and the form of its digest.
_KINDS: Final = (str, int, int, bool, str, str, int)
_DIGEST: Final = re.compile("[0-9a-f]{64}").fullmatch
_NO_NAMES: Final = frozenset(("", ".", ".."))
#: Maximum length of a path in characters. It follows the limit of Linux, which is 4,096 bytes.
_MAX_PATH_CHARS: Final = 4096


class ShareRequest(NamedTuple):
    """A request; the table at the top of this module explains the fields."""

    do: str
    folder: str
    epoch: str = ""
    since: int = 0
    digests: tuple[str, ...] = ()


class Page(NamedTuple):
    """The reply to the request ``changes``. ``since`` is the number of the last record in it. ``epoch`` identifies one
    run of the answering program, because each run numbers the records from 1."""

    epoch: str
    since: int
    records: list[tuple[str, Record]]


def encode_request(request: ShareRequest) -> bytes:
    return json.dumps(request).encode()


def decode_request(frame: bytes) -> ShareRequest:
    """Decode a request. Raises DecodeError."""
    fields = _list(frame, 5)
    do, folder, epoch, since, digests = fields
    texts = [do, folder, epoch, *(digests if isinstance(digests, list) else [None])]
    if not all(isinstance(text, str) for text in texts) or type(since) is not int:
        raise DecodeError("a request for a shared folder has a field of the wrong type")
    return ShareRequest(do, folder, epoch, since, tuple(digests))


def encode_record(path: str, record: Record) -> list[Any]:
    """Return the path of a file and its record as values for JSON."""
    return [path, dict(record.context), record.versions]


def decode_record(row: Any) -> tuple[str, Record]:
    """Return the path and the record that ``encode_record`` has encoded. Raises DecodeError."""
    try:
        path, context, rows = row
        versions = tuple(Version(*fields) for fields in rows)
        sound = is_valid_path(path) and all(type(number) is int for number in context.values())
        sound = sound and all(map(_is_sound, versions))
    except (TypeError, ValueError, AttributeError) as error:
        raise DecodeError(f"a record of a shared folder cannot be read: {error}") from None
    if not sound:
        raise DecodeError("a record of a shared folder has a field of the wrong type")
    return path, Record(context, versions)


def _is_sound(version: Version) -> bool:
    return tuple(map(type, version)) == _KINDS and _DIGEST(version.digest) is not None and version.size >= 0


def encode_page(page: Page) -> bytes:
    rows = [encode_record(path, record) for path, record in page.records]
    return json.dumps([page.epoch, page.since, rows], separators=(",", ":")).encode()


def decode_page(frame: bytes) -> Page:
    """Decode the reply to the request ``changes``. Raises DecodeError."""
    epoch, since, rows = _list(frame, 3)
    if not isinstance(epoch, str) or type(since) is not int or not isinstance(rows, list):
        raise DecodeError("a page of a shared folder has a field of the wrong type")
    return Page(epoch, since, [decode_record(row) for row in rows])


def _list(frame: bytes, length: int) -> list[Any]:
    try:
        fields = json.loads(frame)
    except ValueError, RecursionError:
        fields = None
    if not isinstance(fields, list) or len(fields) != length:
        raise DecodeError("a message of a shared folder is not a JSON list of the right length")
    return fields


def is_valid_path(path: object) -> bool:
    """Whether a path from a peer is relative, stays in the folder, and is in the common form (NFC)."""
    return (
        isinstance(path, str)
        and len(path) <= _MAX_PATH_CHARS
        and "\0" not in path
        and _NO_NAMES.isdisjoint(path.split("/"))
        and unicodedata.is_normalized("NFC", path)
    )


def piece_digest(data: bytes | memoryview) -> bytes:
    """Return the hash of one piece of a file, 32 bytes."""
    return blake2b(data, digest_size=32).digest()


def digest_of(pieces: Iterable[bytes]) -> str:
    """Return the digest of a file, which is calculated from the digests of its pieces (a hash list, or a Merkle tree
    with one level).

    For a file with only one piece, it is the digest of that piece.
    """
    first, *others = pieces
    if not others:
        return first.hex()
    return blake2b(b"".join((first, *others)), digest_size=32, person=b"zyre pieces").hexdigest()
