"""The move to the encrypted port, and the rule that a peer's rights follow from the key that it has proved."""

from dataclasses import replace

import pytest

from tests.core.guests.test_routing import describe
from tests.core.rig import LOCALITY, OWN, Foreign, Rig, names
from zyre.core.circuits.effects import Reply
from zyre.core.effects import HelloFrom, OpenLink, PairingsChanged, Redirected, Warn
from zyre.core.overlay.entry import entry_of
from zyre.core.states import ABSENT, PENDING, READY
from zyre.endpoint import Endpoint
from zyre.security.grants import PAIRED, STRANGER, Grant
from zyre.wire import guests, roster, zre
from zyre.wire.extensions import EXTENSION_HEADER
from zyre.wire.incarnations import INCARNATION_HEADER, format_incarnation
from zyre.wire.security.pairing import PAIRING_HEADER, decode_redirect

HOME, DESK, NEIGHBOUR = "h" * 40, "d" * 40, "n" * 40
OWN_KEY = f"{HOME}:5733"


class Remote(Foreign):
    """A node of this package on the computer with ``key``. It sends to the port that ``is_encrypted`` tells."""

    def __init__(self, rig, key, number=1, *, is_encrypted=False):
        super().__init__(rig, number)
        self.key, self.claim, self.is_encrypted = key, f"{key}:5732", is_encrypted
        self.contact = f"{self.endpoint}|{self.claim}"

    @property
    def identity(self):
        return zre.identity_frame(self.id.octets) + self.key.encode() * self.is_encrypted

    def send(self, message_id, fields=b"", *content, sequence=None):
        self.sequence = self.sequence + 1 if sequence is None else sequence
        frames = [self.identity, zre.pack_header(message_id, self.sequence) + fields, *content]
        self.rig.machine.receive_frames(frames, self.rig.now)

    def greet(self, *, encrypted, incarnation=7, answer=None):
        self.is_encrypted = encrypted
        told = format_incarnation(incarnation, answer=answer is not None, dialled=answer or "")
        self.hello(headers={EXTENSION_HEADER: "roster", PAIRING_HEADER: self.claim, INCARNATION_HEADER: told})

    def enter(self):
        self.greet(encrypted=True)
        self.rig.events()
        self.rig.effects()
        return self


def pair(rig, **grants):
    keys = {"desk": DESK, "neighbour": NEIGHBOUR}
    rig.report(PairingsChanged(((HOME, PAIRED), *((keys[name], grant) for name, grant in grants.items()))))


@pytest.fixture
def rig():
    rig = Rig(extensions=["roster"], incarnation=5, locality=replace(LOCALITY, key=OWN_KEY), presumes_paired=False)
    pair(rig, desk=PAIRED)
    rig.effects()
    return rig


def redirects(rig):
    return [(one.identity, decode_redirect(one.message)) for one in rig.effects() if isinstance(one, Reply)]


def opened(rig):
    return [one.endpoint for one in rig.effects() if isinstance(one, OpenLink)]


def test_a_plain_hello_with_a_paired_key_is_redirected_and_what_follows_is_no_violation(rig):
    desk = Remote(rig, DESK)
    desk.greet(encrypted=False)
    desk.join("EARLY")
    assert redirects(rig) == [(desk.identity, OWN_KEY)]
    assert (rig.state(desk.id), rig.events(), rig.machine.counters.violations) == (ABSENT, [], {})


def test_an_encrypted_hello_is_answered_at_the_encrypted_port(rig):
    desk = Remote(rig, DESK)
    desk.beacon()
    desk.greet(encrypted=True)
    assert names(rig.events()) == ["Enter"]
    assert opened(rig) == [desk.endpoint, desk.contact]
    assert list(rig.links.values()) == [desk.contact]
    assert desk.record.paired


@pytest.mark.parametrize("encrypted", [False, True])
def test_a_stranger_has_no_rights_on_either_port(rig, encrypted):
    eve = Remote(rig, NEIGHBOUR)
    eve.greet(encrypted=encrypted)
    assert (eve.record.state, eve.record.paired, redirects(rig)) == (READY, False, [])
    assert "roster" not in eve.record.extensions


def test_a_claim_must_match_the_proven_key(rig):
    eve = Remote(rig, NEIGHBOUR)
    eve.claim = f"{DESK}:5732"
    eve.greet(encrypted=True)
    assert (rig.state(eve.id), names(rig.events())) == (ABSENT, ["Refused"])


@pytest.mark.parametrize("encrypted", [False, True])
def test_a_stranger_cannot_use_the_uuid_of_a_paired_peer(rig, encrypted):
    desk, eve = Remote(rig, DESK).enter(), Remote(rig, NEIGHBOUR)
    eve.greet(encrypted=encrypted, incarnation=8)
    eve.whisper(b"forged")
    assert names(rig.events()) == ["Refused"]
    desk.send(zre.GOODBYE)
    eve.greet(encrypted=encrypted, incarnation=8)
    assert rig.state(eve.id) is ABSENT, "replies to the peer that has left may still be on their way"
    rig.run_for(30)
    eve.greet(encrypted=encrypted, incarnation=8)
    assert not eve.record.paired


def test_a_paired_peer_takes_its_uuid_back_from_a_stranger(rig):
    Remote(rig, NEIGHBOUR).greet(encrypted=False)
    rig.events()
    desk = Remote(rig, DESK)
    desk.greet(encrypted=True)
    assert (names(rig.events()), desk.record.paired) == (["Exit", "Enter"], True)


def test_a_redirect_is_followed_and_a_late_plain_hello_does_not_undo_it(rig):
    other = Remote(rig, NEIGHBOUR)  # it has paired this computer, which has not paired it
    other.beacon()
    rig.report(Redirected(other.link, other.claim))
    other.greet(encrypted=False)
    assert len(redirects(rig)) == 1
    other.greet(encrypted=True, answer="")
    other.greet(encrypted=False)
    assert (names(rig.events()), other.record.paired) == (["Enter"], False)
    rig.effects()
    assert list(rig.links.values()) == [other.contact]


def test_a_restart_with_the_same_uuid_moves_to_the_new_port(rig):
    desk = Remote(rig, DESK).enter()
    desk.claim = f"{DESK}:5700"
    desk.greet(encrypted=False, incarnation=8)
    assert (len(redirects(rig)), rig.events()) == (1, [])
    desk.greet(encrypted=True, incarnation=8)
    assert (names(rig.events()), opened(rig)) == (["Exit", "Enter"], [f"{desk.endpoint}|{desk.claim}"])


def test_a_beacon_from_a_new_address_never_leads_to_the_plain_port(rig):
    desk = Remote(rig, DESK).enter()
    rig.machine._membership.reopen(desk.record, Endpoint("tcp", "10.0.0.99", desk.port))
    assert opened(rig) == [f"tcp://10.0.0.99:{desk.port}|{desk.claim}"]


@pytest.mark.parametrize("grant", [PAIRED, Grant(False, frozenset({"photos"}))])
def test_pairing_and_removal_make_a_present_peer_exit_and_enter(rig, grant):
    other = Remote(rig, NEIGHBOUR)
    other.greet(encrypted=False)
    for grants, rights in (({"neighbour": grant}, grant), ({}, STRANGER)):
        rig.events()
        rig.effects()
        pair(rig, **grants)
        assert (names(rig.events()), opened(rig)) == (["Exit"], [other.contact])
        other.greet(encrypted=True, answer="")
        assert (names(rig.events()), (other.record.paired, other.record.paired_for)) == (["Enter"], rights)


def test_a_dialled_plain_link_is_not_given_to_a_paired_peer(rig):
    desk = Remote(rig, DESK)
    rig.machine.connect(Endpoint.parse(desk.endpoint), None, rig.now)
    desk.greet(encrypted=True)
    rig.effects()
    assert (list(rig.links.values()), desk.record.paired) == ([desk.contact], True)


def test_a_dialled_encrypted_link_is_not_given_to_a_stranger(rig):
    eve = Remote(rig, NEIGHBOUR)
    rig.machine.connect(Endpoint.parse(eve.endpoint), None, rig.now)
    rig.effects()
    rig.report(Redirected(*rig.links, f"{DESK}:5732"))
    eve.greet(encrypted=False, answer=eve.endpoint)
    rig.effects()
    assert (list(rig.links.values()), eve.record.paired) == ([eve.endpoint], False)


def test_a_held_hello_is_released_only_by_its_own_key(rig):
    desk, eve = Remote(rig, DESK, is_encrypted=True), Remote(rig, NEIGHBOUR)
    rig.report(HelloFrom(desk.identity, "10.0.0.77"))
    desk.greet(encrypted=True)
    eve.send(zre.PING_OK, sequence=2)
    assert rig.state(desk.id) is PENDING
    desk.send(zre.PING_OK)
    assert (desk.record.state, desk.record.paired) == (READY, True)


def test_a_remembered_encrypted_port_is_not_used(rig):
    desk = Remote(rig, DESK)
    rig.machine.connect_earlier_peers([(str(desk.id), desk.contact)], rig.now)
    assert opened(rig) == [desk.endpoint]


def test_a_blocked_encrypted_port_is_named_once(rig):
    desk, warnings = Remote(rig, DESK), []
    for _ in range(4):
        desk.beacon()
        rig.report(Redirected(desk.link, desk.claim))
        rig.run_for(5.5)
        warnings += [one for one in rig.effects() if isinstance(one, Warn)]
    assert len(warnings) == 1
    assert "encrypted port 5732" in warnings[0][0]


def test_only_a_proven_paired_key_can_claim_the_uuid_of_this_node(rig):
    eve, twin = Remote(rig, NEIGHBOUR), Remote(rig, DESK, 2)
    eve.id = twin.id = OWN
    eve.greet(encrypted=False)
    eve.greet(encrypted=True)
    twin.greet(encrypted=False)
    assert (names(rig.events()), opened(rig)) == (["Refused"], [twin.contact])
    twin.greet(encrypted=True)
    assert rig.events()[0].lost


# -- large clusters ------------------------------------------------------------------------------------------------


def announce(rig, member):
    """Let the rig learn the entry of a member, as from another one."""
    details = roster.Details(7, roster.extension_bits(frozenset({"roster"})), member.contact, member.name, (), {})
    entry = entry_of(roster.Member(member.id, 8, roster.State.ALIVE, details), rig.machine.extensions)
    rig.machine.overlay._begin(rig.now)
    rig.machine.overlay.table.merge([entry])


def test_a_listed_member_is_reached_only_by_its_key(rig):
    desk, eve = Remote(rig, DESK), Remote(rig, NEIGHBOUR)
    eve.beacon()
    announce(rig, desk)
    eve.greet(encrypted=False)
    assert names(rig.events()) == ["Enter", "Refused"]
    rig.run_for(1)
    rig.effects()
    assert (list(rig.links.values()), desk.record.paired) == ([desk.contact], True)


@pytest.mark.parametrize("is_listed_first", [True, False])
def test_a_stranger_cannot_speak_for_a_listed_member_as_its_guest(rig, is_listed_first):
    desk, eve = Remote(rig, DESK), Remote(rig, NEIGHBOUR, 2)
    eve.greet(encrypted=False)
    if is_listed_first:
        announce(rig, desk)
    eve.whisper(*guests.encode(guests.Guests(1, guests.FIRST | guests.LAST, 1)), describe(desk.id))
    if not is_listed_first:
        announce(rig, desk)
    rig.events()
    eve.whisper(*guests.encode(guests.RelayedWhisper(desk.id.octets, OWN.octets)), b"forged")
    assert rig.events() == []
    assert rig.count("guest_refused") == 1 + is_listed_first


def test_a_plain_stranger_cannot_declare_the_cluster_large(rig):
    eve = Remote(rig, NEIGHBOUR)
    eve.hello()
    eve.send(roster.STATUS, bytes([roster.SPARSE]) + (300).to_bytes(4) + bytes(25))
    assert not rig.machine.overlay.is_running


def test_the_entry_of_an_unpaired_computer_is_listed_only_after_pairing(rig):
    other = Remote(rig, NEIGHBOUR)
    announce(rig, other)
    rig.run_for(1)
    assert (rig.events(), opened(rig)) == ([], [other.endpoint])
    pair(rig, neighbour=PAIRED)
    assert names(rig.events()) == ["Enter"]
    assert rig.machine.roster[other.id].paired


def test_a_removed_computer_is_no_longer_listed(rig):
    desk = Remote(rig, DESK)
    announce(rig, desk)
    pair(rig)
    assert names(rig.events()) == ["Enter", "Exit"]
    rig.run_for(10)
    assert (opened(rig), len(rig.machine.roster)) == ([], 0)
