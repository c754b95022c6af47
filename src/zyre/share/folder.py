"""``SharedFolder``: synchronizes a folder between all nodes that share it under the same name."""

from __future__ import annotations

import logging
import math
import os
import queue
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from zyre.core.peers.recent_peers import RecentPeers
from zyre.errors import CallError, DecodeError, InvalidConfig, NodeStopped
from zyre.files.names import forbids_characters
from zyre.files.service import FileNode, ServedFolder
from zyre.files.wire import CHANGED, Message
from zyre.services.runtime import service_of
from zyre.services.trust import require_flag
from zyre.share.changed_files import QUIET_PERIOD
from zyre.share.disk import Disk
from zyre.share.fetching import Fetcher
from zyre.share.folder_lock import FolderLock
from zyre.share.ignoring.ignored_files import Rules
from zyre.share.ignoring.upgrade import upgrade
from zyre.share.index import Index
from zyre.share.keeper import Keeper
from zyre.share.local_names import Places
from zyre.share.notices import Notices
from zyre.share.own_node import GROUP, Members
from zyre.share.programs.office_locks import OfficeLocks
from zyre.share.replica import Replica
from zyre.share.service import Shares
from zyre.share.subfolders import is_marker
from zyre.share.values import Change, Status
from zyre.share.versions import NOTHING, Version, best
from zyre.share.watching import Watcher
from zyre.share.wire import PIECE, ShareRequest, decode_page
from zyre.support.closing import Closing
from zyre.support.deadline import take_from
from zyre.support.disk.textfiles import user_path
from zyre.support.folders.marks import CONTROL, label
from zyre.support.signals import ShieldedLock
from zyre.valid_names import check_group

if TYPE_CHECKING:
    from zyre.files.play_server import PlayServer
    from zyre.identity import PeerId

__all__ = ["SharedFolder"]


_log = logging.getLogger("zyre")

#: Seconds between two scans of the folder: the first value if the operating system reports changes, otherwise the
#: second. The interval is at least ``_SCAN_PAUSE_FACTOR`` times the duration of the last scan, so that large folders
#: cost little CPU time.
_WATCHED_SCAN_INTERVAL: Final = 60.0
_SCAN_INTERVAL: Final = 2.0
_SCAN_PAUSE_FACTOR: Final = 20
#: While changes from peers are applied, each written file would trigger a scan, which would find half-done work and
#: slow it down. Scans therefore wait until that work is done, but for at most this many seconds.
_MAX_SCAN_DELAY: Final = 10.0
#: Seconds between two polls of each peer for its changes (anti-entropy). Normally a peer announces its changes at once,
#: so polling only matters if such a notice was lost.
_POLL_INTERVAL: Final = 30.0
#: Seconds that paired members get to connect, before the folder reports that only strangers are here.
_STRANGER_HINT_DELAY: Final = 1.5
#: Seconds between two attempts to replace a file that a program has open.
_BUSY_RETRY_DELAY: Final = 3.0
#: Seconds that a video player's read waits for a node that has the file, and seconds between two attempts.
_SOURCE_TIMEOUT: Final = 60.0
_SOURCE_RETRY_DELAY: Final = 0.5
#: Maximum number of changes that are kept until the program reads them. If there are more, the oldest are dropped.
_MAX_QUEUED_CHANGES: Final = 100_000

_DIRECTIONS: Final = {"both": (True, True), "send": (True, False), "receive": (False, True)}


class SharedFolder(Closing):
    """A folder that is the same on all nodes that share it under one name, as far as they can reach each other.

        with zyre.Node("laptop") as node, SharedFolder(node, "~/Pictures", "photos") as photos:
            for change in photos.changes():
                print(change.kind, change.path, "by", change.name)

    ``direction`` is ``"both"``, ``"send"`` or ``"receive"``. With ``"send"``, changes of other nodes do not arrive in
    this folder. With ``"receive"``, changes made in this folder are not sent, but undone. With ``keep_deleted``, files
    that are deleted on other nodes stay in this folder. Deleted and replaced files go into a ``zyre.files.Trash``.

    Only paired computers take part, and friends that are paired for ``name``. ``open=True`` lets every computer in the
    network read and change the folder of this name, until the node stops.

    Raises InvalidConfig, and UsageError if more than ``Limits.mesh`` other nodes share the folder. If that happens
    later, a warning is logged, and changes are not exchanged until there are fewer.
    """

    def __init__(
        self,
        node: FileNode,
        folder: str | os.PathLike[str],
        name: str,
        *,
        direction: str = "both",
        keep_deleted: bool = False,
        open: bool = False,
    ) -> None:
        if direction not in _DIRECTIONS:
            raise InvalidConfig(f"direction is 'both', 'send' or 'receive', not {direction!r}")
        if not isinstance(name, str) or not name.strip():
            raise InvalidConfig("a shared folder needs a name, the same on all nodes, such as 'photos'")
        require_flag(open)
        check_group(GROUP + name)
        self.name = name
        self.path = _checked(folder)
        self._changes: queue.Queue[Change | None] = queue.Queue(_MAX_QUEUED_CHANGES)
        self._shares = service_of(node, "share", Shares)
        if name in self._shares.folders:
            raise InvalidConfig(f"this node shares {self._shares.folders[name].path} as {name!r}: use another name")
        self._members = Members(node, name, self._on_join, self._on_stranger, self._on_end)
        self._files = node.files
        self._claim = FolderLock(self.path)
        try:
            self._keeper = self._make_keeper(node.name, direction, keep_deleted)
        except BaseException:
            self._claim.release()
            raise
        self._scan_wanted, self._work = threading.Event(), threading.Event()
        self._between_plans = threading.Event()
        self._between_plans.set()
        control, make_room = self.path / CONTROL, self._keeper.disk.trash.make_room
        self._fetcher = Fetcher(
            self._members, self._files.own_node, control, self._work.set, self._keeper.old, make_room
        )
        self._seen: RecentPeers[tuple[str, int, str]] = RecentPeers()
        """For each peer, the cursor up to which its changes were fetched: ``epoch`` and ``since`` of its last reply
        (see ``zyre.share.wire``). The third item is the digest that this node's own records had at that request.
        """
        self._notices = Notices(node.uuid, self._members, self._keeper, self._ask, self._work.set)
        sends, receives = _DIRECTIONS[direction]
        disk, present = self._keeper.disk, self._keeper.replica.present
        self._locks = OfficeLocks(disk, self._members, present, sends=sends, receives=receives)
        self._peers_with_updates: set[PeerId] = set()
        """Peers that may have changes for this folder."""
        self._half_pulled: set[PeerId] = set()
        """Peers that have sent some pages of their changes, but not the last one yet."""
        self._closed = threading.Event()
        self._release_guard = threading.Lock()
        self._closing_guard = ShieldedLock()
        self._released = threading.Event()
        self._is_released = False
        self._watcher = Watcher(self.path, self._scan_wanted.set)
        self._player: PlayServer | None = None
        self._threads = [
            threading.Thread(target=target, name="zyre-share", daemon=True) for target in (self._scan, self._exchange)
        ]
        try:
            self._shares.folders[name] = self
            self._files.folders[self._members.group] = ServedFolder(self._members.includes, self._serve_part)
            self._members.join(is_open=open)
            self._shares.other_versions.watch(self._members.group, f"the folder {name!r}")
            self._start_threads()
        except BaseException:  # also Ctrl-C: the caller gets no object that it could close
            self.close()
            raise

    def _start_threads(self) -> None:
        self._watcher.start()
        for thread in self._threads:
            thread.start()

    def _make_keeper(self, name: str, direction: str, keep_deleted: bool) -> Keeper:
        index = Index(self.path / CONTROL / "index")
        entries = index.load()
        sends, receives = _DIRECTIONS[direction]
        replica = Replica(index.writer, name, sends=sends, receives=receives, keeps_deleted=keep_deleted)
        windows = forbids_characters(self.path / CONTROL)
        places = Places(self.path, windows=windows, folds=_folds(self.path))
        disk = Disk(self.path, places, Rules(self.path), self.name)
        keeper = Keeper(disk, index, replica, self._put)
        try:
            label(self.path / CONTROL, self.name)
            upgrade(self.path)
            keeper.load(entries)
        except OSError as error:
            raise InvalidConfig(f"the folder {self.path} cannot be shared: {error}") from None
        return keeper

    # -- for programs ---------------------------------------------------------------------------------------------

    def __repr__(self) -> str:
        return f"<SharedFolder {self.name!r} at {self.path}>"

    def changes(self) -> Iterator[Change]:
        """Yield each change of a file, here and on other nodes, until the folder is closed."""
        while (change := take_from(self._changes, None)) is not None:
            yield change
        self._changes.put(None)

    def next(self, timeout: float | None = None) -> Change | None:
        """Return the next change. Returns None if there is none within ``timeout`` seconds, or if the folder is
        closed."""
        try:
            change = take_from(self._changes, timeout)
        except queue.Empty:
            return None
        if change is None:
            self._changes.put(None)
        return change

    @property
    def status(self) -> Status:
        """The current state of the folder."""
        keeper = self._keeper
        files = [file for path, file in keeper.replica.present.copy().items() if not is_marker(path)]
        coming, size = self._fetcher.left
        problems = dict(keeper.problems)
        if self._fetcher.paused:
            problems["."] = self._fetcher.paused
        return Status(
            len(files),
            sum(file.size for file in files),
            tuple(sorted(peer.name for peer in self._members.peers)),
            coming,
            size,
            tuple(keeper.lacking),
            problems,
            keeper.held,
            self._fetcher.received,
        )

    @property
    def system_files(self) -> tuple[str, ...]:
        """The files and folders here that are never shared because of their names, such as ``.DS_Store``."""
        return tuple(place for place in self._keeper.disk.system_files if not self._locks.has_document(place))

    def knows(self, path: str) -> bool:
        """Whether the shared folder has a file with this path, on this node or on another one."""
        return best(self._keeper.replica.records.get(path, NOTHING)) is not None

    def url(self, path: str) -> str:
        """Return a local HTTP address of a file, for a video player. It works while the file is still being fetched:
        the part that the player needs comes first. Raises InvalidConfig if the shared folder has no such file."""
        version = best(self._keeper.replica.records.get(path, NOTHING))
        if version is None:
            raise InvalidConfig(f"{self.name} has no file {path!r}")
        if self._player is None:
            from zyre.files.play_server import PlayServer  # imported here, because few programs need an HTTP server

            self._player = PlayServer()
        return self._player.url(_SharedFile(path, version, self._keeper, self._fetcher, self._closed))

    def confirm(self) -> None:
        """Confirm that the missing files were deleted on purpose. If most files vanish at once, sharing pauses until
        this call; see ``Status.held``. The files of a disk that is not mounted also count as deleted then."""
        self._keeper.confirmed = True
        self._scan_wanted.set()

    def scan(self) -> None:
        """Look for changed files now, without waiting for the next regular scan."""
        self._scan_wanted.set()

    def close(self) -> None:
        """Stop sharing. The files stay as they are."""
        self._on_end()
        with self._closing_guard:
            # If ``close`` is called twice, another folder may have been shared under this name in between. Don't remove
            # that one.
            is_first = self._shares.folders.get(self.name) is self
            if is_first:
                del self._shares.folders[self.name]
        if is_first:
            self._files.folders.pop(self._members.group, None)
            self._shares.other_versions.unwatch(self._members.group)
            self._members.close()
        self._watcher.close()
        for thread in self._threads:
            if thread.is_alive():
                thread.join(10.0)
        self._release()

    def _release(self) -> None:
        """Close all files, so that this or another program can share the folder."""
        with self._release_guard:
            if self._is_released:
                return
            self._is_released = True
            self._fetcher.close()
            self._locks.close()
            self._keeper.close()
            self._claim.release()
            self._released.set()
            if self._player is not None:
                self._player.close()

    def _await_release(self, timeout: float) -> None:
        """Wait until the threads of this folder have noticed the node's stop, and have called ``_release``."""
        # A log handler may have stopped the node from one of this folder's threads, which must not wait for itself.
        if threading.current_thread() not in self._threads:
            self._released.wait(timeout)

    # -- called by other threads ----------------------------------------------------------------------------------

    def _put(self, change: Change | None) -> None:
        while True:
            try:
                return self._changes.put_nowait(change)
            except queue.Full:  # the program does not read its changes
                try:
                    self._changes.get_nowait()
                except queue.Empty:
                    pass

    def _on_join(self, peer: PeerId) -> None:
        self._notices.on_join(peer)
        self._ask(peer)

    def _on_stranger(self) -> None:
        self._work.set()

    def _ask(self, peer: PeerId) -> None:
        self._peers_with_updates.add(peer)
        self._work.set()

    def _on_end(self) -> None:
        """Tell all threads to end, because the node or the sharing of this folder ends."""
        if not self._closed.is_set():
            self._closed.set()
            self._keeper.stop()
            self._scan_wanted.set()
            self._work.set()
            self._fetcher.stop()
            self._watcher.stop()
            self._put(None)

    def _serve(self, peer: PeerId, request: ShareRequest, rest: Sequence[bytes]) -> tuple[bytes, ...]:
        if request.do == "news":
            self._ask(peer)
            return ()
        if request.do == "locks":
            self._locks.on_announcement(peer, request.epoch, self._work.set)
            return ()
        if rest:
            self._notices.on_introduction(peer, rest)
        arrivals, reply = self._notices.arrivals, self._keeper.serve(request)
        if len(reply) < len(request.digests):
            self._notices.on_unserved(peer, arrivals)
        return reply

    def _serve_part(self, peer: PeerId, message: Message) -> tuple[bytes, ...]:
        arrivals, reply = self._notices.arrivals, self._keeper.serve_part(message)
        if reply == (CHANGED,):
            self._notices.on_unserved(peer, arrivals)
        return reply

    # -- threads --------------------------------------------------------------------------------------------------

    def _scan(self) -> None:
        """Look for changes in the folder until sharing ends. Runs in its own thread."""
        while not self._closed.is_set():
            self._between_plans.wait(_MAX_SCAN_DELAY)
            self._scan_wanted.clear()
            was_lost = self._keeper.lost
            is_moving = self._persist(self._keeper.scan)
            if was_lost and not self._keeper.lost:
                self._watcher.renew()
            took = self._keeper.scan_seconds
            self._work.set()
            if is_moving:
                self._closed.wait(max(QUIET_PERIOD, took))
                continue
            # Scan rarely only if the file system watcher would report every event that matters. It may miss a drive
            # that is connected again, and it never reports that a program has closed a locked file.
            may_scan_rarely = self._watcher.is_watching and not self._keeper.lost and not self._keeper.has_locked_files
            self._scan_wanted.wait(
                max(_WATCHED_SCAN_INTERVAL if may_scan_rarely else _SCAN_INTERVAL, _SCAN_PAUSE_FACTOR * took)
            )
            self._closed.wait(min(took, 10.0))

    def _persist[T](self, step: Callable[[], T]) -> T | None:
        """Call ``step``, and return its result. If it raises, wait two seconds and return None, so that an error does
        not end the calling thread.
        """
        try:
            return step()
        except NodeStopped:
            raise
        except OSError:  # the drive was disconnected, which the next scan notices
            self._closed.wait(_SCAN_INTERVAL)
        except Exception:
            _log.exception("an error in the shared folder %s", self.path)
            self._closed.wait(_SCAN_INTERVAL)
        return None

    def _exchange(self) -> None:
        """Fetch the changes of peers, and apply them to the folder, until sharing ends. Runs in its own thread."""
        # not 0, because the monotonic clock is near 0 after a boot, and the first poll must not wait
        polled = -math.inf
        naming_at = time.monotonic() + _STRANGER_HINT_DELAY
        try:
            while not self._closed.is_set():
                if time.monotonic() - polled > _POLL_INTERVAL:
                    polled = time.monotonic()
                    self._peers_with_updates.update(peer.uuid for peer in self._members.peers)
                self._work.clear()
                self._persist(self._turn)
                due_at = min(polled + _POLL_INTERVAL, self._notices.forwarding.due_at)
                if time.monotonic() < naming_at:
                    due_at = min(due_at, naming_at)
                else:
                    self._members.name_strangers()
                self._work.wait(
                    min(due_at - time.monotonic(), _BUSY_RETRY_DELAY if self._keeper.has_busy_files else _POLL_INTERVAL)
                )
        except NodeStopped:
            pass
        self._threads[0].join(10.0)
        self._release()  # the node may have been stopped without a call of ``close``

    def _turn(self) -> None:
        keeper, fetcher = self._keeper, self._fetcher
        if self._notices.take():
            keeper.retry()
            fetcher.retry()
        while self._peers_with_updates and not self._members.is_too_large():
            keeper.retry()
            fetcher.retry()
            self._pull(self._peers_with_updates.pop())
        self._half_pulled = set(filter(self._members.includes, self._half_pulled))
        keeper.is_outdated |= keeper.is_learning and not self._half_pulled
        keeper.is_learning = bool(self._half_pulled)
        # A scan has made more content available, so members that have asked us for content in vain must be notified.
        # The usual announcement isn't enough, because content can become available without a new version, for example
        # when a database gets its snapshot after a restart.
        if keeper.has_read_files:
            keeper.has_read_files = False
            self._notices.arrivals += 1
        ready, missing = fetcher.take()
        for digest in ready:
            keeper.supply(digest, fetcher.path(digest))
            self._notices.arrivals += 1
        for digest in missing:
            keeper.lack(digest)
        if missing or not keeper.is_waiting or (keeper.is_outdated and not ready):
            self._between_plans.clear()
            try:
                fetcher.want(keeper.plan())
            finally:
                self._between_plans.set()
        elif keeper.is_outdated:  # the last missing file of a git repository may have arrived, so plan again
            self._work.set()
        self._notices.send()
        if not keeper.lost:
            self._locks.update()
            keeper.disk.trash.sync_and_evict()

    def _pull(self, peer: PeerId) -> None:
        """Get the changes of a peer: the records of all files that have changed there since the last call."""
        while not self._closed.is_set() and self._members.includes(peer):
            epoch, since, before = self._seen.get(peer, ("", 0, ""))
            digest = self._keeper.replica.digest
            # Send the digest of our records with the first request, and whenever it has changed. If the peer has the
            # same digest, it skips all its records. Otherwise a new member would send back everything that it has just
            # fetched.
            request = ShareRequest("changes", self.name, epoch, since, () if since and digest == before else (digest,))
            try:
                frames = self._members.request(peer, request, _POLL_INTERVAL, *self._notices.introduction(peer))
                page = decode_page(frames[0]) if frames else None
            except CallError, DecodeError:
                return
            if page is None:
                return
            self._notices.on_page(peer, page)
            self._seen[peer] = page.epoch, page.since, digest
            (self._half_pulled.add if page.records else self._half_pulled.discard)(peer)
            if not page.records:
                return


class _SharedFile:
    """A file that a video player reads: from this disk, or from other nodes while it is still being fetched."""

    def __init__(self, path: str, version: Version, keeper: Keeper, fetcher: Fetcher, closed: threading.Event) -> None:
        self.name, self.size = path, version.size
        self._version, self._keeper, self._fetcher, self._closed = version, keeper, fetcher, closed

    def read(self, offset: int) -> bytes:
        """Return the bytes from ``offset`` up to the end of the piece (960 KiB) that contains this offset.

        If no connected node has the file, wait until one has: its only source may be restarting, and must then scan its
        files before it can serve them. Raises OSError after a minute, or when sharing ends.
        """
        number, begin = divmod(offset, PIECE)
        deadline = time.monotonic() + _SOURCE_TIMEOUT
        while True:
            try:
                data = self._keeper.read(self._version.digest, number * PIECE)
                data = data or self._fetcher.read(self._version, number)
            except NodeStopped:
                break
            if data:
                return data[begin:]
            if time.monotonic() > deadline or self._closed.wait(_SOURCE_RETRY_DELAY):
                break
        raise OSError(f"no node here has {self.name}")


def _checked(folder: str | os.PathLike[str]) -> Path:
    """Return the absolute path of a folder to share, and create its control folder (``.zyre-share``). Raises
    InvalidConfig if the folder does not exist or cannot be written."""
    if not os.fspath(folder):
        raise InvalidConfig("the folder to share has an empty path: write '.' to share the current folder")
    path = Path(user_path(folder)).absolute()
    if not path.is_dir():
        missing = "is a file" if path.exists() else "does not exist; create it first, or connect its drive"
        raise InvalidConfig(f"the folder {path} {missing}")
    try:
        (path / CONTROL).mkdir(exist_ok=True)
        probe = path / CONTROL / "probe"
        probe.write_bytes(b"")
        probe.unlink()
    except OSError as error:
        raise InvalidConfig(
            f"the folder {path} cannot be shared, because it is not writable: {error.strerror}"
        ) from None
    return path


def _folds(path: Path) -> bool:
    """Whether the disk treats ``File`` and ``file`` as one name."""
    return (path / CONTROL.upper()).exists()
