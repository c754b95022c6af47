"""Sessions of pages, in virtual time."""

import json

import pytest

from tests.web.fakes import BEN, EVE, GATEWAY, FakeGuest, Rig, enter, peer, shout, whisper
from zyre.errors import DecodeError
from zyre.events import Exit, Gap, Join, Leave, ReliableShout, ReliableWhisper, Updated
from zyre.identity import PeerId
from zyre.requests.wire import (
    Answer,
    Ask,
    Fault,
    Reason,
    decode,
    encode_answer,
    encode_ask,
    encode_cancel,
    encode_fault,
)
from zyre.web.limits import WebLimits


def texts(frames):
    return [frame["content"][0] for frame in frames if frame["type"] == "shout"]


def ready(**options):
    rig = Rig(**options)
    rig.connect()
    rig.read()
    return rig


@pytest.fixture(autouse=True)
def with_the_ids_of_the_page(monkeypatch):
    monkeypatch.setattr("zyre.guests.peer_calls._mask_of", lambda life: 0)


@pytest.fixture
def rig():
    return ready()


# -- what a page sees --------------------------------------------------------------------------------------------------


def test_a_new_page_gets_the_gateway_and_the_peers_in_its_groups():
    rig = Rig()
    assert rig.connect()["fresh"]
    assert [(frame["name"], frame["groups"]) for frame in rig.read()] == [("teacher", []), ("Ben", ["CLASS"])]


def test_a_page_sees_nothing_of_a_peer_that_is_excluded_from_its_group():
    rig = Rig(excluded=[("CLASS", BEN)])
    rig.connect()
    rig.session.on_event(Join(BEN, "Ben", "CLASS"))
    rig.session.on_event(shout("for the other computer's guests"))
    assert [frame["name"] for frame in rig.read()] == ["teacher"]


def test_a_peer_appears_when_it_joins_a_group_of_the_link_and_not_before(rig):
    for event in (enter(EVE, "Eve", "SECRET"), Join(BEN, "Ben", "OTHER"), Leave(BEN, "Ben", "SECRET")):
        rig.session.on_event(event)
    assert rig.read() == []
    rig.guest.peers = FakeGuest(peer(EVE, "Eve", "CLASS")).peers
    for kind in (Join, Join, Leave, Join):
        rig.session.on_event(kind(EVE, "Eve", "CLASS"))
    rig.session.on_event(Exit(EVE, "Eve", "left"))
    assert [frame["type"] for frame in rig.read()] == ["enter", "leave", "join", "exit"]


def test_a_peer_that_returns_with_another_name_is_shown_with_it(rig):
    for name in ("Eve", "Eva"):
        rig.session.on_event(enter(EVE, name, "CLASS"))
        rig.session.on_event(Exit(EVE, name, "left"))
    assert [frame["name"] for frame in rig.read()] == ["Eve", "Eve", "Eva", "Eva"]


def test_messages_that_are_not_text_are_binary_frames(rig):
    rig.session.on_event(whisper(b"\xff\x00", b"text"))
    frame = rig.session.next_frame(rig.now)
    assert isinstance(frame, bytes)
    length = int.from_bytes(frame[:4], "big")
    assert json.loads(frame[4 : 4 + length])["sizes"] == [2, 4]
    assert frame[4 + length :] == b"\xff\x00text"


def binary(head, content):
    """A binary frame of a page."""
    return len(head).to_bytes(4, "big") + head.encode() + content


def test_a_page_sends_up_to_64_frames_of_bytes_or_text(rig):
    head = json.dumps({"type": "shout", "group": "CLASS", "sizes": [2, *[0] * 62, 4]})
    rig.session.receive(binary(head, b"\xff\x00text"), rig.now)
    rig.send("shout", group="CLASS", content=["x"] * 64)
    assert [call[2:] for call in rig.guest.calls] == [(b"\xff\x00", *[b""] * 62, b"text"), (b"x",) * 64]


def test_a_page_learns_new_headers_of_the_peers_that_it_sees(rig):
    for uuid in (BEN, EVE):
        rig.session.on_event(Updated(uuid, "name", {"color": "red"}, frozenset()))
    assert [(frame["type"], frame["peer"]) for frame in rig.read()] == [("updated", BEN)]


def test_messages_of_all_sending_modes_are_shouts_and_whispers_in_a_page(rig):
    rig.session.on_event(ReliableShout(BEN, "Ben", "CLASS", (b"a",), 1))
    rig.session.on_event(ReliableWhisper(BEN, "Ben", (b"b",), 2))
    assert [(frame["type"], frame["content"]) for frame in rig.read()] == [("shout", ["a"]), ("whisper", ["b"])]


# -- pages that sleep --------------------------------------------------------------------------------------------------


def test_a_page_disconnected_before_its_first_frame_loses_nothing():
    rig = Rig()
    rig.connect()
    rig.session.disconnect(rig.now)
    rig.session.on_event(shout("early"))
    assert not rig.connect()["fresh"]
    assert texts(rig.read()) == ["early"]


@pytest.mark.parametrize(("last_frame", "seconds"), [("ack", 120), ("bye", 5)])
def test_a_session_ends_two_minutes_after_its_page_was_lost_and_soon_after_it_was_closed(rig, last_frame, seconds):
    rig.send(last_frame, seen=0)
    rig.session.disconnect(rig.now)
    assert [rig.session.is_over(rig.now + later) for later in (seconds - 0.1, seconds)] == [False, True]


def test_a_page_that_was_loaded_again_gets_the_whole_state(rig):
    rig.send("shout", group="CLASS", content=["x"])
    rig.session.disconnect(rig.now)
    rig.session.on_event(shout("meanwhile"))
    welcome = rig.connect("another load")
    assert (welcome["fresh"], welcome["got"]) == (True, 0)
    assert [frame["type"] for frame in rig.read()] == ["enter", "enter", "shout"]


def test_an_idle_page_hears_something_every_ten_seconds(rig):
    rig.now += 9
    assert rig.read() == []
    rig.now += 1
    assert rig.read() == [{"type": "ack", "got": 0}]


# -- slow pages --------------------------------------------------------------------------------------------------------

SMALL = WebLimits(waiting=10_000, window=2_000)


def test_a_slow_page_loses_the_oldest_messages_and_is_told_how_many():
    rig = ready(limits=SMALL)
    for number in range(1000):
        rig.session.on_event(shout(str(number)))
    gap, *got = rig.read_all()
    assert gap["type"] == "gap"
    assert texts(got) == [str(number) for number in range(gap["missed"], 1000)]


def gaps_and_texts(frames):
    return [
        frame if frame["type"] == "gap" else frame["content"][0]
        for frame in frames
        if frame["type"] in ("gap", "shout")
    ]


def test_a_page_learns_the_sender_and_group_of_the_messages_that_it_was_too_slow_for():
    rig = ready(limits=SMALL)
    for number in range(200):
        rig.session.on_event(shout(str(number)))
        rig.session.on_event(whisper(b"hi"))
    shouts, whispers, *got = rig.read_all()
    assert shouts == {"type": "gap", "missed": 200 - len(texts(got)), "peer": BEN, "name": "Ben", "group": "CLASS"}
    assert whispers == {"type": "gap", "missed": 200 - len(got) + len(texts(got)), "peer": BEN, "name": "Ben"}


def test_a_loss_before_the_gateway_reaches_the_page_at_its_place_if_it_concerns_the_page(rig):
    rig.session.on_event(shout("before"))
    rig.session.on_event(Gap(BEN, "Ben", 5, (("CLASS", 2), ("OTHER", 3))))
    rig.session.on_event(Gap(EVE, "Eve", 1, (("*", 1),)))
    rig.session.on_event(shout("after"))
    gap = {"type": "gap", "missed": 2, "peer": BEN, "name": "Ben", "group": "CLASS"}
    assert gaps_and_texts(rig.read()) == ["before", gap, "after"]


def test_messages_that_were_on_their_way_count_if_an_overrun_session_begins_again():
    rig = ready(limits=SMALL)
    rig.session.on_event(shout("on its way"))
    assert rig.session.next_frame(rig.now)
    for number in range(1000):
        rig.session.on_event(Updated(BEN, "Ben", {"count": str(number)}, frozenset()))
    assert rig.connect()["fresh"]
    assert [gap["missed"] for gap in gaps_and_texts(rig.read_all())] == [1]


def test_a_page_that_has_lost_its_session_gets_a_gap_of_unknown_size():
    rig = Rig()
    rig.session.connect("the page", 17, rig.now)
    assert gaps_and_texts(rig.read()) == [{"type": "gap", "missed": 0, "group": "*"}]


def test_a_large_message_and_several_large_answers_and_requests_reach_a_slow_page():
    rig = ready(limits=SMALL)
    rig.session.on_event(shout("x" * 20_000))
    assert texts(rig.read_all()) == ["x" * 20_000]
    for id in range(5):
        ask(rig, id)
    for id in range(5):
        rig.session.on_event(whisper(encode_answer(id), b"y" * 20_000, sender=GATEWAY))
        rig.session.on_event(whisper(encode_ask(Ask(id, 5.0, "show")), b"z" * 20_000))
    assert not rig.session.is_overrun
    got = [(frame["type"], frame["content"]) for frame in rig.read_all() if frame["type"] != "ack"]
    assert got == [("answer", ["y" * 20_000]), ("request", ["z" * 20_000])] * 5


def test_a_page_that_reads_no_answers_cannot_ask_for_more():
    rig = ready(limits=WebLimits(window=1, requests=3))
    for id in range(3):
        ask(rig, id)
        rig.session.on_event(whisper(encode_answer(id), b"y", sender=GATEWAY))
    rig.send("request", id=7, peer="teacher", service="score", content=["now"])
    assert rig.guest.calls == []
    rig.read_all()
    ask(rig)


def test_a_page_that_confirms_nothing_gets_no_more_than_the_window():
    rig = ready(limits=SMALL)
    for number in range(50):
        rig.session.on_event(shout(str(number)))
    frames = []
    while (frame := rig.session.next_frame(rig.now)) is not None:
        frames.append(frame)
    assert SMALL.window - 500 < sum(map(len, frames)) < SMALL.window + 200  # less what the page got at first


def test_of_a_group_of_states_a_slow_page_gets_the_newest_of_each_sender():
    rig = ready(limits=SMALL, latest=("CLASS",))
    for number in range(1000):
        rig.session.on_event(shout(f"ben {number}"))
        rig.session.on_event(shout(f"eve {number}", EVE))
    assert [frame.get("content") for frame in rig.read()] == [["ben 999"], ["eve 999"]], "and no gap"


def test_a_page_that_misses_changes_of_peers_gets_the_whole_state():
    rig = ready(limits=SMALL)
    for number in range(1000):
        rig.session.on_event(enter(PeerId(f"{number:032}"), "many", "CLASS"))
    assert rig.session.is_overrun
    assert rig.connect()["fresh"]
    assert [frame["type"] for frame in rig.read()] == ["enter", "enter"]
    assert not rig.session.is_overrun


# -- rights and limits -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("frame", "reason"),
    [
        ({"type": "shout", "group": "SECRET", "content": ["x"]}, "does not include the group 'SECRET'"),
        ({"type": "join", "group": "SECRET"}, "does not include"),
        ({"type": "whisper", "peer": EVE, "content": ["x"]}, "no peer called"),
        ({"type": "whisper", "peer": "Eve", "content": ["x"]}, "no peer called"),
        ({"type": "header", "name": "X-ZYRE-EXT-2", "value": "x"}, "belong to zyre itself"),
        ({"type": "shout", "content": ["x"]}, "has no text 'group'"),
        ({"type": "shout", "group": "CLASS", "content": ["ZYC\x01forged"]}, "begins like a message of zyre"),
        ({"type": "shout", "group": "CLASS", "content": ["x" * 70_000]}, "use an upload"),
    ],
)
def test_a_page_has_only_the_rights_of_its_link(rig, frame, reason):
    rig.send(**frame)
    refused, ack = rig.read()
    assert (refused["type"], refused["what"], ack["got"]) == ("refused", frame["type"], 1)
    assert reason in refused["why"]
    assert rig.guest.calls == []


def test_a_read_only_page_sends_nothing():
    rig = ready(read_only=True)
    rig.send("shout", group="CLASS", content=["x"])
    rig.send("request", id=1, peer="teacher", service="delete")
    refused, answer, _ = rig.read()
    assert refused["why"] == answer["error"] == "this link is read-only"
    assert rig.guest.calls == []


def test_the_number_of_groups_is_limited():
    rig = ready(limits=WebLimits(groups=1))
    rig.send("join", group="CLASS")
    assert "at most 1 groups" in rig.read()[0]["why"]
    assert rig.guest.calls == []


def test_a_page_sends_by_name_and_to_its_groups(rig):
    rig.send("whisper", peer="Ben", content=["hello", "more"])
    rig.send("shout", group="CLASS", content=["all"])
    rig.send("header", name="color", value="red")
    assert rig.guest.calls == [
        ("whisper", BEN, b"hello", b"more"),
        ("shout", "CLASS", b"all"),
        ("header", "color", "red"),
    ]
    rig.guest.accepts = False
    rig.send("whisper", peer=BEN)
    assert [frame.get("why") for frame in rig.read()] == [f"'{BEN}' is not here, or reads too slowly", None]


def test_a_page_that_sends_too_much_has_to_wait(rig):
    for _ in range(40):
        assert rig.session.pause(rig.now) == 0
        rig.send("shout", group="CLASS", content=["x"])
    assert rig.session.pause(rig.now) == pytest.approx(1 / 20)
    rig.now += 1 / 20
    assert rig.session.pause(rig.now) == pytest.approx(0, abs=1e-9)


@pytest.mark.parametrize(
    "frame",
    [
        *("", "[]", "{}", '{"type":"dance"}', '{"type":"ack","seen":99}', b"\0", b"\0\0\0\xff{"),
        *(json.dumps({"type": "shout", "group": "CLASS", "content": wrong}) for wrong in ("x", [1], [""] * 65)),
        *(
            binary(f'{{"type":"shout","group":"CLASS","sizes":{sizes}}}', b"xyz")
            for sizes in ("3", "[2]", "[4]", "[4,-1]", "[true,2]", [0] * 64 + [3])
        ),
    ],
)
def test_a_page_that_breaks_the_protocol_is_reported(frame):
    with pytest.raises(DecodeError):
        ready().session.receive(frame, 0)


# -- requests ----------------------------------------------------------------------------------------------------------


def ask(rig, id=7):
    rig.send("request", id=id, peer="teacher", service="score", content=["now"])
    kind, target, frame, content = rig.guest.calls.pop()
    assert (kind, target, content) == ("whisper", GATEWAY, b"now")
    assert decode(frame) == Ask(id, 10.0, "score")


def test_a_page_gets_the_answer_to_its_request(rig):
    ask(rig)
    rig.session.on_event(whisper(encode_answer(7), b"3:1", sender=BEN))  # not the one that was asked
    rig.session.on_event(whisper(encode_answer(7), b"3:2", sender=GATEWAY))
    assert [frame["content"] for frame in rig.read() if frame["type"] == "answer"] == [["3:2"]]


@pytest.mark.parametrize(
    ("end", "error"),
    [
        (lambda rig: rig.session.on_event(Exit(GATEWAY, "teacher", "left")), "the peer has left"),
        (lambda rig: rig.session.on_time(rig.now + 10), "no answer in time"),
        (
            lambda rig: rig.session.on_event(whisper(encode_fault(Fault(7, Reason.UNKNOWN)), sender=GATEWAY)),
            "Ben offers no such service",
        ),
    ],
)
def test_a_request_without_answer_fails(rig, end, error):
    ask(rig)
    rig.session.on_time(rig.now + 9.9)
    end(rig)
    assert error in [frame.get("error") for frame in rig.read()]


def test_a_peer_gets_the_answer_of_a_page(rig):
    rig.session.on_event(whisper(encode_ask(Ask(9, 5.0, "color")), b"now"))
    (request,) = rig.read()
    assert (request["service"], request["content"], request["name"]) == ("color", ["now"], "Ben")
    for unrelated in (Exit(EVE, "Eve", "left"), whisper(encode_cancel(8)), whisper(encode_cancel(9), sender=EVE)):
        rig.session.on_event(unrelated)
    rig.send("answer", id=request["id"], content=["red"])
    rig.send("answer", id=request["id"], content=["twice"])
    ((_, target, frame, content),) = rig.guest.calls
    assert (target, decode(frame), content) == (BEN, Answer(9), b"red")


def test_a_page_cannot_wait_longer_than_an_hour(rig):
    rig.session.receive('{"type":"request","id":7,"peer":"teacher","service":"score","timeout":1%s}' % ("0" * 400), 0)
    assert decode(rig.guest.calls[0][2]) == Ask(7, 3600.0, "score")


def test_a_page_without_the_service_says_so(rig):
    rig.session.on_event(whisper(encode_ask(Ask(9, 5.0, "color"))))
    rig.send("answer", id=rig.read()[0]["id"], error="")
    assert decode(rig.guest.calls[0][2]).reason == Reason.UNKNOWN
