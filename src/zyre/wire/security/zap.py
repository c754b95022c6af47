"""ZAP (27/ZAP), the protocol with which libzmq asks the application whether a client may connect.

request  "1.0"  id  domain  address  identity  mechanism  credentials...
reply    "1.0"  id  status code  status text  user id  metadata
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from zyre.errors import DecodeError

__all__ = ["ALLOWED", "DENIED", "ZapRequest", "decode_zap_request", "encode_zap_reply"]

_VERSION: Final = b"1.0"
_FIXED_FRAMES: Final = 6
_CURVE_KEY: Final = 32
#: Maximum size of a frame in bytes. libzmq never sends longer frames.
_MAX_FRAME_BYTES: Final = 255

#: Status codes of a ZAP reply. We deny with 300 (temporary failure), after which libzmq reconnects by itself. After
#: 400, the client would not reconnect, so a peer that is granted access a moment later could never get in.
ALLOWED: Final = 200
DENIED: Final = 300
_TEXTS: Final = {ALLOWED: b"OK", DENIED: b"No access"}


class ZapRequest(NamedTuple):
    """A request in which libzmq asks whether a client at ``address`` may connect to a socket in the ZAP domain
    ``domain``.

    ``key`` is the client's public key (32 bytes), which the client has proven to own. It is empty if ``mechanism`` is
    not "CURVE".
    """

    request_id: bytes
    domain: str
    address: str
    mechanism: str
    key: bytes


def decode_zap_request(frames: Sequence[bytes]) -> ZapRequest:
    """Decode a request without its routing frames. Raises DecodeError."""
    if len(frames) < _FIXED_FRAMES:
        raise DecodeError("a ZAP request has too few frames")
    version, request_id, domain, address, _, mechanism = frames[:_FIXED_FRAMES]
    if version != _VERSION:
        raise DecodeError("a ZAP request has an unknown version")
    if max(map(len, frames)) > _MAX_FRAME_BYTES:
        raise DecodeError("a ZAP request has a field that is too long")
    credentials = frames[_FIXED_FRAMES:]
    key = b""
    if mechanism == b"CURVE":
        if len(credentials) != 1 or len(credentials[0]) != _CURVE_KEY:
            raise DecodeError("a ZAP request has no CURVE key")
        key = credentials[0]
    return ZapRequest(request_id, _text(domain), _text(address), _text(mechanism), key)


def _text(frame: bytes) -> str:
    return frame.decode("utf-8", "replace")


def encode_zap_reply(request_id: bytes, status: int, user_id: str = "") -> list[bytes]:
    """Encode a reply. A refused client learns neither its user id nor the reason."""
    user = user_id.encode() if status == ALLOWED else b""
    return [_VERSION, request_id, b"%d" % status, _TEXTS[status], user, b""]
