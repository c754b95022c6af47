"""What the screen of ``zyre top`` shows after each key, without a terminal."""

from __future__ import annotations

import re
from dataclasses import replace
from unittest.mock import Mock

import pytest
from rich.cells import cell_len

from zyre.cli.top import Entry, Overview
from zyre.cli.top.columns import groups_of
from zyre.cli.top.entries import duration, short, size
from zyre.cli.top.key_codes import KeyParser
from zyre.cli.top.observer import Observer
from zyre.errors import RecvTimeout, WouldBlock
from zyre.events import Exit, Silent
from zyre.identity import GuestId, PeerId
from zyre.roster import Peer
from zyre.vitals import PeerLink, Vitals


def entry(number, name, *groups, headers=None, vitals=None, **fields):
    identity = PeerId.parse(number.to_bytes(16, "big"))
    address = f"tcp://10.0.0.{number}:49152"
    peer = Peer(identity, name, address, headers or {}, frozenset(groups), "beacon", frozenset(["services"]))
    return Entry(peer, vitals, **fields)


NODES = [
    entry(1, "cam1", "CAMERAS", "ROOM", vitals=Vitals(100.0, 5.0, 1e6, 2e4, leads=("CAMERAS",), round_trip=0.0003)),
    entry(2, "cam2", "CAMERAS", vitals=Vitals(250.0, 5.0, losses={"mailbox_full": 7}, unread=30), is_losing=True),
    entry(3, "hall", "ROOM", headers={"role": "light"}),
]
GUEST = GuestId(NODES[2].uuid, NODES[0].uuid)


def overview(nodes=NODES, keys=()):
    found = Overview()
    found.update(nodes)
    return press(found, *keys)


def press(found, *keys):
    for key in keys:
        found.press(key)
    return found


def text(found, width=80, height=24):
    lines = ["".join(piece.text for piece in line) for line in found.lines(width, height)]
    assert len(lines) == height
    assert max(map(cell_len, lines)) <= width
    return "\n".join(lines)


def names(found):
    return [node.name for node in found.entries]


def test_nodes_are_sorted_by_each_column_in_turn():
    found = overview()
    assert names(found) == ["cam1", "cam2", "hall"]
    assert names(press(found, "s")) == ["cam2", "cam1", "hall"], "by received messages, nodes without counters last"
    assert [piece.text.strip() for piece in found.lines(80, 24)[1] if "green" in piece.style] == ["IN/S"]
    assert names(press(found, "s", "s")) == ["cam1", "cam2", "hall"], "by bytes, which only one node reports"


def test_a_filter_is_typed_and_removed():
    found = overview(keys=["/", *"LIGHT"])
    assert names(found) == ["hall"]
    assert names(press(found, "q")) == []
    assert "No node has 'LIGHTq'" in text(found)
    assert names(press(found, "backspace", "enter", "s")) == ["hall"]
    assert "1 of 3 nodes, 2 groups, 350 messages/s, 1 MB/s, 7 lost" in text(found)
    assert "Escape removes it" in text(found)
    found.press("escape")
    assert len(names(found)) == 3


def test_the_selection_stays_with_its_node():
    found = overview(keys=["down", "s", "enter"])
    assert found.opened == NODES[1].uuid, "which is now the first one"
    assert "7 mailbox_full" in text(found)
    found.press("escape")
    assert found.opened is None
    assert re.search("3 nodes.*/ filter", text(found), re.DOTALL), "the title and the keys of the table"
    found.update([NODES[0], NODES[2]])
    found.press("enter")
    assert found.opened == NODES[0].uuid, "the neighbour of a node that is gone"


def test_an_opened_node_shows_its_peers_and_stays_when_it_is_gone():
    links = (PeerLink(NODES[0].uuid, 0.0123, "direct", 4500, 12, 3),)
    opened = entry(2, "cam2", "CAMERAS", vitals=Vitals(1.0, 1.0, links=links))
    found = overview([NODES[0], opened], ["down", "enter"])
    line = next(line for line in text(found).split("\n") if "direct" in line and "cam1" in line)
    assert line.split() == ["cam1", "12", "ms", "direct", "4.5k", "12", "3"]
    found.update([NODES[0]])
    assert "cam2  (gone)" in text(found)


@pytest.mark.parametrize(
    ("offset", "column", "sentence"),
    [(None, "-", "-"), (0.5, "same", "equal to"), (2.0, "+2.0 s", "2.0 s ahead of"), (-2.0, "-2.0 s", "2.0 s behind")],
)
def test_a_clock_differs_only_beyond_the_error_of_its_measurement(offset, column, sentence):
    found = overview([entry(1, "cam", vitals=Vitals(clock_offset=offset, clock_error=0.5))])
    assert f" {column}  zeromq" in text(found, 200)
    assert f"clock      {sentence}" in text(press(found, "enter"))


def test_the_page_of_a_node_is_wrapped_at_spaces_and_scrolls_to_its_end():
    vitals = Vitals(pid=7, memory=5000, version="1")
    found = overview([entry(1, "cam", "A" * 13, "B" * 13, "C" * 13, "D" * 14, vitals=vitals)], ["enter"])
    assert re.search(r"groups +A+ B+\n +C+\n +D+\n headers +-\n process +zyre 1, process 7, 5 kB", text(found, 40))
    page = text(found, 40).split("\n")[1:15]
    for key, first in (("home", 0), ("down", 1), ("page down", 4), ("end", 10)):
        assert text(press(found, key), 40, 6).split("\n")[1:5] == page[first : first + 4]


@pytest.mark.parametrize(
    ("peer", "reason"),
    [({}, "No counters yet"), ({"uuid": GUEST}, "is a guest"), ({"extensions": ()}, "another implementation")],
)
def test_a_node_without_counters_tells_the_reason(peer, reason):
    node = Entry(replace(NODES[2].peer, **peer), None)
    assert reason in text(overview([node], ["enter"]))
    assert node.can_answer == (not peer)


def test_keys_run_other_commands_for_a_node():
    found = overview(keys=["down", "l"])
    assert found.command == ("logs", NODES[1])
    press(found, "enter", "d")
    assert found.command == ("doctor", NODES[1])
    assert overview([], ["l"]).command is overview(keys=["g", "l"]).command is None


def test_an_asterisk_in_a_name_does_not_look_like_a_leader():
    """Regression test: a member of the group ``*ROOM`` was shown as the leader of ``ROOM``, in both tables."""
    nodes = [entry(1, "cam1", "*ROOM", "ROOM"), entry(2, "cam2", "*ROOM", vitals=Vitals(leads=("*ROOM",)))]
    assert [node.groups for node in nodes] == [["\\*ROOM", "ROOM"], ["**ROOM"]]
    assert groups_of(nodes) == [("*ROOM", ["cam1", "cam2"], ["cam2"]), ("ROOM", ["cam1"], [])]


def test_a_group_leads_to_its_nodes():
    found = overview(keys=["g"])
    assert [line.split() for line in text(found).split("\n")[2:4]] == [
        ["CAMERAS", "2", "cam1", "cam1", "cam2"],
        ["ROOM", "2", "-", "cam1", "hall"],
    ]
    assert names(press(found, "down", "enter")) == ["cam1", "hall"]


def test_the_nodes_of_a_group_are_only_its_members():
    """A group was searched for like any text, so the group A had all nodes with this letter."""
    found = overview([entry(1, "beta", "A"), entry(2, "alpha", "LAB"), entry(3, "gamma")], keys=["g", "enter"])
    assert names(found) == ["beta"]
    assert names(press(found, "escape")) == ["alpha", "beta", "gamma"]
    assert names(press(found, "g", "enter", "/", "l")) == ["alpha"], "now it is a text again"


def test_the_selected_node_is_always_visible():
    many = [entry(number, f"node{number:03}") for number in range(1, 151)]
    found = overview(many)
    for key, shown in (("end", "node150"), ("up", "node149"), ("page up", "node128"), ("home", "node001")):
        selected = next(line for line in press(found, key).lines(80, 24) if line and line[0].style == "reverse")
        assert selected[0].text.split() == [shown]
    assert "node001" in text(press(found, *["down"] * 20)), "the table scrolls only when it must"


@pytest.mark.parametrize("width", [20, 40, 79, 80, 81, 120, 250])
@pytest.mark.parametrize("height", [4, 9, 24, 60])
def test_every_size_of_a_terminal_is_used(width, height):
    strange = entry(4, "\x1b[2J" + "カメラ" * 30, *(f"GROUP{number}" for number in range(50)), headers={"a": "b" * 500})
    found = overview([*NODES, strange])
    found.news = "cam9 is gone: crashed" * 9
    for keys in ([], ["/", *"x" * 70], ["escape", "g"], ["g", "end", "enter"], ["end"], ["q"]):
        assert "\x1b" not in text(press(found, *keys), width, height)
        assert ("cam9" in text(found, width, height).split("\n")[-2]) == (height > 8), "news are above the keys"
    assert found.is_over
    text(overview([]), width, height)


def test_eighty_columns_show_groups_rates_losses_and_round_trips():
    heading, first, second = text(overview()).split("\n")[1:4]
    assert heading.split() == ["NAME", "GROUPS", "IN/S", "OUT/S", "BYTES/S", "LOST", "UNREAD", "TRIP", "CPU"]
    assert first.split() == ["cam1", "*CAMERAS", "ROOM", "100", "5", "1M", "0", "0", "0.3", "ms", "-"]
    assert second.split() == ["cam2", "CAMERAS", "250", "5", "-", "7", "30", "-", "-"]


def test_an_empty_table_tells_the_reason():
    found = overview([])
    assert "'zyre doctor' finds the reason" in text(found)
    found.refusal = "10.0.0.7 was refused: " + "it needs the secret of its cluster, " * 5
    assert "secret" in text(found, 40).split("\n")[4]


def test_silence_is_shown_and_new_losses_and_exits_for_ten_seconds(monkeypatch):
    """Losses from before the first report are not new."""
    clock = Mock(return_value=100.0)
    monkeypatch.setattr("zyre.cli.top.observer.time", Mock(monotonic=clock))
    events = [Silent(NODES[0].uuid, "cam1"), Exit(NODES[1].uuid, "cam2", "left"), RecvTimeout(5.0)]
    node = Mock(peers=[NODES[0].peer], recv=Mock(side_effect=events), recv_nowait=Mock(side_effect=WouldBlock()))
    reports = [None, *(Vitals(losses={"lost": count}) for count in (7, 7, 8, 8, 8))]
    observer = Observer(node, Mock(vitals=Mock(side_effect=reports)))
    observer.wait(5.0)
    node.recv.assert_called_with(5.0)
    assert [observer.entries()[0].is_losing for _ in range(4)] == [False, False, False, True]
    for clock.return_value, is_losing, news in ((109.9, True, "cam2 is gone: left"), (110.0, False, "")):
        (shown,) = observer.entries()
        assert (shown.is_silent, shown.is_losing, observer.news) == (True, is_losing, news)


def test_numbers_are_short_and_have_units():
    assert [short(number) for number in (None, 0, 3.5, 99.96, 999.4)] == ["-", "0", "3.5", "100", "999"]
    assert [short(number) for number in (999.5, 999.6, 12_345, 2e15)] == ["1k", "1k", "12.3k", "2000T"]
    assert [size(number) for number in (None, 12, 1200)] == ["-", "12 B", "1.2 kB"]
    assert [duration(seconds) for seconds in (None, 0.0003, 0.012, 2)] == ["-", "0.3 ms", "12 ms", "2.0 s"]
    assert [duration(seconds) for seconds in (-0.5, 0.00995, 0.9995)] == ["-500 ms", "10 ms", "1.0 s"]


def test_keys_are_recognised_in_any_division():
    typed = "a\x1b[Aé\x1bOB\r\x7f\x1b[6~\x1b[200~/".encode()
    expected = ["a", "up", "é", "down", "enter", "backspace", "page down", "/"]
    for size_of_part in range(1, len(typed) + 1):
        parser = KeyParser()
        parts = [typed[at : at + size_of_part] for at in range(0, len(typed), size_of_part)]
        assert [key for part in parts for key in parser.feed(part)] == expected


def test_escape_is_a_key_when_nothing_follows():
    parser = KeyParser()
    assert parser.feed(b"\x1b") == []
    assert parser.is_waiting
    assert parser.flush() == ["escape"]
    assert parser.feed(b"\x1bq") == ["escape", "q"]


@pytest.mark.parametrize("width", [50, 80, 200])
def test_a_relay_is_named_at_every_width(width):
    cam1, cam2, hall = NODES
    links = (PeerLink(cam2.uuid, None, "relayed", 1, 2, 0, hall.uuid),)
    far = Entry(replace(cam1.peer, link="relayed", relay=hall.uuid), Vitals(links=links), relay="hall")
    assert "RELAYED" not in text(overview(), width)
    found = overview([far, cam2, hall])
    assert re.search(r"RELAYED BY *\n cam1 .* hall *\n cam2 .* - *\n", text(found, width))
    page = text(press(found, "enter"), width)
    assert "link relayed by hall" in " ".join(page.split())
    assert re.search(r"RELAYED BY *\n cam2 .* hall", page)
