"""The sockets of ``zyre.sockets``. Their counterparts are ``socket.socket``, and ``queue.Queue`` for several readers.
They call no function of the program, so none can hang or raise an exception."""

import gc
import os
import signal
import time

import pytest

from tests.lifecycle.programs import Program
from tests.process.programs import run
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, until
from tests.support.patience import PATIENCE
from zyre import sockets


@pytest.fixture
def pair():
    with sockets.Socket("pull") as receiver, sockets.Socket("push") as sender:
        sender.connect(receiver.bind("tcp://127.0.0.1:*"))
        yield sender, receiver


def test_threads_share_the_messages_and_all_end_with_the_socket(pair):
    sender, receiver = pair
    seen = []

    def read():
        seen.extend(int(message[0]) for message in receiver)

    def write():
        for number in range(200):
            sender.send(str(number))
        until(lambda: len(seen) == 200)
        receiver.close()

    in_threads(read, read, write)
    assert sorted(seen) == list(range(200))


@pytest.mark.parametrize("loop", LOOPS)
async def test_tasks_share_the_messages_that_a_cancelled_one_has_left(loop, pair):
    sender, receiver = pair
    await loop.cancelled_when(receiver.arecv, lambda: receiver._waiters)
    write = lambda: [sender.send(text) for text in "ab"]  # noqa: E731
    *texts, _ = await loop.together(receiver.arecv_string, receiver.arecv_string, lambda: loop.later(write))
    assert sorted(texts) == ["a", "b"]


@pytest.mark.slow
@pytest.mark.not_on_windows("has no os.fstat for sockets")
@pytest.mark.parametrize("call", ["poll", "select"])
def test_a_socket_that_is_closed_while_a_thread_begins_to_wait_raises_socket_closed(call):
    program = f"""
        import select
        if {call == "select"}:
            del select.poll  # as on Windows
        import zyre
        from zyre import sockets
        from zyre.sockets.waiting import ThreadWaiter
        def is_closed(descriptor):
            try:
                os.fstat(descriptor)
            except OSError:
                return True
        def close_and_park(waiter, descriptors, timeout, park=ThreadWaiter.park):
            receiver.close()
            until(lambda: is_closed(descriptors[0]))  # libzmq does that in its own thread
            return park(waiter, descriptors, timeout)
        ThreadWaiter.park = close_and_park
        receiver = sockets.Socket("pull")
        try:
            receiver.recv()
        except zyre.SocketClosed:
            print("closed")
    """
    assert run(program) == ["closed"]


def test_an_iterator_keeps_its_socket_and_a_dropped_socket_warns():
    with sockets.Socket("push") as sender:
        receiver = sockets.Socket("pull")
        sender.connect(receiver.bind("tcp://127.0.0.1:*"))
        messages = [iter(receiver)]
        del receiver
        gc.collect()
        sender.send("a")
        assert next(messages[0]) == (b"a",)
        with pytest.warns(ResourceWarning, match="unclosed"):  # noqa: PT031
            messages.clear()
            gc.collect()


@pytest.mark.slow
def test_sys_exit_sends_the_last_message(pair):
    _, receiver = pair
    program = f"""
        from zyre import sockets
        with sockets.Socket("push") as sender:
            sender.connect({str(receiver.bind("tcp://127.0.0.1:*"))!r})
            sender.send("last")
            sys.exit(3)
    """
    run(program, status=3)
    assert receiver.recv_string(PATIENCE) == "last"


@pytest.mark.slow
@pytest.mark.not_on_windows("has no SIGSTOP")
def test_a_message_that_arrives_during_a_pause_is_no_timeout():
    code = """
        from zyre import sockets
        with sockets.Socket("pull") as receiver:
            say(receiver.bind("tcp://127.0.0.1:*"))
            say(receiver.recv_string())
            say(receiver.recv_string(timeout=1.0))
    """
    with Program(code) as program, sockets.Socket("push") as sender:
        sender.connect(program.line())
        sender.send("first")
        assert program.line() == "first"
        time.sleep(0.1)
        os.kill(program.pid, signal.SIGSTOP)
        sender.send("sent in time")
        time.sleep(1.5)
        os.kill(program.pid, signal.SIGCONT)
        assert program.line() == "sent in time"
