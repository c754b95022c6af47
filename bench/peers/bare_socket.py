"""A bare socket without any protocol: the upper bound for a Python program that receives large messages as ``bytes``.

Each message is one system call at each end. With ``cipher``, it is also encrypted and decrypted with AES-256-GCM, in
pieces of 128 KiB and without further copies.
"""

from __future__ import annotations

import itertools
import socket
import time
import uuid

from .console import Answer, End, serve

_PIECE = 1 << 17
_TAG = 16
_SEND_BUFFER = 1 << 20


class BareSocket(End):
    def __init__(self, tcp: bool = False, cipher: bool = False) -> None:
        self._tcp, self._cipher = tcp, None
        if cipher:
            from cryptography.hazmat.primitives.ciphers.aead import AESGCM

            self._cipher = AESGCM(bytes(32))
        self._nonces = (number.to_bytes(12, "little") for number in itertools.count())
        self._record = memoryview(bytearray(_PIECE + _TAG))
        self._inbox: socket.socket | None = None

    def new(self, port: int, groups: list[str]) -> Answer:
        self._listener = socket.socket(socket.AF_INET if self._tcp else socket.AF_UNIX)
        self._listener.bind(("127.0.0.1", 0) if self._tcp else f"\0bench-{uuid.uuid4()}")
        self._listener.listen()
        return {
            "uuid": "",
            "address": self._listener.getsockname()[1] if self._tcp else self._listener.getsockname().decode(),
        }

    def start(self) -> float:
        return time.monotonic()

    def meet(self, peers: list[Answer]) -> float:
        [peer] = peers
        self._link = socket.socket(self._listener.family)
        self._link.connect(("127.0.0.1", peer["address"]) if self._tcp else peer["address"])
        if self._tcp:
            self._link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        else:
            self._link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, _SEND_BUFFER)
        return time.monotonic()

    def flood(self, peer: str, size: int, n: int) -> float:
        began, size = time.monotonic(), max(1, size)
        send, payload = self._link.sendall, memoryview(bytes(size))
        send(size.to_bytes(8, "big"))
        for _ in range(n):
            if self._cipher is None:
                send(payload)
                continue
            for at in range(0, size, _PIECE):
                record = self._record[: min(_PIECE, size - at) + _TAG]
                self._cipher.encrypt_into(next(self._nonces), payload[at : at + _PIECE], None, record)
                send(record)
        return began

    def count(self, n: int) -> float:
        inbox = self._inbox = self._inbox or self._listener.accept()[0]
        size = int.from_bytes(inbox.recv(8, socket.MSG_WAITALL), "big")
        for _ in range(n):
            if self._cipher is None:
                inbox.recv(size, socket.MSG_WAITALL)
                continue
            for at in range(0, size, _PIECE):
                record = self._record[: min(_PIECE, size - at) + _TAG]
                inbox.recv_into(record, 0, socket.MSG_WAITALL)
                self._cipher.decrypt(next(self._nonces), record, None)
        return time.monotonic()


if __name__ == "__main__":
    serve(BareSocket)
