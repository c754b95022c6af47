"""Decodes and checks a received HELLO, the first message of a peer."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, NamedTuple

from zyre.config import Limits
from zyre.core.newest.subscription import SUBSCRIPTIONS_HEADER
from zyre.core.own_addresses import is_reachable_address
from zyre.core.peers.followers import longest_header
from zyre.core.states import Violation
from zyre.endpoint import Endpoint
from zyre.errors import DecodeError, InvalidEndpoint, InvalidName
from zyre.identity import PeerId
from zyre.security.keys import KEY_TEXT
from zyre.support.frozen_dict import FrozenDict
from zyre.valid_names import check_group
from zyre.wire import zre
from zyre.wire.discovery.envelope import CLUSTER_HEADER
from zyre.wire.extensions import application_headers, offered_extensions, told_protocol, told_version
from zyre.wire.incarnations import read_dialled, read_incarnation
from zyre.wire.security.bare_hello import BARE_HEADER
from zyre.wire.security.pairing import read_claim

__all__ = [
    "IDENTITY_SIZE",
    "ReceivedHello",
    "HeldHello",
    "HelloFields",
    "judge_hello",
    "read_identity",
    "decode_fields",
]

#: Length in bytes of the identity frame that a ROUTER socket puts before each message. If the sender's CURVE key is
#: known, the key follows as text (Z85).
IDENTITY_SIZE = 17
_WITH_KEY = IDENTITY_SIZE + KEY_TEXT
_IDENTITY_START = b"\x01"


@dataclass(frozen=True, slots=True)
class HelloFields:
    """The decoded and checked fields of a HELLO."""

    sequence: int
    endpoint: Endpoint
    name: str
    status: int
    groups: tuple[str, ...]
    """The sender's groups. Invalid names and duplicates are left out."""
    headers: Mapping[str, str]
    """Headers for the application, without those that the protocol uses itself. Read-only."""
    extensions: frozenset[str] | None
    """Protocol extensions that the sender supports; None if it is a plain 36/ZRE node."""
    incarnation: int
    """Number of the sender's process, which increases with each restart; 0 if the sender does not support it."""
    cluster: str
    """Name of the peer's cluster; empty for the default cluster, which includes all plain 36/ZRE nodes."""
    is_answer: bool
    """Whether this HELLO is the answer to a HELLO of this node, and therefore needs no answer."""
    dialled: str
    """If the sender's application has requested a connection by endpoint, without knowing the UUID: that endpoint,
    which the reply must echo. Otherwise empty."""
    answered: str
    """If this HELLO replies to a connection that this node's application has requested: the endpoint that was dialled.
    Otherwise empty."""
    group_count: int
    longest_header: int
    has_reachable_address: bool = False
    """Whether the endpoint has an IP address that is valid on other computers, too, so that it needs no correction."""
    subscriptions: str = ""
    """The sender's conflated subscriptions: the messages of which it wants only the newest. See ``core.newest``."""
    version: str = ""
    protocol: int = 0
    claimed_key: str = ""
    """The key and the encrypted port that the sender claims to have, as in ``Endpoint.key``; or empty."""
    is_bare: bool = False
    """Whether the sender is private, and has only asked for a redirect. See ``wire.security.bare_hello``."""


@dataclass(frozen=True, slots=True)
class ReceivedHello:
    """A valid HELLO and its sender. ``permitted`` has patterns of the groups that the sender may join; None allows
    all."""

    peer: PeerId
    hello_fields: HelloFields
    permitted: tuple[str, ...] | None = None


class HeldHello(NamedTuple):
    """A received HELLO that is not processed yet, because its sender may be behind a NAT. It is processed when the
    sender has proved to be reachable; see ``membership.translated``."""

    hello: ReceivedHello
    messages: list[Sequence[bytes]]
    """The messages that have followed the HELLO."""


@lru_cache(maxsize=4096)
def read_identity(frame: bytes) -> PeerId | None:
    """Return the sender's UUID from an identity frame, or None if the frame is invalid.

    The frame has the byte 01 and the 16 bytes of the UUID. libzyre ignores the first byte. This implementation looks up
    the sender of later messages by the whole frame, so it accepts no other first byte.
    """
    if len(frame) not in (IDENTITY_SIZE, _WITH_KEY) or not frame.startswith(_IDENTITY_START):
        return None
    return PeerId.parse(bytes(frame[1:IDENTITY_SIZE]))


def judge_hello(frames: Sequence[bytes], limits: Limits) -> ReceivedHello | Violation:
    """Check a HELLO against the limits. Returns the reason if it is refused.

    Groups with invalid names are left out. If anything else exceeds a limit, the whole HELLO is refused: a partly
    accepted peer would look different to each node.
    """
    identity, frame = frames[0], frames[1]
    if len(frame) > limits.hello:
        return Violation.HELLO_REFUSED
    hello = _decode_cached(identity, frame) if len(frame) <= _MAX_CACHED_BYTES else _decode(identity, frame)
    if isinstance(hello, Violation):
        return hello
    hello_fields = hello.hello_fields
    if (
        hello_fields.group_count > limits.groups
        or len(hello_fields.headers) > limits.headers
        or hello_fields.longest_header > limits.header_value
    ):
        return Violation.HELLO_REFUSED
    return hello


def _decode(identity: bytes, frame: bytes) -> ReceivedHello | Violation:
    if (peer := read_identity(identity)) is None:
        return Violation.IDENTITY_MALFORMED
    hello_fields = decode_fields(frame)
    return hello_fields if isinstance(hello_fields, Violation) else ReceivedHello(peer, hello_fields)


def decode_fields(frame: bytes) -> HelloFields | Violation:
    """Decode a HELLO frame. It is refused if it has no endpoint, or an endpoint without a port. The endpoint's host may
    be unreachable from here; ``hello_address`` corrects that."""
    try:
        _, sequence = zre.unpack_header(frame)
        hello = zre.decode_hello(frame)
        endpoint = Endpoint.parse(hello.endpoint)
    except DecodeError:
        return Violation.FRAME_MALFORMED
    except InvalidEndpoint:
        return Violation.HELLO_REFUSED
    if endpoint.is_tcp and not endpoint.port:
        return Violation.HELLO_REFUSED
    (incarnation, is_answer), dialled = read_incarnation(hello.headers), read_dialled(hello.headers)
    return HelloFields(
        sequence=sequence,
        endpoint=endpoint,
        name=hello.name,
        status=hello.status,
        groups=tuple(dict.fromkeys(group for group in hello.groups if is_group(group))),
        headers=FrozenDict(application_headers(hello.headers)),
        extensions=offered_extensions(hello.headers),
        incarnation=incarnation,
        cluster=hello.headers.get(CLUSTER_HEADER, ""),
        is_answer=is_answer,
        dialled="" if is_answer else dialled,
        answered=dialled if is_answer else "",
        group_count=len(hello.groups),
        longest_header=longest_header(hello.headers),
        has_reachable_address=endpoint.is_tcp and not endpoint.any_host and is_reachable_address(endpoint.host),
        subscriptions=hello.headers.get(SUBSCRIPTIONS_HEADER, ""),
        version=told_version(hello.headers),
        protocol=told_protocol(hello.headers),
        claimed_key="" if (claim := read_claim(hello.headers)) is None else claim.key,
        is_bare=BARE_HEADER in hello.headers,
    )


#: Cache for simulated networks, where many nodes in one process decode equal HELLO frames. Without it, connecting all
#: nodes takes 2.5 times as long. Frames over 1024 bytes are not cached, so that peers cannot fill the memory.
_decode_cached: Final = lru_cache(maxsize=4096)(_decode)
_MAX_CACHED_BYTES: Final = 1024


def is_group(name: str) -> bool:
    """Whether a group name that a peer has sent is valid. Other ZRE implementations allow names that zyre does not."""
    try:
        check_group(name)
    except InvalidName:
        return False
    return True
