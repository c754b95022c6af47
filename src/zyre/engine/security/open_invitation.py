"""Waits for a computer whose user knows a short code.

Broadcasts announce the invitation by its number, the first part of the code. The other computer connects to one of the
TCP ports that nodes use, because firewalls already allow these. The invitation ends after three wrong codes, or after a
timeout.
"""

from __future__ import annotations

import asyncio
import secrets
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from typing import Any, Final

from zyre.config import peer_ports
from zyre.core.own_addresses import Interface
from zyre.engine.discovery.udp import send_broadcast
from zyre.engine.network.taken_ports import refuse_overlap
from zyre.engine.security.enrolment import (
    ELEMENT_SIZE,
    Channel,
    EnrolmentFailed,
    Exchange,
    encode_announcement,
    receive,
    send,
)
from zyre.errors import DecodeError, NetworkError
from zyre.security.invitation_codes import make_code

__all__ = ["ANNOUNCE_INTERVAL", "TRIES", "OpenInvitation"]


#: Number of wrong codes after which the invitation ends. With three attempts, an attacker guesses the code of one in
#: 20000 invitations.
TRIES: Final = 3
#: Largest number of computers that can try codes at the same time. If a computer does not answer, its attempt ends
#: after ``enrolment.MESSAGE_TIMEOUT`` seconds.
_MAX_CONNECTIONS: Final = 16
#: Seconds between two announcements of the invitation.
ANNOUNCE_INTERVAL: Final = 0.5


class OpenInvitation[T](ABC):
    """An invitation for one computer. A subclass says what that computer gets. Raises InvalidConfig if a library is
    missing.

    The invitation avoids the numbers in ``in_use``, which belong to other invitations in the network.
    """

    def __init__(self, in_use: Collection[int] = ()) -> None:
        self.number, self.code = make_code(secrets.randbits(64), in_use)
        # Create a throwaway key exchange, so that a missing library raises now, and not when the new computer connects.
        Exchange(self.code, inviting=True)
        self.wrong = 0
        """Number of wrong codes so far."""
        self.port = 0
        self._open = 0
        self._taken = False
        self._outcome: asyncio.Future[T] | None = None
        self._server: asyncio.Server | None = None

    def __repr__(self) -> str:
        return f"<Invitation {self.number}>"

    async def listen(self, discovery_port: int) -> int:
        """Start to accept connections. Returns the TCP port. Raises NetworkError if no port is free."""
        for port in (*peer_ports(discovery_port), 0):
            try:
                refuse_overlap("0.0.0.0", port)
                self._server = await asyncio.start_server(
                    self._on_connection, "0.0.0.0", port, backlog=_MAX_CONNECTIONS
                )
            except OSError:
                continue
            self.port = int(self._server.sockets[0].getsockname()[1])
            return self.port
        raise NetworkError("there is no TCP port at which an invitation could listen")

    async def wait(self, interfaces: Callable[[], Iterable[Interface]], discovery_port: int, timeout: float) -> T:
        """Wait until a computer has used the code, and return the outcome. Raises EnrolmentFailed after a timeout,
        after too many wrong codes, or if the computer does not finish. Raises OSError if the outcome cannot be stored
        here. ``interfaces`` is called before each announcement.
        """
        self._outcome = asyncio.get_running_loop().create_future()
        announcing = asyncio.create_task(self._announce(interfaces, discovery_port))
        try:
            async with asyncio.timeout(timeout):
                return await self._outcome
        except TimeoutError:
            raise EnrolmentFailed("no computer used the invitation in time: it has ended") from None
        finally:
            announcing.cancel()
            self.close()

    def close(self) -> None:
        if self._server is not None:
            self._server.close()

    async def _announce(self, interfaces: Callable[[], Iterable[Interface]], discovery_port: int) -> None:
        datagram = encode_announcement(self.number, self.port)
        while True:
            for interface in interfaces():
                if interface.broadcast:
                    with suppress(OSError):  # the next announcement follows soon
                        send_broadcast(datagram, interface, discovery_port)
            await asyncio.sleep(ANNOUNCE_INTERVAL)

    async def _on_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self._open >= _MAX_CONNECTIONS or self._outcome is None or self._outcome.done():
            writer.close()
            return
        self._open += 1
        try:
            await self._exchange(reader, writer)
        except EnrolmentFailed, DecodeError, OSError:
            pass  # any program can connect here, and wrong codes were already counted
        finally:
            self._open -= 1
            writer.close()

    async def _exchange(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        exchange = Exchange(self.code, inviting=True)
        exchange.finish_key_exchange(await receive(reader, ELEMENT_SIZE))
        await send(writer, exchange.element)
        request = self._open_request(exchange, await receive(reader))
        await self._serve(Channel(exchange, reader, writer), request)

    def _open_request(self, exchange: Exchange, sealed: bytes) -> dict[str, Any]:
        """Decrypt the first message, and count wrong codes.

        There must be no ``await`` between the check of the number of wrong codes and its increase. Otherwise, an
        attacker with parallel connections would have more attempts.
        """
        if self._taken or self.wrong >= TRIES:
            raise EnrolmentFailed("the invitation has ended")
        try:
            request = exchange.open(sealed)
        except EnrolmentFailed:
            self.wrong += 1
            if self.wrong >= TRIES:
                self._end(EnrolmentFailed(f"{TRIES} wrong codes: the invitation has ended. It may be an attack"))
            raise
        self._taken = True
        return request

    @abstractmethod
    async def _serve(self, channel: Channel, request: dict[str, Any]) -> None:
        """Answer the first message of a computer that knows the code. Then call ``_end``, or clear ``_taken`` to wait
        for another computer."""

    def _end(self, outcome: T | Exception) -> None:
        if self._outcome is None or self._outcome.done():
            return
        if isinstance(outcome, Exception):
            self._outcome.set_exception(outcome)
        else:
            self._outcome.set_result(outcome)
