"""Nodes in a process without free file descriptors. Every call that opens one fails, except those of libzmq."""

import asyncio
import builtins
import contextlib
import errno
import os
import select
import socket
import subprocess
import sys

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import expect, meeting, until
from tests.support.patience import PATIENCE

pytestmark = pytest.mark.lan


class Descriptors:
    """The descriptors that the process may still open; None for any number."""

    left = None

    def open(self):
        if self.left is not None:
            if self.left == 0:
                raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
            self.left -= 1

    def limit(self, call):
        def limited(*arguments, **options):
            self.open()
            return call(*arguments, **options)

        return limited


@pytest.fixture
def descriptors(monkeypatch):
    made = Descriptors()

    class Socket(socket.socket):
        def __init__(self, *arguments, **options):
            if len(arguments) < 4 and options.get("fileno") is None:
                made.open()
            super().__init__(*arguments, **options)

        def accept(self):
            made.open()
            return super().accept()

    monkeypatch.setattr(socket, "socket", Socket)
    for module, names in (
        (socket, ["socketpair"]),
        (select, ["epoll", "kqueue"]),
        (os, ["dup", "open", "listdir", "eventfd"]),
        (builtins, ["open"]),
    ):
        for name in vars(module).keys() & names:
            monkeypatch.setattr(module, name, made.limit(getattr(module, name)))
    yield made
    made.left = None


@pytest.mark.parametrize("left", range(12))
def test_a_node_starts_or_names_the_remedy(descriptors, caplog, left):
    """A regression: some nodes raised OSError, and others broke after their start."""
    node = zyre.Node("ada", interface="lo", port=unused_port())
    descriptors.left = left
    with contextlib.suppress(zyre.NetworkError):
        node.start()
    descriptors.left = None
    node.start()
    node.stop()
    assert not caplog.records


def test_a_program_without_descriptors_cannot_create_its_first_node(descriptors, monkeypatch):
    monkeypatch.setattr("zyre.engine.background_thread._shared", None)
    descriptors.left = 0
    with pytest.raises(zyre.NetworkError, match="ulimit"):
        zyre.Node("ada", interface="lo", port=1)


def test_messages_arrive(descriptors, caplog):
    """A regression: the first ``recv`` raised OSError."""
    with meeting("ada", "bob") as (ada, bob):
        bob_reader = bob._host.event_reader
        bob_reader._signal = bob_reader._poll = None  # as before the first wait
        descriptors.left = 0
        for number in range(3):
            ada.whisper(bob, b"%d" % number)
            assert expect(bob, zyre.Whisper).content == (b"%d" % number,)
        descriptors.left = None
    assert not caplog.records


def test_messages_reach_a_task(descriptors, caplog):
    async def receive(node):
        while not isinstance(await node.recv(), zyre.Whisper):
            pass

    async def main():
        options = {"interface": "lo", "port": unused_port()}
        async with zyre.AsyncNode("ada", **options) as ada, zyre.AsyncNode("bob", **options) as bob:
            while not (ada.peers and bob.peers):
                await asyncio.sleep(0)
            descriptors.left = 0
            await ada.whisper(bob.uuid, b"word")
            await asyncio.wait_for(receive(bob), PATIENCE)
            descriptors.left = None

    asyncio.run(main())
    assert not caplog.records


def test_a_crash_is_noticed(descriptors, caplog):
    """A regression: the engine logged a traceback for each peer that it could not test."""
    timing = zyre.Timing(ask=0.2, evasive=0.4, silent=0.6, expired=1.0, unreachable=1.0)
    options = {"interface": "lo", "port": unused_port(), "config": zyre.NodeConfig(timing=timing)}
    program = "import sys, time, zyre\nwith zyre.Node('bob', interface='lo', port=int(sys.argv[1])): time.sleep(600)"
    bob = subprocess.Popen([sys.executable, "-c", program, str(options["port"])])
    with zyre.Node("ada", **options) as ada:
        until(lambda: ada.peers)
        descriptors.left = 0
        bob.kill()
        bob.wait()
        until(lambda: not ada.peers)
        descriptors.left = None
    assert not caplog.records
