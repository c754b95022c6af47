"""The handle through which a program holds an event log. It keeps the node alive; see ``zyre.services.handles``."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from zyre.core.host import Host
from zyre.eventlog.log import EventLog
from zyre.eventlog.reading import Reading, Since
from zyre.eventlog.records import Record
from zyre.services.handles import Handle

__all__ = ["LogHandle"]


class LogHandle(Handle, EventLog):
    __slots__ = ("_annotation",)

    @classmethod
    def with_type(cls, log: EventLog, host: Host, annotation: Any) -> EventLog:
        """Return a handle that reads and appends values of this type."""
        handle = cls.of(log, host)
        if annotation is Any:
            return handle
        typed: Any = object.__new__(type(handle))
        typed.__dict__ = vars(log)
        typed._kept_node, typed._original, typed._annotation = host.owner(), log, annotation
        return typed  # type: ignore[no-any-return]

    def _prepare_handle(self) -> None:
        self._annotation = Any

    def _call_on_record(self, function: Callable[[Record], object], since: Since, annotation: Any) -> None:
        self._original._call_on_record(function, since, annotation)  # a callback must not keep the node alive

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
