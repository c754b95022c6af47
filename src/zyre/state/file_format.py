"""Encodes a shared state for its file: a snapshot of the whole content, followed by a log of changes.

Each entry of the file has the format of a CHANGES message; see zyre.state.wire. The snapshot takes several entries; see
``encode_content``. A change has the new items and writers exactly as they are in the replica. An item with the writer
id 0 means that the key was removed from the replica.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from hashlib import blake2b
from itertools import islice
from typing import Final

from zyre.state.replica import Replica, Slot, Update
from zyre.state.wire import Changes, Flag, Item, Writer, decode_changes, encode_body

__all__ = [
    "KIND",
    "VERSION",
    "content_of",
    "encode_change",
    "encode_content",
    "encode_write",
    "read_content",
    "read_damaged",
]

KIND: Final = "zyre state"
VERSION: Final = 1
#: Maximum number of keys in one entry of a snapshot. A section with fewer than 10,000 keys gets smaller entries, so
#: that it still has about 100 of them. One damaged entry then loses at most a hundredth of a large section.
_MAX_KEYS_PER_ENTRY: Final = 100
#: In the file, this value in ``Writer.after`` marks a writer id as our own, from this or an earlier run of the node.
#: That field has no other use there.
_OWN_WRITER_MARKER: Final = (1 << 64) - 1
#: The section name and key under which the file stores a conflict report; see ``Conflicts``. The item has the writer id
#: 0, which no real writer has.
_REPORT_KEY: Final = "!"


def encode_change(replica: Replica, updates: Iterable[Update], writers: Iterable[int]) -> bytes:
    """Encode a change for the file: the changed items, and the writers (runs of nodes) with new writes."""
    sections: dict[str, dict[str, Item]] = {}
    writer_ids = set(writers)
    for (section, key), item, _ in updates:
        sections.setdefault(section, {})[key] = item
        writer_ids.add(item.writer_id)
    if replica.conflicts.unsaved:
        sections[_REPORT_KEY] = {_REPORT_KEY: Item(0, 0, replica.conflicts.report(replica.conflicts.unsaved))}
        writer_ids.add(0)
    known = [
        Writer(
            writer_id,
            _own_marker(replica, writer_id),
            replica.version_vector.get(writer_id, 0),
            replica.names.get(writer_id, ""),
        )
        for writer_id in writer_ids
    ]
    return encode_body(Changes(0, known, list(sections.items())))


def encode_write(replica: Replica, values: Mapping[Slot, bytes | None], time: int) -> bytes:
    """Encode a write of this node for the file, before the write is applied to the replica."""
    sections: dict[str, dict[str, Item]] = {}
    for (section, key), value in values.items():
        sections.setdefault(section, {})[key] = Item(time, replica.writer_id, value)
    writer = Writer(replica.writer_id, _OWN_WRITER_MARKER, time, replica.names[replica.writer_id])
    return encode_body(Changes(0, [writer], list(sections.items())))


def content_of(replica: Replica) -> Changes:
    """Return a copy of the whole state, for ``encode_content``."""
    changes = replica.changes_since({}, Flag(0))
    if report := replica.conflicts.report(replica.conflicts):
        changes = changes._replace(sections=[*changes.sections, (_REPORT_KEY, {_REPORT_KEY: Item(0, 0, report)})])
    return changes._replace(
        writers=[writer._replace(after=_own_marker(replica, writer.writer_id)) for writer in changes.writers]
    )


def _own_marker(replica: Replica, writer_id: int) -> int:
    return _OWN_WRITER_MARKER if writer_id == replica.writer_id or writer_id in replica.former_writer_ids else 0


def encode_content(changes: Changes) -> list[bytes]:
    """Encode a snapshot of the state as several entries, so that damage to one entry loses only a few items.

    The last entry has the version vector. If it came first and the file were cut off, the replica would claim to have
    seen writes that it lacks, and other members would conclude that those items were deleted.
    """
    parts: list[bytes] = []
    names = {writer.writer_id: writer.name for writer in changes.writers}
    for section, items in changes.sections:
        left, size = iter(items.items()), min(_MAX_KEYS_PER_ENTRY, max(1, len(items) // _MAX_KEYS_PER_ENTRY))
        while part := dict(islice(left, size)):
            writer_ids = {item.writer_id for item in part.values()}
            writers = [Writer(writer_id, 0, 0, names.get(writer_id, "")) for writer_id in writer_ids]
            parts.append(encode_body(Changes(0, writers, [(section, part)])))
    return [*parts, encode_body(changes._replace(sections=()))]


def read_damaged(entries: Sequence[bytes], rescued: Sequence[bytes]) -> tuple[Replica, Changes | None]:
    """Decode a damaged state file.

    Returns a replica with the content before the damage, and the writes that were salvaged after it (None if there are
    none). If the damage is in the snapshot, the replica is empty, and all readable writes count as salvaged.
    ``entries`` are the entries before the first damaged one, and ``rescued`` the readable ones after it. Raises
    DecodeError.
    """
    replica = read_content(entries)
    # The damage is inside the snapshot: its last entry, which has the version vector, was not reached.
    if rescued and 0 in replica.version_vector.values():
        return Replica(0, ""), _rescue([*entries, *rescued])
    return replica, _rescue(rescued) if rescued else None


def read_content(entries: Iterable[bytes]) -> Replica:
    """Return the state that undamaged entries contain. Raises DecodeError."""
    replica = Replica(0, "")
    for entry in entries:
        changes = decode_changes(entry)
        replica.restore(changes)
        replica.former_writer_ids.update(
            writer.writer_id for writer in changes.writers if writer.after == _OWN_WRITER_MARKER
        )
        for item in dict(changes.sections).get(_REPORT_KEY, {}).values():
            replica.conflicts.read(item.value or b"")
    replica.updates.clear()
    return replica


def _rescue(entries: Sequence[bytes]) -> Changes:
    """Return the writes in the readable ``entries`` of a damaged file, with their original times but new writer ids.

    The unreadable entries may have held other writes of the same writers. With the original ids, our version vector
    would claim that we have those writes too, and other members would never send them again.
    """
    replica = read_content(entries)
    salt = blake2b(b"".join(entries), digest_size=8).hexdigest()
    latest: dict[int, int] = {}
    sections: dict[str, dict[str, Item]] = {}
    for (section, key), item in (*replica.items(), *replica.tombstones.items()):
        latest[item.writer_id] = max(item.time, latest.get(item.writer_id, 0))
        sections.setdefault(section, {})[key] = item._replace(writer_id=_substitute_writer_id(item.writer_id, salt))
    writers = [
        Writer(_substitute_writer_id(writer_id, salt), 0, upto, replica.names.get(writer_id, ""))
        for writer_id, upto in latest.items()
    ]
    return Changes(0, writers, list(sections.items()))


def _substitute_writer_id(writer_id: int, salt: str) -> int:
    return int.from_bytes(blake2b(f"{writer_id} {salt}".encode(), digest_size=8).digest(), "big")
