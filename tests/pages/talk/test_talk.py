"""``zyre web talk``."""

import pytest

from tests.cli.command import run
from tests.pages.content import PLACE, photo
from tests.pages.talk.test_quiz import turn
from tests.pages.test_vote import table
from tests.support.nodes import until
from tests.web.browser import PROJECTOR
from zyre.web.pages.talk.slides import read_slides

SLIDES = """---
title: Front matter
---
# Gr\u00fc\u00dfe <script>alert(1)</script>
![A lake](my lake.jpg) [bad](javascript:alert(1))
<!-- smile -->
---
## Which is a planet?
- [ ] Moon
- [x] Mars
---
## Code
```
---
- [ ] no question <!-- no note -->
```
---
## One word?
? words
---
## How was it?
? scale 1-3
"""


def test_slides_have_questions_notes_and_no_scripts():
    first, quiz, code, words, scale = read_slides(SLIDES)
    assert ("<script" in first.html, "href" in first.html, first.notes, first.pictures) == (
        False,
        False,
        "smile",
        ["my lake.jpg"],
    )
    assert (quiz.question["options"], quiz.question["kind"], quiz.right) == (["Moon", "Mars"], "one", ["Mars"])
    assert (code.question, code.notes, "no note" in code.html) == (None, "", True)
    assert [words.question["kind"], scale.question["options"]] == ["words", ["1", "2", "3"]]


def test_a_list_of_tasks_need_not_be_a_quiz():
    (slide,) = read_slides("# Done\n- [x] shipped\n- [ ] docs\n? none")
    assert (slide.question, "shipped" in slide.html, "none" in slide.html) == (None, True, False)


@pytest.mark.full
def test_a_full_slide_fits_on_the_projector(web, browser, tmp_path):
    table = "|" + " Quarter |" * 12 + "\n|" + "---|" * 12 + "\n|" + " 12,000 |" * 12
    (tmp_path / "slides.md").write_text("# Long\n" + "- an item\n" * 15 + f"\n{table}\n\nLast")
    projector = browser.open(web("talk", tmp_path / "slides.md").url, PROJECTOR)
    projector.says("Last")
    projector.until("document.documentElement.scrollHeight <= innerHeight + 1")
    assert projector.run("document.querySelector('th:last-child').getBoundingClientRect().right < innerWidth")


def test_without_rules_each_heading_begins_a_slide():
    slides = read_slides("# One\ntext\n### Part\n## Again?\n* [ ] Yes\n## Again?\n* [ ] Yes")
    assert [slide.title for slide in slides] == ["One", "Again?", "Again?"]
    assert slides[1].question["id"] != slides[2].question["id"]


@pytest.mark.full
@pytest.mark.parametrize(
    ("content", "cause"),
    [
        (b"# A\n\n? cloud", "line 3: there is no question '? cloud'"),
        (b"# A\n? several", "needs options"),
        (b" \n", "is empty"),
        (b"%PDF-1.7\n%\xe2\xe3\xcf", "it is damaged"),
        (b"PK\x03\x04", "export it as PDF"),
    ],
)
def test_wrong_slides_are_refused_with_the_cause(tmp_path, content, cause):
    (tmp_path / "slides.md").write_bytes(content)
    code, _, error = run("web", "talk", tmp_path / "slides.md", "--interface", "lo", "--port", 0)
    assert (code, cause in error) == (2, True), error


@pytest.mark.slow
def test_guests_get_neither_notes_nor_answers_nor_other_files(web, guest, tmp_path):
    (tmp_path / "slides.md").write_bytes(SLIDES.replace("\n", "\r\n").encode("utf-16"))
    photo(tmp_path / "my lake.jpg")
    host = web("talk", tmp_path / "slides.md")
    mia, speaker = guest(host.url), guest(host.host_url)
    assert {*mia.call("slides")[1]} == {"title", "html", "question"}
    assert speaker.call("slides")[1]["right"] == ["Mars"]
    assert [mia.post("picture", name=name).status_code for name in ("my lake.jpg", "slides.md")] == [200, 409]
    assert PLACE not in mia.post("picture", name="my lake.jpg").content
    assert mia.write({"slide": 3})
    (tmp_path / "slides.md").write_text("# Saved again")
    until(lambda: mia.call("slides")[0]["title"] == "Saved again")


@pytest.mark.slow
def test_the_room_takes_part_in_a_talk(web, browser, tmp_path):
    (tmp_path / "slides.md").write_text(SLIDES, "utf-8")
    photo(tmp_path / "my lake.jpg")
    host = web("talk", tmp_path / "slides.md")
    projector, speaker, mia = (
        browser.open(host.host_url, PROJECTOR),
        browser.open(host.host_url),
        browser.open(host.url),
    )
    mia.until("document.querySelector('#slide img')?.naturalWidth")
    speaker.says("smile")
    projector.until(f"document.querySelector('aside code')?.innerText === {host.url!r}")
    assert "smile" not in projector.text()
    projector.call("Emulation.setDeviceMetricsOverride", width=800, height=600, deviceScaleFactor=1, mobile=False)
    projector.until("innerWidth === 800 && !document.querySelector('#notes').checkVisibility()")
    projector.call("Emulation.setDeviceMetricsOverride", width=1280, height=720, deviceScaleFactor=1, mobile=False)
    speaker.tap("Next")
    mia.tap("Moon")
    projector.says("1 vote")
    assert "100%" not in projector.text()
    speaker.tap("Show the answer")
    projector.says("100%")
    mia.says("Your answer is not right")
    mia.until("document.querySelector('.options button:last-child:disabled')?.innerText.includes('Right')")
    for title in ("Podium", "Code", "One word?"):
        turn(projector)
        mia.says(title)
    mia.fill("#question input", " Great, rude ")
    mia.press()
    projector.says("rude")
    speaker.tap("rude")
    projector.until("document.querySelector('.answers').innerText === 'Great'")
    mia.tap("Ask the speaker")
    mia.fill("#asking input", "Why <b>?")
    mia.press()
    mia.tap("I want to know this, too: 0")
    speaker.tap("Questions (1)")
    speaker.until("document.querySelector('.like').innerText === '1'")
    host.stop()
    assert [row[:4] for row in table(host.record("saved")["path"])[1:9]] == [
        ["2", "Which is a planet?", "Moon", "1"],
        ["2", "Which is a planet?", "Mars", "0"],
        ["4", "One word?", "Great", "1"],
        ["4", "One word?", "rude", "1"],
        *(["5", "How was it?", number, "0"] for number in "123"),
        ["", "Asked by the room", "Why <b>?", "1"],
    ]
    late = browser.open(web("talk", tmp_path / "slides.md", "--http", host.http).url, PROJECTOR)
    late.says("Great")  # the speaker's page repeats its slide, and each phone its answer
