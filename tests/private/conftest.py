import pytest

from tests.cli.conftest import place, port  # noqa: F401  # fixtures
from tests.share.conftest import hall  # noqa: F401  # a fixture


@pytest.fixture
def at(tmp_path, monkeypatch):
    """Return a function that lets later nodes and commands run as the user of a computer, and returns its home."""
    monkeypatch.delenv("ZYRE_PRIVATE")

    def move(name):
        (home := tmp_path / name).mkdir(exist_ok=True)
        monkeypatch.setenv("HOME", str(home))
        monkeypatch.setenv("USERPROFILE", str(home))
        return home

    return move
