"""``bulk`` for ``AsyncNode``."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable
from itertools import chain
from typing import Any

from zyre.identity import NOBODY
from zyre.node.bulk import batches, encoder_for, send_rest
from zyre.node.sending import Sends
from zyre.valid_names import check_group
from zyre.waiting.receipts import Receipt, Receipts
from zyre.waiting.waits import checkpoint, identify_in_task, new_async_parker

__all__ = ["AsyncBulk"]


class AsyncBulk(Sends, ABC):
    """The methods of ``AsyncNode`` that send many messages."""

    @abstractmethod
    async def whisper(self, peer: object, *frames: Any, mode: str | None = None) -> Receipt:
        """Send a message to one peer."""

    @abstractmethod
    async def shout(self, group: str, *frames: Any, mode: str | None = None) -> Receipts:
        """Send a message to all members of a group."""

    async def whisper_many(self, peer: object, messages: Iterable[Any], mode: str | None = None) -> int:
        """Send many messages to one peer, in order. This is much faster than calling ``whisper`` for each message.

        Each message is a frame as in ``whisper``, or a tuple of frames. Returns how many messages were accepted for
        sending. While the peer's queue is full, only this task waits. Raises the exceptions of ``whisper``.
        """
        if self._is_early and (early := self._early(peer)) is not None:
            await early.wait_in_task(peer)
        target = await identify_in_task(self._host, peer)
        encode = encoder_for(self._host, target)
        if (care := self._care(mode)) is None:
            chosen = self._mode(mode)
            each = chain.from_iterable(batches(messages, encode=encode))
            return sum([bool(await self.whisper(target, *content, mode=chosen)) for content in each])
        sent = 0
        for contents in batches(messages, self._modes.limits.chunk_window, encode):
            await checkpoint()
            settled, now_sent = self._sending.bundle_nowait(target, "", contents, care)
            sent += now_sent
            if settled < len(contents):
                sent += await send_rest(self._host, target, "", contents[settled:], care, new_async_parker)
        return sent

    async def shout_many(self, group: str, messages: Iterable[Any], mode: str | None = None) -> int:
        """Send many messages to all members of a group, in order. This is much faster than many calls of ``shout``.

        Each message is a frame as in ``whisper``, or a tuple of frames. Returns how many messages were accepted for
        sending, counted once for each member. While the queue of a member is full, only this task waits. Raises the
        exceptions of ``shout``.
        """
        check_group(group)
        if self._is_early and (early := self._early(NOBODY)) is not None:
            await early.wait_in_task(NOBODY, group, mode)
        encode = encoder_for(self._host, None, group)
        if (care := self._care(mode, group)) is None:
            chosen = self._mode(mode, group)
            each = chain.from_iterable(batches(messages, encode=encode))
            return sum([await self.shout(group, *content, mode=chosen) for content in each])
        sent = 0
        for contents in batches(messages, self._modes.limits.chunk_window, encode):
            await checkpoint()
            self._node_runtime.last_messages.before_sending(group, may_be_kept=True)
            now_sent, behind = self._sending.shout_many_nowait(group, contents, care)
            sent += now_sent
            for peer, settled in behind:
                sent += await send_rest(self._host, peer, group, contents[settled:], care, new_async_parker)
        return sent
