"""Durable messages survive random kills of the sender and the receiver. ``python -m bench.messages.durable`` runs for a
minute."""

from __future__ import annotations

from pathlib import Path

import pytest
from bench.messages import durable

from tests.peers.harness import unused_port

pytestmark = pytest.mark.slow


@pytest.mark.lan
def test_every_confirmed_message_arrives_once_despite_kills(tmp_path: Path) -> None:
    result = durable.run(tmp_path, 4.0, 0.5, seed=4, port=unused_port())
    assert result.right, result
    assert result.kills > 0
    assert result.stored > 0
