"""A reader of an event log gets no answer before its question."""

import pytest

from tests.eventlog.test_nodes import texts


def take_turns(lan, logs, count, padding=b""):
    for number in range(count):
        logs[number % len(logs)].append(f"{number}", padding)
        lan.run_for(0.05)
    return [f"{number}" for number in range(count)]


@pytest.fixture
def nodes(lan):
    return [lan.node(name) for name in ("alice", "bob", "carol")]


@pytest.mark.parametrize("padding", [0, 40_000], ids=["small", "large"])
def test_a_late_reader_gets_the_moves_in_their_order(lan, nodes, padding):
    logs = [node.eventlog("GAME") for node in nodes]
    lan.run_for(3)
    moves = take_turns(lan, logs, 30, bytes(padding))
    late, found = lan.node("viewer").eventlog("GAME"), []
    lan.spawn(lambda: [found.append(record.content[0].decode()) for record in late.read()])
    lan.run_for(5)
    assert found == moves
    assert [record.content[0].decode() for record in late.read(10).at_hand()] == moves[-10:]


def test_a_position_lies_between_the_sorted_records(lan, nodes):
    logs = [node.eventlog("GAME") for node in nodes]
    lan.run_for(3)
    moves = take_turns(lan, logs, 12)
    late = lan.node("viewer").eventlog("GAME")
    lan.run_for(5)
    reading = late.read()
    for count in range(1, 13):
        assert next(reading).text == moves[count - 1]
        assert texts(late.read(reading.position)) == moves[count:]


def lose_records(monkeypatch, log, peer):
    """Let the records of ``log`` get lost on their way to one peer."""
    send = log._replica._send_batch
    monkeypatch.setattr(log._replica, "_send_batch", lambda to, *rest: to.peer == peer or send(to, *rest))


def test_an_answer_waits_for_the_question_that_it_has_overtaken(lan, nodes, monkeypatch):
    asker, answerer, viewer = (node.eventlog("GAME") for node in nodes)
    lan.run_for(3)
    found = []
    lan.spawn(lambda: [found.append(record.text) for record in viewer.read()])
    lose_records(monkeypatch, asker, nodes[2].uuid)
    asker.append("question")
    lan.run_for(0.01)
    answerer.append("answer")
    lan.run_for(0.01)
    assert (found, viewer.read(order="writer").get_nowait().text) == ([], "answer")
    monkeypatch.undo()
    lan.run_for(5)
    assert found == ["question", "answer"]


def test_a_reader_goes_on_if_no_member_has_the_question_any_more(lan, nodes, monkeypatch):
    asker, answerer, viewer = (node.eventlog("GAME") for node in nodes)
    lan.run_for(3)
    program = lan.spawn(viewer.read().get)
    lose_records(monkeypatch, asker, nodes[2].uuid)
    asker.append("question")
    lan.run_for(0.01)
    answerer.append("answer")
    lan.run_for(0.01)
    lan.partition(nodes[:2], nodes[2:])
    lan.run_for(60)
    assert program.result.text == "answer"
