"""Lists the files of a folder that pages may see, and the reasons for all others."""

from __future__ import annotations

import os
import stat
from collections import Counter
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

from zyre.support.folders.changes import State, state_of
from zyre.support.folders.walk import Walk
from zyre.web.files.media.endings import RAWS
from zyre.web.files.media.place_removal.any_file import SIDECAR, SIDECARS
from zyre.web.files.private_files import has_private_name
from zyre.web.files.twins import is_raw, twins_among

__all__ = ["LINE_BREAK", "OTHER_KIND", "PRIVATE", "Listing", "Sharing", "is_among"]

PRIVATE: Final = "it looks like a hidden file, a backup, a key or a store"
#: Starlette's routes cannot match a name with a line break, so such a file could not be downloaded.
LINE_BREAK: Final = "the name has a line break, so rename it"
OTHER_KIND: Final = "this page does not show such files"
#: If more than this many files with one ending are left out, such as a camera's raw files, the terminal reports them
#: together as ``*.ENDING``.
_MAX_NAMED_PER_ENDING: Final = 10
#: Endings of files that a page uses for the photo or film of the same name: stars, subtitles, posters and raw files.
_COMPANIONS: Final = (".xmp", ".srt", ".vtt", ".jpg", ".jpeg", ".png", ".webp", *RAWS)
#: Number of file names for which ``has_private_name`` is cached. The check takes longer than a ``stat`` of the file.
_MAX_CACHED_NAMES: Final = 1 << 16

_is_private: Final = lru_cache(_MAX_CACHED_NAMES)(has_private_name)


@dataclass(frozen=True, slots=True, kw_only=True)
class Sharing:
    """How the program of a page shares its folder."""

    is_deep: bool = False
    """Whether pages also see the files in subfolders, with "/" in their names."""
    skips: Callable[[str], bool] = lambda folder: False
    """Tells by the path of a subfolder whether pages must not see it in spite of ``is_deep``."""
    endings: tuple[str, ...] = ()
    """If given, pages see only files with these endings, in small letters."""
    shows_lone_raws: bool = False
    """Whether pages also see raw files that have no picture with their stem. They cannot upload any."""
    companions: tuple[str, ...] = ()
    """Endings of files that only the page's program reads, such as subtitles. They are not reported as left out."""
    has_uploads: bool = True
    may_be_locked: bool = False
    """Whether the folder is shown although it cannot be written. Nothing is written to it before the first upload."""
    keeps_one_copy: bool = False
    """Whether an upload with the content of a file in the folder is dropped, and answered with that file's name."""
    hides_place: bool = False
    """Whether location data, such as the GPS position, is removed from photos and films on upload and download."""
    hides_place_in: tuple[str, ...] = ()
    """Endings of the files from which it is removed even without ``hides_place``."""
    stores_place: bool = False
    """Whether uploads are stored with their location in spite of ``hides_place``. It is then removed only on download,
    so only the host can see it."""

    def hides_place_of(self, name: str) -> bool:
        """Whether the place is removed from the file with this name before a guest gets it."""
        return self.hides_place or name.lower().endswith(self.hides_place_in)

    def cleans_upload(self, name: str) -> bool:
        """Whether the place is removed from an upload before it is stored."""
        return self.hides_place_of(name) and not self.stores_place

    def shows(self, name: str) -> bool:
        """Whether pages may read the file with this name. For a raw file, the caller must also check for a twin."""
        folder = name.rpartition("/")[0]
        is_in_reach = not folder or (self.is_deep and not self.skips(folder))
        return (
            (self.shows_kind_of(name) or (self.shows_lone_raws and is_raw(name)))
            and not _is_private(name)
            and is_in_reach
        )

    def shows_kind_of(self, name: str) -> bool:
        """Whether pages see files with the ending of this name."""
        return not self.endings or name.lower().endswith(self.endings)


def is_among(path: Path, others: Collection[Path]) -> bool:
    """Whether a path leads to one of these files, under any name."""
    for other in others:
        with suppress(OSError):
            if path.samefile(other):
                return True
    return False


def _properties(paths: Collection[Path]) -> list[os.stat_result]:
    found = []
    for path in paths:
        with suppress(OSError):
            found.append(path.stat())
    return found


class Listing:
    """The result of one scan of a folder. The files in ``hidden`` are left out, because they are only for the host.
    Raises OSError."""

    def __init__(self, folder: Path, sharing: Sharing | None = None, hidden: Collection[Path] = ()) -> None:
        self.files: list[dict[str, Any]] = []
        """Name, size and time, the oldest first. With ``sharing``, each file also has the time at which it was last
        written or renamed, as ``changed``."""
        self.companions: dict[str, State] = {}
        self._rules, self._hidden = sharing or Sharing(), _properties(hidden)
        walk = Walk(folder, needs_utf8=True)
        self.left_out = walk.left_out
        for name, about in walk:
            reason = self._reason(name, about)
            if reason == OTHER_KIND and name.lower().endswith(self._rules.companions):
                self.companions[name] = state_of(about)
            elif reason:
                self.left_out[name] = reason
            elif stat.S_ISREG(about.st_mode):
                more = {} if sharing is None else {"changed": about.st_ctime}
                self.files.append({"name": name, "size": about.st_size, "time": about.st_mtime, **more})
        if self._rules.shows_lone_raws and any(is_raw(file["name"]) for file in self.files):
            twins = twins_among(file["name"] for file in self.files)
            self.files = [file for file in self.files if file["name"] not in twins]
        self.files.sort(key=lambda file: (file["time"], file["name"]))
        if OTHER_KIND in self.left_out.values():
            self._shorten()

    def _reason(self, name: str, about: os.stat_result) -> str:
        if "\n" in name:
            return LINE_BREAK
        if stat.S_ISDIR(about.st_mode) and not has_private_name(name):
            if not self._rules.is_deep:
                return "this page shows no subfolders"
            return "this folder is not meant for guests" if self._rules.skips(name) else ""
        if not self._rules.shows(name):
            return PRIVATE if has_private_name(name) else OTHER_KIND
        if self._hidden and any(os.path.samestat(about, other) for other in self._hidden):
            return "it is only for the host"
        return SIDECAR if self._rules.hides_place and name.lower().endswith(SIDECARS) else ""

    def _shorten(self) -> None:
        stems = {os.path.splitext(file["name"])[0] for file in self.files}
        others = {name: os.path.splitext(name) for name, reason in self.left_out.items() if reason == OTHER_KIND}
        counts = Counter(ending for _, ending in others.values())
        for name, (stem, ending) in others.items():
            if ending.lower() in _COMPANIONS and stems & {stem, os.path.splitext(stem)[0]}:
                del self.left_out[name]
            elif ending and counts[ending] > _MAX_NAMED_PER_ENDING:
                self.left_out[f"*{ending}"] = self.left_out.pop(name)
