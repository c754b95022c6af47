"""Access control of a secured node: the beacons and HELLO messages that it accepts."""

from typing import get_args

import pytest

from tests.core.rig import BEACON_PORT, OWN, Foreign, Rig, names
from tests.security.test_keys import PUBLIC
from zyre.config import Limits
from zyre.core.admission.access import FAILURES, VIOLATIONS
from zyre.core.effects import HelloFrom, OpenLink, PeerJudged, PeerRefused
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.core.states import PeerState
from zyre.events import Enter, Exit, Refused
from zyre.identity import NOBODY
from zyre.refusals import RefusalCode
from zyre.security.keys import decode_key
from zyre.wire import state_sync, zre
from zyre.wire.discovery.beacon import Beacon, decode_beacon, encode_beacon
from zyre.wire.extensions import EXTENSION_HEADER, encode_extension

THEIRS = "rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7"
OTHER = "JTKVSB%%)wK0E.X)V>+}o?pNmC{O&4W4b!Ni{Lh6"


class Secured(Foreign):
    """A peer that requires CURVE, and may send a wrong key."""

    def beacon(self, port=None, source_port=BEACON_PORT, key=THEIRS):
        beacon = Beacon(self.id.octets, self.port if port is None else port, decode_key(key))
        self.rig.machine.receive_datagram(encode_beacon(beacon), (self.address, source_port), self.rig.now)

    def greet(self, key=THEIRS, proven=""):
        headers = {} if key is None else {"X-PUBLICKEY": key}
        self.say(zre.HELLO, zre.encode_hello(zre.Hello(self.endpoint, self.name, (), 0, headers)), proven)

    def say(self, message_id, fields, proven):
        self.sequence += 1
        identity = zre.identity_frame(self.id.octets) + proven.encode()
        frame = zre.pack_header(message_id, self.sequence) + fields
        self.rig.machine.receive_frames([identity, frame], self.rig.now)


@pytest.fixture
def rig():
    return Rig(public_key=PUBLIC)


@pytest.fixture
def proving():
    """A node that gets the proven key of each sender from its host."""
    return Rig(public_key=PUBLIC, proven=True)


@pytest.fixture
def peer(rig):
    return Secured(rig)


def links(rig):
    return [effect.endpoint for effect in rig.effects() if isinstance(effect, OpenLink)]


def test_our_key_is_in_beacon_and_hello(rig):
    (beacon,) = rig.beacons()
    assert decode_beacon(beacon).key == decode_key(PUBLIC)
    Secured(rig).greet()
    hello = next(sent for sent in rig.sent() if sent.command == "HELLO")
    assert zre.decode_hello(b"\0" * 6 + hello.fields).headers["X-PUBLICKEY"] == PUBLIC


@pytest.mark.parametrize(("late", "new_links"), [(0.0, 0), (1.0, 1)])
def test_a_link_uses_the_key_in_the_beacon_and_is_new_if_the_peer_accepts_this_node_late(rig, peer, late, new_links):
    """Regression test: messages were late by up to six seconds, because libzmq had not yet tried to connect again."""
    peer.beacon()
    assert links(rig) == [f"{peer.endpoint}|{THEIRS}"]
    rig.run_for(late)
    peer.greet()
    assert links(rig) == [f"{peer.endpoint}|{THEIRS}"] * new_links
    assert len(rig.links) == 1
    assert names(rig.events()) == ["Enter"]


def test_a_link_uses_the_key_in_a_hello_that_comes_first(peer, rig):
    peer.greet()
    assert links(rig) == [f"{peer.endpoint}|{THEIRS}"]
    (enter,) = rig.events()
    assert isinstance(enter, Enter)
    assert (enter.address, enter.headers["X-PUBLICKEY"]) == (peer.endpoint, THEIRS)


def test_open_and_secured_nodes_refuse_each_other_with_one_event(rig):
    for _ in range(3):
        Foreign(rig).beacon()
    assert rig.events() == [Refused(Foreign(rig).id, "", "open peer", "10.0.0.2")]
    assert rig.count("beacon_open") == 3
    assert links(rig) == []
    open_rig = Rig()
    for _ in range(3):
        Secured(open_rig).beacon()
    (refused,) = open_rig.events()
    assert isinstance(refused, Refused)
    assert refused.code == "secured peer"
    assert "secret" in refused.explanation
    assert open_rig.count("beacon_secured") == 3


@pytest.mark.parametrize("key", [None, "", "short", "0" * 40, "#" * 40])
def test_a_hello_without_a_key_is_refused(peer, rig, key):
    peer.greet(key)
    assert rig.events() == [Refused(peer.id, peer.name, "wrong key", "")]
    assert rig.count("key_wrong") == 1
    assert links(rig) == []


def test_a_hello_with_a_key_other_than_the_announced_one_is_refused(peer, rig):
    peer.beacon()
    peer.greet(OTHER)
    assert names(rig.events()) == ["Refused"]
    peer.greet(THEIRS)
    assert names(rig.events()) == ["Enter"]


def test_a_beacon_with_a_wrong_key_neither_moves_nor_removes_a_peer(peer, rig):
    peer.beacon()
    peer.greet()
    rig.events(), rig.effects()
    peer.beacon(key=OTHER)
    peer.beacon(0, key=OTHER)
    rig.run_for(0.5)
    assert names(rig.events()) == ["Refused"]
    assert rig.count("key_wrong") == 2
    assert links(rig) == []
    peer.beacon(0)
    rig.run_for(0.5)
    assert names(rig.events()) == ["Exit"]


def test_a_sender_with_a_copied_identity_is_a_stranger(proving):
    peer = Secured(proving)
    peer.greet(THEIRS, proven=THEIRS)
    assert names(proving.events()) == ["Enter"]
    peer.say(zre.WHISPER, b"", proven=OTHER)
    peer.say(zre.WHISPER, b"", proven="")
    assert proving.events() == []
    assert proving.count("stranger") == 2
    peer.sequence -= 2
    peer.say(zre.WHISPER, b"", proven=THEIRS)
    assert names(proving.events()) == ["Whisper"]
    peer.say(zre.GOODBYE, b"", proven=OTHER)
    assert proving.state(peer.id) is PeerState.READY
    peer.say(zre.GOODBYE, b"", proven=THEIRS)
    assert [type(event) for event in proving.events()][-1] is Exit


@pytest.mark.parametrize("proven", [OTHER, ""])
def test_a_hello_must_contain_the_proven_key_of_its_sender(proving, proven):
    peer = Secured(proving)
    peer.greet(THEIRS, proven=proven)
    assert names(proving.events()) == ["Refused"]
    assert proving.state(peer.id) is PeerState.ABSENT


def test_refusals_of_the_host_are_reported_once_for_each_reason_and_address(rig):
    for _ in range(2):
        for reason in ("unknown key", "denied address"):
            rig.machine.receive_report(PeerRefused(reason, "10.0.0.9"), rig.now)
    assert rig.events() == [
        Refused(NOBODY, "", "unknown key", "10.0.0.9"),
        Refused(NOBODY, "", "denied address", "10.0.0.9"),
    ]
    assert (rig.count("key_unknown"), rig.count("address_denied")) == (2, 2)


def test_the_number_of_reported_refusals_is_limited():
    rig = Rig(public_key=PUBLIC, limits=Limits(refusals=3))
    for number in range(10):
        rig.machine.receive_report(PeerRefused("unknown key", f"10.0.0.{number}"), rig.now)
    assert len(rig.events()) == 3
    assert rig.count("key_unknown") == 10
    rig.run_for(3601)
    rig.machine.receive_report(PeerRefused("unknown key", "10.0.0.9"), rig.now)
    assert len(rig.events()) == 1, "an hour later, they are reported again"


def test_restarts_of_a_refused_peer_do_not_hide_others():
    """Regression test: after many runs of a command with a wrong secret, no refusal was reported any more."""
    rig = Rig(public_key=PUBLIC, limits=Limits(refusals=10))
    for number in range(1, 20):
        Foreign(rig, number, address="10.0.0.2").beacon()
    Foreign(rig, 20, address="10.0.0.3").beacon()
    assert [event.address for event in rig.events()] == ["10.0.0.2", "10.0.0.3"]


def enter_confined(rig, groups, *patterns, extensions=""):
    """A peer that names groups in its HELLO which its certificate does not allow."""
    peer = Secured(rig)
    identity = zre.identity_frame(peer.id.octets) + THEIRS.encode()
    rig.machine.receive_report(HelloFrom(identity, peer.address, patterns), rig.now)
    headers = {"X-PUBLICKEY": THEIRS, EXTENSION_HEADER: extensions}
    hello = zre.Hello(peer.endpoint, peer.name, groups, len(groups), headers)
    peer.say(zre.HELLO, zre.encode_hello(hello), THEIRS)
    return peer


def test_a_peer_cannot_join_groups_that_its_certificate_does_not_allow(proving):
    peer = enter_confined(proving, ("lab-1", "secret"), "lab-*", "public")
    assert names(proving.events()) == ["Refused", "Enter", "Join"]
    assert proving.machine.roster[peer.id].groups == {"lab-1"}
    peer.say(zre.JOIN, zre.encode_group_change("public", 3), THEIRS)
    peer.say(zre.JOIN, zre.encode_group_change("secret", 4), THEIRS)
    assert names(proving.events()) == ["Join"], "the refusal has been told"
    assert proving.machine.roster[peer.id].groups == {"lab-1", "public"}
    assert proving.count("group_forbidden") == 2
    assert proving.count("status_wrong") == 0, "its count goes on"
    assert proving.machine.outgoing.shout("secret", (b"x",)) == (0, ())


def test_a_peer_cannot_shout_to_groups_that_its_certificate_does_not_allow(proving):
    peer = enter_confined(proving, (), "lab-*")
    proving.events()
    peer.say(zre.SHOUT, zre.encode_shout("secret"), THEIRS)
    (refused,) = proving.events()
    assert isinstance(refused, Refused)
    assert (refused.code, refused.peer, refused.name) == ("forbidden group", peer.id, peer.name)
    peer.say(zre.SHOUT, zre.encode_shout("lab-7"), THEIRS)
    peer.say(zre.WHISPER, b"", THEIRS)
    assert names(proving.events()) == ["Shout", "Whisper"]
    assert proving.count("group_forbidden") == 1


def test_a_certificate_can_name_a_group_with_special_characters(proving):
    """Regression test: ``cam[1]`` was only a pattern, which ``cam[1]`` does not match."""
    peer = enter_confined(proving, ("cam[1]", "cam[2]"), "cam[1]")
    assert proving.machine.roster[peer.id].groups == {"cam[1]"}


def test_a_certificate_without_groups_allows_none(proving):
    peer = enter_confined(proving, ("G",))
    assert proving.machine.roster[peer.id].groups == frozenset()


def judge_again(rig, peer, refused, *groups):
    rig.machine.receive_report(PeerJudged(peer.id, refused, groups or None), rig.now)


def test_a_peer_that_is_no_longer_allowed_is_removed_and_stays_out(proving):
    peer = enter_confined(proving, ("G",), "*")
    proving.events(), proving.effects()
    judge_again(proving, peer, "revoked")
    assert names(proving.events()) == ["Refused", "Exit"]
    assert proving.state(peer.id) is PeerState.ABSENT
    identity = zre.identity_frame(peer.id.octets) + THEIRS.encode()
    proving.machine.receive_report(HelloFrom(identity, peer.address, None, "revoked"), proving.now)
    peer.greet(THEIRS, proven=THEIRS)
    peer.say(zre.WHISPER, b"", THEIRS)
    assert proving.events() == []
    assert (proving.count("key_revoked"), proving.count("stranger")) == (2, 1)
    judge_again(proving, peer, "revoked")


def test_a_peer_is_removed_from_a_group_that_is_no_longer_allowed(proving):
    peer = enter_confined(proving, ("lab-1", "lab-2"), "*")
    proving.events()
    judge_again(proving, peer, None, "lab-2")
    assert names(proving.events()) == ["Refused", "Leave"]
    assert proving.machine.roster[peer.id].groups == {"lab-2"}
    judge_again(proving, peer, None)
    peer.say(zre.JOIN, zre.encode_group_change("lab-1", 3), THEIRS)
    assert names(proving.events()) == ["Join"]


def test_a_peer_appears_in_its_groups_as_soon_as_they_are_allowed():
    """Regression test: after its certificate was changed as the refusal advises, it had to be restarted."""
    rig = Rig(public_key=PUBLIC, proven=True, extensions=["news"])
    peer = enter_confined(rig, ("lab-1", "lab-2"), "lab-1", extensions="news")
    rig.effects()
    judge_again(rig, peer, None, "lab-1")
    assert "ASK" not in [sent.command for sent in rig.sent()], "nothing has changed"
    judge_again(rig, peer, None, "lab-*")
    assert "ASK" in [sent.command for sent in rig.sent()]
    peer.say(state_sync.TELL, encode_extension(state_sync.Tell(1, 2, ("lab-1", "lab-2"), {})), THEIRS)
    assert rig.machine.roster[peer.id].groups == {"lab-1", "lab-2"}


def test_every_refusal_code_has_a_counter():
    assert set(VIOLATIONS) | set(FAILURES) == set(get_args(RefusalCode))
    assert not set(VIOLATIONS) & set(FAILURES)


def test_refusals_without_a_culprit_are_counted_as_failures():
    rig = Rig()
    rig.machine.receive_report(PeerRefused("no descriptors", "10.0.0.1"), rig.now)
    assert [(event.code, event.address) for event in rig.events()] == [("no descriptors", "10.0.0.1")]
    assert rig.machine.counters.failures == {"descriptors": 1}


def test_a_checkpoint_keeps_keys_and_access_rules(proving):
    peer = Secured(proving)
    peer.greet(THEIRS, proven=THEIRS)
    Foreign(proving, 2).beacon()
    machine = thaw(freeze(proving.machine))
    assert machine.identity == OWN
    machine.take_events()
    peer.rig.machine = machine
    peer.say(zre.WHISPER, b"", proven=THEIRS)
    Foreign(proving, 2).beacon()
    assert names(machine.take_events()) == ["Whisper"]
