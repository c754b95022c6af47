"""Reads pictures and sound from a camera, with ffmpeg."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, Final, NamedTuple

from zyre.support.disk.temporary import temporary_file
from zyre.support.system.processes import WITHOUT_CTRL_C
from zyre.web.files.media.ffmpeg import FFMPEG, THREADS, Coding, ffmpeg, probe
from zyre.web.files.media.film_filters import filters_for_jpegs

__all__ = ["Input", "Source", "default_webcam", "inputs_of"]

#: Pictures per second. At a width of at most 960 pixels, twelve take about 3 Mbit/s. The sound has telephone quality.
_FRAME_RATE: Final = 12
_SCALE: Final = "'min(960,iw)':'trunc(ow/dar/2)*2'"
_CODING: Final = (
    *("-pix_fmt", "yuvj420p", "-c:v", "mjpeg", "-q:v", "7", *THREADS),
    *("-c:a", "pcm_s16le", "-ar", "16000", "-ac", "1"),
    *("-max_interleave_delta", "100000", "-flush_packets", "1", "-f", "avi", "-"),
)
#: If ffmpeg sends no picture for this many seconds, it is killed and started again.
_STALL_TIMEOUT: Final = 20.0
#: Upper limit, in seconds, of the backoff between two starts of ffmpeg.
_MAX_RESTART_DELAY: Final = 5.0
_MICROPHONES: Final = (("-f", "pulse", "-i", "default"), ("-f", "alsa", "-i", "default"))
_PROBE: Final = {"probesize": "1000000", "analyzeduration": "1000000"}
#: An address with a password, of the kinds that cameras have.
_WITH_LOGIN: Final = re.compile(r"(?:rtsp|rtmp|http)s?://(?:[^/\s]*@|\S*password=)[^\r\n]*")
#: ffmpeg reads such an address from a list on its standard input, because other users can read its arguments.
_LIST: Final = "pipe:0"
_FROM_LIST: Final = (
    *("-f", "concat", "-safe", "0", "-protocol_whitelist"),
    "pipe,rtsp,rtsps,rtp,srtp,rtmp,rtmps,http,https,httpproxy,crypto,tcp,tls,udp",
)


class Input(NamedTuple):
    """Arguments with which ffmpeg reads a camera, and the text for its standard input."""

    arguments: tuple[str, ...]
    script: str = ""


def default_webcam() -> tuple[str, str]:
    """Return the source and the format of this computer's webcam, or empty texts if none is known."""
    if sys.platform == "darwin":
        return "default:default", "avfoundation"
    return ("/dev/video0", "") if os.path.exists("/dev/video0") else ("", "")


def inputs_of(source: str, format: str) -> list[Input]:
    """Return alternative ways in which ffmpeg can read ``source``. The caller tries them in order."""
    given = ("-f", format) if format else ()
    # Only files are examined with ffprobe. Probing a live source would delay its picture, and many cameras allow only
    # one reader.
    coding = probe(Path(source)).coding if os.path.isfile(source) else Coding(names_matrix=True)
    picture = ("-map", "0:v:0", "-vf", filters_for_jpegs(coding, _SCALE, _FRAME_RATE))
    own = (*picture, "-map", "0:a:0?")
    if source.startswith("/dev/video"):  # a webcam's microphone is a separate device
        camera = ("-f", format or "v4l2", "-i", source)
        return [
            *(Input((*camera, *sound, *picture, "-map", "1:a:0")) for sound in _MICROPHONES),
            Input((*camera, *own)),
        ]
    if os.path.isfile(source):
        return [Input(("-re", "-stream_loop", "-1", *given, "-i", f"file:{source}", *own))]
    probing = [word for name, value in _PROBE.items() for word in (f"-{name}", value)]
    if _WITH_LOGIN.fullmatch(source) and format in ("", "rtsp") and _lists_take_options():
        return [Input((*_FROM_LIST, *probing, "-i", _LIST, *own), _list_with(source))]
    options = {
        "lavfi": ("-re",),
        "avfoundation": ("-framerate", "30"),
        "rtsp": ("-rtsp_transport", "tcp"),
    }.get(format or source.partition(":")[0], ())
    return [Input((*options, *probing, *given, "-i", source, *own))]


def _lists_take_options() -> bool:
    """Whether ffmpeg has at least version 5, and so libavformat 59."""
    version = re.search(rb"libavformat +(\d+)", ffmpeg("-version"))
    return version is not None and int(version[1]) >= 59


def _list_with(address: str) -> str:
    """Return a script for ffmpeg's concat demuxer."""
    options = _PROBE | ({"rtsp_transport": "tcp"} if address.startswith("rtsp") else {})
    quoted = address.replace("'", r"'\''")
    return f"file '{quoted}'\n" + "".join(f"option {name} {value}\n" for name, value in options.items())


def _chunks(stream: IO[bytes]) -> Iterator[tuple[bytes, bytes]]:
    """Yield the name and the content of each chunk of an AVI stream."""
    while len(head := stream.read(8)) == 8:
        # RIFF and LIST chunks contain other chunks. Read only their type, which has 4 bytes, and go on with the chunks
        # inside.
        size = 4 if head[:4] in (b"RIFF", b"LIST") else int.from_bytes(head[4:], "little")
        yield head[:4], stream.read(size + size % 2)[:size]


class Source:
    """Runs ffmpeg until ``close`` is called, and restarts it whenever it exits.

    ``on_data`` is called with "picture" and a JPEG, or with "sound" and samples. ``on_problem`` is called with ffmpeg's
    last error line before each restart.
    """

    def __init__(
        self, inputs: list[Input], on_data: Callable[[str, bytes], None], on_problem: Callable[[str], None]
    ) -> None:
        self._inputs, self._on_data, self._on_problem = inputs, on_data, on_problem
        self._end, self._guard = threading.Event(), threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._last_seen = time.monotonic()
        self._thread = threading.Thread(target=self._run, name="zyre web camera", daemon=True)
        self._thread.start()

    def _run(self) -> None:
        pause = 0.0
        while not self._end.wait(pause):
            for way in self._inputs:
                had_picture, said = self._read(way)
                if had_picture:
                    break
            if not self._end.is_set():
                # The message may quote the camera's URL, so remove the user and password from it.
                self._on_problem(
                    re.sub(r"://[^/\s]*@", "://", said.removeprefix(f"{_LIST}: ") or "it sends no pictures")
                )
            pause = 0.5 if had_picture else min(_MAX_RESTART_DELAY, 2 * pause + 0.5)

    def _read(self, way: Input) -> tuple[bool, str]:
        """Run ffmpeg until it exits. Returns whether it has sent any picture, and the last line of its error output."""
        had_picture, command = False, [*FFMPEG, *way.arguments, *_CODING]
        with temporary_file() as log, temporary_file(is_small=True) as script:
            script.write(os.fsencode(way.script))
            script.seek(0)
            with self._guard:
                if self._end.is_set():
                    return False, ""
                self._last_seen = time.monotonic()
                self._process = subprocess.Popen(
                    command,
                    stdin=script,
                    stdout=subprocess.PIPE,
                    stderr=log,
                    start_new_session=True,
                    creationflags=WITHOUT_CTRL_C,
                )
            with self._process as process:
                assert process.stdout is not None
                for name, data in _chunks(process.stdout):
                    if name == b"00dc" and data:
                        had_picture, self._last_seen = True, time.monotonic()
                        self._on_data("picture", data)
                    elif name == b"01wb":
                        self._on_data("sound", data)
            log.seek(max(0, log.seek(0, os.SEEK_END) - 1000))
            return had_picture, "".join(log.read().decode("utf-8", "replace").strip().splitlines()[-1:])

    def check(self) -> None:
        """Kill ffmpeg if it has stalled, as it does when the camera vanishes. Call this every few seconds."""
        with self._guard:
            if self._process is not None and (
                self._end.is_set() or time.monotonic() - self._last_seen > _STALL_TIMEOUT
            ):
                self._process.kill()

    def close(self) -> None:
        """Stop ffmpeg."""
        self._end.set()
        self.check()
        self._thread.join()
