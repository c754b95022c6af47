"""Encodes a shared state for its file: the whole content, and changes to it.

Both have the format of a CHANGES message; see zyre.state.wire. The whole content has several entries; see
``encode_content``. A change contains the new items and writers exactly as they are in the replica. An item with the
writer 0 was removed from the replica.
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
#: Largest number of keys in one entry of the whole content, and the number of entries of a section with fewer keys
#: than these can hold. So a damaged entry costs at most a hundredth of a large section.
_PART: Final = 100
#: As ``Writer.after``, which no version reads from a file otherwise: the writer is a run of the file's own node.
_OWN: Final = (1 << 64) - 1
#: Section and key of a report; see ``Conflicts``. Its writer is 0, so earlier versions just remove this unused key.
_REPORT: Final = "!"


def encode_change(replica: Replica, updates: Iterable[Update], writers: Iterable[int]) -> bytes:
    """Encode a change for the file: the changed items, and the writers (runs of nodes) with new writes."""
    sections: dict[str, dict[str, Item]] = {}
    lives = set(writers)
    for (section, key), item, _ in updates:
        sections.setdefault(section, {})[key] = item
        lives.add(item.life)
    if replica.conflicts.unsaved:
        sections[_REPORT] = {_REPORT: Item(0, 0, replica.conflicts.report(replica.conflicts.unsaved))}
        lives.add(0)
    known = [
        Writer(life, _mark(replica, life), replica.known.get(life, 0), replica.names.get(life, "")) for life in lives
    ]
    return encode_body(Changes(0, known, list(sections.items())))


def encode_write(replica: Replica, values: Mapping[Slot, bytes | None], time: int) -> bytes:
    """Encode a write of this node for the file, before it is made."""
    sections: dict[str, dict[str, Item]] = {}
    for (section, key), value in values.items():
        sections.setdefault(section, {})[key] = Item(time, replica.life, value)
    writer = Writer(replica.life, _OWN, time, replica.names[replica.life])
    return encode_body(Changes(0, [writer], list(sections.items())))


def content_of(replica: Replica) -> Changes:
    """Return a copy of the whole state, for ``encode_content``."""
    changes = replica.changes_since({}, Flag(0))
    if report := replica.conflicts.report(replica.conflicts):
        changes = changes._replace(sections=[*changes.sections, (_REPORT, {_REPORT: Item(0, 0, report)})])
    return changes._replace(writers=[writer._replace(after=_mark(replica, writer.life)) for writer in changes.writers])


def _mark(replica: Replica, life: int) -> int:
    return _OWN if life == replica.life or life in replica.former else 0


def encode_content(changes: Changes) -> list[bytes]:
    """Encode the whole state: its items in parts, and then all writers. So damage costs only one part. The writers come
    last, because a state with all writers, but only a part of the items, would seem to have deleted the others."""
    parts: list[bytes] = []
    names = {writer.life: writer.name for writer in changes.writers}
    for section, items in changes.sections:
        left, size = iter(items.items()), min(_PART, max(1, len(items) // _PART))
        while part := dict(islice(left, size)):
            lives = {item.life for item in part.values()}
            writers = [Writer(life, 0, 0, names.get(life, "")) for life in lives]
            parts.append(encode_body(Changes(0, writers, [(section, part)])))
    return [*parts, encode_body(changes._replace(sections=()))]


def read_damaged(entries: Sequence[bytes], rescued: Sequence[bytes]) -> tuple[Replica, Changes | None]:
    """Return the state that a file contains. If an entry was damaged, ``rescued`` has the later ones, and the second
    result has their writes. Raises DecodeError."""
    replica = read_content(entries)
    if rescued and 0 in replica.known.values():  # a part of the whole content is damaged
        return Replica(0, ""), _rescue([*entries, *rescued])
    return replica, _rescue(rescued) if rescued else None


def read_content(entries: Iterable[bytes]) -> Replica:
    """Return the state that undamaged entries contain. Raises DecodeError."""
    replica = Replica(0, "")
    for entry in entries:
        changes = decode_changes(entry)
        replica.restore(changes)
        replica.former.update(writer.life for writer in changes.writers if writer.after == _OWN)
        for item in dict(changes.sections).get(_REPORT, {}).values():
            replica.conflicts.read(item.value or b"")
    replica.updates.clear()
    return replica


def _rescue(entries: Sequence[bytes]) -> Changes:
    """Return the writes in ``entries`` as writes of new writers, but with their old times. The old writers have made
    more writes, which are lost here, and which other members would not send if this node seemed to have them."""
    replica = read_content(entries)
    salt = blake2b(b"".join(entries), digest_size=8).hexdigest()
    latest: dict[int, int] = {}
    sections: dict[str, dict[str, Item]] = {}
    for (section, key), item in (*replica.items(), *replica.deleted.items()):
        latest[item.life] = max(item.time, latest.get(item.life, 0))
        sections.setdefault(section, {})[key] = item._replace(life=_heir(item.life, salt))
    writers = [Writer(_heir(life, salt), 0, upto, replica.names.get(life, "")) for life, upto in latest.items()]
    return Changes(0, writers, list(sections.items()))


def _heir(life: int, salt: str) -> int:
    return int.from_bytes(blake2b(f"{life} {salt}".encode(), digest_size=8).digest(), "big")
