"""Checks, measures and removes the song files of the queue. Covers and rewritten songs are stored in the shared folder,
so a second computer gets them, too.

If ffmpeg is installed, a song plays to its real end even if its header gives a wrong length, or none. Without ffmpeg,
the phone measures songs of up to 20 MB and 15 minutes, and longer ones get the length from their header. Damaged and
copy-protected files are refused, but a song that is only truncated, or has damaged tags, plays.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, TypeGuard

from zyre.web.files.media.ffmpeg import has_ffmpeg
from zyre.web.files.media.reading import Unreadable, read_apart
from zyre.web.pages.music.sound import MAX_SONG_BYTES, MAX_SONG_SECONDS, TIMEOUT, Sound, measure, rewrite
from zyre.web.pages.music.tags import one_line, read_cover, read_tags
from zyre.web.site.page import Caller, Page, Refusal
from zyre.web.site.page_trash import PageTrash

__all__ = ["Song", "Songs", "is_song"]

#: Timeout, in seconds, for a child process that runs ffmpeg. It is longer than ffmpeg's own timeout, so that the child
#: is still alive to kill ffmpeg.
_CHILD_TIMEOUT: Final = TIMEOUT + 5

type Song = dict[str, Any]


def is_song(song: Any) -> TypeGuard[Song]:
    """Whether a value of the shared state, which any guest can write, is a valid entry of the queue."""
    kinds = {"file": str, "title": str, "seconds": int | float, "at": int | float}
    has_fields = isinstance(song, dict) and all(isinstance(song.get(name), kind) for name, kind in kinds.items())
    return has_fields and song["seconds"] < MAX_SONG_SECONDS


class Songs:
    """The song files in the page's shared folder. In all methods, ``file`` is the name in that folder, and ``name`` is
    the name that the song had on the phone."""

    def __init__(self, page: Page, trash: PageTrash) -> None:
        self._page, self._trash = page, trash

    def offer(self, guest: Caller, name: str, size: int) -> None:
        """Refuse a huge file before its upload."""
        if size > MAX_SONG_BYTES:
            raise self._refusal(name, f"it has more than {MAX_SONG_BYTES // 10**6} MB")

    def prepare(self, guest: Caller, file: str, name: str) -> dict[str, Any]:
        """Examine an uploaded song, and return the fields of its queue entry. If it cannot be played, delete it and
        raise Refusal."""
        try:
            return self.read(file, one_line(name), may_rewrite=True)
        except Unreadable as cause:
            self.delete({"file": file})
            raise self._refusal(name, cause) from None

    def discard(self, guest: Caller, file: str, name: str) -> None:
        """Remove an uploaded song, and raise Refusal. If the computer lacks ffmpeg, the page measures songs itself, and
        calls this when that fails."""
        self.trash({"file": file, "cover": _cover_of(file)}, guest.name)
        raise self._refusal(name, "it is damaged, or its format needs ffmpeg on the computer")

    def _refusal(self, name: str, cause: str | Exception) -> Refusal:
        self._page.unreadable(one_line(name), cause)
        return Refusal(f"This is no song that can be played: {cause}.", code="no-song", cause=str(cause))

    def read(self, file: str, name: str, may_rewrite: bool = False) -> dict[str, Any]:
        """Read a song's file, and return the fields for its queue entry. The length (``seconds``) is included only if
        ffmpeg is installed. Raises Unreadable, Refusal."""
        path = self._page.file(file).absolute()
        sound = read_apart(measure, path, seconds=_CHILD_TIMEOUT) if has_ffmpeg() else None
        fields: dict[str, Any] = {"isRead": True, **self._description(path, name, sound)}
        if sound is None:
            return fields
        if sound.is_cut:
            fields["warning"] = self._page.unreadable(f"A part of {name}", "it is missing or damaged")
        if may_rewrite and not sound.suits_browsers:
            with tempfile.TemporaryDirectory(dir=self._page.data) as folder:
                written = read_apart(rewrite, path, sound.codec, Path(folder).absolute(), seconds=_CHILD_TIMEOUT)
                fields["file"] = written.replace(path.with_name(written.name)).name
            self.delete({"file": file})
        return fields | {"seconds": sound.seconds}

    def _description(self, path: Path, name: str, sound: Sound | None) -> dict[str, str]:
        """Return the title, artist and cover, as far as they can be read. A song plays without them."""
        probed, stream = (sound.tags, sound.cover_stream) if sound else ({}, None)
        fields = {field: line for field, text in probed.items() if (line := one_line(text))}
        part = "tags"
        try:
            fields |= read_apart(read_tags, path, name)
            part = "cover"
            if cover := read_apart(read_cover, path, stream, seconds=_CHILD_TIMEOUT):
                fields["cover"] = _cover_of(path.name)
                path.with_name(fields["cover"]).write_bytes(cover)
        except Unreadable as cause:
            fields["warning"] = self._page.unreadable(f"The {part} of {name}", cause)
        return fields

    def find(self, song: Mapping[str, Any]) -> Path | None:
        """Return the file of a song, if this computer has it."""
        with suppress(Refusal):
            return self._page.file(song["file"])
        return None

    def delete(self, song: Mapping[str, Any]) -> None:
        """Delete the files of a song for good."""
        for file in _files_of(song):
            # Windows cannot delete a file while it is being sent. It is then removed when the page ends.
            with suppress(Refusal, OSError):
                self._page.file(file).unlink()

    def trash(self, song: Mapping[str, Any], by: str) -> None:
        """Move the files of a song into the trash, in the name of a guest."""
        for file in _files_of(song):
            # If a file is busy or the disk is full, the file stays in the folder, where ``restore`` also finds it.
            with suppress(Refusal, OSError):
                self._trash.remove(self._page.file(file), by=by)

    def restore(self, song: Mapping[str, Any]) -> None:
        """Take the files of a song out of the trash. Raises Refusal if its sound is lost."""
        trash = self._trash.contents
        missing = {file for file in _files_of(song) if not self.find({"file": file})}
        for version in {one.path: one for one in reversed(trash.files()) if one.path in missing}.values():
            trash.restore(version)
        self._page.file(song["file"])

    def trash_all_but(self, songs: Iterable[Any]) -> None:
        """Move the files that belong to none of ``songs`` into the trash, such as uploads that never got an entry."""
        needed = {file for song in filter(is_song, songs) for file in _files_of(song)}
        for path in self._trash.folder.glob("[!.]*"):
            if path.name not in needed:
                self.trash({"file": path.name}, "")


def _files_of(song: Mapping[str, Any]) -> list[str]:
    return [str(file) for file in (song["file"], song.get("cover")) if file]


def _cover_of(file: str) -> str:
    return f"{file}.jpg"
