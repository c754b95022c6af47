"""Compresses replies with zstd or zlib, if compressing takes less time than sending the saved bytes would.

The requesting node allows compression with the field ``wish``. It lists the codecs that this node supports, and the
measured speed of the link in kB/s, as in ``zstd,zlib 4700``. The speed is 0 while it is unknown.

A compressed reply has four frames: two empty frames, with which no other reply begins, then ``_HEADER``, and then the
original frames, encoded as on a direct link and compressed.
"""

from __future__ import annotations

import re
import struct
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

__all__ = ["Compressor", "Decompressor", "size_on_link"]

Frames: TypeAlias = tuple[bytes, ...]

#: The header of a compressed reply: the name of the codec, the uncompressed size in bytes, and the milliseconds that
#: the replying node needed to read and compress the data.
_HEADER: Final = struct.Struct(">4sII")
_WISH: Final = re.compile(r"([a-z0-9,]{1,64}) ([0-9]{1,9})").fullmatch
#: Only replies between these sizes in bytes are compressed. A smaller reply fits into one packet anyway, and no piece
#: or pack is larger than the maximum.
_MIN_REPLY_BYTES: Final = 1000
_MAX_REPLY_BYTES: Final = 1 << 21
#: On links of at least this many bytes per second, compressing takes longer than sending the saved bytes would.
_FAST_LINK_BYTES_PER_SECOND: Final = 50e6
#: Only replies of at least this many bytes are used to measure the speed of a link. The time of a smaller reply is
#: mostly the round-trip time.
_MIN_MEASURED_BYTES: Final = 8000
#: A reply is sent uncompressed unless compression saves at least this fraction of its bytes.
_MIN_SAVED_FRACTION: Final = 0.05
#: Photos, films and archives do not compress. To avoid wasting time on them, a few samples of each reply are compressed
#: first. These are the number of samples, and the size of each in bytes.
_SAMPLE_COUNT: Final = 4
_SAMPLE_BYTES: Final = 2048


class _Codec(NamedTuple):
    compress: Callable[[bytes, int], bytes]
    decompressor: Callable[[], Any]
    error: type[Exception]


#: The compression levels to try, the strongest first, each with a factor. A level is used only if it compresses at
#: least that many times as fast as the link sends.
_LEVELS: Final = {6: 4, 1: 2}


@cache
def _codecs() -> dict[str, _Codec]:
    """Return the installed codecs, the best first."""
    plain = {"zlib": _Codec(zlib.compress, zlib.decompressobj, zlib.error)}
    try:
        from compression import zstd
    except ImportError:  # a Python that was built without libzstd
        return plain
    limits: dict[int, int] = {zstd.DecompressionParameter.window_log_max: _MAX_REPLY_BYTES.bit_length()}
    return {"zstd": _Codec(zstd.compress, partial(zstd.ZstdDecompressor, options=limits), zstd.ZstdError)} | plain


class _Speed(NamedTuple):
    """An exponentially weighted moving average of a throughput."""

    size: float = 0.0
    seconds: float = 0.0

    def after(self, size: float, seconds: float) -> _Speed:
        return _Speed(0.9 * self.size + size, 0.9 * self.seconds + seconds)

    @property
    def rate(self) -> float:
        """Bytes per second, or 0 if they are unknown."""
        return self.size / self.seconds if self.seconds else 0.0


class Compressor:
    """Compresses the replies of the node that serves requests. It may be used from any thread."""

    def __init__(self) -> None:
        self._speeds: dict[tuple[str, int], _Speed] = {}

    def reply(self, wish: str, answer: Callable[[], Frames]) -> Frames:
        """Call ``answer`` and return its frames, compressed if the request's field ``wish`` allows it and it saves
        time.
        """
        if not (parsed := _WISH(wish)):
            return answer()
        began, frames = time.monotonic(), answer()
        name = next((name for name in _codecs() if name in parsed[1].split(",")), None)
        if (
            name is None
            or sum(map(len, frames)) < _MIN_REPLY_BYTES
            or not (level := self._level(name, 1000 * int(parsed[2])))
        ):
            return frames
        codec, plain = _codecs()[name], b"".join((encode(frames), *frames[1:]))
        if len(plain) > _MAX_REPLY_BYTES or not _is_promising(codec, plain):
            return frames
        working = time.thread_time()
        body = codec.compress(plain, level)
        self._speeds[name, level] = self._speeds.get((name, level), _Speed()).after(
            len(plain), time.thread_time() - working
        )
        if len(body) > (1 - _MIN_SAVED_FRACTION) * len(plain):
            return frames
        return b"", b"", _HEADER.pack(name.encode(), len(plain), int(1000 * (time.monotonic() - began))), body

    def _level(self, name: str, link: float) -> int:
        """Return the strongest level that is fast enough for a link of ``link`` bytes per second, or 0 if none is."""
        for level, factor in _LEVELS.items():
            speed = self._speeds.get((name, level), _Speed())
            if speed.size >= factor * link * speed.seconds:
                return level
            # This level is too slow, and while it isn't used, its speed isn't measured again. Raise its estimated speed
            # a little, so that it is eventually tried again: later data may compress faster.
            self._speeds[name, level] = speed._replace(seconds=0.99 * speed.seconds)
        return 0


def _is_promising(codec: _Codec, plain: bytes) -> bool:
    step = len(plain) // _SAMPLE_COUNT
    if step < 2 * _SAMPLE_BYTES:
        return True
    samples = b"".join(plain[at : at + _SAMPLE_BYTES] for at in range(step // 2, len(plain), step))
    return len(codec.compress(samples, 1)) <= (1 - _MIN_SAVED_FRACTION) * len(samples)


class _Decompressed(tuple[bytes, ...]):
    """The frames of a decompressed reply. ``size`` is its compressed size in bytes, and ``seconds`` the time that the
    replying node needed to produce it.
    """

    size: int
    seconds: float


def size_on_link(reply: Frames) -> int:
    """Return how many bytes a reply from ``Decompressor.request`` took on the link, that is, before decompression."""
    return reply.size if isinstance(reply, _Decompressed) else sum(map(len, reply))


class Decompressor:
    """Asks for compressed replies on slow links, and decompresses them. It may be used from any thread.

    ``is_near`` returns whether a peer is on this computer.
    """

    def __init__(self, is_near: Callable[[PeerId], bool]) -> None:
        self._is_near = is_near
        self._guard = threading.Lock()
        self._speeds: RecentPeers[_Speed] = RecentPeers()
        self._in_flight: list[PeerId] = []
        """One entry for each request in flight: the peer to which it was sent."""

    def is_fast(self, peer: PeerId) -> bool:
        """Whether the link to a peer is so fast that compression would slow a transfer down."""
        return self._speeds.get(peer, _Speed()).rate >= _FAST_LINK_BYTES_PER_SECOND or self._is_near(peer)

    def request(self, peer: PeerId, send: Callable[[str], Frames]) -> Frames:
        """Call ``send``, which makes a request, and return the decompressed reply. Raises DecodeError.

        ``send`` gets the value for the request's field ``wish``, which is empty if the reply should not be compressed.
        """
        if self._is_near(peer):
            return send("")
        rate = self._speeds.get(peer, _Speed()).rate
        wish = f"{','.join(_codecs())} {int(rate / 1000)}" if rate < _FAST_LINK_BYTES_PER_SECOND else ""
        with self._guard:
            self._in_flight.append(peer)
            began, at_once = time.monotonic(), self._in_flight.count(peer)
        try:
            reply = send(wish)
        finally:
            with self._guard:
                self._in_flight.remove(peer)
        seconds = time.monotonic() - began
        if wish and len(reply) == 4 and reply[:2] == (b"", b""):
            reply = expanded = _decompress(reply[2], reply[3])
            # Leave out the time that the peer spent compressing. Otherwise the link would seem slower than it is.
            seconds = max(0.0, seconds - expanded.seconds)
        if (size := size_on_link(reply)) >= _MIN_MEASURED_BYTES:
            with self._guard:
                self._speeds[peer] = self._speeds.get(peer, _Speed()).after(size, seconds / at_once)
        return reply


def _decompress(head: bytes, body: bytes) -> _Decompressed:
    """Decompress a reply, to at most its announced size. Raises DecodeError."""
    name, size, milliseconds = _HEADER.unpack(head) if len(head) == _HEADER.size else (b"", 0, 0)
    codec = _codecs().get(name.decode(errors="replace"))
    if codec is None or not HEADER.size <= size <= _MAX_REPLY_BYTES:
        raise DecodeError("a compressed reply has an unknown codec or an impossible size")
    decompressor = codec.decompressor()
    try:
        plain = decompressor.decompress(body, size)
    except codec.error as error:
        raise DecodeError(f"a compressed reply arrived damaged: {error}") from None
    if len(plain) != size or not decompressor.eof:
        raise DecodeError("a compressed reply does not have its announced size")
    _, first, count = HEADER.unpack_from(plain)
    reply = _Decompressed(split_frames(plain[HEADER.size :], first, count))
    reply.size, reply.seconds = len(body), milliseconds / 1000
    return reply
