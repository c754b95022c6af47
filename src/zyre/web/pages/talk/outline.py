"""Divides a Markdown text into slides, and finds the question on each slide, using the tokens of markdown-it.

Slides are normally divided by ``---``, but other rulers such as ``***``, ``___`` and ``--`` work, too. Headings,
including underlined ones, divide the slides if the text has no rulers, or if it has no ``---`` and has two titles in a
row. A slide also begins at ``<!-- end_slide -->``, and at a line with a question mark between two lists of options. An
indented line directly below an option continues that option.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from itertools import pairwise, zip_longest
from typing import Final, NamedTuple

from markdown_it import MarkdownIt

from zyre.web.pages.questions import KINDS
from zyre.web.pages.talk.notes import HEADING, OTHER_RULE, RULE, Line, divider_of, warn
from zyre.web.pages.talk.question_lines import kind_in, scale_of, seconds_in, warn_if_near

__all__ = ["Asked", "divide", "divide_questions", "take_question"]

#: A parser for the block structure only. Its rules for code are off, because ``read_lines`` has already marked the
#: code. Unlike markdown-it, that function does not let an unclosed fence swallow all later slides.
_BLOCKS: Final = MarkdownIt("js-default").disable(["code", "fence", "table", "reference", "inline"])
_OPTION: Final = re.compile(r"\[([ x])\] (.+)")
_ITEM: Final = re.compile(r"\s*- \[[ x]\] ")
_ASKS: Final = re.compile(r"\S.*[?\uff1f\u061f]")
#: Hyphens below a text suggest an underlined heading if their length differs from the text's by at most this many
#: characters.
_UNDERLINE_SLACK: Final = 2


class Asked(NamedTuple):
    """The question of a slide. ``kind`` is empty if the slide names none."""

    kind: str
    options: dict[str, bool]
    """The Markdown of each option, and whether it is right."""
    seconds: int | None = None
    """The length of the countdown, if the slide sets one."""


class _Block(NamedTuple):
    """A ruler, heading or paragraph, with the indexes of its first and last line."""

    tag: str
    markup: str
    first: int
    last: int
    text: str
    begins_item: bool


def divide(lines: list[Line], heading_level: int) -> list[list[Line]]:
    """Return the lines of each slide. A dividing ruler becomes an empty first line of the next slide. Headings up to
    ``heading_level`` also start a new slide."""
    blocks = list(_without_false_headings(list(_blocks(lines)), lines))
    headings = [block for block in blocks if _is_heading(block) and _is_at_margin(block, lines)]
    divider = divider_of("\n".join(_skeleton(block, lines) for block in blocks))
    by_headings = divider is OTHER_RULE and _has_titles_in_a_row(blocks, lines)
    rulers = set(_dividing_rulers(blocks, lines, HEADING if by_headings else divider))
    level = heading_level or (0 if rulers and not by_headings else 2)
    starts = rulers | {block.first for block in headings if int(block.tag[1]) <= level}
    # The syntax of the program presenterm.
    starts |= {index + 1 for index, line in enumerate(lines) if "end_slide" in line.notes}
    lines = [line._replace(text="") if index in rulers else line for index, line in enumerate(lines)]
    return [lines[first:end] for first, end in pairwise(sorted({0, *starts, len(lines)}))]


def divide_questions(lines: list[Line]) -> list[list[Line]]:
    """Divide a slide that has a further question below the options of the first."""
    texts = ["" if line.is_code else line.text for line in lines]
    kinds = {at: kind for at, text in enumerate(texts) if (kind := kind_in(text))}
    if "none" in kinds.values():
        return [lines]
    answers = [at for at, text in enumerate(texts) if _ITEM.match(text) or kinds.get(at) in ("scale", "words", "text")]
    starts = [0]
    for above, below in pairwise(answers):
        between = [at for at in range(above + 1, below) if texts[at][:1].strip() and not _is_setting(texts[at])]
        if asking := [at for at in between if _ASKS.match(texts[at])]:
            starts.append(min(asking + [at for at in between if texts[at].startswith("#")]))
        elif between:
            warn(lines[between[0]].number, "the options around this line are one question; to divide, write '---'")
    return [lines[first:end] for first, end in pairwise([*starts, len(lines)])]


def take_question(lines: list[Line]) -> tuple[Asked, list[Line]]:
    """Separate the question from a slide. Returns the question, and the slide's remaining lines. Raises ValueError with
    the number of a wrong line."""
    lines = _with_whole_options(lines)
    flat = [line._replace(text=line.text.lstrip()) for line in lines]  # an option may have any indent
    paragraphs = [block for block in _blocks(flat) if block.tag == "p"]
    boxes = {block.first: box for block in paragraphs if block.begins_item and (box := _OPTION.match(block.text))}
    settings = {at: line for at, line in enumerate(lines) if not line.is_code and _is_setting(line.text)}
    kinds = {at: kind for at, line in settings.items() if (kind := kind_in(line.text))}
    asked = Asked("", _options(boxes.values()))
    for index, kind in kinds.items():
        below = _options(box for at, box in boxes.items() if at > index)
        asked = _with_kind(asked, kind, lines[index], below)
        if asked.kind == "none":
            asked, boxes = Asked("", {}), {}
            break
    others = [line for index, line in enumerate(lines) if index not in settings and index not in boxes]
    if "none" not in kinds.values():
        _warn_of_options(asked, {lines[at].number: box[2].strip() for at, box in boxes.items()})
        for line in others:
            warn_if_near(line)
        for index in list(kinds)[:-1]:
            warn(lines[index].number, "a slide has one kind of question, so only the last of these lines counts")
    times = [seconds_in(line.text) for at, line in settings.items() if at not in kinds]
    return asked._replace(seconds=times[-1] if times else None), others


def _is_setting(text: str) -> bool:
    return bool(kind_in(text)) or seconds_in(text) is not None


def _warn_of_options(asked: Asked, options: dict[int, str]) -> None:
    """Warn of options that the room cannot choose as they are written. ``options`` has them by their lines."""
    seen = set()
    for number, option in options.items():
        if option in seen or option not in asked.options or asked.kind in ("words", "text"):
            warn(number, "this option is left out, because it is repeated or does not fit the kind of question")
        elif len(asked.options) == 1 or re.search(r"\s\[[ xX]\]\s", option):
            warn(number, "a question needs several options, each in a line of its own")
        seen.add(option)


def _with_whole_options(lines: list[Line]) -> list[Line]:
    """Join each option with its indented continuation lines, which editors produce when they wrap a long option."""
    joined = lines[:1]
    for line in lines[1:]:
        last = joined[-1]
        is_text = not line.is_code and re.match(r"\s++(?![-*+>] |\d+[.)] |!\[|<img|[?\uff1f])\S", line.text)
        if is_text and _ITEM.match(last.text) and line.text[: last.text.index("-") + 1].isspace():
            joined[-1] = last._replace(text=f"{last.text.rstrip()} {line.text.strip()}")
        else:
            joined.append(line)
    return joined


def _options(boxes: Iterable[re.Match[str]]) -> dict[str, bool]:
    options: dict[str, bool] = {}
    for box in boxes:
        options[box[2].strip()] = box[1] == "x" or options.get(box[2].strip(), False)
    return options


def _with_kind(asked: Asked, kind: str, line: Line, below: dict[str, bool]) -> Asked:
    """Apply a line such as ``? scale 1-5``, which sets the kind of a question. A scale gets its numbers as options,
    followed by the options ``below`` that line, such as "No idea"."""
    number = line.number
    if kind not in (*KINDS, "none"):
        raise ValueError(f"line {number}: there is no question '? {kind}'; the kinds are {', '.join(KINDS)}, none")
    if kind in ("one", "several") and not asked.options:
        raise ValueError(f"line {number}: this question needs options, such as '- [ ] Yes'")
    if kind == "scale":
        return Asked(kind, dict.fromkeys(scale_of(line), False) | below)
    return Asked(kind, asked.options)


def _blocks(lines: list[Line]) -> Iterator[_Block]:
    """Yield the blocks that are not within a quote."""
    tokens, quotes = _BLOCKS.parse("\n".join(map(_for_parser, lines))), 0
    for index, token in enumerate(tokens):
        if token.tag == "blockquote":
            quotes += token.nesting
        elif token.type in ("hr", "heading_open", "paragraph_open") and token.map and not quotes:
            text = tokens[index + 1].content if token.nesting else ""
            begins_item = tokens[index - 1].type == "list_item_open"
            yield _Block(token.tag, token.markup, token.map[0], token.map[1] - 1, text, begins_item)


def _for_parser(line: Line) -> str:
    if line.is_code:
        return "code"
    if RULE.match(line.text):
        return "---"
    return "***" if OTHER_RULE.match(line.text) else line.text


def _is_heading(block: _Block) -> bool:
    return block.tag not in ("p", "hr")


def _is_at_margin(block: _Block, lines: list[Line]) -> bool:
    return not block.begins_item and not lines[block.first].text.startswith(("  ", "\t"))


def _stands_alone(heading: _Block, lines: list[Line]) -> bool:
    above = lines[heading.first - 1].text if heading.first else ""
    is_one_line = heading.last == heading.first + 1 and _is_at_margin(heading, lines)
    return is_one_line and not above.strip("-*_ ") and not _is_setting(heading.text)


def _without_false_headings(blocks: list[_Block], lines: list[Line]) -> Iterator[_Block]:
    """Split false headings into a paragraph and a ruler. In Markdown, hyphens directly below a text make it a heading,
    but in slides, the author usually means them as a ruler."""
    has_underlines = any(block.markup == "=" for block in blocks)
    rulers = {lines[block.first].text.strip() for block in blocks if block.tag == "hr"}
    for block, after in zip_longest(blocks, blocks[1:]):
        if block.tag != "h2" or block.markup != "-":
            yield block
            continue
        hyphens = lines[block.last].text.strip()
        fits = len(hyphens) > len("---") and abs(len(hyphens) - len(block.text)) <= _UNDERLINE_SLACK
        ends_slide = hyphens in rulers or (after is not None and after.markup in ("#", "##", "="))
        # None of these three signs of a real heading is reliable alone, so we require two.
        if _stands_alone(block, lines) and sum((fits, has_underlines, not ends_slide)) >= 2:
            yield block
        else:
            yield block._replace(tag="p", markup="", last=block.last - 1)
            yield block._replace(tag="hr", first=block.last)


def _has_titles_in_a_row(blocks: list[_Block], lines: list[Line]) -> bool:
    """Whether two headings have no ruler between them, although the second is no subtitle of the first."""
    tags = [block.tag for block in blocks if block.tag == "hr" or HEADING.match(lines[block.first].text)]
    return any(pair in (("h1", "h1"), ("h2", "h1"), ("h2", "h2")) for pair in pairwise(tags))


def _dividing_rulers(blocks: list[_Block], lines: list[Line], divider: re.Pattern[str]) -> Iterator[int]:
    """Yield the line indexes of the rulers that divide slides: those that match ``divider``, and those before a
    heading. Any other ruler stays a horizontal line on its slide, and causes a warning."""
    for block, after in zip_longest(blocks, blocks[1:]):
        line = lines[block.first]
        if block.tag != "hr" or not (RULE.match(line.text) or OTHER_RULE.match(line.text)):
            continue
        if divider.match(line.text) or (after and _is_heading(after)):
            yield block.first
        else:
            warn(line.number, "this ruler stays a line on its slide; to divide, write '---' between all slides")


def _skeleton(block: _Block, lines: list[Line]) -> str:
    if _is_heading(block):
        return "#" * int(block.tag[1]) + " heading"
    return lines[block.first].text if block.tag == "hr" else "text"
