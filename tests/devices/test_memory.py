"""Nothing that peers do exhausts the 32 KiB of a device."""

import random
import threading
import time
from contextlib import suppress

import pytest

import zyre
from tests.devices.test_boards import ask, both_ways
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]

KEYS = ["a", "b"]


def awkward_value(chance):
    size = chance.choice([15, 31, 62, 120, 165, 250, 254, 510, 660, 15_000])
    return chance.choice(
        ["x" * size, bytes(size), [0] * size, [[]] * size, [0.5] * (size // 2), [{"": 1}] * (size // 3)]
    )


@pytest.mark.full
@both_ways
@pytest.mark.parametrize("rounds", [60, pytest.param(1500, marks=pytest.mark.full)])
def test_no_message_state_or_crowd_exhausts_the_heap(host, laptop, board, run, rounds):
    chance, home = random.Random(rounds), laptop.state("HOME")
    crowd = [laptop.guests.add(f"{number:0255}", groups=["HOME"]) for number in range(300)]
    bulb = board(f"""
        home = bulb.state("HOME", keys={KEYS})
        home.on_change(lambda key, value: home.get(key))
        bulb.service("echo")(lambda request: request.text)
        bulb.service("longest")(lambda request: bulb.longest)
        @bulb.on_message
        def repeat(message):
            try:
                bulb.whisper(message.peer, *message.content)
                message.json()
            except ValueError:
                pass
        {run}
    """)
    longest = ask(laptop, "longest").json()
    assert longest == (256 if "asyncio" in run else 512)
    laptop.shout("HOME", bytes(5_000_000))
    laptop.shout("HOME", *[b""] * 300)
    laptop.shout("HOME", "[" * longest)
    for number in range(rounds):
        with suppress(zyre.UsageError):  # too large for any state
            home[chance.choice(KEYS)] = awkward_value(chance)
        value = awkward_value(chance)
        chance.choice([laptop, chance.choice(crowd)]).shout("HOME", value if isinstance(value, bytes) else str(value))
        if number % 5 == 0:
            frame = chance.randbytes(longest // 2).hex().encode()
            assert ask(laptop, "echo", frame).content == (frame,), bulb.lines[-10:]
    bulb.expect("lost: from laptop", PATIENCE)
    assert not [line for line in bulb.lines if "memory" in line.lower()]


@pytest.mark.parametrize(("heap", "tasks"), [("35K", 2), ("48K", 6)])
def test_the_requests_of_tasks_take_turns_and_fit(host, laptop, board, heap, tasks):
    turns = threading.Semaphore(3)

    @laptop.service("echo")
    def echo(request):
        assert turns.acquire(blocking=False), "too many requests at once"
        time.sleep(0.05)  # lets requests overlap
        turns.release()
        return request.content

    bulb = board(f"""
        frame = bytes(bulb.longest)
        async def ask():
            for _ in range(5):
                await bulb.request_async("laptop", "echo", frame, timeout=600)
        asyncio.create_task(bulb.serve())
        asyncio.run(asyncio.gather(*[ask() for _ in range({tasks})]))
        print("done")
    """, heap)  # fmt: skip
    bulb.expect("done")
