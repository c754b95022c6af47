"""Generators that stream between real processes."""

import re
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support.loops import LOOPS
from tests.support.nodes import until
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.lan, pytest.mark.slow]

CONFIG = zyre.NodeConfig(timing=zyre.Timing(request=PATIENCE))

PROVIDER = """
import asyncio, itertools, sys, zyre
ended = []
def blocks(size: int, count: int):
    try:
        for number in range(count):
            yield bytes([number % 256]) * size
    finally:
        ended.append(count)
async def async_blocks(size: int, count: int):
    try:
        for number in range(count):
            yield bytes([number % 256]) * size
    finally:
        ended.append(count)
def ends():
    return len(ended)
async def main():
    async with zyre.AsyncNode("provider", port=int(sys.argv[1]), interface="lo") as node:
        for function in (blocks, async_blocks, ends):
            node.function(function)
        print("ready", flush=True)
        await asyncio.sleep(600)
asyncio.run(main())
"""

READER = """
import sys, time, zyre
with zyre.Node("reader", port=int(sys.argv[1]), interface="lo") as node:
    call = node.remote(sys.argv[2], timeout=60)
    list(call(1, 1))
    print("ready", flush=True)
    size, count = map(int, input().split())
    for number, block in enumerate(call(size, count)):
        assert (len(block), block[-1]) == (size, number % 256)
        if number == 0:
            print("first", flush=True)
            time.sleep(2)
        time.sleep(size / 2e8)
    print(number + 1, flush=True)
    input()
"""

ENDLESS = 10**12
both_kinds = pytest.mark.parametrize("name", ["blocks", "async_blocks"])


@contextmanager
def started(program, *arguments):
    command = [sys.executable, "-c", program, *map(str, arguments)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as process:
        try:
            assert process.stdout.readline() == "ready\n"
            yield process
        finally:
            process.kill()


@contextmanager
def provider_and_node():
    port = unused_port()
    with started(PROVIDER, port) as provider, zyre.Node(port=port, interface="lo", config=CONFIG) as node:
        yield provider, node, port


@both_kinds
def test_break_ends_the_generator_and_the_death_of_the_provider_ends_the_loop(name):
    with provider_and_node() as (provider, node, _):
        for _ in node.call(name, 1, ENDLESS):
            break
        until(lambda: node.call("ends") == 1)
        blocks = node.call(name, 1, ENDLESS)
        assert next(blocks) == b"\0"
        provider.kill()
        with pytest.raises(zyre.PeerGone):
            list(blocks)


@both_kinds
def test_the_death_of_the_reader_ends_the_generator(name):
    with provider_and_node() as (_, node, port), started(READER, port, name) as reader:
        print(1, ENDLESS, file=reader.stdin)
        assert reader.stdout.readline() == "first\n"
        reader.kill()
        until(lambda: node.call("ends") == 2)


@pytest.mark.parametrize("loop", LOOPS)
def test_a_task_leaves_its_loop(loop):
    async def main():
        async with zyre.AsyncNode(port=port, interface="lo", config=CONFIG) as node:
            got = []

            async def read_forever():
                async for block in node.call("blocks", 1, ENDLESS):
                    got.append(block)

            async for _ in node.call("async_blocks", 1, ENDLESS):
                break
            await loop.cancelled_when(read_forever, lambda: got)
            while await node.call("ends") < 2:
                await loop.pause(0.01)

    port = unused_port()
    with started(PROVIDER, port):
        loop.run(main)


def memory(process, field):
    return 1024 * int(re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())[1])


@pytest.mark.full
@pytest.mark.skipif(sys.platform != "linux", reason="reads the memory of a process from /proc")
@pytest.mark.parametrize(("name", "size"), [("async_blocks", 10**5), ("blocks", 10**6), ("blocks", 10**7)])
def test_a_slow_reader_of_a_gigabyte_needs_little_memory(name, size):
    port = unused_port()
    with started(PROVIDER, port) as provider, started(READER, port, name) as reader:
        before = {process: memory(process, "VmRSS") for process in (provider, reader)}
        print(size, 10**9 // size, file=reader.stdin)
        assert reader.stdout.readline() == "first\n"
        assert int(reader.stdout.readline()) == 10**9 // size
        assert max(memory(process, "VmHWM") - resident for process, resident in before.items()) < 100_000_000
