"""The header and the reply by which two nodes of paired computers move to their encrypted ports.

Specified in docs/reference/protocol/wire-paired-connections.md.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final, NamedTuple

from zyre.endpoint import KEY_AND_PORT

__all__ = [
    "ENCRYPTED_IDENTITY",
    "PAIRING_HEADER",
    "PRIVATE_HEADER",
    "REFUSAL",
    "Claim",
    "decode_redirect",
    "encode_redirect",
    "read_claim",
]

PAIRING_HEADER: Final = "X-ZYRE-PAIRING"
#: Marks a private node. It is an ordinary header, because it can come and go while the node runs.
PRIVATE_HEADER: Final = "X-PRIVATE-COMPUTER"
#: The first byte of a DEALER's identity on the encrypted port; on the plain port it is 01. With different identities,
#: a plain connection cannot displace an encrypted one.
ENCRYPTED_IDENTITY: Final = 2

#: The reply to a HELLO if one of the two nodes is private, and they are not paired.
REFUSAL: Final = b"ZYP\x02"

_CLAIM: Final = re.compile(f"({KEY_AND_PORT})(?: (.+))?")
_REDIRECT: Final = b"ZYP\x01"


class Claim(NamedTuple):
    """What a node says about its computer. It proves nothing until the node has connected with that key."""

    key: str
    """The computer's public key and the node's encrypted port, in the form of ``Endpoint.key``."""
    introduction: str = ""
    """Shows computers that do not know the key yet that one of their own has paired with it."""

    def __str__(self) -> str:
        return f"{self.key} {self.introduction}".rstrip()


def read_claim(headers: Mapping[str, str]) -> Claim | None:
    """Return the claim in the headers of a HELLO, or None if it is missing or malformed."""
    found = _CLAIM.fullmatch(headers.get(PAIRING_HEADER, ""))
    return None if found is None else Claim(found[1], found[2] or "")


def encode_redirect(key: str) -> bytes:
    """Encode the reply that sends a peer to the encrypted port. ``key`` has the form of ``Endpoint.key``."""
    return _REDIRECT + key.encode()


def decode_redirect(reply: bytes) -> str:
    """Return the key and port in a redirect, or an empty string for any other reply."""
    key = reply[len(_REDIRECT) :].decode("ascii", "replace")
    return key if reply.startswith(_REDIRECT) and re.fullmatch(KEY_AND_PORT, key) else ""
