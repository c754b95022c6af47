"""Commands that serve ready pages, with a home folder of their own."""

from contextlib import ExitStack

import pytest

from tests.pages.host import Guest, Host
from tests.web.conftest import browser, home  # noqa: F401, fixtures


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
