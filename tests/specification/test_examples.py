"""The layouts, example bytes and vectors of the manual are those of the code."""

import array
from enum import EnumType

import pytest

from tests.specification.bindings import BINDINGS, CONSTANTS
from tests.specification.manual import LAYOUTS, VECTORS, Mismatch, example, parse, rows
from zyre.conversion.arrays.unpacking import unpack
from zyre.core.beacon import beacon_of
from zyre.core.gossip import tuple_table
from zyre.core.overlay.entry import entries_of
from zyre.engine.security.signing import SigningKey
from zyre.identity import PeerId
from zyre.payload import encode_frames
from zyre.security import credential, direct_keys
from zyre.security.beacon_seal import BeaconSeal, SecretProof
from zyre.security.secret import ClusterKeys, cluster_keys
from zyre.state.replica import Replica
from zyre.wire import direct_offers, direct_stream, door, roster, state_sync
from zyre.wire.discovery import beacon_request, envelope, tail_notice

#: Layouts without a codec of their own. The tests below, and those with a raw peer, check their examples.
UNBOUND = {
    "NAMED-BEACON",
    "BEACON-REQUEST",
    "ARRAYS",
    "SERVICE",
    "CUSTOM",
    "GREETING",
    "SECURED-GREETING",
    "TAIL-NOTICE",
}


def first_frame(name):
    return LAYOUTS[name].examples[0][0]


def value_of(name):
    return BINDINGS[name].make(example(name))


def test_every_message_has_an_example_and_code():
    messages = {name for name in LAYOUTS if name.isupper()}
    assert messages == BINDINGS.keys() | UNBOUND
    assert all(map(example, messages))


@pytest.mark.parametrize("name", BINDINGS)
def test_layout_example_and_code_agree(name):
    make, encode, decode = BINDINGS[name]
    for frames in LAYOUTS[name].examples:
        value = make(parse(name, frames))
        assert encode(value) == frames
        assert decode(frames) == value


@pytest.mark.parametrize(
    "frames", [[first_frame("PROBE")[:-1]], [first_frame("PROBE") + b"\0"], [first_frame("ACK")], []]
)
def test_other_bytes_do_not_match_a_layout(frames):
    with pytest.raises(Mismatch):
        parse("PROBE", frames)


@pytest.mark.parametrize("name", [name for name, layout in LAYOUTS.items() if layout.constants])
def test_flags_and_values(name):
    documented, code = LAYOUTS[name].constants, CONSTANTS[name]
    names = code.__members__ if isinstance(code, EnumType) else documented
    assert documented == {name: getattr(code, name) for name in names}


def test_kinds_of_shared_memory():
    for number, name in (row[0].split() for row in rows("shared-memory.md", "Protocol")):
        assert getattr(direct_stream, name.strip("`")) == direct_stream.MEMORY | int(number)


def test_additions_to_beacons():
    plain, named, request = map(first_frame, ("BEACON", "NAMED-BEACON", "BEACON-REQUEST"))
    assert envelope.open_envelope(named) == (envelope.envelope_of("lab"), plain)
    fields = example("BEACON-REQUEST")
    addresses = tuple(".".join(map(str, address)) for address in (fields.source, fields.target))
    assert beacon_request.encode_request(plain, *addresses) == request
    assert beacon_request.read_request(request, plain) == addresses


def test_tail_notice():
    pair = tail_notice.pair_of(PeerId.parse("aa" * 16), 1, PeerId.parse("bb" * 16), 2)
    notice = tail_notice.TailNotice(tail_notice.tag_of(pair), tail_notice.tag_of(pair, "CHAT"), 7, 3)
    assert beacon_of(notice.to_uuid(), 0) == first_frame("TAIL-NOTICE")
    assert tail_notice.read_notice(notice.to_uuid()) == notice


def test_arrays():
    assert encode_frames((array.array("H", [1, 2, 3]),)) == (first_frame("ARRAYS"),)
    assert unpack(memoryview(first_frame("ARRAYS")), True).tolist() == [1, 2, 3]


def test_digests_of_groups_and_headers():
    tell = example("TELL")
    assert example("CHECK").digest == state_sync.digest_of(tell.groups, tell.headers)
    assert example("CHANGE").digest == state_sync.digest_of((), tell.headers)


def test_digests_of_a_state():
    replica, (_, changes) = Replica(1, "bob"), value_of("STATE-CHANGES")
    replica.merge(changes)
    assert (replica.digest, replica.digests()) == (changes.digest, example("STATE-LISTING").digests)


def test_hashes_and_escapes_of_an_entry():
    (entry,) = entries_of([first_frame("ENTRY")], frozenset())
    assert entry.digest.to_bytes(8) == VECTORS["digest of entry"]
    assert b"".join(place.to_bytes(4) for place in entry.places) == VECTORS["places in rings"]
    assert roster.encode_member(value_of("ENTRY")._replace(shouts=0x1B0A)).endswith(bytes.fromhex("1b31 1b32"))


def test_bucket_and_sum_of_a_tuple():
    (item,) = value_of("TUPLES")
    assert value_of("LISTING").buckets == {tuple_table.bucket_of(item.key)}
    assert tuple_table._sum_of(item.key, item.stamp).to_bytes(8) == VECTORS["sum of the tuple above"]


def test_the_trial_of_a_door():
    question, answer = door.trial_words(value_of("CALL").token, of_last=True)
    assert bytes.fromhex(question) + answer == VECTORS["trial of the last node"]


def test_keys_from_a_secret():
    for keys in (cluster_keys(" correct horse\n"), ClusterKeys(VECTORS["root"])):
        assert (keys.beacon, keys.member) == (VECTORS["beacon"], VECTORS["member"])
        assert keys.place("tcp:49152") == VECTORS["place tcp:49152"]


def test_the_proof_of_a_beacon():
    seal = BeaconSeal(SecretProof(VECTORS["beacon"]), bytes(16), age=300, most=1)
    now = example("SEALED-BEACON").milliseconds / 1000
    assert seal.seal(first_frame("KEY-BEACON"), ("192.168.1.7",), now) == first_frame("SEALED-BEACON")
    assert seal.unseal(first_frame("SEALED-BEACON"), "192.168.1.7", now) == first_frame("KEY-BEACON")


def test_signatures_of_an_authority():
    pytest.importorskip("cryptography", reason="signatures need the extra security")
    assert example("CREDENTIAL").digest == credential.digest_of(example("CERTIFICATE").metadata)
    for value in map(value_of, ("CREDENTIAL", "BULLETIN")):
        assert SigningKey(bytes(32)).sign(value.signed) == value.signature


def test_keys_and_greetings_of_a_direct_connection():
    offer, uuids = example("SECURED-OFFER"), (b"\xaa" * 16, b"\xbb" * 16)
    keys = direct_keys.derive_keys((offer.secret, example("LINK-ACCEPT").secret), uuids, offer.attempt, offer.cipher)
    assert keys == (VECTORS["A's key"], VECTORS["B's key"])
    proof = direct_keys.prove(keys[1], False)
    assert proof == VECTORS["B's proof, flag 0"]
    assert first_frame("SECURED-GREETING") == direct_offers.SECURED_GREETING + offer.id + proof
    assert first_frame("GREETING") == direct_offers.GREETING + example("LINK-OFFER").secret
