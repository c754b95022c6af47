"""``node.diagnose(peer)`` on real sockets. Broken networks are in tests/lan."""

import asyncio
import errno
import socket
from pathlib import Path

import pytest

import zyre
from tests.support.features import needs_proc
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.doctor.messages import Knock, decode_small, encode_knock
from zyre.doctor.report import EndReport
from zyre.doctor.service import diagnosis_of
from zyre.errors import InvalidPeer, NetworkError, NodeNotStarted, UsageError


@pytest.fixture
def patient(monkeypatch):
    """Wait longer for the other end: both may stand still for seconds."""
    for limit in ("_CONTACT_TIMEOUT", "_RESULT_TIMEOUT"):
        monkeypatch.setattr(f"zyre.doctor.inquiry.{limit}", PATIENCE)


@pytest.fixture
def ann():
    with zyre.Node("ann") as node:
        yield node


def wait_for(node, *names):
    until(lambda: {*names} <= {peer.name for peer in node.peers})


@pytest.mark.slow
@pytest.mark.usefixtures("patient")
def test_a_peer_is_given_by_name_identity_or_as_a_peer(ann):
    with zyre.Node("bob") as bob:
        wait_for(ann, "bob")
        for peer in ("bob", bob.uuid, ann.peers["bob"]):
            diagnosis = ann.diagnose(0.5, peer=peer)
            assert diagnosis.codes == {"same-computer"}
            assert diagnosis.healthy
        assert ann.diagnose("bob").codes == {"same-computer"}


@pytest.mark.slow
@pytest.mark.usefixtures("patient")
def test_an_asynchronous_node_examines_a_peer(ann):
    async def examine():
        async with zyre.AsyncNode("bob") as bob:
            while "ann" not in bob.peers:
                await bob.recv(timeout=PATIENCE)
            return (await bob.diagnose("ann")).codes

    assert asyncio.run(examine()) == {"same-computer"}


@pytest.mark.usefixtures("patient")
@pytest.mark.lan
def test_for_a_guest_the_node_that_represents_it_is_examined(ann):
    """Regression test: the doctor said that no node or host has this name."""
    with zyre.Node("gate") as gate:
        gate.guests.add("phone")
        wait_for(ann, "gate", "phone")
        for guest in ("phone", ann.peers["phone"]):
            assert ann.diagnose(0.5, peer=guest).codes == {"same-computer"}
        assert diagnosis_of(ann).find("10.77.0.9") is None
        assert not diagnosis_of(ann).is_connected(EndReport(uuid="F" * 32))


@pytest.mark.slow
def test_a_node_without_extensions_does_not_answer(ann):
    with zyre.Node("bob", extensions=()):
        wait_for(ann, "bob")
        assert "plain-peer" in ann.diagnose(0.5, peer="bob").codes


@pytest.mark.lan
@needs_proc
@pytest.mark.veth
def test_a_node_still_gets_beacons_while_a_knock_has_opened_it_for_questions(ann, monkeypatch):
    """The sockets for questions receive the datagrams that were sent to this computer alone."""
    address = "10.77.0.1"
    monkeypatch.setattr("zyre.doctor.machine._OPEN_PORT_SECONDS", PATIENCE)
    assert not diagnosis_of(ann).describe().local
    with socket.create_server((address, 0)) as server, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        server.settimeout(PATIENCE)
        sender.settimeout(PATIENCE)
        sender.bind((address, 0))
        sender.sendto(encode_knock(Knock(bytes(8))), (address, 5670))
        sender.sendto(encode_knock(Knock(bytes(8), cookie=decode_small(sender.recv(99)).cookie)), (address, 5670))
        until(lambda: "01004D0A:1626 " in Path("/proc/self/net/udp").read_text())  # 10.77.0.1:5670
        sender.sendto(b"ZRE\x01" + b"u" * 16 + server.getsockname()[1].to_bytes(2, "big"), (address, 5670))
        server.accept()[0].close()


@pytest.mark.lan
@pytest.mark.veth
def test_an_unplugged_cable_is_named_before_the_peer(ann, monkeypatch):
    """Regression test: the doctor blamed the other computer if any interface, such as docker0, still had a carrier."""
    monkeypatch.setattr("zyre.doctor.inquiry._CONTACT_TIMEOUT", 0.0)  # the other end never answers
    monkeypatch.setattr("zyre.doctor.consultation._LOCAL_CHECK_SECONDS", 0.1)
    for module in ("engine.doctor.examination", "doctor.service"):
        monkeypatch.setattr(f"zyre.{module}.has_carrier", lambda name: name != "va")
    first, *_ = ann.diagnose(0.5, peer="10.77.0.9")
    assert (first.code, first.subject, first.culprits) == ("interface-alone", "va", ("here",))
    assert diagnosis_of(ann).has_network(()), "a peer without a known address may be behind vb"
    monkeypatch.setattr("zyre.doctor.service.has_carrier", lambda name: False)
    assert not diagnosis_of(ann).has_network(())


@pytest.mark.lan
def test_a_process_that_can_open_no_more_files(ann, monkeypatch):
    """Regression test: a traceback was printed, and the doctor blamed a firewall."""

    def open_udp(family):
        raise OSError(errno.EMFILE, "Too many open files")

    monkeypatch.setattr("zyre.doctor.probe_sockets.open_udp", open_udp)
    with pytest.raises(NetworkError, match="Too many open files"):
        ann.diagnose("bob")


@pytest.mark.lan
@pytest.mark.veth
def test_a_node_reports_its_interfaces_and_its_security():
    with zyre.Node("ann", interface="va", secret="correct horse battery staple") as ann:
        report = diagnosis_of(ann).describe()
        assert (report.security, ann.endpoint) == ("secret", f"tcp://10.77.0.1:{report.tcp_port}")
    assert set(report.addresses) == {("va", "10.77.0.1", 24, True), ("vb", "10.77.1.1", 24, False)}
    assert all(link.endswith("%va") for link in report.links)


@pytest.mark.lan
def test_wrong_arguments(ann):
    with pytest.raises(UsageError, match="name the other node"):
        ann.diagnose("")
    with pytest.raises(UsageError, match="seconds"):
        ann.diagnose(60.0, peer="bob")
    with zyre.Node("bob"), zyre.Node("bob"):
        until(lambda: len(ann.peers.named("bob")) == 2)
        with pytest.raises(InvalidPeer, match="2 peers"):
            ann.diagnose("bob")
    with pytest.raises(NodeNotStarted):
        zyre.Node("cid").diagnose("ann")
