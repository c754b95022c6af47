"""Secrets and keys change while messages flow, on real sockets: no message is lost or repeated, and no peer leaves."""

import threading
import time

import pytest

import zyre
from tests.engine.helpers import meet_all
from tests.support.clusters import look
from tests.support.nodes import SOON, drain, expect, maker, until
from tests.support.patience import PATIENCE
from zyre.engine.security.authority import load_member, save_revoked
from zyre.services.runtime import runtime_of

pytestmark = pytest.mark.lan

OLD, NEW = "the old secret of the lab", "the new secret of the lab"


@pytest.fixture
def start():
    """Starts nodes on a common port."""
    with maker(interface="va") as start:
        yield start


class Traffic:
    """Sends numbered messages from one node to another in both modes until it is stopped, and records what arrives."""

    def __init__(self, sender, receiver):
        self._ends = sender, receiver
        self._over = threading.Event()
        self.sent = 0
        self.got = {zyre.Whisper: [], zyre.ReliableWhisper: []}
        self.others = []
        self._threads = [threading.Thread(target=self._send), threading.Thread(target=self._receive)]
        for thread in self._threads:
            thread.start()

    def _send(self):
        sender, receiver = self._ends
        while not self._over.is_set():
            self.sent += 1
            sender.whisper(receiver.uuid, str(self.sent))
            sender.whisper(receiver.uuid, str(self.sent), mode="reliable")
            time.sleep(0.0005)
        sender.whisper(receiver.uuid, "end", mode="reliable")

    def _receive(self):
        for event in self._ends[1]:
            if type(event) not in self.got:
                self.others.append(event)
            elif event.content == (b"end",):
                return
            else:
                self.got[type(event)].append(int(event.content[0]))

    def wait_for_more(self):
        before = self.sent
        arrived = self.got[zyre.ReliableWhisper]
        until(lambda: bool(arrived) and arrived[-1] > before + 30, "traffic goes on")

    def check(self):
        """Check that each message arrived once and in order."""
        self._over.set()
        for thread in self._threads:
            thread.join(PATIENCE)
            assert not thread.is_alive(), self.got
        everything = list(range(1, self.sent + 1))
        assert self.got[zyre.ReliableWhisper] == everything
        assert self.got[zyre.Whisper] == everything
        assert [event for event in self.others if not isinstance(event, zyre.Updated)] == []


def meet(*nodes):
    meet_all(*nodes)
    for node in nodes:
        drain(node)


@pytest.mark.slow
def test_the_secret_of_a_cluster_is_changed_under_load(start):
    nodes = [start(name, secret=OLD) for name in ("one", "two", "three")]
    meet(*nodes)
    traffic, back = Traffic(nodes[0], nodes[1]), Traffic(nodes[1], nodes[2])
    for secrets in ([OLD, NEW], [NEW, OLD], [NEW]):
        for node in nodes:
            if secrets == [NEW]:
                until(lambda node=node: not node.peers_by_other_secret, "all greet by it")
            node.set_secret(secrets)
            traffic.wait_for_more()
    traffic.wait_for_more()
    traffic.check()
    back.check()
    late = start("late", secret=NEW)
    expect(nodes[0], zyre.Enter, peer=late.uuid)


@pytest.mark.slow
def test_peers_with_only_the_old_secret_are_disconnected(start):
    one, two, bad = (start(name, secret=OLD) for name in ("one", "two", "bad"))
    meet(one, two, bad)
    for secrets in ([OLD, NEW], [NEW, OLD], [NEW]):
        if secrets == [NEW]:
            for node in (one, two):
                until(lambda node=node: [peer.name for peer in node.peers_by_other_secret] == ["bad"])
        for node in (one, two):
            node.set_secret(secrets)
        until(lambda: one.peers.get(two.uuid) is not None, "it is here")
        one.whisper(two.uuid, "x", mode="reliable").wait(PATIENCE)
        two.whisper(one.uuid, "x", mode="reliable").wait(PATIENCE)
    for node in (one, two):
        expect(node, zyre.Exit, peer=bad.uuid, reason="revoked")
    until(lambda: one.statistics().violations.get("beacon_forged", 0) > 0, "it goes on")
    assert len(one.peers) == len(two.peers) == 1


@pytest.mark.slow
def test_nodes_at_chosen_ports_change_their_keys_as_well(port, start):
    config = zyre.NodeConfig(timing=SOON.timing, peer_port=port)
    one = start("one", secret=OLD, port=0, config=config)
    two = start("two", secret=OLD, port=0)
    two.connect(one.endpoint)
    meet(one, two)
    before = one.public_key
    traffic = Traffic(two, one)
    for secrets in ([OLD, NEW], [NEW, OLD], [NEW]):
        for node in (one, two):
            if secrets == [NEW]:
                until(lambda node=node: not node.peers_by_other_secret, "it greets by it")
            node.set_secret(secrets)
            traffic.wait_for_more()
    traffic.check()
    assert one.public_key != before
    until(lambda: two.peers[one.uuid].headers["X-PUBLICKEY"] == one.public_key, "the new key is known")
    late = start("late", secret=NEW, port=0)
    late.connect(one.endpoint)
    expect(late, zyre.Enter, peer=one.uuid)


@pytest.mark.full
@pytest.mark.parametrize("direction", ["to it", "from it"])
def test_a_member_gets_a_new_key_under_load(lab, start, direction):
    folders = [lab.member(name) for name in ("one", "two")]
    one, two = (start(folder.name, membership=folder) for folder in folders)
    meet(one, two)
    traffic = Traffic(two, one) if direction == "to it" else Traffic(one, two)
    for _ in range(2):
        traffic.wait_for_more()
        lab.member("one", renew=True)
        look(one)
        new = load_member(folders[0]).certificate.public_key
        until(lambda new=new: two.peers[one.uuid].headers["X-PUBLICKEY"] == new, "the new key is known")
        assert one.public_key == new
    traffic.wait_for_more()
    lab.authority.revoke("one", former_only=True)
    save_revoked(folders[1], lab.authority.revoked)
    look(two)
    until(lambda: (folders[0] / "revoked").exists(), "the former keys are revoked")
    traffic.wait_for_more()
    traffic.check()
    late = start("late", membership=lab.member("late"))
    expect(late, zyre.Enter, peer=one.uuid)
    assert late.peers[one.uuid].headers["X-PUBLICKEY"] == load_member(folders[0]).certificate.public_key


@pytest.mark.veth
def test_a_certificate_that_was_signed_again_is_used(lab, start):
    """Regression test: a running node kept the former certificate if its key was the same. So peers disconnected it
    when that expired, and still applied the former permissions."""
    folder = lab.member("one", groups="lab-*")
    one, two = (start(path.name, membership=path, groups=["lab-1", "office"]) for path in (folder, lab.member("two")))
    expect(one, zyre.Enter, peer=two.uuid)  # a node shows its new certificate to the peers that it knows
    expect(two, zyre.Enter, peer=one.uuid, groups={"lab-1"})
    key = one.public_key
    signed = lab.authority.issue(load_member(folder).certificate, days=1000, groups="*")
    zyre.save_certificate(signed, folder / "node.cert")
    look(one)
    expect(two, zyre.Join, peer=one.uuid, group="office")
    records = runtime_of(two).protection
    assert str(records.member_records.of(key).expires) == signed.metadata["expires"]
    assert one.public_key == key
    one.shout("office", "hello")
    expect(two, zyre.Shout, peer=one.uuid, group="office")


@pytest.mark.veth
def test_secrets_are_read_again_from_their_file(start, tmp_path, monkeypatch):
    file = tmp_path / "secret"
    file.write_text(f"{OLD}\n")
    monkeypatch.setenv("ZYRE_SECRET_FILE", str(file))
    one = start("one")
    file.write_text(f"{NEW}\n{OLD}\n")
    look(one)
    two = start("two", secret=NEW)
    expect(one, zyre.Enter, peer=two.uuid)


def test_only_nodes_with_a_secret_can_replace_it():
    with pytest.raises(zyre.InvalidConfig, match="Node\\(secret="):
        zyre.Node(secret="").set_secret("x")
    with pytest.raises(zyre.InvalidConfig, match="empty"):
        zyre.Node(secret=OLD).set_secret([NEW, ""])
    with pytest.raises(zyre.InvalidConfig, match="secret= is empty"):
        zyre.Node(secret=OLD).set_secret([])
