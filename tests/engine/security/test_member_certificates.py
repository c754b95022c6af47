"""Clusters with an authority, on real sockets: only nodes with a signed certificate are admitted."""

import socket
import time
from contextlib import ExitStack
from unittest.mock import Mock

import pytest
import zmq

import zyre
from tests.engine.helpers import connect_stranger, full_disk, see_each_other
from tests.peers import raw
from tests.peers.harness import unused_port
from tests.support.clusters import LabCluster
from tests.support.nodes import SOON, drain, expect, maker, until
from tests.support.patience import tolerance
from zyre.core.effects import PeerRefused
from zyre.engine.security import member_certificates
from zyre.engine.security.authority import load_member, new_request, save_revoked
from zyre.engine.security.member_certificates import MemberProtection, MemberRecords, SignedProof
from zyre.engine.security.signing import signing_key_of
from zyre.roster import Roster
from zyre.security.beacon_seal import BeaconSeal
from zyre.security.credential import credential_of, format_certificate
from zyre.security.revocation import NONE_REVOKED
from zyre.services.runtime import runtime_of
from zyre.wire.zre import HEADER_SIZE

pytestmark = [pytest.mark.lan, pytest.mark.veth]


@pytest.fixture
def nodes(lab):
    """Makes running nodes, by default members."""
    with maker(interface="va") as start:

        def make(name, **options):
            if not {"membership", "secret", "certificate"} & options.keys():
                options["membership"] = lab.member(name)
            return start(name, **options)

        yield make


def test_members_meet_by_beacon_and_talk(nodes):
    one, two = nodes("one", groups=["G"]), nodes("two", groups=["G"])
    expect(one, zyre.Join, peer=two.uuid)
    expect(two, zyre.Join, peer=one.uuid)
    assert one.peers[two.uuid].headers["X-PUBLICKEY"] == two.public_key
    assert not [name for name in one.peers[two.uuid].headers if name.startswith("X-ZYRE")]
    one.whisper(two.uuid, "hello")
    expect(two, zyre.Whisper, content=(b"hello",))
    assert one.statistics().violations == two.statistics().violations == {}


def test_members_meet_without_beacons(nodes):
    one, two = nodes("one", port=0), nodes("two", port=0)
    two.connect(one.endpoint, public_key=one.public_key)
    see_each_other(one, two)
    until(lambda: one._host.transport.connections.strangers == 0, "the stranger has shown itself")
    assert one.statistics().violations == {}


@pytest.mark.parametrize("port", [None, 0], ids=["by beacon", "by connect"])
def test_certificates_of_other_authorities_are_refused(nodes, tmp_path, port):
    options = {} if port is None else {"port": port}
    one = nodes("one", **options)
    other = nodes("two", membership=LabCluster(tmp_path, "other").member("two"), **options)
    if port == 0:
        other.connect(one.endpoint, public_key=one.public_key)
    assert expect(one, zyre.Refused).code == "unknown key"
    friend = nodes("three", **options)
    if port == 0:
        friend.connect(one.endpoint, public_key=one.public_key)
    expect(one, zyre.Enter, peer=friend.uuid)
    assert len(one.peers) == 1
    assert not other.peers


@pytest.mark.slow
def test_nodes_with_other_kinds_of_security_are_refused(nodes):
    one = nodes("one")
    nodes("certificate", certificate=zyre.new_certificate(), access="*")
    nodes("secret", secret="sesame")
    nodes("open", secret="")
    codes = {expect(one, zyre.Refused).code for _ in range(2)}
    assert codes <= {"unknown key", "open peer", "wrong secret"}
    until(lambda: one.statistics().violations.get("beacon_open", 0) > 0, "the open one")
    assert not one.peers


def test_revoked_and_expired_certificates_are_refused(nodes, lab):
    late, revoked = lab.member("late", days=1e-9), lab.member("revoked")
    lab.authority.revoke("revoked")
    folder = lab.member("one")
    (folder / "revoked").write_bytes((lab.authority.directory / "revoked").read_bytes())
    one = nodes("one", membership=folder)
    nodes("late", membership=late)
    assert expect(one, zyre.Refused).code == "expired"
    nodes("revoked", membership=revoked)
    until(lambda: "key_revoked" in one.statistics().violations, "the revoked one")
    assert not one.peers


def test_a_connection_within_the_process_is_refused(nodes):
    """Regression test: it has no key, and its HELLO stopped the node as a defect of this package."""
    one, two = (
        nodes(name, port=0, config=zyre.NodeConfig(endpoint=f"inproc://{unused_port()}")) for name in ("one", "two")
    )
    two.connect(one.endpoint, public_key=one.public_key)
    assert expect(one, zyre.Refused).code == "wrong key"


def test_a_copied_certificate_is_refused(nodes, lab):
    """Certificates are public, so a node must prove to own the key in the one that it shows."""
    one = nodes("one", port=0)
    stolen = load_member(lab.member("two")).certificate.public
    keys = zmq.curve_keypair()
    with zmq.Context() as context, connect_stranger(context, one, keys, routing_id=b"\x01" + b"t" * 16) as thief:
        headers = {"X-PUBLICKEY": keys[0].decode(), "X-ZYRE-CERTIFICATE": format_certificate(stolen)}
        thief.send(raw.header(raw.HELLO, 1) + raw.hello("tcp://10.77.0.1:9", "thief", headers=list(headers.items())))
        thief.send(raw.header(raw.WHISPER, 2))
        refused = expect(one, zyre.Refused)
        assert refused.code == "wrong key"
        until(lambda: one.statistics().violations.get("stranger", 0) == 1, "what it says is not heard")
    assert not one.peers
    assert not [event for event in drain(one) if not isinstance(event, zyre.Refused)]


def test_certificates_contain_permissions(nodes, lab):
    one = nodes("one", groups=["lab-1", "secret"])
    guest = nodes("guest", membership=lab.member("guest", groups="lab-*"), groups=["lab-1", "secret"])
    assert expect(one, zyre.Refused).code == "forbidden group"
    expect(one, zyre.Enter, peer=guest.uuid, groups={"lab-1"})


@pytest.mark.parametrize("mode", ["reliable", "durable"])
def test_a_certificate_limits_confirmed_shouts_too(nodes, lab, mode, tmp_path):
    one = nodes("one", groups=["lab-1", "secret"], store=tmp_path / "one.db")
    guest = nodes("guest", membership=lab.member("guest", groups="lab-*"), store=tmp_path / "guest.db")
    until(lambda: guest.peers_in("secret") and guest.peers_in("lab-1"))
    for group in ("secret", "lab-1"):
        guest.shout(group, "x", mode=mode)
    assert expect(one, zyre.Shout).group == "lab-1"
    assert one.statistics().violations["group_forbidden"] == 1


@pytest.mark.slow
def test_the_number_of_strangers_is_limited(nodes):
    """Each connection with an unknown key takes a place until libzmq closes it. Members are not affected."""
    timing = zyre.Timing(beacon=0.1, handshake=tolerance(1.5))  # a handshake that times out is no refusal
    one = nodes("one", config=zyre.NodeConfig(timing=timing, limits=zyre.Limits(strangers=8)))
    with zmq.Context() as context, ExitStack() as stack:
        for _ in range(60):
            # One attempt each, so that the refused ones are over after a while.
            stack.enter_context(connect_stranger(context, one, reconnect_ivl=3_600_000))
        assert expect(one, zyre.Refused).code == "crowded"
        until(lambda: one.statistics().violations.get("strangers_full", 0) >= 40, "refusals")
        until(lambda: one._host.transport.connections.strangers <= 8, "refused connections are over")
        friend = nodes("friend")
        see_each_other(one, friend)
    until(lambda: one._host.transport.connections.strangers == 0, "they are gone")


def test_a_missing_directory_raises_an_error(tmp_path, lab):
    with pytest.raises(zyre.InvalidConfig, match="zyre enroll"):
        zyre.Node(membership=tmp_path)
    with pytest.raises(zyre.InvalidConfig, match="give one of them"):
        zyre.Node(membership=lab.member("x"), secret="y")


def test_a_directory_that_is_damaged_later_is_logged_once(lab, monkeypatch, caplog):
    """Regression test: there was a warning every two seconds, also if only the program had changed its folder."""
    folder = lab.member("x")
    monkeypatch.chdir(folder.parent)
    protection = runtime_of(zyre.Node(membership="x")).protection
    monkeypatch.chdir("/")
    protection._poll()
    assert caplog.records == []
    for name in ("node.cert", "node.cert_secret"):
        (folder / name).unlink()
        for _ in range(3):
            protection._poll()
    assert len(caplog.records) == 1


def test_a_program_in_the_former_cluster_of_its_machine_is_reported(lab, tmp_path, caplog):
    """Regression test: after ``zyre enroll --renew`` at another authority, running programs saw no node of it."""
    protection = MemberProtection(load_member(folder := lab.member("x")), b"a" * 16, SOON)
    assert LabCluster(tmp_path, "other").member("x") == folder
    protection._poll()
    assert "now in the cluster 'other': restart" in caplog.text


def test_a_program_in_the_former_cluster_keeps_off_the_list_of_the_next_one(lab, tmp_path):
    """Regression test: it stored the former cluster's list of revoked keys there, and no program could start any
    more."""
    protection = MemberProtection(load_member(folder := lab.member("x")), b"a" * 16, SOON)
    other = LabCluster(tmp_path, "other")
    assert other.member("x") == folder
    other.authority.revoke("x")
    for expected in (NONE_REVOKED, other.authority.revoked):
        if expected.version:
            save_revoked(folder, expected)
        lab.authority.revoke("x")
        protection.on_bulletin(bytes(HEADER_SIZE) + lab.authority.revoked.pack())
        protection._poll()
        protection._poll()
        assert load_member(folder).revocations == expected


def test_the_environment_names_the_directory(lab, monkeypatch):
    folder = lab.member("x")
    monkeypatch.setenv("ZYRE_MEMBERSHIP", str(folder))
    assert zyre.Node().public_key == load_member(folder).certificate.public_key
    assert zyre.Node(secret="").public_key == ""


# -- beacons -------------------------------------------------------------------------------------------------------

BEACON_BODY = b"ZRE\x03" + b"a" * 16 + b"\x12\x34"


def seal_of(lab, name, uuid):
    member = load_member(lab.member(name))
    member_records = MemberRecords(member.authority, NONE_REVOKED, 3)
    credential = credential_of(member.certificate)
    proof = SignedProof(credential, signing_key_of(member.certificate.pair), member_records)
    return BeaconSeal(proof, uuid, 300.0, 10), b"ZRE\x03" + uuid + b"\x12\x34" + credential.key


def test_only_signed_beacons_are_accepted(lab, tmp_path):
    now = time.time()
    alice, said = seal_of(lab, "alice", b"a" * 16)
    bob, _ = seal_of(lab, "bob", b"b" * 16)
    mallory, forged = seal_of(LabCluster(tmp_path, "other"), "alice", b"a" * 16)
    data = alice.seal(said, ("10.0.0.1",), now)
    assert b"alice" not in data
    assert bob.unseal(data, "10.0.0.1", now) == said
    assert bob.unseal(data, "10.0.0.2", now) == "redirected"
    assert bob.unseal(mallory.seal(forged, ("10.0.0.1",), now), "10.0.0.1", now) == "unknown key"
    assert bob.unseal(forged, "10.0.0.1", now) == "unknown key"
    for place in (25, 60, len(data) - 1):  # the key, the time, the signature
        broken = bytearray(data)
        broken[place] ^= 1
        assert bob.unseal(bytes(broken), "10.0.0.1", now) == "wrong key"
    broken = bytearray(data)
    broken[-100] ^= 1  # the authority's signature
    assert bob.unseal(bytes(broken), "10.0.0.1", now) == "unknown key"
    later = alice.seal(said, ("10.0.0.1",), now + 2)
    assert bob.unseal(later, "10.0.0.1", now + 2) == said
    assert bob.unseal(data, "10.0.0.1", now + 2) == "replayed"


def test_a_beacon_with_the_own_key_needs_the_signature_of_the_authority(lab, tmp_path):
    """Regression test: a node refused no beacon that contained its own key."""
    alice, said = seal_of(lab, "alice", b"a" * 16)
    member = load_member(tmp_path / "alice")
    credential = credential_of(LabCluster(tmp_path, "other").authority.issue(member.certificate))
    proof = SignedProof(
        credential, signing_key_of(member.certificate.pair), MemberRecords(member.authority, NONE_REVOKED, 3)
    )
    forged = BeaconSeal(proof, b"b" * 16, 300.0, 10).seal(said, ("10.0.0.1",), time.time())
    assert alice.unseal(forged, "10.0.0.1", time.time()) == "unknown key"


def test_a_revoked_node_does_not_refuse_its_own_beacons(lab):
    """Regression test: it reported itself as another node that was refused."""
    folder = lab.member("alice")
    lab.authority.revoke("alice")
    save_revoked(folder, lab.authority.revoked)
    alice = MemberProtection(load_member(folder), b"a" * 16, SOON)
    refused = []
    alice.attach(refused.append, lambda: Roster({}))
    beacons = alice.beacon_sockets(unused_port(), [])
    said = BEACON_BODY + credential_of(alice.member.certificate).key
    assert beacons.unwrap([(beacons.wrap(said), ("10.77.0.1", 5670))]) == [(said, ("10.77.0.1", 5670))]
    assert refused == []
    beacons.close()


def test_waiting_beacons_of_a_revoked_key_are_not_reported(lab, tmp_path):
    """A member with a new key has just stopped to announce the former one, and such beacons still wait in the
    kernel."""
    alice, said = seal_of(lab, "alice", b"a" * 16)
    before, after = (alice.seal(said, ("10.77.0.1",), time.time() + later) for later in (-1, 100))
    lab.authority.revoke("alice")
    bob = MemberProtection(load_member(lab.member("bob")), b"b" * 16, SOON)
    refused = []
    bob.attach(refused.append, lambda: Roster({}))
    beacons = bob.beacon_sockets(unused_port(), [])
    assert len(beacons.unwrap([(before, ("10.77.0.1", 5670))])) == 1
    assert bob.learn(lab.authority.revoked)
    refused.clear()
    assert beacons.unwrap([(before, ("10.77.0.1", 5670))]) == []
    assert refused == []
    assert beacons.unwrap([(after, ("10.77.0.1", 5670))]) == []
    assert refused == [PeerRefused("revoked", "10.77.0.1")]
    mallory, forged = seal_of(LabCluster(tmp_path, "other"), "alice", b"a" * 16)
    old = mallory.seal(forged, ("10.77.0.1",), time.time() - 1)
    assert beacons.unwrap([(old, ("10.77.0.1", 5670))]) == []
    assert refused[1:] == [PeerRefused("unknown key", "10.77.0.1")], "an old date excuses nobody else"
    beacons.close()


def test_a_node_warns_of_its_own_invalid_certificate(lab, caplog):
    """Regression test: a year after its creation, a cluster fell apart without a word at the machines concerned."""
    for name, days in (("fresh", 365), ("old", 1e-9), ("bad", 365)):
        folder = lab.member(name, days=days)
        if name == "bad":
            lab.authority.revoke(name)
            save_revoked(folder, lab.authority.revoked)
        protection = MemberProtection(load_member(folder), b"a" * 16, SOON)
        protection._poll()
        protection._poll()
    said = [record.getMessage() for record in caplog.records]
    assert ["expired on" in said[0], "was revoked" in said[1], len(said)] == [True, True, 2]


def test_a_revocation_list_is_stored_when_the_disk_has_room_again(lab, monkeypatch, caplog):
    """Regression test: it was written only once. After a restart, the node admitted the revoked member."""
    protection = MemberProtection(load_member(folder := lab.member("one")), b"a" * 16, SOON)
    lab.member("bad")
    lab.authority.revoke("bad")
    protection.on_bulletin(bytes(HEADER_SIZE) + lab.authority.revoked.pack())
    with monkeypatch.context() as patch:
        patch.setattr("zyre.engine.security.member_certificates.save_revoked", full_disk)
        protection._poll()
        protection._poll()
    assert [record.getMessage().rpartition("] ")[2] for record in caplog.records] == ["No space left on device"]
    protection._poll()
    assert load_member(folder).revocations == lab.authority.revoked


def test_a_revocation_list_is_read_until_that_succeeds(lab, monkeypatch):
    """Regression test: a node without free file descriptors missed a revocation for good."""
    protection = MemberProtection(load_member(folder := lab.member("one")), b"a" * 16, SOON)
    lab.member("bad")
    lab.authority.revoke("bad")
    save_revoked(folder, lab.authority.revoked)
    with monkeypatch.context() as patch:
        patch.setattr("zyre.engine.security.member_certificates.read_revoked", full_disk)
        protection._poll()
    protection._poll()
    assert protection.member_records.revocations == lab.authority.revoked


def test_a_reminder_comes_before_the_expiry(lab, monkeypatch, caplog):
    protection = MemberProtection(load_member(lab.member("one")), b"a" * 16, SOON)
    now = time.time()
    monkeypatch.setattr(time, "time", lambda: now + 355 * 86400)
    protection._poll()
    assert "expires on" in caplog.text


def test_the_memory_for_keys_is_limited(lab):
    member = load_member(lab.member("one"))
    member_records = MemberRecords(member.authority, NONE_REVOKED, 3)
    for number in range(10):
        certificate = load_member(lab.member(f"m{number}")).certificate
        assert member_records.take(credential_of(certificate), certificate, 0.0) is None
    assert len(member_records._known) == len(member_records._verified) == 3


def test_a_member_stays_known_while_its_certificate_is_read(lab, monkeypatch):
    """Regression test: for a moment its key was unknown, and another thread that judged all peers disconnected it."""
    certificate = load_member(lab.member("one")).certificate
    member_records = MemberRecords(lab.authority.public, NONE_REVOKED, 3)
    judged = []
    monkeypatch.setattr(
        "zyre.engine.security.member_records.groups_of",
        lambda certificate: judged.append(member_records.judge(certificate.public_key, 0.0)),
    )
    for _ in range(2):
        member_records.take(credential_of(certificate), certificate, 0.0)
    assert judged == ["unknown key", None]


def test_invalid_encrypted_beacons_are_only_counted(nodes):
    """Datagrams of any length that begin like an encrypted beacon are counted and have no other effect."""
    one = nodes("one")
    port = one._host.machine._profile.cluster.port
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        for size in (4, 60, 200, 310, 700, 1400):
            udp.sendto(b"ZYR\x01".ljust(size, b"\1"), ("10.77.0.1", port))
    until(lambda: sum(one.statistics().violations.values()) >= 1, "violations")
    assert not one.peers


def test_members_meet_by_gossip_at_the_authoritys_hub(nodes, lab):
    """A hub admits the keys that were signed on its computer, and refuses others."""
    first = lab.member("first", directory="lab-authority")
    hub = nodes("first", membership=first, port=0)
    contact = hub.gossip_bind("tcp://10.77.0.1:*")
    one, two = nodes("one", port=0), nodes("two", port=0)
    for node in (one, two):
        node.gossip_connect(contact, public_key=hub.public_key)
    see_each_other(one, two)


@pytest.fixture
def protection(lab):
    """The protection of a member without a node. It has room for eight strangers."""
    return MemberProtection(load_member(lab.member("own")), bytes(16), zyre.NodeConfig(limits=zyre.Limits(strangers=8)))


def test_strangers_are_limited_for_each_address_and_in_all(protection, virtual):
    clock = virtual(member_certificates)

    def admitted(*hosts):
        return sum(protection.judge(f"10.77.0.{host}", "0" * 40) is None for host in hosts)

    assert [admitted(1, 1, 1), admitted(*range(2, 12))] == [2, 6]
    clock.sleep(5.0)
    assert admitted(1) == 1
    protection.count_strangers = lambda: 8
    assert admitted(2) == 0


@pytest.mark.parametrize(("days_left", "warning"), [(19, ""), (18.25, "expires on"), (0, "expired on")])
def test_a_member_is_warned_in_the_last_twentieth_of_its_time(protection, days_left, warning, virtual, caplog):
    clock = virtual(member_certificates)
    clock.strftime, clock.localtime = time.strftime, time.localtime
    clock.at = credential_of(protection.member.certificate).expires - days_left * 86400
    protection.member_records.take(credential_of(protection.member.certificate), None, clock.at)
    protection._roster, protection.key_of = lambda: ["peer"], lambda peer: protection.public_key
    protection.judge_again = Mock()
    protection.alarm.callback()
    assert [warning in message for message in caplog.messages] == [True] * bool(warning)
    assert (protection.judge_again.called, protection.alarm.deadline) == (not days_left, clock.at + 2.0)


@pytest.mark.parametrize(("name", "is_expected"), [("alice", False), ("bob", True)])
def test_a_beacon_with_a_new_key_waits_for_its_hello_unless_it_is_from_another_member(
    lab, protection, name, is_expected
):
    shown, new = (lab.authority.issue(new_request(one), renew=True) for one in ("alice", name))
    for certificate in (shown, new):
        protection.member_records.take(credential_of(certificate), certificate, 0.0)
    protection._roster, protection.key_of = lambda: {"peer": shown}, lambda peer: peer.public_key
    assert protection.expects("peer", new.public_key) == is_expected


def test_a_renewal_with_the_same_key_keeps_the_connections(protection):
    protection.rekey = Mock()
    protection.renew(protection.member)
    assert not protection.rekey.called
    assert protection.judge_client("10.77.0.2", "0" * 40) == "unknown key"


def test_a_list_of_revocations_is_learned_once(lab, protection):
    lab.authority.revoke("own")
    assert [protection.member_records.learn(lab.authority.revoked) for _ in range(2)] == [True, False]
