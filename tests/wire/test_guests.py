import pytest

from zyre.errors import DecodeError
from zyre.wire import guests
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


@pytest.mark.parametrize("message", [guests.RelayedWhisper(A, B, 7), guests.RelayedShout(A, "G", 7, 9)])
def test_a_relayed_message_keeps_its_numbers_and_is_followed_by_content(message):
    frames = (*guests.encode(message), b"content")
    assert guests.decode(frames) == message
    assert guests.frames_before_content(frames[1:]) == 1


def test_a_shout_may_end_before_its_edition():
    mark, fields = guests.encode(guests.RelayedShout(A, "G", 7, 9))
    assert guests.decode((mark, fields[:-8])) == guests.RelayedShout(A, "G", 7)


def test_the_description_of_a_guest_may_be_as_long_as_the_limit():
    frame = guests.GUEST.encode(guests.GuestState(A, 1, "Mia", {}, ()))
    assert guests.decode_guest(frame, len(frame)).name == "Mia"
    with pytest.raises(DecodeError, match="limit"):
        guests.decode_guest(frame, len(frame) - 1)


def test_a_guest_is_far_behind_a_trunk_or_a_broker():
    kinds = {guests.ROUTE_HEADER: "a"}, {guests.NO_NODE_HEADER: guests.BROKER}, {guests.NO_NODE_HEADER: "page"}
    assert list(map(guests.is_far, kinds)) == [True, True, False]
