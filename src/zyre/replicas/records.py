"""The records of a replica's agreed log. Each is one frame: a MessagePack array that begins with the record's kind.

Snapshots are records, too. So they reach the disk and new members in the same way as calls, and a member deletes old
calls only when the snapshot that replaces them is committed.

Arguments and results are frames of ``zyre.conversion``. For the object itself, see ``zyre.replicas.encoding``.
"""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec import Struct

__all__ = ["Call", "Hello", "Mark", "Outcome", "Part", "Raised", "Record", "Report", "Snapshot", "decode", "encode"]


class Hello(Struct, array_like=True, tag=1):
    """The first record of each run of a member. When it is committed, the member has all earlier calls."""


class Call(Struct, array_like=True, tag=2):
    """A call of a method. If the program has given no id, ``number`` counts such calls of one run from 1, and the id is
    ``RUN.NUMBER``. Otherwise ``number`` is 0. ``version`` is the caller's ``Method.version``."""

    id: str
    number: int
    method: str
    arguments: dict[str, bytes]
    version: int = 0


class Mark(Struct, array_like=True, tag=3):
    """Makes all members take a snapshot at this point. Several voters may ask at once, so a mark counts only if
    ``after`` is the position of the last one that has counted."""

    after: int


class Report(Struct, array_like=True, tag=4):
    """The hash that a voter has computed at the mark with the position ``mark``."""

    mark: int
    voter: bytes
    name: str
    digest: bytes


class Part(Struct, array_like=True, tag=5):
    """A piece of an encoded ``Snapshot``. A majority of the voters has reported its ``digest``."""

    mark: int
    voter: bytes
    digest: bytes
    count: int
    data: bytes


class Outcome(Struct, array_like=True, gc=False):
    """What a call has returned or raised. ``call`` is a checksum of its method and its arguments."""

    call: int
    has_raised: bool
    data: bytes


class Raised(Struct, array_like=True):
    """The ``data`` of an outcome that has raised. For ``details``, see ``zyre.functions.own_exceptions``."""

    module: str
    kind: str
    text: str
    details: bytes


class Snapshot(Struct, array_like=True):
    """All that a member knows at a mark; see ``Machine``."""

    state: bytes
    fields: list[str]
    results: int
    named: list[tuple[str, Outcome]]
    recent: list[tuple[str, Outcome]]
    runs: dict[str, int]
    used: dict[int, bytes]


type Record = Hello | Call | Mark | Report | Part

encode: Final = msgspec.msgpack.Encoder().encode
decode: Final = msgspec.msgpack.Decoder(Hello | Call | Mark | Report | Part).decode
