"""Finds the subtitles beside a film, and converts them to WebVTT, which browsers read."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from zyre.web.files.page_sources import decode_for_page

__all__ = ["as_webvtt", "subtitles_of"]

_TIME: Final = re.compile(r"(\d{1,2}):(\d\d):(\d\d)[,.](\d{1,3})")
#: Positions and colours in the notation of other players.
_STYLE: Final = re.compile(r"\{\\[^}]*\}|</?font[^>]*>", re.IGNORECASE)


def subtitles_of(film: Path) -> dict[str, Path]:
    """Return the files of subtitles by their label: "en" for Film.en.srt beside Film.mp4. Raises OSError."""
    stem = f"{film.stem}.".casefold()
    return {
        path.stem[len(film.stem) + 1 :] or "Subtitles": path
        for path in sorted(film.parent.iterdir())
        if path.suffix.lower() in (".srt", ".vtt") and path.name.casefold().startswith(stem) and not path.is_symlink()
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
