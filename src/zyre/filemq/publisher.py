"""Publishes a folder: connects the state machine ``Server`` with a socket and the folder."""

from __future__ import annotations

import hashlib
import os
import platform
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import zmq

from zyre.endpoint import Endpoint
from zyre.engine.listening import bind_alone, is_in_use
from zyre.errors import AddressInUse, NetworkError, UsageError
from zyre.filemq.folder import Scan
from zyre.filemq.server import Read, Send, Server
from zyre.filemq.wire import MAX_FRAME_BYTES, encode
from zyre.filemq.worker import Worker
from zyre.support import rebind
from zyre.support.deadline import require_seconds
from zyre.support.disk.drives import DriveFolder
from zyre.support.disk.free_space import file_system_id
from zyre.support.disk.textfiles import user_path
from zyre.support.folders.changes import Changed
from zyre.support.folders.left_out import LeftOut, reason_of
from zyre.support.folders.reading import read_part
from zyre.support.folders.settling import STILL_WRITTEN

__all__ = ["DEFAULT", "Publisher"]

#: The default endpoint, and the ports that are tried if its port is in use.
DEFAULT: Final = "tcp://*:5670"
_OTHER_PORTS: Final = range(5700, 5710)

#: Largest number of messages that wait for one slow client. With parts of 1 MB, they need 32 MB of memory.
_MAX_QUEUED_MESSAGES: Final = 32
#: The thread receives up to this many messages, then sends up to this many, and then receives again.
_BATCH_MESSAGES: Final = 16
#: Retry delay in milliseconds if the queue for a client is full.
_FULL_MS: Final = 5
#: After listing the files of the folder, the thread waits at least this many times as long as the listing took.
#: Otherwise, a large folder would leave no time for sending.
_SCAN_PAUSE_FACTOR: Final = 4.0
#: Seconds between two checks for silent clients.
_TIMER_INTERVAL: Final = 1.0


class Publisher(Worker):
    """A published folder; see ``zyre.filemq.publish``."""

    def __init__(self, folder: str | os.PathLike[str], endpoint: str, path: str, interval: float) -> None:
        require_seconds(interval, "interval")
        self.folder = Path(user_path(folder)).absolute()
        if not self.folder.is_dir():
            raise UsageError(f"publish({str(folder)!r}): there is no such folder")
        if not path.startswith("/") or not interval > 0:
            raise UsageError(
                f"publish(path={path!r}, interval={interval!r}): path must begin with '/', interval must be above 0"
            )
        place = Endpoint.parse(endpoint)
        super().__init__()
        self._prefix = path.rstrip("/") + "/"
        self._interval = interval
        self._server = Server(*_origins_of(self.folder.resolve()))
        self._held: dict[bytes, Send] = {}
        """For each client with a full queue, the next message. It is sent when there is space in the queue."""
        self._scan: Scan | None = None
        self._is_listed = False
        """Whether the first listing of the folder is complete. Until then, messages of clients are not read: a client
        that subscribed during the listing could miss a file that appears at the same time."""
        self._scan_at = self._tick_at = 0.0
        self._left_out = LeftOut(f"not published from {self.folder}")
        self._skipped: dict[str, str] = {}
        self._unread: dict[str, tuple[Read, str]] = {}
        """The files that couldn't be read, each with the failed read and the reason. They are retried after each
        listing."""
        self._drive = DriveFolder(self.folder)
        self._devices: dict[str, int] = {}
        self._socket = self._context.socket(zmq.ROUTER)
        try:
            self.endpoint = self._bind(place)
            """The endpoint to which clients connect, with the real port if the program asked for a free one."""
        except zmq.ZMQError as error:
            self._context.destroy(linger=0)
            if is_in_use(error):
                raise AddressInUse(str(place)) from error
            raise NetworkError(f"{place} cannot be bound: {error.strerror}") from error
        self._start()

    def _bind(self, place: Endpoint) -> str:
        """Bind the socket, and return its endpoint. If the default port is in use, try other ports: the first zyre node
        on a computer listens on that same port."""
        for port in _OTHER_PORTS if str(place) == DEFAULT else ():
            try:
                return self._bind_to(place)
            except zmq.ZMQError as error:
                if not is_in_use(error):
                    raise
                place = Endpoint(place.transport, place.host, port)
        return self._bind_to(place)

    def _bind_to(self, place: Endpoint) -> str:
        self._socket.router_mandatory = True  # otherwise libzmq drops parts silently when a queue is full
        self._socket.sndhwm = _MAX_QUEUED_MESSAGES
        self._socket.maxmsgsize = MAX_FRAME_BYTES
        self._socket.ipv6 = place.is_ipv6
        bind_alone(self._socket, str(place))
        return self._socket.get_string(zmq.LAST_ENDPOINT).rstrip("\0")

    @property
    def clients(self) -> int:
        """Number of connected clients."""
        return self._server.clients

    def statistics(self) -> Mapping[str, int]:
        """Return counters since the publisher was created: files and bytes sent, refused messages, and files that
        cannot be published."""
        return {**self._server.counters, "skipped in folder": len(self._left_out.reasons)}

    def close(self) -> None:
        if not self._is_closed:
            rebind.leave(self.endpoint)
        super().close()

    # -- in the thread -----------------------------------------------------------------------------------------------

    def _serve(self) -> None:
        poller = zmq.Poller()
        poller.register(self._socket, zmq.POLLIN)
        poller.register(self._stopping.fileno(), zmq.POLLIN)
        wait = 0
        while self._stopping.fileno() not in dict(poller.poll(wait)):
            now = time.monotonic()
            self._receive(now)
            self._continue_scan(now)
            wait = self._wait(now, self._work_off())

    def _wait(self, now: float, is_busy: bool) -> int:
        """Return how many milliseconds the thread may wait for messages."""
        if is_busy or self._scan is not None:
            return 0
        until_tick = max(1, round(1000 * (min(self._scan_at, self._tick_at) - now)))
        return min(_FULL_MS, until_tick) if self._held else until_tick

    def _receive(self, now: float) -> None:
        if not self._is_listed:
            return
        for _ in range(_BATCH_MESSAGES):
            try:
                client, *frames = self._socket.recv_multipart(zmq.NOBLOCK)
            except zmq.Again:
                return
            if len(frames) == 1 and (answer := self._server.receive(client, frames[0], now)):
                self._send(Send(client, answer))

    def _continue_scan(self, now: float) -> None:
        """Continue to list the files of the folder, or begin again if it is time."""
        if now >= self._tick_at:
            self._tick_at = now + _TIMER_INTERVAL
            self._server.forget_silent(now)
        if self._scan is None:
            if now < self._scan_at:
                return
            self._scan, self._scan_at = Scan(self.folder, self._prefix), now
        try:
            if not self._scan.step():
                return
            if not self._drive.is_here:
                raise FileNotFoundError(self._drive.mount)
            self._publish(self._scan, now)
        except OSError:  # a disconnected drive must not look like a deletion of all files
            self._server.counters["unreadable folder"] += 1
        self._scan, self._is_listed = None, True
        ended = time.monotonic()
        self._scan_at = ended + max(self._interval, _SCAN_PAUSE_FACTOR * (ended - self._scan_at))

    def _publish(self, scan: Scan, now: float) -> None:
        self._server.marks = [(mark, self._prefix + place) for mark, place in scan.walk.marks]
        self._server.modes = scan.modes
        self._server.update(scan.files, scan.unseen | self._unmounted(scan), scan.empty, now)
        self._retry_unread()
        self._report_left_out(scan.walk.left_out)

    def _unmounted(self, scan: Scan) -> set[str]:
        """Return the folders that have become empty because their drive was unmounted. We recognise them by their
        changed device number."""
        missing = {name for name in scan.empty if self._devices.get(name, scan.devices[name]) != scan.devices[name]}
        self._devices = scan.devices | {name: self._devices[name] for name in missing}
        return missing

    def _report_left_out(self, skipped: dict[str, str]) -> None:
        """Warn about the files that aren't published. After the first listing, a skipped file is only reported if it
        appears in two listings in a row, so that the temporary files of editors cause no warnings."""
        reasons = {name: why for name, why in skipped.items() if name in self._skipped or not self._is_listed}
        self._skipped = skipped
        reasons |= dict.fromkeys(self._server.settling.long_writes, STILL_WRITTEN)
        reasons |= {name: why for name, (_, why) in self._unread.items()}
        reasons |= dict.fromkeys(self._server.too_long, "one client takes only paths of up to 255 bytes")
        self._left_out.update({name.removeprefix(self._prefix): why for name, why in reasons.items()})

    def _read(self, read: Read) -> bytes | None:
        try:
            return read_part(self.folder / read.name.removeprefix(self._prefix), read.file, read.offset, read.size)
        except Changed:
            return None
        except OSError as error:
            self._unread[read.name] = read, reason_of(error)
            return None

    def _retry_unread(self) -> None:
        """Send the files that can be read again, for example because a program on Windows has closed them."""
        unread, self._unread = self._unread, {}
        for read, _ in unread.values():
            self._read(read)
            if read.name not in self._unread:
                self._server.send_again(read.name)

    def _work_off(self) -> bool:
        """Send some waiting messages, and the next parts of files. Returns False if there is nothing more to send
        now."""
        for held in list(self._held.values()):
            del self._held[held.client]
            self._send_part(held)
        for _ in range(_BATCH_MESSAGES):
            job = self._server.next_job()
            if job is None:
                return False
            message = self._server.on_part(job, self._read(job)) if isinstance(job, Read) else job
            if message is not None:
                self._send_part(message)
        return True

    def _send_part(self, message: Send) -> None:
        is_full = not self._send(message)
        if is_full:
            self._held[message.client] = message
        self._server.pause(message.client, is_full)

    def _send(self, message: Send) -> bool:
        """Send a message. Returns False if the queue of the client is full."""
        try:
            self._socket.send_multipart((message.client, encode(message.message)), zmq.NOBLOCK)
        except zmq.Again:
            return False
        except zmq.ZMQError:  # the client has gone
            self._server.forget(message.client)
        return True


def _origins_of(folder: Path) -> tuple[str, str]:
    """Return the values of the headers ORIGIN and VOLUME. The second is empty if the folder's disk has no identity."""

    def digest(owner: str) -> str:
        return hashlib.sha256(os.fsencode(f"{owner} {folder}")).hexdigest()[:16]

    file_system = file_system_id(str(folder))
    inode = folder.stat().st_ino
    return digest(platform.node()), digest(f"{file_system}:{inode}") if file_system and inode else ""
