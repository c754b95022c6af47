"""Send many messages in one call. This costs about a tenth as much per message as single calls."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Any, Final

from zyre.core.host import Host, identify
from zyre.core.messaging.outcome import Care
from zyre.errors import InvalidType
from zyre.identity import NOBODY, PeerId
from zyre.node.sending import Sends
from zyre.payload import encode_frames
from zyre.requests.readable import readable
from zyre.valid_names import check_group
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.wire.bundle import MAX_FRAMES_PER_MESSAGE, Content

__all__ = ["Bulk", "batches", "encoder_for", "send_rest"]

#: Limits of a batch that is sent as one network message: number of messages, and number of bytes.
_MAX_BATCH_MESSAGES: Final = 512
_MAX_BATCH_BYTES: Final = 65536
#: Used in place of a batch's frame count when nothing may be added to the batch. No message has this number of frames.
_NEVER_BATCHED: Final = -1


def batches(
    messages: Iterable[Any],
    largest: int = _MAX_BATCH_BYTES,
    encode: Callable[[tuple[Any, ...]], Content] = encode_frames,
) -> Iterator[list[Content]]:
    """Divide messages into batches that can be sent as one network message. The order is kept.

    All messages of a batch have the same number of frames, and the size of a batch is limited. A message with more than
    ``largest`` bytes gets a batch of its own. At most one batch is read ahead from ``messages``.

    A message is a frame, or a tuple or list of frames. Raises InvalidFrame, or InvalidType if ``messages`` is a single
    string.
    """
    if isinstance(messages, str):
        raise InvalidType(f"messages is the text {messages[:20]!r}; it must be a list or iterator, such as [text]")
    batch: list[Content] = []
    batch_size = frames = 0
    max_bytes = min(largest, _MAX_BATCH_BYTES)
    for message in messages:
        if type(message) is bytes:  # fast path for the most common message
            content: Content = (message,)
            size = len(message)
        else:
            content = encode(tuple(message) if isinstance(message, (tuple, list)) else (message,))
            size = sum(map(len, content))
        if batch and (len(content) != frames or batch_size + size > max_bytes or len(batch) == _MAX_BATCH_MESSAGES):
            yield batch
            batch, batch_size = [], 0
        batch.append(content)
        batch_size += size
        frames = len(content) if 0 < len(content) <= MAX_FRAMES_PER_MESSAGE else _NEVER_BATCHED
    if batch:
        yield batch


def encoder_for(host: Host, peer: PeerId | None, group: str = "") -> Callable[[tuple[Any, ...]], Content]:
    """Return the function that encodes a message. If the cluster has guests (peers without a node, such as browsers),
    the function also checks that they can read the message."""
    if not host.machine.guests.is_used:
        return encode_frames
    return lambda frames: readable(host, frames, encode_frames(frames), peer, group)


async def send_rest(
    host: Host, peer: PeerId, group: str, contents: list[Content], care: Care, new_parker: NewParker
) -> int:
    """Send the rest of a batch to a peer with a full queue, in parts as the queue drains. Returns how many messages
    were sent."""
    sending, sent = host.sending, 0
    deadline = host.now() + sending.send_timeout
    while True:
        parker = new_parker()
        sending.on_capacity(parker.wake)
        settled, now_sent = sending.bundle_nowait(peer, group, contents, care)
        sent += now_sent
        if settled:
            contents, deadline = contents[settled:], host.now() + sending.send_timeout
        if not contents:
            return sent
        if (left := deadline - host.now()) > 0:
            await parker.park(left)
        else:  # the peer reads too slowly, so the remaining messages are dropped, unless they are numbered
            sending.start_dropping(peer, group, care)
            deadline = host.now() + sending.send_timeout


class Bulk(Sends):
    """The methods of ``Node`` that send many messages."""

    def whisper_many(self, peer: object, messages: Iterable[Any], mode: str | None = None) -> int:
        """Send many messages to one peer, in order. This is much faster than calling ``whisper`` for each message.

        Each message is a frame as in ``whisper``, or a tuple of frames. Returns how many messages were accepted for
        sending. There are no receipts; ``node.fates(peer)`` counts what became of reliable and durable messages. Raises
        the exceptions of ``whisper``.
        """
        if self._is_early and (early := self._early(peer)) is not None and not early.wait_if_allowed(peer):
            each = chain.from_iterable(batches(messages))
            return sum(bool(early.whisper(early.prepare(peer, "", content, None, mode, None))) for content in each)
        target = identify(self._host, peer, waits=True)
        encode = encoder_for(self._host, target)
        if (care := self._care(mode)) is None:
            chosen = self._mode(mode)
            each = chain.from_iterable(batches(messages, encode=encode))
            return sum(bool(self._assured(self._sending.post, target, "", content, chosen, None)) for content in each)
        sent = 0
        for contents in batches(messages, self._modes.limits.chunk_window, encode):
            settled, now_sent = self._sending.bundle_nowait(target, "", contents, care)
            sent += now_sent
            if settled < len(contents):
                sent += run(send_rest(self._host, target, "", contents[settled:], care, blocking(self._host)))
        return sent

    def shout_many(self, group: str, messages: Iterable[Any], mode: str | None = None) -> int:
        """Send many messages to all members of a group, in order. This is much faster than many calls of ``shout``.

        Each message is a frame as in ``whisper``, or a tuple of frames. Returns how many messages were accepted for
        sending, counted once for each member. Raises the exceptions of ``shout``.
        """
        check_group(group)
        if (
            self._is_early
            and (early := self._early(NOBODY)) is not None
            and not early.wait_if_allowed(NOBODY, group, mode)
        ):
            each = chain.from_iterable(batches(messages))
            return sum(early.shout(early.prepare(NOBODY, group, content, None, mode, None)) for content in each)
        encode = encoder_for(self._host, None, group)
        if (care := self._care(mode, group)) is None:
            chosen = self._mode(mode, group)
            each = chain.from_iterable(batches(messages, encode=encode))
            return sum(self._assured_to_all(self._sending.post, group, content, chosen, None) for content in each)
        sent = 0
        for contents in batches(messages, self._modes.limits.chunk_window, encode):
            self._node_runtime.last_messages.before_sending(group, may_be_kept=True)
            now_sent, behind = self._sending.shout_many_nowait(group, contents, care)
            sent += now_sent
            for peer, settled in behind:
                sent += run(send_rest(self._host, peer, group, contents[settled:], care, blocking(self._host)))
        return sent
