"""Checkpoints: a restored machine continues exactly like the original."""

import base64
import json
import random

import pytest

from tests.core.rig import BEACON_PORT, Rig, peer_id
from tests.support.seeds import seeds
from zyre.config import Limits
from zyre.core.effects import LinkBlocked, LinkWritable, Send
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.wire import chunk, zre
from zyre.wire.delivery_reports import Tallied
from zyre.wire.discovery.beacon import Beacon, encode_beacon

GROUPS = ["G", "H", "I"]


class Lot:
    """Sends random inputs to a machine; the same seed gives the same inputs."""

    def __init__(self, seed, machine, now):
        self.chance = random.Random(seed)
        self.machine = machine
        self.now = now
        self.sequences = {}
        self.told = []

    def step(self):
        chance, machine = self.chance, self.machine
        number = chance.randrange(1, 6)
        peer, group = peer_id(number), chance.choice(GROUPS)
        self.now += chance.choice([0.0, 0.01, 0.3, 2.0, 6.0])
        while machine.next_timeout() <= self.now:
            machine.handle_timeout(machine.next_timeout())
        match chance.randrange(9):
            case 0:
                self.say(number, zre.HELLO, zre.encode_hello(zre.Hello(f"tcp://10.0.0.{number}:5", "n", ("G",))), 1)
            case 1:
                self.say(number, zre.JOIN, zre.encode_group_change(group, chance.randrange(256)))
            case 2:
                self.say(number, chance.choice([zre.ELECT, zre.LEADER]), zre.encode_vote(group, peer))
            case 3:
                self.say(number, chance.choice([zre.WHISPER, zre.PING, zre.GOODBYE]), b"")
            case 4:
                getattr(machine, chance.choice(["join", "leave", "contest"]))(group, self.now)
            case 5:
                machine.connect(Endpoint("tcp", f"10.0.0.{number}", 5), chance.choice([None, peer]), self.now)
            case 6:
                beacon = encode_beacon(Beacon(peer.octets, chance.choice([0, 5, 5])))
                machine.receive_datagram(beacon, (f"10.0.0.{number}", BEACON_PORT), self.now)
            case 7:
                machine.receive_report(LinkWritable(chance.randrange(6)), self.now)
            case 8:
                machine.outgoing.whisper(peer, (b"x",))
        refuse = chance.random() < 0.1
        for effect in machine.take_effects():
            self.told.append(effect)
            if refuse and isinstance(effect, Send):
                machine.receive_report(LinkBlocked(effect.link, effect.frames), self.now)
        self.told += machine.take_events()

    def say(self, number, command, fields, sequence=None):
        self.sequences[number] = self.sequences.get(number, 0) + 1 if sequence is None else sequence
        frame = zre.pack_header(command, self.sequences[number]) + fields
        self.machine.receive_frames([zre.identity_frame(peer_id(number).octets), frame, b"content"], self.now)


@pytest.mark.parametrize("seed", seeds(range(30), quick=4))
def test_a_restored_machine_behaves_like_the_original(seed):
    rig = Rig(groups=["G"], extensions=["goodbye"], limits=Limits(backlog=3))
    one = Lot(seed, rig.machine, rig.now)
    for _ in range(60):
        one.step()
    frozen = json.loads(json.dumps(freeze(one.machine)))
    other = Lot(seed, thaw(frozen), one.now)
    other.chance.setstate(one.chance.getstate())
    other.sequences = dict(one.sequences)
    one.told.clear()
    for _ in range(60):
        one.step()
        other.step()
    assert one.told == other.told
    assert len(one.told) > 20
    assert freeze(one.machine) == freeze(other.machine)


def test_a_checkpoint_contains_pending_effects_and_events():
    rig = Rig(groups=["G"])
    Lot(1, rig.machine, rig.now).say(1, zre.HELLO, zre.encode_hello(zre.Hello("tcp://h:5", "n", ("G",))), 1)
    thawed = thaw(json.loads(json.dumps(freeze(rig.machine))))
    assert thawed.take_events() == rig.machine.take_events() != []
    assert thawed.take_effects() == rig.machine.take_effects() != []


def test_the_state_may_contain_decoded_messages(rig):
    """Regression test: the journal of a node ended if the report of a peer about lost messages was not complete yet."""
    report = Tallied(link=1, sent=4, base=2, got=3)
    rig.machine.asides.append(report)
    assert thaw(json.loads(json.dumps(freeze(rig.machine)))).asides == [report]


def test_contents_of_waiting_messages_can_be_left_out():
    """Regression test: a journal without contents had those of all messages that waited when it began a new file."""
    secret = b"a secret of 23 bytes..."
    rig = Rig(groups=["G"], extensions=["reliable", "durable", "chunk"])
    peer = rig.ready(headers={"X-ZYRE-EXT-2": "reliable durable chunk"})
    machine = rig.machine
    machine.reliable.post(peer.id, 1, "", (secret,), rig.now)
    machine.durable.keep(peer.id, 2, "", (secret,), 60.0, rig.now)
    machine.outgoing.whisper(peer.id, (secret, bytes(2 << 20)))
    first = chunk.Chunk(1, 0, secret, bytes((zre.WHISPER,)), (len(secret), 9))
    fields, octets = chunk.encode_chunk(first)
    peer.send(chunk.CHUNK, fields, octets)
    rig.effects()
    peer.record.blocked = True
    machine.outgoing.whisper(peer.id, (secret,))
    states = [json.dumps(freeze(machine, contents=contents)) for contents in (True, False)]
    assert [state.count(base64.b64encode(secret).decode()) for state in states] == [5, 0]
    assert thaw(json.loads(states[1])).transfers.fates(peer.id) == machine.transfers.fates(peer.id)


@pytest.mark.parametrize(
    "nonsense",
    [
        None,
        [],
        [["dict"]],
        [["object", "os.system", {}]],
        [["object", "zyre.core.node.NodeMachine", {"x": ["method", ["at", 0], "__class__"]}]],
        [["object", "zyre.core.node.NodeMachine", {"x": ["at", 7]}]],
        [["object", "zyre.core.node.NodeMachine", {"x": ["bytes", "!"]}]],
        [["object", "zyre.core.timers.Deadlines", {"_heap": 1, "_unknown": 1}]],
        [["list", ["dict"]]],
    ],
)
def test_invalid_data_raises_a_decode_error(nonsense):
    with pytest.raises(DecodeError):
        thaw(nonsense)


def test_deeply_nested_data_is_refused():
    value = ["tuple", "", 1]
    for _ in range(5000):
        value = ["tuple", "", value]
    with pytest.raises(DecodeError):
        thaw([["list", value]])
