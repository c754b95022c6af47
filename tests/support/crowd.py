"""A thousand peers as data, for the tools that show them."""

from zyre.identity import PeerId
from zyre.roster import Peer, Roster

#: Code that gives the node of a command these peers.
WITH_CROWD = "import zyre, tests.support.crowd as c; zyre.Node.peers = property(lambda _, all=c.crowd(): all)\n"


def crowd(count=1000):
    kinds = ["camera", "light", "sensor", "speaker", "worker"]
    peers = [
        Peer(
            PeerId.parse((number + 1).to_bytes(16, "little")),
            f"{kinds[number % 5]}-{number:04}",
            f"tcp://192.168.{100 + number // 250}.{number % 250 + 1}:49152",
            {"role": kinds[number % 5], "place": "a hall with a rather long name"},
            frozenset([f"{kinds[number % 5].upper()}S", f"FLOOR-{number // 125}"]),
            "introduced",
            frozenset(["services"]),
            "on demand",
            paired=True,
        )
        for number in range(count)
    ]
    return Roster({peer.uuid: peer for peer in peers})
