"""A late change never replaces the answer that counts, even if the program ends before it has counted."""

import shutil
from contextlib import closing, contextmanager
from itertools import count
from unittest.mock import Mock

import pytest

import zyre
from tests.support.nodes import until
from zyre.events import Shout
from zyre.state.guest_access import GuestAccess
from zyre.state.guest_writes import DONE, GuestBatch, GuestWrite, Quota
from zyre.state.replica import MAP
from zyre.state.wrong_clocks import SECOND
from zyre.web.pages.ballots import Ballots
from zyre.web.pages.questions import answers_name, new_question
from zyre.web.pages.vote import program as vote
from zyre.web.site.page import Caller, Page, Surroundings

MIA = "A" * 32
CLOSINGS = {"ended q": True, "right q": ["a"], "open q": {"seconds": 0.000_001}}


class Room:
    """A page that counts only when a test asks for the result."""

    def __init__(self, page):
        self.page, self.ballots, self._numbers = page, Ballots(page), count(1)
        self._gateway = GuestAccess(page.state, Quota(1000, 100_000), lambda: None)

    def answer(self, *values, name="answers q"):
        for value in values:
            write = GuestWrite(MAP + name, {MIA: value}, round(self.page.node.clock.now() * SECOND))
            batch = GuestBatch(MIA, "Mia", "tab", next(self._numbers), [write], only_own=True, is_in_order=True)
            assert self._gateway.write(batch)[0] == [DONE]

    def close(self, key):
        self.page.state[key] = CLOSINGS[key]
        closed = self._gateway.read(key).time
        until(lambda: self.page.node.clock.now() * SECOND > closed + 10_000)

    def result(self):
        with self.ballots.settled():
            return self.ballots.values("q")


@contextmanager
def open_room(folder):
    with zyre.Node("desk", port=0, interface="lo") as node:
        surroundings = Surroundings(node, folder, "key", lambda *_, **fields: None, True, True)
        with closing(Page("talk", folder, surroundings)) as page:
            yield Room(page)


@pytest.fixture
def room(tmp_path):
    with open_room(tmp_path / "first") as room:
        yield room


@pytest.fixture(params=["goes on", "is killed"])
def result(request, room, tmp_path):
    def after_a_kill():
        with open_room(shutil.copytree(tmp_path / "first", tmp_path / "second")) as restarted:
            return restarted.result()

    return after_a_kill if request.param == "is killed" else room.result


@pytest.mark.parametrize("key", CLOSINGS)
def test_the_last_answer_before_the_deadline_counts(room, result, key):
    room.answer("a", "b")
    room.close(key)
    room.answer("c", "d")
    assert result() == {MIA: "b"}


@pytest.mark.parametrize(("last", "counted"), [("c", {MIA: "c"}), ([], {})])
def test_a_question_that_was_opened_again_counts_up_to_its_new_deadline(room, result, last, counted):
    room.answer("a")
    room.close("ended q")
    room.answer("b")
    assert room.result() == {MIA: "a"}
    del room.page.state["ended q"]
    room.answer(last)
    room.close("ended q")
    room.answer("d")
    assert result() == counted


def test_a_guest_cannot_save_an_answer_with_an_earlier_time(room, result):
    room.close("ended q")
    room.answer(["a", 1], name="replaced q")
    room.answer("a", "b")
    assert result() == {}


def test_a_late_vote_of_a_program_is_not_stored(room):
    page = room.page
    vote.start(page, out=page.data / "result.csv")
    page.state["first"] = question = new_question("Where?", ["Lake", "Hill"])
    for option in ("Lake", "Hill"):
        page.on_event(Mock(Shout, group=page.group, peer=MIA, json={"vote": option}.copy))
        page.calls["close"](Caller(MIA, "Mia", "127.0.0.1", True))
    assert dict(page.state.map(answers_name(question))) == {MIA: "Lake"}
