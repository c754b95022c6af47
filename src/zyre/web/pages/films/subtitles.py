"""Finds the subtitle files of a film, both beside the film and in a subfolder such as Subs.

Examples are ``Film.de.forced.srt``, ``Film_German.ass``, ``Subs/Film.en.srt`` and ``Subs/Film/English.srt``. If a
folder has only one film, subtitle files with any other name belong to it, too, except for ``.txt`` files.
"""

from __future__ import annotations

import re
import stat
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path, PurePath, PurePosixPath
from typing import Final, NamedTuple

from zyre.support.disk.user_files import open_user_file
from zyre.support.folders.names import composed
from zyre.support.folders.walk import Walk
from zyre.web.files.media.previews import FILMS
from zyre.web.pages.films.languages import split_language

__all__ = ["ENDINGS", "UNNAMED", "Namesakes", "Stray", "subtitles_of"]

#: The endings of subtitle files, in order of preference. If several files have the same label, the first keeps it, and
#: the others get a number appended.
ENDINGS: Final = (
    ".srt",
    ".vtt",
    ".ass",
    ".ssa",
    ".smi",
    ".sami",
    ".ttml",
    ".dfxp",
    ".sbv",
    ".mpl",
    ".sub",
    ".txt",
    ".sup",
)
UNNAMED: Final = "Subtitles"
_FOLDERS: Final = ("subs", "sub", "subtitles", "subtitle")
#: Matches a line that begins with a timestamp. A .txt file counts as subtitles only if it has such a line.
_TIMES: Final = re.compile(rb"(?:^|[\r\n])[\x80-\xff ]*(?:\{\d+\}\{|\[\d+\]\[|\d\d?:\d\d:\d\d(?:[:=]|[,.]\d))")
#: Number of bytes at the start of a .txt file that are searched for a timestamp.
_HEAD_BYTES: Final = 4096


class Stray(NamedTuple):
    """The film of a subtitle file that is not named after it, and the file's label."""

    film: Path
    label: str


class Namesakes:
    """Finds the film for a subtitle file, without reading the disk. All names are paths within the shared folder."""

    def __init__(self, films: Iterable[str]) -> None:
        self._films: defaultdict[PurePosixPath, dict[str, str]] = defaultdict(dict)
        for name in films:
            path = PurePosixPath(name)
            self._films[path.parent][_folded(path.stem)] = name

    def film_of(self, name: str) -> tuple[str, str] | None:
        """Return the film after which a file or its folder is named, and the file's label."""
        path = PurePosixPath(name)
        folder, own = path.parent, _folded(path.stem)
        for films in self._films_near(folder):
            for stem in (own[:length] for length in range(len(own), 0, -1)):
                if stem in films and (label := _label(path, stem)):
                    return films[stem], label
        if _folded(folder.parent.name) not in _FOLDERS:
            return None
        film = self._films[folder.parent.parent].get(_folded(folder.name))
        return (film, composed(path.stem)) if film else None

    def only_film_near(self, name: str) -> str | None:
        """Return the film that gets a file of any name, because it is the only one in its folder."""
        near = self._films_near(PurePosixPath(name).parent)
        return next((film for films in near if len(films) == 1 for film in films.values()), None)

    def _films_near(self, folder: PurePosixPath) -> list[dict[str, str]]:
        return [self._films[folder], self._films[folder.parent] if _folded(folder.name) in _FOLDERS else {}]


def subtitles_of(film: Path, strays: Mapping[Path, Stray] | None = None) -> dict[str, Path]:
    """Return the film's subtitle files by their labels. For example, Film.en.srt beside Film.mp4 has the label "en"."""
    strays = strays or {}
    candidates = [(label, path) for label, path in _candidates(film) if path not in strays]
    candidates += [(one.label, path) for path, one in strays.items() if one.film == film and _is_plain_file(path)]
    found: dict[str, Path] = {}
    for label, path in sorted(candidates, key=lambda pair: ENDINGS.index(pair[1].suffix.lower())):
        if path.suffix.lower() != ".txt" or _has_times(path):
            unique, number = label, 1
            while unique in found:
                unique = f"{label} {(number := number + 1)}"
            found[unique] = path
    return found


def _candidates(film: Path) -> Iterator[tuple[str, Path]]:
    stem, films = _folded(film.stem), {_folded(path.stem) for path in _files(film.parent, FILMS)}
    # If the folder also has the film "Film.2", then "Film.2.srt" belongs to that film, and not to "Film".
    longer = [other for other in films if other != stem and other.startswith(stem)]
    folders = _folders(film.parent, _FOLDERS)
    for path in (path for folder in (film.parent, *folders) for path in _files(folder, ENDINGS)):
        if label := _label(path, stem):
            if not any(_label(path, other) for other in longer):
                yield label, path
        elif len(films) == 1 and path.suffix.lower() != ".txt":  # a .txt file of another name may be private
            yield composed(path.stem), path
    for own in (own for folder in folders for own in _folders(folder, (stem,))):
        yield from ((composed(path.stem), path) for path in _files(own, ENDINGS))


def _label(path: PurePath, stem: str) -> str:
    """Return the words behind the film's name in a file's name. Empty if the file is not named after the film."""
    name = composed(path.stem)
    if _folded(name[: len(stem)]) != stem:
        return ""
    rest = name[len(stem) :]
    belongs = rest[:1] in ("", ".") or (not rest[0].isalnum() and split_language(rest)[0])
    return (rest.lstrip("._- ") or UNNAMED) if belongs else ""


def _folded(name: str) -> str:
    # Take one character for each letter, so that the length stays the same. The Turkish dotted I has two in lower case.
    return "".join(letter.lower()[0] for letter in composed(name))


def _files(folder: Path, endings: tuple[str, ...]) -> list[Path]:
    walk = Walk(folder, False, needs_utf8=True, wants=lambda name: name[0] != "." and name.lower().endswith(endings))
    # No need to report the error here: the listing of the films already reports unreadable folders.
    with suppress(OSError):
        return [folder / name for name, about in walk if stat.S_ISREG(about.st_mode)]
    return []


def _folders(folder: Path, names: tuple[str, ...]) -> list[Path]:
    walk = Walk(folder, False, needs_utf8=True, wants=lambda name: _folded(name) in names)
    with suppress(OSError):
        return [folder / name for name, about in walk if stat.S_ISDIR(about.st_mode)]
    return []


def _is_plain_file(path: Path) -> bool:
    return path.is_file(follow_symlinks=False)


def _has_times(path: Path) -> bool:
    with suppress(OSError), open_user_file(path) as file:
        return bool(_TIMES.search(file.read(_HEAD_BYTES).replace(b"\0", b"")))  # UTF-16 has zeros between the digits
    return False
