"""Keeps the jobs of functions for other nodes: a part of the state machine.

With ``node.jobs(function, peer=...)``, a node is the *client* of a *keeper*. The keeper puts the client's jobs as its
own, so it is their issuer, and the workers never learn of the client. The client repeats each request until it has a
reply, and gives each job an id, so that a repeated request puts no second job.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from zyre.errors import DecodeError, InvalidConfig, StoreError
from zyre.identity import PeerId
from zyre.jobs import wire
from zyre.jobs.function_groups import function_of
from zyre.jobs.schedule import Options
from zyre.jobs.store import JobStore, State
from zyre.jobs.wire import Action, Inquire, Submit, Tell, Verdict

if TYPE_CHECKING:
    from zyre.jobs.machine import JobsMachine

__all__ = ["Keeper"]

_MICROSECOND: Final = 1e-6


class Keeper:
    """Answers the requests of clients. ``join`` opens the jobs of a group, and returns whether it could."""

    def __init__(self, machine: JobsMachine, book: JobStore, join: Callable[[str], bool]) -> None:
        self._machine, self._book, self._join = machine, book, join
        self._clients: set[PeerId] = set()
        self._waits: dict[int, dict[tuple[PeerId, str], Inquire]] = {}
        """For each unfinished job, the requests that wait for its end, by their client and the id that they name."""
        self._has_new_jobs = False

    def welcome(self, peer: PeerId) -> None:
        """Reply to a summons."""
        if peer in self._machine.peers:
            self._clients.add(peer)
            self._machine.send(peer, wire.begin(wire.READY, ""))

    def reset(self, peer: PeerId) -> None:
        """Make a client repeat its requests."""
        if peer in self._clients:
            self._machine.send(peer, wire.begin(wire.RESET, ""))

    def forget(self, peer: PeerId) -> None:
        if peer in self._clients:
            self._clients.remove(peer)
            self._waits = {
                number: others
                for number, waits in self._waits.items()
                if (others := {key: request for key, request in waits.items() if key[0] != peer})
            }

    def on_request(self, peer: PeerId, request: Submit | Inquire, contents: Sequence[bytes], now: float) -> None:
        """Raises DecodeError, sqlite3.Error."""
        if not function_of(request.group) or len(contents) != isinstance(request, Submit):
            raise DecodeError("the request for a keeper is wrong")
        self._clients.add(peer)
        # An ending node leaves a request for a new queue unanswered, so the client repeats it after the restart.
        if request.group not in self._machine.groups and not self._join(request.group):
            return
        try:
            if isinstance(request, Submit):
                self._put(peer, request, contents[0], now)
            else:
                self._inquire(peer, request, now)
        except InvalidConfig as error:
            self._tell(peer, request, Verdict.CONFLICT, None, str(error))
        except StoreError as error:
            self._tell(peer, request, Verdict.NO_SPACE, None, str(error))

    def _put(self, peer: PeerId, request: Submit, content: bytes, now: float) -> None:
        wire.unpack_content(content)
        if self._book.is_full and not self._book.free_memory():
            raise StoreError("its memory for jobs is full: create that node with store=")
        options = Options(request.key, request.delay * _MICROSECOND, request.every * _MICROSECOND)
        number = self._machine.put(request.group, content, request.priority, request.tries, now, options)
        self._has_new_jobs = True
        self._tell(peer, request, Verdict.YES, number)

    def _inquire(self, peer: PeerId, request: Inquire, now: float) -> None:
        number = self._machine.groups[request.group].issuer.number_of(request.id)
        job = None if number is None else self._book.find(number)
        if number is None or job is None:
            self._tell(peer, request, Verdict.NO, None)
            return
        is_done = True
        if request.action == Action.CANCEL:
            is_done = bool(self._machine.cancel(request.group, [number], now))
        elif request.action == Action.RETRY:
            is_done = self._machine.retry(request.group, number, now)
        elif request.action == Action.AWAIT and job.state < State.DONE:
            self._waits.setdefault(number, {})[peer, request.id] = request
        self._tell(peer, request, Verdict.YES if is_done else Verdict.NO, number)

    def after_commit(self) -> None:
        """Reply to the clients that wait for jobs that have ended. Raises sqlite3.Error."""
        if self._has_new_jobs:
            self._has_new_jobs = False
            self._book.sync()  # a client forgets its job once it has our reply
        for section in self._machine.groups.values() if self._waits else ():
            for number, state in section.issuer.changed.items():
                for (peer, _), request in self._waits.pop(number, {}).items() if state >= State.DONE else ():
                    self._tell(peer, request, Verdict.YES, number)

    def _tell(self, peer: PeerId, request: Submit | Inquire, verdict: int, number: int | None, why: str = "") -> None:
        row = None if number is None else self._book.row(request.group, number)
        rows = () if row is None else (self._machine.groups[request.group].issuer.explain(row),)
        frames = [wire.KEEPING.encode(Tell(request.group, request.request, verdict, self._book.queue, why, rows))]
        is_awaited = isinstance(request, Inquire) and request.action == Action.AWAIT
        if is_awaited and row and row.state == State.DONE and (outcome := self._book.outcome(row.number)):
            frames.append(outcome[1])
        self._machine.send(peer, *frames)
