"""A talk has one file of results, however its slides are edited between two runs."""

import pytest

from tests.pages.test_vote import table
from zyre.web.pages.questions import answers_name

pytestmark = pytest.mark.slow

TEA, FOOD, END = "# Tea?\n- [ ] Yes\n- [ ] No", "# Eat?\n- [ ] Rice\n- [ ] Soup\n- [ ] Pie", "# Thanks"


@pytest.fixture
def run(web, guest, tmp_path):
    def run(*slides):
        """Answer the first question, stop the talk, and return the path of its result."""
        (path := tmp_path / "slides.md").write_text("\n---\n".join(slides))
        host = web("talk", path, "--out", tmp_path / "result.csv")
        mia = guest(host.url)
        if question := mia.call("slides")[0]["question"]:
            assert not mia.write({mia.uuid: "Yes"}, answers_name(question))
        host.stop()
        return host.record("saved")["path"]

    return run


def test_edits_that_remove_rows_continue_the_file(run, tmp_path):
    edits = (TEA, FOOD, END), (TEA, FOOD.removesuffix("\n- [ ] Pie"), END), (TEA, END), (END, END)
    assert {run(*slides) for slides in edits} == {str(tmp_path / "result.csv")}
    assert [row[1:6] for row in table(tmp_path / "result.csv")[1:]] == [
        ["Tea?", "Yes", "3", "", "removed"],
        ["Tea?", "No", "0", "", "removed"],
    ]


def test_a_talk_that_has_lost_its_answers_leaves_their_file_alone(run, home):
    first = run(TEA, END)
    before = table(first)
    next(home.rglob("answers.state")).unlink()
    assert run(TEA, FOOD, END) != first
    assert table(first) == before
