"""``zyre bridge``: connect groups of this network with those of another one."""

from __future__ import annotations

import sys
import time
from contextlib import suppress
from typing import Any

import click

import zyre
from zyre.bridge import PORT, SiteStatus, Trunk, trunk
from zyre.bridge.keys import BridgeKeys, default_keys
from zyre.cli.common.errors_and_exit_codes import NoResult, SystemFailure
from zyre.cli.common.options import NodeSettings, Size, for_option, node_options
from zyre.cli.common.output import Output, make_output
from zyre.cli.common.progress import readable
from zyre.cli.common.sending import forget_events
from zyre.cli.common.waiting import deadline_after
from zyre.core.own_addresses import is_address
from zyre.errors import InvalidConfig
from zyre.security.invitation_codes import read_code
from zyre.support.plain_text import counted, safe_join
from zyre.support.system.command_lines import quote

__all__ = ["bridge", "read_place"]

#: Seconds between two checks of the connections.
_STATUS_POLL_INTERVAL: float = 0.1
#: Seconds without a connection after which the reason is printed.
_PROBLEM_REPORT_DELAY: float = 2.0
#: Largest number of groups that are printed by name.
_MAX_LISTED_GROUPS = 8


class _ByAddress(click.Command):
    """Replaces ``zyre bridge`` by a command with other options if the address is one of MQTT or NATS."""

    def make_context(
        self, info_name: str | None, args: list[str], parent: click.Context | None = None, **extra: Any
    ) -> click.Context:
        if any(argument.startswith(("mqtt://", "mqtts://")) for argument in args):
            from zyre.cli.messages.mqtt_bridge import mqtt_bridge

            return mqtt_bridge.make_context(f"{info_name} mqtt://HOST", args, parent, **extra)
        if any(argument.startswith(("nats://", "tls://")) for argument in args):
            from zyre.cli.messages.nats_bridge import nats_bridge

            return nats_bridge.make_context(f"{info_name} nats://HOST", args, parent, **extra)
        return super().make_context(info_name, args, parent, **extra)


@click.command(cls=_ByAddress)
@click.argument("host", metavar="[HOST[:PORT]]", required=False)
@click.option(
    "--listen",
    "tcp",
    metavar="[PORT]",
    type=click.IntRange(0, 65535),
    is_flag=False,
    flag_value=PORT,
    help=f"Wait for the other bridge at this TCP port.  [default: {PORT}]",
)
@click.option("--group", "groups", multiple=True, metavar="PATTERN", help="Groups to connect, such as 'lab-*'.")
@click.option("--in", "incoming", multiple=True, metavar="PATTERN", help="Groups whose messages only come in.")
@click.option("--out", "outgoing", multiple=True, metavar="PATTERN", help="Groups whose messages only go out.")
@click.option(
    "--as", "prefix", metavar="PREFIX", default="", help="Put this before the names of the other side's groups."
)
@click.option(
    "--rate",
    type=Size("is no number of bytes per second, such as 500k or 2M"),
    metavar="BYTES",
    help="Limit in bytes per second, such as 500k or 2M.",
)
@click.option(
    "--keys",
    metavar="DIRECTORY",
    default=lambda: default_keys(),
    help="Keys of the bridges of this machine.  [default: ZYRE_BRIDGES, else ~/.zyre-bridges]",
)
@click.option("--pair", is_flag=True, help="Ask for a new code, although HOST may know this machine already.")
@for_option
@node_options
def bridge(
    settings: NodeSettings, host: str | None, tcp: int | None, groups: tuple[str, ...], incoming: tuple[str, ...],
    outgoing: tuple[str, ...], prefix: str, rate: float | None, keys: str, pair: bool, seconds: float | None,
    as_json: bool,
) -> None:  # fmt: skip
    """Connect the groups of this network with those of another one, until Ctrl-C.

    Run this command in both networks. One side listens and prints a code. The other side connects to its HOST, and asks
    for the code the first time. Each group that matches a pattern on both sides becomes one group, with the members of
    both networks.

    \b
    office$ zyre bridge --listen --group 'lab-*'
    home$   zyre bridge office.example.org --group 'lab-*'

    'zyre bridge mqtt://HOST --help' is about MQTT brokers, 'zyre bridge nats://HOST --help' about NATS servers.
    """
    if (host is None) == (tcp is None):
        raise click.UsageError("give either the HOST of the other bridge, or --listen")
    if not groups + incoming + outgoing:
        raise click.UsageError("name the groups that may cross, for example: --group 'lab-*'")
    place, port = (None, tcp or 0) if host is None else read_place(host)
    code = None if place is None else _code(keys, pair)
    output = make_output(as_json)
    with (
        settings.node("bridge") as node,
        trunk(
            node, place, groups=groups, incoming=incoming, outgoing=outgoing, prefix=prefix, port=port, keys=keys,
            code=code, rate=rate, joins=True,
        ) as made,
    ):  # fmt: skip
        for_other_side = {"--group": groups, "--out": incoming, "--in": outgoing}
        options = [f"{option} {quote(one)}" for option, patterns in for_other_side.items() for one in patterns]
        _introduce(made, place, " ".join(options), output)
        try:
            _follow(node, made, output, deadline_after(seconds))
        finally:
            if not made.is_refused:
                crossed = made.statistics()
                summary = f"{crossed.sent} messages out, {crossed.received} in, {crossed.dropped} lost"
                output.result("summary", summary, **crossed._asdict())
        if made.problem and place is not None:
            raise SystemFailure(made.problem)


def read_place(text: str) -> tuple[str, int]:
    """Read HOST, HOST:PORT, an IPv6 address, or [IPv6]:PORT."""
    host, _, port = text.strip().rpartition(":")
    if not host or (text.count(":") > 1 and not host.endswith("]")):  # no port
        host, port = text.strip(), str(PORT)
    host = host.removeprefix("[").removesuffix("]")
    is_valid = ":" not in host or is_address(host)
    if not host or not is_valid or not port.isdecimal() or not 0 < int(port) < 65536:
        raise click.BadParameter(f"{text!r} is not of the form HOST or HOST:PORT", param_hint="HOST")
    return host, int(port)


def _code(keys: str, pair: bool) -> str | None:
    """Ask the user for the pairing code that the other bridge shows. Returns None without asking if this machine is
    already paired with a bridge, unless ``pair`` is true."""
    if not pair and BridgeKeys(keys).known():
        return None
    if sys.stdin.isatty():
        return str(click.prompt("code", err=True, value_proc=_checked))  # asks again after a misspelt code
    return _checked(sys.stdin.readline())


def _checked(code: str) -> str:
    if not code.strip():
        raise click.UsageError(
            "the first connection needs the code that 'zyre bridge --listen' shows at the other side"
        )
    try:
        return read_code(code)[1]
    except InvalidConfig as error:
        raise click.UsageError(str(error)) from None


def _introduce(made: Trunk, host: str | None, options: str, output: Output) -> None:
    if host is not None:
        output.result("connecting", f"connecting to {host} at TCP port {made.port}", host=host, port=made.port)
        return
    lines = (
        f"listening at TCP port {made.port}, which this machine's firewall and router must admit",
        f"on the other side, run: zyre bridge HOST {options}",
        f"code: {made.code}",
    )
    output.result("listening", safe_join(lines), port=made.port, code=made.code)


def _follow(node: zyre.Node, made: Trunk, output: Output, deadline: float | None) -> None:
    """Print changes and problems of the connections until the deadline. ``node`` is the node of the bridge."""
    before: dict[str, SiteStatus] = {}
    said_problem, silent_since = "", time.monotonic()
    is_code_open = made.code is not None
    while (deadline is None or time.monotonic() < deadline) and not made.is_closed:
        if made.is_refused:
            raise NoResult(made.problem)
        if is_code_open and made.has_ended_code:
            is_code_open = False
            sentence = "three wrong codes were entered, so the code has ended: start this command again for a new one"
            output.result("problem", sentence, reason=sentence)
        for site in made.sites:
            _report_site(before.get(site.bridge), site, output)
            before[site.bridge] = site
        if not made.problem:
            silent_since, said_problem = time.monotonic(), ""
        elif made.problem != said_problem and time.monotonic() > silent_since + _PROBLEM_REPORT_DELAY:
            said_problem = made.problem
            output.result("problem", said_problem, reason=said_problem)
        with suppress(zyre.NodeStopped):
            forget_events(node)
        time.sleep(_STATUS_POLL_INTERVAL)


def _report_site(before: SiteStatus | None, site: SiteStatus, output: Output) -> None:
    name = site.name
    fields = {"name": site.name, "peers": site.peers, "groups": list(site.groups)}
    if not site.is_up:
        if before is None or before.is_up:
            # If the site has no peers left, the other bridge has ended, and no messages are kept for it.
            consequence = "; messages for its peers wait" if site.peers else ""
            output.result("away", f"{name} is away{consequence}", **fields)
    elif before is None or (before.is_up, before.peers, before.groups) != (True, site.peers, site.groups):
        shown = " ".join(site.groups[:_MAX_LISTED_GROUPS]) + (" …" if len(site.groups) > _MAX_LISTED_GROUPS else "")
        crossing = f"{counted(len(site.groups), 'group')} cross: {shown}"
        if not site.groups:
            patterns = " ".join(site.patterns[:_MAX_LISTED_GROUPS])
            crossing = f"no group that both sides let cross has members; the other side lets {patterns} cross"
        output.result("site", f"{name}: {counted(site.peers, 'peer')}, {crossing}", **fields)
    if before is not None and site.dropped > before.dropped:
        lost = site.dropped - before.dropped
        output.result("dropped", f"{name}: {lost} messages were lost; {readable(site.waiting)} wait", messages=lost)
