"""Presents a reading as the feed that a ``Callback`` needs."""

from __future__ import annotations

from typing import Any

from zyre.core.host import Host, Waker
from zyre.errors import MessagesLost, WouldBlock, ZyreError
from zyre.eventlog.reading import Reading
from zyre.eventlog.records import Record
from zyre.services.feed import Feed

__all__ = ["RecordFeed"]


class RecordFeed(Feed[Record[Any]]):
    """The records of a reading, one by one."""

    def __init__(self, host: Host, reading: Reading[Any]) -> None:
        super().__init__(host)
        self._reading = reading
        self._is_waiting = False
        """Whether the last read has found no record. Unread records then wait for earlier ones, which may never come,
        so the node's end must not wait for them."""

    def get_nowait(self) -> Record[Any]:
        self._is_waiting = False
        try:
            return self._reading.get_nowait()
        except MessagesLost:
            raise
        except ZyreError as error:
            self._is_waiting = True
            if not isinstance(error, WouldBlock):  # each further read would raise it again
                self.close()
            raise

    def __len__(self) -> int:
        return 0 if self._is_waiting else self._reading.backlog

    def close(self, why: object = None) -> None:
        super().close()
        self._reading.close()

    def park(self, waker: Waker) -> bool:
        # ``QuickFeed.park`` would also wake the callback for messages that have no records.
        return Feed.park(self._reading.feed, waker)
