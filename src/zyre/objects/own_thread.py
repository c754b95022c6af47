"""Runs all code of one object in the same thread.

Worker threads come and go, but a connection of SQLite, a COM object or an ``RLock`` belongs to one thread. So the
worker of a call hands the method, and each step of a generator, to this thread, and waits for it.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable
from contextvars import Context, copy_context
from functools import partial
from typing import Any

from zyre.core.host import ThreadKilled, Waker
from zyre.requests.dispatcher import Calls
from zyre.requests.nested_requests import current_call
from zyre.requests.values import RunStep

__all__ = ["OwnThread"]


class OwnThread:
    """The thread starts with the first call, and ends with the node."""

    def __init__(self, calls: Calls) -> None:
        self._host = calls.host
        self._lock = threading.Lock()
        self._steps: deque[Callable[[], None]] = deque()
        self._waker: Waker | None = None
        self._exists = self._is_over = False
        calls.after_end.append(self._end)

    def for_call(self) -> RunStep:
        """Return the function that runs the steps of the current call. They share its context variables."""
        return partial(self._run, copy_context())

    def _run(self, context: Context, function: Callable[[], Any]) -> Any:
        current, parker = current_call.get(), self._host.new_parker()
        assert current is not None
        job, worker = current[1], threading.get_ident()
        results: list[Any] = []
        errors: list[BaseException] = []

        def step() -> None:
            job.thread = threading.get_ident()  # so that the warning about a stuck call names the method's line
            try:
                results.append(context.run(function))
            except ThreadKilled:
                raise
            except BaseException as error:  # it is raised again in the worker
                errors.append(error)
            job.thread = worker
            parker.wake()

        if not self._submit(step):  # the node or the interpreter has ended, but a generator must still be closed
            return context.run(function)
        parker.park(None)
        if errors:
            raise errors.pop()
        return results.pop()

    def _submit(self, step: Callable[[], None]) -> bool:
        with self._lock:
            self._exists = self._exists or (not self._is_over and self._host.spawn(self._work))
            if self._exists:
                self._steps.append(step)
                self._wake()
            return self._exists

    def _end(self) -> None:
        with self._lock:
            self._is_over = True
            self._wake()

    def _wake(self) -> None:
        waker, self._waker = self._waker, None
        if waker is not None:
            waker()

    def _work(self) -> None:
        while True:
            while self._steps:
                self._steps.popleft()()
            parker = self._host.new_parker()
            with self._lock:
                if self._steps:
                    continue
                if self._is_over:
                    self._exists = False
                    return
                self._waker = parker.wake
            parker.park(None)
