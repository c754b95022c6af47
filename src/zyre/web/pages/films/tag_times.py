"""Repairs the times of SAMI and TTML subtitles, which stand in the attributes of tags. As in ``cue_times``, a cue with
wrong times is left out, and the number of its line is reported."""

from __future__ import annotations

import math
import re
from contextlib import suppress
from typing import Final, NamedTuple

from zyre.web.pages.films.cue_times import Repaired, read_time

__all__ = ["repair_sami", "repair_ttml"]

_COMMENT: Final = re.compile(r"<!--.*?-->", re.DOTALL)
_SYNC: Final = re.compile(r"<sync\b(?P<attributes>[^<>]*)>?(?P<body>.*?)(?=</?sync\b|</body|</sami|\Z)", re.I | re.S)
_START: Final = re.compile(r"""\bstart\s*=?\s*["']?(.*?)["']?(?:\s+[a-z]+\s*=|\s*/?\Z)""", re.I | re.S)
#: Milliseconds, perhaps with separators of thousands, a fraction or a unit.
_MILLISECONDS: Final = re.compile(r"(-?\d{1,3}(?:[,. ]\d{3}){1,2}|-?\d{1,8})(?:\.\d+)? *(?:ms)?", re.I)
_CLASS: Final = r"""<p\s+class\s*=\s*["']?"""
_PARAGRAPH: Final = re.compile(r"(<(?:\w+:)?p)(?=[\s>])([^<>]*)(?<!/)>")
_TTML_TIME: Final = re.compile(r"""(?<=\s)(begin|end|dur)\s*=\s*["']([^"']*)["']""")


class _Sync(NamedTuple):
    """A SAMI cue, which lasts until the next one starts."""

    line: int
    start: int | None
    body: str


def _without_comments(text: str) -> str:
    return _COMMENT.sub(lambda comment: "\n" * comment[0].count("\n"), text)


def repair_sami(text: str) -> Repaired[str]:
    """Return the cues of the first language in their standard form."""
    syncs = _syncs_of_first_language(_without_comments(text))
    left_out = [sync.line for sync in syncs if sync.start is None]
    timed = [(start, line, body) for line, start, body in syncs if start is not None]
    bodies, previous = dict[int, list[str]](), 0
    for index, (start, line, body) in enumerate(timed, 1):
        following = timed[index][0] if index < len(timed) else math.inf
        # If both neighbours are in order, and this time is not between them, it has a typo.
        if previous <= following and not previous <= start <= following:
            left_out.append(line)
        else:
            bodies.setdefault(previous := start, []).append(body)
    cues = (f"<sync start={start}>{'<br>'.join(bodies[start])}" for start in sorted(bodies))
    return Repaired(f"{''.join(cues)}</sami>", sorted(left_out))


def _syncs_of_first_language(text: str) -> list[_Sync]:
    """Without this choice, all languages of a file would be shown at the same time."""
    first = re.search(rf"(?i){_CLASS}(\w+)", text)
    others = re.compile(rf"(?is){_CLASS}(?!{first[1] if first else ''}\b)\w.*?(?=<p\s|\Z)")
    syncs, line, counted = [], 1, 0
    for found in _SYNC.finditer(text):
        line, counted = line + text.count("\n", counted, found.start()), found.start()
        body, removed = others.subn("", found["body"])
        if body.strip() or not removed:
            syncs.append(_Sync(line, _sami_start(found["attributes"]), body))
    return syncs


def _sami_start(attributes: str) -> int | None:
    value = found[1].strip() if (found := _START.search(attributes)) else ""
    if number := _MILLISECONDS.fullmatch(value):
        return max(0, int(re.sub(r"[,. ]", "", number[1])))
    return read_time(value)


def repair_ttml(text: str) -> Repaired[str]:
    """Rewrite the parts of TTML that pysubs2 does not understand: times in ticks or frames, the attribute ``dur``, the
    namespace of DFXP, and habits from HTML. All lines keep their numbers."""
    rates = {name: int(value) for name, value in re.findall(r'(tick|frame)Rate="0*([1-9]\d{0,11})"', text)}
    per_second = {"t": rates.get("tick", 1), "f": rates.get("frame", 30)}
    text = re.sub(r'="(\d{1,18})([tf])"', lambda at: f'="{int(at[1]) / per_second[at[2]]:.3f}s"', text)
    text = re.sub(
        r'(="\d+:\d\d:\d\d):(\d{1,3})"', lambda at: f'{at[1]}.{1000 * int(at[2]) // per_second["f"]:03}"', text
    )
    text = re.sub(r"&(?!#?\w+;)", "&amp;", text).replace("&nbsp;", " ").replace("<br>", "<br/>")
    text = re.sub(r"2006/\d\d/ttaf1", "ns/ttml", _without_comments(text))
    left_out, line, counted = [], 1, 0

    def rewritten(tag: re.Match[str]) -> str:
        nonlocal line, counted
        line, counted = line + text.count("\n", counted, tag.start()), tag.start()
        if (times := _ttml_times(dict(_TTML_TIME.findall(tag[2])))) is None:
            left_out.append(line)
        begin, end = times or (0, 0)  # a cue without a duration is not shown
        return f'{tag[1]} begin="{begin}ms" end="{end}ms"{_TTML_TIME.sub("", tag[2])}>'

    return Repaired(_PARAGRAPH.sub(rewritten, text), left_out)


def _ttml_times(attributes: dict[str, str]) -> tuple[int, int] | None:
    begin = _ttml_time(attributes.get("begin", "0s"))
    end = _ttml_time(attributes.get("dur") or attributes.get("end", ""))
    if begin is None or end is None:
        return None
    end += begin if attributes.get("dur") else 0
    return (begin, end) if end > begin else None


def _ttml_time(text: str) -> int | None:
    from pysubs2.formats.ttml import TTMLFormat

    with suppress(NotImplementedError, ValueError, ArithmeticError):
        return TTMLFormat.timestamp_to_ms(text.strip())
    return read_time(text)
