"""A running node does not stop to import."""

import json
import subprocess
import sys

import pytest

from tests.support.patience import PATIENCE

#: Each takes several milliseconds, or more than 0.1 MB.
HEAVY = {"asyncio", "urllib.request"}

TALK = """
import json, logging, sys, threading, time, zmq
before, late = set(sys.modules), []
import zyre
alice, bob = (zyre.Node(name, interface="lo", port={port}, groups=["ALL"], secret={secret!r}) for name in "ab")
alice.start()
at_start = list(sys.modules.keys() - before)
try:
    import zyre.engine.memory.shared_memory  # the exception: a few milliseconds, for the first peer on this computer
except Exception:
    pass
sys.addaudithook(lambda event, arguments: event == "import" and late.append(arguments[0]))
bob.start()
next(event for event in alice if isinstance(event, zyre.Join))
alice.shout("ALL", "hello")
while alice.peers["b"].link == "zeromq":
    time.sleep(0.01)
alice.whisper("b", bytes(2_000_000), mode="reliable")
repr(next(event for event in bob if isinstance(event, zyre.Whisper)).peer), repr(alice.statistics())
alice.stop(), bob.stop()
print(json.dumps([at_start, late]))
"""


@pytest.mark.slow
@pytest.mark.only_on_linux("other systems load further modules")
@pytest.mark.parametrize("secret", ["", "correct horse battery staple"], ids=["plain", "secured"])
def test_nodes_meet_and_talk_without_further_imports(port, secret):
    output = subprocess.check_output([sys.executable, "-c", TALK.format(port=port, secret=secret)], timeout=PATIENCE)
    at_start, late = json.loads(output)
    assert late == []
    assert secret or HEAVY.intersection(at_start) == set()
