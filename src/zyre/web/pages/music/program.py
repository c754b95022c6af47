"""A music queue for all phones. Pages add songs to the shared map ``queue``, and votes for skipping to ``skips``. This
program starts each song; waiting.py has their order.

The key ``now`` holds the present song, with its ``start`` time on the cluster's clock, so that all loudspeakers play in
step. During a pause, the song has a ``position`` instead. If a second computer runs the page, it has the same songs,
and changes the song if the first computer does not.

If no device on which "Play here" was tapped can play a song, the computer plays it. If the computer cannot either, the
next song begins.
"""

from __future__ import annotations

from contextlib import suppress
from time import monotonic
from typing import Any, Final

from zyre.identity import PeerId
from zyre.peer_versions import speaks_other_protocol
from zyre.roster import Peer
from zyre.services.runtime import runtime_of
from zyre.share.own_node import GROUP
from zyre.state.shared import State, blind
from zyre.support.plain_text import counted
from zyre.web.files.media.endings import FILMS
from zyre.web.files.media.reading import Unreadable
from zyre.web.files.shared_listing import Sharing
from zyre.web.pages.music.begun import BEGUN_CHECK_INTERVAL, Begun
from zyre.web.pages.music.loudspeaker import Loudspeaker
from zyre.web.pages.music.songs import Song, Songs, is_song
from zyre.web.pages.music.tags import one_line
from zyre.web.pages.music.turns import Turns
from zyre.web.pages.music.waiting import Waiting
from zyre.web.site.page import Caller, Obstacle, Page, Refusal
from zyre.web.stores.devices import is_person

__all__ = ["start"]

#: Seconds between two decisions about what should play.
_DECISION_INTERVAL: Final = 0.1
#: A song starts this many seconds after the decision, so that all loudspeakers have time to get ready.
_START_DELAY: Final = 0.6
#: Extra seconds that ffplay gets to finish a song, because it may have started late.
_END_GRACE_SECONDS: Final = 2.0
#: For this many seconds after our start, no song is dropped for a missing file. We may still discover a second computer
#: that has the files of the stored queue.
_DISCOVERY_TIMEOUT: Final = 3.0
#: Seconds after our start in which open pages connect again. Until then, one stored vote could look like a majority.
_RECONNECT_SECONDS: Final = 10.0
#: The node header that says whether this computer can play sound.
_HEADER: Final = "X-WEB-LOUDSPEAKER"
#: The node header that holds the id of the present song while this computer lacks its file.
_LACKS: Final = "X-WEB-LACKS-SONG"

_NO_LOUDSPEAKER: Final = Obstacle("A song waits for a loudspeaker.", 'Tap "Play here" on a phone or TV.', is_hint=True)
_ONLY_PAGES: Final = 'No loudspeaker yet: tap "Play here" on a phone or TV.'
_NO_FFPLAY: Final = Obstacle(_ONLY_PAGES, "Or install ffmpeg with ffplay, and start again.", is_hint=True)
_NO_DEVICE: Final = Obstacle(_ONLY_PAGES, "Or connect one to the computer.", is_hint=True)

#: The name of the shared folder with the songs of the guests.
_SONGS: Final = "songs of zyre web music"


def start(page: Page, is_silent: bool = False) -> None:
    """Play the songs that guests add. This computer plays them, unless a page acts as loudspeaker or ``is_silent`` is
    set."""
    folder = page.data / "songs"
    page.stores_state = True
    page.share(folder, Sharing(hides_place_in=FILMS))  # a guest may add a film from their phone as a song
    songs = Songs(page, page.trash(folder))
    # This runs when the folder is no longer shared.
    page.on_end(lambda: songs.trash_all_but(_all_entries(page.state)))
    page.keep(page.node.files.share(folder, _SONGS))
    for header in (_HEADER, _LACKS):
        runtime_of(page.node).host.restrict_header(header)
    speaker = Loudspeaker(not is_silent)
    page.on_end(speaker.stop)
    music = _Music(page, speaker, songs)
    music.recover()
    page.on_end(music.suspend)
    waiting = music.waiting
    for call in (music.pause, waiting.play_next, waiting.remove, waiting.restore):
        page.call(call)
    for file_call in (songs.offer, songs.prepare, songs.discard):
        page.call(file_call)
    page.status, page.obstacle = music.status, music.obstacle
    page.every(_DECISION_INTERVAL, music.decide)
    page.every(_START_DELAY, music.read_unprepared)
    page.every(_START_DELAY, speaker.check)
    page.every(BEGUN_CHECK_INTERVAL, music.begun.check)


def _all_entries(state: State) -> list[Any]:
    return [state.get("now"), *(song for name in ("queue", "begun", "removed") for song in state.map(name).values())]


class _Music:
    """Decides which song plays."""

    def __init__(self, page: Page, speaker: Loudspeaker, songs: Songs) -> None:
        state = blind(page.state)
        self._page, self._node, self._state, self._speaker, self._songs = page, page.node, state, speaker, songs
        self.waiting, self._skips = Waiting(state, songs, page.node.clock.now), state.map("skips")
        self.begun = Begun(state, lambda song: is_song(song) and bool(songs.find(song)))
        self._headers = {_HEADER: "no", _LACKS: ""}
        self._turns = Turns(self._node.uuid)
        self._started_at = monotonic()
        self._lacks_loudspeaker = False
        self._has_output = True
        self._read: dict[str, Song] = {}
        """The last result of ``read_unprepared``, under the id of its song."""
        self._overdue: Song | None = None
        """The song that was playing when the last run crashed, if its time has run out since then."""
        self._has_stored_votes = False

    def pause(self, guest: Caller, paused: bool) -> None:
        """Stop or continue the music for all."""
        self._state["paused"] = paused

    def recover(self) -> None:
        """Note the problems of a stored song that ``decide`` must handle. Call this once, at the start."""
        if is_song(now := self._state.get("now")):
            self._overdue = now if self._has_ended(now, self._node.clock.now()) else None
            self._has_stored_votes = now.get("id") in self._skips.values()

    def suspend(self) -> None:
        """Stop the clock of the present song, so that the next run goes on from here. If another computer has the page,
        the song goes on there."""
        now = self._state.copy().get("now")
        if is_song(now) and not any(GROUP + _SONGS in peer.groups for peer in self._other_nodes()):
            _set_running(now, False, self._node.clock.now())
            self._state["now"] = now

    def status(self) -> str:
        """Return the number of songs that play or wait."""
        count = len(self.waiting.queue) + ("now" in self._state)
        return counted(count, "song") if count else ""

    def obstacle(self) -> Obstacle | None:
        """Return the reason why the present song cannot be heard, or why a song would not be heard if one were
        added."""
        if self._speaker.is_wanted and not self._has_output:
            return _NO_DEVICE if self._speaker.is_installed else _NO_FFPLAY
        return _NO_LOUDSPEAKER if self._lacks_loudspeaker else None

    def read_unprepared(self) -> None:
        """Measure the present song if its length is only a guess. That is the case if a program added it, or a page
        that could not reach this program."""
        now = self._state.get("now")
        if now is None or now.get("isRead") or now["id"] in self._read:
            return
        with suppress(Refusal):  # the file has not arrived from the other computer yet
            try:
                self._read = {now["id"]: self._songs.read(now["file"], one_line(now["title"]))}
            except Unreadable as cause:
                self._read = {now["id"]: {"damage": str(cause)}}

    def decide(self) -> None:
        """End, begin, stop or continue a song."""
        with self.waiting.lock:
            if self._overdue is None:
                self._decide()
            elif monotonic() - self._started_at >= _DISCOVERY_TIMEOUT:
                self._rewind(self._overdue)
                self._overdue = None

    def _rewind(self, song: Song) -> None:
        """Let a song begin again, unless another computer has gone on with the music in the meantime."""
        if self._state.get("now") == song:
            self._state["now"] = _at_beginning(song)

    def _decide(self) -> None:
        self._announce(_HEADER, "yes" if self._speaker.works else "no")
        people, time = self._page.people, self._node.clock.now()
        computers = [peer.uuid for peer in self._other_nodes() if peer.headers.get(_HEADER) == "yes"]
        computers += [self._node.uuid] * self._speaker.works
        players = [person for person in people.values() if person.get("plays") is True]
        self._has_output = bool(computers or players)
        before = self._state.get("now")
        now = before and {**before, **({} if before.get("isRead") else self._read.get(before["id"], {}))}
        title, cause = (now["title"], self._why_unplayable(now, players, bool(computers))) if now else ("", "")
        is_skipped = bool(now and (cause or self._is_voted_out(now, people)))
        waiting = self.waiting.in_order()
        if not now or is_skipped or self._has_ended(now, time):
            now = _first_of(self.begun.displaced(_id_of(before)) | waiting)
        if not self._may_write(before, now):
            return
        if cause:
            self._state["skipped"] = {"text": self._page.unreadable(one_line(title), cause), "at": time}
        has_page = bool(now and _can_play(players, now))
        self._lacks_loudspeaker = bool(now) and not (has_page or computers)
        ready = [uuid for uuid in computers if now and self._has_file(uuid, now)]
        if now:
            _set_running(now, bool(has_page or ready) and not self._state.get("paused"), time)
        self._publish(before, now, bool(computers), is_skipped)
        self._play(now if not has_page and min(ready, default=None) == self._node.uuid else None, time)

    def _other_nodes(self) -> list[Peer]:
        """Return the nodes that can share our queue. A stranger, or a node with another protocol, plays only its own
        songs."""
        trust = runtime_of(self._node).host.machine.trust
        return [peer for peer in self._node.peers.nodes if trust.admits(peer) and not speaks_other_protocol(peer)]

    def _has_file(self, computer: PeerId, song: Song) -> bool:
        """Whether ``computer`` has the song's file. The file may still be in transfer, and the song's clock must not
        run while no loudspeaker can play it."""
        if computer == self._node.uuid:
            return bool(self._songs.find(song))
        peer = self._node.peers.get(computer)
        return peer is not None and peer.headers.get(_LACKS) != one_line(song["id"])

    def _may_write(self, before: Any, now: Song | None) -> bool:
        present = _id_of(before)
        if _id_of(self._state.get("now")) != present:
            # Another computer changed the song after we read ``before``. Our decision is outdated, and would overwrite
            # that change.
            return False
        if _id_of(now) == present:
            self._turns.stop_waiting()
            return True
        groups = {self._page.group, GROUP + _SONGS}
        others = [one.uuid for one in self._other_nodes() if groups <= set(one.groups)]
        return self._turns.may_replace(present, others, monotonic())

    def _announce(self, header: str, value: str) -> None:
        if self._headers[header] != value:
            self._headers[header] = value
            self._node.set_header(header, value)

    def _why_unplayable(self, song: Song, players: list[dict[str, Any]], has_computer: bool) -> str:
        if self._is_lost(song):
            return "the computer does not have it any more, so add it again"
        if players and not has_computer and not _can_play(players, song):
            return "the browser that is the loudspeaker does not play it"
        return one_line(str(song.get("damage", "")))

    def _is_lost(self, song: Song) -> bool:
        """Whether no computer has the song's file. As long as one has it, the others will get it
        from there. Also announces whether this computer lacks the file."""
        lacked = "" if self._songs.find(song) else one_line(song["id"])
        self._announce(_LACKS, lacked)
        if not lacked or monotonic() - self._started_at < _DISCOVERY_TIMEOUT:
            return False
        others = [peer for peer in self._other_nodes() if self._page.group in peer.groups]
        return all(peer.headers.get(_LACKS) == lacked for peer in others)

    def _has_ended(self, song: Song, time: float) -> bool:
        return bool(time >= song.get("start", time) + song["seconds"] + _END_GRACE_SECONDS * self._speaker.is_playing)

    def _is_voted_out(self, song: Song, people: dict[str, dict[str, Any]]) -> bool:
        if self._has_stored_votes and monotonic() - self._started_at < _RECONNECT_SECONDS:
            return False
        votes = {uuid for uuid, skipped in self._skips.items() if skipped == song["id"] and uuid in people}
        voters = votes | {uuid for uuid, person in people.items() if is_person(person)}
        return 2 * len(votes) > len(voters)

    def _play(self, song: Song | None, time: float) -> None:
        if song and "start" in song and time >= song["start"] and (path := self._songs.find(song)):
            self._speaker.play(path, time - song["start"], (song["id"], song["start"]))
        else:
            self._speaker.stop()

    def _publish(self, before: Any, now: Song | None, has_computer: bool, is_skipped: bool) -> None:
        if self._state.get("hasComputer") != has_computer:
            self._state["hasComputer"] = has_computer
        if now is None and self._state.get("paused"):
            self._state["paused"] = False  # or the next song would wait without a visible reason
        if now == before:
            return
        is_change = _id_of(now) != _id_of(before)
        # Declare the former song finished only if this computer has its file. Without the file, we cannot have played
        # it, but another computer may, or the file may still arrive.
        is_over = is_change and before is not None and not self._headers[_LACKS]
        with self._state.batch():
            if is_over:
                self.begun.songs.pop(before["id"], None)
            if is_change and now is not None:
                self.begun.songs[now["id"]] = now
            if now is None:
                self._state.pop("now", None)
            else:
                self._state["now"] = now
                self.waiting.queue.pop(now["id"], None)
        if is_over and is_skipped:
            self.waiting.keep_skipped(before)
        elif is_over and (now is None or now["file"] != before["file"]):
            self._songs.delete(before)


def _id_of(song: Song | None) -> str | None:
    return song["id"] if song else None


def _first_of(songs: dict[str, Song]) -> Song | None:
    return next((_at_beginning({**song, "id": name}) for name, song in songs.items()), None)


def _at_beginning(song: Song) -> Song:
    return {name: value for name, value in song.items() if name != "start"} | {"position": 0.0}


def _can_play(players: list[dict[str, Any]], song: Song) -> bool:
    return any(player.get("failed") != song["id"] for player in players)


def _set_running(song: Song, is_running: bool, time: float) -> None:
    if is_running and "start" not in song:
        song["start"] = time + _START_DELAY - song.pop("position")
    elif not is_running and "start" in song:
        song["position"] = max(0.0, time - song.pop("start"))
