"""Reads the times of subtitles, with the mistakes that typists and translation sites make.

Spaces within a time, any script of digits, any separator and any shape of arrow are accepted. If the times of a cue
still cannot be read, the cue is left out, and the number of its line is reported. It is never merged with another cue.
"""

from __future__ import annotations

import html
import re
import unicodedata
from dataclasses import dataclass, field
from typing import Final, NamedTuple

__all__ = ["Cue", "Repaired", "has_cue", "read_cues", "read_time", "repair_lines", "timestamp"]

_TIME: Final = r"-?\d+ *[:;.] *\d+(?: *[:;.,] *\d+){0,2}(?: \d{3}\b)?"
_ARROW: Final = r"(?:[-=_] *)*(?:> *)+"
#: Two times with an arrow, or else with a dash, a comma (SubViewer) or a space. The cue's number may precede them.
_TIMES: Final = re.compile(
    rf"\W*?(?:\d+ +)?(?P<start>{_TIME})(?: *(?P<arrow>{_ARROW})|[-, ]+)(?P<end>{_TIME})(?P<rest>(?: .*)?)"
)
#: A line that was meant to have times: it has an arrow beside a time, and no word.
_DAMAGED_TIMES: Final = re.compile(r"(?=.*\d *: *\d)(?=.*[-=] *>)(?!.*[^\W\d]{3}).*")
#: The position that may follow the times, as in "line:0" or "X1:40".
_SETTINGS: Final = re.compile(r"(?:\w+:\S+ *)*")
_NUMBER: Final = re.compile(r"#?(\d{1,9})\.?")
#: Replaces the dashes, arrows and punctuation of other scripts, and removes the invisible marks of direction.
_PUNCTUATION: Final = str.maketrans(
    dict.fromkeys("\u2010\u2012\u2013\u2014\u2015\u2212\u30fc", "-")
    | dict.fromkeys("\u2192\u27f6\u21d2", "->")
    | dict.fromkeys("\u060c\u066b\u3001", ",")
    | dict.fromkeys("\u200b\u200e\u200f\u061c\u202a\u202b\u202c\u2066\u2067\u2068\u2069", "")
    | {"\u3002": ".", "\t": " "}
)
#: Longer lines are text. The limit keeps the patterns fast.
_MAX_LINE_CHARS: Final = 200
#: SRT has two digits for the hours.
_MAX_MS: Final = 100 * 3_600_000
#: For each format with one cue in a line: the lines that must have times, and the pattern of those.
_LINE_FORMATS: Final = {
    "ass": (r"dialogue *:", r"dialogue *:(?P<before>[^,]*),(?P<start>[^,]*),(?P<end>[^,]*),"),
    "microdvd": (r"(?!\{default\})\S", r"[{(\[] *(?P<start>\d+) *[})\]] *[{(\[] *(?P<end>\d*) *[})\]]"),
    "mpl2": (r"\S", r"[{(\[] *(?P<start>\d+) *[})\]] *[{(\[] *(?P<end>\d*) *[})\]]"),
    "tmp": (r"\S", r"(?P<start>\d\d? *: *\d\d? *: *\d\d?) *[:= ]"),
}


@dataclass
class Cue:
    """A subtitle of an SRT or WebVTT file. Its times are in milliseconds."""

    start: int
    end: int
    settings: str = ""
    lines: list[str] = field(default_factory=list)


class Repaired[Content](NamedTuple):
    """The readable content of a file, and the numbers of the lines at which a cue was left out."""

    content: Content
    left_out: list[int]


def timestamp(ms: int, mark: str = ".") -> str:
    """Return a time such as 00:01:02.500, with ``mark`` before the milliseconds."""
    return f"{ms // 3_600_000:02}:{ms // 60_000 % 60:02}:{ms // 1000 % 60:02}{mark}{ms % 1000:03}"


def _plain(line: str) -> str:
    if len(line) > _MAX_LINE_CHARS:
        return "text"
    return " ".join(unicodedata.normalize("NFKC", html.unescape(line)).translate(_PUNCTUATION).split())


def _milliseconds(time: str) -> int | None:
    """Return the value of a text that matches ``_TIME``, or None if it is no plausible time."""
    numbers, marks = re.findall(r"\d+", time), re.findall(r"[:;.,]", time)
    if len(numbers) == 3 and len(numbers[2]) == 5 and marks[-1] == ":":  # the comma is missing
        numbers[2:] = numbers[2][:2], numbers[2][2:]
    lacks_hours = len(numbers) == 3 and (len(numbers[2]) == 3 or (marks[-1] in ".," and marks[-1] != marks[0]))
    fraction = numbers.pop() if len(numbers) == 4 or lacks_hours else "0"
    if len(numbers) > 3 or any(int(number) > 60 for number in numbers[1:]):
        return None
    seconds = sum(int(number) * 60**place for place, number in enumerate(reversed(numbers)))
    ms = 1000 * seconds + int(fraction[:3].ljust(3, "0"))
    return 0 if time.startswith("-") else ms if ms < _MAX_MS else None


def read_time(text: str) -> int | None:
    """Return the milliseconds of a time such as 0:01:02.5, or None if it cannot be read."""
    return _milliseconds(plain) if re.fullmatch(_TIME, plain := _plain(text)) else None


def _times_in(plain: str, starts_cue: bool) -> re.Match[str] | None:
    """Match a line with times. Unless it ``starts_cue``, a line such as "10:30 - 11:00" is text."""
    if not (found := _TIMES.fullmatch(plain)):
        return None
    numbers = min(len(re.findall(r"\d+", found[name])) for name in ("start", "end"))
    if found["arrow"]:
        return found if starts_cue or numbers >= 3 else None
    return found if (starts_cue or numbers == 4) and _SETTINGS.fullmatch(found["rest"].strip()) else None


def _cue_of(times: re.Match[str]) -> Cue | None:
    start, end, rest = _milliseconds(times["start"]), _milliseconds(times["end"]), times["rest"].strip()
    if start is None or end is None or (end <= start and start > 0):  # many files begin with an unseen credit
        return None
    return Cue(start, end, rest) if _SETTINGS.fullmatch(rest) else Cue(start, end, "", [rest])


def has_cue(text: str) -> bool:
    """Whether a text has a line with the times of SRT, WebVTT or SubViewer."""
    return any(_times_in(_plain(line), False) for line in text.split("\n"))


def read_cues(text: str) -> Repaired[list[Cue]]:
    """Return the cues of SRT, WebVTT or SubViewer."""
    is_webvtt = text.lstrip().startswith("WEBVTT")
    raw = text.split("\n")
    lines = [_plain(line) for line in raw]
    filled = [index for index, line in enumerate(lines) if line]
    cues: list[Cue] = []
    left_out: list[int] = []
    # The text of the present cue. It belongs to none of ``cues`` in a header, a comment or a damaged cue.
    body: list[str] = []
    number, follows_label = 0, False
    for index, following in zip(filled, [*filled[1:], None], strict=False):
        line, is_first = lines[index], index == 0 or not lines[index - 1]
        is_due, follows_label = follows_label, False
        times = _times_in(line, is_due or is_first)
        if times or is_due or _DAMAGED_TIMES.fullmatch(line):
            if cue := times and _cue_of(times):
                cues.append(cue)
            else:
                left_out.append(index + 1)
            body = cue.lines if cue else [line]
            continue
        digits = _NUMBER.fullmatch(line)
        is_next_number = digits is not None and int(digits[1]) == number + 1
        after = "" if following is None else lines[following]
        if _times_in(after, is_first and bool(body or not cues)) or _DAMAGED_TIMES.fullmatch(after):
            is_adjacent = following == index + 1
            is_name = is_webvtt and is_adjacent
            follows_label = (is_first and bool(digits or is_name)) or (is_next_number and is_adjacent)
        else:  # the times after a number may be missing, or damaged beyond recognition
            follows_label = is_first and is_next_number and bool(after and (body or not cues))
        if follows_label:
            number = int(digits[1]) if digits else number
        elif is_webvtt and is_first and re.match(r"(NOTE|STYLE|REGION)\b", line):
            body = [line]
        else:
            body.append(raw[index].strip())
    return Repaired(cues, left_out)


def repair_lines(text: str, kind: str) -> Repaired[str]:
    """Rewrite the times of a format with one cue in each line as its parser expects them. ``kind`` is the format's
    name in pysubs2."""
    kind = "ass" if kind == "ssa" else kind
    needs_times, times = (re.compile(pattern, re.IGNORECASE) for pattern in _LINE_FORMATS[kind])
    lines, left_out = [], []
    for number, line in enumerate(map(str.lstrip, text.split("\n")), 1):
        if not needs_times.match(line):
            lines.append(line)
        elif (found := times.match(line)) and (start := _line_start(found, kind)):
            lines.append(start + line[found.end() :])
        else:
            left_out.append(number)
    return Repaired("\n".join(lines), left_out)


def _line_start(found: re.Match[str], kind: str) -> str:
    """Return the times of a line in their standard form, or "" if they are wrong."""
    if kind in ("microdvd", "mpl2"):
        start, end = found["start"], found["end"]
        if end and int(end) < int(start):
            return ""
        return f"{{{start}}}{{{end}}}" if kind == "microdvd" else f"[{start}][{end}]"
    texts = [found[name] for name in ("start", "end") if name in found.re.groupindex]
    values = [ms for text in texts if (ms := read_time(text)) is not None]
    if len(values) < len(texts) or values[-1] < values[0]:
        return ""
    if kind == "tmp":
        return f"{timestamp(values[0])[:8]}:"
    return f"Dialogue:{found['before']},{timestamp(values[0])},{timestamp(values[1])},"
