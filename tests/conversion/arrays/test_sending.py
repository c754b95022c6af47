"""Every way of sending takes arrays, and the sender may overwrite them at once."""

import asyncio
import inspect

import numpy as np
import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import expect, maker, meeting
from tests.support.patience import PATIENCE
from zyre.testing import simulated

#: Numbers of elements: in a frame that is batched, in a large one, and in one above the size of a chunk.
COUNTS = (6, 20_000, 300_000)
WAYS = {
    "whisper": lambda node, value: node.whisper("bob", value),
    "shout": lambda node, value: node.shout("G", value),
    "whisper_nowait": lambda node, value: node.whisper_nowait("bob", value),
    "shout_nowait": lambda node, value: node.shout_nowait("G", value),
    "whisper_many": lambda node, value: node.whisper_many("bob", [value]),
    "shout_many": lambda node, value: node.shout_many("G", [value]),
    "group": lambda node, value: node.group("G").shout(value),
    "reliable": lambda node, value: node.shout("G", value, mode="reliable"),
    "durable": lambda node, value: node.whisper("bob", value, mode="durable"),
    "at": lambda node, value: node.shout("G", value, at=node.clock.now()),
}
MESSAGE = (zyre.Whisper, zyre.Shout)


def numbers(count, first=0):
    return np.arange(first, first + count, dtype="f8").reshape(2, -1)


def exchange(alice, bob, ways=WAYS):
    """Yield the result of each send, so that the caller can await it. All views are kept, and compared at the end."""
    kept = []
    for first, way in enumerate(ways):
        for count in COUNTS:
            sent = numbers(count, first)
            yield WAYS[way](alice, {"data": sent})
            sent[:] = -1
            kept.append((way, count, first, expect(bob, MESSAGE).unpack(copy=False)["data"]))
    yield alice.stop()
    bob.stop()
    for way, count, first, got in kept:
        np.testing.assert_array_equal(got, numbers(count, first), way, strict=True)


def test_a_node_sends_arrays_in_every_way(tmp_path):
    with maker(interface="lo") as start:
        alice, bob = start("alice", store=tmp_path / "a.db"), start("bob", groups=["G"], store=tmp_path / "b.db")
        alice.group("G").wait_for(1, PATIENCE)
        list(exchange(alice, bob))


def test_an_async_node_sends_arrays_in_every_way(tmp_path):
    async def send(bob):
        async with zyre.AsyncNode("alice", store=tmp_path / "a.db", port=port, interface="lo") as alice:
            await alice.group("G").wait_for(1, PATIENCE)
            for result in exchange(alice, bob):
                if inspect.iscoroutine(result):
                    await result

    port = unused_port()
    with meeting("bob", port=port, groups=["G"], store=tmp_path / "b.db") as bob:
        asyncio.run(send(bob))


def test_a_simulated_node_sends_arrays():
    with simulated(seed=1) as lan:
        alice, bob = lan.node("alice"), lan.node("bob", groups=["G"])
        lan.run_for(3)
        list(exchange(alice, bob, [way for way in WAYS if way != "durable"]))


@pytest.mark.parametrize("count", COUNTS)
def test_requests_and_replies_are_arrays(count):
    with meeting("alice", "bob", groups=["G"]) as (alice, bob):
        bob.service("add")(lambda request: request.unpack(copy=False) + 1)
        sent = numbers(count)
        (answer,) = alice.ask("G", "add", sent, timeout=PATIENCE)
        for reply in answer, alice.request(bob, "add", sent, timeout=PATIENCE):
            np.testing.assert_array_equal(reply.unpack(), sent + 1, strict=True)


def test_an_event_log_keeps_arrays():
    with meeting("alice") as alice:
        log = alice.eventlog("G")
        log.append(numbers(2))
        assert next(log.read(since="beginning")).unpack().tolist() == [[0], [1]]
