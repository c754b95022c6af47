"""Handles the requests and replies of one node. The application does not see their messages as events.

The node's lock is held while a received message is handled, so the handler itself sends nothing. A reply wakes the
thread or task that waits for it. Services run in worker threads, which start on demand and end when they are idle, or
in the event loop of an AsyncNode. The node's watchdog checks the requests while any are open.

If a thread needs the node's lock and the lock of this module, it must take the node's lock first.

A service may be defined again, for example when a notebook's cell runs twice. Calls that have begun then finish with
the old function. If the function is a lambda, a method or a nested function, the replacement logs a warning, because
different functions of these kinds can have the same name.
"""

from __future__ import annotations

import logging
import math
import threading
from collections import Counter, deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from numbers import Real
from typing import TYPE_CHECKING, Any, Final

from zyre.config import Limits
from zyre.core.effects import ReportRefusal
from zyre.core.host import Closed, Host, Parker, ThreadKilled, Waker, why_ended
from zyre.core.messaging.bundles import ReceivedBundle
from zyre.core.messaging.outcome import Outcome
from zyre.engine.pairing.advice import remedy_for
from zyre.errors import DecodeError, ForkedNodeError, InvalidConfig, NodeStopped, NoSuchService, ServiceError, ZyreError
from zyre.events import Enter, Exit, Leave, Shout, Whisper
from zyre.identity import NamedPeer, PeerId
from zyre.large_content import frames_of
from zyre.payload import Codec, codec_of, encode_frames, encode_objects
from zyre.peer_versions import speaks_other_protocol, upgrade_advice
from zyre.requests.admission import CLOSED, choosable
from zyre.requests.incoming_requests import Job, Service, Serving
from zyre.requests.nested_requests import current_call, headers_of_nested_request, take_call_ids
from zyre.requests.open_streams import Streams
from zyre.requests.pending import Asking, Inquiry
from zyre.requests.readable import readable
from zyre.requests.silent_peers import SilentPeers
from zyre.requests.stuck_calls import StuckCalls
from zyre.requests.too_large import LateReply, refused_reply, refused_request
from zyre.requests.tracing import begin_request, serving
from zyre.requests.values import Failure, Request, StreamReply
from zyre.requests.wire import (
    MAGIC,
    NOT_PAIRED,
    Answer,
    Ask,
    Cancel,
    Credit,
    End,
    Fault,
    Item,
    Reason,
    Stream,
    decode,
    encode_answer,
    encode_cancel,
    encode_fault,
    pack_ask,
    without_middle,
)
from zyre.roster import Peer, Roster
from zyre.support.friend_advice import paired_only_for
from zyre.support.plain_text import text_of
from zyre.support.refusal_log import RefusalLog
from zyre.support.system.definitions import Definition
from zyre.valid_names import check_service
from zyre.waiting.watchdog import Watchdog

if TYPE_CHECKING:
    from zyre.requests.async_services import Runner

__all__ = ["Calls", "require_count"]

#: Time in seconds after which an idle worker thread ends.
_WORKER_IDLE_TIMEOUT = 5.0
#: An event loop gets requests faster if it reads the sockets itself, but taking them over from the node's thread costs
#: time. So it does that only while requests arrive at most this many seconds apart.
_MAX_BURST_INTERVAL: Final = 0.005

#: Exponential backoff for a request that a peer has refused as busy, in seconds: the first retry delay, which doubles
#: with each attempt, and the maximum delay.
_FIRST_RETRY_DELAY: Final = 0.02
_MAX_RETRY_DELAY: Final = 0.5

#: If a service blocks its whole process for long, the caller's node may consider this node gone, and drop an ordinary
#: reply. So a reply that has taken at least this many seconds is sent as a reliable message. A shorter silence never
#: makes a node count as gone.
_LATE_REPLY_SECONDS: Final = 2.0

#: If a caller refuses a reply as too large, the warning in the log should name the service. For that purpose, this many
#: recent replies are remembered.
_MAX_REMEMBERED_REPLIES: Final = 256
#: Maximum number of frames in a reliable message.
_MAX_RELIABLE_FRAMES: Final = 65535

#: A function counts as quick if its last call took at most this many seconds. Waking a thread would take as long.
_MAX_QUICK_SECONDS: Final = 0.0001

_STOPPING: Final = "is stopping"
#: The ``kind`` of the ServiceError that a caller with another protocol gets.
_OTHER_PROTOCOL: Final = "OtherProtocol"
_MAGIC_SIZE: Final = len(MAGIC)

_log = logging.getLogger("zyre")


def require_count(name: str, count: object, what: str) -> None:
    """Raise InvalidConfig unless the argument ``name`` is a number of at least 1. ``what`` says in the error what is
    counted."""
    if not isinstance(count, Real) or not float(count) >= 1:
        raise InvalidConfig(f"{name} is {count!r}; it must be the number of {what}, 1 or more")


def next_backoff(delay: float) -> float:
    """Return the next backoff delay in seconds for a refused request, given the previous delay."""
    return min(2 * delay, _MAX_RETRY_DELAY)


class Calls:
    """The services of one node, and its requests to other nodes. ``runner`` runs coroutine functions; only an AsyncNode
    has one."""

    def __init__(self, host: Host, limits: Limits, watchdog: Watchdog, runner: Runner | None = None) -> None:
        self.host = host
        self.identity = host.machine.identity
        self.runner = runner
        self.counts: Counter[str] = Counter()
        self._limits = limits
        self._refusal_log = RefusalLog(host.call_soon)
        self._mutex = threading.Lock()
        self._asking = Asking()
        self._silent = SilentPeers(host, self._awaits, self._on_gone)
        self._serving = Serving(limits)
        self.streams = Streams(self, limits)
        self._definitions: dict[str, Definition] = {}
        self._has_thread_services = False
        self._attended_at = -math.inf
        self._watchdog = watchdog
        self._stuck = StuckCalls(self._serving, self.identity)
        self._is_watched = False
        self._received_at_check = 0
        self._is_finishing = False
        """Whether the node is about to stop, so that it accepts no more requests."""
        self.needed_to_end: set[str] = set()
        """The services that an ending node still offers, because it needs them to finish its own work."""
        self.after_end: list[Callable[[], object]] = []
        """Called when the node has stopped."""
        self._stopped = False
        self._defect: BaseException | None = None
        self._idle: list[Parker] = []
        self._is_worker_coming = False
        """Whether a worker thread has been woken or started, but has not yet checked for work. No further worker is
        woken in that time. Each worker that takes a request wakes the next one if needed, so a burst of quick requests
        uses only a few threads."""
        self._is_burst = False
        """Whether requests or replies are arriving several at a time. Further threads would then only compete for the
        GIL, so a worker that takes a request for a quick function wakes no other worker. If that function blocks after
        all, the next read or the end of the burst wakes one."""
        self._is_refusing = False
        """Whether a worker thread is sending refusals. That thread also sends any that are added before it has
        finished, so no second thread is needed."""
        self._refusals: list[tuple[PeerId, Fault]] = []
        self._warnings: list[str] = []
        """Warnings that wait to be logged. The thread that sends the refusals logs them, because a logging handler must
        not run while a lock is held."""
        self.replying: dict[Job, int] = {}
        """The requests that are being served, from the start of their function until their reply is sent. Each value is
        the id of the serving thread, or 0 if a task serves the request."""
        self._last_replies: deque[tuple[PeerId, int, str, str]] = deque(maxlen=_MAX_REMEMBERED_REPLIES)
        """For the latest replies: the caller, the request's id, the service and the caller's name."""
        host.intercept(self)
        host.driver.report_refusals(self.on_refusal)

    # -- services of this node -----------------------------------------------------------------------------------

    def offer(
        self,
        name: str,
        function: Callable[[Request], Any],
        *,
        codec: str | Codec | None = None,
        at_once: int | None = None,
        in_loop: bool = False,
        replace: bool = False,
        open_as: str = CLOSED,
        checks_callers: bool = False,
    ) -> None:
        """Let the admitted peers call ``function`` as the service ``name``. Raises InvalidName, InvalidConfig.

        ``open_as`` opens the service to strangers, as an item of that kind. With ``checks_callers``, the function gets
        the requests of all peers, and must ask ``Trust.admits`` itself.
        """
        if at_once is not None:
            require_count("at_once", at_once, "calls that may run")
        codec = None if codec is None else codec_of(codec)
        service = Service(check_service(name), function, codec, at_once, in_loop, None if checks_callers else open_as)
        definition = Definition(function)
        with self._mutex:
            earlier = None if replace else self._definitions.get(name)
            if earlier is not None and not definition.repeats(earlier):
                raise InvalidConfig(
                    f"this node already has a service {name!r}, which is {earlier}; give {definition} another name, "
                    f"or replace that function with node.service({name!r}, replace=True)"
                )
            self._definitions[name] = definition
            self._serving.offer(service)
            self._has_thread_services |= not in_loop
            has_waiting = bool(self._serving.queues[name].waiting)
            self._call_worker_if_needed()
        if open_as:
            with self.host.calling("open") as driver:
                driver.open_item(open_as, name)
        if has_waiting and in_loop and self.runner is not None:
            self.runner.launch(self)
        if earlier is not None and not definition.is_distinct:
            _log.warning(
                "service %r was defined again: %s replaces %s. If that is intended, add replace=True",
                name,
                definition,
                earlier,
            )

    def offers(self, name: object) -> bool:
        """Whether this node has a service with this name."""
        return isinstance(name, str) and name in self._definitions

    def service_names(self) -> list[str]:
        """The names of this node's services."""
        return list(self._definitions)

    def serves(self, caller: Peer, name: str) -> bool:
        """Whether a peer may call the service of this name, if there is one."""
        queue = self._serving.queues.get(name)
        kind = CLOSED if queue is None else queue.service.kind
        return kind is None or self.host.machine.trust.admits(caller, kind, name)

    def log_refusal(self, caller: Peer) -> None:
        """Log that a caller is not paired, once for each computer. Called with the node's lock held."""
        self._refusal_log.note(caller.name, caller.address, "a request", remedy_for(caller), caller.paired_for)

    def find_caller(self, peer: PeerId) -> Peer | None:
        """A connected node or a guest. Unlike ``host.roster``, this can be used with the node's lock held."""
        machine = self.host.machine
        record = machine.directory.by_id.get(peer) or machine.guests.table.by_id.get(peer)
        return None if record is None else record.to_public()

    def is_exclusive(self, job: Job) -> bool:
        """Whether a running call keeps its slot while it waits for the reply to a nested request. If so, other requests
        for its service cannot use that slot, and a nested request to the same service can deadlock."""
        return self._serving.is_exclusive(job.service)

    def count_wait(self, job: Job, change: int) -> None:
        """Record that a service's function starts (``change`` is +1) or stops (-1) waiting for the reply to a request
        of its own."""
        with self._mutex:
            self._serving.count_wait(job, change)
            self._call_worker_if_needed()

    def rest(self, job: Job) -> None:
        """Let other calls of a service run until the next step of its generator."""
        with self._mutex:
            self._serving.rest(job)
            self._call_worker_if_needed()
        if job.queue.waiting and job.queue.service.in_loop and self.runner is not None:
            self.runner.launch(self)

    def resume(self, job: Job, waker: Waker) -> None:
        """Call ``waker`` when a generator that rests may take its next step."""
        with self._mutex:
            self._serving.resume(job, waker)

    # -- calls to other nodes ------------------------------------------------------------------------------------

    def open(self, service: str, group: str | None = None, quorum: int | None = None) -> Inquiry:
        """Create a request without sending it. The caller must call ``close`` later."""
        with self._mutex:
            inquiry = self._asking.open(service, group, quorum)
            inquiry.stopped = self._stopped
        inquiry.span = begin_request(service, group)
        if inquiry.span is not None:
            inquiry.headers = inquiry.span.headers
        if (outer := current_call.get()) is not None:
            inquiry.headers = {**inquiry.headers, **headers_of_nested_request(*outer)}
        return inquiry

    def first_backoff(self) -> float:
        """Return the first backoff delay in seconds for a refused request. The delay has jitter, so that requests that
        were refused together are not all retried at the same time."""
        return _FIRST_RETRY_DELAY * (1 + self.counts["asked"] % 32 / 32)

    def ask_group(
        self, inquiry: Inquiry, group: str, left: float, content: tuple[bytes, ...], is_open: bool = False
    ) -> None:
        """Send a request to the admitted members of a group; with ``is_open``, to all. For members with full queues or
        another protocol, an error is recorded."""
        host, members = self.host, self.host.roster.in_group(group)
        message = (_encode_request(inquiry, left), *content)
        others = list(filter(speaks_other_protocol, members))
        asked = [peer for peer in choosable(host, members, inquiry.service, is_open) if not speaks_other_protocol(peer)]
        with self._mutex:
            inquiry.expect([(peer.uuid, peer.name) for peer in (*asked, *others)])
            self.counts["asked"] += len(asked)
            for other in others:
                inquiry.fail(other.uuid, _unable(inquiry, other))
        blocked: Sequence[PeerId]
        receivers = host.receivers(group)  # unlike the members, these include the peers that subscribe by pattern
        if not others and len(choosable(host, receivers, inquiry.service, is_open)) == len(receivers):
            _, blocked = host.sending.shout_nowait(group, message)
        else:
            blocked = self._ask_each(asked, receivers, group, message)
        with self._mutex:
            for peer in blocked:
                inquiry.refuse(peer, "reads too slowly: its queue is full")

    def _ask_each(self, asked: list[Peer], receivers: Roster, group: str, message: tuple[bytes, ...]) -> list[PeerId]:
        """Send a request to ``asked``, and to no other receiver of the group's shouts. Returns the peers with full
        queues."""
        sending, wanted = self.host.sending, {peer.uuid for peer in asked}
        # A shout to a node also reaches its guests. If that would be too many, whisper instead.
        mixed = {peer.via or peer.uuid for peer in receivers if peer.uuid not in wanted}
        nodes = dict.fromkeys(peer.via or peer.uuid for peer in asked if (peer.via or peer.uuid) not in mixed)
        outcomes = {node: sending.shout_to_nowait(node, group, message) for node in nodes}
        for peer in asked:
            if (peer.via or peer.uuid) in mixed:
                outcomes[peer.uuid] = sending.whisper_nowait(peer.uuid, message)
        return [peer for peer, outcome in outcomes.items() if outcome is Outcome.BLOCKED]

    def ask_peer(self, inquiry: Inquiry, peer: PeerId, left: float, content: tuple[bytes, ...]) -> Outcome:
        """Send a request to one peer without blocking. The result says whether it was sent, or why not, such as a full
        queue. Raises NoSuchService if the peer speaks another protocol."""
        if inquiry.waiting is None:
            known = self.host.roster.get(peer)
            if known is not None and speaks_other_protocol(known):
                raise _unable(inquiry, known)
            name = known.name if known else self.host.machine.name if peer == self.identity else ""
            with self._mutex:
                inquiry.expect([(peer, name)])
                self.counts["asked"] += 1
        try:
            return self.send_nowait(peer, (_encode_request(inquiry, left), *content))
        except NodeStopped:  # the node has stopped since the request was made
            raise self.ending("request") from None

    def send_nowait(self, peer: PeerId, content: tuple[bytes, ...]) -> Outcome:
        """Send a request, reply or other message of a call without blocking. If ``peer`` is this node, handle the
        message directly."""
        if peer != self.identity:
            return self.host.sending.whisper_nowait(peer, content)
        self._on_message(Whisper(peer, self.host.machine.name, content))
        return Outcome.SENT

    def park(self, inquiry: Inquiry, seen: int, waker: Waker) -> bool:
        """Call ``waker`` once when a request has more than ``seen`` replies, or when no more can come. Returns False if
        that is already the case; then ``waker`` is not called."""
        with self._mutex:
            if inquiry.finished or len(inquiry.replies) > seen:
                return False
            inquiry.wakers.append(waker)
            return True

    def ending(self, verb: str) -> BaseException:
        """The exception for a request that ended because the node has stopped."""
        return why_ended(Closed(self._defect), verb)

    def unpark(self, inquiry: Inquiry, waker: Waker) -> None:
        """Undo ``park``: ``waker`` is no longer called."""
        with self._mutex:
            if waker in inquiry.wakers:
                inquiry.wakers.remove(waker)

    def close(self, inquiry: Inquiry, *, cancel: bool = True) -> None:
        """Close a request. If ``cancel`` is true, send CANCEL to the peers that have not replied yet."""
        if inquiry.span is not None:
            inquiry.span.end(inquiry)
        with self._mutex:
            if not self._asking.close(inquiry) or inquiry.stopped:
                return
            if inquiry.wakers:
                # Other threads or tasks are waiting for replies to the same request, and must learn that it is closed.
                inquiry.wake()
            if not inquiry.waiting:
                return
            working = list(inquiry.waiting)
            self.counts["unanswered"] += len(working)
        if cancel:
            for peer in working:
                self.send_or_drop(peer, (encode_cancel(inquiry.id),))

    def send_or_drop(self, peer: PeerId, content: tuple[bytes, ...]) -> None:
        """Send a small control message, such as a cancellation or a refusal, without blocking. If the peer's queue is
        full, the message is dropped, and the request ends at its timeout instead."""
        try:
            self.send_nowait(peer, content)
        except ZyreError:  # the node has stopped
            pass

    # -- incoming events, handled under the node's lock ------------------------------------------------------------

    def take(self, events: list[Any]) -> list[Any]:
        """Handle the requests and replies among new events, and return the other events for the application."""
        kept: list[Any] = []
        for event in events:
            if isinstance(event, (Whisper, Shout)):
                frames = frames_of(event)
                if frames and frames[0][:_MAGIC_SIZE] == MAGIC:
                    self._on_message(event)
                    continue
            elif type(event) is ReceivedBundle and event.may_contain(MAGIC):
                kept += self.take(event.all_events())
                continue
            elif isinstance(event, Enter):
                self._silent.discard(event.peer)
            elif isinstance(event, Exit):
                self.streams.on_gone(event.peer, event.reason)
                if event.reason != "unreachable" or not self._silent.add(event.peer):
                    self._on_gone(event.peer, reason=event.reason)
            elif isinstance(event, Leave):
                self._on_gone(event.peer, event.group)
            kept.append(event)
        if len(events) > len(kept) + 1 and (self._has_thread_services or self.runner is None):
            self._extend_burst()
        return kept

    def _extend_burst(self) -> None:
        with self._mutex:
            self._is_burst = True
            self._call_worker_if_needed()
        self.host.extend_burst(self._end_burst)

    def _end_burst(self) -> None:
        with self._mutex:
            self._is_burst = False
            self._call_worker_if_needed()

    def _on_message(self, event: Whisper | Shout) -> None:
        try:
            message = decode(event.content[0])
        except DecodeError:
            self.counts["malformed"] += 1
            return
        if type(message) is Fault and len(event.content) > 1:
            message = message._replace(details=event.content[1])
        if isinstance(message, Ask):
            self._on_ask(event, message)
        elif isinstance(message, Answer) or (
            isinstance(message, Fault) and not self.streams.on_fault(event.peer, message)
        ):
            sender = self.find_caller(event.peer) if type(message) is Fault else None
            only = () if sender is None else sender.paired_for
            with self._mutex:
                inquiry = self._asking.on_message(event.peer, event.name, message, event.content[1:], only)
                self.counts["late" if inquiry is None else "answered"] += 1
                if inquiry is not None:
                    inquiry.wake()
                    if type(message) is Fault:
                        self.host.note_handled((self.identity, message.id))
        elif isinstance(message, (Item, End)):
            self.streams.on_item(event.peer, message, event.content[1:])
        elif isinstance(message, Credit):
            self.streams.on_credit(event.peer, message)
        elif isinstance(message, Stream):
            self._on_stream(event, message.id)
        elif isinstance(message, Cancel):
            with self._mutex:
                jobs = self._serving.on_cancel(event.peer, message.id)
            self._cancel(jobs)

    def _on_stream(self, event: Whisper | Shout, id: int) -> None:
        with self._mutex:
            if (inquiry := self._asking.awaiting_stream(event.peer, id)) is not None:
                stream = self.streams.open_incoming(inquiry.named(event.peer), id, inquiry.service)
                inquiry.on_stream(StreamReply(event.peer, event.name, (), stream))
                self.counts["answered"] += 1
                inquiry.wake()
        if inquiry is None:
            self.streams.on_repeated_offer(event.peer, id)

    def _on_ask(self, event: Whisper | Shout, ask: Ask) -> None:
        now = self.host.now
        group = event.group if isinstance(event, Shout) else None
        content = event.content[1:]
        request = Request(event.peer, event.name, ask.service, group, content, now() + ask.left, now)
        refusal = self._refusal_of_caller(event.peer, ask)
        with self._mutex:
            job = refusal or self._serving.on_ask(request, ask)
            if isinstance(job, Job):
                job.arrived_at = now()
                job = self._admit(job)
            if isinstance(job, Fault):
                self.counts["refused"] += 1
                self._send_later(event.peer, job)
        if isinstance(job, Job) and job.service.in_loop and self.runner is not None:
            self.runner.launch(self)

    def _refusal_of_caller(self, peer: PeerId, ask: Ask) -> Fault | None:
        """The error for a request, if its sender speaks another protocol or is not admitted to the service."""
        caller = self.find_caller(peer)
        if caller is not None and speaks_other_protocol(caller):
            # We report this as an exception of the service, because a caller shows the text of that at once, whereas it
            # would retry a request that was refused as busy.
            return Fault(ask.id, Reason.RAISED, _OTHER_PROTOCOL, f"nothing was executed{upgrade_advice([caller])}")
        if peer == self.identity if caller is None else self.serves(caller, ask.service):
            return None
        text = "not paired"  # only callers in other languages show it
        if caller is not None:
            self.log_refusal(caller)
            text = f"{paired_only_for(caller.paired_for) if caller.paired_for else text}; {remedy_for(caller)}"
        return Fault(ask.id, Reason.UNKNOWN, NOT_PAIRED, text)

    def _admit(self, job: Job) -> Job | Fault:
        """Accept a newly queued request, wake a worker thread if it needs one, and return ``job``.

        If the node is stopping or stuck calls block the request, remove it from its queue instead, and return the error
        for its caller. Called with the lock held.
        """
        is_refused = self._is_finishing and job.service.name not in self.needed_to_end
        why = _STOPPING if is_refused else self._stuck.why_blocked(job) if job.queue.stuck else ""
        if why:
            self._serving.done(job)
            return Fault(job.id, Reason.BUSY, text=why)
        if job.trace:
            take_call_ids(job)
        if not job.service.in_loop and not self._serving.blockers(job.queue):
            self._call_worker()
        # A nested request that has to wait may be part of a deadlock, which needs more frequent checks.
        if not self._is_watched or (job.callers and self._serving.blockers(job.queue)):
            self._is_watched = self._watchdog.watch(self._check)
        return job

    def _send_later(self, peer: PeerId, fault: Fault) -> None:
        """Queue a refusal for a worker thread to send. Called with the lock held, under which nothing may be sent."""
        # If too many refusals are already waiting to be sent, drop this one, so that a flood of requests cannot fill
        # the memory. The caller then times out.
        if len(self._refusals) < self._limits.service_requests:
            self._refusals.append((peer, fault))
        if not self._is_refusing:
            self._call_worker()

    def on_refusal(self, refusal: ReportRefusal) -> None:
        """Handle a peer's refusal of a message as too large. If the message was a request or a reply, make the call
        fail with an error. Called with the node's lock held."""
        try:
            message = decode(refusal.first_frame)
        except DecodeError:
            # The refused message was an ordinary message of the program, and not part of a call.
            return
        peer = refusal.peer
        with self._mutex:
            if isinstance(message, Ask):
                inquiry = self._asking.on_message(peer, "", refused_request(message.id, refusal), ())
                if inquiry is not None:
                    inquiry.wake()
            elif isinstance(message, Answer):
                fault = refused_reply(message.id, refusal)
                calls = {(caller, id): (service, name) for caller, id, service, name in self._last_replies}
                service, name = calls.get((peer, message.id), ("?", peer))
                self._warnings.append(f"service {service!r}, called by {name}: {fault.text}")
                self._refusals.append((peer, fault))
                self._call_worker_if_needed()

    def _on_gone(self, peer: PeerId, group: str | None = None, reason: str = "") -> None:
        with self._mutex:
            self._wake(self._asking.on_gone(peer, group, reason))
            jobs = [] if group is not None else self._serving.on_gone(peer)
        self._cancel(jobs)

    def give_up(self, peer: PeerId, service: str) -> None:
        """Make all open requests to one service of a peer time out now. Use this if the requests may have been lost,
        and it is safe to retry them."""
        with self._mutex:
            self._wake(self._asking.give_up(peer, service))

    def _awaits(self, peer: PeerId) -> bool:
        with self._mutex:
            return self._asking.awaits(peer)

    def _wake(self, inquiries: list[Inquiry]) -> None:
        for inquiry in inquiries:
            inquiry.wake()

    def _cancel(self, jobs: list[Job]) -> None:
        for job in jobs:
            if job.cancel is not None:
                job.cancel()

    def refuse_all(self, timeout: float) -> None:
        """Refuse the requests that have not begun, and all later ones, because the node is ending. Their callers then
        know that they were not executed."""
        with self._mutex:
            self._is_finishing = True
            waiting = [job for job in self._serving.waiting if job.service.name not in self.needed_to_end]
            for job in waiting:
                self._serving.done(job)
            self.counts["refused"] += len(waiting)
            self._refusals += [(job.request.peer, Fault(job.id, Reason.BUSY, text=_STOPPING)) for job in waiting]
        self._refuse()

    def running(self) -> set[Job]:
        """The requests that are being executed or answered."""
        with self._mutex:
            return self._serving.running | self.replying.copy().keys()

    def ended(self, defect: BaseException | None) -> None:
        """Called when the node has stopped: ends all requests. ``defect`` is the exception that broke the node, if
        there is one."""
        with self._mutex:
            self._stopped = True
            self._defect = self._defect or defect
            self._wake(self._asking.stop())
            jobs = self._serving.stop()
            idle, self._idle = self._idle, []
            for parker in idle:
                parker.wake()
            if self._is_watched:
                self._watchdog.watch(self._check)  # this check ends the watchdog's thread without delay
        self._cancel(jobs)
        self.streams.on_stopped()
        for function in self.after_end:
            function()

    def abandon(self) -> None:
        """End all requests in a forked process, and replace the lock. The threads that were waiting, or held the lock,
        exist only in the parent process."""
        self._mutex = threading.Lock()
        self._idle.clear()
        self._is_watched = False
        self._stopped = True
        self._defect = ForkedNodeError("request")
        self._asking.stop()
        self.streams.abandon()

    # -- worker threads ------------------------------------------------------------------------------------------

    def _call_worker(self) -> None:
        """Wake an idle worker thread, or start a new one. Called with the lock held. The number of threads needs no
        limit here, because ``Serving`` limits how many requests may run."""
        if self._is_worker_coming or self._stopped:
            return
        if self._idle:
            self._idle.pop().wake()
            self._is_worker_coming = True
        else:
            # If no thread can be started, ``spawn`` returns False, and the watchdog retries later.
            self._is_worker_coming = self.host.spawn(self._work)

    def _call_worker_if_needed(self) -> None:
        if self._serving.needs_thread() or (self._refusals and not self._is_refusing):
            self._call_worker()

    def _refuse(self) -> None:
        """Send the queued refusals, and log the queued warnings."""
        with self._mutex:
            refusals, self._refusals = self._refusals, []
            warnings, self._warnings = self._warnings, []
        _warn(warnings)
        for peer, fault in refusals:
            self.send_or_drop(peer, (encode_fault(fault),))

    def _work(self) -> None:
        while self._work_once():
            pass

    def _work_once(self) -> bool:
        """Do all pending work, and then sleep until this worker thread is woken. Returns False if the thread must end,
        because it was idle for too long or the node has stopped."""
        job, refuses = None, False
        while True:
            with self._mutex:
                if job is not None:
                    self._serving.release_thread(job)
                elif refuses:
                    self._is_refusing = False
                else:
                    self._is_worker_coming = False
                if self._stopped:
                    return False
                refuses = bool(self._refusals) and not self._is_refusing
                self._is_refusing |= refuses
                job = None if refuses else self._serving.next_job(in_loop=False)
                if job is None and not refuses:
                    parker = self.host.new_reading_parker()
                    self._idle.append(parker)
                    break
                if not (self._is_burst and job is not None and job.queue.is_quick):
                    self._call_worker_if_needed()
            if job is None:
                self._refuse()
            else:
                self.run_plain(job)
        if parker.park(_WORKER_IDLE_TIMEOUT):
            return True
        with self._mutex:
            if parker not in self._idle:
                # Another thread took this worker from the idle list just as its wait timed out, and expects it to work.
                return True
            self._idle.remove(parker)
            return False

    def run_plain(self, job: Job) -> None:
        """Run a service in this thread, and send its reply."""
        self.replying[job] = job.thread = threading.get_ident()
        outer = current_call.set((self, job))
        try:
            self._reply(job)
        except BaseException:
            # The exception will end this worker thread, so stop counting the thread against the limit on threads.
            with self._mutex:
                self._serving.release_thread(job)
            raise
        finally:
            current_call.reset(outer)
            del self.replying[job]

    def _reply(self, job: Job) -> None:
        outcome, began, job.queue.is_quick = "failed", self.host.now(), False
        try:
            with serving(job.request, job.trace):
                result = job.service.function(job.request)
            job.queue.is_quick = self.host.now() <= began + _MAX_QUICK_SECONDS
            content = self.answer(job, result)
            outcome = "served"
        except ThreadKilled:
            raise
        except BaseException as error:  # such as SystemExit, or the exception of ``pytest.fail``
            content = self.failure(job, error)
        finally:
            self.done(job, outcome)
        if job.stream is not None:
            job.stream.end(content if outcome == "failed" else None)
        elif job.is_wanted():
            try:
                if not self.sends_specially(job, content) and not self.host.sending.whisper(job.request.peer, content):
                    self.on_reply_dropped(job)
            except ZyreError:  # the node has stopped
                pass

    def sends_specially(self, job: Job, content: tuple[bytes, ...]) -> bool:
        """Send a reply in the two cases where an ordinary whisper will not do.

        If the caller is this node, the reply is delivered directly. If the service took very long, it is sent as a
        reliable message. Returns False if the reply was not sent, and the caller of this method must send it as a
        whisper.
        """
        if job.request.peer == self.identity:
            return self.send_nowait(self.identity, content) is Outcome.SENT
        if self.host.now() - job.arrived_at < _LATE_REPLY_SECONDS or len(content) > _MAX_RELIABLE_FRAMES:
            return False
        # The service may have held the GIL for so long that the caller's node considers this node gone. That node then
        # drops the first messages that it gets from this node. So send the reply as a reliable message, which is
        # retransmitted.
        sink = LateReply(job.request.peer, content, self.on_refusal)
        return self.host.sending.post_nowait(job.request.peer, "", content, sink) is Outcome.SENT

    def on_reply_dropped(self, job: Job) -> None:
        """Send the caller an error, because its reply was dropped at a full queue. The error is short, so it may fit
        into the queue although the reply did not."""
        if self.host.roster.get(job.request.peer) is not None:
            text = "the reply was dropped, because the caller reads too slowly: ask for less at a time"
            self.send_or_drop(job.request.peer, (encode_fault(Fault(job.id, Reason.RAISED, "WouldBlock", text)),))

    def attend_in_loop(self) -> None:
        """While requests arrive in quick succession, let the current event loop read the sockets itself. This is not
        done if any service runs in a thread, because a coroutine that blocks the loop would then delay the requests for
        that service, too."""
        before, self._attended_at = self._attended_at, self.host.now()
        if self._attended_at < before + _MAX_BURST_INTERVAL and self._serving.queues and not self._has_thread_services:
            self.host.attend()

    def next_job(self) -> Job | None:
        """The next waiting request for a coroutine function; None if there is none."""
        with self._mutex:
            return None if self._stopped else self._serving.next_job(in_loop=True)

    def answer(self, job: Job, result: Any) -> tuple[bytes, ...]:
        """The reply with the result of a service. Raises InvalidFrame, InvalidPayload."""
        values = result if job.service.codec is None and isinstance(result, (tuple, list)) else (result,)
        return encode_answer(job.id), *readable(
            self.host, values, _encode_result(job.service, result), job.request.peer
        )

    def failure(self, job: Job, error: BaseException) -> tuple[bytes, ...]:
        """The reply for a service that has raised ``error``. It contains the text of the exception; only this node logs
        the traceback."""
        self._note_raised(job, error)
        if isinstance(error, Failure):
            fault = encode_fault(Fault(job.id, Reason.RAISED, error.kind, error.text, error.traceback))
            return (fault, error.details) if error.details else (fault,)
        with suppress(Exception):  # ``logging`` raises ValueError if the service has closed standard error
            _log.error(
                "service %r raised an exception, called by %s", job.service.name, job.request.name, exc_info=error
            )
        # When services call each other, each one prepends its own text to the error, so the root cause is at the end.
        # Shorten these texts in the middle.
        text = without_middle(text_of(error)) if isinstance(error, ServiceError) else text_of(error)
        return (encode_fault(Fault(job.id, Reason.RAISED, type(error).__name__, text)),)

    def _note_raised(self, job: Job, error: BaseException) -> None:
        if isinstance(error, Failure):  # a deliberate reply, unless it only carries the traceback of its cause
            if not error.traceback or error.__cause__ is None:
                return
            error = error.__cause__
        self.host.note_raised(error, f"the function {job.service.name!r}", call := (job.request.peer, job.id))
        caller = self.find_caller(job.request.peer)
        if caller is not None and caller.via is not None and job.is_wanted():  # a guest has no node that could note it
            self.host.note_handled(call)

    def done(self, job: Job, outcome: str) -> None:
        """Record the end of a request, so that the next one can run. Worker threads check for the next request
        themselves, but an event loop must be notified."""
        with self._mutex:
            self.counts[outcome if job.is_wanted() else "cancelled"] += 1
            self._serving.done(job)
            self._last_replies.append((job.request.peer, job.id, job.service.name, job.request.name))
            if job.service is not job.queue.service:
                # The program has replaced the service's function while this call ran. If a plain function has replaced
                # a coroutine function, the waiting requests now need a worker thread.
                self._call_worker_if_needed()
        if job.queue.waiting and job.queue.service.in_loop and self.runner is not None:
            self.runner.launch(self)

    # -- the watchdog --------------------------------------------------------------------------------------------

    def _check(self, elapsed: float) -> float | None:
        """Report stuck calls, and refuse the requests that cannot begin. The watchdog calls this until no request is
        open, and none has arrived since its last call."""
        with self._mutex:
            if self._stopped or (not self._serving and self._serving.received == self._received_at_check):
                self._is_watched = False
                return None
            self._received_at_check = self._serving.received
            warnings = self._stuck.find_stuck(elapsed)
            for job, why in self._stuck.take_hopeless(self.host.now()):
                self.counts["refused"] += 1
                self._send_later(job.request.peer, Fault(job.id, Reason.BUSY, text=why))
            self._call_worker_if_needed()
            interval = self._stuck.interval()
        _warn(warnings)
        return interval

    def statistics(self) -> Mapping[str, int]:
        """The counters that are not zero. ``Statistics.calls`` explains them."""
        with self._mutex:
            counts = dict(self.counts)
            counts["expired"] = self._serving.expired
            counts["stuck"] = self._stuck.stuck
            return {name: count for name, count in counts.items() if count}


def _warn(warnings: list[str]) -> None:
    for warning in warnings:
        with suppress(Exception):  # ``logging`` raises ValueError if a service has closed standard error
            _log.warning("%s", warning)


def _unable(inquiry: Inquiry, peer: Peer) -> NoSuchService:
    """The error for a request to a peer that speaks another protocol."""
    return NoSuchService(inquiry.service, NamedPeer(peer.uuid, peer.name), upgrade_advice([peer]))


def _encode_request(inquiry: Inquiry, left: float) -> bytes:
    return pack_ask(inquiry.id, left, inquiry.service, inquiry.headers, inquiry.accepts_stream)


def _encode_result(service: Service, result: Any) -> tuple[bytes, ...]:
    """Encode the result of a service as frames. Raises InvalidFrame, InvalidPayload."""
    if service.codec is not None:
        return encode_objects(service.codec, (result,))
    if result is None:
        return ()
    return encode_frames(tuple(result) if isinstance(result, (tuple, list)) else (result,))
