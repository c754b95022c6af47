"""Records all inputs of a node in a file, the *journal*. With it, the node's behaviour can be replayed exactly.

Each input is recorded before the protocol code processes it. The journal also contains the sends that the network
refused and the answers of direct connections, with their times, because the node's decisions depend on them.

Recording must not slow the node down. So records are collected, and written when they reach 64 KiB, or when 10 ms have
passed since the previous write. So a single input is written at once, while hundreds of messages that arrive together
need only one system call. If the process is killed, almost nothing is lost. If the file cannot be written any more, the
node continues without a journal, logs this once, and counts it in ``statistics().failures["journal"]``.

A journal consists of two files. When the file ``path`` reaches half of the size limit, it is renamed to ``path.1``, and
replaces the older file with this name. A new file ``path`` begins with the complete state of the node, so it can be
replayed without the older file.
"""

from __future__ import annotations

import contextlib
import errno
import logging
import os
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from zyre.core.effects import DirectClosed, DirectReturned
from zyre.core.io_layer import Clock, DirectLinks, Links
from zyre.core.journal.checkpoint import freeze
from zyre.core.journal.journal import (
    VERSION_LINE,
    EventDigest,
    Kind,
    encode_answer,
    encode_block,
    encode_profile,
    encode_record,
    input_encoders,
)
from zyre.core.node import NodeMachine
from zyre.core.profile import NodeProfile
from zyre.engine.clock import now
from zyre.errors import InvalidConfig
from zyre.events import Event
from zyre.support.disk.busy_files import remove_file, replace_file
from zyre.support.disk.damage import give_up, resembles
from zyre.version import VERSION

__all__ = ["JOURNAL_LIMIT", "Recorder"]

#: Default size limit of both journal files together, in bytes. A node with ten idle peers records half a kilobyte per
#: second, so this is enough for more than a day.
JOURNAL_LIMIT: Final = 64 << 20
#: Smallest allowed size limit, in bytes. With less, the files would contain little more than the state of the node at
#: their beginning.
_MIN_LIMIT_BYTES: Final = 64 << 10
_BLOCK_SIZE: Final = 65536
_BLOCK_SECONDS: Final = 0.01

#: Without this flag, Windows writes each line feed as two bytes.
_BINARY: Final = getattr(os, "O_BINARY", 0)

_log = logging.getLogger("zyre")


class Recorder:
    """The journal of one node. All its methods must be called under the node's lock.

    Raises InvalidConfig if ``path`` cannot be written, or if it is the path of a file that is not a journal.
    """

    def __init__(
        self,
        path: str | os.PathLike[str],
        profile: NodeProfile,
        machine: NodeMachine,
        *,
        contents: bool = True,
        limit: int | None = None,
        clock: Callable[[], float] = now,
    ) -> None:
        limit = JOURNAL_LIMIT if limit is None else limit
        if not isinstance(limit, int) or limit < _MIN_LIMIT_BYTES:
            raise InvalidConfig(f"journal_limit is {limit!r}; give a number of bytes, at least {_MIN_LIMIT_BYTES}")
        self.path = os.path.abspath(os.fspath(path))
        self._profile = profile
        self._machine = machine
        self._contents = contents
        self._half = self._full = limit // 2
        self._read_clock = clock
        self._encoders = input_encoders(contents)
        self._digest = EventDigest(contents)
        self._buffer = bytearray()
        self._flushed_at = 0.0
        self._written = 0
        self._segment = 0
        self._now = clock()
        self._pinned: float | None = None
        self._file = -1
        self.calls = 0
        """Number of calls so far that could have been refused, such as ``send``. The journal identifies a refused call
        by its number.
        """
        for taken in (self.path, f"{self.path}.1"):
            _refuse_to_overwrite(taken)
        try:
            self._begin()
        except OSError as error:
            self._drop_file()
            raise InvalidConfig(f"the journal {self.path} cannot be written: {error.strerror}") from error

    # -- called by the node's driver -------------------------------------------------------------------------------

    def tap(self, now: float, what: str, arguments: tuple[object, ...]) -> None:
        """Record an input of the node, just before the protocol code processes it."""
        if self._file < 0:
            return
        self._now = now
        # Don't start a new journal file while the node has pending events or effects. They would end up in the
        # checkpoint (the node's saved state) with which the new file begins.
        if self._written > self._full and not (self._machine.events or self._machine.effects):
            self._write_or_give_up(self._rotate)
        try:
            kind, encode = self._encoders[what]
            payload = encode(arguments)
        except Exception as defect:
            self._give_up(f"a defect of zyre, please report it: {defect!r} in {what}")
            return
        self._append(kind, now, payload)
        if len(self._buffer) > _BLOCK_SIZE or now - self._flushed_at > _BLOCK_SECONDS:
            self._write_or_give_up(self._flush)

    def around_links(self, links: Links) -> Links:
        """Wrap the node's connections, so that refused sends are recorded."""
        return _WatchedLinks(links, self)

    def around_direct_links(self, direct_links: DirectLinks) -> DirectLinks:
        """Wrap the node's direct connections, so that their answers are recorded."""
        return _WatchedDirectLinks(direct_links, self)

    def around_clock(self, clock: Clock) -> Clock:
        """Wrap the node's clock. After a refused send, the wrapped clock returns the time that was recorded for it, so
        that a replay uses the same time.
        """
        return _PinnedClock(clock, self)

    def around_deliver(self, deliver: Callable[[list[Event]], None]) -> Callable[[list[Event]], None]:
        """Wrap ``deliver``, the function that gets the node's events, so that a checksum of the events is recorded."""

        def noted(events: list[Event]) -> None:
            if self._file >= 0:
                self._digest.add(events)
                self._append(Kind.EVENTS, self._now, self._digest.encode())
            deliver(events)

        return noted

    # -- records ---------------------------------------------------------------------------------------------------

    def note_refusal(self) -> None:
        """Record that the network has just refused a send, with the present time. The next call of the node's clock
        returns exactly this time.
        """
        self._pinned = now = self._read_clock()
        self._append(Kind.REFUSED, now, self.calls.to_bytes(8, "big"))

    def note_answer(self, number: int, messages: Sequence[Sequence[bytes]] = ()) -> None:
        """Record what a call to the node's direct connections has returned, so that a replay gets the same result.

        The present time is recorded, too, and the next call of the node's clock returns exactly this time.
        """
        self._pinned = now = self._read_clock()
        if self._file >= 0:
            self._append(Kind.ANSWER, now, encode_answer(number, messages, self._contents))

    def take_pinned(self) -> float | None:
        """After a refused send, return the time that was recorded for it, but only once. Otherwise return None, so that
        the node uses the current time.
        """
        pinned, self._pinned = self._pinned, None
        return pinned

    def _append(self, kind: Kind, now: float, payload: bytes) -> None:
        if self._file >= 0:
            self._buffer += encode_record(kind, now, payload)

    # -- the file --------------------------------------------------------------------------------------------------

    def _begin(self) -> None:
        """Begin a new file with a description of the node. Every file except the first one also gets the complete state
        of the node.
        """
        if os.path.exists(self.path):
            if os.path.getsize(self.path) > len(VERSION_LINE):
                replace_file(self.path, f"{self.path}.1")
            else:
                # Delete an empty journal, as a full disk can leave one. Renaming it would overwrite the useful older
                # file.
                remove_file(self.path)
        self._file = os.open(self.path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | _BINARY, 0o600)
        self._written = os.write(self._file, VERSION_LINE)
        about = encode_profile(
            self._profile,
            zyre=VERSION,
            recorded_at=datetime.now(UTC).isoformat(),
            segment=self._segment,
            contents=self._contents,
            calls=self.calls,
            events=[self._digest.count, self._digest.value],
        )
        self._append(Kind.PROFILE, self._now, about)
        if self._segment:
            self._append(Kind.CHECKPOINT, self._now, freeze(self._machine, contents=self._contents))
        self._flush()
        # The checkpoint alone can be larger than half of the size limit. Let the file grow to twice its initial size in
        # that case, or else every input would rotate the journal again.
        self._full = max(self._half, 2 * self._written)
        self._segment += 1

    def _rotate(self) -> None:
        self._flush()
        own = os.fstat(self._file)
        os.close(self._file)
        self._file = -1
        there = os.stat(self.path) if os.path.exists(self.path) else own
        if not os.path.samestat(own, there) and there.st_size > len(VERSION_LINE):
            raise FileExistsError(errno.EEXIST, "another node writes its journal to this file")
        try:
            self._begin()
        except Exception:
            self._drop_file()
            # The new file could not be started, and cannot be replayed without its checkpoint. Give the previous file
            # its name back.
            with contextlib.suppress(OSError):
                if os.path.samestat(own, os.stat(f"{self.path}.1")):
                    replace_file(f"{self.path}.1", self.path)
            raise

    def _flush(self) -> None:
        block = memoryview(encode_block(self._buffer))
        self._buffer.clear()
        self._flushed_at = self._now
        good, size = self._written, len(block)
        try:
            while block:
                block = block[os.write(self._file, block) :]
        except OSError:
            os.ftruncate(self._file, good)  # remove the incomplete block, so that the file can still be replayed
            raise
        self._written += size

    def _write_or_give_up(self, work: Callable[[], None]) -> None:
        """Write to the disk. If that fails, the journal ends, but the node continues."""
        try:
            work()
        except OSError as error:
            self._give_up(str(error))
        except Exception as defect:
            self._give_up(f"a defect of zyre, please report it: {defect!r}")

    def _give_up(self, why: str) -> None:
        self._drop_file()
        self._machine.counters.failures["journal"] += 1
        _log.warning(
            "the journal %s of the node %s ends here: %s; the node goes on", self.path, self._profile.name, why
        )

    def _drop_file(self) -> None:
        self._buffer.clear()
        if self._file >= 0:
            os.close(self._file)
            self._file = -1

    def close(self) -> None:
        """Complete and close the journal after the node has stopped. Further calls do nothing."""
        if self._file < 0:
            return
        self._append(Kind.END, self._read_clock(), b"")
        self._write_or_give_up(self._flush)
        self._drop_file()

    def abandon(self) -> None:
        """In a forked child process, drop all records that are not written yet. The parent process writes them."""
        self._drop_file()

    def __del__(self) -> None:
        if getattr(self, "_file", -1) >= 0:
            os.close(self._file)


class _WatchedLinks:
    """Passes calls on to the node's connections. Counts the calls that the network can refuse, and records the refused
    ones.
    """

    def __init__(self, links: Links, recorder: Recorder) -> None:
        self._links = links
        self._recorder = recorder

    def open_link(self, link: int, endpoint: str) -> bool:
        self._recorder.calls += 1
        return self._links.open_link(link, endpoint) or self._refused()

    def send(self, link: int, frames: Sequence[bytes]) -> bool:
        self._recorder.calls += 1
        return self._links.send(link, frames) or self._refused()

    def close_link(self, link: int, flush: bool) -> None:
        self._links.close_link(link, flush)

    def _refused(self) -> bool:
        self._recorder.note_refusal()
        return False


class _WatchedDirectLinks:
    """Forwards calls to the node's direct connections, and records their results. An offer of a direct connection
    contains secrets, so the journal records only whether an offer was made.
    """

    def __init__(self, direct_links: DirectLinks, recorder: Recorder) -> None:
        self._direct_links = direct_links
        self._recorder = recorder

    def offer(self, link: int) -> bytes:
        offer = self._direct_links.offer(link)
        self._recorder.note_answer(bool(offer))
        return offer

    def dial(self, link: int, offer: bytes) -> None:
        self._direct_links.dial(link, offer)

    def accept(self, link: int, acceptance: bytes) -> None:
        self._direct_links.accept(link, acceptance)

    def expect(self, link: int, records: int) -> None:
        self._direct_links.expect(link, records)

    def switch(self, link: int, frames: Sequence[bytes]) -> bool:
        self._recorder.calls += 1
        if self._direct_links.switch(link, frames):
            return True
        self._recorder.note_refusal()
        return False

    def read(self, link: int) -> None:
        self._direct_links.read(link)

    def check(self, link: int) -> None:
        self._direct_links.check(link)

    def close(self, link: int) -> DirectClosed:
        closed = self._direct_links.close(link)
        self._recorder.note_answer(closed.received)
        return closed

    def reclaim(self, link: int, received: int) -> DirectReturned:
        returned = self._direct_links.reclaim(link, received)
        self._recorder.note_answer(len(returned.messages), returned.messages)
        return returned


class _PinnedClock:
    """A clock with the current time, except once after each refused send: then it returns the time that was recorded
    for this send.
    """

    def __init__(self, clock: Clock, recorder: Recorder) -> None:
        self._clock = clock
        self._recorder = recorder

    def now(self) -> float:
        pinned = self._recorder.take_pinned()
        return self._clock.now() if pinned is None else pinned


def _refuse_to_overwrite(path: str) -> None:
    """Raise InvalidConfig if there is a file at ``path`` that is not a journal.

    An empty file, or one with only a part of a journal's first line, may be overwritten, because a full disk or a power
    failure can leave such a journal. A journal with a slightly damaged first line is renamed, and a new one begins.
    """
    if not os.path.lexists(path):
        return
    if os.path.isfile(path):
        with contextlib.suppress(OSError):
            with open(path, "rb") as file:
                begin = file.read(len(VERSION_LINE))
            if VERSION_LINE.startswith(begin):
                return
            if resembles(begin, VERSION_LINE):
                give_up(
                    Path(path), "its first line has changed", loss="it cannot be replayed", remedy="A new one begins"
                )
                return
    raise InvalidConfig(f"the journal would overwrite {path}, which is not a journal")
