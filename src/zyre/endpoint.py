"""Endpoints: addresses that a socket can bind or connect to. This module only parses and formats them.

    tcp://192.168.1.7:49152      tcp://[fe80::1%eth0]:49152      tcp://*:*
    ipc:///tmp/alice             inproc://alice

libzyre prints IPv6 endpoints without brackets (``tcp://fe80::1%eth0:49152``), so the parser accepts both spellings and
takes the text after the last colon as the port. If a node requires CURVE encryption, its public key follows the
endpoint after a ``|``, as in libzyre's gossip: ``tcp://192.168.1.7:49152|KEY``. A node that also speaks plain
36/ZRE encrypts on a second port, which follows the key: ``tcp://192.168.1.7:49152|KEY:49215``.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace

from zyre.errors import InvalidEndpoint

__all__ = ["Endpoint", "KEY_AND_PORT", "public_key_in"]

_CIRCUIT = re.compile(r"circuit://[0-9a-f]{32}")
_LOCAL_TRANSPORTS = ("ipc", "inproc")
_ANY_HOST = ("*", "0.0.0.0", "::", "")
_PORT_DIGITS = 5
_KEY_LENGTH = 40
_PUBLIC_KEY = r"[0-9a-zA-Z.\-:+=^!/*?&<>()\[\]{}@%$#]{40}"
#: The pattern of a key that is followed by a port. An endpoint without ports, such as ipc, has the port 0.
KEY_AND_PORT = _PUBLIC_KEY + ":[0-9]{1,5}"
_KEY = re.compile(f"{KEY_AND_PORT}|{_PUBLIC_KEY}")


def public_key_in(key: str) -> str:
    """Return the public key in an ``Endpoint.key``, without the port that may follow it."""
    return key[:_KEY_LENGTH]


@dataclass(frozen=True, slots=True)
class Endpoint:
    """The address of a socket.

    ``transport`` is "tcp", "ipc" or "inproc". ``host`` is a host, a path or a name. ``port`` is 0 if there is none. For
    tcp, host ``*`` means every interface, and port 0 (written ``*``) any free port. ``key`` is the CURVE public key of
    the node at this address, in Z85, or "". The node's encrypted port follows it after a colon, if ``port`` is a
    plain one. Endpoints that differ only in their key are equal.
    """

    transport: str
    host: str
    port: int = 0
    key: str = field(default="", compare=False)
    text: str = field(init=False, repr=False, compare=False)
    """The text of the endpoint, without the key. It is computed only once, because it is needed very often."""
    is_tcp: bool = field(init=False, repr=False, compare=False)
    """Whether the transport is TCP."""
    is_ipv6: bool = field(init=False, repr=False, compare=False)
    """Whether the host is an IPv6 address."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "is_tcp", self.transport == "tcp")
        object.__setattr__(self, "is_ipv6", self.is_tcp and ":" in self.host)
        object.__setattr__(self, "text", self._to_text())

    @classmethod
    def parse(cls, text: object) -> Endpoint:
        """Parse the text of an endpoint. Raises InvalidEndpoint, which says what is wrong."""
        if isinstance(text, str):
            return cls._parse_text(text)
        if isinstance(text, Endpoint):
            return text
        raise InvalidEndpoint(text, f"is {type(text).__name__}, not text")

    @classmethod
    def _parse_text(cls, text: str) -> Endpoint:
        if "|" in text:
            place, _, key = text.partition("|")
            return cls._parse_text(place).with_key(key)
        transport, separator, rest = text.partition("://")
        if not separator:
            raise InvalidEndpoint(text, "has no transport")
        if transport in _LOCAL_TRANSPORTS or _CIRCUIT.fullmatch(text):
            if not rest or "\0" in rest:
                raise InvalidEndpoint(text, "has no path" if transport == "ipc" else "has no name")
            return cls(transport, rest)
        if transport != "tcp":
            raise InvalidEndpoint(text, f"has the transport {transport!r}, but only tcp, ipc and inproc exist")
        return cls._parse_tcp(text, rest)

    @classmethod
    def _parse_tcp(cls, text: str, rest: str) -> Endpoint:
        host, colon, digits = rest.rpartition(":")
        if not colon:
            raise InvalidEndpoint(text, "has no port")
        if host.startswith("[") and host.endswith("]"):
            host = host[1:-1]
        if not host or any(c.isspace() or c in '\0/;[]"' for c in host):
            raise InvalidEndpoint(text, "has no usable host")
        if digits == "*":
            return cls("tcp", host, 0)
        if not (digits.isascii() and digits.isdigit() and len(digits) <= _PORT_DIGITS and int(digits) <= 65535):
            raise InvalidEndpoint(text, f"has the port {digits!r}, which is not a number from 0 to 65535")
        return cls("tcp", host, int(digits))

    def with_key(self, key: str) -> Endpoint:
        """Return a copy of this endpoint with a public key. Raises InvalidEndpoint if ``key`` is no valid key."""
        if not _KEY.fullmatch(key):
            raise InvalidEndpoint(str(self), "has no valid public key after the '|': a key is 40 characters of Z85")
        return replace(self, key=key)

    @property
    def public_key(self) -> str:
        return public_key_in(self.key)

    @property
    def is_paired_port(self) -> bool:
        """Whether the key belongs to a second port of the node, at which it encrypts for paired computers."""
        return len(self.key) > _KEY_LENGTH

    @property
    def paired_port(self) -> int:
        return int(self.key[_KEY_LENGTH + 1 :])

    @property
    def encrypted_address(self) -> Endpoint:
        """The address of the encrypted port. With ipc and inproc, it is the same name with a plus sign after it."""
        if self.is_tcp:
            return Endpoint("tcp", self.host, self.paired_port)
        return Endpoint(self.transport, self.host + "+")

    @property
    def plain(self) -> Endpoint:
        """This endpoint without the encrypted port for paired computers. The key of a secured node is kept."""
        return replace(self, key="") if self.is_paired_port else self

    @property
    def contact(self) -> str:
        """The text of the endpoint, followed by ``|`` and the key if there is one. This is everything that a peer needs
        to connect.
        """
        return f"{self.text}|{self.key}" if self.key else self.text

    @property
    def is_reachable(self) -> bool:
        """Whether peers can connect to this endpoint: it has a host and a port, not a wildcard."""
        return not self.is_tcp or (self.host not in _ANY_HOST and self.port != 0)

    @property
    def is_circuit(self) -> bool:
        """Whether this is a ``circuit://`` endpoint, which nodes use internally for a connection through relays. In
        that case, ``host`` is the token that identifies the circuit.
        """
        return self.transport == "circuit"

    @property
    def any_host(self) -> bool:
        """Whether the host is a wildcard, which means every interface of this computer."""
        return self.is_tcp and self.host in _ANY_HOST

    def __str__(self) -> str:
        return self.text

    def __hash__(self) -> int:
        return hash(self.text)

    def _to_text(self) -> str:
        if not self.is_tcp:
            return f"{self.transport}://{self.host}"
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"tcp://{host}:{self.port or '*'}"
