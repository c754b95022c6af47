"""Finds the thread or task to which a program has handed a job, as with ``pool.submit(function, jobs.get())``.

The program does not tell us of that, so we look for what refers to the job. The search visits all objects of the
process, and is only for a job that seems stuck or abandoned.
"""

from __future__ import annotations

import gc
import inspect
import sys
from collections.abc import Collection
from types import CellType, CoroutineType, FrameType
from typing import TYPE_CHECKING, Final

from zyre.support.system.stuck_functions import frames_of_thread, is_of_program, line_of, place_of_task, place_of_thread

if TYPE_CHECKING:
    from zyre.jobs.job import Job

__all__ = ["place_of_container", "place_of_holder", "places_in_tracebacks"]

_ELSEWHERE: Final = "another thread or task"


def place_of_holder(job: Job, taker_frames: list[FrameType]) -> str | None:
    """The line of a thread or task that has the job in a variable. The frames of the one that took it do not count."""
    for thread in sys._current_frames():
        frames = [frame for frame in frames_of_thread(thread) if frame not in taker_frames and is_of_program(frame)]
        if any(_has_variable(frame, job) for frame in frames):
            return place_of_thread(thread)
    for holder in _referrers(job):
        frame = holder.cr_frame if isinstance(holder, CoroutineType) else None
        if frame is not None and frame not in taker_frames and is_of_program(frame):
            return place_of_task(holder)
    return None


def place_of_container(job: Job, taker_frames: list[FrameType]) -> str | None:
    """A text without a line if an object, such as a queue or a callback, refers to the job. A variable that is left
    over in the thread or task that took the job does not count, nor does one in a traceback."""
    for holder in gc.get_referrers(job):
        is_global = any(holder is frame.f_globals for frame in taker_frames)
        if not is_global and not isinstance(holder, CoroutineType | FrameType):
            return _ELSEWHERE
    return None


def places_in_tracebacks(jobs: Collection[Job]) -> dict[Job, str]:
    """For each job that a function of the program had in a variable when it raised an exception, the line of that
    function. The garbage collector sees the variables of a frame only after the function has ended."""
    identities = set(map(id, jobs))
    holders = gc.get_referrers(*jobs) if jobs else ()
    frames = [holder for holder in holders if isinstance(holder, FrameType) and is_of_program(holder)]
    return {one: line_of(frame) for frame in frames for one in gc.get_referents(frame) if id(one) in identities}


def _referrers(job: Job) -> list[object]:
    """The objects that refer to the job. A variable that an inner function uses is stored in a cell."""
    found = gc.get_referrers(job)
    cells = [holder for holder in found if isinstance(holder, CellType)]
    return found + gc.get_referrers(*cells) if cells else found


def _has_variable(frame: FrameType, job: Job) -> bool:
    """The garbage collector does not see the variables of a running function, so ask its frame."""
    variables = frame.f_locals
    jobs = {name: value for name, value in variables.copy().items() if type(value) is type(job)}
    # Before Python 3.13, ``f_locals`` of a function is a copy that stays in the frame (PEP 667). It would keep jobs
    # alive that the program drops later. Under a debugger we must leave it, because Python then writes it back.
    if isinstance(variables, dict) and frame.f_code.co_flags & inspect.CO_OPTIMIZED and frame.f_trace is None:
        for name in jobs:
            variables.pop(name, None)
    return any(value is job for value in jobs.values())
