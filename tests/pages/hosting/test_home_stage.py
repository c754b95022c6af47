"""The icons of the home page, and its tiles on a TV."""

import json

import pytest

from tests.pages.remote import press, unreachable, wait_for_navigation
from tests.web.browser import PROJECTOR
from zyre.cli import READY_PAGES

pytestmark = [pytest.mark.slow, pytest.mark.full]

#: For each tile, "drawn" if it has an SVG icon, and else the text in its place.
ICONS = """Object.fromEntries([...document.querySelectorAll("#tiles a")].map((link) => {
    const icon = link.querySelector("i"), isDrawn = getComputedStyle(icon, "::before").webkitMaskImage.includes("<svg");
    return [link.pathname.replaceAll("/", ""), (isDrawn ? "drawn" : "") + icon.textContent];
}))"""
#: A tile as a browser has stored it under version 0.3, without a heading or an author.
EARLIER_TILE = {"name": "old", "title": "Old", "about": "", "icon": "\N{MUSICAL NOTE}", "status": ""}


def test_ready_pages_have_drawn_icons_and_other_pages_keep_their_emoji(web, browser, tmp_path):
    (tmp_path / "bell.html").write_text('<title>Bell</title><meta name="zyre-icon" content="&#x1f514;">')
    (tmp_path / "plain.html").write_text("<title>Plain</title>")
    url = web("--add", tmp_path / "bell.html", "--add", tmp_path / "plain.html").url
    phone = browser.open("about:blank")
    phone.before_load(f"""const {{ text }} = Response.prototype;
        Response.prototype.text = async function () {{
          const answer = await text.call(this);
          return answer.startsWith("[") ? JSON.stringify([...JSON.parse(answer), {json.dumps(EARLIER_TILE)}]) : answer;
        }};""")
    phone.go(url)
    phone.says("Plain")
    drawn = dict.fromkeys((*READY_PAGES, "plain"), "drawn")
    assert phone.run(ICONS) == drawn | {"bell": "\N{BELL}", "old": "\N{MUSICAL NOTE}"}


def test_a_remote_control_reaches_each_tile_and_returns_to_the_one_that_it_opened(web, browser):
    tv = browser.open(web().url, PROJECTOR)
    tv.says("Vote")
    tv.until("document.querySelector('aside img')?.offsetHeight > innerHeight / 4")
    assert tv.run("document.querySelector('#tiles').getBoundingClientRect().bottom <= innerHeight")
    assert unreachable(tv) == []
    tv.run("document.querySelector('#tiles a[href^=vote]').focus()")
    press(tv, "Enter")
    tv.says("No question yet")
    wait_for_navigation(tv)
    press(tv, "BrowserBack")
    tv.until("document.activeElement.pathname === '/vote/'")
    assert tv.run("getComputedStyle(document.activeElement).outlineStyle") == "solid"
