"""Works with the event loop of the caller, asyncio or trio, without importing the other one."""

from __future__ import annotations

import sys
from typing import Any

__all__ = ["ask_if_loaded", "checkpoint", "running_trio"]


def running_trio() -> Any:
    """The trio module if the caller runs in a trio task, otherwise None.

    Call this function before looking for asyncio, because trio can run inside an asyncio loop.
    ``trio.lowlevel.in_trio_task`` would be simpler, but needs trio 0.29.
    """
    trio = sys.modules.get("trio")
    if trio is None:
        return None
    try:
        trio.lowlevel.current_task()
    except (AttributeError, RuntimeError):  # trio is still being imported, or the caller is not in a trio task
        return None
    return trio


async def checkpoint() -> None:
    """Let other tasks run. If this task was cancelled, the exception is raised here."""
    trio = running_trio()
    if trio is not None:
        await trio.lowlevel.checkpoint()
    else:
        import asyncio

        await asyncio.sleep(0)


def ask_if_loaded(module: str, function: str, *arguments: object) -> Any:
    """Call a function of a module if the program has imported it. Otherwise return None, also while another thread is
    still importing it."""
    found = getattr(sys.modules.get(module), function, None)
    return None if found is None else found(*arguments)
