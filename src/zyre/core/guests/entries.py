"""Puts the messages from and to guests into the lossless streams between nodes.

A stream that gives messages up counts them by group. For a guest's message, or a whisper to a guest, the name of a
group is not enough. Their counts have a *label* instead, which begins with NUL, so that no group can have that name.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from zyre.core.lossless.entry import Entry
from zyre.core.newest.wire import is_skippable
from zyre.errors import DecodeError, InvalidPeer
from zyre.identity import PeerId
from zyre.valid_names import STRING_MAX
from zyre.wire import batch, bundle, lossless
from zyre.wire.bundle import Content
from zyre.wire.guests import SENDER, RelayedShout, RelayedWhisper, encode
from zyre.wire.zre import HEADER_SIZE

__all__ = ["GuestEntry", "Label", "label_for", "label_of", "read_label", "shouts_in"]

_MARK: Final = "\0"
_UUID_CHARS: Final = 32


class Label(NamedTuple):
    """Says which messages were lost. ``sender`` is None for the sending node, and ``receiver`` is None for shouts,
    unless only one guest has lost them."""

    sender: PeerId | None
    group: str
    receiver: PeerId | None


def label_of(message: RelayedWhisper | RelayedShout) -> str:
    if isinstance(message, RelayedWhisper):
        return _MARK + message.sender.hex() + _MARK + message.receiver.hex()
    if message.sender == SENDER:
        return message.group
    fits = len(message.group.encode()) < STRING_MAX - _UUID_CHARS
    return _MARK + message.sender.hex() + (message.group if fits else lossless.ANY_GROUP)


def label_for(receiver: PeerId, sender: PeerId, group: str) -> str:
    """The label for the whispers to a guest, or for the shouts to a group that only this guest has lost."""
    label = label_of(RelayedWhisper(sender.octets, receiver.octets))
    return label + (group if len((label + group).encode()) <= STRING_MAX else lossless.ANY_GROUP)


def read_label(text: str) -> Label:
    """Read a label, or the name of a group. Raises DecodeError."""
    if not text.startswith(_MARK):
        return Label(None, text, None)
    uuid, target = text[1 : 1 + _UUID_CHARS], text[1 + _UUID_CHARS :]
    try:
        sender = None if uuid == SENDER.hex() else PeerId.parse(uuid)
        if target.startswith(_MARK):
            return Label(sender, target[1 + _UUID_CHARS :], PeerId.parse(target[1 : 1 + _UUID_CHARS]))
        return Label(sender, target, None)
    except InvalidPeer:
        raise DecodeError("a notice of losses names an invalid guest") from None


class GuestEntry(Entry):
    """A message about guests. ``message`` is None if the receiver's program loses nothing with this entry.

    Unless ``is_for_program`` is set, the receiver accepts the entry even while its event queue is full.
    """

    __slots__ = ("_message",)

    def __init__(
        self, content: Content, message: RelayedWhisper | RelayedShout | None = None, *, is_for_program: bool = False
    ) -> None:
        super().__init__(lossless.WHISPER, message.group if isinstance(message, RelayedShout) else "", b"", content, 1)
        self._message = message
        self.flags = 0 if is_for_program else lossless.INTERNAL

    @classmethod
    def of(
        cls, message: RelayedWhisper | RelayedShout, content: Sequence[bytes], *, is_for_program: bool = False
    ) -> GuestEntry:
        return cls(
            (*encode(message), *content), message if is_skippable(content) else None, is_for_program=is_for_program
        )

    @property
    def losses(self) -> Mapping[str, int]:
        return {} if self._message is None else {label_of(self._message): 1}


def shouts_in(entry: Entry) -> Iterator[Content]:
    """The contents of an entry with the program's shouts to one group."""
    fields = bytes(HEADER_SIZE) + entry.fields
    if entry.kind == lossless.BUNDLE:
        yield from bundle.decode_bundle(fields, entry.content).contents()
    elif entry.kind == lossless.RELIABLE:
        yield from (content for _, content in batch.decode_batch(fields, list(entry.content)).parcels)
    else:
        yield entry.content
