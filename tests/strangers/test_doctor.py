"""The doctor tells a stranger only that a node is there, and tells its user who is not paired."""

import json

import pytest
from click.testing import CliRunner

from tests.doctor.test_machine import HOME, ID, machine, question
from tests.support.computers import meet
from zyre.cli.start.peers import peers
from zyre.doctor.machine import DiagnosisMachine
from zyre.doctor.messages import encode_json
from zyre.doctor.proofs import PairedProofs
from zyre.identity import PeerId

UNPAIRED = {"answer": ID.hex(), "state": "unpaired"}


@pytest.fixture(autouse=True)
def hurry(monkeypatch):
    monkeypatch.setattr("zyre.doctor.consultation._LOCAL_CHECK_SECONDS", 0.1)


@pytest.fixture
def questions(monkeypatch):
    """All questions that arrive at a node, through a connection or without one."""
    arrived, receive, answer = [], DiagnosisMachine.receive, DiagnosisMachine.answer_stranger
    monkeypatch.setattr(
        DiagnosisMachine, "receive", lambda *all: arrived.append(json.loads(all[2][0])) or receive(*all)
    )
    monkeypatch.setattr(DiagnosisMachine, "answer_stranger", lambda *all: arrived.append(all[1]) or answer(*all))
    return arrived


@pytest.mark.parametrize("who", ["stranger", "friend", "own key without a proof"])
def test_a_request_without_a_connection_gets_no_report(who, home, computer):
    other = computer()
    if who == "friend":
        home.pair(other, ["photos"])
    key = (home if who.startswith("own") else other).pairings.keys.public
    bob = machine("bob", proofs=PairedProofs(home.pairings), is_open=False)
    proof = PairedProofs(other.pairings).prove(home.pairings.keys.public, b"question", ID)
    answer = bob.answer_stranger(question(key=key, proof=proof), 0.0, HOME)
    assert (answer == UNPAIRED or who.startswith("own"), "end" in answer, bob.tasks) == (True, False, [])


def test_a_paired_computer_proves_itself_for_a_while_and_from_one_address(home, computer):
    desk = computer()
    home.pair(desk)
    theirs, bob = PairedProofs(desk.pairings), machine("bob", proofs=PairedProofs(home.pairings), is_open=False)
    first = bob.answer_stranger(question(key=theirs.key), 0.0, HOME)
    assert first["proof"] == theirs.prove(first["key"], b"answer", ID)
    proven = question(
        key=theirs.key, proof=theirs.prove(first["key"], b"question", ID + bytes.fromhex(first["cookie"]))
    )
    states = [bob.answer_stranger(proven, *when)["state"] for when in ((0, ("10.0.0.9", 1)), (1, HOME), (61, HOME))]
    assert states == ["unpaired", "working", "unpaired"]


def test_a_node_neither_answers_nor_forwards_for_a_peer_that_it_does_not_admit():
    cid = machine("cid")
    for message in (question(), question(to="bob"), {"survey": ID.hex(), "route": []}):
        cid.receive(PeerId.parse("E" * 32), (encode_json(message),), 0.0)
    assert (cid.outbox, cid.tasks) == ([], [])


@pytest.mark.slow
def test_the_doctor_names_a_stranger_and_tells_it_nothing(own, stranger, questions):
    ann, eve = own("ann"), stranger("eve", open=True)
    meet(ann, eve)
    (finding,) = (one for one in ann.diagnose(0.2) if one.code == "unpaired")
    assert (finding.severity, finding.remedy.split()[:2]) == ("note", ["zyre", "pair"])
    assert "'eve' is here but not paired; run `zyre pair` on both" in finding.sentence
    assert ann.diagnose(0.5, peer="eve").codes >= {"not-paired"}
    assert questions
    assert not [one for one in questions if "end" in one or "survey" in one]


@pytest.mark.slow
def test_the_list_of_peers_shows_who_is_paired(own, stranger, friend, port):
    own("ann"), stranger("eve"), friend("bob", ["photos"])
    result = CliRunner().invoke(peers, ["--port", str(port), "--interface", "lo", "--wait", "1", "--json"])
    listed = {one["name"]: (one["paired"], one["paired_for"]) for one in map(json.loads, result.stdout.splitlines())}
    assert listed == {"ann": (True, []), "eve": (False, []), "bob": (False, ["photos"])}
    assert "'eve' is here but not paired; run `zyre pair` on both" in result.stderr


@pytest.mark.slow
def test_the_doctor_advises_only_a_further_name_for_a_friend(own, friend):
    ann, bob = own("ann"), friend("bob", ["photos"])
    meet(ann, bob)
    (finding,) = (one for one in ann.diagnose(0.5, peer="bob") if "paired" in one.code)
    assert (finding.code, finding.remedy.split()[:4]) == ("partly-paired", ["zyre", "pair", "--only", "NAME"])
    assert finding.sentence.startswith("bob is paired only for photos")
