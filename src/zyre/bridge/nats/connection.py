"""The connection to a NATS server: it runs in a thread of its own, and connects again whenever it breaks."""

from __future__ import annotations

import asyncio
import logging
import re
import ssl
from collections.abc import Callable, Collection
from contextlib import suppress
from typing import Any, Final, NamedTuple

from nats.aio.client import Client
from nats.aio.msg import Msg

from zyre.bridge.broker import BROKER_RESTART_DELAY, FLUSH_TIMEOUT
from zyre.bridge.broker_address import refusal_of
from zyre.bridge.broker_outbox import BrokerOutbox, Message
from zyre.bridge.nats.subjects import is_subject
from zyre.support.system.loop_thread import LoopThread
from zyre.wire.services import MARK, RETAINED

__all__ = ["Connection", "Server"]
#: The beginning of a retained value.
_RETAINED_PREFIX: Final = MARK + bytes((RETAINED,))

_log = logging.getLogger("zyre")

#: Retry delays in seconds for connecting to the server: the first one, which doubles each time, and the longest. So a
#: bridge reconnects within two seconds after the server has returned.
_FIRST_RETRY_DELAY: Final = 0.1
_MAX_RETRY_DELAY: Final = 2.0
#: Interval in seconds of the checks whether the connection was closed, or a task has ended.
_POLL_INTERVAL: Final = 0.1
#: Timeout in seconds for each step of connecting. It is long enough for slow mobile networks.
_TIMEOUT: Final = 10
#: Seconds between two pings. The connection counts as lost when the server has not answered two of them.
_PING_INTERVAL: Final = 5
#: Size limit in bytes of the received messages that were not processed yet. It is higher if the server allows longer
#: messages.
_MAX_PENDING_BYTES: Final = 8 << 20
#: Waiting messages are written together, up to this number of bytes.
_BATCH_BYTES: Final = 64 << 10
#: Maximum number of messages that the server hasn't confirmed. With a round-trip time of 100 ms, this allows 20,000
#: messages per second.
_MAX_MESSAGES_IN_FLIGHT: Final = 2000
#: Matches the error that the server sends if its permissions forbid a subject. Case is ignored, because the library
#: converts the error to lower case.
_REFUSAL: Final = re.compile(r'permissions violation for (\w+) .*?"(.*)"', re.IGNORECASE)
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


class _TolerantClient(Client):
    """A client that tolerates invalid subjects and headers. NATS servers forward arbitrary bytes in them, and the
    library would disconnect if it couldn't decode them."""

    async def _process_msg(self, sid: int, subject: bytes, reply: bytes, data: bytes, headers: bytes) -> None:
        subject, reply = (text.decode(errors="backslashreplace").encode() for text in (subject, reply))
        try:
            await super()._process_msg(sid, subject, reply, data, headers)
        except ValueError, IndexError:
            await super()._process_msg(sid, subject, reply, data, b"")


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
        self.outbox = BrokerOutbox("NATS server", self._fault_of)
        self.server_id = ""
        """The identity that the server has chosen at its start."""
        self.has_lists = True
        """False if the server's permissions forbid the lists of peers."""
        self.longest = 1 << 20
        """Size limit of a message in bytes. The server tells its limit when the connection begins; the default of NATS
        is 1 MiB."""
        self._server = server
        self._subjects = subjects
        self._on_message = on_message
        self._on_change = on_change
        self._error: Exception | None = None
        self._wake = asyncio.Event()
        self._is_idle = False
        """Whether the task that sends messages is waiting, and must be woken for the next message."""
        self._written = 0
        """Number of messages written to the current connection that the server has not confirmed."""
        self._has_written = asyncio.Event()
        self._thread = LoopThread("zyre-bridge-nats", self._keep_connected)
        self._end = self._thread.stopping

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        """Send the waiting messages if that is possible within three seconds, and disconnect."""
        if self._thread.takes_calls:
            self._open(self.outbox.connection)
            self.outbox.flush(FLUSH_TIMEOUT)
            self._thread.stop()

    def _fault_of(self, message: Message) -> str:
        texts = "".join((*message.fields, *message.fields.values()))
        if not (is_subject(message.topic) and is_subject(message.reply or "none") and texts.isprintable()):
            return "NATS does not allow its subject or headers"
        size = _HEADERS + _HEADER * len(message.fields) + len(texts.encode()) + len(message.payload)
        return f"it is too long; the limit is {self.longest} bytes" if size > self.longest else ""

    def send(self, message: Message) -> None:
        """Send a message as soon as there is a connection. Any thread may call this."""
        self.outbox.put(message)
        self._wake_sender()

    def _open(self, connection: int) -> None:
        self.outbox.open(connection)
        self._wake_sender()

    def _wake_sender(self) -> None:
        if self._is_idle:
            self._is_idle = False
            self._thread.call(self._wake.set)

    # -- in the thread of the connection ---------------------------------------------------------------------------

    async def _keep_connected(self) -> None:
        asyncio.get_running_loop().set_exception_handler(_on_loop_error)
        delay = _FIRST_RETRY_DELAY
        while not self._end.is_set():
            client = _TolerantClient()
            connecting, end = asyncio.create_task(self._connect(client)), asyncio.create_task(self._end.wait())
            try:
                await asyncio.wait([connecting, end], return_when=asyncio.FIRST_COMPLETED)
                await _cancel([connecting])
                connecting.result()
                delay = _FIRST_RETRY_DELAY
                await self._serve(client, end)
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
            self.outbox.close()
            if not self._end.is_set():
                self._on_change(problem)
            with suppress(TimeoutError):
                await asyncio.wait_for(self._end.wait(), delay)
            delay = min(2 * delay, _MAX_RETRY_DELAY)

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
            ping_interval=_PING_INTERVAL,
            pending_size=_BATCH_BYTES,
            tls=server.tls,
            user=server.user if server.password is not None else None,
            password=server.password,
            token=server.user if server.password is None else None,
        )
        self.longest = client.max_payload
        limit = max(_MAX_PENDING_BYTES, 2 * self.longest)
        for subject in self._subjects:
            await client.subscribe(subject, cb=self._receive, pending_bytes_limit=limit)
        await client.flush(_TIMEOUT)

    async def _serve(self, client: Client, end: asyncio.Task[Any]) -> None:
        """Send messages until the connection breaks or ``end`` is done."""
        self._written, self.outbox.window = 0, _MAX_MESSAGES_IN_FLIGHT
        former, self.server_id = self.server_id, client._server_info.get("server_id", "")
        self._on_change("")
        # A new server id means that the server has restarted. Let the other clients reconnect before we send, or they
        # would miss our messages.
        delay = BROKER_RESTART_DELAY if former not in ("", self.server_id) else 0
        asyncio.get_running_loop().call_later(delay, self._open, self.outbox.connection)
        jobs = [asyncio.create_task(job) for job in (self._send(client), self._confirm(client), _closed(client))]
        await asyncio.wait([*jobs, end], return_when=asyncio.FIRST_COMPLETED)
        await _cancel(jobs)

    async def _send(self, client: Client) -> None:
        while True:
            message = self.outbox.next()
            if message is None:
                self._wake.clear()
                self._is_idle = True
                # Check again: another thread may have added a message just before we set the flag, and so didn't wake
                # us.
                message = self.outbox.next()
            if message is None:
                await self._wake.wait()
                continue
            await client.publish(message.topic, message.payload, message.reply, dict(message.fields) or None)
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
            self._wake.set()

    async def _receive(self, message: Msg) -> None:
        if message.data.startswith(_RETAINED_PREFIX):
            # Each subscription has a task. Let the others deliver the earlier shouts, which a retained value must not
            # overtake.
            await asyncio.sleep(0)
        self._on_message(message)

    async def _on_error(self, error: Exception) -> None:
        _log.debug("NATS: %s", error)
        if refusal := _REFUSAL.search(str(error)):
            action, subject = refusal.groups()
            is_list = subject.endswith(".@peers")
            self.has_lists = self.has_lists and not is_list
            if action.lower() == "publish":
                is_value = is_list or subject.lower().startswith("_inbox.")
                self.outbox.refuse(Message(subject, b"", {}, is_value), "Permissions Violation; see its permissions")
            else:
                _log.warning("the NATS server refuses the subject %s to the bridge; see its permissions", subject)
        self._error = error

    def _explain(self, error: BaseException) -> str:
        place = f"{self._server.host}:{self._server.port}"
        if "authorization" in str(error).lower():
            return f"the NATS server at {place} refuses the user or the password; give nats://USER:PASSWORD@HOST"
        cause = self._error or error
        if isinstance(cause, (OSError, TimeoutError)):
            return refusal_of(cause, self._server.host, self._server.port, "NATS server")
        return f"the NATS server at {place} refuses the connection: {cause}"


def _on_loop_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """The library closes a connection in a task that nobody awaits. If the connection is broken, that task fails, and
    asyncio would log a traceback. The bridge reports the lost connection itself."""
    if isinstance(error := context.get("exception"), OSError):
        _log.debug("a task of the NATS client has failed: %r", error)
    else:
        loop.default_exception_handler(context)


async def _cancel(tasks: Collection[asyncio.Task[Any]]) -> None:
    """Cancel tasks until they have ended. Once is not enough: the library ignores a cancellation while it flushes."""
    while running := [task for task in tasks if task.cancel()]:
        await asyncio.wait(running, timeout=_POLL_INTERVAL)
    await asyncio.gather(*tasks, return_exceptions=True)


async def _closed(client: Client) -> None:
    """Wait until the connection is closed. This is checked regularly, because some releases of the library do not call
    the callback for it."""
    while not client.is_closed:
        await asyncio.sleep(_POLL_INTERVAL)
