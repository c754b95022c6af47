"""Nodes that are turned away: out of scope, of another cluster, or with the node's identity and another key."""

from dataclasses import replace

import pytest

from tests.core.rig import LOCALITY, OWN, Foreign, Rig, names
from zyre.core.admission.hello_address import is_too_far
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.effects import OpenLink
from zyre.endpoint import Endpoint
from zyre.events import Refused
from zyre.wire import zre
from zyre.wire.discovery.envelope import CLUSTER_HEADER


def refusals(rig):
    return [(event.code, event.address) for event in rig.events() if isinstance(event, Refused)]


@pytest.mark.parametrize("way", [Foreign.hello, Foreign.beacon])
@pytest.mark.parametrize(
    ("scope", "address", "is_admitted"),
    [
        ("any", "10.9.0.2", True),
        ("link", "10.9.0.2", False),
        ("link", "10.0.0.2", True),
        ("host", "10.0.0.2", False),
        ("host", "127.0.0.1", True),
    ],
)
def test_a_node_outside_of_the_scope_is_not_greeted(way, scope, address, is_admitted):
    rig = Rig(locality=replace(LOCALITY, scope=scope))
    way(Foreign(rig, address=address))
    assert (rig.commands(), refusals(rig)) == ((["HELLO"], []) if is_admitted else ([], [("out of scope", address)]))


def test_a_near_endpoint_does_not_admit_a_hello_from_afar():
    near, locality = Endpoint("tcp", "10.0.0.2", 5), replace(LOCALITY, scope="link")
    assert [is_too_far(near, source, locality) for source in ("10.0.0.3", "10.9.0.2")] == [False, True]


def test_a_node_of_another_cluster_is_told_once_and_forgotten(rig):
    stranger = Foreign(rig)
    stranger.beacon()
    rig.effects()
    for _ in range(2):
        stranger.hello(headers={CLUSTER_HEADER: "other"})
    assert (rig.commands(), refusals(rig)) == (["HELLO"], [("other cluster", stranger.address)])
    assert rig.machine.pending == 0


def test_only_the_endpoint_of_another_cluster_rests_for_a_minute(rig):
    stranger, silent = Foreign(rig), Foreign(rig, 2)
    for one in (stranger, silent):
        rig.machine.connect(Endpoint.parse(one.endpoint), None, rig.now)
    stranger.hello(headers={CLUSTER_HEADER: "other"})
    rig.effects()
    assert list(rig.links.values()) == [silent.endpoint]
    for seconds, dialled in ((59.0, {silent.endpoint}), (6.0, {silent.endpoint, stranger.endpoint})):
        rig.run_for(seconds)
        assert {one.endpoint for one in rig.effects() if isinstance(one, OpenLink)} == dialled


@pytest.mark.parametrize(
    ("key", "proven", "event"),
    [("a", "", "Collision"), ("b", "", "Refused"), ("a", "a", "Collision"), ("a", "b", "Refused")],
)
def test_a_twin_must_have_the_key_of_this_node(key, proven, event):
    rig = Rig(extensions=["incarnation"], incarnation=2, public_key="a" * 40, proven=bool(proven))
    hello = zre.Hello("tcp://10.0.0.2:5", "twin", (), 0, {"X-ZYRE-INC": f"{1:016x}", PUBLIC_KEY_HEADER: key * 40})
    identity = zre.identity_frame(OWN.octets) + proven.encode() * 40
    rig.machine.receive_frames([identity, zre.pack_header(zre.HELLO, 1) + zre.encode_hello(hello)], rig.now)
    assert names(rig.events()) == [event]
