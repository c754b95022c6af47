"""``zyre send``: send files and folders to a node, or to all members of a group."""

from __future__ import annotations

import os

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.find_peer import find_only_peer
from zyre.cli.common.options import NodeSettings, node_options, timeout_option
from zyre.cli.common.output import make_output
from zyre.cli.common.progress import follow
from zyre.cli.common.refused_nodes import with_refusal
from zyre.cli.common.terminal import warn
from zyre.cli.common.waiting import discover_members, wait_for
from zyre.cli.files.paths import existing
from zyre.files.values import RECEIVES_NO_FILES
from zyre.support.system.command_lines import quote

__all__ = ["send"]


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
    files, such as 'zyre listen', do not count if another member has got them.
    """
    if not paths:
        raise click.UsageError(f"name the files and then their receiver: zyre send {quote(target)} PEER|GROUP")
    output = make_output(as_json)
    with settings.node("send") as node:
        receiver = wait_for(node, lambda: _find(node, target), timeout)
        if receiver is None:
            here = ", ".join(sorted({peer.name for peer in node.peers})) or "no other nodes"
            why = f"no node and no group {target!r} was found within {timeout:g} s; available: {here}"
            raise NoResult(with_refusal(node, why))
        missed = discover_members(node, receiver, timeout) if isinstance(receiver, str) else []
        transfer = node.files.send(receiver, *paths, links=links)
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
    # A group may have members that don't receive files, such as 'zyre listen GROUP'. If another member has got the
    # files, these only cause a warning.
    if arrived:
        without = [name for name in failed if RECEIVES_NO_FILES in reasons.get(name, "")]
        failed = {name: status for name, status in failed.items() if name not in without}
        for name in without:
            warn(f"{name} receives no files")
    names = ", ".join(arrived)
    if not failed:
        output.result("sent", f"sent {last.total:,} bytes to {names}", bytes=last.total, results=results)
        return
    if as_json:
        output.result("sent", "", bytes=last.bytes, results=results, reasons=reasons)
    why = "; ".join(f"{name}: {_reason(status, reasons.get(name, ''))}" for name, status in failed.items())
    raise NoResult(f"not sent to {len(failed)} of {len(results)} receivers: {why}")


def _reason(status: str, why: str) -> str:
    """Join status and reason. If the reason already begins with the status, return only the reason."""
    return why if why.startswith(status) else f"{status}, {why}"


def _find(node: zyre.Node, target: str) -> object:
    """Return the peer ``target``, or ``target`` itself if it is a group with members. None if neither is found yet."""
    return find_only_peer(node, target) or (target if node.peers.in_group(target) else None)
