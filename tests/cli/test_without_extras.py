"""Without extras, help and completion work, and a command that needs one says how to install it."""

import re
import subprocess
import sys
import tomllib

import pytest

from tests.cli.command import Command
from tests.house.checks import ROOT

EXTRAS = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]
FEATURES = set(EXTRAS) - {"all", "test", "bench", "docs", "dev", "fuzz", "program"}
#: Hides the packages of all extras.
BARE = """import sys
sys.modules.update(dict.fromkeys('''starlette uvicorn websockets segno PIL pillow_heif wsgidav a2wsgi cryptography
    spake2 pycrdt watchfiles paho nats distributed dask mcap dns matplotlib'''.split()))
"""
ALL_HELP = """
import click
from click.shell_completion import ShellComplete
from zyre.cli import cli

def visit(command, context, words):
    assert command.get_help(context)
    assert ShellComplete(cli, {}, "zyre", "_ZYRE_COMPLETE").get_completions(words, "--")
    print(*words)
    for name in command.list_commands(context) if isinstance(command, click.Group) else ():
        if not (below := command.get_command(context, name)).hidden:
            visit(below, click.Context(below, context, name), [*words, name])

visit(cli, click.Context(cli), [])
"""


@pytest.mark.full
def test_every_command_has_help_and_completion():
    done = subprocess.run([sys.executable, "-c", BARE + ALL_HELP], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert {"web vote", "keys secret", "dask", "localsend send"} <= set(done.stdout.splitlines())


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["web", "vote", "Q?", "a", "b"], "extra 'web'"),
        (["web"], "extra 'web'"),
        (["web", "vot"], "Did you mean 'vote'?"),
    ],
)
def test_pages_say_what_is_missing(arguments, words):
    with Command(*arguments, first=BARE) as command:
        code, error = command.end()
    assert code == 2
    assert words in error


def test_all_has_every_feature():
    extras, mcap = EXTRAS["all"]  # a reference to the extra mcap would lose its marker in the build
    assert set(re.findall(r"\w+", extras)) - {"zyre"} == FEATURES - {"mcap"}
    assert [mcap.partition(";")[0]] == EXTRAS["mcap"]


def test_the_readme_names_every_extra():
    rows = [line for line in (ROOT / "README.md").read_text().splitlines() if line.startswith("| `")]
    assert {name for row in rows for name in re.findall(r"`(\w+)`", row.split("|")[1])} >= FEATURES
