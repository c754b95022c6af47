"""A node with another protocol stays a plain peer in a large cluster, and when the sequence numbers start again."""

import uuid
from contextlib import ExitStack

import pytest

import zyre
from tests.support.nodes import expect, until

pytestmark = pytest.mark.slow

MEMBERS = 14
#: More than the sequence numbers of one connection.
MESSAGES = 66_000


def test_all_members_of_a_large_cluster_connect_to_it(other, port):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=2))
    with ExitStack() as stack:
        nodes = [
            zyre.Node(f"n{one}", port=port, interface="lo", groups=["LAB"], config=config) for one in range(MEMBERS)
        ]
        for node in nodes:
            node.start()
            stack.callback(node.stop, timeout=0.1)
        until(lambda: all(len(node.peers) == MEMBERS for node in nodes))
        until(lambda: any(peer.link == "on demand" for node in nodes for peer in node.peers))
        seen = {(peer.link, peer.protocol, peer.extensions) for peer in (node.peers["other"] for node in nodes)}
        assert seen == {("zeromq", other.protocol, frozenset())}
        for node in nodes:
            node.shout("LAB", "hello")
        senders = other.get(f"""
            until(lambda: len(node.peers_in("LAB")) == {MEMBERS})
            node.shout("LAB", "welcome")
            shouts = node.stream().of(zyre.Shout).timeout(PATIENCE)
            {{next(shouts).name for _ in range({MEMBERS})}}
        """)
        assert senders == {node.name for node in nodes}
        assert all(expect(node, zyre.Shout, name="other").text == "welcome" for node in nodes)
        assert other.get("{frames[1][2] for frames in received}") <= set(range(1, 11)), "only messages of 36/ZRE"


@pytest.mark.full
@pytest.mark.parametrize("looks_like_pyre", [False, True])
def test_no_message_is_lost_when_the_sequence_numbers_start_again(looks_like_pyre, other, port):
    """Version 1.1 guesses where the numbers of a plain peer end, and takes a name like this one for pyre's."""
    identity = uuid.UUID("abcdef" + uuid.uuid4().hex[6:])
    name = identity.hex[:6] if looks_like_pyre else "new"
    with zyre.Node(name, uuid=identity, port=port, interface="lo") as new:
        until(lambda: "other" in new.peers)
        other.run(f"""
            import threading
            until(lambda: node.peers)
            def echo():
                for event in node.stream().of(zyre.Whisper).timeout(PATIENCE):
                    node.whisper(event.peer, event.text)
                    if event.text == "{MESSAGES - 1}":
                        return
            threading.Thread(target=echo).start()
        """)
        for first in range(0, MESSAGES, 500):
            texts = [str(number) for number in range(first, first + 500)]
            for text in texts:
                new.whisper("other", text)
            assert [expect(new, zyre.Whisper).text for _ in texts] == texts
        assert not new.statistics().violations
        assert other.get("dict(node.statistics().violations)") == {}
