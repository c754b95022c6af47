"""Requests from a guest to peers in the cluster, and from peers to the guest. On the side of the peers, they are the
requests and replies of ``zyre.requests``."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from hashlib import blake2b
from typing import Final, NamedTuple, Protocol

from zyre.conversion.arrays.plain import plain_frames
from zyre.errors import DecodeError, UsageError
from zyre.events import Shout, Whisper
from zyre.guests.fields import text_field
from zyre.identity import PeerId
from zyre.peer_versions import upgrade_advice
from zyre.requests.wire import (
    MAGIC,
    Answer,
    Ask,
    Cancel,
    Fault,
    Reason,
    decode,
    encode_answer,
    encode_ask,
    encode_fault,
)
from zyre.roster import Peer
from zyre.support.event_json import Record
from zyre.valid_names import check_service

__all__ = ["PeerCalls", "is_reply", "is_request", "require_same_protocol"]

#: Default timeout of a request, and the largest possible one, in seconds.
_DEFAULT_TIMEOUT: Final = 10.0
_MAX_TIMEOUT: Final = 3600.0
#: Prefix of zyre's own services, such as those for files, shared folders and Dask's key. Guests may not call them.
_OWN_SERVICES: Final = "zyre."

_REASONS: Final = {
    Reason.UNKNOWN: "{} offers no such service",
    Reason.BUSY: "{} has too many requests",
    Reason.RAISED: "{} failed",
}


class CallOutbox(Protocol):
    """The queue to a page or a device."""

    @property
    def calls(self) -> int:
        """Number of requests and answers that wait to be sent."""

    def put_call(self, record: Record, content: Sequence[bytes] | None = None) -> None:
        """Add a request or an answer. Raises UsageError if the guest cannot take it."""


class _Asked(NamedTuple):
    """A request that the guest has sent to a peer, and that has no answer yet."""

    peer: PeerId
    deadline: float


class _Asking(NamedTuple):
    """A request that a peer has sent to the guest, and that has no answer yet. ``id`` is the number that the peer has
    given to the request."""

    peer: PeerId
    id: int
    seconds: float
    deadline: float | None = None
    """None until the next call of ``expire`` sets it, because we don't have the current time when the request
    arrives."""


def is_request(event: Whisper | Shout) -> bool:
    """Whether a message from a peer is a request."""
    return isinstance(_head_of(event), Ask)


def is_reply(event: Whisper | Shout) -> bool:
    """Whether a message from a peer is the answer to a request, or says why there is none."""
    return isinstance(_head_of(event), Answer | Fault)


def _head_of(event: Whisper | Shout) -> object:
    try:
        return decode(event.content[0]) if event.content and event.content[0][: len(MAGIC)] == MAGIC else None
    except DecodeError:
        return None


def _mask_of(epoch: str) -> int:
    """Return the mask that is XORed into the request ids of one run of a guest.

    A restarted guest reuses its ids, while a peer may still be working on an old request with the same id. The mask
    keeps the two apart. It is a hash of ``epoch``, so it is the same on every gateway.
    """
    return int.from_bytes(blake2b(epoch.encode("utf-8", "replace"), digest_size=8).digest())


def require_same_protocol(peer: Peer | None) -> None:
    """Raise UsageError for a peer with another protocol. It would ignore a request, and the guest would wait for its
    timeout."""
    if peer is not None and (advice := upgrade_advice([peer])):
        raise UsageError(f"the peer takes no requests{advice}")


class PeerCalls:
    """The unanswered requests of one guest: those that it has sent to peers, and those that peers have sent to it.
    ``max_pending`` limits the requests in each direction. Requests to the guest are numbered from ``number + 1``.

    ``admits`` tells whether a peer may call a service of the guest. ``advice`` is appended to the error if a peer does
    not offer a service to the guest.
    """

    def __init__(
        self,
        whisper: Callable[..., bool],
        outbox: CallOutbox,
        max_pending: int,
        number: int = 0,
        *,
        admits: Callable[[PeerId, str], bool] = lambda peer, service: True,
        advice: str = "",
    ) -> None:
        self._admits, self._advice = admits, advice
        self._whisper = whisper
        self._outbox = outbox
        self._max_pending = max_pending
        self._asked: dict[int, _Asked] = {}
        self._asking: dict[int, _Asking] = {}
        self._number = number
        self._mask = 0
        """XORed into the ids of the guest's requests before peers see them; see ``_mask_of``."""

    def _is_full(self, unanswered: int) -> bool:
        """Whether further requests are refused, because too many are unanswered, or because too many requests and
        answers wait to be sent to a slow guest."""
        return max(unanswered, self._outbox.calls) >= self._max_pending

    # -- requests of the guest --------------------------------------------------------------------------------------

    def ask(self, record: Record, peer: PeerId, content: tuple[bytes, ...], now: float) -> None:
        """Send a request to a peer. Raises UsageError, DecodeError."""
        id, seconds = record.get("id"), record.get("timeout", _DEFAULT_TIMEOUT)
        if type(id) is not int or not 0 <= id < 1 << 53 or type(seconds) not in (int, float):
            raise DecodeError("a request of a guest needs a number as id, and one as timeout")
        if self._is_full(len(self._asked)):
            raise UsageError(f"{self._max_pending} requests wait for an answer already")
        seconds = float(min(max(0.0, seconds), _MAX_TIMEOUT))  # clamp first: a huge integer would overflow a float
        service = check_service(text_field(record, "service"))
        if service.startswith(_OWN_SERVICES):
            raise UsageError("a guest may not call the services of zyre itself")
        ask = encode_ask(Ask(id ^ self._mask, seconds, service))
        if not self._whisper(peer, ask, *content):
            raise UsageError("the peer is not here, or reads too slowly")
        self._asked[id] = _Asked(peer, now + seconds)

    def forget(self, epoch: str) -> None:
        """Forget the guest's pending requests, because it no longer waits for the answers. ``epoch`` identifies the
        guest's current run, and changes when the guest restarts."""
        self._asked.clear()
        self._mask = _mask_of(epoch)

    def fail(self, id: object, why: str) -> None:
        """Tell the guest that a request has failed, and why."""
        self._outbox.put_call({"type": "answer", "id": id, "error": why})

    def expire(self, now: float) -> None:
        """End the requests that have timed out."""
        self._end([id for id, asked in self._asked.items() if now >= asked.deadline], "no answer in time")
        for number, asking in tuple(self._asking.items()):  # peers send no cancellation when they time out
            if asking.deadline is None:
                self._asking[number] = asking._replace(deadline=now + asking.seconds)
            elif now >= asking.deadline:
                del self._asking[number]

    def on_exit(self, peer: PeerId) -> None:
        """End all requests to a peer that has left, and all requests from it."""
        self._end([id for id, asked in self._asked.items() if asked.peer == peer], "the peer has left")
        self._asking = {number: asking for number, asking in self._asking.items() if asking.peer != peer}

    def _end(self, ids: list[int], why: str) -> None:
        for id in ids:
            del self._asked[id]
            self.fail(id, why)

    # -- messages of calls -----------------------------------------------------------------------------------------

    def take(self, event: Whisper | Shout) -> bool:
        """If a message from a peer is a request, a cancellation or an answer, process it. Returns False for all other
        messages."""
        content = event.content
        if not content or content[0][: len(MAGIC)] != MAGIC:
            return False
        try:
            message = decode(content[0])
        except DecodeError:
            return True
        if isinstance(message, Ask):
            self._on_ask(event, message)
        elif isinstance(message, Cancel):
            cancelled = event.peer, message.id
            self._asking = {number: one for number, one in self._asking.items() if (one.peer, one.id) != cancelled}
        elif isinstance(message, (Answer, Fault)):  # guests take no part in streams
            self._on_reply(event, message)
        return True

    def _on_reply(self, event: Whisper | Shout, message: Answer | Fault) -> None:
        id = message.id ^ self._mask
        asked = self._asked.get(id)
        if asked is None or asked.peer != event.peer:
            return
        del self._asked[id]
        if isinstance(message, Answer):
            try:
                self._outbox.put_call({"type": "answer", "id": id}, plain_frames(event.content[1:]))
            except UsageError as error:
                self.fail(id, str(error))
        else:
            text = f": {message.text}" if message.text else ""
            advice = "" if message.reason in (Reason.BUSY, Reason.RAISED) else self._advice
            self.fail(id, _REASONS[message.reason].format(event.name) + text + advice)

    def _on_ask(self, event: Whisper | Shout, ask: Ask) -> None:
        if not self._admits(event.peer, ask.service):
            self._whisper(event.peer, encode_fault(Fault(ask.id, Reason.UNKNOWN)))
            return
        if self._is_full(len(self._asking)):
            self._whisper(event.peer, encode_fault(Fault(ask.id, Reason.BUSY)))
            return
        self._number += 1
        self._asking[self._number] = _Asking(event.peer, ask.id, ask.left)
        record: Record = {"type": "request", "id": self._number, "peer": event.peer, "name": event.name}
        try:
            self._outbox.put_call({**record, "service": ask.service}, plain_frames(event.content[1:]))
        except UsageError as error:
            self.answer({"id": self._number, "error": str(error)}, ())

    def is_awaited(self, number: int) -> bool:
        """Whether a peer still waits for the guest's answer to this request."""
        return number in self._asking

    def answer(self, record: Record, content: tuple[bytes, ...]) -> None:
        """Send the answer of the guest to the peer that has sent the request. If the request has timed out, the answer
        is dropped."""
        number = record.get("id")
        asking = self._asking.pop(number, None) if type(number) is int else None
        if asking is None:
            return
        if "error" in record:
            error = text_field(record, "error")
            reason = Reason.RAISED if error else Reason.UNKNOWN
            self._whisper(asking.peer, encode_fault(Fault(asking.id, reason, "Error", error)))
        else:
            self._whisper(asking.peer, encode_answer(asking.id), *content)
