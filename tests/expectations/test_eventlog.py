"""A reading behaves like a queue, and a reader with a name like one with ``task_done``."""

import asyncio
from contextlib import contextmanager, suppress

import pytest

import zyre
from tests.process.programs import run
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, repeat, until
from tests.support.patience import PATIENCE


@pytest.fixture
def billing(tmp_path):
    """Runs a node with a store, which has ``count`` more records."""

    @contextmanager
    def start(count=0):
        with zyre.Node("billing", store=tmp_path / "billing.db", interface="lo", port=0) as node:
            log = node.eventlog("BILLS")
            for number in range(count):
                log.append(str(number))
            yield log

    return start


def unread(billing):
    with billing() as log:
        return [int(record.text) for record in log.reader("printer").at_hand()]


@pytest.mark.parametrize("order", ["writer", "time"])
def test_threads_share_the_records_and_all_end(order):
    with meeting("a", "b") as (a, b):
        reading, numbers = b.eventlog("BILLS").read(order=order), []

        def write():
            for number in range(2000):
                a.eventlog("BILLS").append(str(number))
            until(lambda: len(numbers) >= 2000)
            reading.close()

        in_threads(write, *repeat(4, lambda _: [numbers.append(int(record.text)) for record in reading]))
    assert sorted(numbers) == list(range(2000))


@pytest.mark.parametrize("loop", LOOPS)
@pytest.mark.parametrize("is_named", [False, True])
async def test_tasks_share_the_records_and_all_end(billing, loop, is_named):
    with billing() as log:
        reading, numbers = log.reader("printer") if is_named else log.read(), []

        async def read():
            async for record in reading:
                await loop.pause()
                numbers.append(int(record.text))

        async def write():
            for number in range(600):
                log.append(str(number))
                if number % 50 == 0:
                    await loop.pause()
            while len(numbers) < 600:
                await loop.pause(0.01)
            reading.close()

        await loop.together(read, read, read, write)
    assert sorted(numbers) == list(range(600))


def test_the_position_waits_for_a_thread_that_hangs(billing):
    with billing(600) as log:
        reader = log.reader("printer")
        assert [next(reader).text for _ in range(2)] == ["0", "1"]  # this thread never finishes the second one
        assert in_threads(lambda: len(list(reader.at_hand()))) == [598]
    assert unread(billing)[0] == 1


@pytest.mark.parametrize("loop", LOOPS)
async def test_the_position_waits_for_a_cancelled_task(billing, loop):
    with billing(10) as log:
        reader, done = log.reader("printer"), []

        async def slow():
            while not done:
                await loop.pause()
            done.append(await reader.get_async())
            await loop.pause(PATIENCE)

        async def quick():
            done.append(await reader.get_async())
            while len(done) < 2:
                await loop.pause()
            done.extend(reader.at_hand())

        await loop.together(lambda: loop.cancelled_when(slow, lambda: len(done) == 10), quick)
    assert await loop.later(lambda: in_threads(lambda: unread(billing)[0])) == [1]


async def test_a_task_for_each_record_moves_the_position(billing):
    with billing(10) as log:
        reader = log.reader("printer")
        for _ in range(5):
            await asyncio.create_task(reader.get_async())
    assert in_threads(lambda: unread(billing)) == [[4, 5, 6, 7, 8, 9]]


def test_a_record_comes_again_after_an_exception(billing):
    with billing(5) as log:
        for _ in range(2):
            with suppress(ZeroDivisionError):
                for record in log.reader("printer"):
                    _ = 1 / (int(record.text) - 3)
    assert unread(billing) == [3, 4]


@pytest.mark.slow
@pytest.mark.parametrize("end", ["sys.exit(3)", "os._exit(3)"])
def test_a_program_continues_with_the_record_at_which_it_has_ended(billing, tmp_path, end):
    """A slow reader's position was saved only after each 256 records."""
    with billing(10):
        pass
    program = f"""
        import pathlib, re
        (own := node("billing", store={str(tmp_path / "billing.db")!r})).start()
        def saved():
            return b"".join(path.read_bytes() for path in pathlib.Path({str(tmp_path)!r}).rglob("*.place"))
        for record in own.eventlog("BILLS").reader("printer"):
            time.sleep(0.15)
            if record.text == "4":
                until(lambda: re.search(rb":4\\b", saved()))
                {end}
    """
    run(program, status=3)
    assert unread(billing) == [4, 5, 6, 7, 8, 9]


def test_two_loops_with_one_name_are_told(billing, caplog):
    with billing(3) as log:
        first, second = log.reader("printer"), log.reader("printer")
        assert next(second) == next(first)
    assert sum("two loops" in message for message in caplog.messages) == 1


def test_a_long_wait_for_copies_says_why(lan, caplog):
    receipt = lan.node("writer").eventlog("BILLS").append("one")
    waiting = lan.spawn(receipt.wait)
    lan.run_for(30)
    (warning,) = caplog.messages
    assert "1 of 2 copies" in warning
    lan.node("keeper").eventlog("BILLS")
    lan.run_until(lambda: waiting.finished)


def test_a_long_wait_for_a_majority_says_why(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr("zyre.eventlog.log.SILENCE", 0.05)
    with zyre.Node("voter", store=tmp_path / "voter.db", interface="lo", port=0) as node:
        log = node.eventlog("ORDERS", order="agreed", size=3)

        def wait():
            with pytest.raises(zyre.NodeStopped):
                log.append("one").wait_agreed()

        in_threads(wait, lambda: (until(lambda: "is not agreed" in caplog.text), node.stop(0.5)))
