"""``zyre demo``: four nodes in four processes, on this machine and without a network.

node       the code of each of the four processes
cast       starts, controls and ends the processes
chronicle  records the events that the processes report
stage      waits for expected events
story      the steps of the demo
screen     output as plain lines or JSON; live has the live table
"""

from __future__ import annotations

import sys

import click

from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import json_option
from zyre.cli.start.demo.cast import Cast
from zyre.cli.start.demo.screen import make_screen
from zyre.cli.start.demo.stage import NotSeen
from zyre.cli.start.demo.story import Story

__all__ = ["demo"]


@click.command()
@click.option("--plain", is_flag=True, help="Print plain lines instead of a live table; the default in a pipe.")
@click.option(
    "--pace",
    type=click.FloatRange(0, 60),
    default=1.0,
    show_default=True,
    metavar="SECONDS",
    help="Pause between the steps.",
)
@json_option
def demo(plain: bool, pace: float, as_json: bool) -> None:
    """Watch four nodes meet, join a group, exchange messages and elect a leader. Then the leader is killed.

    Runs four processes on this machine, over loopback and a separate UDP port, so it needs no network and disturbs
    none. Takes about ten seconds. Exit code 0 only if every node saw every step.
    """
    screen = make_screen(as_json, plain or not sys.stdout.isatty())
    failure = ""
    with Cast() as cast:
        story = Story(cast, screen, pace)
        try:
            with screen:
                story.play()
        except NotSeen as missing:
            failure = str(missing)
        screen.summary(story.measurements, failure)
    if failure:
        raise NoResult(failure)
