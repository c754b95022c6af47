"""A relay in the direct connections of secured nodes, which changes their records; and a recorder of all packets."""

import socket
import threading
from contextlib import contextmanager, suppress

from tests.support.patience import PATIENCE

_GREETING, _ANSWER = 49, 17
_ALL_PROTOCOLS = 3
_SO_RCVBUFFORCE = 33


def _flip(record, at):
    return record[:at] + bytes([record[at] ^ 4]) + record[at + 1 :]


#: Each fault gets the record, the previous record, and one of the other direction or an earlier connection. It returns
#: the bytes to pass on. After "withheld", nothing more passes; "delayed" comes after the next record.
FAULTS = {
    "altered": lambda record, before, foreign: _flip(record, len(record) // 2),
    "longer": lambda record, before, foreign: (len(record) + 1000).to_bytes(4, "little") + record[4:],
    "repeated": lambda record, before, foreign: record + record,
    "replayed": lambda record, before, foreign: (before or record) + record,
    "cut": lambda record, before, foreign: record[:-5],
    "foreign": lambda record, before, foreign: (foreign or _flip(record, -2)) + record,
    "left out": lambda record, before, foreign: b"",
    "delayed": lambda record, before, foreign: b"",
    "withheld": lambda record, before, foreign: b"",
}


class Relay:
    """Stands in for ``ways_to``. ``choose()`` is asked for each record, and returns the name of a fault or None."""

    def __init__(self):
        self.choose = lambda: None
        self.faults = []
        self._sockets, self._threads = [], []
        self._latest = {}

    def __call__(self, host, port, name):
        listener = socket.create_server(("127.0.0.1", 0))
        self._sockets.append(listener)
        self._start(self._connect, listener, (host, port))
        yield socket.socket(), listener.getsockname()

    def _start(self, work, *arguments):
        self._threads.append(threading.Thread(target=work, args=arguments))
        self._threads[-1].start()

    def _connect(self, listener, address):
        with suppress(OSError):
            listener.settimeout(PATIENCE)
            self._sockets.append(near := listener.accept()[0])
            self._sockets.append(far := socket.create_connection(address))
            for end in (near, far):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._start(self._carry, near, far, _GREETING)
            self._carry(far, near, _ANSWER)

    def _carry(self, source, target, handshake):
        before = late = b""
        fault = None
        with suppress(OSError), source.makefile("rb") as stream:
            target.sendall(stream.read(handshake))
            while len(head := stream.read(4)) == 4:
                record = head + stream.read(int.from_bytes(head, "little"))
                if fault == "withheld":
                    continue
                if fault := self.choose():
                    self.faults.append(fault)
                foreign = next((one for end, one in self._latest.copy().items() if end is not source), b"")
                target.sendall((FAULTS[fault](record, before, foreign) if fault else record) + late)
                before = self._latest[source] = record
                late = record if fault == "delayed" else b""
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def close(self):
        for end in self._sockets:
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        for thread in self._threads:
            thread.join(PATIENCE)
        for end in self._sockets:
            end.close()


@contextmanager
def recording():
    """Record the packets of all interfaces of the private network. The result is complete after the block."""
    packets, is_over = bytearray(), threading.Event()

    def record():
        while True:
            try:
                packets.extend(tap.recv(1 << 17))
            except TimeoutError:
                if is_over.is_set():
                    return

    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ALL_PROTOCOLS)) as tap:
        tap.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 26)
        with suppress(PermissionError):
            tap.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, 1 << 26)
        tap.settimeout(0.02)
        thread = threading.Thread(target=record)
        thread.start()
        try:
            yield packets
        finally:
            is_over.set()
            thread.join(PATIENCE)
