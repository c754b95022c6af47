"""Shared data, locks and barriers in a group that has members with an older protocol."""

import pytest

import zyre
from tests.groups.test_large_groups import warnings_of
from tests.support.nodes import until
from zyre.eventlog.agreed.log import NoMajority
from zyre.services import Service, start
from zyre.share.own_node import GROUP
from zyre.wire.extensions import told_protocol

ADVICE = "runs an older version of zyre, with which only whispers and shouts pass: upgrade zyre there"


@pytest.fixture
def older_protocol(monkeypatch):
    """Peers see the number of protocol 1 for each node that has the header "old"."""
    monkeypatch.setattr(
        "zyre.core.admission.hello.told_protocol", lambda headers: 1 if "old" in headers else told_protocol(headers)
    )


@pytest.fixture
def old(lan, older_protocol):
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


def test_an_agreed_log_without_a_majority_names_the_older_member(lan, old):
    node, _ = lan.node("new", store=True), old()
    log = node.eventlog("LAB", order="agreed", size=2, keep=4)
    lan.run_for(2)
    with pytest.raises(NoMajority, match=ADVICE):
        list(map(log.append, "abcd"))


@pytest.mark.slow
@pytest.mark.lan
@pytest.mark.usefixtures("older_protocol")
def test_a_folder_does_not_list_an_older_member(port, tmp_path, caplog):
    settings = {"port": port, "interface": "lo"}
    with (
        zyre.Node("old", groups=[GROUP + "photos"], extensions=(), headers={"old": "yes"}, **settings),
        zyre.Node("new", open=True, **settings) as node,
    ):
        until(lambda: node.peers_in(GROUP + "photos"))
        with node.files.share(tmp_path, "photos") as shared:
            until(lambda: advised(caplog))
            assert shared.status.peers == ()
    assert advised(caplog)[0].startswith("the folder 'photos' is not shared")


@pytest.mark.parametrize(
    ("size", "new", "older", "is_granted"),
    [(None, 1, 1, False), (None, 3, 1, False), (1, 1, 1, False), (3, 2, 2, False), (3, 2, 1, True), (2, 2, 1, True)],
)
def test_no_lock_is_granted_while_older_members_could_grant_it_too(lan, old, size, new, older, is_granted):
    nodes = [lan.node(f"new{number}", groups=["LAB"]) for number in range(new)]
    others = [old(f"old{number}") for number in range(older)]
    lock, warnings = nodes[0].group("LAB").lock("door", size=size, lease=1), warnings_of(nodes[0])
    if not is_granted:
        for _ in range(2):
            with pytest.raises(zyre.LockTimeout, match=r"'old0'.*upgrade zyre there"):
                lock.acquire(timeout=3)
        (message,) = warnings
        assert "waits for the lock 'door'" in message
        lan.spawn(others[0].stop)
    assert lock.acquire(timeout=3)


def test_a_plain_member_does_not_keep_a_lock_away(lan):
    lan.node("plain", groups=["LAB"], extensions=())
    assert lan.node("new").group("LAB").lock("door", lease=1).acquire(timeout=3)


def test_a_holder_gives_its_lock_up_before_a_new_older_member_may_vote(lan, old):
    node = lan.node("new")
    lock, warnings = node.group("LAB").lock("door", lease=3), warnings_of(node)
    lock.acquire(timeout=5)
    old()
    lan.run_until(lambda: not lock.held, within=3)
    (message,) = warnings
    assert "gives up the lock 'door'" in message


def test_no_leader_is_elected_while_older_members_could_elect_one_too(lan, old):
    group, other = lan.node("new").group("LAB"), old()
    group.contest(size=1, lease=1)
    with pytest.raises(zyre.LockTimeout, match=ADVICE):
        group.leader(timeout=5)
    other.leave("LAB")
    assert group.leader(timeout=3).name == "new"


def test_an_older_member_takes_part_in_a_contest_without_size(lan, old):
    """Each side waited for the first vote of the other one, so both had a leader."""
    node, other = lan.node("new"), old()
    node.group("LAB").contest()
    lan.run_until(lambda: other.leader("LAB") == node.uuid, within=5)
