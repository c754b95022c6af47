"""Peers that send well-formed messages of the extensions with unusual content: the largest numbers, texts that are not
UTF-8, and messages that do not fit the situation."""

import random
import struct

import pytest

from tests.core.rig import OWN, Rig, peer_id
from tests.support.seeds import seeds
from zyre.config import SUPPORTED_EXTENSIONS
from zyre.wire import (
    chunk,
    delivery_reports,
    direct,
    durable,
    gaps,
    incarnations,
    indirect_probe,
    lossless,
    state_sync,
    zre,
)
from zyre.wire.discovery import introductions
from zyre.wire.elections import leases, terms
from zyre.wire.fields import pack_dictionary
from zyre.wire.security import key_rotation, revocations

HEADERS = {"X-ZYRE-EXT-2": " ".join(sorted(SUPPORTED_EXTENSIONS)), "X-ZYRE-INC": f"{7:016x}"}

#: The fields of each message. s: a short text, l: a list of texts, d: a dictionary, u: a UUID, x: 8 bytes, digits: the
#: size of a number in bytes.
FIELDS = {
    zre.WHISPER: "", zre.SHOUT: "s", zre.JOIN: "s1", zre.LEAVE: "s1", zre.PING: "", zre.ELECT: "ss",
    zre.LEADER: "ss", state_sync.CHANGE: "8xdl", state_sync.CHECK: "8x", state_sync.CONFIRM: "8",
    state_sync.ASK: "", state_sync.TELL: "81ld", incarnations.TWIN: "s", incarnations.COLLISION: "8ss",
    leases.CLAIM: "ss844", leases.VOTE: "ss8418", leases.HELD: "ss844", leases.RELEASE: "ss8",
    leases.VOTERS: "ss1814444", leases.MISSING: "ss414",
    terms.TERM: "s8", terms.SEEN: "s8", indirect_probe.ENQUIRE: "u", indirect_probe.SEEN: "u4",
    introductions.ROLL_CALL: "s", introductions.ROLL: "s2uss",
    introductions.ASK: "", introductions.INTRODUCE: "2us", lossless.PROBE: "148", lossless.ACK: "1148",
    lossless.NUMBERED: "111248s", lossless.HOLD: "14s",
    delivery_reports.TALLY: "48", delivery_reports.TALLIED: "4888", chunk.CHUNK: "88",
    chunk.CHUNKED: "188", durable.OFFER: "1888", durable.LETTERS: "1884", durable.HAVE: "188848",
    revocations.NOTICE: "8", revocations.NOTED: "8", key_rotation.PAUSE: "4", key_rotation.PAUSED: "4",
    key_rotation.PARK: "", key_rotation.PARKED: "", direct.LINK: "14x", gaps.TOTAL: "u8888", gaps.TOTAL_OK: "8",
    state_sync.FOLLOW: "1l",
}  # fmt: skip
IDENTITIES = [OWN, peer_id(1), peer_id(2), peer_id(9)]
NOT_UTF8 = b"\xff" * 255
TEXTS = [
    b"G",
    b"G",
    b"G",
    b"L",
    b"",
    b"\0",
    b"a" * 255,
    NOT_UTF8,
    NOT_UTF8,
    b"tcp://10.0.0.9:5",
    *map(str.encode, IDENTITIES),
]
NUMBERS = [0, 1, 2, 3, 5, 7, 1000, 1 << 62]


class Fields:
    """Creates random fields of messages."""

    def __init__(self, chance):
        self.chance = chance
        self._kinds = {
            "s": self._text,
            "l": lambda: struct.pack(">II", 1, 255) + NOT_UTF8,
            "d": lambda: pack_dictionary({"X-A": "1"}),
            "u": lambda: chance.choice(IDENTITIES).octets,
            "x": lambda: chance.randbytes(8),
        }

    def make(self, kinds):
        return b"".join(self._kinds[kind]() if kind in self._kinds else self._number(int(kind)) for kind in kinds)

    def _text(self):
        text = self.chance.choice(TEXTS)
        return bytes((len(text),)) + text

    def _number(self, size):
        highest = (1 << 8 * size) - 1
        return min(self.chance.choice([*NUMBERS, highest, highest]), highest).to_bytes(size, "big")


@pytest.mark.parametrize("seed", seeds(range(100)))
def test_no_message_of_an_extension_ends_a_node(seed):
    """Regression test: nodes ended when they repeated a text to a peer, and the text had become longer because invalid
    bytes were replaced."""
    chance = random.Random(seed)
    fields = Fields(chance)
    for _ in range(10):
        rig = Rig(groups=["G"], extensions=SUPPORTED_EXTENSIONS, incarnation=10**9)
        peers = [rig.ready(number, groups=("G",), headers=HEADERS) for number in (1, 2)]
        rig.machine.contest("G", rig.now)
        rig.machine.leases.claim("G", "L", 1.0, 3, rig.now)
        for number in range(60):
            message_id = chance.choice(list(FIELDS))
            chance.choice(peers).send(message_id, fields.make(FIELDS[message_id]), b"content")
            if number % 10 == 0:
                rig.machine.reliable.post(chance.choice(peers).id, 0, "", (b"x",), rig.now)
                rig.run_for(chance.choice([0.01, 0.5, 3.0]))
            rig.machine.take_effects()
            rig.machine.take_events()
