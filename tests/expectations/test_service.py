"""A service behaves like a function in a ``ThreadPoolExecutor`` of its own, or like a task of the event loop."""

import contextvars
import importlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

import pytest

import zyre
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, repeat, until
from tests.support.patience import PATIENCE

PATIENT = zyre.NodeConfig(timing=zyre.Timing(request=PATIENCE))


def nodes(lan, *names, **limits):
    made = [lan.node(name, config=zyre.NodeConfig(limits=zyre.Limits(**limits))) for name in names]
    lan.settle()
    return made


def outcome(node, *arguments, **options):
    """The text of the reply, or the error."""
    try:
        return node.request(*arguments, **options).text
    except zyre.CallError as error:
        return error


def at_once(lan, count, node, *arguments, **options):
    """Begin requests in the simulator, and return their tasks."""
    return [lan.spawn(partial(outcome, node, *arguments, **options), on=node) for _ in range(count)]


def results(lan, tasks):
    lan.run_until(lambda: all(task.finished for task in tasks))
    return [task.result for task in tasks]


def stuck_warnings(caplog):
    return [message for message in caplog.messages if "still runs" in message]


class TestFunctionThatHangs:
    @pytest.mark.lan
    def test_other_services_answer(self):
        release, begun = threading.Event(), []
        with meeting("desk", "robot", config=PATIENT) as (desk, robot), ThreadPoolExecutor(12) as pool:
            robot.service("scan")(lambda request: begun.append(1) or (release.wait(PATIENCE) and "done"))
            robot.service("halt")(lambda request: "halted")
            scans = [pool.submit(desk.request, robot, "scan") for _ in range(12)]
            until(lambda: len(begun) == 8)
            assert desk.request(robot, "halt").text == "halted"
            assert len(begun) == 8
            release.set()
            assert [scan.result().text for scan in scans] == ["done"] * 12

    def test_hundreds_of_calls_take_no_room_from_another_service(self, lan):
        desk, robot = nodes(lan, "desk", "robot", service_bytes=64_000)
        robot.service("halt")(lambda request: "halted")
        for name in "abcde":
            robot.service(name)(lambda request: lan.sleep(1000))
            at_once(lan, 70, desk, robot, name, bytes(300 if name == "e" else 200), timeout=100)
            lan.run_for(1)
        assert isinstance(outcome(desk, robot, "a"), zyre.ServiceBusy)
        assert "bytes" in outcome(desk, robot, "e", bytes(300)).why
        assert outcome(desk, robot, "halt", bytes(500)) == "halted"

    def test_requests_that_time_out_behind_it_leave_the_queue(self, lan):
        desk, robot = nodes(lan, "desk", "robot")
        robot.service("scan", at_once=1)(lambda request: lan.sleep(1000))
        results(lan, at_once(lan, 5, desk, robot, "scan", timeout=1))
        lan.run_for(1)
        assert robot.statistics().calls == {"expired": 4}

    def test_one_warning_names_its_line_and_callers_learn_the_cause(self, lan, caplog):
        desk, robot = nodes(lan, "desk", "robot")

        @robot.service("scan")
        def scan(request):
            lan.sleep(1000)

        results(lan, at_once(lan, 8, desk, robot, "scan", timeout=1))
        lan.run_for(3)
        assert not stuck_warnings(caplog)
        lan.run_for(60)
        (warning,) = stuck_warnings(caplog)
        assert f"scan (test_service.py, line {scan.__code__.co_firstlineno + 2})" in warning
        assert robot.statistics().calls["stuck"] == 8
        for timeout in (0.1, 5):
            assert "(Limits.service_threads), and these are stuck" in outcome(desk, robot, "scan", timeout=timeout).why

    def test_a_slow_function_is_not_stuck_while_its_caller_waits(self, lan, caplog):
        desk, robot = nodes(lan, "desk", "robot")
        robot.service("scan")(lambda request: lan.sleep(50) or "done")
        assert outcome(desk, robot, "scan", timeout=60) == "done"
        assert not stuck_warnings(caplog)

    def test_a_patient_caller_waits_for_a_call_that_only_seems_stuck(self, lan):
        desk, robot = nodes(lan, "desk", "robot")
        robot.service("scan", at_once=1)(lambda request: lan.sleep(float(request.text)) or "done")
        assert isinstance(outcome(desk, robot, "scan", "30", timeout=1), zyre.RequestTimeout)
        assert outcome(desk, robot, "scan", "0", timeout=60) == "done"

    @pytest.mark.lan
    @pytest.mark.parametrize("loop", LOOPS)
    @pytest.mark.parametrize("blocks", [False, True], ids=["ignores its cancellation", "blocks the loop"])
    async def test_a_coroutine_is_named(self, loop, blocks, caplog, monkeypatch):
        monkeypatch.setattr("zyre.support.system.stuck_functions.STUCK_AFTER", 0.01)
        ended = []
        async with loops.meeting() as (alice, bob):

            @bob.service("scan")
            async def scan(request):
                if blocks:
                    until(lambda: stuck_warnings(caplog))
                while not stuck_warnings(caplog):
                    with suppress(loop.Cancelled):
                        await loop.pause(0.01)
                ended.append(True)

            while not ended:  # on a slow computer, a request may expire before it begins
                alice_waits = threading.Thread(target=outcome, args=(alice, bob, "scan"), kwargs={"timeout": 0.2})
                alice_waits.start()
                while alice_waits.is_alive():
                    await loop.pause(0.01)
        # With trio, each pause of a cancelled task raises at once, so the function may also stand in its own loop.
        places = ("until (nodes.py",) if blocks else ("pause (loops.py", "scan (test_service.py")
        assert any(place in stuck_warnings(caplog)[0] for place in places)

    def test_a_single_thread_keeps_all_functions_apart(self, lan):
        desk, robot = nodes(lan, "desk", "robot", service_threads=1)
        steps = []
        for name in "ab":
            robot.service(name)(lambda request: (steps.append("in"), lan.sleep(1), steps.append("out"), "done")[-1])
        assert results(lan, at_once(lan, 2, desk, robot, "a") + at_once(lan, 2, desk, robot, "b")) == ["done"] * 4
        assert steps == ["in", "out"] * 4

    def test_at_once_can_give_a_service_more_threads(self, lan):
        desk, robot = nodes(lan, "desk", "robot")
        begun = []
        robot.service("scan", at_once=20)(lambda request: begun.append(1) or lan.sleep(1000))
        at_once(lan, 30, desk, robot, "scan")
        lan.run_for(1)
        assert len(begun) == 20


def count_down(node, other, request):
    """A service that passes a smaller number to the same service of another node."""
    left = int(request.text)
    return node.request(other, "count", str(left - 1)).text if left else "zero"


class TestCallingBack:
    @pytest.mark.lan
    def test_many_callers_at_once(self):
        with meeting("desk", "one", "two", config=PATIENT) as (desk, one, two):
            all_are_in = threading.Barrier(8)
            one.service("count")(partial(count_down, one, two))
            two.service("count")(partial(count_down, two, one))

            @one.service("check")
            def check(request):
                if request.text == "inner":
                    return "fine"
                return one.request(two, "status").text

            @two.service("status")
            def status(request):
                all_are_in.wait(PATIENCE)
                return two.request(one, "check", "inner").text

            assert in_threads(*repeat(16, lambda _: outcome(desk, one, "check", "outer"))) == ["fine"] * 16
            assert in_threads(*repeat(12, lambda _: outcome(desk, one, "count", "6"))) == ["zero"] * 12

    @pytest.mark.parametrize(("size", "depth"), [(1, 60), (2, 120), (3, 120)])
    def test_a_deep_chain_around_a_ring(self, lan, size, depth):
        desk, *ring = nodes(lan, "desk", *"abc"[:size])
        for node, other in zip(ring, [*ring[1:], ring[0]], strict=True):
            node.service("count")(partial(count_down, node, other))
        assert outcome(desk, ring[0], "count", str(depth)) == "zero"

    def test_an_endless_chain_names_the_limit(self, lan):
        desk, one, two = nodes(lan, "desk", "one", "two")
        one.service("count")(partial(count_down, one, two))
        two.service("count")(partial(count_down, two, one))
        assert "endless recursion, or raise Limits.service_requests_of_peer" in outcome(desk, one, "count", "-1").text

    @pytest.mark.parametrize("size", [1, 2, 3])
    @pytest.mark.parametrize(
        ("most", "threads", "setting"), [(1, 8, "at_once=1"), (2, 8, "at_once=2"), (None, 1, "Limits.service_threads")]
    )
    def test_a_deadlock_is_named(self, lan, size, most, threads, setting):
        (first,) = nodes(lan, "a", service_threads=threads)
        desk, *others = nodes(lan, "desk", *"bc"[: size - 1])
        ring = [first, *others]
        for node, other in zip(ring, [*others, first], strict=True):
            node.service("count", at_once=most if node is first else None)(partial(count_down, node, other))
        for error in results(lan, at_once(lan, 4, desk, first, "count", "9")):
            assert f"would deadlock: it is at its limit of running calls ({setting})" in error.text

    def test_a_request_that_only_waits_for_its_turn_is_no_deadlock(self, lan):
        desk, robot = nodes(lan, "desk", "robot")
        desk.service("confirm")(lambda request: lan.sleep(1) or "yes")
        robot.service("move", at_once=1)(lambda request: robot.request(desk, "confirm").text)
        assert results(lan, at_once(lan, 3, desk, robot, "move")) == ["yes"] * 3

    @pytest.mark.lan
    def test_a_node_calls_itself_also_from_a_further_thread(self):
        with meeting("alone", config=PATIENT) as node:

            @node.service("count")
            def count(request):
                with ThreadPoolExecutor(1) as pool:
                    return pool.submit(contextvars.copy_context().run, count_down, node, "alone", request).result()

            assert node.request(node, "count", "12").text == "zero"
            with pytest.raises(zyre.NoSuchService, match="alone"):
                node.request(node.uuid, "other")

    @pytest.mark.lan
    @pytest.mark.parametrize("loop", LOOPS)
    @pytest.mark.parametrize("most", [None, 1])
    async def test_a_coroutine_calls_its_own_node(self, loop, most):
        async with loops.meeting(config=PATIENT) as (_, bob):

            @bob.service("count", at_once=most)
            async def count(request):
                left = int(request.text)
                return (await bob.request("bob", "count", str(left - 1))).text if left else "zero"

            if most is None:
                assert (await bob.request(bob, "count", "20")).text == "zero"
            else:
                with pytest.raises(zyre.ServiceError, match="would deadlock"):
                    await bob.request(bob, "count", "20")


CELL = "@node.service('answer')\ndef {}(request):\n    return {!r}\n"


class TestDefiningAgain:
    @pytest.fixture
    def notebook(self, lan):
        """Runs a cell, and returns the answer of its service."""
        desk, node = nodes(lan, "desk", "notebook")
        names = {"node": node, "lan": lan, "__name__": "__main__"}

        def run(cell):
            exec(cell, names)
            return outcome(desk, node, "answer")

        return run

    def test_a_cell_that_runs_again(self, notebook, caplog):
        assert notebook(CELL.format("answer", "old")) == "old"
        assert notebook("\n\n" + CELL.format("answer", "new")) == "new"
        assert notebook("node.service('answer')(answer)") == "new"
        assert not caplog.messages

    def test_the_new_function_answers_while_the_old_one_hangs(self, notebook):
        for _ in range(8):
            assert isinstance(notebook("@node.service('answer')\ndef answer(request): lan.sleep(1000)"), zyre.Timeout)
        assert notebook(CELL.format("answer", "new")) == "new"

    @pytest.mark.parametrize(
        "cell",
        [
            "node.service('answer')(lambda request: {!r})",
            "class Robot:\n  def answer(self, request): return {!r}\nnode.service('answer')(Robot().answer)",
        ],
    )
    def test_a_function_without_a_name_of_its_own_is_replaced_with_a_warning(self, notebook, cell, caplog):
        assert [notebook(cell.format(text)) for text in ("old", "new")] == ["old", "new"]
        assert ["was defined again" in message for message in caplog.messages] == [True]

    @pytest.mark.parametrize(
        "cells",
        [
            [CELL.format("one", "old"), CELL.format("two", "new")],
            [CELL.format("handler", "old") + CELL.format("handler", "new")],
            ["for text in ('old', 'new'): node.service('answer')(lambda request, text=text: text)"],
            [CELL.format("handler", "old"), "__name__ = 'plugin'\n" + CELL.format("handler", "new")],
        ],
        ids=["two functions", "a copy in one script", "a loop", "two modules"],
    )
    def test_a_mistake_is_refused(self, notebook, cells):
        for cell in cells[:-1]:
            notebook(cell)
        with pytest.raises(zyre.InvalidConfig, match=r"line \d+\); give .* replace=True"):
            notebook(cells[-1])
        assert notebook("") == "old"
        assert notebook("node.service('answer', replace=True)(lambda request: 'wanted')") == "wanted"

    def test_a_reloaded_module(self, lan, tmp_path, monkeypatch):
        desk, node = nodes(lan, "desk", "robot")
        source = tmp_path / "robot_services.py"
        monkeypatch.syspath_prepend(tmp_path)
        source.write_text("def answer(request): return 'old'")
        module = importlib.import_module("robot_services")
        try:
            node.service("answer")(module.answer)
            source.write_text("def answer(request): return 'newer'")
            node.service("answer")(importlib.reload(module).answer)
        finally:
            del sys.modules["robot_services"]
        assert outcome(desk, node, "answer") == "newer"


@pytest.mark.parametrize("error", [ValueError("bad"), SystemExit("bad"), KeyboardInterrupt("bad")])
def test_an_exception_ends_only_its_call(lan, error, caplog):
    desk, robot = nodes(lan, "desk", "robot")

    @robot.service("move", at_once=1)
    def move(request):
        if request.text == "wrong":
            raise error
        return "moved"

    for _ in range(10):
        assert outcome(desk, robot, "move", "wrong").kind == type(error).__name__
    assert outcome(desk, robot, "move", "right") == "moved"
    assert [record.exc_info[1] for record in caplog.records] == [error] * 10


def test_a_result_that_cannot_be_encoded_is_logged(lan, caplog):
    desk, robot = nodes(lan, "desk", "robot")
    robot.service("read", codec="json")(lambda request: {1, 2})
    assert outcome(desk, robot, "read").kind == "InvalidPayload"
    assert "'read'" in caplog.text
