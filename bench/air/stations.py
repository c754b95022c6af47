"""A contestant on one computer of a room: ``python -m bench.air.stations KIND [GROUP ...]``. It answers calls in JSON.

Each message begins with the time of its creation, because all computers have one clock.
"""

from __future__ import annotations

import json
import os
import socket
import struct
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from threading import Thread

import zyre
from bench.air.room import address_of

_TIME = struct.Struct("d")
_PORT = 7700


class Contestant(ABC):
    """Reads the messages of ``groups``."""

    def __init__(self, groups: list[str]) -> None:
        self._ages: dict[str, list[float]] = {group: [] for group in groups}

    @abstractmethod
    def knows(self, peers: int) -> bool:
        """Whether it has met this number of peers."""

    @abstractmethod
    def _publisher(self, group: str) -> Callable[[bytes], object]: ...

    def _arrived(self, group: str, data: bytes) -> None:
        self._ages[group].append(time.monotonic() - _TIME.unpack_from(data)[0])

    def ages(self, group: str) -> list[float]:
        """The seconds that each received message has taken."""
        return self._ages[group].copy()

    def publish(self, group: str, size: int, count: int = 1, period: float = 0.0) -> None:
        """Send messages in the background."""
        send, rest = self._publisher(group), os.urandom(size - _TIME.size)

        def repeat(began: float) -> None:
            for number in range(count):
                time.sleep(max(0.0, began + number * period - time.monotonic()))
                send(_TIME.pack(time.monotonic()) + rest)

        Thread(target=repeat, args=(time.monotonic(),)).start()


class Zyre(Contestant):
    def __init__(self, groups: list[str]) -> None:
        super().__init__(groups)
        self._node = zyre.Node(groups=groups)
        self._node.on(zyre.Shout)(lambda event: self._arrived(event.group, event.content[0]))
        self._node.start()
        Thread(target=self._node.run).start()

    def knows(self, peers: int) -> bool:
        return len(self._node.peers) >= peers

    def _publisher(self, group: str) -> Callable[[bytes], object]:
        return self._node.group(group, live=True).shout if group == "camera" else partial(self._node.shout, group)

    def receive_files(self, folder: str) -> None:
        self._node.files.receive(folder, accept="always")

    def send_file(self, path: str) -> bool:
        (transfer := self._node.files.send(next(iter(self._node.peers)), path)).wait(180)
        return set(transfer.results.values()) == {"done"}

    def read(self) -> object:
        return self._node.state("SHOW").get("scene")

    def write(self, value: int) -> None:
        self._node.state("SHOW")["scene"] = value


class Zenoh(Contestant):
    def __init__(self, groups: list[str]) -> None:
        import zenoh

        super().__init__(groups)
        # With shared memory, large messages would not use the channel.
        self._session = zenoh.open(zenoh.Config.from_json5("{transport: {shared_memory: {enabled: false}}}"))
        for group in groups:
            self._session.declare_subscriber(group, lambda one: self._arrived(str(one.key_expr), bytes(one.payload)))

    def knows(self, peers: int) -> bool:
        return len(self._session.info.peers_zid()) >= peers

    def _publisher(self, group: str) -> Callable[[bytes], object]:
        """As zyre is told that the camera is live, zenoh is told which messages are urgent and which it may drop."""
        from zenoh import CongestionControl, Priority

        if group == "camera":
            options = {"priority": Priority.BACKGROUND, "congestion_control": CongestionControl.DROP}
        else:
            options = {"priority": Priority.REAL_TIME, "congestion_control": CongestionControl.BLOCK, "express": True}
        return self._session.declare_publisher(group, **options).put


class Tcp(Contestant):
    """Carries one message from the first computer to all others at once."""

    def __init__(self, groups: list[str]) -> None:
        super().__init__(groups)
        self._peers = 0
        if groups:
            Thread(target=self._receive, args=(groups[0], socket.create_server(("", _PORT)))).start()

    def _receive(self, group: str, server: socket.socket) -> None:
        self._arrived(group, server.accept()[0].makefile("rb").read())

    def knows(self, peers: int) -> bool:
        self._peers = peers
        return True

    def _publisher(self, group: str) -> Callable[[bytes], object]:
        links = [socket.create_connection((address_of(peer + 1), _PORT)) for peer in range(self._peers)]

        def send_on(link: socket.socket, data: bytes) -> None:
            with link:
                link.sendall(data)

        return lambda data: [Thread(target=send_on, args=(link, data)).start() for link in links]


def main(kind: str, *groups: str) -> None:
    contestant = {"zyre": Zyre, "zenoh": Zenoh, "TCP": Tcp}[kind](list(groups))
    try:
        for method, arguments in map(json.loads, sys.stdin):
            print(json.dumps(getattr(contestant, method)(*arguments)), flush=True)
    except Exception:
        sys.excepthook(*sys.exc_info())
    finally:
        os._exit(0)  # its threads never end


if __name__ == "__main__":
    main(*sys.argv[1:])
