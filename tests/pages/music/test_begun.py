"""Two computers lose no song, however late their writes and files arrive. The time is virtual."""

import itertools
import random
from collections import UserDict
from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from zyre.web.pages.music import program

SECONDS = 4
STAMPS = itertools.count()


class Replica(UserDict):
    """A state or a shared folder: the last write of each key wins."""

    batch = nullcontext

    def __init__(self):
        super().__init__()
        self.stamps, self.maps = {}, {}

    def __setitem__(self, key, value):
        self.data[key], self.stamps[key] = value, next(STAMPS)

    def __delitem__(self, key):
        del self.data[key]
        self.stamps[key] = next(STAMPS)

    def copy(self):
        return dict(self)

    def map(self, name):
        return self.maps.setdefault(name, Replica())

    def take(self, other):
        for key, stamp in other.stamps.items():
            if stamp > self.stamps.get(key, -1):
                self.stamps[key] = stamp
                self.data.pop(key, None)
                self.data |= {key: other[key]} if key in other else {}
        for name, part in other.maps.items():
            self.map(name).take(part)


class Computer:
    """It sees no peer, so it never waits for its turn."""

    def __init__(self, clock):
        self.state, self.files, self.finished = Replica(), Replica(), []
        page = Mock(people={}, state=self.state)
        page.node.configure_mock(uuid="A", **{"peers.nodes": [], "clock.now": clock})
        speaker = SimpleNamespace(works=True, is_playing=False, play=lambda *_: None, stop=lambda: None)
        songs = SimpleNamespace(find=lambda song: self.files.get(song["file"]), delete=self._delete)
        self.music, self._clock = program._Music(page, speaker, songs), clock

    def _delete(self, song):
        if self.files.pop(song["file"], None) and self._clock() >= song["start"] + SECONDS:
            self.finished.append(song["id"])

    def add(self, name):
        self.files[name] = name
        self.state.map("queue")[name] = {"file": name, "title": name, "seconds": SECONDS, "at": self._clock()}

    def step(self):
        self.music.begun.check()
        self.music.decide()


@pytest.fixture
def time(monkeypatch):
    time = SimpleNamespace(now=0)
    monkeypatch.setattr(program, "monotonic", lambda: time.now)
    return time


@pytest.mark.parametrize("seed", range(20))
def test_each_song_reaches_its_end_after_delays_cuts_and_pauses(time, seed):
    chance, added = random.Random(seed), set()
    computers = [Computer(lambda: time.now) for _ in range(2)]
    for time.now in range(300):
        is_calm = time.now >= 100
        for one, other in itertools.permutations(computers):
            if not is_calm and chance.random() < 0.1:
                one.add(name := str(len(added)))
                added.add(name)
            if is_calm or chance.random() < 0.1:
                one.music.pause(None, not is_calm and chance.random() < 0.3)
            if is_calm or chance.random() < 0.2:
                one.state.take(other.state)
            if is_calm or chance.random() < 0.1:
                one.files.take(other.files)
            one.step()
    assert {name for one in computers for name in one.finished} == added
    assert not any("now" in one.state or one.files for one in computers)


def test_one_computer_plays_each_song_once_and_keeps_nothing(time):
    one = Computer(lambda: time.now)
    for name in "abc":
        one.add(name)
    for time.now in range(30):
        one.step()
    assert (one.finished, one.state.map("begun")) == (["a", "b", "c"], {})


def test_a_song_waits_for_its_file(time):
    one = Computer(lambda: time.now)
    one.add("a")
    one.files.clear()
    one.step()
    time.now, one.files["a"] = 2, "a"
    one.step()
    assert one.state["now"]["start"] > time.now


def test_a_bad_entry_does_not_begin(time):
    one = Computer(lambda: time.now)
    one.state.map("begun")["bad"] = 7
    one.step()
    assert "now" not in one.state
