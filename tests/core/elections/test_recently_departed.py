from tests.core.rig import OWN, Rig, peer_id, read
from zyre.core.effects import LinkLost, LinkRefused, Send
from zyre.core.elections.election_messages import RecentlyDeparted
from zyre.events import Exit
from zyre.wire import zre
from zyre.wire.extensions import EXTENSION_HEADER


def test_a_missing_member_is_counted_as_long_as_libzyre_does():
    recently_departed = RecentlyDeparted()
    recently_departed.miss("G", peer_id(1), 100.0)
    recently_departed.miss("G", peer_id(2), 110.0)
    recently_departed.miss("H", peer_id(2), 110.0)
    assert [recently_departed.count("G", peer_id(9), now) for now in (110.0, 129.9, 130.0, 140.0)] == [2, 2, 1, 0]
    recently_departed.forget("H")
    assert recently_departed.count("H", peer_id(9), 111.0) == recently_departed.count("nowhere", peer_id(9), 111.0) == 0


def test_returned_members_are_not_missing_and_their_number_is_limited():
    recently_departed = RecentlyDeparted()
    for number in range(1000):
        recently_departed.miss("G", peer_id(number), 0.0)
    assert recently_departed.count("G", peer_id(2000), 1.0) == 64
    recently_departed.welcome("G", peer_id(5), 1.0)
    recently_departed.welcome("G", None, 1.0)
    recently_departed.welcome("H", peer_id(5), 1.0)
    assert recently_departed.count("G", peer_id(2000), 1.0) == 63


def test_a_member_is_not_sent_votes_for_those_that_disappeared_before_it_joined():
    """Regression test: libzyre 2.0.1 aborted at the second LEADER, because it had never counted the missing member."""
    recently_departed = RecentlyDeparted()
    recently_departed.miss("G", peer_id(1), 100.0)
    recently_departed.welcome("G", peer_id(2), 101.0)
    recently_departed.miss("G", peer_id(3), 102.0)
    assert [recently_departed.count("G", peer_id(number), 103.0) for number in (2, 4)] == [1, 2]


def votes(rig, peers):
    """The ELECT and LEADER messages sent to each peer."""
    sends = [effect for effect in rig.effects() if isinstance(effect, Send)]
    return [
        [read(effect).command for effect in sends if effect.link == peer.link and read(effect).command in _VOTES]
        for peer in peers
    ]


_VOTES = ("ELECT", "LEADER")


def test_plain_members_get_additional_votes_for_crashed_members():
    rig = Rig(groups=["G"], extensions=["goodbye"], votes_to_all=True)
    leader, member, rival = (rig.ready(number, groups=("G",)) for number in (1, 2, 6))
    kin = rig.ready(4, groups=("G",), headers={EXTENSION_HEADER: "goodbye"})
    rest = (member, rival, kin)
    rival.send(zre.ELECT, zre.encode_vote("G", rival.id))
    leader.send(zre.LEADER, zre.encode_vote("G", leader.id))
    rig.machine.contest("G", rig.now)
    rig.effects()
    rig.machine.receive_report(LinkLost(zre.identity_frame(leader.id.octets)), rig.now)
    link = leader.link
    for _ in range(2):
        rig.machine.receive_report(LinkRefused(link), rig.now)
        rig.run_for(0.25)
    assert [event.reason for event in rig.events() if isinstance(event, Exit)] == ["crashed"]
    rig.run_for(2.0)
    assert rig.machine.leases.leader("G") == OWN
    assert votes(rig, rest) == [["ELECT", "ELECT", "LEADER", "LEADER"], ["ELECT", "LEADER"], ["ELECT", "LEADER"]]
