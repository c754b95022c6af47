"""``zyre log``: append to the event log of a group, read it and follow it."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress
from datetime import datetime
from typing import Any

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult, SystemFailure
from zyre.cli.common.event_lines import shown
from zyre.cli.common.options import NodeSettings, ending_options, node_options, store_option, timeout_option
from zyre.cli.common.output import Output, counted, make_output
from zyre.cli.common.refused_nodes import refusals_explained
from zyre.cli.common.sending import EVENT_DISCARD_INTERVAL, forget_events, messages
from zyre.cli.common.unpaired_nodes import unpaired_advice, unpaired_reported
from zyre.cli.common.waiting import check_reader, deadline_after
from zyre.conversion import from_frames
from zyre.conversion.arrays.layout import MARK
from zyre.conversion.marks import MARK_END, without_zones
from zyre.eventlog import AgreedLog, EventLog, Missed, Reading, Receipt
from zyre.eventlog.other_order import OtherOrder
from zyre.eventlog.values import TEXT, TUPLE, VALUE, Encoded
from zyre.payload import encode_frames
from zyre.peer_versions import upgrade_advice
from zyre.services.meeting.pairing_hint import omit_pairing_hints
from zyre.support.event_json import content_record, timestamp
from zyre.support.system.command_lines import quote
from zyre.support.system.dates import local_time, utc_time

__all__ = ["log"]

#: Seconds to wait for more members of the group after the first one was found, because they may have older records.
_SETTLE_DELAY = 0.3
#: Minimum timeout, in seconds, for the log to become complete if it has no other members. A busy computer may need that
#: long.
_MIN_COMPLETION_TIMEOUT = 10.0


@click.command()
@click.argument("group")
@click.argument("texts", nargs=-1, metavar="[TEXT]...")
@click.option("-f", "--follow", is_flag=True, help="Also print new records, until Ctrl-C.")
@click.option(
    "--since",
    default="beginning",
    show_default=True,
    metavar="PLACE",
    help="Where to begin: beginning, now, a number of last records, or a time such as 2026-12-20T18:00.",
)
@store_option("File of this node, beside which it keeps the records on disk.")
@ending_options("records")
@timeout_option
@node_options
def log(
    settings: NodeSettings,
    group: str,
    texts: tuple[str, ...],
    follow: bool,
    since: str,
    store: str | None,
    count: int | None,
    seconds: float | None,
    timeout: float,
    as_json: bool,
) -> None:
    """Append a record to the event log of GROUP. Without TEXT, print all its records.

    Each TEXT is one frame of the record. With `-`, every line of standard input is a record. Programs get a
    single TEXT such as 3, true or [1, 2] as that value of JSON, and any other as text.

    The programs that use the log keep its records. So one of them must run, such as `zyre log GROUP --follow --store
    log.db`, or this command needs a --store of its own. Otherwise the exit code is 1, as for a log without records.
    """
    output = make_output(as_json)
    place = _place(since)
    with settings.node("log", store=store) as node, refusals_explained(node):
        is_following = not texts and (follow or since == "now" or count is not None or seconds is not None)
        if not is_following and store is None:
            omit_pairing_hints(node)  # the error names them
        limits = _limits(store, is_brief=not texts and not is_following)
        eventlog = node.eventlog(group, **limits)
        if texts:
            if store is None:
                eventlog.only_append()
            eventlog, has_members = _in_its_order(
                node, eventlog, limits, lambda one: _find_members(node, one, timeout, store)
            )
            _append(node, eventlog, texts, output, timeout, has_members, store)
            return
        if is_following:
            output.hint(f"{node.name} reads the event log of {group}; press Ctrl-C to stop")
            _, printed = _in_its_order(
                node, eventlog, limits, lambda one: _follow(node, _read(one, place), output, count, seconds)
            )
            if count is not None and printed < count:
                raise NoResult(f"timeout: only {printed} of {count} records arrived within {seconds:g} s")
            return

        def print_all(one: EventLog) -> int:
            reading = _read(one, place)
            _wait_for_records(node, one, timeout, store)
            return _print_all(reading, output)

        _, printed = _in_its_order(node, eventlog, limits, print_all)
    if not printed:
        place = "" if since == "beginning" else f" since {since}"
        raise NoResult(f"the event log of {group!r} has no records{place}")


def _in_its_order[T](
    node: zyre.Node, eventlog: EventLog, limits: dict[str, Any], use: Callable[[EventLog], T]
) -> tuple[EventLog, T]:
    """Call ``use`` with the log. If the other members turn out to have an agreed log, join that one, and call ``use``
    again. Return the log and the result."""
    try:
        return eventlog, use(eventlog)
    except OtherOrder:
        eventlog.close()
    agreed = node.eventlog(eventlog.group, order="agreed", **limits)
    return agreed, use(agreed)


def _limits(store: str | None, is_brief: bool) -> dict[str, Any]:
    """Without a store, the command shows every record that others still have. Only a command that may run for long
    keeps the default limits of memory. A store keeps its own limits, if any."""
    if store is not None:
        return {}
    return dict.fromkeys(("keep_seconds", "keep", "keep_bytes") if is_brief else ("keep_seconds",), math.inf)


def _read(eventlog: EventLog, place: str | int | datetime) -> Reading:
    return eventlog.read(place, order="agreed" if isinstance(eventlog, AgreedLog) else "time")


def _place(text: str) -> str | int | datetime:
    """Convert the value of ``--since`` to the position in the log at which to begin: a keyword, a number of records, a
    time, or the position of a record."""
    if text in ("beginning", "now") or re.match("[0-9A-Fa-f]{32}:", text):
        return text
    if text.isdecimal():
        return int(text)
    try:
        return datetime.fromisoformat(text)
    except ValueError:
        raise click.BadParameter(
            f"{text!r} is neither 'beginning', 'now', a number, nor a time such as 2026-12-20T18:00",
            param_hint="--since",
        ) from None


def _find_members(node: zyre.Node, eventlog: EventLog, timeout: float, store: str | None) -> bool:
    """Wait for another node that has this event log, and return whether one was found. Raises NoResult if there is
    neither such a node nor a ``store``."""
    with unpaired_reported(node, "log", eventlog.group) if store is None else nullcontext():
        found = eventlog.wait_until(lambda: bool(eventlog.members), timeout)
    if not found and store is None:
        remedy = f". Keep one with: zyre log {quote(eventlog.group)} --follow"
        advice = upgrade_advice(node.peers_in(eventlog.group)) + unpaired_advice(node, "log", eventlog.group)
        raise NoResult(
            f"no other node has an event log of {eventlog.group!r}; nothing was found within {timeout:g} s"
            f"{advice or remedy}"
        )
    return found


def _wait_for_records(node: zyre.Node, eventlog: EventLog, timeout: float, store: str | None) -> None:
    """Wait until the records of other members have arrived."""
    if _find_members(node, eventlog, timeout, store):
        eventlog.wait_until(lambda: False, _SETTLE_DELAY)
    else:
        timeout = max(timeout, _MIN_COMPLETION_TIMEOUT)
    history = eventlog._replica.history
    arrived = history.next
    while not eventlog.wait_complete(timeout):
        if history.next == arrived:  # otherwise a large log is still on its way
            raise NoResult(f"the records of {eventlog.group!r} did not arrive within {timeout:g} s")
        arrived = history.next


def _append(
    node: zyre.Node,
    eventlog: EventLog,
    texts: tuple[str, ...],
    output: Output,
    timeout: float,
    has_members: bool,
    store: str | None,
) -> None:
    receipt = None
    appended = 0
    for frames in messages(texts):
        receipt = eventlog.append(_record_of(frames[0])) if len(frames) == 1 else eventlog.append(*frames)
        appended += 1
        forget_events(node)
    if receipt is not None:
        _confirm(eventlog, receipt, timeout, has_members, store)
    copies = 1 if receipt is None else receipt.copies
    stored = "" if store is None else f"; stored beside {store}"
    output.result(
        "appended",
        f"{counted(appended, 'record')} appended to {eventlog.group}{stored}",
        group=eventlog.group,
        records=appended,
        members=copies - 1,
    )


def _record_of(text: bytes | str) -> Encoded:
    frames = encode_frames((text,))
    # In JSON, a tab after a string would be a mark.
    if MARK_END not in frames[0]:
        with suppress(zyre.PayloadError):
            from_frames(frames)
            return Encoded(VALUE, frames)
    return Encoded(TEXT, frames)


def _confirm(eventlog: EventLog, receipt: Receipt, timeout: float, has_members: bool, store: str | None) -> None:
    """Wait until the last record is on the disk (if there is a store) and at another member (if there is one). In
    an agreed log, wait until it is agreed."""
    if isinstance(eventlog, AgreedLog):
        if not receipt.wait_stored(timeout):
            raise NoResult(f"the records were not agreed within {timeout:g} s: {eventlog.status}")
        return
    if store is not None and not receipt.wait_stored(timeout):
        raise SystemFailure(f"the disk has not written the records within {timeout:g} s")
    if has_members and not receipt.wait(copies=2, timeout=timeout):
        raise NoResult(f"no other member of {eventlog.group!r} has confirmed the records within {timeout:g} s")


def _follow(node: zyre.Node, reading: Reading, output: Output, count: int | None, seconds: float | None) -> int:
    """Print records as they come, and return how many."""
    deadline = deadline_after(seconds)
    printed = 0
    while count is None or printed < count:
        forget_events(node)
        left = EVENT_DISCARD_INTERVAL if deadline is None else min(EVENT_DISCARD_INTERVAL, deadline - time.monotonic())
        if left <= 0:
            break
        try:
            printed += _print_next(reading, left, output)
        except zyre.RecvTimeout:
            check_reader()
    return printed


def _print_all(reading: Reading, output: Output) -> int:
    """Print the records that this node already has, and return their number."""
    printed = 0
    try:
        while True:
            printed += _print_next(reading, _SETTLE_DELAY, output)
    except zyre.RecvTimeout:
        return printed


def _print_next(reading: Reading, timeout: float, output: Output) -> bool:
    """Print the next record, or a notice of missing ones. Return whether it is a record. Raises RecvTimeout."""
    try:
        entry = reading.get(timeout)
    except Missed as gap:
        what = f"record {gap.first}" if gap.first == gap.last else f"records {gap.first} to {gap.last}"
        output.result(
            "missed",
            f"{what} of {gap.name} have been removed",
            peer=str(gap.writer),
            name=gap.name,
            first=gap.first,
            last=gap.last,
        )
        return False
    moment, content = utc_time(entry.time), entry.content
    if entry.form in (VALUE, TUPLE) and not content[0].startswith(MARK):
        content = (without_zones(content[0]).replace(MARK_END, b'"'), *content[1:])
    output.result(
        "record",
        f"{local_time(entry.time):%Y-%m-%d %H:%M:%S}  {entry.name:<12}  {shown(content)}",
        time=timestamp(moment),
        peer=str(entry.writer),
        name=entry.name,
        number=entry.number,
        **content_record(content),
    )
    return True
