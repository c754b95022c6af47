"""Ctrl-C ends each kind of wait on Windows, where the system interrupts none."""

import signal
import time

import pytest

pytestmark = [pytest.mark.full, pytest.mark.lan]

PROGRAM = """
import asyncio, tempfile, zyre, zyre.filemq, zyre.sockets

async def read():
    async with zyre.AsyncNode(port=0) as node:
        print("asyncio")
        await node.recv()

with zyre.Node(port=0) as node, zyre.sockets.Socket("pull", bind="tcp://127.0.0.1:*") as socket:
    waits = {
        "node": node.recv,
        "socket": socket.recv,
        "inbox": node.files.receive(tempfile.mkdtemp(), accept="always").next,
        "share": node.files.share(tempfile.mkdtemp(), "photos").next,
        "filemq": zyre.filemq.subscribe("tcp://127.0.0.1:9", tempfile.mkdtemp()).next,
    }
    for name, wait in waits.items():
        try:
            print(name)
            while True:
                wait()
        except KeyboardInterrupt:
            pass
try:
    asyncio.run(read())
except KeyboardInterrupt:
    print("end")
"""


def test_ctrl_c_ends_each_wait(windows):
    program = windows.start("-u", "-c", PROGRAM)
    for name in ("node", "socket", "inbox", "share", "filemq", "asyncio"):
        assert program.stdout.readline() == f"{name}\n", program.stderr.read()
        time.sleep(0.5)  # an earlier Ctrl-C would pass, too, but prove nothing
        program.send_signal(signal.SIGINT)
    assert program.stdout.readline() == "end\n"
