"""A node that sends durable messages to ever new peers keeps a bounded number of them."""

import sqlite3
from contextlib import closing

import zyre
from tests.support.nodes import expect
from tests.support.patience import PATIENCE


def test_a_forgotten_receiver_gets_later_messages(port, tmp_path, monkeypatch):
    from zyre.engine.storage import durable_messages

    monkeypatch.setattr("zyre.core.messaging.durable_sender.KNOWN_RECEIVERS", 5)
    monkeypatch.setitem(durable_messages._KNOWN_PEERS, durable_messages.STREAMS, 5)

    def deliver(text):
        with zyre.Node("client", port=port, interface="lo", store=tmp_path / "client") as client:
            receipt = server.whisper(client.uuid, text, mode="durable")
            assert expect(client, zyre.Whisper).text == text
        assert receipt.wait(PATIENCE) is zyre.Fate.DELIVERED
        expect(server, zyre.Exit)
        return client.uuid

    with zyre.Node("server", port=port, interface="lo", store=tmp_path / "server") as server:
        client = deliver("first")
        receipts = [server.whisper(bytes([n]) * 16, "thanks", mode="durable", ttl=0.1) for n in range(1, 50)]
        assert {receipt.wait(PATIENCE) for receipt in receipts} == {zyre.Fate.EXPIRED}
        assert server._host.ask(lambda machine: machine.durable.fates(client)) is None
        deliver("second")
    with closing(sqlite3.connect(tmp_path / "server")) as store:
        assert store.execute("SELECT count(*) FROM streams").fetchone() == (5,)
