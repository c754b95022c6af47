"""Indirect probe: questions about a quiet peer, and the answers to them."""

import pytest

from tests.core.invariants import check_machine
from tests.core.rig import OWN, Rig, peer_id
from zyre.core.effects import Send
from zyre.events import Exit
from zyre.wire import indirect_probe, zre
from zyre.wire.extensions import EXTENSION_HEADER, decode_extension, encode_extension


@pytest.fixture
def rig():
    return Rig(extensions=["probe"])


def supporting_peer(rig, number):
    return rig.ready(number, headers={EXTENSION_HEADER: "probe"})


def received(rig, peer, message_id, kind):
    """The messages of one kind that were sent to a peer since the last call."""
    frames = [effect.frames[0] for effect in rig.effects() if isinstance(effect, Send) and effect.link == peer.link]
    return [decode_extension(kind, frame) for frame in frames if zre.unpack_header(frame)[0] == message_id]


def answers(rig, peer):
    return received(rig, peer, indirect_probe.SEEN, indirect_probe.Seen)


def pass_time(rig, seconds, *heard):
    for _ in range(seconds):
        rig.run_for(1.0)
        for peer in heard:
            peer.whisper(b"")


def vouch(witness, about, ago):
    witness.send(indirect_probe.SEEN, encode_extension(indirect_probe.Seen(about, round(1000 * ago))))


# -- asking ------------------------------------------------------------------------------------------------------------


def test_other_nodes_are_asked_about_a_quiet_peer(rig):
    quiet, witness, plain = rig.ready(1), supporting_peer(rig, 2), rig.ready(3)
    pass_time(rig, 4, witness, plain)
    assert received(rig, witness, indirect_probe.ENQUIRE, indirect_probe.Enquire) == []
    pass_time(rig, 2, witness, plain)
    effects = [effect for effect in rig.effects() if isinstance(effect, Send)]
    enquiries = [effect for effect in effects if zre.unpack_header(effect.frames[0])[0] == indirect_probe.ENQUIRE]
    assert {effect.link for effect in enquiries} == {witness.link}
    assert decode_extension(indirect_probe.Enquire, enquiries[0].frames[0]).peer == quiet.id


def test_no_more_than_three_are_asked_at_a_time(rig):
    rig.ready(1)
    witnesses = [supporting_peer(rig, number) for number in range(2, 12)]
    pass_time(rig, 5, *witnesses)
    rig.run_for(0.5)
    links = [effect.link for effect in rig.effects() if isinstance(effect, Send)]
    assert sum(witness.link in links for witness in witnesses) == 3


def test_a_peer_that_others_hear_becomes_unreachable_instead_of_expired(rig):
    quiet, witness = rig.ready(1), supporting_peer(rig, 2)
    for _ in range(28):
        pass_time(rig, 1, witness)
        vouch(witness, quiet.id, 0.5)
    assert quiet.id in rig.machine.roster
    pass_time(rig, 3, witness)
    assert Exit(quiet.id, "peer1", "unreachable") in rig.events()


def test_old_reports_of_others_do_not_delay_the_expiry(rig):
    quiet, witness = rig.ready(1), supporting_peer(rig, 2)
    pass_time(rig, 5, witness)
    vouch(witness, quiet.id, 5.0)
    pass_time(rig, 6, witness)
    assert Exit(quiet.id, "peer1", "expired") in rig.events()


def test_reports_about_the_sender_or_unknown_peers_are_ignored(rig):
    witness = supporting_peer(rig, 2)
    for about in (witness.id, OWN, peer_id(99)):
        vouch(witness, about, 0.0)
    rig.run_for(11.0)
    assert rig.events()[-1] == Exit(witness.id, "peer2", "expired")


# -- answering ---------------------------------------------------------------------------------------------------------


def test_a_question_about_a_recently_heard_peer_is_answered_at_once(rig):
    asker, peer = supporting_peer(rig, 1), rig.ready(2)
    rig.run_for(0.5)
    asker.send(indirect_probe.ENQUIRE, encode_extension(indirect_probe.Enquire(peer.id)))
    assert answers(rig, asker) == [(peer.id, 500)]


def test_a_quiet_peer_gets_a_ping_before_the_answer(rig):
    asker, peer = supporting_peer(rig, 1), rig.ready(2)
    rig.run_for(2.0)
    asker.send(indirect_probe.ENQUIRE, encode_extension(indirect_probe.Enquire(peer.id)))
    assert rig.commands(peer) == ["PING"]
    rig.run_for(0.2)
    peer.send(zre.PING_OK)
    rig.run_for(0.9)
    assert answers(rig, asker) == [(peer.id, 800)]


def test_a_question_about_a_peer_that_does_not_reply_is_not_answered(rig):
    asker, peer = supporting_peer(rig, 1), rig.ready(2)
    rig.run_for(2.0)
    for about in (peer.id, asker.id, peer_id(99)):
        asker.send(indirect_probe.ENQUIRE, encode_extension(indirect_probe.Enquire(about)))
    rig.run_for(1.5)
    assert answers(rig, asker) == []


def test_after_our_sleep_a_question_is_not_answered_from_old_signs_of_life(rig):
    """After the sleep every peer counts as quiet for zero seconds, which proves nothing."""
    asker, peer = supporting_peer(rig, 1), rig.ready(2)
    rig.now += 60.0
    rig.machine.handle_timeout(rig.now)
    asker.send(indirect_probe.ENQUIRE, encode_extension(indirect_probe.Enquire(peer.id)))
    rig.run_for(1.5)
    assert answers(rig, asker) == []


def test_the_number_of_open_questions_is_limited(rig):
    asker, peer = supporting_peer(rig, 1), rig.ready(2)
    rig.run_for(2.0)
    for _ in range(1000):
        asker.send(indirect_probe.ENQUIRE, encode_extension(indirect_probe.Enquire(peer.id)))
    assert len(rig.machine._timers) < 300
    peer.send(zre.PING_OK)
    rig.run_for(1.1)
    assert len(answers(rig, asker)) == 256
    check_machine(rig.machine)


def test_a_node_without_the_extension_ignores_its_messages():
    rig = Rig()
    asker, peer = supporting_peer(rig, 1), rig.ready(2)
    asker.send(indirect_probe.ENQUIRE, encode_extension(indirect_probe.Enquire(peer.id)))
    assert rig.effects() == []
    assert rig.count("message_unknown") == 1
