"""A node and the messages of gateways, right and wrong ones."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import OWN, Foreign, Rig, names, peer_id
from zyre.core.dispatch import ForGuests
from zyre.core.guests.gateways import is_within_limits
from zyre.core.guests.limits import (
    MAX_BURST_CHANGES,
    MAX_CROWD_GUESTS,
    MAX_GROUPS,
    MAX_HEADERS_BYTES,
    within_limit,
)
from zyre.core.guests.numbers import KnownNumbers, Numbers, place_of
from zyre.events import Enter, Exit, Shout, Updated, Whisper
from zyre.wire import zre
from zyre.wire.guests import (
    BROKER,
    CHANGE,
    FIRST,
    GUEST,
    LAST,
    MESSAGE_MARK,
    MOVED,
    NO_NODE_HEADER,
    ROUTE_HEADER,
    SENDER,
    WANTS_ALL,
    Gone,
    Guests,
    GuestState,
    Noted,
    RelayedShout,
    RelayedWhisper,
    decode,
    encode,
)
from zyre.wire.services import CLOCK, FILES, MARK

MIA = peer_id(99)


def test_a_restarted_node_may_count_from_a_smaller_number():
    """Its messages counted as known, and were dropped, if the number of its new process was smaller."""
    known = KnownNumbers()
    former, present = 9 << 44, 5 << 44
    assert all(known.is_new(MIA, "G", former + count) for count in range(5000))
    assert known.is_new(MIA, "G", present + 1)
    assert not known.is_new(MIA, "G", present + 1)
    assert not known.is_new(MIA, "G", former + 1), "it was received before, although it is not remembered"


class Gateway:
    """A simulated node with guests."""

    def __init__(self, rig, number=1, extensions="services"):
        self.rig = rig
        self.peer = rig.ready(number, headers={"X-ZYRE-EXT-2": extensions})
        self.edition = 0

    def say(self, message, *frames):
        """Send a message, and return the events that it causes."""
        self.peer.whisper(*encode(message), *frames)
        return self.rig.events()

    def put(self, guest=MIA, claim=1, name="Mia", **more):
        """Announce a guest."""
        self.edition += 1
        return self.say(Guests(self.edition, CHANGE, 1), describe(guest, claim, name, **more))

    def replies(self):
        """The messages about guests that the node has sent here."""
        contents = [sent.content for sent in self.rig.sent(self.peer) if sent.content[:1] == (MESSAGE_MARK,)]
        return [decode(content) for content in contents]


def describe(guest=MIA, claim=1, name="Mia", headers=None, groups=()):
    return GUEST.encode(GuestState(guest.octets, claim, name, headers or {}, groups))


@pytest.fixture
def rig():
    return Rig(extensions=["services"])


@pytest.fixture
def gateway(rig):
    return Gateway(rig)


# -- what a gateway may say --------------------------------------------------------------------------------------------


def test_an_announcement_is_confirmed_and_repeated_ones_change_nothing(gateway):
    assert names(gateway.put(groups=("CLASS",))) == ["Enter", "Join"]
    assert gateway.replies() == [Noted(1, 0)]
    gateway.edition = 0
    assert gateway.put(groups=("OTHER",)) == []
    assert gateway.replies() == [Noted(1, 0)]


def test_after_a_lost_announcement_the_list_is_wanted(gateway):
    gateway.put()
    gateway.edition += 1
    gateway.replies()
    assert gateway.put(peer_id(98)) == []
    assert gateway.replies() == [Noted(1, WANTS_ALL)]
    pages = [describe(peer_id(98))], [describe(peer_id(97))]
    assert names(gateway.say(Guests(3, FIRST, 2), *pages[0])) == ["Enter"]
    assert names(gateway.say(Guests(3, LAST, 2), *pages[1])) == ["Enter", "Exit"]
    assert gateway.replies() == [Noted(3, 0)]


def test_a_list_without_one_of_its_pages_removes_no_guest(gateway):
    gateway.put()
    gateway.replies()
    assert gateway.say(Guests(3, FIRST | LAST, 2), describe(peer_id(98)))[0].peer == peer_id(98)
    assert gateway.replies() == []
    assert MIA in gateway.rig.machine.roster


def test_a_guest_is_gone(gateway):
    gateway.put()
    assert names(gateway.say(Gone(2, MIA.octets, 0))) == ["Exit"]
    assert gateway.say(Gone(2, MIA.octets, 0)) == []


# -- what it may not say -----------------------------------------------------------------------------------------------


def refused(gateway):
    return gateway.rig.count("guest_refused")


def test_no_node_can_be_claimed_as_a_guest(rig, gateway):
    other = rig.ready(2)
    assert gateway.put(other.id) == gateway.put(OWN) == []
    assert refused(gateway) == 2


def test_the_newest_claim_wins(rig, gateway):
    other = Gateway(rig, 2)
    gateway.put(claim=5)
    assert other.put(claim=4) == []
    assert refused(other) == 1
    (event,) = other.put(claim=6)
    assert isinstance(event, Updated)
    assert event.via == other.peer.id
    assert gateway.say(Gone(2, MIA.octets, 0)) == []  # no longer its guest


def test_a_gateway_speaks_only_for_its_own_guests(rig, gateway):
    other = Gateway(rig, 2)
    gateway.put()
    assert other.say(RelayedWhisper(MIA.octets, OWN.octets), b"I am Mia") == []
    assert other.say(RelayedShout(MIA.octets, "CLASS"), b"I am Mia") == []
    assert refused(other) == 2
    (event,) = gateway.say(RelayedWhisper(MIA.octets, OWN.octets), b"I am Mia")
    assert (type(event), event.peer) == (Whisper, MIA)


def test_guests_cannot_talk_to_services(gateway):
    gateway.put()
    gateway.rig.machine.dispatch.has_services = True
    assert gateway.say(RelayedWhisper(MIA.octets, OWN.octets), MARK + bytes([CLOCK]), b"12:00") == []
    assert refused(gateway) == 1


def test_file_transfers_can_begin_across_a_bridge(gateway):
    gateway.put()
    machine, heard, load = gateway.rig.machine, [], (MARK + bytes([FILES]), b"load")
    machine.dispatch.pass_service(FILES, lambda peer, frames: heard.append((peer, *frames)))
    assert gateway.say(RelayedWhisper(MIA.octets, OWN.octets), *load) == []
    assert heard == [(MIA, b"load")]
    plain, own_guest = gateway.rig.ready(2), peer_id(98)
    machine.guests.put(GuestState(own_guest.octets, 1, "Ben", {}, ()), gateway.rig.now)
    assert not machine.guests.messages.whisper_from(own_guest, plain.id, load), "its program would see this message"


@pytest.mark.parametrize(
    "wrong",
    [
        {"name": ""},
        {"groups": ("",)},
        {"groups": tuple(map(str, range(MAX_GROUPS + 1)))},
        {"groups": tuple(f"{number:0250}" for number in range(100))},
        {"headers": {"x": "y" * MAX_HEADERS_BYTES}},
    ],
    ids=["no name", "a group without a name", "too many groups", "long names of groups", "long headers"],
)
def test_limits_of_one_guest(gateway, wrong):
    assert gateway.put(**wrong) == []
    assert refused(gateway) == 1


def test_a_gateway_has_a_limited_number_of_guests(gateway):
    for number in range(MAX_CROWD_GUESTS + 3):
        gateway.put(peer_id(1000 + number))
    assert len(gateway.rig.machine.roster) == 1 + MAX_CROWD_GUESTS
    assert refused(gateway) == 3


def test_a_gateway_may_list_a_whole_crowd_at_once(rig, gateway):
    gateway.say(
        Guests(1, FIRST | LAST, MAX_CROWD_GUESTS),
        *(describe(peer_id(1000 + number)) for number in range(MAX_CROWD_GUESTS)),
    )
    assert gateway.replies() == [Noted(1, 0)]
    assert gateway.say(Guests(2, CHANGE, 1), describe()) == []
    assert len(rig.machine.roster) == 1 + MAX_CROWD_GUESTS


def test_an_endless_list_is_refused(gateway):
    gateway.say(Guests(1, FIRST, 1 << 30))
    for number in range(0, 2 * MAX_CROWD_GUESTS, 100):
        gateway.say(Guests(1, 0, 1 << 30), *(describe(peer_id(1000 + number + each)) for each in range(100)))
    assert len(gateway.rig.machine.roster) <= 1 + MAX_CROWD_GUESTS
    assert refused(gateway) > 0


@pytest.mark.full
def test_a_storm_of_changes_is_slowed_down(gateway):
    events = [event for number in range(2 * MAX_BURST_CHANGES) for event in gateway.put(headers={"n": str(number)})]
    assert len(events) == MAX_BURST_CHANGES
    gateway.rig.run_for(1)
    assert names(gateway.say(Guests(2 * MAX_BURST_CHANGES, FIRST | LAST, 1), describe(headers={"n": "last"}))) == [
        "Updated"
    ]


def test_rules_for_the_gateway_hold_for_its_guests(gateway):
    gateway.peer.record.permitted = ("lab-*",)
    gateway.put(groups=("lab-1", "office"))
    assert gateway.rig.machine.roster[MIA].groups == {"lab-1"}
    gateway.rig.machine.join("office", gateway.rig.now)
    assert gateway.say(RelayedShout(MIA.octets, "office"), b"x") == []
    assert gateway.rig.count("group_forbidden") > 0


@given(st.lists(st.binary(max_size=60), max_size=4))
def test_malformed_messages_are_counted(frames):
    rig = Rig(extensions=["services"])
    gateway = Gateway(rig)
    gateway.put()
    gateway.peer.whisper(MESSAGE_MARK, *frames or [b""])
    gateway.peer.whisper(MESSAGE_MARK, b"\x01\x01" + b"".join(frames))
    gateway.peer.whisper(*encode(Guests(2, CHANGE, 1)), *frames)
    rig.run_for(3)
    assert MIA in rig.machine.roster


# -- nodes and guests that come and go ---------------------------------------------------------------------------------


def test_a_node_with_the_identity_of_a_guest_replaces_it(rig, gateway):
    gateway.put()
    Foreign(rig, 99).hello()
    events = rig.events()
    assert [(type(event), event.peer, event.via) for event in events] == [
        (Exit, MIA, gateway.peer.id),
        (Enter, MIA, None),
    ]


def test_own_guests_are_announced_until_they_are_confirmed(rig, gateway):
    old = Foreign(rig, 2)
    old.hello()
    rig.events()
    state = GuestState(MIA.octets, 7, "Mia", {}, ("CLASS",))
    assert rig.machine.guests.put(state, rig.now) == ""
    assert gateway.replies() == [Guests(1, FIRST | LAST, 1)]
    rig.run_for(1)
    assert gateway.replies() == [Guests(1, FIRST | LAST, 1)]
    gateway.say(Noted(1, 0))
    rig.run_for(5)
    assert gateway.replies() == []


def test_a_shout_of_a_node_reaches_its_guests_but_not_its_program(rig, gateway):
    rig.machine.guests.put(GuestState(MIA.octets, 7, "Mia", {}, ("CLASS",)), rig.now)
    rig.events()
    (event,) = gateway.say(RelayedShout(SENDER, "CLASS"), b"x")
    assert event == ForGuests(None, Shout(gateway.peer.id, "peer1", "CLASS", (b"x",)))
    assert gateway.say(RelayedShout(SENDER, "OTHER"), b"x") == []
    assert gateway.say(RelayedWhisper(SENDER, OWN.octets), b"x") == []


FAR = {ROUTE_HEADER: "there"}


def own_guest(rig, guest=MIA, claim=1, groups=()):
    return rig.machine.guests.put(GuestState(guest.octets, claim, "Mia", {}, groups), rig.now)


def via(rig):
    return rig.machine.guests.table.by_id[MIA].peer.via


def test_the_longest_headers_are_dropped_until_the_rest_fits():
    fitting = {"needed": "x" * (MAX_HEADERS_BYTES - 8), "a": "1"}
    assert within_limit({**fitting, "bb": "2"}, "needed") == fitting
    assert is_within_limits(GuestState(MIA.octets, 1, "Mia", fitting, tuple(map(str, range(MAX_GROUPS)))))


def test_a_guest_that_is_announced_again_changes_only_by_what_differs(rig, gateway):
    gateway.put(groups=("G",))
    assert names(gateway.put(groups=("G",), headers={"a": "1"})) == ["Updated"]
    gateway.put(groups=("G",), headers={"a": "1"}, name="Maria")
    assert rig.machine.roster[MIA].name == "Maria"


def test_a_guest_that_leaves_a_group_does_not_take_the_others_along(rig, gateway):
    gateway.put(groups=("G",))
    gateway.put(peer_id(98), groups=("G",))
    gateway.put()
    assert list(rig.machine.guests.table.gateways("G")[gateway.peer.id]) == [peer_id(98)]


@pytest.mark.parametrize(("edition", "flags"), [(1, 0), (3, WANTS_ALL)])
def test_a_departure_out_of_order_removes_no_guest(gateway, edition, flags):
    gateway.put()
    assert gateway.say(Gone(edition, MIA.octets, 0)) == []
    assert gateway.replies()[-1] == Noted(1, flags)


def test_a_refused_claim_counts_when_the_guest_has_moved(rig, gateway):
    rival = Gateway(rig, 2)
    gateway.put(claim=5)
    rival.put(claim=4)
    rig.run_for(1.0)
    assert via(rig) == gateway.peer.id
    assert names(rival.say(RelayedWhisper(MIA.octets, OWN.octets), b"x")) == ["Whisper"]
    gateway.say(Gone(2, MIA.octets, MOVED))
    assert via(rig) == rival.peer.id


def test_a_numbered_whisper_arrives_once(rig, gateway):
    gateway.put()
    assert [len(gateway.say(RelayedWhisper(MIA.octets, OWN.octets, number), b"x")) for number in (7, 7, 8)] == [1, 0, 1]
    assert not rig.machine.counters.dropped["absent"]


def test_recent_messages_follow_a_far_guest_to_its_next_bridge(rig, gateway):
    successor = Gateway(rig, 2)
    gateway.put(headers=FAR, groups=("G",))
    rig.effects()
    rig.machine.guests.messages.whisper(MIA, (b"x",))
    (whisper,) = gateway.replies()
    gateway.put(headers=FAR)
    assert whisper not in gateway.replies()
    successor.put(claim=2, headers=FAR)
    assert whisper in successor.replies()


def test_a_node_that_takes_a_guest_over_outbids_its_bridge_and_gives_it_the_recent_messages(rig, gateway):
    gateway.put(claim=5, headers=FAR)
    rig.machine.guests.messages.whisper(MIA, (b"x",))
    rig.machine.guests.remove(MIA, rig.now)  # only the guest's own node can remove it
    rig.machine.dispatch.has_services = True
    own_guest(rig)
    assert rig.machine.guests.table.by_id[MIA].claim == 6
    assert rig.machine.roster[MIA].address == rig.machine.endpoint
    assert [one.event for one in rig.events() if isinstance(one, ForGuests)] == [Whisper(OWN, "own", (b"x",))]


def test_a_guest_cannot_have_the_identity_of_a_node(rig, gateway):
    assert [own_guest(rig, guest) for guest in (OWN, gateway.peer.id)] == ["is the identity of a node"] * 2
    own_guest(rig)
    Foreign(rig, 99).hello()
    assert isinstance(gateway.replies()[-1], Gone)


def test_a_new_node_gets_the_list_of_guests_at_once_and_then_with_backoff(rig):
    own_guest(rig)
    Foreign(rig).hello(headers={"X-ZYRE-EXT-2": "services"})
    lists = []
    for _ in range(5):
        lists.append(len(rig.frames(zre.WHISPER)))
        rig.run_for(1.0)
    assert lists == [1, 1, 0, 1, 0]


def test_a_change_has_a_second_to_be_confirmed(rig, gateway):
    own_guest(rig)
    gateway.say(Noted(gateway.replies()[0].edition, 0))
    rig.run_for(0.5)
    own_guest(rig, groups=("G",))
    rig.effects()
    for lists in (0, 1):
        rig.run_for(0.75)
        assert len(gateway.replies()) == lists


def test_a_peer_gets_the_list_at_most_four_times_a_second_and_only_from_a_gateway(rig, gateway):
    gateway.say(Noted(0, WANTS_ALL))
    assert gateway.replies() == []
    for number in (98, 99):
        own_guest(rig, peer_id(number))
    rig.effects()
    for lists in (1, 0, 1):
        gateway.say(Noted(0, WANTS_ALL))
        assert len(gateway.replies()) == lists
        rig.now += 0.125


def test_a_long_list_is_sent_in_parts(rig, gateway):
    for number in (98, 99):
        own_guest(rig, peer_id(number), groups=tuple(f"{group:0200}" for group in range(100)))
    rig.effects()
    gateway.say(Noted(0, WANTS_ALL))
    assert [part.flags for part in gateway.replies()] == [FIRST, LAST]


def test_guests_of_one_node_talk_under_their_own_names(rig, gateway):
    rig.machine.dispatch.has_services = True
    gateway.peer.join("G")
    gateway.put(peer_id(97), groups=("G",))
    for number in (98, 99):
        own_guest(rig, peer_id(number), groups=("G",))
    rig.events()
    rig.effects()
    messages = rig.machine.guests.messages
    assert messages.shout_from(MIA, "G", (b"x",)) == 3
    messages.whisper_from(MIA, peer_id(98), (b"y",))
    assert [one.event for one in rig.events()] == [Shout(MIA, "Mia", "G", (b"x",)), Whisper(MIA, "Mia", (b"y",))]
    assert (gateway.replies(), rig.machine.counters.dropped) == ([RelayedShout(MIA.octets, "G")], {})
    assert not messages.whisper_from(peer_id(97), OWN, (b"z",))


def test_a_node_with_the_most_guests_can_still_change_them(rig, monkeypatch):
    monkeypatch.setattr("zyre.core.guests.routing.MAX_CROWD_GUESTS", 1)
    assert [bool(own_guest(rig, guest)) for guest in (MIA, MIA, peer_id(98))] == [False, False, True]


def test_a_guest_that_has_moved_waits_five_seconds_for_its_next_node(rig, gateway):
    gateway.put()
    gateway.say(Gone(2, MIA.octets, MOVED))
    for seconds, is_here in ((4.5, True), (0.5, False)):
        rig.run_for(seconds)
        assert (MIA in rig.machine.guests.table.by_id) == is_here


@pytest.mark.parametrize(
    ("kind", "route", "is_at_broker"),
    [(BROKER, "", True), (BROKER, "a b b", True), (BROKER, "b a", False), ("", "a", False)],
)
def test_a_guest_is_at_its_broker_unless_a_trunk_lies_between(rig, gateway, kind, route, is_at_broker):
    gateway.put(headers={NO_NODE_HEADER: kind, ROUTE_HEADER: route})
    assert rig.machine.guests.table.by_id[MIA].is_at_broker == is_at_broker


@pytest.mark.parametrize(("headers", "places"), [({}, [0, 0, 0, 0]), (FAR, [1, 1, 2, 2])])
@pytest.mark.parametrize("is_from_guest", [False, True])
def test_only_messages_to_other_sites_are_numbered(rig, gateway, headers, places, is_from_guest):
    messages, sender = rig.machine.guests.messages, peer_id(98)
    gateway.put(headers=headers, groups=("G",))
    own_guest(rig, sender)
    rig.effects()
    for _ in range(2):
        if is_from_guest:
            messages.whisper_from(sender, MIA, (b"x",))
            messages.shout_from(sender, "G", (b"x",))
        else:
            messages.whisper(MIA, (b"x",))
            messages.shout_to(gateway.peer.id, "G", (b"x",))
    assert [place_of(message.number) for message in gateway.replies()] == places


@pytest.mark.parametrize("sign", ["duplicate", "new route"])
def test_after_a_sign_of_a_second_way_a_whisper_waits_for_the_earlier_one(gateway, sign):
    source = Numbers(1)
    first, second, third = (RelayedWhisper(MIA.octets, OWN.octets, source.next("")) for _ in range(3))
    gateway.put(headers=FAR)
    gateway.say(first, b"1")
    if sign == "duplicate":
        gateway.say(first, b"1")
    else:
        gateway.put(headers={ROUTE_HEADER: "elsewhere"})
    assert gateway.say(third, b"3") == []
    assert gateway.say(second, b"2") == [Whisper(MIA, "Mia", (text,)) for text in (b"2", b"3")]
