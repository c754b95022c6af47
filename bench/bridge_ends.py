"""The programs at both ends of a bridge, for bench/bridges.py: ``python -m bench.bridge_ends KIND NAME SERVER``.

Each reads commands from its standard input, one JSON list a line, and prints a JSON value for each:

    ["send", count, pause, size]   send numbered messages with a pause in seconds between them
    ["report"]                     what has arrived since the last report, by sender
    ["way", name]                  the name of the bridge that represents a peer here
"""

from __future__ import annotations

import asyncio
import json
import sys
import threading
import time
from collections.abc import Callable
from itertools import pairwise
from typing import Any

GROUP = "G"
Take = Callable[[bytes], None]


class Zyre:
    """A node in the group."""

    def __init__(self, name: str, server: str, take: Take) -> None:
        import zyre

        self.node = zyre.Node(name, groups=[GROUP])
        self.node.start()

        def receive() -> None:
            for event in self.node:
                if isinstance(event, zyre.Shout):
                    take(event.content[0])

        threading.Thread(target=receive, daemon=True).start()

    def send(self, payload: bytes) -> None:
        """Send a message to the group."""
        self.node.shout(GROUP, payload)

    def way(self, name: str) -> str:
        """The bridge through which a peer is reached."""
        return self.node.peers[self.node.peers[name].via].name


class Tasks:
    """A program with an event loop of asyncio, which runs in a thread."""

    def __init__(self, name: str, server: str, take: Take) -> None:
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, daemon=True).start()
        self._call(self._connect(name, server, take), 30)

    def _call(self, job: Any, timeout: float | None = None) -> Any:
        return asyncio.run_coroutine_threadsafe(job, self._loop).result(timeout)

    async def _connect(self, name: str, server: str, take: Take) -> None:
        raise NotImplementedError

    async def _publish(self, payload: bytes) -> None:
        raise NotImplementedError

    def send_all(self, payloads: Callable[[int], bytes], count: int, pause: float) -> None:
        """Send from within the event loop, as programs with asyncio do."""

        async def send() -> None:
            for number in range(count):
                await self._publish(payloads(number))
                await asyncio.sleep(pause)

        self._call(send())


class ZyreTasks(Tasks):
    """A node for asyncio. Its group is another one than that of ``Zyre``, because both run at the same time."""

    GROUP = "G-asyncio"

    async def _connect(self, name: str, server: str, take: Take) -> None:
        import zyre

        self._node = zyre.AsyncNode(name, groups=[self.GROUP])
        await self._node.start()

        async def receive() -> None:
            async for event in self._node:
                if isinstance(event, zyre.Shout):
                    take(event.content[0])

        self._receiving = asyncio.create_task(receive())

    async def _publish(self, payload: bytes) -> None:
        await self._node.shout(self.GROUP, payload)


class Nats(Tasks):
    """A client of nats-py."""

    async def _connect(self, name: str, server: str, take: Take) -> None:
        import nats

        async def receive(message: Any) -> None:
            take(message.data)

        self._client = await nats.connect(f"nats://{server}:4222")
        await self._client.subscribe(GROUP, cb=receive)
        await self._client.flush()

    async def _publish(self, payload: bytes) -> None:
        await self._client.publish(GROUP, payload)


class Mosquitto:
    """A client of paho-mqtt."""

    def __init__(self, name: str, server: str, take: Take) -> None:
        from paho.mqtt import client as paho

        self._client = paho.Client(paho.CallbackAPIVersion.VERSION2)
        ready = threading.Event()
        self._client.on_message = lambda client, data, message: take(message.payload)
        self._client.on_subscribe = lambda *rest: ready.set()
        self._client.connect(server)
        self._client.loop_start()
        self._client.subscribe(GROUP)
        ready.wait(30)

    def send(self, payload: bytes) -> None:
        """Send a message to the topic."""
        self._client.publish(GROUP, payload)


PROGRAMS: dict[str, Any] = {"zyre": Zyre, "zyre, asyncio": ZyreTasks, "NATS": Nats, "Mosquitto": Mosquitto}


def report(heard: list[tuple[float, bytes]]) -> dict[str, dict[str, float]]:
    """Summarize the received messages of each sender."""
    by_sender: dict[str, list[tuple[float, int, float]]] = {}
    for arrived_at, payload in heard:
        name, number, sent_at = payload[:60].decode().split()[:3]
        by_sender.setdefault(name, []).append((arrived_at, int(number), arrived_at - float(sent_at)))
    found = {}
    for name, rows in by_sender.items():
        delays = sorted(row[2] for row in rows)
        found[name] = {
            "arrived": len(rows),
            "distinct": len({row[1] for row in rows}),
            "disorder": sum(later[1] < row[1] for row, later in pairwise(rows)),
            "pause": max((later[0] - row[0] for row, later in pairwise(rows)), default=0.0),
            "p50": delays[len(delays) // 2],
            "p99": delays[len(delays) * 99 // 100],
        }
    return found


def main() -> None:
    """Connect, and run commands until the standard input ends."""
    kind, name, server = sys.argv[1:]
    heard: list[tuple[float, bytes]] = []
    program = PROGRAMS[kind](name, server, lambda payload: heard.append((time.monotonic(), payload)))
    print('"ready"', flush=True)
    sent = 0
    for text in sys.stdin:
        verb, *arguments = json.loads(text)
        result: Any = None
        if verb == "send":
            count, pause, size = arguments

            def payload(number: int, first: int = sent, size: int = size) -> bytes:
                return f"{name} {first + number} {time.monotonic():.6f} ".encode().ljust(size, b".")

            if hasattr(program, "send_all"):
                program.send_all(payload, count, pause)
            else:
                for number in range(count):
                    program.send(payload(number))
                    time.sleep(pause)
            sent += count
        elif verb == "report":
            result, heard[:] = report(heard[:]), []
        elif verb == "way":
            result = program.way(*arguments)
        print(json.dumps(result), flush=True)


if __name__ == "__main__":
    main()
