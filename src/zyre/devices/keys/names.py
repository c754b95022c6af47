"""The names of the devices for which this computer has made a key, so that ``zyre pair list`` can show them.

A mark has only the hash of a name. The file ``SUBJECT.name`` beside the marks has the name itself, and the revocations
that preceded its latest key. No right depends on this file, so a damaged one is skipped.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from zyre.devices.keys.marks import ISSUED, MarkFolder, subject_of
from zyre.support.disk.syncing import write_file

__all__ = ["devices_with_keys", "store_name"]

_SUFFIX: Final = ".name"


def store_name(folder: MarkFolder, name: str, revocations: Iterable[bytes]) -> None:
    """Record that a key was made after these revocations of its name. Raises OSError."""
    record = {"name": name, "after": sorted(number.hex() for number in revocations)}
    write_file(folder.path / f"{subject_of(name).hex()}{_SUFFIX}", json.dumps(record) + "\n")


def devices_with_keys(store: Path) -> dict[str, list[MarkFolder]]:
    """Return the names whose latest key is not revoked, each with the folders of its secrets and clusters."""
    found: dict[str, list[MarkFolder]] = {}
    for path in sorted(store.glob(f"*/*{_SUFFIX}")):
        with suppress(OSError, ValueError, LookupError, TypeError):
            record, folder = json.loads(path.read_bytes()), MarkFolder(path.parent)
            subject, earlier = subject_of(record["name"]), {ISSUED, *map(bytes.fromhex, record["after"])}
            numbers = {mark.number for mark in folder.read() if mark.subject == subject}
            if path.stem == subject.hex() and numbers <= earlier:
                found.setdefault(record["name"], []).append(folder)
    return found
