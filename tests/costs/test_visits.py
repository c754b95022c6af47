"""The requests and bytes of a phone's first and second visit to each page, as Chromium counts them."""

import json

import pytest
from bench.pages import sizes

from tests.costs import figures
from tests.pages import party
from tests.pages.host import Host, below
from tests.web.conftest import browser, home  # noqa: F401, fixtures
from zyre.cli import READY_PAGES


def two_visits(page, url, counts=lambda entry: True):
    """Requests and bytes of both. A file from the cache has no size, and the WebSocket has no entry."""
    costs = []
    for _ in range(2):
        sizes.visit(page, url)
        entries = filter(counts, json.loads(page.run("JSON.stringify(performance.getEntries())")))
        transferred = [entry["transferSize"] for entry in entries if entry.get("transferSize")]
        costs += [len(transferred) + 1, sum(transferred)]
        page.go("about:blank")
    return costs


@pytest.mark.slow
def test_the_vote_and_the_smallest_page_load_no_more(browser, port):  # noqa: F811
    pages = {"vote alone": ("vote", "Lunch?", "soup", "salad"), "smallest page": (sizes.SMALLEST, "--no-reload")}
    for name, arguments in pages.items():
        with Host(*arguments, port=port) as host:
            figures.check(name, two_visits(browser.open("about:blank"), host.url))


@pytest.mark.full
def test_the_code_of_each_ready_page_loads_no_more(browser, port, tmp_path):  # noqa: F811
    with Host(*party.prepare(tmp_path), port=port) as host:
        for name, url in {"home": host.url, **{name: below(host.url, name) for name in READY_PAGES}}.items():
            figures.check(f"page {name}", two_visits(browser.open("about:blank"), url, sizes.is_code))
