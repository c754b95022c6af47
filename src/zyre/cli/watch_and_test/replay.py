"""``zyre replay``: replay a journal, a file in which a node has recorded all its inputs."""

from __future__ import annotations

import json
from collections.abc import Iterator

import click

from zyre.cli.common.errors_and_exit_codes import NoResult, SystemFailure
from zyre.cli.common.event_lines import details, shown
from zyre.cli.common.options import json_option
from zyre.cli.common.output import JsonOutput, Output, PeopleOutput, make_output
from zyre.cli.common.terminal import warn
from zyre.errors import DecodeError, ZyreError
from zyre.events import Event
from zyre.identity import PeerId
from zyre.sim.replay import Input, Journal, Moment, Replay
from zyre.support.event_json import content_record, event_record, timestamp
from zyre.support.plain_text import safe

__all__ = ["replay"]


@click.command()
@click.argument("file", type=click.Path(dir_okay=False))
@click.option(
    "--peer",
    metavar="NAME|UUID",
    help="Print only events of this peer, given by name or by the first digits of its uuid. Inputs have no names.",
)
@click.option(
    "--from", "begin", type=float, metavar="SECONDS", help="Print only events from this time of the recording on."
)
@click.option("--to", "end", type=float, metavar="SECONDS", help="Print only events up to this time of the recording.")
@click.option("--inputs", is_flag=True, help="List the recorded inputs, and do not replay them.")
@json_option
def replay(file: str, peer: str | None, begin: float | None, end: float | None, inputs: bool, as_json: bool) -> None:
    """Replay the journal of a node, as written by zyre.Node(journal=FILE), through the same protocol code.

    Prints the events that the application got, with their time since the start of the journal, and checks that the
    replay produces exactly the same ones. Exit code 1 if it does not; 3 if FILE is not a journal or is incomplete. The
    readable part is printed in any case.

    Only the version of zyre that wrote a journal can replay it. For any other journal, the command lists the inputs,
    names that version, and ends with exit code 3, or with 0 if you ask for --inputs.
    """
    output = make_output(as_json)
    try:
        journal = Journal(file)
        if inputs or not journal.can_replay:
            _list_inputs(output, journal, peer, begin, end)
        if inputs:
            return
        recording = Replay(file)
        for moment in recording:
            for event in _wanted(moment, peer, begin, end):
                _show(output, moment, event)
    except DecodeError as error:
        raise SystemFailure(error.why) from None
    except ZyreError as error:
        raise NoResult(str(error)) from None
    _sum_up(output, recording)


def _wanted(moment: Moment, peer: str | None, begin: float | None, end: float | None) -> Iterator[Event]:
    """Yield the events of one step of the replay that pass the filters ``--peer``, ``--from`` and ``--to``.

    The filters apply only to the output. Steps before ``--from`` must still be replayed, because later ones depend on
    them.
    """
    if not _is_between(moment.at, begin, end):
        return
    for event in moment.events:
        if peer is None or event.name == peer or event.peer.startswith(_digits(peer)):
            yield event


def _is_between(at: float, begin: float | None, end: float | None) -> bool:
    return (begin is None or at >= begin) and (end is None or at <= end)


def _digits(peer: str) -> str:
    return peer.upper().replace("-", "")


def _show(output: Output, moment: Moment, event: Event) -> None:
    if isinstance(output, JsonOutput):
        output.write(event_record(event) | {"time": timestamp(moment.time), "at": round(moment.at, 6)})
    elif isinstance(output, PeopleOutput):
        kind = type(event).__name__.lower()
        output.line(f"{moment.at:12.6f}  {kind:<8}  {event.name:<12}  {details(event)}".rstrip())


def _sum_up(output: Output, recording: Replay) -> None:
    end = "the node stopped" if recording.stopped else "the journal ends before the node stopped"
    name = recording.profile.name
    if isinstance(output, JsonOutput):
        output.result(
            "replayed",
            "",
            name=name,
            peer=str(recording.profile.identity),
            inputs=recording.inputs,
            events=recording.events,
            seconds=round(recording.seconds, 6),
            stopped=recording.stopped,
        )
    elif isinstance(output, PeopleOutput):
        warn(
            f"{name}: {recording.events:,} events from {recording.inputs:,} inputs in {recording.seconds:.3f} s, "
            f"identical to the recording; {end}"
        )


def _list_inputs(output: Output, journal: Journal, peer: str | None, begin: float | None, end: float | None) -> None:
    """Print the inputs that pass the filters, and then their number and the version that recorded them."""
    count = 0
    try:
        for recorded in journal.list_inputs():
            count += 1
            peers = (value for value in recorded.arguments if isinstance(value, PeerId))
            is_of_peer = peer is None or any(uuid.startswith(_digits(peer)) for uuid in peers)
            if is_of_peer and _is_between(recorded.at, begin, end):
                _show_input(output, recorded)
    except DecodeError as error:
        raise DecodeError(f"{error.why} (recorded by zyre {journal.version})") from error
    if isinstance(output, JsonOutput):
        output.result("listed", "", name=journal.name, inputs=count, version=journal.version)
    else:
        warn(f"{journal.name}: {count:,} inputs, recorded by zyre {journal.version}")


def _show_input(output: Output, recorded: Input) -> None:
    at, time, kind, arguments = recorded
    if isinstance(output, JsonOutput):
        values = [_as_json(value) for value in arguments]
        output.write({"type": "input", "time": timestamp(time), "at": round(at, 6), "input": kind, "arguments": values})
    elif isinstance(output, PeopleOutput):
        output.line(f"{at:12.6f}  {kind:<16}  {'  '.join(map(_as_text, arguments))}".rstrip())


def _as_json(value: object) -> object:
    if isinstance(value, bytes):
        return content_record((value,))
    if isinstance(value, tuple):
        return content_record(value) if _is_message(value) else list(map(_as_json, value))
    return value


def _as_text(value: object) -> str:
    if isinstance(value, bytes):
        return shown((value,))
    if isinstance(value, tuple):
        return shown(value) if _is_message(value) else ", ".join(map(_as_text, value))
    return safe(value if isinstance(value, str) else json.dumps(value, ensure_ascii=False))


def _is_message(values: tuple[object, ...]) -> bool:
    return all(isinstance(value, bytes) for value in values)
