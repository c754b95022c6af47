import pytest

from tests.core.rig import LOCALITY, OWN, peer_record
from zyre.core.admission.own_hello import OwnHello
from zyre.core.admission.trust import Trust
from zyre.core.admission.views import Views
from zyre.core.peers.groups import Groups
from zyre.core.profile import NodeProfile
from zyre.wire import zre

PEER = peer_record()


def own_hello(locality=LOCALITY):
    profile = NodeProfile.make(OWN, "alice", headers={"a": "1"}, extensions=())
    groups = Groups(trust := Trust(profile))
    made = OwnHello(profile, Views(groups, trust))
    if locality is not None:
        made.move(locality)
    return made, groups


def said(own_hello):
    return zre.decode_hello(zre.pack_header(zre.HELLO, 1) + own_hello.hello_to(PEER))


def test_hello_contains_our_name_and_the_address_for_that_peer():
    made, groups = own_hello()
    groups.join("G")
    made.views.update("G")
    made.changed()
    assert said(made) == zre.Hello("tcp://10.0.0.1:49152", "alice", ("G",), 1, {"a": "1"})


def test_hello_is_cached_until_a_change():
    made, _ = own_hello()
    first = made.hello_to(PEER)
    assert made.hello_to(PEER) is first
    made.set_header("a", "2")
    assert said(made).headers == {"a": "2"}


def test_peers_cannot_fill_the_memory_with_hellos():
    made, _ = own_hello()
    first = made.hello_to(PEER)
    for number in range(1000):
        made.hello(PEER, "tcp://10.0.0.1:49152", f"tcp://name{number}:1")
    again = made.hello_to(PEER)
    assert again == first
    assert again is not first, "all messages are still cached"


def test_there_is_no_hello_before_the_start():
    with pytest.raises(AssertionError):
        own_hello(None)[0].hello_to(PEER)


def test_the_routes_to_far_hosts_are_bounded():
    made, _ = own_hello()
    for number in range(4097):
        made.learn_route(f"host{number}", "10.0.0.1")
    assert len(made._routes) <= 4096


def test_the_encoded_hellos_are_bounded():
    made, _ = own_hello()
    for port in range(257):
        made.hello(PEER, f"tcp://10.0.0.1:{port}")
    assert len(made._hellos) <= 256
