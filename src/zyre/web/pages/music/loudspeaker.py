"""Plays songs on this computer, with ffplay."""

from __future__ import annotations

import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import IO, Final

from zyre.web.media.ffmpeg import input_of

__all__ = ["Loudspeaker"]

#: The words of ffplay on a computer without sound. Its exit code does not tell.
_NO_SOUND: Final = re.compile(b"audio open failed|Could not initialize SDL")


class Loudspeaker:
    """One thread uses it."""

    def __init__(self, is_wanted: bool) -> None:
        self.works = is_wanted and shutil.which("ffplay") is not None
        """False without ffplay, and after it has found no device for sound."""
        self._playing: object = None
        self._running: tuple[subprocess.Popen[bytes], IO[bytes]] | None = None

    def play(self, path: Path, position: float, run: object) -> None:
        """Play a song from a position in seconds, unless the last call had the same ``run``."""
        if run != self._playing:
            self.stop()
            options = ("-nodisp", "-vn", "-autoexit", "-loglevel", "warning", "-ss", f"{max(0, position):.2f}")
            log, nothing = tempfile.TemporaryFile(), subprocess.DEVNULL  # noqa: SIM115, closed in stop()
            process = subprocess.Popen(["ffplay", *options, *input_of(path)], stdin=nothing, stdout=nothing, stderr=log)
            self._playing, self._running = run, (process, log)
        elif self._running is not None and self._running[0].poll() is not None:
            self._running[1].seek(0)
            self.works = not _NO_SOUND.search(self._running[1].read(1 << 16))
            self.stop()
            self._playing = run

    def stop(self) -> None:
        """End the sound."""
        if self._running is not None:
            process, log = self._running
            process.kill()
            process.wait()
            log.close()
        self._playing = self._running = None
