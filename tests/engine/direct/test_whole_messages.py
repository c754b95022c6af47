"""Large messages in one piece, on real sockets without shared memory."""

import random
import socket

import pytest

import zyre
from tests.engine.direct.helpers import SECRET, connected
from tests.engine.helpers import meet_all
from tests.support.extensions import without
from tests.support.nodes import expect, maker, until
from tests.support.patience import PATIENCE
from zyre.core.messaging import link_speed
from zyre.engine.direct import opening
from zyre.sim.replay import Replay
from zyre.wire import chunk

pytestmark = pytest.mark.lan

FRAME = random.Random(1).randbytes(2_500_000)


@pytest.mark.parametrize("secret", [None, SECRET], ids=["open", "encrypted"])
@pytest.mark.veth
def test_a_flood_goes_whole_survives_a_break_and_is_replayed(secret, monkeypatch, tmp_path, unpair):
    unpair()
    whole, encode = [], chunk.encode_whole
    monkeypatch.setattr(chunk, "encode_whole", lambda *some: whole.append(some) or encode(*some))
    monkeypatch.setattr(link_speed, "_FAST_WINDOW_SECONDS", PATIENCE)
    monkeypatch.setattr(opening, "is_own_user", lambda _: False)
    config = zyre.NodeConfig(timing=zyre.Timing(send_patience=PATIENCE))
    extensions = without("memory", "durable")
    with maker(interface="va", secret=secret, extensions=extensions, config=config) as start:
        alice, bob = (start(name, journal=tmp_path / name, journal_contents=False) for name in ("alice", "bob"))
        meet_all(alice, bob)
        connection = connected(alice, bob)
        for number in range(16):
            assert alice.whisper(bob, b"%d" % number, FRAME)
            if number == 12:
                until(lambda: whole)
                connection.socket.shutdown(socket.SHUT_RDWR)
        alice.stop(timeout=PATIENCE)
        arrived = [expect(bob, zyre.Whisper).content for _ in range(16)]
        assert [(int(number), frame == FRAME) for number, frame in arrived] == [(number, True) for number in range(16)]
    sender, receiver = Replay(tmp_path / "alice"), Replay(tmp_path / "bob")
    assert sum(isinstance(event, zyre.Whisper) for moment in (*sender, *receiver) for event in moment.events) == 17
    assert sender._driver.machine.counters.ledger.ends[zyre.Fate.DELIVERED] == 17
