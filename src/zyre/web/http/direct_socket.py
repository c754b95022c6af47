"""A fast path that lets a route exchange WebSocket text frames without waking a task for each frame.

One change can go to hundreds of pages. Through ASGI, each frame costs two iterations of the event loop and a call of
each middleware, which takes longer than the system call that sends it. Routes must also work without the fast path,
because a program can mount them in another server.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

from starlette.types import Scope
from uvicorn.protocols.websockets.websockets_sansio_impl import WebSocketsSansIOProtocol
from websockets.frames import Frame, Opcode

__all__ = ["DirectSocket", "direct_socket_of"]

_EXTENSION: Final = "zyre.direct"
#: Number of encoded frames that are cached, because the same frame usually goes to many pages in a row.
_MAX_CACHED_FRAMES: Final = 8


class DirectSocket(WebSocketsSansIOProtocol):
    """uvicorn's WebSocket protocol, with a fast path. The fast path bypasses the gate's access checks. So a route may
    use it only after the gate has let one of its frames through, and it ends when the route or the gate closes the
    socket."""

    on_text: Callable[[str], None] | None = None
    """If this is set, it is called with each text frame, which then bypasses ASGI's ``receive``. While earlier frames
    are queued for ``receive``, new ones are queued, too."""
    _is_full = _is_closed = False

    async def run_asgi(self) -> None:
        """Offer this object to the route."""
        self.scope["extensions"][_EXTENSION] = {"socket": self}
        await super().run_asgi()

    async def send(self, message: Any) -> None:
        """Send a message of ASGI."""
        self._is_closed |= message["type"] == "websocket.close"  # now, because the close frame may have to wait
        await super().send(message)

    def shutdown(self) -> None:
        """Close the connection, because the server ends."""
        # If the page has already sent a close frame, uvicorn 0.58 tries to send another one here, and websockets raises
        # InvalidState.
        if not self.transport.is_closing():
            super().shutdown()

    def pause_writing(self) -> None:
        """Called when the page reads too slowly."""
        self._is_full = True
        super().pause_writing()

    def resume_writing(self) -> None:
        """Called when the page has caught up."""
        self._is_full = False
        super().resume_writing()

    @property
    def is_writable(self) -> bool:
        """Whether ``write`` may be called."""
        return not (self._is_full or self._is_closed or self.transport.is_closing())

    def write(self, frame: str | bytes) -> None:
        """Send a frame at once."""
        self.transport.write(_encode(frame))

    def handle_text(self, event: Frame) -> None:
        """Pass a text frame to ``on_text`` if that is possible, and otherwise to ``receive``."""
        is_next = event.fin and self.queue.empty() and not self._is_closed
        if self.on_text is not None and is_next and (text := _decode(event)) is not None:
            self.on_text(text)
        else:
            super().handle_text(event)


def direct_socket_of(scope: Scope) -> DirectSocket | None:
    """Return the fast path of a WebSocket, or None if the route runs on plain ASGI, as in another server."""
    socket: DirectSocket | None = (scope.get("extensions") or {}).get(_EXTENSION, {}).get("socket")
    return socket


@lru_cache(_MAX_CACHED_FRAMES)
def _encode(frame: str | bytes) -> bytes:
    opcode, data = (Opcode.TEXT, frame.encode()) if isinstance(frame, str) else (Opcode.BINARY, frame)
    return Frame(opcode, data).serialize(mask=False)


def _decode(frame: Frame) -> str | None:
    try:
        return str(frame.data, "utf-8")
    except UnicodeDecodeError:
        return None
