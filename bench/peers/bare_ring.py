"""A ring in shared memory without any protocol: the cost of one copy, and of one byte on a socket for each reader.

The sender writes each frame once, however many readers there are. A reader returns one byte for each slot that it has
finished. Nothing is checked, and a view that a reader kept would be overwritten.
"""

from __future__ import annotations

import itertools
import mmap
import os
import socket
import time
import uuid
from collections.abc import Callable, Iterator

from zyre.support.system.memory_files import new_memory_file

from .console import Answer, End, serve, slots_for


class BareRing(End):
    def new(self, port: int, groups: list[str]) -> Answer:
        name = uuid.uuid4().hex
        self._listener = socket.create_server(f"\0bench-{name}", family=socket.AF_UNIX)
        self._bell: socket.socket | None = None
        return {"uuid": name}

    def start(self) -> float:
        return time.monotonic()

    def meet(self, peers: list[Answer]) -> float:
        self._links = [socket.socket(socket.AF_UNIX) for _ in peers]
        for link, peer in zip(self._links, peers, strict=True):
            link.connect(f"\0bench-{peer['uuid']}")
        return time.monotonic()

    def stop(self) -> None:
        self._listener.close()

    def frame_sender(self, peer: str, frame: bytes) -> Callable[[], object]:
        count, memory = slots_for(len(frame)), new_memory_file("bench")
        os.ftruncate(memory, count * len(frame))
        slots, free = _slots(memory, len(frame)), dict.fromkeys(self._links, count)
        for link in free:
            socket.send_fds(link, [b"m"], [memory])

        def send() -> None:
            for link, left in free.items():
                free[link] = (left or len(link.recv(count))) - 1
            next(slots)[:] = frame
            for link in free:
                link.send(b"f")

        return send

    def read_frames(self, size: int, n: int, copy: bool) -> Iterator[int]:
        if self._bell is None:
            self._bell = self._listener.accept()[0]
            self._slots = _slots(socket.recv_fds(self._bell, 1, 1)[1][0], size)
        # return half of the ring at most, so that the sender can fill the other half
        while n and (written := self._bell.recv(slots_for(size) // 2)):
            for slot in itertools.islice(self._slots, len(written)):
                yield len(bytes(slot) if copy else slot)
            self._bell.send(written)
            n -= len(written)


def _slots(memory: int, size: int) -> Iterator[memoryview]:
    ring = memoryview(mmap.mmap(memory, 0))
    return itertools.cycle([ring[start : start + size] for start in range(0, len(ring), size)])


if __name__ == "__main__":
    serve(BareRing)
