"""Other implementations cannot pair. They still exchange messages with a computer that is paired with a third one."""

import pytest

import zyre
from tests.peers.harness import ReferencePeer
from tests.support.pairing import pair, pairings_in

from .kinds import LIBZYRE, PYRE
from .ours import Ours
from .scenarios import exchange

pytestmark = [pytest.mark.interop, pytest.mark.slow]


@pytest.mark.parametrize("kind", [LIBZYRE, PYRE], ids=lambda kind: kind.name)
def test_messages_pass_beside_a_paired_peer(kind, port, tmp_path, monkeypatch):
    pair(pairings_in(tmp_path / "laptop"), pairings_in(tmp_path / "desk"))

    def node_on(computer):
        monkeypatch.setenv("ZYRE_PAIRINGS", str(tmp_path / computer))
        return Ours(name=computer, port=port, groups=["G"])

    with (
        node_on("laptop") as laptop,
        node_on("desk") as desk,
        ReferencePeer(kind.name, port=port, groups=["G"]) as peer,
    ):
        exchange(laptop, peer)
        laptop.wait_for(zyre.Join, peer=desk, group="G")
        assert (laptop.node.peers["desk"].paired, laptop.node.peers[peer.uuid].paired) == (True, False)
        laptop.node.shout("G", b"21")
        peer.wait_for("SHOUT", peer=laptop.uuid, content=[b"21"])
        desk.wait_for(zyre.Shout, peer=laptop, content=(b"21",))
