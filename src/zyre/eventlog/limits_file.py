"""The retention limits of an event log: how many records a node keeps, and for how long.

The limits are saved beside the log's files, so that they also apply to a later program that passes none. Otherwise that
program would lift them.
"""

from __future__ import annotations

import json
import math
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.config import require_positive
from zyre.errors import StoreError, ZyreError
from zyre.eventlog.history import NO_LIMIT, Keep
from zyre.support.disk.checked_text import read_checked, write_checked
from zyre.support.disk.damage import give_up

__all__ = ["Limits", "store_limits"]

#: The limits of a log without a store. Version 1 also applied them to stored logs, and saved them like given ones.
_DEFAULT: Final = Keep(records=100_000, size=64 * 1024 * 1024, age=86400.0)
_UNLIMITED: Final = Keep(NO_LIMIT, NO_LIMIT, math.inf)
_TITLE: Final = "zyre event log limits 1"


class Limits(NamedTuple):
    """The retention limits that a program has passed; see ``Keep``. For a limit that is None, the value of the previous
    run applies, or else the default."""

    records: int | None
    size: int | None
    age: float | None

    def check(self) -> None:
        """Raise InvalidConfig if a limit is not a number above zero."""
        for argument, limit in zip(("keep", "keep_bytes", "keep_seconds"), self, strict=True):
            if limit is not None:
                require_positive(argument, limit)

    def complete(self, folder: Path | None) -> Keep:
        """Fill in the limits that the program has left out, from those saved in ``folder`` or from the defaults. Raises
        StoreError."""
        last = _DEFAULT if folder is None else _stored_limits(folder)
        records = last.records if self.records is None else self.records
        return Keep(
            math.ceil(min(records, NO_LIMIT)),  # a program may give a float such as 1e6, but an integer is needed
            last.size if self.size is None else self.size,
            last.age if self.age is None else self.age,
        )


def _stored_limits(folder: Path) -> Keep:
    """Return the limits that the previous run has saved. If the file is missing or damaged, nothing is limited."""
    path = folder / "limits"
    try:
        records, size, age = json.loads(read_checked(path, _TITLE, unchecked_title=_TITLE))
        for limit in (records, size, age):
            require_positive("limit", limit)
        return Keep(*map(_given, (records, size, age), _DEFAULT, _UNLIMITED))
    except FileNotFoundError:
        return _UNLIMITED
    except OSError as error:
        raise StoreError(f"{path} cannot be read: {error}") from error
    except (ValueError, TypeError, ZyreError) as error:
        remedy = "Nothing is removed from it until the program gives keep=, keep_bytes= and keep_seconds="
        give_up(path, error, loss="the limits of this event log are unknown", remedy=remedy)
        return _UNLIMITED


def _given(saved: Any, default: float, unlimited: float) -> Any:
    """Return a saved limit, unless it is a default of version 1, which has both the value and the type of ours."""
    return unlimited if saved == default and type(saved) is type(default) else saved


def _distinct(limit: float, default: float) -> float:
    """Return the form in which a limit is saved, so that it is not taken for a default of version 1."""
    if limit != default:
        return limit
    return int(limit) if isinstance(default, float) else float(limit)


def store_limits(keep: Keep, folder: Path) -> None:
    """Store the limits for later runs."""
    if keep != _stored_limits(folder):
        with suppress(OSError):  # such as a full disk: the next start tries again
            write_checked(folder / "limits", _TITLE, json.dumps(list(map(_distinct, keep, _DEFAULT))))
