"""Receives files: asks the program whether to accept an offer, and writes the accepted files to the disk.

Files are streamed, so a large one takes about 1 MB of memory. Modification times are kept in whole seconds. The holes
of a sparse file are transferred as zeros, and become holes again here. An offer is refused while the folder's drive is
unplugged.
"""

from __future__ import annotations

import hashlib
import hmac
import logging
import os
import secrets
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, TypeAlias

from zyre.errors import DecodeError
from zyre.files.landing import set_time, take_name
from zyre.files.names import place
from zyre.files.outside_changes import Disturbed, WriteDetector
from zyre.files.values import Begun, Tracked
from zyre.localsend.http_server import Body, Refusal
from zyre.localsend.wire import File, RemoteDevice
from zyre.security.pasted_text import as_typed
from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.drives import DriveFolder
from zyre.support.disk.free_space import disk_space
from zyre.support.disk.holes import SparseFile
from zyre.support.disk.modes import prepare_copy
from zyre.support.disk.textfiles import user_path
from zyre.support.folders.changes import is_unchanged
from zyre.support.folders.left_out import LeftOut, reason_of

__all__ = ["Accept", "Inbox", "Incoming", "Offer", "PinGuard"]

#: Largest number of transfers at the same time. LocalSend's apps receive only one.
_MAX_TRANSFERS: Final = 8
#: Seconds without data after which a transfer ends, because its sender seems to be gone.
_IDLE_TIMEOUT: Final = 90.0
#: If a file could not be received, its sender can send it again within this number of seconds. After that, the transfer
#: fails.
_RETRY_TIMEOUT: Final = 10.0
#: Largest number of complete files that are remembered from interrupted transfers, so that they need not be sent again.
_MAX_REMEMBERED_FILES: Final = 100_000
#: An offer is refused if its files would leave less than this number of bytes free on the disk: other programs need
#: some space.
_MIN_FREE_BYTES: Final = 100 << 20
#: After this number of wrong PINs, requests from the sender's address are refused for ``_LOCKOUT_SECONDS`` seconds.
_MAX_WRONG_PINS: Final = 3
_LOCKOUT_SECONDS: Final = 60.0
#: Largest number of addresses for which wrong PINs are counted.
_MAX_ADDRESSES: Final = 1000

_log = logging.getLogger("zyre")


class _Damaged(DecodeError):
    """Raised if a file has another SHA-256 digest than announced."""


@dataclass(frozen=True, slots=True)
class Offer:
    """Files that a device wants to send. Nothing is written until the offer is accepted."""

    device: RemoteDevice
    files: tuple[File, ...]

    @property
    def size(self) -> int:
        """Total size of the files in bytes."""
        return sum(file.size for file in self.files)


#: Decides about offers: ``"always"`` accepts all of them. A function gets an Offer, and returns True, False, or the
#: files to accept.
Accept: TypeAlias = str | Callable[[Offer], bool | Iterable[File]]


class PinGuard:
    """Checks the PIN of requests. After three wrong ones, an address is locked for a minute, so that a PIN cannot be
    guessed."""

    def __init__(self, pin: str) -> None:
        self._pin = pin
        self._wrong: dict[str, tuple[int, float]] = {}
        self._guard = threading.Lock()

    def check(self, address: str, pin: str, now: float) -> None:
        """Raise Refusal if the PIN is wrong, or if the address is locked."""
        if not self._pin:
            return
        with self._guard:
            tries, since = self._wrong.get(address, (0, now))
            if now - since > _LOCKOUT_SECONDS:
                tries = 0
            if tries >= _MAX_WRONG_PINS:
                raise Refusal(429, "too many wrong PINs: try again in a minute")
            if pin and hmac.compare_digest(as_typed(pin).encode(), as_typed(self._pin).encode()):
                self._wrong.pop(address, None)
                return
            if pin:  # a request without a PIN only asks whether one is needed
                if len(self._wrong) >= _MAX_ADDRESSES:
                    self._wrong.pop(next(iter(self._wrong)))
                self._wrong[address] = tries + 1, now
        raise Refusal(401, "the PIN is wrong" if pin else "a PIN is needed")


class Incoming(Tracked):
    """A transfer of files to this device. ``paths`` lists the complete files. ``present`` has the offered files that
    have already arrived in an earlier, interrupted transfer."""

    def __init__(
        self,
        offer: Offer,
        files: Iterable[File],
        folder: Path,
        present: Iterable[Path] = (),
        drive: DriveFolder | None = None,
    ) -> None:
        self.offer = offer
        self.folder = folder
        self._drive = DriveFolder(folder) if drive is None else drive
        self.paths: list[Path] = list(present)
        self.complete: dict[File, Path] = {}
        """The files that have arrived in this transfer."""
        self.session = secrets.token_hex(16)
        self.tokens = {file.id: secrets.token_hex(16) for file in files}
        self._files = {file.id: file for file in files}
        self._waiting = set(self._files)
        self._have: dict[str, int] = {}
        self._status, self._why = "running", ""
        self._failed: dict[str, str] = {}
        """The files that could not be received, by id, each with the reason. If the sender sends such a file again and
        it arrives, it is removed here."""
        self._last_seen = time.monotonic()
        self.tell_sender: Callable[[], object] = bool
        """Tells the sender that this device has cancelled the transfer. Set by the device."""
        super().__init__(sum(file.size for file in self._files.values()))
        if not self._files:
            self.end("done", "")

    def _state(self) -> tuple[int, str, str, bool]:
        return sum(self._have.copy().values()), self._status, self._why, self._status != "running"

    @property
    def ended(self) -> bool:
        """Whether the transfer has ended. Called for each block of data, so it must not loop over all files."""
        return self._status != "running"

    def cancel(self) -> None:
        """End the transfer, and tell the sender. Files that are complete stay on the disk."""
        if not self.ended:
            self.tell_sender()
            self.end("cancelled", "cancelled by the receiver")

    def end(self, status: str, why: str) -> None:
        """Set the final status of the transfer and its reason, unless the transfer has already ended."""
        with self._changed:
            if self._status == "running":
                self._status, self._why = status, why
                self._notify()

    def end_if_silent(self, now: float) -> None:
        """End the transfer if its sender has been silent for too long, or has not sent a failed file again."""
        if self._failed and now - self._last_seen > _RETRY_TIMEOUT:
            self.end("failed", next(iter(self._failed.values())))
        elif now - self._last_seen > _IDLE_TIMEOUT:
            self.end("gone", f"{self.offer.device.name} has stopped sending")

    def take(self, file_id: str, token: str, body: Body) -> None:
        """Receive the content of a file and write it to the disk. Raises Refusal if the file was not accepted, has
        already arrived or cannot be written."""
        if self.ended or not hmac.compare_digest(self.tokens.get(file_id, "").encode(), token.encode()) or not token:
            raise Refusal(403, "the token is not valid")
        with self._changed:
            if file_id not in self._waiting:
                raise Refusal(409, "this file is here, or on its way")
            self._waiting.discard(file_id)
        try:
            path = self._write(self._files[file_id], body)
        except (DecodeError, OSError) as error:
            self._have.pop(file_id, None)
            self._waiting.add(file_id)  # the sender may send it again
            with self._changed:  # if the transfer has just ended, keep the reason of its end
                if not self.ended:
                    self._failed[file_id] = self._why = str(error)
                    self._last_seen = time.monotonic()
            # Report a damaged file with the status 422, because apps from version 1.18 on then send it again.
            raise Refusal(422 if isinstance(error, _Damaged) else 500, str(error)) from None
        self._failed.pop(file_id, None)
        self.paths.append(path)
        self.complete[self._files[file_id]] = path
        if len(self.complete) == len(self._files):
            self.end("done", "")

    def _write(self, file: File, body: Body) -> Path:
        """Write the content of a file to the disk, and return its path. The file has a hidden name until it is
        complete."""
        self._drive.make()
        path = place(self.folder, _visible(file.name))
        mode = prepare_copy(path, file.name, file.modes)
        part = path.with_name(f".zyre-{secrets.token_hex(8)}.part")
        digest = hashlib.sha256() if file.sha256 else None
        size = 0
        try:
            with SparseFile(part, mode) as output:
                seal = WriteDetector(output)
                for block in body:
                    size += len(block)
                    if self.ended:
                        raise DecodeError(self._why)
                    if size > file.size:
                        raise DecodeError(f"{file.name} is longer than announced")
                    with seal.writing():
                        output.write(block)
                    if digest:
                        digest.update(block)
                    self._have[file.id], self._last_seen = size, time.monotonic()
                seal.check()
            if size != file.size:
                raise DecodeError(f"{file.name} arrived damaged")
            if digest and digest.hexdigest() != file.sha256.lower():
                raise _Damaged(f"{file.name} arrived damaged")
            if file.mtime_ns is not None:
                set_time(part, file.mtime_ns)
            return Path(take_name(str(part), str(path)))
        except Disturbed as reason:
            raise _Damaged(str(reason)) from None
        finally:
            remove_file(part)


def _visible(name: str) -> str:
    """Return the name of a file, with ``%2E`` instead of a leading dot. Otherwise, a sender could create hidden files
    such as ``.bash_profile``."""
    parts = name.split("/")
    return "/".join(f"%2E{part[1:]}" if part.startswith(".") and part not in (".", "..") else part for part in parts)


def _sender(device: RemoteDevice) -> str:
    return device.fingerprint or device.address


def _described(file: File) -> File:
    """Return the description of a file without its id, because each offer has new ids. So the files of different offers
    can be compared."""
    return replace(file, id="")


class Inbox(Begun[Incoming]):
    """A folder that receives files. Iterating over it yields each transfer when it begins."""

    def __init__(self, folder: str | os.PathLike[str], accept: Accept, former: Inbox | None = None) -> None:
        super().__init__()
        self.folder = Path(user_path(folder)).absolute()
        self._drive = DriveFolder(self.folder)
        self._drive.make()
        self._accept = accept
        # Share the running transfers with the inbox that this one replaces. They continue into their original folder.
        self._guard: threading.Lock = former._guard if former else threading.Lock()
        self._transfers: dict[str, Incoming] = former._transfers if former else {}
        self._left: dict[tuple[str, File], Path] = {}
        """The complete files of interrupted transfers: their paths, by sender and description. If the sender offers
        such a file again, it is not transferred again."""

    def consider(self, offer: Offer) -> Incoming:
        """Ask the program whether to accept an offer, and return the new transfer. This can take minutes if the program
        asks its user. Raises Refusal, DecodeError."""
        offer = self._usable(offer)
        self._sweep()
        self._require_room()
        self._require_space(offer)
        answer = True if self._accept == "always" else callable(self._accept) and self._accept(offer)
        wanted = offer.files if answer is True else tuple(answer or ())
        if not wanted:
            raise Refusal(403, "refused by the receiver")
        present = {file: path for file in wanted if (path := self._find_left(offer.device, file)) is not None}
        transfer = Incoming(
            offer, [file for file in wanted if file not in present], self.folder, present.values(), self._drive
        )
        with self._guard:
            self._require_room()
            self._transfers[transfer.session] = transfer
        self.add(transfer)
        return transfer

    def _usable(self, offer: Offer) -> Offer:
        """Return the offer without the files that have names which can't be used in this folder. Raises Refusal if no
        file is left."""
        reasons, status = {}, 500
        for file in offer.files:
            try:
                os.lstat(place(self.folder, _visible(file.name)))
            except FileNotFoundError:  # the name is valid and free
                pass
            except DecodeError as error:  # the name leads out of the folder
                reasons[file.name], status = str(error), 400
            except (OSError, RuntimeError) as error:  # a folder's name is too long, or in a loop of symbolic links
                reasons[file.name] = reason_of(error)
        files = tuple(file for file in offer.files if file.name not in reasons)
        if not files:
            raise Refusal(status, f"the name {file.name[:40]!r}... cannot be used here: {reasons[file.name]}")
        LeftOut("not received").update(reasons)
        return replace(offer, files=files)

    def _require_room(self) -> None:
        if len(self._transfers) >= _MAX_TRANSFERS:
            raise Refusal(409, "blocked by other transfers")

    def _require_space(self, offer: Offer) -> None:
        needed = sum(file.size for file in offer.files if self._find_left(offer.device, file) is None)
        try:
            is_here = self._drive.is_here
            disk = disk_space(self.folder) if is_here else None
        except OSError as error:  # the folder was deleted
            _log.warning("an offer of %s was refused: %s", offer.device.name, error)
            is_here = False
        if not is_here:
            raise Refusal(500, "the folder for received files is missing: is its drive connected?")
        if disk is not None and needed + _MIN_FREE_BYTES > disk.free:
            raise Refusal(500, "there is not enough space on the disk")

    def find(self, session: str, address: str) -> Incoming:
        """Return the transfer with this session id. Raises Refusal if there is none, or if its sender has another
        address. Devices with protocol 1 send no session id, so their transfer is found by the address alone."""
        transfer = self._transfers.get(session)
        for one in () if session else list(self._transfers.values()):
            if one.offer.device.is_old and one.offer.device.address == address:
                transfer = one
        if transfer is None or transfer.offer.device.address != address:
            raise Refusal(403, "there is no such session")
        return transfer

    def tick(self, now: float) -> None:
        """End the transfers of silent senders, and forget those that have ended. To be called every second."""
        for transfer in list(self._transfers.values()):
            transfer.end_if_silent(now)
        self._sweep()

    def _sweep(self) -> None:
        """Forget transfers that have ended. If one was interrupted, remember which of its files are complete."""
        with self._guard:
            for session, transfer in list(self._transfers.items()):
                if not transfer.ended:
                    continue
                del self._transfers[session]
                if transfer.progress.state != "done" and transfer.folder == self.folder:
                    sender = _sender(transfer.offer.device)
                    self._left |= {(sender, _described(file)): path for file, path in transfer.complete.items()}
            for key in list(self._left)[:-_MAX_REMEMBERED_FILES]:
                del self._left[key]

    def _find_left(self, device: RemoteDevice, file: File) -> Path | None:
        """If an offered file has already arrived in an interrupted transfer, return its path. Returns None if it has
        not, or if the file was changed since then."""
        path = self._left.get((_sender(device), _described(file)))
        with suppress(OSError):  # a user has deleted or moved the file
            if path and file.mtime_ns is not None and is_unchanged(os.stat(path), file.size, file.mtime_ns):
                return path
        return None

    def close(self) -> None:
        """End all transfers, and end the loops in which programs iterate over them."""
        self.end()
        for transfer in list(self._transfers.values()):
            transfer.cancel()
