"""Real nodes that keep their identity: quick restarts, and two nodes with the same identity."""

import pytest

import zyre
from tests.support.nodes import drain, expect, until
from tests.support.patience import PATIENCE
from zyre import Collision, Enter, Exit

pytestmark = pytest.mark.lan


def test_each_quick_restart_is_one_exit_and_one_enter(port, tmp_path):
    with zyre.Node("watcher", port=port, interface="lo") as subscriber:
        uuids = set()
        for _ in range(8):
            with zyre.Node("busy", identity=tmp_path / "busy", port=port, interface="lo", groups=["G"]) as node:
                uuids.add(node.uuid)
                assert expect(subscriber, Enter).peer == node.uuid
            assert expect(subscriber, Exit, peer=node.uuid).reason in ("left", "replaced")
        assert len(uuids) == 1
        assert [event for event in drain(subscriber) if isinstance(event, (Enter, Exit, Collision))] == []


def test_of_two_nodes_with_one_identity_the_later_one_stays(port):
    with (
        zyre.Node("third", port=port, interface="lo") as third,
        zyre.Node("early", port=port, interface="lo") as early,
    ):
        expect(third, Enter, name="early")
        expect(early, Enter, name="third")
        with zyre.Node("late", uuid=early.uuid, port=port, interface="lo") as late:
            seen = {}
            while not {Collision, Enter} <= set(seen):  # they arrive in any order
                event = late.recv(PATIENCE)
                seen[type(event)] = event
            assert seen[Enter].name == "third"
            for event, lost in ((expect(early, Collision), True), (seen[Collision], False)):
                assert (event.peer, event.name, event.rival_name, event.lost) == (late.uuid, "late", "early", lost)
                assert (event.address, event.rival_address) == (late.endpoint, early.endpoint)
            assert expect(early, Exit, name="third").reason == "collision"
            assert len(early.peers) == 0
            assert not early.whisper(third, "hello")
            event = expect(third, Collision)
            assert (event.name, event.rival_name, event.lost) == ("late", "early", False)
            until(lambda: third.peers[late.uuid].name == "late")
            early.stop()
            late.whisper(third, "still here")
            assert expect(third, zyre.Whisper).name == "late"
