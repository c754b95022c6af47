"""The first promise: the programs, names and commands that the manual of the last release shows work today.

The manual, the examples and the public names come from git. A deliberate break is a line in `BREAKS`.
A program that today's manual still shows has its test there, too, so most of those run only in ``make full``.
"""

import ast
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from contextlib import contextmanager
from functools import cache
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

import click
import pytest
from click.testing import CliRunner
from PIL import Image

import zyre
import zyre.web
from tests.cli.command import Command
from tests.compatibility import answers, interface
from tests.compatibility.test_samples import SAMPLES, run
from tests.devices.boards import Process, compile_module, start_board
from tests.docs import programs
from tests.docs import test_docs as manual
from tests.engine.memory.helpers import sharing
from tests.pages.host import below, enter
from tests.sockets import test_docs as socket_manual
from tests.support.nodes import drain, expect, meeting, until
from tests.support.patience import PATIENCE, patience
from tests.support.releases import LAST, ROOT, released
from zyre.config import SUPPORTED_EXTENSIONS
from zyre.support.environment import _SETTINGS as SETTINGS


class Break(NamedTuple):
    #: The case that fails: the id of a test in this module, without the name of its function.
    case: str
    #: A text in the complaint or exception of that case.
    symptom: str
    #: A phrase of the upgrade step, which must stand in the section `VERSION` of CHANGELOG.md.
    phrase: str


VERSION = "2.0.0"
#: A failure without a line here is a fault. A line without its failure fails, too.
BREAKS = [
    Break("names", "zyre.overview", "`zyre.overview` is gone"),
    Break("names", "(returned).Piece is gone", "`zyre.overview` is gone"),
    Break("names", "the module zyre.lowlevel is gone", "`zyre.lowlevel` is gone"),
    Break("names", "Page.keep_personal is gone", "The ties of sites are gone"),
    Break("names", "Page.set_contents is gone", "The ties of sites are gone"),
    Break("names", "Page.strangers is gone", "The ties of sites are gone"),
    Break("names", "ties is gone", "The ties of sites are gone"),
    Break("names", "(returned).Standing is gone", "The ties of sites are gone"),
    Break("names", "mode was 'best_effort' if not given", "A sender waits for a slow reader"),
    Break("names", "--ask-again", "`--ask-again` is gone"),
    Break("names", "order was 'writer' if not given", "The default order is causal"),
    Break("names", "zyre.Missed", "`zyre.Missed` is that exception"),
    Break("names", "was 1000 if not given, and is None", "pass `limit=1000`"),
    Break("names", "same_identity was False if not given", "pass `same_identity=False`"),
    Break("javascript names", "Room partners is gone", "The ties of sites are gone"),
    Break("fields of site", "(welcome).partners", "The ties of sites are gone"),
    Break("fields of home_page", "(welcome).partners", "The ties of sites are gone"),
    Break("fields of site", "(welcome).foreign", "The ties of sites are gone"),
    Break("fields of home_page", "(welcome).foreign", "The ties of sites are gone"),
    Break("fields of home_page", "(welcome).page.trustsPrograms", "The ties of sites are gone"),
    Break("js of docs/guides/web/serve-from-python.md", "--function drive", "calls only the functions that you name"),
    Break("js of docs/reference/web.md", "--function add", "calls only the functions that you name"),
    Break("link with shared memory", "does not equal 'direct'", 'no longer equals `"direct"`'),
    Break("extensions", "only reliable", "any other partial list raises `InvalidConfig`"),
    Break("python3 of docs/reference/devices.md", "has no key", "A device without a key only exchanges messages"),
    Break("codes of the doctor", "address-twice", "`address-twice` and `two-answers` are gone"),
    Break("codes of the doctor", "two-answers", "`address-twice` and `two-answers` are gone"),
]

RELEASE = released(LAST)
PAGES = [
    path.relative_to(RELEASE).as_posix() for path in [RELEASE / "README.md", *sorted(RELEASE.glob("docs/**/*.md"))]
]
CASES = set()

pytestmark = [pytest.mark.slow, pytest.mark.lan, pytest.mark.only_on_linux("lacks the private network for usual ports")]


def case(name, *values, is_full=False):
    """The parameters of a test, of which the first is the name that a `Break` can give."""
    CASES.add(name)
    return pytest.param(name, *values, id=name, marks=[pytest.mark.full] if is_full else [])


def only_case(name, is_full=False):
    return pytest.mark.parametrize("name", [case(name, is_full=is_full)])


def judge(name, complaints):
    """Each complaint about a case needs a line in `BREAKS`, and each line for that case needs a complaint."""
    symptoms = [line.symptom for line in BREAKS if line.case == name]
    unexplained = [text for text in complaints if not any(symptom in text for symptom in symptoms)]
    unneeded = [symptom for symptom in symptoms if not any(symptom in text for text in complaints)]
    assert not unexplained, "\n".join(["BREAKS has no line for:", *unexplained])
    assert not unneeded, f"these lines of BREAKS are not needed: {unneeded}"


@contextmanager
def judged(name):
    """Judge the exception with which a block ends, if any."""
    try:
        yield
    except Exception as error:
        judge(name, [f"{type(error).__name__}: {error}"])
    else:
        judge(name, [])


def test_each_break_names_a_case_and_is_in_the_changelog():
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8")
    section = " ".join(changelog.partition(f"\n## {VERSION}")[2].partition("\n## ")[0].split())
    assert [line.case for line in BREAKS if line.case not in CASES] == []
    assert [line.phrase for line in BREAKS if line.phrase not in section] == []


@pytest.mark.parametrize(
    ("complaints", "verdict"), [([], "not needed"), (["sing is gone", "dance is gone"], r"no line for:\s+dance")]
)
def test_the_table_has_neither_too_few_nor_too_many_lines(complaints, verdict, monkeypatch):
    monkeypatch.setitem(globals(), "BREAKS", [Break("names", "sing", "")])
    judge("names", ["sing is gone"])
    with pytest.raises(AssertionError, match=verdict):
        judge("names", complaints)


@cache
def fenced(path):
    return re.findall(r"(?ms)^```([^\n]*)\n(.*?)^```", path.read_text("utf-8")) if path.exists() else []


def blocks(path, *languages):
    return [text for language, text in fenced(path) if language in languages]


@pytest.fixture(autouse=True)
def on_loopback(home, monkeypatch):
    monkeypatch.chdir(home)
    monkeypatch.setenv("ZYRE_INTERFACE", "lo")


# -- names -------------------------------------------------------------------------------------------------------------


@only_case("names")
def test_names_arguments_commands_and_options_are_as_they_were(name):
    variables = os.environ | {"PYTHONPATH": str(RELEASE / "src")}
    then = json.loads(subprocess.check_output([sys.executable, interface.__file__, RELEASE], env=variables))
    assert then["python"]["zyre"].pop("__version__") != {"constant": zyre.__version__}, "today's code has answered"
    judge(name, interface.losses(then, interface.describe(ROOT, then["python"])))


@only_case("variables")
def test_the_variables_of_the_environment_are_known(name):
    shown = re.findall("`ZYRE_([A-Z_]+)", (RELEASE / "docs/reference/commands.md").read_text("utf-8"))
    assert shown
    judge(name, [f"ZYRE_{variable} is gone" for variable in shown if variable not in SETTINGS])


@only_case("codes of the doctor")
def test_the_doctor_has_its_codes(name):
    table = (RELEASE / "docs/reference/doctor.md").read_text("utf-8").partition("\n| subject | codes |\n")[2]
    shown = re.findall("`([a-z0-9-]+)`", table.partition("\n\n")[0])
    assert "no-route" in shown
    source = "".join(path.read_text("utf-8") for path in ROOT.glob("src/zyre/**/*.py"))  # no table has all codes
    judge(name, [f"{code} is gone" for code in shown if f'"{code}"' not in source])


def javascript_names(folder):
    """The entries of the package, its exports, their members, and the options, fields and fixed texts of these."""
    names = set(json.loads((folder / "package.json").read_text("utf-8"))["exports"])
    for path in folder.rglob("*.d.ts"):
        declarations = re.sub(r"(?s)/\*.*?\*/|//[^\n]*", "", path.read_text("utf-8"))
        for export, text in re.findall(r"(?ms)^export (?:default )?\w+ (\w+)(.*?)(?=^export |\Z)", declarations):
            parts = re.split(r"(?m)^  (?!extends )(?:readonly )?(\w+)", text)
            for member, rest in zip(["", *parts[1::2]], parts[::2], strict=True):
                inner = re.findall(r"[{;]\s+(?:readonly )?(\w+)\??:", rest) + re.findall(r'"\w+"', rest)
                names |= {f"{path.name} {export} {member} {name}".strip() for name in ["", *inner]}
    return names


@only_case("javascript names")
def test_the_types_of_javascript_have_their_names(name):
    then = javascript_names(RELEASE / "src/zyre/web/pages/shared")
    assert {"zyre.d.ts Room log latest", "zyre.d.ts JoinOptions single"} <= then
    judge(name, [f"{gone} is gone" for gone in then - javascript_names(ROOT / "src/zyre/web/client")])


def describe_micropython(root):
    """The module in the form of `interface.describe`, from its source: only MicroPython can import it."""
    classes = {}
    for kind in ast.parse((root / "micropython/zyre.py").read_text("utf-8")).body:
        if isinstance(kind, ast.ClassDef) and kind.name[0] != "_":
            members = dict.fromkeys(re.findall(r"\bself\.([a-z]\w*)", ast.unparse(kind)), "value")
            for method in kind.body:
                if isinstance(method, ast.FunctionDef) and not re.match("_[a-z]", method.name):
                    members[method.name] = "value" if method.decorator_list else f"({ast.unparse(method.args)})"
            classes[kind.name] = {"has": members, "bases": list(map(ast.unparse, kind.bases))}
    return {"python": {"zyre": classes}, "commands": {"parameters": {}}}


@only_case("micropython names")
def test_the_module_for_micropython_has_its_names_and_defaults(name):
    then = describe_micropython(RELEASE)
    assert "request" in then["python"]["zyre"]["Device"]["has"]
    judge(name, interface.losses(then, describe_micropython(ROOT)))


# -- Python ------------------------------------------------------------------------------------------------------------


class Room(programs.Room):
    """Computers with the tutorial of the release."""

    def __init__(self, page, folder):
        super().__init__(page, folder)
        tutorial = {path.name: path.read_text("utf-8") for path in RELEASE.glob("examples/tutorial/*.py")}
        self._files = tutorial | self._files


def scenes():
    for page in PAGES:
        if page.startswith("docs/guides/python/"):
            is_unchanged = blocks(RELEASE / page, "python file") == blocks(ROOT / page, "python file")
            for number, scene in enumerate(programs.scenes(RELEASE / page), 1):
                is_full = is_unchanged and scene in blocks(ROOT / page, "console") and "tutorial" not in page
                yield case(f"scene {number} of {page}", page, scene, is_full=is_full)


@pytest.mark.parametrize(("name", "page", "scene"), list(scenes()))
def test_the_programs_of_a_guide_print_what_it_shows(name, page, scene, tmp_path):
    with judged(name), Room(RELEASE / page, tmp_path) as room:
        room.play(scene)


def test_the_programs_of_the_readme_are_those_of_the_tutorial():
    """So they run as its scenes."""
    shown = blocks(RELEASE / "README.md", "python file")
    tutorial = [path.read_text("utf-8") for path in RELEASE.glob("examples/tutorial/*.py")]
    assert shown
    assert [block for block in shown if not any(source.endswith(block) for source in tutorial)] == []


def pages_with(language):
    for page in PAGES:
        if code := blocks(RELEASE / page, language):
            yield case(f"{language} of {page}", page, is_full=code == blocks(ROOT / page, language))


@pytest.mark.parametrize(("name", "page"), list(pages_with("python")))
def test_the_python_of_a_page_runs(name, page, port, tmp_path, capsys):
    with judged(name):
        if "/sockets/" in page:
            socket_manual.test_page(RELEASE / page, tmp_path, capsys)
        else:
            manual.run(manual.program(RELEASE / page, port))


@only_case("link with shared memory")
def test_a_link_with_shared_memory_also_equals_direct(name):
    """docs/reference/protocol/shared-memory.md says so."""
    with meeting("camera", "screen") as (camera, screen):
        sharing(camera, screen)
        link = camera.peers["screen"].link
    judge(name, [f"the link does not equal {text!r}" for text in ("direct", "shared memory") if link != text])


@only_case("extensions")
def test_a_node_starts_with_fewer_extensions(name):
    """docs/reference/protocol/links.md and shared-memory.md speak of lists that lack "direct" or "memory"."""
    choices = {f"no {option}": SUPPORTED_EXTENSIONS - {option} for option in ("direct", "memory")}
    complaints = []
    for label, extensions in (choices | {"none": (), "only reliable": ["reliable"]}).items():
        try:
            with zyre.Node(extensions=extensions, port=0):
                pass
        except zyre.InvalidConfig as error:
            complaints.append(f"{label}: {error}")
    judge(name, complaints)


#: MicroPython for Linux has no pins.
PINS = """
import sys, zyre
class Pin:
    OUT = 1
    def __init__(self, *_): pass
    def value(self, on): print("pin", on)
sys.modules["machine"] = type("machine", (), {"Pin": Pin})
"""


@pytest.mark.parametrize(("name", "page"), list(pages_with("python3")))
def test_the_bulb_of_a_page_is_switched(name, page, tmp_path):
    program = PINS + "".join(blocks(RELEASE / page, "python3"))
    library = compile_module(tmp_path)
    with zyre.Node("hall") as hall, zyre.devices.serve(hall), start_board(library, program, "64K") as bulb:
        bulb.expect("the device has no key")
    judge(name, ["the device has no key"])
    with (
        zyre.Node("hall", open=True) as hall,
        zyre.Node("laptop") as laptop,
        zyre.devices.serve(hall),
        start_board(library, program, "64K") as bulb,
    ):
        expect(laptop, zyre.Enter, name="bulb")
        state = laptop.state("HOME")
        state["light"] = True
        bulb.expect("pin True")
        laptop.request("bulb", "toggle", timeout=PATIENCE)
        until(lambda: state["light"] is False)


# -- JavaScript --------------------------------------------------------------------------------------------------------


def scripts_in(page):
    """Lines that are quoted from an example or an app run with it."""
    if Path(page).stem in ("vue-and-svelte", "documents", "crowds"):
        return []
    text = (RELEASE / page).read_text("utf-8")
    return [one for one in blocks(RELEASE / page, "js") if f"<!-- from the example -->\n```js\n{one}" not in text]


#: The elements and names that the blocks take for granted.
SURROUNDINGS = """<!doctype html><button></button><ul></ul><img><input id="topic">
<script type="importmap">{"imports": {"zyre": "./zyre.js"}}</script>
<script type="module">
  import { join } from "zyre";
  window.problems = [];
  window.onerror = window.alert = (text) => problems.push(text);
  window.onunhandledrejection = ({ reason }) => problems.push(`${reason}`);
  window.room = await join("GAME");
  window.find = (selector) => document.querySelector(selector);
  window.presses = window.game = await room.state();
</script>"""


@pytest.mark.parametrize(
    ("name", "page"), [case(f"js of {page}", page, is_full=True) for page in PAGES if scripts_in(page)]
)
def test_the_scripts_of_a_page_run(name, page, browser, tmp_path):
    (tmp_path / "index.html").write_text(SURROUNDINGS)
    with (
        judged(name),
        meeting("desk", groups=["GAME"]) as node,
        zyre.web.serve(node, tmp_path, groups=["GAME", "CLASS", "climate/garden"]) as site,
    ):
        node.function(name="add")(lambda a, b: a + b)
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


@only_case("js of docs/reference/crowds.md", is_full=True)
def test_the_vote_of_a_crowd_is_counted(name, browser, tmp_path):
    """This block is the whole script of its page."""
    (script,) = blocks(RELEASE / "docs/reference/crowds.md", "js")
    elements = '<main id="room"><button id="yes">Yes</button><p id="result"></p></main>'
    (tmp_path / "index.html").write_text(f'<!doctype html>{elements}<script type="module">{script}</script>')
    with (
        judged(name),
        meeting("desk", groups=["GAME"]) as node,
        zyre.web.serve(node, tmp_path, groups=["GAME"]) as site,
    ):
        phone = enter(browser, site.url, "Mia")
        phone.until("document.querySelector('#yes').onclick")
        phone.tap("Yes")
        phone.says("1 of 1")


@only_case("copy of the game", is_full=True)
def test_a_copy_of_the_game_runs(name, home, web, browser):
    """The manual offers this ready page as a template."""
    with judged(name):
        host = web("--add", shutil.copytree(RELEASE / "src/zyre/web/pages/game", home / "mine"), "--only", "chat")
        enter(browser, below(host.url, "mine"), "Mia").says("Mia")


# -- examples ----------------------------------------------------------------------------------------------------------

#: Patterns for the files of an example, or for the pages that show a whole one, and today's tests that play it.
PLAYERS = {
    "examples/camera.py": "examples/test_camera.py",
    "examples/chat.py": "docs/test_docs.py -k chat_of_the_guide",
    "examples/compute/*": "compute/test_room.py -k test_the_example",
    "examples/crew.py": "examples/test_crew.py",
    "examples/devices/*.py": "devices/test_examples.py -k test_bulb_sensor",
    "examples/devices/*.c examples/devices/*.java": "devices/clients/test_page.py -m slow",
    "examples/logbook.py": "examples/test_logbook.py",
    "examples/loops/*": "examples/test_loops.py -k test_it_answers",
    "examples/sockets/*": "sockets/test_examples.py -k 'not every_example'",
    "examples/web/*.html docs/guides/web/first-page.md": "web/test_first_page.py -k 'not the_manual_shows'",
    "examples/web/notes/**/*": "web/connection/test_editor.py -k test_browsers",
    "examples/web/react/**/*": "web/bundlers/test_vite.py -k test_react_as",
    "examples/wishes/*.py": "examples/test_wishes.py",
    "docs/guides/python/several-computers.md": "docs/test_recipes.py -k test_the_service",
    "docs/guides/web/add-a-program.md": "pages/hosting/test_home.py -k test_the_page_in_the_manual",
    "docs/guides/web/react.md docs/guides/web/vue-and-svelte.md": "web/bundlers/test_vite.py -k 'is_built or the_chat'",
    "docs/guides/web/serve-from-python.md": "web/test_browser.py -k test_the_pages_in_the_manual",
    "docs/reference/event-loops.md": "docs/test_recipes.py expectations/test_guis.py -k 'fastapi or notebook or guis'",
}
#: Examples that have a test in this module.
PLAYED_HERE = "examples/tutorial/* examples/scenarios/* examples/web/notes.py"


def files_of(patterns):
    found = (path for pattern in patterns.split() for path in RELEASE.glob(pattern) if path.is_file())
    return {path.relative_to(RELEASE) for path in found if path.suffix != ".pyc" and path.name != "README.md"}


#: The changelog tells scripts that tap on a page to wait for `data-settling`. Without that step they fail only if they
#: are fast enough, so `BREAKS` cannot list them, and the examples run with today's driver of the browser.
UPGRADED = {*files_of("examples/wishes/browser.py")}


def code_in(path):
    return fenced(path) if path.suffix == ".md" else path.exists() and path.read_bytes()


def test_each_example_has_a_test():
    assert files_of("examples/**/*") <= files_of(" ".join([*PLAYERS, PLAYED_HERE]))
    assert [
        word
        for line in PLAYERS.values()
        for word in line.split()
        if word.endswith(".py") and not (ROOT / "tests" / word).exists()
    ] == []


@pytest.mark.timeout(patience(600))
@pytest.mark.parametrize(("name", "patterns"), [case(key.split()[0], key, is_full=True) for key in PLAYERS])
def test_an_example_is_unchanged_or_still_passes_todays_test(name, patterns, tmp_path):
    """Runs that test in a copy of the project which has the example of the release."""
    changed = [file for file in files_of(patterns) - UPGRADED if code_in(RELEASE / file) != code_in(ROOT / file)]
    with judged(name):
        if changed:
            for entry in ROOT.iterdir():
                if entry.name in ("docs", "examples", "tests"):
                    shutil.copytree(entry, tmp_path / entry.name, symlinks=True)
                else:
                    (tmp_path / entry.name).symlink_to(entry)
            for file in changed:
                (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(RELEASE / file, tmp_path / file)
            words = [f"tests/{word}" if word.endswith(".py") else word for word in shlex.split(PLAYERS[patterns])]
            variables = {key: value for key, value in os.environ.items() if not key.startswith(("PYTEST_", "ZYRE_I"))}
            command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *words]
            done = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False)
            assert done.returncode == 0, done.stdout


SCENARIOS = sorted(map(str, files_of("examples/scenarios/*")))


@pytest.mark.parametrize("name", [case(name, is_full="two-relays" not in name) for name in SCENARIOS])
def test_a_scenario_meets_its_expectations(name):
    with judged(name):
        assert run("sim", RELEASE / name)


@only_case("examples/web/notes.py", is_full=True)
def test_the_notes_are_served_and_printed(name, home):
    """This example stores a file beside itself, so a copy runs."""
    folder = shutil.copytree(RELEASE / "examples/web", home / "web")
    with judged(name), Process(sys.executable, "-u", folder / "notes.py") as notes:
        notes.expect("http://")
        notes.go_on()
        notes.expect("# Minutes")
        assert notes.process.wait(PATIENCE) == 0


# -- commands ----------------------------------------------------------------------------------------------------------

#: ``zyre`` behind a prompt, a pipe or sudo, with its arguments.
COMMAND = re.compile(r"^ *(?:[\w-]*\$ )(?:.*\| |sudo |\w+=\S+ )?(?:\S*/)?(zyre .*)", re.MULTILINE)
FILES = """film.mkv *.blend game.html quiz.html buzzer.html slides.md photos/a reports/a
    dist/index.html bell/index.html my-page/index.html"""
#: Lines that need other hosts, hardware, folders of the system, a person, or the result of an earlier line.
NEEDS_MORE = re.compile(
    r"://[^*]| /|example\.org|cloud:|--(hotspot|internet|retry)|web camera|localsend"
    r"|private (join|remove)|keys (show|revoke|device)| (enroll|invite|dask|doctor|replay|cancel)\b"
)


def commands():
    for page in PAGES:
        for line in COMMAND.findall((RELEASE / page).read_text("utf-8").replace("\\\n", "")):
            words = shlex.split(line, comments=True)
            yield shlex.join(takewhile(lambda word: word not in ("|", "&", "&&", ">"), words))


COMMANDS = sorted(set(commands()))


def arguments(line):
    return [os.path.expanduser(word) for word in shlex.split(line)[1:]]


@pytest.fixture
def files(home):
    """Makes the files that the lines name, in the working directory."""
    for name in ("Photos", "Pictures", "pictures", "Films", "Party", "Shoot", "Inbox"):
        (home / name).mkdir()
    for name in FILES.split():
        (home / name).parent.mkdir(exist_ok=True)
        (home / name).write_text("<title>Mine</title>")
    for name in ("render", "wake-me", "log", "greet", "check"):
        (home / f"{name}.sh").symlink_to(shutil.which("true"))
    (home / "aplay").symlink_to(shutil.which("true"))
    shutil.copytree(RELEASE / "examples", home / "examples")
    Image.new("RGB", (64, 48)).save(home / "slides.pdf")


@only_case("commands")
def test_each_command_is_understood(name, files, monkeypatch):
    """Ends before a command acts, and takes keys and the system's folders for granted."""
    reached, complaints = [], []
    monkeypatch.setattr(click.Path, "convert", lambda kind, value, *_: kind.coerce_path_result(value))
    monkeypatch.setattr(click.Command, "invoke", lambda command, context: reached.append(context.command_path))
    for line in COMMANDS:
        try:
            interface.command_line().main(arguments(line), "zyre", standalone_mode=False)
        except click.UsageError as error:
            complaints.append(f"{line}: {error.format_message()}")
        else:
            assert reached[-1].split()[:2] == line.split()[:2]
    assert len(COMMANDS) > 80
    judge(name, complaints)


@pytest.mark.parametrize("name", [case(line, is_full=True) for line in COMMANDS if not NEEDS_MORE.search(line)])
def test_a_command_ends_well_or_begins_its_work(name, files, home, monkeypatch):
    monkeypatch.setenv("PATH", str(home), prepend=os.pathsep)
    words = arguments(name)
    if words[0] == "play":
        shutil.copy(SAMPLES / LAST / "services/recording/crash.jsonl", home / "night.jsonl")
    with judged(name):
        with zyre.Node("ben") as ben, Command(*words) as command:
            if words[0] in ("web", "gossip", "filemq"):
                command.wait_for("://" if words[0] == "web" else "")
            else:
                until(lambda: drain(ben) or command.process.poll() is not None, "a node or the end", 3 * PATIENCE)
            command.interrupt()
            code, error = command.end()
        assert code in (0, 1, 130), error  # 1: the peer that the line names is not here
        assert "Traceback" not in error


@only_case("exit codes")
def test_exit_codes_have_their_meanings(name, port):
    """These are: done, not done, wrong usage, and an unfit file."""
    lines = ["ports", f"peers --wait 0.1 --port {port}", "peers --colour", f"replay {shlex.quote(__file__)}"]
    codes = [CliRunner().invoke(interface.command_line(), line).exit_code for line in lines]
    judge(name, [f"{lines[wanted]} exits with {code}" for wanted, code in enumerate(codes) if code != wanted])


#: Commands such as ``zyre peers`` listen for a fixed time, in which a busy machine may show them nothing.
TRIES = 3
ANSWERS = json.loads(Path(__file__).with_name(f"answers-{LAST}.json").read_text("utf-8"))


@pytest.mark.parametrize(("name", "scene"), [case(f"fields of {one.__name__}", one) for one in answers.SCENES])
def test_commands_and_routes_answer_with_their_codes_and_fields(name, scene):
    def pairs(answered):
        return {f"{question}: {field}" for question, fields in answered.items() for field in fields}

    missing = pairs(ANSWERS[scene.__name__])
    for _ in range(TRIES):
        missing -= pairs(answers.observe(scene))
        if all(any(line.symptom in pair for line in BREAKS if line.case == name) for pair in missing):
            break
    judge(name, sorted(missing))
