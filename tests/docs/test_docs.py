"""Every Python block of the documentation runs, in order, one program for each page.

test_programs.py runs the programs that are shown as whole files.
"""

from __future__ import annotations

import codeop
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

import zyre
from tests.docs import settings_tables
from tests.peers.harness import unused_port
from tests.support.patience import PATIENCE

ROOT = Path(__file__).resolve().parents[2]
GUIDES = sorted(ROOT.glob("docs/guides/**/*.md"))
#: tests/sockets runs the pages about sockets, and also compares their output.
PAGES = [ROOT / "README.md", *sorted(page for page in ROOT.glob("docs/**/*.md") if page.parent.name != "sockets")]
#: Measurements and names of tests belong on the other pages.
USER_PAGES = [
    *GUIDES,
    *sorted(page for page in ROOT.glob("docs/reference/**/*.md") if page.parent.name not in ("speed", "protocol")),
]
ALL_PAGES = sorted([*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md")])
BLOCK = re.compile(r"^```python\n(.*?)^```", re.MULTILINE | re.DOTALL)
FILE_BLOCK = re.compile(r"<!-- file: (\S+) -->\n```python file\n(.*?)^```", re.MULTILINE | re.DOTALL)
#: Pages that a beginner reads first, with the interpreter beside them.
FIRST_PAGES = [
    "README.md",
    "docs/guides/web/serve-from-python.md",
    *(f"docs/reference/{name}.md" for name in ("messages", "groups", "state", "eventlog", "gossip")),
]
LINK = re.compile(r"\]\((?!\w+:)([^)#]*)(?:#([^)]+))?\)")
#: A file or folder of the project, such as `tests/docs`. The folder of the benchmarks' results is made by them.
PATH = re.compile(r"`((?:bench|examples|src|tests)/(?!results)[\w./-]+)`")
MODULE_COMMAND = re.compile(r"python -m ((?:bench|tests|zyre)(?:\.\w+)*)")
TEST_OR_BENCHMARK = re.compile(r"\btests/[\w./-]*|\bpython (?:-m )?(?:tests|bench)\b[\w./]*")
HEADING = re.compile(r"^#+ (.*)", re.MULTILINE)


def program(page: Path, port: int) -> str:
    """The page's blocks as one program, with ``port`` for the beacons of its nodes."""
    blocks = BLOCK.findall(page.read_text("utf-8"))
    prelude = f"import zyre.config, zyre.node\nzyre.node.BaseNode.__init__.__kwdefaults__['port'] = {port}\n"
    return prelude + "\n".join(blocks) if blocks else ""


def run(source: str) -> None:
    done = subprocess.run(
        [sys.executable, "-W", "error", "-c", source],
        env={**os.environ, "ZYRE_INTERFACE": "lo"},
        capture_output=True,
        text=True,
        timeout=3 * PATIENCE,  # a page has many steps
    )
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_every_block_of_a_page_runs(page: Path) -> None:
    if source := program(page, unused_port()):
        run(source)


@pytest.mark.full
def test_first_steps_work_beside_other_nodes() -> None:
    """A new user's network may have nodes already: the first event is then not about the page's own nodes."""
    port = unused_port()
    with zyre.Node("neighbour", port=port, interface="lo", groups=["CHAT"]):
        run(program(ROOT / "docs/reference/messages.md", port))


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_files_shown_in_the_documentation_are_current(page: Path) -> None:
    for name, shown in FILE_BLOCK.findall(page.read_text("utf-8")):
        assert (ROOT / name).read_text("utf-8").endswith(shown), f"{page.name} shows another {name}"


@pytest.mark.parametrize("name", FIRST_PAGES)
def test_blocks_can_be_pasted_into_the_interpreter(name: str) -> None:
    """In the basic interpreter, a blank line ends an indented block, and a line without indentation does not."""
    for block in BLOCK.findall((ROOT / name).read_text("utf-8")):
        statement: list[str] = []
        for line in [*block.splitlines(), ""]:
            statement.append(line)
            if codeop.compile_command("\n".join(statement)) is not None:
                statement = []


def test_the_page_of_settings_has_every_field():
    page = settings_tables.current_page()
    assert settings_tables.PAGE.read_text("utf-8") == page, "python -m tests.docs.settings_tables"
    kinds = (zyre.Timing, zyre.Limits, zyre.NodeConfig, zyre.GossipConfig)
    assert [name for kind in kinds for name in kind.__slots__ if f"`{name}`" not in page] == []


def test_the_page_of_exceptions_has_each_under_its_base():
    rows = re.findall(r"^\| `(\w+)`.*?\|(.*)", (ROOT / "docs/reference/errors.md").read_text("utf-8"), re.MULTILINE)
    listed = {base: {*re.findall(r"`(\w+)`", names)} for base, names in rows}
    assert len(listed) == 5
    for base, names in listed.items():
        errors = {name: value for name in zyre.__all__ if isinstance(value := getattr(zyre, name), type)}
        below = {name for name, error in errors.items() if issubclass(error, errors[base]) and name != base}
        assert {name for name in below if not issubclass(errors[name], zyre.SocketError)} - names <= {"MapClosed"}


def anchors(page: Path) -> set[str]:
    """The headings of a page, as GitHub names them in links."""
    return {
        re.sub(r"[^\w -]", "", title).lower().replace(" ", "-") for title in HEADING.findall(page.read_text("utf-8"))
    }


@pytest.mark.parametrize("page", ALL_PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_links_have_targets(page: Path) -> None:
    text = re.sub(
        r"(?s)```markdown.*?```|`!\[.*?`", "", page.read_text("utf-8")
    )  # examples of slides name the reader's files
    for target, anchor in LINK.findall(text):
        file = page.parent / target if target else page
        assert file.exists(), f"{page.name} links to {target}"
        assert not anchor or anchor in anchors(file), f"{page.name} links to {target}#{anchor}"


@pytest.mark.parametrize("page", ALL_PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_files_and_folders_exist(page: Path) -> None:
    assert [path for path in PATH.findall(page.read_text("utf-8")) if not (ROOT / path).exists()] == []


def can_be_run(module: str) -> bool:
    path = (ROOT / "src" if module.startswith("zyre") else ROOT).joinpath(*module.split("."))
    return path.with_suffix(".py").exists() or (path / "__main__.py").exists()


def test_commands_name_modules_that_exist() -> None:
    files = [*ALL_PAGES, ROOT / "Makefile", *ROOT.glob("bench/*.py"), *ROOT.glob("bench/*/*.py")]
    named = {(file.name, module) for file in files for module in MODULE_COMMAND.findall(file.read_text("utf-8"))}
    assert named
    assert [(file, module) for file, module in named if not can_be_run(module)] == []


@pytest.mark.parametrize("page", USER_PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_user_pages_name_no_tests_and_no_benchmarks(page: Path) -> None:
    assert TEST_OR_BENCHMARK.findall(page.read_text("utf-8")) == [], (
        "move these to docs/reference/speed or docs/contributors"
    )


@pytest.mark.full
def test_the_chat_of_the_guide_shows_messages_and_peers() -> None:
    environment = {**os.environ, "ZYRE_INTERFACE": "lo"}
    command = [sys.executable, "-u", str(ROOT / "examples" / "chat.py")]
    with (
        subprocess.Popen([*command, "ann"], env=environment, stdin=-1, stdout=-1, text=True) as ann,
        subprocess.Popen([*command, "ben"], env=environment, stdin=-1, stdout=-1, text=True) as ben,
    ):
        assert ann.stdin
        assert ann.stdout
        assert ben.stdin
        assert ben.stdout
        assert ann.stdout.readline() == "* ben is here\n"
        assert ben.stdout.readline() == "* ann is here\n"
        ann.stdin.write("hello\n")
        ann.stdin.close()
        assert ben.stdout.readline() == "ann: hello\n"
        assert ben.stdout.readline() == "* ann has left\n"
        ben.send_signal(signal.SIGINT)
        assert ann.wait(PATIENCE) == ben.wait(PATIENCE) == 0


def test_the_threat_model_names_tests_that_exist():
    named = set(re.findall(r"`(test_\w+)`", (ROOT / "SECURITY.md").read_text("utf-8")))
    sources = "".join(path.read_text("utf-8") for path in (ROOT / "tests").rglob("test_*.py"))
    assert named
    assert named - set(re.findall(r"def (test_\w+)", sources)) == set()
