"""Invites, lists and removes computers if this one is private by a membership."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import click

import zyre
from zyre.cli.common.output import Output
from zyre.cli.common.waiting import let_others_answer
from zyre.cli.security_and_network.invite_and_enroll import show_and_wait
from zyre.engine.security.authority import Authority, Member, load_member
from zyre.engine.security.inviting import Invitation
from zyre.engine.security.member_certificates import MemberProtection
from zyre.engine.security.private_computer import LIFETIME_DAYS, PrivateComputer
from zyre.security.credential import NAME
from zyre.services.runtime import runtime_of
from zyre.support.plain_text import safe_join
from zyre.support.system.server_loop import run_server

__all__ = ["DISCOVERY_DELAY", "invite_member", "list_members", "remove_member"]

#: Seconds to wait for the nodes of the user's other computers. This is enough, because they answer our first beacon at
#: once.
DISCOVERY_DELAY: Final = 1.5


def invite_member(computer: PrivateComputer, output: Output, interface: str | None, port: int, timeout: float) -> None:
    """Show a code with which another computer becomes a member."""
    _require_first(computer, "invite")
    authority = Authority(computer.directory)
    invitation = Invitation(authority, days=LIFETIME_DAYS, numbers_names=True)
    try:
        joined = run_server(show_and_wait(invitation, interface, port, timeout, output, "zyre private join"))
    finally:
        if invitation.unconfirmed is not None:
            # The other computer has not confirmed its certificate, so revoke it. If that fails, the computer stays in
            # the list, and the user can remove it.
            with suppress(OSError):
                authority.revoke(invitation.unconfirmed.public_key)
    output.result("joined", f"{joined.metadata[NAME]} has joined.", name=joined.metadata[NAME])


def list_members(computer: PrivateComputer, output: Output, interface: str | None, port: int) -> None:
    """Print the members that this computer knows."""
    online = _discover_computers(computer, interface, port)
    # Load the membership only now, because the other computers may just have sent us new revocations.
    member = load_member(computer.directory)
    own, revoked = member.certificate.metadata[NAME], member.revocations.keys
    is_first = computer.is_first(computer.directory)
    issued = Authority(computer.directory).issued() if is_first else ()
    names = {own, member.cluster, *online, *(one.metadata[NAME] for one in issued if one.public_key not in revoked)}
    for name in sorted(names):
        state = "this computer" if name == own else "online" if name in online else "no program runs there now"
        sentence = f"{name:<{max(map(len, names))}}  {state}{'; invites and removes' * (name == member.cluster)}"
        is_online = name == own or name in online
        output.result("computer", sentence, name=name, here=name == own, online=is_online, first=name == member.cluster)
    if not is_first:
        output.hint(f"Only {member.cluster} knows all computers that are offline.")


def remove_member(computer: PrivateComputer, name: str, output: Output, interface: str | None, port: int) -> None:
    """Revoke the key of a member, and tell the others."""
    if _require_first(computer, "remove").certificate.metadata[NAME] == name:
        raise click.UsageError(f"{name} is this computer: 'zyre private off' leaves the membership")
    Authority(computer.directory).revoke(name)
    told = sorted(_discover_computers(computer, interface, port))
    lines = (
        f"{name} is removed. Told: {', '.join(told) or 'no other computer'}.",
        "A computer that is offline admits it until it meets one that knows.",
    )
    output.result("removed", safe_join(lines), name=name, told=told)


def _require_first(computer: PrivateComputer, verb: str) -> Member:
    """Return this computer's membership. Raises UsageError unless this is the first computer of the cluster, which
    holds the authority's key."""
    member = load_member(computer.directory)
    if not computer.is_first(computer.directory):
        raise click.UsageError(
            f"only the first computer, {member.cluster}, can {verb} others. If it is lost, run 'zyre private off' on "
            "all others, and begin again with 'zyre private invite'"
        )
    return member


def _discover_computers(computer: PrivateComputer, interface: str | None, port: int) -> set[str]:
    """Run a node briefly, and return the names of the other computers on which a node is running. As a side effect, the
    nodes exchange their lists of revoked keys."""
    node = zyre.Node("private", membership=computer.directory, interface=interface, port=port)
    runtime_of(node).host.allow_namesakes()  # the command may run on several computers at once
    with node:
        let_others_answer(node, settle=DISCOVERY_DELAY)
        protection = runtime_of(node).protection
        assert isinstance(protection, MemberProtection)
        records = [protection.member_records.of(protection.key_of(peer)) for peer in node.peers.nodes]
    return {record.name for record in records if record and record.name} - {
        protection.member.certificate.metadata[NAME]
    }
