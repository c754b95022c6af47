"""Tells the other members of a shared folder of its changes.

A *notice* is a message of the service ``SHARE``. Members get the request ``news`` instead if they have an earlier
version, lack the extension for services, or are behind a bridge.

    frame 1   the name of the folder
    frame 2   a ``Page`` with the changes of the sender, which all its members get; or nothing
    frame 3   the digest of the sender's index. Without a page, a member with another one asks for ``changes``
    frame 4   a ``Reach``
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from typing import Final

from zyre.identity import PeerId
from zyre.services.passing_on import PassingOn
from zyre.share.keeper import Keeper
from zyre.share.own_node import Members
from zyre.share.wire import SMALL, Page, encode_page

__all__ = ["Notices"]

#: Largest number of records in a notice, which then has about 30 KiB. Members ask for more at their own pace.
_MOST_RECORDS: Final = 100
#: Largest number of notices that wait while the folder is busy. The regular requests make up for dropped ones.
_MOST_WAITING: Final = 1000


class Notices:
    """The notices of one folder. ``ask`` plans a request for the changes of a peer, and ``wake`` a turn of the folder's
    thread, which calls ``take`` and ``send``."""

    def __init__(
        self, own: PeerId, members: Members, keeper: Keeper, ask: Callable[[PeerId], object], wake: Callable[[], object]
    ) -> None:
        self._members, self._keeper, self._ask, self._wake = members, keeper, ask, wake
        self.passing_on = PassingOn(own)
        self.arrivals = 0
        """Grows whenever this node may have got a further content, from a peer or by a scan."""
        self._waiting: deque[Callable[[float], object]] = deque(maxlen=_MOST_WAITING)
        self._partners: set[PeerId] = set()
        self._introduced: set[PeerId] = set()
        """Members that know that this node understands notices."""
        self._unserved: dict[PeerId, int] = {}
        """Members that have asked for a content in vain, with ``arrivals`` at that time."""
        self._told = keeper.replica.last
        self._has_heard = False

    # -- called by other threads ----------------------------------------------------------------------------------

    def on_join(self, peer: PeerId) -> None:
        """Begin again with a member. It may have been restarted, also with another version."""
        self._plan(partial(self._add, peer))

    def on_leaving(self, peer: PeerId) -> None:
        if peer in self._partners:
            self._wake()

    def on_late(self, peer: PeerId) -> None:
        if peer in self._partners:
            self._plan(partial(self.passing_on.on_late, peer))

    def on_loss(self, peer: PeerId) -> None:
        if peer in self._partners:
            self._ask(peer)

    def on_introduction(self, peer: PeerId, rest: Sequence[bytes]) -> None:
        if self._members.takes_notices(peer):  # otherwise no round may rely on it, as with an earlier version
            self._plan(partial(self.passing_on.hear, peer, rest))

    def on_notice(self, peer: PeerId, page: Page | None, digest: bytes, rest: Sequence[bytes]) -> None:
        if self._members.includes(peer):
            self._plan(partial(self._read, peer, page, digest, rest))

    def on_unserved(self, peer: PeerId, arrivals: int) -> None:
        """Tell a member of the next content that arrives, because it may reach only this node. ``arrivals`` is from the
        time before the search for the content that it lacks."""
        self._unserved.setdefault(peer, arrivals)
        if arrivals != self.arrivals:
            self._wake()

    def _plan(self, step: Callable[[float], object]) -> None:
        self._waiting.append(step)
        self._wake()

    # -- called by the folder's thread ----------------------------------------------------------------------------

    def take(self) -> bool:
        """Process all that has arrived. Returns whether there was a notice, so that a member may have new contents."""
        count, now = len(self._waiting), time.monotonic()
        present = {peer.uuid for peer in self._members.peers}
        for peer in present - self._partners:
            self._add(peer, now)
        self._has_heard = False
        for _ in range(count):
            self._waiting.popleft()(now)
        for peer in self._partners - present:
            self.passing_on.remove(peer, now)
            self._introduced.discard(peer)
            self._unserved.pop(peer, None)
        self._partners = present
        return self._has_heard

    def _add(self, peer: PeerId, now: float) -> None:
        self._partners.add(peer)
        self._introduced.discard(peer)
        self.passing_on.add(peer, now)

    def _read(self, peer: PeerId, page: Page | None, digest: bytes, rest: Sequence[bytes], now: float) -> None:
        self._has_heard = True
        self.passing_on.hear(peer, rest, now)
        if page is not None:
            self._keeper.learn(page)
            self.passing_on.on_received(peer, now)
            # At first only the writer has the content. But of several large files, others soon have some, too.
            large = sum(version.size > SMALL for _, record in page.records for version in record.versions)
            self._members.first = peer if large <= 1 else None
        elif digest != self._keeper.replica.digest.encode():
            self._ask(peer)

    def introduction(self, peer: PeerId) -> tuple[bytes, ...]:
        """Return the further frames for a request for ``changes``."""
        return () if peer in self._introduced else (self.passing_on.frame_for(peer),)

    def on_page(self, peer: PeerId, page: Page) -> None:
        """Process the reply to a request for ``changes``."""
        self._introduced.add(peer)
        last = self._keeper.replica.last
        self._keeper.learn(page)
        if self._keeper.replica.last != last:
            self._members.first = None
            self.passing_on.on_fetched(peer, time.monotonic())

    def send(self) -> None:
        """Send the changes of this node to all members, and its digest to those that may lack something else."""
        self._told, page = self._keeper.take_news(self._told, _MOST_RECORDS + 1)
        if page is not None:
            self.passing_on.on_sent(time.monotonic())
            self._tell(self._partners, encode_page(page) if len(page.records) <= _MOST_RECORDS else b"")
        self._tell({*self.passing_on.take_due(time.monotonic()), *self._take_unserved()}, b"")

    def _take_unserved(self) -> Iterator[PeerId]:
        for peer, arrivals in self._unserved.copy().items():
            if arrivals != self.arrivals:
                del self._unserved[peer]
                yield peer

    def _tell(self, peers: Collection[PeerId], page: bytes) -> None:
        if not peers or self._members.is_too_large():
            return
        digest, others = self._keeper.replica.digest.encode(), []
        for peer in filter(self._members.includes, peers):
            reach = self.passing_on.frame_for(peer)
            if not (self.passing_on.takes_part(peer) and self._members.send(peer, page, digest, reach)):
                others.append(peer)
        if others:
            self._members.tell(others)
