"""Objects between real nodes: threads, asyncio and trio, pages and ``zyre call``."""

import asyncio
import json
import sqlite3
import threading
import time
from contextlib import aclosing
from dataclasses import dataclass
from functools import cached_property

import pytest

import zyre
from tests.objects.supplies import OverVoltage, Reading, Supply
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, until
from tests.support.patience import PATIENCE
from tests.web.page_client import PageClient
from zyre.web import serve

PATIENT = zyre.NodeConfig(timing=zyre.Timing(request=PATIENCE))


def test_threads_share_a_proxy_and_a_generator():
    with meeting("bench", "desk", config=PATIENT) as (bench, desk):
        supply, psu = bench.object(Supply(time.sleep)), desk.remote(Supply)
        in_threads(*[lambda: [psu.set(0, seconds=0.001) for _ in range(20)]] * 2)
        psu.limit, ramp = 100, psu.ramp(60)
        first, second, _ = in_threads(lambda: list(ramp), lambda: list(ramp), lambda: [psu.volts for _ in range(20)])
        assert sorted(first + second) == list(range(1, 61))
        assert supply.log == ["begin", "end"] * 100 + ["closed"]


def test_all_code_of_an_object_runs_in_one_thread_that_ends_with_the_node():
    threads = set()

    class Table:
        @cached_property
        def _database(self):
            threads.add(threading.current_thread())
            return sqlite3.connect(":memory:")

        def one(self):
            return self._database.execute("SELECT 1").fetchone()[0]

        def rows(self):
            try:
                yield self.one()
                yield self.one()
            finally:
                self._database.close()

    with meeting("bench", "desk", config=PATIENT) as (bench, desk):
        bench.object(Table())
        table = desk.remote(Table)
        with table.rows() as rows:  # it keeps a worker, so the other calls get another one
            assert [next(rows), *in_threads(table.one, table.one)] == [1] * 3
    until(lambda: not any(thread.is_alive() for thread in threads))


@pytest.mark.parametrize("loop", LOOPS)
def test_tasks_share_a_proxy(loop):
    async def main():
        async with loops.meeting(config=PATIENT) as (alice, bob):
            supply, psu = alice.object(Supply(time.sleep)), bob.remote(Supply, raises=OverVoltage)
            assert await loop.together(*[lambda: psu.set(1, seconds=0.01)] * 2) == [Reading(1)] * 2
            assert supply.log == ["begin", "end"] * 2
            with pytest.raises(OverVoltage):
                await psu.set(99)
            async with aclosing(psu.ramp(11, closing=0.05)) as ramp:
                assert await anext(ramp) == 2
            assert supply.log[-1] == "closed"
            async for _ in psu.ramp(11, closing=0.05):
                break
            assert (await psu.volts, supply.log[-1]) == (3, "closed")
            with pytest.raises(zyre.UsageError, match=r"await node\.call"):
                psu.limit = 1

    loop.run(main)


@pytest.mark.parametrize("loop", LOOPS)
def test_an_object_with_async_methods_runs_them_one_at_a_time(loop):
    log = []

    class Arm:
        @property
        def steps(self) -> int:
            return len(log)

        async def move(self) -> None:
            log.append("begin")
            await loop.pause(0.01)
            log.append("end")

        async def wave(self, seconds: float = 0.0):
            try:
                for number in range(1000):
                    await self.move()
                    await loop.pause(seconds)
                    yield number
            finally:
                log.append("closed")

    async def main():
        async with loops.meeting(config=PATIENT) as (_, bob):
            bob.object(Arm())
            arm = bob.remote(Arm)
            async with aclosing(arm.wave()) as wave:
                assert await anext(wave) == 0
                await loop.together(arm.move, lambda: anext(wave), arm.move)
            assert log == ["begin", "end"] * 4 + ["closed"]
            await loop.cancelled_when(lambda: anext(arm.wave(1000)), lambda: len(log) == 11)
            assert (await arm.steps, log[-1]) == (12, "closed")

    loop.run(main)


def test_a_page_calls_an_object_that_its_link_names_and_that_has_one_provider():
    def call(name, *arguments):
        page.send("request", id=1, service=name, content=[json.dumps(arguments)])
        answer = page.read("answer")
        return answer.get("error") or json.loads(answer["content"][0])

    with meeting("server", "bench") as (server, bench):
        supply = bench.object(Supply(), name="psu")
        bench.object(Supply(), name="other")
        until(lambda: "other" in server.peers["bench"].headers.get("X-FUNCTIONS", ""))
        with serve(server, functions=["psu"], port=0) as site, PageClient(site) as page:
            assert (call("psu", "set", 3), call("psu", "volts")) == ({"volts": 3, "unit": "V"}, 3)
            assert "--function other" in call("other", "volts")
            server.object(Supply(), name="psu")
            until(lambda: "2 nodes offer the object 'psu'" in str(call("psu", "volts")))
            assert "2 nodes offer" in call("psu", "set", 4)
            assert supply.volts == 3


@dataclass
class Radio:
    station: str = "one"

    @property
    def songs(self) -> list[str]:
        return []

    def tune(self) -> None:
        until(zyre.cancelled)


def test_a_proxy_refuses_what_would_do_nothing_and_names_the_member():
    async def main():
        async with loops.meeting(config=PATIENT) as (_, bob):
            bob.object(Radio())
            radio = bob.remote(Radio)
            with pytest.raises(zyre.InvalidType, match="only the methods"):
                (await radio.songs).append("new")
            with pytest.raises(zyre.InvalidType, match="needs 'await'"):
                bool(radio.songs)
            with pytest.raises(AttributeError, match="make it a property"):
                await radio.station
            with pytest.raises(zyre.RequestTimeout, match=r"'Radio\.tune'.*remote\(CLASS, name='Radio', timeout"):
                await bob.remote(Radio, timeout=0.05).tune()

    asyncio.run(main())
