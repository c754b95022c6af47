"""Runs ffmpeg and ffprobe, if they are installed."""

from __future__ import annotations

import errno
import json
import re
import shutil
import signal
import subprocess
import sys
from collections import defaultdict
from functools import lru_cache
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.support.folders.changes import file_state
from zyre.support.system.processors import container_processors, usable_processors
from zyre.web.files.media.ffmpeg_errors import check_complete, report_failure, report_lack
from zyre.web.files.media.film_length import is_whole_matroska, stated_end

__all__ = [
    "FFMPEG",
    "MISSING",
    "THREADS",
    "Coding",
    "Media",
    "Packet",
    "Track",
    "ffmpeg",
    "has_ffmpeg",
    "input_of",
    "is_usable",
    "packets",
    "probe",
]

#: ffmpeg starts threads for all cores of the computer, whatever the CPU limit of its container is. These arguments
#: limit the next input or output.
THREADS: Final = ("-threads", str(usable_processors())) if container_processors() else ()
FFMPEG: Final = (
    *("ffmpeg", "-nostdin", "-hide_banner", "-loglevel", "error"),
    *(("-filter_threads", str(usable_processors()), *THREADS) if THREADS else ()),
)
_INSTALLER: Final = {"win32": "winget", "darwin": "brew"}.get(sys.platform, "apt")
MISSING: Final = f"ffmpeg is not installed; install it, for example with '{_INSTALLER} install ffmpeg'"
#: Timeout in seconds for a run of ffmpeg or ffprobe. It must suffice to extract a picture or a few seconds of film on a
#: slow computer, where the disk may have to spin up first.
_RUN_TIMEOUT: Final = 120.0
#: The only container formats that ffmpeg may read. Playlists are excluded, because a guest could upload one that refers
#: to any file on this computer.
_FORMATS: Final = "mov,matroska,avi,mpegts,mpeg,asf,flv,ogg,mp3,aac,flac,wav,aiff"
#: Characters of a track's title or language that are kept, because a menu shows them.
_MAX_TAG_CHARS: Final = 80
#: A container states the length of its longest track, which may be the subtitles. If that is more than this many
#: seconds beyond the end of picture and sound, we use their end instead.
_MAX_SUBTITLE_OVERHANG: Final = 1.0
#: Timeout in seconds for finding a film's last packet. If the file has no index, ffprobe has to read all of it.
_END_PROBE_TIMEOUT: Final = 4.0


class Packet(NamedTuple):
    """A coded picture or piece of sound, with its offset in the file in bytes."""

    second: float
    offset: int
    is_key_frame: bool


class Track(NamedTuple):
    """A track with sound or subtitles. Language and title are the texts of its tags."""

    codec: str
    language: str = ""
    title: str = ""
    is_default: bool = False
    is_forced: bool = False


class Coding(NamedTuple):
    """The properties of a video track that a player needs to display it correctly: colours, interlacing and
    geometry."""

    curve: str = ""
    primaries: str = ""
    names_matrix: bool = False
    is_hd: bool = False
    is_interlaced: bool = False
    is_turned: bool = False
    pixel_shape: str = ""
    """Width by height, such as "64/45". Empty for square pixels."""


class Media(NamedTuple):
    """The content of a film or song. Codecs have the names that ffmpeg uses, and are empty if there is none."""

    seconds: float = 0.0
    """The length of picture and sound. Subtitles may last longer."""
    container: str = ""
    video: str = ""
    audio: str = ""
    """The codec of the default sound track."""
    has_deep_colours: bool = False
    video_tag: str = ""
    """The name of the video codec within an MP4 or MOV file."""
    sounds: tuple[Track, ...] = ()
    default_sound: int = 0
    subtitles: tuple[Track, ...] = ()
    frame_rate: float = 0.0
    coding: Coding = Coding()


def has_ffmpeg() -> bool:
    """Whether ffmpeg and ffprobe are installed, and can be started."""
    if not is_usable("ffmpeg"):
        return False
    if shutil.which("ffprobe") is None:  # some downloads and packages have only the one program
        report_lack("the computer has ffmpeg, but lacks ffprobe")
    return is_usable("ffprobe")


def is_usable(program: str) -> bool:
    """Whether ``program`` (ffmpeg, ffprobe or ffplay) is installed and starts. If it fails to start, the reason is
    logged."""
    path = shutil.which(program)
    return path is not None and _starts(path, file_state(Path(path)))


@lru_cache(maxsize=16)
def _starts(path: str, state: tuple[int, ...]) -> bool:
    """Whether a program starts. After a system update, it may be installed but lack one of its shared libraries."""
    try:
        done = subprocess.run([path, "-version"], stdin=subprocess.DEVNULL, capture_output=True, timeout=_RUN_TIMEOUT)
    except subprocess.TimeoutExpired:
        return True
    except OSError as error:
        if error.errno in (errno.EAGAIN, errno.EMFILE, errno.ENOMEM):  # temporary shortages, not a broken program
            return True
        report_failure(f"start as {path}", str(error))
        return False
    if done.returncode:
        # If a sandbox has killed the program, there is no error text, so report the signal ("Bad system call").
        ending = signal.strsignal(-done.returncode) if done.returncode < 0 else None
        report_failure(f"start as {path}", ending or done.stderr.decode(errors="replace"))
    return not done.returncode


def input_of(path: Path) -> tuple[str, ...]:
    """Return the arguments that read a file, whatever its name is."""
    return ("-format_whitelist", _FORMATS, "-i", f"file:{path.absolute()}")


def ffmpeg(*arguments: str, task: str = "") -> bytes:
    """Run ffmpeg, and return its output, which is empty after a failure.

    If ``task`` describes the job, such as "convert a.avi", a failure is logged. Raises Incomplete if this build of
    ffmpeg lacks a codec or filter that is needed.
    """
    output, errors = _run(*FFMPEG, *arguments)
    if errors and not output:
        check_complete(errors)
        if task:
            report_failure(task, errors)
    return output


def _run(*command: str) -> tuple[bytes, str]:
    """Return the output, which is empty after a failure, and the errors."""
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_RUN_TIMEOUT, check=False)
    except (OSError, subprocess.SubprocessError) as error:
        return b"", str(error)
    return b"" if done.returncode else done.stdout, done.stderr.decode(errors="replace")


def probe(path: Path) -> Media:
    """Return the content of a file. It is empty if the file is no film or song, and without ffprobe."""
    return _probe(path, file_state(path))


@lru_cache(maxsize=4096)
def _probe(path: Path, state: tuple[int, ...]) -> Media:
    text, _ = _run("ffprobe", "-loglevel", "error", "-of", "json", "-show_format", "-show_streams", *input_of(path))
    try:
        return _media(path, json.loads(text.decode("utf-8", "replace")))
    except ValueError, KeyError:
        return Media()


def _media(path: Path, about: dict[str, Any]) -> Media:
    streams: dict[str, list[dict[str, Any]]] = defaultdict(list)
    for stream in about["streams"]:
        if not stream.get("disposition", {}).get("attached_pic"):
            streams[stream.get("codec_type")].append(stream)
    video, sounds = (streams["video"] or [{}])[0], tuple(map(_track, streams["audio"]))
    default = next((number for number, sound in enumerate(sounds) if sound.is_default), 0)
    seconds = float(about["format"].get("duration", 0))
    if video and (streams["subtitle"] or streams["data"]):
        end = stated_end([video, *streams["audio"]]) or _measured_end(path, seconds)
        seconds = end if 0 < end < seconds - _MAX_SUBTITLE_OVERHANG else seconds
    return Media(
        seconds=seconds,
        container=about["format"]["format_name"].partition(",")[0],
        video=video.get("codec_name", ""),
        audio=sounds[default].codec if sounds else "",
        has_deep_colours=video.get("pix_fmt", "yuv420p") not in ("yuv420p", "yuvj420p"),
        video_tag=video.get("codec_tag_string", ""),
        sounds=sounds,
        default_sound=default,
        subtitles=tuple(map(_track, streams["subtitle"])),
        frame_rate=_rate(video.get("avg_frame_rate", "0/0")) or _rate(video.get("r_frame_rate", "0/0")),
        coding=_coding(video),
    )


def _measured_end(path: Path, seconds: float) -> float:
    """Return the time of the last video or audio packet, or 0 if it is unknown. A truncated file gets 0, too, so that
    it keeps the length that its container states."""
    pictures = packets(path, f"{seconds:.3f}%", "V:0", _END_PROBE_TIMEOUT) if is_whole_matroska(path) else None
    if not pictures:
        return 0.0
    sounds = packets(path, f"{pictures[0].second:.3f}%", "a", _END_PROBE_TIMEOUT)
    return 0.0 if sounds is None else max(packet.second for packet in (*pictures, *sounds))


def _coding(video: dict[str, Any]) -> Coding:
    shape = video.get("sample_aspect_ratio", "1:1")
    return Coding(
        curve=video.get("color_transfer", ""),
        primaries=video.get("color_primaries", ""),
        names_matrix=video.get("color_space", "unknown") not in ("unknown", "reserved"),
        is_hd=video.get("width", 0) >= 1280 or video.get("height", 0) >= 720,
        is_interlaced=video.get("field_order") in ("tt", "bb", "tb", "bt"),
        is_turned=any(data.get("rotation") for data in video.get("side_data_list", ())),
        pixel_shape="" if shape in ("1:1", "0:1") else shape.replace(":", "/"),
    )


def _track(stream: dict[str, Any]) -> Track:
    tags = {name.lower(): text[:_MAX_TAG_CHARS] for name, text in stream.get("tags", {}).items()}
    flags = stream.get("disposition", {})
    texts = stream.get("codec_name", ""), tags.get("language", ""), tags.get("title", "")
    return Track(*texts, bool(flags.get("default")), bool(flags.get("forced")))


def _rate(fraction: str) -> float:
    frames, seconds = map(int, fraction.split("/"))
    return frames / seconds if seconds else 0.0


def packets(path: Path, intervals: str, streams: str, seconds: float) -> list[Packet] | None:
    """Return the packets of ``streams`` within ``intervals``, which has the syntax of ffprobe's ``-read_intervals``. If
    the file is damaged, the list ends there. Returns None if ffprobe does not finish within ``seconds``."""
    choice = ("-select_streams", streams, "-read_intervals", intervals, "-show_entries", "packet=pts_time,pos,flags")
    command = ("ffprobe", "-loglevel", "quiet", "-of", "csv=p=0", *choice, *input_of(path))
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=seconds, check=False)
    except OSError, subprocess.SubprocessError:
        return None
    rows = re.findall(rb"(?m)^(-?[\d.]+),(\d+),(K?)", done.stdout)
    return [Packet(float(second), int(offset), bool(key)) for second, offset, key in rows]
