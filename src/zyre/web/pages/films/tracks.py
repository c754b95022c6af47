"""Lists the sound tracks and subtitles of a film for the page, and serves the subtitles.

Until the viewer chooses, the page plays the default sound track. For subtitles, it takes the first of these that
exists: the track that is marked as the default; forced subtitles, if the sound is in the browser's language; subtitles
in one of the browser's languages, if possible in its script and for its region; the first complete subtitles.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from zyre.web.files.media.ffmpeg import Track, probe
from zyre.web.files.media.reading import Unreadable, read_apart
from zyre.web.pages.films.inner_subtitles import InnerSubtitles, check_track
from zyre.web.pages.films.languages import split_language
from zyre.web.pages.films.stray_subtitles import StraySubtitles
from zyre.web.pages.films.subtitles import UNNAMED, subtitles_of
from zyre.web.pages.films.webvtt import check_file, lines_left_out, read_subtitles
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["serve_subtitles", "tracks_of"]

_GONE = "These subtitles are not there any more."


def tracks_of(page: Page, name: str, strays: StraySubtitles) -> dict[str, Any]:
    """Return the tracks of a film; see ``About`` in tracks.js. Raises Refusal."""
    film = page.file(name)
    media = probe(film)
    files = subtitles_of(film, strays.update())
    return {
        "sounds": [_described(track) for track in media.sounds],
        "defaultSound": media.default_sound,
        "subtitleTracks": [*_outer_tracks(page, name, files), *_inner_tracks(page, name, media.subtitles)],
    }


def _described(track: Track) -> dict[str, Any]:
    language = split_language(track.language)[0]
    # Pass on codes that are missing from our table, because the browser may know them.
    if not language and re.fullmatch(r"(?!und|unk)[a-z]{2,3}", track.language):
        language = track.language
    is_forced = track.is_forced or "forced" in track.title.lower()
    return {"language": language, "title": track.title, "isDefault": track.is_default, "isForced": is_forced}


def _outer_tracks(page: Page, name: str, files: dict[str, Path]) -> Iterator[dict[str, Any]]:
    for label, path in files.items():
        language, title = split_language(label.removeprefix(UNNAMED).strip())
        track = _described(Track("", language, title, "default" in title.lower())) | {"label": label}
        try:
            check_file(path)
        except Unreadable as cause:
            track["problem"] = page.unreadable(_file_name(page, name, path), cause)
        yield track


def _inner_tracks(page: Page, name: str, tracks: tuple[Track, ...]) -> Iterator[dict[str, Any]]:
    for number, inner in enumerate(tracks):
        # The "/" keeps this label apart from those of subtitle files, which cannot contain one.
        track = _described(inner) | {"label": f"/{number}", "number": number}
        try:
            check_track(inner)
        except Unreadable as cause:
            track["problem"] = page.unreadable(_track_name(name, number), cause)
        yield track


def _file_name(page: Page, name: str, path: Path) -> str:
    # The file of a moved film may lie in any other folder.
    return Path(os.path.normpath(Path(name).parent / path.relative_to(page.file(name).parent, walk_up=True))).as_posix()


def _track_name(name: str, number: int) -> str:
    return f"Subtitle track {number + 1} of {name}"


def serve_subtitles(page: Page, strays: StraySubtitles) -> None:
    """Give a page the calls that return subtitles as WebVTT."""
    inner = InnerSubtitles(page.data / "subtitles")
    page.on_end(inner.close)

    @page.call
    def subtitles(guest: Caller, name: str, label: str) -> str:
        film = page.file(name)
        if (path := subtitles_of(film, strays.update()).get(label)) is None:
            raise Refusal(_GONE, code="subtitles-gone")
        language, file = split_language(label)[0], _file_name(page, name, path)
        try:
            text = read_apart(read_subtitles, path.absolute(), language, probe(film).frame_rate)
        except Unreadable as cause:
            raise Refusal(page.unreadable(file, cause), code="unreadable", name=file, cause=str(cause)) from None
        if lines := lines_left_out(text):
            page.unreadable(f"A part of {file}", f"the times are missing or wrong in line {lines}")
        return text

    @page.call
    def inner_subtitles(guest: Caller, name: str, number: int) -> str | None:
        """Return an embedded subtitle track as WebVTT, or None if ffmpeg is still extracting it."""
        film = page.file(name)
        if not 0 <= number < len(tracks := probe(film).subtitles):
            raise Refusal(_GONE, code="subtitles-gone")
        try:
            if (path := inner.file_of(film, number)) is None:
                return None
            return read_apart(read_subtitles, path.absolute(), split_language(tracks[number].language)[0], 0.0)
        except Unreadable as cause:
            sentence = page.unreadable(_track_name(name, number), cause)
            raise Refusal(sentence, code="track-unreadable", number=number + 1, name=name, cause=str(cause)) from None
