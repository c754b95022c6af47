"""The one wait at the end of a node: it lasts as long as accepted work makes progress.

Each part of a node describes its work with a generator function, a ``Source``. The wait polls the generator, which
yields a ``Rest`` as long as something is left. A source must not report progress forever, even if new work keeps
arriving, so it usually looks only at the work that was there at its first step.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Generator, Iterable
from enum import Enum, auto
from math import inf
from typing import Final, NamedTuple

from zyre.core.host import Host, Lifecycle
from zyre.errors import NodeStopped
from zyre.support.signals import interrupted_at

__all__ = ["FUNCTION_TIMEOUT", "PEER_TIMEOUT", "End", "Rest", "Source", "Steps", "Work", "counted"]

#: Seconds for which an end waits for a peer that takes nothing, or for one that is missing.
PEER_TIMEOUT: Final = 10.0
#: Seconds for which an end waits for one call of a user's function. We cannot tell a slow function from one that hangs.
FUNCTION_TIMEOUT: Final = 30.0
#: After Ctrl-C or an exception, most work gets this many seconds.
_QUICK_TIMEOUT: Final = 0.5
#: An end within this many seconds after Ctrl-C is quick, even if the program has caught the KeyboardInterrupt. A later
#: end is orderly, because a notebook goes on after Ctrl-C.
_INTERRUPT_PERIOD: Final = 10.0
#: Share of the timeout of ``stop`` that work may use. The rest is for the messages that the work has caused.
_WORK_SHARE: Final = 0.8
#: Seconds of the timeout of ``stop`` that are kept for the goodbye, and for closing the sockets.
_GOODBYE_SECONDS: Final = 0.1
#: The interval between two polls grows to this share of the time waited, but to no more than this many seconds.
_POLL_SHARE, _MAX_POLL_INTERVAL = 0.01, 0.1

_log = logging.getLogger("zyre")


class Work(Enum):
    """The kinds of work that an end finishes."""

    CALLBACKS = auto()
    CALLS = auto()
    TRANSFERS = auto()
    JOBS = auto()
    SCHEDULED_MESSAGES = auto()
    TIMELINE_COMMANDS = auto()
    WRITES = auto()
    MESSAGES = auto()


#: Work that gets more than ``_QUICK_TIMEOUT`` in a quick end, in seconds. A new node may need four seconds to find the
#: member that takes its writes.
_LONGER_QUICK_TIMEOUTS: Final = {Work.WRITES: 4.0, Work.MESSAGES: 2.0}


class Rest(NamedTuple):
    """What is left of some work."""

    what: str
    """Names the work in ``Unfinished``. Empty if the program has not failed when this work is given up."""
    progress: object
    """A value that changes when the work makes progress."""
    patience: float
    """Seconds without progress after which the work is given up. 0 if waiting cannot help."""


type Steps = Generator[Rest]
type Source = Callable[[End], Steps]


def counted(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


class End:
    """One end of a node, or of a shared object.

    ``timeout`` is the argument of ``stop``, and ``error`` the exception that causes the end. Ctrl-C counts only if it
    came after ``since``, a time of ``time.monotonic``.
    """

    def __init__(self, host: Host, timeout: float | None, error: BaseException | None, since: float) -> None:
        self.timeout = timeout
        self.began = host.now()
        self.is_closing = False
        """Whether the node has stopped to accept work."""
        self.caller: object = threading.get_ident()
        """The id of the thread, or the task, that waits for this end."""
        self._host = host
        self._since = max(since, time.monotonic() - _INTERRUPT_PERIOD)
        self._is_hurried = not _is_success(error)
        self._stalls: dict[Source, tuple[object, float]] = {}
        """For each source: its last progress, and when it was first seen."""
        self._unfinished: dict[object, str] = {}
        self._has_explained = False

    def hurry(self) -> None:
        """Make the end quick. Any thread may call this."""
        self._is_hurried = True

    @property
    def is_quick(self) -> bool:
        """Whether Ctrl-C or an exception ends the program."""
        return self._is_hurried or interrupted_at() > self._since

    @property
    def is_orderly(self) -> bool:
        """Whether the program relies on the end to finish its work."""
        return self.timeout is None and not self.is_quick

    @property
    def unfinished(self) -> tuple[str, ...]:
        """Descriptions of the work that was given up."""
        return tuple(filter(None, self._unfinished.values()))

    def wait(self, kind: Work, sources: Iterable[Source]) -> None:
        """Wait until each source has finished its work or has stalled, or until the time is over."""
        from zyre.services.meeting.search import poll_interval  # ``import zyre`` does not load the core

        host = self._host
        began, polled_since = host.now(), host.unadjusted_time()
        running = {source: source(self) for source in sources}
        try:
            while host.lifecycle is Lifecycle.RUNNING:
                # Poll all sources, also the stalled ones, because they may recover while we wait for the others.
                is_moving = [self._poll(source, running) for source in list(running)]
                left = self._deadline(kind, began) - host.now()
                if not any(is_moving) or left <= 0:
                    return
                host.attend()
                backoff = min(_MAX_POLL_INTERVAL, _POLL_SHARE * (host.now() - began))
                host.new_parker().park(min(left, max(backoff, poll_interval(host, polled_since))))
            self._unfinished.clear()  # another thread has stopped the node, and has reported what was left
        finally:
            for steps in running.values():
                steps.close()

    def _poll(self, source: Source, running: dict[Source, Steps]) -> bool:
        """Take one step of a source. Returns whether it is worth waiting for."""
        try:
            rest = next(running[source], None)
        except NodeStopped:
            rest = None
        except Exception as error:  # such as a full disk, which must not keep the other work from finishing
            _log.exception("the end of the node could not finish some work")
            self._unfinished[source, "error"] = f"work that has failed with {error!r}"
            rest = None
        if rest is None:
            del running[source]
            self._unfinished.pop(source, None)
            self._stalls.pop(source, None)
            return False
        self._unfinished[source] = rest.what
        now = self._host.now()
        if source not in self._stalls or self._stalls[source][0] != rest.progress:
            self._stalls[source] = rest.progress, now
        stalled = now - self._stalls[source][1]
        if not rest.patience or stalled >= self._patience(rest):
            return False
        if stalled > PEER_TIMEOUT and rest.what and not self._has_explained:
            self._has_explained = True
            _log.warning("%r is ending, and still waits for %s", self._host.machine.name, rest.what)
        return True

    def _patience(self, rest: Rest) -> float:
        if self.is_quick:
            return _QUICK_TIMEOUT
        return rest.patience if self.timeout is None else inf

    def _deadline(self, kind: Work, began: float) -> float:
        """The latest end of a wait that began at ``began``."""
        deadline = inf
        if self.timeout is not None:
            is_last = kind is Work.MESSAGES
            deadline = self.began + (self.timeout - _GOODBYE_SECONDS if is_last else self.timeout * _WORK_SHARE)
        if self.is_quick:
            longer = _LONGER_QUICK_TIMEOUTS.get(kind)
            deadline = min(deadline, self.began + _QUICK_TIMEOUT if longer is None else began + longer)
        return deadline


def _is_success(error: BaseException | None) -> bool:
    """Whether a block that is left with ``error`` has done what it should. GeneratorExit ends a block in a generator
    if its reader stops early."""
    if isinstance(error, SystemExit):
        return error.code in (None, 0)
    return error is None or isinstance(error, GeneratorExit)
