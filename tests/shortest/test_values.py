"""NumPy's numbers and emoji mean the same for readers that have only JSON."""

import json
import re
from datetime import date

import pytest

import zyre
from tests.support.nodes import drain
from zyre.conversion.arrays.plain import plain_frames
from zyre.payload import encode_frames, encode_objects
from zyre.wire.guests import ALONE

numpy = pytest.importorskip("numpy")

NUMBERS = {"mean": numpy.float64(1.5), "low": numpy.float32(0.25), "all": [numpy.uint8(3), numpy.bool_(True)]}
PLAIN = '{"mean":1.5,"low":0.25,"all":[3,true]}'


def test_pages_devices_and_the_codec_get_plain_numbers():
    assert list(plain_frames(encode_frames((NUMBERS, b"raw")))) == [PLAIN.encode(), b"raw"]
    assert encode_objects("json", [NUMBERS]) == (PLAIN.encode(),)


@pytest.mark.parametrize("more", [numpy.zeros(1), b"bytes", numpy.float32("nan"), numpy.complex64(1)])
def test_a_frame_with_more_than_json_stays_as_it_is(more):
    frames = encode_frames(({**NUMBERS, "more": more},))
    assert tuple(plain_frames(frames)) == frames


def test_a_state_takes_the_numbers(lan):
    state = lan.node("sensor").state("G")
    state["reading"] = NUMBERS
    state.counter("sum").add(numpy.int64(2))
    assert (state["reading"], state.counter("sum").value) == (json.loads(PLAIN), 2)


@pytest.mark.parametrize("text", ["\U0001f321", "\\ud83c \U0001f321"])
def test_an_emoji_is_not_divided(text):
    (frame,) = encode_frames(({"text": text},))
    assert "\U0001f321" in frame.decode()
    assert json.loads(frame) == {"text": text}


ODD = {
    "nan at ['t']": {"t": float("nan")},
    "inf at ['all'][1]": {"all": [1, numpy.float32("inf")]},
    "the key 7 at ['rooms']": {"rooms": {7: "hall"}},
    "type date at ['day']": {"day": date(2026, 1, 1)},
}
SENDS = {
    "whisper": lambda node, value: node.whisper("bulb", value),
    "whisper_nowait": lambda node, value: node.whisper_nowait("bulb", value),
    "shout": lambda node, value: node.shout("G", value),
    "shout_nowait": lambda node, value: node.shout_nowait("G", value),
    "reliable shout": lambda node, value: node.shout("G", value, mode="reliable"),
    "request": lambda node, value: node.request("bulb", "set", value),
    "ask": lambda node, value: node.ask("G", "set", value),
}


@pytest.fixture
def sender(lan):
    sender = lan.node("sender")
    guests = lan.node("host", groups=["G"]).guests
    guests._json_mark = ALONE  # as in ``zyre devices``
    guests._add("bulb", None, {"watts": "7"}, ["G"], None, is_device=True)
    lan.run_for(3)
    assert sender.peers["bulb"].headers == {"watts": "7"}
    return sender


@pytest.mark.parametrize("send", SENDS)
def test_the_error_names_a_value_that_a_device_cannot_read(sender, send):
    for named, value in ODD.items():
        with pytest.raises(zyre.InvalidPayload, match=re.escape(f"{named}, and 'bulb' reads only JSON")):
            SENDS[send](sender, value)
    assert sender.whisper("bulb", NUMBERS)


def test_other_receivers_get_such_a_dict_and_the_sender_warns_once(lan, sender, caplog):
    display = lan.node("display", groups=["G"])
    lan.run_for(3)
    for _ in range(2):
        sender.shout("G", {7: "hall"})
        assert sender.whisper("bulb", {"image": b"bytes"})
    lan.run_for(1)
    assert [event.unpack() for event in drain(display) if isinstance(event, zyre.Shout)] == 2 * [{7: "hall"}]
    assert [("the key 7" in message, "['image']" in message) for message in caplog.messages] == [(1, 0), (0, 1)]


def test_a_member_that_is_cut_off_gets_such_a_dict_later(lan, sender):
    display = lan.node("display", groups=["G"])
    lan.run_for(3)
    lan.unplug(display, 45)
    lan.run_until(lambda: "display" not in sender.peers)
    sender.shout("G", {7: "hall"}, mode="reliable")
    lan.run_for(50)
    assert [event.unpack() for event in drain(display) if isinstance(event, zyre.Shout)] == [{7: "hall"}]


def test_a_guest_in_python_reads_all_values(lan):
    node, events = lan.node("node"), []
    node.whisper(node.guests.add("Mia", on_event=events.append).uuid, {7: "hall"})
    lan.run_for(1)
    assert events[-1].unpack() == {7: "hall"}


def test_a_program_that_serves_pages_gets_such_a_dict(lan):
    sender, server = lan.node("sender"), lan.node("server", groups=["G"])
    server.guests._add("Mia", None, None, ["G"], None)
    lan.run_for(3)
    sender.shout("G", {7: "hall"})
    lan.run_for(1)
    assert drain(server)[-1].unpack() == {7: "hall"}


ROUTES = {
    **SENDS,
    "codec": lambda node, value: node.shout("G", value, codec="json"),
    "whisper_many": lambda node, value: node.whisper_many("bulb", [value]),
    "shout_many": lambda node, value: node.shout_many("G", [value]),
}


@pytest.mark.parametrize("route", ["whisper_many", "shout_many"])
def test_many_messages_are_checked_like_one(sender, route):
    with pytest.raises(zyre.InvalidPayload, match="nan at"):
        ROUTES[route](sender, {"t": float("nan")})
