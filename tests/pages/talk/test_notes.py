"""No note of a speaker reaches the room."""

import pytest

from tests.pages.talk.test_markdown import COPIES
from zyre.web.files.media.encodings import decode_any
from zyre.web.pages.talk.notes import _BLOCKS
from zyre.web.pages.talk.slides import read_slides, read_talk

COMMENTS = [
    *("<!--\n@\n-->", "<!--- @\n--->", "text <!-- @\n--!> text", "<!\u2014 @\n\u2014>", "<!\u2013 @\n\u2192"),
    *("\\<\\!-- @\n\\--\\>", "&lt;!-- @\n--&gt;", "- [ ] Yes <!-- @\n-->", "`a`<!-- `b` @\n-->", "    <!-- @\n-->"),
    *("```\ncode\n```\n<!-- @\n-->", "```a``` b\n<!-- @\n-->", "- ```\n  code\n  ```\n<!-- @\n-->"),
]
INSIDE = ["---", "***", "===", "# secret", "- [x] secret", "? secret", "```", "```\n---\n```", "![](secret.jpg)", ""]
OTHERS = {
    "pandoc": "::: notes\n::: inner\nsecret\n:::\n---\nsecret\n:::",
    "reveal": '<aside class="notes"><div>secret</div>\n---\nsecret</aside>',
    "mdx": "<Notes>\nsecret\n</Notes>",
    "jsx": "{/* secret */}",
    "beamer": "\\note{\\emph{secret} secret}",
    "obsidian": "text %% secret %%",
    "deckset": "^ secret\nsecret",
    "reference": "text\n[//]: # (secret (really)\nsecret)",
    "quoted_reference": 'text\n[comment]: <> "secret"',
    "remark": "???\nsecret\n<!--\n---\n-->\nsecret",
    "alone": "Note:\nsecret\n\nsecret",
    "named": "Speaker notes: secret",
    "bold": "**Speaker Notes:** secret",
    "heading": "## Speaker notes\nsecret",
    "quote": "> \N{MICROPHONE} __Presenter\u2019s note__: secret",
    "brackets": "- *(Speaker note - secret)*",
    "bold alone": "**Notes:**\nsecret",
    "German": "**Sprechernotizen:** secret",
    "French": "Notes de l'orateur : secret",
    "one line": "Note: secret\nsecret\n\n- secret",
    "one indented line": "- point\n  NOTES: secret",
    "reveal in one line": '<!-- .slide: class="a" -->\nNote: secret',
    "exported": "### Notes:\nsecret",
    "remark in one line": "??? secret",
    "mistyped": "<-- secret -->",
    "arrow": "<!-- sales --> secret\n---\nsecret -->",
    "arrow at the end": "<!--\nsales -->\nsecret\n-->",
    "nested": "<!-- secret <!-- secret -->\nsecret -->",
    "open fence": "```sh\nls\n<!-- secret -->\n```sh\nls\n```",
}


def check(text):
    slides = read_slides(text)
    assert [slide.title for slide in slides] == ["One", "Two"], text
    assert "secret" in slides[0].notes, text
    assert "secret" not in repr([slide._replace(notes="") for slide in slides]), text


@pytest.mark.parametrize("form", COMMENTS)
@pytest.mark.parametrize("ruler", ["---\n", ""])
def test_nothing_within_a_comment_has_an_effect(form, ruler):
    for line in INSIDE:
        check("# One\n" + form.replace("@", f"secret\n{line}\nsecret") + f"\n{ruler}# Two")


@pytest.mark.parametrize("name", sorted({*_BLOCKS, *OTHERS}))
def test_other_ways_to_write_a_note(name):
    check(f"# One\n{OTHERS[name]}\n---\n# Two")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("line_end", ["\r\n", "\r"])
def test_any_way_to_save_the_file(tmp_path, encoding, line_end):
    (tmp_path / "a.md").write_text("# One\n<!-- secret\n---\nsecret -->\n---\n# Two", encoding, newline=line_end)
    check(decode_any((tmp_path / "a.md").read_bytes()))


@pytest.mark.parametrize("copy", COPIES)
def test_each_note_stays_hidden_in_each_copy(copy):
    for note in OTHERS.values():
        slides = read_slides(COPIES[copy](f"# One\n\n{note}\n\n---\n\n# Two\n"))
        assert "secret" not in repr([slide._replace(notes="") for slide in slides]), note


@pytest.mark.parametrize("divider", ["---", ""])
def test_a_ruler_that_does_not_divide_ends_no_note(divider):
    check(f"# One\nNote:\nsecret\n\n***\n\nsecret\n\n{divider}\n# Two")


def test_a_ruler_that_divides_ends_a_note():
    check("# One\nNote:\nsecret\n\n***\n\n# Two")


def test_a_file_that_is_half_saved_shows_no_note(caplog):
    text = "# One\n<!-- secret\n---\nsecret <!-- a --> secret\n-->"
    for size in range(len(text)):
        assert "secret" not in repr([slide.html for slide in read_slides(text[:size])])
    assert "line 2: the note that begins with '<!--' has no end" in caplog.text


@pytest.mark.parametrize(("mark", "is_told"), [("", True), ('<!-- .slide: class="a" -->', False)])
def test_the_speaker_is_told_of_a_note_that_may_be_meant_for_the_room(caplog, mark, is_told):
    first, second = read_talk(f"# One\n{mark}\n---\n# Two\nNote: coats")
    assert ("coats" in second.html, "coats" in second.notes) == (False, True)
    assert ["write '**Note:**'" in text for text in (first.notes, second.notes, caplog.text)] == [is_told] * 3


def test_text_that_only_resembles_a_note_stays(caplog):
    (slide,) = read_slides("# One\n<!-- a -->\nA --> B, 5%% `<!-- c -->`\n**Note:** coats -->\n```\n%% d\ne -->\n```")
    assert (slide.notes, caplog.text) == ("a", "")
    assert all(word in slide.html for word in ("A --&gt; B", "5%%", " c ", "coats", "%% d"))


@pytest.mark.parametrize("line", ["<!-- Speaker notes: a -->", "Speaker notes help", "## Notes", "a <-- b --> c"])
def test_the_slide_continues_after(line):
    assert "shown" in read_slides(f"# One\n{line}\n\nshown\n\n---\n# Two")[0].html


@pytest.mark.slow
def test_no_other_route_leads_to_the_source(web, guest, tmp_path):
    (source := tmp_path / "talk.md").write_text("# One\n![](talk.md) ![](same.png)\n<!-- secret -->")
    (tmp_path / "same.png").hardlink_to(source)
    (tmp_path / "index.html").write_text("<title>Own</title>")
    host = web("--only", "talk,photos", "--talk", source, "--photos", tmp_path, "--add", tmp_path)
    room, wall = guest(host.url, "talk"), guest(host.url, "photos")
    own = room.base.replace("/talk/", f"/{tmp_path.name}/")
    assert room.http.get(own).status_code == 200
    answers = [wall.post("all"), room.post("slides")]
    for name in ("talk.md", "same.png"):
        answers += [room.post("picture", name=name), wall.file(name), room.http.get(own + name)]
    assert [answer.url for answer in answers if b"secret" in answer.content] == []
