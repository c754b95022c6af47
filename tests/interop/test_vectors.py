"""Golden bytes: our encoders must produce them, and our decoders must read them.

The bytes were captured from running nodes (see tests/peers/zre_capture.py), so these tests need none.
"""

import json
from pathlib import Path

import pytest

from zyre.core.admission.hello import read_identity
from zyre.identity import PeerId
from zyre.wire import zre
from zyre.wire.discovery.beacon import Beacon, decode_beacon, encode_beacon
from zyre.wire.fields import pack_string
from zyre.wire.zre import GroupChange, Hello, Vote

VECTORS = json.loads((Path(__file__).resolve().parents[1] / "vectors" / "zre.json").read_text("utf-8"))

IDS = {name: number for number, name in zre.MESSAGE_NAMES.items()}


def hello(meaning):
    return Hello(
        endpoint=meaning["endpoint"],
        name=meaning["name"],
        groups=tuple(meaning["groups"]),
        status=meaning["status"],
        headers=dict(meaning["headers"]),
    )


def no_fields(meaning):
    return b""


ENCODERS = {
    "HELLO": lambda meaning: zre.encode_hello(hello(meaning)),
    "WHISPER": no_fields,
    "SHOUT": lambda meaning: pack_string(meaning["group"]),
    "JOIN": lambda meaning: zre.encode_group_change(meaning["group"], meaning["status"]),
    "LEAVE": lambda meaning: zre.encode_group_change(meaning["group"], meaning["status"]),
    "PING": no_fields,
    "PING-OK": no_fields,
    "ELECT": lambda meaning: zre.encode_vote(meaning["group"], meaning["challenger"]),
    "LEADER": lambda meaning: zre.encode_vote(meaning["group"], meaning["leader"]),
    "GOODBYE": no_fields,
}

# For each command: the decoder of its first frame, and the expected result.
DECODERS = {
    "HELLO": (zre.decode_hello, hello),
    "SHOUT": (zre.decode_shout_group, lambda meaning: meaning["group"]),
    "JOIN": (zre.decode_group_change, lambda meaning: GroupChange(meaning["group"], meaning["status"])),
    "LEAVE": (zre.decode_group_change, lambda meaning: GroupChange(meaning["group"], meaning["status"])),
    "ELECT": (zre.decode_vote, lambda meaning: Vote(meaning["group"], meaning["challenger"])),
    "LEADER": (zre.decode_vote, lambda meaning: Vote(meaning["group"], meaning["leader"])),
}


def each(kind):
    vectors = VECTORS[kind]
    return pytest.mark.parametrize("vector", vectors, ids=[about(vector) for vector in vectors])


def about(vector):
    return f"{vector['source'].split()[0]}: {vector['about']}"


def beacon(meaning):
    key = meaning["public_key"]
    return Beacon(bytes.fromhex(meaning["uuid"]), meaning["port"], None if key is None else bytes.fromhex(key))


@each("beacons")
def test_our_beacon_equals_theirs(vector):
    assert encode_beacon(beacon(vector["meaning"])).hex() == vector["datagram"]


@each("beacons")
def test_their_beacon_is_decoded(vector):
    assert decode_beacon(bytes.fromhex(vector["datagram"])) == beacon(vector["meaning"])


@each("messages")
def test_our_message_equals_theirs(vector):
    meaning = vector["meaning"]
    command = meaning["command"]
    header = zre.pack_header(IDS[command], meaning["sequence"])
    first = header + ENCODERS[command](meaning)
    assert [first.hex(), *meaning.get("content", ())] == vector["frames"]


@each("messages")
def test_their_message_is_decoded(vector):
    meaning = vector["meaning"]
    first, *content = map(bytes.fromhex, vector["frames"])
    assert zre.unpack_header(first) == (IDS[meaning["command"]], meaning["sequence"])
    assert [frame.hex() for frame in content] == meaning.get("content", [])
    if meaning["command"] in DECODERS:
        decode, expected = DECODERS[meaning["command"]]
        assert decode(first) == expected(meaning)


@each("messages")
def test_our_identity_equals_theirs(vector):
    identity = bytes.fromhex(vector["identity"])
    peer = read_identity(identity)
    assert zre.identity_frame(PeerId(peer).octets) == identity


def test_every_command_has_a_vector():
    captured = {vector["meaning"]["command"] for vector in VECTORS["messages"]}
    assert captured == set(IDS) == set(ENCODERS)
