"""Home page, notes, chat and map in the language of the phone."""

import json
from types import SimpleNamespace

import pytest

from tests.pages.host import below
from tests.pages.languages import MADE_UP, flaws, open_in
from zyre.cli import READY_PAGES
from zyre.web.pages.home.tiles import tile_of
from zyre.web.site.app import PAGES


@pytest.mark.parametrize("name", READY_PAGES)
def test_the_catalogue_has_the_texts_of_each_tile(name):
    tile = tile_of(SimpleNamespace(name=name, source=PAGES / name))
    english = json.loads((PAGES / "home/texts/en.json").read_text("utf-8"))
    assert {tile["title"], tile["about"], tile["heading"]} <= set(english.values())


@pytest.mark.slow
@pytest.mark.full
def test_no_text_is_forgotten_or_cut_off(web, browser, guest, tmp_path):
    (own := tmp_path / "own.html").write_text("<title>Music</title>")
    (notes := tmp_path / "1").write_text("1 2")
    url = web("--add", own, "--notes", notes).url
    phone = open_in(browser, url, MADE_UP)
    phone.says("Music")  # the host's own title stays
    assert flaws(phone, "Music") == []
    phone.run("document.documentElement.style.fontSize = '200%'")
    assert flaws(phone, "Music") == []

    phone.go(below(url, "notes"))
    phone.until("saved.innerText")
    assert flaws(phone) == []

    phone.go(below(url, "chat"))
    phone.fill("#name", "Mia")
    phone.press()
    phone.until("count.textContent")
    guest(url, "chat", name="Ben").send("shout", group="CHAT", content=["42"])
    phone.says("42")
    assert flaws(phone, "Mia", "Ben") == []

    phone.go(below(url, "map"))
    phone.until("document.querySelector('details li')")
    found = phone.run("""document.querySelector("details").open = true,
        flawsOfLanguage([...document.querySelectorAll("svg :is(title, text)")].map((one) => one.textContent))""")
    assert found == []


@pytest.mark.slow
@pytest.mark.full
@pytest.mark.parametrize("field", ["obstacle", "hint"])
def test_a_tile_names_an_obstacle_that_only_its_page_can_translate(web, browser, field):
    phone = open_in(browser, "about:blank", "de")
    phone.before_load(
        """const { text } = Response.prototype;
        Response.prototype.text = async function () {
          const answer = await text.call(this);
          if (!answer.startsWith("[")) return answer;
          return JSON.stringify(JSON.parse(answer).map((tile) => ({ ...tile, FIELD: "The cloud is full." })));
        };""".replace("FIELD", field)
    )
    phone.go(web("--only", "inbox,chat").url)
    phone.says(json.loads((PAGES / "inbox/texts/de.json").read_bytes())["said-cloud-full"])
