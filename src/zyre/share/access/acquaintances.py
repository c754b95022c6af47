"""Keeps a computer out of a shared folder in an open cluster until a person has accepted it, and stores the answer."""

from __future__ import annotations

import hmac
import logging
import queue
import secrets
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias

from zyre.calls import requests
from zyre.engine.security.secured_marks import FOLDER_MARK
from zyre.errors import CallError, NodeStopped
from zyre.events import Exit, Join, Leave
from zyre.files.link.patience import Patience
from zyre.services.circles import circles_of
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.share.access.credentials import MOST_TICKETS, digest_of_ticket, proof_of
from zyre.share.own_node import GROUP
from zyre.share.wire import SERVICE, Question, encode_question
from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.folders.marks import CONTROL

if TYPE_CHECKING:
    from zyre.identity import PeerId
    from zyre.roster import Peer

__all__ = ["Acquaintances", "Answer", "Answers", "Ask"]

#: Asks a person about a peer, and tells whether an accepted computer had its name. Returns None without an answer.
Ask: TypeAlias = Callable[["Peer", bool], bool | None]

_TITLE: Final = "zyre folder computers 1"
#: First and longest timeout of a request, and the pause before it is repeated, in seconds.
_TIMEOUT: Final = 5.0
_LONGEST_TIMEOUT: Final = 20.0
_RETRY: Final = 0.5

_log = logging.getLogger("zyre")


class Answer(NamedTuple):
    """A person's decision about a computer. ``key`` is hexadecimal; see ``zyre.share.access.credentials``."""

    key: str
    name: str
    is_accepted: bool


class Answers:
    """The stored answers of a folder, by the digests of their tickets. All methods may raise OSError."""

    def __init__(self, folder: Path) -> None:
        self._control = folder / CONTROL
        self._path, self._asks = self._control / "computers", self._control / "asks"
        self.known: dict[str, Answer] = {}

    def is_needed(self, *, can_ask: bool) -> bool:
        """Whether the folder keeps strangers out. It does not if it has been open to them before it could ask, or if it
        has not asked yet and cannot now."""
        has_been_open = (self._control / "index").exists() and not (self._control / FOLDER_MARK).exists()
        return self._path.exists() or (can_ask and (self._asks.exists() or not has_been_open))

    def load(self) -> None:
        """Read the answers. From now on, the folder asks whenever it can."""
        self._control.mkdir(exist_ok=True)
        self._asks.touch()
        rows = read_records(self._path, _TITLE, loss="some computers count as strangers", remedy="Accept them again")
        self.known = {digest: Answer(*row) for digest, row in (rows or {}).items()}

    def save(self, known: dict[str, Answer]) -> None:
        """Replace the answers. If the disk fails, they hold for this run."""
        self.known = dict(list(known.items())[-MOST_TICKETS:])
        self._control.mkdir(exist_ok=True)
        write_records(self._path, _TITLE, self.known)


class _Visit(NamedTuple):
    """One stay of a peer in the folder's group. After its end, another node may use the same uuid."""

    peer: PeerId


class Acquaintances:
    """Guards the folder ``name`` of a started node, from before it is shared until the node stops. ``ask`` is called in
    a thread. Without it, only accepted computers come in."""

    def __init__(self, node: ServiceNode, name: str, answers: Answers, ask: Ask | None = None) -> None:
        self._node, self._name, self._group, self._answers, self._ask = node, name, GROUP + name, answers, ask
        self._circles = circles_of(node)
        self._patience = Patience()
        self._visits: dict[PeerId, _Visit] = {}
        self._admitted: set[PeerId] = set()
        self._arrived: queue.SimpleQueue[_Visit | None] = queue.SimpleQueue()
        self._strangers: queue.SimpleQueue[_Visit | None] = queue.SimpleQueue()
        """These wait in a queue of their own, so that an open question does not delay known computers."""
        self._circles.limit(self._group)
        runtime_of(node).host.subscribe(self, lambda machine: None)
        for peer in node.peers.in_group(self._group):
            self._begin(peer.uuid)
        for waiting, step in ((self._arrived, self._recognise), (self._strangers, self._meet)):
            threading.Thread(target=self._work, args=(waiting, step), name="zyre-share", daemon=True).start()

    # -- called by the node, under its lock -----------------------------------------------------------------------

    def begin(self, answer: None) -> None:
        """Do nothing. The node calls this when this object subscribes to its events."""

    def hear(self, events: list[Any]) -> None:
        """Follow the members of the group."""
        for event in events:
            if isinstance(event, Join) and event.group == self._group:
                self._begin(event.peer)
            elif isinstance(event, Exit) or (isinstance(event, Leave) and event.group == self._group):
                self._visits.pop(event.peer, None)
                self._admitted.discard(event.peer)
                self._circles.limit(self._group, frozenset(self._admitted))

    def ended(self, defect: BaseException | None) -> None:
        self._arrived.put(None)
        self._strangers.put(None)

    def _begin(self, peer: PeerId) -> None:
        self._visits[peer] = visit = _Visit(peer)
        self._arrived.put(visit)

    # -- threads --------------------------------------------------------------------------------------------------

    def _work(self, waiting: queue.SimpleQueue[_Visit | None], step: Callable[[_Visit, Peer], None]) -> None:
        with suppress(NodeStopped):
            while (visit := waiting.get()) is not None:
                peer = self._node.peers.get(visit.peer)
                try:
                    if peer is not None and self._visits.get(visit.peer) is visit:
                        step(visit, peer)
                except CallError:
                    time.sleep(_RETRY)
                    waiting.put(visit)

    def _request(self, visit: _Visit, question: Question) -> tuple[bytes, ...]:
        ask = partial(requests.request, runtime_of(self._node).calls, visit.peer, SERVICE, (encode_question(question),))
        return self._patience.request(ask, _TIMEOUT, _LONGEST_TIMEOUT).content

    def _answer_for(self, visit: _Visit) -> Answer | None:
        known, nonce = self._answers.known, secrets.token_hex(16)
        proofs = self._request(visit, Question("prove", self._name, nonce, digests=tuple(known))) if known else ()
        for answer, proof in zip(known.values(), proofs, strict=False):
            if hmac.compare_digest(proof, proof_of(bytes.fromhex(answer.key), nonce, self._node.uuid, visit.peer)):
                return answer
        return None

    def _recognise(self, visit: _Visit, peer: Peer) -> None:
        answer, named = self._answer_for(visit), f"{peer.name} at {peer.address}"
        if answer is None and self._ask is not None:
            self._strangers.put(visit)
        elif answer is None:
            remedy = "To accept it, run this command once at a terminal"
            _log.warning("%s is kept out of %r, which has never met it. %s", named, self._name, remedy)
        elif answer.is_accepted:
            self._admit(visit)
        else:
            _log.warning("%s is kept out of %r, as you have decided. --ask-again changes that", named, self._name)

    def _meet(self, visit: _Visit, peer: Peer) -> None:
        assert self._ask is not None
        if self._answer_for(visit) is not None:  # it has come back while the question about it was open
            self._arrived.put(visit)
            return
        ticket = secrets.token_hex(32)
        key = b"".join(self._request(visit, Question("key", self._name, ticket)))[:32]
        if self._visits.get(visit.peer) is not visit:
            return
        self._store({})  # even if the question gets no answer, a later script keeps this computer out
        is_namesake = any(known.is_accepted and known.name == peer.name for known in self._answers.known.values())
        if (is_accepted := self._ask(peer, is_namesake)) is None:
            return
        if key:
            self._store({digest_of_ticket(ticket): Answer(key.hex(), peer.name, is_accepted)})
        else:
            _log.warning("the answer holds until %s leaves, because it has an earlier version of zyre", peer.name)
        if is_accepted:
            self._admit(visit)

    def _store(self, answers: dict[str, Answer]) -> None:
        try:
            self._answers.save(self._answers.known | answers)
        except OSError as error:
            _log.warning("answers hold only for this run, because they cannot be stored: %s", error.strerror)

    def _admit(self, visit: _Visit) -> None:
        with runtime_of(self._node).host.calling("share"):
            if self._visits.get(visit.peer) is visit:
                self._admitted.add(visit.peer)
                self._circles.limit(self._group, frozenset(self._admitted))
