"""A node and the messages of gateways, right and wrong ones."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.core.rig import OWN, Foreign, Rig, names, peer_id
from zyre.core.dispatch import ForGuests
from zyre.core.guests.limits import BURST, GROUPS, GUESTS, HEADERS_BYTES
from zyre.core.guests.numbers import KnownNumbers
from zyre.events import Enter, Exit, Shout, Updated, Whisper
from zyre.wire.guests import (
    CHANGE,
    FIRST,
    GUEST,
    LAST,
    MESSAGE_MARK,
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
    former, present = 9 << 32, 5 << 32
    assert all(known.is_new(MIA, "G", former + count) for count in range(5000))
    assert known.is_new(MIA, "G", present + 1)
    assert not known.is_new(MIA, "G", present + 1)
    assert not known.is_new(MIA, "G", former + 1), "it was received before, although it is not remembered"


class Gateway:
    """A simulated node with guests."""

    def __init__(self, rig, number=1):
        self.rig = rig
        self.peer = rig.ready(number, headers={"X-ZYRE-EXT": "services"})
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
        {"groups": tuple(map(str, range(GROUPS + 1)))},
        {"groups": tuple(f"{number:0250}" for number in range(100))},
        {"headers": {"x": "y" * HEADERS_BYTES}},
    ],
    ids=["no name", "a group without a name", "too many groups", "long names of groups", "long headers"],
)
def test_limits_of_one_guest(gateway, wrong):
    assert gateway.put(**wrong) == []
    assert refused(gateway) == 1


def test_a_gateway_has_a_limited_number_of_guests(gateway):
    for number in range(GUESTS + 3):
        gateway.put(peer_id(1000 + number))
    assert len(gateway.rig.machine.roster) == 1 + GUESTS
    assert refused(gateway) == 3


def test_an_endless_list_is_refused(gateway):
    gateway.say(Guests(1, FIRST, 1 << 30))
    for number in range(0, 2 * GUESTS, 100):
        gateway.say(Guests(1, 0, 1 << 30), *(describe(peer_id(1000 + number + each)) for each in range(100)))
    assert len(gateway.rig.machine.roster) <= 1 + GUESTS
    assert refused(gateway) > 0


@pytest.mark.slow
def test_a_storm_of_changes_is_slowed_down(gateway):
    events = [event for number in range(2 * BURST) for event in gateway.put(headers={"n": str(number)})]
    assert len(events) == BURST
    gateway.rig.run_for(1)
    assert names(gateway.say(Guests(2 * BURST, FIRST | LAST, 1), describe(headers={"n": "last"}))) == ["Updated"]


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
