"""``node.document``: synchronises documents with the copies of other nodes.

The protocol runs in a thread of its own, because it has to wait whenever the program has a transaction open on a
document. The thread of ``Runner`` must not block for that long, because it holds a lock.
"""

from __future__ import annotations

import logging
import os
import threading
import time
import weakref
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import chain, islice
from typing import TYPE_CHECKING, Final

from zyre.core.host import require_started
from zyre.core.timers import NEVER
from zyre.documents.machine import DocumentMachine
from zyre.documents.replica import DocReplica, first_update, new_document
from zyre.documents.shared_doc import SharedDoc, holds_transaction
from zyre.engine.node_host import NodeHost
from zyre.errors import InvalidConfig, NodeStopped, ObjectClosed, RecvTimeout
from zyre.identity import PeerId
from zyre.services.feed import Feed
from zyre.services.group_limit import CLUSTER
from zyre.services.machine import REPLY_TIMEOUT, Frames, ServiceMachine
from zyre.services.meeting.answers import SyncProgress
from zyre.services.meeting.handover import Writes, handover_of
from zyre.services.meeting.initial_sync import InitialSync
from zyre.services.rights import Rights
from zyre.services.runner import Runner
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.services.storage.content_file import ContentFile
from zyre.services.storage.file_names import file_name
from zyre.services.storage.file_pair import FilePair
from zyre.support.disk.file_threads import join_at_exit
from zyre.support.signals import ShieldedLock
from zyre.support.system.stuck_functions import STUCK_AFTER, place_of_thread
from zyre.valid_names import check_text
from zyre.wire.services import DOCUMENT

if TYPE_CHECKING:
    from pycrdt import TransactionEvent


__all__ = ["Documents"]

Job = Callable[[], object]

#: Title and version of the file that stores a document. Its entries are Yjs updates, in any order and possibly
#: duplicated. An entry of zeros is harmless, because Yjs reads it as an empty update.
_KIND: Final = "zyre document"
_VERSION: Final = 1
#: Seconds between two checks whether the last edits of a stopping node are sent.
_SEND_POLL_INTERVAL: Final = 0.005
#: Seconds between two checks whether the node has stopped, while a document is being closed.
_STOP_POLL_INTERVAL: Final = 0.5
#: Maximum number of queued jobs that run before the timers are checked. Without a limit, a continuous stream of
#: incoming edits would starve the timer that forwards them.
_MAX_JOBS_BEFORE_TIMER: Final = 2000

_log = logging.getLogger("zyre")


class _Relay(ServiceMachine):
    """Passes the events and messages of the node to the thread that runs the protocol of documents."""

    service = DOCUMENT
    has_items = True
    sends_bursts = True

    def __init__(self, machine: DocumentMachine, plan: Callable[[Job], None], check: Callable[[float], float]) -> None:
        """``check`` is called some time after a message has arrived, to see whether the protocol's thread is stuck. It
        returns the time at which to call it again."""
        super().__init__()
        self._machine, self._plan, self._check = machine, plan, check
        self._check_at = NEVER
        self.transit = machine.transit

    @property
    def next_timeout(self) -> float:
        return self._check_at

    def handle_timeout(self, now: float) -> None:
        if self._check_at <= now:
            self._check_at = self._check(now)

    def restrict(self, peer: PeerId, rights: Rights | None) -> None:
        self._plan(partial(self._machine.restrict, peer, rights))

    def item_opened(self, kind: str, name: str, now: float) -> None:
        self._plan(partial(self._machine.item_opened, kind, name, now))

    def stranger_entered(self, now: float) -> None:
        self._plan(partial(self._machine.stranger_entered, now))

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        self._plan(partial(self._machine.peer_entered, peer, name, groups, now))

    def peer_exited(self, peer: PeerId, now: float) -> None:
        self._plan(partial(self._machine.peer_exited, peer, now))

    def uses_changed(self, peers: Collection[PeerId], now: float) -> None:
        self._plan(partial(self._machine.uses_changed, peers, now))

    def peer_broke_off(self, peer: PeerId) -> None:
        self._plan(partial(self._machine.peer_broke_off, peer))

    def order_restored(self, peer: PeerId, now: float) -> None:
        self._plan(partial(self._machine.order_restored, peer, now))

    def peer_is_late(self, peer: PeerId, now: float) -> None:
        self._plan(partial(self._machine.peer_is_late, peer, now))

    def messages_lost(self, peer: PeerId, now: float) -> None:
        self._plan(partial(self._machine.messages_lost, peer, now))

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        self._plan(partial(self._machine.receive, peer, frames, now))
        if self._check_at == NEVER:
            self._check_at = now + STUCK_AFTER


class _OwnEdits:
    """Makes an edit of the program raise if it is not shared or not stored.

    pycrdt holds a reference to this object that the garbage collector cannot see. So this object has only weak
    references; strong ones would keep the node and the document alive.
    """

    def __init__(self, documents: Documents, document: SharedDoc) -> None:
        self._documents, self._document = weakref.ref(documents), weakref.ref(document)

    def on_edit(self, event: TransactionEvent) -> None:
        documents, document = self._documents(), self._document()
        if document is not None and (documents is None or not documents.is_own_thread()):
            document.note_own_edit(is_too_late=documents is None or documents.has_ended())


class Documents:
    """All documents of one node."""

    def __init__(self, node: ServiceNode) -> None:
        host = self._host = require_started(runtime_of(node).host, "document")
        self._guard = ShieldedLock()
        self._documents: dict[str, SharedDoc] = {}
        self._files: dict[str, ContentFile | FilePair] = {}
        self._replicas: dict[str, DocReplica] = {}
        self._machine = DocumentMachine(node.uuid)
        self._machine.attach(node, "node.document")
        self._jobs: Feed[Job] = Feed(host)
        self._machine.circles.listeners.append(self._on_circle)
        self._thread = 0
        self._running: Job | None = None
        """The job that the protocol's thread runs now."""
        self._checked: Job | None = None
        """The value of ``_running`` at the last check."""
        self._is_reported = False
        self._runner = Runner(host, _Relay(self._machine, self._jobs.put, self._check_progress), self._after)
        self._process = os.getpid()
        self._is_over = threading.Event()
        host.spawn(self._work)
        self._failures = runtime_of(node).last_messages.failures
        runtime_of(node).last_messages.add(self._save_bypassed)
        runtime_of(node).last_messages.add(self._send_last_edits)
        runtime_of(node).last_messages.after_stop.append(self._complete_files)
        self.for_guests: set[str] = set()
        """The documents that pages have opened. Their edits are useful even if no other node has them."""
        self._handover = handover_of(node)
        self._handover.sources.append(self._all_writes)
        runtime_of(node).replicators.append(self._call_soon)
        self._mute: frozenset[PeerId] = frozenset()
        """Peers that did not reply when an earlier document was opened. Later documents do not wait for them again.
        That is safe, because a peer sends a message when it begins to use documents."""
        self._runner.catch_up()  # otherwise the first document could be opened before the present peers are known

    def is_own_thread(self) -> bool:
        """Whether the calling thread runs the protocol, and so applies the edits of peers."""
        return threading.get_ident() == self._thread and not self._is_over.is_set()

    def _call_soon(self, function: Callable[[DocumentMachine], None]) -> bool:
        """Pass the state machine to a function in the protocol's thread; see ``Runtime.replicators``."""
        if holds_transaction() or self.is_own_thread() or self.has_ended():
            return False
        self._runner.catch_up()  # so that the thread knows all peers
        self._jobs.put(partial(function, self._machine))
        return True

    def has_ended(self) -> bool:
        return self._host.lifecycle.over or self._is_over.is_set()

    def _answers(self, name: str) -> SyncProgress:
        """Return the progress of a document's synchronisation. If the protocol's thread has not opened the document
        yet, it counts as still being fetched."""
        if name not in self._documents:
            raise ObjectClosed("document", name)
        if (exchange := self._machine.groups.get(name)) is None:
            return SyncProgress(is_fetching=True)
        answers, users = exchange.answers, self._machine.users
        return answers._replace(silent=[peer for peer in answers.silent if peer in users or peer not in self._mute])

    def _writes(self, name: str) -> list[Writes]:
        exchange, file = self._machine.groups.get(name), self._files.get(name)
        if exchange is None or not exchange.has_written or self._is_over.is_set():
            return []
        has_failed = file is not None and bool(file.failure)
        is_kept = (file is not None and not has_failed) or name in self.for_guests
        return [Writes(f"the document {name!r}", partial(self._answers_after_sending, name), is_kept, has_failed)]

    def _all_writes(self) -> list[Writes]:
        return [one for name in list(self._documents) for one in self._writes(name)]

    def _answers_after_sending(self, name: str) -> SyncProgress:
        """Like ``_answers``, but first wait until the protocol's thread has sent all its queued messages."""
        self._answers(name)  # raises ObjectClosed
        seen: list[SyncProgress] = []
        done = Feed[bool](self._host)
        self._jobs.put(partial(self._hand_over, name, seen), partial(done.put, True))
        try:
            done.get(REPLY_TIMEOUT)
        except RecvTimeout:  # the thread waits for a transaction
            return SyncProgress(is_serving=True)
        return seen[0] if seen else self._answers(name)

    def _hand_over(self, name: str, seen: list[SyncProgress]) -> None:
        if (exchange := self._machine.groups.get(name)) is not None:
            exchange.hand_over(self._host.unadjusted_time())
            seen.append(self._answers(name))

    def wait_for(self, name: str, document: SharedDoc) -> None:
        """Wait until a document that was just opened has the edits of the present peers."""
        if (copy := document._initial_sync) is None or copy.is_known or holds_transaction():
            return
        if copy.wait() and (exchange := self._machine.groups.get(name)) is not None:
            self._mute = frozenset(exchange.answers.silent)

    def _send_edit(self, name: str, update: bytes) -> None:
        self._machine.edited(name, update, self._host.unadjusted_time())

    def _on_circle(self, name: str, peer: PeerId) -> None:
        self._jobs.put(partial(self._machine.circle_changed, name, peer, CLUSTER, self._host.unadjusted_time()))

    def open(self, name: str, initial: str = "", store: str | os.PathLike[str] | None = None) -> SharedDoc:
        """Return the document with a name. The first call creates it. Raises StoreError, UsageError, NodeStopped."""
        check_text("document", name)
        if not isinstance(initial, str):
            raise InvalidConfig(f"initial= is a text, not {type(initial).__name__}")
        with self._guard:
            document = self._documents.get(name)
            is_new = document is None
            if document is None:
                if self._host.lifecycle.over:
                    raise NodeStopped("document")
                self._machine.require_opening(CLUSTER)
                document = new_document(name, partial(self._remove, name))
            if store is not None:
                self._keep(name, document, store)
            elif is_new and (path := self._automatic_path(name)):
                self._keep(name, document, path)
            if is_new:
                initial = initial if document.is_empty else ""
                if initial:
                    document.apply_update(first_update(initial))
                replica = DocReplica(document, partial(self._send_edit, name), initial, self._host.note_raised)

                def on_change(event: TransactionEvent) -> None:
                    replica.note_change(event.update)
                    self._jobs.put(replica.take_edits)

                document.follow(on_change)
                document.follow_always(_OwnEdits(self, document).on_edit)
                answers = partial(self._answers, name)
                subject, opening = f"the document {name!r}", f"node.document({name!r})"
                document._initial_sync = InitialSync(self._host, subject, opening, answers)
                self._jobs.put(lambda: self._machine.open(name, replica, self._host.unadjusted_time()))
                self._documents[name] = document
                self._runner.other_versions.watch(CLUSTER, subject)
                self._replicas[name] = replica
        return document

    def _automatic_path(self, name: str) -> str | None:
        """The file of a document beside the node's store. None if the node has no store."""
        folder = self._host.folder_for(".documents", name)
        return None if folder is None else os.path.join(folder, file_name(name))

    def _keep(self, name: str, document: SharedDoc, path: str | os.PathLike[str]) -> None:
        """Store a document in the file ``path`` from now on. If the file exists, its content is added to the
        document."""
        threads = self._host.file_threads
        file = ContentFile(path, _KIND, _VERSION, name, lambda: (document.whole(),), repeats=True, threads=threads)
        earlier = self._files.get(name)
        if earlier is not None and earlier.path == file.path:
            return
        automatic = self._automatic_path(name)
        if earlier is None:
            kept: ContentFile | FilePair = file
        elif isinstance(earlier, ContentFile) and automatic and earlier.path == os.path.realpath(automatic):
            kept = FilePair(earlier, file)
        else:
            raise InvalidConfig(f"the document {name!r} is already stored in {earlier.path}")
        document.keep(file)
        document._file = self._files[name] = kept
        # The node has stopped, and ``_after`` may have closed the files before this one was added.
        if self._host.lifecycle.over:
            file.close()

    def _remove(self, name: str, document: SharedDoc) -> None:
        """End the exchange of a document that the program closes."""
        if self._host.lifecycle.over:
            return
        self._send_last_edits(_SEND_POLL_INTERVAL if self._runner.is_alone() else REPLY_TIMEOUT, name)
        self._handover.wait(self._writes(name))
        ended: Feed[bool] = Feed(self._host)
        self._jobs.put(partial(self._end, name, document), partial(ended.put, True))
        while not self._host.lifecycle.over:  # a node that stops ends all its documents
            with suppress(RecvTimeout):
                ended.get(_STOP_POLL_INTERVAL)
                return

    def _end(self, name: str, document: SharedDoc) -> None:
        """Close a document, unless another thread has already closed it. Runs in the thread of the protocol."""
        if self._documents.get(name) is not document:
            return
        replica = self._replicas[name]
        # Do not hold ``_guard`` here. This call waits for open transactions, and a thread with an open transaction may
        # need ``_guard``.
        document.end(replica.take_edits)
        replica.release()
        self._machine.close(name, self._host.unadjusted_time())
        with self._guard:
            del self._documents[name], self._replicas[name]
            file = self._files.pop(name, None)
        if file is not None:
            file.close()

    def _save_bypassed(self, timeout: float) -> None:
        for document in list(self._documents.values()):
            for error in document._lent.save_all():
                self._failures.report(error)

    def _send_last_edits(self, timeout: float, only: str | None = None) -> None:
        """Wait up to ``timeout`` seconds until the protocol's thread has sent all edits that the program has made so
        far, also to peers that were just discovered. If ``only`` is given, wait only for the document with that name.
        """
        deadline = self._host.unadjusted_time() + timeout
        while not self._is_over.is_set():
            self._runner.catch_up()  # so that the thread knows all peers
            checked: Feed[bool] = Feed(self._host)
            self._jobs.put(partial(self._check_undelivered, only, checked))
            try:
                if not checked.get(max(0.0, deadline - self._host.unadjusted_time())):
                    return
            except RecvTimeout:
                return
            self._host.new_parker().park(_SEND_POLL_INTERVAL)

    def _check_undelivered(self, only: str | None, checked: Feed[bool]) -> None:
        now = self._host.unadjusted_time()
        documents = self._machine.groups.items()
        checked.put(any(document.has_undelivered(now) for name, document in documents if only in (None, name)))

    def _complete_files(self, timeout: float) -> None:
        """Wait until the files are completely written, including the redundant copies of their last edits, so that the
        program can move or replace them."""
        deadline = time.monotonic() + timeout
        if self._process == os.getpid():
            for file in tuple(self._files.values()):
                file.close()
                file.wait(max(0.0, deadline - time.monotonic()))

    def _after(self, now: float) -> None:
        if self._host.lifecycle.over:
            self._jobs.close()
            for file in tuple(self._files.values()):
                file.close()

    def _check_progress(self, now: float) -> float:
        """Warn if the protocol's thread is stuck in a function of the program. Returns the time of the next check."""
        job, former, self._checked = self._running, self._checked, self._running
        if job is None:
            return NEVER
        if job is not former:
            self._is_reported = False
            return now + STUCK_AFTER
        # Warn only if the protocol's thread has the transaction itself. If it is waiting for another thread's
        # transaction, ``_Turn`` logs a warning.
        is_editing = any(one._editor == self._thread and one._txn is not None for one in [*self._documents.values()])
        if is_editing and not self._is_reported:
            self._is_reported = True
            _log.warning(
                "no document of this node is exchanged, because a function that observes one does not return. It "
                "stands in %s. Let it pass slow work to another thread",
                place_of_thread(self._thread),
            )
        return NEVER

    def _work(self) -> None:
        self._thread = threading.get_ident()
        if isinstance(self._host, NodeHost):
            join_at_exit(threading.current_thread())  # the process would crash if Python killed it inside pycrdt
        try:
            self._process_jobs()
        finally:
            self._is_over.set()
            with self._guard:
                for document in self._documents.values():
                    document.release()
                for replica in self._replicas.values():
                    replica.release()

    def _process_jobs(self) -> None:
        while True:
            try:
                first = self._wait_for_job()
                with self._host.working_turn():
                    self._run(first)
            except NodeStopped:
                return

    def _wait_for_job(self) -> Iterable[Job]:
        """Return the next job, or none when a timer is due."""
        left = self._machine.next_timeout - self._host.unadjusted_time()
        try:
            return (self._jobs.get(None if left == NEVER else max(0.0, left)),)
        except RecvTimeout:
            return ()

    def _jobs_at_hand(self) -> Iterator[Job]:
        while len(self._jobs):
            yield self._jobs.get_nowait()

    def _run(self, first: Iterable[Job]) -> None:
        """Run the queued jobs, and then the protocol's timer if it is due."""
        for job in chain(first, islice(self._jobs_at_hand(), _MAX_JOBS_BEFORE_TIMER)):
            self._running = job
            job()
            self._running = None
            self._send()
        if self._machine.next_timeout <= (now := self._host.unadjusted_time()):
            self._machine.handle_timeout(now)
            self._send()

    def _send(self) -> None:
        self._machine.before_sending(self._host.unadjusted_time())
        if self._machine.outbox:
            with self._runner.use() as relay:
                relay.outbox += self._machine.outbox
            self._machine.outbox.clear()
