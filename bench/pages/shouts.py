"""One message to many browsers: ``python -m bench.pages.shouts``.

A server sends a message to 200 sockets, 20 times a second. The time is measured from the call that sends it to its
arrival at each socket. All servers run one after the other, with the same client, on loopback:

    zyre        a node shouts to its guests
    python      python-socketio on uvicorn
    node        Socket.IO on Node.js

The last two are measured if ``pip install python-socketio`` and ``npm install socket.io`` have installed them;
``--modules`` is the folder of the second.
"""

from __future__ import annotations

import argparse
import asyncio
import base64
import json
import os
import select
import shutil
import socket
import struct
import sys
import time
from importlib.util import find_spec

from bench.harness.children import Child

SOCKETS = 200
MESSAGES = 200
PAUSE = 0.05
#: Messages that are not counted: the first ones fill caches.
WARM_UP = 20

NODE_SERVER = """
const { Server } = require("socket.io");
const io = new Server(0, { transports: ["websocket"], perMessageDeflate: false });
console.log(io.httpServer.address().port);
process.stdin.on("data", () => io.emit("message", `T${process.hrtime.bigint()}T`));
"""


def stamp() -> str:
    """Return the time of now, in a form that the client finds in any protocol."""
    return f"T{time.monotonic_ns()}T"


def serve_zyre() -> None:
    """Serve the guests of a node."""
    import zyre
    import zyre.web

    with (
        zyre.Node("bench", interface="lo", port=0, groups=["BENCH"]) as node,
        zyre.web.serve(node, groups=["BENCH"], key="bench", guests=SOCKETS) as site,
    ):
        print(site.port, flush=True)
        for _ in sys.stdin:  # each line asks for a message
            node.shout("BENCH", stamp())


def serve_socketio() -> None:
    """Serve with python-socketio."""
    import socketio
    import uvicorn

    server = socketio.AsyncServer(async_mode="asgi", transports=["websocket"])
    listener = socket.create_server(("127.0.0.1", 0))
    config = uvicorn.Config(
        socketio.ASGIApp(server), ws="websockets-sansio", ws_per_message_deflate=False, log_level="error"
    )

    tasks = set()

    def on_request() -> None:
        if sys.stdin.readline():
            tasks.add(asyncio.create_task(server.emit("message", stamp())))

    async def run() -> None:
        asyncio.get_running_loop().add_reader(sys.stdin, on_request)
        print(listener.getsockname()[1], flush=True)
        await uvicorn.Server(config).serve([listener])

    asyncio.run(run())


class Client:
    """One WebSocket, read with as little work as possible, so that the server is measured."""

    def __init__(self, port: int, kind: str, number: int) -> None:
        path = "/zyre.ws" if kind == "zyre" else "/socket.io/?EIO=4&transport=websocket"
        self.is_zyre = kind == "zyre"
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        key = base64.b64encode(os.urandom(16)).decode()
        self.socket.sendall(
            f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n\r\n".encode()
        )
        self.data = b""
        while b"\r\n\r\n" not in self.data:
            self.data += self.socket.recv(4096)
        self.data = self.data.partition(b"\r\n\r\n")[2]
        self.seen = self.confirmed = 0
        hello = {"type": "hello", "guest": f"{number:032x}", "key": "bench", "name": f"guest {number}"}
        self.send(json.dumps(hello).encode() if self.is_zyre else b"40")

    def send(self, payload: bytes, opcode: int = 1) -> None:
        """Send a frame of at most 64 KiB. Its mask is zero, which changes nothing."""
        length = bytes([128 | len(payload)]) if len(payload) < 126 else b"\xfe" + struct.pack(">H", len(payload))
        self.socket.sendall(bytes([128 | opcode]) + length + bytes(4) + payload)

    def read(self) -> list[bytes]:
        """Return the text frames that have arrived."""
        self.data += self.socket.recv(1 << 18)
        frames, at, data = [], 0, self.data
        while len(data) >= at + 2:
            length, start = data[at + 1], at + 2
            if length >= 126:
                size = 2 if length == 126 else 8
                length, start = int.from_bytes(data[start : start + size], "big"), start + size
            if len(data) < start + length:
                break
            if data[at] == 0x81:
                frames.append(data[start : start + length])
            elif data[at] == 0x89:  # a ping
                self.send(data[start : start + length], 10)
            at = start + length
        self.data = data[at:]
        self._confirm(frames)
        return frames

    def _confirm(self, frames: list[bytes]) -> None:
        """Do what pages do: confirm the frames, or answer a ping."""
        if self.is_zyre:
            self.seen += sum(b'"got":' not in frame for frame in frames)
            if self.seen - self.confirmed > 31:
                self.confirmed = self.seen
                self.send(b'{"type":"ack","seen":%d}' % self.seen)
        elif b"2" in frames:
            self.send(b"3")


def measure(kind: str, command: list[str], environment: dict[str, str], sockets: int, messages: int) -> list[float]:
    """Return the times of all messages at all sockets, in milliseconds, sorted."""
    clients: dict[int, Client] = {}
    with Child(*command, env=environment) as server, select.epoll() as poll:
        try:
            port = int(server.hear())
            for number in range(sockets):
                client = Client(port, kind, number)
                clients[client.socket.fileno()] = client
                poll.register(client.socket, select.EPOLLIN)
            _read_until_quiet(poll, clients)
            times = []
            for number in range(messages + WARM_UP):
                server.tell()
                arrived = _read_one(poll, clients)
                times += arrived if number >= WARM_UP else []
                time.sleep(PAUSE)
            return sorted(times)
        finally:
            server.kill()
            for client in clients.values():
                client.socket.close()


def _read_until_quiet(poll: select.epoll, clients: dict[int, Client]) -> None:
    while ready := poll.poll(2.0):
        for descriptor, _ in ready:
            clients[descriptor].read()


def _read_one(poll: select.epoll, clients: dict[int, Client]) -> list[float]:
    """Read one message at each socket, and return how long each took."""
    times: list[float] = []
    deadline = time.monotonic() + 30
    while len(times) < len(clients):
        assert time.monotonic() < deadline, f"only {len(times)} of {len(clients)} messages arrived"
        for descriptor, _ in poll.poll(1.0):
            for frame in clients[descriptor].read():
                if b"T" in frame and len(parts := frame.split(b"T")) > 2 and parts[-2].isdigit():
                    times.append((time.monotonic_ns() - int(parts[-2])) / 1e6)
    return times


def main() -> None:
    """Measure all servers that are installed."""
    parser = argparse.ArgumentParser(prog="python -m bench.pages.shouts", description=__doc__.partition("\n")[0])
    parser.add_argument("--serve", choices=["zyre", "python"], help=argparse.SUPPRESS)
    parser.add_argument("--modules", default="node_modules", help="folder where npm has installed socket.io")
    parser.add_argument("--sockets", type=int, default=SOCKETS)
    parser.add_argument("--messages", type=int, default=MESSAGES)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if options.serve:
        (serve_zyre if options.serve == "zyre" else serve_socketio)()
        return
    ours = [sys.executable, "-m", "bench.pages.shouts", "--serve"]
    node = shutil.which("node")
    servers = {"zyre": [*ours, "zyre"], "python": [*ours, "python"], "node": [node or "node", "-e", NODE_SERVER]}
    for _ in range(options.rounds):
        for kind, command in servers.items():
            if not _is_installed(kind, options.modules):
                print(f"{kind:<8} is not installed")
                continue
            environment = {**os.environ, "NODE_PATH": os.path.abspath(options.modules)}
            times = measure(kind, command, environment, options.sockets, options.messages)
            middle, late = times[len(times) // 2], times[len(times) * 99 // 100]
            print(f"{kind:<8} median {middle:6.2f} ms   p99 {late:6.2f} ms   most {times[-1]:6.2f} ms", flush=True)


def _is_installed(kind: str, modules: str) -> bool:
    if kind == "python":
        return find_spec("socketio") is not None
    return kind == "zyre" or (shutil.which("node") is not None and os.path.isdir(os.path.join(modules, "socket.io")))


if __name__ == "__main__":
    main()
