"""Sends this node's requests to keepers, and repeats them until they are answered: a part of the state machine. See
``keeper``."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final
from weakref import WeakValueDictionary

from zyre.core.timers import NEVER
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.jobs import wire
from zyre.jobs.contacts import Surroundings
from zyre.jobs.store import State
from zyre.jobs.wire import Action, Inquire, Submit, Tell
from zyre.services.machine import Frames

__all__ = ["KeeperClient", "Pending"]

#: Seconds after which a keeper is summoned again, if it has not replied.
_SUMMONS_INTERVAL: Final = 0.5


class Pending:
    """A request to a keeper. ``keeper`` is that node's name or identity."""

    def __init__(self, keeper: str, request: Submit | Inquire, contents: Sequence[bytes]) -> None:
        self.keeper, self.request, self.contents = keeper, request, contents
        self.peer: PeerId | None = None
        """The node that has the request, or has answered it."""
        self.reply: Tell | None = None
        """The latest reply. A request with ``Action.AWAIT`` may get two."""
        self.result: bytes | None = None
        self.is_answered = False


class KeeperClient:
    """``find`` returns the present peer with a name or identity."""

    def __init__(
        self, send: Callable[[PeerId, Frames], None], node: Surroundings, find: Callable[[str], PeerId | None]
    ) -> None:
        self._send, self._node, self._find = send, node, find
        self._last = 0
        # A request that is not sent is dropped when nothing waits for it any more.
        self._unsent: WeakValueDictionary[int, Pending] = WeakValueDictionary()
        self._sent: dict[int, Pending] = {}
        self._waits: WeakValueDictionary[tuple[str, str, str], Pending] = WeakValueDictionary()
        self._ready: set[PeerId] = set()
        self._has_news = False
        self.next_timeout = NEVER
        self.has_replies = False
        """Whether a reply has arrived since the waiting callers were last woken."""

    def ask(self, keeper: str, request: Submit | Inquire, contents: Sequence[bytes] = ()) -> Pending:
        """Send a request as soon as possible. Its field ``request`` is filled in here."""
        self._last = (self._last + 1) % (1 << 32)
        pending = self._unsent[self._last] = Pending(keeper, request._replace(request=self._last), contents)
        self._has_news = True
        return pending

    def wait_for(self, keeper: str, group: str, id: str) -> Pending:
        """Ask for the outcome of a job. All callers that wait for the job share one request."""
        pending = self._waits.get((keeper, group, id))
        if pending is None or pending.is_answered:
            pending = self._waits[keeper, group, id] = self.ask(keeper, Inquire(group, 0, Action.AWAIT, id))
        return pending

    def withdraw(self, pending: Pending) -> None:
        """Send a request no more."""
        self._unsent.pop(pending.request.request, None)
        self._sent.pop(pending.request.request, None)

    def update(self, now: float) -> None:
        """Send the requests for which a keeper is ready, and summon the other keepers."""
        if not self._has_news and now < self.next_timeout:
            return
        may_summon = not now < self.next_timeout < NEVER
        found: dict[str, PeerId | None] = {}
        for number, pending in sorted(self._unsent.items()):
            if pending.keeper not in found:
                found[pending.keeper] = self._find(pending.keeper)
            if (peer := found[pending.keeper]) is not None and peer in self._ready:
                pending.peer = peer
                self._sent[number] = self._unsent.pop(number)
                self._send(peer, (wire.KEEPING.encode(pending.request), *pending.contents))
        self._has_news = False
        unready = [peer for peer in found.values() if peer is not None and peer not in self._ready]
        if not unready:
            self.next_timeout = NEVER
        elif may_summon:
            self.next_timeout = now + _SUMMONS_INTERVAL
            for peer in unready:
                self._node.summon(peer, "")

    def on_ready(self, peer: PeerId) -> None:
        self._ready.add(peer)
        self._has_news = True

    def reset(self, peer: PeerId) -> None:
        """Send the requests to a peer again, because it has come or gone, or messages may have been lost."""
        self._ready.discard(peer)
        self._has_news = True
        for number in [number for number, pending in self._sent.items() if pending.peer == peer]:
            pending = self._unsent[number] = self._sent.pop(number)
            pending.peer = None

    def on_reply(self, peer: PeerId, reply: Tell, contents: Sequence[bytes]) -> None:
        """Raises DecodeError."""
        pending = self._sent.get(reply.request)
        if pending is None or pending.peer != peer:
            return
        is_wait = isinstance(pending.request, Inquire) and pending.request.action == Action.AWAIT
        state = reply.rows[0].state if reply.rows else None
        if is_wait and state == State.DONE:
            if len(contents) != 1:
                raise DecodeError("the result of a job is missing")
            wire.unpack_content(contents[0])
            pending.result = contents[0]
        pending.reply, self.has_replies = reply, True
        if not is_wait or state is None or state >= State.DONE:
            pending.is_answered = True
            del self._sent[reply.request]
