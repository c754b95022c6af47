"""The search of the documentation site shows the right page first, in a browser that opens the site from the disk."""

import subprocess
import sys
import tomllib
from urllib.parse import quote

import pytest

from tests.docs.test_docs import ROOT
from tests.support.patience import patience
from tests.web.conftest import browser, home  # noqa: F401, fixtures

SITE = ROOT / "build" / "site"
QUESTIONS = {
    "how do I encrypt": "reference/pairing",
    "qr code": "reference/phones",
    "troubleshooting": "reference/troubleshooting",
    "install": "guides/install",
    "no python": "reference/installation",
    "start at boot": "guides/hosts/boot",
    "docker": "reference/containers",
    "raspberry pi": "reference/raspberry-pi",
    "my phone can't open the page": "guides/hosts/phone-cannot-connect",
    "nodes don't see each other": "reference/troubleshooting",
    "which ports must the firewall open?": "reference/discovery",
    "send a file": "reference/files",
    "sync a folder between two laptops": "reference/shared-folders",
    "leader election": "reference/groups",
    "asyncio": "reference/event-loops",
    "make a poll": "guides/hosts/first-vote",
    "home assistant": "reference/mqtt",
    "limit memory": "reference/settings",
    "getting started": "guides/python/tutorial",
    "how fast is it": "reference/speed/performance",
}
#: Terms of the field. The page of each is found first, and uses the term itself.
TERMS = {
    "GPS": "reference/pages/photos",
    "EXIF": "reference/pages/photos",
    "CRDT": "reference/state",
    "eventual consistency": "reference/state",
    "Yjs": "reference/documents",
    "Raft": "reference/eventlog",
    "consensus": "reference/eventlog",
    "NAT": "reference/bridges",
    "NATS": "reference/nats",
    "port forwarding": "reference/bridges",
    "VPN": "reference/discovery",
    "mDNS": "reference/discovery",
    "pub/sub": "reference/topics",
    "split brain": "reference/groups",
    "heartbeat": "reference/presence",
    "load balancing": "reference/calls",
    "task queue": "reference/jobs",
}


def results(page, question):
    """The pages that the search lists, the best first."""
    page.go(f"{(SITE / 'search.html').as_uri()}?q={quote(question)}")
    page.until(f"window.question?.value === {question!r} && /best|Nothing/.test(summary.textContent)")
    links = page.run("[...document.querySelectorAll('#found h3 a')].map((link) => link.getAttribute('href'))")
    return [link.removeprefix("./").removeprefix("docs/").removesuffix(".html") for link in links]


def test_pages_use_the_terms_that_people_search_for():
    assert [term for term, page in TERMS.items() if term not in (ROOT / "docs" / f"{page}.md").read_text("utf-8")] == []


def test_search_words_belong_to_pages_that_exist():
    """Regression test: the site could not be built after a page was removed."""
    words = tomllib.loads((ROOT / "docs" / "site" / "search_words.toml").read_text("utf-8"))
    assert [page for page in words if not (ROOT / "docs" / f"{page}.md").exists()] == []


@pytest.mark.full
@pytest.mark.timeout(patience(600))
def test_questions_and_terms_find_their_pages(browser):  # noqa: F811
    built = subprocess.run([sys.executable, ROOT / "docs" / "site" / "build.py"], capture_output=True, text=True)
    assert (built.returncode, "WARNING" in built.stderr) == (0, False), built.stderr
    page = browser.open("about:blank")
    expected = QUESTIONS | TERMS
    assert {question: results(page, question)[0] for question in expected} == expected
    assert results(page, "whisper_many")[0] == "reference/backpressure"
    results(page, "<img src=x onerror=document.title=1>")
    assert page.run("document.title").startswith("Search")
