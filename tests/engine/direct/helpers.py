"""Real nodes with direct connections."""

import zyre
from tests.support.nodes import expect, until
from zyre.core.membership.direct_links import Phase
from zyre.files.data_connection import DataConnections

SECRET = "the secret of this test"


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


def await_data_connections(monkeypatch):
    """Let all requests for files wait for a data connection. Returns a list that gets the name of each one."""
    take, sent = DataConnections._take, []

    def wait_for_one(self, peer):
        found = []
        until(lambda: found.append(take(self, peer)) or found[-1])
        return found[-1]

    exchange = DataConnections._exchange_on
    monkeypatch.setattr(DataConnections, "_take", wait_for_one)
    monkeypatch.setattr(DataConnections, "_exchange_on", lambda *some: sent.append(some[3].do) or exchange(*some))
    return sent
