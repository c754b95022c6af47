"""Takes the subtitles out of a film's file. They are spread over all of it, so one pass writes all tracks."""

from __future__ import annotations

import shutil
import subprocess
import threading
from contextlib import suppress
from hashlib import blake2b
from pathlib import Path
from typing import Final

from zyre.support.folders.changes import file_state
from zyre.web.files.media.ffmpeg import FFMPEG, Track, input_of, probe
from zyre.web.files.media.ffmpeg_errors import check_complete, read_errors, report_failure
from zyre.web.files.media.reading import Unreadable
from zyre.web.pages.films.webvtt import LARGEST, PICTURES

__all__ = ["InnerSubtitles", "check_track"]

#: Encoder and format for each codec with text. Copying also passes text that is not UTF-8, which decoders refuse.
_OUTPUTS: Final = {
    "subrip": ("copy", "srt"),
    "ass": ("copy", "ass"),
    **dict.fromkeys(("ssa", "webvtt", "mov_text", "text"), ("ass", "ass")),
}
_PICTURES: Final = {"hdmv_pgs_subtitle": "PGS", "dvd_subtitle": "VobSub", "dvb_subtitle": "DVB", "xsub": "XSUB"}
#: Seconds for which a call waits for the pass. The page then asks again, so a large film holds no thread.
_WAIT: Final = 2.0
#: Passes at the same time. Each reads as fast as the disk can, beside the films that play.
_MOST_PASSES: Final = 2
#: The file beside the tracks to which ffmpeg writes its errors.
_ERRORS: Final = "errors"


def check_track(track: Track) -> None:
    """Raise Unreadable if a track has no text."""
    if track.codec in _PICTURES:
        raise Unreadable(PICTURES.format(_PICTURES[track.codec]))
    if track.codec not in _OUTPUTS:
        raise Unreadable(f"its format ({track.codec or 'unknown'}) is not supported")


class InnerSubtitles:
    """Writes the tracks to ``folder``, which is deleted at the end."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._guard = threading.Lock()
        self._passes: dict[Path, subprocess.Popen[bytes]] = {}
        self.close()

    def file_of(self, film: Path, number: int) -> Path | None:
        """Return the file with a track, or None if it is not ready yet. Raises Unreadable, OSError."""
        check_track(probe(film).subtitles[number])
        folder = self._folder / blake2b(ascii((film, file_state(film))).encode(), digest_size=8).hexdigest()
        with self._guard:
            if folder not in self._passes:
                if sum(one.poll() is None for one in self._passes.values()) >= _MOST_PASSES:
                    return None
                self._passes[folder] = _extract(film, folder)
            process = self._passes[folder]
        with suppress(subprocess.TimeoutExpired):
            if process.wait(_WAIT) == 0:
                return folder / str(number)
            with self._guard:
                self._passes.pop(folder, None)  # so that the next call tries again
            errors = read_errors(folder / _ERRORS)
            check_complete(errors)
            report_failure(f"read the subtitles of {film.name}", errors)
            raise Unreadable("the film is damaged, or the disk of the computer is full")
        return None

    def close(self) -> None:
        """Stop all passes, and delete the files."""
        with self._guard:
            for process in self._passes.values():
                process.kill()
                process.wait()
            shutil.rmtree(self._folder, ignore_errors=True)


def _extract(film: Path, folder: Path) -> subprocess.Popen[bytes]:
    folder.mkdir(parents=True, exist_ok=True)
    command = [*FFMPEG, "-y", *input_of(film)]
    for number, track in enumerate(probe(film).subtitles):
        if track.codec in _OUTPUTS:
            encoder, kind = _OUTPUTS[track.codec]
            command += ["-map", f"0:s:{number}", "-c:s", encoder, "-f", kind]
            command += ["-fs", str(LARGEST + 1), f"file:{folder / str(number)}"]
    with (folder / _ERRORS).open("wb") as errors:
        return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=errors)
