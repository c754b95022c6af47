"""Guests take turns, and no song is lost to a tap, a pause or a crash. The time is virtual."""

import random
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from tests.pages.music.test_begun import SECONDS, Replica, time  # noqa: F401, a fixture
from zyre.web.pages.music import program, waiting
from zyre.web.site.page import Caller, Refusal

HOST = Caller("host", "Host", "", True)


def caller(uuid):
    return Caller(uuid, uuid, "", False)


class Party:
    """The first letter of a song is its guest."""

    def __init__(self, clock):
        self.state, self.songs, self.people, self.clock, self._added = Replica(), Mock(), {}, clock, 0
        self.start()

    def start(self):
        page = Mock(people=self.people, state=self.state)
        page.node.configure_mock(uuid="A", **{"peers.nodes": [], "clock.now": lambda: self.clock.now})
        speaker = SimpleNamespace(works=True, is_playing=False, play=lambda *_: None, stop=lambda: None)
        self.music = program._Music(page, speaker, self.songs)
        self.music.recover()

    def add(self, names):
        for name in names.split():
            self._added += 1
            entry = {"file": name, "title": name, "seconds": SECONDS, "at": self._added, "uuid": name[0]}
            self.state.map("queue")[name] = entry | {"isRead": True}
            self.music.decide()

    def wait(self, seconds):
        self.clock.now += seconds
        self.music.decide()

    @property
    def playing(self):
        return self.state.get("now", {}).get("id")

    @property
    def listed(self):
        return " ".join([self.playing, *self.music.waiting.in_order()])


@pytest.fixture
def party(time):  # noqa: F811
    return Party(time)


def test_guests_alternate_and_the_songs_play_as_listed(party):
    party.add("a1 a2 a3 a4 b1 b2")
    assert party.listed == "a1 b1 a2 b2 a3 a4"
    party.add("c1")
    party.start()
    played = []
    for _ in range(7):
        played.append(party.playing)
        party.wait(SECONDS + 1)
    assert " ".join(played) == "a1 b1 c1 a2 b2 a3 a4"


@pytest.mark.parametrize("seed", range(10))
def test_a_new_song_changes_no_other_and_follows_its_guests_earlier_ones(party, seed):
    chance = random.Random(seed)
    party.add("a0")
    for number in range(1, 60):
        before = party.listed.split()
        party.add(name := f"{chance.choice('aaabc')}{number}")
        after = party.listed.split()
        assert [song for song in after if song != name] == before
        assert [song for song in after if song[0] == name[0]][-1] == name
        if chance.random() < 0.4:
            party.wait(SECONDS + 1)


def test_a_chosen_song_stays_in_front_and_a_restored_one_has_its_place(party):
    party.add("a1 a2 a3 a4")
    party.music.waiting.play_next(HOST, "a4")
    assert [party.music.waiting.remove(caller("a"), "a2") for _ in range(2)] == [True, False]
    party.add("b1")
    assert party.listed == "a1 a4 b1 a3"
    with pytest.raises(Refusal):
        party.music.waiting.restore(caller("b"), "a2")
    for _ in range(2):
        party.music.waiting.restore(caller("a"), "a2")
    assert party.listed == "a1 a4 b1 a2 a3"
    assert (party.songs.trash.call_count, party.songs.restore.call_count, party.songs.delete.called) == (1, 1, False)


def test_the_list_of_removed_songs_is_bounded(party, monkeypatch):
    monkeypatch.setattr(waiting, "_MAX_REMOVED", 2)
    party.add("a1 a2 a3 a4")
    for name in ("a3", "a2", "a4"):
        party.wait(0.1)
        party.music.waiting.remove(HOST, name)
    assert set(party.state.map("removed")) == {"a2", "a4"}


def test_a_pause_ends_with_the_last_song_and_a_skipped_song_can_be_put_back(party):
    party.add("a1")
    party.music.pause(HOST, True)
    party.people["b"], party.state.map("skips")["b"] = {}, "a1"
    party.wait(1)
    assert (party.playing, party.state["paused"], party.songs.delete.called) == (None, False, False)
    party.music.waiting.restore(caller("a"), *party.state.map("removed"))
    party.wait(0.1)
    party.wait(1)
    assert (party.state["now"]["title"], "start" in party.state["now"]) == ("a1", True)


def test_a_song_that_a_crash_has_cut_off_plays_again(party):
    party.add("a1 a2")
    party.clock.now += 600
    party.start()
    for _ in range(5):
        party.wait(1)
    assert party.listed == "a1 a2"
    party.wait(SECONDS + 1)
    assert party.playing == "a2"


def test_the_first_guest_back_after_a_restart_is_no_majority(party):
    party.add("a1 a2")
    party.state.map("skips")["b"] = "a1"
    party.start()
    party.people["b"] = {}
    party.wait(1)
    assert party.playing == "a1"
