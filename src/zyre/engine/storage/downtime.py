"""Measures how long a node was down between two runs.

The wall clock alone isn't reliable for this: a computer without a clock battery boots with a date in the past, and
jumps to the right date later. So the uptime and the state of NTP are used, too.

After a reboot, the time for which the computer was off counts only if Linux reported a synchronised clock both before
and after. Otherwise a wrong date could make durable messages expire.
"""

from __future__ import annotations

import time
from typing import NamedTuple

from zyre.engine import clock
from zyre.support.kernel_clock import read_synchronisation
from zyre.support.system.identifiers import boot_id

__all__ = ["Moment", "downtime", "this_moment"]


class Moment(NamedTuple):
    """A reading of this computer's clocks."""

    is_synchronised: bool
    """Whether the system reports that NTP or PTP has confirmed the date."""
    date: float
    uptime: float
    boot: str
    """The boot id, which changes with each start of the computer. Empty if the system has none."""


def this_moment() -> Moment:
    report = read_synchronisation()
    return Moment(report is not None and report.synchronised, time.time(), clock.now(), boot_id())


def downtime(then: Moment, now: Moment) -> float:
    """Return a lower bound for the seconds that have passed between two readings of the clocks."""
    by_date = max(0.0, now.date - then.date)
    if now.boot == then.boot and now.uptime >= then.uptime:
        by_uptime = now.uptime - then.uptime
        return by_uptime if now.boot else min(by_uptime, by_date)
    return by_date if then.is_synchronised and now.is_synchronised else min(now.uptime, by_date)
