"""Access rules of a node that uses encryption, and the functions that apply them.

CZMQ's zauth has one set of rules for all sockets of a process, compares addresses as text, and ignores its deny list if
there is an allow list. Here each node has its own rules, networks can be listed, and a denied address stays denied.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Final, TypeAlias

from zyre.errors import InvalidConfig
from zyre.refusals import RefusalCode
from zyre.security.certificate import Certificate
from zyre.security.keys import decode_key

__all__ = ["ANYONE", "GROUPS", "Access", "groups_of", "is_allowed_address", "judge", "judge_key"]

#: Value of ``Access.certificates`` that accepts any key. Connections are then encrypted, but open to every client.
ANYONE: Final = "*"

_DOMAINS: Final = "domains"
GROUPS: Final = "groups"
_Network: TypeAlias = ipaddress.IPv4Network | ipaddress.IPv6Network


@dataclass(frozen=True)
class Access:
    """The access rules of a node that uses encryption. An immutable value; ``node.set_access`` can replace it at any
    time.

    Args:
        certificates: a directory of public certificates, read again when it changes; or ``"*"`` to accept any key.
        keys: further public keys, in Z85.
        allow: addresses (``"10.0.0.7"``) and networks (``"10.0.0.0/8"``). If any are given, all others are refused.
        deny: addresses and networks that are refused, with any key.
        domain: the ZAP domain (27/ZAP) of the node. A certificate with ``domains`` in its metadata, a comma-separated
            list, is valid for those domains only.

    Raises InvalidConfig, InvalidKey.
    """

    certificates: str = ""
    keys: tuple[str, ...] = ()
    allow: tuple[str, ...] = ()
    deny: tuple[str, ...] = ()
    domain: str = "global"

    def __post_init__(self) -> None:
        for name in ("keys", "allow", "deny"):
            given = getattr(self, name)
            if isinstance(given, str) or not isinstance(given, Iterable):
                raise InvalidConfig(f"Access({name}=...) takes a list of strings, not {given!r}")
            object.__setattr__(self, name, tuple(given))
        if not isinstance(self.certificates, str):
            raise InvalidConfig(
                f"Access(certificates=...) takes the path of a directory, or '*', not {self.certificates!r}"
            )
        if not (self.certificates or self.keys):
            raise InvalidConfig(
                "this Access refuses all connections: set a directory of certificates, Access(certificates='peers'), "
                "or keys, Access(keys=[...]), or accept any key with Access(certificates='*')"
            )
        for key in self.keys:
            decode_key(key)
        _ = self.allowed, self.denied

    @cached_property
    def allowed(self) -> tuple[_Network, ...]:
        """The addresses and networks in ``allow``, parsed."""
        return tuple(map(_network, self.allow))

    @cached_property
    def denied(self) -> tuple[_Network, ...]:
        """The addresses and networks in ``deny``, parsed."""
        return tuple(map(_network, self.deny))


def judge(access: Access, known: Mapping[str, Certificate], address: str, key: str) -> RefusalCode | None:
    """Decide whether the owner of ``key`` may connect from ``address``. Returns the reason for a refusal, or None.

    ``known`` maps public keys to the accepted certificates. A dictionary lookup does not take constant time, but that
    leaks no secret here: the key is public, and the client has already proven that it owns the matching secret key.
    """
    return "denied address" if not is_allowed_address(access, address) else judge_key(access, known, key)


def judge_key(access: Access, known: Mapping[str, Certificate], key: str) -> RefusalCode | None:
    """Like ``judge``, but accept any address."""
    if access.certificates == ANYONE or key in access.keys:
        return None
    certificate = known.get(key)
    if certificate is None:
        return "unknown key"
    domains = _listed(certificate, _DOMAINS)
    return None if domains is None or access.domain in domains else "other domain"


def groups_of(certificate: Certificate) -> tuple[str, ...] | None:
    """Patterns of the groups that the owner of a certificate may join; None for all groups."""
    return _listed(certificate, GROUPS)


def _listed(certificate: Certificate, name: str) -> tuple[str, ...] | None:
    """A comma-separated list in the certificate's metadata; None if it is missing."""
    text = certificate.metadata.get(name)
    return None if text is None else tuple(item.strip() for item in text.split(",") if item.strip())


def is_allowed_address(access: Access, address: str) -> bool:
    """Whether an address passes ``allow`` and ``deny``."""
    if not (access.allowed or access.denied):
        return True
    try:
        source = ipaddress.ip_address(address.partition("%")[0])
    except ValueError:  # a connection by ipc or inproc, which has no address
        return not access.allowed
    mapped = getattr(source, "ipv4_mapped", None)
    source = source if mapped is None else mapped
    if any(source in network for network in access.denied):
        return False
    return not access.allowed or any(source in network for network in access.allowed)


def _network(text: str) -> _Network:
    try:
        return ipaddress.ip_network(text, strict=False)
    except ValueError:
        raise InvalidConfig(
            f"{text!r} is neither an address such as 10.0.0.7 nor a network such as 10.0.0.0/8"
        ) from None
