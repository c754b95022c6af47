"""A room reads the stage from its last row."""

import pytest

from tests.pages.host import below, enter
from tests.web.browser import PROJECTOR
from zyre.web.site.app import PAGES

pytestmark = pytest.mark.full

STAGES = sorted({path.parent.name for path in PAGES.glob("*/*.[jh][st]*") if "new Stage(" in path.read_text("utf-8")})
CONTROLS = """[...document.querySelectorAll("button:not(.options *, .silent #plays), a, input")]
    .filter((one) => one.checkVisibility({ opacityProperty: true })).length"""
CODE = "document.querySelector('aside img')?.offsetHeight / innerHeight"
FITS = """[document.documentElement, document.querySelector(".zyre-frame")]
    .every((one) => one.scrollHeight <= one.clientHeight + 1 && one.scrollWidth <= one.clientWidth + 1)"""
COVERED = """[...document.querySelectorAll("main *")]
    .filter((one) => one.offsetHeight && one.getBoundingClientRect().top + 1 <
        Math.max(...[...document.querySelectorAll("header, header *")]
            .map((part) => part.getBoundingClientRect().bottom)))"""
#: The controls stay until `endTimers()`, so that a slow test cannot miss them.
HOLD_TIMERS = """{
  const [start, held] = [setTimeout, []];
  window.setTimeout = (call, wait, ...rest) => (wait === 2500 ? void held.push(call) : start(call, wait, ...rest));
  window.endTimers = () => held.splice(0).forEach((call) => call());
}"""


def letters(selector):
    return f"parseFloat(getComputedStyle(document.querySelector({selector!r})).fontSize) / innerHeight"


def test_controls_need_a_mouse_or_a_key_and_the_code_shrinks(web, browser):
    assert len(STAGES) >= 3
    host = web("--only", ",".join(STAGES))
    for name in STAGES:
        tv = browser.open(below(host.host_url, name), PROJECTOR)
        tv.until(f"{CODE} > 0.5 && {CONTROLS} === 0")
        tv.run(HOLD_TIMERS)
        tv.call("Input.dispatchMouseEvent", type="mouseMoved", x=300, y=300)
        tv.until(f"{CONTROLS} > 2")
        tv.until(f"endTimers(), {CONTROLS} === 0")
        tv.press("Tab")
        tv.until(f"{CONTROLS} > 2")
        url = below(host.url, name)
        phone = enter(browser, url, "Mia") if name == "game" else browser.open(url)
        tv.says("1 person")
        tv.until(f"{CODE} < 0.31")
        for page in (tv, phone):
            page.go("about:blank")


def test_the_header_covers_no_content(web, browser, guest):
    host = web("--only", ",".join(STAGES))
    guest(host.host_url, "vote").call("ask", text="Which one? " * 15, options=[f"Option {n}" for n in range(8)])
    for name in STAGES:
        tv = browser.open(below(host.host_url, name), PROJECTOR)
        tv.until(f"{CODE} > 0.1")
        for size in (PROJECTOR, (1920, 1080), (1280, 1024), (1440, 600)):
            tv.look(size)
            tv.until(f"innerHeight === {size[1]} && {COVERED}.length === 0")
        tv.go("about:blank")


def test_a_tv_with_a_remote_control_shows_large_bars_and_the_winner(web, browser, guest):
    host = web("vote", "Where do we eat?", "Pizza", "Ramen", "Falafel")
    tv, phone, chair = browser.open("about:blank", (960, 540)), browser.open(host.url), guest(host.host_url)
    tv.call("Emulation.setUserAgentOverride", userAgent="Mozilla/5.0 (SMART-TV; Linux; Tizen 6.0)")
    tv.go(host.url)
    phone.tap("Ramen")
    tv.says("100%")
    assert not tv.run("!!document.querySelector('.winner')")
    chair.call("close")
    tv.until("[...document.querySelectorAll('.winner bdi')].map((one) => one.innerText).join() === 'Ramen'")
    tv.until(f"{letters('h2')} > 0.08 && {letters('.winner')} > 0.05 && {CODE} < 0.2 && {FITS}")
    chair.call("ask", text="W" * 200, options=[f"A rather long option, number {number}" for number in range(20)])
    tv.says("number 19")
    tv.until(FITS)
