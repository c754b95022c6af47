"""Finds out why a bridge cannot connect to another one."""

from __future__ import annotations

import asyncio
import os
import secrets
from typing import Final

from zyre.bridge.connection import dial, refusal_of
from zyre.bridge.keys import BridgeKeys
from zyre.bridge.wire import NO_SESSION, Hello, check_hello, decode, encode
from zyre.errors import ZyreError
from zyre.identity import PeerId
from zyre.version import PROTOCOL

__all__ = ["check"]

#: Timeout in seconds for the answer of the other bridge.
_REPLY_TIMEOUT: Final = 5.0


def check(host: str, port: int, keys: str | os.PathLike[str]) -> tuple[str, Hello | None]:
    """Ask a listening bridge for its name and groups. Returns an empty text and the answer or, if that fails, the
    reason and None. Raises InvalidConfig."""
    return asyncio.run(_check(host, port, BridgeKeys(keys)))


async def _check(host: str, port: int, keys: BridgeKeys) -> tuple[str, Hello | None]:
    try:
        connection = await dial(host, port, keys.context(is_server=False))
        try:
            own = PeerId.parse(secrets.token_bytes(16))
            connection.send(encode(Hello(PROTOCOL, own, NO_SESSION, "doctor", (), NO_SESSION, 0, (), ())))
            async with asyncio.timeout(_REPLY_TIMEOUT):
                answer = decode(await connection.receive())
        finally:
            connection.close()
        return "", check_hello(answer)
    except (OSError, ZyreError, asyncio.IncompleteReadError) as error:
        return refusal_of(error, host, port, keys), None
