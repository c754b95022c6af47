"""The wall has full rows below the headings of their days, and nothing lies on a picture."""

import os
from itertools import groupby, pairwise

import pytest

from tests.pages.content import landscape
from tests.pages.remote import press
from tests.web.browser import PHONE, PROJECTOR

pytestmark = pytest.mark.slow

SIZES = [(90, 60), (60, 90), (96, 54), (80, 60), (60, 80)]
BOXES = "[...document.querySelectorAll({!r})].map((one) => one.getBoundingClientRect().toJSON())"


def days(folder, *counts):
    for day, count in enumerate(counts):
        for number in range(count):
            landscape(number, SIZES[number % len(SIZES)]).save(path := folder / f"{day}-{number:02}.jpg")
            os.utime(path, (1_720_008_000 - 86_400 * day - number,) * 2)


def overlap(one, other):
    return all(one[a] < other[b] - 1 and other[a] < one[b] - 1 for a, b in (("left", "right"), ("top", "bottom")))


def test_rows_are_full_and_pictures_keep_their_shapes(web, browser, tmp_path):
    days(tmp_path, 15, 1, 1)
    page = browser.open(web("photos", tmp_path, "--hearts").url)
    page.tap("Newest")
    page.until("document.querySelectorAll('#wall h2:not([hidden])').length === 3")
    assert "Jul 3, 2024" in page.run("document.querySelector('#wall h2').innerText")
    for size in (PHONE, PROJECTOR):
        page.look(size)
        page.until("wall.querySelector('h2').offsetWidth === wall.clientWidth && innerWidth === " + str(size[0]))
        (wall,), pictures = (page.run(BOXES.format(selector)) for selector in ("#wall", "#wall img"))
        ratios = [box["width"] / box["height"] for box in pictures[:5]]
        assert ratios == pytest.approx([width / height for width, height in SIZES], abs=0.02)
        rows = [list(row) for _, row in groupby(pictures[:15], lambda box: box["top"])]
        assert all(abs(row[-1]["right"] - wall["right"]) <= 1 for row in rows[:-1])
        assert all(0 < after["left"] - box["right"] < 9 for row in rows for box, after in pairwise(row))
        labels = page.run(BOXES.format("#wall :is(h2, .heart)"))
        assert not any(overlap(label, picture) for label in labels for picture in pictures)


def test_the_focus_of_a_tv_enters_the_buttons_of_a_picture_beside_remove(web, browser, tmp_path):
    days(tmp_path, 2)
    tv = browser.open("about:blank", PROJECTOR)
    tv.call("Emulation.setUserAgentOverride", userAgent="SmartTV")
    tv.go(web("photos", tmp_path).host_url)
    tv.until("document.querySelector('#wall .open')")
    tv.run("document.querySelector('#wall .open').focus()")
    press(tv, "Enter", "ArrowDown")
    tv.until("document.activeElement.id === 'after' && after.checkVisibility({ opacityProperty: true })")
