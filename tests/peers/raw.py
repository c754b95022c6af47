"""A minimal ZRE peer: plain sockets, and bytes that are assembled here, independently of the library under test.

    with RawPeer(port) as raw:
        raw.connect(raw.wait_beacon(lambda data: True).endpoint)
        raw.say(HELLO, hello(raw.endpoint, "raw", groups=["G"], status=1))
        identity, their_hello = raw.receive()

It never answers by itself, checks nothing, and has no state except its own sequence number. So a test can make it send
what no correct peer would send.
"""

import socket
import struct
import time
import uuid
from dataclasses import dataclass

import zmq

from tests.support.patience import PATIENCE

HELLO, WHISPER, SHOUT, JOIN, LEAVE, PING, PING_OK, ELECT, LEADER, GOODBYE = range(1, 11)
SIGNATURE = 0xAAA1
VERSION = 2


def header(command, sequence):
    """The six bytes at the beginning of every message."""
    return struct.pack(">HBBH", SIGNATURE, command, VERSION, sequence)


def string(text):
    data = text.encode()
    return struct.pack(">B", len(data)) + data


def long_string(text):
    data = text.encode()
    return struct.pack(">I", len(data)) + data


def strings(texts):
    return struct.pack(">I", len(texts)) + b"".join(map(long_string, texts))


def dictionary(items):
    pairs = (string(key) + long_string(value) for key, value in items)
    return struct.pack(">I", len(items)) + b"".join(pairs)


def hello(endpoint, name, groups=(), headers=(), status=0):
    """The fields of a HELLO, after its header."""
    return string(endpoint) + strings(groups) + bytes([status]) + string(name) + dictionary(headers)


@dataclass(frozen=True)
class Beacon:
    """A received beacon and its source address."""

    data: bytes
    address: tuple[str, int]

    @property
    def port(self):
        return int.from_bytes(self.data[20:22], "big")

    @property
    def endpoint(self):
        return f"tcp://{self.address[0]}:{self.port}"


class RawPeer:
    """A ROUTER, a DEALER and a UDP socket.

    Args:
        port: the UDP beacon port; 0 for none.
        address: the interface address to bind to. Beacons go to its /24 broadcast address.
        keys: a CURVE key pair in Z85, public first.
    """

    def __init__(self, port, address="10.77.0.1", keys=None):
        self.identity = uuid.uuid4().bytes
        self.sequence = 0
        self._keys = keys
        self._context = zmq.Context()
        self._inbox = self._context.socket(zmq.ROUTER)
        self._inbox.setsockopt(zmq.ROUTER_HANDOVER, 1)
        # a test may leave messages unread, and pyre drops a peer with a full queue
        self._inbox.setsockopt(zmq.RCVHWM, 0)
        if keys:
            self._inbox.curve_publickey, self._inbox.curve_secretkey = keys
            self._inbox.curve_server = True
        self.tcp_port = self._inbox.bind_to_random_port(f"tcp://{address}")
        self.endpoint = f"tcp://{address}:{self.tcp_port}"
        self._outbox = None
        self._target = (address.rpartition(".")[0] + ".255", port)
        self._udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        for option in ("SO_REUSEADDR", "SO_REUSEPORT", "SO_BROADCAST"):
            if hasattr(socket, option):
                self._udp.setsockopt(socket.SOL_SOCKET, getattr(socket, option), 1)
        self._udp.bind(("", port))

    def __enter__(self):
        return self

    def __exit__(self, kind, error, at):
        self.close()

    def close(self):
        self._udp.close()
        self._context.destroy(linger=0)

    @property
    def uuid(self):
        """The UUID as other implementations write it: 32 upper-case hex digits."""
        return self.identity.hex().upper()

    # UDP

    def beacon(self, port=None):
        """Broadcast a beacon of version 1. Port 0 means goodbye."""
        tcp_port = self.tcp_port if port is None else port
        self._udp.sendto(b"ZRE\x01" + self.identity + tcp_port.to_bytes(2, "big"), self._target)

    def wait_beacon(self, wanted, timeout=PATIENCE):
        """Return the first datagram of another sender that the condition accepts."""
        deadline = time.monotonic() + timeout
        while (left := deadline - time.monotonic()) > 0:
            self._udp.settimeout(left)
            try:
                data, address = self._udp.recvfrom(1024)
            except TimeoutError:
                break
            if data[4:20] != self.identity and wanted(data):
                return Beacon(data, address)
        raise AssertionError(f"no such beacon within {timeout} s")

    # TCP

    def connect(self, endpoint, server_key=None, *, patience=None):
        """Connect to a peer's ROUTER, and restart the sequence numbers at 1. A message without room in the queue raises
        zmq.Again after ``patience`` seconds; without ``patience``, it waits."""
        if self._outbox is not None:
            self._outbox.close(linger=0)
        self._outbox = self._context.socket(zmq.DEALER)
        self._outbox.setsockopt(zmq.IDENTITY, b"\x01" + self.identity)
        if self._keys and server_key:
            self._outbox.curve_publickey, self._outbox.curve_secretkey = self._keys
            self._outbox.curve_serverkey = server_key
        if patience is not None:
            self._outbox.setsockopt(zmq.SNDTIMEO, round(patience * 1000))
        self._outbox.connect(endpoint)
        self.sequence = 0

    def say(self, command, *fields, content=()):
        """Send a message with the next sequence number."""
        self.sequence = (self.sequence + 1) % 65536
        self.send(header(command, self.sequence) + b"".join(fields), *content)

    def send(self, *frames):
        """Send these frames unchanged."""
        assert self._outbox is not None, "connect first"
        self._outbox.send_multipart(frames)

    def receive(self, timeout=PATIENCE):
        """Return the next message, with its identity frame first."""
        if not self._inbox.poll(int(timeout * 1000)):
            raise AssertionError(f"no message within {timeout} s")
        return self._inbox.recv_multipart()

    def wait_message(self, command, timeout=PATIENCE):
        """Return the next message with this command, with its identity frame first. Other messages are skipped."""
        deadline = time.monotonic() + timeout
        while True:
            frames = self.receive(max(0, deadline - time.monotonic()))
            if frames[1][2] == command:
                return frames
