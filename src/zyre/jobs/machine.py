"""The protocol of jobs: a state machine without node and threads. It passes messages to the issuer and the worker of
each group.

A node can do its own jobs. Its issuer and its worker then exchange the same messages as those of different nodes.
"""

from __future__ import annotations

import sqlite3
from collections import deque
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Final, NamedTuple

from zyre.core.timers import NEVER
from zyre.errors import DecodeError, StoreError
from zyre.identity import PeerId
from zyre.jobs import wire
from zyre.jobs.all_jobs import Survey
from zyre.jobs.contacts import Contacts, Surroundings
from zyre.jobs.follow_ups import FollowUps
from zyre.jobs.function_groups import item_of
from zyre.jobs.isolation import Isolation
from zyre.jobs.issuer import Departure, Issuer
from zyre.jobs.keeper import Keeper
from zyre.jobs.keeper_client import KeeperClient
from zyre.jobs.refusals import LARGE_MESSAGE_BYTES, Refusals
from zyre.jobs.schedule import Options
from zyre.jobs.store import JobStore
from zyre.jobs.summoning import Summoning
from zyre.jobs.wire import Flag
from zyre.jobs.worker import Task, Worker
from zyre.services.group_machine import GroupMachine
from zyre.services.machine import Frames
from zyre.wire.fields import Cursor
from zyre.wire.services import JOBS

__all__ = ["JobsMachine", "Section"]


#: Retry delay in seconds after the jobs could not be stored, for example because the disk is full.
_STORE_RETRY_DELAY: Final = 2.0
#: A peer should not send us a job or result that we would refuse. So if the largest message that this node accepts is
#: below this many bytes, HERE announces the limit.
_SMALL_BUDGET_BYTES: Final = 32 << 20
#: Upper bound on the bytes that a message needs in addition to the content of its one job or result.
_MAX_ENVELOPE_BYTES: Final = 300


class Section(NamedTuple):
    """The state machines for the jobs of one group on this node.

    ``silent`` has the workers that have stopped answering, but may still be working. ``vanished`` is empty except while
    we remove a peer that has left without saying goodbye. It then says how that peer has gone.
    """

    issuer: Issuer
    worker: Worker
    survey: Survey
    silent: Collection[PeerId]
    contacts: Contacts
    vanished: Mapping[PeerId, Departure]
    summoning: Summoning

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        return min(
            self.issuer.next_timeout, self.worker.next_timeout, self.contacts.next_timeout, self.summoning.next_timeout
        )

    def handle_timeout(self, now: float) -> None:
        """Run the timers that are due."""
        self.issuer.handle_timeout(now)
        if self.worker.next_timeout <= now:
            self.worker.handle_timeout(now)

    def has_undelivered(self, now: float) -> bool:
        """Whether a stopping node should wait for messages to be delivered. Always false for jobs, because the node
        that has put a job keeps it until it is done, and assigns it again if necessary."""
        return False

    def enter(self, peer: PeerId, now: float) -> None:
        """Add a member that has joined. In a small group, this starts the handshake."""
        self.contacts.enter(peer)

    def greet(self, peer: PeerId, now: float) -> None:
        """After messages were lost, repeat the handshake, and retransmit our outcomes and requests. The member's reply
        makes the issuer check which jobs the member has."""
        if peer in self.contacts.contacted:
            self.worker.retransmit(peer, now)

    def leave(self, peer: PeerId, now: float) -> None:
        """Forget a member that has left the group. Its jobs go to other workers, unless it is only silent and may still
        be doing them."""
        self.contacts.leave(peer)
        self.worker.member_left(peer, now)
        departure = self.vanished.get(peer, Departure.STOPPED)
        self.survey.member_left(peer, is_orderly=departure is Departure.STOPPED)
        self.issuer.member_left(peer, now, may_return=peer in self.silent, departure=departure)


class JobsMachine(GroupMachine[Section]):
    """All jobs of one node. ``clock`` returns the time in seconds since 1970. ``address_of`` returns the address at
    which the process of a peer can be checked, or None. ``join`` opens the jobs of a group for a job that this node
    adopts or keeps, and returns whether it could."""

    service = JOBS
    has_items = True
    kind = "jobs"

    def __init__(
        self,
        own: PeerId,
        name: str,
        book: JobStore,
        clock: Callable[[], float],
        address_of: Callable[[PeerId], str | None] = lambda peer: None,
        node: Surroundings | None = None,
        join: Callable[[str], bool] = lambda group: False,
    ) -> None:
        super().__init__()
        self.failure = ""
        """The reason why the latest changes could not be written, or an empty text."""
        self.silent: dict[PeerId, str] = {}
        """Silent workers that may still do jobs of this node, with the addresses of their processes. ``JobsService``
        checks the processes, and calls ``judge_silent``."""
        self.follow_ups = FollowUps(own)
        self._isolation = Isolation()
        self._join = join
        self._address_of = address_of
        self._addresses: dict[PeerId, str | None] = {}
        self._node = node or Surroundings()
        self._vanished: dict[PeerId, Departure] = {}
        self._refusals = Refusals(self._node.large_messages)
        self._own = own
        self._name = name
        self._book = book
        self._clock = clock
        self._names: dict[PeerId, str] = {}
        self.keeper = Keeper(self, book, join)
        self.client = KeeperClient(self._send, self._node, self._find_keeper)
        self._to_self: deque[Frames] = deque()
        self._retry = NEVER
        self._unreadable: sqlite3.Error | None = None
        """Set if the stored jobs could not be reloaded after an error, so that the state in memory may be wrong. The
        retry timer then reloads them again."""

    # -- the program's side ------------------------------------------------------------------------------------------

    def open(self, group: str, now: float) -> Section:
        """Return the jobs of a group, which this node has joined."""
        section = self.groups.get(group)
        if section is None:
            issuer = self.read(lambda: Issuer(group, self._book, self._send, self._clock, now), now)
            worker = Worker(group, self._book.queue, self._send, self.transit, self._isolation)
            if self._node.largest_message < _SMALL_BUDGET_BYTES:
                worker.own_limit = max(0, self._node.largest_message - _MAX_ENVELOPE_BYTES)
            contacts = Contacts(self._own, issuer, worker, self._node)
            survey = Survey(group, self._book, issuer, contacts, self._send)
            summoning = Summoning(issuer, contacts, self._node)
            section = Section(issuer, worker, survey, self.silent.keys(), contacts, self._vanished, summoning)
            self.groups[group] = section
            worker.member_here(self._own, self._name, self._book.queue)
            issuer.member_here(self._own, self._name, False, now)
            for peer in self.members(group):
                contacts.enter(peer, asks=True)
                contacts.take_roles(peer, self.peers[peer])
        return section

    def put(
        self, group: str, content: bytes, priority: int, tries: int, now: float, options: Options | None = None
    ) -> int:
        """Add a job, and return its number; see ``Issuer.put``. Raises StoreError if it cannot be stored."""
        return self._store(lambda: self.groups[group].issuer.put(content, priority, tries, now, options), now)

    def end_periods(self, now: float) -> None:
        """Run the periodic jobs no more, because the node is ending. Raises StoreError."""
        for section in self.groups.values():
            self._store(section.issuer.end_periods, now)

    def cancel(self, group: str, numbers: Sequence[int], now: float) -> list[int]:
        """Cancel jobs of this node, and return the numbers of those that were not finished. Raises StoreError."""
        return self._store(lambda: self.groups[group].issuer.cancel(numbers), now)

    def retry(self, group: str, number: int, now: float) -> bool:
        """Let a failed job wait for a worker again. Returns False if it has not failed. Raises StoreError."""
        return self._store(lambda: self.groups[group].issuer.retry(number, now), now)

    def begin(self, group: str, number: int, now: float) -> Task | None:
        """Assign one of this node's own jobs to its own program, out of turn. Returns None unless the job is waiting
        for a worker. Raises StoreError."""
        section = self.groups[group]
        job = self._store(lambda: section.issuer.begin(number, self._own, now), now)
        return None if job is None else section.worker.begin(self._own, self._name, job, now)

    def offer_follow_ups(self, interrupted: Collection[Task]) -> int:
        """Ask other nodes to adopt this node's follow-up jobs, because it is ending. Returns how many were offered."""
        offered = 0
        for number, job in self.follow_ups.to_offer(interrupted):
            if job.heir in self.peers and (stored := self._book.assignment(number)) is not None:
                adoption = wire.Adoption(number, job.priority, job.tries, job.group, stored.content)
                self._send(job.heir, wire.encode_adopt(job.heir_group, adoption))
                offered += 1
        return offered

    def _store[T](self, change: Callable[[], T], now: float) -> T:
        """Call ``change``, a function that modifies the stored jobs, commit the modification, and return the function's
        result. Raises StoreError."""

        def write() -> T:
            result = change()
            self._book.commit()
            return result

        return self.read(write, now, "stored")

    def read[T](self, query: Callable[[], T], now: float, verb: str = "read") -> T:
        """Call a function that uses the stored jobs. If it finds the file damaged, repair the file and call the
        function again. Raises StoreError for other database errors."""
        while True:
            try:
                return query()
            except sqlite3.Error as error:
                repairs = self._book.repairs
                self._undo(error, now)
                if self._book.repairs == repairs:
                    raise StoreError(f"the jobs cannot be {verb}: {self.failure}") from error

    def may_use(self, peer: PeerId, kind: str, name: str) -> bool:
        return super().may_use(peer, *item_of(name))

    def _find_keeper(self, keeper: str) -> PeerId | None:
        """Return the paired peer with this name or identity. After a restart, the crashed process may still be listed
        under the same name, so the latest one counts."""
        meant = (peer for peer, name in reversed(self._names.items()) if keeper in (peer, name))
        return next((peer for peer in meant if peer not in self.restricted), None)

    def _send(self, peer: PeerId, frames: Frames) -> None:
        if peer == self._own:
            self._to_self.append(frames)
        else:
            self.outbox.append((peer, frames))

    # -- the stored jobs ---------------------------------------------------------------------------------------------

    def before_sending(self, now: float) -> None:
        """Process this node's messages to itself, and commit all changes before any message leaves. Peers thus never
        learn of a change that a crash of this process could undo."""
        try:
            self._isolation.update(now)
            while self._to_self:
                self._receive(self._own, self._to_self.popleft(), now)
                self._isolation.update(now)
            self._book.commit()
            self.keeper.after_commit()
        except sqlite3.Error as error:
            self._undo(error, now)
        self.client.update(now)
        for section in self.groups.values():
            section.contacts.update(now)
            section.summoning.update(now)
        for peer, frames in self.outbox:
            if len(frames) > 1 and sum(map(len, frames)) > LARGE_MESSAGE_BYTES:
                self._refusals.watch(peer, now)

    def _retransmit_refused(self, now: float) -> None:
        """Resynchronize with each peer that has refused a large message, so that both sides retransmit what the other
        lacks."""
        for peer in self._refusals.take_refused(now):
            self._reset_keeping(peer)
            for section in self.groups.values():
                section.greet(peer, now)

    def _reset_keeping(self, peer: PeerId) -> None:
        """Let the requests between a keeper and its client be repeated, because messages may have been lost."""
        self.keeper.reset(peer)
        self.client.reset(peer)

    def _undo(self, error: sqlite3.Error, now: float) -> None:
        """After a database error, roll back the uncommitted changes. All unsent messages are dropped too, because they
        may depend on these changes. Nothing is lost: after a short delay, we repeat the handshakes, and both sides
        retransmit."""
        self.failure = str(error)
        self.outbox.clear()
        self._to_self.clear()
        self._retry = now + _STORE_RETRY_DELAY
        self._unreadable, repairs = None, self._book.repairs
        try:
            self._book.undo(error)
            for section in self.groups.values():
                section.issuer.restore(now)
        except (sqlite3.Error, StoreError) as worse:
            self.failure = str(worse)
            self._unreadable = worse if isinstance(worse, sqlite3.Error) else error
        else:
            if self._book.repairs != repairs:
                self.failure, self._retry = "", now

    @contextmanager
    def _storing(self, now: float) -> Iterator[None]:
        """Undo the changes of a ``with`` block that fails to store them."""
        try:
            yield
        except sqlite3.Error as error:
            self._undo(error, now)

    # -- the node's side ---------------------------------------------------------------------------------------------

    @property
    def next_timeout(self) -> float:
        """The time at which ``handle_timeout`` must be called."""
        own = min(self._retry, self._refusals.next_timeout, self._isolation.next_timeout, self.client.next_timeout)
        return min(own, super().next_timeout)

    def handle_timeout(self, now: float) -> None:
        """Run the timers that are due."""
        with self._storing(now):
            if self._retry <= now:
                self._retry = NEVER
                if self._unreadable is not None:
                    raise self._unreadable.with_traceback(None)
                for peer in self.peers:
                    self._reset_keeping(peer)
                for group, section in self.groups.items():
                    for peer in (self._own, *self.members(group)):
                        section.greet(peer, now)
            if self._refusals.next_timeout <= now:
                self._retransmit_refused(now)
            self._isolation.update(now)
            super().handle_timeout(now)

    def peer_entered(self, peer: PeerId, name: str, groups: Collection[str], now: float) -> None:
        """Add a new peer to the groups that it shares with this node."""
        self.silent.pop(peer, None)
        super().peer_entered(peer, name, groups, now)
        self._names[peer] = name
        self._addresses[peer] = self._address_of(peer)
        self.client.reset(peer)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        super().messages_lost(peer, now)
        self._reset_keeping(peer)

    def peer_broke_off(self, peer: PeerId) -> None:
        """Note that a peer is gone without saying goodbye. ``peer_exited`` follows, and then counts this as a crash."""
        self._vanished[peer] = Departure.CRASHED

    def peer_exited(self, peer: PeerId, now: float) -> None:
        """Assign the jobs of a peer to other workers, because the peer is gone."""
        super().peer_exited(peer, now)
        self._vanished.pop(peer, None)
        self._refusals.forget(peer)
        self._names.pop(peer, None)
        self.keeper.forget(peer)
        self.client.reset(peer)
        self._addresses.pop(peer, None)

    def peer_fell_silent(self, peer: PeerId, now: float) -> None:
        """Remove a peer that has stopped answering. It may only be busy, so it keeps the jobs that it has begun until
        we know whether its process is still running."""
        address = self._addresses.get(peer)
        if address is not None:
            self.silent[peer] = address
        self._vanished[peer] = Departure.SILENT
        self.peer_exited(peer, now)
        self.judge_silent(peer, None, now)

    def judge_silent(self, peer: PeerId, is_running: bool | None, now: float) -> None:
        """Handle the result of checking whether a silent worker's process is still running. ``is_running`` is None if
        the check got no answer."""
        with self._storing(now):
            waits = [section.issuer.member_checked(peer, is_running, now) for section in self.groups.values()]
            if not any(waits):
                self.silent.pop(peer, None)

    def peer_joined(self, peer: PeerId, group: str, now: float) -> None:
        """Handle a peer that has joined a group with jobs, or one of the groups that announce roles."""
        super().peer_joined(peer, group, now)
        if peer in self.restricted and group in self.groups and self.admits(group, peer):
            self.groups[group].greet(peer, now)  # its handshake may have come before the program opened the group
        self._take_roles(peer, group)

    def item_opened(self, kind: str, name: str, now: float) -> None:
        """Begin the exchange with the strangers in a group that the program has opened."""
        with self._storing(now):
            super().item_opened(kind, name, now)
        for peer in self.restricted.keys() & self.peers.keys() if kind == self.kind else ():
            self._take_roles(peer, name)

    def _take_roles(self, peer: PeerId, group: str) -> None:
        for name, section in self.groups.items():
            if group == name or group in section.contacts.roles:
                section.contacts.take_roles(peer, self.peers[peer])
                section.survey.has_updates |= group != name

    def peer_left(self, peer: PeerId, group: str, now: float) -> None:
        """Assign the jobs of a peer to other workers, because the peer has left the group."""
        with self._storing(now):
            super().peer_left(peer, group, now)
        self._take_roles(peer, group)

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        """Process a message of another member."""
        try:
            self._receive(peer, frames, now)
        except DecodeError:
            self.refused += 1
        except sqlite3.Error as error:
            self._undo(error, now)

    def _receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        first, *contents = map(bytes, frames)
        kind, group, cursor = wire.open_message(first)
        if wire.SUBMIT <= kind <= wire.RESET:
            # A kept job runs with the keeper's rights, so neither side may be a peer with fewer.
            if peer not in self.restricted:
                self._on_keeping(peer, kind, first, contents, now)
            return
        section = self.groups.get(group)
        if section is None:
            return
        if peer != self._own and not (group in self.peers.get(peer, ()) and self.admits(group, peer)):
            return
        if kind == wire.HERE:
            flags = cursor.number1("flags")
            queue = cursor.raw(wire.QUEUE_BYTES, "queue")
            if cursor.left >= 4 and peer != self._own:  # a node's messages to itself have no limit
                section.worker.size_limits[peer] = cursor.number4("size")
            self._on_here(peer, section, flags, queue, now)
        elif kind in wire.TO_ISSUER:
            section.contacts.on_message(peer)
            _to_issuer(section, peer, kind, cursor, contents, now)
        elif kind in wire.TO_WORKER:
            section.contacts.on_message(peer)
            _to_worker(section.worker, peer, kind, cursor, contents, now)
        elif wire.LIST <= kind <= wire.TAKEN_BACK:
            section.survey.receive(peer, wire.SURVEY.decode(first))
        elif kind == wire.ADOPT:
            self._adopt(peer, group, wire.decode_adopt(cursor, contents), now)
        elif kind == wire.ADOPTED:
            for number in wire.numbers_of(cursor):
                if (job := self.follow_ups.get(number)) is not None and job.heir == peer:
                    self.groups[job.group].issuer.cancel([number])

    def _on_keeping(self, peer: PeerId, kind: int, first: bytes, contents: list[bytes], now: float) -> None:
        if kind == wire.READY:
            self.client.on_ready(peer)
        elif kind == wire.RESET:
            self.client.reset(peer)
        elif isinstance(message := wire.KEEPING.decode(first), wire.Tell):
            self.client.on_reply(peer, message, contents)
        else:
            self.keeper.on_request(peer, message, contents, now)

    def _adopt(self, peer: PeerId, group: str, job: wire.Adoption, now: float) -> None:
        # The job will run with this node's rights, so it must not come from a peer with fewer.
        if peer not in self.restricted and not self._book.is_full and self._join(job.group):
            self.groups[job.group].issuer.put(job.content, job.priority, job.tries, now)
            self._send(peer, (wire.begin(wire.ADOPTED, group, wire.pack_numbers([job.number])),))

    def _on_here(self, peer: PeerId, section: Section, flags: int, queue: bytes, now: float) -> None:
        name = self._names.get(peer, self._name)
        section.contacts.on_handshake(peer, bool(flags & Flag.ASKS))
        section.worker.member_here(peer, name, queue)
        if peer != self._own:
            section.survey.member_here(peer)
        works = bool(flags & Flag.WORKS) and section.contacts.may_work(peer)
        size_limit = section.worker.size_limits.get(peer)
        section.issuer.member_here(peer, name, works, now, size_limit, is_shared=bool(flags & Flag.SHARED))


def _to_issuer(section: Section, peer: PeerId, kind: int, cursor: Cursor, contents: list[bytes], now: float) -> None:
    issuer = section.issuer
    if kind == wire.WANT:
        request, count, slots = cursor.number4("request"), cursor.number2("jobs"), cursor.number2("slots")
        stays = bool(cursor.number1("flags") & Flag.STAYS)
        if section.contacts.may_work(peer):
            issuer.want(peer, request, count, slots, stays, now)
        elif count and not stays:
            issuer.turn_away(peer, request)
    elif kind == wire.DONE:
        issuer.done(peer, wire.decode_done(cursor, contents), now)
    elif kind == wire.HELD:
        issuer.held(peer, cursor.number4("turn"), wire.numbers_of(cursor), now)
    elif kind == wire.STUCK:
        issuer.on_stuck(peer, wire.decode_stuck(cursor, contents))
    elif kind == wire.ALONE:
        issuer.on_alone(peer, next(iter(wire.numbers_of(cursor)), None))
    elif contents:
        wire.unpack_content(contents[0])
        issuer.on_progress(peer, cursor.number8("number"), contents[0])


def _to_worker(worker: Worker, peer: PeerId, kind: int, cursor: Cursor, contents: list[bytes], now: float) -> None:
    if kind == wire.OFFER:
        worker.offer(peer, now, bool(cursor.left and cursor.number1("flags") & Flag.AWAITED))
    elif kind == wire.JOBS:
        request, queue, has_more, jobs = wire.decode_jobs(cursor, contents)
        worker.assign(peer, request, queue, has_more, jobs, now)
    elif kind == wire.CONFIRM:
        worker.confirm(peer, wire.numbers_of(cursor))
    elif kind == wire.CANCEL:
        worker.cancel(peer, wire.numbers_of(cursor))
    else:
        worker.audit(peer, cursor.number4("turn"))
