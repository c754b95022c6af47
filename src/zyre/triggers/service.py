"""Connects a rule to a program: a thread starts the program, and waits for its end."""

from __future__ import annotations

import logging
import math
import threading
import time
from collections.abc import Callable, Sequence
from typing import IO, Any, Final

from zyre.errors import InvalidConfig
from zyre.events import Enter, Evasive, Event, Exit, Leave, Silent
from zyre.identity import PeerId
from zyre.services.trust import require_flag
from zyre.support.closing import Closing
from zyre.support.deadline import require_seconds
from zyre.support.environment import MAY_STAY, TRIGGER_HEADER
from zyre.support.event_json import event_record, json_line
from zyre.support.system.stuck_functions import STUCK_AFTER, place_of_thread
from zyre.triggers.machine import Batch, TriggerMachine
from zyre.triggers.program import Program, Run
from zyre.triggers.rule import Rule
from zyre.triggers.strangers import Strangers

__all__ = ["Trigger"]

#: Seconds after the end of the program during which a node that it started may disappear without counting as a failure.
#: Within this time, the Exit event of a short-lived node arrives, even if the node has crashed.
_OWN_EXIT_TIMEOUT: Final = 2.0
_FAILURES: Final = Evasive, Silent, Exit, Leave

_log = logging.getLogger("zyre")


def _encode(event: Event) -> bytes:
    return json_line(event_record(event))


class Trigger(Closing):
    """Runs a program for events that a rule selects. Use it in a ``with`` block, and pass all events of a node to
    ``take``.

    Args:
        command: the program and its arguments as a list. A text is a program without arguments.
        rule: which events start it.
        timeout: seconds after which the program is ended, with its children.
        on_run: called after each run, in the thread of the trigger.
        stdout: file for the output of the program; by default, that of this process.
        open: whether the events of strangers count, too. Otherwise they count only if the node is open.

    Raises InvalidConfig if the program cannot be run, and TypeError if ``timeout`` is no number.

    The next run waits until ``on_run`` has returned. If ``on_run`` takes more than 5 seconds, the next event logs a
    warning that names the line at which it is stuck.
    """

    def __init__(
        self,
        command: str | Sequence[str],
        rule: Rule,
        *,
        timeout: float = 30.0,
        on_run: Callable[[Run], object] | None = None,
        stdout: IO[Any] | None = None,
        open: bool = False,
    ) -> None:
        require_seconds(timeout)
        if not isinstance(rule, Rule):
            raise InvalidConfig(f"rule is {rule!r}; it must be a Rule, such as Rule('exit')")
        self._strangers = None if require_flag(open) else Strangers(rule)
        self.runs = 0
        """Number of runs so far."""
        self.failures = 0
        """Number of runs that had another exit code than 0, took too long, or could not start."""
        self._program = Program([command] if isinstance(command, str) else command, timeout, stdout)
        self._machine = TriggerMachine(rule)
        self._own_peers: dict[PeerId, float | None] = {}
        """The nodes that the program has started. Each maps to the time after which it counts as a long-running
        service, so that its failure triggers the program again. The time is None until the run that started the node
        has ended, and infinite for a node that never counts as a service.
        """
        self._on_run = on_run
        self._stuck_at = math.inf
        """The time at which the running ``on_run`` call counts as stuck. It is infinite if there is no such call, or if
        the warning has been logged.
        """
        self._changed = threading.Condition()
        self._is_closed = False
        self._thread = threading.Thread(target=self._work, name="zyre trigger", daemon=True)
        self._thread.start()

    def take(self, event: Event) -> None:
        """Handle an event of the node. This never waits for the program."""
        if self._strangers is not None and self._strangers.take(event):
            return
        with self._changed:
            now = time.monotonic()
            if self._machine.take(event, _encode, now, is_own=self._is_own(event, now)):
                # Leave starting the program to the trigger's thread: doing it here is slower; see bench/triggers.py.
                self._changed.notify()
        self._warn_if_stuck()

    def _warn_if_stuck(self) -> None:
        if time.monotonic() >= self._stuck_at:
            self._stuck_at = math.inf
            _log.warning(
                "the function on_run of a trigger has not returned for %g s, and stands in %s. Until it returns, no "
                "event starts the program",
                STUCK_AFTER,
                place_of_thread(self._thread.ident or 0),
            )

    def _is_own(self, event: Event, now: float) -> bool:
        """Whether an event must be ignored because it is about a node that the program itself has started. Such an
        event would start the program again, in a loop.

        There is one exception. If the node has outlived the program, it is a service, and its failure is not ignored:
        the program may have to restart it.
        """
        if isinstance(event, Enter):
            mark = event.headers.get(TRIGGER_HEADER)
            if mark == self._program.mark:
                self._own_peers[event.peer] = math.inf
            elif mark == self._program.mark + MAY_STAY:
                self._own_peers[event.peer] = None if self._machine.is_running else now + _OWN_EXIT_TIMEOUT
        if event.peer not in self._own_peers:
            return False
        service_from = self._own_peers.pop(event.peer) if isinstance(event, Exit) else self._own_peers[event.peer]
        return not (isinstance(event, _FAILURES) and service_from is not None and now > service_from)

    def close(self) -> None:
        """End the program if it runs, with its children. Events that wait are dropped."""
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        self._program.stop()
        if threading.current_thread() is self._thread:  # ``on_run`` has called this method
            return
        while self._thread.is_alive():
            self._thread.join(1.0)
            self._warn_if_stuck()

    def _next(self) -> Batch | None:
        """Wait for the next batch. Returns None after ``close``."""
        with self._changed:
            while not self._is_closed:
                batch = self._machine.start(time.monotonic())
                if batch is not None:
                    return batch
                left = self._machine.next_timeout - time.monotonic()
                self._changed.wait(None if left == float("inf") else max(0.0, left))
        return None

    def _work(self) -> None:
        while (batch := self._next()) is not None:
            run = self._program.run(batch)
            with self._changed:
                self._machine.ended()
                staying = [peer for peer, service_from in self._own_peers.items() if service_from is None]
                self._own_peers |= dict.fromkeys(staying, time.monotonic() + _OWN_EXIT_TIMEOUT)
                self.runs += 1
                self.failures += bool(run.trouble)
            if self._on_run is not None:
                self._stuck_at = time.monotonic() + STUCK_AFTER
                try:
                    self._on_run(run)
                except BaseException:  # also SystemExit: the next event must still start the program
                    _log.exception("the function on_run of a trigger failed")
                self._stuck_at = math.inf
