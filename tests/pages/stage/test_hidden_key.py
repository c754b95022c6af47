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
OWN_PAGE = """<!doctype html><meta name="viewport" content="width=device-width"><title>Scores</title>
<link rel="stylesheet" href="zyre.css"><main></main>
<script type="module">
  import { enter, find } from "./page.js";
  const room = await enter({ asks: false, ...(location.search && { hidesKey: true, url: location.href }) });
  find("main").textContent = `first version, rights: ${room.rights}`;
</script>"""


@pytest.fixture
def own_page(tmp_path):
    page = tmp_path / "scores/index.html"
    page.parent.mkdir()
    page.write_text(OWN_PAGE)
    return page


def offers_link(page):
    page.tap("Invite")
    page.says("there is no code")
    return "Copy the link" in page.run("document.body.innerText")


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


def test_a_phone_hides_the_hosts_key_and_guests_keep_their_links(web, browser):
    host = web("vote", "Where?", "Here", "There")
    phone, *guests = browser.open(host.host_url), browser.open(host.url), browser.open(host.url, PROJECTOR)
    phone.until(IS_HIDDEN)
    shown = phone.run("location.href")
    assert not opens(shown)
    phone.go("about:blank")
    phone.go(shown)
    phone.tap("Answer on this device")
    phone.tap("Here")
    guests[1].says("100%")
    assert [page.run("location.href") for page in guests] == [host.url] * 2


def test_without_the_computer_only_a_guest_can_copy_its_link(web, browser):
    host = web("vote", "Where?", "Here", "There")
    pages = [browser.open(url) for url in (host.host_url, host.url)]
    for page in pages:
        page.says("There")
    host.stop()
    assert [offers_link(page) for page in pages] == [False, True]


def test_a_page_that_has_not_joined_offers_no_link_without_its_site(web, browser):
    host = web("--only", "chat,vote")
    phone = browser.open(below(host.host_url, "chat"))
    phone.says("Your name")
    phone.tap("Invite")
    phone.tap("Close")
    host.stop()
    assert not offers_link(phone)
    phone.tap("Close")
    web("--only", "chat,vote", "--http", host.http, "--for", 3600)  # with new keys
    assert not offers_link(phone)


def test_the_link_with_all_rights_is_not_passed_on(web, browser, own_page):
    host = web(own_page, "--rights", "own")
    pages = [browser.open(url) for url in (host.host_url, host.url)]
    for page in pages:
        page.says("first version")
    host.stop()
    assert [offers_link(page) for page in pages] == [False, True]


def test_another_site_at_the_same_port_makes_no_code_of_the_hosts_link(web, browser):
    host = web("vote", "Where?", "Here", "There")
    phone = browser.open(host.host_url)
    phone.says("There")
    host.stop()
    web("chat", "--http", host.http)
    assert not offers_link(phone)


@in_engines()
def test_an_own_page_hides_the_key_if_it_asks_for_that(web, browser, own_page):
    host = web(own_page, "--rights", "own")
    screen = browser.open(host.host_url, PROJECTOR)
    screen.says("first version, rights: all")
    assert screen.run("location.href") == host.host_url
    screen.go(host.host_url.replace("#", "?hides#"))
    screen.until(IS_HIDDEN)
    for version in ("second", "third"):
        own_page.write_text(OWN_PAGE.replace("first", version))
        screen.says(f"{version} version, rights: all")
    assert screen.run(IS_HIDDEN)


def test_the_tile_of_an_own_page_has_the_key_only_after_a_click(web, browser, own_page):
    host = web("--only", "vote", "--add", own_page.parent)
    screen = browser.open(host.host_url, PROJECTOR)
    screen.until("document.querySelector('a[href^=scores]')?.hash.startsWith('#host-')")
    screen.run("document.querySelector('a[href^=scores]').click()")
    screen.says("first version")
    assert screen.run("location.href") == below(host.host_url, "scores")


def test_the_key_is_hidden_if_the_page_cannot_connect(web, browser):
    host, screen = web("talk"), browser.open("about:blank", PROJECTOR)
    screen.before_load("WebSocket = class extends WebSocket { send() {} }")
    screen.go(host.host_url)
    screen.until(IS_HIDDEN)
    assert not screen.run(HAS_JOINED)


def test_the_secret_of_a_camera_is_not_sent_with_a_pasted_link(web, browser):
    link, _, secret = web("camera").url.rpartition(".")
    screen = browser.open(link, PROJECTOR)
    screen.until(HAS_JOINED)
    screen.run("""{
        const send = fetch;
        window.fetch = (url, options) => (`${url}`.endsWith(".qr") && (window.sent = options.body), send(url, options));
    }""")
    screen.run(f"location.hash += '.{secret}'")
    screen.until("window.sent")
    assert screen.run("sent") == link
