"""Functions of ``node.on``. Their counterparts are the callbacks of an event loop: they run in order, and an error in
one does not keep the others from running."""

import sys
import threading

import pytest

import zyre
from tests.lifecycle.programs import Program
from tests.process.programs import run
from tests.support import loops
from tests.support.loops import LOOPS
from tests.support.nodes import in_threads, meeting, until
from tests.support.patience import PATIENCE
from zyre import Whisper

READERS = {
    "recv": lambda node: node.recv(PATIENCE),
    "for": lambda node: next(iter(node)),
    "stream": lambda node: next(node.stream()),
    "run": lambda node: node.run(PATIENCE),
}


def raising(error):
    def handler(event):
        raise error

    return handler


@pytest.mark.parametrize("reader", READERS)
def test_the_other_functions_get_the_event_before_the_reader_gets_the_first_error(reader, caplog):
    with meeting("alice", "bob") as (alice, bob):
        seen = []
        for handler in (raising(KeyError("first")), raising(ValueError("second")), seen.append):
            bob.on(Whisper)(handler)
        alice.whisper(bob, "one")
        with pytest.raises(KeyError):
            READERS[reader](bob)
        assert [event.text for event in seen] == ["one"]
        assert "ValueError: second" in caplog.text


@pytest.mark.parametrize("loop", LOOPS)
async def test_the_other_coroutines_get_the_event(loop):
    async with loops.meeting() as (alice, bob):
        seen = []

        @bob.on(Whisper)
        async def fail(event):
            await loop.pause()
            raise KeyError

        @bob.on(Whisper)
        async def note(event):
            seen.append(event.text)

        alice.whisper(bob, "one")
        with pytest.raises(KeyError):
            await bob.run(PATIENCE)
        assert seen == ["one"]


def test_a_filter_that_fails_lets_nothing_through():
    with meeting("alice", "bob") as (alice, bob):
        seen = []
        bob.on(Whisper)(lambda event: None if event.json()["is_allowed"] else zyre.HANDLED)
        bob.on(Whisper)(seen.append)
        alice.whisper(bob, "{}")
        with pytest.raises(KeyError):
            bob.recv(PATIENCE)
        assert seen == []


@pytest.mark.parametrize("reader", READERS)
def test_stop_iteration_does_not_end_a_loop_in_silence(reader):
    with meeting("alice", "bob") as (alice, bob):
        bob.on(Whisper)(lambda event: next(iter(())))
        alice.whisper(bob, "one")
        with pytest.raises(RuntimeError, match="raised StopIteration"):
            READERS[reader](bob)


def test_sys_exit_reaches_the_reader_at_once():
    with meeting("alice", "bob") as (alice, bob):
        seen = []
        bob.on(Whisper)(lambda event: sys.exit(3))
        bob.on(Whisper)(seen.append)
        alice.whisper(bob, "one")
        with pytest.raises(SystemExit):
            bob.run(PATIENCE)
        assert seen == []


def test_a_second_reader_goes_on_while_a_function_hangs_in_the_first():
    with meeting("alice", "bob") as (alice, bob):
        seen, released = [], threading.Event()

        @bob.on(Whisper)
        def handle(event):
            if event.text == "hang":
                assert released.wait(PATIENCE)
            seen.append(event.text)

        def send():
            for text in ("hang", *"abc"):
                alice.whisper(bob, text)
            until(lambda: len(seen) == 3)
            released.set()
            until(lambda: len(seen) == 4)
            bob.stop()

        in_threads(bob.run, bob.run, send)
        assert seen == [*"abc", "hang"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["thread", "asyncio", "trio"])
def test_a_function_that_hangs_is_named_once_with_its_line(kind):
    start = """
        import asyncio, logging, trio, zyre, zyre.support.system.stuck_functions
        zyre.support.system.stuck_functions.STUCK_AFTER = 0.1
        warnings = []
        logging.getLogger("zyre").addFilter(lambda record: warnings.append(record.getMessage()))
    """
    thread = """
        with node() as there, node("other"):
            @there.on(zyre.Enter)
            def hang(event):
                until(lambda: warnings)
                time.sleep(0.5)
            there.recv()
    """
    task = f"""
        async def main():
            async with node(kind="AsyncNode") as there, node("other", kind="AsyncNode"):
                @there.on(zyre.Enter)
                async def hang(event):
                    while not warnings:
                        await {kind}.sleep(0.01)
                    await {kind}.sleep(0.5)
                await there.recv()
        {kind}.run({"main()" if kind == "asyncio" else "main"})
    """
    [warning] = run(start, thread if kind == "thread" else task, "print(*warnings, sep='\\n')")
    assert "hang(), which is registered with node.on(), has not returned" in warning
    assert "(<string>, line " in warning


@pytest.mark.slow
def test_sys_exit_in_a_function_ends_the_program_with_a_goodbye():
    code = """
        there = node()
        there.on(zyre.Whisper)(lambda event: sys.exit(3))
        there.start()
        there.run()
    """
    with Program(code) as program:
        program.node.whisper(program.met(), "end")
        assert (program.end(), program.errors) == (3, "")
        assert next(program.node.stream().of(zyre.Exit).timeout(PATIENCE)).reason == "left"


class TestNotebooks:
    SHOW = "@bob.on(zyre.Whisper)\ndef show(event): seen.append({!r})\n"

    def calls_after(self, *cells):
        """Run each cell, given as its file name and its code. Returns the results of the handlers for one whisper."""
        with meeting("alice", "bob") as (alice, bob):
            seen = []
            variables = {"__name__": "__main__", "zyre": zyre, "bob": bob, "seen": seen}
            for name, code in cells:
                exec(compile(code, name, "exec"), variables)
            alice.whisper(bob, "one")
            bob.recv(PATIENCE)
            return seen

    @pytest.mark.parametrize("second_name", ["cell-1", "cell-2"])
    def test_an_edited_cell_replaces_its_function_in_its_place(self, second_name):
        other = "bob.on(zyre.Whisper)(lambda event: seen.append('other'))"
        cells = ("cell-1", self.SHOW.format("old")), ("cell-9", other), (second_name, self.SHOW.format("new"))
        assert self.calls_after(*cells) == ["new", "other"]

    @pytest.mark.parametrize("code", [SHOW.format("a"), "bob.on(zyre.Whisper)(lambda event: seen.append('a'))"])
    def test_an_unchanged_cell_registers_once(self, code):
        assert self.calls_after(("cell-1", code), ("cell-2", code), ("cell-2", code)) == ["a"]

    def test_a_script_keeps_functions_of_one_name(self):
        assert self.calls_after(("script.py", self.SHOW.format("a") + self.SHOW.format("b"))) == ["a", "b"]

    def test_a_loop_keeps_all_its_functions_when_its_cell_runs_again(self):
        code = "for text in 'ab':\n    bob.on(zyre.Whisper)(lambda event, text=text: seen.append(text))"
        assert self.calls_after(("cell-1", code)) == ["a", "b"]
        assert self.calls_after(("cell-1", code), ("cell-2", code)) == ["a", "b"]

    def test_different_lambdas_of_the_prompt_stay(self):
        line = "bob.on(zyre.Whisper)(lambda event: seen.append({!r}))"
        assert self.calls_after(("<stdin>", line.format("a")), ("<stdin>", line.format("b"))) == ["a", "b"]
