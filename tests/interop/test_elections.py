"""Elections with libzyre: all nodes must name the same leader, whatever the members and their order."""

import time
from contextlib import ExitStack, contextmanager

import pytest

import zyre
from tests.support.patience import tolerance
from zyre.identity import PeerId

from ..peers.harness import ReferencePeer, meet
from ..support.nodes import until
from .ours import HASTY, Ours
from .scenarios import QUICK_TO_EXPIRE

pytestmark = pytest.mark.interop

LOWEST = PeerId("00" * 15 + "01")
HIGHEST = PeerId("FF" * 16)
STANDS = {"groups": ["G"], "contest": ["G"]}


@contextmanager
def candidate(identity, port, timing=HASTY, *, votes_to_all=False, after=()):
    """Start a node of ours as a candidate in group "G", with a chosen UUID. ``votes_to_all`` includes libzyre members
    that are no candidates.

    The node joins ``after`` it has met these peers. Two libzyre candidates that meet it at different times hold two
    elections, and may mix up their counts: they then elect the higher one, or disagree.
    """
    config = zyre.NodeConfig(timing=timing, votes_to_all=votes_to_all)
    with Ours(port=port, config=config, uuid=identity) as node:
        for peer in after:
            node.wait_for(zyre.Join, peer=peer.uuid)
            peer.wait_for("ENTER", peer=identity)
        node.node.contest("G", open=True)
        yield node


def agree(leader, node, *peers):
    """Wait until all nodes have named this leader. They may have named others before."""
    assert node.wait_for(zyre.Leader, group="G", peer=leader)
    for peer in peers:
        peer.wait_for("LEADER", group="G", peer=leader)
    until(lambda: node.node.leader("G") == leader, "the same leader again, if others have called to another wave")


def settle(node):
    """Wait until no more votes arrive. libzyre's election can stall if the leader leaves during the next one."""
    votes = -1
    while votes != (votes := node.node._host.ask(lambda machine: machine._elections._by_group["G"].foreign_votes)):
        time.sleep(tolerance(0.3))


@pytest.mark.parametrize("identity", [LOWEST, HIGHEST], ids=["ours is the lowest", "theirs is the lowest"])
@pytest.mark.parametrize("ours_first", [True, False], ids=["we were there", "they were there"])
def test_two_elect_the_lowest(port, identity, ours_first):
    peer = ReferencePeer("libzyre", port=port, start=not ours_first, **STANDS)
    with peer, candidate(identity, port) as node:
        if ours_first:
            peer.start()
        agree(min(node.uuid, peer.uuid), node, peer)


@contextmanager
def pair(port, **options):
    """Two libzyre candidates that have elected a leader, which comes first.

    Our node joins later. With a third libzyre node of the lowest UUID instead, the election could fail without our
    fault: every eighth election among three libzyre nodes never ends.
    """
    with (
        ReferencePeer("libzyre", port=port, **STANDS, **options) as one,
        ReferencePeer("libzyre", port=port, **STANDS, **options) as two,
    ):
        leader, other = sorted((one, two), key=lambda peer: peer.uuid)
        for peer in (one, two):
            peer.wait_for("LEADER", group="G", peer=leader)
        yield leader, other


@pytest.mark.slow
@pytest.mark.parametrize("identity", [LOWEST, HIGHEST], ids=["ours is the lowest", "one of theirs is"])
def test_three_elect_the_lowest(port, identity):
    with pair(port) as (one, two), candidate(identity, port, after=(one, two)) as node:
        agree(min(node.uuid, one.uuid), node, one, two)


def test_their_member_votes_without_being_a_candidate(port):
    with (
        ReferencePeer("libzyre", port=port, groups=["G"]) as member,
        candidate(HIGHEST, port, votes_to_all=True) as node,
    ):
        agree(HIGHEST, node, member)


@pytest.mark.slow
def test_pyre_hears_every_message_of_a_leader(port):
    """Regression test: pyre disconnects the sender of a vote, and none of the messages arrived."""
    with ReferencePeer("pyre", port=port, groups=["G"]) as member, candidate(HIGHEST, port) as node:
        node.wait_for(zyre.Join, peer=member.uuid)
        node.wait_for(zyre.Leader, group="G", peer=HIGHEST)
        contents = [[b"%d" % number] for number in range(10)]
        for content in contents:
            node.node.whisper(member.uuid, *content)
        member.wait_for("WHISPER", content=contents[-1])
        assert [event["content"] for event in member.events if event["type"] == "WHISPER"] == contents
        assert not any(event["type"] == "EXIT" for event in member.events)


def test_our_member_votes_without_being_a_candidate(port):
    with Ours(port=port, groups=["G"]) as node:
        node.node.group("G", open=True)
        with ReferencePeer("libzyre", port=port, **STANDS) as peer:
            agree(peer.uuid, node, peer)


def test_libzyre_survives_the_changes_of_hidden_groups(port):
    """It would abort if a JOIN had a status that also counts them."""
    with Ours(port=port) as node, ReferencePeer("libzyre", port=port) as peer:
        peer.wait_for("ENTER", peer=node.node.uuid)
        for group in ("score", "notes"):
            node.node._host.join(group, "state", ("state", group))
        node.node.join("CHAT")
        node.node._host.release_group("score", "state")
        node.node.join("notes")
        peer.wait_for("JOIN", group="notes")
        assert [event["group"] for event in peer.events if event["type"] in ("JOIN", "LEAVE")] == ["CHAT", "notes"]


@pytest.mark.slow
def test_a_new_leader_is_elected_when_theirs_is_killed(port):
    with (
        pair(port, **QUICK_TO_EXPIRE) as (leader, other),
        candidate(HIGHEST, port, votes_to_all=True, after=(leader, other)) as node,
    ):
        agree(leader.uuid, node, leader, other)
        leader.kill()
        node.wait_for(zyre.Exit, peer=leader)
        agree(other.uuid, node, other)


def told_since_joined(peer, newcomer):
    """Return the leaders that a node has named since a peer joined, without repetition."""
    kinds = [(event["type"], event["peer"]) for event in peer.events if event["type"] in ("JOIN", "LEADER")]
    joined = kinds.index(("JOIN", newcomer)) if ("JOIN", newcomer) in kinds else len(kinds)
    return sorted({who for kind, who in kinds[joined:] if kind == "LEADER"})


@pytest.mark.full
def test_a_new_leader_is_elected_when_ours_is_killed(port):
    """The libzyre member, which is no candidate, must forget the dead node before the next election is over. Half an
    election of the dead node would disturb the new one."""
    with (
        ReferencePeer("libzyre", port=port, groups=["G"], **QUICK_TO_EXPIRE) as member,
        ReferencePeer("zyre", port=port, **STANDS) as leader,
    ):
        meet(member, leader)
        member.wait_for("LEADER", peer=leader)
        timing = zyre.Timing(evasive=tolerance(0.5), silent=tolerance(1), expired=tolerance(2), ping=0.1)
        with candidate(HIGHEST, port, timing, votes_to_all=True) as node:
            agree(leader.uuid, node, leader)
            until(lambda: told_since_joined(member, HIGHEST) == [leader.uuid], "an election that counts the newcomer")
            leader.kill()
            agree(HIGHEST, node, member)


@pytest.mark.slow
@pytest.mark.parametrize("stands", [False, True], ids=["it does not stand", "it stands"])
@pytest.mark.parametrize("second", [HIGHEST, PeerId("00" * 15 + "02")], ids=["highest", "second"])
def test_libzyre_is_not_left_without_a_leader_when_ours_says_goodbye(port, second, stands):
    """It receives the goodbye last, and counts the next votes against the members that it knows then."""
    options = STANDS if stands else {"groups": ["G"]}
    with (
        ReferencePeer("libzyre", port=port, **options) as member,
        candidate(LOWEST, port, votes_to_all=not stands) as leader,
    ):
        agree(LOWEST, leader, member)
        with candidate(second, port, votes_to_all=not stands) as node:
            agree(LOWEST, node, member)
            settle(node)
            until(lambda: told_since_joined(member, second) == [LOWEST], "an election that counts the newcomer")
            leader.node.stop()
            agree(min(second, member.uuid) if stands else second, node, member)


@pytest.mark.slow
@pytest.mark.parametrize("others", [0, 2])
def test_libzyre_is_not_left_without_a_leader_when_ours_dies(port, others):
    """It takes 30 s to detect the death, and is no candidate. It can learn the new leader only from messages."""
    with (
        ReferencePeer("libzyre", port=port, groups=["G"]) as member,
        ReferencePeer("zyre", port=port, **STANDS) as leader,
        ExitStack() as stack,
    ):
        for _ in range(others):
            stack.enter_context(Ours(port=port, groups=["G"], open=True, config=zyre.NodeConfig(votes_to_all=True)))
        member.wait_for("LEADER", peer=leader)
        with candidate(HIGHEST, port, zyre.Timing(), votes_to_all=True) as node:
            agree(leader.uuid, node, member)
            leader.kill()
            agree(HIGHEST, node, member)
