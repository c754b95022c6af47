"""``zyre logs``: the log lines of all nodes in one view."""

from __future__ import annotations

import logging
import math
import sys
import time
from collections.abc import Callable, Sequence
from json.encoder import encode_basestring
from typing import Any, Final

import click

import zyre
import zyre.logs
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.cli.common.options import NodeSettings, ending_options, node_options
from zyre.cli.common.output import Output, make_output
from zyre.cli.common.refused_nodes import refusals_explained, refusals_reported
from zyre.cli.common.sending import forget_events
from zyre.cli.common.terminal import say, styled, warn, write_data
from zyre.cli.common.waiting import check_reader, deadline_after
from zyre.logs.levels import level_number
from zyre.logs.merging import ClockOff, Entry, Line, Missing, Private
from zyre.logs.sender import LOWERED
from zyre.peer_versions import upgrade_notice
from zyre.services.meeting.pairing_hint import is_unpaired
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.event_json import json_line, timestamp
from zyre.support.patterns import matches
from zyre.support.plain_text import safe_join, safe_json
from zyre.support.system.dates import local_time, utc_time

__all__ = ["logs"]

#: Longest wait for new lines, in seconds. After it, the command checks its time limit, and whether its output is still
#: read.
_READ_TIMEOUT: Final = 0.5
#: Largest width in characters of the columns for nodes and loggers. Longer names are printed whole, and shift the rest
#: of their line.
_MAX_COLUMN_CHARS: Final = 16
#: Largest number of names in an error message.
_MAX_LISTED_NAMES: Final = 8
_COLOURS: Final = ((logging.ERROR, "red"), (logging.WARNING, "yellow"), (logging.INFO, "green"), (0, "bright_black"))
_MARKS: Final = {"sure": " ", "uncertain": "~", "late": "^"}

#: A text as a JSON string.
_quoted: Final[Callable[[str], str]] = encode_basestring
_HOW_TO_HAVE_LOGS: Final = "programs show theirs after zyre.logs.install(node)"


def _read_level(ctx: click.Context, parameter: click.Parameter, value: str | None) -> int:
    try:
        return 0 if value is None else level_number(value)
    except zyre.InvalidConfig as error:
        raise click.BadParameter(str(error)) from None


@click.command()
@click.argument("nodes", nargs=-1, metavar="[NODE]...")
@click.option("--from", "names", multiple=True, metavar="NAME", help="The same as NODE.")
@click.option(
    "--level",
    callback=_read_level,
    metavar="LEVEL",
    help="Only lines from this level on. Nodes that log less log more while you look, for 10 minutes at most.",
)
@click.option("--logger", default="", metavar="NAME", help="Only this logger, and those below it.")
@click.option("--text", default="", metavar="TEXT", help="Only lines that contain TEXT, in upper or lower case.")
@click.option(
    "--last",
    type=click.IntRange(0, 100_000),
    default=10,
    show_default=True,
    metavar="N",
    help="Begin with the last N lines of each node.",
)
@click.option("--no-follow", is_flag=True, help="Print only the last lines, and end.")
@ending_options("lines")
@node_options
def logs(
    settings: NodeSettings,
    nodes: tuple[str, ...],
    names: tuple[str, ...],
    level: int,
    logger: str,
    text: str,
    last: int,
    no_follow: bool,
    count: int | None,
    seconds: float | None,
    as_json: bool,
) -> None:
    """Show the log lines of all paired nodes in one view: the last ones, then new ones, in order of time.

    NODE selects nodes by name, also with a pattern: 'cam*'.

    \b
    ~  marks a line that may belong before the one above it: the clocks are not exact enough
    ^  marks a line that came too late, and belongs further up

    The nodes apply the filters, and send lines only while such a command runs. Runs until Ctrl-C, --count or --for.
    Exit code 1 if it has then found only unpaired nodes.
    """
    output = make_output(as_json)
    printer = _JsonPrinter() if as_json else _Printer()
    # A command that follows the logs may never end, so it reports refused nodes while it runs, not at its end.
    explained = refusals_explained if no_follow else refusals_reported
    with settings.node("logs") as node, explained(node):
        wanted = nodes + names
        view = zyre.logs.watch(node, *wanted, level=level, logger=logger, text=text, last=last, follow=not no_follow)
        with view:
            asked = ", ".join(wanted) or "all nodes"
            output.hint(f"{node.name} asks {asked} for log lines; press Ctrl-C to stop")
            printed = _print_all(
                node,
                view,
                wanted,
                printer,
                output,
                count,
                deadline_after(seconds),
                has_level=bool(level),
                follows=not no_follow,
            )
        _explain(node, view, wanted, printed, count, is_over=no_follow)


def _print_all(
    node: zyre.Node,
    view: zyre.logs.View,
    wanted: Sequence[str],
    printer: _Printer,
    output: Output,
    count: int | None,
    deadline: float | None,
    *,
    has_level: bool,
    follows: bool,
) -> int:
    """Print entries until the view ends, and return how many lines there were."""
    printed = 0
    is_asked = False
    levels_end = time.monotonic() + LOWERED if has_level else math.inf
    while count is None or printed < count:
        now = time.monotonic()
        if deadline is not None and now >= deadline:
            break
        if view.is_gathered and not is_asked:
            is_asked = True
            # If no node answers a view that does not follow, its error names the nodes.
            if (follows or view.answered) and (notice := _about_left_out(node, wanted)):
                warn(f"zyre: {notice}")
            elif not view.answered:
                output.hint(f"{_why_no_answer(node, view, wanted)}; waiting")
        if now > levels_end:
            levels_end = math.inf
            output.hint("the nodes log at their own levels again; to lower them for 10 more minutes, start again")
        try:
            entries = view.read(_READ_TIMEOUT if deadline is None else min(_READ_TIMEOUT, deadline - now))
        except zyre.RecvTimeout:
            check_reader()
            entries = []
        except zyre.NodeStopped:  # the end of a view with --no-follow
            break
        if count is not None:
            entries = _first_lines(entries, count - printed)
        printed += sum(isinstance(entry, Line) for entry in entries)
        printer.write(entries)
        forget_events(node)
    return printed


def _first_lines(entries: list[Entry], most: int) -> list[Entry]:
    """Cut ``entries`` off after ``most`` log lines. Other entries, such as notices about missing lines, are not
    counted."""
    found: list[Entry] = []
    for entry in entries:
        found.append(entry)
        most -= isinstance(entry, Line)
        if not most:
            break
    return found


def _explain(
    node: zyre.Node, view: zyre.logs.View, wanted: Sequence[str], printed: int, count: int | None, is_over: bool
) -> None:
    """Raise NoResult if there are fewer lines than wanted."""
    if is_over and not printed:
        if view.answered:
            raise NoResult("no line of the nodes passes these filters")
        raise NoResult(_why_no_answer(node, view, wanted))
    if not printed and _are_all_unpaired(node, wanted):
        raise NoResult(_why_no_answer(node, view, wanted))
    if count is not None and printed < count:
        raise NoResult(f"only {printed} of {count} lines came")


def _wanted_peers(node: zyre.Node, wanted: Sequence[str]) -> list[zyre.Peer]:
    patterns = [pattern.casefold() for pattern in wanted] or ["*"]
    return [peer for peer in node.peers.nodes if matches(peer.name.casefold(), patterns)]


def _are_all_unpaired(node: zyre.Node, wanted: Sequence[str]) -> bool:
    peers = [peer for peer in _wanted_peers(node, wanted) if peer.extensions]
    return bool(peers) and all(is_unpaired(runtime_of(node).host, peer) for peer in peers)


def _about_left_out(node: zyre.Node, wanted: Sequence[str]) -> str:
    """Name the wanted nodes that cannot show their lines, because they must be upgraded or paired."""
    peers = _wanted_peers(node, wanted)
    unpaired = (peer for peer in peers if is_unpaired(runtime_of(node).host, peer))
    return "; ".join(filter(None, (upgrade_notice(peers), pairing_advice(unpaired))))


def _why_no_answer(node: zyre.Node, view: zyre.logs.View, wanted: Sequence[str]) -> str:
    here = sorted({peer.name for peer in node.peers.nodes})
    if not here:
        return "no nodes found; `zyre doctor` finds out why"
    if notice := _about_left_out(node, wanted):
        return f"no node shows log lines; {notice}"
    if not view.asked:
        return f"no node has this name; here: {', '.join(here[:_MAX_LISTED_NAMES])}"
    limit = ". A member with a limit on groups needs the group LOGS" * bool(node.public_key)
    return f"no node here shows log lines; {_HOW_TO_HAVE_LOGS}{limit}"


# -- output ------------------------------------------------------------------------------------------------------------


class _Clock:
    """Formats timestamps. For speed, it caches the formatted text of the most recent second."""

    def __init__(self, pattern: str, is_utc: bool) -> None:
        self._pattern, self._convert = pattern, utc_time if is_utc else local_time
        self._second, self._text = -1, ""

    def parts(self, moment: float) -> tuple[str, int]:
        """Return the formatted time without its fraction of a second, and that fraction in microseconds."""
        second = math.floor(moment)
        if second != self._second:
            self._second, self._text = second, self._convert(second).strftime(self._pattern)
        return self._text, int((moment - second) * 1e6)


class _Printer:
    """Prints log lines as text. It doesn't use rich, because there may be thousands of lines per second."""

    def __init__(self) -> None:
        self._clock = _Clock("%H:%M:%S", is_utc=False)
        self._has_colours = sys.stdout.isatty()
        self._widths = [4, 4]

    def write(self, entries: list[Entry]) -> None:
        if entries:
            say(safe_join(map(self._shown, entries)))

    def _shown(self, entry: Entry) -> str:
        if not isinstance(entry, Line):
            return styled(f"... {_remark(entry)}", fg="cyan")
        text, microseconds = self._clock.parts(entry.local_time)
        level = f"{entry.level_name or str(entry.level):<8}"
        if self._has_colours:
            level = styled(level, fg=next(colour for least, colour in _COLOURS if entry.level >= least))
        first, *more = _lines(entry.text) or [""]
        more += _lines(entry.traceback)
        name, logger = self._column(0, entry.name), self._column(1, entry.logger)
        line = safe_join((f"{text}.{microseconds // 1000:03d}{_MARKS[entry.order]} {name}", level, logger, first), "  ")
        # Further lines are indented, so that a program cannot print one that seems to come from another node.
        return safe_join((line, *(f"    {one}" for one in more))) if more else line

    def _column(self, number: int, text: str) -> str:
        width = self._widths[number] = max(self._widths[number], min(len(text), _MAX_COLUMN_CHARS))
        return f"{text:<{width}}"


def _lines(text: str) -> list[str]:
    return text.replace("\t", "    ").splitlines()


def _remark(entry: Missing | Private | ClockOff) -> str:
    name = entry.name
    match entry:
        case Missing(lines=lines, is_exact=is_exact):
            noun, verb = ("line", "is") if lines == 1 else ("lines", "are")
            return f"{lines:,} {noun} of {name} {verb} missing" + ("" if is_exact else ", before the filters")
        case Private():
            return f"{name} is private and shows no lines"
        case ClockOff(seconds=seconds):
            if abs(seconds) < 1:
                return f"the clock of {name} is right again"
            side = "ahead" if seconds > 0 else "behind"
            return f"the clock of {name} is {abs(seconds):,.1f} s {side}; its lines show the time here"


class _JsonPrinter(_Printer):
    """Prints one JSON object per line, for programs."""

    def __init__(self) -> None:
        super().__init__()
        self._clock = _Clock("%Y-%m-%dT%H:%M:%S", is_utc=True)

    def write(self, entries: list[Entry]) -> None:
        if entries:
            text = "".join([self._line(entry) if type(entry) is Line else self._remark(entry) for entry in entries])
            write_data(safe_json(text))

    def _line(self, entry: Line) -> str:
        """Format a log line as a JSON object. This is done by hand, because the module ``json`` would take four times
        as long."""
        text, microseconds = self._clock.parts(entry.local_time)
        error = "null" if entry.error == math.inf else f"{entry.error:.6f}"
        traceback = f', "traceback": {_quoted(entry.traceback)}' if entry.traceback else ""
        return (
            f'{{"type": "log", "time": "{text}.{microseconds:06d}Z", "peer": "{entry.peer}", '
            f'"name": {_quoted(entry.name)}, "cluster_time": {entry.time:.6f}, "error": {error}, '
            f'"order": "{entry.order}", '
            f'"level": {_quoted(entry.level_name)}, "level_number": {entry.level}, '
            f'"logger": {_quoted(entry.logger)}, "text": {_quoted(entry.text)}{traceback}}}\n'
        )

    def _remark(self, entry: Entry) -> str:
        record: dict[str, Any] = {"type": "", "time": timestamp(), "peer": entry.peer, "name": entry.name}
        match entry:
            case Missing():
                record |= {"type": "missing", "lines": entry.lines, "exact": entry.is_exact}
            case Private():
                record["type"] = "private"
            case ClockOff():
                record |= {"type": "clock_off", "seconds": round(entry.seconds, 3)}
        return json_line(record).decode()
