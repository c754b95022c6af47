"""What opens a whole node, and what must not."""

import click
import pytest

import zyre
from zyre.cli import cli
from zyre.engine.pairing.pairings import shared_pairings

#: The commands that choose a network, but run no node that serves or chooses anybody.
WITHOUT_SERVICES = ("pair", "private", "invite", "enroll")


def is_open(**arguments):
    return zyre.Node(port=0, **arguments)._host.machine.trust.is_open


@pytest.mark.parametrize(
    ("variable", "arguments", "expected"),
    [
        (None, {}, False),
        (None, {"secret": ""}, False),
        (None, {"open": True}, True),
        (None, {"secret": False}, True),
        (None, {"secret": False, "open": False}, False),
        ("1", {}, True),
        ("'true'", {}, True),
        ("0", {}, False),
        ("", {}, False),
        ("never", {}, False),
        ("0", {"open": True}, True),
        ("1", {"open": False}, False),
        ("1", {"secret": "a long secret"}, False),
    ],
)
def test_an_argument_wins_over_the_variable(monkeypatch, variable, arguments, expected):
    if variable is not None:
        monkeypatch.setenv("ZYRE_OPEN", variable)
    assert is_open(**arguments) is expected


def test_the_variable_opens_neither_a_private_computer_nor_a_fleet(home, monkeypatch):
    monkeypatch.setenv("ZYRE_OPEN", "1")
    monkeypatch.setenv("ZYRE_SECRET", "a long secret")
    assert (is_open(), is_open(open=True)) == (False, True)
    monkeypatch.delenv("ZYRE_SECRET")
    monkeypatch.setenv("ZYRE_PRIVATE", "on")
    shared_pairings().set_private(True)
    assert (is_open(), is_open(open=True)) == (False, True)


def test_mistakes_open_nothing():
    with pytest.raises(zyre.InvalidType, match="True or False"):
        zyre.Node(open="no")
    with pytest.raises(zyre.InvalidConfig, match="cannot go with a secret"):
        zyre.Node(open=True, secret="a long secret")


def commands(group, path=()):
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        yield (*path, name), {option for parameter in command.params for option in parameter.opts}
        if isinstance(command, click.Group):
            yield from commands(command, (*path, name))


@pytest.mark.slow
def test_each_command_with_a_node_can_be_opened():
    found = {path: options for path, options in commands(cli) if path[0] not in WITHOUT_SERVICES}
    with_node = {path for path, options in found.items() if options & {"--cluster", "--join", "--membership"}}
    assert len(with_node) > 20
    assert {path for path in with_node if "--open" not in found[path] and path[0] != "keys"} == set()
