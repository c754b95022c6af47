"""Runs the protocol code of one simulated node.

There are no locks, because only one simulated program runs at a time. The node's process can be paused, while its clock
goes on, and it can be killed.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from itertools import batched
from random import Random
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakMethod

from zyre.core.beacon import Source
from zyre.core.driver import Driver, Tap
from zyre.core.effects import HelloFrom, LocalityChanged, Pressure, Report, Taken
from zyre.core.host import Host, Interceptor, Lifecycle
from zyre.core.messaging.drops import REPORT_DELAY
from zyre.core.newest.slots import Slots
from zyre.core.node import NodeMachine
from zyre.core.profile import NodeProfile
from zyre.core.subscriptions import Subscriber, chained
from zyre.errors import NetworkError, NodeNotStarted, NodeStopped, UsageError
from zyre.events import DurableShout, DurableWhisper, Event
from zyre.roster import Roster
from zyre.sim.clock import SimAlarm
from zyre.sim.computer import Box
from zyre.sim.file_threads import SimFileThreads
from zyre.sim.network import Network
from zyre.sim.sending import SimSending
from zyre.sim.store import SimStore
from zyre.sim.tasks import SimParker, TaskScheduler
from zyre.sim.transport import SimTransport
from zyre.sim.unread_events import SimEventQueue
from zyre.statistics import Statistics
from zyre.support.event_loop import simulated_process
from zyre.support.system.callers import current_task

if TYPE_CHECKING:
    from zyre.sim.event_loop import SimLoop

__all__ = ["NodeKilled", "SimHost"]


class NodeKilled(NodeStopped):
    """Raised when a test uses a node after the node's simulated process was killed."""

    def __str__(self) -> str:
        return f"node.{self.verb}() came after the node was killed; lan.restart(node) returns the Node that lives on"


#: Probability that, when a paused process resumes, its program runs before the node handles missed messages and timers.
_PROGRAM_FIRST_PROBABILITY: Final = 0.5


class SimHost(Host):
    """Connects one node to the simulated network. ``on_events`` gets all events before the node's program does."""

    __slots__ = (
        "_alarm_missed", "_error", "_files", "_on_events", "_scheduler", "before_exit", "box", "doubted_at", "driver",
        "endpoint", "event_queue", "event_reader", "expects_peers", "lifecycle", "loop", "machine", "name",
        "owner", "profile", "ready", "resumed_at", "sending", "stalled", "started_at", "stop_with_services",
        "stopped_at", "store", "transport", "_file_threads", "_is_asleep", "_is_waiting",
    )  # fmt: skip

    lifecycle: Lifecycle
    sending: SimSending
    event_queue: SimEventQueue

    def __init__(
        self,
        network: Network,
        box: Box,
        scheduler: TaskScheduler,
        profile: NodeProfile,
        interface: str | None,
        on_events: Callable[[SimHost, list[Event]], None],
        tap: Tap | None = None,
        store: SimStore | None = None,
    ) -> None:
        config = profile.config
        self.store = store
        self.profile = profile
        self.name = profile.name
        self.box = box
        self.lifecycle = Lifecycle.NEW
        self.owner = lambda: None
        self.endpoint = ""
        self.machine = NodeMachine(profile)
        self.stalled = False
        self.ready = False
        """Whether the process handles messages and timers now: it runs, and is not paused."""
        self.resumed_at = 0.0
        """Virtual time at which the process last continued after a pause."""
        self._scheduler = scheduler
        self._on_events = on_events
        self._error: type[NodeStopped] = NodeStopped
        """The exception that the node's methods raise after the node has ended: NodeStopped, or NodeKilled after a
        kill."""
        self._files: list[WeakMethod[Callable[[], None]]] = []
        self._file_threads: SimFileThreads | None = None
        self.loop: SimLoop | None = None
        """The event loop of the process, if its node is an ``AsyncNode``."""
        self.doubted_at = {}
        self.event_queue = self.event_reader = SimEventQueue(
            config.limits, scheduler.agenda.now, scheduler.new_parker, self._on_backpressure, self._on_taken
        )
        self.event_queue.sheds_oldest = config.when_full == "drop_oldest"
        self._is_asleep = self._is_waiting = False
        self.event_queue.drops.on_unreported = lambda sender: self._call_later(REPORT_DELAY, self._report_drops)
        self.transport = SimTransport(
            network,
            box,
            self,
            profile.identity.octets,
            config.limits,
            profile.cluster.port,
            interface,
            wanted_port=config.peer_port,
            advertise=config.advertise,
        )
        self._alarm_missed = False
        self.driver = Driver(
            self.machine,
            links=self.transport,
            transport=self.transport,
            clock=box.clock,
            alarm=SimAlarm(scheduler.agenda, box.clock, self._on_alarm),
            deliver=self._deliver,
            tap=tap,
            store=store,
            on_settled=lambda: self.sending.wake_waiting(),
            direct_links=self.transport.direct_links,
            circuits=self.transport.circuits.perform,
            skip_unread=self._skip_unread,
        )
        self.sending = SimSending(self.driver, scheduler, config.timing.send_patience, self._require_running)

    def _deliver(self, events: list[Event]) -> None:
        self._on_events(self, events)
        self.event_queue.put(events)

    # -- start and end --------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Start the node. A second call does nothing."""
        self._require_simulated_caller()
        if self.lifecycle is Lifecycle.STOPPED:
            raise self._error("start")
        if self.lifecycle is Lifecycle.NEW:
            self.lifecycle, self.started_at = Lifecycle.RUNNING, self.unadjusted_time()
            self.stopped_at = float("inf")
            self.ready = not self.stalled
            try:
                if self.store is not None:
                    restored = self.store.open(self.on_report)
                    self.sending.given += len(restored.letters)
                    self.driver.on_report(restored)
                self.driver.start()
            except NetworkError:  # after this error, the node can be started again
                self.lifecycle, self.ready = Lifecycle.NEW, False
                raise
            self.endpoint = self.machine.endpoint

    def stop(self, timeout: float = 0.0, drain: float = 0.0) -> None:
        """Stop the node, which says goodbye to its peers."""
        if self.lifecycle is Lifecycle.RUNNING:
            if self.store is not None:
                self.store.flush()
            self.lifecycle, self.stopped_at = Lifecycle.STOPPED, self.unadjusted_time()
            self.driver.stop()
            self.driver.farewell()
            self.transport.close()
        self.lifecycle = Lifecycle.STOPPED
        self._end()
        self.wait_for_files()

    def kill(self) -> None:
        """Kill the node's process, together with the programs that run in it. Peers get no goodbye."""
        if self.lifecycle is Lifecycle.RUNNING:
            self.transport.close()
        if self.store is not None:
            self.store.crash()
        self.lifecycle = Lifecycle.STOPPED
        self._error = NodeKilled
        self._end(NodeKilled("recv"))
        self._scheduler.end(lambda task: task.home is self)  # last, because programs may use the node in their cleanup
        self.close_files()

    def beside_store(self, ending: str) -> str | None:
        return None if self.store is None else os.path.join(self.store.folder(), f"store{ending}")

    @property
    def file_threads(self) -> SimFileThreads:
        if self._file_threads is None:
            self._file_threads = SimFileThreads(self._scheduler, self, self.store)
        return self._file_threads

    def wait_for_files(self) -> None:
        """Let the services of a stopped node close their files, as a real process does before it exits."""
        if self._files:
            self.new_parker().park(0.0)
        if self._file_threads is not None:
            self._file_threads.join()

    def close_at_kill(self, close: Callable[[], None]) -> None:
        self._files = [*(one for one in self._files if one()), WeakMethod(close)]

    def close_files(self) -> None:
        if self._file_threads is not None:
            self._file_threads.abandon()
        while self._files:
            if close := self._files.pop()():
                close()

    def _end(self, defect: NodeKilled | None = None) -> None:
        self.ready = self.stalled = False
        self._scheduler.catch_up()
        self.event_queue.close(defect)
        self.sending.wake_waiting()
        self.driver.subscriptions.end(None)
        if self.event_queue.interceptor is not None:
            self.event_queue.interceptor.ended(defect)

    def intercept(self, interceptor: Interceptor) -> None:
        self.event_queue.interceptor = chained(self.event_queue.interceptor, interceptor)

    def subscribe[T](self, subscriber: Subscriber[T], question: Callable[[NodeMachine], T]) -> None:
        self.driver.subscribe(subscriber, question)
        if self.lifecycle is Lifecycle.STOPPED:
            self.driver.subscriptions.end(None)

    def unsubscribe[T](self, subscriber: Subscriber[T]) -> None:
        self.driver.subscriptions.remove(subscriber)

    def attend(self) -> None:
        """Do nothing: a simulated node always reads its sockets."""

    def spawn(self, job: Callable[[], object]) -> bool:
        self._scheduler.spawn(f"{self.name}-service", job, home=self)
        return True

    def call_in_own_loop(self, job: Callable[[], object]) -> None:
        if self.loop is None:
            from zyre.sim.event_loop import SimLoop  # most simulations do not need asyncio

            self.loop = SimLoop(self._scheduler, self.name, self)
        self.loop.call_soon_threadsafe(job)

    async def wait_in_task(self, parker: Any, timeout: float | None) -> bool:
        self._require_simulated_caller()
        return False

    def _require_simulated_caller(self) -> None:
        self._scheduler.require_own_thread()
        if self.loop is not None and simulated_process.spawn is None and current_task() is not None:
            raise UsageError(
                "a simulated AsyncNode cannot run in a real event loop: start the program with "
                "lan.spawn(program, node), in place of asyncio.run or trio.run"
            )

    def note_raised(
        self, error: BaseException, place: str, awaited_as: Hashable = None, cause: Hashable = None
    ) -> None:
        if self._error is not NodeKilled:  # errors during the cleanup of a killed program are ignored
            self._scheduler.unhandled.add(error, f"{place} on {self.name!r}", awaited_as, cause)

    def note_handled(self, awaited_as: Hashable) -> None:
        self._scheduler.unhandled.remove(awaited_as)

    def stop_soon(self) -> None:
        """Do nothing. A real node calls this to stop itself when its program has dropped the last reference to it, but
        the simulation always holds a reference.
        """

    def stall(self) -> None:
        """Pause the process, as SIGSTOP or an overloaded machine does."""
        self.stalled = True
        self.ready = False

    def resume(self) -> None:
        """Let a paused process continue. The node then handles the messages and timers that it missed during the
        pause.
        """
        self.stalled = False
        self.resumed_at = self.now()
        has_programs = self._scheduler.catch_up()
        if self.lifecycle is not Lifecycle.RUNNING:
            return
        self.ready = True
        # In a real process, chance decides whether the program's threads or the node's thread run first.
        if has_programs and Random(f"{self.machine.identity} {self.resumed_at}").random() < _PROGRAM_FIRST_PROBABILITY:
            self._call_soon(self._handle_missed)
        else:
            self._handle_missed()

    def _handle_missed(self) -> None:
        if not self.ready:  # since ``resume``, the node was stopped or its process was paused again
            return
        self.transport.wake()
        if self._alarm_missed:
            self._alarm_missed = False
            self.driver.on_alarm()

    # -- inputs ---------------------------------------------------------------------------------------------------

    def on_datagrams(self, datagrams: Sequence[tuple[bytes, Source]]) -> None:
        self.driver.on_datagrams(datagrams)

    def on_messages(self, messages: Iterable[Sequence[bytes]]) -> None:
        # The queue must not overflow before the node has heard that it is full, so stay within its reserve.
        limits, event_queue = self.profile.config.limits, self.event_queue
        for some in batched(messages, max(1, int(limits.mailbox_messages * limits.mailbox_reserve / 2)), strict=False):
            was_full = event_queue.is_full
            self.driver.on_messages(some)
            if event_queue.is_full and not was_full:
                self._report_pressure()

    def on_hello_from(self, sender: HelloFrom) -> None:
        self.driver.on_hello_from(sender)

    def on_report(self, report: Report) -> None:
        if self.lifecycle is Lifecycle.RUNNING:
            self.driver.on_report(report)
            self.sending.wake_waiting()

    def _on_backpressure(self) -> None:
        """Called when the event queue becomes half full, full, or nearly empty again."""
        # The node may be in the middle of handling a message, so schedule the report instead of delivering it now.
        agenda, event_queue = self._scheduler.agenda, self.event_queue
        agenda.at(agenda.now(), self._report_pressure)
        if event_queue.has_backpressure and not event_queue.is_full:
            self._check_reader(-1, agenda.now())
        elif not event_queue.has_backpressure:
            self._is_asleep = self._is_waiting = False

    def _report_pressure(self) -> None:
        event_queue = self.event_queue
        self.on_report(Pressure(event_queue.has_backpressure, self._is_asleep, event_queue.is_full, self._is_waiting))

    def _check_reader(self, read: int, read_at: float) -> None:
        """While the event queue applies backpressure, check periodically that the program still reads events.

        ``read`` is the number of events that it had read at the time ``read_at``. If it makes no progress for
        ``Timing.stall`` seconds, report to the node that the program is stuck.
        """
        agenda, event_queue = self._scheduler.agenda, self.event_queue
        if not event_queue.has_backpressure:
            return
        now, is_idle, was_waiting = agenda.now(), read == event_queue.read, self._is_waiting
        self._is_waiting = is_idle and self.is_held_up(now - read_at)
        if is_idle and not self._is_waiting:
            self._is_asleep = True
        else:
            check = partial(self._check_reader, event_queue.read, read_at if is_idle else now)
            agenda.at(now + self.profile.config.timing.stall, check)
        if is_idle or was_waiting:
            self._report_pressure()

    def _report_drops(self) -> None:
        if self.stalled:
            self._call_later(REPORT_DELAY, self._report_drops)
            return
        for report in self.event_queue.drops.take_reports():
            self.on_report(report)

    def _call_later(self, seconds: float, job: Callable[[], object]) -> None:
        self._scheduler.agenda.at(self.now() + seconds, job)

    def _on_taken(self, event: DurableWhisper | DurableShout) -> None:
        self.on_report(Taken(event.peer, event.stream, event.number))

    def on_locality(self) -> None:
        """Inform the node that the addresses of its computer have changed."""
        if self.lifecycle is Lifecycle.RUNNING:
            self.transport.tell(LocalityChanged(self.transport.locality()))

    def _on_alarm(self) -> None:
        if self.ready:
            self.driver.on_alarm()
        else:
            self._alarm_missed = True

    # -- calls of the program -------------------------------------------------------------------------------------

    def now(self) -> float:
        """Virtual time of the simulation. Timeouts of programs do not use the computer's clock, which may be wrong."""
        return self._scheduler.agenda.now()

    def unadjusted_time(self) -> float:
        return self.box.clock.now()

    protocol_time = unadjusted_time

    def new_parker(self) -> SimParker:
        return self._scheduler.new_parker()

    def _require_running(self, verb: str) -> None:
        self._require_simulated_caller()
        if self.lifecycle is not Lifecycle.RUNNING:
            raise (NodeNotStarted if self.lifecycle is Lifecycle.NEW else self._error)(verb)

    @contextmanager
    def calling(self, method: str) -> Iterator[Driver]:
        self._require_simulated_caller()
        if self.lifecycle is Lifecycle.STOPPED:
            raise self._error(method)
        yield self.driver

    def _call_soon(self, job: Callable[[], object]) -> None:
        self._scheduler.agenda.at(self.now(), job)

    def _slots(self) -> Slots:
        if self.event_queue.newest is None:
            self.event_queue.newest = Slots(
                self.machine.newest_receiver, self.profile.config.limits.mailbox_bytes, self.box.clock.now
            )
        return self.event_queue.newest

    def _apply_subscriptions(self) -> None:
        self.event_queue.sort_again(self._slots())

    def refuse(self, messages: int) -> None:
        self.sending.given += messages
        super().refuse(messages)

    # -- state ----------------------------------------------------------------------------------------------------

    @property
    def roster(self) -> Roster:
        return self.driver.roster

    def ask[T](self, question: Callable[[NodeMachine], T]) -> T:
        return question(self.machine)

    def statistics(self) -> Statistics:
        counted = self.machine.statistics(
            unread=len(self.event_queue),
            mailbox_dropped=self.event_queue.dropped,
            beacons_sent=self.transport.beacons_sent,
            beacons_failed=0,
        )
        newest = self.event_queue.newest
        if newest is None:
            return counted
        return replace(counted, skipped=dict(self.machine.newest_receiver.skipped + newest.skipped))
