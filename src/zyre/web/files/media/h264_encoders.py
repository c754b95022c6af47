"""Chooses an encoder for H.264 among those of the installed ffmpeg."""

from __future__ import annotations

import shutil
import subprocess
from functools import lru_cache
from typing import Final

from zyre.web.files.media.ffmpeg import FFMPEG, THREADS, has_ffmpeg
from zyre.web.files.media.ffmpeg_errors import NO_ENCODER, Incomplete, report_lack

__all__ = ["h264_arguments"]

#: The encoders in order of preference: x264, which LGPL builds of ffmpeg lack; Cisco's OpenH264; and the system
#: encoders of macOS and Windows.
_ENCODERS: Final = ("libx264", "libopenh264", "h264_videotoolbox", "h264_mf")
#: Only x264 has a mode for constant quality. The others get a bit rate that suits 720 lines.
_BIT_RATE: Final = "3M"
#: The size of the picture for a trial, and the timeout of the trial in seconds.
_WIDTH: Final = 320
_HEIGHT: Final = 240
_TRIAL_TIMEOUT: Final = 60.0


def h264_arguments(x264_preset: str) -> tuple[str, ...]:
    """Return the arguments that encode pictures as H.264. Raises Incomplete."""
    if not has_ffmpeg():
        raise Incomplete("the computer lacks ffmpeg")
    encoder = _first_working(shutil.which("ffmpeg"))
    if encoder is None:
        raise report_lack(NO_ENCODER.format("H.264"))
    return _arguments(encoder, x264_preset)


def _arguments(encoder: str, x264_preset: str) -> tuple[str, ...]:
    quality = ("-preset", x264_preset, "-crf", "23") if encoder == "libx264" else ("-b:v", _BIT_RATE)
    return ("-c:v", encoder, *quality, *THREADS)


@lru_cache(maxsize=4)
def _first_working(program: str | None) -> str | None:
    """Return the first encoder that works. ``program``, the path of ffmpeg, is only the cache key."""
    return next(filter(_works, _ENCODERS), None)


def _works(encoder: str) -> bool:
    """Test an encoder by encoding one picture. ffmpeg's list of encoders is not reliable: on Fedora, it includes
    libopenh264 even if only the stub library "noopenh264" is installed."""
    source = ("-f", "rawvideo", "-pix_fmt", "yuv420p", "-s", f"{_WIDTH}x{_HEIGHT}", "-i", "pipe:0")
    command = [*FFMPEG, *source, *_arguments(encoder, "ultrafast"), "-f", "null", "-"]
    picture = bytes(_WIDTH * _HEIGHT * 3 // 2)
    try:
        return subprocess.run(command, input=picture, capture_output=True, timeout=_TRIAL_TIMEOUT).returncode == 0
    except OSError, subprocess.TimeoutExpired:
        return False
