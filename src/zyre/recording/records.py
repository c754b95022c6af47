"""The format of recordings: JSON lines, as ``zyre listen --json`` prints them.

    {"format": "zyre recording", "version": 1, "type": "recording", "time": ..., "name": ...}
    {"type": "enter", "present": true, ...}     a peer that was there when the file was begun, with headers and groups
    {"type": "shout", ...}                      events, in the order in which they happened

Each line is complete, so a damaged line has no effect on the others. A file that was continued, or made of several
files, has several lines of the type ``recording``. Readers skip types that they do not know.

In a file, each line ends with the field ``"checksum": "CRC-32 LENGTH"``, which covers the bytes before it. Users may
edit recordings, so a line counts as damaged only if its length is unchanged and its checksum is wrong, as after a
flipped bit. If the length has changed or the field is gone, the line counts as edited, and is accepted.
"""

from __future__ import annotations

import base64
import binascii
import re
from datetime import datetime
from typing import Any, Final

from zyre.support.disk.checked_format import checksum_of
from zyre.support.event_json import Record, json_line
from zyre.support.system.dates import utc_time

__all__ = [
    "FORMAT",
    "SHOUTS",
    "VERSION",
    "WHISPERS",
    "checked_line",
    "frames_of_record",
    "header",
    "iso_time",
    "moment_of",
    "unchecked_line",
]

FORMAT: Final = "zyre recording"
VERSION: Final = 1

#: The record types of shouts and of whispers. Reliable messages, durable messages, and scheduled messages that arrived
#: late each have a type of their own.
SHOUTS: Final = frozenset({"shout", "reliableshout", "durableshout", "lateshout"})
WHISPERS: Final = frozenset({"whisper", "reliablewhisper", "durablewhisper", "latewhisper"})
#: Matches the checksum field at the end of a line. Any name of eight characters is accepted, so that damage to the word
#: "checksum" does not turn off the check.
_CHECKED_END: Final = re.compile(rb', "[^"]{8}": "([0-9a-f]{8}) ([0-9]{1,10})"}\s*')


def checked_line(record: Record) -> bytes:
    """Encode a record as one line of a file, with its checksum."""
    fields = json_line(record).removesuffix(b"}\n")
    return fields + f', "checksum": "{checksum_of(fields)} {len(fields)}"}}\n'.encode()


def unchecked_line(line: bytes) -> bytes:
    """Check a line of a file, and return it without its checksum. Raises ValueError if it is damaged."""
    end = _CHECKED_END.fullmatch(line, max(0, line.rfind(b', "')))
    if end is None:
        return line
    fields = line[: end.start()]
    if len(fields) == int(end[2]) and checksum_of(fields) != end[1].decode():
        raise ValueError("the checksum is wrong")
    return fields + b"}"


def header(time: str, peer: str, name: str, **about: object) -> Record:
    """The first record of a file. ``peer`` and ``name`` are those of the node that records."""
    first = {"format": FORMAT, "version": VERSION, "type": "recording", "time": time}
    return {**first, "peer": str(peer), "name": name, **about}


def iso_time(seconds: float) -> str:
    """A time in seconds since 1970 as ISO 8601 in UTC, with microseconds."""
    return utc_time(seconds).isoformat(timespec="microseconds").replace("+00:00", "Z")


def moment_of(record: Record) -> float | None:
    """The time of a record in seconds since 1970. None if it has no valid time."""
    text = record.get("time")
    if not isinstance(text, str):
        return None
    try:
        return datetime.fromisoformat(text).timestamp()
    except ValueError, OverflowError, OSError:
        return None


def frames_of_record(record: Record) -> tuple[bytes, ...] | None:
    """The frames of a recorded message. None if the record does not have them: they were too long, or the file is
    damaged."""
    texts: Any = record.get("content")
    if _are_texts(texts):
        return tuple(text.encode("utf-8", "replace") for text in texts)
    texts = record.get("content_base64")
    if _are_texts(texts):
        try:
            return tuple(base64.b64decode(text, validate=True) for text in texts)
        except binascii.Error, ValueError:
            return None
    return None


def _are_texts(texts: object) -> bool:
    return isinstance(texts, list) and all(isinstance(text, str) for text in texts)
