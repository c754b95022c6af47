"""Reads the title, artist and cover of a song. These functions run in the child process of ``read_apart``.

With ffmpeg, tags are also read from WebM, MKA and WMA. A wrong file ending does no harm. APE tags are not read.

Without ffmpeg, we read the tags of MP3, M4A, FLAC, Ogg, Opus, WAV and AIFF. If a song has no title, the page shows its
file name.
"""

from __future__ import annotations

import io
import re
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from zyre.support.disk.user_files import open_user_file
from zyre.web.files.media.encodings import decode_any
from zyre.web.pages.music.sound import copy_cover

if TYPE_CHECKING:
    from tinytag import TinyTag

__all__ = ["one_line", "read_cover", "read_tags"]

#: Maximum length of a title, artist or file name. These texts are sent to all phones, which show less than this in
#: their two lines.
_MAX_TAG_CHARS: Final = 200
#: Pixels of a cover's longer side, enough for a TV.
_COVER_PIXELS: Final = 480
#: White space, control characters, and marks that reverse the text around them.
_BLANKS: Final = re.compile(r"[\s\x00-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ufeff]+")
_UNDECODED: Final = "\N{REPLACEMENT CHARACTER}"
#: The code pages of Windows, in which old tagging programs wrote.
_CODE_PAGES: Final = (
    *("cp1252", "cp1250", "cp1251", "cp1253", "cp1254", "cp1255", "cp1256", "cp1257", "cp1258"),
    *("cp874", "cp932", "cp949", "gb18030", "big5"),
)


def one_line(text: str) -> str:
    """Return the beginning of a text, without control characters."""
    return _BLANKS.sub(" ", text[:_MAX_TAG_CHARS]).strip()


def _open(path: Path, encoding: str | None = None, image: bool = False) -> TinyTag:
    # Imported late, so that the program starts quickly.
    from tinytag import TinyTag, TinyTagException, UnsupportedFormatError

    with suppress(TinyTagException):
        tags = TinyTag.get(path, duration=False, encoding=encoding, image=image)
        if tags.title or tags.artist or tags.albumartist or tags.images.any:
            return tags
    try:
        # Downloads often have a wrong ending. If tinytag gets no file name, it detects the format from the content.
        with open_user_file(path) as file:
            return TinyTag.get(file_obj=file, duration=False, encoding=encoding, image=image)
    except UnsupportedFormatError:  # such as WebM, which ffprobe reads
        return TinyTag()


def _decode(lines: bytes, file_name: str) -> str:
    """Decode the old tags of one song. A few words are little for a guess, but the file name often repeats the title.
    So first look for a code page in which the two agree."""
    for encoding in _CODE_PAGES:
        text = lines.decode(encoding, "replace")
        first = text.partition("\n")[0]
        if first in file_name and not first.isascii():
            return text
    return decode_any(lines, _CODE_PAGES)


def read_tags(path: Path, file_name: str = "") -> dict[str, str]:
    """Return the song's ``title`` and ``artist``, if it has them. ``file_name`` helps to guess the code page of old
    tags."""

    def texts_in(encoding: str) -> dict[str, str]:
        tags = _open(path, encoding=encoding)
        artists = [tags.artist or tags.albumartist or "", *tags.other.get("artist", ())]
        found = {"title": tags.title or "", "artist": ", ".join(artists), "album": tags.album or ""}
        return {name: text[:_MAX_TAG_CHARS].replace("\n", " ") for name, text in found.items()}

    # Old tagging programs wrote text in their computer's code page where ID3 prescribes Latin-1. To find such tags, we
    # read with two encodings: Unicode tags and plain ASCII come out the same both times.
    texts, in_ascii = texts_in("latin-1"), texts_in("ascii")
    if legacy := [name for name in texts if texts[name] != in_ascii[name]]:
        # Decode all tags together, including the album, because more text makes the guess of the code page better.
        together = "\n".join(texts[name] for name in legacy).encode("latin-1", "replace")
        texts.update(zip(legacy, _decode(together, file_name).split("\n"), strict=False))
    # ID3v1 truncates a text at 30 bytes, even in the middle of a character. Strip that broken character.
    lines = {name: one_line(texts[name]).rstrip(_UNDECODED) for name in ("title", "artist")}
    return {name: line for name, line in lines.items() if line.strip("? ") and _UNDECODED not in line}


def read_cover(path: Path, stream: int | None = None) -> bytes:
    """Return the cover as a small JPEG, or b"" if there is none. ``stream`` is the index of the stream in which ffprobe
    has found a cover. Raises Unreadable."""
    if cover := _open(path, image=True).images.any:
        data = cover.data
    elif stream is not None:
        data = copy_cover(path, stream)
    else:
        return b""
    from zyre.web.files.media.previews import shrink  # at first use, because it loads Pillow

    return shrink(io.BytesIO(data), _COVER_PIXELS)
