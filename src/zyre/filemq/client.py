"""The client's side of FILEMQ as a state machine, without sockets, clock and disk.

``receive`` processes a message of the server, and ``tick`` is called every second. Both return effects, such as
``Write``: ``Subscriber`` performs them with a real socket and folder.
"""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
from zyre.filemq.server import DIGEST_HEADER, DIGEST_OPTION, MARKS_HEADER, MODES_HEADER, ORIGIN_HEADER, VOLUME_HEADER
from zyre.filemq.wire import (
    HUGZ,
    HUGZ_OK,
    ICANHAZ_OK,
    MAX_FRAME_BYTES,
    MAX_KEY_BYTES,
    OHAI,
    OHAI_OK,
    Cheezburger,
    Icanhaz,
    Message,
    Nom,
    Refusal,
    decode,
)
from zyre.support.disk.modes import decode_modes

__all__ = ["Client", "Complete", "Connect", "Delete", "Disconnect", "Discard", "Effect", "Say", "Write"]

#: The credit: the number of bytes that the server may send before it needs the client's permission for more. It is
#: renewed when half of it is used. The C server hangs if the credit is too small for the next part of a file, so this
#: value is practically unlimited. A slow disk still slows down the server, because the queue of the socket fills up.
_CREDIT_BYTES: Final = 10**12
#: A subscription lists the files that the client already has, so that the server can skip them. This is the size limit
#: of that list. Files that don't fit are sent again.
_MAX_CACHE_BYTES: Final = MAX_FRAME_BYTES - 4096
#: Number of bytes that each file takes in the list of files in a subscription, in addition to its name.
_CACHE_ENTRY_BYTES: Final = 45
#: Seconds of silence after which the client sends a heartbeat to the server.
_HEARTBEAT_INTERVAL: Final = 1.0
#: Seconds of silence after which the client opens a new connection.
_IDLE_TIMEOUT: Final = 20.0
#: Retry delays in seconds after the server has refused the client: the first one, which doubles each time, and the
#: longest.
_FIRST_RETRY_DELAY: Final = 1.0
_MAX_RETRY_DELAY: Final = 30.0
#: If a file could not be written to the disk, the client asks for it again after this number of seconds.
_WRITE_RETRY_DELAY: Final = 10.0
#: Maximum length of a file's MARKS header, which identifies the folders that the file was copied from. It is limited
#: because we store it on disk.
_MAX_MARKS_CHARS: Final = 10_000


class Connect(NamedTuple):
    """Open a new connection."""


class Disconnect(NamedTuple):
    """Close the connection."""


class Say(NamedTuple):
    """Send a message."""

    message: Message


class Write(NamedTuple):
    """Write a part of the file that is being received. If ``offset`` is 0, begin a new file."""

    name: str
    offset: int
    data: bytes
    modes: tuple[int, ...] = ()


class Complete(NamedTuple):
    """A received file is complete: rename it from its temporary name to ``name``."""

    name: str
    digest: str
    marks: tuple[tuple[str, str], ...] = ()
    origin: str = ""
    modes: tuple[int, ...] = ()


class Discard(NamedTuple):
    """Delete a partly received file, because it is damaged or its other parts were lost. ``why`` is the reason for the
    user. It is empty if the server will soon send the file again."""

    name: str
    why: str


class Delete(NamedTuple):
    """Delete a file, because the server has deleted it."""

    name: str
    origin: str = ""


Effect: TypeAlias = Connect | Disconnect | Say | Write | Complete | Discard | Delete


@dataclass(slots=True)
class _Arriving:
    name: str
    modes: tuple[int, ...]
    offset: int = 0
    sha1: Any = field(default_factory=hashlib.sha1)


def _origin(headers: Mapping[str, str], endpoint: str) -> str:
    """Return one or two identifiers of the published folder, separated by a space. If two results share an identifier,
    they refer to the same folder.

    The first identifier depends on the server's host name, which changes with each new container. The second depends on
    the server's disk instead. Cloned computers have identical disks, so it also includes the server's ``endpoint``.
    """
    origin = headers.get(ORIGIN_HEADER, "")[:MAX_KEY_BYTES]  # limit the length, because we store it on disk
    if origin and (volume := headers.get(VOLUME_HEADER)):
        origin += " " + hashlib.sha256(ascii((volume, endpoint)).encode()).hexdigest()[:16]
    return origin


class Client:
    """The state machine of a subscription to all files below ``path``. ``digests`` has the SHA-1 hashes of the files
    that the client has. The caller keeps it up to date. ``endpoint`` is that of the server."""

    def __init__(self, path: str, digests: Mapping[str, str], endpoint: str = "") -> None:
        self.counters: Counter[str] = Counter()
        self.problem = ""
        """The reason why there is no connection, for the user; empty if there is one."""
        self.is_subscribed = False
        self._path = path.rstrip("/") + "/"
        self._digests = digests
        self._endpoint = endpoint
        self._is_open = False
        self._connect_at = 0.0
        self._delay = 0.0
        self._last_seen = 0.0
        self._asked = 0.0
        self._credit = 0
        self._sequence = -1
        """Largest sequence number that the server has sent on this connection."""
        self._arriving: _Arriving | None = None
        self._skipped = ""
        """Name of the latest file that could not be received, because a part was lost or could not be written. Its
        remaining parts are ignored."""
        self._retry_at: float | None = None

    # -- the connection ----------------------------------------------------------------------------------------------

    def tick(self, now: float) -> list[Effect]:
        """Connect if there is no connection, send heartbeats, and disconnect from a silent server. To be called every
        second."""
        if not self._is_open:
            if now < self._connect_at:
                return []
            self._is_open = True
            self._last_seen = self._asked = now
            return [Connect(), Say(OHAI)]
        if now - self._last_seen > _IDLE_TIMEOUT:
            return self._disconnect("the server does not answer", now)
        if self._retry_at is not None and now >= self._retry_at and self.is_subscribed:
            self._retry_at = None
            return [Say(self._subscription())]
        if self.is_subscribed and now - max(self._last_seen, self._asked) > _HEARTBEAT_INTERVAL:
            self._asked = now
            return [Say(HUGZ)]
        return []

    def _disconnect(self, why: str, now: float) -> list[Effect]:
        self._connect_at = now
        self._is_open = self.is_subscribed = False
        self.problem = why
        self.counters["disconnects"] += 1
        return [*self._drop(""), Disconnect()]

    def _on_refusal(self, reason: str, now: float) -> list[Effect]:
        """Called when the server refuses this client. Disconnect, and connect again after a delay, which grows with
        each refusal. If the server had accepted the client before, it has only restarted, and there is no delay."""
        self._delay = 0.0 if self.is_subscribed else min(max(2 * self._delay, _FIRST_RETRY_DELAY), _MAX_RETRY_DELAY)
        return self._disconnect(f"the server refused: {reason or 'no reason given'}", now + self._delay)

    def receive(self, frame: bytes, now: float) -> list[Effect]:
        """Process a message of the server."""
        if not self._is_open:
            return []
        try:
            message = decode(frame)
        except DecodeError:
            self.counters["malformed"] += 1
            return []
        self._last_seen = now
        if isinstance(message, Cheezburger):
            return self._on_part(message)
        if message == OHAI_OK:
            self._credit, self._sequence = _CREDIT_BYTES, -1
            return [Say(self._subscription()), Say(Nom(_CREDIT_BYTES))]
        if message == ICANHAZ_OK:
            self.is_subscribed, self.problem = True, ""
        elif message == HUGZ:
            return [Say(HUGZ_OK)]
        elif isinstance(message, Refusal):
            return self._on_refusal(message.reason, now)
        return []

    def _subscription(self) -> Icanhaz:
        cache: dict[str, str] = {}
        left = _MAX_CACHE_BYTES
        for name, digest in self._digests.items():
            size = len((self._path + name).encode())
            left -= size + _CACHE_ENTRY_BYTES
            if size <= MAX_KEY_BYTES and left > 0:
                cache[self._path + name] = digest
        return Icanhaz(self._path, {"RESYNC": "1", DIGEST_OPTION: "1"}, cache)

    # -- files -------------------------------------------------------------------------------------------------------

    def _on_part(self, part: Cheezburger) -> list[Effect]:
        effects = self._take_credit(len(part.chunk))
        if not part.filename.startswith(self._path):
            self.counters["not subscribed"] += 1
            return effects
        name = part.filename.removeprefix(self._path)
        if self._is_stale(part, name):
            self.counters["stale"] += 1
            return effects
        if part.deleted:
            return [
                *effects,
                *self._drop("its end did not arrive"),
                Delete(name, _origin(part.headers, self._endpoint)),
            ]
        if part.offset == 0:
            effects += self._drop("its end did not arrive")
            self._arriving, self._skipped = _Arriving(name, decode_modes(part.headers.get(MODES_HEADER))), ""
        arriving = self._arriving
        if arriving is None or arriving.name != name or arriving.offset != part.offset:
            return effects + self._on_gap(name)
        if part.chunk:
            arriving.sha1.update(part.chunk)
            arriving.offset += len(part.chunk)
            effects.append(Write(name, part.offset, part.chunk, arriving.modes))
        if part.eof or not part.chunk:
            effects.append(self._end(arriving, part.headers))
        return effects

    def _is_stale(self, part: Cheezburger, name: str) -> bool:
        """Whether a part of a file must be ignored, because the C server has sent it by mistake. If a file vanishes
        before that server sends it, the server repeats its last message with the name of the vanished file."""
        before, self._sequence = self._sequence, max(self._sequence, part.sequence)
        is_arriving = self._arriving is not None and self._arriving.name == name
        return not part.chunk and part.sequence <= before and not is_arriving

    def _take_credit(self, size: int) -> list[Effect]:
        self._credit -= size
        if self._credit > _CREDIT_BYTES // 2:
            return []
        self._credit += _CREDIT_BYTES // 2
        return [Say(Nom(_CREDIT_BYTES // 2))]

    def _on_gap(self, name: str) -> list[Effect]:
        """Called when a part of a file does not continue the previous one: a part was lost, because the C server drops
        parts when its queue is full. The rest of the file is ignored."""
        self.counters["gaps"] += 1
        effects = self._drop("a part of it was lost")
        if not effects and name != self._skipped:
            effects = [Discard(name, "a part of it was lost")]
        self._skipped = name
        return effects

    def _drop(self, why: str) -> list[Effect]:
        arriving, self._arriving = self._arriving, None
        return [Discard(arriving.name, why)] if arriving else []

    def _end(self, arriving: _Arriving, headers: Mapping[str, str]) -> Effect:
        self._arriving, expected = None, headers.get(DIGEST_HEADER)
        digest = arriving.sha1.hexdigest().upper()
        if expected is None or expected == digest:
            self.counters["files"] += 1
            marks = self._marks(headers.get(MARKS_HEADER, "[]"))
            return Complete(arriving.name, digest, marks, _origin(headers, self._endpoint), arriving.modes)
        self._skipped = arriving.name
        return Discard(arriving.name, "it arrived damaged" if expected else "")

    def _marks(self, header: str) -> tuple[tuple[str, str], ...]:
        """Parse a file's MARKS header, which lets us detect files that are copies of our own folder; see
        ``zyre.support.folders.marks``. Returns pairs of a marker and the folder that has it. Only folders below the
        subscribed path are returned, relative to that path."""
        try:
            marks = [(str(mark), str(place)) for mark, place in json.loads(header[:_MAX_MARKS_CHARS])]
        except ValueError, TypeError, RecursionError:
            return ()
        return tuple((mark, place.removeprefix(self._path)) for mark, place in marks if place.startswith(self._path))

    def skip(self, name: str) -> None:
        """Ignore the remaining parts of a file."""
        self._arriving, self._skipped = None, name

    def on_write_failed(self, name: str, now: float) -> None:
        """Ignore the remaining parts of a file that cannot be written to the disk, and ask for the file later."""
        self.counters["failed writes"] += 1
        self.skip(name)
        self._retry_at = now + _WRITE_RETRY_DELAY
