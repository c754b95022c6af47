"""The signal handlers of others work beside a node as they do without one."""

import signal

import pytest

from tests.process.programs import run

pytestmark = [pytest.mark.slow, pytest.mark.not_on_windows("has no SIGUSR1, and no faulthandler.register")]

#: ``raise_inside`` whispers, and the signal arrives between two frames of the message.
INSIDE = """
import zyre
from zyre.config import BASE_EXTENSIONS
alice, bob = (node(name, extensions=BASE_EXTENSIONS) for name in ("alice", "bob"))
alice.start(), bob.start(), alice.wait_for("bob")
def raise_inside(*numbers):
    senders = alice._host.transport.dealers._senders
    (link, send), unsent = next(iter(senders.items())), list(numbers)
    def send_and_raise(*arguments):
        result = send(*arguments)
        while unsent and threading.current_thread() is threading.main_thread(): signal.raise_signal(unsent.pop(0))
        return result
    senders[link] = send_and_raise
    time.sleep(0.02)  # or the whisper would join a batch
    alice.whisper("bob", "first", "second")
    senders[link] = send
    assert not unsent
"""
WAKEUP = """
source, sink = os.pipe()
os.set_blocking(sink, False)
signal.set_wakeup_fd(sink)
handled = []
def handle(number, frame):
    alice.statistics()  # takes the lock of the node
    handled.append(number)
signal.signal(signal.SIGUSR1, handle), signal.signal(signal.SIGUSR2, handle)
"""


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["SIGINT", "SIGTERM"])
@pytest.mark.parametrize("is_earlier", [True, False], ids=["set before the start", "set after the start"])
def test_a_handler_in_c_runs_while_and_after_a_node_runs(number, is_earlier):
    program = f"""
        import faulthandler, tempfile
        stacks, handled = tempfile.TemporaryFile(), []
        signal.signal({number}, lambda *_: handled.append(1))
        def register(): faulthandler.register({number}, stacks, all_threads=False, chain=True)
        if {is_earlier}: register()
        with node():
            if not {is_earlier}: register()
            signal.raise_signal({number})
        signal.raise_signal({number})
        stacks.seek(0)
        print(stacks.read().count(b"most recent call first"), len(handled))
        """
    assert run(program) == ["2 2"]


def test_a_signal_that_code_in_c_ignores_stays_ignored():
    program = """
        import ctypes
        ctypes.CDLL(None).signal(signal.SIGINT, ctypes.c_void_p(signal.SIG_IGN))
        with node(): signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGINT)
        print("alive")
        """
    assert run(program) == ["alive"]


def test_a_delayed_signal_is_reported_once_on_the_wakeup_descriptor():
    program = """
        raise_inside(signal.SIGUSR1, signal.SIGUSR2)
        until(lambda: len(handled) == 2)
        print(list(os.read(source, 1000)) == handled == [signal.SIGUSR1, signal.SIGUSR2])
        """
    assert run(INSIDE, WAKEUP, program) == ["True"]


def test_an_event_loop_gets_a_signal_that_arrives_while_another_is_delayed():
    program = """
        import asyncio
        async def main():
            asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, handled.append, "loop")
            raise_inside(signal.SIGUSR1, signal.SIGUSR2)
            while len(handled) < 2: await asyncio.sleep(0.01)
            await asyncio.sleep(0.01)  # a second report would have arrived with the first
        asyncio.run(main())
        print(handled == [signal.SIGUSR1, "loop"])
        """
    assert run(INSIDE, WAKEUP, program) == ["True"]


def test_the_wakeup_descriptor_is_given_back_if_the_last_node_stops_during_a_delay():
    program = """
        bob.stop()
        close = alice._host._close_and_wait
        alice._host._close_and_wait = lambda deadline: (signal.raise_signal(signal.SIGUSR1), close(deadline))
        signal.signal(signal.SIGUSR1, signal.default_int_handler)
        try: alice.stop(), until(lambda: False)
        except KeyboardInterrupt: pass
        print(signal.set_wakeup_fd(-1) == sink, len(os.read(source, 1000)), changes_since(before))
        """
    changed = [f"handler of signal {int(number)}" for number in sorted((signal.SIGUSR1, signal.SIGUSR2))]
    (line,) = run("import zmq; before = snapshot()", INSIDE, WAKEUP, program)
    assert line in (f"True 1 {changed}", f"True 1 {[*changed, 'signals in the kernel']}")


def test_a_delayed_handler_can_be_interrupted_by_another_delayed_one():
    program = """
        def handle_slowly(number, frame):
            raise_inside(signal.SIGUSR2)
            until(lambda: handled)
            print("nested")
        signal.signal(signal.SIGUSR1, handle_slowly)
        raise_inside(signal.SIGUSR1)
        until(lambda: handled)
        """
    assert run(INSIDE, WAKEUP, program) == ["nested"]


def test_handlers_are_also_delayed_in_a_program_that_hides_the_c_api():
    program = """
        raise_inside(signal.SIGUSR1)
        until(lambda: handled)
        print(len(handled))
        """
    hide = "import ctypes.util; ctypes.pythonapi = ctypes.PyDLL(ctypes.util.find_library('c'))"
    assert run(hide, INSIDE, WAKEUP, program) == ["1"]


def test_a_worker_of_a_pool_passes_sigterm_on_to_a_handler_in_c():
    program = """
        import faulthandler, multiprocessing, tempfile
        stacks = tempfile.TemporaryFile()
        def work():
            global kept
            faulthandler.register(signal.SIGTERM, stacks, all_threads=False, chain=True)
            (kept := node()).start()
            os.kill(os.getpid(), signal.SIGTERM)
            time.sleep(float(sys.argv[2]))
        worker = multiprocessing.get_context("fork").Process(target=work, name="ForkPoolWorker-1")
        worker.start(), worker.join(), stacks.seek(0)
        print(worker.exitcode == -signal.SIGTERM, stacks.read().count(b"most recent call first"))
        """
    assert run(program) == ["True 1"]


def test_ctrl_c_ends_a_thread_that_has_started_its_own_node():
    """The main thread is waiting already, so it cannot wrap its handler."""
    program = """
        def work():
            until(lambda: sys._current_frames()[threading.main_thread().ident].f_code.co_name == "wait_forever")
            with node() as reader:
                signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
                reader.run()
        def wait_forever(): time.sleep(1000)
        sys.excepthook = lambda *_: print("interrupted", flush=True)
        import atexit; atexit.register(os._exit, 0)  # called only after all threads have ended
        threading.Thread(target=work).start()
        wait_forever()
        """
    assert run(program) == ["interrupted"]
