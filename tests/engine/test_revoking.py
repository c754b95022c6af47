"""Revocation on real sockets: one node gets a new list, and the whole cluster disconnects the revoked peer."""

import pytest

import zyre
from tests.engine.helpers import meet_all
from tests.support.clusters import look
from tests.support.nodes import drain, expect, maker, until
from zyre.engine.security.authority import load_member, save_revoked
from zyre.security.revocation import Revocations
from zyre.wire.extensions import encode_extension
from zyre.wire.security import revocations

pytestmark = pytest.mark.lan


@pytest.fixture
def member(lab):
    """Starts a new member of the cluster, or the one in a folder."""
    with maker(interface="va") as start:
        yield lambda name, folder=None: start(name, membership=folder or lab.member(name))


def revoke(lab, name, informed):
    """Revoke a member, and have one node read the list from its folder at once."""
    lab.authority.revoke(name)
    save_revoked(lab.root / informed.name, lab.authority.revoked)
    look(informed)


@pytest.mark.slow
def test_a_revoked_peer_is_disconnected_by_all_nodes(lab, member):
    nodes = [member(name) for name in ("one", "two", "three", "bad")]
    meet_all(*nodes)
    one, two, three, bad = nodes
    revoke(lab, "bad", one)
    for node in (one, two, three):
        # An address is reported once. If a handshake from it is refused first, the event has no name.
        assert expect(node, zyre.Refused, code="revoked").name in ("bad", "")
        expect(node, zyre.Exit, peer=bad.uuid, name="bad", reason="revoked")
    until(lambda: not bad.peers, "nobody stays with it")
    for name in ("three", "bad"):
        until(lambda name=name: (lab.root / name / "revoked").exists(), "each keeps the list")
        assert load_member(lab.root / name).revocations == lab.authority.revoked
    bad.stop()
    again = member("bad", lab.root / "bad")
    one.whisper(two.uuid, "all is well")
    expect(two, zyre.Whisper, content=(b"all is well",))
    until(lambda: three.statistics().violations.get("key_revoked", 0) > 1, "it tries")
    assert not again.peers
    assert [event for node in (one, two, three) for event in drain(node) if isinstance(event, zyre.Enter)] == []


@pytest.mark.slow
def test_new_nodes_get_the_revocation_list_from_peers(lab, member):
    one, bad = member("one"), member("bad")
    meet_all(one, bad)
    revoke(lab, "bad", one)
    expect(one, zyre.Exit, peer=bad.uuid)
    late = member("late")
    expect(late, zyre.Enter, peer=one.uuid)
    until(lambda: (lab.root / "late" / "revoked").exists(), "the newcomer has the list")
    until(lambda: bad.uuid not in late.peers, "and acts on it")


@pytest.mark.veth
def test_a_machine_that_was_off_is_told_that_others_refuse_it(lab, member):
    """Regression test: the doctor blamed a firewall."""
    folder = lab.member("bad")
    lab.authority.revoke("bad")
    save_revoked(lab.member("one"), lab.authority.revoked)
    one = member("one", lab.root / "one")
    bad = member("bad", folder)
    until(lambda: one.statistics().violations.get("key_revoked", 0) > 0, "it tries")
    until(lambda: bad.statistics().pending, "it waits for an answer")
    assert [finding.code for finding in bad.diagnose(0.5) if finding.severity == "error"] == ["certificate-refused"]


@pytest.mark.veth
def test_a_member_cannot_forge_a_list(lab, member):
    one, two = member("one"), member("two")
    meet_all(one, two)
    forged = Revocations(99, frozenset((load_member(lab.root / "one").certificate.public_key,)), b"s" * 64)
    host = two._host
    with host._lock:
        record = next(host.machine.directory.ready())
        host.machine._delivery.send(record, revocations.BULLETIN, forged.pack())
        host.machine._delivery.send(record, revocations.BULLETIN, b"nonsense")
        host.machine._delivery.send(record, revocations.NOTICE, encode_extension(revocations.Notice(99)))
        host._driver._settle()
    two.whisper(one.uuid, "after it")
    expect(one, zyre.Whisper)
    look(one)
    assert len(one.peers) == 1
    assert not (lab.root / "one" / "revoked").exists()


@pytest.mark.veth
def test_an_invalid_revocation_file_is_ignored(lab, member, caplog):
    one, two = member("one"), member("two")
    meet_all(one, two)
    (lab.root / "one" / "revoked").write_text("revocations\n    version = 1\n")
    look(one)
    until(lambda: "cannot be kept" in caplog.text, "a warning")
    revoke(lab, "two", one)
    expect(one, zyre.Exit, peer=two.uuid, reason="revoked")
