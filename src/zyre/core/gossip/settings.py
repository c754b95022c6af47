"""Reads the configuration file of a gossip service, in the format of CZMQ's zgossip. Its settings become steps, which
the service carries out in file order.

    server
        timeout = 10000             milliseconds of silence until a client is forgotten; 0 for never
        verbose = 1
    zgossip
        echo = a line to log
        security
            mechanism = curve       or null
            domain = global         the domain in requests to the ZAP handler
            secret-key = hub.cert   a certificate file
        bind
            endpoint = tcp://*:5670
        connect                     ignored by CZMQ
            endpoint = tcp://other:5670
            public-key = ...        if the hub uses CURVE
        publish                     ignored by CZMQ
            key = value

The security section applies to the bind and connect sections after it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final, TypeAlias

from zyre.errors import InvalidConfig
from zyre.support.spelling import closest
from zyre.wire.zpl import Setting

__all__ = ["Bind", "Connect", "Echo", "Publish", "Secure", "Step", "client_timeout", "read_steps", "wants_verbose"]


@dataclass(frozen=True, slots=True)
class Echo:
    text: str


@dataclass(frozen=True, slots=True)
class Secure:
    """Use CURVE encryption with this certificate file for the following endpoints. Without a file, use no
    encryption."""

    certificate: str | None
    domain: str | None


@dataclass(frozen=True, slots=True)
class Bind:
    """Accept clients at this endpoint."""

    endpoint: str


@dataclass(frozen=True, slots=True)
class Connect:
    """Connect to another service at this endpoint."""

    endpoint: str
    public_key: str | None


@dataclass(frozen=True, slots=True)
class Publish:
    """Publish a key-value pair that does not expire."""

    key: str
    value: str


Step: TypeAlias = Echo | Secure | Bind | Connect | Publish


def client_timeout(root: Setting) -> float | None:
    """Seconds of silence until a client is forgotten; None if the file has no such setting. Raises InvalidConfig."""
    text = root.get("server/timeout")
    if not text:
        return None
    if not (text.isascii() and text.isdigit()):
        raise InvalidConfig(f"server/timeout is {text!r}; it is a number of milliseconds, or 0 for never")
    return int(text) / 1000 if int(text) else float("inf")


def wants_verbose(root: Setting) -> bool:
    return root.get("server/verbose", "0") not in ("0", "")


def read_steps(root: Setting) -> Iterator[Step]:
    """Yield the steps in the section ``zgossip``, in file order. Raises InvalidConfig for invalid settings and for
    names that look misspelt, because a misspelt security section would leave the service open to everyone."""
    _check_names(root, "", ("server", "zgossip"))
    for item in root.locate("zgossip") or ():
        _check_names(item, f"zgossip/{item.name}", _NAMES.get(item.name, ()))
    _check_names(root.locate("zgossip") or (), "zgossip", _NAMES)
    for item in root.locate("zgossip") or ():
        if item.name == "echo":
            yield Echo(item.value)
        elif item.name == "security":
            yield _security(item)
        elif item.name == "bind":
            yield from (Bind(one.value) for one in item.named("endpoint"))
        elif item.name == "connect":
            yield from (Connect(one.value, item.get("public-key") or None) for one in item.named("endpoint"))
        elif item.name == "publish":
            yield from (Publish(one.name, one.value) for one in item)


#: The known settings of each section. Unknown settings are ignored, as in CZMQ. But an unknown setting is an error if
#: it looks like a misspelling of a known one, or if it is in the section ``security``.
_NAMES: Final[Mapping[str, tuple[str, ...]]] = {
    "echo": (),
    "security": ("mechanism", "domain", "secret-key"),
    "bind": ("endpoint",),
    "connect": ("endpoint", "public-key"),
    "publish": (),
}


def _check_names(section: Iterable[Setting], path: str, known: Iterable[str]) -> None:
    for item in section:
        if item.name in known:
            continue
        meant = closest(item.name, known, 0.75)
        if meant is not None or path == "zgossip/security":
            hint = f"did you mean {meant!r}?" if meant else f"there are: {', '.join(known)}"
            raise InvalidConfig(f"{path}/{item.name} is not a setting of gossip services; {hint}".lstrip("/"))


def _security(item: Setting) -> Secure:
    mechanism = item.get("mechanism", "null")
    domain = item.get("domain") or None
    if mechanism == "null":
        return Secure(None, domain)
    if mechanism != "curve":
        raise InvalidConfig(f"zgossip/security/mechanism is {mechanism!r}; there are: curve, null")
    certificate = item.get("secret-key")
    if not certificate:
        raise InvalidConfig("zgossip/security with mechanism curve needs secret-key, the file of a certificate")
    return Secure(certificate, domain)
