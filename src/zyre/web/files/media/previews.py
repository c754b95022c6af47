"""Makes small pictures of photos and films, and keeps them in a cache on disk.

Pages import their functions for pictures from here, so that they also start on a computer without Pillow.
"""

from __future__ import annotations

import io
import os
import threading
from contextlib import suppress
from datetime import datetime
from hashlib import blake2b
from pathlib import Path
from typing import TYPE_CHECKING, Final

from zyre.support.disk.busy_files import remove_file, replace_file
from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import file_state
from zyre.support.folders.walk import files_in
from zyre.support.installation import missing_module
from zyre.support.system.dates import local_time
from zyre.support.system.processors import usable_processors
from zyre.web.files.media.endings import FILMS, PICTURES
from zyre.web.files.media.ffmpeg import ffmpeg, has_ffmpeg, input_of, probe
from zyre.web.files.media.film_filters import filters_for_still
from zyre.web.files.media.reading import Unreadable

try:
    from zyre.web.files.media.opening import UNREADABLE, open_picture
    from zyre.web.files.media.shrinking import shrink
except ModuleNotFoundError:
    if not TYPE_CHECKING:
        UNREADABLE = (OSError,)

        def shrink(*arguments: object) -> bytes:
            raise Unreadable(f"the computer lacks {missing_module('PIL', 'web')}")

        open_picture = shrink

__all__ = ["FILMS", "PICTURES", "UNREADABLE", "Previews", "open_picture", "shrink", "taken_at"]

#: Pixels on the longer side of a thumbnail, and of a full-screen preview. A JPEG that is at least twice as large can be
#: decoded at half its size.
_THUMBNAIL_PIXELS: Final = 560
_FULL_SCREEN_PIXELS: Final = 1920
#: Size of the cache in bytes above which the oldest pictures are deleted at the start. It holds about 10,000 tiles.
_MAX_CACHE_BYTES: Final = 512 << 20
#: Part of each cache key. Raise it when a change to the code gives the same file a different preview.
_CACHE_VERSION: Final = 6


def taken_at(path: Path) -> datetime:
    """Return the local time at which a photo was taken, or else the time of its file. Raises OSError."""
    with suppress(Unreadable, *UNREADABLE), open_user_file(path) as file, open_picture(file, path.suffix) as picture:
        return datetime.strptime(str(picture.getexif().get_ifd(0x8769).get(0x9003))[:19], "%Y:%m:%d %H:%M:%S")
    seconds = min(max(0.0, path.stat().st_mtime), 2**32)  # a damaged disk can have any year
    return local_time(seconds).replace(tzinfo=None)


class Previews:
    """The cache in ``folder``. Any thread may use it."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._slots = threading.Semaphore(min(4, usable_processors()))  # each needs the memory for a whole photo
        folder.mkdir(parents=True, exist_ok=True)
        room = _MAX_CACHE_BYTES
        for path, about in sorted(((path, path.stat()) for path in files_in(folder)), key=lambda one: -one[1].st_mtime):
            if (room := room - about.st_size) < 0:
                remove_file(path)

    def get(self, path: Path, is_large: bool = False, ending: str = "") -> bytes:
        """Return a JPEG that shows a photo or film upright, or nothing for a film without ffmpeg. ``ending`` is for a
        file that has lost its own, as in a trash. Raises Unreadable."""
        name = blake2b(
            repr((os.fsencode(path), file_state(path), is_large, _CACHE_VERSION)).encode(), digest_size=16
        ).hexdigest()
        cached = self._folder / f"{name}.jpg"
        with suppress(OSError):
            return cached.read_bytes()
        with self._slots:
            with suppress(OSError):  # another thread may have made it while we waited
                return cached.read_bytes()
            size = _FULL_SCREEN_PIXELS if is_large else _THUMBNAIL_PIXELS
            picture = _frame(path, size) if (ending or path.suffix).lower() in FILMS else shrink(path, size, ending)
            if picture:
                with suppress(OSError):  # the disk is full
                    (draft := cached.with_suffix(f".{threading.get_ident()}")).write_bytes(picture)
                    replace_file(draft, cached)
        return picture


def _frame(path: Path, size: int) -> bytes:
    """Return a still from a film. It is taken some way in, to skip the opening titles."""
    media = probe(path)
    filters = filters_for_still(media.coding, f"'min({size},iw)':'trunc(ow/dar/2)*2'")
    stream = "0:V:0" if media.video else "0:v:0"  # a file with only sound may have a cover
    coding = ("-map", stream, "-frames:v", "1", "-vf", filters, "-c:v", "bmp", "-f", "image2pipe", "-")
    for second in (min(media.seconds / 10, 300), 0):
        if picture := ffmpeg("-noaccurate_seek", "-ss", f"{second:.2f}", *input_of(path), *coding):
            return shrink(io.BytesIO(picture), size)
    if has_ffmpeg():
        raise Unreadable("it is damaged, or has no picture" if path.stat().st_size else "it is empty")
    return b""
