"""Finds the reason why a film does not play, or not to its end."""

from __future__ import annotations

from functools import lru_cache
from pathlib import Path
from typing import Final

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import file_state
from zyre.web.files.media.ffmpeg import has_ffmpeg, packets, probe
from zyre.web.files.media.place_removal.any_file import why_withheld

__all__ = ["damage_of"]

#: To check that a film is complete, we read the packets of this many seconds at its end.
_TAIL_SECONDS: Final = 10
#: Timeout for that check in seconds. If the file has no index, ffprobe has to read all of it.
_TAIL_READ_TIMEOUT: Final = 8.0
#: The last packet of a complete film may lie before its declared end, because the last picture can stay on screen for a
#: while. We tolerate a gap of these seconds plus this fraction of the film's length.
_END_GAP_SECONDS: Final = 2
_END_GAP_FRACTION: Final = 0.05


def damage_of(film: Path) -> str:
    """Return a description of the film's damage for users, or "" if no damage was found."""
    try:
        with open_user_file(film) as file:
            if not file.read(1):
                return "it is empty"
    except OSError as error:
        return str(error.strerror).lower()
    return _damage(film, file_state(film)) if has_ffmpeg() else why_withheld(film)


@lru_cache(maxsize=256)
def _damage(film: Path, state: tuple[int, ...]) -> str:
    media = probe(film)
    if not media.container:
        return "its file may be damaged, incomplete, or no film"
    if media.container not in ("mov", "matroska"):
        # For other containers, ffprobe measures the duration of the data that is there, so we cannot detect a missing
        # end.
        return ""
    tail = packets(film, f"{max(0, media.seconds - _TAIL_SECONDS):.3f}%", "", _TAIL_READ_TIMEOUT)
    if (
        tail is not None
        and max((one.second for one in tail), default=0) < (1 - _END_GAP_FRACTION) * media.seconds - _END_GAP_SECONDS
    ):
        return "its end is missing, perhaps because it was not copied completely"
    return ""
