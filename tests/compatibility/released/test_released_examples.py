"""The examples of each release, and the whole pages in its manual, run against today's package.

A release's own tests play them, or those of 0.4 if it is older. Each version of an example runs once, and not here if
today's tests run it.
"""

import re
import runpy
import shutil
import sys
import tomllib
from collections import defaultdict
from functools import cache
from typing import NamedTuple

import pytest
from tests.compatibility.released import selection
from tests.compatibility.released.running import release_with_tests, run_tests
from tests.compatibility.released.test_released_manual import blocks
from tests.compatibility.test_samples import run
from tests.devices.boards import Process
from tests.pages.host import below, enter
from tests.support.patience import PATIENCE, patience
from tests.support.releases import RELEASES, ROOT, WITH_TESTS, released

pytestmark = [pytest.mark.slow, pytest.mark.lan]

#: Patterns for the files of an example, and the beginning of the names of the tests that play it.
SHORT = {
    "examples/camera.py": "examples/test_camera.py::",
    "examples/crew.py": "examples/test_crew.py::",
    "examples/loops/*.py": "examples/test_loops.py::test_it_answers",
    "examples/sockets/*.py": "sockets/test_examples.py::(?!test_lazy)",
    "examples/devices/*.py micropython/zyre.py": "devices/test_examples.py::test_bulb_sensor",
    "examples/web/board.html": "web/test_first_page.py::test_a_drawing",
    "examples/web/buzzer.html": "web/test_first_page.py::test_a_buzzer",
    "examples/web/game.html": "web/test_first_page.py::test_phones_move",
    "examples/web/signup.html": "web/test_first_page.py::test_the_last_place",
    "examples/web/notes/**/*": "web/connection/test_editor.py::test_browsers",
    "examples/web/react/**/*": "web/bundlers/test_vite.py::test_react_as",
    "docs/own-pages.md docs/guides/web/add-a-program.md": "pages/hosting/test_home.py::test_the_page_in_the_manual",
    "docs/web.md docs/guides/web/serve-from-python.md": "web/test_browser.py::test_the_pages_in_the_manual",
}
LONG = {
    "examples/logbook.py": "examples/test_logbook.py::",
    "examples/compute/*.py": "compute/test_room.py::test_the_example",
    "examples/wishes/**/* tests/examples/test_wishes.py tests/web/browser.py": "examples/test_wishes.py::",
    "docs/bundlers.md docs/guides/web/react.md docs/guides/web/vue-and-svelte.md": (
        "web/bundlers/test_vite.py::test_(a_recipe_is_built|the_chat)"
    ),
}
#: Examples with a test in this module.
PLAYED_HERE = "examples/chat.py examples/scenarios/* examples/web/notes.py examples/web/buzzer.py examples/web/buzzer/*"
GAME = "src/zyre/web/pages/game"


class Plan(NamedTuple):
    files: list
    tests: list


def files_of(root, patterns):
    found = (path for pattern in patterns.split() for path in root.glob(pattern) if path.is_file())
    return sorted(path.relative_to(root) for path in found if path.suffix != ".pyc" and path.name != "README.md")


def content(path):
    """The part of a file that decides how it runs."""
    if path.suffix == ".md":
        has_program = path.stem in ("own-pages", "add-a-program")
        return blocks(path, "html", "js", "ts", "tsx", "vue", "svelte", *(["python"] if has_program else []))
    if path.suffix == ".toml":
        return tomllib.loads(path.read_text("utf-8")) | {"about": ""}
    return selection.code_of(path.read_text("utf-8")) if path.suffix == ".py" else path.read_bytes()


def versions(patterns, runs_today=False):
    """The latest release with each version of these files."""
    seen = [[], [content(ROOT / file) for file in files_of(ROOT, patterns) if runs_today]]
    for commit in reversed(RELEASES):
        root = released(commit)
        if (version := [content(root / file) for file in files_of(root, patterns)]) not in seen:
            seen.append(version)
            yield commit


def players(beginning, commit):
    tests = selection.list_tests(f"tests/{beginning.partition('::')[0]}", commit)
    found = [test for test in tests if re.match(f"tests/{beginning}", test)]
    assert found, f"{commit} has no test {beginning}"
    return found


def _plays_today(beginning, commit, is_long):
    """Whether today's suite has the players of a release unchanged, and runs them in the gate if they are short."""
    tests = players(beginning, commit)
    is_in_gate = not any(selection.is_full(ROOT, test) for test in tests)
    return (is_long or is_in_gate) and not any(selection.is_edited(test, commit) for test in tests)


@cache
def plans():
    """The `Plan` for each pair of a release and whether the examples are long."""
    found = defaultdict(lambda: Plan([], []))
    for patterns, beginning in (SHORT | LONG).items():
        is_long = patterns in LONG
        runs_today = all(_plays_today(beginning, commit, is_long) for commit in WITH_TESTS)
        for commit in versions(patterns, runs_today):
            tests = players(beginning, release_with_tests(commit))
            found[commit, is_long].files.extend(files_of(released(commit), patterns))
            found[commit, is_long].tests.extend(players(beginning, commit) if "tests/" in patterns else tests)
    return found


@pytest.mark.timeout(patience(600))
@pytest.mark.parametrize("is_long", [False, pytest.param(True, marks=pytest.mark.full)], ids=["short", "long"])
@pytest.mark.parametrize("commit", RELEASES)
def test_the_examples_run(commit, is_long):
    root, plan = released(commit), plans()[commit, is_long]
    assert {*files_of(root, "examples/**/*")} <= {*files_of(root, " ".join([*SHORT, *LONG, PLAYED_HERE]))}
    assert not plan.tests or run_tests(plan.tests, commit=commit, files=plan.files) == 0


def scenarios():
    for file in sorted({file for commit in RELEASES for file in files_of(released(commit), "examples/scenarios/*")}):
        marks = [pytest.mark.full] if file.name.startswith("200-nodes") else []
        for commit in versions(str(file)):
            yield pytest.param(released(commit) / file, id=f"{commit} {file.stem}", marks=marks)


@pytest.mark.parametrize("path", list(scenarios()))
def test_a_scenario_meets_its_expectations(path):
    assert run("sim", path)


@pytest.mark.parametrize("commit", list(versions("examples/sockets/lazy_pirate.py")))
def test_the_lazy_pirate_gets_its_answer(commit, port):
    main = runpy.run_path(released(commit) / "examples/sockets/lazy_pirate.py")["main"]
    assert main(f"tcp://127.0.0.1:{port}", timeout=0.5) == "and now?"


@pytest.fixture
def start(stack, tmp_path, monkeypatch):
    """Starts a copy of an example, because some store files beside themselves."""
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")

    def start(commit, name, *arguments):
        if not (folder := tmp_path / "examples").exists():
            shutil.copytree(released(commit) / "examples", folder)
        return stack.enter_context(Process(sys.executable, "-u", folder / name, *arguments))

    return start


@pytest.mark.parametrize("commit", list(versions("examples/chat.py")))
def test_the_chat_shows_peers_and_messages(commit, start):
    ann, ben = (start(commit, "chat.py", name) for name in ("ann", "ben"))
    ann.expect("* ben is here")
    ben.expect("* ann is here")
    ann.process.stdin.write(b"hello\n")
    ann.process.stdin.close()
    ben.expect("ann: hello")
    assert ann.process.wait(PATIENCE) == 0


@pytest.mark.parametrize("commit", list(versions("examples/web/notes.py")))
def test_the_notes_are_served_and_printed(commit, start):
    notes = start(commit, "web/notes.py")
    notes.expect("http://")
    notes.go_on()
    notes.expect("# Minutes")
    assert notes.process.wait(PATIENCE) == 0


@pytest.mark.parametrize("commit", list(versions(f"{GAME}/*")))
def test_a_copy_of_the_game_runs(commit, home, web, browser):
    """The manual offers this ready page as an example."""
    host = web("--add", shutil.copytree(released(commit) / GAME, home / "mine"), "--only", "chat")
    enter(browser, below(host.url, "mine"), "Mia").says("Mia")


def test_the_buzzer_with_a_program_names_the_winner(start, browser):
    quiz, phone = start("eb1b977c", "web/buzzer.py"), browser.open("about:blank")
    phone.before_load("window.prompt = () => 'Mia'")
    phone.go(quiz.expect("http://"))
    phone.until("document.querySelector('button')?.onclick")
    phone.tap("Buzz!")
    phone.says("Mia was first")
