"""Sends files to a device: offers them, and uploads those that the device accepts.

A file that is renamed during the transfer keeps its offered name. If a file is modified during the transfer, only that
file fails. If another device has taken over the receiver's address, we notice its different certificate, and send
nothing.
"""

from __future__ import annotations

import mimetypes
import ssl
import threading
from collections.abc import Iterator
from http.client import HTTPException
from typing import Any, Final

from zyre.errors import DecodeError, InvalidConfig
from zyre.files.source import MAX_READ_BYTES, Source
from zyre.files.values import Ended, Tracked, summary
from zyre.localsend.http_client import Connection, OtherDevice
from zyre.localsend.wire import File, RemoteDevice, decode_object
from zyre.support.disk.modes import modes_along
from zyre.support.folders.changes import Changed
from zyre.support.folders.names import readable

__all__ = ["Outgoing", "tell_end"]

#: Timeout in seconds for the answer to an offer. The user of the other device must accept the offer in this time.
_OFFER_TIMEOUT: Final = 600.0
#: Seconds without progress after which an upload fails.
_IDLE_TIMEOUT: Final = 60.0
#: When a transfer is cancelled, the sender tells the receiver. This is the timeout of that request in seconds.
_CANCEL_TIMEOUT: Final = 2.0

_REFUSALS: Final = {
    401: "{name} asks for a PIN, or for another one: send(..., pin=...)",
    403: "{name} refused",
    409: "{name} is busy with another transfer",
    429: "{name} has got too many wrong PINs: try again later",
}


class _Refused(Exception):
    """Raised if one file could not be sent. The others are still sent."""


class Outgoing(Tracked):
    """Files that are being sent to a device."""

    def __init__(
        self, own: RemoteDevice, context: ssl.SSLContext | None, device: RemoteDevice, source: Source, pin: str
    ) -> None:
        super().__init__(source.size)
        self.device = device
        modes = {one.name: one.mode for one in source.listing()}
        self.files = tuple(
            File(
                readable(one.name),
                one.size,
                str(number),
                _type_of(one.name, device),
                one.mtime_ns,
                stamp=str(one.stamp),
                modes=modes_along(one.name, modes),
            )
            for number, one in enumerate(source.listing())
            if one.size >= 0  # the others are folders
        )
        if not self.files:
            raise InvalidConfig("there are no files to send: the protocol has no empty folders")
        self._own, self._context, self._source, self._pin = own, context, source, pin
        self._status, self._why = "waiting", f"{device.name} has not accepted the files yet"
        self._have = 0
        self.session = ""
        """The id of this transfer, from the receiver; empty before its answer."""
        self._is_open = False
        """Whether we must send ``cancel`` if the transfer ends early. This is True as soon as the offer is sent,
        because an app stays busy with an offer that its user hasn't answered."""
        self._is_cancelled = False
        self._cancelled_by = "the sender"
        self._connection: Connection | None = None
        threading.Thread(target=self._run, name="zyre-localsend", daemon=True).start()

    def _state(self) -> tuple[int, str, str, bool]:
        return self._have, self._status, self._why, self._status not in ("waiting", "running")

    def cancel(self) -> None:
        """Cancel the transfer. The receiver keeps the files that are complete."""
        self._is_cancelled = True
        if self._connection is not None:
            self._connection.interrupt()

    def is_meant(self, session: str, address: str) -> bool:
        """Whether a request from ``address`` refers to this transfer."""
        is_old_receiver = self.device.is_old and self.device.address == address and not self.ended
        return session == self.session and (bool(session) or is_old_receiver)

    def cancel_for_receiver(self) -> None:
        """End the transfer because the receiver has cancelled it."""
        if not self._is_cancelled:
            self._cancelled_by = "the receiver"
            self.cancel()

    def _run(self) -> None:
        try:
            self._transfer()
            status, why = "done", self._why
        except Ended as end:
            status, why = end.status, end.why
        except (OtherDevice, DecodeError) as error:
            status, why = "failed", str(error)
        except (OSError, HTTPException) as error:
            status, why = "gone", f"the connection to {self.device.name} failed: {error or type(error).__name__}"
        if self._is_cancelled and status != "done":
            status, why = "cancelled", f"cancelled by {self._cancelled_by}"
        if status != "done" and self._is_open and self._cancelled_by == "the sender":
            is_there = tell_end(self.device, self._context, self.session)
            if is_there and status == "gone":
                status, why = "failed", f"{self.device.name} ended the transfer"
        self._status, self._why = status, why
        self._notify()

    def _transfer(self) -> None:
        tokens, left_out = self._offer(), self._source.left_out
        self._status, self._why = "running", ""
        if not tokens:
            self._why = f"{self.device.name} has all files already"
        elif len(tokens) < len(self.files):
            self._why = f"{len(tokens)} of {len(self.files)} files were accepted"
            declined = {
                file.name: f"not accepted by {self.device.name}" for file in self.files if file.id not in tokens
            }
            left_out.update(left_out.reasons | declined)
        self._total = sum(file.size for file in self.files if file.id in tokens)
        failed = [f"this computer {self._source.missing}"] if self._source.missing else []
        connection = self._open(_IDLE_TIMEOUT)
        try:
            for file in self.files:
                if file.id not in tokens:
                    continue
                try:
                    self._upload(connection, file, tokens[file.id])
                except _Refused as reason:
                    failed.append(str(reason))
                    left_out.add(file.name, str(reason))
                    connection.close()  # its request may be incomplete
                    connection = self._open(_IDLE_TIMEOUT)
        finally:
            connection.close()
        if failed:
            raise Ended("failed", summary(failed))

    def _open(self, timeout: float) -> Connection:
        """Open a connection to the receiver, which ``cancel`` can close while it is used."""
        self._connection = connection = Connection(self.device, self._context, timeout)
        try:
            connection.connect()
            if self._is_cancelled:  # ``cancel`` was called before there was a connection to close
                raise Ended("cancelled")
        except BaseException:
            connection.close()
            raise
        return connection

    def _offer(self) -> dict[str, str]:
        """Offer the files to the receiver. Returns a token for each accepted file, by the id of the file. The upload of
        a file must contain its token."""
        connection = self._open(_OFFER_TIMEOUT)
        self._is_open = True
        own = self._own.fields(for_old=self.device.is_old)
        fields = {"info": own, "files": {file.id: file.fields() for file in self.files}}
        try:
            status, answer = connection.post("prepare-upload", {"pin": self._pin} if self._pin else None, fields)
        finally:
            connection.close()
        self._is_open = status == 200
        if status == 204:  # the receiver needs none of them
            return {}
        if status != 200:
            raise Ended("refused", _why(self.device, status, answer))
        accepted = decode_object(answer)
        tokens = accepted if self.device.is_old else accepted.get("files")
        if not isinstance(tokens, dict):
            raise DecodeError(f"{self.device.name} answered without tokens")
        self.session = str(accepted.get("sessionId", ""))
        return {str(key): str(token) for key, token in tokens.items()}

    def _upload(self, connection: Connection, file: File, token: str) -> None:
        query = {"sessionId": self.session, "fileId": file.id, "token": token}
        try:
            status, answer = connection.post("upload", query, content=(file.size, self._blocks(file)))
        # A receiver that can't write a large file closes the connection without reading the rest. The other files may
        # still succeed.
        except ConnectionError, ssl.SSLEOFError:
            if self._is_cancelled or file is self.files[-1]:
                raise
            raise _Refused(f"{file.name}: {self.device.name} closed the connection") from None
        if status >= 500 or status == 422:
            raise _Refused(f"{file.name}: {_why(self.device, status, answer)}")
        if status not in (200, 204):
            raise Ended("failed", _why(self.device, status, answer))

    def _blocks(self, file: File) -> Iterator[bytes]:
        for offset in range(0, file.size, MAX_READ_BYTES):
            if self._is_cancelled:
                raise Ended("cancelled")
            try:
                data = self._source.read(0, int(file.id), offset, MAX_READ_BYTES)
            except (Changed, OSError) as error:
                raise _Refused(f"{file.name} has changed or cannot be read: {error}") from None
            yield data
            self._have += len(data)


def tell_end(device: RemoteDevice, context: ssl.SSLContext | None, session: str) -> bool:
    """Tell the other device that a transfer is cancelled. Returns whether it has answered."""
    connection = Connection(device, context, _CANCEL_TIMEOUT)
    try:
        connection.post("cancel", {"sessionId": session} if session else None)
        return True
    except OSError, HTTPException:
        return False
    finally:
        connection.close()


def _type_of(name: str, device: RemoteDevice) -> str:
    kind = mimetypes.guess_type(name)[0] or "application/octet-stream"
    if device.is_old:
        return next((word for word in kind.split("/") if word in ("image", "video", "pdf", "text")), "other")
    return kind


def _why(device: RemoteDevice, status: int, answer: bytes) -> str:
    """Return the reason why a device has refused a request, including the message in its answer, if there is one."""
    known = _REFUSALS.get(status, "{name} answered with the HTTP status " + str(status)).replace("{name}", device.name)
    try:
        message: Any = decode_object(answer).get("message")
    except DecodeError:
        message = ""
    return f"{known} ({message[:200]})" if message and isinstance(message, str) else known
