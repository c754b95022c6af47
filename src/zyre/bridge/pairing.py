"""Pairing: two bridges exchange their certificates, authenticated by a short code with the key exchange SPAKE2.

The listening bridge shows the code, and a user types it at the other one. ``zyre invite`` uses the same exchange; see
zyre.engine.security.enrolment. A wrong code tells an attacker nothing, and after three wrong codes the right one is
invalid, too.
"""

from __future__ import annotations

import asyncio
import secrets
from typing import Final

from zyre.bridge.keys import BridgeKeys
from zyre.engine.security.enrolment import ELEMENT_SIZE, EnrolmentFailed, Exchange, receive, send
from zyre.errors import DecodeError, StoreError
from zyre.security.invitation_codes import make_code, read_code

__all__ = ["CodeInvitation", "pair"]

#: Number of wrong codes after which the right one becomes invalid, too.
_MAX_WRONG_CODES: Final = 3


class CodeInvitation:
    """The code that a listening bridge shows. It works once. Raises InvalidConfig."""

    def __init__(self, keys: BridgeKeys, name: str) -> None:
        self._keys = keys
        self._name = name
        self._wrong = 0
        self.code: str | None = make_code(secrets.randbits(64))[1]
        """The code; None after it was used, or after three wrong ones."""
        Exchange(self.code or "", inviting=True)  # fail early, with InvalidConfig, if a library is missing

    @property
    def has_ended(self) -> bool:
        """Whether the code is invalid because too many wrong ones were entered."""
        return self._wrong >= _MAX_WRONG_CODES

    def _is_open(self) -> bool:
        return self.code is not None

    async def answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> str | None:
        """Pair with a bridge that has connected, and return its name. Returns None if that fails, for example because
        its code is wrong. Raises StoreError if this computer cannot store the other one's certificate."""
        if self.code is None:
            return None
        exchange = Exchange(self.code, inviting=True)
        try:
            exchange.finish_key_exchange(await receive(reader, ELEMENT_SIZE))
            await send(writer, exchange.element)
            request = exchange.open(await receive(reader))
            name, certificate = str(request["name"]), str(request["certificate"])
            if not self._is_open():  # another bridge has used the code in the meantime
                return None
            self._keys.remember(name, certificate)
            self.code = None
            await send(writer, exchange.seal({"name": self._name, "certificate": self._keys.certificate}))
        except EnrolmentFailed as error:
            if "codes" in str(error):
                self._wrong += 1
                if self.has_ended:
                    self.code = None
            return None
        except StoreError:
            raise
        except DecodeError, KeyError, OSError:
            return None
        return name


async def pair(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, code: str, keys: BridgeKeys, name: str
) -> str:
    """Pair with a listening bridge, and return its name. Raises EnrolmentFailed, DecodeError, InvalidConfig."""
    exchange = Exchange(read_code(code)[1], inviting=False)
    await send(writer, exchange.element)
    try:
        exchange.finish_key_exchange(await receive(reader, ELEMENT_SIZE))
    except DecodeError:
        raise EnrolmentFailed(
            "what listens there is no bridge: give the port that 'zyre bridge --listen' shows at the other side"
        ) from None
    except EnrolmentFailed:
        raise EnrolmentFailed(
            "the other bridge accepts no code any more, because its code was used already, or after three wrong ones: "
            "start 'zyre bridge --listen' there again"
        ) from None
    await send(writer, exchange.seal({"name": name, "certificate": keys.certificate}))
    try:
        answer = exchange.open(await receive(reader))
    except EnrolmentFailed:
        raise EnrolmentFailed(
            "the code was wrong: enter the one that 'zyre bridge --listen' shows at the other side"
        ) from None
    try:
        far_name, certificate = str(answer["name"]), str(answer["certificate"])
    except KeyError:
        raise DecodeError("the other bridge has sent no certificate") from None
    keys.remember(far_name, certificate)
    return far_name
