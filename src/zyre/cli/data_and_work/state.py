"""``zyre state``: read, change and watch the shared state of a group."""

from __future__ import annotations

import base64
import json
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import nullcontext, suppress
from typing import Any

import click

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult, SystemFailure
from zyre.cli.common.options import NodeSettings, ending_options, node_options, store_option, timeout_option
from zyre.cli.common.output import Output, PeopleOutput, make_output
from zyre.cli.common.refused_nodes import refusals_explained
from zyre.cli.common.sending import forget_events
from zyre.cli.common.terminal import write_data
from zyre.cli.common.unpaired_nodes import unpaired_advice, unpaired_reported
from zyre.cli.common.waiting import check_reader, deadline_after
from zyre.conversion import to_frames
from zyre.peer_versions import upgrade_advice
from zyre.services.feed import Feed
from zyre.services.meeting.pairing_hint import omit_pairing_hints
from zyre.state import Change, State
from zyre.state.guest_values import with_stored_marks
from zyre.support.event_json import read_json
from zyre.support.system.command_lines import quote

__all__ = ["state"]

ACTIONS = ("show", "get", "set", "delete", "watch")
#: Longest time in seconds between two checks for new counters and maps.
_SECTION_POLL_INTERVAL = 0.1


@click.command()
@click.argument("group")
@click.argument("action", type=click.Choice(ACTIONS), default="show")
@click.argument("words", nargs=-1, metavar="[KEY [VALUE]]...")
@store_option("Also keep the state in this file.")
@ending_options("changes")
@timeout_option
@node_options
def state(
    settings: NodeSettings,
    group: str,
    action: str,
    words: tuple[str, ...],
    store: str | None,
    timeout: float,
    count: int | None,
    seconds: float | None,
    as_json: bool,
) -> None:
    """Read, change and watch the state that the members of GROUP share.

    \b
    zyre state SHOW                     print all keys and values
    zyre state SHOW get scene           print one value, or one counter
    zyre state SHOW set scene 3         write one or several keys
    zyre state SHOW delete scene        delete keys
    zyre state SHOW watch               print changes until Ctrl-C, --count or --for
    zyre state SHOW watch --store FILE  keep the state while no other program runs

    A VALUE such as 3, true or [1, 2] is stored as JSON, any other as text. With --json, a value that JSON cannot
    express is printed as packed_base64, in the binary format for arrays.

    The programs that use the state keep it. So one of them must run, or this command needs a --store of its own.
    Otherwise the exit code is 1, as for an unknown KEY.
    """
    _check_words(action, words)
    output = make_output(as_json)
    with settings.node("state") as node, refusals_explained(node):
        if action != "watch" and store is None:
            omit_pairing_hints(node)  # the error names them
        shared = node.state(group, store=store)
        if action == "watch":
            output.hint(f"{node.name} watches the state of {group}; press Ctrl-C to stop")
            _watch(node, shared, output, words, count, deadline_after(seconds))
            return
        with unpaired_reported(node, "state", group) if store is None else nullcontext():
            members = shared.sync(timeout)
        if not members and store is None:
            remedy = f". Keep one with: zyre state {quote(group)} watch --store FILE"
            advice = upgrade_advice(node.peers_in(group)) + unpaired_advice(node, "state", group)
            raise NoResult(
                f"no program with a shared state is in the group {group!r}; waited {timeout:g} s{advice or remedy}"
            )
        if action == "show":
            _show(shared, output, as_json)
        elif action == "get":
            _get(shared, output, words[0])
        else:
            _write(shared, output, action, words, timeout if members else 0.0, store)


def _check_words(action: str, words: tuple[str, ...]) -> None:
    is_right, needs = {
        "show": (not words, "no KEY"),
        "get": (len(words) == 1, "one KEY"),
        "set": (bool(words) and len(words) % 2 == 0, "a VALUE for each KEY, as in: set scene 4"),
        "delete": (bool(words), "at least one KEY"),
        "watch": (True, ""),
    }[action]
    if not is_right:
        raise click.UsageError(f"{action} needs {needs}")


# -- reading -----------------------------------------------------------------------------------------------------------


def _show(shared: State, output: Output, as_json: bool) -> None:
    rows = list(_rows(shared))
    if as_json:
        for section, key, value in rows:
            output.result("value", "", group=shared.group, section=section, key=key, **_value_record(value))
    elif rows:
        from zyre.cli.common.tables import print_rows

        print_rows(
            [{"key": key, "value": _shown_value(value), "section": name} for name, key, value in rows],
            whole=(),
            least_needed=("section",),
        )
    else:
        output.hint(f"the state of {shared.group} is empty")


def _rows(shared: State) -> Iterator[tuple[str, str, Any]]:
    """Yield the section, key and value of each entry of a state. The section is "" for plain keys, "counter" for
    counters, and "map NAME" for the keys of a map."""
    for key, value in sorted(shared.items()):
        yield "", key, value
    for name, total in shared.counters.items():
        yield "counter", name, total
    for name, content in shared.maps.items():
        for key, value in sorted(content.items()):
            yield f"map {name}", key, value


def _get(shared: State, output: Output, key: str) -> None:
    found = {name: (section, value) for section, name, value in _rows(shared) if section == "counter"}
    found |= {name: ("", value) for name, value in shared.items()}
    if key not in found:
        here = ", ".join(sorted(found)[:20])
        raise NoResult(f"{shared.group} has no key {key!r}; " + (f"it has: {here}" if here else "it is empty"))
    section, value = found[key]
    if isinstance(output, PeopleOutput) and not sys.stdout.isatty():  # a script needs the value as it is
        text = value if isinstance(value, (str, bytes)) else _as_json(value)
        if text is None:
            raise NoResult(f"JSON cannot express the value of {key!r}, which has NaN, bytes or arrays: use --json")
        write_data(text if isinstance(text, bytes) else f"{text}\n".encode("utf-8", "replace"))
        return
    output.result("value", _shown_value(value), group=shared.group, section=section, key=key, **_value_record(value))


def _watch(
    node: zyre.Node, shared: State, output: Output, keys: tuple[str, ...], count: int | None, deadline: float | None
) -> None:
    """Print changes, beginning with the present content. If ``keys`` are given, print only their changes."""
    feeds: dict[tuple[str, str], Feed[Change]] = {("", ""): shared.changes()}
    printed = 0
    while True:
        forget_events(node)
        for section, change in _new_changes(shared, feeds):
            if printed != count and (not keys or change.key in keys):
                _print_change(shared, output, section, change)
                printed += 1
        left = _SECTION_POLL_INTERVAL if deadline is None else min(_SECTION_POLL_INTERVAL, deadline - time.monotonic())
        if printed == count or left <= 0:
            break
        check_reader()
        _wait(feeds.values(), left)
    if count is not None and printed < count:
        raise NoResult(f"timeout: only {printed} of {count} changes arrived")


def _wait(feeds: Iterable[Feed[Change]], seconds: float) -> None:
    """Wait until one of the feeds has a change, or for ``seconds``.

    The timeout lets the caller poll for new counters and maps, which have no feed yet. A plain sleep would not do: a
    feed keeps only the latest change of each key, so quick changes would be missed.
    """
    has_changes = threading.Event()
    for feed in feeds:
        if not feed.park(has_changes.set):
            has_changes.set()
    has_changes.wait(seconds)


def _new_changes(shared: State, feeds: dict[tuple[str, str], Feed[Change]]) -> Iterator[tuple[str, Change]]:
    """Add the feeds of new counters and maps to ``feeds``. Then yield the changes that have arrived, each with its
    section as in ``_rows``."""
    for name in shared.counters:
        if ("counter", name) not in feeds:
            feeds["counter", name] = shared.counter(name).changes()
    for name, content in shared.maps.items():
        if (f"map {name}", "") not in feeds:
            feeds[f"map {name}", ""] = content.changes()
    for (section, _), feed in feeds.items():
        changes = []
        with suppress(zyre.WouldBlock):
            while True:
                changes.append(feed.get_nowait())
        # A counter has a change for each node that has added to it. All contain the current sum, so one is enough.
        for change in changes[-1:] if section == "counter" else changes:
            yield section, change


def _print_change(shared: State, output: Output, section: str, change: Change) -> None:
    what = "deleted" if change.deleted else _shown_value(change.value)
    writer = f"  by {change.name}" if change.name else ""
    place = f"  in {section}" if section.startswith("map ") else ""
    record = {"group": shared.group, "section": section, "key": change.key, "name": change.name}
    sentence = f"{change.key}  {what}{writer}{place}"
    output.result("change", sentence, **record, deleted=change.deleted, **_value_record(change.value))


def _shown_value(value: Any) -> str:
    """Return a value for people: text as it is, anything else as JSON if possible, or else as Python shows it."""
    if isinstance(value, bytes):
        return repr(value)[2:-1]
    return value if isinstance(value, str) else _as_json(value) or " ".join(map(str.strip, repr(value).splitlines()))


def _as_json(value: Any) -> str | None:
    try:
        return json.dumps(value, ensure_ascii=False, allow_nan=False)
    except TypeError, ValueError:
        return None


def _value_record(value: Any) -> dict[str, Any]:
    if isinstance(value, bytes):
        return {"value_base64": base64.b64encode(value).decode()}
    if _as_json(value) is None:
        return {"packed_base64": base64.b64encode(to_frames(value)[0]).decode()}
    return {"value": value}


# -- writing -----------------------------------------------------------------------------------------------------------


def _write(
    shared: State, output: Output, action: str, words: tuple[str, ...], timeout: float, store: str | None
) -> None:
    """Write or delete keys, and wait until the other members have the change."""
    if action == "set":
        values = dict(zip(words[::2], map(_read_value, words[1::2]), strict=True))
        shared.update({key: with_stored_marks(values[key], shared._content.known(("", key))) for key in values})
    else:
        missing = [key for key in words if key not in shared]
        if missing:
            raise NoResult(f"{shared.group} has no key {missing[0]!r}; nothing was deleted")
        with shared.batch():
            for key in dict.fromkeys(words):
                del shared[key]
    members = shared.sync(timeout)
    if shared.store_error:
        raise SystemFailure(f"the store {store} cannot be written: {shared.store_error}")
    if not members and store is None:
        raise NoResult("the other members left before they got this")
    keys = list(dict.fromkeys(words[::2] if action == "set" else words))
    verb = "written" if action == "set" else "deleted"
    others = "1 other member knows" if members == 1 else f"{members} other members know"
    if store is not None:
        others = f"stored in {store}" + (f", and {others}" if members else "")
    sentence = f"{verb}: {', '.join(keys)}; {others}"
    output.result(verb, sentence, group=shared.group, keys=keys, members=members)


def _read_value(text: str) -> Any:
    try:
        return read_json(text)
    except ValueError, RecursionError:
        return text
