"""The class that the tests of objects offer."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property


class OverVoltage(Exception):
    def __init__(self, limit: float):
        self.limit = limit


@dataclass
class Reading:
    volts: float
    unit: str = "V"


class Supply:
    """Notes each step in ``log``. ``pause`` lets time pass inside a method."""

    def __init__(self, pause=lambda seconds: None):
        self.log, self.serial = [], "A1"
        self._pause, self._volts, self._limit = pause, 0.0, 12.0

    @property
    def volts(self) -> float:
        """The present voltage."""
        return self._volts

    @property
    def limit(self) -> float:
        return self._limit

    @limit.setter
    def limit(self, volts: float) -> None:
        self._limit = volts

    @cached_property
    def model(self) -> str:
        self.log.append("model")
        return "PS-1"

    def set(self, volts: float, *, seconds: float = 0.0) -> Reading:
        """Set the voltage."""
        if volts > self._limit:
            raise OverVoltage(self._limit)
        self.log.append("begin")
        self._pause(seconds)
        self._volts = volts
        self.log.append("end")
        return Reading(volts)

    def ramp(self, to: float, seconds: float = 0.0, closing: float = 0.0) -> Iterator[float]:
        try:
            while self._volts < to:
                yield self.set(self._volts + 1, seconds=seconds).volts
        finally:
            self._pause(abs(closing))
            self.log.append("closed")
            if closing < 0:
                raise OverVoltage(0)

    def on_change(self, callback: Callable[[], None]) -> None:
        """Only its own program can call this."""

    @staticmethod
    def label(text: str) -> str:
        return text

    @classmethod
    def load(cls, path: str):
        raise AssertionError

    def _reset(self):
        raise AssertionError
