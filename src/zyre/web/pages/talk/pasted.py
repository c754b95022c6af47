"""Undoes the changes that chats, mail programs and word processors make to Markdown. Each line keeps its number."""

from __future__ import annotations

import re
import textwrap
from typing import Final

from zyre.web.pages.talk.notes import HEADING, RULE, Line, read_lines, warn

__all__ = ["restore_lists", "restore_text"]

_LINE_END: Final = re.compile(r"\r\r?\n|[\r\v\f\x85\u2028\u2029]")
_SPACES: Final = r"\xa0\u2000-\u200a\u202f\u205f\u3000"
_INVISIBLE: Final = r"\u200b\u2060\ufeff\xad"
#: Unicode joiners and direction marks. We remove them only from the Markdown marks at the start of a line, because
#: within words and emoji they have a meaning.
_CONTROLS: Final = r"\u200c-\u200f\u202a-\u202e\u2066-\u2069"
#: Matches the Markdown marks at the start of a line, such as "# " or "- [x] ", with any special spaces among them.
_MARKS: Final = re.compile(
    rf"^(?:\[[xX]\]|\d+[.)]|[-#*+_=>?`|\[\]\\\u2022 \t{_SPACES}{_INVISIBLE}{_CONTROLS}])+", re.MULTILINE
)
_EDGES: Final = re.compile(rf"^[{_INVISIBLE}]+|[{_INVISIBLE}]{{1,9}}$|^[ \t{_SPACES}]+$", re.MULTILINE)
_FENCE: Final = re.compile(r"^(?P<marks>```+|~~~+) *(?P<language>.*)$", re.MULTILINE)
_BULLETS: Final = r"\u2022\u2023\u2043\u25aa\u25cb\u25cf\u25e6\xb7\uf0a7\uf0b7"
_BULLET: Final = re.compile(rf"^(\s*)(?:[{_BULLETS}]\s*|o\t)(?=\S)")
_BOX: Final = re.compile(
    rf"^(?P<indent>\s*+)(?:\\?[-*+\u2010-\u2014\u2212{_BULLETS}]|\d+[.)])?\s*+"
    r"(?:\\?\[ *+(?P<cross>[xX\u2713\u2714]?) *\\?\](?![(\[:])|[\u2610\u25a1]|(?P<tick>[\u2611\u2612]))\ufe0f?\s*(?=\S)"
)


def restore_text(text: str) -> str:
    """Repair a pasted text: normalize its line ends and spaces, and remove a quote, indent, code fence or backslash
    escaping that covers the whole text."""
    # UTF-16 without a byte order mark gets decoded with a NUL beside each letter, so remove those.
    text = _LINE_END.sub("\n", text.replace("\0", ""))
    text = _with_plain_spaces(_EDGES.sub("", text))
    text = _without_fence(textwrap.dedent(_without_quote(text)))
    if re.search(r"(?m)^\\#(?:\\?#)* ", text) and not HEADING.search(text):
        text = re.sub(r"\\([!-/:-@\[-`{-~])", r"\1", text)
    return text


def restore_lists(lines: list[Line]) -> list[Line]:
    """Replace the bullet and checkbox characters of word processors with Markdown's "- " and "- [ ] "."""
    boxes = [None if line.is_code else _BOX.match(line.text) for line in lines]
    is_ornament = all(box["tick"] for box in boxes if box)
    restored = []
    for line, box in zip(lines, boxes, strict=True):
        if box and not is_ornament:
            text = f"{box['indent']}- [{'x' if box['cross'] or box['tick'] else ' '}] {line.text[box.end() :]}"
        else:
            text = line.text if line.is_code else _BULLET.sub(r"\1- ", line.text)
        restored.append(line._replace(text=text))
    return restored


def _with_plain_spaces(text: str) -> str:
    """Replace special spaces, such as no-break spaces, with plain ones if any occur in the Markdown marks at the start
    of a line. If they occur only within sentences, as in French, the author has chosen them, and they stay."""
    text = _MARKS.sub(lambda marks: re.sub(f"[{_CONTROLS}]", "", marks[0]), text)
    if not re.search(f"[{_SPACES}{_INVISIBLE}]", "".join(_MARKS.findall(text))):
        return text
    return re.sub(f"[{_SPACES}]", " ", re.sub(f"[{_INVISIBLE}]", "", text))


def _without_quote(text: str) -> str:
    marks = re.match(r"\s*(>(?: ?>)*)", text)
    if not marks or not all(line.startswith(marks[1]) for line in text.split("\n") if line):
        return text
    inner = re.sub(f"(?m)^{marks[1]} ?", "", text)
    return inner if _has_slides(inner) else text


def _without_fence(text: str) -> str:
    """If the slides are wrapped in a code block, return only its content. Chat programs do that, often with a sentence
    before and after the block."""
    fences = list(_FENCE.finditer(text))
    if len(fences) < 2:
        return text
    first, second, last = fences[0], fences[1], fences[-1]
    before, inner, after = text[: first.start()], text[first.end() : last.start()], text[last.end() :]
    language, around = first["language"].strip().lower(), (before + after).strip()
    ends_early = second is not last and second[0].strip() == first["marks"]
    is_markdown = language in ("markdown", "md", "marp") or (language in ("", "text") and not (around or ends_early))
    if not is_markdown or not _has_slides(inner) or _has_slides(around):
        return text
    # A speaker note begins before the block. The block may be part of that note, so it must not become the slides.
    if any(line.notes for line in read_lines(before)):
        return text
    if around:
        warn(before.count("\n") + 1, "the slides are in this block of code; the text around it is left out")
    return "\n" * before.count("\n") + inner


def _has_slides(text: str) -> bool:
    return bool(HEADING.search(text) or RULE.search(text))
