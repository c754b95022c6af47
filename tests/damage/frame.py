"""Damages the files of a stored format, opens them as the product does, and judges the outcome.

Each module ``*_formats.py`` in this folder has a list ``FORMATS``.
"""

import random
import shutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from zyre.errors import InvalidConfig, InvalidKey, StoreError

KINDS = ("flipped", "cut", "zeroed", "emptied")


class Damage(NamedTuple):
    """The bytes from ``start`` to ``end`` of ``original``, the content of ``path``, are changed or missing."""

    kind: str
    path: Path
    start: int
    end: int
    original: bytes

    def __repr__(self):
        return f"{self.path.name} {self.kind} from {self.start} to {self.end} of {len(self.original)}"


@dataclass(frozen=True)
class Format:
    row: str
    """The first column in the table of docs/reference/compatibility.md. Several formats may share a row."""
    write: Callable[[Path], object]
    """Lets the product fill an empty folder. Called once."""
    read: Callable[[Path], Mapping]
    """Lets the product open the folder, and returns the records that a program gets. Their keys must be stable."""
    files: tuple[str, ...]
    """Patterns for the files to damage."""
    most_lost: Callable[[Damage], float] = lambda damage: float("inf")
    """The number of records that a damage may cost."""
    may_refuse: bool = False
    """Whether a StoreError is a right answer. Otherwise, the store has to open."""
    is_renewed: bool = False
    """Whether the records are keys that the product may replace, with a warning, by new ones of the same length."""
    is_secret: bool = True
    """Whether only the owner may read the files."""
    part: str = ""
    """Tells formats of one row apart."""
    needs: str = "zyre"
    """An optional package without which the format is skipped."""
    report: str = " is damaged ("
    """A part of each report. Commands that get any file from a person may also say that it is of another kind."""
    is_edit: Callable[[Damage], bool] = lambda damage: False
    """Whether people make the same change on purpose, so that it needs no report."""
    is_settings: bool = False
    """Whether people edit the files, so that damage may look like a typing mistake: then any error about settings or
    keys is a right answer, if it names the file."""

    def __str__(self):
        return f"{self.row} {self.part}".strip().replace(" ", "_")

    def paths(self, folder):
        found = [sorted(folder.glob(pattern)) for pattern in self.files]
        assert all(found), f"not all of {self.files} were written"
        return [path for paths in found for path in paths]


def touched(record_size, spare=2):
    """A ``most_lost`` for records of at least ``record_size`` bytes that lie one after the other."""
    return lambda damage: (damage.end - damage.start) // record_size + spare


def damage_file(path, kind, chance):
    data = path.read_bytes()
    start = 0 if kind == "emptied" else chance.randrange(len(data))
    end, new = len(data), b""
    if kind == "flipped":
        end, new = start + 1, bytes([data[start] ^ 1 << chance.randrange(8)])
    elif kind == "zeroed":
        size = chance.choice((16, 512, 4096))
        start -= start % size
        end = min(start + size, len(data))
        new = bytes(end - start)
    path.write_bytes(data[:start] + new + data[end:])
    return Damage(kind, path, start, end, data)


def faults_of(stored, count, folder, caplog):
    """Try ``count`` damages, each on a fresh copy in the same place. Returns a line for each wrong outcome."""
    used, whole = folder / "used", folder / "whole"
    used.mkdir()
    stored.write(used)
    shutil.copytree(used, whole)
    caplog.clear()
    expected = dict(stored.read(used))
    assert expected
    assert "damaged" not in caplog.text
    faults = []
    for seed in range(count):
        shutil.rmtree(used)
        shutil.copytree(whole, used)
        chance = random.Random(f"{stored} {seed}")
        kind = KINDS[seed] if seed < len(KINDS) else chance.choices(KINDS, (30, 10, 9, 1))[0]
        damage = damage_file(chance.choice(stored.paths(used)), kind, chance)
        if fault := _judge(stored, used, damage, expected, caplog):
            faults.append(f"seed {seed}, {damage}: {fault}")
    return faults


def _judge(stored, folder, damage, expected, caplog):
    damaged = damage.path.read_bytes()
    caplog.clear()
    try:
        found = dict(stored.read(folder))
    except StoreError as error:
        return (
            _judge_report(stored, folder, damage, damaged, [str(error)]) if stored.may_refuse else f"refused: {error}"
        )
    except Exception as error:
        if stored.is_settings and isinstance(error, (InvalidConfig, InvalidKey)):
            return None if damage.path.name in str(error) else f"the error does not name the file: {error}"
        return f"a bare error: {error!r}"
    if found == expected or (stored.is_settings and stored.is_edit(damage)):
        return None
    for key, value in found.items():
        if key not in expected:
            return f"{key!r} was never stored"
        if value != expected[key] and not (stored.is_renewed and len(value) == len(expected[key])):
            return f"{key!r} has changed to {value!r:.200}"
    if (lost := len(expected) - len(found)) > stored.most_lost(damage):
        return f"{lost} of {len(expected)} records are lost"
    return None if stored.is_edit(damage) else _judge_report(stored, folder, damage, damaged, caplog.messages)


def _judge_report(stored, folder, damage, damaged, messages):
    if not any(damage.path.name in message and stored.report in message for message in messages):
        return f"no report names the file: {messages}"
    if damaged and not any(path.is_file() and path.read_bytes() == damaged for path in folder.rglob("*")):
        return "the damaged file was not kept"
    return None
