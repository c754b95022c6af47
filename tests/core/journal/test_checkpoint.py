"""Checkpoints: a restored machine continues exactly like the original, also from files of earlier versions."""

import base64
import json
import random
from importlib import import_module

import pytest

from tests.core.journal import stored_names
from tests.core.rig import BEACON_PORT, Rig, peer_id
from tests.support.seeds import seeds
from zyre.config import Limits
from zyre.core.effects import LinkBlocked, LinkWritable, Send
from zyre.core.journal import checkpoint
from zyre.core.journal.checkpoint import ADDED, RENAMED, RENAMED_MEMBERS, freeze, thaw
from zyre.core.journal.checkpoint_fields import FIRST_FIELDS
from zyre.core.journal.checkpoint_names import MOVED
from zyre.core.journal.stored_names import CLASSES
from zyre.core.profile import RULES_OF_0_1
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


# -- checkpoints of earlier versions -----------------------------------------------------------------------------------

#: All mutable classes and enumerations in checkpoints of commit b47053c, without the prefix zyre.core.
FIRST = """
    absentees.Absentees account.Account announcer._Beacon announcer.Announcer bulletin._Timer bulletin.Bulletins
    bundling.Bundling cargo.Cargo cargo.Carriage cargo.Arriving carrying.Carrying conversation.Conversation
    counters.Counters delivery.Delivery dialling.Dial dialling.Dialling directory.Directory
    discovery.BeaconDiscovery disk._Retry disk.Disk door.Door durable._Due durable.Durable election.Wave
    election.Election elections.Elections gate.Gate grapevine.Rumour grapevine._Look grapevine.Grapevine
    groups.Groups hearsay.Hearsay inflow.Inflow intakes.Intakes introductions._Question introductions.Introductions
    lease.Seat lease.Claim leases.Leases ledger.Ledger letters.Outbox letters.Intake links.Links
    membership.Membership news._Timer news.News node.NodeMachine outflow.Outflow outgoing.Outgoing outqueue.OutQueue
    peer.PeerRecord portrait.Portrait presence.Presence reliable._Due reliable.Reliable renewal.Renewal rounds.Round
    rounds.Rounds second_choice.SecondChoice surroundings.Surroundings tables.PeerState tables.Phase
    tables.Violation tally._Question tally.Tally terms.Reign terms.Terms timers.Deadlines twins.Twins
    verification.Verification vigil.Vigil witnesses.Witnesses
"""


def test_every_class_of_the_first_version_is_found_or_marked_as_removed():
    names = {f"zyre.core.{name}": checkpoint._today(f"zyre.core.{name}") for name in FIRST.split()}
    lost = [name for name, today in names.items() if today and not exists(today)]
    assert lost == [], (
        "add a line to RENAMED in zyre.core.journal.checkpoint for each, or old journals cannot be replayed"
    )


def exists(name):
    try:
        return bool(checkpoint._load(name))
    except KeyError:
        return False


def an_earlier(change=str):
    """Return a checkpoint of a machine with peers, and the same checkpoint with the names of an earlier version."""
    rig = Rig(groups=["G"], extensions=["goodbye"], rules=RULES_OF_0_1)
    lot = Lot(1, rig.machine, rig.now)
    for _ in range(60):
        lot.step()
    rig.machine.asides.clear()  # as a driver does after each input
    text = json.dumps(freeze(rig.machine))
    earlier = change(text)
    assert change is str or earlier != text
    return json.loads(text), json.loads(earlier)


def states(nodes, kind):
    """The stored attributes of all objects of a class."""
    found = [node[2] for node in nodes if node[0] == "object" and node[1] == kind]
    assert found
    return found


def test_a_moved_module_and_a_renamed_class_are_found(monkeypatch):
    today, earlier = an_earlier(
        lambda text: text.replace("zyre.core.peers.peer.PeerRecord", "zyre.core.old.Record").replace(
            "zyre.core.membership.dialling.", "zyre.core.older."
        )
    )
    with pytest.raises(DecodeError, match=r"zyre\.core\.old"):
        thaw(earlier)
    monkeypatch.setitem(RENAMED, "zyre.core.old", "zyre.core.nowhere")
    monkeypatch.setitem(RENAMED, "zyre.core.old.Record", "zyre.core.peers.peer.PeerRecord")
    monkeypatch.setitem(RENAMED, "zyre.core.older", "zyre.core.membership.dialling")
    assert freeze(thaw(earlier)) == today


def test_renamed_attributes_fields_and_enum_members_are_found(monkeypatch):
    today, earlier = an_earlier(
        lambda text: text.replace('"quiet_at"', '"calm_at"').replace('"host"', '"where"').replace('"ALIVE"', '"FINE"')
    )
    monkeypatch.setitem(RENAMED_MEMBERS, "zyre.core.peers.peer.PeerRecord.calm_at", "quiet_at")
    monkeypatch.setitem(RENAMED_MEMBERS, "zyre.endpoint.Endpoint.where", "host")
    monkeypatch.setitem(RENAMED_MEMBERS, "zyre.core.states.Phase.FINE", "ALIVE")
    assert freeze(thaw(earlier)) == today


def test_an_attribute_that_a_class_no_longer_has_is_ignored(monkeypatch):
    monkeypatch.setitem(RENAMED, "zyre.core.gone", "")
    today, earlier = an_earlier()
    gone = len(earlier) - 1
    earlier.insert(gone, ["object", "zyre.core.gone.Gone", {"peers": ["value", "zyre.core.gone.Value", 1]}])
    for kind in (
        "zyre.core.node.NodeMachine",
        "zyre.core.membership.group_and_header_sync.StateSync",
        "zyre.core.peers.peer.PeerRecord",
    ):
        for state in states(earlier, kind):
            state["gone"] = ["at", gone]
    assert freeze(thaw(earlier)) == today


def test_deadlines_of_removed_classes_are_cancelled(monkeypatch):
    _, earlier = an_earlier(lambda text: text.replace("zyre.core.presence.timer_wheel.Tick", "zyre.core.gone.Tick"))
    with pytest.raises(DecodeError, match=r"zyre\.core\.gone"):
        thaw(earlier)
    monkeypatch.setitem(RENAMED, "zyre.core.gone", "")
    machine = thaw(earlier)
    planned = len(machine.deadlines)
    assert planned
    for _ in range(2 * planned):
        machine.handle_timeout(machine.next_timeout())


def test_a_new_part_starts_with_its_initial_state(monkeypatch):
    monkeypatch.setitem(RENAMED, "zyre.core.gone.Gone", "")
    today, earlier = an_earlier()
    (state,) = states(earlier, "zyre.core.node.NodeMachine")
    del state["leases"], state["_timing"]
    for node in earlier[:-1]:
        if node[0] == "object" and node[1] == "zyre.core.elections.lease_voting.Leases":
            node[1:] = ["zyre.core.gone.Gone", {}]
    (parts,) = (state["_parts"] for state in states(earlier, "zyre.core.node.NodeMachine"))
    parts.pop()
    thawed = freeze(thaw(earlier))
    assert thawed[0] == today[0]
    assert len(thawed) == len(today)


def test_an_added_attribute_gets_its_value_from_the_table(monkeypatch):
    _, earlier = an_earlier()
    for state in states(earlier, "zyre.core.peers.peer.PeerRecord"):
        del state["proven_at"]
    monkeypatch.setitem(ADDED, "zyre.core.peers.peer.PeerRecord.proven_at", lambda record: record.quiet_at + 1)
    for state in states(freeze(thaw(earlier)), "zyre.core.peers.peer.PeerRecord"):
        assert state["proven_at"] == state["quiet_at"] + 1


def test_fields_of_immutable_classes_can_be_added_removed_and_reordered():
    today, earlier = an_earlier()
    order = earlier[-1][1]["zyre.config.NodeConfig"]
    (state,) = states(earlier, "zyre.core.node.NodeMachine")
    config = state["_profile"][2 + earlier[-1][1]["zyre.core.profile.NodeProfile"].index("config")]
    assert config[1] == "zyre.config.NodeConfig"
    text = json.dumps(config)
    when_full = order.index("when_full")
    changed = [*config[:2], 7, *reversed(config[2:][:when_full] + config[2:][when_full + 1 :])]
    earlier = json.loads(json.dumps(earlier).replace(text, json.dumps(changed)))
    earlier[-1][1]["zyre.config.NodeConfig"] = ["gone", *reversed([name for name in order if name != "when_full"])]
    assert freeze(thaw(earlier)) == today


def without_added_fields(stored, fields):
    """Remove the values of fields that the first checkpoints did not have."""
    if not isinstance(stored, list):
        is_object = isinstance(stored, dict)
        return {key: without_added_fields(value, fields) for key, value in stored.items()} if is_object else stored
    if len(stored) > 1 and stored[0] in ("value", "tuple") and stored[1] in fields:
        first = {
            checkpoint._member(checkpoint._class_of(stored[1]), name)
            for earlier_name, names in FIRST_FIELDS.items()
            if checkpoint._today(earlier_name) == stored[1]
            for name in names
        }
        kept = [value for name, value in zip(fields[stored[1]], stored[2:], strict=True) if name in first]
        stored = [*stored[:2], *kept]
    return [without_added_fields(value, fields) for value in stored]


def test_a_mutable_object_gets_the_default_of_a_field_that_was_added():
    rig = Rig(groups=["G"])
    rig.machine.contest("G", rig.now)
    earlier = json.loads(json.dumps(freeze(rig.machine)))
    (election,) = states(earlier, "zyre.core.elections.election.Election")
    del election["voters"]
    assert freeze(thaw(earlier)) == freeze(rig.machine)


def test_the_first_checkpoints_use_the_stored_table_of_fields():
    today, earlier = an_earlier()
    tag, fields = earlier.pop()
    assert tag == "fields"
    text = json.dumps(without_added_fields(earlier, fields))
    for name in FIRST_FIELDS:
        if today_name := checkpoint._today(name):
            text = text.replace(f'"{today_name}"', f'"{name}"')
    earlier = json.loads(text)
    assert freeze(thaw(earlier)) == today


def test_every_entry_of_the_tables_names_an_existing_target():
    stored_modules = {stored.rpartition(".")[0] for stored in CLASSES}  # these may have other names in the code
    for earlier, name in RENAMED.items():
        is_class = name.rpartition(".")[2].lstrip("_")[:1].isupper()
        assert not name or (exists(name) if is_class else name in stored_modules or import_module(name)), name
        assert not exists(earlier), f"{earlier} exists, so it cannot be the earlier name of something else"
    for name in (*RENAMED_MEMBERS, *ADDED):
        assert exists(name.rpartition(".")[0]), name


@pytest.mark.parametrize("former", MOVED)
def test_a_moved_attribute_reaches_its_new_class(former, rig):
    (former_owner, _, former_name), (owner, name) = former.rpartition("."), MOVED[former]
    earlier = freeze(rig.machine)
    del states(earlier, owner)[0][name]
    states(earlier, former_owner)[0][former_name] = 77
    assert states(freeze(thaw(earlier)), owner)[0][name] == 77


def test_a_removed_attribute_may_refer_to_a_removed_method(rig):
    earlier = freeze(rig.machine)
    states(earlier, "zyre.core.overlay.table.Table")[0]["gone"] = ["method", ["at", 0], "gone"]
    assert freeze(thaw(earlier)) == freeze(rig.machine)


@pytest.mark.parametrize("stored", CLASSES)
def test_a_class_with_a_new_home_keeps_its_stored_name(stored):
    assert checkpoint._name_of(checkpoint._class_of(stored)) == stored


def test_the_stored_names_have_not_changed():
    assert stored_names.present_lines() == stored_names.LIST.read_text("utf-8").splitlines(), (
        "after a renaming, add a line to zyre/core/journal/stored_names.py. If you have only added or removed an "
        "attribute or class, run python -m tests.core.journal.stored_names"
    )


def test_the_attributes_with_contents_and_the_omitted_ones_exist():
    """If one of these names were misspelled, a journal without contents would have those of waiting messages."""
    lines = map(str.split, stored_names.present_lines())
    stored = {f"{owner.rpartition('.')[2]}.{field}" for owner, *fields in lines for field in fields}
    assert stored >= checkpoint._CONTENTS | checkpoint._OMITTED
