import pytest

from tests.cli.conftest import place, port  # noqa: F401  # fixtures
from tests.share.hall import Hall, SteppedHall


def pytest_generate_tests(metafunc):
    """Run each quick test with a ``hall`` step by step, and again as a slow test with the threads of the folders."""
    is_slow = any(map(metafunc.definition.get_closest_marker, ("slow", "full")))
    if "hall" in metafunc.fixturenames and not is_slow:
        metafunc.parametrize("hall", ["stepped", pytest.param("threads", marks=pytest.mark.slow)], indirect=True)


@pytest.fixture
def hall(request, tmp_path, monkeypatch):
    with SteppedHall(tmp_path, monkeypatch) if getattr(request, "param", "") == "stepped" else Hall(tmp_path) as hall:
        yield hall
