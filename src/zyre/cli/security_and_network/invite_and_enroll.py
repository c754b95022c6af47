"""``zyre invite`` and ``zyre enroll``: add a machine to a secured cluster with a short code."""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path

import click

import zyre
from zyre.cli.common.options import json_option, seconds_option, setting_of
from zyre.cli.common.output import Output, make_output
from zyre.cli.security_and_network.authority import (
    default_name,
    membership_option,
    permission_options,
    permissions,
    present_name,
)
from zyre.config import DISCOVERY_PORT
from zyre.core.own_addresses import Interface
from zyre.endpoint import Endpoint
from zyre.engine.network.interfaces import choose_interfaces, connected_interfaces
from zyre.engine.security.authority import Authority, check_member_name
from zyre.engine.security.enrolling import enroll as become_member
from zyre.engine.security.enrolling import find_invitation
from zyre.engine.security.inviting import Invitation
from zyre.engine.security.open_invitation import OpenInvitation
from zyre.security.credential import NAME
from zyre.security.invitation_codes import read_code
from zyre.support.disk.textfiles import user_path
from zyre.support.plain_text import safe_join
from zyre.support.system.server_loop import run_server

__all__ = ["enroll", "invite", "place_of", "port_option", "show_and_wait", "typed_code"]


port_option = click.option(
    "--port",
    type=click.IntRange(1, 65535),
    default=DISCOVERY_PORT,
    show_default=True,
    help="UDP port of the beacons, by which both machines find each other.",
)


@click.command()
@membership_option
@click.option("--name", metavar="NAME", help="Name of the new member.  [default: chosen on its machine]")
@permission_options
@seconds_option("--timeout", default=600.0, help="How long the code is valid.")
@click.option("--interface", metavar="NAME|IP", help="Networks in which to announce the invitation.  [default: all]")
@port_option
@json_option
def invite(
    directory: str, name: str | None, groups: str | None, days: float, renew: bool, timeout: float,
    interface: str | None, port: int, as_json: bool,
) -> None:  # fmt: skip
    """Add another machine to the cluster. Run this on the authority's machine.

    Prints a code, which 'zyre enroll' on the other machine asks for. Pass it on in person or by telephone. The code
    works once, and becomes invalid after three wrong attempts.
    """
    output = make_output(as_json)
    authority = Authority(directory)
    if name is not None:
        check_member_name(name)
    choose_interfaces(interface)  # refuses a misspelt name
    invitation = Invitation(authority, name=name, days=days, renew=renew, metadata=permissions(groups))
    certificate = run_server(show_and_wait(invitation, interface, port, timeout, output))
    member = certificate.metadata[NAME]
    output.result(
        "enrolled",
        f"{member} is now a member of {authority.cluster}",
        name=member,
        cluster=authority.cluster,
        public_key=certificate.public_key,
    )


async def show_and_wait[T](
    invitation: OpenInvitation[T],
    interface: str | None,
    port: int,
    timeout: float,
    output: Output,
    command: str = "zyre enroll",
    hint: str = "",
) -> T:
    """Print the invitation code, wait until another machine has used it, and return the outcome.

    ``command`` is what the user is told to run on the other machine, and ``hint`` follows the code.
    """
    tcp = await invitation.listen(port)
    shown = ""

    def look() -> tuple[Interface, ...]:
        nonlocal shown
        interfaces = connected_interfaces(interface)
        if shown != (address := interfaces[0].address if interfaces else "HOST"):
            shown = address
            _show(invitation.code, address, tcp, output, command)
            if hint:
                output.hint(hint)
        return interfaces

    look()
    return await invitation.wait(look, port, timeout)


def _show(code: str, address: str, tcp: int, output: Output, command: str) -> None:
    lines = (
        f"code: {code}",
        f"On the other computer, run '{command}' and type this code.",
        f"If it finds no invitation, run '{command} --host {address}:{tcp}'.",
    )
    output.result("invitation", safe_join(lines), code=code, host=f"{address}:{tcp}")


@click.command(context_settings={"allow_extra_args": True})
@click.option(
    "--name",
    metavar="NAME",
    help="Member name of this machine.  [default: its host name; with --renew, its present name]",
)
@membership_option
@click.option("--host", metavar="HOST:PORT", help="Address that 'zyre invite' printed.  [default: found by broadcast]")
@click.option("--renew", is_flag=True, help="Replace the key of this machine, which is a member already.")
@seconds_option("--timeout", default=60.0, help="How long to search for the invitation.")
@port_option
@json_option
def enroll(
    name: str | None, directory: str, host: str | None, renew: bool, timeout: float, port: int, as_json: bool
) -> None:
    """Make this machine a member of a cluster, with the code that 'zyre invite' printed on the authority's machine.

    Asks for the code or reads it from standard input, so that it does not appear in the list of processes. The secret
    key is created here and never leaves this machine.
    """
    if click.get_current_context().args:
        raise click.UsageError("run 'zyre enroll' alone: it asks for the code, because other users can see arguments")
    folder = Path(user_path(directory))
    if (folder / "node.cert").exists() and not renew:
        raise click.UsageError(
            f"{folder} already has a membership: use --renew for a new key, or another directory for --membership"
        )
    if (folder / "authority_secret").exists():
        raise click.UsageError(f"{folder} belongs to the authority itself: run 'zyre keys renew' for a new key")
    place = None if host is None else place_of(host)
    member = check_member_name(name or (renew and present_name(folder)) or default_name())
    code = typed_code()
    number, _ = read_code(code)
    try:
        asyncio.run(_enroll(code, number, member, folder, place, port, timeout))
    except zyre.AddressInUse:
        raise
    except zyre.NetworkError as error:
        raise zyre.NetworkError(f"{error}. A code works once, while 'zyre invite' waits for it.") from None
    made = zyre.load_certificate(folder / "node.cert")
    lines = (
        f"this machine is now the member {made.metadata[NAME]!r}",
        f"to secure the nodes on this machine: {setting_of('ZYRE_MEMBERSHIP', folder)}",
    )
    output = make_output(as_json)
    output.result(
        "membership", safe_join(lines), name=made.metadata[NAME], directory=str(folder), public_key=made.public_key
    )


def typed_code() -> str:
    """Ask for the code, or read it from standard input."""
    return str(click.prompt("code", err=True)) if sys.stdin.isatty() else sys.stdin.readline()


async def _enroll(
    code: str, number: int, name: str, folder: Path, place: tuple[str, int] | None, port: int, timeout: float
) -> None:
    host, tcp = place or await find_invitation(number, port, timeout)
    await become_member(code, name, folder, host, tcp)


def place_of(text: str) -> tuple[str, int]:
    """Return the address and port in the value of ``--host``."""
    try:
        endpoint = Endpoint.parse(f"tcp://{text}")
    except zyre.InvalidEndpoint:
        raise click.BadParameter(f"{text!r} is not of the form HOST:PORT", param_hint="--host") from None
    return endpoint.host, endpoint.port
