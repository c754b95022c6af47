"""Markdown gives the same slides, whichever program has written or copied it."""

import re
import textwrap

import pytest

from zyre.web.pages.questions import new_question
from zyre.web.pages.talk.slides import read_slides

PLAIN = """# Our year

- More guests
- Less rain

---

## Where to eat?

- [ ] At the lake
- [x] In town

---

## How was it?

? scale 1-3
"""
RULERS = ["***", "___", "* * *", "- - -", "-" * 72, "\\---", "\u2014", "\u2014-", "\u2e3b", "--", "<hr>", "  ---  "]
FRONT_MATTER = [
    "---\nmarp: true\nstyle: |\n  h1 { color: teal }\n\n  h2 { color: grey }\n---\n",
    "\n\n---\n# The look\ntheme: seriph\n\nfonts: [\n  a\n]\n---\n",
    "---\nTags:\n- talk\nDate created: today\n---\n",
    "---\ntitle: Year\nauthor: Ann\n...\n",
    "+++\ntitle = 'Year'\n\n[params]\n+++\n",
    "---\n---\n",
    "footer: Ann\nslidenumbers: true\n\n",
    "<style scoped>\nh1 { color: teal }\n</style>\n<!-- _class: lead -->\n",
]
#: Each changes a whole text, as a program does through which it was copied.
COPIES = {
    "no-break spaces": lambda text: text.replace(" ", "\xa0"),
    "wide spaces": lambda text: text.replace(" ", "\u3000"),
    "zero width": lambda text: text.replace("\n", "\u200b\n\ufeff").replace(" ", " \u200b"),
    "direction": lambda text: textwrap.indent(text, "\u200e"),
    "CR": lambda text: text.replace("\n", "\r"),
    "line separators": lambda text: text.replace("\n", "\u2028"),
    "indented": lambda text: textwrap.indent(text, "    "),
    "mail": lambda text: textwrap.indent(text, "> ", bool),
    "fenced": lambda text: f"```\n{text}```\n",
    "chat": lambda text: f"Here are slides with speaker notes:\n\n```markdown\n{text}```\n\nAnything else?",
    "escaped": lambda text: re.sub(r"([-#\[\]<>!*_\\])", r"\\\1", text),
    "bullets": lambda text: re.sub("(?m)^- ", "\u2022\t", text),
}


def titles(text):
    return [slide.title for slide in read_slides(text)]


@pytest.mark.parametrize("copy", COPIES)
def test_a_copy_has_the_same_slides(copy):
    assert read_slides(COPIES[copy](PLAIN)) == read_slides(PLAIN)


@pytest.mark.parametrize("ruler", RULERS)
def test_each_ruler_divides(ruler):
    assert read_slides(PLAIN.replace("---", ruler)) == read_slides(PLAIN.replace("---", ruler, 1)) == read_slides(PLAIN)
    assert titles(f"# One\n\n{ruler}\n\nTwo\n\n{ruler}\n\nThree") == ["One", "Two", "Three"]


@pytest.mark.parametrize("settings", FRONT_MATTER)
def test_settings_are_no_slide(settings):
    assert read_slides(settings + PLAIN) == read_slides(PLAIN)


@pytest.mark.parametrize(
    ("plain", "written"),
    [
        ("---\n", "---\nlayout: center\n# a remark\nclass: wide\n---\n"),
        ("---\n", "---\nhide: true\n---\n# Hidden\n---\n"),
        ("---\n", '---\n<div class="grid">\n::: {.column}\n::right::\n:::\n</div>\n'),
        ("## Where to eat?", "Where to eat?\n-------------"),
        ("# Our year", "Our year\n==="),
        ("# Our year", "% Our year"),
        ("# Our year", "# Our year {#start .wide}"),
        ("- [ ] ", "\u2610 "),
        ("- [ ] ", "-[]"),
        ("- [ ] ", "* \\[ \\] "),
        ("- [", "1. ["),
        ("- [", "\t- ["),
        ("- [", "\u2013 ["),
        ("[x] In town", "[X]  ~~In town~~"),
        ("At the lake", "At\n      the\n      lake"),
        ("# Our year", "# [fit] Our year"),
        ("---\n\n## How", "## How"),
        ("---\n\n## Where", "<!-- end_slide -->\n## Where"),
        ("1-3", "1 \u2013 3"),
    ],
)
def test_other_ways_to_write_the_same(plain, written):
    assert read_slides(PLAIN.replace(plain, written)) == read_slides(PLAIN)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("One\n---\nTwo\n---\nThree", ["One", "Two", "Three"]),
        ("# One\n\nHello\n-----\n# Two", ["One", "Two"]),
        ("One\n===\n\nTwo\n---\n\ntext\n\nThree\n-----\n", ["One", "Two", "Three"]),
        ("---\n# One\nSpeaker: Ann\n---\nwifi: guest\n---\n# Three", ["One", "wifi: guest", "Three"]),
        ("# One\n\n***\n\ntext\n\n---\n# Two", ["One", "Two"]),
        ("# One\n\n***\n\ntext\n# Two", ["One", "Two"]),
        ("---\n\nwifi: guest\n\n---\n# Two", ["wifi: guest", "Two"]),
        ("<!-- headingDivider: 1 -->\n# One\n## More\n# Two\n---\nThree", ["One", "Two", "Three"]),
        ("# One\n> a\n> ***\n> # b", ["One"]),
        ("# One\n```md\n# a\n---\n```", ["One"]),
        ("```\n# a\n```\n---\n```\nb\n```", ["", ""]),
        ("![bg left](a.jpg)\n# One<br>more\n---", ["One more"]),
    ],
)
def test_lines_with_two_meanings(text, expected):
    assert titles(text) == expected


def test_a_question_keeps_the_id_that_its_answers_are_stored_under():
    options = ["2*3*4", "__init__", "<br>", "10\xa0kg"]
    (slide,) = read_slides("## Et *toi*\xa0?\n" + "".join(f"- [ ] {option}\n" for option in options) + "Below")
    assert slide.question["id"] == new_question("Et toi\xa0?", options, "one", 0)["id"]
    assert "Below" in slide.html


def test_each_question_of_a_slide_has_its_own_options():
    text = "**1. Cat?**\n- [ ] a\n- [x] b\n\n**2. Dog?**\n- [x] c\n- [ ] d\n"
    assert [slide.question["options"] for slide in read_slides(text)] == [["a", "b"], ["c", "d"]]
    assert len(read_slides(text + "? none")) == 1


def test_the_speaker_reads_a_warning_at_the_start_and_on_its_slide(open_deck, tmp_path):
    (path := tmp_path / "a.md").write_text("# One\n# Two\n# Three\n- [ ] a\n### More\n- [ ] b\n# Four")
    assert ["Line 5 of the slides" in slide.notes for slide in open_deck(path).slides] == [True, False, True, False]


def test_boxes_beside_a_kind_of_question():
    scale, tasks = read_slides("? scale 1-2\n- [ ] No idea\n---\n? none\n- [ ] Roof\n  - [x] Tiles")
    assert (scale.question["options"], tasks.html.count("<ul>")) == (["1", "2", "No idea"], 2)


def test_ticks_alone_and_links_are_no_question():
    assert read_slides("# Done\n\u2611 Roof\n- [x](http://example.org)")[0].question is None


@pytest.mark.parametrize(
    ("written", "name"),
    [
        ('![A](my lake (2).jpg "Lake")', "my lake (2).jpg"),
        ("![](my%20lake.jpg){width=50%}", "my lake.jpg"),
        ("![](.\\_img\\lake.jpg)", ".\\_img\\lake.jpg"),
        ("![[Pasted image 1.png|300]]", "Pasted image 1.png"),
        ('<p align="center"><img src="a.png" onload="x()" alt="A"></p>', "a.png"),
        ('<video controls>\n  <source src="a.mp4">\n</video>', "a.mp4"),
        ("[a.mov](Talk/a.mov)", "Talk/a.mov"),
        ("![][one]\n\n---\n\n[one]: <a.png>", "a.png"),
    ],
)
def test_ways_to_name_a_picture_or_film(written, name):
    (slide,) = read_slides(written)
    assert slide.pictures == [name]
    assert re.fullmatch(r'<p><(img|video) data-file="[^"]+" (alt|title)="[^"]*">(</video>)?</p>\n', slide.html)


def test_names_and_descriptions_stay_text():
    (slide,) = read_slides('![[a"><b>.png|"><b>]] `![[code.png]]` ![[Private note]]')
    assert ("<b>" in slide.html, len(slide.pictures)) == (False, 1)


@pytest.mark.parametrize(
    ("encoding", "title"), [("cp1252", "Sch\xf6ne Gr\xfc\xdfe aus M\xfcnchen"), ("utf-16-le", "\u041c\u0438\u0440")]
)
def test_a_file_in_another_encoding(open_deck, tmp_path, encoding, title):
    (path := tmp_path / "talk.txt").write_text(f"# {title}\n---\n{PLAIN}", encoding)
    assert open_deck(path).slides[0].title == title


@pytest.mark.parametrize(
    "text",
    [
        "# A\n\n___\n\ntext\n# B\n\n___\n\n# C\n# D",
        "# A\n## B\ntext\n## C\n\n***\n\n## D",
        "# A\n## subtitle\n***\n## B\n***\nC\n***\n## D",
    ],
)
def test_a_ruler_does_not_keep_titles_from_beginning_slides(text):
    assert [slide.title for slide in read_slides(text)] == list("ABCD")
