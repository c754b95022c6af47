"""A real node of a release takes part up to its limit, is named above it, and takes part again below it."""

import os
import subprocess
import sys
import time
from contextlib import ExitStack

import pytest

import zyre
from tests.support.patience import PATIENCE
from tests.support.releases import released

pytestmark = [pytest.mark.lan, pytest.mark.full]

MEMBER = """
import sys, zyre

with zyre.Node("elder", port=0, interface="lo", config=zyre.NodeConfig(limits=zyre.Limits(mesh=4))) as node:
    state, text, log = node.state("ALL"), node.document("notes")["text"], node.eventlog("ALL")
    film = node.timeline("film")
    print(node.endpoint, flush=True)
    for line in sys.stdin:
        records = len(list(log.read().at_hand()))
        print(state.get("scene"), len(text), records, int(film.position), node.clock.timescale, flush=True)
"""


def wait(condition):
    deadline = time.monotonic() + 2 * PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.1)


def start(stack, endpoint):
    node = stack.enter_context(zyre.Node(port=0, interface="lo", config=zyre.NodeConfig(limits=zyre.Limits(mesh=4))))
    node.connect(endpoint)
    node.state("ALL"), node.eventlog("ALL"), node.timeline("film"), node.document("notes")
    return node


def write(node, number):
    node.state("ALL")["scene"] = number
    node.document("notes")["text"].insert(0, "x")
    node.eventlog("ALL").append("x")
    node.timeline("film").pause(number)


def test_a_group_grows_and_shrinks_beside_a_release(caplog):
    def elder_has(number):
        print(file=elder.stdin, flush=True)
        return elder.stdout.readline().split() == [*[str(number)] * 4, writer.clock.timescale]

    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    environment = os.environ | {"PYTHONPATH": str(released("8a5a45de") / "src")}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen([sys.executable, "-c", MEMBER], env=environment, **pipes) as elder, ExitStack() as stack:
        writer = start(stack, elder.stdout.readline().strip())
        write(writer, 1)
        wait(lambda: elder_has(1))
        with ExitStack() as crowd:
            others = [start(crowd, writer.endpoint) for _ in range(5)]
            wait(lambda: caplog.text.count("is not shared with elder") >= 4 * 6)
            wait(lambda: all(node.clock.timescale == writer.clock.timescale for node in others))
        # The copies are equal, so the release does not answer a mere digest.
        assert writer.state("ALL").sync(PATIENCE) >= 1
        wait(lambda: writer.eventlog("ALL").members == (writer.peers["elder"].uuid,))
        write(writer, 2)
        wait(lambda: elder_has(2))
        assert "is ignored" not in elder.communicate(timeout=PATIENCE)[1]
