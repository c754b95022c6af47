"""The modulus of a peer's sequence numbers: the evidence for it, and its use."""

import pytest

from zyre.core.peers.peer import PeerRecord
from zyre.core.peers.sequence import MODULUS, NOTHING_KNOWN, SHORT_MODULUS, PeerSequence, is_version_4, missed_before
from zyre.endpoint import Endpoint
from zyre.identity import PeerId

RANDOM = PeerId("58F95CBC6B7F466353D96F03D9E588F7"[:12] + "4663" + "93D96F03D9E588F7")
PLAIN = PeerId("58F95CBC6B7FC66353D96F03D9E588F7")
LOW, HIGH = 40000, 49152


def record(identity=PLAIN, name="chosen", port=HIGH, protocol=0, odd=False):
    made = PeerRecord(identity, Endpoint("tcp", "10.0.0.2", port), 1, "beacon")
    made.name, made.protocol, made.peer_sequence = name, protocol, PeerSequence(odd_source=odd)
    return made


def modulus(made):
    return made.peer_sequence.modulus(made)


@pytest.mark.parametrize(
    ("identity", "version_4"),
    [
        (RANDOM, True),
        (PLAIN, False),
        (PeerId("0" * 12 + "4" + "0" * 3 + "B" + "0" * 15), True),
        (PeerId("4" * 32), False),
    ],
)
def test_version_4_uuids_are_recognised(identity, version_4):
    assert is_version_4(identity) is version_4


@pytest.mark.parametrize(
    ("made", "expected"),
    [
        pytest.param(record(PLAIN), MODULUS, id="a UUID of no version is libzyre's"),
        pytest.param(record(RANDOM), MODULUS, id="libzyre with libuuid: high port, beacons from the beacon port"),
        pytest.param(record(RANDOM, RANDOM[:6]), MODULUS, id="libzyre's default name, in upper case"),
        pytest.param(record(RANDOM, RANDOM[:6].lower()), SHORT_MODULUS, id="zeromq-pyre's default name"),
        pytest.param(record(RANDOM, RANDOM[:12].lower()), SHORT_MODULUS, id="zyre.js's default name"),
        pytest.param(record(RANDOM, port=LOW), SHORT_MODULUS, id="zeromq-pyre with a chosen name: a low port"),
        pytest.param(record(RANDOM, odd=True), SHORT_MODULUS, id="zyre.js with a chosen name: beacons from any port"),
        pytest.param(record(PLAIN, port=LOW, odd=True), MODULUS, id="ports mean nothing without version 4"),
        pytest.param(record(RANDOM, RANDOM[:6].lower(), protocol=2), MODULUS, id="zyre counts as the RFC says"),
        pytest.param(record(RANDOM, port=LOW, protocol=1), MODULUS, id="so does zyre with another protocol"),
        pytest.param(
            record(PeerId("123456" + RANDOM[6:]), "123456", odd=False), MODULUS, id="digits alone have no case"
        ),
    ],
)
def test_the_modulus_that_the_evidence_suggests(made, expected):
    assert modulus(made) == expected


def test_a_proven_modulus_overrides_the_evidence():
    made = record(PLAIN)
    made.peer_sequence = made.peer_sequence.learn(proven=SHORT_MODULUS)
    assert modulus(made) == SHORT_MODULUS


def test_a_wrap_after_65534_proves_the_short_modulus():
    made = record(PLAIN)
    made.received = 65534
    assert missed_before(made, 0) == 0
    assert made.peer_sequence.proven == SHORT_MODULUS


def test_a_wrap_after_65535_proves_nothing_and_is_no_gap():
    made = record(PLAIN)
    made.received = 65534
    assert [missed_before(made, sequence) for sequence in (65535, 0, 1)] == [0, 0, 0]
    assert made.peer_sequence.proven == 0


def test_a_peer_that_enters_again_after_our_wrap_gets_the_other_modulus():
    before, now, again = record(PLAIN), record(PLAIN), record(PLAIN)
    before.peer_sequence = before.peer_sequence.learn(wrapped=True)
    now.peer_sequence = before.peer_sequence.for_next_connection(before)
    assert modulus(now) == SHORT_MODULUS
    now.peer_sequence = now.peer_sequence.learn(wrapped=True)
    again.peer_sequence = now.peer_sequence.for_next_connection(now)
    assert modulus(again) == MODULUS, "and if that was wrong as well, back"


def test_a_peer_that_enters_again_without_a_wrap_keeps_its_modulus():
    before = record(PLAIN)
    before.peer_sequence = known = before.peer_sequence.learn(proven=SHORT_MODULUS, odd_source=True)
    assert before.peer_sequence.for_next_connection(before) == known == PeerSequence(SHORT_MODULUS, odd_source=True)


def test_new_evidence_keeps_the_old():
    assert NOTHING_KNOWN.learn(proven=SHORT_MODULUS).learn(wrapped=True) == PeerSequence(SHORT_MODULUS, wrapped=True)


@pytest.mark.parametrize("numbers", [(1, 4, 5, 65535, 1), (7, 8, 20)], ids=["repeats 1", "goes on elsewhere"])
def test_a_peer_that_numbers_all_its_messages_together_loses_nothing(numbers):
    """Regression test: each message that PyPI's zre had sent to another peer was reported as a gap."""
    made = record(RANDOM)
    made.received = 1
    assert [missed_before(made, number) for number in numbers] == [0] * len(numbers)


def test_a_shared_count_is_recognised_later_by_the_source_of_beacons():
    for name, odd, missed in (("chosen", True, 0), (RANDOM[:12].lower(), True, 3), ("chosen", False, 3)):
        made = record(RANDOM, name, odd=odd)
        made.received = 1
        assert [missed_before(made, number) for number in (2, 6)] == [0, missed]


def test_gaps_of_other_peers_are_counted():
    for made in (record(PLAIN), record(RANDOM, protocol=2)):
        made.received = 1
        assert [missed_before(made, number) for number in (4, 5)] == [2, 0]


def test_half_of_all_numbers_ahead_counts_as_behind_and_a_former_link_may_go_on():
    for sequence, missed in ((8, 0), (32769, 32767), (32770, -1)):
        made = record(protocol=2)
        made.received, made.previous_link_received = 1, 7
        assert missed_before(made, sequence) == missed
