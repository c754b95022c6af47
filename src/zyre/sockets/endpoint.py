"""Endpoints as parsed values, which guards can check.

    tcp://host:port               host: a name, an address, [an IPv6 address], an interface, * for all
    tcp://source;host:port        (connect only) connect from the local address ``source``
    ipc:///path  ipc://@name      a path, or a name in Linux' abstract namespace; * for a path that libzmq chooses
    inproc://name                 within this process and context

``port`` is None for ``*`` and ``0``, which stand for any free port. Other transports of libzmq (pgm, tipc, norm, ...)
cannot be parsed here; use ``unsafe_bind`` and ``unsafe_connect`` for them.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from typing import ClassVar, Final, Literal, TypeAlias

from zyre.sockets.errors import Fault, InvalidEndpoint

__all__ = ["Access", "Endpoint", "InprocEndpoint", "IpcEndpoint", "TcpEndpoint", "parse"]

#: What a socket wants to do at an endpoint. Guards allow or refuse it.
Access: TypeAlias = Literal["bind", "connect"]

WILDCARD: Final = "*"
_HIGHEST_PORT: Final = 65535


@dataclass(frozen=True, slots=True)
class TcpEndpoint:
    """A tcp endpoint. ``port`` is None for any free port; ``host`` is as written, without the brackets of IPv6."""

    transport: ClassVar = "tcp"
    host: str
    port: int | None
    source: str = ""


@dataclass(frozen=True, slots=True)
class IpcEndpoint:
    """An ipc endpoint. ``path`` is as written: ``@name`` is a name in Linux' abstract namespace, and ``*`` a path that
    libzmq chooses.
    """

    transport: ClassVar = "ipc"
    path: str

    @property
    def real_path(self) -> str:
        """The path with all symbolic links and ``..`` resolved. Abstract names and ``*`` are unchanged."""
        return self.path if self.path[0] in "@*" else os.path.realpath(self.path)


@dataclass(frozen=True, slots=True)
class InprocEndpoint:
    """An inproc endpoint. Only sockets of the same context know its ``name``."""

    transport: ClassVar = "inproc"
    name: str


Endpoint: TypeAlias = TcpEndpoint | IpcEndpoint | InprocEndpoint


def parse(text: str, access: Access = "connect") -> Endpoint:
    """Parse the text of an endpoint. Raises InvalidEndpoint, which says what is wrong."""
    transport, separator, rest = text.partition("://")
    if not separator:
        raise _invalid(text, access, "it has no '://'")
    if not rest:
        raise _invalid(text, access, "nothing follows '://'")
    if any(character.isspace() or not character.isprintable() for character in text):
        raise _invalid(text, access, "it contains a space or a control character")
    if transport == "tcp":
        return _parse_tcp(text, rest, access)
    if transport == "ipc":
        return IpcEndpoint(rest)
    if transport == "inproc":
        return InprocEndpoint(rest)
    raise _invalid(text, access, f"guards cannot check the transport {transport!r}")


def _parse_tcp(text: str, rest: str, access: Access) -> TcpEndpoint:
    source, semicolon, destination = rest.rpartition(";")
    if semicolon and (access == "bind" or not source):
        raise _invalid(text, access, "only connect takes 'source;host:port'")
    host, colon, port = destination.rpartition(":")
    if not colon:
        raise _invalid(text, access, "the port is missing")
    return TcpEndpoint(_host(text, host, access), _port(text, port, access), source)


def _host(text: str, host: str, access: Access) -> str:
    bracketed = host.startswith("[") and host.endswith("]")
    plain = host[1:-1] if bracketed else host
    if not plain:
        raise _invalid(text, access, "the host is missing")
    if "://" in plain or "/" in plain.split("%")[0]:
        raise _invalid(text, access, f"{plain!r} is not a host")
    if ":" in plain and not bracketed:
        raise _invalid(text, access, "an IPv6 address needs brackets: tcp://[::1]:5555")
    if plain == WILDCARD and access == "connect":
        raise _invalid(text, access, "'*' is for bind; connect needs a single host")
    return plain


def _port(text: str, port: str, access: Access) -> int | None:
    if port in (WILDCARD, "0"):
        if access == "bind":
            return None
        raise _invalid(text, access, f"port {port!r} is for bind; connect needs a port number")
    if not (port.isascii() and port.isdigit() and len(port) < 6 and 0 < int(port) <= _HIGHEST_PORT):
        raise _invalid(text, access, f"port {port!r} is not a number from 1 to {_HIGHEST_PORT}")
    return int(port)


def _invalid(text: str, access: Access, why: str) -> InvalidEndpoint:
    return InvalidEndpoint(
        Fault(access, endpoint=text, strerror=f"invalid endpoint or unsupported endpoint format: {why}")
    )
