"""Sends a user's file to a browser without releasing the locks that the program has on it."""

from __future__ import annotations

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import anyio
from starlette.responses import FileResponse

from zyre.support.disk.user_files import open_user_file

__all__ = ["UserFileResponse"]


class UserFileResponse(FileResponse):
    """A ``FileResponse`` that reads with ``open_user_file``."""

    # Starlette has no public way to supply an open file. A test fails if it stops calling this method.
    @asynccontextmanager
    async def _open_file(self) -> AsyncIterator[tuple[anyio.AsyncFile[bytes], os.stat_result]]:
        with await anyio.to_thread.run_sync(open_user_file, self.path) as file:
            yield anyio.wrap_file(file), await anyio.to_thread.run_sync(os.fstat, file.fileno())
