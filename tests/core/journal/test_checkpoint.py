"""Checkpoints: a restored machine continues exactly like the original."""

import os
import pickle
import random
import sys
import tracemalloc
from collections import OrderedDict, deque
from contextlib import suppress
from importlib import import_module
from pkgutil import walk_packages

import pytest

import zyre.core
from tests.core.rig import BEACON_PORT, Rig, peer_id
from tests.support.seeds import seeds
from zyre.config import Limits
from zyre.core.effects import LinkBlocked, LinkWritable, Send
from zyre.core.journal import checkpoint
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.core.node import NodeMachine
from zyre.core.overlay.signed_table import SignedTable
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError
from zyre.identity import GuestId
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
    frozen = freeze(one.machine)
    other = Lot(seed, thaw(frozen), one.now)
    other.chance.setstate(one.chance.getstate())
    other.sequences = dict(one.sequences)
    one.told.clear()
    for _ in range(60):
        one.step()
        other.step()
    assert one.told == other.told
    assert len(one.told) > 20
    assert one.machine.roster == other.machine.roster


def test_a_checkpoint_contains_pending_effects_and_events():
    rig = Rig(groups=["G"])
    Lot(1, rig.machine, rig.now).say(1, zre.HELLO, zre.encode_hello(zre.Hello("tcp://h:5", "n", ("G",))), 1)
    thawed = thaw(freeze(rig.machine))
    assert thawed.take_events() == rig.machine.take_events() != []
    assert thawed.take_effects() == rig.machine.take_effects() != []


def test_the_state_may_contain_decoded_messages(rig):
    """Regression test: the journal of a node ended if the report of a peer about lost messages was not complete yet."""
    report = Tallied(link=1, sent=4, base=2, got=3)
    rig.machine.asides.append(report)
    assert thaw(freeze(rig.machine)).asides == [report]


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
    states = [freeze(machine, contents=contents) for contents in (True, False)]
    assert [secret in state for state in states] == [True, False]
    assert thaw(states[1]).transfers.fates(peer.id) == machine.transfers.fates(peer.id)


def test_the_attributes_with_contents_and_the_omitted_ones_exist():
    """If one of these were renamed, a journal without contents would have those of waiting messages."""
    modules = (import_module(found.name) for found in walk_packages(zyre.core.__path__, "zyre.core."))
    names = {
        f"{kind.__name__}.{name}"
        for module in modules
        for kind in vars(module).values()
        if isinstance(kind, type)
        for name in (*dir(kind), *getattr(getattr(kind.__init__, "__code__", None), "co_names", ()))
    }
    assert {*checkpoint._CONTENTS, *checkpoint._OMITTED} - names == set()


def test_containers_and_identities_keep_their_types(rig):
    guest = GuestId(peer_id(1), peer_id(2))
    stored = [OrderedDict(b=1, a=2), deque([1]), {guest: 1}, {Endpoint("tcp", "h", 5)}, memoryview(b"abc")[1:]]
    rig.machine.asides += stored
    thawed = thaw(freeze(rig.machine)).asides
    assert thawed == stored
    assert list(map(type, thawed)) == [OrderedDict, deque, dict, set, bytes]
    assert [key.via for key in thawed[2]] == [peer_id(2)]


def test_a_long_chain_of_objects_is_stored(rig):
    chain = deque()
    for _ in range(5000):
        chain = deque([chain])
    rig.machine.asides.append(chain)
    assert thaw(freeze(rig.machine)).asides


@pytest.mark.parametrize("foreign", [random.Random(1), os.getcwd, lambda: None, random.Random(1).seed, os.PathLike])
def test_objects_from_outside_the_core_are_never_stored(rig, foreign):
    rig.machine.asides.append(foreign)
    with pytest.raises((pickle.PickleError, AttributeError)):
        freeze(rig.machine)


def test_each_supporting_class_that_the_core_imports_can_be_stored(rig):
    modules = [vars(module) for name, module in sys.modules.copy().items() if name.startswith("zyre.core.")]
    classes = {one for names in modules for one in names.values() if isinstance(one, type)}
    rig.machine.asides.extend(supporting := {one for one in classes if one.__module__.startswith("zyre.support.")})
    assert supporting
    assert set(thaw(freeze(rig.machine)).asides) == supporting


def test_the_signer_is_left_out(rig):
    """It has the secret keys of the node."""
    table = SignedTable.__new__(SignedTable)
    table.signer = b"the secret key"
    rig.machine.asides.append(table)
    assert b"the secret key" not in freeze(rig.machine)
    assert thaw(freeze(rig.machine)).asides[0].signer is None


# -- forged checkpoints ------------------------------------------------------------------------------------------------


def text(value):
    return pickle.SHORT_BINUNICODE + bytes([len(value)]) + value.encode()


def name(module, attribute):
    return text(module) + text(attribute) + pickle.STACK_GLOBAL


def call(function, *arguments):
    return function + pickle.MARK + b"".join(arguments) + pickle.TUPLE + pickle.REDUCE


def fill(item, attribute):
    """A machine, and then a pickle that sets an attribute of ``item``."""
    state = pickle.EMPTY_DICT + text(attribute) + pickle.NONE + pickle.SETITEM
    return MACHINE + pickle.STOP + item + state + pickle.TUPLE2


NEW, MEMBER, METHOD = (name(checkpoint.__name__, builder) for builder in ("_new", "_member", "_method"))
CLASS = name("zyre.core.node", "NodeMachine")
MACHINE = call(NEW, CLASS)
FIRST = pickle.BINGET + b"\0"
LARGE_TUPLE = pickle.MARK + name("zyre.core.effects", "Send") + 5000 * pickle.NONE + pickle.TUPLE + pickle.MEMOIZE
#: Each case has a pickle without its end, and a part of the error.
FORGED = {
    "no node": (pickle.EMPTY_LIST, "of no node"),
    "a function": (call(name("os", "getcwd")), "no class"),
    "getattr": (name("builtins", "getattr"), "no class"),
    "an imported module": (name("zyre.config", "os"), "no class"),
    "an imported class": (name("zyre.core.timers", "Generic"), "no class"),
    "a dotted name": (name("zyre.config", "os.getcwd"), "no class"),
    "an attribute of a class": (name("zyre.core.node", "NodeMachine.__init__"), "no class"),
    "a function of the core": (name("zyre.config", "chosen_cluster"), "no class"),
    "a function of the checkpoint": (name(checkpoint.__name__, "import_module"), "KeyError"),
    "a host": (name("zyre.core.host", "Host"), "no class"),
    "a similar module": (name("zyre.configuration", "Limits"), "no class"),
    "a constructor": (call(name("zyre.config", "Limits")), "is called"),
    "a call of a method": (call(call(METHOD, pickle.EMPTY_LIST, text("clear"))), "is called"),
    "a special method": (call(METHOD, MACHINE, text("__init__")), "does not belong"),
    "a special method of a list": (call(METHOD, pickle.EMPTY_LIST, text("__class__")), "does not belong"),
    "a method of a text": (call(METHOD, text("{0}"), text("format")), "does not belong"),
    "a method of a class": (call(METHOD, CLASS, text("mro")), "does not belong"),
    "a member of no enumeration": (call(MEMBER, CLASS, text("name")), "no enumeration"),
    "NEWOBJ": (CLASS + pickle.EMPTY_TUPLE + pickle.NEWOBJ, "KeyError"),
    "BUILD": (CLASS + pickle.EMPTY_DICT + pickle.BUILD, "KeyError"),
    "items for an object": (MACHINE + pickle.NONE + pickle.APPEND, "no container"),
    "many items for a class": (CLASS + pickle.MARK + pickle.NONE + pickle.ADDITEMS, "no container"),
    "the state of a class": (fill(CLASS, "forged"), "no class"),
    "the state of a builder": (fill(NEW, "forged"), "no class"),
    "the state of a member": (fill(call(MEMBER, name("zyre.core.states", "Phase"), text("ALIVE")), "x"), "this state"),
    "a special attribute": (fill(MACHINE, "__class__"), "special attribute"),
    "a large memo": (pickle.NONE + pickle.LONG_BINPUT + 4 * b"\xff", "KeyError"),
    "a large size": (pickle.BINBYTES + b"\xff\xff\xff\x7f", "no sense"),
    "a large frame": (pickle.FRAME + 7 * b"\xff" + b"\x7f", "no sense"),
    "a large array": (pickle.BYTEARRAY8 + (1 << 32).to_bytes(8, "little"), "KeyError"),
    "many copies": (LARGE_TUPLE + 5000 * (NEW + FIRST + pickle.REDUCE), "too many"),
    "a deep tuple": (pickle.NONE + 500_000 * pickle.TUPLE1, "too deeply"),
    "doubled tuples": (
        pickle.NONE + b"".join(pickle.MEMOIZE + pickle.BINGET + bytes([n]) + pickle.TUPLE2 for n in range(99)),
        "too deeply",
    ),
}


@pytest.mark.parametrize("case", FORGED)
def test_a_forged_checkpoint_is_refused_and_needs_little_memory(case):
    data, why = FORGED[case]
    tracemalloc.start()
    try:
        with pytest.raises(DecodeError, match=why):
            thaw(data + pickle.STOP)
        assert tracemalloc.get_traced_memory()[1] < 8 << 20
    finally:
        tracemalloc.stop()
    assert not hasattr(NodeMachine, "forged")


@pytest.mark.parametrize("seed", seeds(range(300), quick=10))
def test_a_changed_checkpoint_is_restored_or_raises_a_decode_error(rig, seed):
    chance, data = random.Random(seed), bytearray(freeze(rig.machine))
    for _ in range(chance.randrange(1, 4)):
        data[chance.randrange(len(data))] = chance.randrange(256)
    with suppress(DecodeError):
        assert type(thaw(bytes(data[: chance.choice([None, chance.randrange(len(data))])]))) is NodeMachine
