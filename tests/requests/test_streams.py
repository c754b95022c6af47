"""Several replies to one request, below the level of functions. The items are bytes."""

import asyncio
import itertools
import threading
from contextlib import suppress

import pytest

import zyre
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import meeting, until
from tests.support.patience import PATIENCE
from zyre.requests import wire
from zyre.requests.outgoing_requests import ask_peer
from zyre.requests.outgoing_streams import send_items, send_items_in_task
from zyre.requests.stream_items import AsyncItems, Items
from zyre.requests.values import StreamReply
from zyre.waiting.parkers import in_thread, run
from zyre.waiting.waits import new_async_parker


def offer(node, generate, **options):
    node.service("items", **options)(lambda request: send_items(generate(), lambda item: (item,)))


def offer_in_task(node, generate):
    @node.service("items")
    async def items(request):
        await send_items_in_task(generate(), lambda item: (item,))


def ask(caller, provider, timeout, new_parker):
    calls = caller._node_runtime.calls
    return ask_peer(calls, provider.uuid, "items", (), timeout, new_parker, accepts_stream=True)


def read(caller, provider, timeout=PATIENCE):
    return Items(run(ask(caller, provider, timeout, in_thread(caller._host))), b"".join)


async def read_in_task(caller, provider, timeout=PATIENCE):
    return AsyncItems(await ask(caller, provider, timeout, new_async_parker), b"".join)


def nodes(lan, **limits):
    made = [lan.node(name, config=zyre.NodeConfig(limits=zyre.Limits(**limits))) for name in ("desk", "robot")]
    lan.settle()
    return made


class Counting:
    """An endless generator function that counts its items and its ends."""

    def __init__(self, size=1, pause=lambda: None):
        self.made, self.ended, self.size, self.pause = 0, 0, size, pause

    def __call__(self):
        try:
            while True:
                self.made += 1
                yield bytes(self.size)
                self.pause()
        finally:
            self.ended += 1


def lose(node, kind, count=1):
    """Let a node lose the next messages of a kind that it receives."""
    calls, lost = node._node_runtime.calls, []
    handle = calls._on_message

    def on_message(event):
        if len(lost) < count and type(wire.decode(event.content[0])) is kind:
            lost.append(event)
        else:
            handle(event)

    calls._on_message = on_message
    return lost


class TestItems:
    def test_a_plain_reply_is_still_possible(self, lan):
        desk, robot = nodes(lan)
        robot.service("items")(lambda request: "one")
        reply = run(ask(desk, robot, 1, in_thread(desk._host)))
        assert (type(reply), reply.text) == (zyre.Reply, "one")

    @pytest.mark.parametrize("is_own", [False, True])
    @pytest.mark.parametrize("count", [0, 1, 1024, 2500])
    def test_all_arrive(self, lan, count, is_own):
        desk, robot = nodes(lan)
        offer(robot, lambda: (b"%d" % number for number in range(count)))
        assert list(map(int, read(robot if is_own else desk, robot))) == list(range(count))
        lan.run_for(1)
        assert robot.statistics().calls["served"] == 1
        assert robot._node_runtime.calls.streams._all() == ([], [])

    @pytest.mark.lan
    def test_the_first_arrives_before_the_second_is_made(self):
        has_first = threading.Event()

        def generate():
            yield b"first"
            yield b"second" if has_first.wait(PATIENCE) else b"too late"

        with meeting("desk", "robot") as (desk, robot):
            offer(robot, generate)
            items = read(desk, robot)
            assert next(items) == b"first"
            has_first.set()
            assert list(items) == [b"second"]

    @pytest.mark.lan
    def test_large_and_small_ones_keep_their_order_and_precede_an_exception(self):
        sizes = [20_000_000, 1, 2_000_000, 0, 300_000, 2, 3_000_000]

        def generate():
            yield from map(bytes, sizes)
            raise ValueError("no more")

        with meeting("desk", "robot") as (desk, robot):
            offer(robot, generate)
            items = read(desk, robot)
            assert [len(next(items)) for _ in sizes] == sizes
            with pytest.raises(zyre.ServiceError, match=r"ValueError at robot.*no more"):
                next(items)

    def test_a_caller_without_streams_gets_an_error_and_the_generator_does_not_start(self, lan):
        desk, robot = nodes(lan)
        offer(robot, counting := Counting())
        with pytest.raises(zyre.ServiceError, match=r"is a generator.*node\.call"):
            desk.request(robot, "items")
        assert counting.made == 0

    def test_one_that_is_too_large_is_an_error(self, lan):
        desk, robot = nodes(lan, unfinished_bytes=2_000_000)
        offer(robot, lambda: (bytes(size) for size in (1, 3_000_000, 2)))
        items = read(desk, robot)
        assert len(next(items)) == 1
        with pytest.raises(zyre.ServiceError, match="unfinished_bytes"):
            next(items)


class TestCredit:
    @pytest.mark.parametrize(("size", "window"), [(1, 1024), (1 << 20, 4), (5 << 20, 1)])
    def test_a_generator_runs_ahead_by_one_window(self, lan, size, window):
        desk, robot = nodes(lan)
        offer(robot, counting := Counting(size))
        items = read(desk, robot, timeout=1)
        lan.run_for(30)
        assert counting.made == window
        assert len(list(itertools.islice(items, window + 1))) == window + 1

    def test_a_stream_that_is_not_read_holds_up_no_other(self, lan):
        desk, robot = nodes(lan)
        offer(robot, Counting(100_000))
        unread = [read(desk, robot) for _ in range(12)]  # more than a service has threads
        assert len(list(itertools.islice(read(desk, robot), 100))) == 100
        assert all(map(next, unread))

    @pytest.mark.parametrize(("size", "count"), [(1, 3000), (3_000_000, 5)])
    def test_items_arrive_although_the_program_reads_no_events(self, lan, size, count):
        desk, robot = nodes(lan, mailbox_messages=200)
        for _ in range(150):
            robot.whisper(desk, "unread")
        lan.run_for(5)
        assert desk._host.event_queue.has_backpressure
        offer(robot, lambda: (bytes(size) for _ in range(count)))
        task = lan.spawn(lambda: len(list(read(desk, robot))), on=desk)
        lan.run_for(30)
        assert task.finished
        assert task.result == count

    def test_long_pauses_are_neither_a_timeout_nor_stuck(self, lan, caplog):
        desk, robot = nodes(lan)
        offer(robot, Counting(pause=lambda: lan.sleep(60)))
        items = read(desk, robot, timeout=1)
        assert [next(items) for _ in range(3)] == [b"\0"] * 3
        assert not caplog.messages

    @pytest.mark.parametrize(("options", "limits"), [({"at_once": 2}, {}), ({}, {"service_requests_of_peer": 2})])
    def test_a_call_that_streams_keep_out_learns_that(self, lan, options, limits):
        desk, robot = nodes(lan, **limits)
        offer(robot, Counting(1 << 20), **options)
        first, second = read(desk, robot), read(desk, robot)
        with pytest.raises(zyre.ServiceBusy, match="streams"):
            read(desk, robot, timeout=5)
        first.close()
        lan.run_for(1)
        assert next(read(desk, robot)) == next(second)


class TestLostMessages:
    @pytest.mark.parametrize("kind", [wire.Stream, wire.Credit])
    def test_an_offer_or_a_credit_is_repeated(self, lan, kind):
        desk, robot = nodes(lan)
        offer(robot, lambda: (b"a" for _ in range(3)))
        lost = lose(desk if kind is wire.Stream else robot, kind, 2)
        assert list(read(desk, robot, timeout=5)) == [b"a"] * 3
        assert len(lost) == 2

    @pytest.mark.parametrize(("kind", "count"), [(wire.Item, 1), (wire.Item, 3), (wire.End, 1)])
    def test_a_missing_item_or_end_is_an_error(self, lan, kind, count):
        desk, robot = nodes(lan)
        offer(robot, lambda: (b"a" for _ in range(3)))
        lose(desk, kind, count)
        with pytest.raises(zyre.ServiceError, match="StreamBroken"):
            list(read(desk, robot))

    @pytest.mark.parametrize("pause", [0, 1])
    def test_a_cancellation_is_repeated(self, lan, pause):
        desk, robot = nodes(lan)
        offer(robot, counting := Counting(1 << 16, lambda: pause and lan.sleep(pause)))
        lost = lose(robot, wire.Cancel)
        with read(desk, robot):
            lan.run_for(0.5)
        lan.run_for(3)
        assert (len(lost), counting.ended) == (1, 1)

    def test_a_reply_that_is_never_read_frees_the_provider(self, lan):
        desk, robot = nodes(lan)
        offer(robot, counting := Counting())
        assert type(run(ask(desk, robot, 1, in_thread(desk._host)))) is StreamReply
        lan.run_for(2)
        assert (counting.made, robot.statistics().calls) == (0, {"cancelled": 1})


def cut_one_way(lan, source, target, seconds):
    lan.one_way(source, target)
    lan.run_for(seconds)
    lan.heal()


FAULTS = {
    "reset": lambda lan, one, other, seconds: lan.reset(one, other),
    "unplug": lambda lan, one, other, seconds: lan.unplug(one, seconds),
    "stall": lambda lan, one, other, seconds: lan.stall(one, seconds),
    "one way": cut_one_way,
}


class TestNetwork:
    @pytest.mark.parametrize("hits_provider", [False, True])
    @pytest.mark.parametrize("seconds", [2, 100])
    @pytest.mark.parametrize("fault", FAULTS)
    def test_a_short_fault_loses_nothing_and_a_long_one_ends_both_sides(self, lan, fault, seconds, hits_provider):
        desk, robot = nodes(lan, window_messages=16)
        got, ended = [], []

        def generate():
            try:
                for number in range(100):
                    yield b"%d" % number
                    lan.sleep(0.1)
            finally:
                ended.append(True)

        def reader():
            with suppress(zyre.CallError):
                for item in read(desk, robot):
                    got.append(int(item))
                return "complete"
            return "error"

        offer(robot, generate)
        task = lan.spawn(reader, on=desk)
        lan.run_for(1)
        FAULTS[fault](lan, *((robot, desk) if hits_provider else (desk, robot)), seconds)
        lan.run_until(lambda: task.finished and ended, within=150)
        assert got == list(range(len(got)))
        assert task.result == ("complete" if len(got) == 100 else "error")
        assert task.result == "complete" or (seconds == 100 and fault != "reset")

    def test_a_relay_carries_a_stream(self, lan):
        desk, _, robot = (lan.node(name, config=zyre.NodeConfig(relay=True)) for name in ("desk", "relay", "robot"))
        lan.out_of_range(desk, robot)
        lan.run_until(lambda: robot in desk.peers and desk in robot.peers)
        sizes = [1, 3_000_000, *range(2000)]
        offer(robot, lambda: (bytes(size) for size in sizes))
        assert list(map(len, read(desk, robot))) == sizes


class TestEnds:
    @pytest.mark.parametrize("is_own", [False, True])
    @pytest.mark.parametrize("way", ["break", "close", "drop"])
    def test_the_reader_ends_the_generator(self, lan, way, is_own):
        desk, robot = nodes(lan)
        caller = robot if is_own else desk
        offer(robot, counting := Counting(1 << 16))
        if way == "break":
            for _ in read(caller, robot):
                break
        else:
            items = read(caller, robot)
            next(items)
            if way == "close":
                items.close()
                assert list(items) == []
            else:
                del items
        lan.run_for(0.5)
        assert counting.ended == 1

    @pytest.mark.parametrize(("who", "error"), [("desk", zyre.NodeStopped), ("robot", zyre.CallError)])
    def test_a_node_stops(self, lan, who, error):
        desk, robot = nodes(lan)
        offer(robot, counting := Counting(1 << 16))
        items = read(desk, robot)
        next(items)
        (desk if who == "desk" else robot).stop()
        lan.run_for(0.5)
        assert counting.ended == 1
        with pytest.raises(error):
            list(items)


@pytest.mark.lan
@pytest.mark.parametrize("loop", LOOPS)
class TestTasks:
    def test_items_outlast_the_timeout_and_precede_an_exception(self, loop):
        async def generate():
            for number in range(3000):
                yield b"%d" % number
            await loop.pause(0.6)
            yield b"3000"
            raise KeyError("end")

        async def main():
            async with loops.meeting() as (_, bob):
                offer_in_task(bob, generate)
                items, got = None, []
                while items is None:
                    with suppress(zyre.RequestTimeout):  # on a busy machine
                        items = await read_in_task(bob, bob, timeout=0.3)
                with pytest.raises(zyre.ServiceError, match="KeyError"):  # noqa: PT012
                    async for item in items:
                        got.append(int(item))
                assert got == list(range(3001))

        loop.run(main)

    @pytest.mark.parametrize("pause", [None, 1000])
    def test_a_cancelled_reader_ends_the_generator(self, loop, pause):
        got, ended = [], []

        async def generate():
            try:
                while True:
                    yield bytes(1 << 20)
                    if pause:
                        await loop.pause(pause)
            finally:
                if not pause:  # a generator that waits for credit is closed, not cancelled
                    await loop.pause(0.01)
                ended.append(True)

        async def main():
            async with loops.meeting() as (_, bob):
                offer_in_task(bob, generate)

                async def reader():
                    async for item in await read_in_task(bob, bob):
                        got.append(item)
                        if not pause:
                            await loop.pause(1000)

                await loop.cancelled_when(reader, lambda: got)
                while not ended:
                    await loop.pause(0.01)

        loop.run(main)

    def test_a_task_reads_from_a_thread(self, loop):
        async def main():
            async with loops.meeting() as (alice, bob):
                offer(alice, counting := Counting())
                count = 0
                async for _ in await read_in_task(bob, alice):
                    if (count := count + 1) == 3000:
                        break
                until(lambda: counting.ended)

        loop.run(main)


@pytest.mark.lan
def test_a_cancelled_task_that_is_never_awaited_ends_the_generator():
    async def main():
        async with loops.meeting() as (alice, bob):
            offer(alice, counting := Counting())
            has_item = asyncio.Event()

            async def reader():
                items = await read_in_task(bob, alice)
                async for _ in items:
                    has_item.set()
                    await asyncio.sleep(1000)

            task = asyncio.create_task(reader())
            await has_item.wait()
            task.cancel()
            while not counting.ended:
                await asyncio.sleep(0.01)

    loops.Asyncio().run(main)
