"""All codecs of this package: their bytes never change, and no bytes of a peer can do harm."""

import json
import math
from pathlib import Path
from random import Random

import pytest

from tests.wire.random_values import damaged, random_message
from zyre.bridge import wire as bridge
from zyre.clock import wire as clock
from zyre.errors import DecodeError
from zyre.flight import wire as recording
from zyre.identity import PeerId
from zyre.jobs import wire as jobs
from zyre.timeline import wire as timeline
from zyre.timeline.plan import Cue, Plan
from zyre.vitals import wire as vitals
from zyre.wire import durable, guests, incarnations, indirect_probe, state_sync
from zyre.wire.codec import Layout
from zyre.wire.discovery import introductions
from zyre.wire.elections import leases, terms
from zyre.wire.security import key_rotation, revocations

CODECS = {
    "bridge": bridge.CODEC,
    "clock": clock.CODEC,
    "guests": guests.CODEC,
    "jobs": jobs.SURVEY,
    "recording": recording.CODEC,
    "timeline": timeline.CODEC,
    "vitals": vitals.CODEC,
}
#: Messages of extensions of 36/ZRE, whose fields follow the header.
EXTENSIONS = {
    "durable": (durable.Offer, durable.Have),
    "guests": (guests.GuestState,),
    "incarnations": (incarnations.Twin, incarnations.Rival),
    "indirect_probe": (indirect_probe.Enquire, indirect_probe.Seen),
    "introductions": (introductions.Introduce,),
    "key_rotation": (key_rotation.Pause,),
    "leases": (leases.Claim, leases.Vote, leases.Release, leases.Voters, leases.Missing),
    "revocations": (revocations.Notice,),
    "state_sync": (state_sync.Change, state_sync.Check, state_sync.Confirm, state_sync.Follow, state_sync.Tell),
    "terms": (terms.GroupTerm,),
}
ME = PeerId("0123456789ABCDEF" * 2)
#: One message of each kind, as the first version has sent it: its bytes, and what they mean.
KNOWN = json.loads((Path(__file__).parent.parent / "vectors" / "messages.json").read_text("utf-8"))
#: Each kind of message, with its codec.
KINDS = {
    f"{name}.{kind.__name__}": (kind, codec)
    for name, codecs in [
        *((name, [(kind, codec) for kind in codec.messages]) for name, codec in CODECS.items()),
        *((name, [(kind, Layout(kind)) for kind in kinds]) for name, kinds in EXTENSIONS.items()),
    ]
    for kind, codec in codecs
}


@pytest.mark.parametrize("name", KINDS)
def test_the_bytes_of_each_message_stay_the_same(name):
    meaning, data = KNOWN[name]
    codec = KINDS[name][1]
    message = codec.decode(bytes.fromhex(data))
    assert repr(message) == meaning
    assert codec.encode(message).hex() == data


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("clock", clock.Delayed(math.nan, "WALL", bytes(8), 0.0)),
        ("clock", clock.Ready(0.0, "WALL", "scene", {ME: 1e300})),
        ("clock", clock.Here(clock.Standing(bytes(8), 0.0, ME, 0, 0.0, 0, -1.0, 0.0), 0)),
        ("recording", recording.Ask(1, 1, 601.0, 0.0, 0)),
        ("timeline", timeline.NamedPlan("film", Plan(1.0, ME, (Cue(0, 0, 1),) * 17))),
        ("timeline", timeline.NamedPlan("film", Plan(1.0, ME, (Cue(0, math.inf, 1),)))),
    ],
)
def test_values_that_no_node_sends_are_refused(name, message):
    with pytest.raises(DecodeError):
        CODECS[name].decode(CODECS[name].encode(message))


def test_random_and_damaged_messages():
    chance = Random(1)
    for kind, codec in KINDS.values():
        for _ in range(50):
            message = random_message(chance, kind)
            frame = codec.encode(message)
            assert codec.decode(frame) == message
            try:
                found = codec.decode(damaged(chance, frame))
            except DecodeError:
                continue
            codec.encode(found)
