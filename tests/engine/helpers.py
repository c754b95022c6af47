"""Steps that several tests of the engine share."""

import errno
import operator
from unittest.mock import Mock

import zmq

import zyre
from tests.support.nodes import expect, until
from zyre.core.timers import NEVER
from zyre.engine.background_thread import Engine


def close_engine(engine):
    """Close the descriptors of an engine that has no users any more."""
    until(lambda: engine._thread is None, "the end of the engine thread")
    for each in (engine._selector, engine._wake_in, engine._wake_out):
        each.close()


def see_each_other(one, two):
    expect(one, zyre.Enter, peer=two.uuid)
    expect(two, zyre.Enter, peer=one.uuid)


def connect_stranger(context, node, keys=None, **options):
    """Return a socket that connects to a secured node, by default with new keys. ``options`` are the socket's."""
    stranger = context.socket(zmq.DEALER)
    stranger.curve_publickey, stranger.curve_secretkey = keys or zmq.curve_keypair()
    for name, value in {"linger": 0, "curve_serverkey": node.public_key.encode(), **options}.items():
        setattr(stranger, name, value)
    stranger.connect(node.endpoint)
    return stranger


def open_batch(node, peer):
    """Whisper until a batch opens, however slow the machine is. Return the number of messages."""
    sent = 0
    while peer not in node._host.sending.peer_batches:
        sent += node.whisper(peer, b"opening")
        assert sent < 100_000
    return sent


def full_disk(*arguments):
    raise OSError(errno.ENOSPC, "No space left on device")


def meet_all(*nodes):
    """Wait until each node knows all others."""
    for node in nodes:
        until(lambda node=node: len(node.peers) == len(nodes) - 1, "all are here")


class VirtualTime:
    """Stands in for the modules ``time`` and ``engine.clock``. It moves only if the test sets it or the code sleeps."""

    def __init__(self):
        self.at = 100.0

    def now(self):
        return self.at

    monotonic = time = now

    def thread_time(self):
        return 0.0

    def sleep(self, seconds):
        self.at += seconds

    def ring(self, alarm):
        """Go to the time of an alarm, and ring it as the engine does."""
        self.at, alarm.deadline = alarm.deadline, NEVER
        alarm.callback()


def instant_engine():
    """An engine without a thread. It makes all calls at once, and records the descriptors to watch."""
    return Mock(Engine, call_soon=operator.call, run_soon=operator.call)


def has_waiting_reader(node):
    """Whether a thread or task waits for events: at the socket, or at the queue if the engine was just reading."""
    event_queue = node._host.event_queue
    return event_queue.leader is not None or event_queue.is_waited_for
