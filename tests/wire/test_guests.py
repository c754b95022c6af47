import pytest

from zyre.errors import DecodeError
from zyre.wire.guests import (
    GUEST,
    Guests,
    GuestState,
    RelayedShout,
    RelayedWhisper,
    decode,
    decode_guest,
    encode,
)
from zyre.wire.services import is_service_message

A, B = bytes(range(16)), bytes(16)


@pytest.mark.parametrize("message", [Guests(1 << 40, 5, 7), RelayedWhisper(A, B), RelayedShout(A, "Gruppe ä")])
def test_messages_are_decoded_unchanged(message):
    frames = encode(message)
    assert is_service_message(frames)
    assert decode(frames) == message
    assert decode((frames[0], frames[1] + b"more")) == message
    for size in range(len(frames[1])):
        with pytest.raises(DecodeError):
            decode((frames[0], frames[1][:size]))


def test_later_versions_and_unknown_kinds_are_ignored():
    assert decode((b"", b"\x02\x01")) is None
    assert decode((b"", b"\x01\x63")) is None


def test_a_guest_is_decoded_unchanged():
    guest = GuestState(A, 1 << 60, "Mia", {"seat": "4", "": ""}, ("CLASS", "GAME"))
    frame = GUEST.encode(guest)
    assert decode_guest(frame, 1000) == guest
    with pytest.raises(DecodeError, match="limit is 10"):
        decode_guest(frame, 10)
