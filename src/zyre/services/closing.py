"""Lets a program close a part of its node, such as one shared state, while the node keeps running."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from types import TracebackType
from typing import Final, Self

from zyre.support.closing import Closing
from zyre.waiting.waits import call_in_thread

__all__ = ["Closable", "raise_first"]

_MAX_NAMED_ERRORS: Final = 5


def raise_first(errors: Sequence[Exception]) -> None:
    """Raise the first of the errors that ``close`` has found, with the next ones as notes. Ctrl-C takes precedence."""
    if errors and not isinstance(sys.exception(), KeyboardInterrupt):
        for other in errors[1:_MAX_NAMED_ERRORS]:
            errors[0].add_note(str(other))
        raise errors[0]


class Closable(Closing):
    """An object that can be closed by a thread or a task, and at the end of a ``with`` or ``async with`` block."""

    async def close_async(self) -> None:
        """Like ``close``, for a task of asyncio or trio."""
        await call_in_thread(self.close)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.close_async()
