"""Large messages fill a slow link for longer than the timeouts, and no peer expires. For two gibibytes on one link run
``python -m bench.messages.large --megabits 400``."""

import shutil

import pytest

from tests.support.patience import patience

from ..peers.harness import ReferencePeer, meet

pytestmark = [pytest.mark.slow, pytest.mark.lan]

MEBI = 1 << 20
PORT = 5670
#: At this rate, the messages of this test take more than six seconds, and the largest unsplit message half a second.
MEGABITS = 16
EXPIRED = 6000
PATIENCE = patience(30.0)


@pytest.mark.full
@pytest.mark.parametrize(("kind", "floods"), [("zyre", [(1, 8 * MEBI), (8, MEBI)]), ("libzyre", [(12, MEBI)])])
def test_peers_stay_while_large_messages_fill_the_link(made, kind, floods):
    if shutil.which("tc") is None:
        pytest.skip("the command `tc` (iproute2) makes a link slow")
    alice, bob = (
        ReferencePeer(
            of,
            name=name,
            port=PORT,
            interface="eth0",
            evasive=2500,
            expired=EXPIRED,
            interval=200,
            prefix=made.host(name, "lan").prefix,
        )
        for name, of in (("alice", "zyre"), ("bob", kind))
    )
    with alice, bob:
        meet(alice, bob)
        made.hosts["alice"].cables[0].slow_down(MEGABITS)
        bob.count(until=sum(count for count, _ in floods))
        for count, size in floods:
            alice.flood(bob, count, size)
        bob.wait_for("COUNTED", PATIENCE)
        for peer in (alice, bob):
            assert not [event for event in peer.events if event["type"] in ("SILENT", "EXIT")], peer.events
