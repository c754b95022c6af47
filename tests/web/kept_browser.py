"""One Chromium for the tests of a folder, because its start takes more processor time than most of them.

Each phone is a browser context with storage, cache and connections of its own, and ends with its test.
"""

from contextlib import contextmanager

import pytest
from examples.wishes.browser import Browser, _Tools


class KeptBrowser(Browser):
    """Between two tests it holds no thread and no descriptor, which would count as left behind."""

    def __init__(self, *options):
        super().__init__(*options)
        self._tools.close()

    @property
    def is_running(self):
        return self._process.poll() is None

    def connect(self):
        self._tools = _Tools(f"ws://{self._place}")

    def close_phones(self):
        pages, self._pages = self._pages, {}
        try:
            for page in pages:
                page.close()
            for context in set(pages.values()):
                self._tools.call("Target.disposeBrowserContext", browserContextId=context)
        finally:
            self._tools.close()

    def end(self):
        if self.is_running:
            self.connect()
        self.__exit__()


_KEPT = pytest.StashKey[KeptBrowser]()


@contextmanager
def kept_browser(test, *options):
    folder = test.getparent(pytest.Directory)
    browser = folder.stash.get(_KEPT, None)
    if browser is None or not browser.is_running:
        browser = folder.stash[_KEPT] = KeptBrowser(*options)
        folder.addfinalizer(browser.end)
    browser.connect()
    try:
        yield browser
    finally:
        browser.close_phones()
