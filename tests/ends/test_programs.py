"""How whole programs end: their exit status, and signals."""

import os
import signal

import pytest

from tests.lifecycle.programs import Program

pytestmark = pytest.mark.not_on_windows("has no SIGTERM")

NO_WORKER = """
import zyre.jobs.service
zyre.jobs.service.PEER_TIMEOUT = 0.2
def main():
    global kept
    n = node()
    n.start()
    n.jobs("RENDER").put("hall")
    {}
"""
WITHOUT_BLOCK = {
    "global": NO_WORKER.format("kept = n") + "main()",
    "dropped": NO_WORKER.format("") + "main()",
    "forked": NO_WORKER.format("kept = n")
    + "import multiprocessing\n"
    + "child = multiprocessing.get_context('fork').Process(target=main)\n"
    + "child.start(); child.join(); sys.exit(child.exitcode)",
}


@pytest.mark.parametrize("how", WITHOUT_BLOCK)
def test_a_program_without_a_block_fails_if_work_is_lost(how):
    with Program(WITHOUT_BLOCK[how]) as program:
        assert program.end() == 1
        assert "zyre.Unfinished: 'there' has ended without finishing 1 job of 'RENDER'" in program.errors
        assert "Traceback" not in program.errors


def test_a_failing_program_still_flushes_its_files(tmp_path):
    code = WITHOUT_BLOCK["global"] + f"\nlog = open({str(tmp_path / 'log')!r}, 'w'); log.write('kept')"
    with Program(code) as program:
        assert program.end() == 1
    assert (tmp_path / "log").read_text() == "kept"


def test_a_program_without_a_block_finishes_its_callbacks():
    code = """
        n = node()
        n.start()
        n.subscribe("orders", lambda order: (time.sleep(0.02), say(order)))
        for order in range(50): n.publish("orders", order)
    """
    with Program(code) as program:
        assert (program.end(), program.errors, len(program.output.split())) == (0, "", 50)


THREADS = """
    with node() as n:
        n.subscribe("orders", lambda order: (time.sleep({pause}), say(order)))
        n.on(zyre.Enter)(lambda event: ([n.publish("orders", order) for order in range(50)], say("up")))
        n.run()
        say("run has returned")
"""
TASKS = """
    import asyncio
    async def save(order):
        await asyncio.sleep({pause})
        say(order)
    async def main():
        async with node(kind=zyre.AsyncNode) as n:
            n.subscribe("orders", save)
            @n.on(zyre.Enter)
            async def begin(event):
                for order in range(50): await n.publish("orders", order)
                say("up")
            await WAIT
    asyncio.run(main())
"""
WAITING = {
    "thread": THREADS,
    "task": TASKS.replace("WAIT", "n.run()"),
    "other task": TASKS.replace("WAIT", "asyncio.gather(n.run(), asyncio.sleep(1000))"),
}


def wait_until_up(program):
    lines = [program.line()]
    while lines[-1] != "up" and len(lines) < 60:
        lines.append(program.line())


@pytest.mark.parametrize("how", WAITING)
def test_sigterm_in_run_is_an_orderly_end(how):
    with Program(WAITING[how].format(pause=0.03)) as program:
        wait_until_up(program)
        os.kill(program.pid, signal.SIGTERM)
        assert (program.end(), program.errors, program.output.split()[-1]) == (0, "", "49")


@pytest.mark.parametrize("how", ["thread", "task"])
def test_ctrl_c_does_not_wait_for_callbacks(how):
    with Program(WAITING[how].format(pause=1000)) as program:
        wait_until_up(program)
        program.interrupt()
        assert program.end() != 0
        assert "with 49 more waiting" in program.errors
        assert "Unfinished" not in program.errors


def test_ctrl_c_ends_the_wait_of_a_program_without_a_block():
    code = """
        n = node()
        n.start()
        def hang(order):
            while not n._node_runtime.last_messages._ends: time.sleep(0.01)
            say("ending")
            time.sleep(1000)
        n.subscribe("orders", hang)
        n.publish("orders", 1)
    """
    with Program(code) as program:
        assert program.line() == "ending"
        program.interrupt()
        assert program.end() != 0
        assert "the callback hang" in program.errors
        assert "Traceback" not in program.errors


def test_a_second_sigterm_kills():
    code = """
        with node() as n:
            n.subscribe("orders", lambda order: time.sleep(1000))
            n.publish("orders", 1)
            n.on(zyre.Enter)(lambda event: say("up"))
            try:
                n.run()
            finally:
                say("ending")
    """
    with Program(code) as program:
        for line in ("up", "ending"):
            assert program.line() == line
            os.kill(program.pid, signal.SIGTERM)
        assert program.end() == -signal.SIGTERM


def test_run_leaves_a_handler_of_the_program_alone_and_removes_its_own():
    code = """
        import signal
        with node() as n:
            n.run(0.01)
            assert signal.getsignal(signal.SIGTERM) is signal.SIG_DFL
            signal.signal(signal.SIGTERM, lambda *_: (say("own"), n.stop()))
            signal.signal(signal.SIGALRM, lambda *_: signal.raise_signal(signal.SIGTERM))
            signal.setitimer(signal.ITIMER_REAL, 0.1)
            n.run()
            say("returned")
    """
    with Program(code) as program:
        assert (program.end(), program.output.split()) == (0, ["own", "returned"])


def test_a_child_that_is_forked_during_run_can_be_terminated():
    code = """
        import multiprocessing, warnings
        warnings.simplefilter("ignore")
        context = multiprocessing.get_context("fork")
        def fork(event):
            begun = context.Event()
            child = context.Process(target=lambda: (begun.set(), time.sleep(1000)))
            child.start(); begun.wait(); child.terminate(); child.join()
            say(child.exitcode)
            n.stop()
        with node() as n:
            n.on(zyre.Enter)(fork)
            n.run()
    """
    with Program(code) as program:
        assert (program.end(), program.output.strip()) == (0, str(-signal.SIGTERM))


def test_a_handler_does_not_run_while_its_thread_holds_the_import_lock():
    """A pool worker got SIGTERM there, and waited for its node while another thread was importing a module."""
    code = """
        import signal
        class Finder:
            def find_spec(self, name, path, target):
                if name == "colorsys": signal.raise_signal(signal.SIGTERM)
        held = []
        with node():
            signal.signal(signal.SIGTERM, lambda *_: held.append(sys._getframe(3).f_code.co_name))
            sys.meta_path.insert(0, Finder())
            import colorsys
            while not held: time.sleep(0.01)
        say(held[0])
    """
    with Program(code) as program:
        assert program.end() == 0
        assert program.output.strip() not in ("find_spec", "_find_spec")
