"""Runs one gossip service: connects its state machine with its sockets, and with the queue that its program reads.

Any thread may call the methods. The state machine runs under a lock, in the calling thread or in the engine's
background thread. Only the engine's background thread uses the sockets.
"""

from __future__ import annotations

import logging
import os
import threading
import time
from collections.abc import Callable
from dataclasses import asdict
from functools import partial
from typing import Final, cast

import zmq

from zyre.config import GossipConfig, Limits
from zyre.core.gossip.effects import Delivery, GossipReport
from zyre.core.gossip.machine import GossipMachine
from zyre.core.host import Lifecycle, Waker
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm, shared_engine
from zyre.engine.exit_and_fork import on_closed, register, unregister
from zyre.engine.gossip.access import HubSecurity
from zyre.engine.gossip.sockets import GossipSockets
from zyre.engine.receiving.event_queue import EventQueue
from zyre.engine.storage.filewatch import FileWatch
from zyre.errors import GossipClosed, NetworkError
from zyre.events import Event
from zyre.process.signals import delay_handlers_for
from zyre.process.users import remove_user

__all__ = ["FLUSH_POLL_INTERVAL", "GossipHost"]

#: Before a service closes, it waits until a hub has received its permanent key-value pairs, which are meant to outlive
#: the service. This is the polling interval of that wait, in seconds.
FLUSH_POLL_INTERVAL: Final = 0.01

_log = logging.getLogger("zyre.gossip")


class GossipHost:
    """A gossip service on real sockets. It runs from its creation until ``close``.

    If ``deliver`` is given, it gets all changes of key-value pairs, in the engine's background thread, and the event
    queue stays empty. ``on_connect(endpoint, address)`` is called in that thread, too: with the endpoint and the IP
    address of a hub, for each attempt to connect.
    """

    now = staticmethod(clock.now)

    def __init__(
        self,
        name: str,
        config: GossipConfig,
        security: HubSecurity | None = None,
        deliver: Callable[[list[Delivery]], None] | None = None,
        on_connect: Callable[[str, str], None] = lambda endpoint, address: None,
        context: zmq.Context[zmq.Socket[bytes]] | None = None,
    ) -> None:
        self.name = name
        self.lifecycle = Lifecycle.RUNNING
        self.verbose = False
        self.dropped = 0
        self._config = config
        self._machine = GossipMachine(os.urandom(16), config, time.time() - clock.now())
        self._lock = threading.Lock()
        self._event_queue = EventQueue(Limits(), lambda: None)
        self._unread = 0
        self._broken = False
        self._engine = shared_engine()
        self._alarm = EngineAlarm(self._on_alarm)
        self._sockets = GossipSockets(
            self._engine, config, self._on_client, self._on_hub, self._on_report, self._settle, on_connect
        )
        self._sockets.security = security
        self._sockets.context = context
        self._deliver = self._put if deliver is None else deliver
        self.settings_file = FileWatch()
        try:
            delay_handlers_for(self)
            self._engine.acquire(self._alarm, self.settings_file.alarm)
        except BaseException:
            remove_user(self)
            raise
        register(self)

    # -- start and end ----------------------------------------------------------------------------------------------

    def close(self, timeout: float = 2.0) -> None:
        """Remove the key-value pairs that exist only as long as this service, and close all sockets. Further calls do
        nothing.
        """
        if self.has_unsent:
            _log.warning("%s ends, and its lasting key-value pairs are lost: no gossip hub has answered", self.name)
        with self._lock:
            if self.lifecycle is Lifecycle.STOPPED:
                return
            self.lifecycle = Lifecycle.STOPPED
        self._event_queue.close()
        unregister(self)
        try:
            self._engine.call(self._end, max(0.0, timeout))
        finally:
            remove_user(self)

    @property
    def has_unsent(self) -> bool:
        """Whether closing now would lose permanent key-value pairs, because no hub has received them yet. Permanent
        pairs are meant to stay in the network after this service has ended.
        """
        with self._lock:
            return self.lifecycle is Lifecycle.RUNNING and not self._broken and self._machine.has_unsent

    def flush(self, timeout: float) -> None:
        """Wait up to ``timeout`` seconds until a hub has received our permanent key-value pairs, which are meant to
        stay in the network after this service has ended.
        """
        deadline = time.monotonic() + timeout
        while self.has_unsent and time.monotonic() < deadline:
            time.sleep(FLUSH_POLL_INTERVAL)

    def _end(self) -> None:
        """Close the service, in the engine's background thread. This runs to its end even if ``close`` has timed out
        and returned."""
        try:
            if not self._broken:
                with self._lock:
                    self._machine.leave(self.now())
                self._perform()
        except Exception:  # an error in this package must not stop the engine's background thread
            _log.exception("a defect of zyre broke the end of the gossip service %s", self.name)
        finally:
            self._sockets.close()
            self.settings_file.end()
            on_closed(self)
            self._engine.release(self._alarm, self.settings_file.alarm)

    def close_soon(self) -> None:
        """Close the service in the background. Python calls this, in any thread, when the program has dropped its last
        reference to the service.
        """
        if self.lifecycle is Lifecycle.RUNNING:
            self._engine.call_soon(lambda: self.close(0.0))

    def stop_at_exit(self, timeout: float) -> None:
        """Close the service when the program exits. Background threads that still wait for events end without a
        traceback.
        """
        self._event_queue.close(SystemExit())
        self.flush(timeout)
        self.close(timeout)

    @property
    def endpoints(self) -> tuple[list[str], list[str]]:
        """The addresses at which the service accepts clients, and the addresses of the gossip hubs to which it is
        connected.
        """
        return self._sockets.endpoints

    def abandon(self) -> None:
        """In a forked child process, give up the service. It belongs to the parent process."""
        self.lifecycle = Lifecycle.STOPPED
        self._lock = threading.Lock()
        self._event_queue.abandon()

    # -- commands ----------------------------------------------------------------------------------------------------

    def step[T](self, verb: str, action: Callable[[GossipMachine, float], T]) -> T:
        """Call ``action`` with the state machine and the current time, under the lock, and return its result. The
        engine's background thread then performs the effects, such as sending messages. ``verb`` names the operation in
        log and error messages."""
        with self._lock:
            if self.lifecycle is Lifecycle.STOPPED:
                raise GossipClosed(verb.partition(" ")[0])
            result = action(self._machine, self.now())
        if self.verbose:
            _log.info("%s: %s", self.name, verb)
        self._engine.call_soon(self._settle)
        return result

    def ask[T](self, query: Callable[[GossipMachine], T]) -> T:
        """Call ``query`` with the state machine, under the lock, and return its result. ``query`` must not change
        anything."""
        with self._lock:
            return query(self._machine)

    def bind(self, endpoint: Endpoint) -> Endpoint:
        """Accept clients at ``endpoint``. Returns the endpoint with its actual port. Raises AddressInUse, NetworkError,
        GossipClosed.
        """
        bound: list[Endpoint] = []
        failed: list[NetworkError] = []

        def bind() -> None:
            try:
                if self.lifecycle is Lifecycle.RUNNING:
                    bound.append(self._sockets.bind(endpoint))
            except NetworkError as error:
                failed.append(error)

        self._engine.call(bind)
        if failed:
            raise failed[0]
        if not bound:
            raise GossipClosed("bind")
        if self.verbose:
            _log.info("%s: bound to %s", self.name, bound[0])
        return bound[0]

    def rebind(self, retries: int = 5) -> None:
        """Bind the gossip hub's sockets again, because its keys have changed. If an address is still in use, try again
        up to ``retries`` times. Any thread may call this.
        """
        self._engine.call_soon(partial(self._rebind, retries))

    def _rebind(self, retries: int) -> None:
        if self.lifecycle is Lifecycle.RUNNING and not self._sockets.rebind() and retries:
            self.rebind(retries - 1)

    @property
    def security(self) -> HubSecurity | None:
        """The security settings for gossip hubs that are bound from now on."""
        return self._sockets.security

    @security.setter
    def security(self, security: HubSecurity | None) -> None:
        self._sockets.security = security

    @property
    def zap_domain(self) -> str:
        """The ZAP domain of the gossip hub. An authentication service can have different rules for each domain."""
        return self._sockets.zap_domain

    @zap_domain.setter
    def zap_domain(self, domain: str) -> None:
        self._sockets.zap_domain = domain

    def statistics(self) -> dict[str, int]:
        with self._lock:
            machine = self._machine
            return asdict(machine.counters) | {
                "sent": machine.sent,
                "tuples": len(machine.table),
                "remembered": machine.table.remembered,
                "refused": machine.table.refused,
                "suppressed": machine.suppressed,
                "resyncs": machine.resyncs,
                "clients": machine.clients,
                "dropped": self.dropped,
            }

    # -- changes of key-value pairs -----------------------------------------------------------------------------------

    def get(self, timeout: float | None) -> Delivery:
        """Wait for the next change of a key-value pair, and return it. Raises Empty after ``timeout`` seconds, and
        Closed if the service has ended."""
        return self._taken(self._event_queue.get(timeout))

    def get_nowait(self) -> Delivery:
        """Return the next change of a key-value pair. Raises Empty if there is none, and Closed if the service has
        ended.
        """
        return self._taken(self._event_queue.get_nowait())

    def _taken(self, event: Event) -> Delivery:
        with self._lock:
            self._unread -= 1
        return cast(Delivery, event)

    def park(self, waker: Waker) -> bool:
        """Arrange that ``waker`` is called once when a key-value pair changes. Returns False if a change is already
        waiting; then ``waker`` is not called.
        """
        return self._event_queue.park(waker)

    def unpark(self, waker: Waker) -> None:
        """Undo ``park``: ``waker`` is no longer called."""
        self._event_queue.unpark(waker)

    def fileno(self) -> int:
        """A file descriptor that is readable while changes of key-value pairs are waiting."""
        return self._event_queue.fileno()

    def _put(self, deliveries: list[Delivery]) -> None:
        """Add changes of key-value pairs to the event queue. If the queue is full, changes are dropped and counted. The
        program can still read the present values of all key-value pairs.
        """
        with self._lock:
            capacity = self._config.unread - self._unread
            accepted = deliveries[: max(0, capacity)]
            self.dropped += len(deliveries) - len(accepted)
            self._unread += len(accepted)
        if accepted:
            self._event_queue.put(cast("list[Event]", accepted))

    # -- in the engine's background thread ---------------------------------------------------------------------------

    def _on_client(self, frames: list[bytes]) -> None:
        self._guarded(lambda machine, now: machine.receive_frames(frames, now))

    def _on_hub(self, link: int, frame: bytes) -> None:
        self._guarded(lambda machine, now: machine.receive_reply(link, frame, now))

    def _on_report(self, report: GossipReport) -> None:
        self._guarded(lambda machine, now: machine.receive_report(report, now))

    def _on_alarm(self) -> None:
        self._guarded(lambda machine, now: machine.handle_timeout(now))
        self._settle()

    def _guarded(self, action: Callable[[GossipMachine, float], None]) -> None:
        try:
            with self._lock:
                if self.lifecycle is Lifecycle.RUNNING:
                    action(self._machine, self.now())
        except Exception as defect:
            self._break(defect)

    def _break(self, defect: Exception) -> None:
        """Close the service after an error in this package. The threads that read its events get the exception, and the
        engine's background thread continues.
        """
        _log.exception("a defect of zyre broke the gossip service %s", self.name)
        self._broken = True
        self._event_queue.close(defect)
        self._engine.call_soon(lambda: self.close(0.0))

    def _settle(self) -> None:
        """Perform the pending effects of the state machine, such as sending messages, and set the timer for its next
        timeout."""
        if self.lifecycle is not Lifecycle.RUNNING:
            return
        try:
            self._perform()
        except Exception as defect:
            self._break(defect)

    def _perform(self) -> None:
        while True:
            with self._lock:
                deliveries, effects = self._machine.take_events(), self._machine.take_effects()
                self._alarm.set(self._machine.next_timeout())
            if deliveries and self.lifecycle is Lifecycle.RUNNING:
                self._notify(deliveries)
            if not effects:
                break
            for effect in effects:
                report = self._sockets.perform(effect)
                if report is not None:
                    with self._lock:
                        self._machine.receive_report(report, self.now())
        self._sockets.poll_written()

    def _notify(self, deliveries: list[Delivery]) -> None:
        if self.verbose:
            for delivery in deliveries:
                _log.info("%s: %s", self.name, delivery)
        self._deliver(deliveries)
