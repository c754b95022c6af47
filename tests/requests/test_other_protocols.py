"""A node with another protocol gets no service, and each error that it causes names it."""

from dataclasses import replace

import pytest

import zyre
from zyre.core.peers.peer import PeerRecord
from zyre.jobs import JobTimeout

ADVICE = r"'old'.* runs an older version of zyre.*: upgrade zyre there"


@pytest.fixture
def nodes(lan, monkeypatch):
    """Two new nodes, a node that they take for an old one, and the names of the nodes that have run ``work``."""
    to_public = PeerRecord.to_public
    monkeypatch.setattr(
        PeerRecord, "to_public", lambda peer: replace(to_public(peer), protocol=1 if peer.name == "old" else 2)
    )
    runs = []
    new, other = lan.node("new"), lan.node("other", groups=["CREW"])
    old = lan.node("old", groups=["CREW", "OLD"], extensions=(), headers={"X-FUNCTIONS": "work rest"})
    for node in (other, old):
        node.function(lambda name=node.name: runs.append(name), name="work")
    old.function(lambda: None, name="rest")
    lan.settle()
    return new, other, old, runs


def test_its_request_is_refused(nodes):
    _, other, old, runs = nodes
    with pytest.raises(zyre.ServiceError, match=f"nothing was executed; {ADVICE}"):
        old.request(other, "work")
    assert not runs


def test_it_is_never_asked(lan, nodes):
    new, _, old, runs = nodes
    with pytest.raises(zyre.NoSuchService, match=ADVICE):
        new.request(old, "work")
    answers = new.ask("CREW", "work")
    assert [reply.name for reply in answers] == ["other"]
    assert [(type(error), error.peer) for error in answers.errors] == [(zyre.NoSuchService, old.uuid)]
    for _ in range(2):
        new.request("work", group="CREW", one=True)
        new.call("work")
    lan.run_for(1)
    assert runs == ["other"] * 5


@pytest.mark.parametrize(
    ("action", "error"),
    [
        (lambda node: node.request("work", group="OLD", one=True), zyre.NoQuorum),
        (lambda node: node.ask("CREW", "work", quorum=2).all(), zyre.NoQuorum),
        (lambda node: node.remote("work", peer="old", timeout=60)(), zyre.NoSuchFunction),
        (lambda node: node.remote("rest", timeout=60)(), zyre.NoSuchFunction),
        (lambda node: node.remote("unlisted", timeout=1)(), zyre.NoSuchFunction),
        (lambda node: node.whisper("old", "text", mode="reliable"), zyre.PlainPeer),
        (lambda node: node.publish("OLD", 1, mode="reliable"), zyre.PlainPeer),
        (lambda node: node.jobs("OLD").put("scene").result(1), JobTimeout),
    ],
)
def test_errors_come_quickly_and_name_it(lan, nodes, action, error):
    began = lan.now
    with pytest.raises(error, match=ADVICE):
        action(nodes[0])
    assert lan.now < began + 3


@pytest.mark.parametrize("is_there", [True, False])
def test_patterns_and_jobs_warn_of_it(lan, nodes, caplog, is_there):
    new, _, old, _ = nodes
    if not is_there:
        old.stop()
        lan.settle()
    with new.subscribe("climate/*"), new.subscribe("exact"):
        new.jobs("OLD")
        if not is_there:
            lan.node("old", groups=["OLD"], extensions=())
        lan.run_for(3)
    warnings = sorted(message for message in caplog.messages if "upgrade zyre there" in message)
    assert len(warnings) == 2
    assert "of 'OLD' take part in its jobs; 'old'" in warnings[0]
    assert "'climate/*' may miss" in warnings[1]
