"""The inbox and its pictures in other languages."""

import json
import re

import pytest

from tests.pages.content import photo
from tests.pages.languages import MADE_UP, flaws, open_in
from zyre.web.site.app import PAGES


def test_each_cause_of_a_failed_copy_has_a_text():
    code = "".join(path.read_text("utf-8") for path in (PAGES / "inbox" / "backup").glob("*.py"))
    causes = re.findall(r'(?:Problem\(|Throttled\(|": |cause = |else |causes, )f?"([A-Z][^"]*\.)"', code)
    known = json.loads((PAGES / "inbox" / "texts" / "en.json").read_bytes()).values()
    missing = {re.sub("{.*}", "{{cause}}", cause) for cause in causes} - set(known)
    assert missing == {"The cable is connected.", "No wired interface is connected."}  # only the terminal has these


@pytest.mark.full
def test_no_text_is_forgotten(web, browser, tmp_path):
    host = web("inbox", tmp_path / "inbox", "--to", tmp_path / "Disk")
    page = open_in(browser, host.host_url, MADE_UP)
    page.until("document.querySelector('#note').textContent")
    assert flaws(page, "Disk") == []
    page.fill("#owner", "Mia")
    page.choose(photo(tmp_path / "a.jpg", (60, 40)))
    page.until("document.querySelector('#files .here') && document.querySelector('#problem').textContent")
    page.run("document.querySelectorAll('details').forEach((one) => one.open = true)")
    page.until("document.querySelectorAll('dd').length === 4")
    page.touch("#ask")
    page.until("document.querySelector('#requests form') !== null")
    assert flaws(page, "Disk", "Mia", "a.jpg") == []
    page.touch(".picture")
    page.until("document.querySelector('#viewer img')?.naturalWidth")
    assert flaws(page, "Disk", "Mia", "a.jpg") == []


@pytest.mark.full
def test_a_german_phone_opens_and_saves_its_pictures(web, browser, tmp_path):
    page = open_in(browser, web("inbox", tmp_path / "inbox").url, "de")
    page.says("Noch kein Foto")
    photos = [photo(tmp_path / name, (900, 600)) for name in ("a.jpg", "b.jpg")]
    page.choose(*photos)
    page.says("2 Fotos auf dem Computer")
    page.says("2 gesendet")
    assert (tmp_path / "inbox" / "Handy" / "a.jpg").exists()
    page.touch(".picture")
    page.until("document.querySelector('#viewer img')?.naturalWidth === 900")
    first = page.run("document.querySelector('#save').download")
    page.tap("Weiter")
    (second,) = (path for path in photos if path.name != first)
    page.until(f"document.querySelector('#save').download === '{second.name}'")
    size = page.run("fetch(document.querySelector('#save').href).then((one) => one.blob()).then(({ size }) => size)")
    assert size == second.stat().st_size
    page.run("history.back()")
    page.until("!document.querySelector('#viewer').open")
