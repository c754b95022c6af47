import math
import pickle

import pytest
from hypothesis import given
from hypothesis import strategies as st

import zyre
from tests.support.nodes import expect, meeting
from zyre.errors import InvalidFrame
from zyre.events import Shout, Whisper, new_shout, new_whisper
from zyre.identity import PeerId
from zyre.payload import codec_of, encode_frames, encode_objects

PEER = PeerId(bytes(range(16)))
CODECS = ["json", "msgpack"]

values = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**63), 2**63) | st.floats(allow_nan=False, allow_infinity=False)
    | st.text(st.characters(exclude_categories=["Cs"])),
    lambda inner: st.lists(inner) | st.dictionaries(st.text(st.characters(exclude_categories=["Cs"])), inner),
    max_leaves=20,
)  # fmt: skip


def message(*frames):
    return new_whisper(PEER, "bob", frames)


@pytest.fixture(params=CODECS)
def codec(request):
    return str(request.param)


class TestRoundTrip:
    @pytest.mark.full
    def test_values_round_trip(self, codec):
        @given(values, values)
        def check(one, other):
            event = message(*encode_objects(codec, (one, other)))
            assert (event.decode(codec), event.decode(codec, 1)) == (one, other)

        check()

    def test_msgpack_carries_bytes(self):
        assert message(*encode_objects("msgpack", [{"b": b"\0\xff"}])).decode("msgpack") == {"b": b"\0\xff"}

    def test_json_is_plain_utf_8(self):
        assert encode_objects("json", [{"k": "é"}]) == ('{"k":"é"}'.encode(),)

    def test_custom_codec(self):
        class Repr:
            name = "repr"

            def encode(self, value):
                return repr(value).encode()

            def decode(self, frame):
                return frame.decode().strip("'")

        assert message(*encode_objects(Repr(), ["x"])).decode(Repr()) == "x"

    @pytest.mark.parametrize("make", [new_whisper, Whisper])
    def test_fast_constructor_creates_equal_events(self, make):
        assert make(PEER, "bob", (b"[1]",)).json() == [1]
        assert pickle.loads(pickle.dumps(make(PEER, "bob", (b"1",)))).json() == 1
        assert new_shout(PEER, "bob", "G", (b"1",)) == Shout(PEER, "bob", "G", (b"1",))


class TestRefusals:
    @pytest.mark.parametrize(
        "frame",
        [
            b"",
            b"{",
            b"NaN",
            b"[Infinity]",
            b"\xff",
            b"[" * 100_000,
            b"1" * 5000,
            b"\xef\xbb\xbf1",
            "1".encode("utf-16"),
        ],
    )
    def test_invalid_json_from_a_peer(self, frame):
        with pytest.raises(zyre.PayloadError) as caught:
            message(frame).json()
        assert (caught.value.codec, caught.value.frame, caught.value.peer) == ("json", 0, PEER)
        assert caught.value.why

    def test_any_bytes_decode_or_raise_payload_error(self, codec):
        @given(st.binary())
        def check(frame):
            try:
                message(frame).decode(codec)
            except zyre.PayloadError:
                pass

        check()

    @pytest.mark.parametrize("index", [1, -1])
    def test_missing_frame(self, index):
        with pytest.raises(zyre.PayloadError, match=r"has 1 frame$"):
            message(b"1").json(index)

    def test_deep_msgpack(self):
        with pytest.raises(zyre.PayloadError):
            message(b"\x91" * 1_000_000).decode("msgpack")

    @pytest.mark.parametrize("value", [{1, 2}, math.nan, {"x": math.inf}, "\ud800", object()])
    def test_values_that_json_cannot_encode(self, value):
        with pytest.raises(zyre.InvalidPayload) as caught:
            encode_objects("json", [1, value])
        assert (caught.value.codec, caught.value.index) == ("json", 1)

    @pytest.mark.parametrize("codec", ["pickle", object()])
    def test_unknown_codec(self, codec):
        with pytest.raises(zyre.InvalidConfig, match="codec"):
            codec_of(codec)


@pytest.mark.lan
def test_between_nodes(codec):
    with meeting("alice", "bob", groups=["G"]) as (alice, bob):
        assert alice.whisper(bob, {"a": [1, 2.5, None]}, "two", codec=codec)
        event = expect(bob, Whisper)
        assert (event.decode(codec), event.decode(codec, 1)) == ({"a": [1, 2.5, None]}, "two")
        assert alice.shout("G", [1], codec=codec) == 1
        assert expect(bob, Shout).decode(codec) == [1]


def test_bytes_are_passed_on_untouched():
    frames = (b"a", b"")
    assert encode_frames(frames) is frames


def test_text_and_views_become_bytes():
    assert encode_frames(("é", bytearray(b"b"), memoryview(b"c"), b"d")) == ("é".encode(), b"b", b"c", b"d")


def test_file_system_text_keeps_its_bytes():
    assert encode_frames((b"caf\xe9".decode("utf-8", "surrogateescape"),)) == (b"caf\xe9",)


@pytest.mark.parametrize("value", [1, None, {"a"}, ["x"]])
def test_invalid_frames_are_refused_with_their_index(value):
    with pytest.raises(InvalidFrame) as caught:
        encode_frames((b"first", value))
    assert (caught.value.index, caught.value.value) == (1, value)
