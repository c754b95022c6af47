"""Counting the large messages that libzmq holds, and the memory limit for a suspended peer."""

import json
import subprocess
import sys
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import zmq

from tests.peers.harness import ReferencePeer
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.engine.transport import large_messages
from zyre.engine.transport.large_messages import LargeSends

MIB = 1 << 20

#: Sends large messages to a suspended peer, and prints their fate and the memory of this process.
SENDER = """
import json, os, sys
import zyre

def resident():
    return int(open("/proc/self/statm").read().split()[1]) * 4096

config = zyre.NodeConfig(timing=zyre.Timing(send_patience=0.2), mode="best_effort")
with zyre.Node("sender", port=int(sys.argv[1]), interface="lo", config=config) as node:
    while not node.peers:
        node.recv(20)
    frozen = next(iter(node.peers))
    print(str(node.uuid), flush=True)
    input()
    node.whisper(frozen, b"x" * 100_000)  # what is loaded now is no message's
    in_hand = os.urandom(1 << 20)  # the program's own, as is each message that it is about to send
    before = resident()
    del in_hand
    taken = [bool(node.whisper(frozen, os.urandom(1 << 20))) for number in range(200)]
    grown = resident() - before
    statistics = node.statistics()
    told = {"grown": grown, "cap": config.limits.link_bytes, "taken": sum(taken)}
    told["dropped"] = dict(statistics.dropped)
    told["balanced"] = statistics.fates.balanced and statistics.fates.offered == 201
    print(json.dumps(told), flush=True)
    node.join("meanwhile")
    input()
"""


class Pair:
    """A DEALER connected to a ROUTER that is read only on request."""

    def __init__(self):
        self.context = zmq.Context()
        self.router = self.context.socket(zmq.ROUTER)
        self.router.rcvhwm = 1
        self.router.setsockopt(zmq.RCVBUF, 65536)
        port = self.router.bind_to_random_port("tcp://127.0.0.1")
        self.dealer = self.context.socket(zmq.DEALER)
        self.dealer.setsockopt(zmq.SNDBUF, 65536)
        self.dealer.connect(f"tcp://127.0.0.1:{port}")
        self.less = threading.Event()
        self.told = 0
        self.large_sends = LargeSends(MIB, self._on_maybe_writable)

    def _on_maybe_writable(self):
        self.told += 1
        self.less.set()

    def send(self, *frames):
        return self.large_sends.send(super(zmq.Socket, self.dealer).send, frames)

    def read(self):
        assert self.router.poll(int(PATIENCE * 1000))
        return self.router.recv_multipart()[1:]


@pytest.fixture
def pair():
    pair = Pair()
    yield pair
    pair.dealer.close(0)
    pair.router.close(0)
    pair.context.term()


def fill(pair, frame):
    """Send until the link stays full. libzmq passes on the first messages at once."""
    sent = refused = 0
    while refused < 50:
        if pair.send(b"%08d" % sent, frame):
            sent, refused = sent + 1, 0
        else:
            refused += 1
            threading.Event().wait(0.001)
    return sent


@pytest.mark.parametrize("octets", [2000, 30_000, 200_000])
def test_libzmq_holds_no_more_than_the_limit_and_all_messages_arrive(pair, octets):
    frame = b"x" * octets
    sent = fill(pair, frame)
    assert pair.large_sends._marked + pair.large_sends._unmarked <= MIB
    assert not pair.large_sends.is_half_empty()
    for number in range(sent):
        assert pair.read() == [b"%08d" % number, frame]
    assert pair.less.wait(PATIENCE), "who waits is told"
    until(pair.large_sends.is_half_empty)
    until(lambda: not any(mark() for mark, _ in pair.large_sends._markers))
    assert pair.told == 1, "and not of each frame that leaves"


def test_a_swift_link_has_a_higher_limit(pair):
    assert pair.large_sends._max_bytes == MIB // 2
    for longer, most in ((1000.0, MIB // 2), (-1000.0, MIB), (1000.0, MIB // 2)):
        sent = fill(pair, b"x" * 100_000)
        assert not pair.large_sends.is_half_empty()
        pair.large_sends._full_since -= longer
        for _ in range(sent):
            pair.read()
        until(pair.large_sends.is_half_empty)
        assert pair.large_sends._max_bytes == most


@pytest.mark.slow
def test_an_empty_link_accepts_a_message_of_any_size(pair):
    assert pair.send(b"first", b"x" * (4 * MIB))
    further = fill(pair, b"x" * (4 * MIB))  # libzmq may have passed the first one on already
    assert further < 5
    assert not pair.send(b"second", b"y" * MIB)
    assert [len(frame) for frame in pair.read()] == [5, 4 * MIB]
    for _ in range(further):
        assert len(pair.read()[1]) == 4 * MIB
    until(lambda: pair.send(b"second", b"y" * MIB))
    assert [len(frame) for frame in pair.read()] == [6, MIB]


def test_an_empty_last_frame_can_be_a_mark(pair):
    for number in range(4):
        assert pair.send(b"%d" % number, b"x" * 100_000, b"")
    for number in range(4):
        assert pair.read() == [b"%d" % number, b"x" * 100_000, b""]
    until(lambda: pair.large_sends._fits(MIB // 2))


@pytest.mark.full
def test_a_suspended_peer_costs_no_more_memory_than_the_limit(port):
    """200 MiB of best-effort messages for a suspended process: memory stays within a tenth of Limits.link_bytes, and
    all drops are counted. When the process resumes, it learns of the group before it gets the waiting messages."""
    with ReferencePeer("zyre", name="frozen", port=port, interface="lo") as frozen:
        sender = subprocess.Popen(
            [sys.executable, "-c", SENDER, str(port)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        with sender:
            uuid = sender.stdout.readline().strip()
            frozen.wait_for("ENTER", peer=uuid)
            frozen.pause()
            print(file=sender.stdin, flush=True)
            told = json.loads(sender.stdout.readline())
            frozen.resume()
            frozen.wait_for("JOIN", peer=uuid, group="meanwhile")
            print(file=sender.stdin, flush=True)
    print(told)
    assert told["grown"] <= told["cap"] * 1.1
    assert told["dropped"] == {"peer_slow": 200 - told["taken"]}
    assert told["balanced"]
    assert told["taken"] >= 12


@pytest.mark.parametrize(("seconds", "room"), [(0.01, 8), (0.02, 0)])
def test_a_sender_is_woken_at_half_of_the_limit_which_a_slow_peer_halves(virtual, monkeypatch, seconds, room):
    time, held, on_maybe_writable = virtual(large_messages), [], Mock()
    monkeypatch.setattr(large_messages, "zmq", SimpleNamespace(Frame=lambda view, copy: view))
    monkeypatch.setattr(large_messages, "HAS_GIL", True)  # these frames have no tracker
    sends = LargeSends(MIB, on_maybe_writable)
    sends._max_bytes = MIB

    def fill():
        return sum(sends.send(lambda frame, *_: frame and held.append(frame), (b"", bytes(65536))) for _ in range(20))

    assert fill() == 16
    for _ in range(8):
        assert (sends.is_half_empty(), on_maybe_writable.called) == (False, False)
        del held[0]
    time.sleep(seconds)
    assert (on_maybe_writable.called, sends.is_half_empty(), fill()) == (True, True, room)


@pytest.mark.parametrize(
    ("size", "is_copied"),
    [(large_messages._ZERO_COPY_FROM_BYTES - 1, True), (large_messages._ZERO_COPY_FROM_BYTES, False)],
)
def test_only_large_frames_are_shared_with_libzmq(size, is_copied):
    for frames in ((bytes(size),), (bytes(size), b"")):
        LargeSends(MIB, print).send(send := Mock(), frames)
        assert send.call_args_list[0].args[2] == is_copied
