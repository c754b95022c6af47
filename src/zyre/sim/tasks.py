"""Run ordinary blocking programs in virtual time.

Each task is a function in its own thread, but only one thread of a simulation runs at a time. When a task waits for an
event, the simulation continues with its next planned action. So a program that was written for ``zyre.Node`` runs
unchanged, and each run with a given seed is the same.

A task can belong to the process of a simulated node. It then pauses and ends together with that process.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any, Protocol

from zyre.core.host import ThreadKilled
from zyre.errors import UsageError
from zyre.sim.clock import Agenda
from zyre.sim.unhandled import Unhandled

__all__ = ["TaskScheduler", "Home", "Killed", "SimParker", "Task"]

_STUCK_TIMEOUT = 60.0


class Killed(ThreadKilled):
    """Raised in a task when its process dies or the simulation ends. It is a BaseException, so that programs do not
    catch it by mistake.
    """


class Home(Protocol):
    """The simulated process to which a task belongs."""

    stalled: bool


class Task:
    """A program in a thread of its own. The thread runs only while the scheduler has given it control."""

    def __init__(
        self, name: str, function: Callable[..., Any], arguments: tuple[Any, ...], home: Home | None = None
    ) -> None:
        self.name = name
        self.home = home
        self.result: Any = None
        self.error: BaseException | None = None
        self.finished = False
        self.killed = False
        self._function = function
        self._arguments = arguments
        self._has_control = False
        # Two held locks hand control back and forth: releasing one wakes the thread that waits for it. Semaphores would
        # take several times as long for each switch.
        self._go, self._done = threading.Lock(), threading.Lock()
        self._go.acquire()
        self._done.acquire()
        self._thread = threading.Thread(target=self._run, name=f"sim-{name}", daemon=True)
        self._thread.start()
        self.thread_id = self._thread.ident

    def _run(self) -> None:
        self._go.acquire()
        try:
            if not self.killed:
                self.result = self._function(*self._arguments)
        except Killed:
            pass
        except BaseException as error:
            if not self.killed:  # errors during the cleanup of a killed program are ignored
                self.error = error
        finally:
            self.finished = True
            self._done.release()

    def resume(self) -> None:
        """Let the task run until it waits or ends."""
        if self.finished:
            return
        self._has_control = True
        self._go.release()
        if not self._done.acquire(timeout=_STUCK_TIMEOUT):
            raise RuntimeError(
                f"the simulated program {self.name!r} has been running for {_STUCK_TIMEOUT:g} s without waiting for "
                "its node: a program in a simulation must not wait for anything else (time.sleep, input, a lock)"
            )
        self._join_if_finished()

    def _join_if_finished(self) -> None:
        """Without this, whether an ended program's thread is still alive would differ between runs."""
        if self.finished:
            self._thread.join(_STUCK_TIMEOUT)

    def give_back(self) -> None:
        """Return control to the scheduler until ``resume`` is called. Only the task's own thread may call this method.

        Raises Killed if the task is killed while it waits. A task that was killed earlier is running its cleanup code
        (``finally``), which must not block, so it gets Killed again at once.
        """
        if not self.killed:
            self._has_control = False
            self._done.release()
            self._go.acquire()
        if self.killed:
            raise Killed

    def kill(self) -> None:
        """End a waiting task. A task that kills itself ends when it next waits."""
        if not self.finished:
            self.killed = True
            if self._has_control:
                return
            self.resume()
        self._thread.join(_STUCK_TIMEOUT)


class TaskScheduler:
    """Scheduler that lets one task at a time run."""

    def __init__(self, agenda: Agenda) -> None:
        self.agenda = agenda
        self.tasks: list[Task] = []
        self.unhandled = Unhandled(agenda)
        self._current: Task | None = None
        self._test_thread = threading.get_ident()
        self._late: list[Task] = []
        """Tasks that were due while their process was paused."""

    def spawn(self, name: str, function: Callable[..., Any], *arguments: Any, home: Home | None = None) -> Task:
        """Start a program. It runs as soon as the current action ends."""
        task = Task(name, function, arguments, home)
        self.tasks.append(task)
        self.run_task(task)
        return task

    def _run(self, task: Task) -> None:
        if task.home is not None and task.home.stalled:
            self._late.append(task)
            return
        self._give_control(task, task.resume)
        if task.finished and task.error is not None:
            error, task.error = task.error, None
            raise error

    def _give_control(self, task: Task, how: Callable[[], None]) -> None:
        outer, self._current = self._current, task
        try:
            how()
        finally:
            self._current = outer

    def catch_up(self) -> bool:
        """Run the tasks that were due while their process was paused. Returns whether there are any."""
        late, self._late = self._late, []
        for task in late:
            self.run_task(task)
        return bool(late)

    def new_parker(self) -> SimParker:
        """Create an object for one blocking wait in virtual time. The wait belongs to the running task, or to the code
        that drives the simulation if no task is running.
        """
        self.require_own_thread()
        return SimParker(self, self._current)

    def require_own_thread(self) -> None:
        """Raise UsageError unless the calling thread has control. Any other would race with the simulation."""
        current = self._current
        if threading.get_ident() != (self._test_thread if current is None else current.thread_id):
            raise UsageError(
                f"the thread {threading.current_thread().name!r} cannot use a simulated node, because it runs in real "
                "time: start its function with lan.spawn(function, node) instead"
            )

    def run_task(self, task: Task) -> None:
        """Let a task run as soon as the current action ends."""
        self.agenda.at(self.agenda.now(), lambda: self._run(task))

    def end(self, concerned: Callable[[Task], bool] = lambda task: True) -> None:
        """End all tasks for which ``concerned`` is true; by default all tasks."""
        for task in self.tasks:
            if concerned(task):
                self._give_control(task, task.kill)

    def leave_if_killed(self) -> None:
        """Raise Killed if the running task has killed itself, for example by killing its own node."""
        if self._current is not None and self._current.killed:
            raise Killed


class SimParker:
    """A single blocking wait in virtual time.

    A task waits by returning control to the scheduler. The code that drives the simulation waits by running scheduled
    actions until it is woken.
    """

    def __init__(self, scheduler: TaskScheduler, task: Task | None) -> None:
        self._scheduler = scheduler
        self._task = task
        self._woken = False
        self._waiting = False

    def wake(self) -> None:
        self._woken = True
        self._go_on()

    def _go_on(self) -> None:
        if self._waiting and self._task is not None:
            self._waiting = False
            self._scheduler.run_task(self._task)

    def park(self, timeout: float | None) -> bool:
        """Wait until ``wake`` is called, or for at most ``timeout`` seconds of virtual time. Returns whether ``wake``
        was called.
        """
        agenda = self._scheduler.agenda
        end = float("inf") if timeout is None else agenda.now() + timeout
        if self._task is not None:
            self._wait_in_task(self._task, end)
            return self._woken
        while not self._woken and agenda.next_at <= end:
            if agenda.next_at == float("inf"):
                raise RuntimeError("this wait would never end: nothing is going to happen in the simulated world")
            agenda.step()
        if not self._woken:
            agenda.run_until(end)
        return self._woken

    def _wait_in_task(self, task: Task, end: float) -> None:
        if self._woken:
            return
        self._waiting = True
        if end < float("inf"):
            self._scheduler.agenda.at(end, self._go_on)
        task.give_back()
