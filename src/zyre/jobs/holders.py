"""Finds the thread or task to which a program has handed a job, as with ``pool.submit(function, jobs.get())``.

The program does not tell us of that, so we look for what refers to the job. The search visits all objects of the
process, and is only for a job that seems stuck or abandoned.
"""

from __future__ import annotations

import gc
import inspect
import sys
from collections.abc import Collection
from functools import partial
from traceback import walk_tb
from types import CellType, CoroutineType, FrameType
from typing import TYPE_CHECKING, Final

from zyre.support.system.stuck_functions import frames_of_thread, is_of_program, place_of_task, place_of_thread

if TYPE_CHECKING:
    from zyre.jobs.job import Job

__all__ = ["errors_that_hold", "has_variable", "place_of_container", "place_of_holder"]

_ELSEWHERE: Final = "another thread or task"


def place_of_holder(job: Job, taker_frames: list[FrameType]) -> str | None:
    """The line of a thread or task that has the job in a variable. The frames of the one that took it do not count."""
    for thread in sys._current_frames():
        frames = [frame for frame in frames_of_thread(thread) if frame not in taker_frames and is_of_program(frame)]
        if has_variable(frames, job):
            return place_of_thread(thread)
    for holder in _referrers(job):
        frame = holder.cr_frame if isinstance(holder, CoroutineType) else None
        if frame is not None and frame not in taker_frames and is_of_program(frame):
            return place_of_task(holder)
    return None


def place_of_container(job: Job, taker_frames: list[FrameType], error: BaseException | None = None) -> str | None:
    """A text without a line if an object, such as a queue or a callback, refers to the job. A variable that is left
    over in the thread or task that took the job does not count, nor does one in a traceback. Neither do the arguments
    that the frames of ``error`` have passed on, as ``asyncio.to_thread`` does."""
    variables = gc.get_referents(*_frames_of(error))
    wrapped = (variable.args for variable in variables if isinstance(variable, partial))
    arguments = {id(variable) for variable in (*variables, *wrapped) if type(variable) is tuple}
    del variables
    for holder in gc.get_referrers(job):
        is_left_over = id(holder) in arguments or any(holder is frame.f_globals for frame in taker_frames)
        if not is_left_over and not isinstance(holder, CoroutineType | FrameType):
            return _ELSEWHERE
    return None


def errors_that_hold(jobs: Collection[Job]) -> dict[Job, BaseException]:
    """For each job that a function had in a variable when an exception ended it, that exception. The garbage collector
    sees the variables of a frame only after its function has ended."""
    if not jobs or not any(isinstance(holder, FrameType) for holder in gc.get_referrers(*jobs)):
        return {}  # the search below is much slower
    identities = set(map(id, jobs))
    errors = [one for one in gc.get_objects() if issubclass(type(one), BaseException)]
    return {one: error for error in errors for one in gc.get_referents(*_frames_of(error)) if id(one) in identities}


def _frames_of(error: BaseException | None) -> list[FrameType]:
    return [frame for frame, _ in walk_tb(None if error is None else error.__traceback__)]


def _referrers(job: Job) -> list[object]:
    """The objects that refer to the job. A variable that an inner function uses is stored in a cell."""
    found = gc.get_referrers(job)
    cells = [holder for holder in found if isinstance(holder, CellType)]
    return found + gc.get_referrers(*cells) if cells else found


def has_variable(frames: list[FrameType], job: Job) -> bool:
    """Whether one of these running functions has the job in a variable."""
    return any(map(partial(_is_variable, job), frames))


def _is_variable(job: Job, frame: FrameType) -> bool:
    """The garbage collector does not see the variables of a running function, so ask its frame."""
    variables = frame.f_locals
    jobs = {name: value for name, value in variables.copy().items() if type(value) is type(job)}
    # Before Python 3.13, ``f_locals`` of a function is a copy that stays in the frame (PEP 667). It would keep jobs
    # alive that the program drops later. Under a debugger we must leave it, because Python then writes it back.
    if isinstance(variables, dict) and frame.f_code.co_flags & inspect.CO_OPTIMIZED and frame.f_trace is None:
        for name in jobs:
            variables.pop(name, None)
    return any(value is job for value in jobs.values())
