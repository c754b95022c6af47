"""Decides whether a device's write rests on its last read of the key, by the rule of ``zyre.state.reads``.

A device has no memory for the value that it has read, so it sends only the version, and the host looks up the value.
"""

from __future__ import annotations

from typing import Final

from zyre.devices.hello import Slot
from zyre.state.guest_writes import DELETED
from zyre.state.lost_updates import is_rewrite
from zyre.state.values import encode_value

__all__ = ["SentValues"]

#: A write that follows a read of its key within this many seconds always counts as an update.
_MOMENT: Final = 0.5
#: Number of versions that we remember for each key of a device.
_MAX_VERSIONS: Final = 32
#: Characters that we keep of a text. A longer text is no label, so its end doesn't matter.
_KEPT_CHARACTERS: Final = 128
#: Stands for a version that we don't know. Each text counts as its rewrite: a refusal is reported, but a loss is not.
_UNKNOWN: Final = b'""'


class SentValues:
    """The latest versions that one device has got of its keys."""

    def __init__(self) -> None:
        self._values: dict[Slot, dict[int, bytes | None]] = {}

    def note(self, slot: Slot, version: int, value: object) -> None:
        """Remember a value that is sent to the device."""
        values = self._values.setdefault(slot, {})
        values[version] = encode_value(slot.key, value[:_KEPT_CHARACTERS]) if isinstance(value, str) else None
        if len(values) > _MAX_VERSIONS:
            del values[next(iter(values))]

    def is_update(self, slot: Slot, value: object, base: int, delay: float) -> bool:
        """Whether a value may have been computed from the version ``base``, which the device had read ``delay``
        seconds before. Raises UsageError if a state cannot hold the value."""
        if delay < _MOMENT:
            return True
        old = self._values.get(slot, {}).get(base, _UNKNOWN) if base else None
        return value is not DELETED and is_rewrite(old, encode_value(slot.key, value))
