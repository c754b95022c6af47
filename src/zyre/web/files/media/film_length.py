"""Finds the real length of a film. The container states the length of its longest track, which may be the subtitles."""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from zyre.support.disk.user_files import open_user_file

__all__ = ["is_whole_matroska", "stated_end"]

#: The header of a Matroska file, and the ID of the segment behind it, which has all content (RFC 9559).
_SEGMENT: Final = re.compile(rb"\x1a\x45\xdf\xa3.*?\x18\x53\x80\x67(?=[^\0])", re.DOTALL)
#: Bytes that are read at the start and at the end of a file. This is more than the Matroska header needs.
_BLOCK_BYTES: Final = 4096


def stated_end(streams: list[dict[str, Any]]) -> float:
    """Return the time in seconds at which the longest of ffprobe's ``streams`` ends, or 0 if any of them has no
    duration."""
    ends = [*map(_end, streams)]
    return max(ends) if all(ends) else 0.0


def _end(stream: dict[str, Any]) -> float:
    # Ignore the tag "DURATION-eng". It may be outdated, because ffmpeg copies it unchanged when it cuts or joins films.
    tag = re.fullmatch(r"(\d+):(\d\d):(\d\d(?:\.\d+)?)", stream.get("tags", {}).get("DURATION", ""))
    length = 3600 * int(tag[1]) + 60 * int(tag[2]) + float(tag[3]) if tag else float(stream.get("duration", 0))
    return length and length + float(stream.get("start_time", 0))


def is_whole_matroska(path: Path) -> bool:
    """Whether a Matroska file is complete: it is as long as its header says, and does not end with a block of zeros, as
    a preallocated, unfinished download would."""
    with suppress(OSError), open_user_file(path) as file:
        if found := _SEGMENT.match(head := file.read(_BLOCK_BYTES)):
            width = 9 - head[found.end()].bit_length()
            start = found.end() + width
            end = start + int.from_bytes(head[found.end() : start]) % (1 << 7 * width)
            if end <= path.stat().st_size:
                file.seek(max(0, end - _BLOCK_BYTES))
                return any(file.read(_BLOCK_BYTES))
    return False
