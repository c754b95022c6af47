import pytest

from tests.core.rig import OWN, Rig, peer_id, read
from zyre.core.effects import Send
from zyre.events import Leader
from zyre.identity import PeerId
from zyre.wire import state_sync, zre
from zyre.wire.extensions import EXTENSION_HEADER


def test_a_lone_candidate_leads_after_the_timeout(rig):
    assert rig.machine.leases.leader("G") is None
    rig.machine.contest("G", rig.now)
    rig.run_for(1.9)
    assert (rig.events(), rig.machine.leases.leader("G")) == ([], None)
    rig.run_for(0.2)
    assert (rig.events(), rig.machine.leases.leader("G")) == ([Leader(OWN, "own", "G")], OWN)


def test_each_election_has_its_full_timeout():
    """Otherwise a late vote can create a second leader."""
    rig = Rig(groups=["G"])
    leader, weaker = rig.ready(1, groups=("G",)), rig.ready(int("9" * 32, 16), groups=("G",))
    rig.machine.contest("G", rig.now)
    for peer in (leader, weaker):
        peer.send(zre.ELECT, zre.encode_vote("G", peer_id(1)))
    leader.send(zre.LEADER, zre.encode_vote("G", peer_id(1)))
    rig.run_for(1.9)
    weaker.send(zre.ELECT, zre.encode_vote("G", PeerId("9" * 32)))
    rig.run_for(1.9)
    assert rig.machine.leases.leader("G") == peer_id(1)
    rig.run_for(0.2)
    assert rig.machine.leases.leader("G") == OWN, "nobody echoed"


def test_leaving_a_group_forgets_its_election(rig):
    rig.machine.contest("G", rig.now)
    rig.run_for(3)
    rig.machine.leave("G", rig.now)
    assert rig.machine.leases.leader("G") is None


def test_elections_of_empty_groups_are_forgotten(rig):
    """Peers choose group names freely, so groups without members must not use memory."""
    peer = rig.ready(1, groups=("stood", "passing"))
    rig.machine.contest("stood", rig.now)
    for group in ("stood", "passing"):
        peer.send(zre.ELECT, zre.encode_vote(group, peer_id(1)))
    known = rig.machine._elections._by_group
    assert set(known) == {"stood", "passing"}
    peer.send(zre.GOODBYE)
    assert set(known) == {"stood"}


def test_plain_peers_get_leave_before_others_get_goodbye():
    rig = Rig(groups=["G", "H", "I"], extensions=["goodbye"])
    plain = rig.ready(1, groups=("G",))
    kin = rig.ready(2, groups=("G",), headers={EXTENSION_HEADER: "goodbye"})
    rig.machine.contest("G", rig.now)
    rig.machine.contest("I", rig.now)
    rig.effects()
    rig.machine.stop(rig.now)
    sends = [effect for effect in rig.effects() if isinstance(effect, Send)]
    said = [(effect.link == plain.record.link, read(effect)) for effect in sends]
    assert [(to_plain, message.command) for to_plain, message in said] == [
        (True, "LEAVE"),
        (True, "LEAVE"),
        (False, "GOODBYE"),
    ]
    changes = [zre.decode_group_change(b"......" + message.fields) for _, message in said[:2]]
    assert [(change.group, change.status) for change in changes] == [("G", 4), ("I", 5)]
    assert kin.link in {effect.link for effect in sends}
    assert rig.machine.own_groups == {"G", "H", "I"}


def test_the_election_is_repeated_for_plain_peers_after_a_goodbye():
    rig = Rig(groups=["G"], extensions=["goodbye"])
    plain = rig.ready(5, groups=("G",))
    kin = rig.ready(6, groups=("G",), headers={EXTENSION_HEADER: "goodbye"})
    rig.machine.contest("G", rig.now)
    for peer in (plain, kin):
        peer.send(zre.ELECT, zre.encode_vote("G", OWN))
    assert rig.machine.leases.leader("G") == OWN
    kin.send(zre.GOODBYE)
    rig.effects()
    rig.run_for(0.2)
    assert "ELECT" not in rig.commands(plain)
    rig.run_for(0.1)
    assert "ELECT" in rig.commands(plain)
    plain.send(zre.ELECT, zre.encode_vote("G", OWN))
    assert "LEADER" in rig.commands(plain)
    assert rig.machine.leases.leader("G") == OWN
    rig.run_for(3.0)
    assert "ELECT" not in rig.commands(plain)


def test_an_election_that_a_plain_candidate_did_not_answer_is_repeated():
    """Regression test: libzyre called itself the leader, ignored the result, and nobody asked it again."""
    rig = Rig(groups=["G"], extensions=["goodbye"])
    plain = rig.ready(int("9" * 32, 16), groups=("G",))
    rig.machine.contest("G", rig.now)
    plain.send(zre.ELECT, zre.encode_vote("G", plain.id))
    rig.run_for(1.9)
    votes(rig, plain)
    rig.run_for(0.2)
    assert votes(rig, plain) == [("LEADER", OWN)]
    rig.run_for(0.3)
    assert votes(rig, plain) == [("ELECT", OWN)]
    plain.send(zre.ELECT, zre.encode_vote("G", OWN))
    rig.run_for(3.0)
    assert votes(rig, plain) == [("LEADER", OWN)]


def test_a_peer_that_missed_messages_gets_the_election_again():
    rig = Rig(groups=["G"], extensions=["news"])
    peer = rig.ready(6, groups=("G",), headers={EXTENSION_HEADER: "news"})
    rig.machine.contest("G", rig.now)
    rig.run_for(3)
    assert rig.machine.leases.leader("G") == OWN
    rig.effects()
    peer.send(state_sync.ASK)
    assert [command for command in rig.commands(peer) if command != "PING"] == ["TELL", "ELECT"]


# -- nodes of other implementations ------------------------------------------------------------------------------------


def votes(rig, peer):
    """The votes sent to a peer since the last call, with the candidate's id as written."""
    return [
        (message.command, zre.decode_vote(b"......" + message.fields).candidate)
        for message in rig.sent(peer)
        if message.command in ("ELECT", "LEADER")
    ]


def test_a_foreign_member_gets_no_vote_before_it_has_voted():
    """Regression test: zeromq-pyre and NetMQ.Zyre disconnect the sender of a vote, and missed all its messages."""
    rig = Rig(groups=["G"], extensions=["goodbye"])
    deaf = rig.ready(1, groups=("G",))
    kin = rig.ready(6, groups=("G",), headers={EXTENSION_HEADER: "goodbye"})
    rig.machine.contest("G", rig.now)
    kin.send(zre.ELECT, zre.encode_vote("G", OWN))
    assert rig.machine.leases.leader("G") == OWN, "without a wait for the member that does not vote"
    kin.send(zre.GOODBYE)
    rig.run_for(5.0)
    deaf.leave("G")
    deaf.join("G", status=3)
    rig.run_for(5.0)
    assert votes(rig, deaf) == []
    assert rig.machine.leases.leader("G") == OWN


@pytest.mark.parametrize("options", [{"votes_to_all": True, "extensions": ["goodbye"]}, {}], ids=["setting", "plain"])
def test_with_votes_to_all_or_without_extensions_foreign_members_are_asked_too(options):
    """A plain node votes first, as libzyre does: a candidate with extensions waits for that."""
    rig = Rig(groups=["G"], **options)
    member = rig.ready(6, groups=("G",))
    rig.machine.contest("G", rig.now)
    assert votes(rig, member) == [("ELECT", OWN)]
    member.send(zre.ELECT, zre.encode_vote("G", OWN))
    assert votes(rig, member) == [("LEADER", OWN)]


def test_a_foreign_member_that_votes_takes_part_from_then_on():
    """Its vote reaches a node that already waits for others, so it has to get the running wave."""
    rig = Rig(groups=["G"])
    kin = rig.ready(6, groups=("G",), headers={EXTENSION_HEADER: ""})
    weaker = rig.ready(int("9" * 32, 16), groups=("G",))
    rig.machine.contest("G", rig.now)
    weaker.send(zre.ELECT, zre.encode_vote("G", weaker.id))
    assert votes(rig, weaker) == [("ELECT", OWN)]
    kin.send(zre.ELECT, zre.encode_vote("G", OWN))
    assert rig.machine.leases.leader("G") is None, "an echo is missing"
    weaker.send(zre.ELECT, zre.encode_vote("G", OWN))
    assert votes(rig, weaker) == [("LEADER", OWN)]


def test_a_foreign_member_that_passes_a_wave_on_gets_it_from_this_node_too():
    """libzyre counts one ELECT from each member before it returns the wave."""
    rig = Rig(groups=["G"], extensions=["goodbye"])
    candidate, member = rig.ready(1, groups=("G",)), rig.ready(2, groups=("G",))
    vote = zre.encode_vote("G", candidate.id)
    candidate.send(zre.ELECT, vote)
    assert votes(rig, member) == []
    member.send(zre.ELECT, vote)
    assert votes(rig, member) == [("ELECT", candidate.id)]


def test_a_wave_is_returned_after_other_foreign_members_could_vote():
    """Regression test: a libzyre candidate won with this node's early echo, although a stronger one had started."""
    rig = Rig(groups=["G"], extensions=["goodbye"])
    stronger, weaker, deaf = (rig.ready(number, groups=("G",)) for number in (1, 2, 3))
    vote = zre.encode_vote("G", weaker.id)
    weaker.send(zre.ELECT, vote)
    assert votes(rig, weaker) == []
    stronger.send(zre.ELECT, zre.encode_vote("G", stronger.id))
    assert votes(rig, weaker) == [("ELECT", stronger.id)]
    weaker.send(zre.ELECT, zre.encode_vote("G", stronger.id))
    assert votes(rig, stronger) == []
    rig.run_for(0.3)
    assert votes(rig, stronger) == [("ELECT", stronger.id)], "one member does not vote"
    stronger.send(zre.ELECT, zre.encode_vote("G", stronger.id))
    weaker.send(zre.ELECT, zre.encode_vote("G", stronger.id))
    assert votes(rig, stronger) == [("ELECT", stronger.id)], "nobody waits for it again"
    assert votes(rig, deaf) == []


def test_ids_are_returned_as_they_came():
    """Regression test: PyPI's zre writes lower-case ids, and took its own in upper case for a stronger candidate's. The
    two nodes sent 2,000 votes a second."""
    rig = Rig(groups=["G"])
    peer = rig.ready(0xABCDEF, groups=("G",))
    other = rig.ready(6, groups=("G",), headers={EXTENSION_HEADER: ""})
    vote = zre.encode_vote("G", peer.id.lower())
    peer.send(zre.ELECT, vote)
    assert votes(rig, other) == [("ELECT", peer.id.lower())]
    other.send(zre.ELECT, vote)
    assert votes(rig, peer) == [("ELECT", peer.id.lower())]
    peer.send(zre.LEADER, vote)
    assert votes(rig, other) == [("LEADER", peer.id.lower())]
    assert rig.machine.leases.leader("G") == peer.id


def test_an_election_that_restarts_without_end_is_bounded():
    rig = Rig(groups=["G"])
    peer = rig.ready(1, groups=("G",))
    rig.machine.contest("G", rig.now)
    sent = 0
    for _ in range(100):
        for _ in range(100):
            peer.send(zre.ELECT, zre.encode_vote("G", peer.id))
        rig.run_for(0.1)
        sent += len(votes(rig, peer))
    assert 0 < sent < 500
    assert rig.count("votes_endless") > 9000
    rig.run_for(0.5)
    rig.effects()
    peer.send(zre.ELECT, zre.encode_vote("G", peer.id))
    assert votes(rig, peer) == [("ELECT", peer.id)], "later elections work"
