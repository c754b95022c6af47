"""The protocol of an examination with two ends, without sockets."""

import json
from dataclasses import replace

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from zyre.doctor.machine import DiagnosisMachine
from zyre.doctor.messages import (
    ANYONE,
    Knock,
    decode_letter,
    decode_small,
    encode_knock,
    encode_letter,
    name_tag,
    read_json,
)
from zyre.doctor.report import EndReport, HostAddress
from zyre.doctor.views import GUARDED, Link, View
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.discovery.knock import KNOCK_SIZE

ANN, BOB, CID = (PeerId.parse(letter * 32) for letter in "ABC")
NAMES = {"ann": ANN, "bob": BOB, "cid": CID}
HOME = ("10.0.0.1", 40000)
ID = b"12345678"
REPORT = EndReport(name="x" * 64, port=5670, addresses=(HostAddress("eth0", "10.0.0.1", 24),) * 8)


def machine(name, **settings):
    end = replace(REPORT, name=name)
    view = View(end, {str(CID): Link(str(CID))})
    made = DiagnosisMachine(NAMES[name], name, b"key", NAMES.get, lambda: end, lambda _: view, **settings)
    made.follow(NAMES[other] for other in ({"ann", "bob"} if name == "cid" else {"cid"}))  # ann and bob see only cid
    return made


def question(**more):
    return {"ask": ID.hex(), "seconds": 2.0, "end": REPORT.record(), "tag": ANYONE.hex(), **more}


def deliver(machines, now=0.0):
    """Pass all messages on until there are none."""
    while any(one.outbox for one in machines.values()):
        for name, one in machines.items():
            messages, one.outbox[:] = one.outbox[:], []
            for peer, frames in messages:
                target = next(other for other, uuid in NAMES.items() if uuid == peer)
                machines[target].receive(NAMES[name], frames, now)


def test_a_third_node_passes_on_questions_and_answers():
    machines = {name: machine(name) for name in NAMES}
    ann, bob = machines["ann"], machines["bob"]
    ann.answers[ID] = []
    ann.ask(question(), "bob")
    deliver(machines)
    (task,) = bob.tasks
    assert (task.examination, task.other) == (ID, REPORT)
    assert [answer["state"] for answer in ann.answers[ID]] == ["seen", "working"]
    ann.ask(question(), "dora")  # cid knows no such node, and says nothing
    deliver(machines)
    assert len(ann.answers[ID]) == 2
    bob.finish(ID, replace(REPORT, connected=True))
    ann.ask(question(), "bob")
    deliver(machines, 2.0)
    assert ann.answers[ID][-1]["state"] == "done"
    assert EndReport.parse(ann.answers[ID][-1]["end"]).connected
    assert len(bob.tasks) == 1, "a repeated question begins no second examination"
    assert [bob.answer(question(), now)["state"] for now in (21.9, 22.0)] == ["done", "working"], "kept for 20 s"
    ann.ask(question(), "bob")
    ann.answers.clear()
    deliver(machines, 4.0)
    assert ann.answers == {}, "late answers are dropped"


def answers_along(route, message, **abstentions):
    machines = {name: machine(name) for name in NAMES}
    for name, abstention in abstentions.items():
        machines[name].abstention = abstention
    answers = machines["ann"].answers[ID] = []
    machines["ann"].send_along([str(uuid) for uuid in route], message)
    deliver(machines)
    return answers


@pytest.mark.parametrize("message", [{"survey": ID.hex()}, question()])
def test_a_question_follows_a_route_of_limited_length(message):
    (answer,) = answers_along([CID, BOB] * 3, message)
    assert answer["end"]["name"] == "bob"
    assert answers_along([CID, BOB] * 3 + [CID], message) == []


@pytest.mark.parametrize("guard", GUARDED)
def test_no_question_bypasses_address_rules_or_a_scope(guard):
    survey = {"survey": ID.hex()}
    (answer,) = answers_along([CID, BOB], survey, bob=guard)
    assert (answer["end"], answer["links"]) == ({"abstention": guard}, [])
    assert answers_along([CID, BOB], question(), bob=guard) == []
    assert answers_along([CID, BOB], survey, cid=guard) == []
    assert View.parse(answers_along([CID], survey, cid=guard)[0]).end.name == "cid"
    bob = machine("bob")
    bob.abstention = guard
    bob.receive(CID, (json.dumps(question(**{"from": str(ANN)})).encode(),), 0.0)
    assert (bob.outbox, bob.tasks) == ([], [])


@pytest.mark.parametrize("odd", [None, 7, "text", {}, [7], ["text"], [[]], [["no uuid"]]])
def test_odd_routes_and_views_are_refused(odd):
    bob = machine("bob")
    bob.receive(CID, (json.dumps({"survey": ID.hex(), "route": odd}).encode(),), 0.0)
    assert bob.outbox == []
    with pytest.raises(DecodeError):
        View.parse({"end": {}, "links": odd})


def knock_at(bob, knock, now=0.0):
    bob.receive_datagram(encode_knock(knock), HOME, now)
    sent, bob.datagrams[:] = [data for data, _ in bob.datagrams], []
    return sent


def test_only_an_address_that_receives_gets_a_report():
    bob = machine("bob")
    assert knock_at(bob, Knock(ID, name_tag("ann"))) == []
    (data,) = knock_at(bob, Knock(ID, name_tag("bob")))
    assert len(data) <= KNOCK_SIZE, "an answer to an unproven address is not larger than the question"
    cookie = decode_small(data)
    assert bob.open_until < 0.0
    assert knock_at(bob, Knock(ID, cookie=cookie.cookie)) == []
    assert bob.open_until > 0.0
    letter = encode_letter(question(cookie=cookie.cookie.hex()))
    bob.receive_datagram(letter, ("10.9.9.9", 1), 0.0)
    bob.receive_datagram(letter, HOME, 60.0)  # the cookie has expired
    bob.receive_datagram(encode_letter(question(cookie=cookie.cookie.hex(), tag=name_tag("ann").hex())), HOME, 0.0)
    assert (bob.datagrams, bob.tasks) == ([], [])
    bob.receive_datagram(letter, HOME, 59.0)
    ((answer, target),) = bob.datagrams
    assert target == HOME
    assert decode_letter(answer)["state"] == "working"


def test_the_result_of_another_doctor_is_kept_only_while_this_node_asks():
    bob = machine("bob")
    result = encode_letter({"result": ID.hex(), "there": REPORT.record(), "here": REPORT.record()})
    bob.receive_datagram(result, HOME, 0.0)
    assert bob.results == []
    bob.answers[b"87654321"] = []
    for _ in range(100):
        bob.receive_datagram(result, HOME, 0.0)
    assert bob.results == [(REPORT, REPORT)] * 8


def test_a_secured_node_tells_strangers_only_that_it_is_secured():
    def prove(data):
        return (b"secret" + data).ljust(32)

    bob = machine("bob", secured=True, prove=prove)
    assert bob.answer_stranger(question(), 0.0) == {"answer": ID.hex(), "state": "closed"}
    assert bob.answer_stranger(question(proof="00"), 0.0)["state"] == "closed"
    assert bob.tasks == []
    answer = bob.answer_stranger(question(proof=prove(b"question" + ID).hex()), 0.0)
    assert answer["state"] == "working"
    assert "name" not in answer["end"], "this answer is not encrypted"


def test_answers_and_examinations_are_limited():
    bob = machine("bob")
    for now in (0.0, 1.0):
        assert sum(len(knock_at(bob, Knock(ID), now)) for _ in range(100)) == 40
    states = [bob.answer(question(ask=f"{number:016x}"), 0.0)["state"] for number in range(50)]
    assert states.count("working") == len(bob.tasks) <= 2
    assert states[-1] == "busy"
    bob.finish(bytes(8), REPORT)
    assert bob.answer(question(), 0.0)["state"] == "working", "a finished examination does not delay the next"


@pytest.mark.parametrize(
    "change",
    [
        {"ask": "zz"},
        {"ask": 7},
        {"seconds": 1e9},
        {"seconds": float("nan")},
        {"seconds": None},
        {"end": None},
        {"end": {"port": -1}},
        {"end": {"links": ["fe80::1"] * 9}},
        {"end": {"addresses": [["eth0", "nowhere", 24, True]]}},
        {"end": {"addresses": [["eth0", "10.0.0.1", "x", True]]}},
        {"end": {"addresses": [["eth0", "10.0.0.1", 24.5, True]]}},
        {"end": {"addresses": [["eth0", "10.0.0.1", float("inf"), True]]}},
        {"end": {"name": "x" * 1000}},
    ],
)
def test_a_malformed_question_begins_nothing(change):
    bob = machine("bob")
    with pytest.raises(DecodeError):
        bob.answer(question(**change), 0.0)
    bob.receive(CID, (json.dumps(question(**change)).encode(),), 0.0)
    assert (bob.tasks, bob.outbox) == ([], [])


@pytest.mark.parametrize("decode", [decode_small, decode_letter, read_json])
@given(start=st.sampled_from([b"", b"ZYD\x01\x01", b"ZYD\x02", b"ZYD\x03"]), rest=st.binary(max_size=64))
@example(start=b"ZYD\x03", rest=bytes(9) + b"\x04")  # the first kind of test datagram that does not exist
def test_any_bytes_are_decoded_or_refused(decode, start, rest):
    try:
        decode(start + rest)
    except DecodeError:
        pass
    machine("bob").receive_datagram(start + rest, HOME, 0.0)


def test_a_report_returns_as_it_was():
    full = replace(REPORT, heard=frozenset(("unicast",)), sources=("10.0.0.1",), tcp="answers")
    assert EndReport.parse(json.loads(json.dumps(full.record()))) == full
    assert EndReport.parse({"later": [1], **full.record()}) == full
