"""Lets a new computer become a member of a secured cluster, if its user knows the code. This runs on the computer of
the authority, which signs the members' keys.

Broadcasts announce the invitation by its number, the first part of the code. The new computer connects to one of the
TCP ports that nodes use, because firewalls already allow these. The invitation ends after three wrong codes, or after a
timeout.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Final

from zyre.config import peer_ports
from zyre.core.own_addresses import Interface
from zyre.engine.discovery.udp import send_broadcast
from zyre.engine.network.taken_ports import refuse_overlap
from zyre.engine.security.authority import DAYS, Authority
from zyre.engine.security.enrolment import ELEMENT_SIZE, EnrolmentFailed, Exchange, encode_announcement, receive, send
from zyre.errors import DecodeError, InvalidConfig, InvalidKey, NetworkError
from zyre.security.certificate import Certificate
from zyre.security.credential import NAME, SIGNING_KEY
from zyre.security.invitation_codes import make_code
from zyre.security.keys import encode_key

__all__ = ["TRIES", "Invitation"]

#: Number of wrong codes after which the invitation ends. With three attempts, an attacker guesses the code of one in
#: 20000 invitations.
TRIES: Final = 3
#: Largest number of computers that can try codes at the same time. If a computer does not answer, its attempt ends
#: after ``enrolment.MESSAGE_TIMEOUT`` seconds.
_MAX_CONNECTIONS: Final = 16
#: Seconds between two announcements of the invitation.
_ANNOUNCE_INTERVAL: Final = 0.5


class Invitation:
    """An invitation for one new member. Raises InvalidConfig if an optional library is missing.

    ``name`` is the name of the new member; by default, the member chooses it. ``metadata`` are the member's
    permissions. If ``numbers_names`` is true and the name is taken, a number is appended to it.

    ``on_stored`` is called when the new member has stored its certificate. If it raises OSError, the member gets no
    receipt, and ``wait`` raises the error.
    """

    def __init__(
        self,
        authority: Authority,
        *,
        name: str | None = None,
        days: float = DAYS,
        renew: bool = False,
        metadata: Mapping[str, str] | None = None,
        numbers_names: bool = False,
        on_stored: Callable[[], object] = lambda: None,
    ) -> None:
        self.number, self.code = make_code(secrets.randbits(64))
        # Create a throwaway key exchange, so that a missing library raises now, and not when the new computer connects.
        Exchange(self.code, inviting=True)
        self.wrong = 0
        """Number of wrong codes so far."""
        self.unconfirmed: Certificate | None = None
        """The certificate that was sent, until the new member has stored it."""
        self._numbers_names, self._on_stored = numbers_names, on_stored
        self._authority = authority
        self._name = name
        self._days = days
        self._renew = renew
        self._metadata = dict(metadata or {})
        self._open = 0
        self._taken = False
        self._outcome: asyncio.Future[Certificate] | None = None
        self._server: asyncio.Server | None = None
        self._port = 0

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
            self._port = int(self._server.sockets[0].getsockname()[1])
            return self._port
        raise NetworkError("there is no TCP port at which an invitation could listen")

    async def wait(
        self, interfaces: Callable[[], Iterable[Interface]], discovery_port: int, timeout: float
    ) -> Certificate:
        """Wait until a computer has become a member. Returns its certificate. Raises EnrolmentFailed after a timeout,
        after too many wrong codes, or if the computer does not confirm that it has stored the certificate. Raises
        OSError if the certificate cannot be stored here. ``interfaces`` is called before each announcement.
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
        datagram = encode_announcement(self.number, self._port)
        while True:
            for interface in interfaces():
                if interface.broadcast:
                    with suppress(OSError):  # the next announcement follows soon
                        send_broadcast(datagram, interface, discovery_port)
            await asyncio.sleep(_ANNOUNCE_INTERVAL)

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
        try:
            revoked = self._authority.revoked
            certificate = self.unconfirmed = self._issue(request)
        except (InvalidConfig, InvalidKey) as error:
            self._taken = False
            await send(writer, exchange.seal({"refused": str(error)}))
            return
        except OSError as error:
            self._end(error)
            await send(
                writer, exchange.seal({"refused": f"the authority cannot store a certificate: {error.strerror}"})
            )
            return
        answer = {
            "cluster": self._authority.cluster,
            "authority": encode_key(self._authority.public.octets),
            "metadata": dict(certificate.metadata),
            "revoked": revoked.pack().hex() if revoked.version else "",
        }
        renew = "if 'zyre enroll' has failed there, invite it again with --renew, because this name has a certificate"
        remedy = "try again" if self._numbers_names else renew
        outcome: Certificate | EnrolmentFailed | OSError = EnrolmentFailed(
            f"the other machine has not confirmed that it is now the member {certificate.metadata[NAME]!r}: {remedy}"
        )
        try:
            await send(writer, exchange.seal(answer))
            exchange.open(await receive(reader))
            try:
                self._on_stored()
            except OSError as error:
                outcome = error
                return
            outcome, self.unconfirmed = certificate, None
            await send(writer, exchange.seal({"done": True}))
        finally:
            self._end(outcome)

    def _open_request(self, exchange: Exchange, sealed: bytes) -> dict[str, Any]:
        """Decrypt the request for a certificate, and count wrong codes.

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

    def _issue(self, request: dict[str, Any]) -> Certificate:
        name, key, signing_key = (request.get(item) for item in (NAME, "key", SIGNING_KEY))
        if not (isinstance(name, str) and isinstance(key, str) and isinstance(signing_key, str)):
            raise InvalidConfig("the request has no member name or no keys")
        name = self._name or name
        if self._numbers_names:
            name = self._authority.free_name(name)
        asked = Certificate(key, None, {NAME: name, SIGNING_KEY: signing_key})
        return self._authority.issue(asked, days=self._days, renew=self._renew, **self._metadata)

    def _end(self, outcome: Certificate | EnrolmentFailed | OSError) -> None:
        if self._outcome is None or self._outcome.done():
            return
        if isinstance(outcome, Certificate):
            self._outcome.set_result(outcome)
        else:
            self._outcome.set_exception(outcome)
