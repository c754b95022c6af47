"""With ZYRE_PROCESS_HOOKS=off, zyre leaves its process alone, and a program that stops its nodes loses nothing."""

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.process.programs import run
from tests.support.nodes import expect

pytestmark = pytest.mark.slow

OFF = {"ZYRE_PROCESS_HOOKS": "off"}
#: Notes each function that zyre registers for a fork or for the end of the program.
WATCH_HOOKS = """
import asyncio, atexit, zmq
hooks = []
def watch(module, name):
    def note(*arguments, **keywords):
        if sys._getframe(1).f_globals["__name__"].startswith("zyre"): hooks.append(name)
        return register(*arguments, **keywords)
    if register := getattr(module, name, None): setattr(module, name, note)
watch(os, "register_at_fork"), watch(atexit, "register"), watch(threading, "_register_atexit")
before = snapshot()
"""
WORK = """
import zyre, zyre.sockets
from zyre.process.limits import raise_open_limit
with node("camera") as camera, node("screen") as screen, zyre.sockets.Socket("push"):
    threading.Thread(target=screen.run, daemon=True).start()
    peer = camera.wait_for("screen")
    for _ in range(300): camera.whisper(peer, bytes(100_000))
    camera.state("ALL")["light"] = "on"
    until(lambda: screen.state("ALL").get("light") == "on")
    raise_open_limit(1 << 20)
    print(bool(changes_since(before)), bool(hooks))
"""
RECORDS = "[record.text for record in log.read('beginning').at_hand()]"


def opening_stores(folder):
    return f"""
        import logging; logging.disable(logging.WARNING)  # of messages that nobody receives
        there = node(store={str(folder / "messages")!r})
        there.start()
        state, log = there.state("ALL", store={str(folder / "state")!r}), there.eventlog("ALL")
        """


@pytest.fixture
def here():
    with zyre.Node("here", port=(port := unused_port()), interface="lo") as node:
        yield node, port


def test_nothing_is_changed_or_registered():
    assert run(WATCH_HOOKS, WORK) == ["True True"]
    assert run(WATCH_HOOKS, WORK, **OFF) == ["False False"]


def test_the_switch_can_be_set_after_the_import():
    program = "import zyre; os.environ['ZYRE_PROCESS_HOOKS'] = 'off'; before = snapshot()"
    (line,) = run(WATCH_HOOKS, program, WORK)
    assert line.split()[0] == "False"


def test_a_misspelt_value_is_refused(monkeypatch):
    monkeypatch.setenv("ZYRE_PROCESS_HOOKS", "of")
    with pytest.raises(zyre.InvalidConfig, match="ZYRE_PROCESS_HOOKS is 'of'; choose from: on, off"):
        zyre.Node(port=0, interface="lo").start()


def test_the_last_messages_and_writes_of_a_stopped_node_arrive(here):
    node, port = here
    state = node.state("ALL")
    program = """
        with node() as there:
            there.state("ALL")["light"] = "on"
            for number in range(1000): there.whisper(there.wait_for("here"), str(number))
        """
    run(program, port=port, **OFF)
    assert [expect(node, zyre.Whisper).text for _ in range(1000)] == list(map(str, range(1000)))
    expect(node, zyre.Exit, name="there")
    assert state["light"] == "on"


def test_a_program_that_forgets_to_stop_ends_and_keeps_its_stores(tmp_path):
    opening = opening_stores(tmp_path)
    run(opening, "state['light'] = 'on'; log.append('begin')", **OFF)
    assert run(opening, f"print(state['light'], *{RECORDS}); there.stop()", **OFF) == ["on begin"]


@pytest.mark.not_on_windows("has no fork")
def test_forked_workers_can_start_nodes_beside_that_of_their_parent():
    """As in gunicorn with --preload."""
    program = """
        template = node("worker")
        with node("parent") as parent:
            for _ in range(2):
                if os.fork() == 0:
                    with template:
                        template.whisper(template.wait_for("parent"), "hello")
                    sys.exit()
            import zyre
            whispers = parent.stream().of(zyre.Whisper)
            print(len({next(whispers).peer for _ in range(2)}), os.wait()[1], os.wait()[1])
        """
    assert run(program, **OFF) == ["2 0 0"]


@pytest.mark.not_on_windows("has no fork")
@pytest.mark.parametrize("child_ends", ["sys.exit()", "there.stop(); sys.exit()"])
def test_the_end_of_a_forked_child_leaves_the_stores_of_its_parent_whole(child_ends, tmp_path):
    opening = opening_stores(tmp_path)
    program = f"""
        state["before"] = 1; log.append("before"); there.shout("ALL", "before", mode="durable")
        if os.fork() == 0: {child_ends}
        os.wait()
        state["after"] = 2; log.append("after"); there.shout("ALL", "after", mode="durable")
        files = os.listdir({str(tmp_path)!r})
        there.stop()
        print("messages-wal" in files)
        """
    assert run(opening, program, **OFF) == ["True"]
    assert run(opening, f"print(*sorted(state), *{RECORDS}); there.stop()", **OFF) == ["after before before after"]


@pytest.mark.not_on_windows("cannot handle SIGTERM")
def test_the_exit_of_a_signal_handler_ends_the_program_in_the_middle_of_a_job():
    program = """
        import logging; logging.disable(logging.WARNING)  # of the unfinished job
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
        with node() as worker:
            jobs = worker.jobs("ALL")
            jobs.put("task")
            jobs.work(lambda job: signal.raise_signal(signal.SIGTERM))
        """
    run(program, status=7, **OFF)


def test_the_command_ignores_the_switch_of_a_host_that_has_started_it():
    program = """
        from zyre.cli import main
        from zyre.process.switch import hooks_are_on
        try: main()
        finally: print(hooks_are_on())
        """
    assert run("sys.argv[1:] = ['--version']", program, **OFF)[-1] == "True"
