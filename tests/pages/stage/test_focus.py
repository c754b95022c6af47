"""On a TV, the focus of each ready page is visible, and begins on a control that changes nothing."""

import pytest

from tests.pages import party
from tests.pages.content import needs_ffmpeg
from tests.pages.host import below
from tests.pages.remote import BACK_OF_TVS, open_on_tv, press, wait_for_navigation
from tests.pages.stage.test_stage import STAGES
from tests.web.browser import HOLD_TIMERS
from zyre.cli import READY_PAGES

pytestmark = [pytest.mark.full, needs_ffmpeg]

#: The pages that have a focus before the first key, and its control. The others get one at that key.
FIRST_FOCUS = {
    "": "#tiles a",
    "photos": "#wall li:first-child *",
    "films": "#shelf .tile",
    "music": "#pause",
}
IN_HEADER = "header button:not(.me)"
IS_SEEN = """((one) => {
    const { top, bottom } = one.getBoundingClientRect();
    const hasRing = [one, ...one.children].some((part) => getComputedStyle(part).outlineStyle !== "none");
    return one.checkVisibility({ opacityProperty: true }) && bottom > 0 && top < innerHeight && hasRing;
})(document.activeElement)"""
HAS_FADED = """!document.documentElement.matches(".zyre-pointing")
    && !document.getAnimations().some(({ transitionProperty }) => transitionProperty === "opacity")"""


def shows_focus(tv, selector):
    tv.until(f"document.activeElement.matches({selector!r}) && {IS_SEEN}")


@pytest.fixture
def host(web, guest, tmp_path):
    host = web(*party.prepare(tmp_path))
    mia = guest(host.url, "music")
    for at, path in enumerate(sorted((tmp_path / "songs").iterdir())):
        mia.upload(f"{at}.mp3", path.read_bytes())
        mia.write({f"{at}": {"file": f"{at}.mp3", "title": path.stem, "seconds": 600, "at": at}}, "queue")
    guest(host.host_url, "vote").call("ask", text=party.QUESTION, options=list(party.OPTIONS))
    return host


def test_each_page_begins_on_a_harmless_control_and_back_leaves_it(host, browser):
    backs = list(BACK_OF_TVS)
    for number, name in enumerate(("", *READY_PAGES)):
        tv = open_on_tv(browser, below(host.host_url, name) if name else host.host_url, HOLD_TIMERS)
        tv.until("document.querySelector('.welcome, #room:not([hidden])')")
        if tv.run("!!document.querySelector('.welcome')"):
            shows_focus(tv, "#name")
            tv.go("about:blank")
            continue
        wait_for_navigation(tv)
        if name in STAGES:
            tv.until("document.querySelector('.zyre-stage aside img')")
        if name in FIRST_FOCUS:
            shows_focus(tv, FIRST_FOCUS[name])
        else:
            press(tv, "ArrowDown")
            shows_focus(tv, f"{IN_HEADER}, [autofocus], #board")
        tv.run("releaseTimers()")
        tv.until(f"{HAS_FADED} && (document.activeElement === document.body || {IS_SEEN})")
        press(tv, backs[number % len(backs)])
        tv.until("location.href === 'about:blank'")
