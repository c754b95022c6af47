"""The messages of file transfers: a JSON object in the first frame, and data in the others.

The sender numbers the files and folders of a transfer. An *entry* is one of them with its attributes, and ``first`` in
a message is the number of an entry. Large files are divided into pieces of 960 KiB.

=========  ===========  ====================================================================================
``do``     sent by      meaning and fields
=========  ===========  ====================================================================================
``offer``  sender       offers files: ``transfer`` (16 random bytes), the number of ``files``, their total size in
                        ``bytes``, the ``names`` of the first ones, and the ``group`` if they go to one. If the sender
                        is not admitted, the reply is ``ENDED`` and the reason
``list``   receiver     asks for the entries from ``first`` on; the reply has up to ``PAGE`` of them
``read``   receiver     asks for ``length`` bytes of entry ``first``, beginning at ``offset``; the reply has a checksum
                        and the data. For a file in a shared folder, ``transfer`` is the name of the folder's group, and
                        ``content`` the digest of the file
``pack``   receiver     asks for the content of ``length`` small files from ``first`` on; the reply has the checksums
                        and a frame for each file
``piece``  receiver     asks for any piece of entry ``first``; ``got`` has the ranges of pieces that have arrived since
                        the last request. The reply has a ``Share`` and a digest, and the data unless another receiver
                        has them
``relay``  receiver     asks another receiver for piece ``offset`` of entry ``first``, and with ``proof`` for its digest
``have``   receiver     asks another receiver which pieces of entry ``first`` it has
``news``   receiver     asks for the other receivers, and for new digests of entry ``first``; ``offset`` is the number
                        of digests that the receiver has already
``open``   receiver     asks for a data connection; see data_connection.py. Between paired nodes, ``content`` has the
                        acceptance of the offer in hexadecimal digits. On a slow link, ``length`` has the seconds
                        for which the port should stay open
``paused`` receiver     tells that the transfer waits, and the reason ``why``; with the ``status`` "waiting", the offer
                        is not accepted yet
``end``    either       tells that the transfer has ended with ``status``, and the reason ``why``
=========  ===========  ====================================================================================

If the transfer has ended, the reply is ``ENDED`` and the reason. If a file has changed, it is ``CHANGED``: the receiver
then asks for a new list of entries. ``look`` in each message is the number of the list to which ``first`` refers.

The field ``have`` is the number of bytes that the receiver has, for the sender's progress bar. Parts of files with only
zeros, such as holes, are sent as an empty frame. ``piece`` and ``relay`` are allowed if the offer has ``shared``; see
swarm.py. With ``shared``, all small files together count as one more entry at the end of the list: its pieces are
packs; see packs.py.

A receiver may already have files or pieces from an earlier transfer. It then sends ``read`` or ``pack`` with ``proof``,
and gets only the checksums.

The field ``wish`` lists the codecs with which the reply may be compressed; see link/compression.py.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from zyre.errors import DecodeError, InvalidPeer
from zyre.files.swarm import Share
from zyre.identity import PeerId
from zyre.support.disk.modes import NO_LIMIT
from zyre.support.event_json import json_object

__all__ = [
    "CHANGED",
    "ENDED",
    "PAGE",
    "SERVICE",
    "Entry",
    "Message",
    "decode",
    "decode_entries",
    "decode_news",
    "decode_ranges",
    "decode_share",
    "encode",
    "encode_entries",
    "encode_news",
    "encode_share",
]

#: Name of the service that answers these requests. It contains the protocol version, so that a node with another
#: version finds no such service, and gets neither files nor a data connection.
SERVICE: Final = "zyre.files/3"

#: First frame of a reply without the requested data: the transfer has ended, or a file has changed.
ENDED: Final = b"end"
CHANGED: Final = b"changed"

#: Maximum number of entries in one reply to ``list``, which then has about 100 KiB.
PAGE: Final = 1000


@dataclass(frozen=True, slots=True)
class Message:
    """The first frame of a request; the table at the top of this module explains the fields."""

    do: str
    transfer: str
    files: int = 0
    bytes: int = 0
    names: tuple[str, ...] = ()
    first: int = 0
    offset: int = 0
    length: int = 0
    have: int = 0
    look: int = 0
    shared: int = 0
    proof: int = 0
    got: tuple[int, ...] = ()
    status: str = ""
    why: str = ""
    content: str = ""
    wish: str = ""
    group: str = ""


#: The type of each field in JSON.
_KINDS: Final[dict[str, type]] = {
    **dict.fromkeys(Message.__slots__, int),
    **dict.fromkeys(("do", "transfer", "status", "why", "content", "wish", "group"), str),
    **dict.fromkeys(("names", "got"), list),
}


class Entry(NamedTuple):
    """One file or folder of a transfer. The name contains its folders, separated by ``/``. A folder has size -1."""

    name: str
    size: int
    mtime_ns: int
    executable: bool = False
    link: str = ""
    """If this is a symbolic link: its target, relative to the folder of the link."""
    stamp: int = 0
    """A value that changes with each write to the file, even if a program resets the modification time afterwards."""
    mode: int = NO_LIMIT
    """The permission bits of the original. The copy never gives group or others more permissions than these."""


def encode(message: Message) -> bytes:
    """Encode a message. Fields without a value are left out."""
    return json.dumps({name: value for name in Message.__slots__ if (value := getattr(message, name))}).encode()


def decode(frame: bytes) -> Message:
    """Decode a message. Raises DecodeError."""
    known = {name: value for name, value in json_object(frame).items() if name in _KINDS}
    for name, value in known.items():
        if type(value) is not _KINDS[name]:
            raise DecodeError(f"the field {name} of a file transfer has the wrong type")
        if type(value) is int and value < 0:
            raise DecodeError("a message of a file transfer has a negative number")
    if "names" in known:
        known["names"] = tuple(map(str, known["names"]))
    if "got" in known:
        known["got"] = tuple(known["got"])
        if any(type(number) is not int or number < 0 for number in known["got"]):
            raise DecodeError("a message of a file transfer has a range that does not exist")
    if not known.get("do") or not known.get("transfer"):
        raise DecodeError("a message of a file transfer lacks 'do' or 'transfer'")
    return Message(**known)


def encode_share(share: Share) -> bytes:
    """Encode the sender's answer to a receiver that asks for any missing piece."""
    return json.dumps((share.piece, share.source, share.is_wait)).encode()


def decode_share(frame: bytes) -> Share:
    """Decode the sender's answer to a receiver that asks for any missing piece. Raises DecodeError."""
    try:
        piece, source, is_wait = json.loads(frame)
        return Share(int(piece), None if source is None else PeerId.parse(source), bool(is_wait))
    except (TypeError, ValueError, RecursionError, InvalidPeer) as error:
        raise DecodeError(f"the answer to a request for a piece cannot be read: {error}") from None


def encode_news(others: Sequence[PeerId], pieces: Sequence[int], digests: bytes) -> tuple[bytes, ...]:
    """Encode the reply to the request ``news``: the other receivers, and the digests of some pieces."""
    return json.dumps((list(map(str, others)), pieces)).encode(), digests


def decode_news(frames: Sequence[bytes]) -> tuple[list[PeerId], list[int], bytes]:
    """Decode the reply to the request ``news``: the other receivers, and the digests of some pieces. Raises
    DecodeError."""
    try:
        head, digests = frames
        others, pieces = json.loads(head)
        return list(map(PeerId.parse, others)), list(map(int, pieces)), digests
    except (TypeError, ValueError, RecursionError, InvalidPeer) as error:
        raise DecodeError(f"the digests of a file cannot be read: {error}") from None


def decode_ranges(frame: bytes) -> list[tuple[int, int]]:
    """Decode the ranges of pieces that a receiver has. Raises DecodeError."""
    try:
        return [(int(begin), int(end)) for begin, end in json.loads(frame)]
    except (TypeError, ValueError, RecursionError) as error:
        raise DecodeError(f"the pieces of a receiver cannot be read: {error}") from None


def encode_entries(entries: Sequence[Entry]) -> bytes:
    """Encode a part of the list of files."""
    return json.dumps(entries).encode()


def decode_entries(frame: bytes) -> list[Entry]:
    """Decode a part of the list of files. Raises DecodeError."""
    try:
        rows = json.loads(frame)
        entries = [Entry(*row) for row in rows]
    except (TypeError, ValueError, RecursionError) as error:
        raise DecodeError(f"a list of files cannot be read: {error}") from None
    for entry in entries:
        sound = (
            isinstance(entry.name, str)
            and isinstance(entry.link, str)
            and all(type(number) is int for number in (entry.size, entry.mtime_ns, entry.stamp, entry.mode))
            and entry.size >= -1
            and 0 <= entry.mode <= NO_LIMIT
        )
        if not sound:
            raise DecodeError("an entry in a list of files has a field of the wrong type")
    return entries
