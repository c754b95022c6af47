"""Vote, talk, game and music in other languages and ways of writing."""

import pytest

from tests.pages.content import needs_ffmpeg, song
from tests.pages.languages import MADE_UP, flaws, open_in
from tests.web.browser import PROJECTOR

pytestmark = pytest.mark.full


def test_a_vote_has_no_forgotten_text(web, browser):
    url = web("vote").url
    phone, tv = open_in(browser, url, MADE_UP), open_in(browser, url, MADE_UP, PROJECTOR)
    phone.touch("#new")
    phone.fill("#text", "Lunch?")
    phone.fill("#lines", "Soup")
    phone.touch("form .main")
    phone.until("document.querySelector('.toast')")
    assert flaws(phone, "Lunch?", "Soup") == []
    phone.fill("#lines", "Soup\nSalad")
    phone.touch("form .main")
    phone.until("!document.querySelector('dialog[open]')")
    phone.touch(".options button")
    for page in (phone, tv):
        page.says("100")
        assert flaws(page, "Lunch?", "Soup", "Salad") == []


def test_the_example_of_a_talk_has_no_forgotten_text(web, browser, guest):
    host = web("talk")
    phone, speaker = open_in(browser, host.host_url, MADE_UP), guest(host.host_url)
    for slide in range(8):
        assert not speaker.write({"slide": slide})
        phone.until(f"document.querySelector('#number').textContent === '{slide + 1} / 8'")
        assert flaws(phone, "zyre web talk slides.md") == []
    for button in ("#ask", "#new"):
        phone.touch(button)
        phone.until("document.querySelector('dialog[open]')")
        assert flaws(phone) == []
        phone.run("document.querySelector('dialog[open]').close()")


def test_hints_about_slides_are_translated_but_no_notes_and_a_long_title_is_whole(web, browser, tmp_path):
    title, note = "On the tides of the North Sea, and on their part in the history of its harbours", "The disk is full."
    (slides := tmp_path / "1").write_text(f"# {title}\n\n<!-- {note} -->\n\n---\n\n# 2\n\n<!-- 3")
    phone = open_in(browser, web("talk", slides).host_url, MADE_UP)
    phone.says(note)
    phone.says("<!--")
    slides.write_text("# 1\n? several")
    phone.says("[ ]")
    assert flaws(phone, title, note) == []
    assert (
        phone.run("(({ scrollHeight, clientHeight }) => scrollHeight - clientHeight)(document.querySelector('h1'))") < 4
    )


def test_a_composed_word_outlasts_the_answers_of_others_and_each_comma_divides(web, browser, tmp_path):
    (tmp_path / "a.md").write_text("# Yes\n? words")
    url = web("talk", tmp_path / "a.md").url
    yui, omar = open_in(browser, url, "ja"), open_in(browser, url, "ar")
    yui.says("Yes")  # the slides of a user stay as they are
    yui.fill("#question input", "山、")
    yui.call("Input.imeSetComposition", text="うみ", selectionStart=2, selectionEnd=2)
    omar.fill("#question input", "بحر، جبل")
    omar.press()
    yui.until("document.querySelectorAll('.answers li').length === 2")
    yui.type("海")
    yui.press()
    omar.until("[...document.querySelectorAll('.answers li')].slice(2).map((one) => one.innerText).join() === '山,海'")


def test_a_game_has_no_forgotten_text_and_its_board_is_never_mirrored(web, browser):
    url = web("game").url
    tv, phone = open_in(browser, url, MADE_UP, PROJECTOR), open_in(browser, url, "ar")
    phone.fill("#name", "Mia")
    phone.press()
    for page in (tv, phone):
        page.until("document.querySelector('#scores li')")
    assert flaws(tv, "Mia") == []
    assert phone.run("[document.dir, document.querySelector('#fields div').offsetLeft]") == ["rtl", 0]


@needs_ffmpeg
def test_music_has_no_forgotten_text_and_shows_the_end_of_each_title(web, browser, tmp_path):
    titles = [f"Symphony No 9 in E minor, From the New World, live in Prague - {part}" for part in ("Adagio", "Largo")]
    (tmp_path / "bad.mp3").write_text("no sound")
    phone = open_in(browser, web("music", "--silent").url, MADE_UP)
    phone.choose(tmp_path / "bad.mp3", *(song(tmp_path / f"{title}.mp3") for title in titles))
    phone.until("document.querySelector('#title.long') && document.querySelector('.progress.closes')")
    phone.says("Largo")
    assert flaws(phone, *titles, "bad.mp3", ".mp3") == []
    phone.run("document.documentElement.style.fontSize = '200%'")
    is_whole = "(one) => one.scrollWidth <= one.clientWidth && one.scrollHeight <= one.clientHeight + 2"
    assert phone.run(f"[...document.querySelectorAll('#title, #queue .words > bdi')].every({is_whole})")


def test_a_warning_about_a_song_has_one_line_until_a_tap(web, browser, guest):
    url = web("music", "--silent").url
    phone = open_in(browser, url, MADE_UP)
    guest(url).write({"1": {"file": "1.mp3", "title": "1", "seconds": 5, "at": 0}}, "queue")
    phone.until("problem.offsetHeight")
    assert phone.run("problem.offsetHeight") < 50
    phone.touch("#problem summary")
    phone.until("problem.offsetHeight > 50")
    assert flaws(phone) == []
