"""Fetches the file contents that a shared folder lacks, from any node that has them.

Contents arrive in temporary files, which ``Keeper`` then moves into the folder. One request fetches many small files. A
large file is fetched in pieces of 960 KiB, in order, and is resumed after an interruption. Small and large files have
separate threads, so that a film does not delay photos.

Contents are addressed by their digests, which deduplicates the transfer: files with equal content are fetched once.
"""

from __future__ import annotations

import errno
import logging
import os
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from zyre.errors import CallError, DecodeError, NodeStopped, RequestTimeout
from zyre.files.landing import sync_disk, write_small
from zyre.files.outside_changes import Disturbed, WriteDetector
from zyre.files.partial import open_part
from zyre.files.window import MAX_REQUESTS_IN_FLIGHT
from zyre.identity import PeerId
from zyre.share.fetching_pieces import PieceFetcher
from zyre.share.own_node import Members
from zyre.share.patching import Patcher
from zyre.share.versions import Version, mode_of
from zyre.share.wire import PIECE, SMALL_FILE_BYTES, ShareRequest, digest_of, piece_digest
from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.free_space import disk_space
from zyre.support.disk.holes import write_at, write_sparse
from zyre.support.disk.modes import NO_LIMIT
from zyre.support.disk.syncing import sync

if TYPE_CHECKING:
    from zyre.files.own_node import OwnNode

__all__ = ["Fetcher"]


#: Maximum number of small files that one request asks for, and their largest total size in bytes.
_MAX_REQUEST_FILES: Final = 256
_MAX_REQUEST_BYTES: Final = PIECE
#: If a reply contains fewer small files than this, each of them is synced to the disk by itself. Otherwise, one sync of
#: the whole disk is faster.
_MIN_FILES_FOR_DISK_SYNC: Final = 8
#: A partly received file is synced to the disk after this many pieces.
_MAX_UNSYNCED_PIECES: Final = 64
#: Timeout of a request in seconds, and the time within which a reply counts as fast. Requests for small files adapt to
#: the link: after a timeout they ask for half as many bytes, and after a fast reply for twice as many.
_REQUEST_TIMEOUT: Final = 30.0
_FAST_REPLY_SECONDS: Final = 4.0
#: Seconds between two attempts to write while the disk is full.
_DISK_RETRY_DELAY: Final = 2.0
#: A large file is fetched only if this many bytes stay free, so that the folder's index can still be written. On a
#: small disk, the reserve is at most a tenth of its size.
_RESERVED_BYTES: Final = 16 << 20
_FULL: Final = "the disk is full"

_log = logging.getLogger("zyre")


class _Dropped(Exception):
    """Raised to end a transfer, because the file is not needed any more or sharing was stopped."""


class _Unwanted(_Dropped):
    """Raised to end a transfer that has waited for space on the disk, because the file is not needed any more."""


class Fetcher:
    """Fetches the contents of files from peers, and writes them to temporary files in ``folder``.

    ``on_result`` is called when a content has arrived, or when no peer has it; see ``take``.

    ``old(digest, offset, length)`` reads from the local file that the content ``digest`` will replace, so that
    unchanged parts need not be fetched. ``make_room(size)`` frees disk space by evicting files from the folder's trash.
    """

    def __init__(
        self,
        members: Members,
        files: OwnNode,
        folder: Path,
        on_result: Callable[[], object],
        old: Callable[[str, int, int], bytes | None],
        make_room: Callable[..., object] = lambda size, is_full=False: None,
    ) -> None:
        self._shrink_trash = make_room
        self._members, self._folder, self._on_result, self._old = members, folder, on_result, old
        self._remote = PieceFetcher(members, files)
        self._changed = threading.Condition()
        self._wanted: dict[str, Version] = {}
        self._busy: set[str] = set()
        self._ready: dict[str, None] = {}
        self._missing: set[str] = set()
        self._retries = 0
        """Number of calls of ``retry``."""
        self._request_bytes = _MAX_REQUEST_BYTES
        self._is_unsynced = False
        """Whether some of the received files in ``_ready`` must still be synced to the disk."""
        self._threads: list[threading.Thread] = []
        self._closed = False
        self._arrived: dict[str, int] = {}
        """For each unfinished large file, by its digest, the number of pieces that have arrived."""
        self._sources: set[PeerId] = set()
        """Peers that have sent pieces of the large file that is being fetched. They are asked first."""
        self.received = 0
        """Bytes received from peers."""
        self.paused = ""
        """The reason why nothing can be fetched now, such as a full disk; otherwise empty."""

    def want(self, versions: Iterable[Version]) -> None:
        """Set which contents to fetch. If a large file is being fetched and is not among them, its transfer stops."""
        with self._changed:
            self._wanted = {version.digest: version for version in versions if version.digest not in self._ready}
            if self._wanted and not self._threads and not self._closed:
                for work in (self._fetch_small, self._fetch_small, self._fetch_large):
                    self._threads.append(threading.Thread(target=self._run, args=(work,), name="zyre-share"))
                for thread in self._threads:
                    thread.daemon = True
                    thread.start()
            self._changed.notify_all()

    def take(self) -> tuple[list[str], set[str]]:
        """Return the digests of the contents that have arrived since the last call, and of those that no peer has.
        Raises OSError if the disk is gone."""
        with self._changed:
            ready, is_unsynced, self._is_unsynced = list(self._ready), self._is_unsynced, False
        if is_unsynced:  # one sync of the whole disk is faster than one for each file
            sync_disk(self._folder)
        with self._changed:
            for digest in ready:
                self._ready.pop(digest, None)
            missing, self._missing = self._missing, set()
            for digest in (*ready, *missing):
                self._wanted.pop(digest, None)
            return ready, missing

    def retry(self) -> None:
        """Ask again for the contents that no peer had, because a peer has announced updates.

        If a request is in flight, its reply may predate those updates. ``_end`` notices that by the counter
        ``_retries``, and then does not mark the contents as missing.
        """
        with self._changed:
            self._retries += 1
            self._missing.clear()
            self._changed.notify_all()

    def path(self, digest: str) -> Path:
        """Return the path of the temporary file for a received content."""
        return self._folder / f"{digest}.part"

    @property
    def left(self) -> tuple[int, int]:
        """Number of contents that still have to arrive, and the bytes that are missing."""
        with self._changed:
            sizes = [version.size for digest, version in self._wanted.items() if digest not in self._ready]
            return len(sizes), max(0, sum(sizes) - PIECE * sum(self._arrived.values()))

    def stop(self) -> None:
        """Tell all threads to end. Partly received files stay, so that their transfer can continue later."""
        with self._changed:
            self._closed = True
            self._changed.notify_all()
        self._remote.close()

    def close(self) -> None:
        """Tell all threads to end, and wait for them."""
        self.stop()
        for thread in self._threads:
            thread.join(5.0)

    # -- threads --------------------------------------------------------------------------------------------------

    def _run(self, work: Callable[[], None]) -> None:
        try:
            while not self._closed:
                work()
        except NodeStopped, _Dropped:
            pass

    def _choose(self, suits: Callable[[Version], bool], most: int) -> tuple[list[Version], int]:
        """Wait until there is something to fetch, and reserve up to ``most`` contents for which ``suits`` returns True.

        Returns their versions, and the current value of ``_retries``, which the caller passes to ``_end``.
        """
        with self._changed:
            while not self._closed:
                chosen: list[Version] = []
                size = 0
                taken = self._busy | self._ready.keys() | self._missing
                for digest, version in self._wanted.items():
                    if digest not in taken and suits(version):
                        size += version.size
                        if chosen and (len(chosen) == most or size > self._request_bytes):
                            break
                        chosen.append(version)
                if chosen:
                    self._busy.update(version.digest for version in chosen)
                    return chosen, self._retries
                self._changed.wait()
            raise _Dropped

    def _end(self, chosen: list[Version], retries: int, ready: set[str], missing: set[str]) -> None:
        with self._changed:
            self._busy.difference_update(version.digest for version in chosen)
            self._ready |= {version.digest: None for version in chosen if version.digest in ready}
            if retries == self._retries:
                self._missing |= missing
        self._on_result()

    def _write(self, write: Callable[[], None], version: Version | None = None) -> None:
        """Call ``write``, which writes to the disk. While the disk is full, try again every two seconds, unless
        ``version`` is not wanted any more."""
        while True:
            try:
                write()
            except OSError as error:
                if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                    raise
                self._shrink_trash(SMALL_FILE_BYTES, is_full=True)
                self._wait_for_disk(_FULL, version)
            else:
                # The write has succeeded, so stop reporting a full disk. Leave any other reason for the pause in place:
                # it comes from a large file that still waits for free space.
                if self.paused == _FULL:
                    self.paused = ""
                return

    def _wait_for_free_space(self, version: Version, size: int) -> None:
        """Wait until ``size`` more bytes of a large file fit on the disk."""
        while not self._fits_on_disk(size):
            self._wait_for_disk(f"{_FULL}: the next file needs {size:,} bytes", version)
        self.paused = ""

    def _fits_on_disk(self, size: int) -> bool:
        """Evict files from the trash if necessary, and return whether ``size`` more bytes fit on the disk. If the disk
        does not report its free space, they are assumed to fit.
        """
        if (disk := disk_space(self._folder)) is None:
            return True
        needed = size + min(_RESERVED_BYTES, disk.total // 10)
        self._shrink_trash(needed)
        disk = disk_space(self._folder)
        return disk is None or needed <= disk.free

    def _wait_for_disk(self, why: str, version: Version | None) -> None:
        """Wait before the next attempt to write. Raises _Dropped if ``version`` is not wanted any more."""
        self.paused = why

        def is_over() -> bool:
            return self._closed or (version is not None and version.digest not in self._wanted)

        with self._changed:
            if self._changed.wait_for(is_over, _DISK_RETRY_DELAY):
                raise _Dropped if self._closed else _Unwanted

    def _wait_for_drive(self) -> None:
        """Wait before the next attempt, because the drive was disconnected."""
        with self._changed:
            self._changed.wait_for(lambda: self._closed, _DISK_RETRY_DELAY)

    # -- small files ----------------------------------------------------------------------------------------------

    def _fetch_small(self) -> None:
        chosen, retries = self._choose(lambda version: version.size <= SMALL_FILE_BYTES, _MAX_REQUEST_FILES)
        missing = {version.digest for version in chosen}
        ready: set[str] = set()
        can_shrink, has_timed_out = self._request_bytes > SMALL_FILE_BYTES, False
        try:
            for peer in self._members.peers:
                contents = self._request_small(
                    peer.uuid, [version.digest for version in chosen if version.digest in missing]
                )
                if contents is None:
                    has_timed_out = True
                    continue
                self._write(partial(self._save, contents, {version.digest: version for version in chosen}))
                ready |= contents.keys()
                missing -= contents.keys()
                if not missing:
                    break
            # A peer that has not replied in time may have the files after all. Retry with smaller requests, instead of
            # reporting the files as missing.
            if has_timed_out and can_shrink:
                missing = set()
        except OSError:
            missing = set()
            self._wait_for_drive()
        finally:
            self._end(chosen, retries, ready, missing)

    def _request_small(self, peer: PeerId, digests: list[str]) -> dict[str, bytes] | None:
        """Ask one peer for small files. Returns the contents that it has, by their digests, or None after a timeout."""
        began = time.monotonic()
        try:
            frames = self._members.request(
                peer, ShareRequest("small", self._members.name, digests=tuple(digests)), _REQUEST_TIMEOUT
            )
        except RequestTimeout:
            self._request_bytes = max(SMALL_FILE_BYTES, self._request_bytes // 2)
            return None
        except CallError, DecodeError:
            return {}
        if time.monotonic() - began < _FAST_REPLY_SECONDS:
            self._request_bytes = min(_MAX_REQUEST_BYTES, 2 * self._request_bytes)
        wanted = set(digests)
        contents = {piece_digest(frame).hex(): frame for frame in frames}
        self.received += sum(map(len, frames))
        return {digest: frame for digest, frame in contents.items() if digest in wanted}

    def _save(self, contents: dict[str, bytes], versions: dict[str, Version]) -> None:
        is_few = len(contents) < _MIN_FILES_FOR_DISK_SYNC
        for digest, data in contents.items():
            part, version = f"{self._folder}{os.sep}{digest}.part", versions[digest]
            write_small(part, data, version.mtime_ns, is_single=is_few, limit=mode_of(version) or NO_LIMIT)
        if not is_few:
            with self._changed:
                self._is_unsynced = True

    # -- large files ----------------------------------------------------------------------------------------------

    def _fetch_large(self) -> None:
        chosen, retries = self._choose(lambda version: version.size > SMALL_FILE_BYTES, 1)
        (version,) = chosen
        self._sources.clear()
        is_here = is_interrupted = False
        try:
            is_here = self._assemble(version)
        except _Unwanted:
            self._discard_pieces(version)
        except _Dropped:
            if self._closed:
                raise
            self._arrived.pop(version.digest, None)
        # Another program has modified the partly received file. Retry, keeping the pieces before the modified one.
        except Disturbed as reason:
            _log.warning("%s: the rest is fetched again", reason)
            is_interrupted = True
        except OSError:
            is_interrupted = True
            self._wait_for_drive()
        finally:
            digest = {version.digest}
            self._end(chosen, retries, digest if is_here else set(), set() if is_here or is_interrupted else digest)

    def _discard_pieces(self, version: Version) -> None:
        """Free space on the full disk by deleting the received pieces of a file that is not wanted any more."""
        self.paused = ""
        self._arrived.pop(version.digest, None)
        for path in (self.path(version.digest), self._folder / f"{version.digest}.pieces"):
            path.unlink(missing_ok=True)

    def _assemble(self, version: Version) -> bool:
        """Fetch the missing pieces of a large file. Returns False if no peer has one of the pieces, or if the complete
        file has a wrong digest."""
        path, journal = self.path(version.digest), self._folder / f"{version.digest}.pieces"
        count = -(-version.size // PIECE)
        digests = self._resume(path, journal)[:count]
        self._wait_for_free_space(version, version.size - len(digests) * PIECE)
        syncing: Future[None] | None = None
        with (
            open_part(path, mode_of(version) or NO_LIMIT) as file,
            open_part(journal) as notes,
            ThreadPoolExecutor(1, "zyre-share") as background,
        ):
            # Cut off everything after the verified pieces. Zeros are skipped when writing, so old data would otherwise
            # remain in their place.
            file.truncate(len(digests) * PIECE)
            write_detector = WriteDetector(file)

            def write(offset: int, data: bytes) -> None:
                with write_detector.writing():
                    write_sparse(file, offset, data)
                    # extend the file if the piece ends with zeros, which were skipped
                    file.truncate(offset + len(data))

            for digest, data in self._pieces(version, range(len(digests), count)):
                if not data:
                    return False
                self._write(partial(write, len(digests) * PIECE, data), version)
                self._write(partial(write_at, notes, len(digests) * 32, digest), version)
                digests.append(digest)
                self._arrived[version.digest] = len(digests)
                if len(digests) % _MAX_UNSYNCED_PIECES == 0:  # sync in the background, while further pieces arrive
                    if syncing is not None:
                        syncing.result()
                    syncing = background.submit(sync, file.fileno())
            with write_detector.writing():
                file.truncate(version.size)
            sync(file.fileno())
            write_detector.check()
        remove_file(journal)
        self._arrived.pop(version.digest, None)
        if digest_of(digests) == version.digest:
            return True
        # The digest of the whole file is wrong, so a peer has sent wrong data. Delete the file, so that the next
        # attempt starts from scratch.
        path.unlink(missing_ok=True)
        return False

    def _resume(self, path: Path, journal: Path) -> list[bytes]:
        """Return the digests of the pieces that had arrived when a transfer was interrupted.

        ``journal`` is the file with these digests. Each piece is compared with its digest: a power failure may have
        lost it, and the disk or another program may have changed it.
        """
        digests: list[bytes] = []
        try:
            notes = journal.read_bytes()
            with open(path, "rb") as file:
                while data := file.read(PIECE):
                    if self._closed:
                        raise _Dropped
                    begin = 32 * len(digests)
                    if len(data) < PIECE or piece_digest(data) != notes[begin : begin + 32]:
                        break
                    digests.append(notes[begin : begin + 32])
        except OSError:  # nothing had arrived
            pass
        return digests

    def _pieces(self, version: Version, numbers: Iterable[int]) -> Iterator[tuple[bytes, bytes]]:
        """Yield the digest and the data of each piece, in order. Later pieces are fetched ahead in other threads."""
        waiting: deque[Future[tuple[bytes, bytes]]] = deque()
        is_update = self._old(version.digest, 0, 1) is not None
        patcher = Patcher(partial(self._read_old, version), version.size)
        source: PeerId | None = None
        digests: tuple[bytes, ...] = ()
        begin = 0
        with ThreadPoolExecutor(MAX_REQUESTS_IN_FLIGHT, "zyre-share") as pool:
            try:
                for number in numbers:
                    if is_update and number >= begin + len(digests):
                        digests, source = self._try_peers(partial(self._list, version, number)) or ((), None)
                        begin = number
                        is_update = bool(digests)
                    known = digests[number - begin] if is_update else b""
                    waiting.append(pool.submit(self._next_piece, version, number, known, patcher, source))
                    if len(waiting) > MAX_REQUESTS_IN_FLIGHT:
                        yield waiting.popleft().result()
                while waiting:
                    yield waiting.popleft().result()
            finally:
                for future in waiting:
                    future.cancel()

    def _list(self, version: Version, number: int, peer: PeerId) -> tuple[tuple[bytes, ...], PeerId] | None:
        """Ask a peer for the digests of a file's pieces, from piece ``number`` on. Returns them together with the
        peer, or None if it lacks the file."""
        request = ShareRequest("digests", self._members.name, since=number, digests=(version.digest,))
        digests = self._members.request(peer, request, _REQUEST_TIMEOUT)
        return (digests, peer) if digests else None

    def _require_wanted(self, version: Version) -> None:
        if self._closed or version.digest not in self._wanted:
            raise _Dropped

    def _read_old(self, version: Version, offset: int, length: int) -> bytes:
        self._require_wanted(version)
        return self._old(version.digest, offset, length) or b""

    def _next_piece(
        self, version: Version, number: int, known: bytes, patcher: Patcher, source: PeerId | None
    ) -> tuple[bytes, bytes]:
        self._require_wanted(version)
        data = patcher.find(number, known) if known else None
        if not data and source is not None and patcher.is_worth_trying(number) and not self._remote.is_fast(source):
            data = self._patch(version, number, known, patcher, source)
        return (known, data) if data else self._fetch_piece(version, number)

    def _patch(self, version: Version, number: int, known: bytes, patcher: Patcher, source: PeerId) -> bytes | None:
        """Fetch only the changed bytes of a piece. Returns None if all of it must be fetched."""

        def fetch(offset: int, length: int) -> bytes:
            data = self._remote.read(source, version, offset, length)
            self.received += len(data)
            return data

        request = ShareRequest("chunks", self._members.name, since=number, digests=(version.digest,))
        try:
            return patcher.patch(
                number, known, b"".join(self._members.request(source, request, _REQUEST_TIMEOUT)), fetch
            )
        except CallError, DecodeError, LookupError:
            return None

    def read(self, version: Version, number: int) -> bytes:
        """Return a piece of a file that is still being fetched, because a video player waits for it. If the piece is
        missing, it is fetched before all others. The result is empty if no peer has the piece. Raises NodeStopped."""
        if number < self._arrived.get(version.digest, 0):
            try:
                with open(self.path(version.digest), "rb") as file:
                    file.seek(number * PIECE)
                    return file.read(PIECE)
            except FileNotFoundError:  # the file has just been completed and moved into the folder
                pass
        return self._fetch_piece(version, number)[1]

    def _fetch_piece(self, version: Version, number: int) -> tuple[bytes, bytes]:
        """Fetch a piece from any peer that has it. Returns its digest and its data. Both are empty if no peer has the
        piece."""
        digest, data = self._try_peers(partial(self._remote.fetch, version=version, number=number)) or (b"", b"")
        self.received += len(data)
        return digest, data

    def _try_peers[T](self, request: Callable[[PeerId], T | None]) -> T | None:
        """Call ``request``, which sends a request about a large file, for one peer after the other, until one has the
        file. Returns its reply, or None if no peer has the file. Peers that have already sent pieces of the file come
        first."""
        for peer in sorted(self._members.peers, key=lambda peer: peer.uuid not in self._sources):
            try:
                reply = request(peer.uuid)
            except CallError:
                continue
            if reply:
                self._sources.add(peer.uuid)
                return reply
            self._sources.discard(peer.uuid)
        return None
