"""A device that uses nothing of zyre, and can break the rules."""

import json
import socket
from contextlib import AbstractContextManager

from tests.support.patience import PATIENCE


def record(*frames, **head):
    text = json.dumps({"sizes": [len(frame) for frame in frames]} | head).encode()
    return len(text).to_bytes(2) + text + b"".join(frames)


class RawDevice(AbstractContextManager):
    def __init__(self, host):
        self.socket = socket.create_connection(("127.0.0.1", host.tcp_port), timeout=PATIENCE)
        self.file = self.socket.makefile("rb")

    def send(self, type, *frames, **head):
        self.socket.sendall(record(*frames, type=type, **head))

    def read(self):
        """Return the head of the next record, with its frames as ``content``."""
        head = json.loads(self.file.read(int.from_bytes(self.file.read(2))))
        return head | {"content": [self.file.read(size) for size in head.get("sizes", ())]}

    def next(self, confirm=True):
        """Return the next record that is no ack."""
        while (head := self.read())["type"] == "ack":
            pass
        if confirm and "n" in head:
            self.send("ack", seen=head["n"])
        return head

    def confirmed(self, type, *frames, n, **head):
        """Send a record, and wait until the host has it."""
        self.send(type, *frames, n=n, **head)
        while self.read().get("got") != n:
            pass

    def __exit__(self, *error):
        self.file.close()
        self.socket.close()
