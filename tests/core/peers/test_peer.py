import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import peer_id, peer_record
from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.sequence import SHORT_MODULUS, PeerSequence, missed_before
from zyre.endpoint import Endpoint


def test_the_first_number_is_1():
    assert peer_record().next_sequence() == 1


def test_our_count_wraps_from_65535_through_0():
    one = peer_record()
    one.sent = 65533
    assert [one.next_sequence() for _ in range(4)] == [65534, 65535, 0, 1]
    assert one.peer_sequence.wrapped


def test_our_count_wraps_from_65534_for_peers_with_the_short_modulus():
    one = peer_record()
    one.sent, one.peer_sequence = 65533, PeerSequence(SHORT_MODULUS)
    assert [one.next_sequence() for _ in range(3)] == [65534, 0, 1]


@pytest.mark.parametrize("proven", [0, SHORT_MODULUS])
@pytest.mark.parametrize("sent", [0, 1, 65533, 65534])
def test_a_sequence_number_taken_back_is_used_again(sent, proven):
    one = peer_record()
    one.peer_sequence = PeerSequence(proven)
    one.sent = sent if sent < (proven or 65536) else 0
    number = one.next_sequence()
    one.take_back_sequence()
    assert one.next_sequence() == number


@pytest.mark.parametrize(
    ("last", "sequence", "missed"),
    [
        (1, 2, 0),
        (1, 3, 1),
        (1, 10, 8),
        (65535, 0, 0),
        (65535, 1, 1),
        (65534, 0, 0),
        (65534, 1, 2),
        (5, 5, -1),
        (5, 4, -1),
        (5, 1, -1),
        (1, 65535, -1),
        (0, 0, -1),
    ],
)
def test_the_number_of_missing_messages(last, sequence, missed):
    one = peer_record()
    one.received = last
    assert missed_before(one, sequence) == missed
    assert one.received == sequence, "whatever came, its count is taken over"


@given(st.integers(0, 65535), st.integers(0, 65535))
def test_any_sequence_number_is_in_order_after_a_gap_or_backwards(last, sequence):
    """Invariant: the result is -1 or below half the range, and the next sequence number is expected afterwards."""
    one = peer_record()
    one.received = last
    assert -1 <= missed_before(one, sequence) < 32768
    assert missed_before(one, (sequence + 1) % 65536) == 0


def test_the_public_peer_is_cached_until_a_change():
    one = peer_record()
    assert one.to_public() is one.to_public()
    assert (one.to_public().address, one.to_public().found_by) == ("tcp://10.0.0.2:49152", "beacon")


@pytest.mark.parametrize(
    ("found_by", "moves"),
    [("beacon", [False, True, False]), ("remembered", [False, True, True]), ("connect", [False, False, False])],
)
def test_a_peer_that_has_not_answered_moves_to_another_port_or_from_a_remembered_host(found_by, moves):
    places = [Endpoint.parse(f"tcp://{place}") for place in ("10.0.0.2:5", "10.0.0.2:6", "10.0.0.3:6")]
    record = PeerRecord(peer_id(1), places[0], 1, found_by)
    assert list(map(record.has_moved_to, places)) == moves
    assert not record.is_misplaced(places[2], "10.0.0.3"), "only hearsay can be wrong"


@pytest.mark.parametrize(("now", "is_loop"), [(9.5, True), (10.0, False)])
def test_only_replacements_in_quick_succession_are_a_loop(peer, now, is_loop):
    peer.record.replacements, peer.record.entered_again_at = 2, 10.0
    successor = peer_record()
    successor.count_replacement(peer.record, now)
    assert (peer.record.replaced_often(now), successor.replacements) == (is_loop, 3 * is_loop)


def test_a_number_is_taken_back_across_the_wrap(peer):
    peer.record.sent = last = peer.record.peer_sequence.modulus(peer.record) - 1
    assert peer.record.next_sequence() == 0
    peer.record.take_back_sequence()
    assert peer.record.sent == last
