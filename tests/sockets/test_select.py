import asyncio
import math
import os
import selectors
import signal
import socket as plain
import threading

import pytest
import trio

from tests.support.patience import PATIENCE
from zyre.sockets import Event, Message, Socket, WrongUse, aproxy, aselect, select


def test_ready_sources_are_returned(pair):
    a, b = pair("pair", "pair")
    assert select(a, b, timeout=0) == []
    a.send("x")
    assert select(a, b) == [b]
    b.send("y")
    assert select(b, a) == [b, a]
    assert b.recv() == Message("x")
    assert select(b, a) == [a]


def test_it_waits_for_any_of_several_sources(endpoint, pair, parked, start):
    push, pull = pair("push", "pull", endpoint)
    near, far = plain.socketpair()
    read, write = os.pipe()
    event, other = Event(), threading.Event()
    sources = [pull, near, event, other] + ([] if os.name == "nt" else [read])  # Windows waits for sockets only
    try:
        for source, make_ready, take_back in [
            (pull, lambda: push.send("x"), pull.recv),
            (near, lambda: far.send(b"x"), lambda: near.recv(9)),
            (read, lambda: os.write(write, b"x"), lambda: os.read(read, 9)),
            (event, event.set, event.clear),
            (other, other.set, other.clear),
        ]:
            if source not in sources:
                continue
            result = start(select, *sources)
            parked.wait()
            make_ready()
            assert result() == [source]
            take_back()
        event.set()
        other.set()  # ends the helper thread that waits for it
    finally:
        for each in (near, far):
            each.close()
        os.close(read)
        os.close(write)


def test_the_time_is_over(pair):
    assert select(*pair("push", "pull")[1:], Event(), timeout=0.01) == []


def test_closing_makes_it_ready(parked, start):
    socket = Socket("pull")
    result = start(select, socket, Event())
    parked.wait()
    socket.close()
    assert result() == [socket]
    assert select(socket) == [socket]


def test_the_helper_of_a_plain_event_is_shared_and_ends_with_it(start, parked):
    event = threading.Event()

    def helpers():
        return [thread for thread in threading.enumerate() if thread.name == "zyre-sockets-event"]

    for _ in range(3):
        assert select(event, timeout=0) == []
        assert select(event, timeout=0.001) == []
    (helper,) = helpers()
    event.set()
    helper.join(PATIENCE)
    assert not helpers()
    assert select(event) == [event]
    event.clear()
    result = start(select, event)
    parked.wait()
    event.set()
    assert result() == [event]


def test_a_signal_handler_may_set_the_event_that_its_thread_waits_for():
    """Regression test: the handler waited forever for the lock of the event, which its own thread held."""
    event = Event()
    before = signal.signal(signal.SIGTERM, lambda *_: event.set())
    try:
        with event._guard:
            signal.raise_signal(signal.SIGTERM)
        assert select(event) == [event]
    finally:
        signal.signal(signal.SIGTERM, before)


@pytest.mark.parametrize("timeout", [math.inf, 1e8])
def test_a_wait_may_be_longer_than_the_system_allows(timeout, parked, start):
    event = Event()
    result = start(lambda: select(event, timeout=timeout))
    parked.wait()
    event.set()
    assert result() == [event]


def test_events_that_only_tasks_can_wait_for():
    for event in (asyncio.Event(), trio.Event()):
        with pytest.raises(WrongUse, match=r"use zyre\.sockets\.Event"):
            select(event)


def test_other_peoples_selectors(endpoint, pair):
    """The rule of fileno(): check ``readable`` before waiting, and receive until it is False."""
    push, pull = pair("push", "pull", endpoint)
    received = []
    with selectors.DefaultSelector() as selector:
        selector.register(pull, selectors.EVENT_READ)
        for number in range(50):
            push.send(str(number))
            while len(received) <= number:
                while pull.readable:
                    received.append(pull.recv_string())
                if len(received) <= number:
                    assert selector.select(PATIENCE)
    assert received == [str(number) for number in range(50)]


def test_in_tasks(pair, start):
    push, pull = pair("push", "pull")
    event = Event()

    async def main():
        push.send("x")
        assert await aselect(pull, event) == [pull]
        pull.recv()
        setting = start(event.set)
        assert await aselect(pull, event) == [event]
        setting()
        event.clear()

    asyncio.run(main())
    trio.run(main)


async def test_a_task_cannot_wait_for_a_descriptor():
    """Regression test: the task never noticed that the descriptor was readable."""
    near, far = plain.socketpair()
    with near, far, Socket("pull") as pull, Socket("push") as push:
        with pytest.raises(WrongUse, match="not for <socket"):
            await aselect(pull, near)
        with pytest.raises(WrongUse, match="sockets and events"):
            await aproxy(pull, push, until=near)


async def test_in_tasks_it_waits(pair):
    push, pull = pair("push", "pull")
    waiting = asyncio.create_task(aselect(pull, Event()))
    await asyncio.sleep(0)
    assert not waiting.done()
    await push.asend("x")
    assert await waiting == [pull]


@pytest.mark.parametrize("made", [Event, threading.Event])
def test_an_event_that_is_set_already(made):
    event = made()
    event.set()
    assert select(event) == [event]
