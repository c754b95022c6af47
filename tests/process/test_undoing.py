"""After its last node has stopped, a process is as it was before the first one."""

import pytest

from tests.process.programs import run

pytestmark = pytest.mark.slow

BEFORE = """
import asyncio, zmq
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
before = snapshot()
import zyre
assert changes_since(before) == []
"""
IS_CHANGED = "'signal.signal' in changes_since(before)"

USES = {
    "a node": f"with node(): assert {IS_CHANGED}",
    "two nodes": f"""
        with node("first"):
            with node("second"): pass
            assert {IS_CHANGED}
        """,
    "one node after another": f"""
        for _ in range(2):
            with node(): assert {IS_CHANGED}
        """,
    "a node on asyncio": f"""
        async def main():
            async with node(kind="AsyncNode"): until(lambda: {IS_CHANGED})
        asyncio.run(main())
        """,
    "a node that another thread stops": """
        (started := node()).start()
        (thread := threading.Thread(target=started.stop)).start()
        thread.join()
        """,
    "a node in another thread": f"""
        def work():
            with node(): is_seen.wait()
        is_seen = threading.Event()
        (thread := threading.Thread(target=work)).start()
        until(lambda: "handler of signal 15" in changes_since(before) and {IS_CHANGED})
        is_seen.set()
        thread.join()
        """,
    "a dropped node": """
        node().start()
        until(lambda: not changes_since(before))
        """,
    "a start that fails": """
        try: node(config=zyre.NodeConfig(endpoint="tcp://192.0.2.1:5000")).start()
        except zyre.ZyreError: pass
        else: raise AssertionError
        """,
    "a socket": f"""
        import zyre.sockets
        with zyre.sockets.Socket("push"): assert {IS_CHANGED}
        """,
    "a gossip service": f"""
        import zyre.gossip
        with zyre.gossip.Gossip(): assert {IS_CHANGED}
        """,
    "shared data": """
        with node("first") as first, node("second") as second:
            first.state("ALL").update({str(number): "x" * 100 for number in range(2000)})
            until(lambda: len(second.state("ALL")) == 2000)
        """,
}
FLOOD = """
with node("camera") as camera, node("screen") as screen:
    threading.Thread(target=screen.run, daemon=True).start()
    peer, frame = camera.wait_for("screen"), bytes(100_000)
    until(lambda: all([camera.whisper(peer, frame) for _ in range(200)]) and "os._exit" in changes_since(before))
"""
LOW_LIMIT = """
import resource, zyre
from zyre.process.limits import raise_open_limit
def limit(): return resource.getrlimit(resource.RLIMIT_NOFILE)[0]
def set_limit(soft): resource.setrlimit(resource.RLIMIT_NOFILE, (soft, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
set_limit(200)
"""


@pytest.mark.parametrize("use", USES)
def test_nothing_stays_changed(use):
    assert run(BEFORE, USES[use], "print(changes_since(before))") == ["[]"]


def test_a_site_leaves_the_loggers_of_the_programs_own_web_server_alone(tmp_path):
    (tmp_path / "index.html").write_text("<!doctype html><title>Menu</title>")
    libraries = """
        import logging, urllib.request, uvicorn, zyre.web
        logging.basicConfig(level=logging.INFO, stream=sys.stdout, format="%(name)s")
        logging.getLogger("zyre").setLevel(logging.ERROR)
        logging.getLogger("uvicorn.access").addHandler(logging.NullHandler())
        """
    program = f"""
        with node() as host, zyre.web.serve(host, {str(tmp_path)!r}) as site:
            urllib.request.build_opener(urllib.request.ProxyHandler({{}})).open(site.url).close()
            logging.getLogger("uvicorn.access").info("a request to the program's own server")
        print(changes_since(before))
        """
    assert run(libraries, BEFORE, program) == ["uvicorn.access", "[]"]


@pytest.mark.only_on_linux("batches large frames only in shared memory")
def test_os_exit_is_given_back_after_a_flood():
    assert run(BEFORE, FLOOD, "print(changes_since(before))") == ["[]"]


@pytest.mark.not_on_windows("has no fork")
def test_a_forked_child_gets_the_process_as_it_was():
    program = """
        with node():
            if os.fork() == 0:
                print(changes_since(before), flush=True)
                os._exit(0)
            os.wait()
        """
    assert run(BEFORE, program) == ["[]"]


def test_what_the_program_changes_while_a_node_runs_stays():
    program = """
        with node():
            signal.signal(signal.SIGTERM, print)
            of_zyre = signal.signal
            signal.signal = of_program = lambda *arguments: of_zyre(*arguments)
        assert signal.signal is of_program and signal.getsignal(signal.SIGTERM) is print
        signal.signal(signal.SIGTERM, repr)
        with node(): pass
        assert signal.signal is of_program and signal.getsignal(signal.SIGTERM) is repr
        print(changes_since(before))
        """
    assert run(BEFORE, program) == ["['handler of signal 15', 'signal.signal']"]


def test_a_mock_of_the_programs_tests_gets_the_programs_own_handler():
    program = """
        from unittest.mock import patch
        with patch("signal.signal") as mock, node():
            signal.signal(signal.SIGTERM, print)
        mock.assert_called_once_with(signal.SIGTERM, print)
        print(changes_since(before))
        """
    assert run("import zmq, unittest.mock; before = snapshot()", program) == ["[]"]


@pytest.mark.not_on_windows("has no limit for sockets")
@pytest.mark.parametrize(
    ("meanwhile", "afterwards"),
    [("pass", 200), ("set_limit(300)", 300), ("files = [os.dup(1) for _ in range(150)]", 800)],
    ids=["given back", "set by the program", "needed by the program"],
)
def test_the_limit_for_open_files(meanwhile, afterwards):
    program = f"""
        with node():
            assert raise_open_limit(400) and raise_open_limit(800) and limit() == 800
            {meanwhile}
        print(limit())
        """
    assert run(LOW_LIMIT, program) == [str(afterwards)]
