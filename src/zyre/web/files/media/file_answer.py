"""Sends a file of a user, or a range of it, to a browser."""

from __future__ import annotations

import asyncio
import re
from pathlib import Path
from typing import Final

from starlette.datastructures import Headers
from starlette.requests import ClientDisconnect
from starlette.types import Message, Receive, Scope, Send

from zyre.web.files.media.place_removal.any_file import WithoutPlace
from zyre.web.http.media_types import media_type
from zyre.web.http.user_file_response import UserFileResponse

__all__ = ["FileAnswer"]

#: Media types that a browser shows without running scripts. Files of other types are downloaded instead.
_SHOWN: Final = re.compile(r"(image/(?!svg)|video/|audio/)")


class FileAnswer(UserFileResponse):
    """A response with a user's file, which is sandboxed so that it cannot run scripts as part of the site. With
    ``cleaned``, its location data is removed while it is sent."""

    #: Bytes per read. Large reads keep a hard disk from seeking too often while it serves several films.
    chunk_size = 512 << 10

    def __init__(self, path: Path, cleaned: WithoutPlace | None = None) -> None:
        kind, headers = media_type(path), {"Content-Security-Policy": "sandbox; default-src 'none'"}
        if not _SHOWN.match(kind):
            headers["Content-Disposition"] = "attachment"
        super().__init__(path, headers=headers, media_type=kind)
        self._cleaned = cleaned

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Send the file, and stop as soon as the browser disconnects. A video player disconnects whenever it seeks, and
        some versions of Starlette would go on reading the rest of the film."""
        position = 0

        async def send_patched(message: Message) -> None:
            nonlocal position
            if waiting.done():
                raise ClientDisconnect
            if message["type"] == "http.response.start":
                first = re.match(r"bytes (\d+)", Headers(raw=message["headers"]).get("content-range", ""))
                position = int(first[1]) if first else 0
            elif self._cleaned and (body := message.get("body")):
                try:
                    message = {**message, "body": await asyncio.to_thread(self._cleaned.piece, body, position)}
                except OSError:  # the browser reports a failed download
                    raise ClientDisconnect from None
                position += len(body)
            await send(message)

        async def wait_for_disconnection() -> None:
            while (await receive())["type"] != "http.disconnect":
                pass

        if self._cleaned:  # ignore requests for several ranges: the headers between the parts would shift ``position``
            kept = [(name, value) for name, value in scope["headers"] if not (name == b"range" and b"," in value)]
            scope = {**scope, "headers": kept, "extensions": {}}
        waiting = asyncio.create_task(wait_for_disconnection())
        try:
            await super().__call__(scope, asyncio.Queue[Message]().get, send_patched)
        except* ClientDisconnect:  # we stop with this exception, because cancelling the task could leave the file open
            pass
        finally:
            waiting.cancel()
