"""The fixtures of the commands and of the ready pages."""

from tests.cli.conftest import place, port  # noqa: F401, fixtures
from tests.pages.conftest import browser, guest, home, stack, web  # noqa: F401, fixtures
