"""Client-side load balancing and failover, for the providers of a function and for the members of a group."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Hashable, Sequence
from typing import Final

from zyre.core.states import ALIVE
from zyre.core.timers import NEVER
from zyre.errors import CallError, NoQuorum, NoSuchService, PeerGone, RequestTimeout, ServiceBusy
from zyre.identity import PeerId
from zyre.requests.admission import advice_on, choosable
from zyre.requests.dispatcher import Calls, next_backoff
from zyre.requests.outgoing_requests import ask_peer
from zyre.requests.values import Reply
from zyre.roster import Peer
from zyre.waiting.parkers import NewParker

__all__ = ["Balancer"]

#: Seconds for which a peer is avoided after it has refused a request, and after it has failed to reply.
_AVOID_BUSY: Final = 0.5
_AVOID_SILENT: Final = 30.0


class Balancer:
    """Chooses among peers that can answer the same request, and remembers which of them have failed recently.

    Threads share this object without a lock. At worst, a race sends one request to a peer that is not the best choice.
    """

    def __init__(self, calls: Calls) -> None:
        self._calls, self._host = calls, calls.host
        self._turns: dict[Hashable, itertools.count[int]] = {}
        self._avoided_until: dict[PeerId, float] = {}
        self._open: list[PeerId] = []
        """The peer of each request that waits for its reply."""

    def choose(self, key: Hashable, peers: Sequence[Peer], tried: Collection[PeerId]) -> PeerId:
        """Return the peer for the next request. Peers that this request has ``tried`` are chosen only if no other is
        left.

        Among the responsive peers, we choose the one with the fewest outstanding requests from this node. Ties are
        broken round-robin, separately for each ``key``.
        """
        if tried:
            peers = [one for one in peers if one.uuid not in tried] or peers
        if len(peers) == 1:
            return peers[0].uuid
        if (turns := self._turns.get(key)) is None:
            # Each node begins its round-robin at a different position. Otherwise, programs that make only one request
            # would all choose the same peer.
            turns = self._turns[key] = itertools.count(int(self._calls.identity, 16))
        now = self._host.now()
        ranks = [(self._doubt(one.uuid, now), self._open.count(one.uuid)) for one in peers]
        lowest = min(ranks)
        best = [one for one, rank in zip(peers, ranks, strict=True) if rank == lowest]
        return best[next(turns) % len(best)].uuid

    def _doubt(self, peer: PeerId, now: float) -> int:
        """0 for a peer that answers, 1 if it was busy or late, and 2 if it seems to be gone."""
        return 2 if self.seems_gone(peer) else int(now < self._avoided_until.get(peer, now))

    def seems_gone(self, peer: PeerId) -> bool:
        """Whether a peer is silent, or its connection is broken."""
        record = self._host.machine.directory.by_id.get(peer)  # one lookup, which is safe without the lock
        return record is not None and (record.phase is not ALIVE or record.doubted or record.verified_at != NEVER)

    async def ask(
        self,
        peer: PeerId,
        service: str,
        content: tuple[bytes, ...],
        timeout: float,
        new_parker: NewParker,
        accepts_stream: bool = False,
    ) -> Reply:
        """Like ``ask_peer``. If the peer refuses the request or does not reply, ``choose`` avoids it for a while."""
        self._open.append(peer)
        try:
            return await ask_peer(
                self._calls, peer, service, content, timeout, new_parker, accepts_stream=accepts_stream
            )
        except ServiceBusy, NoSuchService:
            self._avoid(peer, _AVOID_BUSY)
            raise
        except PeerGone, RequestTimeout:
            self._avoid(peer, _AVOID_SILENT)
            raise
        finally:
            self._open.remove(peer)

    def _avoid(self, peer: PeerId, seconds: float) -> None:
        now = self._host.now()
        others = {other: end for other, end in self._avoided_until.copy().items() if now < end}
        self._avoided_until = others | {peer: now + seconds}

    async def ask_any(
        self,
        group: str,
        service: str,
        content: tuple[bytes, ...],
        timeout: float,
        new_parker: NewParker,
        is_open: bool = False,
        *,
        retry: bool = False,
    ) -> Reply:
        """Ask the admitted members of a group one after the other, until one of them replies. If none can reply, but
        some were busy, start again after a backoff delay. ``is_open`` admits all members. If a member goes away
        with the request, the service may have run, so the next member is asked only with ``retry``.

        The ``__cause__`` of NoQuorum is the error of the last member, or ServiceBusy if any member was at its limits.
        """
        now = self._host.now
        deadline, backoff = now() + timeout, self._calls.first_backoff()
        while True:
            reason: CallError | None = None
            members = self._host.roster.in_group(group)
            left = choosable(self._host, members, service, is_open)
            while left and now() < deadline:
                # Members without extensions are asked last, because most of them never answer a request.
                peer = self.choose(group, [one for one in left if one.extensions] or left, ())
                is_present = self._host.roster.get(peer) is not None
                try:
                    return await self.ask(peer, service, content, deadline - now(), new_parker)
                # After any other error, we ask no further member, because the service may have run, or may still run.
                except (NoSuchService, ServiceBusy, PeerGone) as error:
                    if isinstance(error, PeerGone) and is_present and not retry:
                        error.add_note("The service may have run. If it may run twice, pass retry=True.")
                        raise
                    if not isinstance(reason, ServiceBusy):
                        reason = error
                left = [one for one in left if one.uuid != peer]
            # A retry is useless if no member was busy.
            if not isinstance(reason, ServiceBusy) or now() + backoff >= deadline:
                raise NoQuorum(service, group, 1, 0, advice_on(self._host, members, service, is_open)) from reason
            await new_parker().park(backoff)
            backoff = next_backoff(backoff)
