"""Members find each other's right address, on computers with several networks and after a change."""

import pytest

from tests.core.overlay.cluster import identity
from tests.core.overlay.rig import Neighbour, alive
from tests.core.rig import PORT
from zyre.config import Limits, NodeConfig
from zyre.sim import Conditions, Uniform, World
from zyre.wire import zre


def test_a_member_that_greets_from_a_new_address_is_answered_there(rig, peer):
    moved = Neighbour(rig, 7)
    rig.table.merge([alive(7, endpoint=f"tcp://10.0.0.99:{PORT}")])
    record = rig.opening.reach(moved.id)
    rig.clear()
    moved.greet()
    assert (record.endpoint.host, record.awaits_hello, len(rig.told(zre.HELLO))) == ("10.0.0.8", False, 1)


def test_an_unanswered_connection_follows_the_entry_of_its_member(rig, peer):
    """A new member first announces its best address, and then the one in the common network."""
    moved = Neighbour(rig, 7)
    peer.status(alive(7, endpoint=f"tcp://10.9.9.9:{PORT}"))
    rig.machine.outgoing.whisper(moved.id, (b"waits",))
    peer.status(alive(7, version=2))
    rig.clear()
    for _ in range(2):
        rig.upkeep.review((), False, rig.now)
    assert (rig.opening.receiver(moved.id).endpoint.host, len(rig.told(zre.HELLO))) == ("10.0.0.8", 1)
    moved.greet()
    assert len(rig.told(zre.WHISPER)) == 1


def test_a_working_connection_follows_the_entry_only_when_it_is_opened_again(rig, peer):
    record = rig.opening.receiver(peer.id)
    rig.upkeep.review((), False, rig.now)
    peer.status(alive(1, version=2, endpoint=f"tcp://10.0.0.99:{PORT}"))
    rig.upkeep.review((), False, rig.now)
    assert record.endpoint.host == "10.0.0.2"
    rig.opening.reopen(record.overlay, rig.now)
    rig.upkeep.review((), False, rig.now)
    assert record.endpoint.host == "10.0.0.99"


@pytest.mark.full
@pytest.mark.parametrize("seed", [19, 47])
def test_all_members_announce_the_address_in_the_common_network(seed):
    """With these seeds, a node has announced its address in a network that the other computer does not reach."""
    world, config = World(seed, Conditions(Uniform(0.0005, 0.02)), trace=False), NodeConfig(limits=Limits(mesh=12))
    for name in "abc":
        world.segment(name, routed=False)
    boxes = world.box("A", segments="ac"), world.box("B", segments="bc")
    moving, staying = sides = [[world.node(box.name, box=box, config=config)] for box in boxes]
    for nodes, box in zip(sides, boxes, strict=True):
        for number in range(14):
            world.run_for(0.02)
            nodes.append(world.node(f"{box.name}{number}", box=box, config=config))

    def expect(address, observers):
        for _ in range(200):
            peers = (node.peers.get(identity(other)) for node in observers for other in moving)
            if all(peer and f"//{address}:" in peer.address for peer in peers):
                return
            world.run_for(0.1)
        pytest.fail(f"not all members know {address}")

    expect(boxes[0].ports["eth1"].address, staying[:1])
    expect(world.change_address(boxes[0], "eth1"), staying)
