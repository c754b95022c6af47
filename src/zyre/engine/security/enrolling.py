"""Makes this computer a member of a secured cluster. The user needs a code, which ``zyre invite`` has printed
on a computer of the cluster.

This module finds the invitation on the network, proves that the user knows the code, and stores the certificate that
the cluster sends.
"""

from __future__ import annotations

import asyncio
import socket
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final

from zyre.engine.security.authority import join_cluster, load_member, new_request, read_revoked, save_revoked
from zyre.engine.security.enrolment import (
    ANNOUNCEMENT_SIZE,
    ELEMENT_SIZE,
    Channel,
    EnrolmentFailed,
    Exchange,
    read_announcement,
    receive,
    send,
)
from zyre.engine.security.signing import VerifyingKey
from zyre.errors import AddressInUse, DecodeError, InvalidKey, NetworkError, UsageError
from zyre.security.certificate import Certificate
from zyre.security.credential import NAME, SIGNING_KEY, credential_of
from zyre.security.invitation_codes import read_code
from zyre.security.keys import decode_key
from zyre.security.revocation import NONE_REVOKED, Revocations
from zyre.support.system.socket_options import share_port

__all__ = ["calling_on", "enroll", "find_invitation", "numbers_in_use", "request_of", "store_membership"]

_WRONG: Final = (
    "the codes are not the same, or the invitation has ended: type the code again, or ask for a new one. An "
    "invitation ends after three wrong codes"
)
_ON_A_MAC: Final = ". A Mac also needs the permission for the local network, which 'zyre doctor' tests"


@asynccontextmanager
async def _announcements(discovery_port: int) -> AsyncIterator[Callable[[], Awaitable[tuple[int, str, int]]]]:
    """Yield a function that waits for the next announcement, and returns its number, address and TCP port."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
        receiver.setblocking(False)
        share_port(receiver)
        try:
            receiver.bind(("", discovery_port))
        except OSError:
            raise AddressInUse(f"udp://*:{discovery_port}") from None

        async def hear() -> tuple[int, str, int]:
            while True:
                data, source = await asyncio.get_running_loop().sock_recvfrom(receiver, ANNOUNCEMENT_SIZE + 1)
                if (announced := read_announcement(data)) is not None:
                    return announced[0], source[0], announced[1]

        yield hear


async def numbers_in_use(discovery_port: int, seconds: float) -> set[int]:
    """The numbers of the invitations that are heard within this time."""
    numbers: set[int] = set()
    with suppress(TimeoutError, AddressInUse):
        async with _announcements(discovery_port) as hear, asyncio.timeout(seconds):
            while True:
                numbers.add((await hear())[0])
    return numbers


async def find_invitation(
    number: int, discovery_port: int, timeout: float, ignored: Collection[tuple[str, int]] = ()
) -> tuple[str, int]:
    """Find the invitation with this number, the first part of the code. Returns its address and TCP port, which are not
    among ``ignored``. Raises EnrolmentFailed, AddressInUse.
    """
    try:
        async with _announcements(discovery_port) as hear, asyncio.timeout(timeout):
            while True:
                found, address, port = await hear()
                if found == number and (address, port) not in ignored:
                    return address, port
    except TimeoutError:
        raise EnrolmentFailed(
            f"no invitation with the number {number} was heard: is the other machine still waiting, and in this "
            "network? If broadcasts do not reach from there to here, give its address: --host HOST:PORT"
            + (_ON_A_MAC if sys.platform == "darwin" else "")
        ) from None


@asynccontextmanager
async def calling_on(
    code: str, host: str, port: int, request: dict[str, Any]
) -> AsyncIterator[tuple[Channel, dict[str, Any]]]:
    """Send the first message to the invitation at ``host`` and ``port``. Yields the connection and the answer.

    Raises EnrolmentFailed, InvalidConfig, NetworkError, and UsageError if the other machine refuses the request.
    """
    exchange = Exchange(read_code(code)[1], inviting=False)
    try:
        async with asyncio.timeout(10):
            reader, writer = await asyncio.open_connection(host, port)
    except (OSError, TimeoutError) as error:
        raise NetworkError(f"tcp://{host}:{port} cannot be reached: {error or 'no answer'}") from None
    try:
        await send(writer, exchange.element)
        exchange.finish_key_exchange(await receive(reader, ELEMENT_SIZE))
        channel = Channel(exchange, reader, writer)
        await channel.send(request)
        try:
            answer = await channel.receive()
        except EnrolmentFailed:
            raise EnrolmentFailed(_WRONG) from None
        if isinstance(refused := answer.get("refused"), str):
            raise UsageError(refused)
        yield channel, answer
    except ConnectionError:
        raise EnrolmentFailed("the other machine has ended the exchange") from None
    except DecodeError as error:
        raise EnrolmentFailed(f"that is no invitation: {error}") from None
    finally:
        writer.close()


def request_of(keys: Certificate) -> dict[str, Any]:
    """The first message of a computer that wants a certificate for its new keys."""
    return {NAME: keys.metadata[NAME], "key": keys.public_key, SIGNING_KEY: keys.metadata[SIGNING_KEY]}


async def enroll(code: str, name: str, directory: str | Path, host: str, port: int) -> Path:
    """Make this computer a member, with the invitation at ``host`` and ``port``. Returns the directory that stores the
    membership.

    Raises EnrolmentFailed, InvalidConfig, InvalidKey, NetworkError, OSError.
    """
    keys = new_request(name)
    async with calling_on(code, host, port, request_of(keys)) as (channel, answer):
        folder = store_membership(keys, answer, directory)
        await channel.send({"done": True})
    return folder


def store_membership(request: Certificate, answer: dict[str, Any], directory: str | Path) -> Path:
    """Verify the certificate in the answer, and write the directory with the membership."""
    cluster, key, metadata, revoked = (answer.get(item) for item in ("cluster", "authority", "metadata", "revoked"))
    if not (isinstance(cluster, str) and isinstance(key, str) and isinstance(metadata, dict)):
        raise DecodeError("the answer says nothing of a cluster")
    authority = VerifyingKey(decode_key(key, "authority's key"))
    about = {str(item): str(value) for item, value in metadata.items()}
    certificate = Certificate(request.public_key, request.secret_key, about)
    credential = credential_of(certificate)
    if about[SIGNING_KEY] != request.metadata[SIGNING_KEY] or not authority.verifies(
        credential.signature, credential.signed
    ):
        raise InvalidKey("certificate", "that came is not the one that was asked for")
    revocations = Revocations.unpack(bytes.fromhex(str(revoked))) if revoked else NONE_REVOKED
    if revocations.version and not authority.verifies(revocations.signature, revocations.signed):
        raise InvalidKey("list of revocations", "that came is not signed by the authority")
    folder = join_cluster(directory, cluster, authority, certificate)
    # Store the received list of revoked keys only if it is newer than ours. It can be older if the authority was
    # restored from a backup.
    if revocations.version > read_revoked(folder, authority).version:
        save_revoked(folder, revocations)
    load_member(folder)
    return folder
