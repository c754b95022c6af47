"""Streams a live camera with sound. The source is either ffmpeg or the camera of a phone that has the page open.

Viewers use HTTP long polling: each request names the last picture that the viewer has, and gets the newest one. So a
slow phone sees fewer pictures, but never old ones. All requests go to the page's own port, so the stream works wherever
the page does.

The stream consists of *pieces*. A piece is four zero bytes, followed by a JPEG or by 16-bit samples at 16 kHz. If the
camera has a secret, the piece is encrypted with ChaCha20 (RFC 8439), and preceded by its random nonce of 12 bytes. The
secret is part of the link, and pages never send it.

A delayed piece does not show that the camera still works, so viewers need the age of each piece. The response header
``Zyre-Taken`` gives the seconds from the arrival of the request to the recording of the newest piece, which may be
negative. From that, a viewer computes the age without a common clock.

The alarm for noise and for a missing picture runs in the page; see alarm-rules.js.
"""

from __future__ import annotations

import asyncio
import logging
import os
import sys
import time
from collections import deque
from itertools import count
from typing import Final, NamedTuple

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms
from starlette.responses import Response

from zyre.errors import InvalidConfig
from zyre.state.shared import blind
from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.web.access.new_links import new_key
from zyre.web.files.media.ffmpeg import MISSING, has_ffmpeg
from zyre.web.pages.camera.source import Source, default_webcam, inputs_of
from zyre.web.site.page import Caller, Obstacle, Page, Refusal, Surroundings

__all__ = ["start"]

_TITLE: Final = "zyre camera 1"
#: Length of the secret in characters. That gives 99 bits, which are needed because recorded traffic can be attacked
#: offline for any length of time.
_SECRET_CHARS: Final = 20
#: Seconds for which a viewer's request waits for the next piece before it gets an empty response.
_LONG_POLL_TIMEOUT: Final = 2.0
#: Seconds between two checks for a new piece while a request waits.
_PIECE_POLL_INTERVAL: Final = 0.015
#: Seconds by which we delay each request of a hidden page, which needs pictures only for its alarm.
_HIDDEN_PAGE_DELAY: Final = 0.4
#: Pieces that are older than this many seconds are not sent. A picture must be live, and late sound would delay all the
#: sound after it.
_MAX_PIECE_AGE: Final = {"picture": 2.0, "sound": 0.6}
#: If no picture has arrived for this many seconds, the camera counts as stopped, and another phone may take over.
_PICTURE_TIMEOUT: Final = 5.0

_SOURCE_FAILS: Final = Obstacle("The camera sends no picture.", "Check its cable or its address.")
_PHONE_STOPPED: Final = Obstacle("The phone that was the camera has stopped.", "Unlock it, and open the page there.")
_DEVICE: Final = '--format dshow "video=NAME"' if sys.platform == "win32" else "/dev/video0"

_log = logging.getLogger("zyre")


def start(page: Page, source: str = "", format: str = "") -> None:
    """Stream ``source``, which is an input for ffmpeg.

    If there is no ``source`` and the page is served without a home page, the computer's webcam is used. If that does
    not apply either, a phone can be the camera. Raises InvalidConfig.
    """
    page.keep_private()
    if source and not has_ffmpeg():
        raise InvalidConfig(f"the camera cannot be read: {MISSING}")
    may_appear = source.startswith(("/dev/video", "/dev/v4l/"))  # at boot, a USB camera may appear after we start
    if source and not format and ":" not in source and not may_appear and not os.path.exists(source):
        raise InvalidConfig(
            f"there is no camera {source!r}; give a device such as {_DEVICE}, an address such as rtsp://..., or a "
            "file. Other sources of ffmpeg need --format, as in '--format lavfi testsrc'"
        )
    secret = _secret(page) if page.surroundings.is_direct and not page.surroundings.is_encrypted else ""
    page.link_end = secret and f".{secret}"
    camera = _Camera(page, secret)
    page.on_end(camera.close)
    if source:
        camera.open(source, format)
    camera.check()
    page.call(camera.next)
    page.call(camera.put)
    page.status, page.obstacle = camera.status, camera.obstacle
    page.every(1, camera.check)


def _no_camera(surroundings: Surroundings) -> Obstacle:
    """Return the reason why the computer has no camera, with advice for the host on how to get one."""
    phone = "add --encrypt, so that a phone can be the camera."
    if surroundings.is_encrypted:
        phone = 'tap "Be the camera" on the phone that stays in the room.'
    if not surroundings.is_direct:
        return Obstacle("No camera yet.", f"Name one with --camera, or {phone}", is_hint=surroundings.is_encrypted)
    if not has_ffmpeg():
        return Obstacle("No camera yet: the computer lacks ffmpeg.", f"Install it to use a webcam, or {phone}")
    return Obstacle("No camera yet: no webcam was found.", f"Plug one in, name a source such as rtsp://..., or {phone}")


def _secret(page: Page) -> str:
    """Return the secret that encrypts the stream. It is stored, and replaced when the key in the link changes. Raises
    OSError."""
    # After a run with --for, the usual link returns, and needs its secret again.
    path = page.data / ("timed.secret" if page.surroundings.is_timed else "camera.secret")
    key = ascii(page.surroundings.key)
    loss = "the camera has a new link, and the old one shows no picture"
    secret, _, former = (read_or_give_up(path, _TITLE, loss=loss, remedy="Scan the new code") or "").partition(" ")
    if former == key:
        return secret
    write_checked(path, _TITLE, f"{(secret := new_key(_SECRET_CHARS))} {key}")
    return secret


class _Piece(NamedTuple):
    """A picture or a chunk of sound. Its times are those of ``time.monotonic``."""

    number: int
    data: bytes
    arrived_at: float
    taken_at: float


def _answer(pieces: list[_Piece], asked_at: float) -> Response:
    body = b"".join(piece.number.to_bytes(4) + len(piece.data).to_bytes(4) + piece.data for piece in pieces)
    headers = {"Cache-Control": "no-store"}
    if pieces:
        headers["Zyre-Taken"] = f"{pieces[-1].taken_at - asked_at:.3f}"
    return Response(body, media_type="application/octet-stream", headers=headers)


class _Camera:
    """Buffers the latest picture and the latest chunks of sound for the viewers."""

    def __init__(self, page: Page, secret: str) -> None:
        self._key = secret.encode().ljust(32, b"\0") if secret else b""
        self._page, self._problem, self._sender = page, "", ""
        self._source: Source | None = None
        self._pieces: dict[str, deque[_Piece]] = {
            "picture": deque(maxlen=1),
            "sound": deque(maxlen=64),
        }
        self._numbers = count(1)

    def open(self, source: str, format: str) -> None:
        """Start to read a source of ffmpeg."""
        self._source = Source(inputs_of(source, format), self.on_data, self.on_problem)

    def close(self) -> None:
        """Stop ffmpeg."""
        if self._source:
            self._source.close()

    def check(self) -> None:
        """Restart a stalled ffmpeg, or open a webcam that was just plugged in. Then write the camera's status to the
        shared state. Call this every second."""
        if self._source:
            self._source.check()
        elif self._page.surroundings.is_direct and not self._sender:
            source, format = default_webcam()
            if source and has_ffmpeg():
                self.open(source, format)
        obstacle, state = self.obstacle(), blind(self._page.state)
        problem = obstacle.sentence if obstacle else ""
        facts = {"hasSource": bool(self._source), "hasSecret": bool(self._key), "problem": problem}
        if any(state.get(name) != value for name, value in facts.items()):
            state.update(facts)

    def obstacle(self) -> Obstacle | None:
        """Return the reason why there is no picture. Returns None if there is one, or if the source is still
        starting."""
        if self._age() < _PICTURE_TIMEOUT:
            return None
        if self._source:
            return _SOURCE_FAILS if self._problem or self._pieces["picture"] else None
        return _PHONE_STOPPED if self._sender else _no_camera(self._page.surroundings)

    def _age(self) -> float:
        pictures = tuple(self._pieces["picture"])
        return time.monotonic() - pictures[0].arrived_at if pictures else float("inf")

    def status(self) -> str:
        """Return whether there is a live picture."""
        return "camera is live" if self._age() < _PICTURE_TIMEOUT else "camera has no picture" if self._source else ""

    def on_data(self, kind: str, data: bytes) -> None:
        """Add a piece from ffmpeg."""
        piece = bytes(4) + data
        if self._key:
            nonce = os.urandom(12)
            piece = nonce + Cipher(algorithms.ChaCha20(self._key, bytes(4) + nonce), None).encryptor().update(piece)
        if kind == "picture":
            self._problem = ""
        now = time.monotonic()
        self._pieces[kind].append(_Piece(next(self._numbers), piece, now, now))

    def on_problem(self, problem: str) -> None:
        """Log why there is no picture. Further problems are not logged until a picture has arrived."""
        if not self._problem:
            self._problem = problem
            _log.warning("the camera has no picture, and is tried again: %s", problem)

    async def put(self, guest: Caller, kind: str, body: bytes, taken: float = 0.0) -> float:
        """Accept a piece from the phone that is the camera. If there is a secret, the phone has encrypted the piece.

        ``taken`` is the time of the recording on this computer's clock. The call returns the present time on that
        clock, so that the phone can compute ``taken`` for its next piece.
        """
        if self._source or (guest.uuid != self._sender and self._age() < _PICTURE_TIMEOUT):
            raise Refusal("Another device is the camera.", code="camera-taken")
        now = time.monotonic()
        if kind in self._pieces:
            self._sender = guest.uuid
            self._pieces[kind].append(_Piece(next(self._numbers), body, now, min(taken or now, now)))
        return now

    async def next(self, guest: Caller, kind: str, last: int, slowly: bool = False) -> Response:
        """Wait for pieces with a number above ``last``, and return them. In the response, each piece is preceded by its
        number and its size, which take four bytes each."""
        asked_at = time.monotonic()
        if slowly:
            await asyncio.sleep(_HIDDEN_PAGE_DELAY)
        end = time.monotonic() + _LONG_POLL_TIMEOUT
        while True:
            pieces, now = tuple(self._pieces.get(kind, ())), time.monotonic()
            # A number above our newest one dates from before a restart of this program, so it is ignored.
            last = last if pieces and last <= pieces[-1].number else 0
            fresh = [piece for piece in pieces if piece.number > last and now - piece.arrived_at < _MAX_PIECE_AGE[kind]]
            if fresh or now > end:
                return _answer(fresh, asked_at)
            await asyncio.sleep(_PIECE_POLL_INTERVAL)
