"""Compresses replies if that takes less time than the link would need for the saved bytes.

A request may have a *wish*: the codecs that its sender knows, and the speed of the link in kB/s, as in
``zstd,zlib 4700``. The speed is 0 while it is unknown. Earlier releases ignore the wish. A compressed reply has four
frames: two empty ones, with which no other reply begins, ``_HEAD``, and all original frames as on a direct link.
"""

from __future__ import annotations

import re
import struct
import sys
import threading
import time
import zlib
from collections.abc import Callable
from functools import cache, partial
from typing import Any, Final, NamedTuple, TypeAlias

from zyre.core.peers.recent_peers import RecentPeers
from zyre.errors import DecodeError
from zyre.identity import PeerId
from zyre.wire.direct_stream import HEADER, encode, split_frames

__all__ = ["Compressor", "Expander", "size_on_link"]

Frames: TypeAlias = tuple[bytes, ...]

#: The name of the codec, the original size in bytes, and the milliseconds in which the sender has made the reply.
_HEAD: Final = struct.Struct(">4sII")
_WISH: Final = re.compile(r"([a-z0-9,]{1,64}) ([0-9]{1,9})").fullmatch
#: Limits for the original size in bytes. Less fits into one packet, and no piece or pack has more.
_SHORTEST: Final = 1000
_LONGEST: Final = 1 << 21
#: Speed in bytes per second from which a link is fast: saving bytes then costs more time than sending them.
_FAST_LINK: Final = 50e6
#: Replies below this size in bytes show the round trip, and not the speed.
_TELLING: Final = 8000
#: Compression must save this share of the bytes.
_SAVING: Final = 0.05
#: Number and size in bytes of the samples by which photos, films and archives are recognized without compressing them.
_SAMPLES: Final = 4
_SAMPLE: Final = 2048


class _Codec(NamedTuple):
    compress: Callable[[bytes, int], bytes]
    decompressor: Callable[[], Any]
    error: type[Exception]


#: Levels of both codecs, the stronger first, and how many times as fast as the link each must be.
_LEVELS: Final = {6: 4, 1: 2}


@cache
def _codecs() -> dict[str, _Codec]:
    """Return the installed codecs, the best first."""
    plain = {"zlib": _Codec(zlib.compress, zlib.decompressobj, zlib.error)}
    try:
        if sys.version_info >= (3, 14):
            from compression import zstd
        else:
            from backports import zstd
    except ImportError:
        return plain
    limits: dict[int, int] = {zstd.DecompressionParameter.window_log_max: _LONGEST.bit_length()}
    return {"zstd": _Codec(zstd.compress, partial(zstd.ZstdDecompressor, options=limits), zstd.ZstdError)} | plain


class _Speed(NamedTuple):
    """A moving average."""

    size: float = 0.0
    seconds: float = 0.0

    def after(self, size: float, seconds: float) -> _Speed:
        return _Speed(0.9 * self.size + size, 0.9 * self.seconds + seconds)

    @property
    def rate(self) -> float:
        """Bytes per second, or 0 if they are unknown."""
        return self.size / self.seconds if self.seconds else 0.0


class Compressor:
    """The side that answers requests. It may be used from any thread."""

    def __init__(self) -> None:
        self._speeds: dict[tuple[str, int], _Speed] = {}

    def reply(self, wish: str, answer: Callable[[], Frames]) -> Frames:
        """Return the result of ``answer``, compressed if the wish allows it and if it saves time."""
        if not (parsed := _WISH(wish)):
            return answer()
        began, frames = time.monotonic(), answer()
        name = next((name for name in _codecs() if name in parsed[1].split(",")), None)
        if name is None or sum(map(len, frames)) < _SHORTEST or not (level := self._level(name, 1000 * int(parsed[2]))):
            return frames
        codec, plain = _codecs()[name], b"".join((encode(frames), *frames[1:]))
        if len(plain) > _LONGEST or not _is_promising(codec, plain):
            return frames
        working = time.thread_time()
        body = codec.compress(plain, level)
        self._speeds[name, level] = self._speeds.get((name, level), _Speed()).after(
            len(plain), time.thread_time() - working
        )
        if len(body) > (1 - _SAVING) * len(plain):
            return frames
        return b"", b"", _HEAD.pack(name.encode(), len(plain), int(1000 * (time.monotonic() - began))), body

    def _level(self, name: str, link: float) -> int:
        """Return the strongest level with which this computer keeps the link busy, or 0."""
        for level, factor in _LEVELS.items():
            speed = self._speeds.get((name, level), _Speed())
            if speed.size >= factor * link * speed.seconds:
                return level
            # The level is tried again after a while, because other data may be quicker.
            self._speeds[name, level] = speed._replace(seconds=0.99 * speed.seconds)
        return 0


def _is_promising(codec: _Codec, plain: bytes) -> bool:
    step = len(plain) // _SAMPLES
    if step < 2 * _SAMPLE:
        return True
    samples = b"".join(plain[at : at + _SAMPLE] for at in range(step // 2, len(plain), step))
    return len(codec.compress(samples, 1)) <= (1 - _SAVING) * len(samples)


class _Expanded(tuple[bytes, ...]):
    """The original frames of a reply that had ``size`` bytes, and took its sender ``seconds``."""

    size: int
    seconds: float


def size_on_link(reply: Frames) -> int:
    """Return the number of bytes that a result of ``Expander.request`` had on its way."""
    return reply.size if isinstance(reply, _Expanded) else sum(map(len, reply))


class Expander:
    """The side that sends requests. ``is_near`` tells whether a peer is on this computer. Any thread may use it."""

    def __init__(self, is_near: Callable[[PeerId], bool]) -> None:
        self._is_near = is_near
        self._guard = threading.Lock()
        self._speeds: RecentPeers[_Speed] = RecentPeers()
        self._asked: list[PeerId] = []
        """The peer of each unanswered request."""

    def is_fast(self, peer: PeerId) -> bool:
        """Whether saving bytes on the link to a peer would only cost time."""
        return self._speeds.get(peer, _Speed()).rate >= _FAST_LINK or self._is_near(peer)

    def request(self, peer: PeerId, send: Callable[[str], Frames]) -> Frames:
        """Call ``send`` with a wish or an empty text, and return the original reply. Raises DecodeError."""
        if self._is_near(peer):
            return send("")
        rate = self._speeds.get(peer, _Speed()).rate
        wish = f"{','.join(_codecs())} {int(rate / 1000)}" if rate < _FAST_LINK else ""
        with self._guard:
            self._asked.append(peer)
            began, at_once = time.monotonic(), self._asked.count(peer)
        try:
            reply = send(wish)
        finally:
            with self._guard:
                self._asked.remove(peer)
        seconds = time.monotonic() - began
        if wish and len(reply) == 4 and reply[:2] == (b"", b""):
            reply = expanded = _expand(reply[2], reply[3])
            seconds = max(0.0, seconds - expanded.seconds)  # or compression would make its link seem slow
        if (size := size_on_link(reply)) >= _TELLING:
            with self._guard:
                self._speeds[peer] = self._speeds.get(peer, _Speed()).after(size, seconds / at_once)
        return reply


def _expand(head: bytes, body: bytes) -> _Expanded:
    """Decompress a reply, to at most its announced size. Raises DecodeError."""
    name, size, milliseconds = _HEAD.unpack(head) if len(head) == _HEAD.size else (b"", 0, 0)
    codec = _codecs().get(name.decode(errors="replace"))
    if codec is None or not HEADER.size <= size <= _LONGEST:
        raise DecodeError("a compressed reply has an unknown codec or an impossible size")
    decompressor = codec.decompressor()
    try:
        plain = decompressor.decompress(body, size)
    except codec.error as error:
        raise DecodeError(f"a compressed reply arrived damaged: {error}") from None
    if len(plain) != size or not decompressor.eof:
        raise DecodeError("a compressed reply does not have its announced size")
    _, first, count = HEADER.unpack_from(plain)
    reply = _Expanded(split_frames(plain[HEADER.size :], first, count))
    reply.size, reply.seconds = len(body), milliseconds / 1000
    return reply
