"""Decodes text whose file does not name its encoding, such as subtitles, slides and old tags of songs.

The encoding is a guess. So use the text only for display, and never write it back to its file.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Sequence
from typing import Final

from zyre.web.files.media.reading import Unreadable

__all__ = ["decode_any", "encodings_of"]

#: The encodings that were common before UTF-8, each row with the languages that used them. chardet knows many rare
#: encodings too, and would choose them for short texts.
_CODE_PAGES: Final = {
    "cp1252 iso8859_15 mac_roman cp850": "ca da de es fi fr is it nl no pt sv",
    "cp1250 iso8859_2 cp852": "bs cs hr hu pl ro sk sl sr",
    "cp1251 koi8_r koi8_u cp866 iso8859_5": "bg mk ru sr uk",
    "cp1253 iso8859_7": "el",
    "cp1254": "tr",
    "cp1255": "he",
    "cp1256 iso8859_6": "ar fa",
    "cp1257": "lt lv",
    "cp1258": "vi",
    "cp874": "th",
    "cp932 euc_jp": "ja",
    "cp949": "ko",
    "gb18030 big5": "zh",
}
_UNICODE: Final = ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32")
#: Characters at the start of a text that are searched for control characters.
_SAMPLE_CHARS: Final = 128 << 10
_CONTROLS: Final = re.compile(r"[\x00-\x08\x0e-\x19\x1c-\x1f]")
_STRAY_BYTES: Final = re.compile(r"[\udc80-\udcff]+")
_ASCII: Final = bytes(range(128))


def encodings_of(language: str) -> list[str]:
    """Return the old encodings of a language such as "pl" or "pt-BR", or those of all languages if it is unknown."""
    code = language.partition("-")[0]
    rows = [row for row, languages in _CODE_PAGES.items() if code in languages.split()]
    return " ".join(rows or _CODE_PAGES).split()


def decode_any(data: bytes, encodings: Sequence[str] = ()) -> str:
    """Return the text without a byte-order mark. If it is not Unicode, guess among ``encodings``, or else among all
    common ones. Raises Unreadable if the data is no text."""
    content = data.rstrip(b"\0\x1a")  # without padding, and the end mark of DOS
    if b"\0" in content:  # UTF-16 or UTF-32, whose last character may end in zeros
        content = data[: len(content) + -len(content) % 4]
    if (text := _as_utf8(content)) is None:
        text = content.decode(_guess(content, encodings or encodings_of("")), "replace")
    text = text.removeprefix("\N{BYTE ORDER MARK}").rstrip("\0\x1a")
    sample = text[:_SAMPLE_CHARS]
    if len(_CONTROLS.findall(sample)) > 1 + len(sample) // 50:
        raise Unreadable("it is not text")
    return text


def _guess(data: bytes, encodings: Sequence[str]) -> str:
    import chardet  # at first use, for a quick start

    sample = data.replace(b"\r", b"\n")  # chardet takes a lone CR as a sign of an old Mac's encoding
    guess = chardet.detect(
        sample, include_encodings=[*_UNICODE, *encodings], no_match_encoding=encodings[0], compat_names=False
    )
    if (encoding := guess["encoding"]) is None:
        raise Unreadable("it is not text")
    return encoding


def _as_utf8(data: bytes) -> str | None:
    """Decode UTF-8, even if it is cut, or a line of Windows-1252 was pasted into it. chardet would take such a text for
    another encoding, and garble all of it. Returns None if the data is mostly not UTF-8."""
    if b"\0" in data:  # UTF-16 and UTF-32 can be valid UTF-8
        return None
    stray = len(data) - len(data.decode("utf-8", "ignore").encode())
    if 5 * stray > len(data.translate(None, _ASCII)) and not data.startswith(codecs.BOM_UTF8):
        return None
    text = data.decode("utf-8", "surrogateescape")
    return _STRAY_BYTES.sub(lambda found: found[0].encode("utf-8", "surrogateescape").decode("cp1252", "replace"), text)
