"""Reads the address of a broker, and explains why a connection to it fails."""

from __future__ import annotations

import os
import socket
import ssl
from typing import Any
from urllib.parse import urlsplit

from zyre.errors import InvalidConfig
from zyre.support.disk.plain_files import pem_mistake
from zyre.support.disk.textfiles import read_bytes

__all__ = ["parse_address", "refusal_of", "tls_context"]


def parse_address(url: str, *schemes: str) -> Any:
    """Split the address of a broker, such as ``mqtt://HOST``, into its parts. Raises InvalidConfig."""
    try:
        parts = urlsplit(url)
        parts.port  # noqa: B018  # raises ValueError
    except ValueError as error:
        raise InvalidConfig(f"{url!r} is no address of a broker: {error}") from None
    plain, encrypted = schemes
    if parts.scheme not in schemes or not parts.hostname or parts.path not in ("", "/"):
        forms = f"{plain}://HOST, {plain}://HOST:PORT or {encrypted}://HOST"
        raise InvalidConfig(f"{url!r} is no address of a broker; give {forms}")
    return parts


def tls_context(parts: Any, encrypted: str, ca: str | os.PathLike[str] | None) -> ssl.SSLContext | None:
    """Return the TLS settings for an address with the scheme ``encrypted``; None for other schemes. ``ca`` is a file
    with the certificates to trust, instead of those of the system. Raises InvalidConfig."""
    if parts.scheme != encrypted:
        if ca is not None:
            raise InvalidConfig(f"certificates are for encrypted connections: give {encrypted}://HOST")
        return None
    try:
        return ssl.create_default_context(cafile=None if ca is None else os.fspath(ca))
    except OSError as error:  # also ssl.SSLError
        reason = error.strerror
        if ca is not None and isinstance(error, ssl.SSLError):
            reason = pem_mistake(read_bytes(ca)) or "it has no certificate in PEM format"
        raise InvalidConfig(f"{os.fspath(ca or '')} cannot be used: {reason}") from None


def refusal_of(error: BaseException | None, host: str, port: int, broker: str) -> str:
    """Return a sentence for the user: why connecting to a broker has failed, and what to do."""
    if isinstance(error, ssl.SSLCertVerificationError):
        remedy = "if that is right, give the file with the certificate of its authority as --ca"
        return f"the certificate of {host} is not accepted ({error.verify_message}); {remedy}"
    if isinstance(error, ssl.SSLError):
        return f"no encrypted connection to {host}:{port}: {error.reason or error}"
    if isinstance(error, socket.gaierror):
        return f"no address is known for {host}: check its spelling, or use an address in digits"
    return f"no {broker} answers at {host}:{port}"
