"""Screens and cameras count as neither voters nor viewers, on any page."""

import re

import pytest

from tests.pages.host import below
from tests.web.browser import PROJECTOR
from zyre.web.files.client_folder import CLIENT
from zyre.web.site.app import PAGES
from zyre.web.stores.devices import counted_devices

COUNTS_ALL = r"people\.data\.length|\{ length \} = room\.people|len\([\w.]*people\)"


def test_no_page_counts_all_guests():
    sources = [path for path in (*CLIENT.rglob("*"), *PAGES.rglob("*")) if path.suffix in (".js", ".html", ".py")]
    assert [path for path in sources if re.search(COUNTS_ALL, path.read_text("utf-8"))] == []


def test_the_terminal_names_each_kind():
    screen, camera = {"zyreDevice": "screen"}, {"zyreDevice": "camera"}
    assert counted_devices([camera, {}, screen, {"plays": True}]) == "2 phones, 1 screen, 1 camera"
    assert counted_devices([screen]) == "No phone yet, 1 screen"


@pytest.mark.slow
@pytest.mark.full
def test_a_wide_screen_is_a_person_after_somebody_has_typed_there(web, browser):
    url = web("--only", "notes,camera").url
    phone, laptop = browser.open(below(url, "notes")), browser.open(below(url, "notes"), PROJECTOR)
    laptop.says("1 person")
    phone.says("only you")
    laptop.until("!document.querySelector('textarea').readOnly")
    laptop.fill("textarea", "Milk")
    phone.says("2 people")
    laptop.go(below(url, "camera"))
    laptop.says("1 watching")


@pytest.mark.slow
@pytest.mark.full
def test_a_tv_with_a_coarse_pointer_and_a_small_projector_are_screens(web, browser):
    url = web("--only", "notes,camera").url
    phone, tv, projector = browser.open(below(url, "notes")), browser.open(url), browser.open(url, PROJECTOR)
    tv.call("Emulation.setUserAgentOverride", userAgent="Mozilla/5.0 (SMART-TV; Linux; Tizen 6.0)")
    projector.call("Emulation.setDeviceMetricsOverride", width=800, height=600, deviceScaleFactor=1, mobile=False)
    for screen in (tv, projector):
        screen.go(below(url, "notes"))
        screen.says("1 person")
    phone.says("only you")
