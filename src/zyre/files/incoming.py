"""Receives the files of one accepted offer: requests their contents, checks them, and writes them to the disk."""

from __future__ import annotations

import errno
import logging
import os
import shutil
import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple, TypeVar

from zyre.errors import (
    CallError,
    DecodeError,
    NodeStopped,
    NoSuchService,
    PeerGone,
    RequestTimeout,
    ServiceBusy,
    ServiceError,
)
from zyre.files.checksums import digest, is_intact, with_zeros
from zyre.files.comparing import PresentFile, read_or_nothing
from zyre.files.data_connection import DataConnections
from zyre.files.landing import Landing, is_here
from zyre.files.names import Places, allows, forbids_characters, numbered
from zyre.files.other_receivers import Neighbors
from zyre.files.outside_changes import Disturbed
from zyre.files.own_node import OwnNode
from zyre.files.packs import MOST_IN_PACK, InPieces, PackedFiles, SmallFile, is_small
from zyre.files.partial import PartialFile, is_in_use, remove_forgotten
from zyre.files.pieces import PIECE, Pieces
from zyre.files.trash.trash_bin import TrashBin
from zyre.files.values import Ended, Offer, Tracked, summary
from zyre.files.window import MOST_AT_ONCE, Window
from zyre.files.wire import CHANGED, ENDED, PAGE, Entry, Message, decode_entries, decode_share
from zyre.identity import PeerId
from zyre.support.disk.drives import DriveFolder
from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.support.system.wide_hash import wide_hash

if TYPE_CHECKING:
    from zyre.files.film import Film

__all__ = ["Incoming"]

T = TypeVar("T")

#: Seconds to wait for a reply, before the request is sent again. Slow links get more.
_TIMEOUT: Final = 30.0
#: If the sender cannot be reached for this time in seconds, the transfer fails.
_PATIENCE: Final = 3600.0
#: Seconds until this receiver asks again for the last missing pieces, while the sender is still sending them to other
#: receivers. Later, it can get them from those receivers.
_SWARM_WAIT: Final = 0.05
#: Number of pieces that a receiver fetches at the same time from the sender and from others.
_SWARM_AT_ONCE: Final = 4
#: After each change of a file, the receiver asks for a new list of files. From the list with this number on, it fetches
#: all files from the sender alone. So a file that changes again and again does not hold up the other small files in its
#: pack.
_ALONE_FROM: Final = 2
#: Seconds between two attempts to write while the disk is full, or while another program writes the same file.
_DISK_RETRY: Final = 2.0
#: While a new transfer waits for the end of earlier transfers of the same files, it checks at this interval in seconds
#: whether their sender is still connected.
_LOOK: Final = 0.2
#: If their sender is gone, earlier transfers are cancelled. Each may take this number of seconds to finish its last
#: write, for example on a slow USB drive.
_CLOSING: Final = 60.0
#: Bytes that stay free on the disk for other programs, or 1 % of the disk if that is more. On small disks, such as a
#: memory card or a tmpfs, the limit is at most a tenth of the disk.
_KEEP_FREE: Final = 100 << 20
#: Errors that mean that the disk is full.
_FULL: Final = (errno.ENOSPC, errno.EDQUOT)
#: Whether a file of the sender's list is here: with the right content; perhaps, because one with its size and time is
#: here; no; or never, because its name is not allowed.
_HERE, _SIMILAR, _MISSING, _REFUSED = "here", "similar", "missing", "refused"

_log = logging.getLogger("zyre")


class _Skipped(Exception):
    """Raised if a file cannot arrive, for example because the disk of the sender is damaged. The other files are still
    fetched."""


class _Changed(_Skipped):
    """Raised if a file has changed at the sender since the list of files was made."""


class _Job(NamedTuple):
    """What one request to the sender fetches or compares: a piece of a large file, or several whole small files."""

    first: int
    entries: tuple[Entry, ...]
    paths: tuple[str, ...] = ()
    """The paths at which this node writes the small files."""
    file: InPieces | None = None
    piece: int = 0
    present: PresentFile | None = None
    """The large file to compare."""
    is_present: bool = False
    """Whether the small files are here, and are only compared."""

    @property
    def name(self) -> str:
        """The name of the first file."""
        return self.entries[0].name


class Incoming(Tracked):
    """A transfer of files to this node."""

    def __init__(
        self,
        own_node: OwnNode,
        offer: Offer,
        folder: Path,
        keep_free: int | None = None,
        former: Collection[Incoming] = (),
        drive: DriveFolder | None = None,
    ) -> None:
        super().__init__(offer.size)
        self.offer = offer
        self.folder = folder
        self._landed: dict[str, str] = {}
        """The paths of complete files. If this transfer has written a file, the value is its former hidden name."""
        self._own_node = own_node
        self._guard = threading.Lock()
        self._jobs_guard = threading.Lock()
        self._have = 0
        self._status, self._why = "running", ""
        self._end: tuple[str, str] | None = None
        """How the transfer ended, and why. A late reply to a video player does not change it."""
        self._cancelled = threading.Event()
        self._cancelled_by = "cancelled by the receiver"
        self._look = 0
        self._heard = time.monotonic()
        """Time of the last reply of the sender, or of the first attempt to reach it since then."""
        can_split = not offer.is_shared and not own_node.is_near(offer.peer)
        self._window = Window(time.monotonic(), own_node.has_messages, can_split=can_split)
        self._window.distance.pieces = offer.size // PIECE
        self._keep_free = keep_free
        self._drive = DriveFolder(folder) if drive is None else drive
        self._landing = Landing(folder, self._landed, self._refuse)
        self._places = Places(folder)
        self._open: set[InPieces] = set()
        self._outdated: dict[Path, PartialFile] = {}
        """The pieces of files that have changed at the sender, by the paths of the files."""
        self._differing: set[Entry] = set()
        """Files that are not here, although there is one with the same size and time."""
        self._is_comparing = False
        """Whether files that were here before are being compared with the originals."""
        self._skipped: dict[InPieces | str, _Skipped] = {}
        """Files that cannot arrive, and the reasons. The keys of small files, and of files that could not be created,
        are their names."""
        self._occupied: list[tuple[Path, Entry]] = []
        """Files that another program receives into the same folder."""
        self._files: dict[tuple[int, int], InPieces] = {}
        """Files of which other receivers can request pieces from this node. The key has the number of the sender's list
        of files, which is made again when a file has changed, and the number of the file in this list."""
        self._news: dict[int, list[int]] = {}
        """For each file, by its number, the ranges of pieces that have arrived but were not reported to the sender
        yet."""
        self._connections = DataConnections(own_node, offer.transfer)
        self._neighbors = Neighbors(own_node, offer.transfer, self._connections)
        self._alone = not offer.is_shared
        self._waits = threading.Lock()
        """While the sender has no piece for this receiver, the threads wait before they ask again. This lock lets only
        one of them wait and ask at a time."""
        self.received = 0
        """Bytes received from the sender and from other receivers."""
        own_node.spawn(lambda: self._run(former))

    def _state(self) -> tuple[int, str, str, bool]:
        return self._have, *(self._end or (self._status, self._why)), self._end is not None

    @property
    def paths(self) -> list[Path]:
        """The files that are complete."""
        return list(map(Path, self._landed))

    def cancel(self) -> None:
        """Cancel the transfer. Complete files stay in the folder. If the same files are sent again, the incomplete ones
        are continued."""
        self._cancelled.set()

    def cancel_for_sender(self, why: str) -> None:
        self._cancelled_by = why
        self._cancelled.set()

    def close_connections(self) -> None:
        """Stop waiting for data, because this node was stopped."""
        self._connections.close()

    def play(self, name: str = "") -> Film:
        """Return a file with a local HTTP ``url``, with which a video player can play it while it is still being
        received. The part that the player needs is fetched first. Without ``name``, the largest file is chosen. Raises
        InvalidConfig."""
        from zyre.files.film import Film  # imported here, because few programs need an HTTP server

        return Film(self, name)

    # -- the whole transfer ---------------------------------------------------------------------------------------

    def may_write_the_files_of(self, offer: Offer) -> bool:
        """Whether this transfer and that of another offer may write to the same hidden files, because both contain the
        same file."""
        mine = self.offer
        is_common = not set(mine.names).isdisjoint(offer.names)
        return is_common and (mine.name == offer.name or mine.size == offer.size)

    def _let_finish(self, former: Collection[Incoming]) -> None:
        """Wait for the end of earlier transfers that may write the same files. Cancel those from a sender that is not
        connected any more, because it was restarted."""
        for one in former:
            while not one.wait(_LOOK):
                if self._cancelled.is_set():
                    raise Ended("cancelled", self._cancelled_by)
                if self._own_node.peers.get(one.offer.peer) is None:
                    one.cancel_for_sender("the sender was restarted, and sends the files again")
                    one.close_connections()
                    one.wait(_CLOSING)
                    break

    def _run(self, former: Collection[Incoming]) -> None:
        try:
            self._let_finish(former)
            TrashBin(self.folder).rest()
            while not self._pull_when_possible():
                self._look += 1  # a file has changed: use the sender's new list, and skip files that have arrived
                self._alone |= self._look >= _ALONE_FROM
            status, why = "done", ""
        except Ended as end:
            status, why = end.status, end.why
        except NodeStopped:
            status, why = "gone", "this node was stopped"
        except Exception as error:  # also after an invalid reply: otherwise the transfer would never end
            status, why = "failed", str(error)
        self._connections.close()
        for outdated in self._outdated.values():
            with suppress(OSError):
                outdated.discard()
        self.tell_end(status, why)
        self._end = status, why
        self._notify()
        for folder in {str(self.folder), *map(os.path.dirname, self._landed)}:
            remove_forgotten(folder)

    def tell_end(self, status: str, why: str) -> None:
        """Tell the sender how the transfer has ended. If it cannot be reached now, it offers the files again later, and
        this is called again."""
        with suppress(CallError, NodeStopped):
            self._own_node.request(self.offer.peer, Message("end", self.offer.transfer, status=status, why=why), 5.0)

    def _pull_when_possible(self) -> bool:
        """Call ``_pull``. If the folder cannot be written, for example because its drive was taken out, wait until it
        can, and continue."""
        while True:
            try:
                self._drive.make()
                self._places = Places(self.folder, windows=forbids_characters(self.folder))
                return self._pull()
            except FileExistsError as error:
                raise Ended("failed", f"{self.folder} is no folder any more") from error
            except OSError as error:
                why = error.strerror or str(error)
            self._landing = Landing(self.folder, self._landed, self._refuse)  # compare what has arrived: it may be lost
            self._pause_and_tell(f"{self._own_node.name} cannot write into {self.folder}: {why}")

    def _refuse(self, entry: Entry, error: OSError) -> None:
        """Note that the disk refuses a file, so that all others still arrive. Raises the error if the disk is full or
        the whole folder cannot be written."""
        if error.errno in _FULL or not (self._drive.is_here and allows(self.folder / f".zyre-{os.getpid()}")):
            raise error
        why = f"{self._own_node.name} cannot write {entry.name}: {reason_of(error)}"
        self._skip(entry.name, _Skipped(why))

    def _pull(self) -> bool:
        """Fetch all files that have not arrived. Returns False if some of them have changed at the sender since the
        list of files was made."""
        self._have = 0
        self._skipped.clear()
        self._occupied.clear()
        self._is_comparing = self._landing.is_disturbed = False
        jobs = self._jobs()
        ends: list[BaseException] = []

        def work() -> None:
            try:
                while not ends:
                    with self._jobs_guard:
                        job = next(jobs, None)
                    if job is None:
                        break
                    try:
                        self._fetch(job)
                    except _Skipped as reason:
                        self._skip(job.file or job.name, reason)
                    except OSError as error:
                        self._refuse(job.entries[0], error)
                        self._skip(job.file or job.name, self._skipped[job.name])
            except BaseException as error:  # raised again below, in the thread that has started this one
                ends.append(error)

        at_once = MOST_AT_ONCE if self._alone else _SWARM_AT_ONCE
        workers = [threading.Thread(target=work, name="zyre-files", daemon=True) for _ in range(at_once)]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.join()
        try:
            self._write(self._landing.flush)
        finally:
            rest = [file for file in self._open if not file.is_whole]
            while self._open:
                with suppress(OSError):  # the disk is full: what was not noted will be received again
                    self._open.pop().close()
        if ends:
            raise ends[0]
        outdated = [file for file, reason in self._skipped.items() if isinstance(reason, _Changed)]
        for file in outdated:
            if isinstance(file, PartialFile):
                self._outdated[file.path] = file
                if not file.stored:
                    file.discard()
        if outdated:
            return False
        # Now it is known which of the present files have to be fetched, and which files another program has changed.
        if self._is_comparing or self._landing.is_disturbed:
            return self._pull()
        if rest and not self._alone:  # no other receiver has the last pieces: get them from the sender
            self._alone = True
            return self._pull()
        if self._occupied:
            for path, entry in self._occupied:  # afterwards, the file is complete, or this transfer can continue it
                self._let_other_program_finish(path, entry)
            return self._pull()
        if self._skipped:
            names = {one if isinstance(one, str) else one.entry.name: str(why) for one, why in self._skipped.items()}
            LeftOut("not received").update(names)
            raise Ended("failed", summary(map(str, self._skipped.values())))
        return True

    def _let_other_program_finish(self, path: Path, entry: Entry) -> None:
        """Wait while another program receives a file into the same folder."""
        while is_in_use(path, entry):
            self._pause_and_tell(
                f"{self._own_node.name} waits for another program, which receives {entry.name} into the same folder"
            )

    def _skip(self, file: InPieces | str, reason: _Skipped) -> None:
        if not isinstance(self._skipped.get(file), _Changed):  # keep _Changed: it leads to a new list of files
            self._skipped[file] = reason

    # -- what to ask for ------------------------------------------------------------------------------------------

    def _jobs(self) -> Iterator[_Job]:
        """Yield the requests for all files that have not arrived yet, in the order of the sender's list. Also create
        the folders and links in this list."""
        pack: list[Entry] = []
        paths: list[str] = []
        shared: dict[int, SmallFile] = {}
        begin = packed = count = 0
        is_present = False
        for number, entry in enumerate(self._entries()):
            count = number + 1
            path, state = self._look_for(entry)
            if is_small(entry) and not self._alone and path:
                shared[number] = SmallFile(entry, path, state == _HERE)
            small = is_small(entry) and (state == _SIMILAR or (state == _MISSING and self._alone))
            is_full = len(pack) == MOST_IN_PACK or packed + entry.size > PIECE
            if pack and (not small or is_full or is_present != (state == _SIMILAR)):
                yield _Job(begin, tuple(pack), tuple(paths), is_present=is_present)
                pack, paths = [], []
            if small:
                begin, packed = (begin, packed + entry.size) if pack else (number, entry.size)
                is_present = state == _SIMILAR
                self._is_comparing |= is_present
                pack.append(entry)
                paths.append(path)
            elif state == _HERE:
                self._count(entry.size if self._alone or not is_small(entry) else 0)
            elif state == _SIMILAR:
                self._is_comparing = True
                present = PresentFile(path, entry)
                for piece in range(Pieces(entry.size).count):
                    yield _Job(number, (entry,), (path,), piece=piece, present=present)
            elif state == _MISSING and not is_small(entry):
                yield from self._create(number, path, entry)
        if pack:
            yield _Job(begin, tuple(pack), tuple(paths), is_present=is_present)
        if shared and not self._is_comparing:
            files = PackedFiles(shared, self._landing)
            yield from self._requests_for(count, files, files.entry.size - files.pieces.bytes)

    def _look_for(self, entry: Entry) -> tuple[str, str]:
        """Return the path for a file, and whether it is here. The path is empty if the name is not allowed."""
        try:
            path, about = (self._places.find(entry.name), None) if entry.link else self._places.look(entry.name)
        except DecodeError as error:
            self._skip(entry.name, _Skipped(str(error)))
            return "", _REFUSED
        if wide_hash(entry) in self._landing.arrived:
            return path, _HERE
        if entry.size < 0 or entry.link or entry in self._differing or not is_here(path, about, entry):
            return path, _MISSING
        if entry.size:
            return path, _SIMILAR
        self._settle(path, entry, is_equal=True)
        return path, _HERE

    def _settle(self, path: str, entry: Entry, *, is_equal: bool) -> None:
        """Note whether the file at ``path``, which was here before, equals the original."""
        if is_equal:
            self._landed.setdefault(path, "")
            self._landing.arrived.add(wide_hash(entry))
        else:
            self._differing.add(entry)

    def _create(self, number: int, path: str, entry: Entry) -> Iterator[_Job]:
        """Create a folder, a link, or a large file, for which the requests are yielded."""
        try:
            if entry.link:
                self._link(path, entry)
                return
            if entry.size < 0:
                self._write(partial(self._places.make_folder, entry.name))
                return
            outdated = self._outdated.pop(Path(path), None)
            if outdated is not None:
                outdated.leave_to(entry)
            file = self._write(partial(PartialFile, Path(path), entry))
        except OSError as error:
            if error.errno == errno.EBUSY:
                self._occupied.append((Path(path), entry))
            else:
                self._refuse(entry, error)
            return
        yield from self._requests_for(number, file, entry.size - file.occupied)

    def _link(self, path: str, entry: Entry) -> None:
        """Create a symbolic link. If its name is taken, a number is added. Raises DecodeError if the link leads out of
        the folder that was sent."""
        target = os.path.normpath(os.path.join(os.path.dirname(entry.name), entry.link))
        if os.path.isabs(entry.link) or target.split(os.sep)[0] != entry.name.split("/")[0]:
            raise DecodeError(f"the link {entry.name!r} leads out of the folder that was sent")
        link = entry.link.replace("/", os.sep)  # Windows follows no link with "/"
        for name in numbered(path):
            with suppress(FileExistsError):
                os.symlink(link, name)
                self._landed[name] = ""
                return
            if os.path.islink(name) and os.readlink(name) == link:
                return

    def _entries(self) -> Iterator[Entry]:
        first = 0
        while True:
            page = decode_entries(self._ask_sender(Message("list", self.offer.transfer, first=first, proof=1))[0])
            yield from page
            first += len(page)
            if len(page) < PAGE:
                return

    def _requests_for(self, number: int, file: InPieces, size: int) -> Iterator[_Job]:
        """Wait until the disk has room for a file, and yield the requests for its missing pieces. ``size`` is the
        number of bytes that the file still needs on the disk."""
        self._open.add(file)
        self._wait_for_room(size, file)
        self._files[self._look, number] = file
        self._news[number] = [end for ends in file.pieces.ranges() for end in ends]
        self._count(file.pieces.bytes)
        if file.is_whole:  # all pieces arrived in an earlier, interrupted transfer
            self._write(partial(self._complete, file))
        # If receivers get pieces from each other, the sender chooses the piece for each request. So these requests do
        # not name a piece, and only their number must be right. But the pieces that were kept are compared first.
        missing = file.pieces.missing()
        for piece in missing if self._alone else sorted(missing, key=lambda piece: not file.has_kept(piece)):
            yield _Job(number, (file.entry,), (), file, piece)

    # -- one request ----------------------------------------------------------------------------------------------

    def _fetch(self, job: _Job) -> None:
        if job.present is not None:
            self._compare(job, job.present)
            return
        if job.file is None:
            self._compare_pack(job) if job.is_present else self._fetch_pack(job)
            return
        if isinstance(job.file, PartialFile) and job.file in self._skipped:
            return
        if self._is_kept(job.first, job.file, job.piece):
            return
        if not self._alone:
            self._fetch_any(job.first, job.file)
            return
        self.fetch_piece(job.first, job.file, job.piece)

    # -- what an earlier transfer has left ------------------------------------------------------------------------

    def _checksums(self, do: str, first: int, length: int, offset: int = 0) -> bytes:
        """Return the sender's checksums for a part of a file or for a pack; nothing if it cannot read them, or if it is
        gone while other receivers may have the content."""
        try:
            instead = None if self._alone else str
            reply = self._ask_sender(
                Message(do, self.offer.transfer, first=first, offset=offset, length=length, proof=1), instead
            )
        except _Changed:
            raise
        except _Skipped:  # the request for the content has the same result, and reports it
            return b""
        return reply[0] if reply else b""

    def _compare_pack(self, job: _Job) -> None:
        """Compare small files that are here with the originals."""
        checksums = self._checksums("pack", job.first, len(job.entries))
        size = len(checksums) // len(job.entries)
        for number, (entry, path) in enumerate(zip(job.entries, job.paths, strict=True)):
            checksum = checksums[size * number : size * number + size]
            is_equal = bool(checksum) and is_intact(read_or_nothing(path, 0, entry.size), checksum)
            self._settle(path, entry, is_equal=is_equal)

    def _compare(self, job: _Job, file: PresentFile) -> None:
        """Compare a piece of a large file that is here with the original."""
        if file.differs:
            return
        is_equal = self._equals(job.first, job.piece, file.read(job.piece))
        if file.note(job.piece, is_equal=is_equal) or not is_equal:
            self._settle(file.path, file.entry, is_equal=is_equal)

    def _equals(self, number: int, piece: int, data: bytes) -> bool:
        """Whether the data of a piece equal the original."""
        checksum = data and self._checksums("read", number, len(data), piece * PIECE)
        return bool(checksum) and is_intact(data, checksum)

    def _is_kept(self, number: int, file: InPieces, piece: int) -> bool:
        """Whether an earlier transfer has left a piece that equals the original. It then counts as arrived."""
        data = file.kept(piece)
        if not data:
            return False
        known = None if self._alone else self._neighbors.digests(self._look, number, file).get(piece)
        if not (is_intact(data, known) if known else self._equals(number, piece, data)):
            return False
        file.confirm(piece)
        self._count(len(data))
        with self._guard:
            self._news[number] += [piece, piece + 1]
        if file.is_whole:
            self._write(partial(self._complete, file))
            if not self._alone:
                self._report(number, file)
        return True

    # -- what has to be fetched -----------------------------------------------------------------------------------

    def fetch_piece(self, number: int, file: InPieces, piece: int) -> None:
        """Fetch a piece from the sender now. ``number`` is the number of the file in the sender's list."""

        def fetch(offset: int, length: int) -> tuple[bytes, ...]:
            return self._ask_sender(Message("read", self.offer.transfer, first=number, offset=offset, length=length))

        self._keep(file, piece, self._window.read(fetch, piece * PIECE, file.pieces.length(piece)))

    def _keep(self, file: InPieces, piece: int, data: bytes) -> None:
        """Write a received piece to the disk. The caller has already compared its checksum."""
        if piece in file.pieces:  # a video player has got it in the meantime
            return
        if len(data) != file.pieces.length(piece):
            raise DecodeError(f"{file.entry.name} arrived damaged")
        self._write(partial(file.write, piece, data))
        self._write(self._landing.flush_if_due)
        self._count(len(data), arrived=True)
        if file.is_whole:
            self._write(partial(self._complete, file))

    def _fetch_any(self, number: int, file: InPieces) -> None:
        """Fetch any missing piece of a file. The sender chooses which one, and whether it comes from the sender itself
        or from another receiver. If the sender is gone, fetch any piece that another receiver has."""
        while True:
            self._ask_news(number, file)
            reply = self._report(number, file)
            if not reply:  # the sender has left
                return
            share = decode_share(reply[0])
            if not share.is_wait and share.piece not in file.pieces:
                break
            if share.is_wait:
                with self._waits:
                    self._cancelled.wait(_SWARM_WAIT)
            if self._cancelled.is_set():
                raise Ended("cancelled", self._cancelled_by)
        if share.piece < 0:
            return
        checksum = reply[1]
        self._neighbors.digests(self._look, number, file).add(share.piece, checksum)
        data = None if len(reply) > 2 else self._neighbors.fetch(self._look, number, share, checksum)
        if data is None:
            data = self._take_from_sender(number, file, share.piece, reply)
            if not data:
                return
        self._keep_shared(number, file, share.piece, data)
        if file.is_whole:  # this was the last request for the file, so the last pieces must be reported now
            self._report(number, file)

    def _take_from_sender(self, number: int, file: InPieces, piece: int, reply: tuple[bytes, ...]) -> bytes:
        """Return the piece that the sender's reply contains. If the reply has no data, because it named another
        receiver that did not send the piece, request the piece from the sender. If the sender is gone, fetch any piece
        from another receiver, write it to the disk, and return no data."""
        length = file.pieces.length(piece)
        _, checksum, *data = reply
        if not data:
            rescue = partial(self._fetch_from_others, number, file)
            reply = self._ask_sender(
                Message("read", self.offer.transfer, first=number, offset=piece * PIECE, length=length), rescue
            )
            if not reply:
                return b""
            checksum, *data = reply
        whole = with_zeros(data[0], length)
        if not is_intact(whole, checksum):
            raise DecodeError(f"{file.entry.name} arrived damaged")
        return whole

    def _keep_shared(self, number: int, file: InPieces, piece: int, data: bytes) -> None:
        self._keep(file, piece, data)
        with self._guard:
            self._news[number] += [piece, piece + 1]

    def _report(self, number: int, file: InPieces) -> tuple[bytes, ...]:
        """Tell the sender which pieces have arrived, and return its reply, which tells what to fetch next. If the
        sender is gone, fetch a piece from another receiver, and return an empty result."""
        with self._guard:
            news, self._news[number] = self._news[number], []
        reply: tuple[bytes, ...] = ()
        try:
            rescue = partial(self._fetch_from_others, number, file)
            reply = self._ask_sender(Message("piece", self.offer.transfer, first=number, got=tuple(news)), rescue)
        finally:
            if not reply:
                with self._guard:
                    self._news[number] += news
        return reply

    def _ask_news(self, number: int, file: InPieces) -> None:
        """Ask the sender for the list of other receivers and for the digests of its pieces, but only if the last
        request was half a second ago. With them, the transfer can continue if the sender disappears."""
        known = self._neighbors.news_request(self._look, number)
        if known is not None:
            reply = self._ask_sender(Message("news", self.offer.transfer, first=number, offset=known), str)
            self._neighbors.take_news(self._look, number, known, file, reply)

    def _fetch_from_others(self, number: int, file: InPieces) -> str:
        """Fetch a piece from another receiver, because the sender is gone. Returns the reason if that is impossible,
        otherwise an empty text."""
        if file.is_whole:
            return ""
        if self._neighbors.find(self._look, number, file, partial(self._keep_shared, number, file)):
            return ""
        return (
            f"{self.offer.name} cannot be reached, and no other receiver has the last {file.pieces.left} of "
            f"{file.pieces.count} pieces of {file.entry.name}"
        )

    def pieces_for(self, peer: PeerId, message: Message) -> list[tuple[int, int]]:
        """Return which pieces of a file this node has, as ranges, for the receiver ``peer`` that wants to fetch
        some."""
        self._neighbors.meet(peer)
        file = self._files.get((message.look, message.first))
        return [] if file is None else file.pieces.ranges()

    def relay(self, message: Message) -> tuple[bytes, ...]:
        """Return a piece that another receiver has requested, and its digest if the request asks for it. Raises
        LookupError if this node does not have the piece."""
        file = self._files.get((message.look, message.first))
        if file is None:
            raise LookupError("this file has not begun to arrive")
        data = file.read(message.offset)
        if not message.proof:
            return (data,)
        known = self._neighbors.digests(message.look, message.first, file).get(message.offset)
        return data, known or digest(data)  # an earlier transfer has checked this piece

    def _fetch_pack(self, job: _Job) -> None:
        """Fetch several small files. If the sender does not send one of them, fetch the others in smaller packs."""
        total = sum(entry.size for entry in job.entries)
        try:
            checksums, *contents = self._ask_sender(
                Message("pack", self.offer.transfer, first=job.first, length=len(job.entries)), whole=total
            )
        except _Skipped:
            if len(job.entries) == 1:
                raise
            half = len(job.entries) // 2
            for part in (slice(half), slice(half, None)):
                try:
                    self._fetch_pack(_Job(job.first + (part.start or 0), job.entries[part], job.paths[part]))
                except _Skipped as reason:
                    self._skip(job.entries[part][0].name, reason)
            return
        size = len(checksums) // len(job.entries)
        for number, (entry, data) in enumerate(zip(job.entries, contents, strict=True)):
            if not is_intact(data, checksums[size * number : size * number + size]) or len(data) != entry.size:
                raise DecodeError(f"{entry.name} arrived damaged")
        self._wait_for_room(total)
        self._write(partial(self._landing.add, list(zip(job.paths, job.entries, contents, strict=True))))
        self._write(self._landing.flush_if_due)
        self._count(total, arrived=True)

    def _complete(self, file: InPieces) -> None:
        with self._guard:
            if file not in self._open:  # another thread has written the last piece and completed the file
                return
            self._open.discard(file)
        if isinstance(file, PartialFile):  # small files get their names in batches
            try:
                file.former, file.inbox = self._landed.get(str(file.path), ""), self.folder
                self._landed[str(file.complete())] = file.part.name
                self._landing.arrived.add(wide_hash(file.entry))
            except Disturbed as reason:
                _log.warning("%s: its pieces are compared again", reason)
                file.close()
                self._is_comparing = True
            except OSError:  # if the disk is full, this method is called again
                self._open.add(file)
                raise

    def _count(self, size: int, *, arrived: bool = False) -> None:
        with self._guard:
            self._have += size
            self.received += size if arrived else 0

    def _write(self, write: Callable[[], T]) -> T:
        """Call ``write``, which writes to the disk, and return its result. While the disk is full, try again every two
        seconds."""
        while True:
            try:
                result = write()
                break
            except OSError as error:
                if error.errno not in _FULL:
                    raise
                self._pause_and_tell(f"the disk of {self._own_node.name} is full")
        self._status, self._why = "running", ""
        return result

    def _wait_for_room(self, size: int, file: InPieces | None = None) -> None:
        """Wait until the disk has room for ``size`` more bytes. If they belong to a new ``file``, also wait for the
        room that the other incomplete files still need. Some space always stays free for other programs."""
        while True:
            others = [] if file is None else [one for one in list(self._open) if one is not file]
            rest = sum(one.entry.size - one.stored for one in others if one not in self._skipped)
            disk = shutil.disk_usage(self.folder)
            usual = min(max(_KEEP_FREE, disk.total // 100), disk.total // 10)
            keep = usual if self._keep_free is None else self._keep_free
            lacking = size + rest + keep - disk.free
            if lacking <= 0 or size <= 0:
                return
            self._pause_and_tell(f"the disk of {self._own_node.name} lacks {lacking:,} bytes; {keep:,} must stay free")

    def _pause_and_tell(self, why: str) -> None:
        """Tell the sender why the transfer waits, and wait for two seconds."""
        message = Message("paused", self.offer.transfer, why=why, have=self._have, look=self._look)
        try:
            reply = self._own_node.request(self.offer.peer, message, _TIMEOUT)
        except CallError as error:  # the next call tells the sender
            reply = ()
            if time.monotonic() - self._heard > _PATIENCE:
                raise Ended("gone", str(error)) from None
        else:
            self._heard = time.monotonic()
        if reply and reply[0] == ENDED:
            raise Ended("gone", f"{self.offer.name} no longer sends these files: {_text(reply[1:])}")
        self._pause(why, _DISK_RETRY)

    def _pause(self, why: str, seconds: float) -> None:
        self._status, self._why = "paused", why
        if self._cancelled.wait(seconds):
            raise Ended("cancelled", self._cancelled_by)

    def _exchange(self, message: Message, attempt: int, whole: int) -> tuple[bytes, ...]:
        """Send a request to the sender. If too many requests already wait for their replies, wait first. ``attempt`` is
        the number of failed attempts."""
        exchange = partial(self._connections.exchange, self.offer.peer, message)
        if not self._alone:  # the sender limits the number of pieces that it sends to all receivers together
            return exchange(self._connections.patience.timeout(_TIMEOUT * 2**attempt))
        return self._window.limit(partial(exchange, distance=self._window.distance), attempt, whole)

    def _ask_sender(
        self, question: Message, instead: Callable[[], str] | None = None, whole: int = 0
    ) -> tuple[bytes, ...]:
        """Send a request to the sender and return its reply. While the sender cannot be reached, the request is
        repeated. ``whole`` is the size of a requested pack.

        After each failed attempt, the function ``instead`` is called, which can get the data from another receiver. If
        it succeeds, it returns an empty text, and this method returns an empty reply. Otherwise it returns the reason,
        which is shown to the user.
        """
        message = replace(question, have=self._have, look=self._look)
        began, delay, attempt = time.monotonic(), 0.1, 0
        self._heard = began
        while True:
            if self._cancelled.is_set():
                raise Ended("cancelled", self._cancelled_by)
            try:
                reply = self._exchange(message, attempt, whole)
            except (PeerGone, RequestTimeout, ServiceBusy) as error:
                attempt = min(attempt + 1, 4) if isinstance(error, RequestTimeout) else 0
                why = f"{self.offer.name} cannot be reached" if instead is None else instead()
                if not why:
                    return ()
                if time.monotonic() - began > _PATIENCE:
                    raise Ended("gone", str(error) if instead is None else why) from None
                self._pause(why, delay)
                delay = min(2 * delay, 2.0)
            except NoSuchService:
                raise Ended("gone", f"{self.offer.name} no longer sends these files: it was restarted") from None
            except ServiceError as error:
                raise _Skipped(f"{self.offer.name} cannot read the files: {error.text}") from None
            else:
                if reply[0] == ENDED:
                    raise Ended("gone", f"{self.offer.name} no longer sends these files: {_text(reply[1:])}")
                if reply[0] == CHANGED:
                    raise _Changed
                self._status, self._why = "running", ""
                return reply


def _text(frames: Iterable[bytes]) -> str:
    return b"".join(frames).decode(errors="replace")
