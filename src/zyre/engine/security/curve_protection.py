"""Secures nodes: the base class for all kinds of security, and the class for security by certificates.

A ``Protection`` sets the keys of a node's sockets, for encryption with CURVE, and decides which peers may connect. With
a certificate, a node has one key pair, and recognizes peers by their public keys. It checks the peers that connect to
it, and also the peers to which it connects. libzyre checks only the peers that connect to it.
"""

from __future__ import annotations

import logging
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import zmq

from zyre.config import Limits
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.circuits.effects import AddressRulesSet
from zyre.core.effects import KeysChanged, KeysComing, PeerJudged, PeerRefused, Report
from zyre.core.own_addresses import Interface, is_address, without_scope
from zyre.core.profile import NodeProfile
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm
from zyre.engine.context import BareSocket
from zyre.engine.discovery.beacon_sockets import BeaconSockets
from zyre.engine.listening import listen_again
from zyre.engine.security.certificate_files import CertificateStore
from zyre.engine.security.rate_limit import HandshakeLimiter
from zyre.engine.security.zap_handler import shared_zap_handler
from zyre.engine.transport.connections import Connections
from zyre.errors import InvalidConfig
from zyre.refusals import RefusalCode
from zyre.roster import Peer, Roster
from zyre.security.access_rules import ANYONE, Access, groups_of, judge, judge_key
from zyre.security.certificate import Certificate
from zyre.security.keys import KeyPair, encode_key
from zyre.wire.security.zap import ZapRequest

if TYPE_CHECKING:
    from zyre.engine.security.roster_signatures import RosterSignatures

__all__ = ["FILE_POLL_INTERVAL", "CertificateProtection", "Protection", "AccessDecision"]


#: Seconds between two checks whether certificates were removed from the directory of accepted peers.
FILE_POLL_INTERVAL: Final = 2.0
#: Shortest pause in milliseconds before a node connects again. libzmq adds a random time of up to the same length. With
#: libzmq's default of 100 ms, a refused peer would try so often that it exceeds ``Limits.handshakes``.
_RECONNECT_MS: Final = 500
#: Several refused handshakes are reported together if they happen within this number of seconds.
_REPORT_INTERVAL: Final = 1.0

_log = logging.getLogger("zyre")


class AccessDecision(NamedTuple):
    """Whether a connected peer may stay.

    ``refused`` is the reason to disconnect the peer, or None. ``groups`` are patterns of the groups that the peer may
    join; None allows all groups.
    """

    refused: RefusalCode | None
    groups: tuple[str, ...] | None
    rekeyed: bool = False
    """Whether the peer is allowed to have another key than before."""


class Protection(ABC):
    """The keys of one node, and the rules that say which peers may connect."""

    proven = False
    """Whether each message comes with the sender's public key, which libzmq has verified."""
    needs_keys = True
    """Whether a node must know the public key of another node before it can connect to that node."""
    admits_strangers = False
    """Whether peers with an unknown key may connect, and must show a certificate in their first message."""
    signatures: RosterSignatures | None = None

    def __init__(self, keys: KeyPair) -> None:
        self.keys = keys
        self.alarm = EngineAlarm(self._on_alarm)
        """Timer for the regular check whether rules or files have changed. The node registers it with the engine."""
        self.on_keys: Callable[[], object] = lambda: None
        """Called after the keys have changed, in any thread."""
        self.count_strangers: Callable[[], int] = lambda: 0
        self._domain = ""
        self._handshake_limiter = HandshakeLimiter(Limits().handshakes)
        self._report: Callable[[Report], object] = lambda report: None
        self._roster: Callable[[], Roster] = lambda: Roster({})
        self._waiting: Callable[[], list[Peer]] = list

    def attach(
        self, report: Callable[[Report], object], roster: Callable[[], Roster], waiting: Callable[[], list[Peer]] = list
    ) -> None:
        """Connect this object to its node.

        ``report`` takes reports about refused peers and changed permissions. It may be called in any thread, and must
        not block. ``roster`` returns the present peers. ``waiting`` returns the peers that were accepted, but haven't
        been announced to the program by an Enter event yet.
        """
        self._report = report
        self._roster, self._waiting = roster, waiting

    @property
    def members_are_equal(self) -> bool:
        """Whether all accepted nodes are trusted equally, as with a shared secret.

        They may then forward data for each other without signatures, because nothing stops a member from impersonating
        another anyway.
        """
        return False

    @property
    def has_address_rules(self) -> bool:
        """Whether peers are accepted or refused by their addresses."""
        return False

    def count_strangers_with(self, connections: Connections) -> None:
        """Use ``connections`` to count the connected peers that have not identified themselves yet."""
        self.count_strangers = lambda: connections.strangers

    def introduce(self, profile: NodeProfile) -> NodeProfile:
        """Return the description of the node, completed by its security settings."""
        self._handshake_limiter = HandshakeLimiter(profile.config.limits.handshakes)
        # In a large cluster (extension "roster"), nodes forward data on behalf of others. That is safe only if all
        # nodes are trusted equally, or if they sign their data. Otherwise, turn the extension off.
        may_grow = self.members_are_equal or self.signatures is not None
        extensions = profile.extensions if may_grow else profile.extensions - {"roster"}
        return profile._replace(
            public_key=self.public_key, proven=self.proven, certificate=self.hello_certificate, extensions=extensions
        )

    @property
    def public_key(self) -> str:
        """The public key that peers need to connect to this node."""
        return self.keys.public

    @property
    def hello_certificate(self) -> str:
        """The certificate that the node sends in its first message to a peer (HELLO). Empty if it has none."""
        return ""

    @property
    def certificate_fault(self) -> str:
        """Why other nodes will refuse this node's certificate, such as "was revoked". Empty if we know of no reason."""
        return ""

    @property
    def link_keys(self) -> KeyPair:
        """The keys that this node uses when it connects to others."""
        return self.keys

    @property
    def hub_keys(self) -> KeyPair:
        """The keys that this node uses if it is a gossip hub."""
        return self.keys

    def hub_key_at(self, endpoint: Endpoint) -> str | None:
        """The public key of the gossip hub at ``endpoint``."""
        return self.key_at(endpoint)

    @abstractmethod
    def judge(self, address: str, key: str) -> RefusalCode | None:
        """Decide whether a peer with this public key may connect from this address. Returns None, or the reason for a
        refusal.
        """

    def judge_from_memory(self, address: str, key: str) -> RefusalCode | None:
        """Decide like ``judge``, but without reading files.

        This is used for addresses with too many refused handshakes. They then can't cause any more disk access, while
        known peers can still connect from them.
        """
        return self.judge(address, key)

    @abstractmethod
    def key_at(self, endpoint: Endpoint) -> str | None:
        """The public key of the node at ``endpoint``. None if this node must not connect there."""

    def allows_address(self, address: str) -> bool:
        """Whether the address rules let peers connect from an address."""
        return True

    def standing(self, address: str, key: str) -> AccessDecision:
        """The present permissions of a connected peer."""
        return AccessDecision(None, None)

    def on_hello(self, address: str, key: str, identity: bytes, hello: bytes) -> AccessDecision:
        """The permissions of a peer that has just sent its first message (HELLO).

        ``hello`` is the message as it arrived, and ``identity`` are the 17 bytes by which libzmq identifies the sender.
        The thread that reads the node's socket calls this.
        """
        return self.standing(address, key)

    def on_bulletin(self, message: bytes) -> None:  # noqa: B027  (most have nothing to learn)
        """Process a BULLETIN, the message in which a peer sends the list of revoked keys. The thread that reads the
        node's socket calls this.
        """

    def lagging(self) -> tuple[Peer, ...]:
        """Return the peers that still use a former secret or key, but are accepted for now."""
        return ()

    def judge_client(self, address: str, key: str) -> RefusalCode | None:
        """Decide whether a client with this public key may use a gossip hub of this node. Returns None, or the reason
        for a refusal.
        """
        return self.judge(address, key)

    def judge_client_from_memory(self, address: str, key: str) -> RefusalCode | None:
        """Decide like ``judge_client``, but without reading files."""
        return self.judge_from_memory(address, key)

    @staticmethod
    def key_of(peer: Peer) -> str:
        """The public key of a peer."""
        return peer.headers.get(PUBLIC_KEY_HEADER, "")

    def judge_again(self) -> None:
        """Check all present peers again, because the rules have changed, and report their permissions to the node."""
        for peer in (*self._waiting(), *self._roster()):
            address = Endpoint.parse(peer.address).host if self.has_address_rules else ""
            standing = self.standing(address, self.key_of(peer))
            # Report only a refusal for a peer without a connection ("on demand"). Its groups come from its entry in the
            # roster, the cluster's list of members.
            if standing.refused is not None or peer.link != "on demand":
                self._report(PeerJudged(peer.uuid, standing.refused, standing.groups))

    def refuse(self, code: RefusalCode, address: str) -> None:
        """Report to the node that a peer was refused."""
        self._report(PeerRefused(code, address))

    def _on_alarm(self) -> None:
        self._report_unreported()
        self._poll()

    def _report_unreported(self) -> None:
        address, times = self._handshake_limiter.take_unreported()
        if times:
            self._report(PeerRefused("too often", address, times))

    def _poll(self) -> None:
        """Check whether permissions have changed, and plan the next check."""
        self.alarm.set(NEVER)

    # -- keys of the sockets ----------------------------------------------------------------------------------------

    def guard_inbox(self, inbox: zmq.Socket[bytes], domain: str) -> None:
        """Let a peer connect to the node only if it proves that it has an accepted key.

        Call this before ``inbox``, the socket for incoming messages, is bound. ``domain`` is the ZAP domain, by which
        libzmq's authentication requests identify this socket. It must be unique in this process.
        """
        self._domain = domain
        self.alarm.set(clock.now() + FILE_POLL_INTERVAL)
        shared_zap_handler().register(domain, self._answer)
        inbox.setsockopt_string(zmq.ZAP_DOMAIN, domain)
        inbox.setsockopt(zmq.ZAP_ENFORCE_DOMAIN, 1)  # refuse all peers if there is no ZAP handler
        self.put_keys(inbox)
        inbox.curve_server = True

    def rekey(self, keys: KeyPair) -> None:
        """Replace the node's keys (key rotation).

        The socket for incoming messages must then be bound again, which closes its connections. So the node first waits
        until no peer is sending. After the change, it announces the new keys to its peers.
        """
        self.keys = keys
        self._report(KeysComing())

    def listen_again(self, inbox: zmq.Socket[bytes], places: Iterable[str]) -> bool:
        """Bind the socket for incoming messages again with the present keys, and inform the peers. Returns False if the
        caller must try again later.
        """
        self.put_keys(inbox)
        done = listen_again(inbox, places)
        if done:
            self.report_keys(self.public_key, self.hello_certificate)
        return done

    def report_keys(self, public_key: str, certificate: str) -> None:
        """Tell the node that its own keys have changed, so that it announces them to its peers.

        If no announcement is needed, both arguments are empty.
        """
        self._report(KeysChanged(public_key, certificate))
        self.on_keys()

    def put_keys(self, inbox: zmq.Socket[bytes]) -> None:
        """Give the node's keys to the socket for incoming messages. They apply only to addresses bound afterwards."""
        inbox.curve_publickey, inbox.curve_secretkey = _key_bytes(self.keys)

    def dismiss(self) -> None:
        """Unregister from the handler of libzmq's authentication requests, because the socket for incoming messages was
        closed.
        """
        if self._domain:
            self.alarm.set(NEVER)
            shared_zap_handler().unregister(self._domain)
            self._domain = ""

    def guard_link(self, dealer: BareSocket, endpoint: Endpoint) -> bool:
        """Set the keys of a connection to a peer. The connection then works only if the other end has the expected key.

        Returns False if this node must not connect to ``endpoint``.
        """
        key = self.key_at(endpoint)
        if key is None:
            has_rules = bool(endpoint.key) and is_address(without_scope(endpoint.host))
            reason = self.judge_from_memory(endpoint.host, endpoint.key) if has_rules else None
            self.refuse(reason or "unknown key", "a relay" if endpoint.is_circuit else endpoint.host)
            return False
        public, secret = _key_bytes(self.link_keys)
        dealer.set(zmq.CURVE_SERVERKEY, key.encode())
        dealer.set(zmq.CURVE_PUBLICKEY, public)
        dealer.set(zmq.CURVE_SECRETKEY, secret)
        dealer.set(zmq.RECONNECT_IVL, _RECONNECT_MS)
        return True

    def beacon_sockets(self, port: int, interfaces: Iterable[Interface]) -> BeaconSockets:
        """Open the sockets for beacons, the broadcasts by which nodes find each other."""
        return BeaconSockets(port, interfaces)

    def _answer(self, request: ZapRequest) -> str | None:
        """Handle a ZAP request, by which libzmq asks whether a peer may connect. Returns the peer's public key as its
        user id, or None to refuse the peer. This runs in the engine's background thread.
        """
        key = encode_key(request.key) if request.key else ""
        now = clock.now()
        quiet = self._handshake_limiter.are_too_many(request.address, now)
        judge = self.judge_from_memory if quiet else self.judge
        reason = judge(request.address, key) if key else "open peer"
        if reason is None:
            return key
        # "crowded" means that too many unknown peers are connected. They have a limit of their own, so this refusal
        # does not count towards the limit of refused handshakes.
        if reason == "crowded":
            self.refuse(reason, request.address)
        elif not quiet:
            self._handshake_limiter.add(request.address, now)
            self.refuse(reason, request.address)
        elif self._handshake_limiter.defer_report(request.address):
            self.alarm.set(min(self.alarm.deadline, now + _REPORT_INTERVAL))
        return None


class CertificateProtection(Protection):
    """Secures a node by a certificate, as ``zyre_set_zcert`` of libzyre does. ``access`` has the rules for peers, and
    can be replaced at any time.
    """

    proven = True

    def __init__(self, certificate: Certificate, access: Access) -> None:
        super().__init__(certificate.pair)
        self.access = access
        self._store = _open_store(access)
        self._judged = self._known()

    @property
    def has_address_rules(self) -> bool:
        return bool(self.access.allow or self.access.deny)

    def use(self, access: Access) -> None:
        """Replace the rules for peers. They also apply to the peers that are already connected."""
        if access.certificates != self.access.certificates:
            self._store = _open_store(access)
        self.access = access
        self._judged = self._known()
        if self.has_address_rules:
            self._report(AddressRulesSet())
        self.judge_again()

    def judge(self, address: str, key: str) -> RefusalCode | None:
        """Apply the rules, with the certificates that are in the directory now."""
        return judge(self.access, self._known(), address, key)

    def judge_from_memory(self, address: str, key: str) -> RefusalCode | None:
        """Apply the rules, with the certificates that were in the directory at the last check."""
        return judge(self.access, self._store.known, address, key)

    def key_at(self, endpoint: Endpoint) -> str | None:
        """Return the key that the endpoint contains, or None if there is none or the rules do not allow it.

        ``Access.allow`` does not apply here, because it restricts the addresses from which peers connect, and a peer
        may listen at another address.
        """
        if not endpoint.key:
            return None
        rules = replace(self.access, allow=()) if self.access.allow else self.access
        refused = _judge_at(rules, endpoint.host, self._known(), endpoint.key)
        return endpoint.key if refused is None else None

    def allows_address(self, address: str) -> bool:
        return self.judge_from_memory(address, "") != "denied address"

    def hub_key_at(self, endpoint: Endpoint) -> str | None:
        """Return the public key of a gossip hub as the program has given it in ``endpoint``, or None.

        The access rules are not checked, because they apply only to peers.
        """
        return endpoint.key or None

    def standing(self, address: str, key: str) -> AccessDecision:
        """Apply the rules to a connected peer, with the certificates that were in the directory at the last check."""
        known = self._store.known
        certificate = known.get(key)
        refused = _judge_at(self.access, address, known, key)
        if refused in ("unknown key", "other domain"):
            refused = "revoked"
        return AccessDecision(refused, None if certificate is None else groups_of(certificate))

    def _poll(self) -> None:
        self.alarm.set(clock.now() + FILE_POLL_INTERVAL)
        if self._known() is not self._judged:
            self._judged = self._store.known
            self.judge_again()

    def _known(self) -> Mapping[str, Certificate]:
        """Return the certificates that are now in the directory of accepted peers."""
        return self._store.known if self.access.certificates in ("", ANYONE) else self._store.scan()


def _open_store(access: Access) -> CertificateStore:
    """The certificates in the directory that ``access`` names. Raises InvalidConfig if that is a file."""
    store = CertificateStore(access.certificates)
    if access.certificates not in ("", ANYONE) and not store.directory.is_dir():
        if store.directory.exists():
            raise InvalidConfig(f"access= takes a directory of certificates, but {store.directory} is a file")
        _log.warning("the directory %s does not exist, so the certificates in it admit no peers yet", store.directory)
    return store


def _judge_at(access: Access, host: str, known: Mapping[str, Certificate], key: str) -> RefusalCode | None:
    """Apply the rules to a peer at ``host``. If ``host`` is a name or a path, only the key is checked, because the
    address rules need an IP address.
    """
    return judge(access, known, host, key) if is_address(without_scope(host)) else judge_key(access, known, key)


def _key_bytes(keys: KeyPair) -> tuple[bytes, bytes]:
    return keys.public.encode(), keys.secret.encode()
