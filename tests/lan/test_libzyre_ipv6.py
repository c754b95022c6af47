"""libzyre in IPv6 mode (``ZSYS_IPV6=1``), which listens only at the link-local address of its interface."""

import pytest

from ..peers import harness
from ..peers.harness import ReferencePeer

pytestmark = [pytest.mark.slow, pytest.mark.lan]


def _remove_ipv4(host):
    host.run("ip", "-4", "address", "flush", "dev", "eth0")


@pytest.mark.full
@pytest.mark.parametrize("ipv4", [False, True], ids=["only IPv6", "IPv4, too"])
@pytest.mark.parametrize("first", ["zyre", "libzyre"])
def test_both_nodes_meet_and_get_messages(made, first, ipv4):
    hosts = [made.host("one", "lan"), made.host("two", "lan")]
    if not ipv4:
        for host in hosts:
            _remove_ipv4(host)
    ours = ReferencePeer("zyre", name="ours", port=5670, interface="*", prefix=hosts[0].prefix)
    mode = (*hosts[1].prefix, "env", "ZSYS_IPV6=1")
    theirs = ReferencePeer("libzyre", name="theirs", port=5670, interface="eth0", prefix=mode)
    earlier, later = (ours, theirs) if first == "zyre" else (theirs, ours)
    with earlier, later:
        harness.meet(ours, theirs)
        for sender, receiver in ((ours, theirs), (theirs, ours)):
            sender.whisper(receiver, b"hello")
            receiver.wait_for("WHISPER", peer=sender, content=[b"hello"])
        assert not [event for event in ours.events + theirs.events if event["type"] == "EXIT"]
