"""The fixtures with which pages are served."""

from tests.pages.conftest import browser, guest, home, stack, web  # noqa: F401, fixtures
