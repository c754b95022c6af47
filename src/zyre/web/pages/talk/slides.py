"""Reads slides from Markdown; docs/situations.md has the format."""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

from markdown_it import MarkdownIt

from zyre.web.pages.questions import new_question
from zyre.web.pages.talk.notes import HEADING, RULE, Line, read_lines

__all__ = ["Slide", "read_slides"]

_FRONT_MATTER: Final = re.compile(r"\A---[ \t]*\n(?:[\w-]+:.*\n|\n*[ \t].*\n)+---[ \t]*\n")
_OPTION: Final = re.compile(r"\s*[-*+] +\[( ?|[xX])\] +(\S.*)")
_KIND: Final = re.compile(r"\s*\? *(\w+)(?: +(\d{1,2}) *(?:-|\N{EN DASH}|to) *(\d{1,2}))?\s*\Z")
_KINDS: Final = ("one", "several", "scale", "words", "text", "none")
#: People write the name of a picture with its spaces, which Markdown allows only within <>.
_SPACES: Final = re.compile(r"(!\[[^]\n]*\]\()([^()<>\"\n]* [^()<>\"\n]*\.\w+)\)")
#: Raw HTML stays text, and links to scripts are not made.
_MARKDOWN: Final = MarkdownIt("js-default")


class Slide(NamedTuple):
    """One slide. Only the speaker gets ``notes``, and the ``right`` options of a quiz."""

    title: str
    html: str
    question: dict[str, Any] | None
    right: list[str]
    notes: str
    pictures: list[str]
    """The files beside the slides that it shows."""


def read_slides(text: str) -> list[Slide]:
    """Return the slides in a text. Raises ValueError with the number of a wrong line."""
    text = re.sub(r"\r\n?", "\n", text.replace("\0", ""))  # UTF-16 without its mark has a zero beside each letter
    lines = read_lines(_FRONT_MATTER.sub(_without_settings, text))
    has_rules = any(RULE.match(line.text) for line in lines if not line.is_code)
    parts: list[list[Line]] = [[]]
    for line in lines:
        begins = not line.is_code and (RULE if has_rules else HEADING).match(line.text)
        parts += [[]] if begins else []
        parts[-1].append(line._replace(text="") if begins and has_rules else line)
    slides: list[Slide] = []
    for part in parts:
        if any(line.text.strip() or line.notes for line in part):
            slides.append(_slide(part, [slide.title for slide in slides]))
    return slides


def _without_settings(found: re.Match[str]) -> str:
    """Replace the settings before the first slide by empty lines, unless their last line belongs to a note."""
    return found[0] if found[0].rfind("<!--") > found[0].rfind("-->") else "\n" * found[0].count("\n")


def _slide(lines: list[Line], titles: list[str]) -> Slide:
    options: dict[str, bool] = {}
    kind, kept = "", []
    has_options = not any((found := _KIND.match(line.text)) and found[1].lower() == "none" for line in lines)
    for number, line, is_code, _ in lines:
        if not is_code and has_options and (found := _OPTION.match(line)):
            options[found[2].strip()] = bool(found[1].strip())
        elif not is_code and (found := _KIND.match(line)):
            if (kind := found[1].lower()) not in _KINDS:
                raise ValueError(f"line {number}: there is no question '? {kind}'; the kinds are {', '.join(_KINDS)}")
            if kind == "scale":
                first, last = sorted((int(found[2] or 1), int(found[3] or 5)))
                options = dict.fromkeys(map(str, range(first, last + 1)), False)
        else:
            kept.append(line if is_code else _SPACES.sub(r"\1<\2>)", line))
    if kind in ("one", "several") and not options:
        first = next(line.number for line in lines if line.text.strip())
        raise ValueError(f"line {first}: this question needs options, such as '- [ ] Yes'")
    tokens = _MARKDOWN.parse("\n".join(kept))
    inner = [child for token in tokens for child in token.children or ()]
    pictures = []
    for image in (token for token in inner if token.type == "image"):
        if not re.match(r"\w+:", source := str(image.attrs["src"])):  # the page knows the address of this file
            pictures.append(unquote(source))
            image.attrs = {"data-file": pictures[-1], "alt": ""}
    first_line = next((token.children for token in tokens if token.children), [])
    title = "".join(child.content or " " * (child.type == "softbreak") for child in first_line)
    right = [option for option, is_right in options.items() if is_right]
    kind = kind or ("several" if len(right) > 1 else "one" if options else "")
    choices = () if kind in ("words", "text") else list(options)
    question = new_question(title, choices, kind, titles.count(title)) if kind and has_options else None
    if question is not None:
        question["isQuiz"] = bool(right)
    notes = "\n".join(note for line in lines for note in line.notes)
    return Slide(title, _MARKDOWN.renderer.render(tokens, _MARKDOWN.options, {}), question, right, notes, pictures)
