"""A page gets one language, the switch loses nothing, and refusals have codes."""

import json

import httpx
import pytest

from tests.pages.host import below
from tests.pages.languages import MADE_UP, flaws, open_in
from tests.web.conftest import node  # noqa: F401, a fixture
from tests.web.http_client import LOCAL
from zyre.web import serve

SCRIPT = '<script type="module" src="zyre-language.js"></script>'
PAGE = f"""<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>Shopping</title>
<link rel="stylesheet" href="zyre.css"><link rel="stylesheet" href="zyre-pages.css">
<header><h1 data-t="title">Shopping</h1></header>
<main><div id="hints"></div><label data-t="item">Item<input id="item"></label><h2 data-t="item">Item</h2></main>
{SCRIPT}<script type="module">
import * as page from "./page.js";
Object.assign(window, page);
window.room = await page.enter();
</script>"""
PROGRAM = """
from zyre.web import Refusal

class Earlier(Refusal):
    def __init__(self, text):
        self.code, self.values = 7, ["private"]

def start(page):
    @page.call
    def add(guest, name: str):
        if name == "earlier":
            raise Earlier("No room for tea.")
        raise Refusal(f"No room for {name}.", code="full", name=name)
"""
TEXTS = {
    "en": {"title": "Shopping", "item": "Item", "eggs_one": "an egg", "eggs_other": "{{count}} eggs"}
    | {"refusal-full": "No room for {{name}}."},
    "de": {"title": "Einkauf", "item": "Ding", "eggs_other": "{{count}} Eier", "refusal-full": "{{name}} passt nicht."},
    "ar": {"title": "تسوق", "item": "", "eggs_two": "بيضتان", "eggs_other": "{{count}} بيضة"},
    "pt_PT": {"title": "Compras"},
}


@pytest.fixture
def folder(tmp_path):
    (texts := tmp_path / "shop" / "texts").mkdir(parents=True)
    for language, content in TEXTS.items():
        (texts / f"{language}.json").write_text(json.dumps(content))
    (texts.parent / "index.html").write_text(PAGE)
    return texts.parent


@pytest.fixture
def site(node, folder):  # noqa: F811
    with serve(node, folder) as site:
        yield site


def get(site, wishes, path="zyre-language.js?json", **headers):
    return httpx.get(site.url.partition("#")[0] + path, headers={"Accept-Language": wishes, **headers}, **LOCAL)


def join(page):
    page.fill("#name", "Mia")
    page.press()
    page.until("window.room")
    return page


def switch(page, language):
    page.run(f"languageSwitch().click(), find('.zyre-languages[open] [lang={language}]').click()")
    page.until(f"document.documentElement.lang === '{language}' && window.room")


def test_the_switch_or_else_the_first_known_wish_decides(site):
    cases = {"de-CH,en;q=0.9": "de", "pl, en;q=0.5, AR;q=0.8": "ar", "de;q=0": "en", "*;q=x,": "en", "pt-PT": "pt-pt"}
    assert {wishes: get(site, wishes).json()["language"] for wishes in cases} == cases
    assert get(site, "de", Cookie="zyre-language=ar").json()["language"] == "ar"
    assert get(site, "de", Cookie="zyre-language=it").json()["language"] == "de"
    known = {"If-None-Match": get(site, "de").headers["ETag"]}
    assert [get(site, wishes, **known).status_code for wishes in ("de", "ar")] == [304, 200]


def test_english_fills_the_gaps_and_replaces_a_damaged_file(site, folder, caplog):
    assert set(get(site, "ar").json()["english"]) & set(TEXTS["en"]) == {"item", "refusal-full"}
    assert get(site, "pt-PT").json()["texts"]["zyre-close"] == "Fechar"
    (folder / "texts" / "ar.json").write_text('{"title": ')
    assert get(site, "ar").json()["english"]["title"] == "Shopping"
    assert "ar.json are left out" in caplog.text


def test_the_list_of_a_folder_is_translated(node, folder):  # noqa: F811
    (folder / "index.html").unlink()
    (folder / "empty").mkdir()
    with serve(node, folder, open=True) as site:
        assert "keine Dateien" in get(site, "de", "empty/").text


@pytest.mark.slow
def test_the_notes_for_translators_are_not_served(web):
    page, setup = web("chat").url.partition("#")[0], web("notes", "--encrypt").serving["setup"]
    for texts in (f"{page}texts", f"{setup.rstrip('/')}/texts/common"):
        assert [httpx.get(f"{texts}/{name}", **LOCAL).status_code for name in ("en.json", "NOTES.md")] == [200, 404]


@pytest.mark.slow
def test_the_switch_reloads_only_if_nothing_is_lost(site, browser):
    page = join(open_in(browser, site.url, "de"))
    assert page.run("[document.title, t('eggs', { count: 1234 })]") == ["Einkauf", "1.234 Eier"]
    assert page.run("import('./zyre-labels.js').then((labels) => labels.lastingTitle())") == "Shopping"
    page.fill("#item", "Milch")
    page.run("find('h2').textContent = 'Oma'")
    switch(page, "ar")
    shown = "[document.dir, find('#item').value, find('h2').innerText, t('item'), t('eggs', { count: 2 })]"
    assert page.run(shown) == ["rtl", "Milch", "Oma", "Item", "بيضتان"]
    page.run("find('#item').value = '', addEventListener('zyre-reload', (one) => one.preventDefault(), { once: true })")
    switch(page, "de")
    assert "Oma" in page.text()
    switch(page, "en")
    assert "Oma" not in page.text()


@pytest.mark.full
def test_refusals_have_codes_and_translations(web, browser, folder):
    (folder / "program.py").write_text(PROGRAM)
    host = web("--add", folder, "--only", "chat")
    page = join(open_in(browser, below(host.url, "shop"), "de"))

    def failure(call):
        return page.run(f"{call}.catch((error) => [error.code, error.message, explain(error)])")

    for name in ("Käse $&", "茶" * 500):
        expected = ["full", f"No room for {name}.", f"{name} passt nicht."]
        assert failure(f"room.call('add', {{ name: '{name}' }})") == expected
    assert failure("room.call('add', { name: 'earlier' })") == ["full", "No room for tea.", "tea passt nicht."]
    assert failure("room.call('other')")[0] == "no-such-call"
    assert failure("import('./zyre.js').then(({ join }) => join([], { key: 'old' }))")[0] == "link-invalid"
    translation = page.run("explain('The disk is full. a.jpg cannot be read: Permission denied. Sorry.')")
    assert translation == "Die Festplatte ist voll. a.jpg ist nicht lesbar: Zugriff verweigert. Sorry."
    assert "wird gesucht" in get(host, "de", "", Cookie="zyre-fallback=1").text
    host.stop()
    page.says("Der Gastgeber hat diese Seite beendet.")
    assert failure("room.call('add')")[0] == "no-answer"


@pytest.mark.full
def test_an_untranslated_page_keeps_its_texts_and_direction(site, browser, folder):
    (folder / "index.html").write_text(PAGE.replace(SCRIPT, ""))
    page = open_in(browser, site.url, "ar")
    page.says("اسمك")
    assert page.run("[document.title, document.dir, find('form').dir, find('.zyre-language')]") == [
        "Shopping",
        "",
        "rtl",
        None,
    ]


@pytest.mark.full
def test_the_made_up_language_finds_flaws_but_none_in_the_shared_parts(site, browser):
    page = open_in(browser, site.url, MADE_UP)
    page.until("document.querySelector('#name')")
    assert flaws(page) == []
    join(page).run("invite(room)")
    assert flaws(page, "Mia") == []
    page.run("find('main').append('Hello', make('p', { className: 'line', style: 'width: 1em' }, t('item')))")
    assert [flaw.partition(":")[0] for flaw in flaws(page, "Mia")] == ["forgotten", "cut off"]


@pytest.mark.full
def test_large_text_keeps_the_title_whole_and_caveats_in_one_line(site, browser):
    page = join(open_in(browser, site.url, "de"))
    page.run("document.documentElement.style.fontSize = '200%', caveats(hints, 'Achtung '.repeat(20), '', 'Mehr')")
    assert page.run("find('h1').offsetWidth > 150 && hints.offsetHeight < 60")
    assert "Mehr" not in page.text()
    page.touch("summary")
    page.says("Mehr")
    page.run("caveats(hints, 'Achtung', 'Anderes')")
    assert "Anderes" in page.text()
    assert page.run("caveats(hints, ''), hints.hidden")
