"""``zyre web notes``."""

import os
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.nodes import until
from zyre.web.pages.notes.merging import applied, edits_between, merged_edits
from zyre.web.pages.notes.program import _Notes

AREA = "document.querySelector('textarea')"
TEXTS = st.text("ab \n\N{UNICORN FACE}", max_size=30)


def merged(base, mine, theirs, is_repeated=False):
    return applied(theirs, merged_edits(base, mine, theirs, is_repeated))


@given(TEXTS, TEXTS)
def test_a_change_of_one_side_is_the_result(base, new):
    assert applied(base, edits_between(base, new)) == merged(base, new, base) == merged(base, base, new) == new


@given(TEXTS, st.data())
def test_nothing_that_one_side_has_typed_is_lost(base, data):
    def changed(word):
        start, end = sorted(data.draw(st.integers(0, len(base))) for _ in range(2))
        return base[:start] + word + base[end:]

    result = merged(base, changed("MINE"), changed("xyz"))
    assert (result.count("MINE"), result.count("xyz")) == (1, 1)
    assert len(result) <= 2 * len(base) + 9  # a word that both have changed is there twice


def test_edits_at_several_places_are_merged():
    base = "milk\nbread and jam\neggs\n"
    mine, theirs = "oat milk\nbread and jam\n", "milk\nbrown bread and honey\neggs\ntea\n"
    assert merged(base, mine, theirs) == "oat milk\nbrown bread and honey\ntea\n"
    assert merged("a\n", "a\nb\n", "a\nb\nc\n", is_repeated=True) == "a\nb\nc\n"


@pytest.mark.full
def test_the_file_keeps_its_form_and_an_editor_takes_part(web, guest, tmp_path):
    (path := tmp_path / "list.txt").write_bytes("K\u00e4se\r\n".encode("utf-8-sig"))
    mia = guest((first := web("notes", path)).url)
    for _ in range(2):  # the first answer was lost
        mia.call("sync", base="K\u00e4se\n", text="K\u00e4se\nmilk\n", ticket="1")
    until(lambda: path.read_bytes() == "K\u00e4se\r\nmilk\r\n".encode("utf-8-sig"))
    path.write_text("\N{UNICORN FACE} K\u00e4se\nmilk\n", "utf-8")
    until(
        lambda: (
            mia.call("sync", base="K\u00e4se\nmilk\n", text="K\u00e4se\nmilk\n")["edits"]
            == [[0, 0, "\N{UNICORN FACE} "]]
        )
    )
    first.process.kill()
    first.end()
    path.write_text("\N{UNICORN FACE} K\u00e4se\nmilk\ntea\n", "utf-8")
    mia = guest(web("notes", path).url)
    assert mia.call("sync", base="", text="")["edits"] == [[0, 0, path.read_text("utf-8")]]
    assert "full" in mia.post("sync", base="", text="x" * 500_000).text


@pytest.mark.slow
def test_two_phones_type_at_the_same_place_and_one_goes_on_offline(web, browser, tmp_path):
    host = web("notes", path := tmp_path / "notes.md")
    mia, ben = browser.open(host.url), browser.open(host.url)
    for phone in (mia, ben):
        phone.until(f"{AREA}?.readOnly === false")
        phone.touch("textarea")
    words = "Bring the tent \N{TENT}.", "WHO-HAS-THE-MAP?!"
    for letters in zip(*words, strict=True):
        for phone, letter in zip((mia, ben), letters, strict=True):
            phone.call("Input.insertText", text=letter)
            phone.run("new Promise((done) => setTimeout(done, 30))")
    for phone in (mia, ben):
        phone.until(f"{[' '.join(words), ' '.join(words[::-1])]}.includes({AREA}.value)")
    text = mia.run(f"{AREA}.value")
    until(lambda: path.exists() and path.read_text("utf-8") == text)
    host.process.kill()
    host.end()
    mia.says("Connection lost")
    mia.call("Input.insertText", text=" And pegs.")
    mia.says("Not sent yet")
    mia.go("about:blank")
    again = web("notes", path, "--http", host.http)
    mia.go(again.url)
    expected = text.replace(words[0], f"{words[0]} And pegs.")
    ben.until(f"{AREA}.value === {expected!r}")
    again.stop()
    assert path.read_text("utf-8") == expected


@pytest.mark.parametrize(("name", "is_hindered"), [("list.md", True), ("new/list.md", False)])
def test_a_locked_folder_is_named_before_the_first_word(tmp_path, monkeypatch, name, is_hindered):
    monkeypatch.setattr(os, "access", lambda *_: False)  # the mode of a folder does not stop root
    assert bool(_Notes.obstacle(SimpleNamespace(_path=tmp_path / name, _is_unsaved=False))) is is_hindered
