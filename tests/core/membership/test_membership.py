"""The life cycle of peers: one event for each change, and no events outside Enter and Exit."""

from dataclasses import replace

import pytest

from tests.core.invariants import check_machine
from tests.core.rig import BEACON_PORT, LOCALITY, Foreign, Rig, check_lives, names, peer_id
from zyre.config import BASE_EXTENSIONS, Limits, Timing
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.beacon import BeaconDiscovery
from zyre.core.effects import CloseLink, HelloFrom, LinkAnswered, LinkFailed, NameResolved, OpenLink, Probe, Send
from zyre.core.own_addresses import Interface
from zyre.endpoint import Endpoint
from zyre.events import Enter, Evasive, Exit, Gap, Join, Leave, Returned, Silent, Whisper
from zyre.wire import zre
from zyre.wire.discovery.beacon import Beacon, encode_beacon
from zyre.wire.extensions import EXTENSION_HEADER

# -- discovery and entering ------------------------------------------------------------------------------------------


def test_a_beacon_is_answered_with_a_hello_and_makes_no_event(rig):
    peer = Foreign(rig)
    peer.beacon()
    assert rig.events() == []
    assert rig.commands() == ["HELLO"]
    assert (len(rig.machine.roster), rig.machine.pending) == (0, 1)


def test_enter_is_followed_by_a_join_for_each_group(rig):
    peer = Foreign(rig)
    peer.hello(groups=("A", "B", "A"), headers={"ROLE": "camera"})
    enter, *joins = rig.events()
    assert enter == Enter(peer.id, "peer1", "tcp://10.0.0.2:49152", {"ROLE": "camera"}, frozenset({"A", "B"}))
    assert joins == [Join(peer.id, "peer1", "A"), Join(peer.id, "peer1", "B")]
    assert rig.machine.peer_groups == {"A", "B"}


def test_headers_of_a_peer_cannot_be_written(rig):
    Foreign(rig).hello(headers={"A": "1"})
    enter = rig.events()[0]
    assert isinstance(enter, Enter)
    with pytest.raises(TypeError):
        enter.headers["A"] = "2"


def test_protocol_headers_are_hidden_from_applications():
    rig = Rig(extensions=["direct", "memory"])
    Foreign(rig).hello(headers={EXTENSION_HEADER: "direct warp", "A": "1"})
    (peer,) = rig.machine.roster
    assert dict(peer.headers) == {"A": "1"}
    assert peer.extensions == BASE_EXTENSIONS | {"direct"}


def test_a_peer_without_a_name_gets_the_first_digits_of_its_uuid(rig):
    Foreign(rig).hello(name="")
    assert rig.events()[0].name == peer_id(1)[:6]


@pytest.mark.parametrize(("beacon_first", "found_by"), [(True, "beacon"), (False, "hello")])
def test_the_record_says_how_a_peer_was_found(beacon_first, found_by, rig):
    peer = Foreign(rig)
    if beacon_first:
        peer.beacon()
    peer.hello()
    assert rig.machine.roster[peer.id].found_by == found_by
    assert rig.commands() == ["HELLO"], "one HELLO, whoever came first"


def test_repeated_beacons_cause_only_one_hello(rig):
    peer = Foreign(rig)
    for _ in range(4):
        peer.beacon()
        rig.run_for(1.0)
    assert rig.commands(peer) == ["HELLO"]


def test_hello_is_repeated_after_the_handshake_timeout(rig):
    peer = Foreign(rig)
    for _ in range(21):
        peer.beacon()
        rig.run_for(1.0)
    kinds = [type(effect) for effect in rig.effects()]
    assert kinds.count(OpenLink) == 5
    assert kinds.count(CloseLink) == 4
    assert rig.events() == [], "a phantom makes no events"


def test_beacons_of_a_peer_that_has_not_answered_are_not_decoded(monkeypatch, rig):
    """A regression: among 200 nodes that started at once, this decoding kept all processors busy."""
    peer = Foreign(rig)
    peer.beacon()
    decoded = []
    judge = BeaconDiscovery.judge
    monkeypatch.setattr(BeaconDiscovery, "judge", lambda *given: decoded.append(rig.now) or judge(*given))
    for _ in range(6):
        rig.run_for(1.0)
        peer.beacon()
    assert [at - 100.0 for at in decoded] == [5.0]


def test_a_crowd_that_answers_late_does_not_get_all_hellos_again_at_once(rig):
    """A regression: the nodes of a large cluster that started at once never met, because they repeated every HELLO on a
    new connection every five seconds."""
    crowd = [Foreign(rig, number) for number in range(1, 201)]
    greeted = []
    for _ in range(60):
        for peer in crowd:
            peer.beacon()
        greeted.append(len(rig.sent()))
        rig.run_for(1.0)
    assert greeted[0] == len(crowd)
    assert 0 < max(greeted[1:]) <= 5
    assert rig.events() == []


def test_a_peer_that_never_sends_hello_causes_no_events_or_pings(rig):
    Foreign(rig).beacon()
    rig.run_for(100.0)
    assert rig.events() == []
    assert rig.commands() == ["HELLO"]
    assert rig.machine.pending == 0
    check_machine(rig.machine)


# -- silence ---------------------------------------------------------------------------------------------------------


def test_silence_causes_one_event_for_each_phase(rig, peer):
    rig.run_for(40.0)
    assert rig.events() == [
        Evasive(peer.id, "peer1"),
        Silent(peer.id, "peer1"),
        Exit(peer.id, "peer1", "expired"),
    ]


def test_phases_begin_at_their_times():
    rig = Rig(timing=Timing(evasive=2.0, silent=3.0, expired=7.0))
    rig.ready()
    seen = {}
    for tenth in range(80):
        rig.run_for(0.1)
        for event in rig.events():
            seen[type(event).__name__] = round((tenth + 1) / 10, 1)
    assert seen == pytest.approx({"Evasive": 2.0, "Silent": 3.0, "Exit": 7.0}, abs=0.11)


def test_a_quiet_peer_gets_a_ping_every_second_until_it_answers(rig, peer):
    rig.run_for(2.4)
    assert rig.commands() == []
    rig.run_for(6.1)
    assert rig.commands() == ["PING"] * 8, "from 2.5 s on, and when a phase begins"
    peer.send(zre.PING_OK)
    rig.run_for(2.4)
    assert rig.commands() == []


def test_a_sign_of_life_after_silence_is_reported_once(rig, peer):
    rig.run_for(6.0)
    peer.send(zre.PING_OK)
    peer.send(zre.PING_OK)
    rig.run_for(4.0)
    assert names(rig.events()) == ["Evasive", "Returned"]
    rig.run_for(2.0)
    assert names(rig.events()) == ["Evasive"], "and the next silence is a new one"


@pytest.mark.parametrize("sign", ["beacon", "whisper", "ping", "join"])
def test_any_message_and_a_beacon_are_signs_of_life(sign, rig, peer):
    give = {
        "beacon": peer.beacon,
        "whisper": lambda: peer.whisper(b"x"),
        "ping": lambda: peer.send(zre.PING),
        "join": lambda: peer.join("G"),
    }[sign]
    for _ in range(3):
        rig.run_for(4.0)
        give()
    assert not {Evasive, Silent, Exit} & {type(event) for event in rig.events()}


def test_an_evasive_peer_that_beacons_has_returned(rig, peer):
    peer.beacon()
    rig.run_for(6.0)
    peer.beacon()
    assert rig.events() == [Evasive(peer.id, "peer1"), Returned(peer.id, "peer1")]


@pytest.mark.parametrize("where", [{"address": "10.0.0.99"}, {"port": 50000}])
def test_a_beacon_from_another_address_does_not_prevent_the_expiry(where, rig):
    """After a change of address our link is dead. The peer must expire, so that it is found again."""
    rig.ready()
    moved = Foreign(rig, 1, **where)
    for _ in range(11):
        rig.run_for(1.0)
        moved.beacon()
    assert [event for event in rig.events() if isinstance(event, Exit)] == [Exit(moved.id, "peer1", "expired")]
    opened = [effect.endpoint for effect in rig.effects() if isinstance(effect, OpenLink)]
    assert opened == [moved.endpoint]


def test_a_peer_that_moved_is_found_again_although_it_still_sends(rig, peer):
    """The peer's link to us still works, so its messages arrive; ours leads to its old address."""
    peer.beacon()
    moved = Foreign(rig, 1, address="10.0.0.99")
    for _ in range(40):
        rig.run_for(1.0)
        moved.beacon()
        peer.whisper(b"still here")
    exits = [event for event in rig.events() if not isinstance(event, Whisper)]
    assert exits == [Exit(peer.id, "peer1", "expired")]
    assert moved.record.endpoint == Endpoint.parse(moved.endpoint)


def test_a_peer_heard_by_ipv6_and_then_by_ipv4_enters_once_and_stays_reachable(rig):
    six, four = Foreign(rig, 1, address="fe80::7%eth0"), Foreign(rig, 1)
    six.beacon()
    four.beacon()
    four.hello()
    for second in range(60):
        rig.run_for(1.0)
        four.beacon()
        if second % 5 == 0:  # as nodes of this package do
            six.beacon()
        four.send(zre.PING_OK)
    assert names(rig.events()) == ["Enter"]
    rig.effects()
    assert rig.machine.outgoing.whisper(four.id, (b"hello",))
    assert rig.commands(four) == ["WHISPER"]


def test_a_peer_with_two_addresses_stays_at_the_one_that_its_beacons_still_come_from(rig, peer):
    other = Foreign(rig, 1, address="10.0.0.99")
    for second in range(200):
        rig.run_for(1.0)
        other.beacon()
        if second % 20 == 0:
            peer.beacon()
        if any(isinstance(effect, Probe) for effect in rig.effects()):
            rig.machine.receive_report(LinkAnswered(peer.link), rig.now)
        peer.whisper(b"still here")
    assert {type(event) for event in rig.events()} == {Whisper}
    assert peer.record.endpoint == Endpoint.parse(peer.endpoint)


def test_a_peer_with_an_address_that_differs_from_its_beacons_stays_connected(rig, peer):
    """Its HELLO contains an address that its beacons do not come from, as behind a NAT."""
    other = Foreign(rig, 1, address="10.0.0.99")
    for _ in range(100):
        rig.run_for(1.0)
        other.beacon()
        peer.whisper(b"still here")
    assert {type(event) for event in rig.events()} == {Whisper}


def test_a_sign_of_life_causes_no_timer_operation(rig, peer):
    before = len(rig.machine._timers)
    for _ in range(1000):
        peer.whisper(b"x")
        peer.beacon()
    assert len(rig.machine._timers) == before


# -- exits -----------------------------------------------------------------------------------------------------------


def test_after_a_goodbye_beacon_messages_in_transit_are_delivered(rig, peer):
    """A datagram may arrive before messages that were sent earlier."""
    peer.beacon(port=0)
    rig.run_for(0.05)
    peer.whisper(b"last words")
    rig.run_for(0.6)
    assert rig.events() == [Whisper(peer.id, "peer1", (b"last words",)), Exit(peer.id, "peer1", "left")]


def test_a_goodbye_beacon_does_not_remove_a_peer_that_restarted(rig, peer):
    peer.beacon(port=0)
    peer.hello()
    rig.run_for(1.0)
    assert names(rig.events()) == ["Exit", "Enter"]


def test_an_exit_causes_no_leave_events(rig):
    peer = rig.ready(groups=("A", "B"))
    peer.send(zre.GOODBYE)
    assert names(rig.events()) == ["Exit"]
    assert rig.machine.peer_groups == frozenset()
    assert rig.machine.outgoing.shout("A", (b"x",)) == (0, ())


def test_a_goodbye_is_an_exit_at_once_and_later_messages_cause_no_events(rig, peer):
    peer.send(zre.GOODBYE)
    assert rig.events() == [Exit(peer.id, "peer1", "left")]
    peer.whisper(b"x")
    peer.join("G")
    assert rig.events() == []
    assert rig.count("stranger") == 2


def test_a_link_that_cannot_be_opened_causes_an_exit(rig):
    peer = Foreign(rig)
    peer.hello()
    rig.machine.receive_report(LinkFailed(peer.link), rig.now)
    assert names(rig.events()) == ["Enter", "Exit"]
    assert rig.history[-1] == Exit(peer.id, "peer1", "unreachable")
    assert rig.machine.counters.failures["link"] == 1


def test_a_late_report_about_an_old_link_is_ignored(rig, peer):
    old = peer.link
    peer.hello()
    rig.events()
    rig.machine.receive_report(LinkFailed(old), rig.now)
    assert rig.events() == []
    assert peer.id in rig.machine.roster


# -- restarts and address conflicts ----------------------------------------------------------------------------------


def test_a_hello_from_a_connected_peer_is_answered_on_a_new_link(rig):
    """The peer restarted or removed us. Without our HELLO it would ignore our messages."""
    peer = rig.ready(groups=("A",))
    old = peer.link
    peer.hello(groups=("B",), name="reborn")
    effects = rig.effects()
    assert effects[0] == CloseLink(old, False)
    assert isinstance(effects[1], OpenLink)
    assert isinstance(effects[2], Send)
    assert effects[1].link == effects[2].link != old
    assert zre.unpack_header(effects[2].frames[0]) == (zre.HELLO, 1)
    assert rig.events() == [
        Exit(peer.id, "peer1", "replaced"),
        Enter(peer.id, "reborn", peer.endpoint, {}, frozenset({"B"})),
        Join(peer.id, "reborn", "B"),
    ]
    assert rig.machine.peer_groups == {"B"}


def test_a_node_replaces_another_if_it_also_beacons_from_its_endpoint(rig):
    """The node has several interfaces and was found by another one first. Otherwise both links would lead to it."""
    old, new = rig.ready(1), rig.ready(2)
    new.beacon()
    rig.events()
    also = Foreign(rig, 2, address=old.address)
    also.beacon()
    assert rig.events() == [Exit(old.id, "peer1", "replaced")]
    assert new.record.state.name == "READY"


def test_a_new_node_replaces_another_at_the_same_endpoint(rig):
    old = rig.ready(1)
    new = Foreign(rig, 2, address=old.address)
    new.beacon()
    assert rig.events() == [Exit(old.id, "peer1", "replaced")]
    new.hello()
    assert names(rig.events()) == ["Enter"]
    assert len(rig.machine.roster) == 1
    check_machine(rig.machine)


def test_a_new_node_replaces_one_that_was_dialled_by_host_name(rig):
    """A regression: peers found by DNS records were missing for half a minute after a restart of their host."""
    old = Foreign(rig)
    rig.machine.connect(Endpoint("tcp", "one.lan", old.port), None, rig.now)
    rig.machine.receive_report(NameResolved("one.lan", (old.address,)), rig.now)
    old.hello()
    assert old.record.endpoint.host == "one.lan"
    rig.events()
    Foreign(rig, 2, address=old.address).hello()
    assert names(rig.events()) == ["Exit", "Enter"]
    check_machine(rig.machine)


@pytest.mark.parametrize("heard", ["its HELLO", "its beacon, then its HELLO"])
def test_a_service_that_restarts_before_it_has_answered_enters_at_its_new_port(heard, rig):
    """A regression: with a kept identity it entered at the port of its former process, and messages to it were lost.
    Its first process had sent a beacon, but no HELLO, or a beacon that was read after its end."""
    Foreign(rig, port=5670).beacon()
    rig.run_for(0.5)
    rig.effects()
    restarted = Foreign(rig, port=5671)
    if "beacon" in heard:
        restarted.beacon()
        assert restarted.endpoint in [effect.endpoint for effect in rig.effects() if isinstance(effect, OpenLink)]
    restarted.hello()
    assert [event.address for event in rig.events() if isinstance(event, Enter)] == [restarted.endpoint]
    check_machine(rig.machine)


def test_a_pending_peer_is_replaced_without_events(rig):
    Foreign(rig, 1, address="10.0.0.9").beacon()
    Foreign(rig, 2, address="10.0.0.9").beacon()
    assert rig.events() == []
    assert rig.machine.pending == 1


# -- sequence numbers ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("last", "following"), [(65535, 0), (65534, 0), (65534, 65535)])
def test_every_way_to_wrap_the_sequence_is_no_gap(last, following, rig, peer):
    peer.record.received = last - 1
    peer.whisper(b"x", sequence=last)
    peer.whisper(b"x", sequence=following)
    assert names(rig.events()) == ["Whisper", "Whisper"]
    assert rig.machine.counters.missed == 0


def test_a_gap_is_reported_and_the_peer_stays(rig, peer):
    peer.whisper(b"x", skip=3)
    assert rig.events() == [Gap(peer.id, "peer1", 3), Whisper(peer.id, "peer1", (b"x",))]
    assert rig.machine.counters.missed == 3
    assert peer.id in rig.machine.roster


@pytest.mark.parametrize("sequence", [1, 0, 65000])
def test_a_sequence_that_repeats_or_goes_back_is_counted_and_delivered(sequence, rig, peer):
    """zre-py has one counter for all peers, which looks like this. Removing the peer would not help."""
    peer.whisper(b"x", sequence=sequence)
    assert names(rig.events()) == ["Whisper"]
    assert rig.count("sequence_backwards") == 1


def test_a_hello_may_begin_at_any_number(rig):
    peer = Foreign(rig)
    peer.hello(sequence=700)
    peer.whisper(b"x")
    assert names(rig.events()) == ["Enter", "Whisper"]


@pytest.mark.slow
def test_seventy_thousand_messages_both_ways_cause_no_gap(rig, peer):
    for _ in range(70_000):
        peer.whisper(b"x")
        rig.machine.outgoing.whisper(peer.id, (b"x",))
    assert {type(event) for event in rig.events()} == {Whisper}
    sequences = [message.sequence for message in rig.sent()]
    assert sequences == [number % 65536 for number in range(2, 70_002)]


def test_a_wrong_group_status_is_counted_and_taken_over(rig):
    peer = rig.ready(status=255)
    peer.join("A", status=0)
    assert rig.count("status_wrong") == 0, "a status that wraps is right"
    peer.leave("A", status=99)
    peer.join("A", status=100)
    assert names(rig.events()) == ["Join", "Leave", "Join"]
    assert rig.count("status_wrong") == 1


def test_any_status_is_accepted_after_missing_messages(rig):
    peer = rig.ready(status=7)
    peer.send(zre.PING, skip=2)
    peer.join("A", status=10)
    assert rig.count("status_wrong") == 0
    peer.join("B", status=12)
    assert rig.count("status_wrong") == 1


def test_repeated_group_changes_cause_one_event(rig, peer):
    peer.join("A", status=1)
    peer.join("A", status=2)
    peer.leave("A", status=3)
    peer.leave("A", status=4)
    assert rig.events() == [Join(peer.id, "peer1", "A"), Leave(peer.id, "peer1", "A")]


# -- limits ----------------------------------------------------------------------------------------------------------


def test_newcomers_beyond_the_limit_are_refused_and_counted():
    rig = Rig(limits=Limits(peers=2))
    for number in (1, 2, 3, 4):
        Foreign(rig, number).hello()
    Foreign(rig, 5).beacon()
    assert len(rig.machine.roster) == 2
    assert rig.count("peers_full") == 3
    assert [type(event) for event in rig.events()] == [Enter, Enter]
    check_machine(rig.machine)


def test_a_new_peer_may_enter_when_another_has_left():
    rig = Rig(limits=Limits(peers=1))
    first = rig.ready(1)
    second = Foreign(rig, 2)
    second.hello()
    first.send(zre.GOODBYE)
    second.hello()
    assert [peer.uuid for peer in rig.machine.roster] == [second.id]


def test_a_connected_peer_may_send_hello_at_the_limit_of_peers():
    rig = Rig(limits=Limits(peers=1))
    peer = rig.ready()
    peer.hello()
    assert names(rig.events()) == ["Exit", "Enter"]


def test_groups_beyond_the_limit_and_impossible_ones_are_refused_and_counted():
    rig = Rig(limits=Limits(groups=2))
    peer = rig.ready(groups=("A", "bad\0name"))
    peer.join("B", status=1)
    assert rig.count("group_refused") == 0
    peer.join("C", status=2)
    assert rig.machine.peer_groups == {"A", "B"}
    assert rig.count("group_refused") == 1
    peer.leave("A", status=3)
    peer.join("", status=4)
    assert rig.count("group_refused") == 2
    check_machine(rig.machine)


@pytest.mark.parametrize(
    "said",
    [{"groups": ("A", "B", "C")}, {"headers": {"a": "1", "b": "2"}}, {"headers": {"a": "x" * 99}}, {"endpoint": "x"}],
)
def test_a_hello_over_a_limit_is_refused(said):
    rig = Rig(limits=Limits(groups=2, headers=1, header_value=10))
    Foreign(rig).hello(**said)
    assert rig.events() == []
    assert rig.count("hello_refused") == 1
    assert len(rig.machine.roster) == rig.machine.pending == 0


# -- the modulus of sequence numbers ---------------------------------------------------------------------------------


def test_beacons_from_another_udp_port_are_remembered_as_evidence(rig):
    peer = Foreign(rig)
    peer.beacon(source_port=BEACON_PORT + 1)
    assert peer.record.peer_sequence.odd_source
    peer.hello()
    peer.hello()
    assert peer.record.peer_sequence.odd_source, "also by who comes again"


def test_the_modulus_that_proved_wrong_is_not_tried_again(rig, peer):
    peer.record.sent = 65535
    rig.machine.outgoing.whisper(peer.id, (b"x",))
    peer.hello()
    peer.record.sent = 65534
    rig.sent()
    rig.machine.outgoing.whisper(peer.id, (b"x",))
    assert [message.sequence for message in rig.sent(peer)] == [0]


def test_the_events_of_many_peers_are_consistent(rig):
    peers = [Foreign(rig, number, address=f"10.0.0.{2 + number % 3}") for number in range(1, 7)]
    for turn in range(40):
        peer = peers[turn * 5 % 6]
        (peer.hello, peer.beacon, lambda peer=peer: peer.send(zre.GOODBYE))[turn % 3]()
        rig.run_for(turn % 7)
        rig.events()
        rig.effects()
        check_machine(rig.machine)
    assert check_lives(rig.history) == {peer.uuid for peer in rig.machine.roster}


@pytest.mark.parametrize("endpoint", ["inproc://trap", "ipc:///run/other.sock"])
def test_a_hello_cannot_make_us_connect_to_local_sockets(endpoint, rig):
    Foreign(rig).hello(endpoint=endpoint)
    assert not [effect for effect in rig.effects() if isinstance(effect, OpenLink)]
    assert rig.machine.counters.violations == {"hello_refused": 1}


WITH_IPV6 = replace(LOCALITY, interfaces=(*LOCALITY.interfaces, Interface("eth0", "fe80::1%eth0", 64)))
UNUSABLE = ["tcp://0.0.0.0:7", "tcp://farbox:7", "tcp://(null):7", "tcp://fe80::1:7", "tcp://127.0.0.1:7"]


@pytest.mark.parametrize("endpoint", UNUSABLE)
def test_an_endpoint_of_use_at_the_peers_host_only_gets_the_address_of_its_connection(endpoint, rig):
    """NetMQ.Zyre and libzyre send such endpoints. Their nodes never entered, or the first messages were lost."""
    peer = Foreign(rig)
    rig.machine.receive_report(HelloFrom(zre.identity_frame(peer.id.octets), peer.address), rig.now)
    peer.hello(endpoint=endpoint)
    assert str(peer.record.endpoint) == f"tcp://{peer.address}:7"


@pytest.mark.parametrize("endpoint", UNUSABLE)
def test_an_endpoint_of_use_at_the_peers_host_only_gets_the_address_of_its_beacon(endpoint, rig):
    peer = Foreign(rig, port=7)
    peer.beacon()
    peer.hello(endpoint=endpoint)
    assert [event.address for event in rig.events() if isinstance(event, Enter)] == [peer.endpoint]


def test_a_libzyre_node_at_a_link_local_address_sends_its_hello_first():
    """It connects to the address in a HELLO as it is, and without an interface name that fails. So it never got a
    message."""
    rig = Rig(locality=WITH_IPV6)
    peer = Foreign(rig, address="fe80::7%eth0")
    peer.beacon()
    assert rig.commands() == []
    rig.machine.receive_report(HelloFrom(zre.identity_frame(peer.id.octets), peer.address), rig.now)
    peer.hello(endpoint=f"tcp://fe80::7:{peer.port}")
    assert rig.commands(peer) == ["HELLO"]
    assert str(peer.record.endpoint) == f"tcp://[fe80::7%eth0]:{peer.port}"


def test_a_node_of_this_package_at_a_link_local_address_gets_a_hello_at_once():
    rig = Rig(locality=WITH_IPV6)
    peer = Foreign(rig, address="fe80::7%eth0")
    peer.beacon(source_port=BEACON_PORT + 1)
    assert rig.commands(peer) == ["HELLO"]


def test_a_link_local_address_is_kept_if_its_hello_comes_by_ipv4():
    """libzyre in IPv6 mode also answers IPv4 beacons, but listens only at the address in its HELLO."""
    rig = Rig(locality=WITH_IPV6)
    peer = Foreign(rig)
    rig.machine.receive_report(HelloFrom(zre.identity_frame(peer.id.octets), peer.address), rig.now)
    peer.hello(endpoint="tcp://fe80::7:49152")
    assert str(peer.record.endpoint) == "tcp://[fe80::7%eth0]:49152"


def test_a_wildcard_from_an_unknown_address_is_refused(rig):
    Foreign(rig).hello(endpoint="tcp://*:7")
    assert rig.count("hello_refused") == 1


def test_a_host_name_that_an_application_advertises_is_used(rig):
    peer = Foreign(rig)
    rig.machine.receive_report(HelloFrom(zre.identity_frame(peer.id.octets), peer.address), rig.now)
    peer.hello(endpoint="tcp://nat.example:7", headers={EXTENSION_HEADER: ""})
    assert peer.record.endpoint.host == "nat.example"


def test_an_explicit_connection_may_use_a_local_socket(rig):
    rig.machine.connect(Endpoint.parse("ipc:///run/other.sock"), None, rig.now)
    Foreign(rig).hello(endpoint="ipc:///run/other.sock")
    assert names(rig.events()) == ["Enter"]


@pytest.mark.parametrize(("address", "is_expected"), [("10.0.0.2", True), ("10.9.0.2", False)])
def test_the_beacon_of_a_peer_in_a_used_network_is_known_from_its_hello(address, is_expected):
    rig = Rig(locality=replace(LOCALITY, restricted=True))
    peer = Foreign(rig, address=address)
    peer.hello(headers={"X-ZYRE-EXT-2": "goodbye"})
    assert (encode_beacon(Beacon(peer.id.octets, peer.port)) in rig.machine.directory.by_beacon) == is_expected


def test_a_peer_with_beacons_only_from_elsewhere_is_tested_and_then_greeted_there(rig):
    peer, moved = Foreign(rig), Foreign(rig, address="10.0.0.77")
    peer.beacon()
    peer.hello()
    rig.effects()
    for now, effects in ((100.0, []), (104.0, []), (105.0, ["Probe"]), (110.0, ["CloseLink", "OpenLink", "Send"])):
        rig.now = now
        moved.beacon()
        assert names(rig.effects()) == effects


def test_unanswered_hellos_are_not_all_repeated_at_once(rig):
    for greetings in (2, 1):
        for number in (1, 2):
            Foreign(rig, number).beacon()
        assert rig.commands() == ["HELLO"] * greetings
        rig.now += 5.0


@pytest.mark.parametrize(("delay", "commands"), [(0.5, []), (0.75, ["HELLO"])])
def test_a_secured_peer_that_answers_late_has_refused_the_first_connection(delay, commands):
    key = "a" * 40
    rig = Rig(public_key=key)
    peer = Foreign(rig)
    rig.machine.connect(Endpoint.parse(peer.endpoint).with_key(key), peer.id, rig.now)
    rig.effects()
    rig.now += delay
    peer.hello(headers={PUBLIC_KEY_HEADER: key})
    assert rig.commands() == commands


def test_an_unanswered_endpoint_is_dialled_again_after_five_seconds(rig):
    rig.machine.connect(Endpoint("tcp", "10.0.0.2", 5), None, rig.now)
    for seconds in (4.0, 1.0):
        rig.run_for(seconds)
        assert rig.commands() == ["HELLO"]
