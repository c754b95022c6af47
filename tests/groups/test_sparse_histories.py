"""Leaders, locks and jobs in sparse groups, with cuts, crashes and newcomers, under all checkers of the simulator."""

import pytest

from tests.groups.sparse_histories import play
from zyre.core.elections.lease_state import Claim
from zyre.sim import CheckFailed


@pytest.mark.slow
@pytest.mark.parametrize("seed", [*range(4), *(pytest.param(seed, marks=pytest.mark.full) for seed in range(4, 104))])
def test_a_history_breaks_no_rule(seed):
    play(seed)


@pytest.mark.full
@pytest.mark.parametrize("first", [1, 2], ids=["leaders", "locks"])
def test_the_checker_finds_a_majority_that_is_too_small(first, monkeypatch):
    monkeypatch.setattr(Claim, "needed", lambda claim, present: 2)
    with pytest.raises(CheckFailed, match=r"at a time.*has the token"):
        list(map(play, range(first, 100, 4)))
