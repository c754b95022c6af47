"""The browser of the tests, which the examples use, too."""

from examples.wishes.browser import CHROMIUM, PHONE, PROJECTOR, TABLET, Browser, Page

__all__ = ["CHROMIUM", "PHONE", "PROJECTOR", "TABLET", "Browser", "Page"]
