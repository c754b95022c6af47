"""Films, photos and review leave no text in English."""

import ast
import json
import re

import pytest

from tests.pages.content import film, needs_ffmpeg, photo
from tests.pages.films.content import reopen
from tests.pages.films.test_keeping import HAS_FALLBACK, switch_off
from tests.pages.languages import MADE_UP, flaws, open_in
from tests.pages.photos.test_previews import huge_jpeg
from tests.support.nodes import until
from tests.web.engines import in_engines
from zyre.web.files.client_folder import CLIENT
from zyre.web.files.media.shrinking import _CAUSES
from zyre.web.site.app import PAGES


def test_each_cause_of_an_unreadable_or_withheld_file_has_a_text():
    catalogues = (CLIENT / "texts/media/en.json", PAGES / "films/texts/en.json")
    known = {text for path in catalogues for text in json.loads(path.read_bytes()).values()}
    sources = [*(PAGES.parent / "files/media").rglob("*.py"), *(PAGES / "films").glob("*.py")]
    code = "".join(path.read_text("utf-8") for path in sources)
    causes = {*map(ast.literal_eval, re.findall(r'(?:Unreadable|Withheld)\((".*?")', code)), *_CAUSES.values()}
    assert causes - known == set()


def visit(page, steps, *own_texts):
    """Each step has an element to tap, if any, and one that must then be there."""
    for control, awaited in steps:
        if control:
            page.run(f"document.querySelector({control!r}).click()")
        page.until(f"document.querySelector({awaited!r})?.checkVisibility()")
        assert flaws(page, *own_texts) == [], control


@needs_ffmpeg
@pytest.mark.full
def test_films(web, browser, tmp_path):
    film(tmp_path / "Otter" / "S01E01.mp4", 2)
    (tmp_path / "Otter" / "S01E01.de.srt").write_text("?")
    (tmp_path / "Otter" / "VID_20260712_153012.mp4").touch()
    (tmp_path / "VID_20260713_153012.mp4").touch()  # a single folder would open by itself
    host = web("films", tmp_path)
    phone = open_in(browser, host.url, MADE_UP)
    own = ("Otter", "mp4", "de.srt", "VID")
    visit(phone, [("", "#keep-all"), ("#keep-all", ".toast"), (".folder", "#up"), (".tile", "#subtitles")], *own)
    until(lambda: phone.run(HAS_FALLBACK))
    switch_off(host)
    reopen(phone, host.url)
    steps = [("", "#away"), ("#storage summary", "#remove-all"), (".folder", "#up"), (".tile", "#subtitles")]
    visit(phone, steps, *own)
    assert phone.run("document.documentElement.lang") != "en"


@needs_ffmpeg
@pytest.mark.full
@in_engines("chromium", "webkit")
def test_kept_films_change_their_language_without_the_computer(web, browser, tmp_path):
    for name in ("1.mp4", "2.mp4"):
        film(tmp_path / name, 2)
    host = web("films", tmp_path)
    phone = open_in(browser, host.url, "de")
    phone.touch("#keep-all")
    phone.says("öffne den Link erneut")
    switch_off(host)
    reopen(phone, host.url)
    phone.touch(".zyre-language")
    phone.touch("dialog [lang=ar]")
    phone.until("document.dir === 'rtl' && !document.querySelector('.zyre-languages')")
    assert flaws(phone, "mp4") == []
    reopen(phone, host.url)
    phone.until("document.dir === 'rtl' && document.querySelector('.tile')")
    assert flaws(phone, "mp4") == []


@needs_ffmpeg
@pytest.mark.full
@in_engines("webkit")
def test_subtitles_have_their_own_direction(web, browser, tmp_path):
    """On an Arabic phone, an English question began with its question mark."""
    film(tmp_path / "1.mp4", 20)
    for language, text in {"en": "There yet?", "ar": "هل وصلنا!"}.items():
        (tmp_path / f"1.{language}.srt").write_text(f"1\n00:00:00,000 --> 00:01:00,000\n{text}\n", "utf-8")
    phone = open_in(browser, web("films", tmp_path).url, "ar")
    phone.touch(".tile")
    phone.until("subtitles.length === 3")
    for language, direction in {"en": "ltr", "ar": "rtl"}.items():
        phone.run(f"subtitles.value = '{language}', subtitles.dispatchEvent(new Event('change'))")
        phone.until(f"document.querySelector('video[dir={direction}] [srclang={language}]')")


@pytest.mark.full
def test_photos(web, browser, tmp_path):
    phone = open_in(browser, web("photos", tmp_path / "wall", "--hearts").url, MADE_UP)
    visit(phone, [("", "#empty")])
    phone.choose(photo(tmp_path / "a.jpg", (60, 40)))
    visit(phone, [("", "#wall img"), ("", "#sign"), ("#sign", "#author"), ("#sign-cancel", "#wall")], "jpg")
    (tmp_path / "wall" / "b.jpg").write_bytes(huge_jpeg(32_000))
    phone.call("Page.setDownloadBehavior", behavior="deny")
    steps = [("", ".open:not(:has(img))"), ("#select", "#selected"), ("#save-selected", "#save-hint:not(:empty)")]
    visit(phone, [*steps, ("#save-close", "#wall"), (".open", "#viewer"), ("#play", "#slides img")], "jpg")


@pytest.mark.full
def test_review(web, browser, tmp_path):
    for name in ("1/a.jpg", "2/a.jpg"):
        photo(tmp_path / name, (60, 40))
    (tmp_path / "b.psd").write_bytes(b"8BPS")
    phone = open_in(browser, web("review", tmp_path).url, MADE_UP)
    phone.says("/a.jpg")
    steps = [("", "#unshown"), ("#crop", "#frame"), ("#cancel", "#tools"), ("#turn", "#waiting")]
    steps += [("#waiting", "#summary"), ("#later", "#tools"), ("#delete", ".toast"), ("#trash", "#removed li")]
    visit(phone, steps, "jpg", "psd")
