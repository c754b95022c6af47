"""Warns about ``state["items"].append(...)``, which changes only a local copy and not the shared value.

A subclass of list could detect this at once, but programs rely on getting plain lists and dicts. So we remember each
list or dict that the program reads or assigns, and compare it with its original from time to time. We forget it when
the program no longer refers to it or to anything nested in it.
"""

from __future__ import annotations

import logging
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from itertools import repeat
from typing import Any, Final

from zyre.core.host import Host, Parker
from zyre.services.copies.inspection import CONTAINERS, Copy, changed_keys, split_by_use
from zyre.support.signals import ShieldedLock

__all__ = ["CopyWatcher"]


#: Each read of a list or dict creates a copy that we watch. To bound their memory, the reading thread checks the copies
#: and frees the unused ones, whenever the new copies outnumber the older ones by this many.
_COPIES_PER_CHECK: Final = 64
#: The first check for copies that were changed in place runs after only this many reads, because a program that makes
#: this mistake usually makes it early.
_COPIES_BEFORE_FIRST_CHECK: Final = 8
#: If a program has changed and dropped this many copies of one key, it is warned at once. One or two are tolerated,
#: because they may have been intermediate steps in computing a new value.
_DROPPED_COPIES_TO_WARN: Final = 3
#: Seconds between two checks in the background.
_CHECK_INTERVAL: Final = 2.0
#: The program is warned when this many background checks in a row have found a changed copy of a key. It gets more time
#: if it still holds the copy, because it may assign the copy after some slow work.
_CHECKS_IF_DROPPED: Final = 2
_CHECKS_IF_KEPT: Final = 5
#: The interval between two background checks grows by this many seconds for each copy that the program holds, so that
#: the checks cost little CPU time.
_INTERVAL_PER_COPY: Final = 0.0005

_log = logging.getLogger("zyre")


class CopyWatcher:
    """Watches the lists and dicts that a program has got from one state or document, and warns once if it changes one
    in place. For the key of a changed copy, ``describe`` returns two texts: what was changed, and the remedy."""

    def __init__(self, host: Host, describe: Callable[[Any], tuple[str, str]]) -> None:
        self._host = host
        self._describe = describe
        self._recent: list[Copy] = []
        """The copies that were added since the last check. Reading threads append to this list without the lock.
        Programs drop most copies at once, so only those that survive a check are moved to the indexes ``_copies`` and
        ``_by_key``."""
        self._recent_keys: set[Hashable] = set()
        self._copies: dict[int, Copy] = {}
        """The older copies by their ``id``."""
        self._by_key: defaultdict[Hashable, dict[int, Copy]] = defaultdict(dict)
        """The older copies of each key, in the order of the reads."""
        self._dropped: Counter[Hashable] = Counter()
        """For each key, the number of copies that the program has changed and dropped."""
        self._findings: dict[Hashable, int] = {}
        """For each key with a changed copy, the number of checks in the background that have found it."""
        self._check_at = _COPIES_BEFORE_FIRST_CHECK
        self._guard = ShieldedLock()
        self._has_thread = False
        self._parker: Parker | None = None
        self._is_over = False

    def watch[T](self, key: Hashable, value: T, encoded: bytes) -> T:
        """Remember a value that the program has read or assigned, and return it. ``encoded`` is its JSON."""
        if type(value) in CONTAINERS and not self._is_over:
            # Add the copy before the check. If the program is assigning an object that it has read and changed, the
            # check would otherwise compare it with its old original, and report it.
            self._recent.append((key, encoded, value))
            self._recent_keys.add(key)
            if len(self._recent) > self._check_at:
                self._check_now()
            if not self._has_thread:
                self._start_thread()
        return value

    def watch_all(self, section: str, values: dict[str, Any], encoded: dict[str, bytes]) -> None:
        """Like ``watch`` for many keys of a section. Both dicts have the same keys, in the same order."""
        if len(self._recent) >= self._check_at:
            self._check_now()
        copies = zip(zip(repeat(section), values), encoded.values(), values.values(), strict=True)
        found = [copy for copy in copies if type(copy[2]) in CONTAINERS]
        if found and not self._is_over:
            self._recent += found
            self._recent_keys.update([copy[0] for copy in found])
            if not self._has_thread:
                self._start_thread()

    def on_write(self, written: Mapping[Any, bytes | None], values: Sequence[object] = ()) -> None:
        """Forget the copies of keys that the program has assigned or deleted, and watch the assigned ``values``."""
        # Test the containers in this order. A check in another thread moves keys from ``_recent_keys`` to ``_by_key``,
        # and from there to ``_dropped``, so in any other order we could miss a key that is being moved.
        if (
            not self._recent_keys.isdisjoint(written)
            or self._guard.locked()
            or not self._by_key.keys().isdisjoint(written)
            or self._dropped
        ):
            with self._guard:
                self._index(self._take_recent())
                lost = [key for key in written if self._forget(key)]
            self._warn_of_first(lost)
        if values:
            for (key, encoded), value in zip(written.items(), values, strict=True):
                if encoded is not None:
                    self.watch(key, value, encoded)

    def _forget(self, key: Hashable) -> bool:
        """Forget the copies of a key's value, because the program is writing a new value. Returns True if it has
        changed one of the copies in place, and that change is now lost."""
        copies = list(map(self._copies.pop, self._by_key.pop(key, ())))
        was_dropped = self._dropped.pop(key, 0) > (0 if copies else 1)
        self._findings.pop(key, None)
        return was_dropped or (len(copies) > 1 and bool(changed_keys(split_by_use(copies[:-1])[1])))

    def finish(self) -> None:
        """Do a last check when the state or document is closed: warn if a copy was changed but never assigned."""
        with self._guard:
            changed = self._find_changed()
        self._warn_of_first(changed)
        self.end()

    def end(self) -> None:
        """Stop watching, and let the thread end."""
        with self._guard:
            self._is_over = True
            self._take_recent()
            self._copies.clear()
            self._by_key.clear()
            self._dropped.clear()
            parker, self._parker = self._parker, None
        if parker is not None:
            parker.wake()

    # -- the indexes: the caller must hold the lock ------------------------------------------------------------------

    def _take_recent(self) -> list[Copy]:
        """Remove and return the recent copies. If another thread appends a copy at the same time, that copy stays in
        the list for the next call."""
        self._recent_keys.clear()
        taken = self._recent[:]
        del self._recent[: len(taken)]
        return taken

    def _index(self, copies: list[Copy]) -> None:
        """Add copies to the indexes. If an object was assigned several times, only the last time counts."""
        for identity, copy in {id(copy[2]): copy for copy in copies}.items():
            if identity in self._copies:
                self._unindex(identity)
            self._copies[identity] = self._by_key[copy[0]][identity] = copy

    def _unindex(self, identity: int) -> None:
        key = self._copies.pop(identity)[0]
        del self._by_key[key][identity]
        if not self._by_key[key]:
            del self._by_key[key]

    # -- checks ------------------------------------------------------------------------------------------------------

    def _check_now(self) -> None:
        with self._guard:
            changed = self._find_changed(only_dropped=True)
        if changed:
            self._warn_of_first(key for key in changed if self._dropped[key] >= _DROPPED_COPIES_TO_WARN)

    def _start_thread(self) -> None:
        with self._guard:
            has_thread, self._has_thread = self._has_thread, True
        if not has_thread:
            self._host.spawn(self._check_regularly)

    def _check_regularly(self) -> None:
        """Check the copies periodically while there are any, so that a program is warned even if it never reads
        again."""
        while True:
            parker = self._host.new_parker()
            with self._guard:
                if self._is_over:
                    return
                self._parker = parker
            parker.park(_CHECK_INTERVAL + _INTERVAL_PER_COPY * (len(self._copies) + len(self._recent)))
            with self._guard:
                changed = self._find_changed()
                self._findings = {key: self._findings.get(key, 0) + 1 for key in changed}
                overdue = [key for key in changed if self._is_overdue(key)]
                # Clear the flag before looking for copies. ``watch`` adds a copy and then reads the flag, so either we
                # see its copy, or it sees that a new thread is needed.
                self._has_thread = False
                goes_on = self._has_thread = bool(self._recent or self._copies or changed)
            self._warn_of_first(overdue)
            if not goes_on:
                return

    def _is_overdue(self, key: Hashable) -> bool:
        return self._findings[key] >= (_CHECKS_IF_DROPPED if key in self._dropped else _CHECKS_IF_KEPT)

    def _find_changed(self, *, only_dropped: bool = False) -> set[Hashable]:
        """Return the keys with changed copies, and forget the copies that the program cannot change any more. The
        caller must hold the lock."""
        self._check_recent()
        # Check the references before the content. In the opposite order, another thread could change a copy and drop it
        # between the two checks, and we would forget it as unchanged.
        kept, dropped = split_by_use(list(self._copies.values()))
        if dropped:
            # Add the keys to ``_dropped`` before removing them from ``_by_key``, so that ``on_write`` always finds them
            # in one of the two.
            self._dropped.update(changed_keys(dropped))
            for copy in dropped:
                self._unindex(id(copy[2]))
        self._check_at = len(kept) + _COPIES_PER_CHECK
        return {*self._dropped, *(() if only_dropped else changed_keys(kept))}

    def _check_recent(self) -> None:
        """Check the copies that the program has got since the last check. Count those that it has changed and then
        dropped, and keep watching those that it still refers to."""
        kept, dropped = split_by_use(self._take_recent())
        if changed := changed_keys(dropped):
            self._dropped.update(changed)
        self._index(kept)

    def _warn_of_first(self, keys: Iterable[Hashable]) -> None:
        key = min(keys, key=repr, default=None)
        if key is not None and not self._is_over:
            self.end()
            _log.warning(
                "the program has changed %s, but that was only a copy. To share the change, %s", *self._describe(key)
            )
