"""The songs that wait, and those that have left the queue without playing to their end.

The shared state has:

- the map ``queue``, with the waiting songs by their ids. Pages add them.
- the key ``order``, with the ids in the order of playing. It may also have the ids of songs that no longer wait.
- the key ``chosen``, with the id of the last song that a guest has moved to the front.
- the map ``removed``, with the entries of removed and skipped songs. Their files are in the trash.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

from zyre.web.pages.music.order import place_for
from zyre.web.pages.music.songs import Song, Songs, is_song
from zyre.web.site.page import Caller, Refusal

if TYPE_CHECKING:
    from zyre.state.shared import State, StateMap

__all__ = ["Waiting"]

#: Maximum number of entries in ``removed``, because each phone loads them all. The files of older entries stay in the
#: trash.
_MAX_REMOVED: Final = 100


class Waiting:
    """Orders, removes and restores songs. ``clock`` returns the time of the cluster."""

    def __init__(self, state: State, songs: Songs, clock: Callable[[], float]) -> None:
        self._state, self._songs, self._clock = state, songs, clock
        self.queue, self._removed = state.map("queue"), state.map("removed")
        self.lock = threading.RLock()
        """Keeps a call from changing a song while the program starts it."""

    def in_order(self) -> dict[str, Song]:
        """Give each new song its place, and return the waiting songs by their ids, in the order of playing."""
        songs = _songs_in(self.queue)
        order = self._order()
        if new := songs.keys() - order:
            # A removed song keeps its place, in case it is restored.
            order = [name for name in order if name in songs or name in self._removed]
            guests = {name: _guest_of(song) for name, song in songs.items()}
            now, chosen = self._state.get("now"), self._state.get("chosen")
            earliest = order.index(chosen) + 1 if chosen in order else 0
            for name in sorted(new, key=lambda name: (songs[name]["at"], name)):
                place = place_for(guests[name], order, guests, _guest_of(now) if now else None)
                order.insert(max(earliest, place), name)
            self._state["order"] = order
        return {name: songs[name] for name in order if name in songs}

    def _order(self) -> list[str]:
        order = self._state.get("order")
        return [name for name in order if isinstance(name, str)] if isinstance(order, list) else []

    def play_next(self, guest: Caller, song: str) -> None:
        """Move a waiting song to the front."""
        with self.lock:
            if song in self.in_order():
                order = [song, *(name for name in self._order() if name != song)]
                self._state.update({"order": order, "chosen": song})

    def remove(self, guest: Caller, song: str) -> bool:
        """Remove a waiting song for the guest that has added it, or for the host. Returns False if the song no longer
        waits."""
        with self.lock:
            if not is_song(entry := self.queue.get(song)):
                return False
            if not _may_change(guest, entry):
                raise Refusal("Only the host can remove the song of another guest.", code="foreign-song")
            with self._state.batch():
                self._list_as_removed(song, entry)
                self.queue.pop(song, None)
            self._trash_unless_needed(entry, guest.name)
        return True

    def keep_skipped(self, song: Song) -> None:
        """Keep a song that has begun, but was skipped."""
        # With its old id, the votes that have skipped the song would skip it again after a restore.
        self._list_as_removed(f"{song['id']}+", _without(song, "id", "start", "position"))
        self._trash_unless_needed(song, "")

    def restore(self, guest: Caller, song: str) -> None:
        """Put a removed or skipped song back into the queue, for the guest that has added it, or for the host."""
        with self.lock:
            if not is_song(entry := self._removed.get(song)):
                return
            if not _may_change(guest, entry):
                raise Refusal("Only the host can put back the song of another guest.", code="foreign-removed")
            self._songs.restore(entry)
            with self._state.batch():
                self.queue[song] = _without(entry, "removedAt")
                self._removed.pop(song, None)

    def _list_as_removed(self, name: str, song: Song) -> None:
        listed = _songs_in(self._removed)
        latest_first = sorted(listed, key=lambda name: _removed_at(listed[name]), reverse=True)
        for old in latest_first[_MAX_REMOVED - 1 :]:
            self._removed.pop(old, None)
        self._removed[name] = {**song, "removedAt": self._clock()}

    def _trash_unless_needed(self, song: Song, by: str) -> None:
        others = filter(is_song, [*self.queue.values(), self._state.get("now")])
        if all(other["file"] != song["file"] for other in others):
            self._songs.trash(song, by)


def _songs_in(entries: StateMap) -> dict[str, Song]:
    return {name: song for name, song in entries.copy().items() if is_song(song)}


def _guest_of(song: Song) -> str:
    return str(song.get("uuid", ""))


def _may_change(guest: Caller, song: Song) -> bool:
    return guest.is_host or _guest_of(song) == guest.uuid


def _removed_at(song: Song) -> float:
    return time if isinstance(time := song.get("removedAt"), int | float) else 0.0


def _without(song: Song, *fields: str) -> dict[str, Any]:
    return {name: value for name, value in song.items() if name not in fields}
