"""What the audience adds to a talk: words, answers to a quiz, and questions."""

import json
from itertools import combinations

import pytest

from tests.pages.talk.test_quiz import turn
from tests.pages.test_vote import table
from tests.support.nodes import until
from tests.web.browser import PROJECTOR
from zyre.web.pages.questions import answers_name, count_answers, new_question

#: What guests type, and how it is counted.
SPELLINGS = [
    (["ki", "KI", "KI", "Ki"], {"KI": 4}),
    (["iPhone", "IPHONE", "iPhone"], {"iPhone": 3}),
    (["tie", "Tie"], {"Tie": 2}),
    (["STRASSE", "Stra\u00dfe", "Stra\u00dfe", "STRA\u1e9eE"], {"Stra\u00dfe": 4}),
    (["\u0130zmir", "\u0130zmir", "izmir", "\u0130ZM\u0130R", "Izmir", "i\u0307zmir"], {"\u0130zmir": 6}),
    (["KIR", "k\u0131r", "k\u0131r", "kir"], {"k\u0131r": 3, "kir": 1}),
    (["\u03a6\u03a9\u03a3", "\u03c6\u03c9\u03c3"], {"\u03a6\u03a9\u03a3": 2}),
    (["\uff21\uff29", "AI", "AI"], {"AI": 3}),
    (["\uff76\uff9e\uff7d", "\u30ac\u30b9", "\u30ab\u30b9"], {"\u30ac\u30b9": 2, "\u30ab\u30b9": 1}),
    (["schon", "sch\u00f6n"], {"schon": 1, "sch\u00f6n": 1}),
]
CLOUD = "[...document.querySelectorAll('.answers li')].map((one) => one.innerText)"
BOXES = (
    "[...document.querySelectorAll('.cloud li')].map((one) => [one.innerText, one.getBoundingClientRect().toJSON()])"
)
TILES = """[...document.querySelectorAll(".options button")].map((one) =>
    [getComputedStyle(one).backgroundColor, getComputedStyle(one, "::after").webkitMaskImage])"""
RESULTS = """[...document.querySelectorAll(".options :is(b, i)")]
    .filter((one) => one.checkVisibility({ visibilityProperty: true })).length"""
STAGED = "document.querySelector('#staged bdi')?.checkVisibility() && document.querySelector('#staged bdi').innerText"


@pytest.mark.parametrize(("typed", "counted"), SPELLINGS)
def test_words_are_counted_without_case_in_their_usual_spelling(typed, counted):
    answers = {f"{number:032X}": [word] for number, word in enumerate(typed)}
    assert count_answers(new_question("?", kind="words"), answers) == counted
    open_answers = {uuid: word for uuid, (word,) in answers.items()}
    assert set(count_answers(new_question("?", kind="text"), open_answers)) == set(typed)


@pytest.mark.full
def test_the_cloud_has_the_words_of_the_saved_result_and_hides_all_spellings(web, browser, guest, tmp_path):
    (tmp_path / "slides.md").write_text("# Words\n? words")
    host = web("talk", tmp_path / "slides.md")
    for place in range(max(len(typed) for typed, _ in SPELLINGS)):
        one = guest(host.url)
        words = [typed[place] for typed, _ in SPELLINGS if place < len(typed)]
        assert not one.write({one.uuid: words}, answers_name(one.call("slides")[0]["question"]))
    expected = {word: count for _, counted in SPELLINGS for word, count in counted.items()}
    speaker, mia = browser.open(host.host_url), browser.open(host.url)
    speaker.until(f"{CLOUD}.sort().join() === {json.dumps(','.join(sorted(expected)))}")
    speaker.tap("iPhone")
    mia.fill("#question input", "iphone, NASA, NASA, kI, KI")
    mia.press()
    for page in (speaker, mia):
        page.says("NASA")
    assert sorted(mia.run(CLOUD)) == sorted({*expected, "NASA"} - {"iPhone"})
    host.stop()
    saved = {word: int(count) for _, _, word, count, *_ in table(host.record("saved")["path"])[1:]}
    assert saved == expected | {"KI": 5, "iPhone": 4, "NASA": 1}


@pytest.mark.full
def test_an_open_quiz_has_the_same_tiles_on_all_screens_and_no_result(web, browser, tmp_path):
    (tmp_path / "slides.md").write_text("# Which?\n- [x] Mars\n" + "".join(f"- [ ] Moon {n}\n" for n in range(5)))
    host = web("talk", tmp_path / "slides.md")
    projector, mia = browser.open(host.host_url, PROJECTOR), browser.open(host.url)
    projector.says("The quiz begins soon")
    turn(projector)
    mia.tap("Mars")
    projector.says("1 vote")
    tiles = projector.run(TILES)
    assert mia.run(TILES) == tiles
    assert [len(set(marks)) for marks in zip(*tiles, strict=True)] == [6, 6]
    assert [page.run(RESULTS) for page in (projector, mia)] == [0, 0]
    turn(projector)
    for page in (projector, mia):
        page.says("100%")
        assert [shape for _, shape in page.run(TILES)] == [shape for _, shape in tiles]


@pytest.mark.full
def test_only_the_speaker_puts_a_question_on_the_stage(web, browser, guest, tmp_path):
    (tmp_path / "slides.md").write_text("# First\n---\n# Second")
    host, text = web("talk", tmp_path / "slides.md"), "Why <b>bold</b>?"
    projector, speaker, mia = browser.open(host.host_url, PROJECTOR), browser.open(host.host_url), guest(host.url)
    assert not mia.write({"1": text}, "asked")
    assert mia.write({"staged": {"id": "1", "text": text}})
    speaker.tap("Questions (1)")
    speaker.tap("Show on stage")
    projector.says(text)
    assert "First" not in projector.run("content.innerText")
    assert not mia.write({"1": "Something rude"}, "asked")
    projector.run("window.isOld = true, location.reload()")
    projector.until(f"!window.isOld && ({STAGED}) === {text!r}")
    takes_it_away = [
        lambda: speaker.tap("Stop showing"),
        lambda: projector.press("ArrowRight"),
        lambda: guest(host.host_url).call("ask", slide=0, text="Ready?", kind="text", options=[], right=[]),
        lambda: speaker.touch("#asked [data-icon=trash-2]"),
    ]
    for take_away in takes_it_away:
        projector.until(STAGED)
        take_away()
        projector.until(f"!({STAGED}) && content.innerText.includes('First')")
        if take_away is not takes_it_away[-1]:
            speaker.tap("Show on stage")


@pytest.mark.full
def test_the_cloud_is_packed_around_its_most_frequent_word_and_stays_still(web, browser, guest, tmp_path):
    (tmp_path / "slides.md").write_text("# Words\n? words")
    host = web("talk", tmp_path / "slides.md")
    guests, projector = [guest(host.url) for _ in range(13)], browser.open(host.url, PROJECTOR)
    section = answers_name(guests[0].call("slides")[0]["question"])

    def boxes(count):
        projector.until(f"document.querySelectorAll('.cloud li[style]').length === {count}")
        projector.until("!document.getAnimations().length")
        return projector.run(BOXES)

    for number, one in enumerate(guests[1:]):
        assert not one.write({one.uuid: ["sea", f"word {number}", f"wave {number % 3}"]}, section)
    before = boxes(16)
    (word, sea), *others = before
    assert (word, projector.run("document.querySelector('.cloud li').dataset.votes")) == ("sea", "12 votes")
    assert all(sea["height"] > 1.5 * box["height"] for _, box in others)
    assert min(box["y"] for _, box in others) < sea["y"] < max(box["y"] for _, box in others)
    for (_, one), (_, other) in combinations(before, 2):
        gaps = (max(one[a] - other[b], other[a] - one[b]) for a, b in (("left", "right"), ("top", "bottom")))
        assert max(gaps) > -1

    def places(found):
        """The places in relation to the middle word, which do not change if the whole cloud shrinks."""
        centre = dict(found)["sea"]
        return [(dict(found)[word][axis] - centre[axis]) / centre["height"] for word, _ in before for axis in "xy"]

    assert not guests[0].write({guests[0].uuid: ["a newcomer"]}, section)
    assert places(boxes(17)) == pytest.approx(places(before), abs=0.1)


@pytest.mark.full
def test_all_that_the_speaker_removes_comes_back_singly(web, browser, guest, tmp_path):
    (tmp_path / "slides.md").write_text("# Words\n? words\n---\n# Two")
    host = web("talk", tmp_path / "slides.md")
    speaker, mia = browser.open(host.host_url), guest(host.url)
    assert not mia.write({mia.uuid: ["apple", "pear"]}, answers_name(mia.call("slides")[0]["question"]))
    assert not mia.write({"1": "Why?"}, "asked")
    for count, word in enumerate(("apple", "pear"), 1):
        speaker.tap(word)
        speaker.says(f"Removed ({count})")
    guest(host.host_url).call("ask", slide=0, text="Ready?", kind="text", options=[], right=[])
    speaker.tap("Remove question")
    speaker.tap("Questions (1)")
    speaker.touch("#asked [data-icon=trash-2]")
    speaker.tap("Close")
    speaker.run("document.querySelector('.toasts').remove()")
    speaker.tap("Removed (4)")
    speaker.touch("#removed li:nth-child(2) button")
    speaker.until("document.querySelectorAll('#removed li').length === 3")
    speaker.touch("#removed li:first-child button")
    until(lambda: mia.call("slides")[0]["typed"])
    host.stop()
    assert [(row[1], row[2], row[5]) for row in table(host.record("saved")["path"])[1:]] == [
        ("Words", "apple", ""),
        ("Words", "pear", "hidden"),
        ("Ready?", "", ""),
        ("Asked by the room", "Why?", "removed"),
    ]
