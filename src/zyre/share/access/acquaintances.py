"""Keeps unknown computers out of a shared folder in an open cluster until a user has accepted them.

The user's decision is stored, and the computer is recognized later by a key (trust on first use, or TOFU).
"""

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

from zyre.engine.security.secured_marks import FOLDER_MARKER
from zyre.errors import CallError, NodeStopped
from zyre.events import Exit, Join, Leave
from zyre.files.link.adaptive_timeout import AdaptiveTimeout
from zyre.peer_versions import speaks_other_protocol
from zyre.requests import outgoing_requests
from zyre.services.circles import circles_of
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.share.access.credentials import MAX_TICKETS, digest_of_ticket, proof_of
from zyre.share.own_node import GROUP
from zyre.share.wire import SERVICE, ShareRequest, encode_request
from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.folders.marks import CONTROL

if TYPE_CHECKING:
    from zyre.identity import PeerId
    from zyre.roster import Peer

__all__ = ["Acquaintances", "Answer", "Answers", "Ask"]

#: A function that asks the user whether to accept a peer. Its second argument says whether an accepted computer has the
#: same name. It returns None if the user gives no answer.
Ask: TypeAlias = Callable[["Peer", bool], bool | None]

_TITLE: Final = "zyre folder computers 1"
#: In seconds: the initial and the maximum timeout of a request, and the delay before a failed request is retried.
_REQUEST_TIMEOUT: Final = 5.0
_MAX_REQUEST_TIMEOUT: Final = 20.0
_RETRY_DELAY: Final = 0.5

_log = logging.getLogger("zyre")


class Answer(NamedTuple):
    """A person's decision about a computer. ``key`` is hexadecimal; see ``zyre.share.access.credentials``."""

    key: str
    name: str
    is_accepted: bool


class Answers:
    """The user's stored decisions about other computers, by the digests of their tickets (see ``credentials``). All
    methods may raise OSError.
    """

    def __init__(self, folder: Path) -> None:
        self._control = folder / CONTROL
        self._path, self._asks = self._control / "computers", self._control / "asks"
        self.known: dict[str, Answer] = {}

    def is_needed(self, *, can_ask: bool) -> bool:
        """Whether unknown computers must be kept out of this folder.

        This is always true if the user has stored decisions about computers. Without any, it is true only if the user
        can be asked now (``can_ask``). A folder that has so far been shared with everyone, without questions, stays
        open.
        """
        has_been_open = (self._control / "index").exists() and not (self._control / FOLDER_MARKER).exists()
        return self._path.exists() or (can_ask and (self._asks.exists() or not has_been_open))

    def load(self) -> None:
        """Read the stored decisions, and record that this folder asks about unknown computers from now on."""
        self._control.mkdir(exist_ok=True)
        self._asks.touch()
        rows = read_records(self._path, _TITLE, loss="some computers count as strangers", remedy="Accept them again")
        self.known = {digest: Answer(*row) for digest, row in (rows or {}).items()}

    def save(self, known: dict[str, Answer]) -> None:
        """Replace the stored decisions. If they cannot be written, they still apply until the program ends."""
        self.known = dict(list(known.items())[-MAX_TICKETS:])
        self._control.mkdir(exist_ok=True)
        write_records(self._path, _TITLE, self.known)


class _Visit(NamedTuple):
    """One period in which a peer is in the folder's group. Decisions are tied to this object and not to the uuid,
    because another node may join with the same uuid later.
    """

    peer: PeerId


class Acquaintances:
    """Controls which peers may use the shared folder ``name``. Create it on a started node, before sharing the folder.

    ``ask`` is called in a separate thread for each unknown computer. Without ``ask``, only computers that were accepted
    earlier are admitted.
    """

    def __init__(self, node: ServiceNode, name: str, answers: Answers, ask: Ask | None = None) -> None:
        self._node, self._name, self._group, self._answers, self._ask = node, name, GROUP + name, answers, ask
        self._circles = circles_of(node)
        self._adaptive_timeout = AdaptiveTimeout()
        self._visits: dict[PeerId, _Visit] = {}
        self._admitted: set[PeerId] = set()
        self._arrived: queue.SimpleQueue[_Visit | None] = queue.SimpleQueue()
        self._strangers: queue.SimpleQueue[_Visit | None] = queue.SimpleQueue()
        """Unknown computers have a separate queue, so that known ones are not delayed while the user is being asked."""
        self._circles.limit(self._group)
        runtime_of(node).host.subscribe(self, lambda machine: None)
        for peer in node.peers.in_group(self._group):
            self._begin(peer.uuid)
        for waiting, step in ((self._arrived, self._recognise), (self._strangers, self._ask_user)):
            threading.Thread(target=self._work, args=(waiting, step), name="zyre-share", daemon=True).start()

    # -- called by the node, under its lock -----------------------------------------------------------------------

    def begin(self, answer: None) -> None:
        """Do nothing. This method exists only because the node calls ``begin`` on each new subscriber to its events."""

    def on_events(self, events: list[Any]) -> None:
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
                    if peer is not None and self._visits.get(visit.peer) is visit and not speaks_other_protocol(peer):
                        step(visit, peer)
                except CallError:
                    time.sleep(_RETRY_DELAY)
                    waiting.put(visit)

    def _request(self, visit: _Visit, request: ShareRequest) -> tuple[bytes, ...]:
        ask = partial(
            outgoing_requests.request, runtime_of(self._node).calls, visit.peer, SERVICE, (encode_request(request),)
        )
        return self._adaptive_timeout.request(ask, _REQUEST_TIMEOUT, _MAX_REQUEST_TIMEOUT).content

    def _answer_for(self, visit: _Visit) -> Answer | None:
        known, nonce = self._answers.known, secrets.token_hex(16)
        proofs = self._request(visit, ShareRequest("prove", self._name, nonce, digests=tuple(known))) if known else ()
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

    def _ask_user(self, visit: _Visit, peer: Peer) -> None:
        assert self._ask is not None
        # A computer is queued twice if it leaves and rejoins while the user is being asked about it. If the user has
        # decided by now, use that decision instead of asking again.
        if self._answer_for(visit) is not None:
            self._arrived.put(visit)
            return
        ticket = secrets.token_hex(32)
        key = b"".join(self._request(visit, ShareRequest("key", self._name, ticket)))[:32]
        if self._visits.get(visit.peer) is not visit:
            return
        # Create the file of decisions now. Then a later run that cannot ask, such as a script, keeps this computer out
        # even if the user never answers.
        self._store({})
        is_namesake = any(known.is_accepted and known.name == peer.name for known in self._answers.known.values())
        if (is_accepted := self._ask(peer, is_namesake)) is None:
            return
        if key:
            self._store({digest_of_ticket(ticket): Answer(key.hex(), peer.name, is_accepted)})
        else:
            _log.warning("the answer holds until %s leaves, because it has sent no key to recognise it by", peer.name)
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
