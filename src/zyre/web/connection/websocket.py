"""Reads and writes the WebSocket of a page."""

from __future__ import annotations

import asyncio
import time
from typing import Final

from starlette.websockets import WebSocket, WebSocketDisconnect

from zyre.errors import DecodeError
from zyre.web.access.gate import NOT_ADMITTED, REPLACED, entry_of
from zyre.web.access.link_validity import NotAdmitted
from zyre.web.connection.gateway import PROTOCOL_ERROR, Gateway
from zyre.web.connection.hello import read_hello
from zyre.web.connection.tabs import Connection, Visit
from zyre.web.frames import Frame, decode_frame
from zyre.web.http.direct_socket import direct_socket_of
from zyre.web.http.proxy import arrival_of

__all__ = ["HELLO_TIMEOUT", "close_socket", "read_frame", "serve_page", "write_frame"]

#: Seconds after connecting in which a page must send its first frame.
HELLO_TIMEOUT: Final = 10.0
#: Size limit of the reason in a close frame, in bytes (RFC 6455, section 5.5).
_MAX_CLOSE_REASON_BYTES: Final = 120


async def serve_page(gateway: Gateway, prefix: str, websocket: WebSocket) -> None:
    """Exchange frames with one page until its connection ends. ``prefix`` is its path below a home page."""
    entry, arrival = entry_of(websocket.scope), arrival_of(websocket.scope)
    is_proxied = arrival.is_forwarded or arrival.is_named
    await websocket.accept()
    try:
        async with asyncio.timeout(HELLO_TIMEOUT):
            record, _ = decode_frame(await read_frame(websocket))
        hello = read_hello(record)._replace(prefix=prefix, browser=entry.browser, is_proxied=is_proxied)
        entry.with_key(hello.key, hello.uuid)
        visit, connection, welcome = gateway.connect(hello)
    # A crowded Wi-Fi can be this slow; PROTOCOL_ERROR would make a new page give up, so use REPLACED.
    except TimeoutError:
        await close_socket(websocket, REPLACED, "no hello in time")
        return
    except DecodeError as error:
        await close_socket(websocket, PROTOCOL_ERROR, str(error))
        return
    except NotAdmitted as error:
        await close_socket(websocket, NOT_ADMITTED, str(error))
        return
    except WebSocketDisconnect:
        return
    exchange = _Exchange(gateway, visit, connection, websocket)
    writer = asyncio.create_task(exchange.write_all(welcome))
    try:
        await exchange.read_all()
    finally:
        gateway.disconnect(visit, connection)
        connection.end(1000)
        await writer
        connection.is_closed.set()


class _Exchange:
    """Exchanges frames with an admitted page, in one reader task and one writer task. While a task is idle, frames
    bypass it and use the fast path of ``DirectSocket``."""

    def __init__(self, gateway: Gateway, visit: Visit, connection: Connection, websocket: WebSocket) -> None:
        self._gateway, self._visit, self._connection, self._websocket = gateway, visit, connection, websocket
        self._direct = direct_socket_of(websocket.scope)
        self._reads_at = 0.0
        """The earliest time for processing the next frame. It lies ahead if the page has exceeded its rate limit."""

    async def read_all(self) -> None:
        try:
            while not self._connection.code:
                self._read_directly(time.monotonic() >= self._reads_at)
                frame = await read_frame(self._websocket)
                self._read_directly(False)
                if (pause := self._reads_at - time.monotonic()) > 0:
                    await asyncio.sleep(pause)
                self._receive(frame)
        except WebSocketDisconnect:
            pass
        finally:
            self._read_directly(False)

    def _read_directly(self, is_on: bool) -> None:
        if self._direct is not None:
            self._direct.on_text = self._receive if is_on else None

    def _receive(self, frame: Frame) -> None:
        try:
            if pause := self._gateway.receive(self._visit, self._connection, frame):
                self._reads_at = time.monotonic() + pause
                self._read_directly(False)
        except DecodeError as error:
            self._connection.end(PROTOCOL_ERROR, str(error))

    async def write_all(self, frame: Frame | None) -> None:
        connection = self._connection
        try:
            while not connection.code:
                connection.wake.clear()
                while frame is not None and not connection.code:
                    await write_frame(self._websocket, frame)
                    frame = self._gateway.next_frame(self._visit, connection)
                await connection.wait(self._direct)
                frame = self._gateway.next_frame(self._visit, connection)
            await close_socket(self._websocket, connection.code, connection.reason)
        except WebSocketDisconnect, RuntimeError, OSError:  # the page has disconnected
            pass


async def read_frame(websocket: WebSocket) -> Frame:
    """Return the next frame of a page. Raises WebSocketDisconnect."""
    message = await websocket.receive()
    if message["type"] == "websocket.disconnect":
        raise WebSocketDisconnect(message.get("code", 1006))
    frame: Frame = message["bytes"] if message.get("text") is None else message["text"]
    return frame


async def write_frame(websocket: WebSocket, frame: Frame) -> None:
    """Send a frame to a page. Raises WebSocketDisconnect, RuntimeError, OSError."""
    kind = "text" if isinstance(frame, str) else "bytes"
    await websocket.send({"type": "websocket.send", kind: frame})
    # The event loop must get to run between two frames. Otherwise the loss of the connection is noticed only after all
    # waiting frames, and asyncio writes a line to the log for each of them.
    await asyncio.sleep(0)


async def close_socket(websocket: WebSocket, code: int, reason: str) -> None:
    """Close a connection. If the reason is too long for a close frame, it is shortened."""
    try:
        await websocket.close(code, reason.encode()[:_MAX_CLOSE_REASON_BYTES].decode("utf-8", "ignore"))
    except WebSocketDisconnect, RuntimeError, OSError:  # the page has disconnected
        pass
