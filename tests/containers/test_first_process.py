"""The command as PID 1 collects the exit codes of orphans, and passes signals on."""

import os
import signal

import pytest

from tests.cli.command import run
from tests.containers.container import Container, children_of
from tests.support.nodes import until

pytestmark = pytest.mark.slow

#: Counts the signals of one kind that the command gets before SIGUSR2, which ends it with this count.
COUNTING = """if True:
    import os, signal, sys, time, zyre.cli
    def count():
        seen = []
        signal.signal(signal.SIGINT, lambda *_: (seen.append(1), os.write(1, b"interrupted\\n")))
        signal.signal(signal.SIGUSR2, lambda *_: os._exit(len(seen)))
        print("counting", flush=True)
        while True:
            time.sleep(0.01)
    zyre.cli.main = count
"""


def test_orphans_of_jobs_leave_no_zombies_and_the_jobs_keep_their_exit_codes(volume, place):
    script = f'(while [ ! -e {volume}/end ]; do sleep 0.02; done) 2>/dev/null & exit "$ZYRE_JOB"'
    with Container(volume, volume).zyre("jobs", "work", *place, "G", "--", "sh", "-c", script) as worker:
        _, lines, error = run("jobs", "put", *place, "--tries", "1", "G", "0", "7", "9")
        assert len(children_of(worker.pid)) == 1 + 3
        (volume / "end").touch()
        until(lambda: len(children_of(worker.pid)) == 1, "the end of the orphans")
        (command,) = children_of(worker.pid)
        assert children_of(command) == {}
        assert worker.stop() == 143
    assert "exit code 7" in worker.log, (lines, error)
    assert "exit code 9" in worker.log


@pytest.mark.parametrize(("name", "code"), [("SIGINT", 130), ("SIGHUP", 143), ("SIGUSR1", 128 + 10)])
def test_other_signals_have_the_effect_that_they_have_outside_a_container(volume, place, name, code):
    with Container(volume, volume).zyre("ping", *place) as command:
        command.wait_for("uuid")
        assert command.stop(getattr(signal, name)) == code


def test_sigterm_is_not_lost_while_the_command_is_loaded(volume):
    slow_start = """if True:
        import sys, time
        class Slow:
            def find_spec(self, name, *_):
                if name == "zyre":
                    print("loading", flush=True)
                    time.sleep(3600)
        sys.meta_path.insert(0, Slow())
"""
    with Container(volume, volume).zyre("--version", first=slow_start) as command:
        command.wait_for("loading")
        assert command.stop() == 143


def test_a_signal_to_the_process_group_arrives_once(volume):
    with Container(volume, volume).zyre(first=COUNTING) as command:
        command.wait_for("counting")
        (child,) = children_of(command.pid)
        assert os.getpgid(child) != os.getpgid(command.pid)
        os.killpg(os.getpgid(command.pid), signal.SIGINT)
        command.wait_for("interrupted")
        assert command.stop(signal.SIGUSR2) == 1


def test_ctrl_c_in_a_terminal_arrives_once(volume):
    """A second Ctrl-C makes several commands leave without their cleanup."""
    keyboard, terminal = os.openpty()
    in_terminal = f"import os; os.setsid(); os.open({os.ttyname(terminal)!r}, os.O_RDWR)\n"
    try:
        with Container(volume, volume).zyre(first=in_terminal + COUNTING) as command:
            command.wait_for("counting")
            os.kill(command.pid, signal.SIGSTOP)  # so that two signals cannot arrive as one
            until(lambda: children_of(command.process.pid)[command.pid] == "T", "the stop")
            os.write(keyboard, b"\x03")
            command.wait_for("interrupted")
            os.kill(command.pid, signal.SIGCONT)
            assert command.stop(signal.SIGUSR2) == 1
    finally:
        os.close(keyboard)
        os.close(terminal)


def test_a_program_that_uses_the_library_stays_the_first_process(volume):
    program = "import os, zyre\nwith zyre.Node(interface='lo', port=0):\n    print(os.getpid())"
    assert Container(volume, volume).python(program).split() == ["1"]
