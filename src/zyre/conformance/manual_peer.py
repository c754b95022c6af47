"""A minimal ZRE peer that can send any bytes, to test another node."""

from __future__ import annotations

import errno
import os
import random
import socket
import time
from collections.abc import Sequence
from itertools import count, islice
from typing import NamedTuple

import zmq

from zyre.conformance import encoder

__all__ = ["Actor", "Deviation", "Heard", "QUIET", "local_address_toward"]

#: Seconds to wait when checking that a message does not arrive. A short wait is enough because a node replies in order:
#: once it has answered our PING, an unwanted reply to an earlier message would already have arrived.
QUIET = 0.3

#: Commands that a node may send at any time, for its application or to check whether a peer is alive.
_UNASKED = frozenset(
    (encoder.WHISPER, encoder.SHOUT, encoder.JOIN, encoder.LEAVE, encoder.PING, encoder.ELECT, encoder.LEADER)
)

_SIZE_OF_IDENTITY = 17
_SIZE_OF_NUMBER = 5
_HEADER_BYTES = 6

#: Each actor listens on the next port of this range, so that ports are not reused soon. The tested node may keep
#: reconnecting to the port of an earlier actor. If a new actor had that port, the stale connection would replace the
#: real one, because both carry the node's ZeroMQ identity.
_PORTS = range(49152, 65536)
_turns = count(random.randrange(len(_PORTS)))


class Deviation(Exception):
    """Raised when the tested node does not behave as expected. The text describes what the node did."""


class Heard(NamedTuple):
    """A message from the tested node."""

    identity: bytes
    command: int
    sequence: int
    frames: tuple[bytes, ...]

    @property
    def name(self) -> str:
        """The name of the message's command."""
        return encoder.COMMANDS.get(self.command, f"command {self.command}")


def local_address_toward(host: str, port: int) -> str:
    """The address at which a node on ``host`` can reach this computer. Sends no packet."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect((host, port))
        return str(probe.getsockname()[0])


class Actor:
    """A peer with its own UUID, which talks to the tested node.

    ``expected`` is the sequence number that the node's next message must have. ``sequence`` is the number of the last
    message that was sent to the node.
    """

    def __init__(self, endpoint: str, address: str, patience: float) -> None:
        self.target = endpoint
        self.uuid = new_uuid()
        self.patience = patience
        self.sequence = 0
        self.expected = 1
        self.status = 0
        self._address = address
        self._context = zmq.Context()
        self._inbox: zmq.Socket[bytes]
        self._outbox: zmq.Socket[bytes]
        self.move()
        self.connect()

    def move(self) -> None:
        """Listen on a new port, like a restarted peer."""
        if hasattr(self, "_inbox"):
            self._inbox.close(0)
        self._inbox = self._context.socket(zmq.ROUTER)
        self._inbox.set(zmq.ROUTER_HANDOVER, 1)
        self._inbox.set(zmq.RCVHWM, 0)
        self._inbox.set(zmq.LINGER, 0)
        host = f"[{self._address}]" if ":" in self._address else self._address
        self._inbox.set(zmq.IPV6, ":" in self._address)
        self.endpoint = f"tcp://{host}:{_bind(self._inbox, host)}"

    def connect(self, identity: bytes | None = None, endpoint: str | None = None) -> None:
        """Use a new connection to the node. ``identity`` can replace the correct ZeroMQ identity.

        The socket connects only when the first message is sent. If it connected now and stayed unused, its handshake
        could finish after that of our next connection, and the node would then drop the newer one.
        """
        if hasattr(self, "_outbox"):
            self._outbox.close(0)
        self._outbox = self._context.socket(zmq.DEALER)
        self._outbox.set(zmq.IPV6, ":" in self._address)
        self._outbox.set(zmq.SNDHWM, 0)
        self._outbox.set(zmq.LINGER, 0)
        identity = b"\x01" + self.uuid if identity is None else identity
        if identity:
            self._outbox.set(zmq.IDENTITY, identity)
        self._unopened = endpoint or self.target
        self.sequence = 0

    def close(self) -> None:
        """Close the sockets. Messages that are still waiting have 0.1 seconds to be sent."""
        self._outbox.close(100)
        self._inbox.close(0)
        self._context.term()

    # -- sending messages to the tested node -----------------------------------------------------------------------

    def say(self, command: int, fields: bytes = b"", content: Sequence[bytes] = ()) -> None:
        self.sequence = (self.sequence + 1) % 65536
        self.send(encoder.header(command, self.sequence) + fields, *content)

    def send(self, *frames: bytes) -> None:
        """Send frames without any header."""
        if self._unopened:
            self._outbox.connect(self._unopened)
            self._unopened = ""
        self._outbox.send_multipart(frames)

    def hello(self) -> bytes:
        """Encode the fields of a valid HELLO."""
        return encoder.hello(self.endpoint, status=self.status)

    # -- receiving messages of the tested node ---------------------------------------------------------------------

    def hear(self, patience: float | None = None, *awaited: int) -> Heard | None:
        """Wait for the node's next message and return it; None on timeout. Raises Deviation if it is not valid 36/ZRE.

        Messages that a node may send at any time are skipped, unless their commands are listed in ``awaited``.
        """
        wait = self.patience if patience is None else patience
        deadline = time.monotonic() + wait
        heard = self._hear_any(wait)
        while heard is not None and heard.command in _UNASKED and heard.command not in awaited:
            self.expected = (self.expected + 1) % 65536
            heard = self._hear_any(max(0.0, deadline - time.monotonic()))
        return heard

    def _hear_any(self, wait: float) -> Heard | None:
        deadline = time.monotonic() + wait
        while True:
            if not self._inbox.poll(int(max(0.0, deadline - time.monotonic()) * 1000)):
                return None
            arrived = self._inbox.recv_multipart(copy=False)
            identity, *frames = [frame.bytes for frame in arrived]
            if len(identity) == _SIZE_OF_IDENTITY and identity[0] == 1:
                break
            if not _was_overtaken(identity, arrived[-1]):
                raise Deviation(f"its DEALER has the identity {identity.hex()!r} instead of 01 and 16 bytes of UUID")
        first = frames[0] if frames else b""
        if len(first) < _HEADER_BYTES:
            raise Deviation(f"it sent a frame of {len(first)} bytes, which is too short for a header")
        if first[:2] != b"\xaa\xa1" or first[3] != 2:
            raise Deviation(
                f"it sent the header {first[:_HEADER_BYTES].hex()}; it must start with AA A1, "
                "and the version must be 02"
            )
        return Heard(identity, first[2], int.from_bytes(first[4:6], "big"), tuple(frames))

    def hear_next(self, command: int, patience: float | None = None) -> Heard:
        """Wait for the node's next message and return it. Raises Deviation if it has another command or a wrong
        sequence number."""
        wanted = encoder.COMMANDS[command]
        heard = self.hear(patience, command)
        if heard is None:
            wait = self.patience if patience is None else patience
            raise Deviation(f"no {wanted} arrived within {wait:g} s")
        if heard.command != command:
            raise Deviation(f"{heard.name} arrived instead of {wanted}")
        if heard.command == encoder.HELLO:
            self.expected = 1
        if heard.sequence != self.expected:
            raise Deviation(f"its {wanted} has the sequence number {heard.sequence} instead of {self.expected}")
        self.expected = (self.expected + 1) % 65536
        return heard

    def greet(self, fields: bytes | None = None) -> Heard:
        """Exchange HELLO with the node, and return the node's HELLO. If ``fields`` is given, it is sent as the body of
        our HELLO.
        """
        self.say(encoder.HELLO, self.hello() if fields is None else fields)
        return self.hear_next(encoder.HELLO)

    def ping(self) -> None:
        """Send PING and wait for the answer. Raises Deviation if there is none."""
        self.say(encoder.PING)
        self.hear_next(encoder.PING_OK)

    def is_kept(self) -> bool:
        """Whether the node still answers this peer. Some nodes drop a peer after an error."""
        self.say(encoder.PING)
        heard = self.hear()
        return heard is not None and heard.command == encoder.PING_OK

    def is_welcome_again(self) -> None:
        """Check that the node accepts this peer again after a new HELLO. Raises Deviation."""
        self.connect()
        self.forget_what_came()
        self.greet()
        self.ping()

    def hear_nothing(self) -> None:
        """Check that the node sends nothing more. Raises Deviation."""
        heard = self.hear(QUIET)
        if heard is not None:
            raise Deviation(f"an unexpected {heard.name} arrived")

    def forget_what_came(self) -> None:
        """Skip all messages that have already arrived."""
        while self.hear(0) is not None:
            pass


def _bind(inbox: zmq.Socket[bytes], host: str) -> int:
    """Listen on the next free port, and return it."""
    for turn in islice(_turns, len(_PORTS)):
        port = _PORTS[turn % len(_PORTS)]
        try:
            inbox.bind(f"tcp://{host}:{port}")
        except zmq.ZMQError as error:
            if error.errno not in (zmq.EADDRINUSE, errno.EACCES):  # Windows reserves some ports
                raise
        else:
            return port
    raise zmq.ZMQError(zmq.EADDRINUSE)


def _was_overtaken(identity: bytes, frame: zmq.Frame) -> bool:
    """Whether a message came over an old connection that the node has since replaced.

    When the node reconnects with the same identity, our ROUTER socket renames the old connection to a zero byte and a
    number. Messages from that connection must not count as a wrong identity.
    """
    if len(identity) != _SIZE_OF_NUMBER or identity[0]:
        return False
    try:
        return bool(frame.get("Identity"))
    except UnicodeDecodeError, zmq.ZMQError:  # a node that speaks ZMTP 2.0 sends no Identity property
        return True


def new_uuid() -> bytes:
    """Return a random UUID with the invalid version number 0, so that it cannot equal a standard UUID of another
    node.
    """
    uuid = bytearray(os.urandom(16))
    uuid[6] &= 0x0F
    return bytes(uuid)
