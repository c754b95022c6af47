"""The shop gives each number once and sells no more than it has, while its tills are killed and cut off."""

import itertools
import os
import random
import subprocess
import sys
import threading
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.lan.conftest import laboratory, made  # noqa: F401, fixtures
from tests.support.nodes import until

SHOP = Path(__file__).parents[2] / "examples" / "shop"
NAMES = "front", "back", "garden"

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.full]


class Program(subprocess.Popen):
    """A program in a terminal. ``lines`` has its output."""

    def __init__(self, prefix, folder, script, *arguments, **options):
        command = [*prefix, sys.executable, "-W", "error", SHOP / script, *arguments]
        super().__init__(command, cwd=folder, stdin=-1, stdout=-1, text=True, bufsize=1, **options)
        self.lines = []
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self):
        for line in self.stdout:
            if line.endswith("\n"):  # a kill can cut the last line short
                self.lines.append(line.rstrip())

    def type(self, line):
        self.stdin.write(f"{line}\n")

    def end(self):
        self.kill()
        self._reader.join()
        self.__exit__(None, None, None)


def test_three_tills_and_a_kitchen(tmp_path):
    with ExitStack() as stack:

        def start(*arguments):
            program = Program((), tmp_path, *arguments, env={**os.environ, "ZYRE_INTERFACE": "lo"})
            stack.callback(program.end)
            return program

        kitchen, (front, back, garden) = start("kitchen.py"), [start("till.py", name) for name in NAMES]
        front.type("restock monday pie 3")
        front.type("order first pie 2")
        until(lambda: "first number 1" in front.lines)
        back.type("order first pie 2")
        back.type("order second pie 2")
        until(lambda: back.lines == ["first number 1", "second sold out"])
        until(lambda: "open 1 stock {'pie': 1}" in kitchen.lines)
        for till in (front, back, garden):
            till.stdin.close()
        assert [till.wait(60) for till in (front, back, garden)] == [0, 0, 0]


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("troubles", [8, 100])
def test_random_kills_and_cuts(made, tmp_path, troubles):  # noqa: F811
    chance, ids, stock = random.Random(troubles), itertools.count(), 6 * troubles
    hosts = {name: made.host(name, "lan") for name in NAMES}
    typed, runs, tills = {name: [] for name in NAMES}, [], {}
    first_typed, first_answered = {}, {}

    def answers():
        found = [line.split(" ", 1) for run in runs for line in run.lines[:]]
        for id, _ in found:
            first_answered.setdefault(id, len(first_typed))
        return found

    def start(name):
        tills[name] = Program(hosts[name].prefix, tmp_path, "till.py", name)
        runs.append(tills[name])
        # Like a cashier, type again what has no answer, and one line that may have one.
        for id in [id for id in typed[name] if id not in first_answered] + typed[name][-1:]:
            tills[name].type(f"order {id} pie 1")

    def order():
        answers()
        for name in NAMES * 3:
            typed[name].append(id := f"basket{next(ids)}")
            first_typed[id] = len(first_typed)
            tills[name].type(f"order {id} pie 1")

    try:
        for name in NAMES:
            start(name)
        tills["front"].type(f"restock monday pie {stock}")
        until(answers)
        for _ in range(troubles):
            order()
            time.sleep(0.02 * chance.random())
            victims = chance.sample(NAMES, chance.choice((1, 1, 2, 3)))
            if len(victims) == 1 and chance.random() < 0.6:
                one, others = [hosts[victims[0]]], [hosts[name] for name in NAMES if name not in victims]
                made.block(one, others)
                made.block(others, one)
                time.sleep(5 * chance.random())
                made.unblock()
            else:
                for name in victims:
                    tills.pop(name).end()
                for name in victims:
                    start(name)
            time.sleep(3 * chance.random())
        until(lambda: {id for id, _ in answers()} >= first_typed.keys(), "an answer to each order")
    finally:
        for till in tills.values():
            till.end()
    outcomes = dict(answers())
    assert all(outcomes[id] == outcome for id, outcome in answers()), "a repetition got another outcome"
    numbers = {id: stock + 1 if outcomes[id] == "sold out" else int(outcomes[id].split()[1]) for id in first_typed}
    assert sorted(number for number in numbers.values() if number <= stock) == list(range(1, stock + 1))
    for earlier, later in itertools.permutations(first_typed, 2):
        assert first_answered[earlier] > first_typed[later] or numbers[earlier] <= numbers[later]
