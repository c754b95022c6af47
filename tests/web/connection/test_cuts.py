"""Pages on bad connections, with real sockets. ``python -m tests.web.cuts`` does the same with more of them."""

import pytest

from tests.web import storm
from tests.web.cuts import run


@pytest.mark.full
def test_pages_that_lose_their_connection_miss_nothing():
    pages = run(guests=10, cuts=5, messages=300, rate=60)
    assert [page.read for page in pages] == [list(range(300))] * 10
    assert [page.resets for page in pages] == [0] * 10


@pytest.mark.full
def test_pages_and_nodes_have_equal_states_after_cuts_and_kills(browser):
    """``python -m tests.web.storm`` does the same with more changes."""
    history = storm.run(browser, changes=2000, seed=1, phones=3)
    assert min(history.faults["kill"], history.faults["cut"], len(history.tickets)) > 0
