"""The command ``zyre``. Each subcommand is a module that is loaded only when the subcommand is used.

``zyre --help`` and ``zyre --version`` load no subcommand, so they answer quickly. ``import zyre`` loads nothing of this
package. The exit codes are defined in ``zyre.cli.exit_codes``.
"""

from __future__ import annotations

import io
import os
import signal
import sys
from _thread import interrupt_main
from contextlib import suppress
from difflib import get_close_matches
from importlib import import_module
from importlib.util import find_spec
from typing import Any, Final, NamedTuple

import click
from click.shell_completion import CompletionItem

import zyre
from zyre.cli.exit_codes import EPILOG, ExitCode, exit_codes

__all__ = ["cli", "main"]


class Subcommand(NamedTuple):
    """The module and attribute of a subcommand, and its summary, which ``zyre --help`` prints without loading the
    module."""

    module: str
    attribute: str
    summary: str


COMMANDS = {
    "demo": Subcommand(
        "zyre.cli.demo", "demo", "Watch four nodes meet, exchange messages and replace a killed leader."
    ),
    "peers": Subcommand("zyre.cli.peers", "peers", "List the nodes on the network."),
    "listen": Subcommand(
        "zyre.cli.listen", "listen", "Print events: nodes that enter and leave, and messages to GROUPs."
    ),
    "shout": Subcommand("zyre.cli.shout", "shout", "Send a message to a group."),
    "whisper": Subcommand("zyre.cli.whisper", "whisper", "Send a message to one node."),
    "send": Subcommand("zyre.cli.send", "send", "Send files and folders to a node or a group."),
    "receive": Subcommand("zyre.cli.receive", "receive", "Receive files from other nodes."),
    "share": Subcommand("zyre.cli.share", "share", "Keep a folder the same on all nodes that share it."),
    "localsend": Subcommand("zyre.cli.localsend", "localsend", "Exchange files with the app LocalSend on phones."),
    "filemq": Subcommand("zyre.cli.filemq", "filemq", "Publish a folder to, or copy one from, any FILEMQ program."),
    "web": Subcommand("zyre.cli.web", "web", "Serve a page to phones and browsers, which become peers."),
    "bridge": Subcommand("zyre.cli.bridge", "bridge", "Connect groups of this network with groups of another one."),
    "state": Subcommand("zyre.cli.state", "state", "Read, change and watch the shared state of a group."),
    "log": Subcommand("zyre.cli.log", "log", "Append records to the shared event log of a group, or read them."),
    "jobs": Subcommand("zyre.cli.jobs", "jobs", "Give jobs to the workers of a group, or work on them."),
    "dask": Subcommand("zyre.cli.dask", "dask", "Add this machine to the Dask cluster of this network."),
    "clock": Subcommand("zyre.cli.clock", "clock", "Show the time that all nodes share, and how exact it is."),
    "top": Subcommand("zyre.cli.top", "top", "Watch nodes, groups, rates and losses in a live table."),
    "logs": Subcommand("zyre.cli.logs", "logs", "Show what the programs of all nodes log, in one view."),
    "metrics": Subcommand("zyre.cli.metrics", "metrics", "Serve the metrics of this computer's nodes to Prometheus."),
    "on": Subcommand("zyre.cli.on", "on", "Run a program whenever an event occurs."),
    "record": Subcommand("zyre.cli.record", "record", "Record messages and presence in a file."),
    "play": Subcommand("zyre.cli.play", "play", "Send the messages of a recording again."),
    "collect": Subcommand("zyre.cli.collect", "collect", "Save what all nodes saw in the last minute in one file."),
    "ping": Subcommand("zyre.cli.ping", "ping", "Greet all nodes and log all events, like libzyre's zpinger."),
    "dir": Subcommand("zyre.cli.dir", "keep_directory", "Keep a directory with one JSON file for each node online."),
    "doctor": Subcommand("zyre.cli.doctor", "doctor", "Find out why nodes do not see each other, and how to fix it."),
    "gossip": Subcommand("zyre.cli.gossip", "gossip", "Run a gossip hub, or publish and print tuples."),
    "ports": Subcommand("zyre.cli.ports", "ports", "Show which ports a firewall must open."),
    "keys": Subcommand("zyre.cli.keys", "keys", "Create and show certificates and secrets for secured nodes."),
    "invite": Subcommand("zyre.cli.enrolment", "invite", "Add a machine to a secured cluster: print a code for it."),
    "enroll": Subcommand("zyre.cli.enrolment", "enroll", "Make this machine a member, with the code of 'zyre invite'."),
    "replay": Subcommand("zyre.cli.replay", "replay", "Replay the journal of a node, and print its events."),
    "conform": Subcommand("zyre.cli.conform", "conform", "Check a running node for conformance with the protocol."),
    "sim": Subcommand("zyre.cli.sim", "sim", "Simulate the network of a scenario file in virtual time."),
    "sockets": Subcommand("zyre.cli.sockets", "sockets", "Use plain ZeroMQ sockets from the shell."),
}

#: The subcommands of ``zyre web``, which cannot be loaded without its extra.
READY_PAGES: Final = (
    *("films", "game", "music", "review", "door", "camera", "photos"),
    *("talk", "vote", "chat", "notes", "map", "inbox", "home"),
)


class LazyGroup(click.Group):
    """A click group that loads the module of a subcommand only when the subcommand is used."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """The names of all subcommands, the most useful for beginners first."""
        return [name for name, command in COMMANDS.items() if find_spec(command.module) is not None]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in self.list_commands(ctx):
            return None
        command = COMMANDS[cmd_name]
        command = getattr(import_module(command.module), command.attribute)
        assert isinstance(command, click.Command)
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find a subcommand. The error for an unknown one names the most similar one."""
        try:
            return super().resolve_command(ctx, args)
        except click.UsageError as error:
            near = self._deeper(ctx, args[0]) or get_close_matches(args[0], self.list_commands(ctx), n=1)
            if not near:
                raise
            raise click.UsageError(f"{error.message} Did you mean {near[0]!r}?", ctx) from None

    def _deeper(self, ctx: click.Context, name: str) -> list[str]:
        """Find the name among the subcommands of subcommands, such as ``web vote`` for ``vote``."""
        found = [f"web {page}" for page in get_close_matches(name, READY_PAGES, n=1, cutoff=0.8)]
        for group in ("jobs", "keys"):
            with suppress(zyre.UsageError):  # an extra for this group is not installed
                command = self.get_command(ctx, group)
                if isinstance(command, click.Group) and name in command.commands:
                    found.append(f"{group} {name}")
        return found

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the subcommands with their summaries, without loading them."""
        with formatter.section("Commands"):
            formatter.write_dl([(name, COMMANDS[name].summary) for name in self.list_commands(ctx)])

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        """Complete the name of a subcommand, without loading the subcommands."""
        names = [name for name in self.list_commands(ctx) if name.startswith(incomplete)]
        found = [CompletionItem(name, help=COMMANDS[name].summary) for name in names]
        return found + click.Command.shell_complete(self, ctx, incomplete)

    def make_context(self, *arguments: Any, **extra: Any) -> click.Context:
        """Read the arguments, and print the help or the version if they ask for it."""
        with exit_codes():
            return super().make_context(*arguments, **extra)

    def invoke(self, ctx: click.Context) -> Any:
        """Run a subcommand. Exceptions become an error message and an exit code."""
        with exit_codes():
            return super().invoke(ctx)


@click.group(
    cls=LazyGroup, epilog=EPILOG, context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100}
)
@click.version_option(zyre.__version__, prog_name="zyre", message="%(prog)s %(version)s")
def cli() -> None:
    """Programs on one network find each other and exchange messages, without a broker or configuration.

    Try `zyre demo` first: it needs no network. Every command accepts --json, for scripts.
    """


class _Again:
    """``_again[number]`` reports a signal again. A function call would not do: Python handles signals right after it,
    still inside the hook, where exceptions are ignored. After square brackets, Python first returns from the hook."""

    __getitem__ = interrupt_main


_again: Any = _Again()


def _repeat_signal(ignored: sys.UnraisableHookArgs) -> None:
    """Hook that Python calls for exceptions that it ignores, for example in a destructor. If the exception comes from a
    signal, report the signal again, because the command would otherwise continue."""
    if isinstance(ignored.exc_value, KeyboardInterrupt):
        _again[signal.SIGINT]
    elif isinstance(ignored.exc_value, SystemExit):
        _again[signal.SIGTERM]
    else:
        sys.__unraisablehook__(ignored)


def main() -> None:
    """Entry point of the command. After SIGTERM, or when the terminal is closed (SIGHUP), it cleans up as after
    Ctrl-C."""
    sys.unraisablehook = _repeat_signal
    if signal.getsignal(signal.SIGINT) is not signal.SIG_IGN:  # replace the handler that ``zyre_command`` has set
        signal.signal(signal.SIGINT, signal.default_int_handler)
    for name in ("SIGTERM", "SIGHUP"):  # Windows has no SIGHUP
        number = getattr(signal, name, None)
        if number is not None and signal.getsignal(number) is not signal.SIG_IGN:  # nohup ignores SIGHUP
            signal.signal(number, lambda number, frame: sys.exit(ExitCode.TERMINATED))
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:  # closed by the caller, as in ``zyre dir nodes >&-``
            setattr(sys, name, open(os.devnull, mode))  # noqa: SIM115  # open until the end, like any standard stream
    # peers may have names with characters that the terminal or the pipe cannot represent
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")
    try:
        cli(prog_name="zyre")
    except KeyboardInterrupt:  # Ctrl-C while no subcommand runs
        sys.exit(ExitCode.INTERRUPTED)
