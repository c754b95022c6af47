"""Many calls at once in an event loop: their messages are written together, and none of them is held up or lost."""

import asyncio
import threading
from contextlib import asynccontextmanager

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.requests.test_requests import PATIENT
from tests.support.patience import PATIENCE
from zyre.engine.direct import corking
from zyre.engine.direct.byte_writer import ByteWriter

pytestmark = pytest.mark.only_on_linux("lets only the background thread read")

TASKS = 40


@pytest.fixture
def held(monkeypatch):
    """The messages that corked connections have held back."""
    messages, hold = [], ByteWriter.hold
    monkeypatch.setattr(ByteWriter, "hold", lambda writer, octets: messages.append(octets) or hold(writer, octets))
    return messages


@pytest.fixture
def late_alarm(monkeypatch):
    """Keeps the engine's thread from writing the messages that wait."""
    monkeypatch.setattr(corking, "_MAX_CORK_DELAY", 10 * PATIENCE)


@asynccontextmanager
async def pair():
    async def echo(request):
        return request.content

    options = {"port": unused_port(), "interface": "lo", "config": PATIENT}
    async with zyre.AsyncNode("alice", **options) as alice, zyre.AsyncNode("bob", **options) as bob:
        bob.service("echo")(echo)
        await alice.wait_for("bob", PATIENCE)
        await bob.wait_for("alice", PATIENCE)
        yield alice, bob


async def call_until(node, condition, size=1):
    """Let many tasks call, and check each reply."""

    async def call(number):
        content = bytes([number]) * size
        while not condition():
            assert (await node.request("bob", "echo", content)).content == (content,)

    await asyncio.wait_for(asyncio.gather(*map(call, range(TASKS))), PATIENCE)


@pytest.mark.parametrize("size", [1, 5000])
@pytest.mark.parametrize("secret", [None, "0f3a9c51d27b48e6a1c4f7902d5b8e63"])
def test_the_event_loop_itself_writes_all_messages_of_a_burst(held, late_alarm, monkeypatch, secret, size):
    if secret:
        monkeypatch.setenv("ZYRE_SECRET", secret)

    async def main():
        async with pair() as (alice, _):
            await call_until(alice, lambda: len(held) > 500, size)
            held.clear()
            for _ in range(20):
                await alice.request("bob", "echo", b"alone")
            assert not held

    asyncio.run(main())


def test_a_coroutine_that_blocks_the_loop_holds_up_no_earlier_reply(held):
    """The coroutine waits until the caller has the reply that was held just before it began."""
    replied, outcomes, port = [threading.Event() for _ in range(20_000)], [], unused_port()

    async def serve(request):
        number = int(request.text)
        if not outcomes and held and held[-1].endswith(b"reply %d" % (number - 1)):
            outcomes.append(replied[number - 1].wait(PATIENCE))
        return f"reply {number}"

    async def call(alice, numbers):
        for number in numbers:
            if outcomes:
                return
            await alice.request("bob", "serve", str(number), timeout=2 * PATIENCE)
            replied[number].set()

    async def run_caller():
        async with zyre.AsyncNode("alice", port=port, interface="lo", config=PATIENT) as alice:
            await alice.wait_for("bob", PATIENCE)
            numbers = iter(range(len(replied)))
            await asyncio.gather(*(call(alice, numbers) for _ in range(TASKS)))

    async def main():
        async with zyre.AsyncNode("bob", port=port, interface="lo", config=PATIENT) as bob:
            bob.service("serve")(serve)
            await asyncio.to_thread(asyncio.run, run_caller())

    asyncio.run(main())
    assert outcomes == [True]


def test_waiting_tasks_keep_their_own_timeouts():
    """They share one timer of the event loop, which begins with the longest timeout here."""

    async def hang(request):
        await asyncio.Event().wait()

    async def time_out(node, timeout):
        with pytest.raises(zyre.RequestTimeout):
            await node.request("bob", "hang", timeout=timeout)

    async def main():
        async with pair() as (alice, bob):
            bob.service("hang")(hang)
            longest = asyncio.create_task(time_out(alice, 10 * PATIENCE))
            await alice.request("bob", "echo", timeout=0.5 + PATIENCE)
            await asyncio.wait_for(asyncio.gather(*(time_out(alice, one) for one in (0.2, 0.05, 0.3))), PATIENCE)
            assert not longest.done()
            longest.cancel()

    asyncio.run(main())
