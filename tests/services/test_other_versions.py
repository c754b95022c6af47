"""Shared data, locks and barriers in a group that has members with an older protocol."""

import pytest

import zyre
from zyre.services import Service, start
from zyre.wire.extensions import told_protocol

ADVICE = "runs an older version of zyre, with which only whispers and shouts pass: upgrade zyre there"


@pytest.fixture
def old(lan, monkeypatch):
    """Starts plain nodes, for which their peers see the number of protocol 1."""
    monkeypatch.setattr(
        "zyre.core.admission.hello.told_protocol", lambda headers: 1 if "old" in headers else told_protocol(headers)
    )
    return lambda name="old", groups=("LAB",): lan.node(name, groups=groups, extensions=(), headers={"old": "yes"})


def advised(caplog):
    return [message for message in caplog.messages if "upgrade zyre" in message]


class Idle(Service):
    pass


USES = {
    "the state of 'LAB'": lambda node: node.state("LAB"),
    "the event log of 'LAB'": lambda node: node.eventlog("LAB"),
    "the document 'notes'": lambda node: pytest.importorskip("pycrdt") and node.document("notes"),
    "a timeline": lambda node: node.timeline("film"),
    "the service": lambda node: start(node, Idle(), "LAB"),
}


@pytest.mark.parametrize("is_first", [True, False])
@pytest.mark.parametrize("subject", USES)
def test_shared_data_names_an_older_member_once(lan, old, caplog, subject, is_first):
    node = lan.node("new")
    steps = [old, lambda: USES[subject](node)]
    for step in (*(steps if is_first else steps[::-1]), lambda: old("second")):
        step()
        lan.run_for(2)
    (message,) = advised(caplog)
    assert (message.startswith(subject), "'old'" in message, message.endswith(ADVICE)) == (True, True, True)


def test_only_older_members_of_an_open_state_are_named(lan, old, caplog):
    node, other = lan.node("new"), old(groups=())
    lan.node("plain", groups=["LAB"], extensions=())
    node.state("LAB")
    node.state("CLOSED").close()
    other.join("CLOSED")
    lan.run_for(2)
    assert advised(caplog) == []
    other.join("LAB")
    lan.run_for(1)
    node.state("LAB").close()
    node.state("LAB")
    assert len(advised(caplog)) == 1


def test_a_barrier_names_the_older_member(lan, old):
    node, _ = lan.node("new"), old()
    lan.run_for(2)
    with pytest.raises(zyre.BarrierBroken, match=f"missing: old; 'old'.*{ADVICE}"):
        node.group("LAB").barrier("start", 2, timeout=3)
