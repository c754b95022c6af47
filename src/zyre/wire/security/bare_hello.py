"""The HELLO that a private node sends until it knows that the receiver is paired. It has no name, groups or headers of
the program.

It travels after the header of a PING, which all implementations ignore before a HELLO. So a stranger does not take its
sender for a peer. Specified in docs/reference/protocol/wire-pairing-lists.md.
"""

from __future__ import annotations

from typing import Final

from zyre.wire import zre
from zyre.wire.discovery.envelope import CLUSTER_HEADER
from zyre.wire.incarnations import INCARNATION_HEADER
from zyre.wire.security.pairing import PAIRING_HEADER

__all__ = ["BARE_HEADER", "unwrap_bare", "wrap_bare"]

#: Marks a bare HELLO.
BARE_HEADER: Final = "X-ZYRE-BARE"
_START: Final = zre.pack_header(zre.PING, 1) + b"ZYP\x03"
_KEPT_HEADERS: Final = (CLUSTER_HEADER, INCARNATION_HEADER, PAIRING_HEADER)


def wrap_bare(message: bytes) -> bytes:
    """Encode the bare form of a HELLO message. Raises DecodeError."""
    hello = zre.decode_hello(message)
    headers = {name: hello.headers[name] for name in _KEPT_HEADERS if name in hello.headers}
    return _START + zre.encode_hello(zre.Hello(hello.endpoint, "", headers={**headers, BARE_HEADER: "1"}))


def unwrap_bare(message: bytes) -> bytes:
    """Return a bare HELLO as a HELLO message, and any other message unchanged."""
    return zre.pack_header(zre.HELLO, 1) + message[len(_START) :] if message.startswith(_START) else message
