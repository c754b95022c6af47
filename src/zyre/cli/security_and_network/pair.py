"""``zyre pair``: let two computers use each other's folders, data and functions, with one short code."""

from __future__ import annotations

import sys
from collections.abc import Iterable

import click

import zyre
from zyre.cli.common.line_wrapping import fit
from zyre.cli.common.options import json_option
from zyre.cli.common.output import Output, make_output
from zyre.cli.common.terminal import warn
from zyre.cli.common.waiting import discover_members
from zyre.cli.security_and_network.authority import default_name
from zyre.cli.security_and_network.devices_and_bridges import (
    list_devices_and_bridges,
    names_of_devices_and_bridges,
    remove_device_or_bridge,
)
from zyre.cli.security_and_network.invite_and_enroll import place_of, port_option, typed_code
from zyre.cli.security_and_network.pairing_dialogue import Dialogue
from zyre.cli.security_and_network.private_membership import DISCOVERY_DELAY, list_members, remove_member
from zyre.core.states import READY
from zyre.engine.network.interfaces import choose_interfaces
from zyre.engine.pairing.ceremony import Paired, Party
from zyre.engine.pairing.pairings import Pairings, shared_pairings
from zyre.engine.security.arguments_and_environment import SECURITY_VARIABLES, private_membership
from zyre.engine.security.private_computer import PrivateComputer
from zyre.security.invitation_codes import read_code
from zyre.security.member_names import check_member_name
from zyre.services.runtime import runtime_of
from zyre.support.environment import from_environment
from zyre.support.friend_advice import paired_only_for
from zyre.support.plain_text import safe_join
from zyre.support.system.command_lines import command_line, quote

__all__ = [
    "interface_option",
    "list_computers",
    "name_option",
    "new_party",
    "pair",
    "pass_on",
    "remove",
    "rights_of",
    "warn_of_variables",
]

#: Default seconds for which a code is valid, and for which its invitation is searched.
_VALID_SECONDS, _SEARCH_SECONDS = 600.0, 60.0

name_option = click.option("--name", metavar="NAME", help="Name of this computer.  [default: its host name]")
interface_option = click.option("--interface", metavar="NAME|IP", help="Networks to use.  [default: all]")


class _GroupWithCode(click.Group):
    """A group whose own arguments, if they name no subcommand, are left in ``Context.args``."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        if args[:1] and args[0] in self.commands:
            return super().parse_args(ctx, args)
        ctx.allow_interspersed_args = True
        return click.Command.parse_args(self, ctx, args)


@click.group(cls=_GroupWithCode, invoke_without_command=True, subcommand_metavar="[CODE | COMMAND]")
@click.option("--only", metavar="NAME", multiple=True, help="Admit a friend to this folder, state or function alone.")
@name_option
@click.option("--host", metavar="HOST:PORT", help="Address shown on the other computer.  [default: found by broadcast]")
@click.option(
    "--timeout",
    type=click.FloatRange(0, 86400),
    metavar="SECONDS",
    help=f"How long to wait for the other computer.  [default: {_VALID_SECONDS:g}; with a code, {_SEARCH_SECONDS:g}]",
)
@interface_option
@port_option
@json_option
def pair(
    only: tuple[str, ...], name: str | None, host: str | None, timeout: float | None, interface: str | None, port: int,
    as_json: bool,
) -> None:  # fmt: skip
    """Let two computers use each other's data and functions.

    Run it on both. Each shows a code: type one of the codes into the other computer. Running programs follow at once,
    and a new computer also meets all your others.

    The other computer may then use everything. For somebody else's computer, add --only. It can be repeated.
    """
    context = click.get_current_context()
    if context.invoked_subcommand is not None:
        return
    _refuse_membership()
    if not all(only):
        raise click.BadParameter("the name is empty", param_hint="--only")
    choose_interfaces(interface)  # refuses a misspelt name
    party, place, output = new_party(name, only), place_of(host) if host else None, make_output(as_json)
    if not only:
        output.hint("This grants everything. For somebody else's computer, press Ctrl-C, and add --only NAME.")
    if context.args or place:
        _, code = read_code(" ".join(context.args) or typed_code())
        seconds = _SEARCH_SECONDS if timeout is None else timeout
        dialogue = Dialogue(party, output, port, seconds, interface, place)
        paired = dialogue.run(dialogue.take(code, seconds))
    else:
        seconds = _VALID_SECONDS if timeout is None else timeout
        dialogue = Dialogue(party, output, port, seconds, interface)
        paired = dialogue.run(dialogue.show(takes_typed=True))
    _report(paired, output)
    warn_of_variables()
    pass_on(party.pairings, paired, interface, port)


@pair.command("list")
@interface_option
@port_option
@json_option
def list_command(interface: str | None, port: int, as_json: bool) -> None:
    """Show the paired computers, devices and bridges."""
    list_computers(make_output(as_json), interface, port)


@pair.command("remove")
@click.argument("name")
@interface_option
@port_option
@json_option
def remove_command(name: str, interface: str | None, port: int, as_json: bool) -> None:
    """Shut a computer out, here and on your other computers. NAME can also be a device or a bridge."""
    remove(name, make_output(as_json), interface, port)


def new_party(name: str | None, only: Iterable[str] = (), *, is_private: bool = False) -> Party:
    """This computer's side of a pairing, from the options of a command."""
    chosen = None if name is None else check_member_name(name)
    return Party(shared_pairings(), chosen, default_name(), tuple(only), is_private=is_private)


def _report(paired: Paired, output: Output) -> None:
    only = sorted(paired.only)
    lines = [f"Paired with {paired.name}" + (f", only for {', '.join(only)}." if only else "."), *rights_of(paired)]
    if paired.added:
        lines.append(f"Its other computers have the same rights: {', '.join(paired.added)}.")
    if paired.removed:
        lines.append(f"Removed there, and so here: {', '.join(paired.removed)}.")
    changes = {"added": list(paired.added), "removed": list(paired.removed), "was_only": sorted(paired.was_only)}
    output.result("paired", safe_join(lines), name=paired.name, only=only, **changes)


def rights_of(paired: Paired) -> list[str]:
    """The lines that say what a pairing has granted."""
    if paired.only:
        which = "this name" if len(paired.only) == 1 else "these names"
        return [f"It may use and change the folders, data and functions with {which}, and nothing else."]
    lines = ["It may now use everything that zyre offers here, and pair further computers."]
    if paired.was_only:
        lines.insert(0, f"{paired.name} was {paired_only_for(paired.was_only)}, and is now one of your own computers.")
        lines.append(f"If it is not yours, run: zyre pair remove {quote(paired.name)}")
        lines.append(f"Then pair again: {command_line(['zyre', 'pair', *_only_options(paired.was_only)])}")
    return lines


def _only_options(names: Iterable[str]) -> list[str]:
    return [word for name in sorted(names) for word in ("--only", name)]


def pass_on(pairings: Pairings, paired: Paired, interface: str | None, port: int) -> None:
    """Tell the user's other computers of a pairing, also if no program runs on this one."""
    if not paired.only and any(pairings.is_other_own(key) for key in pairings.grants if key != paired.key):
        _meet_computers(interface, port)


def list_computers(output: Output, interface: str | None, port: int) -> None:
    """Print this computer and the paired ones."""
    if private_membership() is not None:
        list_members(PrivateComputer(), output, interface, port)
        return
    pairings = shared_pairings()
    pairings.writable_folder()  # raises if the key exists only in this process
    online = _meet_computers(interface, port) if len(pairings.grants) > 1 else set()
    if pairings.problem:
        warn(fit(f"zyre: {pairings.problem}", sys.stderr))
    own_key = pairings.keys.public
    names = {own_key: default_name()} if pairings.stored is None else pairings.stored.names()
    width = max(map(len, [*names.values(), *names_of_devices_and_bridges()]))
    for key, name in sorted(names.items(), key=lambda item: item[1]):
        only, is_here = sorted(pairings.grants[key].names), key == own_key
        state = "this computer" if is_here else "online" if key in online else "no program runs there now"
        remark = f"; only {', '.join(only)}" if only else "; private" if is_here and pairings.is_private else ""
        fields = {"here": is_here, "online": is_here or key in online, "only": only, "key": key}
        output.result("computer", f"{name:<{width}}  {state}{remark}", name=name, **fields)
    list_devices_and_bridges(output, width)
    if len(names) == 1:
        output.hint("No other computer is paired. To add one, run 'zyre pair' on both.")


def remove(name: str, output: Output, interface: str | None, port: int) -> None:
    """Remove a computer, and tell those of the user's other computers that can be reached."""
    if private_membership() is not None:
        remove_member(PrivateComputer(), name, output, interface, port)
        return
    pairings = shared_pairings()
    folder = pairings.writable_folder()
    names = {} if pairings.stored is None else pairings.stored.names()
    key = next((key for key, one in names.items() if one.lower() == name.lower()), None)
    if key == pairings.keys.public:
        raise click.UsageError(
            f"{name} is this computer: run this command on another one. To forget all pairings, delete {folder.path}"
        )
    if key is None:
        if remove_device_or_bridge(name, output):
            return
        computers = sorted(one for other, one in names.items() if other != pairings.keys.public)
        known = ", ".join([*computers, *names_of_devices_and_bridges()]) or "none"
        raise click.UsageError(f"no paired computer is called {name!r}; there are: {known}")
    choose_interfaces(interface)  # refuses a misspelt name
    was_own = pairings.is_other_own(key)
    pairings.change(lambda stored: stored and stored.without(key))
    others = {one: names[one] for one in names if was_own and pairings.is_other_own(one)}
    online = _meet_computers(interface, port) if others else set()
    told, offline = (sorted(others[one] for one in others if (one in online) == wanted) for wanted in (True, False))
    lines = [f"{names[key]} is removed." + (f" Told: {', '.join(told)}." if told else "")]
    if offline:
        lines.append(f"Not reached: {', '.join(offline)}. Each admits it until it meets a computer that knows.")
    output.result("removed", safe_join(lines), name=names[key], told=told, offline=offline)


def _meet_computers(interface: str | None, port: int) -> set[str]:
    """Run a node briefly, and return the keys of the paired computers on which a node is running. Meanwhile, the user's
    own computers exchange their lists."""
    node = zyre.Node("pair", secret="", open=False, interface=interface, port=port)
    host = runtime_of(node).host
    host.allow_namesakes()  # the command may run on several computers at once
    with node:
        discover_members(node, "", 2 * DISCOVERY_DELAY, DISCOVERY_DELAY)
        return host.ask(lambda machine: {one.endpoint.public_key for one in machine.directory if one.state is READY})


def _refuse_membership() -> None:
    """Raise UsageError if the nodes of this computer use a membership of ``zyre private``, and so no pairings."""
    if (directory := private_membership()) is None:
        return
    raise click.UsageError(
        f"this computer is private by the membership in {directory}: to add a computer, run 'zyre private invite' on "
        "the first one, and 'zyre private join' on the new one. To change to pairing, run 'zyre private off' on all, "
        "then 'zyre pair', and then 'zyre private on'"
    )


def warn_of_variables() -> None:
    """Warn if the environment secures nodes in another way, so that they ignore the pairings."""
    for variable in filter(from_environment, SECURITY_VARIABLES):
        warn(f"zyre: the variable {variable} is set, and has precedence: remove it")
