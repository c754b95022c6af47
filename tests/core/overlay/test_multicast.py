"""Relayed shouts at one node: order, stored copies, fetching, and gaps."""

import pytest

from tests.core.overlay.rig import EXTENSIONS, MemberRig, lost
from tests.core.rig import OWN, names, peer_id
from zyre.core.overlay.stream import Stream, stream_of
from zyre.events import Gap
from zyre.wire import zre
from zyre.wire.gaps import TOTAL, Total
from zyre.wire.relay import AFTER, BEGIN, FETCH, HEADS, REACHED, RELAYED, Begin, Fetch, Heads, Position, Relayed
from zyre.wire.roster import State

SENDER = 9
STREAM = stream_of(peer_id(SENDER), 1)


@pytest.fixture
def peer(rig):
    rig.learn(SENDER)
    return rig.neighbour()


def pass_on(peer, *numbers, **changes):
    for number in numbers:
        peer.say(
            RELAYED, Relayed(STREAM, number, number > 1, "all", b"", b"", ((b"%d" % number,),))._replace(**changes)
        )


def heard(rig):
    return [f"gap {event.missed}" if isinstance(event, Gap) else int(event.text) for event in rig.events()]


def look(rig, seconds=0.0):
    rig.live(seconds)
    rig.relay.poll(rig.now)


def shout(rig, size=1):
    """Shout to the listed members, and return their number."""
    return rig.relay.shout("all", [(bytes(size),)], lambda group, contents: (0, []))[0]


def fetch(peer, first=1):
    peer.rig.effects()
    peer.say(FETCH, Fetch(STREAM, first, 0))
    return [copy.number for copy in peer.rig.told(RELAYED)]


def test_a_missing_copy_is_fetched_once_and_all_arrive_in_order(rig, peer):
    rig.now += 2.0
    pass_on(peer, 1, 3, 4, 3)
    assert (heard(rig), rig.told(FETCH)) == ([1], [Fetch(STREAM, 2, 2000)])
    pass_on(peer, 2, 1)
    assert (heard(rig), rig.relay.is_busy) == ([2, 3, 4], False)


def test_all_neighbours_are_asked_in_turn_with_the_source(rig, peer):
    second, source = rig.neighbour(2), rig.neighbour(3)
    pass_on(source, 1, 3)
    for asked in (source, peer, source, second):
        assert len(rig.told(FETCH, asked)) == 1
        look(rig)


def test_copies_that_no_neighbour_sends_are_gaps_after_five_seconds(rig, peer):
    pass_on(peer, 3, 4, 6)
    peer.say(HEADS, Heads((Position(STREAM, 9),)))
    look(rig, 4.5)
    assert heard(rig) == []
    look(rig, 0.5)
    assert heard(rig) == ["gap 2", 3, 4, "gap 1", 6, "gap 3"]
    assert rig.machine.counters.missed == 6
    rig.effects()
    look(rig, 3.0)
    assert rig.told(HEADS) == [Heads((Position(STREAM, 9),), (3000,))]


def test_the_last_copy_is_fetched_when_a_neighbour_tells_of_it(rig, peer):
    pass_on(peer, 1)
    peer.say(HEADS, Heads((Position(STREAM, 2),)))
    assert rig.told(FETCH) == [Fetch(STREAM, 2, 0)]
    look(rig, 1.0)
    look(rig, 4.0)
    assert heard(rig) == [1, "gap 1"]


@pytest.mark.parametrize(("age", "is_owed"), [(1999, True), (2000, False)])
def test_a_node_is_owed_only_shouts_after_its_start(rig, peer, age, is_owed):
    rig.now += 2.0
    peer.say(HEADS, Heads((Position(STREAM, 5),), (age,)))
    assert bool(rig.told(FETCH)) == rig.relay.is_busy == is_owed


@pytest.mark.parametrize(("age", "shouts"), [(59, [5]), (60, [])])
def test_a_pause_of_the_sender_begins_a_stream_unless_earlier_shouts_may_be_owed(rig, peer, age, shouts):
    rig.now += age
    pass_on(peer, 5, follows=False)
    assert heard(rig) == shouts


def test_a_stream_begins_by_proven_ages(rig, peer):
    rig.now += 2.0
    pass_on(peer, 5)
    peer.say(BEGIN, Begin(STREAM, ((3, 2500), (4, 1500))))
    pass_on(peer, 3, 4)
    assert heard(rig) == [4, 5]


def test_a_new_neighbour_is_told_the_ages_of_shouts_before_its_start(rig, peer):
    for number in range(1, 9):
        pass_on(peer, number)
        rig.now += 1.0
    peer.say(FETCH, Fetch(STREAM, 0, 2000))
    assert rig.told(BEGIN) == [Begin(STREAM, (*[(6, 3000)] * 4, (2, 7000)))]
    assert fetch(peer, 0) == []


def test_progress_is_told_with_a_status_or_after_an_interval(rig, peer):
    pass_on(peer, 1)
    look(rig)
    assert rig.told(HEADS) == [Heads((Position(STREAM, 1),), (0,))]
    pass_on(peer, 2)
    look(rig, 2.0)
    assert rig.told(HEADS) == []
    look(rig, 0.5)
    assert rig.told(HEADS) == [Heads((Position(STREAM, 2),), (2500,))]


@pytest.mark.parametrize("is_running", [True, False])
def test_copies_stay_for_a_minute_and_then_only_their_number_is_told(rig, peer, is_running):
    pass_on(peer, 1)
    look(rig, 59.0)
    assert fetch(peer) == [1]
    rig.table.merge([] if is_running else [lost(SENDER)])
    rig.neighbour(2)
    look(rig, 1.0)
    assert rig.told(HEADS) == [Heads((Position(STREAM, 1),), (60_000,))] * is_running
    assert fetch(peer) == []


def test_a_full_store_drops_its_oldest_copies_but_never_the_last():
    copies, stream = MemberRig(link_bytes=4096).copies, Stream(STREAM, 0.0)
    for number in range(1, 6):
        copies.store(stream, number, bytes(768), 0.0, 0.0)  # each takes half of the store, with its overhead
    assert list(stream.copies) == [4, 5]
    copies.store(stream, 6, bytes(5000), 0.0, 0.0)
    assert list(stream.copies) == [6]


def test_copies_with_totals_outlast_a_flood_within_a_limit_and_for_a_minute():
    copies, stream = MemberRig(link_bytes=4096).copies, Stream(STREAM, 0.0)
    for now, numbers in ((0.0, range(1, 7)), (60.0, range(7, 13))):
        copies.forget_old(now)
        assert not copies.has_any
        for index, number in enumerate(numbers):
            copies.store(stream, number, bytes(800_000), now, now, has_totals=index < 3)
        assert list(stream.copies) == [numbers[0], numbers[1], numbers[-1]]


def test_a_peer_that_asks_for_a_lost_copy_gets_its_latest_total_first(peer):
    pass_on(peer, 1, *range(3, 300))
    for number, receiver in ((300, peer.id), (301, peer.id), (302, peer_id(7))):
        pass_on(peer, number, totals=(Total(receiver, 1, number, 5, 0),))
    assert fetch(peer, 2) == [301, *range(3, 259)]
    assert fetch(peer, 3) == list(range(3, 259))


def test_streams_are_limited_and_those_of_absent_senders_end_after_ten_minutes():
    rig = MemberRig(members=2)
    peer = rig.neighbour()
    streams = [stream_of(peer.id, incarnation) for incarnation in (1, 2, 3)]
    for name in streams:
        rig.copies.stream(name, 1, peer.id, 0.0)
    for lived, left in ((540.0, 2), (600.0, 1)):
        rig.copies.forget_old(lived)
        assert list(rig.copies.streams) == streams[:left]


def test_the_times_of_dropped_copies_are_kept_a_second_apart():
    stream = Stream(STREAM, 0.0)
    for number in range(1, 7):
        stream.add_timestamp(number, number / 2)
    stream.add_timestamp(6, 9.0)
    assert stream.timestamps == ((1, 0.5), (3, 1.5), (5, 2.5), (6, 3.0))
    for number in range(7, 40):
        stream.add_timestamp(number, number)
    assert [number for number, _ in stream.timestamps] == list(range(24, 40))


def test_the_exit_of_a_sender_waits_for_its_last_shout(rig, peer):
    pass_on(peer, 1)
    rig.table.merge([lost(SENDER, reason="left", shouts=2)])
    rig.live(1.0)
    pass_on(peer, 2)
    rig.live(1.0)
    assert names(rig.events()) == ["Shout", "Shout", "Exit"]


def test_a_sender_that_connects_is_told_when_its_shouts_have_arrived(rig, peer):
    pass_on(peer, 1)
    sender = rig.neighbour(SENDER)
    sender.say(AFTER, Position(STREAM, 2))
    assert rig.told(REACHED) == []
    pass_on(peer, 2)
    assert rig.told(REACHED, sender) == [Position(STREAM, 2)]
    peer.say(AFTER, Position(STREAM, 3))
    assert rig.told(REACHED, peer), "no node can make this one wait for the shouts of another"


@pytest.mark.parametrize(("others", "size", "relayed"), [([2], 1, 0), ([2, 3], 1 << 20, 3), ([2, 3], (1 << 20) + 1, 0)])
def test_few_members_and_large_shouts_get_connections(rig, peer, others, size, relayed):
    rig.learn(*others)
    assert shout(rig, size) == len(rig.listed) == relayed
    assert not rig.machine.counters.dropped["absent"]


def test_members_behind_a_cut_count_for_relaying_for_a_minute(rig, peer):
    rig.learn(2)
    rig.table.merge([lost(2, State.SUSPECTED)])
    rig.live(7.0)
    shout(rig)  # one member is absent, and one does not answer
    assert not rig.told(RELAYED)
    rig.learn(3)
    assert shout(rig) == 1
    rig.live(60.0)
    assert shout(rig) == 0


def test_a_copy_has_the_senders_entry_after_a_change_or_a_pause(rig, peer):
    rig.learn(2, 3)
    shout(rig)
    shout(rig)
    rig.machine.join("new", rig.now)
    shout(rig)
    rig.live(60.0)
    shout(rig)
    copies = rig.told(RELAYED)
    assert [(one.follows, bool(one.entry)) for one in copies] == [
        (False, True),
        (True, False),
        (True, True),
        (False, True),
    ]
    assert copies[0].places == (0,), "the neighbour got nothing over its connection"


def test_shouts_that_were_lost_on_a_connection_are_taken_from_the_copies(rig, peer):
    sender = rig.neighbour(SENDER)
    sender.whisper(b"0")
    for number, place in enumerate((1, 2, 4, 6), 1):
        pass_on(peer, number, served=OWN.octets, places=(place,))
    pass_on(peer, 5, totals=(Total(OWN, 1, serial=1, sent=6, skipped=0),))
    assert heard(rig) == [0, 2, "gap 1", 3, "gap 1", 4, 5]
    assert rig.told(zre.HELLO, sender), "late messages on that connection would be duplicates"


def test_a_relayed_total_without_losses_on_the_connection_keeps_it(rig, peer):
    sender = rig.neighbour(SENDER)
    sender.whisper(b"0")
    sender.say(TOTAL, Total(OWN, 1, serial=1, sent=3, skipped=0))
    pass_on(peer, 1, totals=(Total(OWN, 1, serial=2, sent=3, skipped=4),))
    assert heard(rig) == [0, "gap 2", "gap 4", 1]
    assert not rig.told(zre.HELLO)


def test_a_total_reports_only_losses_that_were_not_reported_before(rig, peer):
    peer.whisper(b"1")
    peer.whisper(b"4", skip=2)
    peer.whisper(b"6", skip=1)
    for incarnation, serial, sent in ((1, 1, 10), (1, 1, 20), (2, 2, 30), (1, 2, 11)):
        peer.say(TOTAL, Total(OWN, incarnation, serial, sent, 0))
    assert heard(rig) == [1, "gap 2", 4, "gap 1", 6, "gap 4", "gap 1"]


def test_losses_before_a_peer_has_entered_are_a_gap(rig, peer):
    peer.say(TOTAL, Total(OWN, 1, 1, 5, 5))
    assert heard(rig) == ["gap 10"]


def test_messages_of_a_forgotten_meeting_are_no_gap(rig):
    peer = rig.neighbour(extensions=EXTENSIONS - {"roster"})
    peer.whisper(b"1")
    peer.beacon(port=0)
    rig.run_for(5.0)
    assert "Exit" in names(rig.events())
    rig.neighbour(extensions=EXTENSIONS - {"roster"}).say(TOTAL, Total(OWN, 1, 1, 1, 0))
    assert heard(rig) == []


def test_a_member_without_a_connection_gets_its_total_by_relay(rig, peer):
    rig.machine.gaps.skip_listed(peer_id(SENDER), 2)
    look(rig)
    assert [copy.totals for copy in rig.told(RELAYED)] == [(Total(peer_id(SENDER), 1, 1, 0, 2),)]
