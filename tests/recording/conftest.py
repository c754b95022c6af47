import pytest


@pytest.fixture
def path(tmp_path):
    """The place for a recording."""
    return tmp_path / "night.jsonl"
