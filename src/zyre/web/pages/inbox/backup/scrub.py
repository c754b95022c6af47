"""Reads existing copies back, to find damage that changes neither their size nor their date, such as bit rot.

Reading all copies would take hours, and a cloud charges for the download. So the scrub reads a *portion* of them at the
start and then once a day, beginning with those that were read longest ago. Between two portions, a disk can sleep.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Mapping
from typing import Final

from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.web.pages.inbox.backup.ledger import Copy, Ledger
from zyre.web.pages.inbox.backup.target import BATCH_BYTES, BATCH_FILES, Problem, Target, Throttled
from zyre.web.pages.inbox.contents import Contents

__all__ = ["Scrub"]

#: Seconds between two portions.
_INTERVAL: Final = 86400.0
#: Bytes of a portion in a cloud. They add up to 8 GB in a month.
_CLOUD_PORTION_BYTES: Final = 256 << 20
#: On a disk, all copies are read within this many portions, but a portion has at least ``_MIN_DISK_PORTION_BYTES``,
#: which take about a minute.
_PORTIONS_PER_PASS: Final = 30
_MIN_DISK_PORTION_BYTES: Final = 4 << 30


class Scrub:
    """Verifies the copies of ``contents``. ``prepare`` must raise if the target as a whole is out of reach."""

    def __init__(self, contents: Contents, target: Target, ledger: Ledger, prepare: Callable[[], None]) -> None:
        self._contents, self._target, self._ledger, self._prepare = contents, target, ledger, prepare
        self._portion: deque[str] = deque()
        self._due = -math.inf
        self._bytes_left = 0
        self._unread = LeftOut("earlier copies cannot be read back")

    def has_work(self, now: float) -> bool:
        """Begin a portion if one is due, and return whether copies are waiting to be read."""
        if now >= self._due and not self._portion:
            self._due = now + _INTERVAL
            self._choose_portion()
        return bool(self._portion)

    def _choose_portion(self) -> None:
        files, copies = self._contents.files(), self._ledger.copies
        sizes = {name: state[0] for name, state in files.items() if self._ledger.is_safe(name, state)}
        on_disk = max(_MIN_DISK_PORTION_BYTES, sum(sizes.values()) // _PORTIONS_PER_PASS)
        # A copy is read as a whole. If a long film has exceeded the last portion, the next ones are smaller.
        self._bytes_left = min(0, self._bytes_left) + (on_disk if self._target.host is None else _CLOUD_PORTION_BYTES)
        for name in sorted(sizes, key=lambda name: copies[name].serial):
            if self._bytes_left <= 0:
                break
            self._bytes_left -= sizes[name]
            self._portion.append(name)

    def read_batch(self) -> dict[str, Copy]:
        """Read the next copies of the portion, and return the damaged ones, by the names of their originals. If this
        raises, the next call reads the same copies."""
        names, size = list[str](), 0
        for name in self._portion:
            if len(names) == BATCH_FILES or size >= BATCH_BYTES:
                break
            names.append(name)
            size += self._ledger.copies[name].state[0] if name in self._ledger.copies else 0
        self._prepare()
        copies = {name: copy for name in names if (copy := self._ledger.copies.get(name)) and copy.is_checked}
        digests = self._digests(copies)
        damaged = {name: copy for name, copy in copies.items() if digests.get(copy.name, copy.digest) != copy.digest}
        if damaged:
            self._prepare()  # if the disk was unplugged just now, its copies only seem to be missing
        # Storing a record again gives it a new serial number, so the pass also goes on behind an unreadable copy.
        self._ledger.update({name: copy for name, copy in copies.items() if name not in damaged})
        for _ in names:
            self._portion.popleft()
        return damaged

    def _digests(self, copies: Mapping[str, Copy]) -> dict[str, str]:
        """Return the digests by the names at the target. A copy that the target refuses to send is left out, because a
        refusal is no sign of damage: a cloud may have moved the copy to archive storage."""
        try:
            return self._target.digests({copy.name for copy in copies.values()})
        except Throttled:
            raise
        except (Problem, OSError) as error:
            self._prepare()
            if len(copies) <= 1:
                for name in copies:
                    self._unread.add(name, error.cause if isinstance(error, Problem) else reason_of(error))
                return {}
        items, half = list(copies.items()), len(copies) // 2
        return self._digests(dict(items[:half])) | self._digests(dict(items[half:]))
