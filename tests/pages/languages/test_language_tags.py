"""A translation is found under each name that browsers and tools for translators give to its language."""

import json
from itertools import product

import pytest
from starlette.requests import Request

from tests.pages.languages import open_in
from tests.web.conftest import node  # noqa: F401, a fixture
from zyre.web import serve
from zyre.web.files.languages import catalogues_in, language_script, shared_text

#: Rows of one language: the names of its file, what its readers' browsers ask for, and files that must lose.
LANGUAGES = [
    (
        "zh_Hant zh_TW zh-TW zh-rTW zh_Hant_TW zh-CHT b+zh+Hant",
        "zh-TW zh-HK zh-MO zh-Hant-HK yue-HK",
        "zh zh_Hans zh_CN",
    ),
    ("zh zh_Hans zh_CN zh-CN zh_Hans_CN", "zh zh-CN zh-SG zh-Hans-HK", "zh_Hant zh_TW"),
    ("zh_HK zh_Hant_HK", "zh-HK zh-MO zh-Hant-HK", "zh zh_Hant zh_TW"),
    ("sr_Latn sr@latin sr_RS@latin sr-CS b+sr+Latn", "sr-Latn sr-Latn-RS sr-ME", "sr sr_Cyrl"),
    ("sr sr_Cyrl sr-SP sr_RS", "sr sr-RS sr-Cyrl-BA", "sr_Latn sr@latin"),
    ("uz@cyrillic uz_Cyrl", "uz-Cyrl-UZ", "uz"),
    ("nb no nb_NO no-NO", "nb no nb-NO no-NO nn-NO", "da"),
    ("nn nn_NO", "nn nn-NO", "nb no"),
    ("he iw he_IL iw-IL", "he iw he-IL iw-IL", "ar"),
    ("id in id_ID", "id in-ID", "ms"),
    ("fil tl tl-PH", "fil fil-PH tl", "fi"),
    ("pt pt_BR pt-rBR", "pt pt-BR", "pt_PT"),
    ("pt_PT", "pt-PT pt-AO", "pt pt_BR"),
    ("pt", "pt-PT", "pt_BR"),
    ("es_419 es-MX", "es-419 es-MX es-AR es-US", "es es_ES"),
    ("es es_ES", "es es-ES", "es_419 es_MX"),
    ("de de_DE", "de de-AT de-DE-1996", "de_CH de@formal"),
    ("sv_SE", "sv sv-FI", "da"),
    ("en_GB", "en-GB en-AU", "en_US"),
    ("ca@valencia", "ca-ES-valencia ca-valencia", "ca"),
]
PAGE = """<!doctype html><meta charset="utf-8"><title>Door</title>
<script type="module" src="zyre-language.js"></script>
<script type="module">import * as page from "./page.js"; Object.assign(window, page);</script>"""


def write_catalogues(folder, *names):
    """Each has its own name as the text ``name``."""
    folder.mkdir(exist_ok=True)
    for name in ("en", *names):
        (folder / f"{name}.json").write_text(json.dumps({"name": name}))
    return folder


def request_with(wishes, query=""):
    headers = [(b"accept-language", wishes.encode())]
    return Request({"type": "http", "headers": headers, "query_string": f"json&{query}".encode()})


def answer(folder, wishes, query=""):
    return json.loads(language_script(request_with(wishes, query), folder).body)


@pytest.mark.parametrize(("names", "wishes", "others"), LANGUAGES, ids=[row[0].split()[0] for row in LANGUAGES])
def test_each_name_of_a_file_serves_each_wish(names, wishes, others, tmp_path):
    for index, (name, wish) in enumerate(product(names.split(), wishes.split())):
        folder = write_catalogues(tmp_path / str(index), name, *others.split())
        content = answer(folder, f"{wish},en;q=0.5")
        assert content["texts"]["name"] == name, wish
        assert shared_text(request_with(wish), "name", catalogues_in(folder)) == (content["language"], name)


def test_the_switch_reaches_each_catalogue(tmp_path):
    names = {name for row in LANGUAGES for name in row[0].split()}
    languages = answer(write_catalogues(tmp_path, *names), "en")["languages"]
    assert [answer(tmp_path, "fr", f"language={language}")["language"] for language in languages] == languages


def test_the_shared_texts_follow_a_page_that_spells_their_language_differently(tmp_path):
    write_catalogues(tmp_path, "zh_Hans", "pt_BR")
    assert [answer(tmp_path, wish)["texts"]["zyre-close"] for wish in ("zh-CN", "pt")] == ["关闭", "Fechar"]


def test_a_gap_is_not_filled_in_another_script(tmp_path):
    (write_catalogues(tmp_path, "uz_Arab") / "uz.json").write_text("{}")
    content = answer(tmp_path, "uz")
    assert ("name" in content["texts"], content["english"]["name"]) == (False, "en")


def test_other_files_are_no_catalogues(tmp_path):
    write_catalogues(tmp_path, "package", "app-config", "de_backup", "de.old")
    assert [path.name for path in catalogues_in(tmp_path)] == ["en.json"]


@pytest.mark.slow
def test_a_browser_gets_the_direction_and_the_formats_of_its_script(node, browser, tmp_path):  # noqa: F811
    write_catalogues(tmp_path / "texts", "iw", "pa_Arab", "sr@latin", "zh", "zh_Hant", "no", "es_419")
    (tmp_path / "index.html").write_text(PAGE)
    cases = {
        "he-IL": ["iw", "he-IL", "rtl"],
        "pa-PK": ["pa_Arab", "pa-PK", "rtl"],
        "sr-RS": ["sr@latin", "sr-latn", "ltr"],
        "zh-HK": ["zh_Hant", "zh-HK", "ltr"],
        "nb-NO": ["no", "nb-NO", "ltr"],
        "es-MX": ["es_419", "es-MX", "ltr"],
    }
    with serve(node, tmp_path) as site:
        for wish, expected in cases.items():
            page = open_in(browser, site.url, wish)
            page.until("window.format")
            assert page.run("[t('name'), format.locale, document.dir]") == expected


@pytest.mark.slow
def test_a_film_starts_with_the_subtitles_of_the_browser(web, browser, tmp_path):
    phone = browser.open(web("films", tmp_path).url)
    phone.says("No films yet")
    offered = ["en", "zh-Hans", "zh-Hant", "no", "he", "fil", "pt", "pt-BR", "es", "es-419", "sr", "sr-Latn"]
    about = json.dumps({"subtitleTracks": [{"label": tag, "language": tag} for tag in offered]})
    cases = {"zh-TW": "zh-Hant", "zh": "zh-Hans", "nb-NO": "no", "iw": "he", "tl": "fil", "pt-BR": "pt-BR"}
    cases |= {"pt-PT": "pt", "es-MX": "es-419", "es-ES": "es", "sr-Latn-RS": "sr-Latn", "en-US@posix": "en"}
    for wish, expected in cases.items():
        phone.run(f"Object.defineProperty(navigator, 'languages', {{ value: ['{wish}'], configurable: true }}), 0")
        assert (
            phone.run(f"import('./tracks.js').then((one) => one.chooseSubtitles({{}}, {about}, 0).label)") == expected
        )
