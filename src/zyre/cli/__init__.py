"""The command ``zyre``. Each subcommand is a module that is loaded only when the subcommand is used.

``zyre --help`` and ``zyre --version`` load no subcommand, so they answer quickly. ``import zyre`` loads nothing of this
package. The exit codes are defined in ``zyre.cli.common.errors_and_exit_codes``.
"""

from __future__ import annotations

import os
import signal
import sys
from contextlib import suppress
from difflib import get_close_matches
from importlib import import_module
from typing import Any

import click
from click.shell_completion import CompletionItem

import zyre
from zyre.cli.command_list import COMMANDS, HEADINGS, READY_PAGES
from zyre.cli.common.errors_and_exit_codes import EPILOG, ExitCode, exit_codes
from zyre.cli.common.terminal import guard_streams, say
from zyre.process.garbage_collection import skip_last_collections, without_collections
from zyre.process.repeated_signals import report_again
from zyre.process.switch import claim_process
from zyre.support.plain_text import safe_join

__all__ = ["COMMANDS", "READY_PAGES", "cli", "main"]

#: Commands that take lists of files. On Windows, click expands wildcards such as ``*.jpg`` in their arguments.
_WITH_FILES = ("send", "localsend", "play", "replay", "sim", "keys")


class LazyGroup(click.Group):
    """A click group that loads the module of a subcommand only when the subcommand is used."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """The names of all subcommands, the most useful for beginners first."""
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in self.list_commands(ctx):
            return None
        command = COMMANDS[cmd_name]
        with without_collections():
            command = getattr(import_module(command.module), command.attribute)
        assert isinstance(command, click.Command)
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find a subcommand. If the name is unknown, the error message suggests the most similar command."""
        if args[0] == "help" and not ctx.resilient_parsing:
            if len(args) == 1:
                say(safe_join(ctx.get_help().split("\n")))
                ctx.exit()
            args = [*args[1:], "--help"]
        try:
            return super().resolve_command(ctx, args)
        except click.UsageError as error:
            near = self._deeper(ctx, args[0]) or get_close_matches(args[0], self.list_commands(ctx), n=1)
            if not near:
                raise
            raise click.UsageError(f"{error.message} Did you mean {near[0]!r}?", ctx) from None

    def _deeper(self, ctx: click.Context, name: str) -> list[str]:
        """Search the subcommands of ``web``, ``jobs`` and ``keys`` for an unknown command, so that the mistyped
        command ``vote`` can suggest ``web vote``."""
        found = [f"web {page}" for page in get_close_matches(name, (*READY_PAGES, "home"), n=1, cutoff=0.8)]
        for group in ("jobs", "keys"):
            # Loading a command fails if it needs an optional package, or sqlite3, that is not installed.
            with suppress(zyre.UsageError, ModuleNotFoundError):
                command = self.get_command(ctx, group)
                if isinstance(command, click.Group) and name in command.commands:
                    found.append(f"{group} {name}")
        return found

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the subcommands under their headings, without loading them."""
        width = max(map(len, COMMANDS))
        for heading, commands in HEADINGS.items():
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), command.summary) for name, command in commands.items()])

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

    'zyre COMMAND --help' explains a command. Every command accepts --json.
    """


def _repeat_signal(ignored: sys.UnraisableHookArgs) -> None:
    """Keep Ctrl-C and SIGTERM from getting lost; this is the ``sys.unraisablehook``.

    Our signal handlers end the command by raising an exception. If a destructor is running at that moment, Python
    ignores the exception, and the command would continue. So this hook triggers the signal handler again.
    """
    if isinstance(ignored.exc_value, KeyboardInterrupt):
        report_again[signal.SIGINT]
    elif isinstance(ignored.exc_value, SystemExit):
        report_again[signal.SIGTERM]
    else:
        sys.__unraisablehook__(ignored)


def _windows_arguments(words: list[str]) -> list[str] | None:
    """Return the arguments for click on Windows, or None if click should read them itself and expand wildcards.

    Windows shells don't expand ``*.jpg``, so click does. But it would also replace ``*``, ``?`` and ``$NAME`` in
    messages and in name patterns, even if they were quoted. So only commands that take files get that expansion.
    """
    if "--file" in words or (words and words[0] in _WITH_FILES):
        return None
    return [os.path.expanduser(word) if word.startswith(("~/", "~\\")) else word for word in words]


def main() -> None:
    """Entry point of the command. After SIGTERM, or when the terminal is closed (SIGHUP), it cleans up as after
    Ctrl-C."""
    claim_process()
    skip_last_collections()
    sys.unraisablehook = _repeat_signal
    # The launcher ``zyre_command`` has set a SIGINT handler for the start. From here on, Ctrl-C must raise
    # KeyboardInterrupt.
    if signal.getsignal(signal.SIGINT) is not signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    for name in ("SIGTERM", "SIGHUP", "SIGBREAK"):  # Windows has Ctrl-Break in place of SIGHUP
        number = getattr(signal, name, None)
        if number is not None and signal.getsignal(number) is not signal.SIG_IGN:  # nohup ignores SIGHUP
            signal.signal(number, lambda number, frame: sys.exit(ExitCode.TERMINATED))
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:  # closed by the caller, as in ``zyre dir nodes >&-``
            setattr(sys, name, open(os.devnull, mode))  # noqa: SIM115  # open until the end, like any standard stream
    guard_streams()
    try:
        cli(args=_windows_arguments(sys.argv[1:]) if os.name == "nt" else None, prog_name="zyre")
    except KeyboardInterrupt:  # Ctrl-C while no subcommand runs
        sys.exit(ExitCode.INTERRUPTED)
