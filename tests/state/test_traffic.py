"""The benchmark's goal holds: when two sides meet, each sends its last values, not its history."""

import pytest
from bench.state import GOAL, bytes_of_documents, bytes_of_states


@pytest.mark.slow
def test_two_sides_exchange_a_fraction_of_a_documents_bytes():
    pytest.importorskip("pycrdt", reason="the extra documents is not installed")
    assert bytes_of_states() <= GOAL * bytes_of_documents()
