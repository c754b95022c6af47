"""A room that sees the host's screen does not get the host's link."""

import pytest

from tests.pages.host import below, opens
from tests.web.browser import PROJECTOR
from tests.web.engines import in_engines
from zyre.cli import READY_PAGES

pytestmark = pytest.mark.full

IS_HIDDEN = "location.hash.startsWith('#host-')"
IS_SPEAKER = "document.body?.classList.contains('is-host')"
HAS_JOINED = "!!document.querySelector('.notice') && !document.body.classList.contains('entering')"


@in_engines()
def test_the_alias_works_only_in_the_hosts_browser(web, browser):
    host = web("talk")
    screen = browser.open(host.host_url, PROJECTOR)
    screen.until(IS_HIDDEN)
    shown = screen.run("location.href")
    assert host.host_url.partition("#")[2] not in shown
    assert not opens(shown)
    screen.run(f"location.href = {host.host_url!r}")
    screen.until(f"location.href === {shown!r}")
    screen.run("sessionStorage.clear()")  # as in the new tab of a bookmark
    screen.go("about:blank")
    screen.go(shown)
    screen.until(IS_SPEAKER)


def test_each_ready_page_opens_with_the_alias_and_links_to_no_key(web, browser):
    host = web()
    key, screen = host.host_url.partition("#")[2], browser.open(host.host_url, PROJECTOR)
    has_no_key = f"![location, ...document.links].some(({{ href }}) => href.includes({key!r}))"
    screen.until(f"document.links.length > 5 && {has_no_key}")
    screen.run(f"localStorage['zyre-name'] = 'Mia'; localStorage['zyre-entered'] = '#{key}'")
    home = screen.run("location.href")
    for name in READY_PAGES:
        screen.go(below(home, name))
        screen.until(f"{HAS_JOINED} && {has_no_key}")


def test_the_hosts_link_takes_over_the_tab_of_a_guest(web, browser):
    host = web("talk")
    screen = browser.open(host.url, PROJECTOR)
    screen.until(HAS_JOINED)
    screen.run(f"location.href = {host.host_url!r}")
    screen.until(f"{IS_HIDDEN} && {IS_SPEAKER}")


def test_the_key_is_hidden_beside_the_question_for_a_name(web, browser):
    host = web("--only", "chat,vote")
    other, screen = (browser.open(below(url, "chat"), PROJECTOR) for url in (host.url, host.host_url))
    screen.says("Your name")
    screen.until(IS_HIDDEN)
    screen.fill("#name", "Mia")
    screen.click("Join")
    screen.until(HAS_JOINED)
    assert not other.run(IS_HIDDEN)


def test_phones_and_guests_keep_their_links(web, browser):
    host = web("vote", "Where?", "Here", "There")
    phone, screen = browser.open(host.host_url), browser.open(host.url, PROJECTOR)
    phone.tap("Here")
    screen.says("100%")
    assert [page.run("location.href") for page in (phone, screen)] == [host.host_url, host.url]


def test_without_the_computer_only_a_guest_can_copy_its_link(web, browser):
    host = web("vote", "Where?", "Here", "There")
    pages = [browser.open(url) for url in (host.host_url, host.url)]
    for page in pages:
        page.says("There")
    host.stop()
    for page in pages:
        page.tap("Invite")
        page.says("there is no code")
    assert ["Copy the link" in page.run("document.body.innerText") for page in pages] == [False, True]
