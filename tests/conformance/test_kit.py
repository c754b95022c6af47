"""The conformance kit: finds no fault in our node, finds known faults in others, and the command reports them."""

import json
import sys
import time

import pytest
import zmq
from click.testing import CliRunner

import zyre
from tests.conformance.faulty import FaultyNode
from tests.peers.harness import ReferencePeer
from tests.peers.raw import RawPeer
from tests.support.nodes import drain
from tests.support.patience import PATIENCE, patience
from zyre.cli import cli
from zyre.conformance import PROBES, Kit, Outcome, Severity, Unreachable, encoder
from zyre.conformance.manual_peer import Actor

BY_NAME = {probe.name: probe for probe in PROBES}
#: Probes that send 65,000 messages, or wait for an answer that does not come.
LONG = [BY_NAME[name] for name in ("wrap", "hello-groups", "huge-hello", "goodbye")]
#: Time for an answer that comes. A busy computer may stand still for a moment, and a late answer looks like a fault.
USUAL = patience(3.0)
#: Time for an answer that does not come.
QUICK = patience(0.5)


def tried(endpoint, *names, seconds=USUAL, **options):
    kit = Kit(endpoint, patience=seconds, deadly=True, probes=[BY_NAME[name] for name in names] or PROBES, **options)
    return {probe.name: (outcome, detail) for probe, outcome, detail in kit.run()}


# -- this package's node -----------------------------------------------------------------------------------------------


@pytest.mark.lan
@pytest.mark.parametrize(
    ("extensions", "probes"),
    [
        (None, [probe for probe in PROBES if probe not in LONG]),
        pytest.param(None, LONG, marks=pytest.mark.full),
        pytest.param((), PROBES, marks=pytest.mark.full),
    ],
    ids=["ours", "ours for long", "plain"],
)
@pytest.mark.veth
def test_a_node_of_ours_is_right_in_everything(port, extensions, probes):
    is_open = extensions == ()  # the kit is a stranger, so only an open node forwards its ELECT
    with zyre.Node("ours", port=port, interface="va", extensions=extensions, open=is_open) as node:
        options = {"uuid": node.uuid.octets, "beacon_port": port, "deadly": True, "patience": patience(1.0)}
        kit, results = Kit(node.endpoint, probes=probes, **options), {}
        for result in kit.run():
            results[result.probe.name] = result
            drain(node)
        assert list(results) == [probe.name for probe in probes]
        wrong = [result for result in results.values() if result.outcome in (Outcome.WRONG, Outcome.DIED)]
        assert wrong == []
        careful = {} if extensions == () else {"members": "unknown: it forwards no ELECT"}  # to nodes that never voted
        noted = careful | {
            "hello-groups": "unknown: it changed no group during the probe",
            "hello-late": "accepts it, and continues from that number",
            "huge-hello": "refuses it",
            "empty-name": "accepts it",
            "goodbye": "removes the peer",
            "votes": "accepts them",
            "gap": "keeps the peer",
            "repetition": "keeps the peer",
        }
        found = {name: result.detail for name, result in results.items() if result.outcome is Outcome.NOTED}
        assert found == {name: detail for name, detail in noted.items() if name in results}
        assert node.statistics().failures.keys() <= {"datagram"} | (set() if sys.platform == "linux" else {"beacon"}), (
            "Linux drops what is no beacon"
        )


@pytest.mark.lan
def test_a_reconnecting_node_keeps_its_identity():
    """libzmq then identifies the old connection by a number."""
    actor, name = Actor("tcp://127.0.0.1:9", "127.0.0.1", PATIENCE), b"\x01" + bytes(range(200, 216))
    with zmq.Context() as context:
        for command in (encoder.PING, encoder.HELLO):
            dealer = context.socket(zmq.DEALER)
            dealer.linger, dealer.routing_id = 1000, name
            dealer.connect(actor.endpoint)
            for number in (1, 2, 3):
                dealer.send(encoder.header(command, number))
            time.sleep(0.2)  # so that messages of the old connection are still unread
            if command == encoder.PING:
                assert actor._hear_any(PATIENCE)
            dealer.close()
        assert actor.hear_next(encoder.HELLO).identity == name
        actor.close()


# -- other implementations ---------------------------------------------------------------------------------------------


@pytest.mark.full
@pytest.mark.interop
def test_known_faults_of_libzyre_are_found(port):
    with ReferencePeer("libzyre", name="target", port=port) as peer:
        with RawPeer(port) as raw:
            endpoint = raw.wait_beacon(lambda data: data[4:20].hex().upper() == peer.uuid).endpoint
        names = ("hello", "hello-again", "gap", "wrong-version", "empty-frame", "cut-join", "ping")
        found = tried(endpoint, *names, seconds=QUICK)
        assert peer.returncode == -6, "it aborts"
    assert {name: outcome for name, (outcome, _) in found.items()} == {
        "hello": Outcome.RIGHT,
        "hello-again": Outcome.RIGHT,
        "gap": Outcome.NOTED,
        "wrong-version": Outcome.RIGHT,
        "empty-frame": Outcome.WRONG,
        "cut-join": Outcome.DIED,
    }
    assert "drops the peer" in found["gap"][1]


# -- known faults ------------------------------------------------------------------------------------------------------

FAULTS = {
    "answers no PING": ("ping", "no PING-OK arrived"),
    "greets once": ("hello-again", "no HELLO arrived"),
    "greets twice": ("hello-once", "HELLO arrived instead of PING-OK"),
    "names a wildcard": ("hello-endpoint", "no connection is possible"),
    "has no name": ("hello-fields", "empty name"),
    "cuts its HELLO": ("hello-fields", "in the middle of a field"),
    "answers any version": ("wrong-version", "an unexpected PING-OK arrived"),
    "counts modulo 65535": ("wrap", "its sequence number goes from 65534 to 0"),
    "dies of noise": ("wrong-signature", "no PING-OK arrived"),
}


def is_slow(probe, complaint):
    return BY_NAME[probe] in LONG or complaint.startswith("no ")


@pytest.mark.parametrize(
    "fault", [pytest.param(name, marks=[pytest.mark.full] * is_slow(*found)) for name, found in FAULTS.items()]
)
def test_a_fault_is_found(fault, monkeypatch):
    monkeypatch.setattr("zyre.conformance.manual_peer.QUIET", PATIENCE)  # until the unexpected message arrives
    probe, complaint = FAULTS[fault]
    seconds = QUICK if complaint.startswith("no ") else USUAL
    with FaultyNode(fault) as node:
        outcome, detail = tried(node.endpoint, probe, seconds=seconds)[probe]
    assert outcome is (Outcome.DIED if fault == "dies of noise" else Outcome.WRONG)
    assert complaint in detail


@pytest.mark.slow
def test_a_slow_answer_is_no_refusal():
    with FaultyNode("is slow") as node:
        found = tried(node.endpoint, "empty-name", "huge-hello")
    assert set(found.values()) == {(Outcome.NOTED, "accepts it")}


@pytest.mark.full
def test_without_a_fault_nothing_is_found():
    with FaultyNode() as node:
        found = tried(node.endpoint, *(probe for probe, _ in FAULTS.values()))
    assert {probe: result for probe, result in found.items() if result[0] is not Outcome.RIGHT} == {}


@pytest.mark.parametrize(
    ("fault", "noted"),
    [
        ("ignores JOIN", "it does not count a peer that joined as a member"),
        ("ignores LEAVE", "it still counts a peer that left as a member"),
        ("has no elections", "unknown: it forwards no ELECT"),
    ],
)
def test_membership_of_groups_is_noted(fault, noted):
    with FaultyNode(fault) as node:
        assert tried(node.endpoint, "members") == {"members": (Outcome.NOTED, noted)}
    with FaultyNode(busy=True) as node:
        assert tried(node.endpoint, "members") == {"members": (Outcome.RIGHT, "")}


@pytest.mark.parametrize(
    ("fault", "greetings", "complaint"),
    [
        ("omits its groups", 0, "its LEAVE names 'G', and its HELLO lists [] before"),
        ("omits its groups", 1, "its JOIN names 'G', and its HELLO lists [] before and [] after"),
        ("counts no groups", 0, "its LEAVE has the status 0, and its HELLO before had 0"),
    ],
)
def test_a_hello_that_hides_groups_is_found_while_they_change(fault, greetings, complaint):
    """A busy node joins or leaves a group after each greeting."""
    with FaultyNode(fault, busy=True) as node:
        for _ in range(greetings):
            Kit(node.endpoint, patience=USUAL).meet()
        outcome, detail = tried(node.endpoint, "hello-groups")["hello-groups"]
    assert outcome is Outcome.WRONG
    assert detail.startswith(complaint)


def test_messages_of_the_application_are_no_fault():
    """An application may join, leave, send and vote at any time. All these messages have sequence numbers."""
    names = (
        "hello",
        "hello-once",
        "hello-groups",
        "many-peers",
        "ping",
        "hello-again",
        "wrong-version",
        "wrong-signature",
        "gap",
    )
    with FaultyNode(busy=True) as node:
        found = tried(node.endpoint, *names)
    assert found.pop("gap") == (Outcome.NOTED, "keeps the peer")
    assert set(found.values()) == {(Outcome.RIGHT, "")}


@pytest.mark.parametrize(
    ("fault", "complaint"),
    [
        ("counts from 2", "sequence number 2"),
        ("says version 3", "version must be 02"),
        ("has a bare identity", "the identity"),
    ],
)
def test_a_node_that_cannot_greet_is_unreachable(fault, complaint):
    with FaultyNode(fault) as node, pytest.raises(Unreachable, match=complaint):
        Kit(node.endpoint, patience=USUAL).meet()


def test_missing_and_unexpected_nodes_are_reported():
    with pytest.raises(Unreachable, match="no HELLO arrived"):
        Kit("tcp://127.0.0.1:9", patience=QUICK).meet()
    with FaultyNode() as node, pytest.raises(Unreachable, match="answers there"):
        Kit(node.endpoint, uuid=bytes(16), patience=USUAL).meet()
    for endpoint in ("ipc:///tmp/x", "tcp://*:5", "nonsense"):
        with pytest.raises(zyre.InvalidEndpoint):
            Kit(endpoint)


def test_deadly_and_beacon_probes_are_optional():
    polite = {probe.name for probe in Kit("tcp://127.0.0.1:9").probes}
    assert polite == {probe.name for probe in PROBES if not probe.deadly and not probe.needs_beacons}
    assert len({probe.name for probe in Kit("tcp://127.0.0.1:9", deadly=True, beacon_port=5).probes}) == len(PROBES)


def test_probes_are_told_apart_and_explained():
    assert len(BY_NAME) == len(PROBES)
    assert all(probe.section and probe.sent and probe.expected and probe.act.__doc__ for probe in PROBES)
    assert {probe.severity for probe in PROBES} == set(Severity)


# -- the command -------------------------------------------------------------------------------------------------------


def conform(*arguments):
    return CliRunner().invoke(cli, ["conform", "--timeout", str(QUICK), *arguments])


def test_the_command_shows_a_table():
    with FaultyNode() as node:
        result = conform(node.endpoint, "--probe", "ping", "--probe", "hello", "--timeout", str(USUAL))
    assert result.exit_code == 0
    assert "20 PING-OKs" in result.stdout
    assert "right" in result.stdout


@pytest.mark.slow
def test_a_deviation_is_exit_code_1():
    with FaultyNode("greets once") as node:
        result = conform(node.endpoint, "--json", "--probe", "ping", "--probe", "hello-again")
    assert result.exit_code == 1
    assert "1 of 2 probes found an error: hello-again" in result.stderr
    records = [json.loads(line) for line in result.stdout.splitlines()]
    assert {record["probe"]: record["outcome"] for record in records} == {"ping": "right", "hello-again": "wrong"}
    assert all(record["type"] == "probe" and record["section"] and record["expected"] for record in records)


@pytest.mark.slow
def test_skipped_probes_are_reported():
    with FaultyNode("dies of noise") as node:
        result = conform(node.endpoint, "--probe", "wrong-signature", "--probe", "empty-frame")
    assert result.exit_code == 1
    assert "1 probes were not run" in result.stderr


@pytest.mark.slow
def test_a_missing_node_is_exit_code_3():
    result = conform("tcp://127.0.0.1:9")
    assert result.exit_code == 3
    assert "no ZRE node answers at tcp://127.0.0.1:9" in result.stderr


@pytest.mark.parametrize("arguments", [["nonsense"], ["tcp://127.0.0.1:9", "--uuid", "x"], []])
def test_wrong_usage_is_exit_code_2(arguments):
    assert conform(*arguments).exit_code == 2
