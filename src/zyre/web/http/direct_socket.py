"""Lets a route exchange text frames with a WebSocket without waking a task for each of them.

A change goes to hundreds of pages. Through ASGI, each of these frames costs two turns of the event loop and a call of
each middleware, which takes longer than the system needs to send it. Routes must also work without this short way,
because a program can mount them in another server.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from starlette.types import Scope
from websockets.frames import Frame, Opcode

from zyre.web.http.uvicorn_internals import WEBSOCKET

if TYPE_CHECKING:
    from uvicorn.protocols.websockets.websockets_sansio_impl import WebSocketsSansIOProtocol
else:
    WebSocketsSansIOProtocol = WEBSOCKET.load()

__all__ = ["DirectSocket", "direct_socket_of"]

_EXTENSION: Final = "zyre.direct"
#: Number of encoded frames that are kept for the next pages.
_CACHED: Final = 8


class DirectSocket(WebSocketsSansIOProtocol):
    """The server's side of a WebSocket. The short way ends as soon as the route or the gate closes it. A route may
    use it only after the gate has let one of its frames pass."""

    on_text: Callable[[str], None] | None = None
    """While this is set, it gets text frames in place of ``receive``, unless earlier frames wait there."""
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
        # After a close frame of the page, uvicorn 0.58 sends one more, and websockets raises InvalidState.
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
    def has_room(self) -> bool:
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
    """Return the short way to a WebSocket, or None if the route runs on plain ASGI, as in another server."""
    socket: DirectSocket | None = (scope.get("extensions") or {}).get(_EXTENSION, {}).get("socket")
    return socket


@lru_cache(_CACHED)
def _encode(frame: str | bytes) -> bytes:
    opcode, data = (Opcode.TEXT, frame.encode()) if isinstance(frame, str) else (Opcode.BINARY, frame)
    return Frame(opcode, data).serialize(mask=False)


def _decode(frame: Frame) -> str | None:
    try:
        return str(frame.data, "utf-8")
    except UnicodeDecodeError:
        return None
