"""Reads the counters of a node and its process."""

from __future__ import annotations

import os
import time
from typing import Any, Final

from zyre.core.node import NodeMachine
from zyre.core.traffic import Traffic
from zyre.errors import NodeStopped
from zyre.fates import Fates
from zyre.identity import PeerId
from zyre.services.runtime import Runtime
from zyre.statistics import Statistics
from zyre.version import VERSION
from zyre.vitals.reporter import PeerCounts, Sample

__all__ = ["Measuring"]

#: The Linux file that gives the memory use of this process, in pages. On other systems, measuring it is slower, so it
#: is not reported.
_MEMORY: Final = "/proc/self/statm"
#: Largest number of names of services in a report. A viewer would refuse a report with a much longer list.
_MAX_SERVICES: Final = 1000


class Measuring:
    """Reads the counters of a node while a peer watches it. If ``is_real`` is false, the node is simulated and has no
    process of its own, so CPU time, memory and process id are left out.
    """

    def __init__(self, runtime: Runtime, *, is_real: bool) -> None:
        self._runtime = runtime
        self._host = runtime.host
        self._is_real = is_real
        self._traffic: Traffic | None = None

    def measure(self, with_details: bool) -> Sample:
        """Read all counters. The first call begins to count bytes."""
        if self._traffic is None:
            with self._host.calling("vitals") as driver:
                self._traffic = driver.begin_traffic()
        statistics = self._host.statistics()
        peers, leads = self._host.ask(lambda machine: (_count_peers(machine, with_details), _groups_led(machine)))
        others: dict[str, Any] = {
            "losses": _losses(statistics),
            "unread": statistics.unread,
            "leads": leads,
            "version": VERSION,
        }
        if (calls := self._runtime.made_calls) is not None and not self._runtime.hides_texts:
            others["services"] = calls.service_names()[:_MAX_SERVICES]
        if self._is_real:
            others |= {"pid": os.getpid(), "memory": _memory()}
        return Sample(
            sent=statistics.fates.offered - statistics.fates.refused,
            bytes_received=self._traffic.received,
            bytes_sent=self._traffic.sent,
            cpu_seconds=time.process_time() if self._is_real else None,
            peers=peers,
            others=others,
        )

    def end(self) -> None:
        """Stop counting bytes, until the next ``measure``."""
        if self._traffic is None:
            return
        self._traffic = None
        try:
            with self._host.calling("vitals") as driver:
                driver.end_traffic()
        except NodeStopped:
            return


def _count_peers(machine: NodeMachine, with_details: bool) -> dict[PeerId, PeerCounts]:
    peers = {}
    for record in machine.directory.ready():
        received = record.counters_if_any.all_received if record.counters_if_any is not None else 0
        if not with_details:
            peers[record.peer] = PeerCounts("", received)
            continue
        fates = machine.transfers.fates(record.peer) or Fates()
        lost = fates.lost + fates.expired + fates.refused
        can_answer = bool(record.extensions)
        public = record.to_public()
        peers[record.peer] = PeerCounts(public.link, received, fates.offered, lost, can_answer, public.relay)
    return peers


def _groups_led(machine: NodeMachine) -> list[str]:
    return sorted(group for group in machine.own_groups if machine.leases.leader(group) == machine.identity)


def _losses(statistics: Statistics) -> dict[str, int]:
    """Count the messages that did not arrive, by reason. ``Fates.refused`` is left out, because those messages are
    already counted in ``dropped``.
    """
    found = {"missed": statistics.messages_missed, "lost": statistics.fates.lost, "expired": statistics.fates.expired}
    found |= statistics.dropped
    return {reason: count for reason, count in found.items() if count}


def _memory() -> int | None:
    """The memory of this process in bytes; None on other systems than Linux."""
    try:
        with open(_MEMORY, encoding="ascii") as file:
            return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    except OSError, ValueError, IndexError, AttributeError:  # Wine shows /proc to a Python without sysconf
        return None
