import pytest

from tests.core.rig import Foreign, Rig
from zyre.config import Timing
from zyre.core.effects import ListProven, PeerJudged
from zyre.wire.extensions import encode_extension
from zyre.wire.security import revocations

EXTENSION_HEADERS = {"X-ZYRE-EXT-2": "bulletin"}
EXTENSIONS = ("bulletin", "goodbye")


def member(**options):
    return Rig(certificate="signed", extensions=EXTENSIONS, timing=Timing(confirm=1.0), **options)


@pytest.fixture
def rig():
    return member()


def proven(rig, version=7, octets=b"list"):
    rig.machine.receive_report(ListProven(version, octets), rig.now)


def say(peer, message_id, version):
    peer.send(message_id, encode_extension(revocations.Notice(version)))


def test_a_new_list_is_announced_and_sent(rig):
    peer = rig.ready(headers=EXTENSION_HEADERS)
    proven(rig)
    (notice,) = rig.sent(peer)
    assert (notice.command, notice.fields) == ("NOTICE", encode_extension(revocations.Notice(7)))
    say(peer, revocations.NOTED, 0)
    (given,) = rig.sent(peer)
    assert (given.command, given.fields) == ("BULLETIN", b"list")
    say(peer, revocations.NOTED, 7)
    rig.run_for(5)
    assert not {"NOTICE", "BULLETIN"} & set(rig.commands(peer))


def test_a_revoked_peer_gets_the_list_before_the_goodbye(rig):
    peer = rig.ready(headers={"X-ZYRE-EXT-2": "bulletin goodbye"})
    proven(rig)
    rig.effects()
    rig.machine.receive_report(PeerJudged(peer.id, "revoked", None), rig.now)
    assert rig.commands() == ["BULLETIN", "GOODBYE"]


def test_the_list_is_announced_to_new_peers(rig):
    proven(rig)
    peer = Foreign(rig, 1)
    peer.hello(headers=EXTENSION_HEADERS)
    assert "NOTICE" in rig.commands(peer)


def test_unconfirmed_announcements_are_repeated_with_backoff(rig):
    peer = rig.ready(headers=EXTENSION_HEADERS)
    proven(rig)
    rig.effects()
    counts = []
    for _ in range(4):
        rig.run_for(8)
        peer.whisper()  # a sign of life
        counts.append(rig.commands(peer).count("NOTICE"))
    assert counts[0] >= 3
    assert counts[-1] <= 1
    say(peer, revocations.NOTED, 7)
    rig.run_for(50)
    assert "NOTICE" not in rig.commands()


def test_a_peer_with_a_newer_list_is_told_our_version(rig):
    peer = rig.ready(headers=EXTENSION_HEADERS)
    say(peer, revocations.NOTICE, 9)
    (noted,) = rig.sent(peer)
    assert (noted.command, noted.fields) == ("NOTED", encode_extension(revocations.Notice(0)))
    peer.send(revocations.BULLETIN, b"list")
    other = rig.ready(2, headers=EXTENSION_HEADERS)
    proven(rig, 9)
    assert [message.command for message in rig.sent()] == ["NOTED", "NOTICE"]
    assert other.record.name == "peer2"


def test_an_older_list_is_ignored(rig):
    peer = rig.ready(headers=EXTENSION_HEADERS)
    proven(rig, 7)
    say(peer, revocations.NOTED, 7)
    rig.effects()
    proven(rig, 6, b"older")
    assert rig.sent() == []
    say(peer, revocations.NOTICE, 3)
    assert rig.sent(peer)[0].fields == b"list"


def test_nodes_without_a_certificate_do_not_announce_lists():
    rig = Rig(extensions=EXTENSIONS)
    peer = rig.ready(headers=EXTENSION_HEADERS)
    proven(rig)
    say(peer, revocations.NOTICE, 3)
    assert rig.sent() == []
    assert rig.count("message_unknown") == 1


def test_plain_peers_are_told_nothing(rig):
    rig.ready()
    proven(rig)
    rig.run_for(5)
    assert not {"NOTICE", "BULLETIN", "NOTED"} & set(rig.commands())


def test_malformed_messages_are_counted(rig):
    peer = rig.ready(headers=EXTENSION_HEADERS)
    for message_id in (revocations.NOTICE, revocations.NOTED, revocations.BULLETIN):
        peer.send(message_id, b"")
    assert rig.count("frame_malformed") == 3


def test_a_list_of_the_same_version_is_neither_announced_nor_sent_again(rig):
    proven(rig)
    peer = rig.ready(headers=EXTENSION_HEADERS)
    proven(rig)
    say(peer, revocations.NOTICE, 7)
    assert rig.commands() == ["NOTED"]


def test_a_revoked_peer_gets_no_list_while_there_is_none(rig):
    rig.machine.handshake._revocations.inform(rig.ready(headers=EXTENSION_HEADERS).record)
    assert rig.commands() == []
