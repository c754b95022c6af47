"""Hands over a program's last writes to another member before the program ends.

Without this, a short program could write to shared data and exit before any other node has the write. The wait applies
to ``with``, ``stop()``, ``close()``, a return from ``main``, ``sys.exit`` and the children of ``multiprocessing``. If a
member is running, it takes one round trip, or up to half a second if the node has just discovered other peers.
``WriteWait`` decides for each object whether to wait longer.

The node does not wait for a default that ``setdefault`` has written. Commands to a timeline that the program also
plays do not count as lost. If the data had no other member, the program gets a warning and does not fail, as for a
shout to an empty group.
"""

from __future__ import annotations

import logging
import sys
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from itertools import chain, islice
from typing import Final

from zyre.core.host import Host
from zyre.identity import PeerId
from zyre.services.ending import End, Rest, Steps, Work
from zyre.services.machine import REPLY_TIMEOUT
from zyre.services.meeting.search import STALL_TIMEOUT
from zyre.services.meeting.write_wait import Writes, WriteWait
from zyre.services.runtime import ServiceNode, runtime_of, service_of

__all__ = ["Handover", "Writes", "handover_of"]

#: Maximum number of objects with lost writes that are named.
_MAX_NAMED_OBJECTS: Final = 5
#: After waiting this many seconds for an acknowledgement, we begin to check whether bytes are still moving, which would
#: extend the wait. We don't check earlier because that inspects all sockets, and most waits are short.
_PROGRESS_CHECK_DELAY: Final = STALL_TIMEOUT / 2
#: If one member has the writes already, we wait for slower members only while bytes are still moving. We begin to check
#: that after this many seconds.
_LAG_CHECK_DELAY: Final = 0.25

_NOT_EVERYWHERE: Final = "the last writes to all members (one has them, and must run until it has passed them on)"

_HasOvertime = Callable[[Sequence[PeerId] | None, Sequence[PeerId]], bool]

_log = logging.getLogger("zyre")


class Handover:
    """Waits until another member has the writes of a node that stops, or of an object that is closed."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self.sources: list[Callable[[], Iterable[Writes]]] = []
        """For each service, a function that returns the writes to its open objects."""
        self._lost: dict[str, None] = {}
        """The objects that were closed although no other member had their last writes."""
        self._unshared: dict[str, None] = {}
        """The objects with writes that had no other member at all."""
        self._created_at = time.monotonic()

    def wait(self, all_writes: Iterable[Writes]) -> None:
        """Wait for the writes to an object that is closed. If they are lost, the end of the node reports that."""
        end = End(self._host, None, sys.exception(), self._created_at)
        end.wait(Work.WRITES, [partial(self._hand_over, all_writes)])

    def rest(self, end: End) -> Steps:
        """Wait for the writes to all open objects, and name all that were lost during this run."""
        try:
            yield from self._hand_over([writes for source in self.sources for writes in source()], end)
        finally:
            if self._unshared:
                _log.warning("%r has ended without handing over %s", self._host.machine.name, _describe(self._unshared))
                self._unshared = {}
        while self._lost:
            yield Rest(_describe(self._lost), None, 0.0)

    def _hand_over(self, all_writes: Iterable[Writes], end: End) -> Steps:
        """Wait until a member has acknowledged each of the writes, or until no member can be expected to.

        If a member is stalled, we wait up to ``STALL_TIMEOUT`` seconds, or one second if another member has the writes.
        We wait longer as long as bytes are moving on a slow link.
        """
        waits = [WriteWait(self._host, writes) for writes in all_writes]
        has_overtime = self._host.new_overtime()
        # If the timeout is too short for an acknowledgement, writes that were sent have probably arrived.
        trusts_sent = end.timeout is not None and end.timeout < REPLY_TIMEOUT

        def lost() -> dict[str, None]:
            at_risk = (wait for wait in waits if (wait.is_at_risk and not _may_vanish(wait)) or wait.is_stranded)
            return self._lost | {wait.writes.subject: None for wait in at_risk if not (trusts_sent and wait.is_sent)}

        try:
            # These loops decide themselves when the writes have stalled, so each step counts as progress.
            for now in self._wait_for_first_member(waits, has_overtime, has_timeout=end.timeout is not None):
                is_partial = end.timeout is not None and not trusts_sent and any(one.slow_members(now) for one in waits)
                yield Rest(_describe(lost()) or (_NOT_EVERYWHERE if is_partial else ""), now, STALL_TIMEOUT)
            for now in self._wait_for_slow_members(waits, has_overtime):
                yield Rest(_describe(lost()) or ("" if trusts_sent else _NOT_EVERYWHERE), now, STALL_TIMEOUT)
        finally:  # record the losses even if Ctrl-C has interrupted the wait
            self._lost = dict.fromkeys(islice(lost(), _MAX_NAMED_OBJECTS + 1))
            alone = (wait.writes.subject for wait in waits if wait.is_at_risk and _may_vanish(wait))
            self._unshared = dict.fromkeys(islice(chain(self._unshared, alone), _MAX_NAMED_OBJECTS + 1))

    def _wait_for_first_member(
        self, waits: list[WriteWait], has_overtime: _HasOvertime, *, has_timeout: bool
    ) -> Iterator[float]:
        began = self._host.unadjusted_time()
        until = began + STALL_TIMEOUT
        while True:
            now = self._host.unadjusted_time()
            should_wait = [wait.should_wait(now) for wait in waits]
            # Wait longer than ``STALL_TIMEOUT`` only while writes are being transferred. A long timeout from the
            # program allows for a slow link, and is no reason to keep searching if there is no member.
            if now >= began + _PROGRESS_CHECK_DELAY and any(
                (wait.is_in_flight and has_timeout) or has_overtime(wait.receivers(now), wait.busy_members(now))
                for wait in waits
                if wait.is_at_risk
            ):
                until = max(until, *(now + wait.idle_timeout() for wait in waits))
            if now >= until or not any(should_wait):
                return
            yield now

    def _wait_for_slow_members(self, waits: list[WriteWait], has_overtime: _HasOvertime) -> Iterator[float]:
        """Keep waiting while the writes are still moving to other members. One member has them already, but it may exit
        too before it can forward them."""
        began = now = moved_at = self._host.unadjusted_time()
        while slow := [peer for wait in waits for peer in wait.slow_members(now)]:
            if now >= began + _LAG_CHECK_DELAY:
                if has_overtime(slow, ()):
                    moved_at = now
                    for wait in waits:
                        wait.has_slow_link = True
                elif any(has_overtime((), wait.busy_members(now)) for wait in waits if not wait.is_at_risk):
                    moved_at = now
            if now >= moved_at + max(wait.idle_timeout() for wait in waits):
                return
            yield now
            now = self._host.unadjusted_time()


def _may_vanish(wait: WriteWait) -> bool:
    """Whether the program can have used the data only for itself, and only while it runs."""
    return wait.is_alone and not wait.writes.has_failed_store


def _describe(subjects: Collection[str]) -> str:
    if not subjects:
        return ""
    names = ", ".join(islice(subjects, _MAX_NAMED_OBJECTS)) + (
        " and more" if len(subjects) > _MAX_NAMED_OBJECTS else ""
    )
    return (
        f"the last writes to {names}: no other member has taken them, so they are lost (let a program that uses the "
        "same data run beside this one, or keep the data with store= on a disk that has space)"
    )


def handover_of(node: ServiceNode) -> Handover:
    """The handover of a node. The first call creates it."""
    return service_of(node, Handover, _new_handover)


def _new_handover(node: ServiceNode) -> Handover:
    handover = Handover(runtime_of(node).host)
    runtime_of(node).last_messages.add_work(Work.WRITES, handover.rest)
    return handover
