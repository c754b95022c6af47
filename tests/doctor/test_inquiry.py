"""``node.diagnose(peer)`` in virtual time. The other end is a state machine, and each way to it can be closed."""

import hmac
from dataclasses import replace
from functools import partial
from unittest.mock import Mock

import pytest
import zmq

import zyre
from tests.doctor.test_judgement import ANN, BOB
from zyre.diagnosis import Finding
from zyre.doctor import inquiry
from zyre.doctor.machine import DiagnosisMachine
from zyre.doctor.messages import encode_json, read_json
from zyre.doctor.proofs import PairedProofs
from zyre.doctor.service import diagnosis_of
from zyre.engine.pairing.pairings import Pairings

ADDRESS, BROADCAST, TCP = "10.0.0.2", "10.0.0.255", "tcp://10.0.0.2:5672"
UUID = "B" * 32


class Path:
    """The clock and the sockets of ann's inquiry. Only the addresses and endpoints in ``ways`` lead to bob."""

    def __init__(self, ways, secret, duration, proofs):
        self.now, self.ways, self.duration, self.dialled = 100.0, ways, duration, set()
        self.report = replace(BOB, uuid=UUID, security="secret" if secret else "")
        security = {"secured": bool(secret), "prove": prover(secret), "proofs": proofs, "is_open": False}
        self.bob = DiagnosisMachine(UUID, "bob", b"key", {}.get, lambda: self.report, None, **security)
        self.bob.answers[bytes(8)] = []  # bob runs `zyre doctor`, too

    def select(self, seconds):
        self.now += seconds
        self.duration -= seconds * len(self.bob.tasks)
        if self.duration <= 0:
            self.bob.finish(self.bob.tasks[0].examination, self.report)
        return []

    def sendto(self, data, target):
        if target[0] in self.ways and (data[3] == 1 or self.now < self.bob.open_until):  # a knock opens the port
            self.bob.receive_datagram(data, ("10.0.0.1", 40000), self.now)

    def recvfrom(self, size):
        if not self.bob.datagrams:
            raise BlockingIOError
        return self.bob.datagrams.pop()[0], (ADDRESS, 5670)

    def is_heard(self):
        return self.bob.tasks or "from bob" in self.ways

    def reach(self, endpoints):
        return {endpoint: "refuses" if f"no {endpoint}" in self.ways else "nothing" for endpoint in endpoints}


class Dealer:
    """A TCP connection of ann's inquiry."""

    def __init__(self, path):
        self._path, self._place, self._replies = path, "", []

    def connect(self, place):
        self._place = place
        self._path.dialled.add(place)

    def send_multipart(self, frames, flags):
        if self._place in self._path.ways:
            self._replies.append([encode_json(self._path.bob.answer_stranger(read_json(frames[1]), self._path.now))])

    def recv_multipart(self, flags):
        if not self._replies:
            raise zmq.Again
        return self._replies.pop()

    def close(self, linger=None):
        pass


def prover(secret):
    return partial(hmac.digest, secret, digest="sha256") if secret else None


@pytest.fixture
def examine(port, monkeypatch):
    def examine(peer, ways, own=b"", other=b"", duration=1.0, results=(), local=(), is_paired=True):
        """The findings of ann, and the path. Ann and bob have the secrets ``own`` and ``other``."""
        service = diagnosis_of(ann)
        proofs = service.proofs if is_paired else PairedProofs(Pairings(None))
        path = Path(ways, other, duration, None if other else proofs)
        if own:
            service.proofs = None
        calls = ("select", "sendto", "recvfrom")
        system = Mock(**{name: getattr(path, name) for name in calls})
        system.configure_mock(monotonic=lambda: path.now, socket=lambda *_: system, DefaultSelector=lambda: system)
        fakes = {"new_socket": lambda kind: Dealer(path), "reach": path.reach, "look_up": lambda name: ()}
        for name, fake in (fakes | dict.fromkeys(("time", "socket", "selectors"), system)).items():
            monkeypatch.setattr(inquiry, name, fake)
        monkeypatch.setattr("zyre.doctor.consultation.examine", lambda host, seconds: local)
        mine = replace(ANN, security="secret" if own else "")
        deaf = replace(mine, heard=frozenset())
        service.port, service.prove, service.describe = 5670, prover(own), lambda: deaf
        path.begin = Mock(side_effect=lambda _, seconds, keep: keep(mine if path.is_heard() else deaf))
        service.station = Mock(error="", begin=path.begin, take_forwarded=dict)
        service._machine.results += results
        return ann.diagnose(1.0, peer=peer).findings, path

    with zyre.Node("ann", interface="lo", port=port) as ann:
        yield examine


@pytest.mark.parametrize(
    ("peer", "ways", "more", "code", "subject"),
    [
        ("bob", {BROADCAST, ADDRESS}, {}, "paths-open", "bob"),
        (UUID, {BROADCAST, ADDRESS}, {}, "paths-open", "bob"),
        (ADDRESS, {ADDRESS}, {}, "paths-open", "bob (10.0.0.2)"),
        (ADDRESS, {TCP}, {}, "paths-open", "bob (10.0.0.2)"),
        ("10.0.0.2:7000", {"tcp://10.0.0.2:7000"}, {}, "paths-open", "bob (10.0.0.2)"),
        ("cid", {BROADCAST}, {}, "peer-unknown", "cid"),
        ("tcp://nobody:1", set(), {}, "peer-unknown", "nobody"),
        ("lab:7000", set(), {}, "peer-unknown", "lab:7000"),
        (ADDRESS, set(), {}, "no-answer", ADDRESS),
        ("tcp://10.0.0.2:7000", {"no tcp://10.0.0.2:7000"}, {}, "no-node", ADDRESS),
        ("bob", {BROADCAST}, {"own": b"a", "other": b"a"}, "peer-blocked", "bob"),
        (ADDRESS, {ADDRESS}, {"duration": 2.5}, "paths-open", "bob (10.0.0.2)"),
        (ADDRESS, {ADDRESS}, {"duration": 4.0}, "peer-left", ADDRESS),
        (ADDRESS, {ADDRESS}, {"own": b"a", "other": b"a"}, "paths-open", ADDRESS),
        (ADDRESS, {ADDRESS}, {"own": b"a", "other": b"b"}, "wrong-secret", ADDRESS),
        (ADDRESS, {TCP}, {"other": b"b"}, "secured-peer", ADDRESS),
        (ADDRESS, {ADDRESS}, {"other": b"b"}, "secured-peer", ADDRESS),
        (ADDRESS, {TCP}, {"own": b"a"}, "no-answer", ADDRESS),  # a secured node does not ask by TCP
        ("bob", {BROADCAST, ADDRESS}, {"is_paired": False}, "not-paired", "bob"),
        (ADDRESS, {TCP}, {"is_paired": False}, "not-paired", ADDRESS),
        (ADDRESS, {ADDRESS}, {"own": b"a"}, "open-peer", ADDRESS),
        (ADDRESS, {"from bob"}, {}, "peer-blocked", ADDRESS),
        ("bob", set(), {"results": [(BOB, ANN)]}, "paths-open", "bob"),
        (ADDRESS, set(), {"results": [(BOB, ANN)]}, "paths-open", "bob (10.0.0.2)"),
        ("10.0.0.3", set(), {"results": [(BOB, ANN)]}, "no-answer", "10.0.0.3"),
    ],
)
def test_the_other_end_is_asked_by_any_way_that_is_open(examine, peer, ways, more, code, subject):
    (finding, *_), path = examine(peer, ways, **more)
    assert (finding.code, finding.subject) == (code, subject)
    assert path.begin.call_count <= 1


def test_the_other_end_examines_once_without_a_connection_and_gets_the_result(examine):
    _, path = examine("bob", {BROADCAST, ADDRESS})
    assert ([task.other.name for task in path.bob.tasks], path.dialled) == (["ann"], set())
    assert {(there.name, there.heard, here.name) for there, here in path.bob.results} == {("ann", ANN.heard, "bob")}


def test_without_an_answer_this_end_examines_alone_and_adds_the_problems_of_its_computer(examine):
    findings, path = examine(
        ADDRESS, set(), local=[Finding("port-open", "note", ""), Finding("few-files", "warning", "")]
    )
    assert [finding.code for finding in findings] == ["no-answer", "few-files"]
    assert path.begin.call_args.args[0].targets == (ADDRESS,)
