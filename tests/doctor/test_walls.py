"""Walls that look alike are told apart by the nodes in between. Real ones are in tests/lan/doctor."""

from dataclasses import replace

import pytest

from zyre.doctor.judgement import Contact, judge
from zyre.doctor.report import UNICAST, EndReport, HostAddress, Reply
from zyre.doctor.views import ClusterMap, Link, Path, View


def end(*addresses, **facts):
    """An end at which nothing has arrived. Its interfaces are named 0, 1 and so on."""
    own = tuple(HostAddress(str(number), address, 24) for number, address in enumerate(addresses))
    return EndReport(**{"name": "far", "port": 5670, "addresses": own, "tcp": Reply.NOTHING, **facts})


HOME, OFFICE, CONTAINER, DOCKER = end("10.1.0.1"), end("10.2.0.3"), end("172.17.0.2"), "172.17.0.1"
HOSTS = [end("10.1.0.2", DOCKER, forwards=True), end("10.1.0.3", DOCKER, forwards=True)]


@pytest.mark.parametrize(
    ("code", "row"),
    [
        ("not-routed", [HOME, end("10.1.0.2", "10.2.0.2", forwards=False), OFFICE]),
        ("no-route", [HOME, end("10.1.0.2", "10.2.0.2", forwards=True), OFFICE]),
        ("vpn-between", [HOME, end("10.1.0.2", "10.2.0.2", tunnels=("1",)), end("10.2.0.3", tunnels=("0",))]),
        ("isolated", [end("10.1.0.1", DOCKER), *HOSTS]),
        ("out-of-range", [end("10.1.0.1", DOCKER), *HOSTS, end("10.1.0.4", DOCKER)]),
        ("same-private-address", [CONTAINER, *HOSTS, CONTAINER]),
        ("same-private-address", [CONTAINER, *HOSTS, end("172.17.0.3")]),
        ("same-private-address", [CONTAINER, HOSTS[0], CONTAINER]),
        ("behind-nat", [end("172.17.0.2", nat=DOCKER), *HOSTS, end("10.88.0.2")]),
        # the connection to 172.17.0.2 is answered by the host's own container
        ("behind-nat", [end("10.1.0.2", DOCKER, heard={UNICAST}, sources=("10.1.0.3",), tcp=Reply.ANSWERS), CONTAINER]),
    ],
)
def test_both_ends_name_the_wall_and_nothing_else(code, row):
    for mine, *via, theirs in (row, row[::-1]):
        assert [one.code for one in judge(mine, theirs, Contact("far", path=Path(tuple(via))))] == [code]
        met = replace(mine, connected=True, computer="1"), replace(theirs, connected=True, computer="2")
        notes = judge(*met, Contact("far", path=Path(tuple(via), relay="hub")))
        assert [(one.code, one.severity) for one in notes] == [(code, "note"), ("relayed", "note")]


def row_of(names, **abstentions):
    cluster = ClusterMap(names[0])
    for place, name in enumerate(names):
        links = {other: Link(other) for other in names[max(0, place - 1) : place + 2] if other != name}
        cluster.add(name, View(EndReport(name=name, computer=name, abstention=abstentions.get(name, "")), links))
    return cluster


def test_a_path_has_the_obstacles_of_its_own_nodes():
    cluster = row_of("abcdef", b="off", f="off")
    assert list(filter(cluster.lacking, cluster.others)) == list("cdef")
    assert cluster.path("e").obstacles == (("off", "b"),)
    assert cluster.path("f").obstacles == (("off", "b"), ("hops", "f"))
