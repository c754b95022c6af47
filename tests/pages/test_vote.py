"""``zyre web vote``."""

import csv
import random
import shutil
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.cli.command import run
from tests.support.nodes import until
from tests.web.browser import PROJECTOR
from zyre.web.pages.questions import answers_name, count_answers, new_question

RESULT = "[...document.querySelectorAll('.options button')].map((one) => one.innerText.replace(/\\s+/g, ' ').trim())"


def choose(page, option):
    page.tap(option)
    page.until(f"document.querySelector('[aria-pressed=true]')?.innerText.includes({option!r})")
    page.says("Yours counts")


def shows(page, *options):
    page.until(f"{RESULT}.join('|') === {'|'.join(options)!r}")


def result(host):
    host.stop()
    return host.record("votes")["votes"]


def table(path):
    with open(path, encoding="utf-8-sig", newline="") as file:
        return list(csv.reader(file))


def test_only_answers_of_guests_count():
    question = new_question("Eat?", ["pizza", "ramen"])
    answers = {f"{number:032X}": value for number, value in enumerate(["pizza", "soup", ["pizza", "ramen"], None, {}])}
    assert count_answers(question, answers | {"stuffed": "ramen"}) == {"pizza": 1, "ramen": 0}
    assert count_answers(question | {"kind": "several"}, answers) == {"pizza": 2, "ramen": 1}


@pytest.mark.full
@pytest.mark.parametrize("options", [["Yes"], ["Yes", "Yes"], ["Yes", ""]])
def test_a_vote_needs_two_options(options):
    code, _, error = run("web", "vote", "Q", *options, "--interface", "lo", "--port", 0)
    assert (code, "at least two different options" in error) == (2, True)


@pytest.mark.slow
def test_guests_cannot_change_the_question_or_the_vote_of_another(web, guest, tmp_path):
    host = web("vote", "=1+1?", "Yes", "No", "--out", tmp_path / "result.csv")
    mia, ben, section = guest(host.url), guest(host.url), answers_name(new_question("=1+1?", ["Yes", "No"]))
    assert not mia.write({mia.uuid: "Yes"}, section)
    assert ben.write({mia.uuid: "No"}, section)
    assert ben.write({"question": new_question("Mine", ["a", "b"])})
    assert [ben.post("ask", text="Mine", options=["a", "b"]).status_code, ben.post("close").status_code] == [409, 409]
    guest(host.host_url).call("close")
    ben.write({ben.uuid: "No"}, section)  # too late
    until((tmp_path / "result.csv").exists, "it is saved before the end")
    assert result(host) == {"Yes": 1, "No": 0}
    assert table(tmp_path / "result.csv") == [
        ["question", "answer", "votes"],
        ["'=1+1?", "Yes", "1"],
        ["'=1+1?", "No", "0"],
    ]


@pytest.mark.full
def test_the_result_of_200_phones_is_exact(web, guest, browser):
    options = ["Pizza", "Ramen", "Falafel"]
    host, section = web("vote", "Eat?", *options), answers_name(new_question("Eat?", options))
    projector, phones = browser.open(host.url, PROJECTOR), [guest(host.url) for _ in range(200)]

    def vote(number):
        chance, phone = random.Random(number), phones[number]
        for _ in range(chance.choice([1, 1, 2])):  # some change their mind
            choice = chance.choice(options)
            assert not phone.write({phone.uuid: choice}, section)
        return choice

    with ThreadPoolExecutor(50) as pool:
        votes = Counter(pool.map(vote, range(200)))
    shows(projector, *(f"{option} {int(votes[option] / 2 + 0.5)}% {votes[option]} votes" for option in options))
    assert result(host) == votes
    assert table(host.record("saved")["path"])[1:] == [["Eat?", option, str(votes[option])] for option in options]


@pytest.mark.slow
def test_results_appear_after_the_own_vote_and_no_option_moves(web, browser):
    host = web("vote", "Where?", "Inside", "Outside")
    mia, ben, projector = browser.open(host.url), browser.open(host.url), browser.open(host.url, PROJECTOR)
    choose(mia, "Inside")
    shows(projector, "Inside 100% 1 vote", "Outside 0% 0 votes")
    shows(ben, "Inside", "Outside")
    place = "document.querySelector('.options button:last-child').getBoundingClientRect().toJSON()"
    before = ben.run(place)
    ben.run("window.Socket = WebSocket, window.WebSocket = class { close() {} }, dispatchEvent(new Event('offline'))")
    ben.says("Connection lost")
    ben.tap("Outside")
    ben.says("Not counted yet")
    assert ben.run(place) == before
    ben.run("window.WebSocket = Socket, dispatchEvent(new Event('online'))")
    ben.says("Yours counts")
    speaker = browser.open(host.host_url)
    speaker.tap("Ask a question")
    speaker.fill("#text", "Now?")
    speaker.tap("Ask all")
    shows(mia, "Yes", "No")
    choose(mia, "No")
    host.stop()
    assert [row[0] for row in table(host.record("saved")["path"])] == ["question", "Where?", "Where?", "Now?", "Now?"]
    ben.says("has ended")
    shows(ben, "Yes 0% 0 votes", "No 100% 1 vote")
    ben.until("[...document.querySelectorAll('.options button')].every((one) => one.disabled)")


@pytest.mark.full
def test_a_vote_continues_when_its_computer_is_killed(web, browser):
    first = web("vote", "Eat?", "Pizza", "Ramen")
    phones = [browser.open(first.url) for _ in range(3)]
    choose(phones[0], "Pizza")
    choose(phones[1], "Ramen")
    second = web("vote", "Eat?", "Pizza", "Ramen")
    browser.open(second.url, PROJECTOR).says("2 votes")
    phones[2].says("Tap your choice")
    first.process.kill()
    choose(phones[2], "Ramen")
    choose(phones[0], "Ramen")
    for phone in phones:
        shows(phone, "Pizza 0% 0 votes", "Ramen 100% 3 votes")
    assert result(second) == {"Pizza": 0, "Ramen": 3}


@pytest.mark.full
def test_after_a_restart_without_data_phones_repeat_their_vote_or_show_the_next_question(web, browser):
    arguments = ["vote", "Where?", "Inside", "Outside", "--key", "w7hq3mzk"]
    first = web(*arguments)
    phone, other = browser.open(first.url), browser.open(first.url)
    choose(phone, "Outside")
    choose(other, "Outside")
    tab = browser.open(first.url, beside=phone)
    choose(tab, "Inside")  # all tabs of a phone have one vote
    shows(phone, "Inside 50% 1 vote", "Outside 50% 1 vote")
    other.go("about:blank")
    assert result(first) == {"Inside": 1, "Outside": 1}
    shutil.rmtree(Path.home() / ".zyre-pages" / ".rounds")
    second = web(*arguments, "--http", first.http)
    shows(phone, "Inside 100% 1 vote", "Outside 0% 0 votes")
    phone.says("Yours counts")
    assert first.record("saved")["path"] in second.record("round")["text"]
    assert result(second) == {"Inside": 1, "Outside": 0}
    web("vote", "When?", "Today", "Never", "--key", "w7hq3mzk", "--http", first.http)
    shows(phone, "Today", "Never")
    choose(phone, "Never")


def cut(page):
    page.run("window.Socket = WebSocket, window.WebSocket = class { close() {} }, dispatchEvent(new Event('offline'))")
    page.says("Connection lost")


def reconnect(page):
    page.run("window.WebSocket = Socket, dispatchEvent(new Event('online'))")


@pytest.mark.slow
def test_only_guests_vote_and_each_phone_shows_what_was_counted(web, browser):
    host = web("vote", "Where?", "Inside", "Outside")
    mia, projector = browser.open(host.url), browser.open(host.host_url, PROJECTOR)
    laptop = browser.open(host.url, PROJECTOR)
    for screen in (projector, laptop):
        screen.click("Outside")
    choose(mia, "Inside")
    shows(projector, "Inside 100% 1 vote", "Outside 0% 0 votes")
    assert "Answer on this device" not in projector.text()
    laptop.tap("Answer on this device")
    choose(laptop, "Inside")
    cut(mia)
    mia.tap("Outside")
    projector.tap("End the vote")
    laptop.says("This is the result")
    reconnect(mia)
    mia.says("was not counted")
    assert mia.run("document.querySelector('[aria-pressed=true] bdi').innerText") == "Inside"
    for page in (mia, projector):
        shows(page, "Inside 100% 2 votes", "Outside 0% 0 votes")
    assert result(host) == {"Inside": 2, "Outside": 0}


@pytest.mark.slow
def test_the_file_has_the_questions_from_before_a_crash(web, guest, tmp_path):
    arguments = "vote", "Where?", "Lake", "Hill", "--key", "w7hq3mzk"
    first = web(*arguments, "--out", out := tmp_path / "first.csv")
    where = new_question("Where?", ["Lake", "Hill"])
    mia, chair = guest(first.url), guest(first.host_url)
    assert not mia.write({mia.uuid: "Lake"}, answers_name(where))
    chair.call("close", question=where["id"])
    chair.call("reopen", question=where["id"])
    assert not mia.write({mia.uuid: "Hill"}, answers_name(where))
    for text in ("When?", "Who?"):
        chair.call("ask", text=text, options=["a", "b"])
    until(lambda: out.exists() and "Who?" in out.read_text("utf-8"))
    chair.call("close", question=where["id"])  # a tap that was meant for an earlier question
    assert not mia.write({mia.uuid: "Lake"}, answers_name(where))
    first.process.kill()
    first.process.wait()
    (second := web(*arguments)).stop()
    assert table(second.record("saved")["path"])[1:] == [
        ["Where?", "Lake", "0"],
        ["Where?", "Hill", "1"],
        *([text, option, "0"] for text in ("When?", "Who?") for option in "ab"),
    ]
