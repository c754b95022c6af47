"""Announces the changes of a shared folder to its other members, and repairs missed ones by anti-entropy.

A *notice* is a one-way message of the service ``SHARE``, with the frames below. Notices cannot reach members that have
no extensions, or are behind a bridge. Those members get the request ``news`` instead, which prompts them to ask for the
changes.

    frame 1   the name of the folder
    frame 2   a ``Page`` with the sender's new records; empty if the notice only carries the digest
    frame 3   the digest of the sender's records. If there is no page and its own digest differs, the receiver asks
              for ``changes``
    frame 4   a ``Reach``: a hash of the members that the sender reaches, which decides whether changes are forwarded
"""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from typing import Final

from zyre.identity import PeerId
from zyre.services.digest_forwarding import DigestForwarder
from zyre.share.keeper import Keeper
from zyre.share.own_node import Members
from zyre.share.wire import SMALL_FILE_BYTES, Page, encode_page

__all__ = ["Notices"]

#: Maximum number of records in a notice, which then has about 30 KiB. If there are more, the notice has none, and
#: members fetch them with the request ``changes``.
_MAX_NOTICE_RECORDS: Final = 100
#: Maximum number of notices that are queued while the folder's thread is busy. If older ones are dropped, the regular
#: polls fetch their changes later.
_MAX_QUEUED_NOTICES: Final = 1000


class Notices:
    """Sends and processes the notices of one folder.

    ``ask(peer)`` schedules a request for that peer's changes. ``wake()`` wakes the folder's thread, which then calls
    ``take`` and ``send``.
    """

    def __init__(
        self, own: PeerId, members: Members, keeper: Keeper, ask: Callable[[PeerId], object], wake: Callable[[], object]
    ) -> None:
        self._members, self._keeper, self._ask, self._wake = members, keeper, ask, wake
        self.forwarding = DigestForwarder(own)
        self.arrivals = 0
        """A counter that increases whenever this node may have gained file content, from a peer or by a scan."""
        self._waiting: deque[Callable[[float], object]] = deque(maxlen=_MAX_QUEUED_NOTICES)
        self._partners: set[PeerId] = set()
        self._introduced: set[PeerId] = set()
        """Members that have got a ``Reach`` of this node with a request."""
        self._unserved: dict[PeerId, int] = {}
        """Members that have asked for content that this node lacked, each with the value of ``arrivals`` at
        that time.
        """
        self._last_announced = keeper.replica.last
        self._has_received = False

    # -- called by other threads ----------------------------------------------------------------------------------

    def on_join(self, peer: PeerId) -> None:
        """Reset what is known about a member that has joined. It may have restarted."""
        self._plan(partial(self._add, peer))

    def on_leaving(self, peer: PeerId) -> None:
        if peer in self._partners:
            self._wake()

    def on_late(self, peer: PeerId) -> None:
        if peer in self._partners:
            self._plan(partial(self.forwarding.on_late, peer))

    def on_loss(self, peer: PeerId) -> None:
        if peer in self._partners:
            self._ask(peer)

    def on_introduction(self, peer: PeerId, rest: Sequence[bytes]) -> None:
        # If our notices cannot reach the peer, ignore its ``Reach``, so that we never rely on it to forward changes.
        if self._members.takes_notices(peer):
            self._plan(partial(self.forwarding.receive_reach, peer, rest))

    def on_notice(self, peer: PeerId, page: Page | None, digest: bytes, rest: Sequence[bytes]) -> None:
        if self._members.includes(peer):
            self._plan(partial(self._read, peer, page, digest, rest))

    def on_unserved(self, peer: PeerId, arrivals: int) -> None:
        """Remember that a member has asked for content that this node lacks, and notify it when more content arrives.

        ``arrivals`` is the value that the counter ``self.arrivals`` had before the caller searched for the content. If
        content has arrived between the failed search and this call, the two differ, and the member is notified at once.
        """
        self._unserved.setdefault(peer, arrivals)
        if arrivals != self.arrivals:
            self._wake()

    def _plan(self, step: Callable[[float], object]) -> None:
        self._waiting.append(step)
        self._wake()

    # -- called by the folder's thread ----------------------------------------------------------------------------

    def take(self) -> bool:
        """Process the queued notices and events. Returns whether there was a notice, so that a member may have new
        content.
        """
        count, now = len(self._waiting), time.monotonic()
        present = {peer.uuid for peer in self._members.peers}
        for peer in present - self._partners:
            self._add(peer, now)
        self._has_received = False
        for _ in range(count):
            self._waiting.popleft()(now)
        for peer in self._partners - present:
            self.forwarding.remove(peer, now)
            self._introduced.discard(peer)
            self._unserved.pop(peer, None)
        self._partners = present
        return self._has_received

    def _add(self, peer: PeerId, now: float) -> None:
        self._partners.add(peer)
        self._introduced.discard(peer)
        self.forwarding.add(peer, now)

    def _read(self, peer: PeerId, page: Page | None, digest: bytes, rest: Sequence[bytes], now: float) -> None:
        self._has_received = True
        self.forwarding.receive_reach(peer, rest, now)
        if page is not None:
            self._keeper.learn(page)
            self.forwarding.on_received(peer, now)
            # Fetch the new content from the announcing peer first, because no other member has it yet. If there are
            # several large files, spread the requests over all members instead: other members will soon have some of
            # them.
            large = sum(version.size > SMALL_FILE_BYTES for _, record in page.records for version in record.versions)
            self._members.first = peer if large <= 1 else None
        elif digest != self._keeper.replica.digest.encode():
            self._ask(peer)

    def introduction(self, peer: PeerId) -> tuple[bytes, ...]:
        """Return the extra frame for the first ``changes`` request to a peer, which tells it which members this node
        reaches. For later requests, the result is empty.
        """
        return () if peer in self._introduced else (self.forwarding.frame_for(peer),)

    def on_page(self, peer: PeerId, page: Page) -> None:
        """Process the reply to a request for ``changes``."""
        self._introduced.add(peer)
        last = self._keeper.replica.last
        self._keeper.learn(page)
        if self._keeper.replica.last != last:
            self._members.first = None
            self.forwarding.on_fetched(peer, time.monotonic())

    def send(self) -> None:
        """Announce this node's new changes to all members. Send only the digest of its records to members that may have
        missed a change, or that wait for content.
        """
        self._last_announced, page = self._keeper.take_updates(self._last_announced, _MAX_NOTICE_RECORDS + 1)
        if page is not None:
            self.forwarding.on_sent(time.monotonic())
            self._announce(self._partners, encode_page(page) if len(page.records) <= _MAX_NOTICE_RECORDS else b"")
        self._announce({*self.forwarding.take_due(time.monotonic()), *self._take_unserved()}, b"")

    def _take_unserved(self) -> Iterator[PeerId]:
        for peer, arrivals in self._unserved.copy().items():
            if arrivals != self.arrivals:
                del self._unserved[peer]
                yield peer

    def _announce(self, peers: Collection[PeerId], page: bytes) -> None:
        if not peers or self._members.is_too_large():
            return
        digest, others = self._keeper.replica.digest.encode(), []
        for peer in filter(self._members.includes, peers):
            if not self._members.send(peer, page, digest, self.forwarding.frame_for(peer)):
                others.append(peer)
        if others:
            self._members.notify(others)
