"""``zyre on``: run a program whenever an event occurs."""

from __future__ import annotations

import sys
from contextlib import suppress

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.following import following_node
from zyre.cli.common.options import NodeSettings, ProgramCommand, node_options, seconds_option, split_pairs
from zyre.cli.common.output import Output, make_output
from zyre.cli.common.refused_nodes import refusals_reported
from zyre.cli.common.waiting import events_until
from zyre.support.system.command_lines import command_line
from zyre.triggers import Rule, Run, Trigger
from zyre.triggers.rule import KINDS

__all__ = ["on"]

#: Events that only the members of a group get. For these, subscribing by pattern is not enough: the node must join the
#: matching groups.
_FOR_MEMBERS = frozenset(("leader", "leaderless"))


@click.command(cls=ProgramCommand, epilog=f"Events: {', '.join(KINDS)}.")
@click.argument("events", metavar="EVENT[,EVENT]...")
@click.argument("command", nargs=-1, metavar="[--] PROGRAM [ARGUMENT]...", type=click.UNPROCESSED)
@click.option("--group", "groups", multiple=True, metavar="PATTERN", help="Only in these groups: 'lab/*'; repeatable.")
@click.option("--from", "names", multiple=True, metavar="PATTERN", help="Only nodes of this name: 'cam*'; repeatable.")
@click.option("--reason", "reasons", multiple=True, metavar="REASON", help="Only exits for this reason: crashed, left.")
@click.option(
    "--where",
    "conditions",
    multiple=True,
    metavar="NAME=PATTERN",
    callback=split_pairs("NAME=PATTERN, such as role=cam*"),
    help="Only nodes with this header: role=cam*; may be repeated.",
)
@seconds_option("--for", "lasting", help="Only if the state lasts for this time.")
@seconds_option("--quiet", help="Time without another start; later events wait.")
@seconds_option("--timeout", default=30.0, help="End the program after this time, with its children.")
@click.option("--count", type=click.IntRange(1), metavar="N", help="End after N runs; exit code 1 if one has failed.")
@node_options
def on(
    settings: NodeSettings,
    events: str,
    command: tuple[str, ...],
    groups: tuple[str, ...],
    names: tuple[str, ...],
    reasons: tuple[str, ...],
    conditions: dict[str, str],
    lasting: float | None,
    quiet: float | None,
    timeout: float,
    count: int | None,
    as_json: bool,
) -> None:
    """Run a program whenever an event occurs, until Ctrl-C.

    \b
        zyre on exit --group CAMERAS --reason crashed --for 30 --quiet 600 -- ./wake-me.sh

    The program gets the events as JSON lines on standard input, like those of 'zyre listen --json', and the first one
    in the variables ZYRE_EVENT, ZYRE_NAME, ZYRE_GROUP, ZYRE_REASON, ... One program runs at a time; events that occur
    during a run are passed together to the next one.

    Only the events of paired computers count. With --open, every computer in the network can start the program.
    """
    rule = Rule(
        [event.strip().lower() for event in events.split(",")],
        names=names,
        groups=groups,
        reasons=reasons,
        headers=conditions,
        lasting=lasting or 0.0,
        quiet=quiet or 0.0,
    )
    output = make_output(as_json)
    reporter = _Reporter(output, command[0] if command else "", count)
    # With --json, standard output is for objects only, so the output of the program goes to standard error.
    trigger = Trigger(command, rule, timeout=timeout, on_run=reporter.take, stdout=sys.stderr if as_json else None)
    node = following_node(settings, "on", rule.groups_to_join, as_member=bool(rule.kinds & _FOR_MEMBERS))
    with trigger, node, refusals_reported(node):
        reporter.node = node
        output.hint(f"{node.name} waits for {events}, to run {command_line(command)}; press Ctrl-C to stop")
        with suppress(zyre.NodeStopped):
            for event in events_until(node, None):
                trigger.take(event)
    if reporter.error is not None:
        raise reporter.error
    if reporter.failures:
        raise NoResult(f"{reporter.failures} of {reporter.runs} runs failed")


class _Reporter:
    """Prints the outcome of each run, in the thread of the trigger. After ``count`` runs, it stops the node, which ends
    the command."""

    def __init__(self, output: Output, name: str, count: int | None) -> None:
        self.node: zyre.Node | None = None
        self.error: OSError | None = None
        """The error that prevented the output of an outcome, such as a closed pipe."""
        self.runs = self.failures = 0
        self._output = output
        self._name = name
        self._count = count

    def take(self, run: Run) -> None:
        self.runs += 1
        self.failures += bool(run.trouble)
        try:
            self._print(run)
        except OSError as error:
            self.error = error
        if self.node is not None and (self.runs == self._count or self.error is not None):
            self.node.stop()

    def _print(self, run: Run) -> None:
        events = "1 event" if run.events == 1 else f"{run.events} events"
        failed = f"{run.trouble} ({self.failures} of {self.runs} runs)"
        outcome = failed if run.trouble else f"ended after {run.seconds:.1f} s"
        lost = f"; {run.dropped} earlier events had no room" if run.dropped else ""
        self._output.result(
            "run",
            f"{self._name}, {events}: {outcome}{lost}",
            events=run.events,
            dropped=run.dropped,
            seconds=round(run.seconds, 3),
            code=run.code,
            trouble=run.trouble,
        )
