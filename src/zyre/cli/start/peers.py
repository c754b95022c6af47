"""``zyre peers``: list the nodes on the network.

The command listens for longer than ``--wait`` if peers are still connecting through relays, or if the list of a large
cluster is still growing. Each of these two waits is limited to 10 seconds.
"""

from __future__ import annotations

from functools import partial
from typing import Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.event_lines import header_texts
from zyre.cli.common.options import NodeSettings, node_options, seconds_option
from zyre.cli.common.output import JsonOutput
from zyre.cli.common.terminal import say, warn
from zyre.cli.common.waiting import deadline_after, events_until, let_others_answer, skip_events, wait_for_all_peers
from zyre.peer_versions import upgrade_notice, version_lines, version_of, versions_of
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.event_json import peer_record, relay_name
from zyre.support.plain_text import safe, safe_join

__all__ = ["peers"]

#: Maximum number of nodes in a table with wrapped cells. A longer list has one line per node, which is much faster to
#: lay out.
_MAX_WRAPPED_ROWS: Final = 200
#: The columns that a narrow terminal leaves out, in this order.
_OPTIONAL_COLUMNS: Final = ("link", "found by", "uuid", "headers")
#: If the terminal is too narrow for a long list, columns are first truncated to this width, in terminal cells. Only
#: then are whole columns left out.
_MIN_COLUMN_WIDTH: Final = 16


@click.command()
@click.option("--group", metavar="GROUP", help="List only members of this group.")
@click.option("--filter", "wanted", default="", metavar="TEXT", help="Only nodes with this in name, group or header.")
@click.option("--versions", is_flag=True, help="Give each node's version as a column, or as a field of --json.")
@seconds_option("--wait", default=1.5, help="How long to listen; nodes send one beacon per second.")
@node_options
def peers(settings: NodeSettings, group: str | None, wanted: str, versions: bool, wait: float, as_json: bool) -> None:
    """List the nodes on the network: name, uuid, address, pairing, groups, headers, version, and how each was found.

    In a large cluster, it listens until no more nodes appear. Exit code 1 if there are none.
    """
    with settings.node("peers") as node:
        refused = [event for event in events_until(node, deadline_after(wait)) if isinstance(event, zyre.Refused)]
        let_others_answer(node, settle=0)
        wait_for_all_peers(node, partial(skip_events, node))
        roster, trust = node.peers, runtime_of(node).host.machine.trust
        members = sorted(roster if group is None else node.peers_in(group), key=lambda peer: peer.name)
    total = len(roster)
    here = [peer for peer in members if _matches(peer, wanted.strip().lower())]
    if as_json:
        for peer in here:
            version = {"version": version_of(peer)} if versions else {}
            JsonOutput().result("peer", "", **peer_record(peer, relay_name(peer, roster)), **version)
    elif here:
        _print_table(here, roster, versions)
        # Versions go to standard error, because scripts parse the columns and count the rows of standard output.
        if not versions:
            for line in version_lines(versions_of(here)):
                warn(line)
        if total > _MAX_WRAPPED_ROWS:
            warn(f"{total:,} nodes" if len(here) == total else f"{len(here):,} of {total:,} nodes")
    if notice := upgrade_notice(here):
        warn(f"zyre: {notice}")
    unpaired = (peer for peer in here if peer.extensions and peer.via is None and not trust.admits_to_any(peer))
    if advice := pairing_advice(unpaired):
        warn(f"zyre: {advice}")
    if here and (other := next((event for event in refused if event.code == "wrong secret"), None)):
        warn(f"zyre: the node at {other.address} was refused. {other.explanation}")
    if members and not here:
        raise NoResult(f"no node has {wanted!r} in its name, address, groups or headers")
    if not here:
        everywhere = f"on UDP port {settings.port}" if settings.port else "without beacons"
        place = f"in group {group!r}" if group is not None else everywhere
        if refused:
            raise NoResult(f"all nodes were refused; {refused[0].address}: {refused[0].explanation}")
        raise NoResult(f"no nodes found {place} within {wait:g} s; `zyre doctor` finds out why")


def _matches(peer: zyre.Peer, text: str) -> bool:
    return any(text in known.lower() for known in (peer.name, peer.address, *peer.groups, *header_texts(peer.headers)))


def _print_table(here: list[zyre.Peer], roster: zyre.Roster, versions: bool) -> None:
    from zyre.cli.common.tables import print_rows

    rows = [
        {
            "name": peer.name,
            "uuid": peer.uuid.short,
            "address": peer.address,
            "paired": "yes" if peer.paired else ", ".join(sorted(peer.paired_for)) or "no",
            "groups": ", ".join(sorted(peer.groups)),
            "headers": ", ".join(header_texts(peer.headers)),
            "found by": peer.found_by,
            "link": peer.link if peer.relay is None else f"relayed by {relay_name(peer, roster)}",
            **({"version": version_of(peer)} if versions else {}),
        }
        for peer in here
    ]
    if len(rows) > _MAX_WRAPPED_ROWS:
        _print_lines(rows)
    else:
        has_relays = any(peer.relay is not None for peer in here)
        least_needed = [title for title in _OPTIONAL_COLUMNS if title != "link" or not has_relays]
        print_rows(rows, whole=("uuid", "address"), least_needed=least_needed)


def _print_lines(rows: list[dict[str, str]]) -> None:
    """Print one line for each row. Texts that are too long for the terminal are cut."""
    from rich.cells import cell_len

    from zyre.cli.common.tables import make_console
    from zyre.cli.top.lines import pad

    room = make_console().width + 2  # the last column has no gap
    rows = [{title: title for title in rows[0]}, *rows]
    full = {title: max(cell_len(safe(row[title])) for row in rows) for title in rows[0]}
    widths = {title: width if title == "address" else min(width, _MIN_COLUMN_WIDTH) for title, width in full.items()}
    for title in _OPTIONAL_COLUMNS:
        if sum(widths.values()) + 2 * len(widths) > room:
            del widths[title]
    for title in widths:
        spare = room - sum(widths.values()) - 2 * len(widths)
        widths[title] = min(full[title], widths[title] + max(0, spare))
    lines = ["  ".join(pad(row[title], width) for title, width in widths.items()).rstrip() for row in rows]
    rule = "-" * (sum(widths.values()) + 2 * len(widths) - 2)
    say(safe_join([lines[0], rule, *lines[1:]]))
