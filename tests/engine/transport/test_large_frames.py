"""Large received frames: which ones are copied, and how glibc manages their memory."""

import platform
import subprocess
import sys

import pytest
import zmq

from zyre.engine.transport.large_messages import with_large
from zyre.large_content import LARGE_FROM, LargeFrames
from zyre.wire import zre

FRAME = b"x" * LARGE_FROM

#: Receives and frees many frames, and prints the number of page faults.
FAULTS = """
import resource, sys
from zyre.process.allocator import keep_memory

def cycle():
    frames = [bytearray(65536) for _ in range(30)]

if sys.argv[1] == "keeping":
    keep_memory()
cycle()
before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
for _ in range(20):
    cycle()
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""


@pytest.mark.parametrize("message_id", [zre.HELLO, zre.JOIN, 40, 77])
def test_frames_for_the_core_are_bytes(message_id):
    came = [b"peer", zre.pack_header(message_id, 1)]
    assert with_large(came, zmq.Frame(FRAME)) == [*came[:2], FRAME]
    assert with_large([b"peer", b""], zmq.Frame(FRAME)) == [b"peer", b"", FRAME]


def test_many_large_frames_of_one_message():
    came = [b"peer", zre.pack_header(zre.WHISPER, 1)]
    for _ in range(3):
        came = with_large(came, zmq.Frame(FRAME))
    assert isinstance(came, LargeFrames)
    assert came[2:] == [FRAME] * 3
    assert all(frame.readonly for frame in came[2:])


@pytest.mark.slow
@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="what another libc does with it is its own affair")
def test_the_memory_of_large_frames_is_reused():
    faults = [
        int(subprocess.run([sys.executable, "-c", FAULTS, how], capture_output=True, check=True, text=True).stdout)
        for how in ("giving back", "keeping")
    ]
    assert faults[1] < faults[0] / 10, faults
