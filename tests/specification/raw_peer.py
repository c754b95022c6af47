"""A peer with only pyzmq and the layouts of the manual. This module must not import zyre."""

import itertools
import time
from contextlib import suppress

import zmq
from zmq.utils import z85

from tests.specification.manual import LAYOUTS, VECTORS, Mismatch, pack, parse
from tests.support.patience import PATIENCE


def _whispered(frames):
    """The content of a WHISPER, or of a NUMBERED with one. Raises Mismatch."""
    with suppress(Mismatch):
        if (numbered := parse("NUMBERED", frames)).kind == LAYOUTS["NUMBERED"].constants["WHISPER"]:
            return numbered.content
    return parse("WHISPER", frames).content


class RawPeer:
    """Talks to one node. Layouts without a header of 36/ZRE travel in a WHISPER."""

    uuid = b"\xee" * 16

    def __init__(self, context, *, is_secured=False):
        self._dealer = context.socket(zmq.DEALER)
        self._router = context.socket(zmq.ROUTER)
        self._router.router_handover = True
        if is_secured:
            self.key, self._router.curve_secretkey = zmq.curve_keypair()
            self._router.curve_server = True
        self.port = self._router.bind_to_random_port("tcp://127.0.0.1")
        self.unread = []
        self.sequences = []

    def close(self):
        for socket in (self._router, self._dealer):
            socket.close(linger=0)

    def greet(self, endpoint, headers, key=None):
        """Connect, and send HELLO as a member of CHAT. With the node's ``key``, use the secret of the manual."""
        self._dealer.identity = b"\x01" + self.uuid
        if key:
            self._dealer.curve_serverkey = key
            self._dealer.curve_secretkey = z85.encode(VECTORS["member"])
            self._dealer.curve_publickey = z85.encode(VECTORS["member, public"])
        self._dealer.connect(endpoint)
        self._numbers = itertools.count(1)
        self.send(
            "HELLO", endpoint=f"tcp://127.0.0.1:{self.port}", groups=["CHAT"], status=1, name="raw", headers=headers
        )

    def pack(self, layout, **fields):
        if LAYOUTS[layout].id is None:
            layout, fields = "WHISPER", {"content": pack(layout, **fields)}
        is_link = layout.startswith("LINK-")
        return pack(layout, sequence=0 if is_link else next(self._numbers), **fields)

    def send(self, layout, **fields):
        self._dealer.send_multipart(self.pack(layout, **fields))

    def expect(self, layout, **wanted):
        """Take the first message with this layout and these fields. Others stay in ``unread``."""
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            for frames in self.unread:
                with suppress(Mismatch):
                    found = parse(layout, frames if LAYOUTS[layout].id else _whispered(frames))
                    if wanted.items() <= vars(found).items():
                        self.unread.remove(frames)
                        return found
            if self._router.poll(100):
                self._receive()
        raise AssertionError(f"no {layout} with {wanted}, but {self.unread}")

    def _receive(self):
        _, *frames = self._router.recv_multipart()
        self.sequences.append(int.from_bytes(frames[0][4:6]))
        if frames[0][2] == LAYOUTS["PING"].id:
            self.send("PING-OK")
        else:
            self.unread.append(frames)
