"""Films in a folder and its subfolders. The folder is only read, and guests get no GPS position."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any, Final

from starlette.responses import Response

from zyre.web.files.media.ffmpeg import has_ffmpeg, probe
from zyre.web.files.media.previews import FILMS, Previews
from zyre.web.files.shared_folder import SharedFolder, Sharing
from zyre.web.pages.films import conversion
from zyre.web.pages.films.damage import damage_of
from zyre.web.pages.films.episodes import count_text
from zyre.web.pages.films.fingerprint import fingerprint_of
from zyre.web.pages.films.kept_page import KeptPage
from zyre.web.pages.films.posters import POSTER_ENDINGS, poster_of, poster_of_folder
from zyre.web.pages.films.stray_subtitles import StraySubtitles
from zyre.web.pages.films.subtitles import ENDINGS
from zyre.web.pages.films.tracks import serve_subtitles, tracks_of
from zyre.web.pages.other_folders import serve_copies
from zyre.web.pages.preview_call import preview_answer
from zyre.web.pages.related_sites import RelatedSites
from zyre.web.pages.results import make_home_folder
from zyre.web.site.page import Caller, Obstacle, Page

__all__ = ["start"]

#: Endings of the files that accompany films, such as subtitles and posters. The terminal does not report them as
#: skipped.
_COMPANIONS: Final = (*ENDINGS, *POSTER_ENDINGS, ".idx")
#: Endings of films that some browsers play without a conversion.
_PLAYABLE: Final = (".mp4", ".m4v", ".mov", ".webm", ".mkv", ".3gp")
#: Seconds between two scans of the folder while it has no playable film. Once it has one, the folder is scanned only
#: when an open page asks.
_SCAN_INTERVAL: Final = 2.0


def _serve_posters(page: Page, root: Path) -> None:
    previews = Previews(page.data / "previews")

    def answer(name: str, poster: Path | None, is_large: bool = False) -> Response:
        shown = poster or poster_of(page.file(name))
        return preview_answer(page, previews, shown, shown.relative_to(root).as_posix(), is_large)

    @page.call
    def preview(guest: Caller, name: str, large: bool = False) -> Response:
        return answer(name, None, large)

    @page.call
    def folder_poster(guest: Caller, name: str, up: int) -> Response:
        """Returns the poster of the folder that lies ``up`` levels above that of a film, or else the film's own."""
        folders = page.file(name).relative_to(root).parents[:-1]
        if not 0 <= up < len(folders):
            return answer(name, None)
        return answer(name, poster_of_folder(root / folders[up]))


def _obstacle(files: SharedFolder) -> Obstacle | None:
    if not os.path.isdir(files.folder):
        return Obstacle("The folder of the films is missing.", f"Connect the drive with {files.folder}.")
    if not files.latest:
        return Obstacle("No films yet.", f"Put some into {files.folder}.")
    if any(film["name"].lower().endswith(_PLAYABLE) for film in files.latest) or has_ffmpeg():
        return None
    return Obstacle("Browsers cannot play these films.", "Install ffmpeg, which converts them.")


def start(page: Page, folder: Path | None = None) -> None:
    """Show the films in ``folder``. Raises OSError."""
    folder = folder or make_home_folder("Films")
    sharing = Sharing(is_deep=True, endings=FILMS, has_uploads=False, companions=_COMPANIONS, hides_place=True)
    files = page.share(folder, sharing)
    files.files()
    RelatedSites(page, files.folder.resolve().name)
    serve_copies(page, files)
    whole = conversion.WholeFilms(page.data / "converted", frees_space=True)
    _serve_posters(page, files.folder)
    conversion.serve_streams(page)
    strays = StraySubtitles(files, page.data)
    strays.update()
    page.every(_SCAN_INTERVAL, strays.update)
    serve_subtitles(page, strays)
    page.mounts["kept"] = KeptPage()
    page.on_end(whole.close)
    page.status = lambda: count_text([film["name"] for film in files.latest])
    page.obstacle = lambda: _obstacle(files)
    page.every(_SCAN_INTERVAL, lambda: files.look() if _obstacle(files) else None)

    @page.call
    def about(guest: Caller, name: str) -> dict[str, Any]:
        path, tracks = page.file(name), tracks_of(page, name, strays)
        return {**conversion.format_of(path), "video": probe(path).video, "fingerprint": fingerprint_of(path), **tracks}

    @page.call
    def fingerprint(guest: Caller, name: str) -> str:
        return fingerprint_of(page.file(name))

    @page.call
    def damage(guest: Caller, name: str) -> str:
        cause = damage_of(page.file(name))
        return cause and page.unreadable(name, cause)

    @page.call
    def lack(guest: Caller, name: str, sound: int = -1) -> str:
        return conversion.lack_for(page.file(name), sound)

    @page.call
    def convert(guest: Caller, name: str, sound: int = -1, copy: bool = False) -> float:
        return whole.progress(page.file(name), sound, copy)

    @page.call
    def converted(guest: Caller, name: str, sound: int = -1, copy: bool = False) -> Path:
        return whole.path_of(page.file(name), sound, copy)
