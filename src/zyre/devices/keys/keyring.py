"""Makes, checks and revokes the keys of devices on one node."""

from __future__ import annotations

import hmac
import logging
import os
import secrets
import ssl
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Final

from zyre.devices.keys.exchange import GROUP, MarkExchange
from zyre.devices.keys.ledger import Ledger
from zyre.devices.keys.marks import ISSUED, Mark, new_revocation, subject_of
from zyre.devices.keys.names import store_name
from zyre.devices.keys.roots import DEVICE_SECRET_VARIABLE, Roots
from zyre.devices.keys.ticket import SERIAL_SIZE, Grant, KeyRefused, Ticket, read_ticket, write_ticket
from zyre.devices.states import HOST_HEADER
from zyre.engine.security.member_certificates import MemberProtection
from zyre.errors import InvalidConfig, StoreError
from zyre.identity import PeerId
from zyre.node.computer import new_secret
from zyre.peer_versions import speaks_other_protocol
from zyre.security.access_rules import groups_of
from zyre.services.running import start
from zyre.services.runtime import runtime_of
from zyre.support.disk.syncing import write_file
from zyre.support.disk.textfiles import user_path
from zyre.support.environment import from_environment
from zyre.support.patterns import matches
from zyre.valid_names import check_collection, check_group, check_name

if TYPE_CHECKING:
    from zyre.node.base import BaseNode
    from zyre.roster import Peer

__all__ = ["Keyring", "device_store", "has_keys", "open_keyring", "own_secret_file"]

_STORE_VARIABLE: Final = "ZYRE_DEVICE_STORE"
_STORE: Final = "~/.zyre-devices"
_OWN_SECRET: Final = "devices.secret"
#: Seconds for which a starting host waits for other hosts to send their revocations. Nodes reply to our first beacon at
#: once; this is long enough for the second beacon, too, in case the first is lost.
_CATCH_UP_TIMEOUT: Final = 1.2
#: While another host is present but hasn't sent its revocations, we refuse new devices. After this many seconds, we
#: admit them anyway.
_SILENT_HOST_TIMEOUT: Final = 30.0

_log = logging.getLogger("zyre")


def device_store() -> Path:
    """The folder in which this computer keeps what it knows of the keys of devices."""
    return Path(user_path(from_environment(_STORE_VARIABLE) or _STORE)).absolute()


def own_secret_file() -> Path:
    """The secret for device keys outside a secured cluster.

    zyre never sends it to paired computers, because ``zyre pair remove`` could not take it back: a removed computer
    could still make keys, and enter as a device.
    """
    return device_store() / _OWN_SECRET


def has_keys(node: BaseNode) -> bool:
    """Whether there is a secret for the keys of devices. Outside a secured cluster, the first key creates it."""
    is_given = runtime_of(node).protection is not None or bool(from_environment(DEVICE_SECRET_VARIABLE))
    return is_given or os.path.exists(own_secret_file())


def open_keyring(node: BaseNode, *, is_host: bool = True, waits: bool = True) -> Keyring:
    """Return the keyring of a started node, and create its secret if there is none. If a host ``waits``, it gives other
    hosts about a second to answer. Raises InvalidConfig, StoreError."""
    protection, own_secret = runtime_of(node).protection, own_secret_file()
    if not has_keys(node):
        with _storing():
            own_secret.parent.mkdir(0o700, parents=True, exist_ok=True)
            with suppress(FileExistsError):  # of two programs that start at once, both use the file of the first
                write_file(own_secret, new_secret() + "\n", replace=False)
    allowed = groups_of(protection.member.certificate) if isinstance(protection, MemberProtection) else None
    if allowed is not None and not matches(GROUP, allowed):
        raise InvalidConfig(
            f"this member may not join the group {GROUP}, in which hosts learn of revoked devices: add it with "
            "'zyre invite --renew --groups ...'"
        )
    keyring = Keyring(node, Roots(protection, runtime_of(node).host.machine.cluster, str(own_secret)), is_host=is_host)
    if is_host and waits:
        keyring.wait_for_hosts(_CATCH_UP_TIMEOUT)
    return keyring


class Keyring:
    """The keys of the devices of a cluster. Any thread may use it."""

    def __init__(self, node: BaseNode, roots: Roots, *, is_host: bool) -> None:
        self._node, self._roots = node, roots
        self._ledger = Ledger(device_store(), roots)
        self._is_closed = False
        self._mute_since: dict[PeerId, float] = {}
        with _storing():
            self._ledger.sync()
            if is_host:
                self._ledger.folders[0].note_host()
        self._running = start(node, MarkExchange(self._ledger, roots, is_host=is_host), GROUP)

    @property
    def pins(self) -> tuple[str, ...]:
        """The pins (certificate hashes) that this host accepts, one for each secret. Empty while the host cannot read
        its revocations."""
        return tuple(root.pin for root in self._roots.present) if self._can_judge else ()

    @cached_property
    def tls(self) -> ssl.SSLContext:
        """The TLS context for connections from devices. A device sends its pin as the server name (SNI), and gets the
        matching certificate. If none matches, it gets the certificate of the first secret."""
        context = self._roots.present[0].certificate.context()
        context.sni_callback = self._choose_certificate
        return context

    def check(self, ticket: object) -> Grant:
        """Return the rights in a ticket, without using the disk or the network. Raises KeyRefused."""
        grant, outlives = read_ticket(ticket, (root.ticket_key for root in self._roots.present))
        subject = subject_of(grant.name)
        known, proven = self._ledger.numbers(subject), outlives | {ISSUED}
        if not known <= proven:
            raise KeyRefused(f"the key of {grant.name!r} was revoked; 'zyre keys device' makes a new one")
        if not self._can_judge:
            raise KeyRefused("this host cannot read its list of revoked keys; its log says why", is_final=False)
        if not known:
            _log.warning(
                "devices: %r has a valid key of which this host has no record. If it was revoked, revoke it again",
                grant.name,
            )
        # A ticket lists the revocations that preceded it. Record any that we didn't know, so that older keys of this
        # name stop working here, too.
        self._ledger.add(Mark(subject, number) for number in proven - known)
        return grant

    def require_revocations(self) -> None:
        """Raise KeyRefused if another host is present but hasn't sent its revocations yet. If this host was offline, it
        might otherwise admit a device that was revoked in that time."""
        now = runtime_of(self._node).host.unadjusted_time()
        with self._running.use() as exchange:
            self._mute_since = {peer.uuid: self._mute_since.get(peer.uuid, now) for peer in self._mute(exchange)}
            if any(now < since + _SILENT_HOST_TIMEOUT for since in self._mute_since.values()):
                raise KeyRefused("this host waits for the revoked keys of another one", is_final=False)

    def issue(self, name: str, groups: Iterable[str]) -> str:
        """Make a key. Earlier keys of this name stay valid. Raises InvalidName, InvalidConfig, StoreError."""
        allowed = frozenset(map(check_group, check_collection("groups", groups)))
        if GROUP in allowed:
            raise InvalidConfig(f"the group {GROUP} is only for hosts: choose another one")
        grant = Grant(check_name(name), allowed, secrets.token_hex(SERIAL_SIZE))
        self._sync()
        root, subject = self._roots.present[0], subject_of(name)
        revocations = self._ledger.numbers(subject) - {ISSUED}
        ticket = write_ticket(Ticket(grant, revocations), root.ticket_key)
        self._ledger.add([Mark(subject, ISSUED)])
        self._sync()
        with _storing():
            store_name(self._ledger.folders[0], name, revocations)
        return f"{root.pin}.{ticket}"

    def revoke(self, name: str) -> None:
        """Revoke all keys that have been issued for a name so far, on any computer. Use ``wait_for_hosts`` to learn
        which hosts have stored the revocation. Raises InvalidName, and StoreError if the revocation was sent but
        couldn't be stored on this computer."""
        self._ledger.add([new_revocation(check_name(name))])
        self._sync()

    def host_proofs(self, host: PeerId) -> list[str]:
        """Return the HMACs, one for each secret, with which the node ``host`` proves to other hosts that it is a host,
        too."""
        return [hmac.digest(root.host_key, host.octets, "sha256").hex() for root in self._roots.present]

    def knows(self, name: str) -> bool:
        """Whether this node has a record that a key was issued for the name."""
        return ISSUED in self._ledger.numbers(subject_of(name))

    @property
    def has_local_host(self) -> bool:
        """Whether a host has run on this computer, and so will read its revocations at the next start."""
        return any(folder.has_host for folder in self._ledger.folders)

    def wait_for_hosts(self, timeout: float) -> list[tuple[str, bool]]:
        """Wait up to ``timeout`` seconds until at least one other host is present, and all hosts have stored the
        revocations that this node knows. Returns a pair for each host: its name, and whether it has stored them."""

        def are_done(exchange: MarkExchange) -> bool:
            return {has_stored for _, has_stored in self._hosts(exchange)} == {True}

        self._running.wait(are_done, timeout)
        with self._running.use() as exchange:
            return self._hosts(exchange)

    def hosts_without_secret(self, timeout: float) -> list[str]:
        """Return the names of the paired hosts that refuse the keys of this keyring. Waits up to ``timeout`` seconds
        for them, because a host on this computer may not have read a new secret yet."""

        def missing(exchange: MarkExchange) -> list[str]:
            hosts = (peer for peer in self._node.peers.nodes if peer.paired and HOST_HEADER in peer.headers)
            others = (
                peer for peer in hosts if not (exchange.has_same_secret(peer.uuid) or speaks_other_protocol(peer))
            )
            return sorted(peer.name for peer in others)

        self._running.wait(lambda exchange: not missing(exchange), timeout)
        with self._running.use() as exchange:
            return missing(exchange)

    @property
    def copy_advice(self) -> str:
        """How to give another host the secret of this keyring."""
        if from_environment(DEVICE_SECRET_VARIABLE) or runtime_of(self._node).protection is not None:
            return "give all hosts the same secret for devices"
        return f"add the line in {own_secret_file()} to {_STORE}/{_OWN_SECRET} there"

    def unreachable_hosts(self) -> list[Peer]:
        """Return the hosts that get no revocations from this node, because they speak another protocol."""
        return [peer for peer in self._node.peers.in_group(GROUP) if speaks_other_protocol(peer)]

    def close(self) -> None:
        """Stop following revocations. From then on, no key is accepted."""
        self._is_closed = True
        self._running.stop()

    @property
    def _can_judge(self) -> bool:
        return self._ledger.is_readable and not self._is_closed

    def _hosts(self, exchange: MarkExchange) -> list[tuple[str, bool]]:
        return exchange.hosts() + [(peer.name, False) for peer in self._mute(exchange)]

    def _mute(self, exchange: MarkExchange) -> list[Peer]:
        """Return the members of the hosts' group that haven't sent their marks yet. We must assume that each is a host
        that is just busy."""
        members = filter(runtime_of(self._node).host.machine.trust.admits, self._node.peers.in_group(GROUP))
        return [peer for peer in members if peer.uuid not in exchange.heard and peer.extensions]

    def _sync(self) -> None:
        """Synchronise the issued and revoked keys with the disk and the other hosts now. Raises StoreError."""
        with self._running.use() as exchange, _storing():
            exchange.refresh()
            self._ledger.sync()  # ``refresh`` only logs a disk error, but this call raises it

    def _choose_certificate(self, connection: ssl.SSLObject | ssl.SSLSocket, name: str | None, _: object) -> None:
        roots = self._roots.present
        connection.context = next((root for root in roots if root.pin == name), roots[0]).tls


@contextmanager
def _storing() -> Iterator[None]:
    """Convert an OSError into a StoreError that tells the user what to do."""
    try:
        yield
    except StoreError:
        raise
    except OSError as error:
        raise StoreError(
            f"the list of revoked devices cannot be kept ({error}): repair its folder, or name another one in "
            f"{_STORE_VARIABLE}"
        ) from None
