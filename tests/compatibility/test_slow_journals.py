"""Journals of a sender that repeated data on a slow link. Today's code sends less, so its calls get other numbers."""

import json
import lzma
from pathlib import Path

import pytest
from tests.compatibility.make_sparse_journal import describe

from zyre.sim.replay import Replay

SAMPLES = Path(__file__).with_name("samples") / "8a5a45de/slow"


@pytest.mark.parametrize("case", ["pieces", "reliable"])
def test_a_refused_repetition_does_not_hit_the_link_to_a_later_peer(case, tmp_path):
    path = tmp_path / "journal"
    path.write_bytes(lzma.decompress((SAMPLES / f"{case}.journal.xz").read_bytes()))
    events = [describe(event) for moment in Replay(path) for event in moment.events]
    assert events == json.loads((SAMPLES / f"{case}.expected.json").read_text())
