"""The code blocks in the manual of each release run against today's package. Equal ones run once.

test_released_examples.py has the blocks that are whole pages or apps.
"""

import json
import os
import re
import shlex
import shutil
from functools import cache
from itertools import takewhile

import click
import pytest
from PIL import Image
from tests.cli.command import Command
from tests.compatibility.interface import command_line
from tests.compatibility.released.corrections import REWORDED
from tests.compatibility.released.selection import code_of, is_full
from tests.devices.boards import compile_module, start_board
from tests.docs import test_docs as manual
from tests.pages.host import enter
from tests.sockets import test_docs as socket_manual
from tests.support.nodes import drain, expect, meeting, until
from tests.support.patience import PATIENCE
from tests.support.releases import LAST, RELEASES, ROOT, released

import zyre
import zyre.web

pytestmark = [pytest.mark.slow, pytest.mark.lan]

#: ``zyre`` behind a prompt, a pipe or sudo, with its arguments.
COMMAND = re.compile(r"^(?:[\w-]*\$ )(?:.*\| |sudo |\w+=\S+ )?(?:\S*/)?(zyre .*)", re.MULTILINE)


@cache
def fenced(page):
    return re.findall(r"(?ms)^```([^\n]*)\n(.*?)^```", page.read_text("utf-8"))


def blocks(page, *languages):
    return tuple(text for language, text in fenced(page) if language in languages)


def pages():
    """Commit, name and path of all released pages, the latest first."""
    for commit in reversed(RELEASES):
        root = released(commit)
        for page in [root / "README.md", *sorted(root.glob("docs/**/*.md"))]:
            yield commit, page.relative_to(root).as_posix(), page


def cases(code_in, running_today=()):
    """A case for each page with code that no other page has."""
    seen = set(map(code_in, running_today))
    for commit, name, page in pages():
        if (code := code_in(page)) and code not in seen:
            seen.add(code)
            yield pytest.param(page, id=f"{commit} {name}")


# -- Python ------------------------------------------------------------------------------------------------------------


def python_in(page):
    """The blocks of a page build on each other. Those about sockets also have shell scripts and expected output."""
    others = blocks(page, "sh", "text") if page.parent.name == "sockets" else ()
    return (*map(code_of, blocks(page, "python")), *others)


IN_THE_GATE = [
    *(() if is_full(ROOT, "tests/docs/test_docs.py::test_every_block_of_a_page_runs") else manual.PAGES),
    *(() if is_full(ROOT, "tests/sockets/test_docs.py::test_page") else socket_manual.PAGES),
]
PYTHON = list(cases(python_in, IN_THE_GATE))


@pytest.mark.parametrize("page", PYTHON)
def test_the_python_of_a_page_runs(page, port, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    if page.parent.name == "sockets":
        text = page.read_text("utf-8")
        for then, now in REWORDED.items():
            text = text.replace(then, now)
        (tmp_path / page.name).write_text(text, "utf-8")
        socket_manual.test_page(tmp_path / page.name, tmp_path, capsys)
    else:
        manual.run(manual.program(page, port))


def test_each_reworded_message_is_on_a_page():
    outputs = "".join(text for _, _, page in pages() for text in blocks(page, "text"))
    assert [text for text in REWORDED if text not in outputs] == []


MICROPYTHON = list(cases(lambda page: blocks(page, "python3")))
#: MicroPython for Linux has no pins.
PINS = """
import sys, zyre
class Pin:
    OUT = 1
    def __init__(self, *_): pass
    def value(self, on): print("pin", on)
sys.modules["machine"] = type("machine", (), {"Pin": Pin})
"""


@pytest.mark.parametrize("is_upgraded", [False, True], ids=["released module", "today's module"])
@pytest.mark.parametrize("page", MICROPYTHON)
def test_the_bulb_of_a_page_is_switched(page, is_upgraded, tmp_path):
    release = next(folder for folder in page.parents if folder.name in RELEASES)
    library = compile_module(tmp_path, ROOT if is_upgraded else release)
    with (
        meeting("hall", "laptop", port=5670) as (hall, laptop),
        zyre.devices.serve(hall),
        start_board(library, PINS + "".join(blocks(page, "python3")), "64K") as bulb,
    ):
        expect(laptop, zyre.Enter, name="bulb")
        home = laptop.state("HOME")
        home["light"] = True
        bulb.expect("pin True")
        laptop.request("bulb", "toggle", timeout=PATIENCE)
        until(lambda: home["light"] is False)


# -- JavaScript --------------------------------------------------------------------------------------------------------


def scripts_in(page):
    """Lines that are quoted from an example or an app run with it."""
    if page.stem in ("bundlers", "react", "vue-and-svelte", "documents", "crowds") or not (
        scripts := blocks(page, "js")
    ):
        return ()
    return tuple(text for text in scripts if f"<!-- from the example -->\n```js\n{text}" not in page.read_text("utf-8"))


SCRIPTS = list(cases(scripts_in))
#: The elements and names that the blocks take for granted.
SURROUNDINGS = """<!doctype html><button></button><ul></ul><img>
<script type="importmap">{"imports": {"zyre": "./zyre.js"}}</script>
<script type="module">
  import { join } from "zyre";
  window.problems = [];
  window.onerror = window.alert = (text) => problems.push(text);
  window.onunhandledrejection = ({ reason }) => problems.push(`${reason}`);
  window.room = await join("GAME");
  window.game = await room.state();
</script>"""


@pytest.mark.parametrize("page", SCRIPTS)
def test_the_scripts_of_a_page_run(page, browser, tmp_path):
    (tmp_path / "index.html").write_text(SURROUNDINGS)
    with meeting("desk", groups=["GAME"]) as node, zyre.web.serve(node, tmp_path, groups=["GAME"]) as site:
        for service in ("state", "drive"):
            node.service(service, codec="json")(lambda request: {})
        phone = browser.open(site.url)
        phone.until("window.game")
        for number, text in enumerate(scripts_in(page)):
            (tmp_path / f"{number}.js").write_text(re.sub(r'"http://\S+"', json.dumps(site.url), text))
            phone.run(f"import('./{number}.js').then(() => document.querySelector('button').onclick?.())")
        phone.run("void room.on('shout', () => (window.hasHeard = true))")
        node.shout("GAME", "{}")
        phone.until("window.hasHeard")
        assert phone.run("problems") == []


@pytest.mark.parametrize("page", list(cases(lambda page: page.stem == "crowds" and blocks(page, "js"))))
def test_the_vote_of_a_crowd_is_counted(page, browser, tmp_path):
    """This block is the whole script of its page."""
    (script,) = blocks(page, "js")
    elements = '<main id="room"><button id="yes">Yes</button><p id="result"></p></main>'
    (tmp_path / "index.html").write_text(f'<!doctype html>{elements}<script type="module">{script}</script>')
    with meeting("desk", groups=["GAME"]) as node, zyre.web.serve(node, tmp_path, groups=["GAME"]) as site:
        phone = enter(browser, site.url, "Mia")
        phone.until("document.querySelector('#yes').onclick")
        phone.tap("Yes")
        phone.says("1 of 1")


# -- commands ----------------------------------------------------------------------------------------------------------


def commands():
    seen = set()
    for commit, _, page in pages():
        for line in COMMAND.findall("".join(blocks(page, "console")).replace("\\\n", "")):
            words = list(takewhile(lambda word: word not in ("|", "&", "&&", ">"), shlex.split(line, comments=True)))
            if (name := shlex.join(words)) not in seen:
                seen.add(name)
                yield pytest.param(words[1:], id=f"{commit} {name}")


COMMANDS = list(commands())
FILES = "film.mkv *.blend game.html quiz.html buzzer.html slides.md dist/index.html bell/index.html photos/a reports/a"


@pytest.fixture
def files(home, monkeypatch):
    """Makes the files that the lines name, in the working directory."""
    monkeypatch.chdir(home)
    for name in ("Photos", "Pictures", "pictures", "Films", "Party", "Shoot", "Inbox"):
        (home / name).mkdir()
    for name in FILES.split():
        (home / name).parent.mkdir(exist_ok=True)
        (home / name).write_text("<title>Mine</title>")
    for name in ("render", "wake-me", "log", "greet", "check"):
        (home / f"{name}.sh").symlink_to(shutil.which("true"))
    (home / "aplay").symlink_to(shutil.which("true"))
    (home / "examples").symlink_to(released(LAST) / "examples")
    Image.new("RGB", (64, 48)).save(home / "slides.pdf")


@pytest.mark.parametrize("words", COMMANDS)
def test_a_command_is_understood(words, files, monkeypatch):
    """Ends before the command acts, and takes keys and the system's folders for granted."""
    reached = []
    monkeypatch.setattr(click.Path, "convert", lambda kind, value, *_: kind.coerce_path_result(value))
    monkeypatch.setattr(click.Command, "invoke", lambda command, context: reached.append(context.command_path))
    command_line().main([*map(os.path.expanduser, words)], "zyre", standalone_mode=False)
    assert reached[-1].startswith(f"zyre {words[0]}")


#: Lines that need other hosts, hardware, folders of the system, a person, or the result of an earlier line.
NEEDS_MORE = re.compile(
    r"://[^*]| /|example\.org|cloud:|--(hotspot|internet|retry)|web camera|localsend"
    r"|private join|keys (show|revoke|device)| (enroll|invite|dask|doctor|replay|cancel)\b"
)


@pytest.mark.full
@pytest.mark.parametrize("words", [line for line in COMMANDS if not NEEDS_MORE.search(line.id)])
def test_a_command_ends_well_or_begins_its_work(words, files, home, monkeypatch):
    monkeypatch.setenv("PATH", str(home), prepend=os.pathsep)
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")
    with zyre.Node("ben") as ben, Command(*map(os.path.expanduser, words)) as command:
        if words[0] in ("web", "gossip", "filemq"):
            command.wait_for("://" if words[0] == "web" else "")
        else:
            until(lambda: drain(ben) or command.process.poll() is not None, "a node or the end", 3 * PATIENCE)
        command.interrupt()
        code, error = command.end()
    assert code in (0, 1, 130), error  # 1: the peer that the line names is not here
    assert "Traceback" not in error
