"""Each command that an error, a usage line, a help text or an advice names can be typed."""

import ast
import re
import shlex
from importlib import import_module
from string import Formatter

import click
import pytest
from click.testing import CliRunner

from tests.cli.awkward import NAME, all_commands, assert_harmless
from tests.house.checks import modules
from zyre.cli import COMMANDS, cli
from zyre.diagnosis import COMPLAINTS
from zyre.doctor.sentences import SENTENCES

#: A command in quotes, after a colon or a prompt, or at the beginning of a line.
NAMED = re.compile(r"(?:['`]|[:$] +|^ *)zyre ([a-z][^`;,#()|>\n]*?)(?=(?<! )'|[`;,#()|>]|[.:] |  |$)", re.MULTILINE)


def problem_of(text):
    """Why the parser would refuse the subcommands or the options of ``zyre TEXT``."""
    command, words = cli, text.partition(" -- ")[0].rstrip(".").split()
    while isinstance(command, click.Group) and words and words[0] != "--help":
        word = words[0]
        if command.name == "web" and not re.fullmatch("[a-z]+", word):
            command = command.commands["home" if word.startswith("-") else "folder"]
        elif command.name == "pair" and word not in command.commands:  # this group has options and a code of its own
            break
        elif word.isupper():
            return None
        elif (command := command.get_command(click.Context(command), words.pop(0))) is None or command.hidden:
            return f"no command {word}"
    if broker := re.search("(mqtt|nats)s?://", text):
        command = getattr(import_module(f"zyre.cli.messages.{broker[1]}_bridge"), f"{broker[1]}_bridge")
    options = {"--help", *(name for one in command.params for name in one.opts + one.secondary_opts)}
    if unknown := {word.partition("=")[0] for word in words if re.match("--?[a-z]", word)} - options:
        return f"no option {unknown}"
    return "a value needs shlex.quote" if "UNQUOTED" in text else None


def texts_in(node):
    """Yield the strings of a module, with a word in capitals for each value in an f-string."""
    if isinstance(node, ast.JoinedStr):
        yield "".join(part.value if isinstance(part, ast.Constant) else word_for(part.value) for part in node.values)
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif not (isinstance(node, ast.Call) and re.search("Thread|NameAttribute", ast.unparse(node.func))):  # their names
        for child in ast.iter_child_nodes(node):
            yield from texts_in(child)


def word_for(value):
    """Options that are quoted already, own addresses and names of members need no quotes."""
    return (
        "VALUE"
        if re.fullmatch(r"(shlex\.)?quote\(.*|options|address|tcp|path.stem", ast.unparse(value))
        else "UNQUOTED"
    )


@pytest.mark.slow
def test_commands_in_the_source_can_be_typed():
    named = [
        (name, found[1])
        for name, path in modules().items()
        if "zyre " in (source := path.read_text())
        for text in texts_in(ast.parse(source))
        if not re.fullmatch(r"zyre \w+ \d", text)  # the title of a stored format
        for found in NAMED.finditer(text)
        if found[0][0] in "'`" or found[1].split()[0] in COMMANDS  # not a sentence such as "zyre needs ..."
    ]
    assert len(named) > 100
    assert [(name, text, problem) for name, text in named if (problem := problem_of(text))] == []


@pytest.mark.parametrize("text", ["web folder", "jobs run", "peer", "jobs list --retry", "send UNQUOTED"])
def test_a_command_that_cannot_be_typed_is_found(text):
    assert problem_of(text)


@pytest.mark.slow
@pytest.mark.parametrize("command", [*all_commands(), "web", "web 'my pages'", "bridge mqtt://h", "bridge nats://h"])
def test_a_usage_error_leads_to_the_help_of_its_command(command, tmp_path, monkeypatch):
    def answer(line):
        return CliRunner().invoke(cli, shlex.split(line), prog_name="zyre").output

    monkeypatch.chdir(tmp_path)
    (tmp_path / ("folder" if command == "web folder" else "my pages")).mkdir()
    usage, advice, *_ = answer(f"{command} --no-such-option").split("\n")
    assert not problem_of(usage.removeprefix("Usage: zyre "))
    help_text = answer(re.fullmatch("Try 'zyre (.*)' for help.", advice)[1])
    assert help_text.startswith(usage)
    assert "Options:" in help_text


def test_a_detail_is_one_word_in_each_remedy_of_the_doctor():
    for complaint in (*COMPLAINTS.values(), *SENTENCES.values()):
        fields = {field for _, field, _, _ in Formatter().parse(complaint.sentence + complaint.remedy) if field}
        plain, awkward = (complaint.fill(dict.fromkeys(fields, text) | {"port": 1}) for text in ("x", NAME))
        assert_harmless("".join(awkward))
        assert len(shlex.split(awkward[1], comments=True)) == len(shlex.split(plain[1], comments=True))
