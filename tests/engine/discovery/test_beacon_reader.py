"""Beacons are read at once on a quiet network, and in batches on a busy one."""

import socket
import threading
from contextlib import suppress

import pytest

from tests.engine.helpers import close_engine
from tests.support.nodes import until
from zyre.core.timers import NEVER
from zyre.engine.background_thread import Engine
from zyre.engine.discovery.beacon_reader import BeaconReception


class Station:
    """An engine that reads from two socket pairs. This class also takes the place of the driver and the beacon
    sockets."""

    def __init__(self):
        self.heard = []
        pairs = [socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in range(2)]
        self.mouths, self.receivers = zip(*pairs, strict=True)
        for receiver in self.receivers:
            receiver.setblocking(False)
        self.descriptors = tuple(receiver.fileno() for receiver in self.receivers)
        self.engine = Engine()
        self.beacon_reception = BeaconReception(self, threading.Lock(), 10, lambda callback: callback())
        self.engine.acquire(self.beacon_reception.alarm)
        self.engine.call(lambda: self.beacon_reception.open(self.engine, self))

    def receive(self, limit):
        taken = []
        for receiver in self.receivers:
            with suppress(BlockingIOError):
                for _ in range(limit):
                    taken.append(receiver.recv(100))
        return taken

    def keep_few(self, few):
        assert not few

    def on_datagrams(self, datagrams):
        self.heard += datagrams

    def in_engine(self, action):
        answers = []
        self.engine.call(lambda: answers.append(action()))
        return answers[0]

    def close(self):
        self.engine.call(self.beacon_reception.close)
        self.engine.release(self.beacon_reception.alarm)
        close_engine(self.engine)
        for each in (*self.mouths, *self.receivers):
            each.close()


@pytest.fixture
def station():
    made = Station()
    yield made
    made.close()


def pauses(station):
    """Send a beacon, and return whether reading pauses after it."""
    station.mouths[0].send(b"x")
    return station.in_engine(lambda: station.beacon_reception.alarm.deadline < NEVER)


@pytest.mark.slow
def test_everything_is_read_from_both_sockets_however_much_comes(station):
    for number in range(300):
        station.mouths[number % 2].send(b"x")
        if number % 7 == 0:
            until(lambda number=number: len(station.heard) > number - 10)
    until(lambda: len(station.heard) == 300)


def test_many_beacons_are_read_in_batches(station):
    assert not pauses(station)
    until(lambda: bool(pauses(station)))


def test_waiting_beacons_are_read_before_a_peer_counts_as_silent(station):
    until(lambda: bool(pauses(station)))

    def catch_up():
        station.beacon_reception._unwatch()
        station.beacon_reception.alarm.set(1e9)
        station.receive(1000)
        station.heard.clear()
        station.mouths[0].send(b"late")
        station.beacon_reception.catch_up()
        return len(station.heard)

    assert station.in_engine(catch_up) == 1


def test_nothing_is_read_after_close(station):
    station.engine.call(station.beacon_reception.close)
    station.mouths[0].send(b"x")
    for _ in range(5):
        station.engine.call(lambda: None)
    assert not station.heard
