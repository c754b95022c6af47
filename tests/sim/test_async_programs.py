"""``async def`` programs run with simulated AsyncNodes, in virtual time."""

import asyncio
import threading

import pytest

import zyre
from zyre.testing import LOSSY_WIFI, simulated


def finish(lan, program, *arguments):
    task = lan.spawn(program, *arguments)
    lan.run_until(lambda: task.finished, within=10_000)
    return task.result


async def double(number: int) -> int:
    await asyncio.sleep(1)
    return 2 * number


def test_sleeps_timeouts_and_threads_take_virtual_time(lan):
    async def program(node):
        await asyncio.sleep(600)
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(60):
                await node.recv()
        with pytest.raises(zyre.RecvTimeout):
            await node.recv(6)
        await asyncio.gather(asyncio.to_thread(lan.sleep, 4), asyncio.to_thread(lan.sleep, 4))
        return lan.now

    assert finish(lan, program, lan.async_node("ada")) == pytest.approx(670)


def test_a_busy_task_does_not_stop_the_time(lan):
    async def program():
        while lan.now < 0.002:
            await asyncio.sleep(0)

    finish(lan, program)


def shop(seed):
    """Use functions, streams, jobs and topics on a bad network. Returns what happened, and when."""
    happened = []

    async def count(limit: int):
        for number in range(limit):
            await asyncio.sleep(0.1)
            yield number

    async def serve(node):
        async with node:
            node.function(double, at_once=4)
            node.function(count)
            async for message in node.subscribe("orders", int):
                happened.append((message.value, lan.now))

    async def buy(node):
        async with node:
            await node.wait_for("kitchen")
            async with asyncio.TaskGroup() as group:
                calls = [group.create_task(node.remote(double)(number)) for number in range(3)]
            results = [call.result() for call in calls]
            results += [number async for number in await node.remote(count)(2)]
            results.append(await node.jobs(double).put(21))
            for result in results:
                await node.publish("orders", result)

    with simulated(seed, LOSSY_WIFI) as lan:
        lan.spawn(serve, lan.async_node("kitchen", start=False))
        finish(lan, buy, lan.async_node("till", start=False))
        lan.run_for(5)
    return happened


def test_functions_jobs_and_topics_work_and_a_seed_repeats_the_run():
    threads = set(threading.enumerate())
    first = shop(1)
    assert [value for value, _ in first] == [0, 2, 4, 0, 1, 42]
    assert shop(1) == first != shop(2)
    assert set(threading.enumerate()) <= threads


def test_functions_and_callbacks_need_no_program(lan):
    kitchen, till, got = lan.async_node("kitchen"), lan.node("till"), []
    kitchen.function(double)

    @kitchen.subscribe("orders")
    async def cook(count: int):
        got.append(await double(count))

    assert till.remote("double")(4) == 8
    till.publish("orders", 1)
    lan.run_until(lambda: got == [2])


def test_shared_data_and_locks_work_and_survive_a_restart(lan):
    async def sell(node):
        async with node.group("TILLS").lock("pie"), node.state("STOCK") as stock:
            stock["sold"] = stock.get("sold", 0) + 1
            return stock["sold"]

    node = lan.async_node("till", store=True, groups=["TILLS"])
    assert finish(lan, sell, node) == 1
    assert finish(lan, sell, lan.restart(node)) == 2


def test_tasks_pause_and_die_with_their_node(lan):
    node, ticks, ends = lan.async_node("ada"), [], []

    async def tick(name):
        try:
            for _ in range(100):
                await asyncio.sleep(1)
                ticks.append(round(lan.now, 1))
        finally:
            ends.append(name)
            await asyncio.sleep(1)
            ends.append("a killed task has waited")

    async def program(node):
        async with node:
            await asyncio.gather(tick("first"), tick("second"))

    task = lan.spawn(program, node)
    lan.run_for(1.5)
    lan.stall(node, 3)
    lan.run_for(3.5)
    lan.kill(node)
    lan.run_for(5)
    assert (ticks, ends, task.finished) == ([1, 1, 4.5, 4.5], ["first", "second"], True)


def test_a_program_may_kill_its_own_node(lan):
    async def program(node):
        lan.kill(node)
        raise AssertionError("it goes on")

    assert finish(lan, program, lan.async_node("ada")) is None


def test_a_test_can_wake_a_task(lan):
    event = asyncio.Event()
    task = lan.spawn(event.wait, on=lan.async_node("ada"))
    lan.run_for(1)
    event.set()
    lan.run_for(0)
    assert task.finished


async def fail(*arguments):
    raise KeyError("pie")


async def forgotten_task(node):
    asyncio.create_task(fail())  # noqa: RUF006


async def kept_task(node):
    task = asyncio.create_task(fail())
    await asyncio.sleep(100)
    return task


async def callback(node):
    node.state("STOCK").on_change(fail)
    node.state("STOCK")["pie"] = 1


async def worker(node):
    node.jobs("RENDER").put("kitchen")
    await node.jobs("RENDER").work(fail)


@pytest.mark.parametrize("program", [fail, forgotten_task, kept_task, callback, worker])
def test_an_unhandled_exception_fails_the_test(program):
    def run():
        with simulated() as lan:
            lan.spawn(program, lan.async_node("ada"))
            lan.run_for(10)

    with pytest.raises(KeyError, match="pie"):
        run()


def test_real_loops_and_sockets_are_refused(lan):
    node = lan.async_node("ada")
    with pytest.raises(zyre.UsageError, match=r"lan\.spawn\(program, node\)"):
        asyncio.run(node.recv(1))
    with pytest.raises(zyre.UsageError, match="no real sockets"):
        finish(lan, asyncio.open_connection, "127.0.0.1", 9)
