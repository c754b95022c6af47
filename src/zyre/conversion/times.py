"""Writes and reads times and durations, with their zones."""

from __future__ import annotations

from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from typing import Any, Final

import msgspec

from zyre.conversion.faults import Fault, mismatch, shorten
from zyre.conversion.marks import ZonedText

__all__ = ["is_fixed", "read_duration", "read_moment", "with_zone", "write_duration", "write_moment"]

_EXAMPLES: Final = {datetime: "2030-12-31T23:59:00+01:00", date: "2030-12-31", time: "23:59:00"}
_MINUTE: Final = timedelta(minutes=1)


def is_fixed(zone: tzinfo | None) -> bool:
    """Whether an offset in hours and minutes says all about a zone."""
    if zone is None or zone is UTC:
        return True
    return _name_of(zone) is None and (offset := zone.utcoffset(None)) is not None and not offset % _MINUTE


def _name_of(zone: tzinfo) -> str | None:
    return getattr(zone, "key", None) or getattr(zone, "zone", None)  # zoneinfo; pytz


def write_moment(moment: date | time) -> str:
    _check_resolution(moment, "nanosecond")
    text = moment.isoformat()
    if text.endswith("+00:00"):
        text = f"{text[:-6]}Z"  # as msgspec writes it
    zone = getattr(moment, "tzinfo", None)
    text = with_zone(text, moment)
    if zone is None or isinstance(text, ZonedText) or zone.utcoffset(None) is not None:
        return text
    if isinstance(moment, time):
        raise Fault("would lose its zone, which has no offset without a date: send a datetime")
    raise Fault("would lose its zone, which has no name: convert it with .astimezone(zoneinfo.ZoneInfo(NAME))")


def with_zone(text: str, moment: object) -> str:
    """Add the name of its zone to the text of a datetime, if it has one."""
    name = _name_of(moment.tzinfo) if isinstance(moment, datetime) and moment.tzinfo is not None else None
    return text if name is None else ZonedText.of(text, name)


def write_duration(duration: timedelta) -> float:
    _check_resolution(duration, "nanoseconds")
    seconds = duration.total_seconds()
    with suppress(OverflowError):
        if timedelta(seconds=seconds) == duration:
            return seconds
    raise Fault("is too long to be sent to the microsecond: round it to seconds")


def _check_resolution(value: object, attribute: str) -> None:
    if getattr(value, attribute, 0):
        raise Fault('would lose its nanoseconds: round it with .round("us")')


def read_moment(kind: Any, data: object) -> Any:
    """Read a datetime, date or time. Unlike msgspec, this takes the times without seconds that forms in pages give."""
    if type(data) is kind:
        return data
    try:
        moment = kind.fromisoformat(data)
    except TypeError, ValueError:
        raise mismatch(f"a {kind.__name__} such as {_EXAMPLES[kind]!r}", data) from None
    return _in_zone(moment, data.zone) if isinstance(data, ZonedText) and kind is datetime else moment


def _in_zone(moment: datetime, name: str) -> datetime:
    from zoneinfo import ZoneInfo  # only here, because few programs need it

    try:
        zone = ZoneInfo(name)
    except KeyError, ValueError, OSError:
        raise Fault(f"is in the zone {shorten(name)!r}, which this computer doesn't know: pip install tzdata") from None
    # ``astimezone`` would move a time that a change of clocks has skipped. It is needed only if the two computers have
    # different rules for the zone.
    for fold in (0, 1):
        if (local := moment.replace(tzinfo=zone, fold=fold)).utcoffset() == moment.utcoffset():
            return local
    return moment.astimezone(zone)


def read_duration(data: object) -> timedelta:
    """Read seconds, or the ISO 8601 duration that a pydantic model writes."""
    try:
        if type(data) is int or type(data) is float:
            return timedelta(seconds=data)
        return msgspec.convert(data, timedelta)
    except ValueError, OverflowError:
        raise mismatch("a timedelta in seconds", data) from None
