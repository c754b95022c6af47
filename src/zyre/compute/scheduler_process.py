"""The scheduler's process. Until ``zyre dask`` orders it to start, it waits with everything loaded."""

# mypy: disable-error-code="no-untyped-call"
# Most functions of distributed have no annotations.

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

import dask
import distributed
from distributed.diagnostics.plugin import SchedulerPlugin
from distributed.protocol.pickle import dumps
from distributed.protocol.serialize import Serialized, deserialize, register_serialization_family, to_serialize

from zyre.compute.missing_packages import ASK_WORKER, describe
from zyre.compute.process import Control
from zyre.engine.listening import is_in_use

with suppress(ImportError):  # the dashboard needs bokeh. Loading it takes seconds, so load it now
    import distributed.dashboard.scheduler

__all__ = ["run"]

#: Name of a pass-through serializer, with which we hand Dask an object that we have already deserialized.
_READY: Final = "zyre-ready"
#: When the scheduler shuts down, clients get this many seconds to fetch their last results.
_FETCH_TIMEOUT: Final = 5.0
#: Seconds between two checks for unfinished tasks while the scheduler shuts down.
_TASK_POLL_INTERVAL: Final = 0.1

# Turn off Dask's timeout for workers, unless the user has set one. A C function can hold the GIL for hours. Its worker
# then sends no heartbeats, and Dask would give the task to the next worker after five minutes. Machines that have
# really gone are handled by ``_remove_workers``.
dask.config.update_defaults({"distributed": {"scheduler": {"worker-ttl": None}}})
register_serialization_family(_READY, None, lambda header, frames: frames[0])


class _Security(distributed.Security):
    """Security settings that also tell the scheduler its own address. A scheduler that listens at all addresses would
    otherwise guess it by looking for a route to the Internet.
    """

    def __init__(self, own_host: str, **settings: Any) -> None:
        self.own_host = own_host
        super().__init__(**settings)

    def get_listen_args(self, role: str) -> dict[str, Any]:
        return {**super().get_listen_args(role), "default_host": self.own_host}


class _Scheduler(distributed.Scheduler):
    """A scheduler that explains what is missing if it cannot read a program's tasks."""

    machine = ""
    """The name of its machine."""
    tell: Callable[..., None]
    """Sends a report to ``zyre dask``."""

    async def update_graph(self, *arguments: Any, **fields: Any) -> None:
        """Accept tasks from a client. If they cannot be deserialized because a package is missing, the client gets an
        error that names the machines without the package.
        """
        graph = fields.get("expr_ser")
        if isinstance(graph, Serialized):
            try:
                # the method of the base class gets the deserialized tasks, so that it need not deserialize them again
                fields["expr_ser"] = Serialized({"serializer": _READY}, [deserialize(graph.header, graph.frames)])
            except ImportError as error:
                await self._refuse(error, fields["keys"], fields["client"])
                return
        await super().update_graph(*arguments, **fields)

    async def _refuse(self, error: ImportError, keys: Any, client: str) -> None:
        answers = await self.broadcast(msg={"op": ASK_WORKER, "module": error.name}, on_error="ignore")
        own = {"machine": self.machine, "package": None}
        described = describe(error, [own, *answers.values()])
        self.tell("missing", text=str(described))
        exception = to_serialize(dumps(described))
        for key in keys:
            report = {"op": "task-erred", "key": key, "exception": exception, "traceback": None}
            self.report(report, client=client)


class _Count(SchedulerPlugin):
    """Reports the number of workers after each change."""

    def __init__(self, control: Control) -> None:
        self._control = control

    def add_worker(self, scheduler: distributed.Scheduler, worker: str) -> None:
        self._report(scheduler)

    def remove_worker(self, scheduler: distributed.Scheduler, worker: str, **details: Any) -> None:
        self._report(scheduler)

    def _report(self, scheduler: distributed.Scheduler) -> None:
        threads = sum(worker.nthreads for worker in scheduler.workers.values())
        waiting = sum(task.state != "memory" for task in scheduler.tasks.values()) if not threads else 0
        self._control.report("workers", workers=len(scheduler.workers), threads=threads, waiting=waiting)


async def run(control: Control) -> None:
    """Wait for the order to start, then schedule until the order to end."""
    orders: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
    control.follow(asyncio.get_running_loop(), orders.put_nowait)
    order = await orders.get()
    if order["op"] != "start":
        return
    scheduler: Any = await _start(order, control)
    has_dashboard = "distributed.dashboard.scheduler" in sys.modules
    control.report("scheduling", port=scheduler.port, dashboard=scheduler.http_server.port if has_dashboard else None)
    ending = asyncio.create_task(scheduler.finished())
    while not ending.done():
        waiting = asyncio.create_task(orders.get())
        await asyncio.wait({waiting, ending}, return_when=asyncio.FIRST_COMPLETED)
        if not waiting.done():
            waiting.cancel()
        elif waiting.result()["op"] == "gone":
            await _remove_workers(scheduler, waiting.result()["node"])
        else:
            await _finish(scheduler, waiting.result()["within"])
            break
    with suppress(Exception):  # Dask sometimes fails to cancel its own connections; the process ends now anyway
        await scheduler.close()


async def _start(order: dict[str, Any], control: Control) -> _Scheduler:
    """Start a scheduler at the first free port."""
    protocol = "tls" if order["security"] else "tcp"
    for port in (*order["ports"], 0):
        try:
            scheduler: _Scheduler = await _Scheduler(
                host=order["host"],
                port=port,
                protocol=protocol,
                security=_Security(order["own_host"], **order["security"]),
                dashboard_address=f"{order['dashboard_host']}:0",
                dashboard="distributed.dashboard.scheduler" in sys.modules,
                plugins=[_Count(control)],
            )
            scheduler.machine, scheduler.tell = order["name"], control.report
            return scheduler
        except RuntimeError as error:  # Dask wraps each error of the start
            if not (isinstance(error.__cause__, OSError) and is_in_use(error.__cause__)):
                raise
    raise AssertionError("the system has no free port")


async def _remove_workers(scheduler: distributed.Scheduler, node: str) -> None:
    """Give the tasks of a vanished machine to other workers. Dask itself does this after half a minute or later."""
    for address, worker in list(scheduler.workers.items()):
        if f"-{node}-" in str(worker.name):
            await scheduler.remove_worker(address, stimulus_id=f"zyre-exit-{node}")


async def _finish(scheduler: distributed.Scheduler, seconds: float) -> None:
    """Let running tasks finish, and programs fetch their results, for up to ``seconds`` in total."""
    loop = asyncio.get_running_loop()
    deadline = loop.time() + seconds
    while loop.time() < deadline and (
        scheduler.queued or any(worker.processing for worker in scheduler.workers.values())
    ):
        await asyncio.sleep(_TASK_POLL_INTERVAL)
    deadline = min(deadline, loop.time() + _FETCH_TIMEOUT)
    while loop.time() < deadline and any(task.who_wants for task in scheduler.tasks.values()):
        await asyncio.sleep(_TASK_POLL_INTERVAL)
