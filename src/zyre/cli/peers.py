"""``zyre peers``: list the nodes on the network."""

from __future__ import annotations

import click

import zyre
from zyre.cli.exit_codes import NoResult
from zyre.cli.options import NodeSettings, node_options, seconds_option
from zyre.cli.output import JsonOutput, header_texts, safe
from zyre.cli.waiting import deadline_after, events_until
from zyre.support.event_json import peer_record

__all__ = ["peers"]


@click.command()
@click.option("--group", metavar="GROUP", help="List only members of this group.")
@seconds_option("--wait", default=1.5, help="How long to listen; nodes send one beacon per second.")
@node_options
def peers(settings: NodeSettings, group: str | None, wait: float, as_json: bool) -> None:
    """List the nodes on the network: name, uuid, address, groups, headers, and how each was found.

    Exit code 1 if there are none.
    """
    with settings.node("peers") as node:
        refused = [event for event in events_until(node, deadline_after(wait)) if isinstance(event, zyre.Refused)]
        here = sorted(node.peers if group is None else node.peers_in(group), key=lambda peer: peer.name)
    if as_json:
        for peer in here:
            JsonOutput().result("peer", "", **peer_record(peer))
    elif here:
        _print_table(here)
    if not here:
        everywhere = f"on UDP port {settings.port}" if settings.port else "without beacons"
        place = f"in group {group!r}" if group is not None else everywhere
        if refused:
            raise NoResult(f"all nodes were refused; {safe(refused[0].address)}: {refused[0].explanation}")
        raise NoResult(f"no nodes found {place} within {wait:g} s; `zyre doctor` finds out why")


def _print_table(here: list[zyre.Peer]) -> None:
    from zyre.cli.tables import print_rows

    rows = [
        {
            "name": safe(peer.name),
            "uuid": peer.uuid.short,
            "address": safe(peer.address),
            "groups": safe(", ".join(sorted(peer.groups))),
            "headers": ", ".join(header_texts(peer.headers)),
            "found by": peer.found_by,
            "link": peer.link,
        }
        for peer in here
    ]
    print_rows(rows, whole=("uuid", "address"), least_needed=("link", "found by", "uuid", "headers"))
