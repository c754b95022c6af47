"""``zyre sockets``: use plain ZeroMQ sockets from the shell.

Each line is a message. Without --json, a line of input is one frame of text, and the frames of a received message are
printed with tabs between them. With --json, a line is a JSON string, or an array of strings for several frames. A frame
that is not UTF-8 is an object, {"base64": "..."}.
"""

from __future__ import annotations

import base64
import json
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from itertools import count, islice
from typing import Any

import click

from zyre.cli.common.errors_and_exit_codes import EPILOG, NoResult, exit_codes
from zyre.cli.common.input_lines import input_lines
from zyre.cli.common.secret_values import read_secret
from zyre.cli.common.terminal import say, warn, write_data
from zyre.sockets import TYPES, Fault, InvalidOption, Kind, Message, OptionValue, Socket, SocketTimeout, proxy, version
from zyre.sockets.option_types import find
from zyre.support.event_json import json_line
from zyre.support.plain_text import safe_join
from zyre.support.system.command_lines import split_command

__all__ = ["sockets"]

#: Milliseconds to deliver queued messages after the command has sent its last message. It is long, because the receiver
#: may be a program of the same script that is still starting.
LINGER = 5000


class _Tools(click.Group):
    def invoke(self, ctx: click.Context) -> Any:
        with exit_codes():
            return super().invoke(ctx)


@click.group(cls=_Tools, epilog=EPILOG)
@click.version_option(str(version()), message="%(version)s")
def sockets() -> None:
    """Plain ZeroMQ sockets from the shell.

    \b
    zyre sockets pull --bind 'tcp://*:5557' --count 2 &
    seq 2 | zyre sockets push --connect tcp://localhost:5557
    """


# -- common options -----------------


@dataclass(frozen=True)
class Setup:
    """The socket that the options of a command describe, and how to use it."""

    bind: tuple[str, ...]
    connect: tuple[str, ...]
    options: dict[str, OptionValue]
    as_json: bool
    count: int | None
    timeout: float | None

    def open(self, kind: str, **more: Any) -> Socket:
        if not self.bind and not self.connect:
            raise click.UsageError("no endpoint: give --bind ENDPOINT or --connect ENDPOINT, once or several times")
        return Socket(kind, bind=self.bind, connect=self.connect, **{"linger": LINGER, **self.options, **more})

    def messages(self, given: tuple[str, ...]) -> Iterator[Message]:
        """Yield the messages to send: those ``given`` as arguments or, without arguments, one for each line of standard
        input. Bytes that are not UTF-8 are sent unchanged."""
        lines: Iterable[str | bytes] = given or input_lines()
        return islice((_from_json(line) if self.as_json else Message(line) for line in lines), self.count)

    def received(self, socket: Socket) -> Iterator[Message]:
        """Yield received messages, up to the number of ``--count``. Raises SocketTimeout if a message takes longer than
        ``--timeout``."""
        remaining = count() if self.count is None else range(self.count)
        for _ in remaining:
            yield socket.recv(self.timeout)

    def show(self, message: Message) -> None:
        if self.as_json:
            frames = [_to_json(frame) for frame in message]
            write_data(json_line(frames[0] if len(frames) == 1 else frames))
        elif sys.stdout.isatty():
            say(safe_join((frame.decode(errors="replace") for frame in message), "\t"))
        else:
            write_data(b"\t".join(message) + b"\n")


def _from_json(line: str | bytes) -> Message:
    try:
        parsed = json.loads(line)
        return Message([_frame(each) for each in (parsed if isinstance(parsed, list) else [parsed])])
    except ValueError as error:
        text = line if isinstance(line, str) else line.decode(errors="replace")
        raise click.UsageError(f"invalid JSON message {text!r}: {error}") from None


def _frame(value: object) -> bytes:
    match value:
        case str():
            return value.encode()
        case {"base64": str(text)}:
            return base64.b64decode(text, validate=True)
    raise ValueError('a frame must be a string or {"base64": "..."}')


def _to_json(frame: bytes) -> object:
    try:
        return frame.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(frame).decode()}


def _options(ctx: click.Context, parameter: click.Parameter, given: tuple[str, ...]) -> dict[str, OptionValue]:
    return {} if ctx.resilient_parsing else dict(map(_option, given))


def _option(text: str) -> tuple[str, OptionValue]:
    name, equals, value = text.partition("=")
    if not equals:
        raise click.BadParameter(f"{text!r} is not of the form NAME=VALUE")
    try:
        option = find(name, Fault("--option"))
    except InvalidOption as error:  # its text suggests a similar name
        raise click.BadParameter(str(error.strerror)) from None
    if name.endswith(("_password", "_secretkey")):
        value = read_secret(value, name)
    if option.kind is Kind.BOOL:
        return name, value.lower() in ("1", "true", "yes", "on")
    try:
        return name, int(value) if option.kind is Kind.INT else value
    except ValueError:
        raise click.BadParameter(f"{name} must be {option.takes}, not {value!r}") from None


def _tool(function: Callable[..., None]) -> click.Command:
    """Register ``function`` as a subcommand of ``zyre sockets``. The common options are added, and passed to it as one
    ``Setup`` object."""

    @click.option(
        "--bind", "-b", multiple=True, metavar="ENDPOINT", help="Bind to this endpoint, such as tcp://*:5555."
    )
    @click.option(
        "--connect",
        "-c",
        multiple=True,
        metavar="ENDPOINT",
        help="Connect to this endpoint, such as tcp://localhost:5555.",
    )
    @click.option(
        "--option", "-o", "options", multiple=True, callback=_options, metavar="NAME=VALUE", help="Set a libzmq option."
    )
    @click.option(
        "--json", "as_json", is_flag=True, help="Read and write messages as JSON: a string, or an array of frames."
    )
    @click.option("--count", "-n", type=click.IntRange(1), help="End after N messages.")
    @click.option("--timeout", "-t", type=float, metavar="SECONDS", help="Exit with code 1 if a message takes longer.")
    def command(
        bind: tuple[str, ...],
        connect: tuple[str, ...],
        options: dict[str, OptionValue],
        as_json: bool,
        count: int | None,
        timeout: float | None,
        **own: Any,
    ) -> None:
        function(Setup(bind, connect, options, as_json, count, timeout), **own)

    command.__doc__ = function.__doc__
    parameters = getattr(function, "__click_params__", [])
    command.__click_params__ = [*command.__click_params__, *parameters]  # type: ignore[attr-defined]
    return sockets.command(function.__name__)(command)


_messages = click.argument("messages", nargs=-1)


# -- commands ---


@_tool
@_messages
@click.option(
    "--subscribers", type=click.IntRange(0), default=1, help="Subscribers to wait for before sending (default: 1)."
)
def pub(setup: Setup, messages: tuple[str, ...], subscribers: int) -> None:
    """Publish MESSAGES, or the lines of standard input."""
    # Messages that are sent before the first subscription are lost. So use an xpub socket, which works like pub, but
    # reports its subscribers.
    with setup.open("xpub", xpub_verbose=True) as socket:
        for present in range(subscribers):
            try:
                while not socket.recv(setup.timeout)[0].startswith(b"\1"):
                    pass
            except SocketTimeout as error:
                why = f"{present} of {subscribers} subscribers connected within {error.timeout:g} s"
                raise NoResult(why) from None
        for message in setup.messages(messages):
            socket.send(message, setup.timeout)


@_tool
@click.argument("topics", nargs=-1)
def sub(setup: Setup, topics: tuple[str, ...]) -> None:
    """Print published messages that start with one of TOPICS (default: all)."""
    with setup.open("sub", subscribe=topics or ("",), linger=0) as socket:
        for message in setup.received(socket):
            setup.show(message)


@_tool
@_messages
def req(setup: Setup, messages: tuple[str, ...]) -> None:
    """Send MESSAGES, or the lines of standard input, as requests, and print the replies."""
    with setup.open("req", linger=0) as socket:
        for message in setup.messages(messages):
            socket.send(message, setup.timeout)
            setup.show(socket.recv(setup.timeout))


@_tool
@click.option("--reply", metavar="TEXT", help="Reply to every request (default: the request itself).")
@click.option(
    "--exec", "program", metavar="COMMAND", help="Reply with the output of COMMAND, which gets the request as input."
)
def rep(setup: Setup, reply: str | None, program: str | None) -> None:
    """Print requests, and reply to them."""
    with setup.open("rep") as socket:
        for message in setup.received(socket):
            setup.show(message)
            if program is not None:
                done = subprocess.run(
                    split_command(program), input=b"\t".join(message), stdout=subprocess.PIPE, check=False
                )
                if done.returncode:
                    warn(f"zyre: {program} has ended with exit code {done.returncode}")
                socket.send(done.stdout)
            else:
                socket.send(message if reply is None else reply)


@_tool
@_messages
def push(setup: Setup, messages: tuple[str, ...]) -> None:
    """Distribute MESSAGES, or the lines of standard input, among the connected pull sockets."""
    with setup.open("push") as socket:
        for message in setup.messages(messages):
            socket.send(message, setup.timeout)


@_tool
def pull(setup: Setup) -> None:
    """Print pushed messages."""
    with setup.open("pull", linger=0) as socket:
        for message in setup.received(socket):
            setup.show(message)


@sockets.command("proxy")
@click.option(
    "--front", type=click.Choice(list(TYPES)), default="router", help="Type of the front socket (default: router)."
)
@click.option("--front-bind", multiple=True, metavar="ENDPOINT", help="Endpoint that the front socket binds to.")
@click.option("--front-connect", multiple=True, metavar="ENDPOINT", help="Endpoint that the front socket connects to.")
@click.option(
    "--back", type=click.Choice(list(TYPES)), default="dealer", help="Type of the back socket (default: dealer)."
)
@click.option("--back-bind", multiple=True, metavar="ENDPOINT", help="Endpoint that the back socket binds to.")
@click.option("--back-connect", multiple=True, metavar="ENDPOINT", help="Endpoint that the back socket connects to.")
@click.option("--show", is_flag=True, help="Print forwarded messages.")
@click.option("--json", "as_json", is_flag=True, help="Print them as JSON.")
def run_proxy(
    front: str,
    front_bind: tuple[str, ...],
    front_connect: tuple[str, ...],
    back: str,
    back_bind: tuple[str, ...],
    back_connect: tuple[str, ...],
    show: bool,
    as_json: bool,
) -> None:
    """Forward messages between two sockets until interrupted: a broker, a forwarder or a streamer."""
    ahead = Setup(front_bind, front_connect, {}, as_json, None, None)
    behind = Setup(back_bind, back_connect, {}, as_json, None, None)
    with ahead.open(front) as a, behind.open(back) as b:
        proxy(a, b, capture=(lambda source, message: ahead.show(message)) if show or as_json else None)
