"""A command says whether it is open, and data of a secured cluster does not start open by accident."""

import inspect
from contextlib import suppress

import pytest

import zyre
from tests.cli.command import Command, run
from tests.cli.test_awkward_texts import all_commands
from tests.support.nodes import until
from zyre.cli import READY_PAGES
from zyre.node.services import Services

SECRET = "a secret of some length"
#: The arguments of commands with a node that give out or take in files, or run code for peers.
WITH_NODE = {
    "send": ["file", "bob"],
    "receive": ["--yes"],
    "share": [".", "photos"],
    "on": ["enter", "true"],
    "jobs work": ["G", "true"],
    "jobs put": ["G", "--file", "file"],
    "web folder": ["--http", 0, "--no-wifi"],
    "web photos": [".", "--http", 0, "--no-wifi"],
}
ALWAYS_OPEN = {
    "filemq publish": [".", "tcp://127.0.0.1:*"],
    "filemq subscribe": ["tcp://127.0.0.1:9"],
    "sockets rep": ["--bind", "tcp://127.0.0.1:*", "--exec", "true"],
    "localsend send": ["file", "bob", "--interface", "lo"],
    "localsend receive": ["--yes", "--interface", "lo"],
    "localsend share": ["file", "--interface", "lo"],
}
#: The first words of the others. ``dask`` starts only if it is secured, or stays on its computer.
OTHERS = """demo npm peers doctor listen shout whisper bridge devices sockets trash state log clock dask top logs
    metrics record play collect ping dir replay conform sim private keys invite enroll ports gossip topics call"""


def test_each_command_is_judged():
    rest = {command for command in all_commands() if command.split()[0] not in OTHERS.split()}
    pages = {f"web {page}" for page in (*READY_PAGES, "home")}  # they get their node in the same way
    assert {command.split()[0] for command in rest - pages - {*WITH_NODE, *ALWAYS_OPEN}} <= {"jobs", "localsend"}
    assert rest >= WITH_NODE.keys()


@pytest.mark.full
@pytest.mark.parametrize(
    ("name", "word"), [*((name, "Open") for name in WITH_NODE | ALWAYS_OPEN), *((one, "Private") for one in WITH_NODE)]
)
def test_the_first_line_says_open_or_private(name, word, at, place, monkeypatch):
    monkeypatch.chdir(home := at("ann"))
    (home / "file").write_text("text")
    (home / "index.html").write_text("<p>text")
    if word == "Private":
        monkeypatch.setenv("ZYRE_SECRET", SECRET)
    words = ["web", "."] if name == "web folder" else name.split()
    arguments = [*WITH_NODE[name], *place] if name in WITH_NODE else ALWAYS_OPEN[name]
    if name in ("on", "jobs work"):  # later options would belong to the program
        arguments = [*place, *WITH_NODE[name]]
    with Command(*words, *arguments, first="import os; os.dup2(1, 2)\n") as command:
        assert command.wait_for("").startswith(f"{word}: ")


def opened(path, **arguments):
    """Open the data at a path, in the way that its name says."""
    with zyre.Node(port=0, interface="lo", store=path if path.name == "node" else None, **arguments) as node:
        if path.name == "share":
            path.mkdir(exist_ok=True)
            node.files.share(path, "photos").close()
        elif path.name != "node":
            getattr(node, path.name)("G", store=path)


def has_store(method):
    with suppress(TypeError):
        return "store" in inspect.signature(method).parameters


@pytest.mark.parametrize("kind", ["node", "share", *(name for name, one in vars(Services).items() if has_store(one))])
def test_data_of_a_secured_cluster_starts_open_only_on_purpose(kind, tmp_path):
    opened(path := tmp_path / kind)
    opened(path, secret=SECRET)
    for missing in (None, ""):
        with pytest.raises(zyre.InvalidConfig, match="was used in a secured cluster"):
            opened(path, secret=missing)
    opened(path, secret=SECRET)
    opened(path, secret=False)
    opened(path)


@pytest.mark.parametrize("other", ["share", "share/a/share/b/share"])
def test_a_folder_around_or_within_a_secured_one_starts_open_only_on_purpose(other, tmp_path):
    (tmp_path / "share/a/share/b").mkdir(parents=True)
    opened(tmp_path / "share/a/share", secret=SECRET)
    with pytest.raises(zyre.InvalidConfig, match=r"a.share was used in a secured cluster"):
        opened(tmp_path / other)
    opened(tmp_path / other, secret=False)
    opened(tmp_path / other)


@pytest.mark.full
@pytest.mark.parametrize("words", [("share", ".", "photos"), ("receive", "--yes"), ("web", "photos", ".", "--http", 0)])
def test_a_command_stops_with_a_sentence_and_an_option_allows_it(words, at, place, monkeypatch):
    monkeypatch.chdir(at("ann"))
    monkeypatch.setenv("ZYRE_SECRET", SECRET)
    assert run(*words, "--for", 0.1, *place)[0] == 0
    monkeypatch.delenv("ZYRE_SECRET")
    code, _, error = run(*words, "--for", 0.1, *place)
    assert (code, "open it for good with --open" in error) == (2, True)
    assert run(*words, "--for", 0.1, "--open", *place)[0] == 0


@pytest.mark.lan
@pytest.mark.parametrize("arguments", [{}, {"secret": False}, {"secret": SECRET}, {"scope": "host"}], ids=str)
def test_a_program_is_warned_of_a_folder_that_is_open_by_default(arguments, port, tmp_path, caplog):
    with zyre.Node(port=port, **arguments) as node, node.files.share(tmp_path, "photos") as shared:
        until(lambda: not shared.status.held)
    assert ("is open: any computer" in caplog.text) == (not arguments)
