"""The unit that a stream numbers and keeps: one message, a batch of messages, or a notice of losses."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

from zyre.core.newest.wire import is_skippable
from zyre.core.peers.lag import is_urgent
from zyre.payload import Join
from zyre.wire import batch, bundle, lossless, zre
from zyre.wire.bundle import Content

__all__ = [
    "MESSAGE_OVERHEAD_BYTES",
    "Entry",
    "bundle_entry",
    "groups_in_notice",
    "message_entry",
    "mixed_entry",
    "notice_entry",
    "reliable_entry",
]

#: What a message costs in memory besides its content, in bytes. The messages of a batch cost less at the sender, but
#: this much once the receiver has unpacked them.
MESSAGE_OVERHEAD_BYTES: Final = 200


class Entry:
    """An encoded NUMBERED message without its stamp. ``group`` is empty for whispers."""

    __slots__ = (
        "content",
        "fields",
        "flags",
        "group",
        "groups",
        "holders",
        "kind",
        "messages",
        "serial",
        "size",
        "tickets",
    )

    def __init__(self, kind: int, group: str, fields: bytes, content: Content, messages: int) -> None:
        self.kind, self.group, self.fields, self.content, self.messages = kind, group, fields, content, messages
        self.size = sum(map(len, content)) + MESSAGE_OVERHEAD_BYTES * messages
        self.flags = 0
        self.groups: Sequence[str] = ()
        """If the messages are shouts to several groups: the group of each."""
        self.tickets: Sequence[int] = ()
        """The numbers with which the outcomes of reliable messages are reported to their callers."""
        self.holders = 0
        """How many queues keep this entry in the ``Buffer``."""
        self.serial = 0
        """The age of the entry in the ``Buffer``: older ones have lower numbers."""

    @property
    def is_whisper(self) -> bool:
        """Whether the entry has whispers of the program, and not those of calls or services."""
        return not self.group and self.messages > 0 and is_skippable(self.content)

    @property
    def losses(self) -> Mapping[str, int]:
        """What the peer's program loses with this entry, by group. It never gets the messages of calls and services."""
        if self.flags & lossless.INTERNAL:
            return {}
        return Counter(self.groups) if self.groups else {self.group: self.messages}


def message_entry(group: str, content: Content) -> Entry:
    if group:
        return Entry(lossless.SHOUT, group, zre.encode_shout(group), content, 1)
    entry = Entry(lossless.WHISPER, "", b"", content, 1)
    if is_urgent(content):
        entry.flags = lossless.INTERNAL
    return entry


def bundle_entry(group: str, contents: Sequence[Content], join: Join = b"".join) -> Entry:
    """An entry for messages with equal numbers of frames."""
    if len(contents) == 1:
        return message_entry(group, contents[0])
    fields, body = bundle.encode_bundle(group, contents, join)
    return Entry(lossless.BUNDLE, group, fields, (body,), len(contents))


def mixed_entry(groups: Sequence[str], contents: Sequence[Content]) -> Entry:
    """An entry for shouts to several groups, with equal numbers of frames."""
    fields, body = lossless.encode_mixed(groups, contents)
    entry = Entry(lossless.MIXED, groups[0], fields, (body,), len(contents))
    entry.groups = groups
    return entry


def reliable_entry(group: str, contents: Sequence[Content], tickets: Sequence[int] = (), flags: int = 0) -> Entry:
    fields, *frames = batch.encode_batch(0, 0, [(group, content) for content in contents])
    entry = Entry(lossless.RELIABLE, group, fields, tuple(frames), len(contents))
    entry.tickets, entry.flags = tickets, flags | lossless.PROMPT
    return entry


def notice_entry(losses: Mapping[str, int]) -> Entry:
    """An entry that stands for messages that were given up. It counts as no message itself."""
    return Entry(lossless.LOST, "", lossless.encode_losses(losses), (), 0)


def groups_in_notice(notice: Entry) -> list[str]:
    return [group for group, _ in lossless.decode_losses(bytes(zre.HEADER_SIZE) + notice.fields)]
