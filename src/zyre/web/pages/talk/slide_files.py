"""The pictures and films that slides name: finds and checks them, and sends them in a form that browsers show."""

from __future__ import annotations

import os
import re
import unicodedata
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Final

from starlette.responses import Response

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.changes import file_state
from zyre.support.folders.left_out import reason_of
from zyre.support.plain_text import safe_join
from zyre.web.digest import digest_of
from zyre.web.files.media.ffmpeg import MISSING, has_ffmpeg, probe
from zyre.web.files.media.file_answer import FileAnswer
from zyre.web.files.media.place_removal.any_file import Withheld, WithoutPlace
from zyre.web.files.media.previews import FILMS, PICTURES, UNREADABLE, Previews, open_picture
from zyre.web.files.media.reading import Unreadable
from zyre.web.files.shared_listing import is_among
from zyre.web.pages.films.conversion import WholeFilms, format_of
from zyre.web.site.page import Page, Refusal

__all__ = ["SlideFiles"]

#: Folders in which Slidev, Obsidian and Typora keep pictures.
_FOLDERS: Final = ("public", "attachments", "_attachments", "assets", "images", "img", "media")
#: Maximum number of folder entries that a case-insensitive search compares. The search for a missing file is repeated
#: twice a second, so it must stay cheap.
_MAX_SEARCHED_ENTRIES: Final = 2000
#: Pictures that browsers show, and Pillow does not read.
_DRAWINGS: Final = (".svg", ".ico")
#: Films that are sent as they are if ffmpeg is not there to check them.
_COMMON_FILMS: Final = (".mp4", ".m4v", ".mov", ".webm")


@dataclass
class _File:
    """One version of a file."""

    path: Path
    version: str
    needs_conversion: bool = False
    progress: float = 1.0
    problem: str = ""
    """A sentence that the slide shows in place of the file."""

    @property
    def is_film(self) -> bool:
        return self.path.suffix.lower() in FILMS


class SlideFiles:
    """The pictures and films that the slides in the file ``source`` refer to. Only one thread may call ``update``; any
    thread may call the other methods."""

    def __init__(self, page: Page, source: Path, cache: Path) -> None:
        self._page, self._source = page, source
        self._files: dict[str, _File] = {}
        self._previews, self._films = Previews(cache / "pictures"), WholeFilms(cache / "films")
        page.on_end(self._films.close)

    def update(self, names: list[str]) -> None:
        """Check the files that are new or have changed, and continue to convert films, in the order of the slides."""
        self._files = {name: self._checked(name) for name in dict.fromkeys(names)}
        for file in self._files.values():
            if file.progress < 1 and not file.problem:
                try:
                    file.progress = self._films.progress(file.path)
                except (Refusal, OSError) as error:
                    cause = error.values.get("cause") if isinstance(error, Refusal) else None
                    self._fail(file, str(cause or "its conversion has failed; it may be damaged, or the disk is full"))

    @property
    def names(self) -> list[str]:
        """The names by which the slides refer to the files."""
        return list(self._files)

    @property
    def sizes(self) -> list[int | None]:
        """The size of each file in bytes, or None if it is missing."""
        return [_size_of(file.path) for file in self._files.values()]

    def describe(self, name: str) -> dict[str, str]:
        """Return the ``version`` of a file, and the ``problem`` that a page shows in its place."""
        if not (file := self._files.get(name)):  # the slides are being replaced
            return {}
        waiting = f"The film is being converted: {int(file.progress * 10) * 10} %." if file.progress < 1 else ""
        return {"version": file.version, "problem": file.problem or waiting}

    def answer(self, name: str, is_poster: bool) -> Response:
        """Return a picture or film with its GPS location removed. With ``is_poster``, return a still picture of a film.
        Raises Refusal, OSError."""
        file = self._files.get(name)
        if not file or not os.path.isfile(file.path) or is_among(file.path, [self._source]):
            raise Refusal("The slides have no such picture.", code="no-picture")
        ending = file.path.suffix.lower()
        if (problem := self.describe(name).get("problem")) and ending not in PICTURES:
            # Pictures are exempt from this refusal, because a browser may be able to show one that Pillow cannot read.
            raise Refusal(problem, code="not-shown", cause=problem)
        if is_poster or (file.needs_conversion and not file.is_film):
            return self._preview(file)
        path = self._films.path_of(file.path) if file.needs_conversion else file.path
        try:
            return FileAnswer(path, None if ending in _DRAWINGS else WithoutPlace(path))
        except Withheld as reason:
            problem = self._fail(file, str(reason))
            raise Refusal(problem, code="not-shown", cause=problem) from None

    def _preview(self, file: _File) -> Response:
        try:
            return Response(self._previews.get(file.path, True), media_type="image/jpeg")
        except Unreadable as error:
            # Don't mark a film as failed: it can play without a poster.
            problem = str(error) if file.is_film else self._fail(file, str(error))
            raise Refusal(problem, code="not-shown", cause=problem) from None

    def _checked(self, name: str) -> _File:
        places = _places(self._source.parent, name)
        path = next(filter(os.path.isfile, places), self._source.parent / name.replace("\\", "/"))
        file, known = _File(path, _version_of(path)), self._files.get(name)
        if known and known.version == file.version:
            return known
        try:
            if not os.path.isfile(path):
                raise Unreadable("there is no such file beside the slides")
            open_user_file(path).close()
            file.needs_conversion = _check_film(path) if file.is_film else _check_picture(path)
        except (Unreadable, OSError) as error:
            self._fail(file, reason_of(error))
        if file.is_film and file.needs_conversion:
            file.progress = 0.0
            self._page.rules.report("converting", safe_join([f"Converting {path.name} for browsers."]), self._page.name)
        return file

    def _fail(self, file: _File, cause: str) -> str:
        file.problem = self._page.unreadable(file.path.name, cause)
        return file.problem


def _size_of(path: Path) -> int | None:
    try:
        return path.stat().st_size
    except OSError, ValueError:
        return None


def _version_of(path: Path) -> str:
    """Return a text that changes whenever the file does."""
    try:
        return digest_of(ascii((str(path), file_state(path)))).hex()[:16]
    except ValueError:  # no file can have this name
        return ""


def _check_picture(path: Path) -> bool:
    """Return whether a picture must be converted. Raises Unreadable."""
    if path.suffix.lower() in _DRAWINGS:
        return False
    try:
        with open_user_file(path) as file, open_picture(file) as picture:
            return picture.format in ("HEIF", "TIFF")
    except UNREADABLE:
        is_known = path.suffix.lower() in PICTURES
        raise Unreadable("it is damaged, or too large" if is_known else "it is no picture or film") from None


def _check_film(path: Path) -> bool:
    """Return whether a film must be converted, because some browsers do not play it. Raises Unreadable."""
    if not has_ffmpeg():
        if path.suffix.lower() not in _COMMON_FILMS:
            raise Unreadable(f"it must be converted, and {MISSING}")
        return False
    if not (codec := probe(path).video):
        raise Unreadable("it is damaged, or no film")
    about = format_of(path)
    return codec == "hevc" or not (about["isPlayable"] and about["suitsApple"])


def _places(folder: Path, name: str) -> Iterator[Path]:
    """Yield the paths that a file name in the slides may refer to, the most literal first. The slides may have been
    written on another operating system, or in another program."""
    yield folder / name
    yield folder / re.sub(r"\\([\W_])", r"\1", name)
    name = re.sub(r"^file://(?:/(?=\w:))?|[?#][^./]*$", "", name.replace("\\", "/"))
    yield folder / name
    parts = [part for part in name.split("/") if part not in ("", ".")]
    vaults = [parent for parent in folder.absolute().parents if os.path.isdir(parent / ".obsidian")]
    for root in (folder, *vaults):
        yield _in_any_case(root, parts)
        yield from (_in_any_case(root, [inner, *parts]) for inner in _FOLDERS)
    # An absolute path may come from another computer, so try its last parts relative to the slides.
    if re.match(r"/|\w:", name):
        yield from (_in_any_case(folder, parts[-length:]) for length in (2, 1))


def _in_any_case(path: Path, parts: list[str]) -> Path:
    """Append ``parts`` to ``path``, matching each part case-insensitively. Slides from Windows or macOS may spell a
    file name in the wrong case, because that works there."""
    for part in parts:
        found = part
        with suppress(OSError, ValueError), os.scandir(path) as entries:
            names = (entry.name for entry in islice(entries, _MAX_SEARCHED_ENTRIES))
            found = next((name for name in names if _folded(name) == _folded(part)), part)
        path /= found
    return path


def _folded(name: str) -> str:
    return unicodedata.normalize("NFKC", name).casefold()
