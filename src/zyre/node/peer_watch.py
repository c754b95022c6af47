"""Lets threads and tasks wait until a certain peer is present."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

from zyre.core.host import Host, Life, why_ended, why_not
from zyre.errors import PeerTimeout, RecvTimeout, WouldBlock
from zyre.events import Enter
from zyre.groups.waiting import Attention
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.waiting.waits import SILENCE, explain_wait, take_in_task, take_in_thread

__all__ = ["wait_in_task", "wait_in_thread"]

#: Largest number of present peers that an exception names.
_NAMES: Final = 8


class _PeerWatch(Attention):
    """Follows the events of a node until a certain peer is present. ``peer`` is its name, or identifies it in another
    way."""

    def __init__(self, host: Host, peer: object) -> None:
        super().__init__(host)
        if host.life is not Life.RUNNING:
            raise why_not(host.life, "wait_for")
        self._peer = peer
        self._has_news = False
        host.subscribe(self, lambda machine: None)

    def begin(self, answer: None) -> None:
        """Do nothing. Each subscriber must have this method."""

    def hear(self, events: list[Any]) -> None:
        """Called with the node's lock held, so look for the peer only later."""
        if any(isinstance(event, Enter) for event in events):
            self._has_news = True
            self._wake()

    def _is_there(self) -> bool:
        return self._has_news

    def get_nowait(self) -> Peer:
        """Return the peer. Raises WouldBlock if it is not present, InvalidPeer if several peers have its name, and
        NodeStopped."""
        with self._mutex:
            self._has_news = False
            over = self._over
        if over is not None:
            raise why_ended(over, "wait_for")
        if (found := self._host.roster.get(self._peer)) is None:
            raise WouldBlock
        return found


@contextmanager
def _watching(host: Host, peer: object, timeout: float | None) -> Iterator[_PeerWatch]:
    """Watch for a peer while the caller waits for ``timeout`` seconds. Converts RecvTimeout to PeerTimeout."""
    watch = _PeerWatch(host, peer)
    try:
        yield watch
    except RecvTimeout:
        wanted = peer if isinstance(peer, str) else str(PeerId.parse(peer))
        names = sorted({other.name for other in host.roster})
        raise PeerTimeout(wanted, timeout or 0.0, tuple(names[:_NAMES])) from None
    finally:
        host.unsubscribe(watch)


def wait_in_thread(host: Host, peer: object, timeout: float | None) -> Peer:
    """Implements ``Node.wait_for``."""
    if timeout is None:
        try:
            return wait_in_thread(host, peer, SILENCE)
        except PeerTimeout as cause:
            explain_wait(cause)
    with _watching(host, peer, timeout) as watch:
        return take_in_thread(watch.get_nowait, watch, host, timeout)


async def wait_in_task(host: Host, peer: object, timeout: float | None) -> Peer:
    """Implements ``AsyncNode.wait_for``."""
    if timeout is None:
        try:
            return await wait_in_task(host, peer, SILENCE)
        except PeerTimeout as cause:
            explain_wait(cause)
    with _watching(host, peer, timeout) as watch:
        return await take_in_task(watch.get_nowait, watch, host.now, timeout)
