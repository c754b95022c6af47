"""Connections to members: opening, closing, silence, and peers without the roster."""

import pytest

from tests.core.overlay.rig import Neighbour, alive, lost
from tests.core.rig import OWN, names, peer_id
from zyre.core.effects import OpenLink
from zyre.core.messaging.absences import Absences
from zyre.core.states import Phase
from zyre.endpoint import Endpoint
from zyre.wire import zre
from zyre.wire.direct import LinkMessage, Step, encode_link
from zyre.wire.discovery.introductions import Introduce, Introduced
from zyre.wire.relay import AFTER, REACHED
from zyre.wire.roster import OTHERS, REST, RESTED, Resting, State

#: A member with a higher identity than the node's. The node asks it to close their connection.
HIGH = 250 << 120 | 9


def review(rig, at, message_id=REST, needed=()):
    rig.now = at
    rig.upkeep.review(needed, False, at)
    return rig.told(message_id)


@pytest.fixture
def idle(rig):
    """A connected member that neither node has chosen."""
    return rig.neighbour(HIGH, flags=0)


def test_an_unused_connection_closes_without_an_event(rig, idle):
    assert review(rig, 101.5) == []
    (question,) = review(rig, 102.0)
    idle.say(RESTED, Resting(question.token, alive(HIGH).octets))
    assert (list(rig.listed), rig.events()) == ([idle.id], [])


@pytest.mark.parametrize("use", ["whisper", "group", "stored messages"])
def test_a_connection_stays_for_a_minute_after_its_use(rig, idle, use):
    if use == "whisper":
        idle.whisper(b"x")
    elif use == "group":
        rig.opening.members("all")
    review(rig, 100.0, needed=[idle.id, peer_id(77)] if use == "stored messages" else ())
    assert [len(review(rig, at)) for at in (159.0, 160.0)] == [0, 1]


def test_a_full_connection_is_not_closed(rig, idle):
    idle.record.blocked = True
    review(rig, 102.0)
    assert not idle.record.on_hold


def test_a_lost_answer_to_rest_opens_the_connection_again(rig, idle):
    review(rig, 102.0)
    assert [len(review(rig, at, zre.HELLO)) for at in (106.5, 107.0)] == [0, 1]


def test_no_question_follows_rest_unless_the_member_refuses_to_close(rig, idle):
    (question,) = review(rig, 102.0)
    rig.relay.hold_until_answered(idle.record.overlay)
    rig.relay.poll(rig.now)
    assert rig.told(AFTER) == []
    idle.say(RESTED, Resting(question.token, b""))
    assert idle.record.on_hold
    rig.relay.poll(rig.now)
    idle.say(REACHED, *rig.told(AFTER))
    assert not idle.record.on_hold


def test_a_connection_that_was_used_while_closing_opens_again(rig, idle):
    (question,) = review(rig, 102.0)
    idle.whisper(b"x")
    idle.say(RESTED, Resting(question.token, alive(HIGH).octets))
    assert rig.told(zre.HELLO)


@pytest.mark.parametrize(("is_used", "incarnation", "agrees"), [(False, 1, True), (True, 1, False), (False, 2, False)])
def test_a_node_agrees_to_close_only_an_unused_connection_of_the_same_process(rig, peer, is_used, incarnation, agrees):
    review(rig, 100.0, needed=[peer.id] * is_used)
    peer.say(REST, Resting(7, alive(1, 2, incarnation=incarnation).octets))
    assert [bool(answer.entry) for answer in rig.told(RESTED)] == [agrees]


def test_an_unanswered_hello_is_repeated_after_ten_seconds(rig, peer):
    rig.learn(2)
    assert rig.opening.receiver(peer_id(2)).overlay.used_at == rig.now
    assert rig.opening.reach(peer_id(3)) is None
    assert [len(review(rig, at, zre.HELLO)) for at in (100.0, 109.5, 110.0)] == [1, 0, 1]


@pytest.mark.parametrize(("incarnation", "events"), [(1, []), (2, ["Exit", "Enter", "Join"])])
def test_the_hello_of_a_listed_member_is_news_only_after_its_restart(rig, peer, incarnation, events):
    rig.learn(2)
    Neighbour(rig, 2).greet(incarnation)
    assert names(rig.events()) == events


def test_a_member_at_the_endpoint_of_a_connected_peer_is_suspected(rig, peer):
    rig.table.merge([alive(2, endpoint=peer.endpoint)])
    assert rig.opening.reach(peer_id(2)) is None
    assert rig.table.entries[peer_id(2)].reason == "replaced"


def test_a_link_local_address_gets_the_interface_of_other_peers(rig, peer):
    peer.record.endpoint = Endpoint("tcp", "fe80::1%eth0", 5)
    rig.table.merge([alive(2, endpoint="tcp://[fe80::2]:5"), alive(3)])
    assert [rig.opening.reach(peer_id(number)).endpoint.host for number in (2, 3)] == ["fe80::2%eth0", "10.0.0.4"]


def test_a_new_connection_keeps_waiting_commands_that_its_hello_does_not_replace(rig, peer):
    peer.record.backlog = ((zre.JOIN, b""), (zre.PING, b""))
    rig.opening.ignore_rest(peer.record.overlay, rig.now)
    assert peer.record.backlog == ((zre.PING, b""),)
    peer.whisper(b"on the former connection")
    assert rig.events() == []


@pytest.mark.parametrize(("answered_at", "at", "reason"), [(101.0, 106.0, "expired"), (120.0, 123.5, "unreachable")])
def test_a_silent_member_is_suspected_later_if_its_process_accepts_connections(rig, peer, answered_at, at, reason):
    peer.record.answered_at = answered_at
    rig.watch.poll(at - 0.5)
    assert rig.table.is_alive(peer.id)
    rig.watch.poll(at)
    assert rig.table.entries[peer.id].octets == lost(1, State.SUSPECTED, reason).octets
    rig.table.merge([alive(1, 2)])
    rig.watch.poll(at + 1)
    assert rig.table.is_alive(peer.id), "one silence is reported once"


@pytest.mark.parametrize(
    ("reason", "stays", "state"),
    [
        ("crashed", False, State.GONE),
        ("revoked", False, State.SUSPECTED),
        ("expired", True, State.SUSPECTED),
        ("unreachable", True, State.ALIVE),
    ],
)
def test_the_end_of_a_connection_is_a_fact_a_suspicion_or_a_local_problem(rig, peer, reason, stays, state):
    assert rig.overlay.keeps(peer.record, reason) == stays
    assert rig.table.entries[peer.id].state is state


def test_a_node_with_half_of_its_neighbours_silent_starts_again_once_a_minute(rig, peer):
    heard, _ = rig.neighbour(2), rig.neighbour(3)

    def is_reliable(at):
        rig.now = at
        heard.whisper(b"")
        return rig.isolation.is_reliable(at)

    rig.learn(*range(4, 17))
    assert is_reliable(103.0), "in a small cluster, suspicions suffice"
    rig.learn(17)
    assert not is_reliable(103.0)
    rig.isolation.rejoin(103.0)
    rig.learn(*range(1, 18))
    assert is_reliable(120.0)
    assert not rig.isolation.is_reliable(123.0), "no neighbour is left"
    assert [is_reliable(162.0), is_reliable(163.0)] == [True, False]


@pytest.mark.parametrize(("message_id", "interval"), [(zre.PING, 3.0), (OTHERS, 10.0)])
def test_a_plain_peer_is_pinged_and_introduced_at_intervals(rig, peer, message_id, interval):
    rig.ready(2)
    for later, messages in ((0.0, 1), (interval - 0.5, 0), (interval, 1)):
        rig.outsiders.poll(rig.now + later, has_rare_beacons=False)
        assert len(rig.told(message_id)) == messages


def test_only_endpoints_that_a_neighbour_can_use_are_introduced(rig, peer):
    plain = rig.ready(2)
    rig.ready(3, endpoint="tcp://127.0.0.1:5")
    rig.outsiders.poll(rig.now, has_rare_beacons=False)
    assert rig.told(OTHERS) == [Introduce([Introduced(plain.id.octets, plain.endpoint)])]


def test_only_unknown_plain_peers_are_greeted(rig, peer):
    rig.learn(2)
    peers = OWN, peer.id, peer_id(2), peer_id(3)
    peer.say(OTHERS, Introduce([Introduced(one.octets, f"tcp://10.0.0.9:{port}") for port, one in enumerate(peers, 1)]))
    assert [one.endpoint for one in rig.effects() if isinstance(one, OpenLink)] == ["tcp://10.0.0.9:4"]


def test_listed_members_count_as_peers_everywhere(rig, peer):
    rig.learn(2)
    machine = rig.machine
    assert machine.statistics(unread=0, mailbox_dropped=0, beacons_sent=0, beacons_failed=0).peers == 2
    assert machine.group_snapshot("all") == ({peer.id: "peer1", peer_id(2): "peer2"}, True)
    assert [machine.directory.is_quiet(peer_id(number)) for number in (1, 2, 3)] == [False, False, True]
    assert [machine.bundles.takes(peer_id(2), group, [(b"",)]) for group in ("", "all", "other")] == [True, True, False]
    assert [machine.bundles.is_connected(peer_id(number)) for number in (1, 2)] == [True, False]


def test_a_whisper_waits_for_the_answer_of_a_listed_member(rig, peer):
    rig.learn(2)
    rig.machine.outgoing.whisper(peer_id(2), (b"x",))
    assert (rig.machine.has_queued, rig.told(zre.WHISPER)) == (True, [])
    Neighbour(rig, 2).greet()
    assert (rig.machine.has_queued, len(rig.told(zre.WHISPER))) == (False, 1)


def test_a_listed_member_that_asks_about_its_direct_connection_is_greeted(rig, peer):
    rig.learn(2)
    question = encode_link(LinkMessage(Step.BROKEN, 1))
    rig.machine.receive_frames([zre.identity_frame(peer_id(2).octets), question], rig.now)
    assert rig.told(zre.HELLO)


def test_a_returning_member_has_missed_only_the_shouts_during_its_absence():
    absences, early, late = Absences(10), alive(1).public, alive(2).public
    for peer, shouts in ((early, 2), (late, 3)):
        list(absences.begin(peer, 1, 0))
        absences.miss("all", shouts)
    assert (absences.end(late, 1), absences.end(early, 1)) == (3, 5)


def test_a_silent_member_stays_listed_and_returns_with_its_next_entry(rig, peer):
    peer.record.phase = Phase.EVASIVE
    rig.machine._membership.remove(peer.record, "expired")
    rig.table.merge([alive(1, 2)])
    assert (list(rig.listed), names(rig.events())) == ([peer.id], ["Returned"])
