"""The questions that a speaker types on a phone."""

import pytest

from tests.pages.talk.pdfs import page, pdf
from tests.pages.test_vote import table
from tests.web.browser import PROJECTOR
from tests.web.engines import in_engines
from zyre.web.pages.questions import answers_name
from zyre.web.pages.talk.typed_questions import Typed, checked_question
from zyre.web.site.page import Refusal

QUIZ = {"text": "A planet?", "kind": "one", "options": ["Moon", "Mars"], "right": ["Mars"]}


@pytest.mark.parametrize(
    "wrong",
    [
        {"text": " "},
        {"text": "a" * 281},
        {"kind": "x"},
        {"options": ["Mars"] * 2},
        {"options": [1, 2]},
        {"right": [[]]},
    ],
)
def test_a_wrong_question_is_refused(wrong):
    with pytest.raises(Refusal):
        checked_question(**QUIZ | wrong)


@pytest.mark.parametrize(("titles", "index"), [("ABC", 1), ("XABC", 2), ("AXC", 1), ("BBB", 1), ("A", 0)])
def test_a_question_follows_its_slide(titles, index):
    assert Typed(1, "B", {}, []).place(titles) == index


@pytest.mark.full
def test_a_question_outlasts_a_crash_and_a_round_and_its_answers_outlast_its_removal(web, guest, tmp_path):
    (path := tmp_path / "a.md").write_text("# One\n---\n# Two")
    host = web("talk", path)
    assert guest(host.url).post("ask", slide=1, **QUIZ).status_code == 409
    name = guest(host.host_url).call("ask", slide=1, **QUIZ)
    host.process.kill()
    host.process.wait()

    host = web("talk", path, "--fresh")
    mia, speaker = guest(host.url), guest(host.host_url)
    assert [one.call("slides")[1]["typed"][0]["right"] for one in (mia, speaker)] == [[], ["Mars"]]
    assert not mia.write({mia.uuid: "Moon"}, answers_name({"id": name}))
    assert [one.post("remove", question=name).status_code for one in (mia, speaker)] == [409, 200]
    assert mia.call("slides")[1]["typed"] == []
    host.stop()
    assert [row[:6] for row in table(host.record("saved")["path"])[1:]] == [
        ["2", "A planet?", "Moon", "1", "no", "removed"],
        ["2", "A planet?", "Mars", "0", "yes", "removed"],
    ]


@pytest.mark.full
@in_engines("chromium", "webkit")
def test_the_speaker_asks_beside_a_page_of_a_pdf(web, browser, tmp_path):
    host = web("talk", pdf(tmp_path / "a.pdf", page("Tides"), page("Planets")))
    projector, speaker = browser.open(host.url, PROJECTOR), browser.open(host.host_url)
    speaker.tap("Next")
    fills_screen = "document.querySelector('img[alt=Planets]')?.offsetWidth === innerWidth"
    projector.until(fills_screen)
    speaker.tap("Ask the room")
    speaker.fill("#text", "Is <b>Mars</b> red?")
    speaker.run("document.querySelector('#right input').click()")
    speaker.tap("Ask now")
    projector.says("Is <b>Mars</b> red?")
    projector.tap("Answer on this device")
    projector.tap("Yes")
    speaker.says("1 vote")
    speaker.tap("Show the answer")
    projector.says("Your answer is right")
    speaker.tap("Remove question")
    projector.until(fills_screen)
