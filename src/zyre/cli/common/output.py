"""Output of the commands: lines and tables for people, or one JSON object per line.

Names, groups and contents come from other machines, and terminals execute escape sequences. So ``safe`` replaces all
characters that are not printable. A terminal gets colours, unless NO_COLOR is set. In a pipe, lines are plain and never
wrapped.
"""

from __future__ import annotations

import os
import sys
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

import click

import zyre
from zyre.cli.common.line_wrapping import fit
from zyre.support.event_json import event_record, json_line, timestamp
from zyre.support.plain_text import counted, safe
from zyre.wire.guests import ROUTE_HEADER

__all__ = ["JsonOutput", "Output", "PeopleOutput", "counted", "header_texts", "make_output", "safe", "shown"]

#: Number of characters of a message frame that are printed for people. A longer frame is cut, and its size is added.
_SHOWN = 400

_STYLES = {
    "enter": "green",
    "exit": "red",
    "join": "cyan",
    "leave": "cyan",
    "whisper": "magenta",
    "shout": "yellow",
    "leader": "bold",
    "gap": "red",
    "refused": "red",
}
_REMARKS = {
    "evasive": "has become silent",
    "silent": "does not answer",
    "returned": "is back",
}


def shown(content: Sequence[bytes]) -> str:
    """Format the frames of a message for people. Text stays text, other bytes are escaped, and long frames are cut."""
    return " | ".join(map(_shown_frame, content)) if content else "(no frames)"


def _shown_frame(frame: bytes) -> str:
    piece = frame[: 4 * _SHOWN]
    try:
        text = safe(frame.decode() if piece is frame else piece.decode("utf-8", "ignore"))
    except UnicodeDecodeError:
        text = repr(piece)[2:-1]
    if len(text) <= _SHOWN and len(piece) == len(frame):
        return text
    return f"{text[:_SHOWN]}… ({len(frame):,} bytes)"


class Output(ABC):
    """Prints the events and results of a command, for people or for programs."""

    @abstractmethod
    def event(self, event: zyre.Event, address: str = "") -> None:
        """Print an event of the network."""

    @abstractmethod
    def result(self, kind: str, sentence: str, **fields: Any) -> None:
        """Print a result. People get the ``sentence``. Programs get an object of the type ``kind`` with the
        ``fields``."""

    @abstractmethod
    def hint(self, sentence: str) -> None:
        """Print advice. Only people at a terminal get it."""


class JsonOutput(Output):
    """Prints one JSON object per line, for programs."""

    def event(self, event: zyre.Event, address: str = "") -> None:
        record = event_record(event)
        if address:
            record["address"] = address
        self.write(record)

    def result(self, kind: str, sentence: str, **fields: Any) -> None:
        self.write({"type": kind, "time": timestamp(), **fields})

    def hint(self, sentence: str) -> None:
        """Do nothing: programs need no advice."""

    def write(self, record: dict[str, Any]) -> None:
        """Print an object without buffering, because a program may wait for it."""
        sys.stdout.buffer.write(json_line(record))
        sys.stdout.buffer.flush()


class PeopleOutput(Output):
    """Prints lines for people: time, event, node and details."""

    def __init__(self) -> None:
        from zyre.cli.common.tables import make_console

        self.console = make_console()

    def event(self, event: zyre.Event, address: str = "") -> None:
        """Print an event as one line. It is never wrapped, so that ``grep`` finds all of it."""
        from rich.text import Text

        kind = type(event).__name__.lower()
        line = Text()
        line.append(f"{datetime.now():%H:%M:%S.%f}"[:12], style="dim")
        line.append(f"  {kind:<8}", style=_STYLES.get(kind, "dim"))
        line.append(f"  {safe(event.name):<12}", style="bold")
        line.append(f"  {details(event)}".rstrip())
        if address:
            line.append(f"  {safe(address)}", style="dim")
        self.line(line)

    def result(self, kind: str, sentence: str, **fields: Any) -> None:
        self.line(fit(sentence, sys.stdout))

    def hint(self, sentence: str) -> None:
        """Print advice to standard error, so that a pipe gets only results."""
        if sys.stderr.isatty():
            sentence = fit(sentence, sys.stderr)
            click.echo(sentence if "NO_COLOR" in os.environ else click.style(sentence, dim=True), err=True)

    def line(self, text: object) -> None:
        """Print a line without wrapping it."""
        if self.console.is_terminal and hasattr(sys.stdout, "rich_proxied_file"):
            self.console.file.write("\r\x1b[2K")  # delete the progress bar, which is drawn again below the line
        self.console.print(text, soft_wrap=True)
        self.console.file.flush()


def header_texts(headers: Mapping[str, str]) -> list[str]:
    """The headers of a peer as texts for people. The header with the peer's route through bridges is left out, because
    it is long."""
    return [f"{safe(name)}={safe(value)}" for name, value in sorted(headers.items()) if name != ROUTE_HEADER]


def details(event: zyre.Event) -> str:
    """The details of an event that people need, besides its type and the name of the node."""
    match event:
        case zyre.Enter():
            return "  ".join((safe(event.address), *header_texts(event.headers)))
        case zyre.Exit(reason=reason):
            return reason
        case zyre.Join(group=group) | zyre.Leave(group=group) | zyre.Leader(group=group) | zyre.Leaderless(group=group):
            return safe(group)
        case zyre.Updated(changed=changed, removed=removed):
            return "  ".join((*header_texts(changed), *(f"no {safe(name)}" for name in sorted(removed))))
        case zyre.Whisper(content=content):
            return shown(content)
        case zyre.Shout(group=group, content=content):
            return f"{safe(group)}: {shown(content)}"
        case zyre.Collision(rival_name=rival, rival_address=address, lost=lost):
            lost_text = "this node lost it" if lost else "that node lost it"
            return f"{safe(rival)} at {safe(address)} had the same identity; {lost_text}"
        case zyre.Gap(missed=missed):
            return f"{missed} of its messages were lost"
        case zyre.NetworkChanged(appeared=appeared, vanished=vanished):
            return "  ".join([*(f"+{address}" for address in appeared), *(f"-{address}" for address in vanished)])
        case zyre.Away(site=site, peers=peers):
            return f"{safe(site)} with {peers} peer{'s' * (peers != 1)} cannot be reached now; messages wait"
        case zyre.Back(site=site):
            return f"{safe(site)} can be reached again"
        case zyre.Refused(code=code, address=source):
            return f"{code}  {safe(source)}".rstrip()
        case _:
            return _REMARKS[type(event).__name__.lower()]


def make_output(as_json: bool) -> Output:
    """Create the output for a command. ``as_json`` is the value of the option ``--json``."""
    return JsonOutput() if as_json else PeopleOutput()
