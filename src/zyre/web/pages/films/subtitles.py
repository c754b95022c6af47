"""Finds the subtitles beside a film, and converts them to WebVTT, which browsers read."""

from __future__ import annotations

import re
import stat
from pathlib import Path
from typing import Final

from zyre.support.folders.names import composed
from zyre.support.folders.walk import Walk
from zyre.web.files.page_sources import decode_for_page

__all__ = ["as_webvtt", "subtitles_of"]

_TIME: Final = re.compile(r"(\d{1,2}):(\d\d):(\d\d)[,.](\d{1,3})")
#: Positions and colours in the notation of other players.
_STYLE: Final = re.compile(r"\{\\[^}]*\}|</?font[^>]*>", re.IGNORECASE)


def subtitles_of(film: Path) -> dict[str, Path]:
    """Return the files of subtitles by their label: "en" for Film.en.srt beside Film.mp4. Raises OSError."""
    stem = composed(f"{film.stem}.")

    def wants(name: str) -> bool:
        return name.lower().endswith((".srt", ".vtt")) and composed(name).casefold().startswith(stem.casefold())

    return {
        composed(Path(name).stem)[len(stem) :] or "Subtitles": film.parent / name
        for name, about in Walk(film.parent, is_deep=False, needs_utf8=True, wants=wants)
        if stat.S_ISREG(about.st_mode)
    }


def as_webvtt(data: bytes) -> str:
    """Return the text of an SRT or WebVTT file as WebVTT."""
    text = decode_for_page(data)
    lines = re.split(r"\r\n?|\n", text)
    if text.startswith("WEBVTT"):
        return "\n".join(lines)

    def convert(line: str) -> str:
        times = [f"{hours:0>2}:{minutes}:{seconds}.{part:0<3}" for hours, minutes, seconds, part in _TIME.findall(line)]
        return " --> ".join(times) if "-->" in line and len(times) == 2 else _STYLE.sub("", line).rstrip()

    return "\n".join(["WEBVTT", "", *map(convert, lines)])
