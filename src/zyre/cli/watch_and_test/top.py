"""``zyre top``: watch all nodes in a live table."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import asdict
from datetime import datetime
from glob import escape
from typing import Any, Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import ExitCode, NoResult
from zyre.cli.common.options import NodeSettings, node_options
from zyre.cli.common.output import JsonOutput, make_output
from zyre.cli.common.refused_nodes import refusals_reported
from zyre.cli.common.tables import make_console
from zyre.cli.common.terminal import say, warn
from zyre.cli.common.waiting import wait_for_all_peers
from zyre.cli.top import Entry, Overview
from zyre.cli.top.columns import SORTS, node_columns
from zyre.cli.top.drawing import Screen
from zyre.cli.top.entries import left_out
from zyre.cli.top.lines import heading, layout, natural, row
from zyre.cli.top.observer import Observer
from zyre.cli.top.terminal import Terminal
from zyre.support.event_json import peer_record, timestamp
from zyre.vitals import Vitals, Watch
from zyre.vitals.selection import MAX_WATCHED_PEERS

__all__ = ["top"]

#: Seconds between two updates of the screen. A key is processed at once.
_SCREEN_INTERVAL: Final = 0.5
#: Seconds to look for nodes before the first table is printed. Nodes send a beacon every second.
_DISCOVERY_DELAY: Final = 1.5
#: Longest time in seconds to wait for the rates of all nodes, which need two measurements.
_RATES_TIMEOUT: Final = 4.0


@click.command()
@click.option("--once", is_flag=True, help="Print one table, and end.")
@click.option("--count", type=click.IntRange(1), metavar="N", help="Print N tables, one per second, and end.")
@click.option("--filter", "wanted", default="", metavar="TEXT", help="Only nodes with this in name, group or header.")
@click.option(
    "--sort",
    type=click.Choice([title.lower() for title in SORTS], case_sensitive=False),
    default="name",
    show_default=True,
    help="Column by which the nodes are sorted.",
)
@node_options
def top(settings: NodeSettings, once: bool, count: int | None, wanted: str, sort: str, as_json: bool) -> None:
    """Watch all nodes: messages and bytes per second, losses, round trips, groups and leaders.

    The keys are shown on the screen. A pipe gets one line per node and second, and --json one object. Exit code 1 if
    --once or --count finds no nodes, or only unpaired ones, which give no counters.

    An asterisk marks the groups that a node leads. Nodes measure and report only while they are watched. With more
    than 200 nodes, only the rows on the screen have counters, or the first 100 by name that pass the filter.
    """
    limit = 1 if once else count
    is_terminal = sys.stdin.isatty() and sys.stdout.isatty() and not make_console().is_dumb_terminal
    is_screen = is_terminal and limit is None and not as_json
    # Only the endless output to a pipe needs a separate report of refused nodes; the live screen shows them itself.
    is_endless = limit is None and not is_screen
    with (
        settings.node("top") as node,
        refusals_reported(node) if is_endless else nullcontext(),
        Watch(node) as watch,
    ):
        observer = Observer(node, watch)
        overview = Overview((node.uuid, node.name))
        overview.filter, overview.sort = wanted, sort.upper()
        if is_screen:
            _run_screen(overview, observer, watch, settings)
            return
        if limit is None:
            make_output(as_json).hint("one line per node and second; press Ctrl-C to stop")
        _wait_for_rates(node, overview, observer, watch)
        if not _print_tables(overview, observer, watch, limit, as_json) and limit is not None:
            raise NoResult(_why_empty(node, observer, wanted))
        if overview.entries and all(entry.is_unpaired for entry in overview.entries):
            raise NoResult("only paired nodes give their counters")


def _why_empty(node: zyre.Node, observer: Observer, wanted: str) -> str:
    if node.peers:
        return f"no node has {wanted!r} in its name, address, groups or headers"
    return observer.refusal or "no nodes found; if there should be some, run `zyre doctor`"


def _run_screen(overview: Overview, observer: Observer, watch: Watch, settings: NodeSettings) -> None:
    """Show the table until the user presses q."""
    console = make_console()
    screen, opened, update_at = Screen(console), None, 0.0
    wanted: list[zyre.PeerId] = []
    with Terminal(console) as terminal:
        while not overview.is_over:
            now = time.monotonic()
            if now >= update_at:
                update_at = now + _SCREEN_INTERVAL
                overview.is_partial = watch.is_partial
                overview.update(observer.entries())
                overview.news, overview.refusal = observer.news, observer.refusal
                before, wanted = wanted, overview.wanted(is_screen=True)
                # Watch only peers that were also on the screen at the previous update, so that scrolling doesn't open a
                # connection to every peer that passes by.
                stayed = set(before)
                watch.select(peer for peer in wanted if peer in stayed)
            width, height = terminal.size
            screen.draw(overview.lines(width, height), width)
            keys = terminal.read(max(0.0, update_at - time.monotonic()))
            if keys is None or "redraw" in keys:
                screen.clear()
            for key in keys or ():
                overview.press(key)
            if overview.opened != opened:
                opened = overview.opened
                watch.open(opened)
            if overview.command is not None:
                with terminal.lent():
                    _run_command(*overview.command, settings)
                overview.command = None
                screen.clear()


def _run_command(command: str, entry: Entry, settings: NodeSettings) -> None:
    """Run ``zyre logs`` or ``zyre doctor`` for one node, with the options of this command."""
    # A command-line argument cannot contain NUL, or a character that the locale's encoding lacks. If the node's name
    # has such characters, replace them by the wildcard "?".
    pattern = os.fsdecode(escape(entry.name).replace("\0", "?").encode(sys.getfilesystemencoding(), "replace"))
    about = [f"--from={pattern}"] if command == "logs" else ["--", str(entry.uuid)]
    done = subprocess.run([sys.executable, "-m", "zyre", command, *_node_arguments(settings), *about], check=False)
    if done.returncode != ExitCode.INTERRUPTED:
        warn("Press Enter to return to the table.")
        sys.stdin.readline()


def _node_arguments(settings: NodeSettings) -> list[str]:
    """The command-line options of these settings, except for the name and headers of the node."""
    single = ("port", "cluster", "scope", "interface", "certificate", "access", "membership")
    found = [f"--{name}={value}" for name in single if (value := getattr(settings, name)) is not None]
    if settings.is_open:
        found.append("--open")
    return [*found, *(f"--connect={one}" for one in settings.endpoints), *(f"--join={one}" for one in settings.join)]


# -- pipes and scripts -------------------------------------------------------------------------------------------------


def _print_tables(overview: Overview, observer: Observer, watch: Watch, limit: int | None, as_json: bool) -> int:
    """Print the nodes once a second, ``limit`` times or until Ctrl-C. Returns how many lines were printed."""
    output = make_output(as_json)
    was_partial = False
    printed = tables = 0
    refusal = notice = ""
    next_at = time.monotonic()
    while True:
        overview.update(observer.entries())
        entries = overview.entries
        watch.select(overview.wanted(is_screen=False))
        if watch.is_partial and len(entries) > MAX_WATCHED_PEERS and not was_partial:
            was_partial = True
            note = f"only the first {MAX_WATCHED_PEERS} of {len(entries):,} nodes by name have counters"
            warn(f"zyre: {note}; choose others with --filter")
        if isinstance(output, JsonOutput):
            for entry in entries:
                output.write(_record(entry))
        elif entries:
            _print_lines(entries, with_heading=not printed or limit is not None, with_time=limit != 1)
        if limit is None and not entries and observer.refusal != refusal:
            refusal = observer.refusal
            warn(f"zyre: {refusal}")
        before, notice = notice, left_out(entries)
        if notice and notice != before:
            warn(f"zyre: {notice}")
        printed += len(entries)
        tables += 1
        if tables == limit:
            return printed
        next_at = max(next_at + 1.0, time.monotonic())  # after Ctrl-Z and fg, do not make up for the missed tables
        observer.wait(next_at - time.monotonic())


def _wait_for_rates(node: zyre.Node, overview: Overview, observer: Observer, watch: Watch) -> None:
    """Wait until the nodes were found, and have measured their rates."""
    observer.wait(_DISCOVERY_DELAY)
    wait_for_all_peers(node, observer.wait)
    deadline = time.monotonic() + _RATES_TIMEOUT - _DISCOVERY_DELAY
    while time.monotonic() < deadline:
        able = [entry for entry in observer.entries() if entry.can_answer]
        if watch.is_partial:
            overview.update(able)
            asked = overview.wanted(is_screen=False)[:MAX_WATCHED_PEERS]
            watch.select(asked)
            able = [entry for entry in overview.entries if entry.uuid in asked]
        if able and all(entry.vitals is not None and entry.vitals.received_rate is not None for entry in able):
            return
        observer.wait(0.1)


def _print_lines(entries: Sequence[Entry], with_heading: bool, with_time: bool) -> None:
    console = make_console()
    wanted = node_columns(entries)
    columns = layout(wanted, console.width) if console.is_terminal else natural(wanted, entries)
    moment = f"{datetime.now():%H:%M:%S}"
    lines = [(" " * len(moment), heading(columns))] if with_heading else []
    lines += [(moment, row(columns, entry)) for entry in entries]
    for begin, line in lines:
        text = "".join(piece.text for piece in line).rstrip()
        say(begin + text if with_time else text[1:])


def _record(entry: Entry) -> dict[str, Any]:
    """A node and its counters as a JSON object. Unknown counters are null."""
    vitals = entry.vitals or Vitals()
    counters = asdict(vitals) | {"lost": vitals.lost}
    del counters["links"]
    if entry.vitals is None:
        counters = dict.fromkeys(counters)
    return {"type": "node", "time": timestamp(), **peer_record(entry.peer, entry.relay), **counters}
