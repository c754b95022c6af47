"""Measures the time between two runs of a node. The date cannot tell it alone: a computer without a battery starts in
the past, and gets the right date later."""

from __future__ import annotations

import time

from zyre.engine import clock
from zyre.support.kernel_clock import read_synchronisation
from zyre.support.light.tuples import NamedTuple
from zyre.support.system.identifiers import boot_id

__all__ = ["Moment", "downtime", "this_moment"]


class Moment(NamedTuple):
    """The clocks of a computer."""

    is_synchronised: bool
    """Whether the system reports that NTP or PTP has confirmed the date."""
    date: float
    uptime: float
    boot: str
    """Identifies the start of the computer; empty if the system does not tell it."""


def this_moment() -> Moment:
    report = read_synchronisation()
    return Moment(report is not None and report.synchronised, time.time(), clock.now(), boot_id())


def downtime(then: Moment, now: Moment) -> float:
    """Return the seconds that have certainly passed between two moments."""
    by_date = max(0.0, now.date - then.date)
    if now.boot == then.boot and now.uptime >= then.uptime:
        by_uptime = now.uptime - then.uptime
        return by_uptime if now.boot else min(by_uptime, by_date)
    return by_date if then.is_synchronised and now.is_synchronised else min(now.uptime, by_date)
