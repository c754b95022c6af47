"""The classes that the programs of the lab share. The others in this folder import it."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime


class InstrumentError(Exception):
    pass


class OverVoltage(InstrumentError):
    def __init__(self, asked: float, limit: float):
        super().__init__(asked, limit)
        self.asked, self.limit = asked, limit


@dataclass
class Settings:
    limit: float = 12.0
    step: float = 1.0


@dataclass
class Sample:
    volts: float
    at: datetime


@dataclass
class Result:
    serial: str
    volts: list[float]
    passed: bool
    at: datetime


class Supply:
    @property
    def volts(self) -> float: ...
    def set(self, volts: float) -> None: ...
    def off(self) -> None: ...
    def ramp(self, to: float) -> Iterator[float]: ...
