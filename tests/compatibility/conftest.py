"""The fixtures with which the samples of pages are served."""

from tests.pages.conftest import browser, guest, home, stack, web  # noqa: F401, fixtures
