"""The retention limits of an event log: how many records a node keeps, and for how long.

The limits are saved beside the log's files, so that they also apply to a later program that passes none. Otherwise that
program would use the defaults, and delete most of a long history.
"""

from __future__ import annotations

import json
import math
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from zyre.config import require_positive
from zyre.errors import StoreError, ZyreError
from zyre.eventlog.history import Keep
from zyre.support.disk.checked_text import read_checked, write_checked
from zyre.support.disk.damage import give_up

__all__ = ["Limits", "store_limits"]

_DEFAULT: Final = Keep(records=100_000, size=64 * 1024 * 1024, age=86400.0)
#: With a store, records have no limit of age unless the program gives one.
_STORED_DEFAULT: Final = _DEFAULT._replace(age=math.inf)
#: Stands for "unlimited" records or bytes. ``sys.maxsize`` would not do: on a 32-bit system, a stored log can be
#: larger.
_NO_LIMIT: Final = (1 << 63) - 1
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
            math.ceil(min(records, _NO_LIMIT)),  # a program may give a float such as 1e6, but an integer is needed
            last.size if self.size is None else self.size,
            last.age if self.age is None else self.age,
        )


def _stored_limits(folder: Path) -> Keep:
    """Return the limits that the previous run has saved, or the defaults if there is no file. If the file is damaged,
    return unlimited values, because the defaults could delete a part of a longer history."""
    path = folder / "limits"
    try:
        records, size, age = json.loads(read_checked(path, _TITLE, unchecked_title=_TITLE))
        for limit in (records, size, age):
            require_positive("limit", limit)
        # Version 1 saved its default of one day beside the limits that the program gave, always as a float.
        is_default = isinstance(age, float) and age == _DEFAULT.age
        return Keep(records, size, math.inf if is_default else age)
    except FileNotFoundError:
        return _STORED_DEFAULT
    except OSError as error:
        raise StoreError(f"{path} cannot be read: {error}") from error
    except (ValueError, TypeError, ZyreError) as error:
        remedy = "Nothing is removed from it until the program gives keep=, keep_bytes= and keep_seconds="
        give_up(path, error, loss="the limits of this event log are unknown", remedy=remedy)
        return Keep(_NO_LIMIT, _NO_LIMIT, math.inf)


def store_limits(keep: Keep, folder: Path) -> None:
    """Store the limits for later runs."""
    if keep != _stored_limits(folder):
        if keep.age == _DEFAULT.age:
            keep = keep._replace(age=int(keep.age))  # as a float, it would be taken for the default of version 1
        with suppress(OSError):  # such as a full disk: the next start tries again
            write_checked(folder / "limits", _TITLE, json.dumps(keep))
