"""Decides which devices a host admits, and which groups they may use."""

from __future__ import annotations

from hashlib import blake2b
from typing import Final, NamedTuple

from zyre.config import DISCOVERY_PORT
from zyre.devices.hello import Hello, texts_field
from zyre.devices.keys import Keyring
from zyre.engine.security.curve_protection import CertificateProtection
from zyre.errors import UsageError
from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.security.access_rules import is_allowed_address
from zyre.services.runtime import runtime_of
from zyre.support.event_json import Record

__all__ = ["KEY_ADVICE", "Admission", "Rights"]

#: The end of an error for a device without a key.
KEY_ADVICE: Final = "; the device has no key: see 'zyre keys device', or 'zyre devices --open'"
_NO_KEY: Final = "the device has no key of this cluster; see 'zyre keys device'"


class Rights(NamedTuple):
    """The identity of a device, and the groups that it may use. None stands for all groups. A device that
    ``is_vouched`` for has the rights of the host's computer; any other is a stranger."""

    uuid: PeerId
    groups: frozenset[str] | None
    has_key: bool = False
    is_vouched: bool = True

    def check(self, group: str) -> str:
        """Return a permitted group. Raises UsageError for any other."""
        if self.groups is not None and group not in self.groups:
            raise UsageError(f"this device may use only {', '.join(sorted(self.groups))}, not {group}")
        return group


class Admission:
    """The admission rules of one host. ``keyring`` is None while this computer has made no key. ``groups`` is None
    if the host serves all groups."""

    def __init__(self, node: BaseNode, keyring: Keyring | None, groups: frozenset[str] | None) -> None:
        self.keyring, self._protection = keyring, runtime_of(node).protection
        self._machine, self._groups = runtime_of(node).host.machine, groups

    @property
    def needs_key(self) -> bool:
        """Whether devices without a key are refused, because this node exchanges no messages with strangers."""
        return self._protection is not None or self._machine.trust.is_private

    def serves(self, group: str) -> bool:
        """Whether devices may use a group through this host."""
        return self._groups is None or group in self._groups

    def admits(self, address: str) -> bool:
        """Whether an IP address is within the ``interface`` and the ``scope`` of the node, and passes its rules."""
        if self.denies(address):
            return False
        locality = self._machine.locality
        return locality is not None and locality.covers(address) and locality.admits(address)

    def denies(self, address: str) -> bool:
        """Whether the node's ``allow`` or ``deny`` excludes an IP address. The program may change them at any time."""
        protection = self._protection
        return isinstance(protection, CertificateProtection) and not is_allowed_address(protection.access, address)

    def check_target(self, head: Record) -> None:
        """Check that a discovery query or a hello is meant for this host: cluster name and port must match, and if the
        device names groups, we must serve one of them. Raises UsageError, DecodeError."""
        cluster, port = self._machine.cluster, self._machine.port or DISCOVERY_PORT
        if (head.get("cluster", ""), head.get("port", DISCOVERY_PORT)) != (cluster, port):
            raise UsageError(f"this host needs devices with cluster={cluster!r} and port={port}")
        groups = texts_field(head, "groups")
        if groups and not any(map(self.serves, groups)):
            raise UsageError("this host serves none of the device's groups; see its --group")

    def check_pin(self, pin: str) -> None:
        """Check the pin (the hash of the host certificate) from a device's key. It is empty if the device has no key.
        Raises UsageError."""
        if (pin or self.needs_key) and (self.keyring is None or pin not in self.keyring.pins):
            raise UsageError(_NO_KEY)

    def enter(self, hello: Hello, is_encrypted: bool) -> Rights:
        """Like ``rights``, for a new connection. Also refuses the device while we still wait for the revocations of
        another host."""
        if hello.ticket and not is_encrypted:
            raise UsageError(_NO_KEY)
        rights = self.rights(hello)
        if rights.has_key and self.keyring is not None:
            self.keyring.require_revocations()
        return rights

    def rights(self, hello: Hello) -> Rights:
        """Return the present rights of a device. Raises KeyRefused, UsageError."""
        if not hello.ticket and not self.needs_key:
            return Rights(_identity(hello.name, hello.id), self._groups, False, self._machine.trust.admits_all)
        if self.keyring is None:
            raise UsageError(_NO_KEY)
        grant = self.keyring.check(hello.ticket)
        if grant.name != hello.name:
            raise UsageError(f"this key is for a device with the name {grant.name!r}")
        return Rights(_identity(grant.name, grant.serial), frozenset(filter(self.serves, grant.groups)), True)


def _identity(name: str, serial: str) -> PeerId:
    """Return the uuid of a device, which is the same at each host and after each restart."""
    return PeerId.parse(blake2b(f"{name}\0{serial}".encode(), digest_size=16, person=b"zyre device").digest())
