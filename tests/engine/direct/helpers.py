"""Real nodes with direct connections."""

import zyre
from tests.support.nodes import expect, until
from zyre.core.membership.direct_links import Phase


def connection_of(node, peer):
    """The direct connection that a node sends to a peer by."""

    def find(machine):
        record = machine.directory.by_id[peer.uuid]
        direct = node._host._direct
        if record.direct is None or record.direct.phase is not Phase.OPEN or record.link not in direct._dealers.direct:
            return None
        return direct.connections.get(record.link)

    return node._host.ask(find)


def connected(one, other):
    """Talk once, and wait until both nodes use the direct connection."""
    one.whisper(other, b"hello")
    expect(other, zyre.Whisper, content=(b"hello",))
    until(lambda: connection_of(one, other) and connection_of(other, one), "the direct connection")
    found = connection_of(one, other)
    assert found is not None
    return found


def receive(node, count):
    return [int(expect(node, zyre.Whisper).content[0]) for _ in range(count)]
