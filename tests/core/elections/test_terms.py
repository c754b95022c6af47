from tests.core.rig import OWN, Rig, peer_id
from zyre.config import Timing
from zyre.core.elections.lease_state import count_of, token_of
from zyre.events import Leader
from zyre.wire import zre
from zyre.wire.elections import terms
from zyre.wire.extensions import EXTENSION_HEADER, decode_extension, encode_extension

FEATURES = {EXTENSION_HEADER: "terms"}
BORN = 7_000_000_000
BEFORE = token_of(500, peer_id(1))
LATER = token_of(10**12, peer_id(1))


def bench(*, stands=True):
    """A node and a peer with the extension, in group G. The peer has the lower id."""
    patient = Timing(ask=50, evasive=100, silent=200, expired=300)
    rig = Rig(extensions=["terms"], groups=["G"], incarnation=BORN, timing=patient)
    rig.run_for(20.0)
    peer = rig.ready(1, headers=FEATURES, groups=("G",))
    if stands:
        rig.machine.contest("G", rig.now)
        rig.effects()
    return rig, peer


def say(peer, message_id, term, group="G"):
    peer.send(message_id, encode_extension(terms.GroupTerm(group, term)))


def vote(peer, message_id, candidate):
    peer.send(message_id, zre.encode_vote("G", candidate))


def elected(rig):
    """Become a candidate, and return the reported terms after the election timeout."""
    rig.run_for(2.1)
    return [event.term for event in rig.events() if isinstance(event, Leader) and event.peer == OWN]


def said(rig, peer):
    """The commands sent to a peer, with the term for those that have one."""

    def term(message):
        return decode_extension(terms.GroupTerm, b"......" + message.fields).term if message.command in _OURS else 0

    return [(message.command, term(message)) for message in rig.sent(peer)]


_OURS = terms.MESSAGE_NAMES.values()


def led_by(peer, term):
    return [Leader(peer.id, peer.name, "G", term, term)]


def test_a_new_leader_sends_its_term_before_the_result():
    rig, peer = bench()
    (term,) = elected(rig)
    assert count_of(term) >= 7000 + 20_000
    assert said(rig, peer)[-2:] == [("TERM", term), ("LEADER", 0)]
    leading = rig.machine.leases.leading("G")
    assert (leading.peer, leading.term, leading.token) == (OWN, term, term)


def test_a_new_term_is_above_all_terms_seen_by_voters():
    rig, peer = bench()
    say(peer, terms.SEEN, LATER)
    (term,) = elected(rig)
    assert term > LATER


def test_a_leader_chooses_a_higher_term_if_a_member_has_seen_one():
    rig, peer = bench()
    (term,) = elected(rig)
    rig.effects()
    say(peer, terms.SEEN, term)
    assert said(rig, peer) == []
    say(peer, terms.SEEN, 0)
    assert said(rig, peer) == [("TERM", term)]
    say(peer, terms.SEEN, LATER)
    ((command, higher),) = said(rig, peer)
    assert command == "TERM"
    assert higher > LATER
    assert rig.events() == [Leader(OWN, "own", "G", higher, higher)]


def test_a_reelected_leader_keeps_its_term():
    rig, _ = bench()
    (term,) = elected(rig)
    rig.ready(2, headers=FEATURES, groups=("G",))
    assert elected(rig) == []
    assert rig.machine.leases.leading("G").term == term


def test_a_candidate_gets_the_highest_known_term_before_the_echo():
    rig, peer = bench(stands=False)
    say(peer, terms.SEEN, BEFORE)
    vote(peer, zre.ELECT, peer.id)
    assert said(rig, peer) == [("SEEN", BEFORE), ("ELECT", 0)]


def test_a_leader_is_reported_with_its_term():
    rig, peer = bench(stands=False)
    for _ in range(2):
        say(peer, terms.TERM, BEFORE)
        vote(peer, zre.LEADER, peer.id)
    assert rig.events() == led_by(peer, BEFORE)
    say(peer, terms.TERM, LATER)
    assert rig.events() == led_by(peer, LATER)


def test_a_leader_with_a_low_term_is_accepted_after_it_chose_a_higher_one():
    rig, peer = bench(stands=False)
    say(peer, terms.SEEN, BEFORE)
    say(peer, terms.TERM, BEFORE - 1)
    vote(peer, zre.LEADER, peer.id)
    assert said(rig, peer)[-1] == ("SEEN", BEFORE)
    assert rig.events() == []
    assert rig.machine.leases.leader("G") is None
    rig.run_for(2.1)
    assert said(rig, peer)[-1] == ("SEEN", BEFORE), "it is asked again"
    say(peer, terms.TERM, LATER)
    assert rig.events() == led_by(peer, LATER)
    rig.run_for(5.0)
    assert said(rig, peer) == []


def test_a_leader_is_asked_for_a_lost_term():
    rig, peer = bench(stands=False)
    vote(peer, zre.LEADER, peer.id)
    assert said(rig, peer) == [("SEEN", 0)]
    peer.leave("G")
    rig.events()
    rig.run_for(5.0)
    assert said(rig, peer) == []


def test_plain_leaders_have_no_term_and_plain_members_get_none():
    rig, peer = bench()
    plain = rig.ready(2, groups=("G",))
    elected(rig)
    assert not set(_OURS) & {command for command, _ in said(rig, plain)}
    peer.leave("G")
    rig.events()
    vote(plain, zre.LEADER, plain.id)
    assert rig.events() == [Leader(plain.id, plain.name, "G", 0, 0)]


def test_terms_above_the_limit_or_of_other_groups_are_ignored():
    rig, peer = bench()
    say(peer, terms.SEEN, 2**63)
    say(peer, terms.TERM, 2**64 - 1)
    say(peer, terms.TERM, 5, "OTHER")
    (term,) = elected(rig)
    assert count_of(term) < 10**12
    assert set(rig.machine._elections.terms._leader_terms) == {"G"}


def test_a_plain_node_leads_without_a_term():
    rig = Rig(groups=["G"])
    rig.machine.contest("G", rig.now)
    assert elected(rig) == [0]


def test_the_time_of_day_goes_on_from_the_start():
    rig, _ = bench(stands=False)
    assert rig.machine._elections.terms.time_of_day(rig.now) == 7000 + 20_000


def test_only_a_lower_term_of_a_common_group_is_corrected():
    rig, peer = bench(stands=False)
    peer.join("H")
    for term, group in ((1 << 62, "G"), (LATER, "G"), (LATER, "G"), (LATER, "H"), (BEFORE, "H"), (BEFORE, "G")):
        say(peer, terms.TERM, term, group)
    assert (said(rig, peer), rig.machine.leases.leader("G")) == ([("SEEN", LATER)], None)
