"""The handle through which a program holds an event log. It keeps the node alive; see ``zyre.services.handles``."""

from __future__ import annotations

from zyre.eventlog.log import EventLog
from zyre.eventlog.reading import Reading
from zyre.services.handles import Handle

__all__ = ["LogHandle"]


class LogHandle(Handle, EventLog):
    def _attach(self, reading: Reading) -> Reading:
        attached: Reading = self._original._attach(reading)  # the reading refers to the log that attaches it
        return Handle.of(attached, self._bell.host)

    @property
    def confirmed(self) -> list[int]:
        # Read the property on the underlying log, not on this handle. The property stores a receipt in the log, and
        # that receipt would refer to this handle and keep it alive after the program has dropped it.
        confirmed: list[int] = self._original.confirmed
        return confirmed

    def close(self) -> None:
        self._original.close()
