"""A worker's process. It stays when the scheduler is replaced, because starting a new process takes seconds."""

# mypy: disable-error-code="no-untyped-call"
# Most functions of distributed have no annotations.

from __future__ import annotations

import asyncio
import dataclasses
import os
import secrets
import sys
from contextlib import suppress
from types import SimpleNamespace
from typing import Any, Final

import psutil  # type: ignore[import-untyped]
from dask._task_spec import Task
from distributed import Security, Worker, protocol
from distributed.core import Status
from distributed.protocol import pickle
from distributed.protocol.serialize import to_serialize
from distributed.utils import get_ip
from distributed.worker_state_machine import ExecuteFailureEvent, StateMachineEvent

from zyre.compute.missing_packages import ASK_WORKER, describe, look_for
from zyre.compute.process import Control
from zyre.support.disk.free_space import disk_space

__all__ = ["run"]

#: A worker's process exits when it uses this fraction of its memory limit, as it would under Dask's Nanny.
_MAX_MEMORY_FRACTION: Final = 0.95
#: Seconds between two checks of the worker's memory use. Also the delay before a worker retries after a failed start.
_POLL_INTERVAL: Final = 0.5
#: Dask pauses a worker that is short of memory. We report that only after this many checks in a row, because the worker
#: may still spill results to disk and continue.
_MAX_PAUSED_CHECKS: Final = 10
#: After the scheduler was lost, running tasks get this many seconds to end. If they do, the process can be reused;
#: otherwise it exits. Their results are lost in either case.
_LAST_TASKS_TIMEOUT: Final = 0.3
#: Seconds in which a worker that leaves hands its results to other workers.
_HAND_OVER_TIMEOUT: Final = 5.0
#: The reasons for closing a worker which mean only that its scheduler has gone or changed. After one of these, the
#: process is reused for a new worker. After any other reason, it is replaced.
_SCHEDULER_LOST: Final = ("worker-handle-scheduler-connection-broken", "scheduler-close", "zyre-moved")


class _Worker(Worker):
    """A worker that survives tasks which it cannot read, and explains missing packages."""

    why_closed = ""

    def __init__(self, order: dict[str, Any], control: Control, **settings: Any) -> None:
        self._machine, self._control = order["name"], control
        name = f"{order['name']}-{order['node']}-{secrets.token_hex(2)}"  # a name must never be used again
        super().__init__(order["scheduler"], name=name, **settings)
        self.handlers[ASK_WORKER] = self._look_for

    def _look_for(self, module: str | None) -> dict[str, Any]:
        return look_for(self._machine, module)

    async def close(  # type: ignore[override]
        self, timeout: float = 30, executor_wait: bool = True, nanny: bool = True, reason: str = "worker-close"
    ) -> str | None:
        self.why_closed = self.why_closed or reason
        return await super().close(timeout=timeout, executor_wait=False, nanny=nanny, reason=reason)

    async def execute(self, key: Any, *, stimulus_id: str) -> StateMachineEvent:
        event = await super().execute(key, stimulus_id=stimulus_id)
        if isinstance(event, ExecuteFailureEvent) and "ModuleNotFoundError" in event.exception_text:
            error = pickle.loads(event.exception.data)
            if isinstance(error, ImportError):
                return await self._explain(event, error)
        return event

    async def _explain(self, event: ExecuteFailureEvent, error: ImportError) -> StateMachineEvent:
        try:
            answers = await self.scheduler.broadcast(msg={"op": ASK_WORKER, "module": error.name}, on_error="ignore")
        except OSError:
            return event
        explained = describe(error, answers.values())
        self._control.report("missing", text=str(explained))
        data = to_serialize(pickle.dumps(explained))
        return dataclasses.replace(event, exception=data, exception_text=repr(explained))


def _survive_unreadable_tasks() -> None:
    """If this process cannot read a task, for example because a package is missing, let only this task fail. Otherwise
    Dask's worker would lose its connection, end, and leave the client waiting without end.
    """

    def loads(data: Any, *, buffers: Any = ()) -> Any:
        try:
            return pickle.loads(data, buffers=buffers)
        except Exception as error:
            return Task("unreadable", _fail, error)

    # Patch pickle only in the module where Dask decodes its messages. The data of tasks is unpickled in another module,
    # where errors must still be raised.
    protocol.core.pickle = SimpleNamespace(loads=loads, dumps=pickle.dumps)  # type: ignore[attr-defined, assignment]


def _fail(error: Exception) -> None:
    raise error


def _give_way(nice: int) -> None:
    """Set the priority of this process and its running threads, so that other programs of the computer go first."""
    if sys.platform == "win32":
        psutil.Process().nice(psutil.BELOW_NORMAL_PRIORITY_CLASS if nice else psutil.NORMAL_PRIORITY_CLASS)
        return
    threads = os.listdir("/proc/self/task") if sys.platform == "linux" else ["0"]
    for thread in threads:
        with suppress(OSError):  # the thread has just ended, its priority is lower already, or a sandbox refuses
            os.setpriority(os.PRIO_PROCESS, int(thread), nice)
    # With autogroup scheduling, as on most desktops, Linux gives each session an equal share of the CPU, and a
    # process's niceness counts only within its session. So set the niceness of the session too. Other systems have no
    # such file.
    with suppress(OSError), open("/proc/self/autogroup", "w") as file:
        file.write(str(nice))


class _Work:
    """Keeps one worker connected to the present scheduler. The orders of ``zyre dask`` name this scheduler."""

    def __init__(self, control: Control) -> None:
        self._control = control
        self._order: dict[str, Any] | None = None
        self._changed = asyncio.Event()

    def obey(self, order: dict[str, Any]) -> None:
        """Follow an order: ``connect`` to a scheduler, ``rest`` until there is one, or ``leave``."""
        self._order = order
        self._changed.set()

    async def run(self) -> None:
        while True:
            self._changed.clear()
            order = self._order
            if order is None or order["op"] == "rest":
                await self._changed.wait()
            elif order["op"] == "leave":
                return
            elif not await self._work(order):
                # this process cannot be reused, for example because tasks still run in threads that cannot be stopped
                os._exit(3)

    async def _work(self, order: dict[str, Any]) -> bool:
        """Work for a scheduler until it is gone or an order arrives. Returns whether this process can be used again."""
        worker = self._create(order)
        starting = asyncio.ensure_future(worker.start())
        if not await self._before_change(starting):
            starting.cancel()
            await worker.close(reason="zyre-moved")
            return True
        if starting.exception() is not None:  # the scheduler is gone or refuses the worker
            self._control.report("refused", reason=str(starting.exception()))
            with suppress(TimeoutError):
                await asyncio.wait_for(self._changed.wait(), _POLL_INTERVAL)
            return True
        self._control.report("working", address=worker.address)
        _give_way(order["nice"])  # lower the priority only now, so that a busy machine still joins quickly
        watching = asyncio.ensure_future(self._watch_memory(worker))
        if not await self._before_change(asyncio.ensure_future(worker.finished())):
            await self._leave(worker)
        watching.cancel()
        self._control.report("idle")
        for _ in range(10):
            if not worker.active_threads:
                return worker.why_closed in _SCHEDULER_LOST
            await asyncio.sleep(_LAST_TASKS_TIMEOUT / 10)
        return False

    async def _before_change(self, task: asyncio.Future[Any]) -> bool:
        """Wait until ``task`` is done or a new order arrives from ``zyre dask``. Returns whether the task is done."""
        changed = asyncio.ensure_future(self._changed.wait())
        await asyncio.wait({task, changed}, return_when=asyncio.FIRST_COMPLETED)
        changed.cancel()
        return task.done()

    async def _leave(self, worker: _Worker) -> None:
        try:
            async with asyncio.timeout(_HAND_OVER_TIMEOUT):
                await worker.close_gracefully(reason="zyre-moved")
        except TimeoutError, OSError:
            await worker.close(reason="zyre-moved")

    def _create(self, order: dict[str, Any]) -> _Worker:
        scheduler = order["scheduler"]
        host = scheduler.partition("://")[2].rpartition(":")[0].strip("[]")
        own = get_ip(host)
        return _Worker(
            order,
            self._control,
            nthreads=order["threads"],
            memory_limit=order["memory"],
            host=f"[{own}]" if ":" in own else own,
            port=order["ports"],
            protocol=scheduler.partition("://")[0],
            security=Security(**order["security"]),
            local_directory=os.getcwd(),
            dashboard_address="127.0.0.1:0",
        )

    async def _watch_memory(self, worker: _Worker) -> None:
        """Exit the process before its tasks use up the computer's memory. Also report if Dask keeps the worker paused
        for lack of memory, because clients could otherwise wait indefinitely without knowing why.
        """
        process, limit = psutil.Process(), worker.memory_manager.memory_limit
        paused = 0
        while limit:
            await asyncio.sleep(_POLL_INTERVAL)
            used = process.memory_info().rss
            if used > _MAX_MEMORY_FRACTION * limit:
                self._control.report("memory", used=used, limit=limit)
                os._exit(4)
            paused = paused + 1 if worker.status == Status.paused else 0
            if paused == _MAX_PAUSED_CHECKS:
                disk = disk_space(os.getcwd())
                self._control.report("paused", used=used, limit=limit, **({} if disk is None else {"free": disk.free}))


async def run(control: Control) -> None:
    """Work for the schedulers that ``zyre dask`` names."""
    _survive_unreadable_tasks()
    work = _Work(control)
    control.follow(asyncio.get_running_loop(), work.obey)
    await work.run()
