"""After a fork, existing nodes belong to the parent, and the child can create its own."""

import os
import signal

import pytest

import zyre
from tests.lifecycle.programs import Program
from tests.peers.harness import unused_port
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE
from zyre import Exit, Whisper

pytestmark = [
    pytest.mark.lan,
    pytest.mark.not_on_windows("has no fork"),
    pytest.mark.slow,
]

FORKED = """
import os, warnings
warnings.simplefilter("ignore")  # a fork with threads is warned of, and is what this is about
with node() as n:
    while not n.peers: n.recv()
    headers = n.headers
    if os.fork() == 0:
        {child}
    else:
        say(os.wait()[1])
        for event in n:
            if isinstance(event, zyre.Whisper):
                n.whisper(event, *event.content)
"""

CHILDREN = {
    "ends at once": "os._exit(0)",
    "ends with its atexit": "sys.exit(0)",
    "leaves the with": "pass",
    "stops the parent's node": "n.stop(); sys.exit(0)",
    "drops the parent's node": "import gc; n = None; gc.collect(); sys.exit(0)",
    "uses it": """
        for name, verb in dict(
            start=n.start, recv=n.recv, recv_nowait=n.recv_nowait, join=lambda: n.join('G'),
            ask=lambda: n.ask('G', 'x'), shout=lambda: n.shout('G', 'x'), whisper=lambda: n.whisper('0' * 32),
            iterate=lambda: list(n),
            request=lambda: n.request('0' * 32, 'x'), stream=lambda: list(n.stream()),
            peers=lambda: n.peers, groups=lambda: n.groups, peer_groups=lambda: n.peer_groups,
            peers_in=lambda: n.peers_in('G'), leader=lambda: n.leader('G'), statistics=n.statistics,
            headers=lambda: n.headers, kept_headers=lambda: headers['x'], endpoint=lambda: n.endpoint,
            fates=lambda: n.fates('0' * 32), diagnose=lambda: n.diagnose(0.1), fileno=n.fileno,
            members=lambda: n.group('G').members, leader_now=lambda: n.group('G').leader_now,
            size=lambda: len(n.group('G')), changes=lambda: n.group('G').changes(),
            next_leader=lambda: n.group('G').leader(0), gossip=lambda: n.gossip_bind('inproc://x'),
            clock=lambda: n.clock, files=lambda: n.files, state=lambda: n.state('G'),
        ).items():
            try:
                verb()
            except zyre.ForkedNodeError as error:
                assert "create a Node here" in str(error)
            else:
                os._exit(1)
        assert n.name == "there" and n.uuid
        n.stop()
        sys.exit(0)""",
    "asks it": """
        import asyncio
        async def uses():
            verbs = (a.recv, lambda: a.whisper('0' * 32), lambda: a.request('0' * 32, 'x'))
            for verb in verbs:
                try:
                    await verb()
                except zyre.ForkedNodeError:
                    pass
                else:
                    os._exit(1)
            await a.stop()
        a = zyre.AsyncNode.on_host(n._host, zyre.NodeConfig())
        asyncio.run(uses())
        sys.exit(0)""",
    "has one of its own": """
        with node("child") as own:
            met(own)
            own.whisper(own.peers.named("here")[0], "from the child")
        sys.exit(0)""",
}


@pytest.mark.full
@pytest.mark.parametrize("child", CHILDREN.values(), ids=CHILDREN)
def test_the_parent_is_not_affected(child):
    with Program(FORKED.format(child=child)) as program:
        parent = program.met().peer
        if "child" in child:
            program.let_go("child")
        assert program.line() == "0"
        for number in range(100):
            assert program.node.whisper(parent, str(number))
            assert expect(program.node, Whisper, peer=parent).content == (b"%d" % number,)
        assert parent in program.node.peers
        program.interrupt()
        assert expect(program.node, Exit, peer=parent).reason == "left"


def test_a_service_may_fork():
    """A service forks in its own thread while other threads work. The child receives no requests."""
    with Program(
        """
        import os, warnings
        warnings.simplefilter("ignore")
        n = node()
        @n.service("fork")  # before the start, or it could be asked too early
        def fork(request):
            child = os.fork()
            if not child:
                try:
                    n.request(request.peer, "x")
                except zyre.ForkedNodeError:
                    os._exit(0)
                os._exit(1)
            return str(os.waitpid(child, 0)[1])
        with n:
            for event in n: pass
        """
    ) as program:
        there = program.met().peer
        for _ in range(5):
            assert program.node.request(there, "fork", timeout=PATIENCE).content == (b"0",)


def test_the_child_can_start_its_own_node():
    with Program(FORKED.format(child=CHILDREN["has one of its own"])) as program:
        child = program.met("child").peer
        program.node.join("MET")
        assert expect(program.node, Whisper, peer=child).content == (b"from the child",)
        assert expect(program.node, Exit, peer=child).reason == "left"
        assert program.line() == "0"


@pytest.mark.full
def test_a_node_created_before_the_fork_can_start_after_it():
    """Servers fork their workers like this. The child must not use the engine of its parent."""
    with Program(
        """
        import os, warnings
        warnings.simplefilter("ignore")
        other = node("other"); other.start()
        n = node("child")
        if os.fork() == 0:
            with n:
                while len(n.peers) < 2: n.recv()
                met(n)
                n.whisper(n.peers.named("here")[0], "started")
            sys.exit(0)
        os.wait()
        other.stop()
        """
    ) as program:
        child = program.met("child").peer
        program.node.join("MET")
        assert expect(program.node, Whisper, peer=child).content == (b"started",)
        assert program.end() == 0
        assert program.errors == ""
        until(lambda: not program.node.peers)


def test_a_worker_keeps_nothing_of_a_killed_node(port, tmp_path):
    """Peers learn of the crash, and the service starts again while the worker still runs."""
    options = {"store": str(tmp_path / "store.db"), "port": unused_port(), "interface": "lo"}
    with Program(
        f"""
        import os, time, warnings
        warnings.simplefilter("ignore")
        with node(store={options["store"]!r}, config=zyre.NodeConfig(peer_port={port})) as n:
            while not n.peers: n.recv()
            if (worker := os.fork()) == 0:
                say("forked")
                time.sleep(300)
            say(worker)
            time.sleep(300)
        """
    ) as program:
        peer = program.met().peer
        said = {program.line(), program.line()}
        (worker,) = said - {"forked"}
        try:
            os.kill(program.pid, signal.SIGKILL)
            assert expect(program.node, Exit, peer=peer).reason == "crashed"
            with zyre.Node(config=zyre.NodeConfig(peer_port=port), **options) as again:
                assert again.uuid == peer
        finally:
            os.kill(int(worker), signal.SIGKILL)
