"""A line that nearly asks a question works, or is named."""

import pytest

from zyre.web.pages.talk.slides import read_slides, read_talk

OPTIONS = "- [x] a\n- [ ] b\n"


@pytest.mark.parametrize(
    ("line", "numbers"),
    [
        ("? scale 0-100", range(0, 101, 10)),
        ("? scale 1-100", [1, *range(10, 101, 10)]),
        ("? scale 2020-2026", range(2020, 2027)),
        ("? scale 0-99", range(100)),
        ("? scale -2 to +2", range(-2, 3)),
        ("? scale -2-2", range(-2, 3)),
        ("? Scale: 1..3", range(1, 4)),
        ("?scale from 1 to 10.", range(1, 11)),
        ("? scale (1\u20137)", range(1, 8)),
        ("? scale 10", range(1, 11)),
        ("- ? scale", range(1, 6)),
        ("**? scale 1-4**", range(1, 5)),
    ],
)
def test_ways_to_write_a_scale(line, numbers):
    (slide,) = read_slides(f"# How?\n\n{line}")
    assert (slide.question["options"], "scale" in slide.html) == ([*map(str, numbers)], False)


@pytest.mark.parametrize(
    "lines",
    [
        *("? scale 0-100", "? scale 1-5 (1 is bad)", "? scale 0.5-2.5", "? scale A-F", "? word cloud", "?? words"),
        *("? several, at most 2", "> ? words", "### ? words", "scale 1-5", "How was it? scale 1-5", "? time soon"),
        *("? time 99999", "- ( ) Yes", "- (x) Yes", "- [*] Yes", "- [\u2705] Yes", "a) [ ] Yes", "> - [ ] Yes"),
        *("- Yes [x]", "- [ ]", "- [ ] Yes", "- [ ] Yes - [ ] No\n- [ ] Later", "- [ ] a\n- [ ] b\n? words"),
        "? words\n? text",
    ],
)
def test_the_speaker_reads_the_line(lines):
    assert "Line 3 of the slides" in read_talk(f"# How?\n\n{lines}")[0].notes


def test_a_repeated_option_is_named_and_stays_right():
    (slide,) = read_talk(f"# Which?\n{OPTIONS}- [ ] a")
    assert (slide.right, "Line 4" in slide.notes) == (["a"], True)


@pytest.mark.parametrize(
    "line", ["Any questions?", "?", "(a) first", "[1] A book", "- [x](http://a.example)", "We scale up", "`? words`"]
)
def test_ordinary_text_is_not_named(line):
    assert read_talk(f"# How?\n\n{line}")[0].notes == ""


def test_a_time_holds_for_all_later_quizzes():
    times = ["", "? time 20", "", "? time: 2 min", "? time none"]
    slides = read_talk("---\n".join(f"# Q\n{line}\n{OPTIONS}" for line in times))
    assert [slide.question["seconds"] for slide in slides] == [30, 20, 20, 120, 0]
    assert [slide.notes for slide in slides if slide.notes or "time" in slide.html] == []
