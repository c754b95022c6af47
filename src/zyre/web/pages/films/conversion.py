"""Transcodes films with ffmpeg if a browser cannot play them, or cannot play the wanted sound track.

For watching, we use HTTP Live Streaming (HLS, RFC 8216). Each segment of a few seconds, called a *piece* here, is
converted only when the player requests it, so playback starts at once and at any position. For keeping a film on a
tablet, the whole film is converted to one file.

Two parameters recur. With ``copy``, the video is copied unchanged if possible, and only the sound is converted.
``sound`` is the number of a sound track, or -1 for the default track.

A film is also converted if its first sound track is not both the default and the chosen one, and for Safari if it has
embedded subtitles. A stream can copy H.264 from MP4 or MKV, given ffmpeg 5 or later, unless the film is rotated. A
whole file can copy H.264, and also HEVC, VP9 and AV1 if the browser plays them. H.264 with 10 bits, open GOPs or
interlacing is always re-encoded. Re-encoded films and thumbnails are deinterlaced and tone-mapped.

No converted film has the original's GPS position. So a film from whose file the position cannot be removed is
converted, too, and it is re-encoded if the position lies in its video stream.
"""

from __future__ import annotations

import math
import re
import shutil
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from hashlib import blake2b
from itertools import pairwise
from pathlib import Path
from typing import Final
from urllib.parse import quote

from starlette.responses import Response

from zyre.support.disk.busy_files import remove_file, replace_file
from zyre.support.folders.changes import file_state
from zyre.support.system.processors import usable_processors
from zyre.web.files.media.ffmpeg import FFMPEG, Media, Packet, ffmpeg, has_ffmpeg, input_of, packets, probe
from zyre.web.files.media.ffmpeg_errors import Incomplete, check_complete, read_errors, report_failure
from zyre.web.files.media.film_filters import filters_for_film, tags_for_copy
from zyre.web.files.media.h264_encoders import h264_arguments
from zyre.web.files.media.place_removal.any_file import has_place_in_frames, why_withheld
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["WholeFilms", "format_of", "is_playable", "lack_for", "serve_streams"]

#: Duration of one re-encoded HLS segment in seconds. After a seek, the viewer waits until one segment is converted.
_PIECE_SECONDS: Final = 4
#: To cut a film into segments without re-encoding, we look up a key frame at intervals of this many seconds.
_KEY_FRAME_STEP_SECONDS: Final = 8
#: Each lookup costs a disk seek, so in a long film the interval grows to stay within this number of lookups.
_MAX_KEY_FRAME_LOOKUPS: Final = 1500
#: Timeout, in seconds, for looking up key frames. Without it, ffprobe would read a film that has no index to its end.
_KEY_FRAME_TIMEOUT: Final = 6.0
#: Number of frames at the start of a film that we check for open GOPs (groups of pictures). They span several GOPs.
_SAMPLE_FRAMES: Final = 1000
#: Maximum duration, in seconds, of a segment with copied video, because the computer and the browser hold a whole
#: segment in memory. If key frames lie further apart, the film is re-encoded.
_MAX_COPIED_PIECE_SECONDS: Final = 30
#: When a conversion starts, converted files that have been unused for this many seconds are deleted. Otherwise, a
#: season of a series would fill the disk.
_UNUSED_FILE_TIMEOUT: Final = 300
#: Scale the video to a height of at most 720 pixels, so that even a small computer converts faster than the film plays.
_SCALE: Final = "'trunc(oh*dar/2)*2':'min(720,trunc(ih/2)*2)'"
_AUDIO: Final = ("-c:a", "aac", "-aac_coder", "fast", "-ac", "2", "-ar", "48000", "-b:a", "160k")
#: Duration of one AAC frame (1024 samples) in seconds. Segments are cut at frame borders, because a cut within a frame
#: would cause an audible click.
_AAC_FRAME_SECONDS: Final = 1024 / 48000
_slots: Final = threading.Semaphore(max(2, usable_processors() // 2))


def is_playable(media: Media) -> bool:
    """Whether browsers can probably play a film without conversion. If a browser fails anyway, its page requests the
    converted film."""
    has_video = media.video in ("vp8", "vp9", "av1", "hevc") or (media.video == "h264" and not media.has_deep_colours)
    has_audio = media.audio in ("", "aac", "mp3", "opus", "vorbis", "flac")
    # Browsers play the first sound track, even if another one is marked as the default.
    has_audio &= media.default_sound == 0
    return media.container in ("mov", "matroska") and has_video and has_audio


def _suits_apple(media: Media) -> bool:
    """Whether Safari, too, can play a film that other browsers play. We have to predict this, because Safari may drop
    the video or the sound without reporting an error."""
    if media.container == "matroska":  # Safari plays Matroska only with the codecs of WebM
        return media.video in ("vp8", "vp9", "av1") and media.audio in ("", "opus", "vorbis")
    return media.video_tag not in ("hev1", "dvhe") and media.audio not in ("opus", "vorbis")


def format_of(path: Path) -> dict[str, bool]:
    """Return the facts with which a page chooses between a film and its converted form."""
    media, is_withheld = probe(path), bool(why_withheld(path))
    return {
        "isWithheld": is_withheld,
        "isPlayable": not media.video or (is_playable(media) and not is_withheld),
        "suitsApple": _suits_apple(media),
        "isConvertible": bool(media.video and media.seconds),
        "hasFfmpeg": has_ffmpeg(),
    }


@lru_cache(maxsize=256)
def _has_common_video(path: Path, state: tuple[int, ...]) -> bool:
    """Whether all browsers can play the film's video stream without re-encoding. ``state`` is only a key for the cache.

    Chromium cannot seek in H.264 with open GOPs, as on many Blu-rays. We recognize an open GOP by a frame that is
    stored after a key frame, but shown before it.
    """
    media = probe(path)
    if media.video != "h264" or media.has_deep_colours or media.coding.is_interlaced or has_place_in_frames(path):
        return False
    frames = packets(path, f"%+#{_SAMPLE_FRAMES}", "V:0", _KEY_FRAME_TIMEOUT) or ()
    return not any(one.is_key_frame and following.second < one.second for one, following in pairwise(frames))


def _streams(media: Media, sound: int) -> tuple[str, ...]:
    """Return the arguments that choose the pictures and one sound track. Raises Refusal."""
    if not -1 <= sound < max(1, len(media.sounds)):
        raise Refusal("This film has no such sound track.", code="no-such-sound")
    return ("-map", "0:V:0", "-map", f"0:a:{media.default_sound if sound < 0 else sound}?")


def serve_streams(page: Page) -> None:
    """Give a page the calls with which a browser plays its films in converted form."""

    @page.call
    def playlist(guest: Caller, name: str, sound: int = -1, copy: bool = False) -> Response:
        path = page.file(name)
        seconds, keys = probe(path).seconds, _key_frames(path, file_state(path)) if copy else ()
        starts = [key.second for key in keys] or [number * _PIECE_SECONDS for number in range(_piece_count(seconds))]
        query = f"name={quote(name)}&sound={sound}" + ("&copy=true" if keys else "")
        return Response(_playlist(query, [*starts, seconds]), media_type="application/vnd.apple.mpegurl")

    @page.call
    def piece(guest: Caller, name: str, number: int, sound: int = -1, copy: bool = False) -> Response:
        path = page.file(name)
        streams = _streams(probe(path), sound)
        with _refusing_lacks():
            cut = _copied_piece(path, number) if copy else _coded_piece(path, number)
            data = cut and _convert_piece(path, *cut, *streams)
        if not data:
            raise Refusal("This part of the film cannot be converted.", code="piece-not-converted")
        return Response(data, media_type="video/mp2t")


def lack_for(path: Path, sound: int = -1) -> str:
    """Try to convert the film's first segment. If this build of ffmpeg lacks a component for that, return a sentence
    that says so, and otherwise "".

    The page calls this after playback has failed, because the player cannot read the error of a segment request. Raises
    Refusal.
    """
    try:
        _convert_piece(path, *_coded_piece(path, 0), *_streams(probe(path), sound))
    except Incomplete as cause:
        return str(_refusal(str(cause)))
    return ""


def _convert_piece(path: Path, *coding: str) -> bytes:
    """Run ffmpeg, and return one MPEG-TS segment. Raises Incomplete if this build of ffmpeg lacks a component."""
    output = ("-map_metadata", "-1", *_AUDIO, "-muxdelay", "0", "-f", "mpegts", "-")
    with _slots:
        return ffmpeg(*coding, *output, task=f"convert a part of {path.name}")


def _refusal(cause: str) -> Refusal:
    return Refusal(f"This film cannot be converted: {cause}.", code="cannot-convert", cause=cause)


@contextmanager
def _refusing_lacks() -> Iterator[None]:
    try:
        yield
    except Incomplete as cause:
        raise _refusal(str(cause)) from None


def _playlist(query: str, borders: list[float]) -> str:
    """Return the HLS playlist for the segments between the times in ``borders``."""
    lengths = [end - start for start, end in pairwise(borders)]
    longest = max(_PIECE_SECONDS * 3 // 2, *map(math.ceil, lengths))
    lines = ["#EXTM3U", "#EXT-X-VERSION:3", f"#EXT-X-TARGETDURATION:{longest}", "#EXT-X-PLAYLIST-TYPE:VOD"]
    for number, length in enumerate(lengths):
        lines += [f"#EXTINF:{length:.3f},", f"piece.ts?{query}&number={number}"]
    return "\n".join([*lines, "#EXT-X-ENDLIST", ""])


def _piece_count(seconds: float) -> int:
    # A short remainder joins the last segment, because on its own it might contain no video frame.
    return max(1, round(seconds / _PIECE_SECONDS))


def _at_sound_frame(second: float) -> float:
    return round(second / _AAC_FRAME_SECONDS) * _AAC_FRAME_SECONDS


def _coded_video(film: Path, preset: str) -> tuple[str, ...]:
    return ("-vf", filters_for_film(probe(film).coding, _SCALE), *h264_arguments(preset))


def _coded_piece(path: Path, number: int) -> tuple[str, ...]:
    """Return ffmpeg's arguments for a segment with re-encoded video, or () if the film has no segment with this
    number."""
    count = _piece_count(probe(path).seconds)
    if not 0 <= number < count:
        return ()
    start, end = (_at_sound_frame(index * _PIECE_SECONDS) for index in (number, number + 1))
    length = () if number == count - 1 else ("-t", f"{end - start:.6f}")
    coding = _coded_video(path, "ultrafast")
    return ("-ss", f"{start:.6f}", *input_of(path), *length, *coding, "-output_ts_offset", f"{start + 1:.6f}")


@lru_cache(maxsize=64)
def _key_frames(path: Path, state: tuple[int, ...]) -> tuple[Packet, ...]:
    """Return the key frames at which segments with copied video begin, or () if the video must be re-encoded. ``state``
    is only a key for the cache."""
    media = probe(path)
    if not (_has_common_video(path, state) and media.container in ("mov", "matroska")):
        return ()
    if media.coding.is_turned:
        # MPEG-TS cannot store a rotation, so the copied video would lie on its side.
        return ()
    step = max(_KEY_FRAME_STEP_SECONDS, math.ceil(media.seconds / _MAX_KEY_FRAME_LOOKUPS))
    places = ",".join(f"{second}%+#1" for second in ("", *range(step, int(media.seconds) - 1, step)))
    keys = sorted({packet for packet in packets(path, places, "V:0", _KEY_FRAME_TIMEOUT) or () if packet.is_key_frame})
    lengths = (end - start for start, end in pairwise([*(key.second for key in keys), media.seconds]))
    fits = keys and abs(keys[0].second) < 1 and all(0 < length <= _MAX_COPIED_PIECE_SECONDS for length in lengths)
    return tuple(keys) if fits else ()


def _copied_piece(path: Path, number: int) -> tuple[str, ...]:
    """Return ffmpeg's arguments for a segment that copies the video between two key frames, or () if the film has no
    segment with this number."""
    borders = (*_key_frames(path, file_state(path)), Packet(probe(path).seconds + 1, path.stat().st_size, True))
    if not 0 <= number < len(borders) - 1:
        return ()
    (start, first_byte, _), (end, next_byte, _) = borders[number : number + 2]
    tags = tags_for_copy(probe(path).coding)
    # Frames are not stored in the order in which they are shown, so a cut by time would lose or duplicate some. We
    # select them by their byte position instead, with a filter that needs ffmpeg 5.
    pictures = ("-c:v", "copy", "-bsf:v", rf"{tags}noise=amount=0:drop=lt(pos\,{first_byte})+gte(pos\,{next_byte})")
    sound = _sound_between(round(start / _AAC_FRAME_SECONDS), round(end / _AAC_FRAME_SECONDS))
    seek = ("-ss", f"{start - 1:.6f}") if start > 1 else ()
    return (*seek, *input_of(path), "-copyts", "-to", f"{end + 1:.6f}", *pictures, *sound, "-output_ts_offset", "1")


def _sound_between(first: int, end: int) -> tuple[str, ...]:
    """Return ffmpeg's arguments that output exactly the AAC frames from ``first`` up to, but excluding, ``end``. If the
    sound of two segments overlaps, Chromium leaves a gap and stalls."""
    # Encode up to two earlier frames, so that the encoder can settle. The filter below drops them again, together with
    # one more frame that the encoder puts before them.
    lead = min(first, 2)
    aligned = f"aresample=48000,aresample=async=1:first_pts={1024 * (first - lead)}"
    return ("-af", aligned, "-bsf:a", rf"noise=amount=0:drop=lte(n\,{lead})+gt(n\,{lead + end - first})")


def _whole_video(film: Path, copy: bool) -> tuple[str, ...]:
    media, copy = probe(film), copy and not has_place_in_frames(film)
    if copy and media.video == "hevc":
        return ("-c:v", "copy", "-tag:v", "hvc1")
    if _has_common_video(film, file_state(film)) or (copy and media.video in ("vp9", "av1")):
        return ("-c:v", "copy")
    with _refusing_lacks():
        return _coded_video(film, "veryfast")


def _explain_failure(film: Path, errors: str) -> Refusal:
    """Tell the host why a conversion has failed, and return the refusal for the guest."""
    try:
        check_complete(errors)
    except Incomplete as cause:
        return _refusal(str(cause))
    report_failure(f"convert {film.name}", errors)
    # An empty error log also suggests a full disk, because ffmpeg could then not write the log either.
    if not errors or re.search("No space left|quota exceeded", errors):
        return Refusal("This film could not be converted. Is the disk of the computer full?", code="not-converted")
    return _refusal("ffmpeg has failed, and the computer's terminal says why")


class WholeFilms:
    """Converts whole films to MP4 files in ``folder``, one at a time. ``close`` deletes the folder. With
    ``frees_space``, files that have not been used for a while are deleted whenever a conversion starts."""

    def __init__(self, folder: Path, *, frees_space: bool = False) -> None:
        self._folder, self._frees_space = folder, frees_space
        self._log = folder / "progress"
        self._errors = folder / "errors"
        self._guard = threading.Lock()
        self._running: tuple[Path, subprocess.Popen[bytes]] | None = None
        self._failed: dict[Path, str] = {}
        """The errors of ffmpeg, by the file that it should have written."""
        self._used_at: dict[Path, float] = {}
        self.close()

    def path_of(self, film: Path, sound: int = -1, copy: bool = False) -> Path:
        """Return the path that the converted film has or will have, and mark that file as recently used. Raises
        Refusal."""
        media = probe(film)
        recipe = ascii((film, file_state(film), _streams(media, sound), _whole_video(film, copy)))
        target = self._folder / f"{blake2b(recipe.encode(), digest_size=8).hexdigest()}.mp4"
        with self._guard:
            self._used_at[target] = time.monotonic()
        return target

    def progress(self, film: Path, sound: int = -1, copy: bool = False) -> float:
        """Return the converted fraction of a film, from 0 to 1. If its conversion has not begun and no other one is
        running, start it. The caller polls this method. Raises Refusal, OSError."""
        target, media = self.path_of(film, sound, copy), probe(film)
        with self._guard:
            self._finish()
            if target in self._failed:
                raise _explain_failure(film, self._failed.pop(target))
            if target.exists():
                return 1.0
            if self._running is None:
                coding = (*input_of(film), *_streams(media, sound), *_whole_video(film, copy), *_AUDIO)
                self._running = target, self._start(coding, target)
            if self._running[0] != target:
                return 0.0
        done = self._log.read_text().rpartition("out_time_us=")[2].partition("\n")[0]
        return min(0.99, int(done) / 1e6 / max(1, media.seconds)) if done.isdigit() else 0.0

    def _finish(self) -> None:
        if self._running is None or (code := self._running[1].poll()) is None:
            return
        target, self._running = self._running[0], None
        if code:
            self._failed[target] = read_errors(self._errors)
            remove_file(target.with_suffix(".part"))
        else:
            replace_file(target.with_suffix(".part"), target)
            self._used_at[target] = time.monotonic()

    def _start(self, coding: tuple[str, ...], target: Path) -> subprocess.Popen[bytes]:
        for path, used_at in list(self._used_at.items()):
            if self._frees_space and time.monotonic() - used_at > _UNUSED_FILE_TIMEOUT:
                # Windows cannot delete a file while it is being sent to a browser.
                with suppress(OSError):
                    path.unlink(missing_ok=True)
                    del self._used_at[path]
        self._folder.mkdir(exist_ok=True)
        self._log.write_bytes(b"")
        no_notes = ("-map_metadata", "-1", "-map_chapters", "-1")
        form = ("-disposition:a", "default", *no_notes, "-movflags", "+faststart", "-f", "mp4")
        output = ("-progress", f"file:{self._log}", "-y", *form, f"file:{target.with_suffix('.part')}")
        with self._errors.open("wb") as errors:
            return subprocess.Popen([*FFMPEG, *coding, *output], stdout=subprocess.DEVNULL, stderr=errors)

    def close(self) -> None:
        """Stop converting, and delete the files."""
        with self._guard:
            if self._running is not None:
                self._running[1].kill()
                self._running[1].wait()
            shutil.rmtree(self._folder, ignore_errors=True)
