"""Camera frames between processes of one computer: rate, latency and CPU time.

docs/reference/speed/speed-of-frames.md has the method, and the settings of each library.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from statistics import median
from typing import Final

from bench.harness.process import Failed
from bench.harness.run import Ends, Run, cpu_of
from bench.harness.stats import Measure, size_label
from bench.peers import Contestant
from bench.peers.console import GROUP

__all__ = ["Case", "cases", "frames"]

_FEWEST: Final = 8
"""Frames of the shortest flood; with fewer, the sender and the readers would hardly overlap."""
_PACED: Final = 9
"""Frames for the latency of one round."""
_PERIOD: Final = 0.005
"""Shortest time between two paced frames, in seconds: enough for all threads to fall asleep, as with a camera."""
_SLACK: Final = 3
"""Paced frames are at least this many times further apart than those of a flood, so that none waits for another."""


@dataclass(frozen=True)
class Case:
    """One situation in which the contestants are compared. ``read`` is "bytes" or "view"."""

    size: int
    readers: int = 1
    read: str = "bytes"

    @property
    def name(self) -> str:
        return f"frames {size_label(self.size)} to {self.readers}, {self.read}"

    @property
    def rate(self) -> Measure:
        return Measure(self.name, "1/s", more_is_better=True, reference="zenoh")

    @property
    def latency(self) -> Measure:
        return Measure(f"{self.name}, latency", "us", reference="zenoh")

    @property
    def cpu(self) -> Measure:
        return Measure(f"{self.name}, CPU", "us", reference="zenoh")


def cases(run: Run) -> Iterator[list[Case]]:
    """The cases of each table, one for each size."""
    for readers in run.plan.frame_readers:
        for read in run.plan.frame_reads:
            yield [Case(size, readers, read) for size in run.plan.frame_sizes]


def frames(run: Run) -> None:
    """Measure all cases. Each size gets new processes, because allocators and pools adapt to earlier sizes."""
    for readers in run.plan.frame_readers:
        able = dataclasses.replace(run, contestants=[one for one in run.contestants if readers <= one.frame_readers])
        for size in run.plan.frame_sizes:
            _sitting(able, size, readers)


def _sitting(run: Run, size: int, readers: int) -> None:
    def connect(group: Ends) -> None:
        _pass(group, Case(size, readers), _PACED, _PERIOD)

    with run.ends("frames", connect, followers=readers, groups=[GROUP]) as opened:
        for read in run.plan.frame_reads:
            _rounds(run, opened, Case(size, readers, read))
        for one, group in opened.items():
            with suppress(Failed):  # the rounds have noted it
                if way := group.receivers[0].call("way", peer=group.sender.me["uuid"]):
                    run.results.note(f"{one.name}, frames: {way}")
                for end in group.all:
                    end.call("stop")  # iceoryx2 leaves its memory in /dev/shm if it is only killed


def _rounds(run: Run, opened: dict[Contestant, Ends], case: Case) -> None:
    rates: dict[Contestant, float] = {}

    def step(one: Contestant, group: Ends) -> None:
        n = _amount(rates.get(one) or _warm_up(group, case, run.plan.frame_seconds), run.plan.frame_seconds)
        before = cpu_of(group)
        rates[one] = _flood(group, case, n)
        run.results.add(case.rate, one.name, rates[one])
        run.results.add(case.cpu, one.name, (cpu_of(group) - before) / n * 1e6)
        sent, read = _pass(group, case, _PACED, max(_PERIOD, _SLACK / rates[one]))
        run.results.add(case.latency, one.name, median(b - a for a, b in zip(sent, read, strict=True)) * 1e6)

    run.rounds(case.name, opened, step)


def _warm_up(group: Ends, case: Case, seconds: float) -> float:
    """Fill buffers and pools, and return an estimate of the rate."""
    return _flood(group, case, _amount(_flood(group, case, _FEWEST), seconds))


def _amount(rate: float, seconds: float) -> int:
    return max(_FEWEST, int(rate * seconds))


def _flood(group: Ends, case: Case, n: int) -> float:
    """Frames per second, from the sender's first call until the last reader has the last frame."""
    [began], [ended] = _pass(group, case, n, 0.0)
    return n / (ended - began)


def _pass(group: Ends, case: Case, n: int, period: float) -> tuple[list[float], list[float]]:
    """Return when frames were sent, and when all readers had them. A flood (no ``period``) has one time of each."""
    group.sender.call("prepare_frames", peer=group.receivers[0].me["uuid"], size=case.size)
    for end in group.receivers:
        end.call("expect_frames", size=case.size, n=n, copy=case.read == "bytes")
        end.ask("time_frames", last=n if period else 1)
    sent = group.sender.call("send_frames", n=n, period=period)
    return sent, [max(times) for times in zip(*(end.answer() for end in group.receivers), strict=True)]
