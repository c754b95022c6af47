"""The protocol by which two nodes (the two "ends") agree to examine the network path between them.

The requesting node retransmits its request until the other node has finished its part. Each request contains the
requester's report, and each reply says how far the other node has got:

    {"ask": id, "seconds": 2.0, "end": report}
    {"answer": id, "state": "working" | "done" | "busy" | "closed", "end": report}

If the two nodes are not connected, a third node can forward for them. The field ``to`` of a request has the name, UUID
or address of its target, and the field ``back`` of a reply has the UUID of the requester. Requests may come from
unknown senders, so messages and examinations are rate-limited.

A survey asks a node for the list of its peers; see ``views``:

    {"survey": id}
    {"answer": id, "end": report, "links": [link, ...]}

All these messages can be source-routed over several nodes. ``route`` then lists the remaining hops, and ``trail`` the
hops so far, which the reply takes in reverse. A node with address rules or a scope forwards nothing. If a survey
reaches it over several hops, it replies only that it has this restriction.

A node takes part, asks and forwards only for the peers that it admits. A secured node tells other nodes only that it is
secured. Any other node that is not open replies to a request without a connection only that it is there:

    {"answer": id, "state": "unpaired"}

If the request names a paired ``key``, that reply also has the node's own ``key``, a ``proof`` and a ``cookie``. The
requester checks the proof, and only then adds its report and its own proof to the request.
"""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.doctor.messages import (
    ANYONE,
    Cookie,
    Knock,
    decode_letter,
    decode_small,
    encode_cookie,
    encode_json,
    encode_letter,
    name_tag,
    read_json,
)
from zyre.doctor.proofs import PairedProofs, is_proof
from zyre.doctor.report import EndReport, read_texts
from zyre.doctor.views import GUARDED, View
from zyre.errors import DecodeError, InvalidPeer
from zyre.identity import PeerId
from zyre.services.machine import Frames, ServiceMachine
from zyre.support.default_names import without_host
from zyre.wire.services import DIAGNOSIS

__all__ = ["MAX_ROUTE_HOPS", "DiagnosisMachine", "Prover", "Task"]

#: A function that takes a challenge, and returns a proof that this node knows the cluster's secret. A node without a
#: secret has no such function.
Prover = Callable[[bytes], bytes]

#: Rate limits: the messages that a node answers or forwards per second, the examinations that it begins per minute, and
#: the examinations that run at the same time. One examination takes about ten messages.
_MAX_MESSAGES_PER_SECOND: Final = 40
_MAX_EXAMINATIONS_PER_MINUTE: Final = 12
_MAX_RUNNING_EXAMINATIONS: Final = 2
#: We keep the result of an examination for ``_KEEP_RESULT_SECONDS`` seconds, so that the requester can fetch it. After
#: a knock with a valid cookie (see ``messages``), the beacon port accepts requests for ``_OPEN_PORT_SECONDS`` seconds.
_KEEP_RESULT_SECONDS: Final = 20.0
_OPEN_PORT_SECONDS: Final = 8.0
#: Maximum number of stored results that doctors on other computers have sent us.
_MAX_RESULTS: Final = 8
_MIN_EXAMINATION_SECONDS, _MAX_EXAMINATION_SECONDS = 0.5, 6.0
#: A cookie is valid for at least this number of seconds, and for at most twice this number.
_COOKIE_PERIOD: Final = 30.0
#: Maximum number of hops of a routed message. It exceeds the maximum number of relays, so that the doctor can find and
#: report a node that would need too many relays.
MAX_ROUTE_HOPS: Final = 6
#: Maximum size of a peer's message, in bytes. The reply to a survey fits even if it lists the maximum number of peers.
_MAX_MESSAGE_BYTES: Final = 64_000

Source = tuple[str, int]


class Task(NamedTuple):
    """An examination that this end has to carry out, because another node has asked for it."""

    examination: bytes
    mine: EndReport
    other: EndReport
    seconds: float


@dataclass(slots=True)
class _Job:
    until: float
    report: EndReport
    is_done: bool = False


class Allowance:
    """A fixed-window rate limiter: allows ``most`` events in each window of ``period`` seconds."""

    def __init__(self, most: int, period: float) -> None:
        self._most, self._period = most, period
        self._since, self._count = -NEVER, 0

    def take(self, now: float) -> bool:
        if now >= self._since + self._period:
            self._since, self._count = now, 0
        self._count += 1
        return self._count <= self._most


class DiagnosisMachine(ServiceMachine):
    """Replies to other nodes' requests for an examination, and collects the replies to this node's own requests.

    ``find`` looks up a connected peer by its name, UUID or address. ``describe`` returns this node's current report
    about itself. ``key`` is the HMAC key for cookies. ``view`` returns the list of this node's peers; its argument is
    the neighbour through which the survey arrived. A node that is neither ``secured`` nor ``is_open`` needs ``proofs``
    to take part with a node that is not connected.
    """

    service = DIAGNOSIS

    def __init__(
        self,
        identity: PeerId,
        name: str,
        key: bytes,
        find: Callable[[str], PeerId | None],
        describe: Callable[[], EndReport],
        view: Callable[[PeerId], View],
        *,
        secured: bool = False,
        prove: Prover | None = None,
        proofs: PairedProofs | None = None,
        is_open: bool = True,
    ) -> None:
        super().__init__()
        self.tasks: list[Task] = []
        """New examinations. The caller carries them out, and then calls ``finish``."""
        self.datagrams: list[tuple[bytes, Source]] = []
        """Datagrams to send from the beacon port."""
        self.open_until = -NEVER
        """The time until which the beacon port must accept requests for an examination."""
        self.answers: dict[bytes, list[dict[str, Any]]] = {}
        """The replies to this node's own requests, by the id of the request. Replies with an id that isn't here are
        dropped.
        """
        self.results: list[tuple[EndReport, EndReport]] = []
        """Results that the command ``zyre doctor`` has sent from another node: the report of that node, and the report
        of this one.
        """
        self._name, self._key, self._find, self._describe = name, key, find, describe
        self._view = view
        self.abstention = ""
        """Why this node currently neither relays nor uses relays; see ``EndReport.abstention``. Empty if it does."""
        self._tags = (ANYONE, name_tag(name), name_tag(without_host(name)), name_tag(str(identity)))
        self._secured, self._prove = secured, prove
        self._proofs, self._is_open = proofs, is_open
        self._peers: set[PeerId] = set()
        self._jobs: dict[bytes, _Job] = {}
        self._messages = Allowance(_MAX_MESSAGES_PER_SECOND, 1.0)
        self._examinations = Allowance(_MAX_EXAMINATIONS_PER_MINUTE, 60.0)

    # -- connected peers ---------------------------------------------------------------------------------------------

    def follow(self, peers: Iterable[PeerId]) -> None:
        """Set the connected peers that can and may take part in examinations. Messages of others are ignored."""
        self._peers = set(peers)

    def ask(self, question: dict[str, Any], target: str) -> None:
        """Send a request to ``target``. If it is not a connected peer, ask up to eight peers to forward the request."""
        peer = self._find(target)
        if peer in self._peers:
            self.send(peer, encode_json(question))
            return
        for third in sorted(self._peers)[:8]:
            self.send(third, encode_json({**question, "to": target}))

    def send_along(self, route: Sequence[str], message: dict[str, Any]) -> None:
        """Send a message to the last node of a route, through the others."""
        self._forward(PeerId.parse(route[0]), {**message, "route": route[1:]})

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        if peer not in self._peers:
            return
        is_allowed = self._messages.take(now)
        if not is_allowed and not self.answers:
            return
        try:
            message = read_json(bytes(frames[0]), _MAX_MESSAGE_BYTES)
            if not is_allowed:  # over the rate limit, still accept replies: in a survey, all peers reply at once
                self.on_answer(message)
            elif "route" in message:
                self._on_routed(peer, message, now)
            elif "ask" in message:
                self._on_request(peer, message, now)
            elif isinstance(back := message.pop("back", None), str):
                self._forward(PeerId.parse(back), {**message, "through": True})
            else:
                self.on_answer(message)
        except DecodeError, InvalidPeer:
            pass  # an invalid message, perhaps from a later version

    def _on_routed(self, peer: PeerId, message: dict[str, Any], now: float) -> None:
        route, trail = read_texts(message["route"]), (str(peer), *read_texts(message.get("trail", [])))
        is_guarded = self.abstention in GUARDED
        if len(route) + len(trail) > MAX_ROUTE_HOPS:
            return
        if route:
            if not is_guarded:
                self.send_along(route, {**message, "trail": trail})
        elif "survey" in message:
            view = self._view(peer) if len(trail) == 1 else self._far_view(peer)
            self.send_along(trail, {"answer": _examination(message["survey"]).hex(), **view.record()})
        elif "ask" not in message:
            self.on_answer(message)
        elif not is_guarded or len(trail) == 1:
            self.send_along(trail, self.answer(message, now))

    def _far_view(self, neighbour: PeerId) -> View:
        """Return our reply to a survey that has come over several hops, from a node that may not be our peer.

        The reply leaves out the joined hosts and the nodes behind NATs. If this node is restricted to loopback, a scope
        or certain addresses, it reveals only that restriction.
        """
        end, links = self._view(neighbour)
        if end.local or self.abstention in GUARDED:
            return View(EndReport(local=end.local, abstention=self.abstention), {})
        return View(replace(end, joins=(), hidden=()), links)

    def _on_request(self, peer: PeerId, question: dict[str, Any], now: float) -> None:
        target, asker = question.pop("to", None), question.pop("from", None)
        if self.abstention in GUARDED and (target, asker) != (None, None):
            return
        if isinstance(target, str):
            wanted = self._find(target)
            if wanted in self._peers and wanted != peer:
                self._forward(wanted, {**question, "from": str(peer)})
                self.send(peer, encode_json({"answer": question["ask"], "state": "seen", "by": self._name}))
            return
        answer = self.answer(question, now)
        if isinstance(asker, str):
            answer["back"] = asker
        self.send(peer, encode_json(answer))

    def _forward(self, peer: PeerId | None, message: dict[str, Any]) -> None:
        if peer is not None and peer in self._peers:
            self.send(peer, encode_json(message))

    def on_answer(self, answer: dict[str, Any]) -> None:
        """Store a reply if this node is waiting for it. Otherwise drop it."""
        waiting = self.answers.get(_examination(answer.get("answer")))
        if waiting is not None and len(waiting) < _MAX_MESSAGES_PER_SECOND:
            waiting.append(answer)

    # -- requests for an examination ---------------------------------------------------------------------------------

    def answer(self, question: dict[str, Any], now: float) -> dict[str, Any]:
        """Return the reply to a cluster member's request. The first request with a new id starts the examination, and
        retransmissions get its current state. Raises DecodeError.
        """
        examination = _examination(question.get("ask"))
        answer: dict[str, Any] = {"answer": examination.hex()}
        self._jobs = {known: job for known, job in self._jobs.items() if now < job.until}
        job = self._jobs.get(examination)
        if job is None:
            seconds = question.get("seconds")
            if (
                not isinstance(seconds, (int, float))
                or not _MIN_EXAMINATION_SECONDS <= seconds <= _MAX_EXAMINATION_SECONDS
            ):
                raise DecodeError("an examination has no valid duration")
            other = EndReport.parse(question.get("end"))
            if sum(
                not job.is_done for job in self._jobs.values()
            ) >= _MAX_RUNNING_EXAMINATIONS or not self._examinations.take(now):
                return {**answer, "state": "busy"}
            job = self._jobs[examination] = _Job(now + seconds + _KEEP_RESULT_SECONDS, self._describe())
            self.tasks.append(Task(examination, job.report, other, float(seconds)))
        return {**answer, "state": "done" if job.is_done else "working", "end": job.report.record()}

    def finish(self, examination: bytes, report: EndReport) -> None:
        """Store the result of an examination. The other node gets it in reply to its next retransmitted request."""
        if (job := self._jobs.get(examination)) is not None:
            job.report, job.is_done = report, True

    # -- datagrams and connections of strangers ----------------------------------------------------------------------

    def receive_datagram(self, data: bytes, source: Source, now: float) -> None:
        """Handle a UDP datagram from a node that may not be connected to us: a knock, which asks for a cookie or echoes
        one; a request with a valid cookie; or the result of another doctor. Other datagrams are ignored.
        """
        try:
            letter = decode_letter(data)
            if letter is None:
                if isinstance(knock := decode_small(data), Knock) and knock.wanted in self._tags:
                    self._on_knock(knock, source, now)
            elif "result" in letter:
                self._on_result(letter)
            elif self._messages.take(now) and self._is_cookie(bytes.fromhex(str(letter["cookie"])), source, now):
                self.datagrams.append((encode_letter(self.answer_stranger(letter, now, source)), source))
        except DecodeError, KeyError, ValueError:
            pass

    def _on_result(self, message: dict[str, Any]) -> None:
        """Keep the result of another node that has examined the path to this node. The result is dropped unless this
        node is also examining a path.
        """
        examination = _examination(message["result"])
        if self.answers and len(self.results) < _MAX_RESULTS and self._is_proven(message, examination):
            self.results.append((EndReport.parse(message.get("there")), EndReport.parse(message.get("here"))))

    def _is_mine(self, question: dict[str, Any]) -> bool:
        """Whether a request is addressed to this node. All nodes on a computer share the UDP port, so it may not be."""
        return "ask" in question and str(question.get("tag")) in [tag.hex() for tag in self._tags]

    def _on_knock(self, knock: Knock, source: Source, now: float) -> None:
        if self._is_cookie(knock.cookie, source, now):
            self.open_until = now + _OPEN_PORT_SECONDS
            return
        if not self._messages.take(now):
            return
        proof = bytes(16) if self._prove is None else self._prove(b"cookie" + knock.examination)[:16]
        cookie = Cookie(knock.examination, self._cookie(source, now), self._secured, proof)
        self.datagrams.append((encode_cookie(cookie), source))

    def _cookie(self, source: Source, now: float) -> bytes:
        told = f"{source[0]} {now // _COOKIE_PERIOD}".encode()
        return hmac.digest(self._key, told, hashlib.sha256)[:8]

    def _is_cookie(self, cookie: bytes, source: Source, now: float) -> bool:
        return any(hmac.compare_digest(cookie, self._cookie(source, at)) for at in (now, now - _COOKIE_PERIOD))

    def answer_stranger(self, question: dict[str, Any], now: float, source: Source = ("", 0)) -> dict[str, Any]:
        """Return the reply to a request that did not arrive over a connection between peers. Raises DecodeError.

        A secured node takes part only if the request proves that the sender knows the cluster's secret. Even then it
        leaves its name, UUID and computer id out, because the reply is not encrypted. ``source`` is the address of a
        datagram.
        """
        if not self._is_mine(question):
            raise DecodeError("the question is for another node")
        examination = _examination(question.get("ask"))
        if not self._is_proven(question, examination):
            return {"answer": examination.hex(), "state": "closed"}
        is_served = self._secured or (self._is_open and "end" in question) or self._is_paired(question, source, now)
        if not is_served:
            return self._unpaired(question, source, now)
        answer = self.answer(question, now)
        for name in ("name", "uuid", "computer") if self._secured else ():
            answer.get("end", {}).pop(name, None)
        return answer

    def _is_paired(self, question: dict[str, Any], source: Source, now: float) -> bool:
        """Whether a request proves that it comes from a paired computer. The proof covers a cookie, so it expires."""
        examination, key, given = _examination(question["ask"]), question.get("key"), question.get("proof")
        return self._proofs is not None and any(
            is_proof(given, self._proofs.prove(key, b"question", examination + self._cookie(source, at)))
            for at in (now, now - _COOKIE_PERIOD)
        )

    def _unpaired(self, question: dict[str, Any], source: Source, now: float) -> dict[str, Any]:
        examination = _examination(question["ask"])
        answer = {"answer": examination.hex(), "state": "unpaired"}
        if self._proofs is not None and (proof := self._proofs.prove(question.get("key"), b"answer", examination)):
            answer |= {"key": self._proofs.key, "proof": proof, "cookie": self._cookie(source, now).hex()}
        return answer

    def _is_proven(self, message: dict[str, Any], examination: bytes) -> bool:
        """Whether the message proves that its sender knows our secret. Always True if this node is not secured.

        The proof covers the cookie, which is tied to the sender's address. So another computer cannot replay a request.
        """
        if not self._secured:
            return True
        proven = b"question" + examination + str(message.get("cookie", "")).encode("ascii", "replace")
        wanted = "" if self._prove is None else self._prove(proven).hex()
        return is_proof(message.get("proof"), wanted)


def _examination(text: object) -> bytes:
    """Read the id of an examination. Raises DecodeError."""
    try:
        examination = bytes.fromhex(text) if isinstance(text, str) else b""
    except ValueError:
        examination = b""
    if len(examination) != 8:
        raise DecodeError("a message names no examination")
    return examination
