"""One node's part in a replica: its follower runs in a background thread, and the program's threads and tasks wait for
it. Each waiting method is a coroutine that threads and tasks share; see ``zyre.waiting.parkers``."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, Final

from zyre.conversion.read_only import Copier
from zyre.core.host import ThreadKilled, Waker
from zyre.core.timers import NEVER
from zyre.errors import InvalidConfig, NodeStopped, ObjectClosed, UsageError
from zyre.eventlog.agreed.compacted import CompactedLog
from zyre.eventlog.agreed.log import NoMajority
from zyre.replicas.definition import Definition, Method
from zyre.replicas.follower import Follower
from zyre.replicas.machine import FORGOTTEN, Answer, Machine, Unfit, checksum_of
from zyre.replicas.outcomes import ReplicaError, rebuild_exception
from zyre.replicas.records import Call, encode
from zyre.services.bell import Bell
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.services.work_thread import WorkThread
from zyre.support.signals import ShieldedLock
from zyre.waiting.parkers import NewParker
from zyre.waiting.waits import SILENCE

__all__ = ["Member"]

#: Seconds for which ``close`` waits for a last snapshot.
_CLOSE_TIMEOUT: Final = 2.0

_log = logging.getLogger("zyre")


class _Waiter:
    """A caller that waits for its answer. A ``Bell`` for each call would take a tenth of the call's time."""

    __slots__ = ("answer", "is_woken", "wakers")

    def __init__(self) -> None:
        self.answer: Answer | None = None
        self.is_woken = False
        self.wakers: list[Waker] = []

    def wake(self) -> None:
        self.is_woken = True
        with suppress(IndexError):
            self.wakers.pop()()

    async def wait(self, timeout: float | None, new_parker: NewParker) -> bool:
        parker = new_parker()
        self.wakers = [parker.wake]
        return self.is_woken or await parker.park(timeout)


class Member:
    """The replica called ``name`` on one node."""

    def __init__(self, node: ServiceNode, name: str, definition: Definition, log: CompactedLog, recover: bool) -> None:
        self.name, self.definition, self.log = name, definition, log
        self._runtime = runtime = runtime_of(node)
        self.host = host = runtime.host
        self.timeout = runtime.config.timing.request
        self.is_closed = False
        self._failure: ReplicaError | None = None
        self._bell = Bell(host)
        self._number = 0
        self._appending = ShieldedLock()
        """Keeps the calls of this run in the order of their numbers."""
        self._waiters: dict[str, list[_Waiter]] = {}
        self._waiters_guard = ShieldedLock()
        self._copies: dict[str, Any] = {}
        """Read-only copies of fields, for the version ``_copied``."""
        self._copied: object = None
        self._wants_stored = False
        self._stepping = 0
        """The identifier of the background thread, while it may be running a method of the class."""
        self._follower = Follower(log, definition, node.name, self._on_answer, self._on_loaded, recover)
        self._thread = WorkThread(host, self._step, host.unadjusted_time)
        runtime.last_messages.add(self._save)
        log.watch(self._on_log)
        self._thread.wake()

    # -- in the background thread ------------------------------------------------------------------------------------

    def _on_log(self, is_over: bool) -> None:
        if is_over:
            self._wake_all()
        if self._failure is None:
            self._thread.wake()

    def _step(self) -> float:
        if self._failure is not None or self.is_closed:
            return NEVER
        self._stepping = threading.get_ident()
        try:
            now = self.host.unadjusted_time()
            due = self._follower.step(now)
            if self._wants_stored and due > now:
                self._follower.load_stored()
                self._wants_stored = False
        except NodeStopped:
            return NEVER
        except ThreadKilled:
            raise
        except BaseException as error:
            self._fail(error)
            return NEVER
        finally:
            self._stepping = 0
        self._bell.ring()
        return due

    def _fail(self, cause: BaseException) -> None:
        """Stop for the rest of this run. The log goes on, so the other members keep this node's vote."""
        why = cause if isinstance(cause, Unfit) else f"{type(cause).__name__}: {cause}"
        self._failure = failure = ReplicaError(f"the replica {self.name!r} has stopped on this node: {why}")
        failure.__cause__ = cause.__cause__ if isinstance(cause, Unfit) else cause
        _log.error("%s", failure)
        self._runtime.report_failure(failure)
        self._wake_all()

    def _wake_all(self) -> None:
        with self._waiters_guard:
            waiters = [waiter for waiters in self._waiters.values() for waiter in waiters]
        self._bell.ring()
        for waiter in waiters:
            waiter.wake()

    def _on_answer(self, id: str, answer: Answer) -> None:
        if id in self._waiters:
            with self._waiters_guard:
                waiters = self._waiters.pop(id, ())
            for waiter in waiters:
                waiter.answer = answer
                waiter.wake()

    def _on_loaded(self, machine: Machine) -> None:
        """Answer the calls that we have not applied ourselves, because a snapshot contains them."""
        for id in self._waiters.copy():
            if (answer := machine.answer_to(id)) is not None:
                self._on_answer(id, answer)

    # -- for the program ---------------------------------------------------------------------------------------------

    def _require_usable(self) -> None:
        if self._stepping == threading.get_ident():
            raise UsageError(f"a method of the replica {self.name!r} must use self, and not the replica")
        if self._failure is not None:
            raise ReplicaError(*self._failure.args) from self._failure.__cause__
        if self.is_closed:
            raise ObjectClosed("replica", self.name)
        self.log.require_running()

    async def _wait(self, condition: Callable[[], bool], timeout: float | None, parker: NewParker) -> bool:
        def check() -> bool:
            if condition():
                return True
            self._require_usable()
            return False

        if timeout is None and not await self._bell.wait_async(check, SILENCE, parker):
            self._explain_wait()
        return await self._bell.wait_async(check, timeout, parker)

    def _explain_wait(self) -> None:
        _log.warning("still waiting for the replica %r: %s", self.name, self.log.status)

    async def call(
        self, method: Method, arguments: dict[str, bytes], id: str | None, timeout: float | None, parker: NewParker
    ) -> Callable[[], Any]:
        """Append a call, and wait until this member has applied it. Returns a function that returns its result or
        raises its exception, because a coroutine would replace a StopIteration."""
        self._require_usable()
        waiter = _Waiter()
        call = Call(id or "", 0, method.name, arguments, method.version)
        try:
            with self._appending:
                if id is None:
                    self._number = call.number = self._number + 1
                    call.id = f"{self.log.run}.{call.number}"
                with self._waiters_guard:
                    self._waiters.setdefault(call.id, []).append(waiter)
                self._require_usable()  # the replica may have stopped before the waiter was listed
                try:
                    self.log.require_capacity()
                except NoMajority as error:
                    # The call is not in the log, but later numbers will be. So its id must not look like one of these.
                    raise self._no_majority(id or f"{call.id}+") from error
                self.log.append(encode(call))
            if not await waiter.wait(SILENCE if timeout is None else timeout, parker) and timeout is None:
                self._explain_wait()
                await waiter.wait(None, parker)
        finally:
            if waiter.answer is None:
                self._forget(call.id, waiter)
        if waiter.answer is None:
            self._require_usable()
            raise self._no_majority(call.id)
        return partial(self._result_of, method, call, waiter.answer)

    def _forget(self, id: str, waiter: _Waiter) -> None:
        with self._waiters_guard:
            if others := [other for other in self._waiters.pop(id, ()) if other is not waiter]:
                self._waiters[id] = others

    def _no_majority(self, id: str | None) -> NoMajority:
        text = f"the replica {self.name!r} cannot be read yet: {self.log.status}"
        if id is not None:
            text = (
                f"the replica {self.name!r} has not confirmed a call in time: {self.log.status}. The call may still be "
                f"applied. To repeat it safely, use remote(id={id!r})"
            )
        return NoMajority(self.name, self.log.status, self.log.missing, id, text)

    def _result_of(self, method: Method, call: Call, answer: Answer) -> Any:
        if answer is FORGOTTEN:
            raise ReplicaError(f"the call {call.id!r} of {self.name!r} was applied once, but its result is not kept")
        if answer.outcome.call != checksum_of(call):
            raise InvalidConfig(
                f"the replica {self.name!r} has used id={call.id!r} for another call, so this one was not applied: "
                "give each call its own id"
            )
        if answer.outcome.has_raised:
            raise answer.error or rebuild_exception(answer.outcome.data, method.name, self.name)
        return method.decode_result(answer.outcome.data)

    async def wait_known(self, timeout: float | None, parker: NewParker) -> None:
        """Wait until there is an object to read. If no majority answers in time, that is the one from our disk."""
        self._require_usable()
        follower = self._follower
        if follower.machine is not None:
            return
        patience = self.timeout if timeout is None else timeout
        if await self._wait(lambda: follower.machine is not None, patience, parker):
            return
        self._wants_stored = True
        self._thread.wake()
        await self._wait(lambda: not self._wants_stored, None, parker)
        if not await self._wait(lambda: follower.machine is not None, timeout and 0, parker):
            raise self._no_majority(None)

    @property
    def version(self) -> object:
        """A value that changes with the object."""
        machine = self._follower.machine
        return machine and (machine, machine.changes)

    async def wait_changed(self, version: object, parker: NewParker) -> None:
        def has_changed() -> bool:
            self._require_usable()
            return self.version != version

        await self._bell.wait_async(has_changed, None, parker)

    def read(self, field: str | None) -> tuple[Any, object]:
        """Return a copy of a field or of the whole object, and its version. Call ``wait_known`` first."""
        with self._thread.lock:
            self._require_usable()
            assert self._follower.machine is not None
            state, version, copier = self._follower.machine.state, self.version, Copier()
            if version != self._copied:
                self._copied, self._copies = version, {}
            if field in self._copies:
                return self._copies[field], version
            value = copier.copy(state if field is None else getattr(state, field))
            if field is not None and copier.is_read_only:
                self._copies[field] = value
            return value, version

    def _save(self, timeout: float) -> None:
        """Ask for a last snapshot, so that the next run, which may have a changed class, need not repeat any call."""
        follower = self._follower

        def is_done() -> bool:
            return not (follower.has_unsaved_calls and self._failure is None and self.log.can_decide)

        if not is_done():
            follower.is_leaving = True
            self._thread.wake()
            self._bell.wait(is_done, timeout)

    def close(self) -> None:
        if self.is_closed:
            return
        self._runtime.last_messages.remove(self._save)
        if not self.host.lifecycle.over:
            self._save(_CLOSE_TIMEOUT)
        self.is_closed = True
        with suppress(NodeStopped):
            self.log.close()
