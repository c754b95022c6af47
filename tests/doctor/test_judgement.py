"""Both reports together name the culprit, whichever end asks."""

import shlex
from dataclasses import replace

import pytest

from zyre.doctor.judgement import Contact, judge, judge_alone
from zyre.doctor.report import (
    BROADCAST,
    LARGE,
    MULTICAST,
    UNICAST,
    EndReport,
    HostAddress,
    Reply,
)

ALL = frozenset((BROADCAST, MULTICAST, UNICAST, LARGE))
ANN = EndReport(
    name="ann",
    uuid="A",
    port=5670,
    tcp_port=5671,
    addresses=(HostAddress("eth0", "10.0.0.1", 24),),
    connected=True,
    hears_itself=True,
    heard=ALL,
    large_sent=True,
    tcp=Reply.ANSWERS,
)
BOB = replace(ANN, name="bob", uuid="B", tcp_port=5672, addresses=(HostAddress("eth0", "10.0.0.2", 24),))
MIRROR = {"here": "there", "there": "here", "between": "between"}


def first(ann, bob):
    """The first finding at ann. At bob it is the same, with the ends exchanged."""
    found, mirrored = judge(ann, bob, Contact("bob")), judge(bob, ann, Contact("ann"))
    assert {one.code for one in found} in ({one.code for one in mirrored}, {"secured-peer"}, {"open-peer"})
    assert {MIRROR[culprit] for culprit in found[0].culprits} == set(mirrored[0].culprits)
    return found[0]


def test_nothing_is_wrong():
    finding = first(ANN, BOB)
    assert (finding.code, finding.severity, finding.culprits) == ("paths-open", "note", ())
    assert "are connected" in finding.sentence


DEAF, SILENT = {"heard": frozenset()}, {"tcp": Reply.NOTHING}
#: Single datagrams arrive, broadcasts do not.
SINGLE = {"heard": frozenset((UNICAST, LARGE))}
FAR = SINGLE | {"addresses": (HostAddress("eth0", "10.0.7.2", 24),)}


@pytest.mark.parametrize(
    ("ann", "bob", "codes", "culprits"),
    [
        # datagrams from ann to bob are lost
        ({}, DEAF | {"hears_itself": False}, "incoming-blocked", {"there"}),
        ({}, DEAF, "incoming-blocked", {"there", "between"}),
        ({"send_error": "firewall"}, DEAF, "outgoing-blocked", {"here"}),
        ({}, DEAF | {"port_taken": True}, "port-taken", {"there"}),
        # connections from ann to bob are lost
        (SILENT, {}, "incoming-blocked", {"there", "between"}),
        ({"tcp": Reply.NOTHING, "tcp_unsent": True}, {}, "outgoing-blocked", {"here"}),
        ({"tcp": Reply.REFUSES}, {}, "tcp-refused", {"there"}),
        # settings
        ({}, {"port": 5680}, "other-port", {"here", "there"}),
        ({}, {"port": 0, "connected": False}, "beacons-off", {"there"}),
        ({"port": 0}, {"port": 0}, "paths-open", set()),
        ({}, {"cluster": "robots"}, "other-cluster", {"here", "there"}),
        (SINGLE, FAR | {"port": 1, "tcp": "refuses"}, "other-port other-network tcp-refused", {"here", "there"}),
        ({}, {"security": "secret"}, "secured-peer", {"here", "there"}),
        ({}, {"local": True}, "loopback-only", {"there"}),
        ({}, {"addresses": (HostAddress("eth0", "10.0.0.2", 24, used=False),)}, "interface-unused", {"there"}),
        # the network
        (SINGLE, SINGLE, "broadcasts-lost", {"between"}),
        ({}, SINGLE, "broadcasts-lost", {"there", "between"}),
        ({}, {"addresses": (HostAddress("eth0", "10.0.0.2", 28),)}, "paths-open", set()),
        ({}, SINGLE | {"addresses": (HostAddress("eth0", "10.0.7.2", 16),)}, "netmasks-differ", {"here", "there"}),
        ({}, {"heard": ALL - {LARGE}}, "large-lost", {"between"}),
        ({"large_sent": False}, {"heard": ALL - {LARGE}}, "paths-open", set()),
        (SINGLE, SINGLE | {"addresses": (HostAddress("eth0", "10.0.0.2", 28),)}, "netmasks-differ", {"here", "there"}),
        (SINGLE, FAR, "other-network", {"between"}),
        (DEAF | SILENT, DEAF | SILENT, "isolated", {"here", "there", "between"}),
        (DEAF | SILENT, SILENT, "one-direction", {"here", "between"}),
    ],
)
def test_the_culprit(ann, bob, codes, culprits):
    ends = replace(ANN, **ann), replace(BOB, **bob)
    assert [finding.code for finding in judge(*ends, Contact("bob"))] == codes.split()
    finding = first(*ends)
    assert set(finding.culprits) == culprits
    assert "{" not in finding.sentence + finding.remedy
    assert "firewall" not in finding.sentence or culprits != {"between"}


DOCKER = HostAddress("docker0", "172.17.0.1", 16)


def test_two_computers_with_docker():
    """Regression test: they counted as one computer, because Docker gives both the address 172.17.0.1."""
    ann, bob = (replace(end, addresses=(DOCKER, *end.addresses)) for end in (ANN, BOB))
    assert first(ann, bob).code == "paths-open"
    assert first(ann, replace(ann, name="bob", uuid="B")).code == "same-computer"
    far = (DOCKER._replace(used=False), HostAddress("eth0", "10.0.7.2", 24))
    finding = first(replace(ann, **SINGLE), replace(bob, **SINGLE, addresses=far))
    assert (finding.code, "10.0.7.2/24" in finding.sentence) == ("other-network", True)


def test_the_other_end_is_told_an_address_in_its_network():
    ann = replace(ANN, addresses=(DOCKER, *ANN.addresses))
    (finding,) = judge_alone(ann, Contact("10.0.0.2", addresses=("10.0.0.2",), tcp=Reply.NOTHING))
    assert finding.remedy.startswith("zyre doctor 10.0.0.1 ")


def test_a_name_with_an_apostrophe_can_be_copied_into_a_shell():
    (finding,) = judge(ANN, replace(BOB, cluster="Anna's lab", connected=False), Contact("bob"))
    assert shlex.split(finding.remedy, comments=True) == ["zyre", "peers", "--cluster", "Anna's lab"]


def test_udp_and_tcp_with_one_culprit_are_one_finding():
    bob = replace(BOB, heard=frozenset())
    (finding,) = judge(replace(ANN, tcp=Reply.NOTHING), bob, Contact("bob"))
    assert "UDP port 5670 and TCP port 5672 of bob" in finding.sentence


@pytest.mark.parametrize(
    ("mine", "contact", "code"),
    [
        ({}, Contact("bob"), "peer-unknown"),
        ({}, Contact("bob", unanswered=("10.0.0.2",)), "peer-unnamed"),
        ({}, Contact("10.0.0.2", addresses=("10.0.0.2",), tcp=Reply.NOTHING), "no-answer"),
        ({}, Contact("10.0.0.2", addresses=("10.0.0.2",), tcp=Reply.REFUSES), "no-node"),
        ({}, Contact("10.0.0.2", addresses=("10.0.0.2",), tcp=Reply.ANSWERS), "plain-peer"),
        ({}, Contact("bob", addresses=("10.0.0.2",), heard=True), "peer-blocked"),
        ({}, Contact("bob", addresses=("10.0.0.2",), heard=True, quiet=True, tcp=Reply.ANSWERS), "peer-frozen"),
        ({}, Contact("bob", addresses=("10.0.0.2",), heard=True, quiet=True, tcp=Reply.REFUSES), "no-node"),
        ({}, Contact("bob", addresses=("10.0.0.2",), heard=True, quiet=True, tcp=Reply.NOTHING), "no-answer"),
        ({}, Contact("bob", secured=True), "secured-peer"),
        ({"security": "secret"}, Contact("bob", secured=True), "wrong-secret"),
        ({"security": "secret"}, Contact("bob", secured=True, same_secret=True), "peer-blocked"),
        ({"security": "certificate"}, Contact("bob", secured=True), "peer-blocked"),
        ({"hears_itself": False}, Contact("bob"), "incoming-blocked"),
        ({"send_error": "firewall"}, Contact("bob"), "outgoing-blocked"),
        ({"local": True}, Contact("bob"), "loopback-only"),
        ({"local": True}, Contact("bob", connected=True), "plain-peer"),
        ({"port_taken": True}, Contact("bob"), "port-taken"),
    ],
)
def test_one_end_alone(mine, contact, code):
    finding = judge_alone(replace(ANN, **mine), contact)[0]
    assert finding.code == code
    assert "{" not in finding.sentence + finding.remedy


def test_a_silent_program_is_a_problem_unless_it_is_connected():
    """Regression test: for a program that was stopped, the doctor found no problems."""
    for connected, severity in ((False, "warning"), (True, "note")):
        contact = Contact("10.0.0.2", addresses=("10.0.0.2",), tcp=Reply.ANSWERS, connected=connected)
        assert judge_alone(ANN, contact)[0].severity == severity


IPV6 = {"links": ("fe80::1%eth0",), "heard_ipv6": True, "tcp_ipv6": Reply.ANSWERS}


def test_nodes_that_have_only_ipv6():
    ann = replace(ANN, addresses=(), heard=frozenset(), tcp="", **IPV6)
    bob = replace(BOB, addresses=(), heard=frozenset(), tcp="", **IPV6 | {"links": ("fe80::2%eth0",)})
    assert first(ann, bob).code == "paths-open"
    assert first(ann, replace(bob, links=ann.links)).code == "same-computer"
    deaf = first(ann, replace(bob, heard_ipv6=False, connected=False))
    assert (deaf.code, deaf.culprits) == ("ipv6-blocked", ("there", "between"))
    assert "no multicast passes from this computer to bob: the firewall of bob or" in deaf.sentence
    assert "run it on bob" in deaf.remedy
    assert first(replace(ann, addresses=ANN.addresses), bob).code == "paths-open", "IPv4 at one end is of no use"
    silent = first(replace(ann, tcp_ipv6=Reply.NOTHING, connected=False), replace(bob, tcp_ipv6=Reply.NOTHING))
    assert (silent.code, silent.culprits) == ("ipv6-blocked", ("here", "there", "between"))


def test_ipv6_passes_where_ipv4_does_not():
    bob = replace(BOB, connected=False, **DEAF, **IPV6 | {"links": ("fe80::2%eth0",)})
    finding = first(replace(ANN, **IPV6), bob)
    assert (finding.code, finding.severity) == ("incoming-blocked", "warning")
    assert finding.sentence.endswith("The nodes can meet over IPv6 all the same.")
    for change in ({"tcp_ipv6": "", "heard_ipv6": False}, {"cluster": "robots"}):
        assert first(replace(ANN, **IPV6), replace(bob, **change)).severity == "error"
