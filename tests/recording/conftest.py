import pytest

from tests.cli.conftest import place, port  # noqa: F401  # fixtures


@pytest.fixture
def path(tmp_path):
    """The place for a recording."""
    return tmp_path / "night.jsonl"
