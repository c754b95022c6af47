"""Commands that serve ready pages, with a home folder of their own."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.pages.host import Guest, Host
from tests.support.patience import patience
from tests.web.conftest import browser, home  # noqa: F401, fixtures


def pytest_collection_modifyitems(items):
    """A situation has many steps in several browsers, and a round of the game alone takes 35 s."""
    for item in items:
        if item.path.is_relative_to(Path(__file__).parent) and item.get_closest_marker("slow"):
            item.add_marker(pytest.mark.timeout(patience(240)))


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def web(stack, port):
    """Starts ``zyre web ARGUMENTS``."""
    return lambda *arguments: stack.enter_context(Host(*arguments, port=port))


@pytest.fixture
def guest(stack):
    """Joins with a link, without a browser."""
    return lambda *arguments, **options: stack.enter_context(Guest(*arguments, **options))
