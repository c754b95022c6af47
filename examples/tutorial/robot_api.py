"""The types that robot.py and pilot.py share."""

from collections.abc import Iterator
from dataclasses import dataclass


@dataclass
class Pose:
    x: float
    y: float


def drive(to: Pose, steps: int = 2) -> Iterator[Pose]:
    """Drive to a place, and report the progress."""
    raise NotImplementedError  # robot.py has the code
