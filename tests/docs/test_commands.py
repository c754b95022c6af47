"""The options of commands that the manual names exist."""

from __future__ import annotations

import re
from importlib import import_module

import click

from tests.docs.test_docs import ALL_PAGES, ROOT
from zyre.cli import COMMANDS, cli
from zyre.support.environment import _SETTINGS as SETTINGS

#: A command up to the end of its line, its code span, or the program that it starts.
NAMED = re.compile(r"\bzyre ([a-z]+\b[^`\n#&|]*)")
OPTION = re.compile(r"(?<=\s)--?[a-z][a-z-]*")


def options(command: click.Command) -> set[str]:
    """The options of a command, and of its subcommands."""
    found = {"-h", "--help"} | {name for parameter in command.params for name in parameter.opts}
    subcommands = command.commands.values() if isinstance(command, click.Group) else ()
    return found.union(*map(options, subcommands))


def command_of(text: str) -> click.Command:
    """The command that a line starts. One verb stands for three kinds of bridges."""
    if kind := re.search("(mqtt|nats)s?://", text):
        return getattr(import_module(f"zyre.cli.messages.{kind[1]}_bridge"), f"{kind[1]}_bridge")
    return cli.get_command(click.Context(cli), text.split()[0])


def test_the_manual_lists_all_settings_in_the_environment():
    listed = set(re.findall("`ZYRE_([A-Z_]+)", (ROOT / "docs/reference/commands.md").read_text("utf-8")))
    assert listed == set(SETTINGS)


def test_options_in_the_manual_exist():
    checked = 0
    for page in ALL_PAGES:
        for text in NAMED.findall(page.read_text("utf-8")):
            if text.split()[0] in COMMANDS:
                named = set(OPTION.findall(text.split(" -- ")[0]))
                assert named <= options(command_of(text)), f"{page.name}: zyre {text}"
                checked += len(named)
    assert checked > 50
