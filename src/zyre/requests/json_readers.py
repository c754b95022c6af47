"""Checks messages for receivers that read only JSON: browser pages and devices. If a dict contains a value that JSON
cannot express, its sender gets an exception or a warning that names the value.

A program that serves pages can read all formats. If it has joined the group itself, it counts as a receiver that can
read the message.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache, partial
from math import inf, isfinite
from typing import TYPE_CHECKING, Final, NamedTuple

from zyre.conversion.arrays.layout import MARK
from zyre.conversion.arrays.plain import plain_number
from zyre.conversion.arrays.sources import elements_of
from zyre.core.host import Host
from zyre.errors import InvalidPayload
from zyre.identity import PeerId
from zyre.wire.guests import ALONE

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine

__all__ = ["require_readable"]

#: Number of groups and peers for which a warning is remembered, so that it is logged only once.
_MAX_WARNINGS: Final = 256

_log = logging.getLogger("zyre")


class _Oddity(NamedTuple):
    """A value that JSON cannot express. ``is_data`` is true for bytes and arrays."""

    text: str
    is_data: bool = False


def require_readable(
    host: Host, frames: Sequence[object], content: Sequence[bytes], peer: PeerId | None, group: str
) -> None:
    """Check that the dicts in a message can be read by receivers that understand only JSON. The message goes to
    ``group`` or, if that is empty, to ``peer``.

    Raises InvalidPayload if no receiver can read one of the dicts. Only a warning is logged if the message has other
    receivers, which must still get it, or if the dict contains bytes or arrays, which a page may decode itself.
    """
    if not any(
        frame[: len(MARK)] == MARK and isinstance(value, Mapping) for value, frame in zip(frames, content, strict=False)
    ):
        return
    reader, has_others = host.ask(partial(_receivers, peer, group))
    for index, frame in enumerate(frames):
        if reader and isinstance(frame, Mapping) and (found := list(_oddities(frame, ""))):
            why = f"{found[0].text}, and {reader!r} reads only JSON. Send None, a text or a list instead"
            if not has_others and not any(oddity.is_data for oddity in found):
                raise InvalidPayload("json", index, why)
            if not (warned := _warned(host.machine.identity, group or peer)):
                warned.append(why)
                _log.warning("a receiver cannot read a message: %s", why)


@lru_cache(_MAX_WARNINGS)
def _warned(sender: PeerId, target: str) -> list[str]:
    """Return a list that serves as an "already warned" flag for one sender and one target (a group or peer). The cache
    returns the same list each time, and the caller appends to it when it logs the warning."""
    return []


def _receivers(peer: PeerId | None, group: str, machine: NodeMachine) -> tuple[str, bool]:
    """Return the name of a receiver that reads only JSON ("" if there is none), and whether any other receiver can read
    all formats. Temporarily disconnected members count, because reliable and durable shouts will reach them later."""
    table = machine.guests.table
    guests = list(table.in_group(group)) if group else [table.by_id[peer]] if peer in table.by_id else []
    readers = [guest.name for guest in guests if guest.json_marker is not None]
    mere_hosts = {guest.peer.via for guest in guests if guest.json_marker == ALONE}
    nodes = {*machine.guests.messages.members(group), *machine.gaps.absences.awaited(group, "reliable", -inf)}
    has_nodes = bool(group) and not nodes <= mere_hosts
    return readers[0] if readers else "", has_nodes or len(readers) < len(guests)


def _oddities(value: object, path: str) -> Iterator[_Oddity]:
    if isinstance(value, Mapping):
        for key, item in value.items():
            if not isinstance(key, str) or key == "$":
                yield _Oddity(f"the dict has the key {key!r}{path and ' at '}{path}")
            yield from _oddities(item, f"{path}[{key!r}]")
    elif isinstance(value, (list, tuple)):
        for index, item in enumerate(value):
            yield from _oddities(item, f"{path}[{index}]")
    elif value is not None and not isinstance(value, (str, int)):
        try:
            if not isfinite(value if isinstance(value, float) else plain_number(value)):
                yield _Oddity(f"the dict has {value} at {path}")
        except TypeError:
            is_data = isinstance(value, (bytes, bytearray)) or elements_of(value) is not None
            yield _Oddity(f"the dict has a value of the type {type(value).__name__} at {path}", is_data)
