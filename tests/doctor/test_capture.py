"""What the packets at the interfaces show: how far a request got, and which computers use an address."""

from unittest.mock import Mock

import pytest

from zyre.doctor import capture
from zyre.doctor.messages import Probe, encode_probe

ID, IN, OUT, TCP, UDP = b"12345678", 0, 4, 6, 17


def receive(monkeypatch, kind, *packets):
    """Let a packet socket get these packets, each with its direction."""
    results = [(data, ("eth0", kind, direction)) for data, direction in packets]
    system = Mock(recvfrom=Mock(side_effect=[*results, BlockingIOError]), getsockname=lambda: [bytes(6)] * 5)
    monkeypatch.setattr(capture, "_packet_socket", lambda *_: system)
    return system


@pytest.mark.parametrize(
    ("protocol", "payload", "direction", "seen"),
    [
        (TCP, bytes(13) + b"\x02", OUT, {"syn-out"}),
        (TCP, bytes(13) + b"\x12", IN, {"syn-ack-in"}),
        (TCP, bytes(13), IN, set()),
        (UDP, bytes(8) + encode_probe(Probe(ID, 1, "multicast")), IN, {"probe-in", "broadcast-in"}),
        (UDP, bytes(8) + encode_probe(Probe(ID, 0, "unicast")), OUT, set()),
    ],
)
def test_requests_answers_and_test_datagrams_are_told_apart(monkeypatch, protocol, payload, direction, seen):
    receive(monkeypatch, 0x0800, (b"", IN), (b"\x45" + bytes(8) + bytes([protocol]) + bytes(10) + payload, direction))
    packets = capture.Capture(ID, ["10.0.0.2"])
    packets.read()
    assert packets.seen == seen


def test_only_answers_of_other_computers_name_the_owners_of_an_address(monkeypatch):
    def arp(operation, hardware, host):
        return bytes([*bytes(7), operation, *[hardware] * 6, 10, 0, 0, host, *bytes(10)])

    others = [(arp(2, 0xBB, 2), OUT), (arp(1, 0xCC, 2), IN), (arp(2, 0xDD, 3), IN), (b"short", IN)]
    system = receive(monkeypatch, 0x0806, *others, (arp(2, 0xAA, 2), IN))
    search = capture.OwnerSearch("eth0", "10.0.0.1", ["10.0.0.1", "10.0.0.2"])
    search.ask()
    assert [call.args[0][17] for call in system.sendto.call_args_list] == [0, 1], "a probe names no sender (RFC 5227)"
    search.read()
    assert search.found == ("10.0.0.2 aa:aa:aa:aa:aa:aa",)
