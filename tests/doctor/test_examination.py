"""Which test datagrams one end sends, and where."""

from zyre.doctor.examination import Examination
from zyre.doctor.messages import Probe, decode_small
from zyre.doctor.report import BROADCAST, LARGE, UNICAST, EndReport, HostAddress

ID = b"12345678"
MINE = EndReport(port=5670, addresses=(HostAddress("eth0", "10.0.0.1", 24), HostAddress("eth1", "10.9.0.1", 24, False)))


def test_a_claimed_address_gets_little_until_something_comes_from_it():
    """An asking end may claim the addresses of any computer."""
    claimed = tuple(HostAddress("eth0", f"203.0.113.{number}", 24) for number in range(1, 9))
    examination = Examination(ID, 1, MINE, EndReport(port=5670, addresses=claimed))
    sent = [shot for shot in examination.shots() if shot.target]
    assert [shot.kind for shot in sent] == [UNICAST] * len(sent)
    assert sum(len(shot.data) for shot in sent) < 100
    examination.on_probe(Probe(ID, 0, UNICAST), "203.0.113.2")
    for is_enough in (False, True):
        assert {shot.target for shot in examination.shots() if shot.kind == LARGE} == {"203.0.113.2"}
        assert examination.report().large_sent == is_enough, "the datagrams of one round may be late"
    for number in range(20):
        examination.on_ipv6_probe(Probe(ID, number % 2, UNICAST), f"fe80::{number}")
    assert list(examination.ipv6_sources) == ["fe80::0", "fe80::2", "fe80::4", "fe80::6"], "and none of its own"


def test_an_address_that_both_ends_have_is_not_tried():
    """Regression test: the answers of this computer at 172.17.0.1, an address of Docker, counted as the other one's."""
    docker, far = HostAddress("docker0", "172.17.0.1", 16), HostAddress("eth0", "10.0.0.2", 24)
    mine = EndReport(port=5670, addresses=(*MINE.addresses, docker))
    assert Examination(ID, 0, mine, EndReport(port=5670, addresses=(docker, far))).targets == ("10.0.0.2",)
    assert Examination(ID, 0, mine, mine).targets, "both nodes run on one computer"
    remote, idle = HostAddress("eth0", "10.5.0.2", 24), HostAddress("eth2", "10.0.0.3", 24, False)
    other = EndReport(port=5670, addresses=(remote, idle, far))
    assert Examination(ID, 0, mine, other).targets == ("10.0.0.2", "10.0.0.3", "10.5.0.2"), "the nearest first"


def test_an_end_tells_its_own_datagrams_from_those_of_the_other():
    examination = Examination(ID, 0, MINE, EndReport(port=5670, addresses=(HostAddress("eth0", "10.0.0.2", 24),)))
    for shot in examination.shots():
        examination.on_sent(shot.kind, "")
        probe = decode_small(shot.data)
        if shot.kind == BROADCAST:
            assert shot.source.interface == "eth0", "the node does not use the other interface"
            examination.on_probe(probe, "10.0.0.1")
    assert (examination.report().hears_itself, examination.report().heard) == (True, frozenset())
    examination.on_probe(Probe(ID, 1, UNICAST), "10.0.0.2")
    assert examination.report().heard == {UNICAST}


def test_a_firewall_that_drops_datagrams_on_the_way_out_is_reported():
    examination = Examination(ID, 0, MINE, EndReport())
    examination.on_sent(BROADCAST, "firewall")
    examination.on_sent(UNICAST, "")
    assert (examination.report().send_error, examination.report().hears_itself) == ("firewall", None)
