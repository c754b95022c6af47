"""Recordings as MCAP files, for Foxglove and other viewers. Needs the extra ``mcap``.

Each group has a channel ``/GROUP``, whispers have ``//whispers``, and presence has ``//presence``. A message is the
JSON object of its line in a recording. It also has ``data``: the content as a JSON value if it is one, so that viewers
can plot its numbers.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, Final

from zyre.errors import UsageError
from zyre.recording.records import SHOUTS, WHISPERS, frames_of_record, moment_of
from zyre.support.event_json import Record, json_line, read_json
from zyre.support.installation import how_to_install

if TYPE_CHECKING:
    from mcap.writer import Writer

__all__ = ["read_mcap", "require_mcap", "write_mcap"]

_SCHEMA: Final = b'{"type": "object"}'
#: Channels of records that belong to no group. The second slash distinguishes them from groups with these names.
_WHISPERS: Final = "//whispers"
_PRESENCE: Final = "//presence"


def require_mcap() -> None:
    """Raise UsageError if the package is not installed."""
    try:
        import mcap.writer  # noqa: F401
    except ImportError:
        raise UsageError(f"MCAP files need mcap; {how_to_install('mcap')}") from None


def write_mcap(records: Iterable[Record], path: Path) -> int:
    """Write records to a new file. Returns their number. Raises UsageError, OSError."""
    require_mcap()
    with open(path, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:  # for the user only
        try:
            return _write(records, file)
        # remove the file after any failure, even Ctrl-C, because viewers refuse an incomplete one
        except BaseException:
            with suppress(OSError):  # on a full disk, closing fails, too
                file.close()  # Windows cannot delete a file that is open
            path.unlink(missing_ok=True)
            raise


def _write(records: Iterable[Record], file: IO[bytes]) -> int:
    from mcap.writer import Writer

    writer = Writer(file)
    writer.start(profile="", library="zyre")
    schema = writer.register_schema("zyre", "jsonschema", _SCHEMA)
    channels: dict[str, int] = {}
    number = latest = 0
    for record in records:
        number += 1
        moment = moment_of(record)
        latest = latest if moment is None else max(0, round(moment * 1e6)) * 1000
        _add(writer, channels, schema, record, latest)
    writer.finish()  # type: ignore[no-untyped-call]
    return number


def _add(writer: Writer, channels: dict[str, int], schema: int, record: Record, nanoseconds: int) -> None:
    topic = _topic_of(record)
    channel = channels.get(topic)
    if channel is None:
        channel = channels[topic] = writer.register_channel(topic, "json", schema)
    data = _data_of(record)
    content = record if data is None else record | {"data": data}
    writer.add_message(channel, nanoseconds, json_line(content).rstrip(b"\n"), nanoseconds)


def _topic_of(record: Record) -> str:
    if record["type"] in SHOUTS:
        return f"/{record.get('group', '')}"
    return _WHISPERS if record["type"] in WHISPERS else _PRESENCE


def _data_of(record: Record) -> Any:
    """Return the content of a message with one text frame: parsed if it is JSON, otherwise as a string. Returns None
    for all other records.
    """
    frames = frames_of_record(record) if "content" in record else None
    if not frames or len(frames) != 1:
        return None
    try:
        return read_json(frames[0])
    except ValueError, RecursionError:
        return frames[0].decode("utf-8", "replace")


def read_mcap(file: IO[bytes]) -> Iterator[bytes]:
    """Yield the lines of a recording that was saved as MCAP, in order of time. Raises UsageError."""
    require_mcap()
    from mcap.reader import make_reader

    try:
        for _, channel, message in make_reader(file, validate_crcs=True).iter_messages():
            if channel.message_encoding == "json":
                yield message.data + b"\n"
    # a damaged file can raise many types of errors, from the decompressors and from ``struct``
    except Exception as error:
        raise UsageError(f"the MCAP file cannot be read: {error}; 'mcap recover' may repair it") from None
