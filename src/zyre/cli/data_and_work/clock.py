"""``zyre clock``: show the cluster's time."""

from __future__ import annotations

import time
from math import isfinite
from typing import TYPE_CHECKING

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import NodeSettings, node_options, seconds_option
from zyre.cli.common.output import Output, PeopleOutput, make_output
from zyre.cli.common.refused_nodes import with_refusal
from zyre.cli.common.unpaired_nodes import unpaired_advice, unpaired_reported
from zyre.cli.common.waiting import skip_events
from zyre.peer_versions import upgrade_advice
from zyre.support.system.dates import utc_time

if TYPE_CHECKING:
    from zyre.clock import ClockPeer

__all__ = ["clock"]


@click.command()
@click.option("--watch", is_flag=True, help="Print the time every second, until Ctrl-C.")
@seconds_option("--wait", default=5.0, help="How long to look for nodes with a clock.")
@node_options
def clock(settings: NodeSettings, watch: bool, wait: float, as_json: bool) -> None:
    """Show the time that paired nodes share, how exact it is, and the node whose clock the others follow.

    A program takes part as soon as it uses node.clock. Exit code 1 if no other node does.
    """
    output = make_output(as_json)
    with settings.node("clock") as node:
        _wait_for_reference(node, wait)
        _print(node, output, with_peers=True)
        while watch:
            skip_events(node, 1.0)
            _print(node, output, with_peers=False)


def _wait_for_reference(node: zyre.Node, seconds: float) -> None:
    """Wait until this node follows the clock of another node. Raises NoResult if no node with a clock is found."""

    deadline = time.monotonic() + seconds
    with unpaired_reported(node):
        while time.monotonic() < deadline and not (node.clock.settled and node.clock.reference != node.uuid):
            skip_events(node, 0.05)
    if not node.clock.peers:
        why = f"no node with a clock was found within {seconds:g} s; a program gets one when it first uses node.clock"
        raise NoResult(with_refusal(node, why + upgrade_advice(node.peers) + unpaired_advice(node)))


def _print(node: zyre.Node, output: Output, with_peers: bool) -> None:
    cluster = node.clock
    now, error, reference = cluster.now(), cluster.error, cluster.reference
    names = {peer.uuid: peer.name for peer in node.peers} | {node.uuid: node.name}
    moment = utc_time(now).strftime("%Y-%m-%d %H:%M:%S.%f")
    how_exact = f"within {_ms(error)} of {names.get(reference, '')} ({reference.short})"
    if not isfinite(error):
        how_exact = "which was not compared with other clocks yet; a longer --wait gives them time"
    peers = sorted(cluster.peers, key=lambda peer: peer.name) if with_peers else []
    records = [
        {"name": peer.name, "uuid": peer.peer, "error": _known(peer.error), "round_trip": peer.round_trip}
        for peer in peers
    ]
    fields = {"cluster_time": now, "error": _known(error), "reference": reference, "age": cluster.age}
    output.result("clock", f"{moment} UTC, {how_exact}", **fields, **({"peers": records} if with_peers else {}))
    if with_peers and isinstance(output, PeopleOutput):
        _print_table(peers)


def _print_table(peers: list[ClockPeer]) -> None:
    from zyre.cli.common.tables import print_rows

    rows = [
        {
            "name": peer.name,
            "uuid": peer.peer.short,
            "error": "reference" if peer.reference == peer.peer else _ms(peer.error),
            "round trip": "" if peer.round_trip is None else _ms(peer.round_trip),
        }
        for peer in peers
    ]
    print_rows(rows, whole=("uuid", "error"), least_needed=("round trip", "uuid"))


def _known(error: float) -> float | None:
    """The error of a clock, or None if it is infinite, because JSON has no infinite numbers."""
    return error if isfinite(error) else None


def _ms(seconds: float) -> str:
    return f"{seconds * 1000:.3f} ms" if isfinite(seconds) else "unknown"
