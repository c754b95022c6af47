import pytest

from tests.core.rig import Foreign, Rig, names
from zyre.config import Limits, Timing
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.effects import CloseLink, HelloFrom, KeysChanged, KeysComing, OpenLink
from zyre.core.messaging.send_queue import Outcome
from zyre.endpoint import Endpoint
from zyre.events import Exit
from zyre.wire import zre
from zyre.wire.extensions import encode_extension
from zyre.wire.security import key_rotation

EXTENSION_HEADERS = {"X-ZYRE-EXT-2": "renewal"}


def rig_of(limits=None):
    return Rig(extensions=("renewal",), timing=Timing(handshake=2.0), limits=limits)


@pytest.fixture
def rig():
    return rig_of()


@pytest.fixture
def peer(rig):
    return rig.ready(headers=EXTENSION_HEADERS)


def change_keys(rig):
    rig.machine.receive_report(KeysChanged("", ""), rig.now)


def paused(peer, token=1):
    peer.send(key_rotation.PAUSED, encode_extension(key_rotation.Pause(token)))


def whisper(rig, peer, text):
    return rig.machine.outgoing.whisper(peer.id, (text,))


def test_a_link_is_replaced_after_the_peer_has_received_everything(peer, rig):
    old = peer.link
    change_keys(rig)
    assert rig.commands(peer) == ["TALLY", "PAUSE"]
    assert whisper(rig, peer, b"held") is Outcome.SENT
    rig.machine.join("G", rig.now)
    assert rig.sent() == []
    paused(peer)
    effects = rig.effects()
    assert CloseLink(old, False) in effects
    assert [type(effect) for effect in effects[:2]] == [CloseLink, OpenLink]
    assert peer.link != old
    whisper(rig, peer, b"after")
    assert [message.content for message in rig.sent(peer)] == [(b"after",)]
    assert not [event for event in rig.events() if isinstance(event, Exit)]


def test_held_messages_follow_hello_in_order(peer, rig):
    change_keys(rig)
    for text in (b"1", b"2", b"3"):
        whisper(rig, peer, text)
    rig.effects()
    paused(peer)
    sent = rig.sent(peer)
    assert [message.command for message in sent] == ["HELLO", "TALLY", "WHISPER", "WHISPER", "WHISPER"]
    assert [message.sequence for message in sent] == [1, 2, 3, 4, 5]
    assert [message.content for message in sent[2:]] == [(b"1",), (b"2",), (b"3",)]


def test_a_link_is_replaced_after_a_timeout_without_an_answer(peer, rig):
    change_keys(rig)
    whisper(rig, peer, b"held")
    rig.effects()
    rig.run_for(3)
    assert "WHISPER" in rig.commands(peer)


def test_the_number_of_held_messages_is_limited():
    rig = rig_of(Limits(link_messages=4))
    peer = rig.ready(headers=EXTENSION_HEADERS)
    change_keys(rig)
    assert [whisper(rig, peer, b"x") for _ in range(4)] == [*[Outcome.SENT] * 3, Outcome.BLOCKED]


def test_messages_held_for_a_peer_that_leaves_are_dropped(peer, rig):
    change_keys(rig)
    whisper(rig, peer, b"held")
    peer.beacon(port=0)
    rig.run_for(3)
    assert rig.machine.counters.dropped["absent"] == 1


def test_two_nodes_can_rotate_keys_at_the_same_time(peer, rig):
    change_keys(rig)
    rig.effects()
    peer.send(key_rotation.PAUSE, encode_extension(key_rotation.Pause(7)))
    (answer,) = rig.sent(peer)
    assert (answer.command, answer.fields) == ("PAUSED", encode_extension(key_rotation.Pause(7)))


def test_an_answer_with_a_wrong_token_is_ignored(peer, rig):
    paused(peer)
    change_keys(rig)
    rig.effects()
    paused(peer, 9)
    assert rig.effects() == []


def test_a_peer_that_has_not_answered_gets_the_new_certificate(rig):
    """Regression test: only connected peers got it. A peer that was just connecting kept the earlier one until its next
    connection."""
    peer = Foreign(rig)
    peer.beacon()
    rig.machine.connect(Endpoint.parse("tcp://10.0.0.9:5670"), None, rig.now)
    old = peer.link
    rig.run_for(0.1)
    rig.effects()
    rig.machine.receive_report(KeysChanged("k" * 40, "renewed"), rig.now)
    assert peer.link != old
    for message in (hellos := rig.sent()):
        assert (message.command, message.sequence) == ("HELLO", 1)
        assert b"renewed" in message.fields
    assert len(hellos) == 2


def test_links_to_plain_peers_are_replaced_at_once(rig):
    peer = rig.ready()
    change_keys(rig)
    assert rig.commands(peer) == ["HELLO"]


def test_a_node_that_stops_sends_held_messages(peer, rig):
    change_keys(rig)
    whisper(rig, peer, b"held")
    rig.effects()
    rig.machine.stop(rig.now)
    assert "WHISPER" in [message.command for message in rig.sent()]


OLD_KEY, NEW_KEY = "a" * 40, "b" * 40


@pytest.mark.parametrize("does_answer", [True, False])
def test_the_port_is_opened_again_when_all_peers_have_stopped_sending_or_had_time_to(rig, peer, does_answer):
    slow = rig.ready(2, headers=EXTENSION_HEADERS)
    rig.report(KeysComing())
    assert rig.commands() == ["PARK", "PARK"]
    peer.send(key_rotation.PARKED)
    rig.run_for(1.5)
    assert "Rebind" not in names(rig.effects())
    if does_answer:
        slow.send(key_rotation.PARKED)
    else:
        rig.run_for(0.5)
    assert "Rebind" in names(rig.effects())
    change_keys(rig)
    assert rig.commands() == ["HELLO", "HELLO"]


def test_the_timeout_of_one_rotation_does_not_end_the_wait_of_the_next(rig, peer):
    rig.report(KeysComing())
    peer.send(key_rotation.PARKED)
    change_keys(rig)
    rig.run_for(1.9)
    rig.effects()
    rig.report(KeysComing())
    rig.run_for(1.0)
    assert "Rebind" not in names(rig.effects())
    rig.run_for(1.1)
    assert "Rebind" in names(rig.effects())


def secured_pair():
    rig = Rig(extensions=("renewal", "incarnation"), public_key=OLD_KEY, incarnation=1)
    return rig, rig.ready(headers=with_key(OLD_KEY))


def with_key(key):
    return {"X-ZYRE-EXT-2": "renewal incarnation", "X-ZYRE-INC": "0000000000000001 answer", PUBLIC_KEY_HEADER: key}


def announce_key(peer, key):
    peer.rig.machine.handshake.senders[zre.identity_frame(peer.id.octets)] = HelloFrom(
        zre.identity_frame(peer.id.octets), peer.address, rekeyed=True
    )
    peer.hello(headers=with_key(key))


def test_a_peer_that_changes_its_key_gets_the_held_messages_on_a_new_connection():
    rig, peer = secured_pair()
    peer.send(key_rotation.PARK)
    whisper(rig, peer, b"held")
    paused(peer)
    assert rig.commands() == ["TALLY", "PAUSE", "PARKED"]
    announce_key(peer, NEW_KEY)
    assert rig.commands() == ["HELLO", "TALLY", "WHISPER"]
    assert (peer.record.endpoint.key, peer.record.headers[PUBLIC_KEY_HEADER]) == (NEW_KEY, NEW_KEY)
    announce_key(Foreign(rig, 2), OLD_KEY)
    assert names(rig.events()) == ["Enter"]


def test_beacons_have_the_new_key_only_after_all_connections_were_replaced():
    rig, peer = secured_pair()
    rig.run_for(1.0)
    before = rig.beacons()[-1]
    rig.report(KeysChanged(NEW_KEY, ""))
    rig.run_for(1.0)
    assert set(rig.beacons()) == {before}
    paused(peer)
    rig.run_for(1.0)
    assert rig.beacons()[-1] != before
