"""The command itself: help, version, wrong usage, and the modules that it does not load."""

import os
import signal
import subprocess
import sys

import click
import pytest
from click.shell_completion import ShellComplete
from click.testing import CliRunner

import zyre
from tests.support.patience import PATIENCE
from zyre.cli import COMMANDS, READY_PAGES, cli
from zyre.cli.common.errors_and_exit_codes import NoResult, SystemFailure, exit_codes
from zyre.cli.common.options import NodeSettings

from .command import run


def loaded_by(code):
    """Return the packages that a new interpreter has loaded after running ``code``."""
    code += "\nimport sys; print(*{name.partition('.')[0] for name in sys.modules})"
    return set(subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split())


@pytest.mark.slow
def test_import_zyre_loads_nothing_of_the_commands():
    assert not {"click", "rich"} & loaded_by("import zyre")


@pytest.mark.slow
def test_help_and_version_load_no_rich():
    code = "from zyre.cli import cli\nfor option in ('--help', '--version'): cli([option], standalone_mode=False)"
    assert "rich" not in loaded_by(code)


def test_help_lists_every_command():
    result = CliRunner().invoke(cli, ["--help"])
    assert result.exit_code == 0
    verbs = cli.list_commands(None)
    assert {"demo", "peers", "listen", "shout", "whisper", "ping", "dir"} <= set(verbs) <= set(COMMANDS)
    for verb in verbs:
        assert f"  {verb}" in result.output


def test_help_has_six_headings_and_one_line_for_each_command():
    sections = CliRunner().invoke(cli, ["--help"], terminal_width=78).output.split("\n\n")
    listed = [section.splitlines() for section in sections if section.splitlines()[0].endswith(":")][1:]
    assert len(listed) == 6
    assert [line.split()[0] for lines in listed for line in lines[1:]] == list(COMMANDS)


def test_a_shell_completes_the_names_of_commands_without_loading_them(monkeypatch):
    monkeypatch.setattr("zyre.cli.import_module", None)
    completion = ShellComplete(cli, {}, "zyre", "_ZYRE_COMPLETE")
    assert [item.value for item in completion.get_completions([], "lo")] == ["localsend", "log", "logs"]
    assert "--version" in [item.value for item in completion.get_completions([], "--")]


@pytest.mark.parametrize("verb", ["demo", "peers", "listen", "shout", "whisper", "ping", "dir"])
def test_every_command_has_help_and_json(verb):
    result = CliRunner().invoke(cli, [verb, "--help"])
    assert result.exit_code == 0
    assert "--json" in result.output


@pytest.mark.parametrize("words", [[], ["send"], ["web", "vote"]])
def test_help_is_a_word_too(words):
    assert CliRunner().invoke(cli, ["help", *words]).output == CliRunner().invoke(cli, [*words, "--help"]).output


def test_version():
    assert CliRunner().invoke(cli, ["--version"]).output == f"zyre {zyre.__version__}\n"


@pytest.mark.full
@pytest.mark.parametrize(("typed", "meant"), [("dmeo", "demo"), ("vote", "web vote"), ("chatt", "web chat")])
def test_a_misspelt_command_is_corrected_without_extras(typed, meant):
    """The search for the right name loaded the pages, which need a web server."""
    code = "import sys; sys.modules['uvicorn'] = None; from zyre.cli import main; main()"
    done = subprocess.run([sys.executable, "-c", code, typed], capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert f"Did you mean {meant!r}?" in done.stderr


def test_all_ready_pages_are_known_without_extras():
    web = cli.get_command(click.Context(cli), "web")
    assert isinstance(web, click.Group)
    assert {*web.commands} == {*READY_PAGES, "home", "folder"}


@pytest.mark.parametrize(
    ("arguments", "sentence"),
    [
        (["pong"], "No such command 'pong'"),
        (["lgos"], "Did you mean 'logs'?"),
        (["vote", "Encore?", "yes", "no"], "Did you mean 'web vote'?"),
        (["web", "photo", "party"], "Did you mean 'photos'?"),
        (["web", "my-paeg"], "The ready pages are: camera, chat, door, films"),
        (["peers", "--header", "role"], "not of the form NAME=VALUE"),
        (["peers", "--name", "n" * 256], "the limit is 255"),
        (["listen", "--count", "0"], "0 is not in the range"),
        (["listen", ""], "is empty"),
        (["shout"], "Missing argument 'GROUP'"),
        (["shout", "", "text"], "is empty"),
        (["peers", "--connect", "tcp://*:7"], "wildcard"),
        (["listen", "--for", "0"], "0"),
        (["enroll", "7-walnut-copper"], "asks for the code"),
        (["dir"], "Missing argument 'PATH'"),
        (["state", "SHOW", "set", "temperature", "-5"], "put '--' before it"),
    ],
)
def test_wrong_usage_exits_with_code_2(arguments, sentence):
    result = CliRunner().invoke(cli, arguments)
    assert result.exit_code == 2
    assert sentence in result.stderr
    assert "Traceback" not in result.output


def test_unknown_interface_exits_with_code_3():
    result = CliRunner().invoke(cli, ["peers", "--interface", "no-such"])
    assert result.exit_code == 3
    assert result.stderr.startswith("zyre: no usable interface matches 'no-such'")
    assert "(127.0.0.1)" in result.stderr


@pytest.mark.slow
def test_a_file_in_place_of_a_folder_is_named(tmp_path):
    (tmp_path / "notes").touch()
    code, _, error = run("log", "G", "--store", tmp_path / "notes" / "store", "--interface", "lo")
    path = tmp_path / "notes" / "store.identity"
    assert code == 3
    assert error.startswith(f"zyre: the identity file {path} cannot be used: Not a directory; choose")


def test_errors_name_command_line_options():
    with (
        pytest.raises(SystemFailure, match=r"this machine has: none\); --interface lo works without a network"),
        exit_codes(),
    ):
        raise zyre.NoInterface(None, ())


@pytest.mark.parametrize("error", [KeyboardInterrupt, click.Abort])
def test_ctrl_c_has_one_exit_code_also_at_a_question(error):
    with pytest.raises(click.exceptions.Exit) as caught, exit_codes():
        raise error
    assert caught.value.exit_code == 130


@pytest.mark.parametrize(
    "error",
    [
        NoResult("available: evil\x1b[2J"),
        zyre.InvalidPeer("x", "is none of: evil\x1b[2J"),
        zyre.NetworkError("refused by evil\x1b[2J"),
        zyre.ZyreError("evil\x1b[2J has left"),
    ],
)
def test_names_in_error_messages_cannot_control_the_terminal(error, capsys):
    with pytest.raises(click.ClickException) as caught, exit_codes():
        raise error
    caught.value.show()
    assert "evil\\x1b[2J" in capsys.readouterr().err


def test_an_error_of_a_nested_command_keeps_its_own_line_breaks(capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setattr("sys.stderr.isatty", lambda: True)
    with pytest.raises(click.ClickException) as caught, exit_codes(), exit_codes():
        raise zyre.UsageError("word " * 20)
    caught.value.show()
    assert capsys.readouterr().err.split() == ["Error:", *["word"] * 20]


@pytest.mark.slow
def test_run_as_a_module():
    assert run("--version") == (0, [f"zyre {zyre.__version__}"], "")


@pytest.mark.full
@pytest.mark.only_on_linux("has no /dev/full")
@pytest.mark.parametrize("arguments", [["ports"], ["ports", "--json"], ["--help"]])
def test_a_full_disk_behind_the_output_is_reported(arguments):
    with open("/dev/full", "wb") as full:
        ended = subprocess.run(
            [sys.executable, "-m", "zyre", *arguments], stdout=full, stderr=subprocess.PIPE, check=False
        )
    assert (ended.returncode, ended.stderr) == (3, b"zyre: cannot write: No space left on device\n")


@pytest.mark.slow
@pytest.mark.not_on_windows("has no shell that can close an output")
def test_the_output_may_be_closed():
    command = ["/bin/sh", "-c", 'exec "$@" >&-', "-", sys.executable, "-m", "zyre", "ports"]
    ended = subprocess.run(command, stderr=subprocess.PIPE, check=False)
    assert (ended.returncode, ended.stderr) == (0, b"")


INTERRUPTED = """
import os, signal, sys

class Interrupter:
    def find_spec(name, path, target=None):
        if name == "click":
            signal.raise_signal(signal.SIGINT)

sys.meta_path.insert(0, Interrupter)
from zyre_command import main
main()
"""


def test_ctrl_c_while_modules_are_loaded_ends_without_a_traceback():
    ended = subprocess.run([sys.executable, "-c", INTERRUPTED], capture_output=True, timeout=PATIENCE, check=False)
    assert (ended.returncode, ended.stderr) == (130, b"")


def test_ctrl_c_while_the_package_is_loaded_ends_without_a_traceback(tmp_path):
    """``python -m zyre`` loads the package before the command."""
    interrupter = INTERRUPTED.partition("from zyre_command")[0].replace("click", "zyre.config")
    (tmp_path / "sitecustomize.py").write_text(interrupter)
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join((str(tmp_path), *sys.path))}
    ended = subprocess.run(
        [sys.executable, "-m", "zyre", "ports"], capture_output=True, timeout=PATIENCE, check=False, env=environment
    )
    assert (ended.returncode, ended.stderr) == (130, b"")


DESTRUCTOR = """
import os, signal, sys, time
import zyre.cli

class Thing:
    def __del__(self):
        signal.raise_signal(int(sys.argv[1]))
        time.sleep(0.01)  # the handler runs here

def command(**options):
    Thing()
    time.sleep(float(sys.argv[2]))

zyre.cli.cli = command
zyre.cli.main()
"""

IN_A_CLASS = """
import dataclasses, os, signal, sys

number = int(sys.argv.pop(1))

def interrupt(field, owner, name):
    if signal.getsignal(number) is not signal.SIG_DFL:
        signal.raise_signal(number)

dataclasses.Field.__set_name__ = interrupt
from zyre_command import main
main()
"""


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
@pytest.mark.parametrize(
    ("program", "argument"), [(DESTRUCTOR, str(PATIENCE)), (IN_A_CLASS, "ports")], ids=["destructor", "new class"]
)
def test_a_signal_ends_the_command_where_python_loses_its_exception(program, argument, number, code):
    """A destructor ignores the exception. A class that is being created must pass it on unchanged."""
    arguments = [sys.executable, "-c", program, str(int(number)), argument]
    ended = subprocess.run(arguments, capture_output=True, timeout=PATIENCE, check=False)
    assert (ended.returncode, ended.stderr) == (code, b"")


def test_a_short_secret_causes_a_warning(monkeypatch):
    settings = NodeSettings(None, 0, None, None, "lo", {}, (), (), None, None, None)
    with CliRunner().isolation() as (_, errors, _):
        for secret in ("4fjx-k2wq", "1234567"):
            monkeypatch.setenv("ZYRE_SECRET", secret)
            settings.node("test")
        assert errors.getvalue().decode().count("fewer than 8 characters") == 1
