"""Converts subtitles to WebVTT, the format that browsers read. Callers run it in a child process, with ``read_apart``.

The input formats are SRT, WebVTT, ASS, SSA, SAMI (its first language), TTML, SubViewer, MicroDVD, MPL2 and TMPlayer. We
detect the format from the content, and ignore the file's ending. If times are given as frame numbers, we use the frame
rate in the file's first line, or else the frame rate of the film.

If cues are left out because of their times, the result ends with a comment that names their lines.
"""

from __future__ import annotations

import html
import re
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Final
from xml.etree.ElementTree import ParseError

from zyre.support.disk.user_files import open_user_file, read_user_file
from zyre.web.files.media.encodings import decode_any, encodings_of
from zyre.web.files.media.place_removal.text import has_coordinates
from zyre.web.files.media.reading import Unreadable
from zyre.web.pages.films.cue_times import Cue, has_cue, read_cues, repair_lines, timestamp
from zyre.web.pages.films.tag_times import repair_sami, repair_ttml

if TYPE_CHECKING:
    from pysubs2 import SSAEvent, SSAFile

__all__ = ["MAX_SUBTITLE_BYTES", "PICTURES", "as_webvtt", "check_file", "lines_left_out", "read_subtitles"]

#: Size limit of a file in bytes. A film has about 100 kB of text; styled subtitles with fonts have several MB.
MAX_SUBTITLE_BYTES: Final = 16 << 20
#: Maximum length of the subtitles that we send to a phone. It is twenty times the text of a long film.
_MAX_TEXT_CHARS: Final = 4 << 20
#: Maximum number of cues in an SRT or WebVTT file. It is thirty times as many as a long film has.
_MAX_CUES: Final = 100_000
#: Begins the comment with the numbers of unreadable lines, which captions.js shows, and their maximum count.
_LEFT_OUT: Final = "NOTE lines left out: "
_MAX_NAMED_LINES: Final = 10
_TOO_MUCH: Final = "it has too much text for subtitles"
PICTURES: Final = "these subtitles are pictures ({}), which browsers do not show"
#: The frame rate that we assume for subtitles with frame numbers, if neither their file nor ffprobe gives one.
_CINEMA_RATE: Final = 24000 / 1001
#: A subtitle without an end time is shown until the next one, but at most for this many milliseconds. Otherwise, it
#: would stay on screen through a silent scene.
_MAX_OPEN_CUE_MS: Final = 7000
#: A pattern that identifies each format, by the format's name in pysubs2. We detect the format ourselves, because
#: pysubs2 gives up if a file matches two formats.
_FORMATS: Final = {
    "vtt": r"\A\s*WEBVTT(?s:.*?)\d\d\.\d{3}[ \t]+-->",
    "ssa": r"^\[V4 Styles\]",
    "ass": r"^ *\[Events\]",
    "sami": r"<sync\s",
    "ttml": r"www\.w3\.org/(ns/ttml|2006/\d\d/ttaf1)",
    "microdvd": r"^ *\{ *\d+ *\} *\{ *\d* *\}",
    "mpl2": r"^ *\[ *\d+ *\] *\[ *\d* *\]",
    "srt": r"\d:\d\d?:\d\d?([,.:]\d+)?( *-+> *|,)\d+:\d|^\d\d:\d\d[,.]\d+ *-->",
    "tmp": r"^\d\d?:\d\d:\d\d[:=]",
}
_TAG_FORMATS: Final = {"sami": repair_sami, "ttml": repair_ttml}
#: The markup for colours, fonts and voices, which we remove. Any other words in angle brackets are kept as text.
_DECORATION: Final = re.compile(r"</?(font|span|c|v|p|lang|ruby|rt)([ .][^<>]*)?>|\{[a-z]:[^{}]*\}", re.IGNORECASE)
#: The formats in which words in braces are comments. In all other formats, such words are text, and we must escape the
#: brace to keep pysubs2 from dropping them.
_WITH_COMMENTS: Final = ("ssa", "ass")


def check_file(path: Path) -> None:
    """Raise Unreadable if the size, ending or first bytes of a file show that it has no usable subtitles."""
    try:
        with open_user_file(path) as file:
            head, size = file.read(4), path.stat().st_size
    except OSError as error:
        raise Unreadable(str(error.strerror).lower()) from None
    if head == b"\0\0\1\xba":
        raise Unreadable(PICTURES.format("VobSub"))
    if path.suffix.lower() == ".sup":
        raise Unreadable(PICTURES.format("PGS"))
    if not 0 < size <= MAX_SUBTITLE_BYTES:
        raise Unreadable(
            f"it has over {MAX_SUBTITLE_BYTES >> 20} MiB, too much for subtitles" if size else "it is empty"
        )


def read_subtitles(path: Path, language: str, frame_rate: float) -> str:
    """Return a file as WebVTT. Raises Unreadable."""
    check_file(path)
    text = as_webvtt(read_user_file(path), language, frame_rate)
    if len(text) > _MAX_TEXT_CHARS:
        raise Unreadable(_TOO_MUCH)
    # Drones and dashcams record their route as subtitles.
    return "\n\n".join(cue for cue in text.split("\n\n") if not _tells_place(cue))


def _tells_place(cue: str) -> bool:
    return has_coordinates(cue.partition("-->")[2].partition("\n")[2].encode("utf-8", "replace"))


def as_webvtt(data: bytes, language: str = "", frame_rate: float = 0.0) -> str:
    """Return subtitles of any format as WebVTT. ``language`` helps to guess the encoding. Raises Unreadable."""
    text = re.sub(r"\r*\n|\r", "\n", decode_any(data, encodings_of(language))).replace("\ufeff", "")
    # Check the limits first, because the parser is slow.
    if text.count("-->") > _MAX_CUES or max(map(len, text.split("\n"))) > _MAX_TEXT_CHARS:
        raise Unreadable(_TOO_MUCH)
    kind = _format_of(text)
    if kind in ("vtt", "srt"):
        cues, left_out = read_cues(text)
        result = _plain_webvtt(text, cues) if kind == "vtt" else _converted(_plain_srt(cues), kind, frame_rate)
    else:
        text, left_out = _TAG_FORMATS[kind](text) if kind in _TAG_FORMATS else repair_lines(text, kind)
        result = _converted(text, kind, frame_rate)
    if "-->" not in result:
        raise Unreadable("it has no line with times and a text")
    return f"{result}\n{_LEFT_OUT}{', '.join(map(str, left_out[:_MAX_NAMED_LINES]))}\n" if left_out else result


def lines_left_out(webvtt: str) -> str:
    """Return the numbers of the lines that ``as_webvtt`` could not read, such as "6, 14", or ""."""
    found = re.search(rf"\n\n{_LEFT_OUT}([\d, ]+)\n\Z", webvtt)
    return found[1] if found else ""


def _format_of(text: str) -> str:
    kind = next((name for name, mark in _FORMATS.items() if re.search(mark, text, re.IGNORECASE | re.MULTILINE)), "")
    if kind in ("", "tmp") and has_cue(text):  # no line has the usual form of SRT
        return "srt"
    if not kind:
        raise Unreadable("it has no subtitles in a known format")
    return kind


def _plain_webvtt(text: str, cues: list[Cue]) -> str:
    """Return the cues of a WebVTT file with their positions and markup, which pysubs2 would drop."""
    styles = re.findall(r"(?m)^(?:STYLE|REGION)\b.*\n(?:.+\n)*", text.partition("-->")[0].rpartition("\n\n")[0] + "\n")
    blocks = ["WEBVTT\n", *styles]
    for cue in (cue for cue in cues if cue.lines):
        times = f"{timestamp(cue.start)} --> {timestamp(cue.end)} {cue.settings}".rstrip()
        # Browsers would drop the text after a "<" that opens no tag, and after an arrow.
        words = re.sub(r"<(?![/\w][^<>\n]*>)", "&lt;", "\n".join(cue.lines)).replace("-->", "--&gt;")
        blocks.append(f"{times}\n{words}\n")
    return "\n".join(blocks)


def _converted(text: str, kind: str, frame_rate: float) -> str:
    try:
        subtitles = _parse(text.lstrip(), kind, frame_rate or _CINEMA_RATE)
    except ParseError as error:
        line = error.position[0] + text.removesuffix(text.lstrip()).count("\n")
        raise Unreadable(f"it is damaged in line {line}") from None
    except ValueError, LookupError, SyntaxError, ArithmeticError, NotImplementedError:
        raise Unreadable("it is damaged") from None
    if kind not in _WITH_COMMENTS:
        for event in subtitles:
            event.text = re.sub(r"\{(?!\\|[A-Za-z]:)", "&#123;", event.text)
    events = [event for event in sorted(subtitles) if event.end > max(0, event.start) and not event.is_comment]
    # Drop duplicate cues: styled subtitles repeat a line in several layers.
    cues = dict.fromkeys(filter(None, (_cue(event, subtitles) for event in events)))
    return "\n".join(["WEBVTT\n", *cues])


def _parse(text: str, kind: str, frame_rate: float) -> SSAFile:
    from pysubs2 import SSAFile
    from pysubs2.exceptions import UnknownFPSError

    if kind in ("microdvd", "mpl2"):
        text = _with_ends(text, frame_rate if kind == "microdvd" else 10)
    if kind == "microdvd":
        text = re.sub(r"\A\{[01]\}\{[01]\} *(\d\d)[.,]?(\d*) *\n", r"{1}{1}\1.\2\n", text)
        # Try without the film's frame rate first, because a rate in the file's first line takes precedence.
        with suppress(UnknownFPSError):
            return SSAFile.from_string(text, kind)
    subtitles = SSAFile.from_string(text, kind, fps=frame_rate, keep_unknown_html_tags=True)
    if kind in ("sami", "tmp"):
        # In these formats, a line stays on screen until the next one. pysubs2 instead guesses a short duration from the
        # length of the text, so we extend it.
        for event, following in pairwise(subtitles):
            event.end = max(event.end, min(following.start, event.start + _MAX_OPEN_CUE_MS))
    return subtitles


def _with_ends(text: str, per_second: float) -> str:
    """Give an end to lines that have none, such as "{25}{}", because pysubs2 would skip them. Each lasts until the next
    line begins, up to a limit."""

    def ended(line: re.Match[str]) -> str:
        latest = int(line[1]) + round(per_second * _MAX_OPEN_CUE_MS / 1000)
        return f"{line[0]}{min(latest, int(line[2] or latest))}"

    return re.sub(r"(?m)^[\[{](\d+)[\]}][\[{](?=[\]}].*(?:\n+[\[{](\d+))?)", ended, text)


def _plain_srt(cues: list[Cue]) -> str:
    """Return cues as standard SRT, from which pysubs2 reads their markup."""
    text = ""
    for number, cue in enumerate(cues, 1):
        words = re.sub(r"(?i)\[br\]|<br */?>", "\n", _DECORATION.sub("", "\n".join(cue.lines)))
        # pysubs2 begins a new cue at any line that contains two times, so escape the colons.
        words = re.sub(r"</?[IBU]>", lambda tag: tag[0].lower(), words).replace(":", "&#58;")
        text += f"{number}\n{timestamp(cue.start, ',')} --> {timestamp(cue.end, ',')}\n{words}\n\n"
    # If the last subtitle ends with a number, pysubs2 would take that for the number of a further cue. So append a
    # placeholder number.
    return f"{text}0"


def _cue(event: SSAEvent, subtitles: SSAFile) -> str:
    """Return an event as a WebVTT cue with italics as its only markup, or "" if it has no text. We don't use the writer
    of pysubs2, because it does not escape "<" and "&"."""
    from pysubs2 import SSAStyle
    from pysubs2.formats.substation import parse_tags

    text = ""
    for part, style in parse_tags(event.text, subtitles.styles.get(event.style, SSAStyle()), subtitles.styles):
        plain = re.sub(r"&#?\w+;", lambda entity: html.unescape(entity[0]), re.sub(r"</?[ibu]>", "", part))
        words = "" if style.drawing else html.escape(plain, quote=False).replace(r"\h", " ")
        text += f"<i>{words}</i>" if style.italic and words.strip() else words
    lines = [line.strip() for line in re.split(r"\\[Nn]|[\r\n]", text) if line.strip()]
    times = " --> ".join(timestamp(max(0, ms)) for ms in (event.start, event.end))
    place = " line:0" if re.search(r"\\an[789]", event.text) else ""
    return "\n".join([times + place, *lines, ""]) if lines else ""
