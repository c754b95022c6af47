"""Reads the lines of a slide that begin with a question mark, such as ``? scale 1-5`` and ``? time 20``, and warns of
lines that only resemble a part of a question."""

from __future__ import annotations

import re
from typing import Final

from zyre.web.pages.talk.notes import Line, warn

__all__ = ["MAX_SECONDS", "kind_in", "scale_of", "seconds_in", "warn_if_near"]

#: The longest countdown.
MAX_SECONDS: Final = 3600
#: A scale with a number of three digits has at most this many steps, because each is a button.
_MAX_STEPS: Final = 10

_MARK: Final = r"\s*(?:[-*+] +)?[*_]{0,2}\\?[?\uff1f\u061f]\s*"
_END: Final = r"[.:]?[*_]{0,2}\s*"
_NUMBER: Final = r"\\?[-+\u2212]?\d{1,9}"
_RANGE: Final = (
    rf"[\s:=(]*(?:from\s+)?(?:(?P<first>{_NUMBER})\s*(?:\\?[-\u2010-\u2014\u2212]+|\.\.+|\u2026|to)\s*)?"
    rf"(?P<last>{_NUMBER})\)?"
)
#: Any single word, so that a wrong kind can be refused.
_KIND: Final = re.compile(r"\s*[?\uff1f]\s*(?P<kind>\w+)(?:\s+\d\d?\s*(?:\\?[-\u2010-\u2014\u2212]|to)\s*\d\d?)?\s*")
_SCALE: Final = re.compile(rf"{_MARK}(?P<kind>scale){_RANGE}{_END}", re.IGNORECASE)
_DECORATED: Final = re.compile(rf"{_MARK}(?P<kind>one|several|scale|words|text|none){_END}", re.IGNORECASE)
_TIME: Final = re.compile(
    rf"{_MARK}time[\s:=]*(?:none|(?P<number>\d{{1,4}})\s*(?:s|secs?|seconds?|(?P<minutes>min|minutes?))?){_END}",
    re.IGNORECASE,
)
_NEAR_KIND: Final = re.compile(
    rf"[\s>#]*{_MARK}[?\s]*\w|\W*scale\W*\d+(?:\W+| to )\d+\W*$|.*[?\uff1f] ?(?:scale[\W\d]*|words|several)$",
    re.IGNORECASE,
)
_BOX: Final = r"[(\[{\uff08\uff3b\u3010]\s*(?:[xXoOvV]{1,2}|[^\w\s)\]}]\ufe0f?)?\s*[)\]}\uff09\uff3d\u3011]"
_NEAR_OPTION: Final = re.compile(
    rf"[\s>]*(?:[-*+]|\w{{1,2}}[.)])?\s*{_BOX}(?![(\[:])|\s*(?:[-*+]|\w{{1,2}}[.)]) .* (?:\[[ xX]\]|\([xX]\))\s*$"
)


def kind_in(text: str) -> str:
    """Return the kind of question that a line names, which may be unknown, or an empty text."""
    text = _tidy(text)
    found = _SCALE.fullmatch(text) or _DECORATED.fullmatch(text) or _KIND.fullmatch(text)
    return found["kind"].lower() if found and seconds_in(text) is None else ""


def seconds_in(text: str) -> int | None:
    """Return the length of the countdown if the line sets one. It is 0 for ``? time none``."""
    if not (found := _TIME.fullmatch(_tidy(text))):
        return None
    seconds = int(found["number"] or 0) * (60 if found["minutes"] else 1)
    return seconds if seconds <= MAX_SECONDS else None


def scale_of(line: Line) -> list[str]:
    """Return the numbers of a line that asks for a scale."""
    found = _SCALE.fullmatch(_tidy(line.text))
    ends = (found["first"] or "1", found["last"]) if found else ("1", "5")
    first, last = sorted(int(end.lstrip("\\").replace("\u2212", "-")) for end in ends)
    step = 1
    if max(-first, last) >= 100 or last - first >= 100:
        steps = (digit * 10**power for power in range(10) for digit in (1, 2, 5))
        step = next(step for step in steps if last - first <= step * _MAX_STEPS)
    if step > 1:
        warn(line.number, f"this scale is long, so the room answers in steps of {step}")
    return [str(number) for number in sorted({first, *range(first - first % step + step, last, step), last})]


def warn_if_near(line: Line) -> None:
    """Warn if a line that stays text was probably meant as a part of a question."""
    if line.is_code:
        return
    if _NEAR_KIND.match(_tidy(line.text)):
        warn(line.number, "this line stays text; to ask, write a line such as '? scale 1-5', '? words' or '? time 20'")
    elif _NEAR_OPTION.match(_tidy(line.text)):
        warn(line.number, "this line stays text; an option is written '- [ ] Yes', and a right one '- [x] Yes'")


def _tidy(text: str) -> str:
    """Shorten runs of spaces, on which the patterns would backtrack for long."""
    return " ".join(text.split())
