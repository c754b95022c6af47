"""However a program ends, it ends quickly and without warnings, and its peers receive the goodbye."""

import re
import signal

import pytest

from tests.lifecycle.programs import Program
from tests.support.nodes import DeafPeer, expect
from tests.support.patience import tolerance
from tests.support.seeds import seeds
from zyre import Exit, Whisper

pytestmark = pytest.mark.lan

NOBODY_STOPPED = {
    "a node": "n = node(); n.start(); met(n)",
    "a node in a thread that waits": """
        import threading
        n = node(); n.start()
        threading.Thread(target=n.run, daemon=True).start()
        met(n)
        """,
    "three nodes": """
        nodes = [node(name) for name in ("there", "two", "three")]
        for n in nodes: n.start()
        met(*nodes)
        """,
    "a node with a large message under way": """
        n = node(); n.start(); met(n)
        n.whisper(list(n.peers)[0], b"x" * (1 << 20))
        """,
    "a node in a function that has returned": """
        def visit():
            n = node(); n.start(); met(n)
            n.whisper(list(n.peers)[0], b"x" * (1 << 20))
        visit()
        """,
    "a node in a cycle": """
        n = node(); n.start()
        @n.on(zyre.Enter)
        def handler(event, n=n): pass
        met(n)
        """,
    "an iterator": "n = node(); n.start(); it = iter(n); next(it); met(n)",
    "a node on asyncio": """
        import asyncio
        async def main():
            global n
            n = node(kind=zyre.AsyncNode)
            await n.start()
            while not n.peers_in("MET"): await n.recv()
        asyncio.run(main())
        """,
    "a node on trio": """
        import trio
        async def main():
            global n
            n = node(kind=zyre.AsyncNode)
            await n.start()
            while not n.peers_in("MET"): await n.recv()
        trio.run(main)
        """,
    "an exit with a status": "n = node(); n.start(); met(n); sys.stdin.close(); sys.exit(0)",
}


@pytest.mark.full
@pytest.mark.parametrize("code", NOBODY_STOPPED.values(), ids=NOBODY_STOPPED)
def test_a_program_may_end_without_stopping_its_node(code):
    with Program(code) as program:
        program.let_go()
        assert expect(program.node, Exit, name="there").reason == "left"
        assert program.end() == 0
        assert (program.output, program.errors) == ("", "")
        print(f"ended {program.took:.2f} s after its goodbye")


@pytest.mark.slow
def test_last_messages_arrive():
    with Program(
        """
        n = node(); n.start(); met(n)
        for number in range(1000): n.whisper(list(n.peers)[0], str(number))
        """
    ) as program:
        program.let_go()
        for number in range(1000):
            assert expect(program.node, Whisper).content == (b"%d" % number,)
        assert expect(program.node, Exit).reason == "left"
        assert program.end() == 0
        assert program.errors == ""


@pytest.mark.full
@pytest.mark.parametrize("sign", ["a closed connection", pytest.param("silence", marks=pytest.mark.full)])
def test_the_goodbye_to_a_peer_that_has_just_ended_does_not_delay_the_exit(sign):
    """libzmq tried to deliver it for the whole timeout of ``stop``."""
    with (
        Program(
            f"""
        n = node(config=zyre.NodeConfig(timing=zyre.Timing(verify={tolerance(0.25)}))); n.start()
        peer = n.wait_for("deaf")
        record = n._host.machine.directory.by_id[peer.uuid]
        say("ready")
        while record.verified_at == float("inf"): time.sleep(0.001)  # the first of two test connections is refused
        n.join("G")
        n.stop(timeout=1000)
        """
        ) as program,
        DeafPeer(program.met().address) as deaf,
    ):
        assert program.line() == "ready"
        deaf._inbox.close(0)
        if sign != "silence":
            deaf._outbox.close(0)
        assert (program.end(), program.errors) == (0, "")


@pytest.mark.full
def test_only_the_exception_is_printed():
    with Program("with node() as n:\n    met(n)\n    raise LookupError('mine')") as program:
        program.let_go()
        assert program.end() == 1
        assert program.errors.endswith("LookupError: mine\n")
        assert program.errors.count("Traceback") == 1
        assert expect(program.node, Exit).reason == "left"


INTERRUPTED = {
    "recv": "with node() as n:\n    n.recv(); say('ready')\n    while True: n.recv()",
    "for event in node": "with node() as n:\n    for event in n: say('ready')",
    "stream": "with node() as n:\n    for event in n.stream().idle(100): say('ready')",
    "run": "with node() as n:\n    n.on(zyre.Enter)(lambda event: say('ready'))\n    n.run()",
    "recv without with": "n = node(); n.start(); n.recv(); say('ready')\nwhile True: n.recv()",
    # Python waits for such a thread, so the program went on until a second Ctrl-C.
    "a thread reads": """
import threading
n = node()
n.start()
def read():
    for event in n: say('ready')
threading.Thread(target=read).start()
threading.Event().wait(1000)
""",
    # Load the modules for requests in advance: Python's importer reports a Ctrl-C during an import.
    "request": """
import zyre.requests.outgoing_requests
with node() as n:
    peer = n.recv().peer
    say('ready')
    n.request(peer, 'slow', timeout=1000)
""",
    "ask": """
import zyre.requests.outgoing_requests
with node(groups=['G']) as n:
    while not n.peers_in('G'): n.recv()
    say('ready')
    for reply in n.ask('G', 'slow', timeout=1000): pass
""",
    "request on asyncio": """
import asyncio
async def main():
    async with node(kind=zyre.AsyncNode) as n:
        peer = (await n.recv()).peer
        say('ready')
        await n.request(peer, 'slow', timeout=1000)
asyncio.run(main())
""",
    "request on trio": """
import trio
async def main():
    async with node(kind=zyre.AsyncNode) as n:
        peer = (await n.recv()).peer
        say('ready')
        await n.request(peer, 'slow', timeout=1000)
trio.run(main)
""",
    "a stream on trio": """
import trio
async def main():
    async with node(kind=zyre.AsyncNode) as n:
        async for event in n.stream(): say('ready')
trio.run(main)
""",
    "asyncio.run": """
import asyncio
async def main():
    async with node(kind=zyre.AsyncNode) as n:
        async for event in n: say('ready')
asyncio.run(main())
""",
    "trio.run": """
import trio
async def main():
    async with node(kind=zyre.AsyncNode) as n:
        async for event in n: say('ready')
trio.run(main)
""",
}


@pytest.mark.full
@pytest.mark.parametrize("code", INTERRUPTED.values(), ids=INTERRUPTED)
def test_control_c(code):
    # Load the modules for requests in advance: Python reports an interrupted import.
    with Program(f"import zyre.requests.async_requests, zyre.requests.outgoing_requests\n{code}") as program:
        program.node.join("G")
        assert program.line() == "ready"
        program.met()  # or there would be no Exit
        program.interrupt()
        assert expect(program.node, Exit).reason == "left"
        assert program.end() in (-signal.SIGINT, 1)
        assert program.errors.rstrip("\n -+").endswith("KeyboardInterrupt")
        assert len(re.findall("^KeyboardInterrupt$", program.errors, re.MULTILINE)) == 1
        assert program.errors.count("Traceback") <= 3  # asyncio.run adds the cancellation to the traceback
        for noise in ("Exception ignored", "never retrieved", "Warning", "zyre-engine", "Fatal", "errors.WouldBlock"):
            # with the colon, because a line of source code may contain "raise WouldBlock"
            assert noise not in program.errors


BLOCKED = {
    "whisper": """
with n:
    while (event := n.recv()).name != 'deaf': pass
    say('ready')
    while True: n.whisper(event, bytes(1 << 20))
""",
    "whisper on trio": """
import trio
async def main():
    a = zyre.AsyncNode.on_host(n._host, config)
    async with a:
        while (event := await a.recv()).name != 'deaf': pass
        say('ready')
        while True: await a.whisper(event, bytes(1 << 20))
trio.run(main)
""",
}


@pytest.mark.full
@pytest.mark.parametrize("code", BLOCKED.values(), ids=BLOCKED)
def test_control_c_while_a_send_waits_for_room(code):
    begin = """
config = zyre.NodeConfig(timing=zyre.Timing(send_patience=1000), limits=zyre.Limits(link_messages=2))
n = node(config=config, extensions=()); n.start()
say(n.endpoint)
"""
    with Program(begin + code) as program:
        met = program.met()
        program.line()
        with DeafPeer(met.address):
            assert program.line() == "ready"
            program.interrupt()
            assert program.end() in (-signal.SIGINT, 1)
            assert len(re.findall("^KeyboardInterrupt$", program.errors, re.MULTILINE)) == 1


@pytest.mark.slow
@pytest.mark.parametrize("number", seeds(range(5)))
def test_control_c_at_any_moment(number):
    """Even while it starts, sends or stops, the program ends and nothing hangs."""
    with Program(
        """
        while True:
            say("another life")
            with node() as n:
                n.stream().idle(0.001).take(1)
                n.join("G"); n.shout("G", "x"); n.leave("G")
        """
    ) as program:
        # Not in the first life, which loads modules: Python loses an interrupt in callbacks of its import system.
        for _ in range(2 + number * 30):
            program.line()
        program.interrupt()
        assert program.end() in (-signal.SIGINT, 1)
        assert "KeyboardInterrupt" in program.errors


@pytest.mark.slow
def test_control_c_in_the_middle_of_opening_a_socket():
    """libzmq then has a socket that Python does not know, and would wait until it is closed."""
    with Program(
        """
        import zmq
        class Interrupted(zmq.Socket):
            def __init__(self, *arguments, **options):
                super().__init__(*arguments, **options)
                raise KeyboardInterrupt
        zmq.Context._socket_class = Interrupted
        with node(): pass
        """
    ) as program:
        assert program.end() in (-signal.SIGINT, 1)
        assert "\nKeyboardInterrupt\n" in program.errors


@pytest.mark.full
def test_missing_threads_at_exit_cause_no_warning():
    """A program that is ending cannot start threads."""
    with Program(
        """
        import threading, atexit
        n = node(); n.start(); met(n)
        def refuse(self):
            raise RuntimeError("can't create new thread at interpreter shutdown")
        threading.Thread.start = refuse
        """
    ) as program:
        program.let_go()
        assert expect(program.node, Exit).reason == "left"
        assert program.end() == 0
        assert program.errors == ""


@pytest.mark.full
def test_a_program_may_stop_an_asynchronous_node_at_exit():
    with Program(
        """
        import asyncio, atexit, threading
        async def main():
            global n
            n = node(kind=zyre.AsyncNode)
            await n.start()
            while not n.peers_in("MET"): await n.recv()
        asyncio.run(main())
        def refuse(self):
            raise RuntimeError("can't create new thread at interpreter shutdown")
        @atexit.register
        def end():
            threading.Thread.start = refuse
            asyncio.run(n.stop())
        """
    ) as program:
        program.let_go()
        assert expect(program.node, Exit).reason == "left"
        assert program.end() == 0
        assert program.errors == ""
