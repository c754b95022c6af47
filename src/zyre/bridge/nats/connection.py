"""The connection to a NATS server: it runs in a thread of its own, and connects again whenever it breaks."""

from __future__ import annotations

import asyncio
import logging
import ssl
import threading
from collections.abc import Callable, Collection
from contextlib import suppress
from typing import Any, Final, NamedTuple

from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import BadSubjectError, MaxPayloadError, UnexpectedEOF
from nats.errors import Error as NatsError

from zyre.bridge.broker import RETURN, refusal_of
from zyre.bridge.nats.outbox import Message, Outbox

__all__ = ["Connection", "Server"]

_log = logging.getLogger("zyre")

#: Retry delays in seconds for connecting to the server: the first one, which doubles each time, and the longest. So a
#: bridge reconnects within two seconds after the server has returned.
_FIRST_RETRY: Final = 0.1
_LONGEST_RETRY: Final = 2.0
#: Interval in seconds of the checks whether the connection was closed, or a task has ended.
_LOOK: Final = 0.1
#: Timeout in seconds for each step of connecting. It is long enough for slow mobile networks.
_TIMEOUT: Final = 10
#: Seconds between two pings. The connection counts as lost when the server has not answered two of them.
_PING: Final = 5
#: Size limit in bytes of the received messages that were not processed yet. It is higher if the server allows longer
#: messages.
_MOST_RECEIVED: Final = 8 << 20
#: Waiting messages are written together, up to this number of bytes.
_BATCH: Final = 64 << 10
#: When the bridge stops, it sends waiting messages for up to this number of seconds.
_FAREWELL: Final = 3.0
#: Bytes that the headers of a message need in addition to their names and values: a fixed number for all headers
#: together, and a number for each header.
_HEADERS, _HEADER = 12, 4


class Server(NamedTuple):
    """Address of a NATS server, and how to log in."""

    host: str
    port: int
    tls: ssl.SSLContext | None
    user: str | None
    """The user, or a token if there is no password."""
    password: str | None


class Connection:
    """Sends messages to a server, and receives messages from it. ``on_message`` is called for each message on
    ``subjects``. ``on_change`` is called with an empty text when the connection begins, and with the reason when it
    ends. Both run in the thread of the connection."""

    def __init__(
        self,
        server: Server,
        subjects: Collection[str],
        on_message: Callable[[Msg], None],
        on_change: Callable[[str], None],
    ) -> None:
        self.outbox = Outbox()
        self.longest = 1 << 20
        """Size limit of a message in bytes. The server tells its limit when the connection begins; the default of NATS
        is 1 MiB."""
        self._server = server
        self._subjects = subjects
        self._on_message = on_message
        self._on_change = on_change
        self._error: Exception | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._end = asyncio.Event()
        self._wake = asyncio.Event()
        self._is_idle = False
        """Whether the task that sends messages is waiting, and must be woken for the next message."""
        self._written = 0
        """Number of messages written to the current connection that the server has not confirmed."""
        self._has_written = asyncio.Event()
        self._was_lost = False
        """Whether the connection broke. Waiting messages are then delayed, until other bridges are back, too."""
        self._thread = threading.Thread(target=self._run, name="zyre-bridge-nats", daemon=True)

    def start(self) -> None:
        self._loop = asyncio.new_event_loop()
        self._thread.start()

    def stop(self) -> None:
        """Send the waiting messages if that is possible within three seconds, and disconnect."""
        if self._loop is not None and not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._end.set)
            self._thread.join()

    def send(self, message: Message) -> bool:
        """Send a message as soon as there is a connection. Returns False if it is dropped, because too many bytes wait
        or because the server does not accept its length. Any thread may call this."""
        headers = _HEADERS + sum(len(name) + len(value) + _HEADER for name, value in message.headers.items())
        if len(message.payload) + headers > self.longest:
            _log.warning("a message of %d bytes is too long for the NATS server", len(message.payload))
            return False
        if not self.outbox.put(message):
            return False
        if self._is_idle and self._loop is not None:
            self._is_idle = False
            with suppress(RuntimeError):  # the connection has just been stopped
                self._loop.call_soon_threadsafe(self._wake.set)
        return True

    # -- in the thread of the connection ---------------------------------------------------------------------------

    def _run(self) -> None:
        assert self._loop is not None
        try:
            self._loop.run_until_complete(self._keep_connected())
        finally:
            self._loop.close()

    async def _keep_connected(self) -> None:
        delay = _FIRST_RETRY
        while not self._end.is_set():
            client = Client()
            connecting, end = asyncio.create_task(self._connect(client)), asyncio.create_task(self._end.wait())
            try:
                await asyncio.wait([connecting, end], return_when=asyncio.FIRST_COMPLETED)
                await _cancel([connecting])
                connecting.result()
                delay = _FIRST_RETRY
                await self._serve(client, end)
                self._was_lost = True
                problem = "the connection to the NATS server was lost"
            # also catch unexpected exceptions, because the bridge must connect again
            except (Exception, asyncio.CancelledError) as error:
                _log.debug("no connection to the NATS server", exc_info=True)
                problem = self._explain(error)
            finally:
                with suppress(Exception):
                    await client.close()
                # the library leaves tasks behind after a lost connection, and asyncio would complain of each
                await _cancel(asyncio.all_tasks() - {asyncio.current_task()})
            self.outbox.resend()
            if not self._end.is_set():
                self._on_change(problem)
            with suppress(TimeoutError):
                await asyncio.wait_for(self._end.wait(), delay)
            delay = min(2 * delay, _LONGEST_RETRY)

    async def _connect(self, client: Client) -> None:
        server, self._error = self._server, None
        host = f"[{server.host}]" if ":" in server.host else server.host
        await client.connect(
            f"nats://{host}:{server.port}",
            name="zyre bridge",
            error_cb=self._on_error,
            no_echo=True,
            allow_reconnect=False,  # `_keep_connected` reconnects, because it knows which messages are not confirmed
            max_reconnect_attempts=1,
            reconnect_time_wait=0,
            connect_timeout=_TIMEOUT,
            ping_interval=_PING,
            pending_size=_BATCH,
            tls=server.tls,
            user=server.user if server.password is not None else None,
            password=server.password,
            token=server.user if server.password is None else None,
        )
        self.longest = client.max_payload
        limit = max(_MOST_RECEIVED, 2 * self.longest)
        for subject in self._subjects:
            await client.subscribe(subject, cb=self._receive, pending_bytes_limit=limit)
        await client.flush(_TIMEOUT)

    async def _serve(self, client: Client, end: asyncio.Task[Any]) -> None:
        """Send messages until the connection breaks or ``end`` is done."""
        self._written = 0
        self._on_change("")
        jobs = [asyncio.create_task(job) for job in (self._send(client), self._confirm(client), _closed(client))]
        await asyncio.wait([*jobs, end], return_when=asyncio.FIRST_COMPLETED)
        if end.done():
            with suppress(TimeoutError):
                async with asyncio.timeout(_FAREWELL):
                    while not self.outbox.is_empty and not any(job.done() for job in jobs):
                        await asyncio.sleep(0.01)
        await _cancel(jobs)

    async def _send(self, client: Client) -> None:
        if self._was_lost:
            with suppress(TimeoutError):
                await asyncio.wait_for(self._end.wait(), RETURN)
            self._was_lost = False
        while True:
            message = self.outbox.next()
            if message is None:
                self._wake.clear()
                self._is_idle = True
                message = self.outbox.next()  # look again: a message may have been added just before the flag was set
            if message is None:
                await self._wake.wait()
                continue
            try:
                await client.publish(message.subject, message.payload, message.reply, dict(message.headers) or None)
            except (BadSubjectError, MaxPayloadError) as error:
                self.outbox.refuse()
                _log.warning("the bridge cannot send a message to %s: %s", message.subject, error)
                continue
            self._written += 1
            self._has_written.set()

    async def _confirm(self, client: Client) -> None:
        """Ping the server after sending messages. The server processes everything in order, so its answer to the ping
        confirms that it has received the messages."""
        while True:
            await self._has_written.wait()
            self._has_written.clear()
            count = self._written
            await client.flush(_TIMEOUT)
            self.outbox.confirm(count)
            self._written -= count

    async def _receive(self, message: Msg) -> None:
        self._on_message(message)

    async def _on_error(self, error: Exception) -> None:
        if isinstance(error, NatsError) and not isinstance(error, UnexpectedEOF) and str(error) != str(self._error):
            _log.debug("NATS: %s", error)
            if "permissions violation" in str(error).lower():
                _log.warning("the NATS server refuses a subject: %s", error)
        self._error = error

    def _explain(self, error: BaseException) -> str:
        place = f"{self._server.host}:{self._server.port}"
        if "authorization" in str(error).lower():
            return f"the NATS server at {place} refuses the user or the password; give nats://USER:PASSWORD@HOST"
        cause = self._error or error
        if isinstance(cause, (OSError, TimeoutError)):
            return refusal_of(cause, self._server.host, self._server.port, "NATS server")
        return f"the NATS server at {place} refuses the connection: {cause}"


async def _cancel(tasks: Collection[asyncio.Task[Any]]) -> None:
    """Cancel tasks until they have ended. Once is not enough: the library ignores a cancellation while it flushes, and
    so does ``asyncio.wait_for`` of Python 3.11 if its result has just arrived."""
    while running := [task for task in tasks if task.cancel()]:
        await asyncio.wait(running, timeout=_LOOK)
    await asyncio.gather(*tasks, return_exceptions=True)


async def _closed(client: Client) -> None:
    """Wait until the connection is closed. This is checked regularly, because some releases of the library do not call
    the callback for it."""
    while not client.is_closed:
        await asyncio.sleep(_LOOK)
