"""A simulated disk. Data that was committed survives the end of a node; the rest is lost.

Durable messages are kept in memory, which is fast enough for swarm tests. Services write real files into a temporary
folder, which is created when the first of them asks for it; see ``zyre.sim.file_threads``.
"""

from __future__ import annotations

import shutil
import tempfile
import weakref
from collections.abc import Callable
from typing import Final, TypeAlias

from zyre.core.effects import Discard, Keep, Mark, NotPersisted, Persisted, Restored, StoredMessage
from zyre.identity import PeerId
from zyre.sim.clock import Agenda
from zyre.support.disk.temporary import temporary_place

__all__ = ["COMMIT_DELAY", "SimStore"]

_Written: TypeAlias = Keep | Discard | Mark

#: Time that it takes to commit data, in seconds, as on a hard disk.
COMMIT_DELAY: Final = 0.004


class SimStore:
    """The simulated disk of a node. ``broken`` is the reason why writes fail, such as a full disk; it is empty while
    they succeed.
    """

    def __init__(self, agenda: Agenda) -> None:
        self.broken = ""
        self.commits = 0
        self.restored = 0
        """Number of stored messages that the node has loaded after restarts. Both the old and the new process count
        these messages in their statistics, so reports subtract this number.
        """
        self._agenda = agenda
        self._report: Callable[[Persisted | NotPersisted], object] | None = None
        self._queue: list[_Written] = []
        self._epoch = 0
        self._letters: dict[tuple[PeerId, int], tuple[Keep, float]] = {}
        self._streams: dict[PeerId, tuple[int, int]] = {}
        self._taken: dict[PeerId, tuple[int, int]] = {}
        self._highest: dict[PeerId, int] = {}
        self._backup: SimStore | None = None
        self.went_back = 0
        """How often the backup was restored."""
        self.overwritten: set[tuple[bytes, ...]] = set()
        """Contents of the messages that were lost when a backup was restored, because the backup did not contain
        them.
        """
        self._folder = ""
        self._delete_folder: Callable[[], object] = lambda: None

    @property
    def has_files(self) -> bool:
        return bool(self._folder)

    def folder(self) -> str:
        """Return the real folder for the files of services."""
        if not self._folder:
            self._folder = tempfile.mkdtemp(prefix="zyre-sim-", dir=temporary_place())
            self._delete_folder = weakref.finalize(self, shutil.rmtree, self._folder, ignore_errors=True)
        return self._folder

    def delete_files(self) -> None:
        self._delete_folder()
        self._folder = ""

    def back_up(self) -> None:
        """Copy the committed messages."""
        self._backup = SimStore(self._agenda)
        self._backup._copy_from(self)

    def restore_backup(self) -> None:
        """Replace the messages of a closed store with the last backup, or with nothing if there is none."""
        before = self.contents()
        self._copy_from(self._backup or SimStore(self._agenda))
        self.overwritten |= before - self.contents()
        self.went_back += 1

    def _copy_from(self, other: SimStore) -> None:
        self._letters, self._streams = dict(other._letters), dict(other._streams)
        self._taken, self._highest = dict(other._taken), dict(other._highest)

    def open(self, report: Callable[[Persisted | NotPersisted], object]) -> Restored:
        """Open the store for a new process of the node. Returns the stored state: the outgoing messages that are still
        undelivered, and the position up to which the program has read each peer's messages.
        """
        self._report = report
        self._epoch += 1
        now = self._agenda.now()
        letters = tuple(
            StoredMessage(peer, number, keep.group, keep.content, max(0.0, until - now), keep.stream)
            for (peer, number), (keep, until) in sorted(self._letters.items())
        )
        self.restored += len(letters)
        streams = tuple((peer, *place) for peer, place in self._streams.items())
        higher = tuple((peer, stream, 0) for peer, stream in self._highest.items() if stream > self._taken[peer][0])
        return Restored(letters, streams, higher + tuple((peer, *place) for peer, place in self._taken.items()))

    def contents(self) -> frozenset[tuple[bytes, ...]]:
        return frozenset(keep.content for keep, _ in self._letters.values())

    def addressees(self) -> list[PeerId]:
        """The receiver of each stored message."""
        return [peer for peer, _ in self._letters]

    def write(self, effect: _Written) -> None:
        """Queue a write for the next commit."""
        self._queue.append(effect)
        if len(self._queue) == 1:
            life = self._epoch
            self._agenda.at(self._agenda.now() + COMMIT_DELAY, lambda: self._commit() if life == self._epoch else None)

    def flush(self) -> None:
        """Commit all queued writes, and close the store."""
        while self._queue:
            self._commit()
        self.crash()

    def crash(self) -> None:
        """Close the store as a crash does: uncommitted writes are lost."""
        self._epoch += 1
        self._queue.clear()
        self._report = None

    def _commit(self) -> None:
        queue, self._queue = self._queue, []
        if not queue:
            return
        serial = queue[-1].serial
        if not self.broken:
            self.commits += 1
            for effect in queue:
                self._apply(effect)
        if self._report is not None:
            self._report(NotPersisted(serial, self.broken) if self.broken else Persisted(serial))

    def _apply(self, effect: _Written) -> None:
        if isinstance(effect, Keep):
            self._letters[effect.peer, effect.number] = effect, self._agenda.now() + effect.left
            _, following = self._streams.get(effect.peer, (0, 0))
            self._streams[effect.peer] = effect.stream, max(following, effect.number + 1)
        elif isinstance(effect, Mark):
            self._taken[effect.peer] = effect.stream, effect.number
            self._highest[effect.peer] = max(effect.stream, self._highest.get(effect.peer, 0))
        else:
            gone = [
                (peer, number)
                for peer, number in self._letters
                if peer == effect.peer and (number < effect.below or number in effect.numbers)
            ]
            for key in gone:
                del self._letters[key]
