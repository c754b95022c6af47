"""Lets a video player read a file that is still being received. The parts that the player needs are fetched first."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Final

from zyre.errors import InvalidConfig
from zyre.files.checksums import is_intact, with_zeros
from zyre.files.pieces import PIECE
from zyre.files.play_server import PlayServer
from zyre.files.wire import Entry, Message
from zyre.support.closing import Closing
from zyre.support.disk.user_files import UserFile

if TYPE_CHECKING:
    from zyre.files.incoming import Incoming
    from zyre.files.packs import InPieces

__all__ = ["Film"]

#: When a file is complete, it is renamed from its hidden name to its final one, and for a moment a read may find it
#: under neither. The read is then retried for up to this many seconds.
_RENAME_TIMEOUT: Final = 10.0


def _received(incoming: Incoming) -> list[Entry]:
    """List the received files from the local disk, for a transfer that has ended and that the sender no longer serves.

    Raises InvalidConfig if the transfer has failed.
    """
    if not incoming.wait(_RENAME_TIMEOUT) or incoming.progress.state != "done":
        raise InvalidConfig("the transfer has ended: play the files in its paths")
    folder = incoming.folder
    return [
        Entry(path.relative_to(folder).as_posix(), path.stat().st_size, 0) for path in incoming.paths if path.is_file()
    ]


class Film(Closing):
    """A file that can be played while it is being received. Until ``close``, players on this computer can open
    ``url``."""

    def __init__(self, incoming: Incoming, name: str) -> None:
        try:
            entries = list(incoming._sender.entries())
        except Exception:
            # The sender no longer serves its file list, probably because the transfer ended while the user was choosing
            # a film. List the files on the local disk instead.
            entries = _received(incoming)
        files = [(number, entry) for number, entry in enumerate(entries) if entry.size >= 0]
        fitting = [file for file in files if not name or name in (file[1].name, file[1].name.rpartition("/")[2])]
        if not fitting:
            raise InvalidConfig(f"the transfer has no file {name!r}")
        self._number, self._entry = max(fitting, key=lambda file: file[1].size)
        self._incoming = incoming
        self._file: InPieces | None = None
        self.name, self.size = self._entry.name, self._entry.size
        self._server = PlayServer()
        self.url = self._server.url(self)

    def close(self) -> None:
        """Stop serving the file to players. The transfer continues."""
        self._server.close()

    def read(self, offset: int) -> bytes:
        """Return the bytes from ``offset`` up to the end of the piece (960 KiB) that contains this offset. If this
        piece has not arrived, it is fetched before all others. Raises OSError."""
        number, begin = divmod(offset, PIECE)
        deadline = time.monotonic() + _RENAME_TIMEOUT
        try:
            while True:
                try:
                    return self._read(number)[begin:]
                except FileNotFoundError:  # the complete file is being renamed at this moment
                    if time.monotonic() > deadline:
                        raise
                time.sleep(0.02)
        except Exception as error:  # for example, the transfer was cancelled
            raise OSError(f"{self.name} cannot be read: {error}") from None

    def _read(self, number: int) -> bytes:
        incoming, entry = self._incoming, self._entry
        if self._file is None:
            self._file = next((file for file in list(incoming._target.open) if file.entry == entry), None)
        if self._file is not None:
            if number not in self._file.pieces:
                incoming.fetch_piece(self._number, self._file, number)
            return self._file.read(number)
        length = min(PIECE, entry.size - number * PIECE)
        for path in incoming.paths:
            if path.name == entry.name.rpartition("/")[2] and path.stat().st_size == entry.size:
                with UserFile(path) as file:
                    file.seek(number * PIECE)
                    return file.read(length)
        message = Message("read", incoming.offer.transfer, first=self._number, offset=number * PIECE, length=length)
        checksum, data = incoming._sender.ask(message)
        data = with_zeros(data, length)
        if not is_intact(data, checksum):
            raise ValueError("a piece arrived damaged")
        return data
