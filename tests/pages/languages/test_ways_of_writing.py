"""Notes, chat and map with keyboards that compose words, and with scripts that have no spaces."""

import pytest

from tests.pages.host import enter
from tests.support.nodes import until
from zyre.web.pages.map.summary import summarize
from zyre.web.pages.notes.merging import applied, merged_edits

AREA = "document.querySelector('textarea')"
#: The keys that were typed, and the word that replaces them.
WORDS = (("さかな", "魚"), ("ni hao", "你好"), ("하", "한"), ("^", "ê"))


def compose(phone, keys):
    phone.call("Input.imeSetComposition", text=keys, selectionStart=len(keys), selectionEnd=len(keys))


@pytest.mark.parametrize(("keys", "word"), WORDS)
def test_a_word_replaces_its_keys_while_both_ends_of_its_clause_change(keys, word):
    theirs = f"私は今日{keys}を買う予定"
    assert (
        applied(theirs, merged_edits(f"今日{keys}を買う", f"今日{word}を買う", theirs)) == f"私は今日{word}を買う予定"
    )


@pytest.mark.full
def test_the_text_of_others_waits_for_a_composed_word(web, browser, guest, tmp_path):
    (path := tmp_path / "list.md").write_text(text := "milk\n")
    url = web("notes", path).url
    phone, other = browser.open(url), guest(url)
    phone.until(f"{AREA}?.readOnly === false")
    phone.run(f"{AREA}.focus(), {AREA}.setSelectionRange(5, 5)")
    for keys, word in WORDS:
        compose(phone, keys)
        until(lambda keys=keys: path.read_text("utf-8").endswith(keys))  # an unfinished word is saved, too
        phone.run("performance.now = ((now) => () => now() + 60_000)(performance.now.bind(performance)), 0")
        other.call("sync", base=text, text=f"oat {text}", ticket=keys)
        phone.says("Finish your word")
        phone.type(word)
        text = f"oat {text}{word}"
        phone.until(f"{AREA}.value === {text!r}")
    phone.run(f"{AREA}.dispatchEvent(new CompositionEvent('compositionstart'))")  # Android's cursor touches a word
    other.call("sync", base=text, text=f"tea {text}", ticket="tea")
    phone.until(f"{AREA}.value.startsWith('tea')")


@pytest.mark.full
def test_a_message_leaves_a_composed_word_alone_and_its_links_end_before_punctuation(web, browser):
    url = web("chat").url
    mia, ben = (enter(browser, url, name) for name in ("Mia", "Ben"))
    mia.fill("#room input", "1")
    compose(mia, "さかな")
    ben.fill("#room input", "http://a.test/地図。明日 http://b.test\N{ARABIC QUESTION MARK}")
    ben.press()
    mia.says("明日")
    mia.type("魚")
    assert mia.run("document.querySelector('#room input').value") == "1魚"
    assert mia.run("[...log.querySelectorAll('a')].map((a) => a.text)") == ["http://a.test/地図", "http://b.test"]


@pytest.mark.parametrize("search", ["\N{FULLWIDTH LATIN SMALL LETTER K}", "Ku\N{COMBINING DIAERESIS}che"])
def test_the_map_finds_a_name_from_any_keyboard(search):
    assert summarize([{"id": "1", "name": "Küche", "groups": [], "isPhone": False}], [], search)["summary"]["found"]
