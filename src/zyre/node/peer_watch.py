"""Lets threads and tasks wait until a certain peer is present."""

from __future__ import annotations

from typing import Any, Final

from zyre.core.host import PEER_POLL_INTERVAL, Host, Lifecycle, is_name, why_ended, why_not
from zyre.errors import PeerTimeout, RecvTimeout, WouldBlock
from zyre.events import Enter
from zyre.groups.waiting import Attention
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.support.deadline import deadline_of, seconds_until
from zyre.support.haste import is_in_haste
from zyre.waiting.parkers import NewParker, blocking, run
from zyre.waiting.waits import SILENCE, explain_wait, new_async_parker, take_in_task

__all__ = ["wait_in_task", "wait_in_thread"]

#: Maximum number of present peers that a PeerTimeout lists by name.
_MAX_NAMES_IN_ERROR: Final = 8


class _PeerWatch(Attention):
    """Watches the events of a node until a certain peer is present. ``peer`` is the peer's name, or anything that
    ``PeerId.parse`` accepts."""

    def __init__(self, host: Host, peer: object) -> None:
        super().__init__(host)
        if host.lifecycle is not Lifecycle.RUNNING:
            raise why_not(host.lifecycle, "wait_for")
        self._peer = peer
        self._name = peer if is_name(peer) else None
        self._uuid = PeerId.parse(peer) if self._name is None else None
        self._has_update = False
        self._seen: Peer | None = None
        """The peer, recorded when it entered. It may have left the roster again before the waiting thread wakes up."""
        host.subscribe(self, lambda machine: None)

    def begin(self, answer: None) -> None:
        """Do nothing. Each subscriber must have this method."""

    def on_events(self, events: list[Any]) -> None:
        """Called with the node's lock held."""
        for event in events:
            if isinstance(event, Enter) and (event.name == self._name or event.peer == self._uuid):
                self._seen = self._host.driver.roster.get(event.peer) or _departed(event)
                self._has_update = True
                self._wake()

    def _is_there(self) -> bool:
        return self._has_update

    def get_nowait(self) -> Peer:
        """Return the peer. Raises WouldBlock if it has not appeared yet, InvalidPeer if several peers have its name,
        and NodeStopped."""
        with self._mutex:
            self._has_update = False
            over = self._over
        if over is not None:
            raise why_ended(over, "wait_for")
        if (found := self._host.roster.get(self._peer) or self._seen) is None:
            raise WouldBlock
        self._seen = found
        return found

    def may_have_namesake(self) -> bool:
        """Whether the node is still discovering peers, and so may find a second peer with this name."""
        return self._name is not None and self._host.expects_peers(self._name)

    def timeout(self, seconds: float | None) -> PeerTimeout:
        """The exception for a peer that has not appeared within ``seconds``."""
        wanted = self._peer if isinstance(self._peer, str) else str(self._uuid)
        names = sorted({other.name for other in self._host.roster})
        return PeerTimeout(wanted, seconds or 0.0, tuple(names[:_MAX_NAMES_IN_ERROR]))


def _departed(event: Enter) -> Peer:
    """Build a Peer from its Enter event. This is for a peer that entered and was removed in the same step, so that the
    roster no longer has it."""
    found_by = "hello" if event.peer.via is None else "gateway"
    return Peer(event.peer, event.name, event.address, event.headers, event.groups, found_by)


async def _wait(host: Host, peer: object, timeout: float | None, new_parker: NewParker, *, may_linger: bool) -> Peer:
    """Wait for a peer. With ``may_linger``, a new node then waits until it knows whether the name is unique."""
    deadline, watch = deadline_of(host.now, timeout), _PeerWatch(host, peer)
    try:
        if timeout is None:
            try:
                await take_in_task(watch.get_nowait, watch, host.now, SILENCE, new_parker)
            except RecvTimeout:
                explain_wait(watch.timeout(SILENCE))
        await take_in_task(watch.get_nowait, watch, host.now, timeout, new_parker)
        while may_linger and seconds_until(host.now, deadline) != 0 and watch.may_have_namesake():
            await new_parker().park(PEER_POLL_INTERVAL)
        return watch.get_nowait()
    except RecvTimeout:
        raise watch.timeout(timeout) from None
    finally:
        host.unsubscribe(watch)


def wait_in_thread(host: Host, peer: object, timeout: float | None) -> Peer:
    """Implements ``Node.wait_for``."""
    return run(_wait(host, peer, timeout, blocking(host), may_linger=not is_in_haste()))


async def wait_in_task(host: Host, peer: object, timeout: float | None) -> Peer:
    """Implements ``AsyncNode.wait_for``."""
    return await _wait(host, peer, timeout, new_async_parker, may_linger=True)
