"""Speed of documents compared with pycrdt-websocket, in one run.

    python -m bench.documents [--rounds 5] [--edits 2000]

Needs the package pycrdt-websocket, whose server runs on a free port of loopback. One program types letters, each as an
edit of its own, and four programs have the document open.

*edits/s*: from the first edit until the slowest of the four has the last one. *latency*: until all four have an edit,
at 50 edits a second.
"""

from __future__ import annotations

import argparse
import asyncio
import threading
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from multiprocessing.connection import Connection
from statistics import median
from time import perf_counter, sleep
from typing import Any

from bench.harness.contest import PATIENCE, Figures, Program, compare, free_port, pause

READERS = 4
TIMED = 200
RATE = 50


class Arrivals:
    """Notes when the text of a document has each length."""

    def __init__(self, document: Any) -> None:
        self._times: list[float] = []
        self._news = threading.Event()
        self._text = document["text"]
        self._text.observe(self._on_change)

    def _on_change(self, event: object) -> None:
        now = perf_counter()
        self._times += [now] * (len(self._text) - len(self._times))
        self._news.set()

    def report(self, connection: Connection, edits: int) -> None:
        """Say that the document is open. Then report the times of the quick edits, and those of the slow ones."""
        connection.send(None)
        for first, last in ((0, edits), (edits, edits + TIMED)):
            while len(self._times) < last:
                self._news.wait(PATIENCE)
                self._news.clear()
            connection.send(self._times[first:last])
        connection.recv()


# -- documents of nodes ------------------------------------------------------------------------------------------------


def zyre_write(connection: Connection, port: int, edits: int) -> None:
    import zyre

    with zyre.Node(interface="lo", port=port) as node:
        text = node.document("notes")["text"]
        while len(node.peers) < READERS:
            node.recv(PATIENCE)
        sleep(1.0)
        times = []
        for count, seconds in ((edits, 0.0), (TIMED, 1 / RATE)):
            pause(connection)
            for _ in range(count):
                sleep(seconds)
                times.append(perf_counter())
                text += "x"
        pause(connection, times)


def zyre_read(connection: Connection, port: int, edits: int) -> None:
    import zyre

    with zyre.Node(interface="lo", port=port) as node:
        Arrivals(node.document("notes")).report(connection, edits)


# -- pycrdt-websocket --------------------------------------------------------------------------------------------------


def serve(connection: Connection, port: int) -> None:
    """Run the server, as its documentation shows."""
    import uvicorn
    from pycrdt.websocket import ASGIServer, WebsocketServer

    async def main() -> None:
        async with WebsocketServer() as rooms:
            config = uvicorn.Config(
                ASGIServer(rooms), port=port, log_level="error", ws="websockets-sansio", ws_ping_interval=None
            )
            server = uvicorn.Server(config)
            task = asyncio.create_task(server.serve())
            while not server.started:
                await asyncio.sleep(0.01)
            connection.send(None)
            await task

    asyncio.run(main())


class Channel:
    """The connection of a client, as pycrdt wants it."""

    path = "notes"

    def __init__(self, connection: Any) -> None:
        self.send, self.recv = connection.send, connection.recv

    def __aiter__(self) -> Channel:
        return self

    async def __anext__(self) -> Any:
        return await self.recv()


def join_room(port: int, use: Callable[[Any], Awaitable[object]]) -> None:
    """Call a function with a document that is kept in step."""
    import pycrdt
    from websockets.asyncio.client import connect

    async def main() -> None:
        document: Any = pycrdt.Doc()
        document.get("text", type=pycrdt.Text)
        async with (
            connect(f"ws://127.0.0.1:{port}/notes", proxy=None, compression=None, ping_interval=None) as connection,
            pycrdt.Provider(document, Channel(connection)) as provider,
        ):
            await provider.synced.wait()
            await use(document)

    asyncio.run(main())


def server_write(connection: Connection, port: int, edits: int) -> None:
    async def write(document: Any) -> None:
        text, times = document["text"], []
        for count, seconds in ((edits, 0.0), (TIMED, 1 / RATE)):
            await asyncio.to_thread(pause, connection)  # the event loop goes on sending
            for _ in range(count):
                await asyncio.sleep(seconds)
                times.append(perf_counter())
                text += "x"
        await asyncio.to_thread(pause, connection, times)

    join_room(port, write)


def server_read(connection: Connection, port: int, edits: int) -> None:
    async def read(document: Any) -> None:
        await asyncio.to_thread(Arrivals(document).report, connection, edits)

    join_room(port, read)


# -- measuring ---------------------------------------------------------------------------------------------------------


def measure(write: Callable[..., None], read: Callable[..., None], edits: int, server: bool) -> Figures:
    """Return all figures of one contestant."""
    port = free_port()
    with ExitStack() as stack:
        if server:
            stack.enter_context(Program(serve, port)).hear()
        readers = [stack.enter_context(Program(read, port, edits)) for _ in range(READERS)]
        for reader in readers:
            reader.hear()
        writer = stack.enter_context(Program(write, port, edits))
        arrived = []
        for _ in range(2):
            writer.hear()
            writer.go()
            arrived += [max(times) for times in zip(*(reader.hear() for reader in readers), strict=True)]
        written = writer.hear()
        delays = [came - began for began, came in zip(written[edits:], arrived[edits:], strict=True)]
        return {"edits/s": edits / (arrived[edits - 1] - written[0]), "latency, ms": median(delays) * 1000}


def main() -> None:
    """Print all figures."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--edits", type=int, default=2000)
    options = parser.parse_args()
    compare(
        lambda: measure(zyre_write, zyre_read, options.edits, server=False),
        lambda: measure(server_write, server_read, options.edits, server=True),
        "pycrdt-websocket",
        options.rounds,
    )


if __name__ == "__main__":
    main()
