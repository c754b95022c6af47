"""All catalogues are complete, and agree with each other and with the code."""

import ast
import errno
import json
import os
import re
import sys
from functools import cache
from html import unescape

import pytest

from zyre.web.files.client_folder import CLIENT
from zyre.web.site.app import PAGES

#: The plural forms of each language, as `Intl.PluralRules` names them.
FORMS = {
    **dict.fromkeys(("en", "de"), ("one", "other")),
    **dict.fromkeys(("es", "fr", "pt"), ("one", "many", "other")),
    **dict.fromkeys(("zh", "ja"), ("other",)),
    "ar": ("zero", "one", "two", "few", "many", "other"),
}
FOLDERS = sorted(path.parent for root in (CLIENT, PAGES) for path in root.rglob("en.json"))
SHARED = [folder for folder in FOLDERS if folder.name != "texts"]
TRANSLATED = [folder.parent for folder in FOLDERS if folder not in SHARED]
#: A text of up to this many words is unclear without its place, so it needs a note.
MAX_WORDS_OF_SHORT_TEXT = 4
PLACEHOLDER = re.compile(r"\{\{(\w+)\}\}")
USED_KEY = re.compile(r'(?:\bt\(\s*|\bdata-t(?:-[\w-]+)?=|\btranslated\((?:\w+|\w+\([^()]*\)),\s*)"([\w-]+)"(?! \+)')


def name_of(folder):
    return folder.relative_to(PAGES.parent).as_posix()


@cache
def read(folder, language="en"):
    pairs = json.loads((folder / f"{language}.json").read_bytes(), object_pairs_hook=list)
    assert len(dict(pairs)) == len(pairs), "a key is repeated"
    return dict(pairs)


def english_of(page):
    """The texts that a page has, by their keys without plural forms."""
    folders = [folder for folder in (*SHARED, page / "texts") if folder in FOLDERS]
    return {key.partition("_")[0]: text for folder in folders for key, text in read(folder).items()}


def sources(folder, *endings):
    return [path.read_text("utf-8") for ending in endings for path in folder.rglob(f"*{ending}")]


@pytest.mark.parametrize("folder", FOLDERS, ids=name_of)
def test_each_language_has_all_texts_forms_and_placeholders(folder):
    assert {path.name for path in folder.iterdir()} - {"NOTES.md"} == {f"{language}.json" for language in FORMS}
    english = read(folder)
    assert [key for key in english if not re.fullmatch(r"[a-z0-9-]+(_one|_other)?", key)] == []
    for language, forms in FORMS.items():
        texts = read(folder, language)
        assert set(texts) == {re.sub("_.*", f"_{form}", key) for key in english for form in forms}, language
        for key, text in texts.items():
            differing = set(PLACEHOLDER.findall(text)) ^ set(PLACEHOLDER.findall(english[re.sub("_.*", "_other", key)]))
            assert differing <= ({"count"} if "_" in key else {"detail"}), (language, key)
            assert language == "en" or "{{detail}}" not in text, (language, key)
            assert text.strip(), (language, key)
            assert not re.search("[{}]", PLACEHOLDER.sub("", text)), (language, key)


@pytest.mark.parametrize("folder", FOLDERS, ids=name_of)
def test_each_short_text_has_a_note_for_translators(folder):
    english = read(folder)
    short = {key.partition("_")[0] for key, text in english.items() if len(text.split()) <= MAX_WORDS_OF_SHORT_TEXT}
    noted = re.findall(r"^\| `([^`]+)` \| *[^|\s]", (folder / "NOTES.md").read_text("utf-8"), re.MULTILINE)
    assert short - set(noted) == set(), "these texts need a row in NOTES.md"
    assert set(noted) - {key.partition("_")[0] for key in english} == set(), "these rows have no text"
    assert len(noted) == len(set(noted)), "a row is repeated"


def test_no_shared_catalogue_hides_a_text_of_another():
    keys = [key for folder in SHARED for key in read(folder)]
    assert [key for key in keys if keys.count(key) > 1] == []


@pytest.mark.parametrize("page", [CLIENT, *TRANSLATED], ids=name_of)
def test_the_code_names_only_existing_texts_and_has_the_same_english(page):
    english, code = english_of(page), "\n".join(sources(page, ".js", ".html")).replace(r"\u2011", "\u2011")
    assert set(USED_KEY.findall(code)) - set(english) == set()
    copies = re.findall(r'data-t="([\w-]+)"[^<>]*>\s*([^<\s][^<]*)', code)
    copies += re.findall(r'\bt\("([\w-]+)", \{\}, "(.*?)"\)', code)
    assert [key for key, text in copies if unescape(text).split() != english[key].split()] == []


@pytest.mark.parametrize("page", TRANSLATED, ids=name_of)
def test_each_refusal_of_a_page_has_a_code_with_a_text(page):
    trees = [ast.parse(text) for text in sources(page, ".py") if "Refusal(" in text]
    calls = [node for tree in trees for node in ast.walk(tree) if isinstance(node, ast.Call)]
    for call in (call for call in calls if getattr(call.func, "id", "") == "Refusal"):
        code = {keyword.arg: keyword.value for keyword in call.keywords}.get("code")
        assert code, ast.unparse(call)
        assert not isinstance(code, ast.Constant) or f"refusal-{code.value}" in english_of(page), code.value


def test_shared_sentences_are_recognized_because_the_code_still_has_their_words():
    texts = [text for name in ("web", "state", "guests") for text in sources(PAGES.parents[1] / name, ".py", ".js")]
    code = re.sub(r'"\n\s+f?"', "", "\n".join(texts))
    for key, text in read(CLIENT / "texts" / "common").items():
        if key.startswith("said-errno-"):
            assert sys.platform != "linux" or text == os.strerror(getattr(errno, key.rpartition("-")[2].upper()))
        elif key.startswith(("said-", "refusal-")) and f'"{key}"' not in code:  # a general text is named by its key
            assert all(part.strip("'") in code for part in PLACEHOLDER.split(text)[::2]), key


def test_hints_about_slides_are_recognized_because_the_code_still_has_their_words():
    code = "\n".join(sources(PAGES / "talk", ".py"))
    for key, text in read(PAGES / "talk" / "texts").items():
        assert not key.startswith("said-deck-") or all(part in code for part in PLACEHOLDER.split(text)[::2]), key


def test_the_reasons_of_closed_sockets_have_their_codes():
    reasons = re.findall(r'^  "([\w-]+)": /(.*)/,$', (CLIENT / "zyre-refusals.js").read_text("utf-8"), re.M)
    assert reasons
    for code, start in reasons:
        assert re.match(start, PLACEHOLDER.sub("3", english_of(PAGES)[f"refusal-{code}"]))
