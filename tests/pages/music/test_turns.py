"""Two computers once lost a song that was added just as the last one ended: one began it, the other wrote silence."""

from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from zyre.core.guests.visibility import public_headers
from zyre.share.own_node import GROUP
from zyre.web.pages.music import program

ENDED = {"id": "1", "file": "1.mp3", "title": "Ebb", "seconds": 2, "at": 0, "start": 0}
OF_COMPUTER = {"MUSIC", GROUP + program._SONGS}


class State(dict):
    batch = nullcontext

    def map(self, name):
        return self.setdefault(name, {})


def computer(*peers):
    """The computer "B", after the end of the last song that it knows."""
    page = Mock(group="MUSIC", people={}, state=State(now=ENDED))
    page.node.configure_mock(uuid="B", **{"peers.nodes": peers, "clock.now.return_value": 10})
    songs = Mock()
    return program._Music(page, Mock(works=False, is_playing=False), songs), page.state, songs


@pytest.mark.parametrize(
    ("uuid", "protocol", "groups", "waits"),
    [
        ("A", 2, OF_COMPUTER, True),
        ("C", 2, OF_COMPUTER, False),
        ("A", 1, OF_COMPUTER, False),
        ("A", 2, {"MUSIC"}, False),
    ],
    ids=["first computer", "later computer", "other protocol", "other program"],
)
def test_only_one_computer_ends_a_song_at_once(monkeypatch, uuid, protocol, groups, waits):
    monkeypatch.setattr(program, "monotonic", clock := Mock(return_value=0))
    music, state, _ = computer(SimpleNamespace(uuid=uuid, protocol=protocol, headers={}, groups=groups))
    music.decide()
    assert ("now" in state) == waits
    clock.return_value = 2
    music.decide()
    assert "now" not in state


def test_the_loudspeaker_of_a_computer_with_another_protocol_does_not_count():
    music, state, _ = computer(SimpleNamespace(uuid="A", protocol=1, headers={program._HEADER: "yes"}, groups=()))
    music.decide()
    assert state["hasComputer"] is False


def test_a_song_that_begins_during_a_decision_stays():
    music, state, songs = computer()
    songs.find.side_effect = lambda _: state.update(now=ENDED | {"id": "2"}) or True
    music.decide()
    assert state["now"]["id"] == "2"


def test_a_bridge_shows_strangers_no_header_of_the_music():
    assert public_headers({program._HEADER: "yes", program._LACKS: "1"}) == {}
