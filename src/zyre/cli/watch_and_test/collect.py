"""``zyre collect``: save the last minute of all nodes as one timeline."""

from __future__ import annotations

from datetime import datetime

import click

from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import DrivePath, NodeSettings, node_options, timeout_option
from zyre.cli.common.output import Output, make_output
from zyre.cli.common.refused_nodes import refusals_explained
from zyre.cli.common.unpaired_nodes import unpaired_advice
from zyre.cli.common.waiting import let_others_answer, wait_for
from zyre.flight.wire import MAX_PERIOD_SECONDS
from zyre.recording import Collected
from zyre.recording import collect as collect_all
from zyre.services.meeting.pairing_hint import unpaired_nodes
from zyre.services.runtime import runtime_of

__all__ = ["collect"]

#: Seconds to wait for more nodes after the first one was found. Nodes send a beacon each second.
_DISCOVERY_DELAY = 1.5


@click.command()
@click.argument("file", required=False, type=DrivePath(dir_okay=False))
@click.option(
    "--last",
    type=click.FloatRange(0, MAX_PERIOD_SECONDS),
    default=60.0,
    show_default=True,
    metavar="SECONDS",
    help="How much of the past to save.",
)
@click.option(
    "--next",
    "following",
    type=click.FloatRange(0, MAX_PERIOD_SECONDS),
    default=10.0,
    show_default=True,
    metavar="SECONDS",
    help="How long to go on after that.",
)
@timeout_option
@node_options
def collect(
    settings: NodeSettings, file: str | None, last: float, following: float, timeout: float, as_json: bool
) -> None:
    """Save in FILE what paired nodes saw in the last minute, and what they see in the next seconds.

    Each node keeps its last minutes in memory: which nodes came and went, messages, counters and warnings. FILE gets
    them from all nodes, in order of time. Without FILE, its name has the date and the time. `zyre play` sends the
    messages again, and `zyre sim` repeats everything in a simulation. Exit code 1 if no node answers.
    """
    output = make_output(as_json)
    path = file or f"zyre-{datetime.now():%Y-%m-%d-%H%M%S}.jsonl"
    with settings.node("collect") as node, refusals_explained(node):
        if wait_for(node, lambda: node.peers or None, timeout) is None:
            raise NoResult(f"no nodes found on UDP port {settings.port} within {timeout:g} s")
        let_others_answer(node, timeout=timeout, settle=min(_DISCOVERY_DELAY, timeout))
        count = len(node.peers) - len(unpaired_nodes(runtime_of(node).host))
        if not count:
            raise NoResult(f"no node gives its history, so there is no file{unpaired_advice(node)}")
        output.hint(f"asking {count} nodes for the last {last:g} s and the next {following:g} s")
        found = collect_all(node, path, last=last, following=following, timeout=timeout, include_self=False)
    if all(one.error is None for one in found.nodes):
        found.path.unlink()
        why = ", ".join(f"{one.name}: {one.problem}" for one in found.nodes)
        raise NoResult(f"no node has given its history ({why}), so there is no file")
    _report(output, found)
    if len(found.missing) == len(found.nodes):
        raise NoResult("no node has given its whole history")


def _report(output: Output, found: Collected) -> None:
    for one in found.nodes:
        error = "" if one.error is None else f"times within {one.error * 1000:.1f} ms"
        notes = "; ".join(filter(None, (one.problem, error, "private: no text" if one.private else "")))
        output.result("node", f"{one.name}: {notes}", **one._asdict())
    nodes = len(found.nodes) - len(found.missing)
    output.result(
        "collected",
        f"{found.lines:,} lines of {nodes} node{'' if nodes == 1 else 's'}: {found.path}",
        file=str(found.path),
        lines=found.lines,
    )
