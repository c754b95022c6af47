"""Music from all phones. Pages add songs to the map ``queue``, and votes to ``skips``; this program starts each song.

The key ``now`` has the song with its ``start`` on the cluster's clock, so all loudspeakers play in step. During a pause
it has its ``position`` instead. A second computer has the same songs, and makes the same decisions.
"""

from __future__ import annotations

import shutil
from contextlib import suppress
from typing import Any, Final

from zyre.support.plain_text import counted
from zyre.web.files.shared_folder import Sharing
from zyre.web.pages.music.loudspeaker import Loudspeaker
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["start"]

#: Seconds between two decisions, and from a decision to the sound, in which all loudspeakers get ready.
_PAUSE: Final = 0.1
_LEAD: Final = 0.6
#: The header of a computer that can play.
_HEADER: Final = "loudspeaker"


def start(page: Page, is_silent: bool = False) -> None:
    """Play the songs that guests add, on this computer unless a page plays them or ``is_silent``."""
    songs = page.data / "songs"
    shutil.rmtree(songs, ignore_errors=True)
    page.on_end(lambda: shutil.rmtree(songs, ignore_errors=True))
    page.share(songs, Sharing(is_common=True))
    page.keep(page.node.files.share(songs, "songs of zyre web music"))
    speaker = Loudspeaker(not is_silent)
    page.on_end(speaker.stop)
    music = _Music(page, speaker)
    page.call(music.pause)
    page.status = music.status
    page.every(_PAUSE, music.decide)


def _is_song(song: Any) -> bool:
    kinds = {"file": str, "title": str, "seconds": int | float, "at": int | float}
    return isinstance(song, dict) and all(isinstance(song.get(name), kind) for name, kind in kinds.items())


class _Music:
    """Decides which song plays."""

    def __init__(self, page: Page, speaker: Loudspeaker) -> None:
        self._page, self._node, self._state, self._speaker = page, page.node, page.state, speaker
        self._queue, self._skips = page.state.map("queue"), page.state.map("skips")
        self._announced = False

    def pause(self, guest: Caller, paused: bool) -> None:
        """Stop or continue the music for all."""
        self._state["paused"] = paused

    def status(self) -> str:
        """Return the number of songs that play or wait."""
        count = len(self._queue) + ("now" in self._state)
        return counted(count, "song") if count else ""

    def decide(self) -> None:
        """End, begin, stop or continue a song."""
        if self._announced != self._speaker.works:
            self._announced = self._speaker.works
            self._node.set_header(_HEADER, "yes" if self._announced else "no")
        people, time = self._page.people, self._node.clock.now()
        computers = [peer.uuid for peer in self._node.peers.nodes if peer.headers.get(_HEADER) == "yes"]
        computers += [self._node.uuid] * self._speaker.works
        has_page = any(person.get("plays") is True for person in people.values())
        now = self._next(before := self._state.get("now"), people, time)
        if now is not None:
            is_running = (has_page or bool(computers)) and not self._state.get("paused")
            if is_running and "start" not in now:
                now["start"] = time + _LEAD - now.pop("position")
            elif not is_running and "start" in now:
                now["position"] = max(0.0, time - now.pop("start"))
        self._publish(before, now, bool(computers))
        with suppress(Refusal):  # the song is on its way from another computer
            if now and time >= now.get("start", time + 1) and not has_page and min(computers) == self._node.uuid:
                self._speaker.play(self._page.file(now["file"]), time - now["start"], (now["id"], now["start"]))
            else:
                self._speaker.stop()

    def _next(self, now: Any, people: dict[str, Any], time: float) -> dict[str, Any] | None:
        """Return a copy of the song that plays, or of the next one if that has ended or was skipped."""
        if now is not None:
            votes = sum(song == now["id"] and uuid in people for uuid, song in self._skips.items())
            if time < now.get("start", time) + now["seconds"] and 2 * votes <= len(people):
                return dict(now)
        waiting = [{**song, "id": name, "position": 0.0} for name, song in self._queue.items() if _is_song(song)]
        first = min(waiting, key=lambda song: (song["at"], song["id"]), default=None)
        return None if first is None else {name: value for name, value in first.items() if name != "start"}

    def _publish(self, before: Any, now: dict[str, Any] | None, has_computer: bool) -> None:
        if self._state.get("hasComputer") != has_computer:
            self._state["hasComputer"] = has_computer
        if now == before:
            return
        with self._state.batch():
            if now is None:
                self._state.pop("now", None)
            else:
                self._state["now"] = now
                self._queue.pop(now["id"], None)
        if before is not None and (now is None or now["file"] != before["file"]):
            with suppress(Refusal, OSError):  # Windows keeps a file that is being sent until the end
                self._page.file(before["file"]).unlink()
