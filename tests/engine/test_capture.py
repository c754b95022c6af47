"""A packet capture of secured nodes contains no messages, names, headers or groups."""

import socket
import threading
from contextlib import contextmanager

import pytest

import zyre
from tests.support.clusters import LabCluster
from tests.support.nodes import expect, maker, until

pytestmark = [pytest.mark.lan, pytest.mark.only_on_linux("has no packet sockets")]

_ALL = 3
"""ETH_P_ALL: every frame, in both directions."""
WORDS = (b"name-of-one", b"name-of-two", b"the-payload", b"the-group", b"the-header", b"the-value")


@contextmanager
def capture():
    """Capture all packets on the interfaces of this network namespace."""
    seen, over = bytearray(), threading.Event()
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(_ALL)) as wire:
        wire.settimeout(0.1)
        wire.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32 << 20)  # packets are dropped while the buffer is full

        def listen():
            while True:
                try:
                    seen.extend(wire.recv(1 << 17))
                except TimeoutError:  # the nodes have stopped, and nothing is left to read
                    if over.is_set():
                        return

        thread = threading.Thread(target=listen)
        thread.start()
        try:
            yield seen
        finally:
            over.set()
            thread.join()


def secured(kind, lab):
    """Return the arguments for a node with each kind of security."""
    if kind == "open":
        return lambda name: {"secret": ""}
    if kind == "secret":
        return lambda name: {"secret": "what nobody knows"}
    if kind == "certificate":
        return lambda name: {"certificate": zyre.new_certificate(name=name), "access": "*"}
    cluster = LabCluster(lab)
    return lambda name: {"membership": cluster.member(name)}


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["open", "secret", "certificate", "membership"])
def test_a_capture_shows_nothing_but_keys_and_times(kind, tmp_path, unpair):
    unpair()
    options = secured(kind, tmp_path)
    with capture() as seen, maker(interface="va", groups=["the-group"], headers={"the-header": "the-value"}) as start:
        one, two = (start(name, **options(name)) for name in ("name-of-one", "name-of-two"))
        expect(one, zyre.Join, peer=two.uuid)
        expect(two, zyre.Join, peer=one.uuid)
        one.whisper(two.uuid, "the-payload")
        one.shout("the-group", "the-payload")
        two.whisper(one.uuid, "the-payload", mode="reliable")
        expect(two, zyre.Shout)
        expect(one, zyre.ReliableWhisper)
        until(lambda: one.uuid.octets in seen, "beacons were seen")
    shown = [word for word in WORDS if word in seen]
    assert shown == (list(WORDS) if kind == "open" else [])
