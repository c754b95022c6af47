"""A page with a bad connection, in virtual time: each message arrives once, in both directions and in order."""

import json
from collections import deque
from random import Random

import pytest

from tests.web.fakes import Rig, shout


class Page:
    """What zyre.js does with numbers, on a connection that loses all that is on its way when it breaks."""

    def __init__(self, rig):
        self._rig = rig
        self._unsent = deque()
        self._got = 0
        self._up = deque()
        self._down = deque()
        self._is_open = False
        self._confirmed = 0
        self.read = []

    def connect(self):
        welcome = self._rig.connect()
        assert not welcome["fresh"] or not self.read
        self._forget(welcome["got"])
        self._up = deque(self._unsent)
        self._down = deque()
        self._is_open = True

    def lose_connection(self):
        self._up.clear()
        self._down.clear()
        self._is_open = False
        self._rig.session.disconnect(self._rig.now)

    def _forget(self, got):
        for _ in range(got - self._got):
            self._unsent.popleft()
        self._got = got

    def shout(self, text):
        frame = json.dumps({"type": "shout", "group": "CLASS", "content": [text]})
        self._unsent.append(frame)
        if self._is_open:
            self._up.append(frame)

    def step(self, random):
        """Move some frames in both directions."""
        rig = self._rig
        if not self._is_open:
            return
        while (frame := rig.session.next_frame(rig.now)) is not None:
            self._down.append(str(frame))
        for _ in range(random.randrange(4)):
            if self._up:
                rig.session.receive(self._up.popleft(), rig.now)
            if self._down:
                self._take(json.loads(self._down.popleft()))

    def _take(self, frame):
        if frame["type"] == "ack":
            self._forget(frame["got"])
            return
        self._rig.seen += 1
        if frame["type"] == "shout":
            self.read.append(frame["content"][0])
        if self._rig.seen - self._confirmed > 31:
            self._confirmed = self._rig.seen
            self._up.append(json.dumps({"type": "ack", "seen": self._rig.seen}))


@pytest.mark.parametrize("seed", range(20))
def test_nothing_is_lost_or_repeated_over_a_bad_connection(seed):
    random, rig = Random(seed), Rig()
    page = Page(rig)
    page.connect()
    for number in range(500):
        rig.session.on_event(shout(str(number)))
        page.shout(str(number))
        page.step(random)
        if random.random() < 0.04:
            page.lose_connection()
            rig.now += random.random() * 100
        elif not page._is_open and random.random() < 0.3:
            page.connect()
    if not page._is_open:
        page.connect()
    for _ in range(2000):
        page.step(random)
    numbers = [str(number) for number in range(500)]
    assert page.read == numbers
    assert [call[2].decode() for call in rig.guest.calls] == numbers
