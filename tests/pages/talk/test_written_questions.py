"""A question keeps its answers while its file is edited."""

import pytest

from tests.damage.page_formats import open_page
from zyre.web.pages.questions import answers_name
from zyre.web.pages.talk.slides import read_slides
from zyre.web.pages.talk.written_questions import WrittenQuestions

YES_NO, FOODS = "\n- [ ] Yes\n- [ ] No", "\n- [ ] Rice\n- [x] Soup\n- [ ] Pie"
#: The slides before and after an edit, and for each new question the place of the old one with the same id.
EDITS = {
    "reworded": (["# Eat?" + FOODS, "# Word\n? words"], ["# Lunch" + FOODS, "# One word\n? words"], [0, 1]),
    "reworded below a new slide": (["# Tea?" + YES_NO], ["# Hello", "# Some tea?" + YES_NO], [0]),
    "reworded and moved": (["# Eat?" + FOODS, "# Tea?" + YES_NO], ["# Tea?" + YES_NO, "# Lunch" + FOODS], [1, 0]),
    "the first of equal headings": (
        ["# Quiz\nTea?" + YES_NO, "# Quiz\nMilk?" + YES_NO],
        ["# Warm-up\nTea?" + YES_NO, "# Quiz\nMilk?" + YES_NO],
        [0, 1],
    ),
    "a further option": (["# Tea?" + YES_NO], ["# Tea?" + YES_NO + "\n- [ ] Later"], [0]),
    "another option": (["# Tea?" + YES_NO], ["# Tea?\n- [ ] Yes\n- [ ] Never"], [None]),
    "deleted": (["# Tea?" + YES_NO, "# Milk?" + YES_NO], ["# Milk?" + YES_NO], [1]),
    "a new one before": (["# Tea?" + YES_NO], ["# Milk?" + YES_NO, "# Tea?" + YES_NO], [None, 0]),
}


@pytest.fixture
def page(stack, tmp_path):
    page = stack.enter_context(open_page("talk", tmp_path / "data"))
    stack.callback(page.close)
    return page


def load(written, texts):
    written.adopt(slides := read_slides("\n---\n".join(texts)))
    return [slide.question["id"] for slide in slides if slide.question]


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("edit", EDITS)
def test_an_edit_loses_no_answer(page, tmp_path, edit, is_restarted):
    before, after, places = EDITS[edit]
    former = load(written := WrittenQuestions(page, tmp_path / "a.questions"), before)
    for name in former:
        page.state.map(answers_name({"id": name}))["0" * 32] = "Yes"
    if is_restarted:
        written = WrittenQuestions(page, tmp_path / "a.questions")
    present = load(written, after)
    assert [former.index(name) if name in former else None for name in present] == places
    stored = WrittenQuestions(page, tmp_path / "a.questions").by_id
    assert [stored[name].is_removed for name in former] == [name not in present for name in former]
    assert load(WrittenQuestions(page, tmp_path / "of another computer.questions"), after) == present
