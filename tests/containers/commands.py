"""One call of each command, for a container that is alone in its network."""

from pathlib import Path
from typing import NamedTuple

import click

from zyre.cli import cli


class Call(NamedTuple):
    arguments: str = ""
    """``V`` stands for the volume, which has the files of ``fill``, and ``P`` for a free port."""
    runs: str = ""
    """For a command that runs until it is stopped: a pattern for the line that it prints when it is at work."""
    code: int | None = 0
    """For other commands: the exit code, or None if it depends on the computer."""
    needs_folder: bool = False
    """Whether it has to create files outside the folders that its arguments name."""


def all_commands(group=cli, path=()):
    """Yield the name of each command that does something, and the command."""
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if isinstance(command, click.Group):
            yield from all_commands(command, (*path, name))
        if not isinstance(command, click.Group) or command.invoke_without_command:
            yield " ".join((*path, name)), command


def fill(volume):
    (volume / "folder").mkdir()
    (volume / "folder" / "index.html").write_text("<!doctype html><title>Page</title>")
    (volume / "talk.md").write_text("# Title\n")


#: Stands for ``runs`` if a command prints nothing. It is at work when it listens at the TCP port ``P``.
LISTENS = "listens"
_PAGE = "https?://"
_STOP = "Ctrl-C"
_CODE = r"\d-\w+-\w+"
_SCENARIO = Path(__file__).parents[2] / "examples/scenarios/laptops.toml"
_AT_PORT = "tcp://127.0.0.1:P"

CALLS = {
    "demo": Call(),
    "web camera": Call("V/talk.md", _PAGE, needs_folder=True),
    "web chat": Call("", _PAGE, needs_folder=True),
    "web door": Call("", _PAGE, needs_folder=True),
    "web films": Call("V/folder", _PAGE, needs_folder=True),
    "web folder": Call("V/folder --store V/site", _PAGE),
    "web game": Call("", _PAGE, needs_folder=True),
    "web home": Call("", _PAGE, needs_folder=True),
    "web inbox": Call("V/folder", _PAGE, needs_folder=True),
    "web map": Call("", _PAGE, needs_folder=True),
    "web music": Call("", _PAGE, needs_folder=True),
    "web notes": Call("V/talk.md", _PAGE, needs_folder=True),
    "web photos": Call("", _PAGE, needs_folder=True),
    "web review": Call("V/folder", _PAGE, needs_folder=True),
    "web talk": Call("V/talk.md", _PAGE, needs_folder=True),
    "web vote": Call("--encrypt Lunch? pizza soup", _PAGE, needs_folder=True),
    "npm": Call("", code=2),
    "peers": Call(code=1),
    "doctor": Call(code=None, needs_folder=True),
    "topics": Call("", _STOP),
    "call": Call("--timeout 0.2", code=1),
    "listen": Call("G", _STOP),
    "shout": Call("--timeout 0.2 G text", code=1),
    "whisper": Call("--timeout 0.2 ada text", code=1),
    "on": Call("enter -- true", _STOP),
    "bridge": Call("--listen P --group G", LISTENS, needs_folder=True),
    "devices": Call("", _STOP),
    "sockets proxy": Call(f"--front-bind {_AT_PORT} --back-bind tcp://127.0.0.1:*", LISTENS),
    "sockets pub": Call(f"--bind {_AT_PORT} text", LISTENS),
    "sockets pull": Call(f"--bind {_AT_PORT}", LISTENS),
    "sockets push": Call(f"--bind {_AT_PORT} text", LISTENS),
    "sockets rep": Call(f"--bind {_AT_PORT}", LISTENS),
    "sockets req": Call(f"--bind {_AT_PORT} text", LISTENS),
    "sockets sub": Call(f"--bind {_AT_PORT}", LISTENS),
    "send": Call("--timeout 0.2 V/talk.md ada", code=1),
    "receive": Call("--into V/folder", _STOP),
    "share": Call("V/folder name", "Only this computer takes part"),
    "trash": Call("V/folder", code=1),
    "localsend list": Call("--timeout 0.2", code=1, needs_folder=True),
    "localsend receive": Call("--into V/folder", _STOP, needs_folder=True),
    "localsend send": Call("--timeout 0.2 V/talk.md ada", code=1, needs_folder=True),
    "localsend share": Call("V/talk.md", _PAGE),
    "filemq publish": Call(f"V/folder {_AT_PORT}", LISTENS),
    "filemq subscribe": Call(f"{_AT_PORT} V/folder", _STOP),
    "state": Call("--store V/state G watch", _STOP),
    "log": Call("--store V/log --follow G", _STOP),
    "clock": Call(code=None),
    "jobs cancel": Call("--timeout 0.2 G 0a1b2c3d4e-17", code=1),
    "jobs list": Call("--timeout 0.2 G", code=1),
    "jobs put": Call("--store V/jobs G text", _STOP),
    "jobs work": Call("G -- true", _STOP),
    "dask": Call("--scope host --cores 1", "works with", needs_folder=True),
    "top": Call("", _STOP),
    "logs": Call("", _STOP),
    "metrics": Call("", _STOP),
    "record": Call("V/recording", _STOP),
    "play": Call("V/talk.md", code=2),
    "collect": Call("--timeout 0.2 V/recording", code=1),
    "ping": Call("", _STOP),
    "dir": Call("V/nodes", _STOP),
    "replay": Call("V/talk.md", code=3),
    "conform": Call(f"--timeout 0.2 {_AT_PORT}", code=3),
    "sim": Call(str(_SCENARIO)),
    "pair": Call("--timeout 0.2 7-walnut-copper", code=1, needs_folder=True),
    "pair list": Call(needs_folder=True),
    "pair remove": Call("ada", code=2, needs_folder=True),
    "private invite": Call("", _CODE, needs_folder=True),
    "private join": Call("--timeout 0.2 7-walnut-copper", code=1, needs_folder=True),
    "private list": Call(),
    "private off": Call(),
    "private on": Call(needs_folder=True),
    "private remove": Call("ada", code=2, needs_folder=True),
    "keys authority": Call(needs_folder=True),
    "keys device": Call("lamp --group G", needs_folder=True),
    "keys init": Call("V/ada"),
    "keys renew": Call(code=2),
    "keys revoke": Call("ada", code=2),
    "keys secret": Call("V/secret"),
    "keys show": Call("V/talk.md", code=2),
    "keys sign": Call("V/talk.md", code=2),
    "invite": Call(code=2),
    "enroll": Call("--timeout 0.2", code=1),
    "ports": Call(),
    "gossip": Call(f"--bind {_AT_PORT}", LISTENS),
}
