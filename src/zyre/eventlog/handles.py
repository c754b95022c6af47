"""Event logs and their readings as a program holds them; see ``zyre.services.handles``."""

from __future__ import annotations

from zyre.eventlog.log import EventLog
from zyre.eventlog.reading import Reading
from zyre.services.handles import Handle

__all__ = ["LogHandle"]


class LogHandle(Handle, EventLog):
    def _attach(self, reading: Reading) -> Reading:
        return Handle.of(super()._attach(reading), self._bell.host)

    @property
    def confirmed(self) -> list[int]:
        confirmed: list[int] = self._original.confirmed  # it stores a receipt, which refers to its log
        return confirmed

    def close(self) -> None:
        self._original.close()
