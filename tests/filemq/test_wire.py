"""The codec writes and reads the layout of the C implementation."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zyre.errors import DecodeError
from zyre.filemq import wire
from zyre.filemq.wire import Cheezburger, Icanhaz, Nom, Refusal, decode, encode

#: Frames as the C implementation sends them.
FRAMES = {
    "aaa30106464 94c454d510002": wire.OHAI,
    "aaa304": wire.OHAI_OK,
    "aaa306": wire.ICANHAZ_OK,
    "aaa309": wire.HUGZ,
    "aaa30a": wire.HUGZ_OK,
    "aaa30b": wire.KTHXBAI,
    "aaa307 00000000004c4b40 0000000000000000": Nom(5_000_000),
    "aaa305 00000001 2f 00000000 00000000": Icanhaz("/"),
    "aaa308 0000000000000000 01 0000000b 2f726f6f742f612e747874 0000000000000000 00 00000000 00000005 68656c6c6f":
        Cheezburger(0, "/root/a.txt", chunk=b"hello"),
    "aaa308 0000000000000001 01 0000000b 2f726f6f742f612e747874 0000000000000005 01 00000000 00000000":
        Cheezburger(1, "/root/a.txt", 5, eof=True),
    "aaa308 0000000000000002 02 0000000b 2f726f6f742f612e747874 0000000000000005 00 00000000 00000000":
        Cheezburger(2, "/root/a.txt", 5, deleted=True),
    "aaa381 00": Refusal(),
    "aaa380 02 6e6f": Refusal("no", access=True),
}  # fmt: skip

texts = st.text(st.characters(codec="utf-8"), max_size=40)
numbers = st.integers(0, 2**64 - 1)
dictionaries = st.dictionaries(texts, texts, max_size=4)
messages = st.one_of(
    st.sampled_from([wire.OHAI, wire.OHAI_OK, wire.ICANHAZ_OK, wire.HUGZ, wire.HUGZ_OK, wire.KTHXBAI]),
    st.builds(Icanhaz, texts, dictionaries, dictionaries),
    st.builds(Nom, numbers, numbers),
    st.builds(Refusal, texts, st.booleans()),
    st.builds(Cheezburger, numbers, texts, numbers, st.booleans(), st.binary(max_size=99), dictionaries, st.booleans()),
)


@pytest.mark.parametrize(("frame", "message"), FRAMES.items())
def test_frames_of_the_c_implementation(frame, message):
    assert decode(bytes.fromhex(frame.replace(" ", ""))) == message
    assert encode(message).hex() == frame.replace(" ", "")


@pytest.mark.slow
@given(messages)
def test_every_message_survives(message):
    assert decode(encode(message)) == message


@given(messages, st.data())
def test_a_truncated_frame_is_refused(message, data):
    frame = encode(message)
    with pytest.raises(DecodeError):
        decode(frame[: data.draw(st.integers(0, len(frame) - 1))])


@given(st.binary(max_size=200))
def test_any_bytes_are_a_message_or_refused(noise):
    for frame in (noise, b"\xaa\xa3" + noise, b"\xaa\xa3\x08" + noise):
        try:
            decode(frame)
        except DecodeError:
            pass


@pytest.mark.parametrize("frame", ["aaa302", "aaa30106464 94c454d510001", "aaa3010446494c45 0002", "aaa0090102"])
def test_other_versions_and_protocols_are_refused(frame):
    with pytest.raises(DecodeError):
        decode(bytes.fromhex(frame.replace(" ", "")))


def test_names_in_an_old_encoding_stay_different():
    frame = encode(Cheezburger(0, "/caf?"))
    assert [decode(frame.replace(b"?", byte)).filename for byte in (b"\xe8", b"\xe9")] == ["/caf%E8", "/caf%E9"]
