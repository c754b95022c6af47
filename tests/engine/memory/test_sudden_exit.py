"""Large frames that wait for their batch are sent even if the process skips Python's clean-up."""

import subprocess
import sys

import pytest

import zyre
from tests.support.nodes import PATIENCE, expect

CAMERA = """import os, sys, zyre
port, verb = sys.argv[1:]
with zyre.Node(interface="lo", port=int(port)) as node:
    node.wait_for("screen")
    send, frame = getattr(node, verb), bytes(65536)
    while node.peers["screen"].link != "shared memory":
        node.request("screen", "show", frame)
    for number in range(100):
        send("screen", frame)
    os._exit(7)
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has shared memory")
@pytest.mark.parametrize("verb", ["whisper", "shout"])
def test_a_flood_of_large_frames_arrives_after_os_exit(port, verb):
    with zyre.Node("screen", interface="lo", port=port, groups=["screen"]) as screen:
        screen.service("show")(lambda request: "")
        ended = subprocess.run([sys.executable, "-c", CAMERA, str(port), verb], timeout=3 * PATIENCE, check=False)
        frames = 0
        while not isinstance(event := expect(screen, zyre.Event), zyre.Exit):
            frames += isinstance(event, (zyre.Whisper, zyre.Shout))
    assert (ended.returncode, frames) == (7, 100)
