"""Undo and redo in the notes, beside other writers."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.pages.test_notes_drafts import AREA, open_notes
from tests.support.nodes import until
from zyre.web.pages.notes import words

CTRL, SHIFT = 2, 8
REDO = "{ inputType: 'historyRedo', cancelable: true }"


def press(phone, key, modifiers=0, **more):
    for kind in ("rawKeyDown", "keyUp"):
        phone.call("Input.dispatchKeyEvent", type=kind, key=key, modifiers=modifiers, **more)
        more = {}


#: The ways to undo and to redo. A phone's keyboard sends a command, and no key.
WAYS = {
    "keys": (lambda phone: press(phone, "z", CTRL), lambda phone: press(phone, "Z", CTRL | SHIFT)),
    "Russian keys": (
        lambda phone: press(phone, "я", CTRL, code="KeyZ"),
        lambda phone: press(phone, "н", CTRL, code="KeyY"),
    ),
    "commands": (
        lambda phone: press(phone, "Unidentified", commands=["undo"]),
        lambda phone: phone.run(f"{AREA}.dispatchEvent(new InputEvent('beforeinput', {REDO}))"),
    ),
    "buttons": (lambda phone: phone.touch("#undo"), lambda phone: phone.touch("#redo")),
}


@pytest.mark.skipif(not shutil.which("node"), reason="needs Node.js")
def test_the_history_keeps_words_whole_in_random_edits():
    history = Path(words.__file__).with_name("history.js").as_uri()
    pattern = words.WORD.pattern.removeprefix("(?s)").replace("++", "+").replace("\0", r"\0")
    subprocess.run(["node", Path(__file__).with_name("notes_history.mjs"), history, pattern], check=True)


@pytest.mark.full
def test_a_deleted_text_comes_back_with_the_letter_of_another_guest(web, browser, tmp_path):
    (path := tmp_path / "notes.md").write_text(text := "milk\nbread")
    url = web("notes", path).url
    mia, ben = open_notes(browser, url), open_notes(browser, url)

    def all_have(text):
        for phone in (mia, ben):
            phone.until(f"{AREA}.value === {text!r}")
        until(lambda: path.read_text() == text)

    for letter, (undo, redo) in zip("wxyz", WAYS.values(), strict=True):
        mia.run(f"{AREA}.focus(), {AREA}.select()")
        press(mia, "Backspace", windowsVirtualKeyCode=8)
        all_have("")
        ben.fill("textarea", letter)
        all_have(letter)
        mia.until("undo.ariaDisabled === 'false'")
        undo(mia)
        all_have(text := f"{text} {letter}")
        redo(mia)
        all_have(letter)
        undo(mia)
        all_have(text)


@pytest.mark.full
def test_typed_letters_are_one_step_also_while_another_guest_writes(web, browser, guest, tmp_path):
    (path := tmp_path / "notes.md").write_text("milk\n")
    mia = open_notes(browser, url := web("notes", path).url)
    mia.fill("textarea", "milk\n\n")
    mia.until("undo.ariaDisabled === 'false'")
    press(mia, "z", CTRL)  # this step can be from before the history was loaded
    mia.until(f"{AREA}.value === 'milk\\n'")
    mia.says("Saved in")
    mia.run("Object.defineProperty(Event.prototype, 'timeStamp', { value: 0 }), 0")  # a slow machine makes no pause
    for letter in "te":
        mia.type(letter)
    guest(url).call("sync", base="milk\n", text="oat milk\n", ticket="1")
    mia.until(f"{AREA}.value === 'oat milk\\nte'")
    mia.type("a")
    assert mia.run(f"{AREA}.value") == "oat milk\ntea"
    press(mia, "z", CTRL)
    assert mia.run(f"[{AREA}.value, undo.ariaDisabled, redo.ariaDisabled]") == ["oat milk\n", "true", "false"]


@pytest.mark.full
def test_a_word_that_arrives_at_the_cursor_stays_apart_from_the_next_one(web, browser, guest, tmp_path):
    mia = open_notes(browser, url := web("notes", tmp_path / "notes.md").url)
    mia.run(f"{AREA}.focus()")
    guest(url).call("sync", base="", text="tea", ticket="1")
    mia.until(f"{AREA}.value === 'tea'")
    for letter in "milk":
        mia.type(letter)
    assert mia.run(f"{AREA}.value") == "milk tea"
