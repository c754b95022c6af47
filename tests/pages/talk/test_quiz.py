"""A quiz: the answers that count, the points, and the speaker's steps."""

import time

import pytest

from tests.pages.test_vote import cut, reconnect, table
from tests.support.nodes import until
from tests.web.browser import PROJECTOR
from zyre.web.pages.questions import answers_name
from zyre.web.pages.talk.scores import is_right, points_for

KEY = ("--key", "w7hq3mzk")
QUIZ = """# Space
? time 600
---
## Question 1
Which is a planet?
- [ ] Moon
- [x] Mars
---
## Which are stars?
- [x] Sun
- [ ] Venus
- [x] Vega
"""
TICKED = "[...document.querySelectorAll('.options [aria-pressed=true] bdi')].map((one) => one.innerText).join()"


def turn(page):
    """Press a key for the next step, as soon as the page accepts it."""
    page.until("!document.querySelector('#next[data-settling]')")
    page.press("ArrowRight")


def crash(host):
    host.process.kill()
    host.process.wait()


@pytest.fixture
def slides(tmp_path):
    (path := tmp_path / "quiz.md").write_text(QUIZ)
    return path


@pytest.mark.parametrize(
    ("elapsed", "seconds", "points"),
    [(0, 20, 1000), (5, 20, 875), (20, 20, 500), (90, 20, 500), (-3, 20, 500), (9, 0, 1000)],
)
def test_a_faster_answer_gets_more(elapsed, seconds, points):
    assert points_for(elapsed, seconds) == points


def test_several_choices_must_be_exactly_the_right_ones():
    answers = "a", "c", ["b", "a"], ["a"], ["a", "b", "c"]
    assert [is_right(answer, ["a", "b"]) for answer in answers] == [True, False, True, False, False]


@pytest.mark.slow
def test_the_server_decides_what_counts_and_a_crash_changes_nothing(web, guest, slides, tmp_path):
    host = web("talk", slides, *KEY, "--out", out := tmp_path / "first.csv")
    speaker, (mia, ben, ada, eve) = guest(host.host_url), (guest(host.url) for _ in range(4))
    first, second = (slide["question"] for slide in mia.call("slides")[1:])
    for player, name in ((mia, "Mia"), (ben, "mia"), (ada, "Rude")):
        assert not player.write({player.uuid: name}, "names")
    assert not speaker.write({"slide": 1, f"open {first['id']}": {"seconds": 600, "at": 0}, "hidden names": ["Rude"]})
    assert not mia.write({mia.uuid: "Mars"}, answers_name(first))
    time.sleep(2)  # Ben is slower
    for player, option in ((ben, "Mars"), (ada, "Moon")):
        assert not player.write({player.uuid: option}, answers_name(first))
    assert not speaker.write({f"right {first['id']}": ["Mars"]})
    until(lambda: out.exists() and "Score" in out.read_text("utf-8"))
    for late in (ada, eve):
        assert not late.write({late.uuid: "Mars"}, answers_name(first))
    assert not eve.write({eve.uuid: {first["id"]: ["Mars", 1]}}, "counted")
    assert not speaker.write({"slide": 2, f"open {second['id']}": {"seconds": 0.001, "at": 0}})
    assert not mia.write({mia.uuid: ["Sun", "Vega"]}, answers_name(second))
    assert not speaker.write({f"right {second['id']}": ["Sun", "Vega"]})
    crash(host)

    (host := web("talk", slides, *KEY)).stop()
    head, *rows = table(host.record("saved")["path"])
    assert head == ["slide", "question", "answer", "votes", "right", "remark", "player", "points", "rank"]
    assert [row[1:5] for row in rows[:3]] == [
        ["Question 1 / Which is a planet?", "Moon", "1", "no"],
        ["Question 1 / Which is a planet?", "Mars", "2", "yes"],
        ["Which are stars?", "Sun", "0", "yes"],
    ]
    scores = [row for row in rows if row[1] == "Score"]
    assert [(*row[4:7], row[8]) for row in scores] == [
        ("1", "", "Mia", "1"),
        ("1", "", "mia 2", "2"),
        ("0", "hidden", "Rude", "3"),
    ]
    assert [row[2] for row in rows[-3:]] == ["Mars", "Mars", "Moon"]


@pytest.mark.slow
def test_a_countdown_that_a_crash_has_interrupted_starts_again(web, guest, slides):
    host = web("talk", slides, *KEY)
    question = guest(host.url).call("slides")[1]["question"]
    mia = guest(host.url)
    assert not mia.write({mia.uuid: "Moon"}, answers_name(question))
    assert not guest(host.host_url).write({"slide": 1, f"open {question['id']}": {"seconds": 3, "at": 0}})
    crash(host)
    time.sleep(3)
    ben = guest((host := web("talk", slides, *KEY)).url)
    assert not ben.write({ben.uuid: "Mars"}, answers_name(question))
    host.stop()
    assert [row[3] for row in table(host.record("saved")["path"])[1:3]] == ["1", "1"]


@pytest.mark.slow
def test_a_room_plays_from_the_names_to_the_podium(web, browser, slides, tmp_path):
    host = web("talk", slides, *KEY, "--out", out := tmp_path / "result.csv")
    projector, mia, ben = browser.open(host.host_url, PROJECTOR), browser.open(host.url), browser.open(host.url)
    mia.fill("#name", "<b>Mia</b>")
    mia.tap("Play")
    projector.says("<b>Mia</b>")
    ben.says("Space")
    projector.run("next.click(), next.click()")
    projector.says("Skip the question")
    projector.click("Moon")
    mia.until("+document.querySelector('#clock b').innerText > 500")
    mia.tap("Mars")
    projector.says("1 vote")
    cut(ben)
    turn(projector)
    mia.says("Your answer is right")
    ben.tap("Mars")
    reconnect(ben)
    ben.says("was not counted")
    assert (ben.run(TICKED), "is right" in ben.text(), "2 votes" in projector.text()) == ("", False, False)

    projector.tap("Back")
    ben.tap("Moon")
    projector.says("2 votes")
    for text in ("100%|50%", "Leaderboard", "Which are stars?"):
        turn(projector)
        mia.until(f"/{text}/.test(document.body.innerText)")
    crash(host)
    host = web("talk", slides, *KEY, "--http", host.http, "--out", out)
    for option in ("Sun", "Vega"):
        mia.tap(option)
        mia.until(f"{TICKED}.includes({option!r})")
    mia.says("Yours counts")
    projector.says("1 answer")
    projector.touch("#next")
    mia.says("Your answer is right")
    projector.tap("Show the podium")
    projector.until(
        "[...document.querySelectorAll('.podium bdi')].map((one) => one.innerText).join() === '<b>Mia</b>,Player 2'"
    )
    mia.says("Place 1 of 2")
    ben.says("Place 2 of 2")
    host.stop()
    assert "A new talk begins" in web("talk", slides, *KEY).record("round")["text"]


@pytest.mark.full
def test_a_question_closes_when_its_time_is_up_or_the_speaker_moves_on(web, browser, tmp_path):
    (path := tmp_path / "a.md").write_text("# Tea?\n- [ ] Yes\n- [ ] No\n---\n# Fast\n? time 1\n- [x] a\n- [ ] b")
    host = web("talk", path, "--out", out := tmp_path / "result.csv")
    speaker, mia = browser.open(host.host_url), browser.open(host.url)
    mia.tap("Yes")
    until(out.exists)
    cut(mia)
    mia.tap("No")
    speaker.tap("Next")
    speaker.says("Time is up")
    reconnect(mia)
    for text in ("was not counted", "Time is up"):
        mia.says(text)
    assert not mia.run("!!document.querySelector('.options :enabled')")
    host.stop()
    assert [row[3] for row in table(out)[1:3]] == ["1", "0"]
