"""Journals of members of large clusters, also from versions in which the overlay had other classes."""

import json
import lzma

import pytest
from tests.compatibility.make_sparse_journal import describe
from tests.compatibility.test_samples import SAMPLES, samples_of

from zyre.core.journal.checkpoint_names import MOVED
from zyre.sim.replay import Replay, ReplayDiffers

BEFORE_THE_MOVE = ["0dfd30be", "cd8f178e"]


def replay(commit, folder):
    path = folder / "journal"
    path.write_bytes(lzma.decompress((SAMPLES / commit / "journals/sparse.journal.xz").read_bytes()))
    return [describe(event) for moment in Replay(path) for event in moment.events]


@pytest.mark.parametrize("commit", [*BEFORE_THE_MOVE, *samples_of("node")])
def test_the_journal_is_replayed_with_the_same_events(commit, tmp_path):
    assert replay(commit, tmp_path) == json.loads((SAMPLES / commit / "journals/sparse.expected.json").read_text())


@pytest.mark.parametrize("commit", BEFORE_THE_MOVE)
def test_the_events_depend_on_state_that_has_moved_to_another_class(commit, tmp_path, monkeypatch):
    monkeypatch.delitem(MOVED, "zyre.core.overlay.multicast.Relay._streams")
    with pytest.raises(ReplayDiffers):
        replay(commit, tmp_path)
