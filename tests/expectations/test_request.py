"""A request behaves like ``Future.result(timeout)``, and the answers of a group like ``as_completed``."""

import signal
import subprocess
import sys
import threading
from contextlib import contextmanager
from functools import partial

import pytest

import zyre
from tests.expectations.test_service import PATIENT, nodes, outcome, results
from tests.peers.harness import unused_port
from tests.process.programs import PRELUDE
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, repeat, until
from tests.support.patience import PATIENCE
from tests.support.releases import ROOT

needs_signals = pytest.mark.not_on_windows("has no SIGSTOP, and cannot send SIGINT to one process")


@contextmanager
def program(code, port):
    command = [sys.executable, "-u", "-c", PRELUDE + code, str(port), str(PATIENCE)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, cwd=ROOT) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.lan
class TestOneReply:
    def test_each_thread_gets_its_own(self):
        with meeting("desk", "robot", config=PATIENT) as (desk, robot):
            robot.service("echo")(lambda request: request.content)
            texts = in_threads(*repeat(40, lambda number: desk.request(robot, "echo", str(number)).text))
            assert texts == [str(number) for number in range(40)]

    @pytest.mark.parametrize("loop", LOOPS)
    async def test_a_cancelled_task_cancels_only_its_own_call(self, loop):
        async with loops.meeting(config=PATIENT) as (alice, bob):
            requests, release = {}, threading.Event()

            @alice.service("wait")
            def wait(request):
                requests[request.text] = request
                release.wait(PATIENCE)
                return request.text

            async def cancel_the_other():
                await loop.cancelled_when(lambda: bob.request(alice, "wait", "other"), lambda: len(requests) == 2)
                until(lambda: requests["other"].cancelled)
                assert not requests["kept"].cancelled
                release.set()

            reply, _ = await loop.together(lambda: bob.request(alice, "wait", "kept"), cancel_the_other)
            assert reply.text == "kept"


CALLER = """
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
with node("desk") as desk:
    print(desk.request(desk.wait_for("robot", timeout=float(sys.argv[2])), "wait", timeout={}).text)
"""
SERVER = """
robot, begun = node("robot"), threading.Event()
robot.service("wait")(lambda request: begun.set() or time.sleep(1000))
with robot:
    begun.wait(float(sys.argv[2]))
    sys.exit(3)
"""


@pytest.mark.lan
@pytest.mark.slow
class TestProcesses:
    @needs_signals
    @pytest.mark.parametrize("name", ["SIGINT", "SIGTERM", "SIGKILL"])
    def test_the_end_of_the_caller_cancels_its_call(self, name):
        port, requests = unused_port(), []
        with meeting("robot", port=port) as robot:
            robot.service("wait")(lambda request: requests.append(request) or until(lambda: request.cancelled))
            with program(CALLER.format(1000), port) as caller:
                until(lambda: requests)
                caller.send_signal(getattr(signal, name))
                caller.wait(PATIENCE)
                until(lambda: requests[0].cancelled)

    def test_a_function_that_hangs_does_not_keep_its_program_from_exiting(self):
        port = unused_port()
        with meeting("desk", port=port) as desk, program(SERVER, port) as server:
            robot = desk.wait_for("robot", timeout=PATIENCE)
            assert isinstance(outcome(desk, robot, "wait", timeout=1000), zyre.PeerGone)
            assert server.wait(PATIENCE) == 3

    @needs_signals
    def test_a_paused_caller_gets_the_reply_that_came_in_time(self):
        port, requests = unused_port(), []
        with meeting("robot", port=port) as robot:

            @robot.service("wait")
            def wait(request):
                caller.send_signal(signal.SIGSTOP)
                requests.append(request)
                return "in time"

            with program(CALLER.format(1), port) as caller:
                until(lambda: requests and requests[0].cancelled)
                threading.Event().wait(1)  # the length of the pause beyond the timeout
                caller.send_signal(signal.SIGCONT)
                assert caller.communicate(timeout=PATIENCE) == ("in time\n", "")


def test_a_pause_of_its_process_does_not_make_a_function_stuck(lan, caplog):
    desk, robot = nodes(lan, "desk", "robot")
    robot.service("move")(lambda request: [lan.sleep(1) for _ in range(3)] and None)
    assert isinstance(outcome(desk, robot, "move", timeout=0.7), zyre.RequestTimeout)
    lan.stall(robot, 8)
    lan.run_for(20)
    assert "stuck" not in robot.statistics().calls


class TestAnswersOfAGroup:
    @pytest.fixture
    def desk(self, lan):
        desk = lan.node("desk")
        for number in range(1, 5):
            member = lan.node(f"member{number}", groups=["CREW"])
            member.service("load")(lambda request, number=number: lan.sleep(number) or str(number))
        lan.settle()
        return desk

    def test_two_threads_share_the_replies_and_both_end_with_the_last(self, lan, desk):
        answers = desk.ask("CREW", "load", timeout=1000)
        first, second = results(lan, [lan.spawn(partial(list, answers), on=desk) for _ in range(2)])
        assert sorted(reply.text for reply in first + second) == ["1", "2", "3", "4"]

    def test_both_threads_learn_that_the_quorum_has_failed(self, lan, desk):
        answers = desk.ask("CREW", "load", quorum=4, timeout=2.5)

        def wait():
            with pytest.raises(zyre.NoQuorum) as caught:
                answers.all()
            return caught.value.replies

        assert results(lan, [lan.spawn(wait, on=desk) for _ in range(2)]) == [2, 2]

    def test_close_ends_the_wait_of_another_thread(self, lan, desk):
        answers = desk.ask("CREW", "load", timeout=1000)
        task = lan.spawn(answers.all, on=desk)
        lan.run_for(1.5)
        answers.close()
        assert [reply.text for reply in results(lan, [task])[0]] == ["1"]

    @pytest.mark.lan
    @pytest.mark.parametrize("loop", LOOPS)
    async def test_a_cancelled_task_leaves_the_replies_to_the_other(self, loop):
        async with loops.meeting(config=PATIENT) as (alice, bob):
            begun, release = threading.Event(), threading.Event()
            alice.service("load")(lambda request: begun.set() or (release.wait(PATIENCE) and "1"))
            alice.join("CREW")
            await loops.expect(bob, zyre.Join)
            answers = bob.ask("CREW", "load")

            async def cancel_one():
                await loop.pause(0.01)  # lets the other task begin to wait
                turns = iter([False] * 3)
                await loop.cancelled_when(answers.all, lambda: next(turns, None) is None and begun.is_set())
                release.set()

            replies, _ = await loop.together(answers.all, cancel_one)
            assert [reply.text for reply in replies] == ["1"]
