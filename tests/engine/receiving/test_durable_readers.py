"""A durable message is confirmed only by the thread or task that got it, in the real and the simulated event queue."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import trio

from tests.engine.receiving.test_event_queue import durable_message, event_queue
from tests.support.patience import PATIENCE
from zyre.config import Limits
from zyre.sim.unread_events import SimEventQueue


class Inbox:
    """A queue with two durable messages of one sender."""

    def __init__(self, is_simulated):
        self._taken = []
        messages = [durable_message(number) for number in (1, 2)]
        if is_simulated:
            self.queue = SimEventQueue(Limits(), time.monotonic, None, lambda is_full: None, self._taken.append)
            self.queue.put(messages)
        else:
            self.queue = event_queue()
            for message in messages:
                self.queue.put_durable(message, self._taken.append)

    def read(self):
        return (event := self.queue.poll()) and event.number

    def read_and_fail(self):
        self.read()
        raise SystemExit

    @property
    def confirmed(self):
        return [event.number for event in self._taken]


@pytest.fixture(params=[False, True], ids=["real", "simulated"])
def inbox(request):
    return Inbox(request.param)


def test_other_threads_neither_confirm_a_message_nor_cover_it_with_a_later_one(inbox):
    has_read, may_go_on = threading.Event(), threading.Event()

    def slow_reader():
        inbox.read()
        has_read.set()
        may_go_on.wait(PATIENCE)
        inbox.read()

    with ThreadPoolExecutor() as pool:
        pool.submit(slow_reader)
        assert has_read.wait(PATIENCE)
        assert (inbox.read(), inbox.read()) == (2, None)
        inbox.queue.finish()
        assert inbox.confirmed == []
        may_go_on.set()
    assert inbox.confirmed == [1, 2]


def test_another_task_confirms_nothing_and_gets_the_message_of_a_cancelled_one(inbox):
    async def slow_reader():
        inbox.read()
        await asyncio.sleep(PATIENCE)

    async def main():
        task = asyncio.create_task(slow_reader())
        await asyncio.sleep(0)
        assert (inbox.read(), inbox.read(), inbox.confirmed) == (2, None, [])
        task.cancel()
        await asyncio.wait([task])
        assert (inbox.read(), inbox.confirmed) == (1, [])
        assert (inbox.read(), inbox.confirmed) == (None, [1, 2])

    asyncio.run(main())


def in_thread(function):
    (thread := threading.Thread(target=function)).start()
    thread.join()


def in_pool(function):
    with ThreadPoolExecutor() as pool:
        pool.submit(function)


def in_task_of(run):
    def in_task(function):
        async def main():
            function()

        try:
            run(main)
        except SystemExit:
            return

    return in_task


PLACES = [in_thread, in_pool, in_task_of(lambda main: asyncio.run(main())), in_task_of(trio.run)]


@pytest.mark.parametrize("run", PLACES)
def test_a_reader_that_has_returned_has_processed_its_message(inbox, run):
    run(inbox.read)
    assert (inbox.read(), inbox.confirmed) == (2, [1])


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
@pytest.mark.parametrize("run", PLACES)
def test_the_message_of_a_reader_that_has_failed_goes_to_the_next(inbox, run):
    run(inbox.read_and_fail)
    inbox.queue.finish()
    assert (inbox.read(), inbox.confirmed) == (1, [])
    assert (inbox.read(), inbox.confirmed) == (2, [1])
