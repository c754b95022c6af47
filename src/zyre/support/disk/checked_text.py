"""Small text files with CRC-32 checksums, which only their owner can read. There are two formats.

For a file with one text, see ``checked_format``.

A file with records has a title line and a line with the number of records. Each record then takes an empty line and a
line of the form ``CHECKSUM [KEY, VALUE]``.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from zyre.support.disk.checked_format import checksum_of, format_checked, parse_checked
from zyre.support.disk.damage import give_up, salvage
from zyre.support.disk.syncing import make_private, write_file

__all__ = ["read_checked", "read_or_give_up", "read_records", "write_checked", "write_records"]

_RECORD: Final = re.compile(rb"([0-9a-f]{8}) (\[[ -~]*\])")


def write_checked(path: Path, title: str, text: str) -> None:
    """Write ``text`` with its checksum atomically: after a crash, the file has either the old text or the new one. The
    caller must be the only writer of the file. Raises OSError.
    """
    write_file(path, format_checked(title, text), draft=path.with_suffix(".new"))


def read_checked(path: Path, title: str, *, unchecked_title: str | None = None) -> str:
    """Return the text in a file that ``write_checked`` wrote, and make the file readable only by its owner.

    If the file begins with ``unchecked_title``, it has an older format and may lack the checksum. Raises OSError, or
    ValueError with the reason if the file is damaged.
    """
    data = path.read_bytes()
    make_private(path)
    return parse_checked(data, title, unchecked_title)


def read_or_give_up(path: Path, title: str, *, loss: str, remedy: str) -> str | None:
    """Return the text of a file, or None if it is missing or damaged. A damaged file is set aside and reported; see
    zyre.support.disk.damage. Raises OSError."""
    try:
        return read_checked(path, title)
    except FileNotFoundError:
        return None
    except ValueError as error:
        give_up(path, error, loss=loss, remedy=remedy)
        return None


def write_records(path: Path, title: str, records: Mapping[str, Any]) -> None:
    """Write JSON values with a checksum each, to a file that has no other writer. Raises OSError."""
    write_file(path, _format_records(title, records), draft=path.with_suffix(".new"))


def read_records(path: Path, title: str, *, loss: str, remedy: str) -> dict[str, Any] | None:
    """Return the intact records of a file, or None if the file does not exist.

    If the file is damaged, a copy of it is kept, a warning is logged, and the file is rewritten with only the intact
    records. Raises OSError.
    """
    try:
        return dict(json.loads(read_checked(path, title)))  # earlier versions wrote all records as one text
    except FileNotFoundError:
        return None
    except ValueError:
        data = path.read_bytes()
    found = _RECORD.findall(data)
    records = dict(json.loads(line) for checksum, line in found if checksum.decode() == checksum_of(line))
    whole = _format_records(title, records)
    if data != whole.encode():
        salvage(path, f"{len(records)} of its records can be read", whole, loss=loss, remedy=remedy)
    return records


def _format_records(title: str, records: Mapping[str, Any]) -> str:
    lines = (json.dumps(record) for record in records.items())
    return f"{title}\n{len(records)} records\n" + "".join(f"\n{checksum_of(line)} {line}\n" for line in lines)
