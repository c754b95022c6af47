"""Creates identities (UUIDs) for nodes, and incarnation numbers, which distinguish the restarts of a node with one
identity.
"""

from __future__ import annotations

import os
import time
from typing import TYPE_CHECKING, NamedTuple

from zyre.errors import InvalidConfig
from zyre.identity import PeerId
from zyre.support.disk.textfiles import user_path

if TYPE_CHECKING:
    from zyre.engine.storage.identity_file import KeptIdentity

__all__ = ["NodeIdentity", "choose_identity", "new_identity", "new_incarnation"]

#: Number of low bits of an incarnation number that are random. They make the numbers differ even if two computers start
#: a node in the same microsecond.
_RANDOM_BITS = 10


class NodeIdentity(NamedTuple):
    """The identity of a node, the number of its present start (incarnation), and the file that keeps the identity, if
    there is one.
    """

    identity: PeerId
    incarnation: int
    kept: KeptIdentity | None = None


def choose_identity(
    uuid: object, path: str | os.PathLike[str] | None, store: str | os.PathLike[str] | None = None
) -> NodeIdentity:
    """Choose the identity for a new node: the ``uuid`` that the program gives, the identity in the file ``path``, or a
    random identity.

    If only ``store`` is given, the identity is kept in a file beside it. Raises InvalidPeer, InvalidConfig, and the
    exceptions of KeptIdentity.
    """
    wanted = None if uuid is None else PeerId.parse(uuid)
    if path is None and wanted is None and store is not None:
        path = _path_of("store", store) + ".identity"
    if path is None:
        return NodeIdentity(wanted or new_identity(), new_incarnation())
    # imported only here, because most nodes do not keep their identity in a file
    from zyre.engine.storage.identity_file import KeptIdentity

    kept = KeptIdentity(_path_of("identity", path), wanted)
    return NodeIdentity(kept.uuid, kept.incarnation, kept)


def _path_of(argument: str, path: object) -> str:
    """The path of a file, with ``~`` replaced. Raises InvalidConfig if it is no text, or empty."""
    if isinstance(path, (str, os.PathLike)) and (text := os.fspath(path)) and isinstance(text, str):
        return user_path(text)
    raise InvalidConfig(f"{argument} is {path!r}; it must be the path of a file, such as {argument}='alice.{argument}'")


def new_identity() -> PeerId:
    """Create a random identity of 16 bytes.

    The result is never a random UUID as defined by RFC 4122 (version 4), because such a UUID marks nodes of zeromq-pyre
    and zyre.js.
    """
    data = bytearray(os.urandom(16))
    data[6] &= 0x0F
    return PeerId.parse(data)


def new_incarnation(last: int = 0) -> int:
    """Create the number for a new start of a node. If the number of the previous start is known, pass it as ``last``,
    and the result is higher.

    The number is the Unix time in nanoseconds, with random low bits, so later starts have higher numbers even without
    a file. If the clock may be set back between two starts, keep the identity in a file, which also stores the latest
    number.
    """
    now = time.time_ns() >> _RANDOM_BITS << _RANDOM_BITS | int.from_bytes(os.urandom(2), "big") % (1 << _RANDOM_BITS)
    # If the clock is behind ``last``, add a random step. Otherwise two nodes that were restored from the same backup
    # would both choose ``last + 1``.
    return now if now > last else last + 1 + int.from_bytes(os.urandom(3), "big")
