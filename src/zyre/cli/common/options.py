"""Options that several commands share, and the node that they configure."""

from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any, TypeAlias

import click
from click.core import ParameterSource

import zyre
from zyre.cli.common.errors_and_exit_codes import SystemFailure
from zyre.cli.common.output import make_output
from zyre.cli.common.terminal import warn
from zyre.config import DISCOVERY_PORT
from zyre.process.garbage_collection import without_collections
from zyre.services.runtime import runtime_of
from zyre.support.default_names import default_node_name
from zyre.support.disk.textfiles import user_path
from zyre.support.environment import TRIGGER_HEADER, from_environment
from zyre.support.sizes import read_size
from zyre.support.system.command_lines import quote

__all__ = [
    "DrivePath",
    "NodeSettings",
    "ProgramCommand",
    "Size",
    "UserPath",
    "combined",
    "ending_options",
    "for_option",
    "json_option",
    "node_options",
    "require_drive",
    "seconds_option",
    "setting_of",
    "split_pairs",
    "store_option",
    "timeout_option",
]

Command: TypeAlias = Callable[..., Any]
Decorator: TypeAlias = Callable[[Command], Command]

#: Largest accepted time in seconds. It is a year, because not every platform accepts a longer timeout.
_MAX_OPTION_SECONDS = 86400.0 * 365
#: Commands that end by themselves. If a trigger (see ``zyre on``) has started one of them, its node gets a header that
#: names the trigger. The trigger then ignores the exit of that node, however late it comes.
_SHORT_COMMANDS = ("shout", "whisper", "send", "peers")
#: A secret with fewer characters causes a warning. Each guess takes 0.1 s of processor time, so many computers together
#: can try all 2e9 secrets of 6 lowercase letters and digits within days.
_MIN_SECRET_CHARS = 8


class _Seconds(click.ParamType):  # type: ignore[type-arg]  # not generic in click 8.2
    name = "seconds"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        try:
            seconds = float(value)
        except ValueError:
            seconds = 0.0
        if not 0 < seconds <= _MAX_OPTION_SECONDS:
            self.fail(f"{value!r} is not a number of seconds; it must be above 0, and at most a year", param, ctx)
        return seconds


def require_drive(path: str | Path) -> None:
    """Raise SystemFailure if ``path`` is missing because its drive is not connected.

    click would report a usage error (exit code 2), after which a command that runs as a system service is not
    restarted, although the drive may appear a moment later.
    """
    if not os.path.exists(path):
        from zyre.support.disk.drives import DriveFolder

        whole = Path(path).absolute()
        if not os.path.exists(whole.anchor) or DriveFolder(whole).lacks_mount():
            raise SystemFailure(f"{path} does not exist: is its drive connected?")


def _check_new_path(path: Path) -> None:
    """Check that a path to be written is not on a missing drive. Raises SystemFailure, or warns if it is not sure.

    Otherwise the command would write into the empty mount point, and the drive would hide these files once it is
    mounted.
    """
    from zyre.support.disk.drives import DriveFolder, is_bare

    if not os.path.exists(path.anchor):
        raise SystemFailure(f"{path} does not exist: is its drive connected?")
    drive = DriveFolder(path)
    if above := drive.vacant_mount_point():
        remedy = f" If it needs none, put any file into {above}" if os.access(above, os.W_OK) else ""
        raise SystemFailure(f"{path} does not exist: is its drive connected?{remedy}")
    if drive.lacks_mount() and is_bare(path):
        warn(
            f"no drive is mounted at {path}. One that is mounted later will hide the files that are written until then"
        )


class DrivePath(click.Path):
    """A path that may be on a drive which is not mounted yet."""

    def convert(self, value: Any, parameter: click.Parameter | None, context: click.Context | None) -> Any:
        if self.exists:
            require_drive(value)
        elif value != "-":
            _check_new_path(Path(user_path(value)).absolute())
        return super().convert(value, parameter, context)


class UserPath(DrivePath):
    """A path in which ``~`` is expanded to the home folder. Most shells don't expand it in
    ``--certificate=~/node.cert``."""

    def convert(self, value: Any, parameter: click.Parameter | None, context: click.Context | None) -> Any:
        return super().convert(user_path(value), parameter, context)


SECONDS = _Seconds()


class Size(click.ParamType):  # type: ignore[type-arg]  # not generic in click 8.2
    """A parameter type for a number of bytes, written as 500kB, 100M or 2G.

    ``mistake`` is the error text for a value that cannot be parsed or is smaller than ``least``.
    """

    name = "SIZE"

    def __init__(self, mistake: str, least: int = 1) -> None:
        self._mistake, self._least = mistake, least

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        size = read_size(str(value)) or 0
        if size < self._least:
            self.fail(f"{value!r} {self._mistake}", param, ctx)
        return size


class ProgramCommand(click.Command):
    """A command whose last argument is a program to run. All later arguments belong to the program, even if this
    command has options of the same name."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if (position := self._find_program(args)) is not None:
            args = [*args[:position], "--", *args[position:]]
        return super().parse_args(ctx, args)

    def _find_program(self, args: list[str]) -> int | None:
        """Return the index of the program's name in ``args``; None if there is none, or if the user has already put
        ``--`` before it."""
        options = [one for one in self.params if isinstance(one, click.Option)]
        with_value = {name for option in options if not option.is_flag for name in option.opts}
        left = len(self.params) - len(options)
        is_value = False
        for position, word in enumerate(args):
            if word == "--" and not is_value:
                return None
            if not is_value and not word.startswith("-"):
                left -= 1
                if left == 0:
                    return position
            is_value = not is_value and word in with_value
        return None


@dataclass(frozen=True, slots=True)
class NodeSettings:
    """The options of a command that configure its node."""

    name: str | None
    port: int
    cluster: str | None
    scope: str | None
    interface: str | None
    headers: dict[str, str]
    endpoints: tuple[str, ...]
    join: tuple[str, ...]
    certificate: str | None
    access: str | None
    membership: str | None
    is_open: bool = False

    def node(
        self,
        command: str,
        groups: Iterable[str] = (),
        config: zyre.NodeConfig | None = None,
        store: str | None = None,
        uuid: bytes | None = None,
        secret: str | None = None,
    ) -> zyre.Node:
        """Create a node, but do not start it. Its name is COMMAND@HOST by default, and COMMAND for strangers."""
        if self.is_open and (self.certificate or self.membership):
            raise click.UsageError("--open runs a node without keys: leave out --certificate and --membership")
        # Nodes of other commands add this header themselves, with a flag that says that they may keep running.
        trigger = command in _SHORT_COMMANDS and from_environment("ZYRE_TRIGGER")
        with without_collections():
            import_module("zyre.engine.factory")  # the hundreds of modules that the first node loads
        node = zyre.Node(
            self.name or default_node_name(command),
            uuid=uuid,
            port=self.port,
            cluster=self.cluster,
            scope=self.scope,
            interface=self.interface,
            headers={**self.headers, TRIGGER_HEADER: trigger} if trigger else self.headers,
            groups=groups,
            join=self.join or None,
            config=config,
            store=store,
            secret=False if self.is_open and secret is None else secret,
            certificate=self.certificate,
            access=self.access,
            membership=self.membership,
        )
        # The default name is COMMAND@HOST, so two runs of a command on one computer have the same name. That is no
        # mistake.
        if not self.name:
            runtime_of(node).host.allow_namesakes()
            runtime_of(node).host.restrict_name()
        for endpoint in self.endpoints:
            node.connect(endpoint)
        if node.public_key and not (self.certificate or self.access or self.membership):
            _warn_of_short_secrets()
        if self.port != DISCOVERY_PORT:
            _explain_port(self.port)
        return node


def _explain_port(port: int) -> None:
    """Print a hint if the user has given ``--port`` but not ``--http`` to a command that has both options.

    The user has probably meant the port for browsers. But ``--port`` changes the discovery port, so the node would not
    find its peers.
    """
    context = click.get_current_context(silent=True)
    http = next((option for option in context.command.params if "--http" in option.opts), None) if context else None
    if context and http and context.get_parameter_source(str(http.name)) is ParameterSource.DEFAULT:
        make_output(False).hint(
            f"--port {port} is the port at which nodes find each other: this one meets only nodes with the same port; "
            "--http chooses the port for browsers"
        )


def _warn_of_short_secrets() -> None:
    """Print a warning if a secret in the environment is easy to guess."""
    from zyre.engine.security.arguments_and_environment import SecretFile, secret_of_environment

    given = secret_of_environment()
    secrets = given.secrets if isinstance(given, SecretFile) else (given or "",)
    if any(0 < len(secret.strip()) < _MIN_SECRET_CHARS for secret in secrets):
        warn(
            f"zyre: the cluster's secret has fewer than {_MIN_SECRET_CHARS} characters, so others can guess it; "
            "'zyre keys secret' makes a better one"
        )


def split_pairs(form: str) -> Callable[[click.Context, click.Parameter, tuple[str, ...]], dict[str, str]]:
    """Return a click callback that parses values of the form NAME=VALUE into a dict. ``form`` describes the expected
    form in the error message."""

    def split(ctx: click.Context, parameter: click.Parameter, values: tuple[str, ...]) -> dict[str, str]:
        pairs = {}
        for value in values:
            name, equals, text = value.partition("=")
            if name != name.rstrip():  # spaces around the equals sign, as in "role = printer"
                text = text.lstrip()
            name = name.strip()
            if not equals or not name:
                raise click.BadParameter(f"{value!r} is not of the form {form}")
            pairs[name] = text
        return pairs

    return split


_NODE_OPTIONS = (
    click.option(
        "--name",
        metavar="NAME",
        help="Public name of this node. Without it, strangers see only COMMAND.  [default: COMMAND@HOST]",
    ),
    click.option(
        "--interface",
        metavar="NAME|IP",
        help="Network interfaces to use: names, addresses, networks, 'en*, !en5'.  [default: ZYRE_INTERFACE, else all]",
    ),
    click.option(
        "--port",
        type=click.IntRange(0, 65535),
        default=DISCOVERY_PORT,
        show_default=True,
        help="UDP port of the beacons, the same for all nodes of a network; 0 disables them.",
    ),
    click.option(
        "--cluster",
        metavar="NAME",
        help="Meet only the nodes of this cluster.  [default: ZYRE_CLUSTER, else the unnamed cluster]",
    ),
    click.option(
        "--scope",
        type=click.Choice(["any", "link", "host"]),
        help="How far away peers may be.  [default: ZYRE_SCOPE, else any]",
    ),
    click.option(
        "--header",
        "headers",
        multiple=True,
        metavar="NAME=VALUE",
        callback=split_pairs("NAME=VALUE, such as role=printer"),
        help="Header of this node, visible to peers; may be given several times.",
    ),
    click.option(
        "--connect",
        "endpoints",
        multiple=True,
        metavar="ENDPOINT",
        help="Node that beacons do not reach, such as tcp://10.0.0.7:49155; may be given several times.",
    ),
    click.option(
        "--join",
        multiple=True,
        metavar="HOST",
        help="Host that knows other nodes: 10.0.0.7, 10.0.0.7:5680, dns://NAME, dns+srv://NAME.  [default: ZYRE_JOIN]",
    ),
    click.option(
        "--certificate",
        type=UserPath(dir_okay=False, exists=True),
        metavar="PATH",
        help="Certificate that proves this node's identity. (For a secret: ZYRE_SECRET, ZYRE_SECRET_FILE.)",
    ),
    click.option(
        "--access",
        metavar="DIRECTORY|*",
        help="Public certificates that a node with a certificate accepts; '*' for any peer that encrypts.",
    ),
    click.option(
        "--membership",
        type=UserPath(file_okay=False, exists=True),
        metavar="DIRECTORY",
        help="Membership in a cluster with an authority: see 'zyre enroll'.  [default: ZYRE_MEMBERSHIP]",
    ),
    click.option(
        "--open",
        "is_open",
        is_flag=True,
        help="Work with every computer in this network, also with unpaired ones.  [default: ZYRE_OPEN]",
    ),
)


def combined(*options: Decorator) -> Decorator:
    """Combine several click options into one decorator. ``--help`` lists them in the given order."""
    return lambda command: functools.reduce(lambda inner, option: option(inner), reversed(options), command)


def node_options(function: Command) -> Command:
    """Add the options that configure a node. The command gets them as one argument, ``settings``."""

    @functools.wraps(function)
    def with_settings(**options: Any) -> Any:
        settings = NodeSettings(**{name: options.pop(name) for name in NodeSettings.__slots__})
        return function(settings=settings, **options)

    return combined(json_option, *_NODE_OPTIONS)(with_settings)


#: The option ``--json``, which the command gets as the argument ``as_json``.
json_option = click.option("--json", "as_json", is_flag=True, help="Print one JSON object per line.")


def setting_of(variable: str, path: str | Path) -> str:
    """Return the command that sets an environment variable to ``path`` in the user's shell. The path is made absolute,
    so that it is also valid in other directories."""
    absolute = os.path.abspath(path)
    if os.name != "nt":
        return f"export {variable}={quote(absolute)}"
    if "PROMPT" in os.environ:  # only cmd.exe sets it
        return f'set "{variable}={absolute}"'
    return "$env:{} = '{}'".format(variable, absolute.replace("'", "''"))


def seconds_option(*names: str, help: str, default: float | None = None) -> Decorator:
    """An option with a time in seconds."""
    return click.option(
        *names, type=SECONDS, metavar="SECONDS", help=help, default=default, show_default=default is not None
    )


#: The option ``--for SECONDS``, which limits the run time of a command that otherwise runs until Ctrl-C.
for_option = seconds_option("--for", "seconds", help="End after this time.")
#: How long to wait for peers.
timeout_option = seconds_option("--timeout", default=5.0, help="How long to wait for peers.")


def store_option(help: str) -> Decorator:
    """The option for a file in which a command keeps its data."""
    return click.option("--store", type=DrivePath(dir_okay=False), metavar="PATH", help=help)


def ending_options(unit: str) -> Decorator:
    """Return the options ``--count`` and ``--for``, which end a command that otherwise runs until Ctrl-C. ``unit``
    names what ``--count`` counts in the help text, such as "messages"."""
    help = f"End after N {unit}; with --for, exit code 1 if they do not arrive in time."
    return combined(click.option("--count", type=click.IntRange(1), metavar="N", help=help), for_option)
