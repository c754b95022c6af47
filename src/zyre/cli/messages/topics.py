"""``zyre topics``: watch topics with their senders, subscribers and rates.

If the command cannot keep up with the messages, it says how many it has not counted.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Sequence
from datetime import datetime
from typing import Final

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import NodeSettings, node_options, seconds_option
from zyre.cli.common.output import JsonOutput, counted, make_output
from zyre.cli.common.refused_nodes import refusals_explained, refusals_reported, with_refusal
from zyre.cli.common.tables import make_console
from zyre.cli.common.terminal import say, warn
from zyre.cli.common.waiting import deadline_after, events_to_print
from zyre.cli.top.drawing import Screen
from zyre.cli.top.lines import Line, heading, layout, natural, paragraph, row, sentence
from zyre.cli.top.terminal import Terminal
from zyre.cli.top.topics import COLUMNS, Topic, TopicMeter
from zyre.services.interests import follow, patterns_of
from zyre.services.runtime import runtime_of

__all__ = ["topics"]

#: Seconds between two tables.
_TABLE_INTERVAL: Final = 1.0
#: Seconds between two checks for key presses.
_KEY_INTERVAL: Final = 0.1


@click.command()
@click.argument("patterns", nargs=-1, metavar="[PATTERN]...")
@seconds_option("--for", "seconds", help="Measure for this time, print one table, and end.")
@node_options
def topics(settings: NodeSettings, patterns: tuple[str, ...], seconds: float | None, as_json: bool) -> None:
    """Watch topics in a live table: senders, subscribers, and messages and bytes per second.

    \b
    zyre topics                       all topics, until q or Ctrl-C
    zyre topics 'climate/*' --for 5   some topics, measured for 5 seconds

    A pipe gets a table each second, and --json an object for each topic. Exit code 1 if --for finds no topic.

    To measure the topics, the command receives their messages. On a slow network, give a PATTERN that leaves out
    large streams.
    """
    # Drop messages when the queue is full, so that a slow monitor puts no backpressure on the senders.
    node = settings.node("topics", config=zyre.NodeConfig(when_full="drop_newest"))
    for pattern in patterns or ("*",):
        follow(node, pattern)
    with node:
        watch = _Watch(node, patterns)
        if seconds is not None:
            watch.count_for(seconds)
            if not _print_table(watch, as_json):
                with refusals_explained(node):
                    raise NoResult(f"{watch.why_empty()} within {seconds:g} s")
        elif not as_json and sys.stdin.isatty() and sys.stdout.isatty() and not make_console().is_dumb_terminal:
            _run_screen(watch)
        else:
            make_output(as_json).hint("one table per second; press Ctrl-C to stop")
            with refusals_reported(node):
                while True:
                    watch.count_for(_TABLE_INTERVAL)
                    _print_table(watch, as_json, with_time=True)


class _Watch:
    """Measures the topics: feeds the shouts that a node receives, and its peers' subscriptions, into a
    ``TopicMeter``."""

    def __init__(self, node: zyre.Node, patterns: Sequence[str]) -> None:
        self.node = node
        self._patterns = patterns
        self._meter = TopicMeter(patterns or ("*",), time.monotonic())
        self._lost = self._reported = 0

    def count_for(self, seconds: float) -> None:
        for event in events_to_print(self.node, deadline_after(seconds)):
            if isinstance(event, zyre.Shout):
                self._meter.count(event, time.monotonic())
            elif isinstance(event, zyre.Gap):
                self._lost += event.missed

    def table(self) -> list[Topic]:
        return self._meter.table({peer: patterns_of(peer) for peer in self.node.peers}, time.monotonic())

    def take_warning(self) -> str:
        """Return a warning about the messages that were lost or not counted since the last call; empty if there are
        none."""
        dropped = runtime_of(self.node).host.event_queue.dropped  # type: ignore[attr-defined]  # it is a real node
        total = dropped + self._lost + self._meter.uncounted
        new, self._reported = total - self._reported, total
        return f"{counted(new, 'message')} could not be counted; choose fewer topics with a pattern" if new else ""

    def why_empty(self) -> str:
        if not self.node.peers:
            return "no other node was found"
        return f"no node has sent or subscribed to {' or '.join(map(repr, self._patterns)) or 'a topic'}"


def _print_table(watch: _Watch, as_json: bool, with_time: bool = False) -> bool:
    """Print the current table of topics. Returns False if it is empty."""
    table = watch.table()
    if as_json:
        for topic in table:
            JsonOutput().result(
                "topic",
                "",
                topic=topic.name,
                senders=topic.senders,
                subscribers=topic.subscribers,
                messages=topic.messages,
                messages_per_second=round(topic.messages_per_second, 2),
                bytes_per_second=round(topic.bytes_per_second, 2),
            )
    elif table:
        moment = f"{datetime.now():%H:%M:%S} " if with_time else ""
        console = make_console()
        columns = natural(COLUMNS, table)
        if console.is_terminal and sum(column.width + 1 for column in columns) > console.width - len(moment):
            columns = layout(COLUMNS, console.width - len(moment))
        say(" " * len(moment) + _text(heading(columns)))
        for topic in table:
            say(moment + _text(row(columns, topic)))
    if warning := watch.take_warning():
        warn(f"zyre: {warning}")
    return bool(table)


def _text(line: Line) -> str:
    return "".join(piece.text for piece in line)[1:].rstrip()


def _run_screen(watch: _Watch) -> None:
    """Show the table until the user presses q."""
    console = make_console()
    screen = Screen(console)
    table: list[Topic] = []
    note, first_row, update_at = "looking for topics", 0, time.monotonic() + _TABLE_INTERVAL
    with Terminal(console) as terminal:
        while True:
            if time.monotonic() >= update_at:
                update_at = time.monotonic() + _TABLE_INTERVAL
                table = watch.table()
                note = watch.take_warning() if table else with_refusal(watch.node, watch.why_empty())
            width, height = terminal.size
            notes = paragraph(note, width, "yellow")[: height - 3]
            room = height - 2 - len(notes)
            first_row = max(0, min(first_row, len(table) - room))
            screen.draw(_screen_lines(table, first_row, notes, width, room), width)
            watch.count_for(_KEY_INTERVAL)
            keys = terminal.read(0)
            if keys is None or "redraw" in keys:
                screen.clear()
            steps = {"up": -1, "down": 1, "page up": -room, "page down": room, "home": -len(table), "end": len(table)}
            for key in keys or ():
                if key in ("q", "escape"):
                    return
                first_row += steps.get(key, 0)


def _screen_lines(table: list[Topic], first_row: int, notes: list[Line], width: int, room: int) -> list[Line]:
    """Return the lines of the screen: the heading, the table padded to ``room`` rows, the notes, and a footer that
    explains the keys."""
    columns = layout(COLUMNS, width - 1)
    rows = [row(columns, topic) for topic in table[first_row : first_row + room]]
    footer = counted(len(table), "topic")
    if len(rows) < len(table):
        footer = f"{first_row + 1:,} to {first_row + len(rows):,} of {footer}; arrow keys scroll"
    empty: list[Line] = [()] * (room - len(rows))
    return [heading(columns), *rows, *notes, *empty, sentence(f"{footer}; q quits", width, "dim")]
