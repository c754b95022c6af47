"""``zyre whisper``: send a message to one node."""

from __future__ import annotations

from functools import partial

import click

from zyre.cli.common.confirmations import links_of, wait_for_confirmations
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.find_peer import find_only_peer, hidden_name_advice
from zyre.cli.common.options import NodeSettings, node_options, timeout_option
from zyre.cli.common.output import make_output
from zyre.cli.common.refused_nodes import refusals_explained
from zyre.cli.common.sending import send_all, sending_config
from zyre.cli.common.waiting import not_reached, wait_for

__all__ = ["whisper"]


@click.command()
@click.argument("peer")
@click.argument("texts", nargs=-1, metavar="[TEXT]...")
@timeout_option
@node_options
def whisper(settings: NodeSettings, peer: str, texts: tuple[str, ...], timeout: float, as_json: bool) -> None:
    """Send a message to PEER, given by its name, its uuid, or at least the first six digits of the uuid. Each TEXT is
    one frame.

    Without TEXT, or with `-`, every line of standard input is a message. Exit code 1 if PEER is not found, or
    does not confirm.
    """
    output = make_output(as_json)
    with settings.node("whisper", config=sending_config(timeout)) as node, refusals_explained(node):
        target = wait_for(node, lambda: find_only_peer(node, peer), timeout)
        if target is None:
            here = ", ".join(sorted(other.name for other in node.peers))
            others = f"available: {here}" if here else "no other node is connected"
            raise NoResult(f"no node {peer!r} was found within {timeout:g} s; {others}{hidden_name_advice(node, peer)}")
        links = links_of(node)
        sent, complete = send_all(node, texts, partial(node.whisper, target))
        missed = wait_for_confirmations(node, [target], links, min(sent, 1), timeout if complete else 0).missed
        if not complete:
            raise NoResult(f"{peer!r} left or stopped reading after {sent} messages")
        if missed:
            raise NoResult(not_reached(missed))
    what = "1 message" if sent == 1 else f"{sent} messages"
    output.result(
        "sent",
        f"{what} to {target.name} at {target.address}",
        verb="whisper",
        peer=str(target.uuid),
        name=target.name,
        messages=sent,
        peers=1,
    )
