"""Reads and writes refs in git's format "reftable", which git's Documentation/technical/reftable describes.

The refs and reflogs of a repository are a *stack* of tables. A table never changes. The file ``tables.list`` names the
tables, and a record in a later table overrides one with the same key in an earlier table.
"""

from __future__ import annotations

import re
import struct
import zlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import batched
from typing import Final, NamedTuple

__all__ = ["LogEntry", "Ref", "Stack", "decode_stack", "encode_stack", "table_names"]

_MAGIC: Final = b"REFT"
_SHA1_BYTES: Final = 20
_HASH_BYTES: Final = {b"sha1": _SHA1_BYTES, b"s256": 32}
_REF_BLOCK: Final = b"r"
_LOG_BLOCK: Final = b"g"
#: The kinds of records. A log record has the kind 0 or 1.
_DELETION, _OBJECT, _TAG, _SYMBOLIC = range(4)
#: The end of a table, after a copy of its header: five positions of sections, of which the fourth is that of the logs.
_POSITIONS: Final = struct.Struct(">5Q")
_CHECKSUM_BYTES: Final = 4
#: The key of a log record ends with this number minus its update index, so that the latest entry comes first.
_LAST_INDEX: Final = 2**64 - 1
_RECORDS_PER_BLOCK: Final = 4096
_TABLE_NAME: Final = re.compile(r"\w[\w.-]{0,200}", re.ASCII)
_UNREADABLE: Final = "a table of refs is damaged, or has a format that zyre does not know"


class Ref(NamedTuple):
    update_index: int
    """The number of the transaction that has written the ref."""
    kind: int
    value: bytes
    """The value as a table stores it."""
    commit: str
    """The object that the ref points to. It is empty if the ref names another ref."""

    @classmethod
    def to(cls, commit: str, index: int) -> Ref:
        return cls(index, _OBJECT, bytes.fromhex(commit), commit)


class LogEntry(NamedTuple):
    value: bytes
    """The entry as a table stores it."""
    commits: tuple[str, str]
    """The commits of the ref before and after the change."""
    time: int
    """Seconds since 1970."""


@dataclass
class Stack:
    hash_bytes: int = _SHA1_BYTES
    last_index: int = 0
    refs: dict[str, Ref] = field(default_factory=dict)
    logs: dict[str, dict[int, LogEntry]] = field(default_factory=dict)
    """The reflog of each ref, by update index."""

    def time_of(self, name: str) -> int:
        """Return the time of the last entry in a reflog, or 0 if there is none."""
        log = self.logs.get(name)
        return log[max(log)].time if log else 0


def table_names(table_list: bytes) -> list[str]:
    """Return the names in a file ``tables.list``. Raises ValueError if one of them could lead to another folder."""
    names = table_list.decode("ascii", "replace").split()
    if not all(map(_TABLE_NAME.fullmatch, names)):
        raise ValueError(_UNREADABLE)
    return names


# -- reading ----------------------------------------------------------------------------------------------------------


class _Cursor:
    def __init__(self, data: bytes, position: int = 0) -> None:
        self.data, self.position = data, position

    def take(self, count: int) -> bytes:
        self.position += count
        if self.position > len(self.data):
            raise ValueError(_UNREADABLE)
        return self.data[self.position - count : self.position]

    def number(self) -> int:
        """Read an integer of variable length."""
        value = -1
        for _ in range(10):
            (byte,) = self.take(1)
            value = (value + 1) << 7 | byte & 0x7F
            if byte < 0x80:
                return value
        raise ValueError(_UNREADABLE)

    def records(self) -> Iterator[tuple[bytes, int]]:
        """Yield the key and the kind of each record in a block. The caller must read each record's value."""
        end = len(self.data) - 2 - 3 * int.from_bytes(self.data[-2:])  # a list of restart points follows the records
        key = b""
        while self.position < end:
            shared, rest = self.number(), self.number()
            key = key[:shared] + self.take(rest >> 3)
            yield key, rest & 7


def decode_stack(tables: Iterable[bytes], *, with_logs: bool = True) -> Stack:
    """Return the refs and reflogs in these tables, of which the oldest comes first. Raises ValueError."""
    stack = Stack()
    for table in tables:
        try:
            _read_table(table, stack, with_logs=with_logs)
        except LookupError, struct.error, zlib.error:
            raise ValueError(_UNREADABLE) from None
    stack.logs = {name: log for name, log in stack.logs.items() if log}
    return stack


def _read_table(table: bytes, stack: Stack, *, with_logs: bool) -> None:
    header = table[: {1: 24, 2: 28}[table[4]]]
    footer = table[-(len(header) + _POSITIONS.size + _CHECKSUM_BYTES) :]
    if not header.startswith(_MAGIC) or footer != _with_checksum(header + footer[len(header) : -_CHECKSUM_BYTES]):
        raise ValueError(_UNREADABLE)
    first_index, last_index = struct.unpack_from(">QQ", header, 8)
    stack.hash_bytes = _HASH_BYTES[header[24:] or b"sha1"]
    stack.last_index = max(stack.last_index, last_index)
    for block in _blocks(table, _REF_BLOCK, 0, len(header)):
        _read_refs(block, first_index, stack)
    if with_logs:
        for block in _blocks(table, _LOG_BLOCK, _POSITIONS.unpack_from(footer, len(header))[3], len(header)):
            _read_logs(block, stack)


def _blocks(table: bytes, kind: bytes, position: int, header_bytes: int) -> Iterator[_Cursor]:
    """Yield the consecutive blocks of one kind, from ``position`` on."""
    start = position or header_bytes  # the table's header counts as a part of the first block
    while table[start : start + 1] == kind:
        length = int.from_bytes(table[start + 1 : start + 4]) - (start + 4 - position)
        if length <= 0:
            raise ValueError(_UNREADABLE)
        if kind == _LOG_BLOCK:
            # ``length`` is the size after inflating. Even data that cannot be compressed grows less than this.
            inflater, deflated = zlib.decompressobj(), table[start + 4 : start + 2 * length + 100]
            records = inflater.decompress(deflated, length + 1)
            if not inflater.eof:
                raise ValueError(_UNREADABLE)
            position = start + 4 + len(deflated) - len(inflater.unused_data)
        else:
            position = start + 4 + length
            records = table[start + 4 : position]
        yield _Cursor(records)
        while table[position] == 0:  # padding
            position += 1
        start = position


def _read_refs(block: _Cursor, first_index: int, stack: Stack) -> None:
    for key, kind in block.records():
        index, start = first_index + block.number(), block.position
        if kind > _SYMBOLIC or index > stack.last_index:
            raise ValueError(_UNREADABLE)
        target = block.take(block.number() if kind == _SYMBOLIC else kind * stack.hash_bytes)
        if kind == _DELETION:
            stack.refs.pop(_name(key), None)
        else:
            commit = "" if kind == _SYMBOLIC else target[: stack.hash_bytes].hex()
            stack.refs[_name(key)] = Ref(index, kind, block.data[start : block.position], commit)


def _read_logs(block: _Cursor, stack: Stack) -> None:
    for key, kind in block.records():
        log, index = stack.logs.setdefault(_name(key[:-9]), {}), _LAST_INDEX - int.from_bytes(key[-8:])
        if kind == _DELETION:
            log.pop(index, None)
            continue
        start = block.position
        commits = block.take(stack.hash_bytes).hex(), block.take(stack.hash_bytes).hex()
        block.take(block.number())  # name
        block.take(block.number())  # email address
        time = block.number()
        block.take(2)  # time zone
        block.take(block.number())  # message
        log[index] = LogEntry(block.data[start : block.position], commits, time)


def _name(key: bytes) -> str:
    return key.decode("utf-8", "surrogateescape")


# -- writing ----------------------------------------------------------------------------------------------------------


def encode_stack(stack: Stack, first_index: int = 0) -> tuple[str, bytes]:
    """Return the name and the content of one table with all refs and reflogs. Raises ValueError if they are too large.

    If the table is to follow others in a list, ``first_index`` must be above their update indexes. The result depends
    only on the arguments, so computers that write the same refs cause no new conflict.
    """
    refs = [
        (_key(name), ref.kind, _number(ref.update_index - first_index) + ref.value) for name, ref in stack.refs.items()
    ]
    logs = [
        (_key(name) + b"\0" + (_LAST_INDEX - index).to_bytes(8), _OBJECT, entry.value)
        for name, log in stack.logs.items()
        for index, entry in log.items()
    ]
    version, hash_name = (1, b"") if stack.hash_bytes == _SHA1_BYTES else (2, b"s256")
    try:
        # The block size 0 says that blocks are not padded.
        table = header = struct.pack(">4sB3xQQ", _MAGIC, version, first_index, stack.last_index) + hash_name
        for records in batched(sorted(refs), _RECORDS_PER_BLOCK, strict=False):
            table += _block(_REF_BLOCK, records, len(header) if table == header else 0)
        logs_at = len(table) if logs and refs else 0
        for records in batched(sorted(logs), _RECORDS_PER_BLOCK, strict=False):
            table += _block(_LOG_BLOCK, records, len(header) if table == header else 0)
    except OverflowError, struct.error:
        raise ValueError("the refs do not fit into a table") from None
    table += _with_checksum(header + _POSITIONS.pack(0, 0, 0, logs_at, 0))
    return f"0x{first_index:012x}-0x{stack.last_index:012x}-{zlib.crc32(table[:-_CHECKSUM_BYTES]):08x}.ref", table


def _block(kind: bytes, records: Sequence[tuple[bytes, int, bytes]], header_bytes: int) -> bytes:
    """Encode a block. Each record has its whole key, and is therefore a restart point."""
    start, body, restarts = header_bytes + 4, bytearray(), bytearray()
    for key, record_kind, value in records:
        restarts += (start + len(body)).to_bytes(3)
        body += _number(0) + _number(len(key) << 3 | record_kind) + key + value
    body += restarts + len(records).to_bytes(2)
    return kind + (start + len(body)).to_bytes(3) + (zlib.compress(body) if kind == _LOG_BLOCK else body)


def _number(value: int) -> bytes:
    digits = [value & 0x7F]
    while value := value >> 7:
        value -= 1
        digits.append(0x80 | value & 0x7F)
    return bytes(reversed(digits))


def _key(name: str) -> bytes:
    return name.encode("utf-8", "surrogateescape")


def _with_checksum(footer: bytes) -> bytes:
    return footer + zlib.crc32(footer).to_bytes(_CHECKSUM_BYTES)
