"""``zyre send``: send files and folders to a node, or to all members of a group."""

from __future__ import annotations

import os
from contextlib import suppress
from functools import partial
from typing import Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.find_peer import find_only_peer, find_peer, hidden_name_advice
from zyre.cli.common.options import NodeSettings, node_options, timeout_option
from zyre.cli.common.output import make_output
from zyre.cli.common.progress import follow
from zyre.cli.common.refused_nodes import with_refusal
from zyre.cli.common.terminal import confirm, is_interactive, warn
from zyre.cli.common.waiting import discover_members, wait_for
from zyre.cli.files.paths import existing
from zyre.core.host import wait_for_discovery
from zyre.files.values import RECEIVES_NO_FILES
from zyre.peer_versions import speaks_other_protocol
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.friend_advice import paired_only_for
from zyre.support.system.command_lines import quote

__all__ = ["send"]

#: Seconds for which a paired peer of the same name can still appear, before the user is asked about a stranger.
_PAIRED_PEER_TIMEOUT: Final = 1.0


@click.command()
@click.argument("paths", nargs=-1, type=existing, metavar="PATH...")
@click.argument("target", metavar="PEER|GROUP")
@click.option("--links", is_flag=True, help="Also send symbolic links whose target is in the same folder.")
@timeout_option
@node_options
def send(
    settings: NodeSettings, paths: tuple[str, ...], target: str, links: bool, timeout: float, as_json: bool
) -> None:
    """Send files and folders to PEER, or to all members of GROUP, and wait until they have them.

    The receivers run 'zyre receive', or a program with node.files.receive(). If a connection breaks or a program is
    restarted, the transfer continues. Exit code 1 if a receiver did not get the files. Members of GROUP that receive no
    files, such as 'zyre listen' or 'zyre record', do not count, but at least one member must be a receiver.

    Only paired computers get files. If PEER is not paired, the command asks at a terminal, and otherwise fails.
    """
    if not paths:
        raise click.UsageError(f"name the files and then their receiver: zyre send {quote(target)} PEER|GROUP")
    output = make_output(as_json)
    with settings.node("send") as node:
        receiver = _choose(node, target, timeout, can_ask=not as_json and is_interactive())
        is_group = isinstance(receiver, str)
        missed = discover_members(node, target, timeout, only_admitted=True) if is_group else []
        if is_group and (advice := pairing_advice(_strangers_in(node, target))):
            warn(f"zyre: left out: {advice}")
        is_stranger = not isinstance(receiver, str) and not node.files.own_node.admits(receiver)
        transfer = node.files.send(receiver, *paths, links=links, open=is_stranger)
        if not links and any("/.zyre-" not in name for name in transfer.left_out):
            output.hint("--links sends symbolic links")
        try:
            last = follow(transfer, ", ".join(os.path.basename(os.path.abspath(path)) for path in paths), as_json)
        except KeyboardInterrupt, SystemExit:  # otherwise the receivers would wait for an hour
            transfer.cancel()
            raise
    results = transfer.results | dict.fromkeys(missed, "failed")
    reasons = transfer.reasons | dict.fromkeys(missed, "other nodes know it, but it does not answer this one")
    failed = {name: status for name, status in results.items() if status != "done"}
    arrived = [name for name in results if name not in failed]
    # A group may have members that don't receive files, such as 'zyre listen GROUP'. These are no receivers, and
    # only cause a warning.
    without = [name for name in failed if is_group and RECEIVES_NO_FILES in reasons.get(name, "")]
    has_receivers = len(without) < len(results)
    if has_receivers:
        failed = {name: status for name, status in failed.items() if name not in without}
        for name in without:
            warn(f"{name} receives no files")
    names = ", ".join(arrived)
    if not failed:
        output.result("sent", f"sent {last.total:,} bytes to {names}", bytes=last.total, results=results)
        return
    if as_json:
        output.result("sent", "", bytes=last.bytes, results=results, reasons=reasons)
    if not has_receivers:
        raise NoResult(f"nothing was sent: the group {target!r} has no receiver; {'; '.join(reasons.values())}")
    why = "; ".join(f"{name}: {_reason(status, reasons.get(name, ''))}" for name, status in failed.items())
    raise NoResult(f"not sent to {len(failed)} of {len(results) - len(without)} receivers: {why}")


def _reason(status: str, why: str) -> str:
    """Join status and reason. If the reason already begins with the status, return only the reason."""
    return why if why.startswith(status) else f"{status}, {why}"


def _choose(node: zyre.Node, target: str, timeout: float, *, can_ask: bool) -> zyre.Peer | str:
    """Return the peer ``target``, or ``target`` itself if it is a group. The result is a stranger only if the user has
    agreed. Raises NoResult."""
    find = partial(_find, node, target)
    if (
        can_ask
        and wait_for(node, lambda: find() or node.peers.named(target) or find_peer(node.peers, target), timeout)
        is not None
    ):
        if (receiver := wait_for(node, find, _PAIRED_PEER_TIMEOUT)) is not None:
            return receiver
        if (stranger := find_only_peer(node, target)) is not None:
            standing = paired_only_for(stranger.paired_for) if stranger.paired_for else "not paired with this computer"
            question = f"{stranger.name} at {stranger.address} is {standing}. Send anyway?"
            with suppress(click.Abort):  # standard input has ended
                if not speaks_other_protocol(stranger) and confirm(question):
                    return stranger
            raise NoResult(f"nothing was sent: {pairing_advice([stranger])}")
    elif not can_ask and (receiver := wait_for(node, find, timeout)) is not None:
        return receiver
    named = node.peers.named(target) or filter(None, [find_peer(node.peers, target)])
    if advice := pairing_advice([*named, *_strangers_in(node, target)]):
        raise NoResult(f"nothing was sent: {advice}")
    here = ", ".join(sorted({peer.name for peer in node.peers})) or "no other nodes"
    why = f"no node and no group {target!r} was found within {timeout:g} s; available: {here}"
    raise NoResult(with_refusal(node, why + hidden_name_advice(node, target)))


def _find(node: zyre.Node, target: str) -> zyre.Peer | str | None:
    """Return the admitted peer ``target``, or ``target`` itself if it is a group with admitted members. None if neither
    is found yet."""
    own_node = node.files.own_node
    if node.peers.named(target):  # a second peer may have this name
        wait_for_discovery(runtime_of(node).host, lambda: True, target)
    admitted = zyre.Roster({peer.uuid: peer for peer in node.peers if own_node.admits(peer)})
    paired = [peer for peer in admitted.named(target) if peer.paired]
    if peer := paired[0] if len(paired) == 1 else find_peer(admitted, target):
        return peer
    return target if any(own_node.admits_to_files(peer, target) for peer in node.peers.in_group(target)) else None


def _strangers_in(node: zyre.Node, group: str) -> list[zyre.Peer]:
    own_node = node.files.own_node
    members = filter(own_node.has_node, node.peers.in_group(group))
    return [peer for peer in members if not own_node.admits_to_files(peer, group)]
