"""A restart continues a vote or a talk, unless it has ended."""

from pathlib import Path

import pytest

from tests.pages.host import at, opens
from tests.pages.test_vote import choose, result, shows, table
from tests.support.nodes import until
from zyre.web.pages.questions import answers_name, new_question
from zyre.web.pages.rounds import read_record, write_record

pytestmark = pytest.mark.full

KEY = ("--key", "w7hq3mzk")
VOTE = ("vote", "Where?", "Lake", "Out")


def vote(phone):
    assert not phone.write({phone.uuid: "Lake"}, answers_name(new_question("Where?", ["Lake", "Out"])))
    phone.close()


def test_a_confirmed_vote_survives_a_crash_and_a_stop(web, guest):
    other = web("vote", "When?", "Now", "Never")  # the site gets another folder when this one has ended
    vote(guest((first := web(*VOTE, *KEY)).url))
    first.kill()
    other.stop()
    second = web(*VOTE, *KEY)
    assert "continues" in second.record("round")["text"]
    vote(guest(second.url))
    second.stop()
    assert result(web(*VOTE, *KEY)) == {"Lake": 2, "Out": 0}
    assert result(web(*VOTE, "--key", "a7u9yesb")) == {"Lake": 0, "Out": 0}


def test_a_vote_has_one_link_and_one_file_until_it_is_finished(web, guest, tmp_path):
    (folder := tmp_path / "results").mkdir()
    command = (*VOTE, "--out", folder / "vote.csv")
    vote(guest((first := web(*command)).url))
    until((folder / "vote.csv").exists)
    first.kill()
    other = web("vote", "When?", "Now", "Never")
    assert not opens(at(other, first.url))
    other.stop()
    vote(guest(at(second := web(*command), first.url)))
    guest(at(second, first.host_url)).call("close")
    assert result(second) == {"Lake": 2, "Out": 0}
    assert [path.name for path in folder.iterdir()] == ["vote.csv"]
    finished = (folder / "vote.csv").read_bytes()

    third = web(*command)
    assert not any(opens(at(third, url)) for url in (first.url, first.host_url))
    vote(guest(third.url))
    assert result(third) == {"Lake": 1, "Out": 0}
    assert ((folder / "vote.csv").read_bytes(), (folder / "vote (2).csv").exists()) == (finished, True)


def test_a_talk_that_is_killed_at_its_end_begins_with_a_new_link(web, guest, home, tmp_path):
    (slides := tmp_path / "slides.md").write_text("# Bees\n---\n# Thanks")
    first = web("talk", slides)
    assert not guest(first.host_url).write({"slide": 1})
    until(lambda: read_record(next(home.glob(".zyre-pages/.rounds/*"))).until is None)
    first.kill()
    assert not opens(at(web("talk", slides), first.url))


def test_a_game_keeps_its_wins_in_one_file(web, guest, home):
    def win(host, number):
        assert not guest(host.url).write({f"0000{number}": [{"name": "Mia", "fields": number}]}, "results")

    win(first := web("game"), 1)
    until(lambda: any(home.glob("Zyre/Results/*.csv")))
    first.kill()
    win(second := web("game"), 2)
    second.stop()
    assert [table(path)[1:] for path in home.glob("Zyre/Results/*")] == [[["1", "Mia", "1"], ["2", "Mia", "2"]]]
    win(third := web("game", "--fresh"), 3)
    assert opens(at(third, first.url))
    third.stop()
    assert table(third.record("saved")["path"])[1:] == [["1", "Mia", "3"]]
    assert len(list(home.glob("Zyre/Results/*"))) == 2


@pytest.mark.parametrize("end", ["button", "fresh", "an hour"])
def test_an_ended_vote_stays_out_of_the_next_one(end, web, guest, browser):
    first = web(*VOTE, *KEY)
    choose(phone := browser.open(first.url), "Lake")
    vote(guest(first.url))
    if end == "button":
        guest(first.host_url).call("close")
    first.stop()
    if end == "an hour":
        record = read_record(folder := next(Path.home().glob(".zyre-pages/.rounds/*")))
        write_record(folder, record._replace(until=record.until - 3600))
    second = web(*VOTE, *KEY, "--http", first.http, *["--fresh"] * (end == "fresh"))
    assert first.record("saved")["path"] in second.record("round")["text"]
    phone.says("a new round")
    shows(phone, "Lake", "Out")
    choose(phone, "Out")
    assert "brought back" not in second.stop()
    assert second.record("votes")["votes"] == {"Lake": 0, "Out": 1}


@pytest.mark.parametrize("command", [("talk",), ("--only", "talk,vote", "--talk")])
def test_a_talk_continues_until_its_last_slide(command, web, guest, tmp_path):
    (slides := tmp_path / "slides.md").write_text("# Where?\n- [ ] Lake\n- [ ] Out\n---\n# Thanks")
    page = "talk" * (len(command) > 1)

    def start_and_answer():
        host = web(*command, slides)
        phone = guest(host.url, page)
        assert not phone.write({phone.uuid: "Lake"}, answers_name(phone.call("slides")[0]["question"]))
        return host

    def votes(host):
        host.stop()
        return table(host.record("saved")["path"])[1][3]

    start_and_answer().kill()
    assert votes(start_and_answer()) == "2"
    third = start_and_answer()
    assert not guest(third.host_url, page).write({"slide": 1})
    assert votes(third) == "3"
    assert votes(start_and_answer()) == "1"
