"""Signal handlers that use a node, or raise an exception, at the worst moment: between two frames of a message."""

import asyncio
import os
import signal
import threading
from contextlib import suppress
from functools import partial

import pytest

import zyre
from tests.support.extensions import without
from tests.support.nodes import expect, is_waited_for, meeting, until
from tests.support.patience import PATIENCE
from zyre import sockets
from zyre.process import signals, users
from zyre.state.machine import StateMachine

pytestmark = pytest.mark.not_on_windows("has no SIGUSR1")


class Interrupted(Exception):
    """Raised by a signal handler, as a time limit does."""


def interrupt(*_):
    raise Interrupted


@pytest.fixture
def on_signal():
    before = signal.getsignal(signal.SIGUSR1)
    yield lambda handler: signal.signal(signal.SIGUSR1, handler)
    signal.signal(signal.SIGUSR1, before)


def signalled(call):
    """Return the function with a signal at the end of each call in the main thread."""

    def wrapper(*arguments):
        result = call(*arguments)
        if threading.current_thread() is threading.main_thread():
            signal.raise_signal(signal.SIGUSR1)
        return result

    return wrapper


def completed(call, *arguments):
    """Call a function, and go on for some instructions: Python looks for signals only at calls and loops."""
    result = call(*arguments)
    for _ in range(2):
        pass
    return result


#: Only ZeroMQ connections send a message frame by frame.
ZEROMQ = without("direct", "durable")


def signal_between_frames(node):
    senders = node._host.transport.dealers._senders
    for link, send in senders.items():
        senders[link] = signalled(send)


def test_an_interrupted_message_leaves_whole(on_signal):
    on_signal(interrupt)
    with meeting("alice", "bob", extensions=ZEROMQ) as (alice, bob):
        signal_between_frames(alice)
        for number in range(5):
            with pytest.raises(Interrupted):
                completed(alice.whisper, bob, "first", "second", str(number))
        on_signal(signal.SIG_IGN)
        alice.whisper(bob, "last")
        received = [expect(bob, zyre.Whisper).content for _ in range(6)]
        assert received == [(b"first", b"second", b"%d" % number) for number in range(5)] + [(b"last",)]


def test_an_interrupted_recv_loses_nothing(on_signal):
    on_signal(interrupt)
    with meeting("alice", "bob") as (alice, bob):
        transport = alice._host.transport
        transport.receive = signalled(transport.receive)
        contents = []
        for number in range(20):
            bob.whisper(alice, str(number))
            while len(contents) <= number:
                event = None
                with suppress(Interrupted):
                    event = alice.recv(PATIENCE)
                    for _ in range(2):  # see completed()
                        pass
                if isinstance(event, zyre.Whisper):
                    contents += event.content
        on_signal(signal.SIG_IGN)
        assert contents == [b"%d" % number for number in range(20)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "use",
    [
        lambda node: node.whisper(node.peers.named("bob")[0], "from the handler"),
        lambda node: node.shout("G", "from the handler"),
        lambda node: node.join("H"),
        lambda node: node.set_header("X-KEY", "value"),
        lambda node: node.statistics(),
        lambda node: node.peers.named("bob"),
        lambda node: node.recv(0),
        lambda node: node.stop(),
    ],
    ids=["whisper", "shout", "join", "set_header", "statistics", "peers", "recv", "stop"],
)
def test_a_handler_can_use_the_node(use, on_signal):
    with meeting("alice", "bob", groups=["G"]) as (alice, bob):
        called = []

        def handle(*_):
            if not called:
                called.append(threading.current_thread())
                with suppress(zyre.RecvTimeout):
                    use(alice)

        on_signal(handle)
        signal_between_frames(alice)
        completed(alice.whisper, bob, "interrupted")
        assert called == [threading.main_thread()]
        assert expect(bob, zyre.Whisper).content == (b"interrupted",)


def test_a_handler_can_use_a_service_that_it_interrupts(on_signal, monkeypatch):
    """The main thread held the lock of the service, and the handler waited for it forever."""
    with zyre.Node("alice", interface="lo", port=0, groups=["G"]) as alice:
        state = alice.state("G")
        on_signal(lambda *_: state.setdefault("by the handler", 1))
        monkeypatch.setattr(StateMachine, "before_sending", signalled(StateMachine.before_sending))
        completed(state.update, {"by the program": 2})
        on_signal(signal.SIG_IGN)
        assert dict(state) == {"by the handler": 1, "by the program": 2}


def test_a_handler_runs_while_the_program_waits_for_room(on_signal):
    """The lock is free then."""
    with meeting("alice", "bob") as (alice, _):
        on_signal(lambda *_: alice.stop())
        host = alice._host

        def interrupt_the_wait():
            until(lambda: is_waited_for(alice))
            os.kill(os.getpid(), signal.SIGUSR1)

        thread = threading.Thread(target=interrupt_the_wait)
        thread.start()
        with host._lock:
            host._full_links.wait(PATIENCE)
        thread.join()
        with pytest.raises(zyre.NodeStopped):
            alice.whisper(alice.uuid, "x")


def test_a_message_of_a_socket_leaves_whole(on_signal):
    on_signal(interrupt)
    with sockets.Socket("push") as push, sockets.Socket("pull") as pull:
        push.connect(pull.bind("tcp://127.0.0.1:*"))
        push.send(["a", "b"], timeout=PATIENCE)
        push._send_frame = signalled(push._send_frame)
        with pytest.raises(Interrupted):
            completed(push.send, ["c", "d"])
        on_signal(signal.SIG_IGN)
        push.send(["e"])
        assert [tuple(pull.recv(PATIENCE)) for _ in range(3)] == [(b"a", b"b"), (b"c", b"d"), (b"e",)]


class TestInstalled:
    """What other code sees of the wrappers."""

    @pytest.fixture(autouse=True)
    def install(self):
        signals.delay_handlers_for(self)
        yield
        users.remove_user(self)

    def test_handlers_are_shown_as_they_were_set(self, on_signal):
        on_signal(interrupt)
        assert signal.getsignal(signal.SIGUSR1) is interrupt
        assert on_signal(signal.SIG_DFL) is interrupt
        assert signal.getsignal(signal.SIGUSR1) is signal.SIG_DFL

    def test_an_event_loop_reports_a_signal_once(self):
        """Its handler does nothing: the loop learns of the signal through a descriptor."""
        seen = []
        sent = []

        def counted(send, *arguments):
            if threading.current_thread() is threading.main_thread():
                sent.append(1)
            return send(*arguments)

        async def main(alice, bob):
            loop = asyncio.get_running_loop()
            loop.add_signal_handler(signal.SIGUSR1, seen.append, 1)
            senders = alice._host.transport.dealers._senders
            former = dict(senders)
            for link, send in former.items():
                senders[link] = partial(counted, signalled(send))
            alice.whisper(bob, "first", "second")
            senders.update(former)
            deadline = loop.time() + PATIENCE
            while len(seen) < len(sent) and loop.time() < deadline:
                await asyncio.sleep(0.01)
            await asyncio.sleep(0.01)  # a second report would have arrived with the first
            loop.remove_signal_handler(signal.SIGUSR1)

        with meeting("alice", "bob", extensions=ZEROMQ) as (alice, bob):
            asyncio.run(main(alice, bob))
            signal.signal(signal.SIGUSR1, signal.SIG_IGN)
        assert len(seen) == len(sent) > 0

    @pytest.mark.slow
    def test_a_call_that_hangs_can_be_interrupted(self, on_signal, monkeypatch):
        """Such as a start on a disk that does not answer."""
        monkeypatch.setattr(signals, "_MAX_DELAY", 0.0)
        on_signal(interrupt)
        with meeting("alice", "bob", extensions=ZEROMQ) as (alice, bob):
            signal_between_frames(alice)
            with pytest.raises(Interrupted):
                completed(alice.whisper, bob, "first", "second")
            on_signal(signal.SIG_IGN)
