"""Secures a node by a secret that all nodes of its cluster share (a pre-shared key).

All nodes derive one key pair from the secret, the *members' key pair*, and use it to connect to each other. So only
nodes that know the secret can connect. To accept connections, each node uses another key pair, its own:

- Usually, the node's own key pair is random. Peers learn the public key from the node's encrypted beacon or from its
  first message (HELLO). So not even an attacker in the network can redirect a connection to another node.
- If the node's port is configured, its own key pair is derived from the secret and the port. So other nodes can
  ``connect`` to the node without knowing its key.
"""

from __future__ import annotations

import logging
import math
import secrets
import time
from collections.abc import Callable, Iterable
from typing import TypeAlias

from zyre.config import NodeConfig
from zyre.core.effects import PeerJudged
from zyre.core.own_addresses import Interface
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.discovery.beacon_sockets import BeaconSockets, Datagram
from zyre.engine.security.arguments_and_environment import SecretFile
from zyre.engine.security.certificate_files import new_pair, pair_from
from zyre.engine.security.curve_protection import FILE_POLL_INTERVAL, AccessDecision, Protection
from zyre.errors import DecodeError, InvalidConfig
from zyre.identity import PeerId
from zyre.refusals import RefusalCode
from zyre.roster import Peer
from zyre.security.beacon_seal import BeaconSeal, SecretProof
from zyre.security.keys import KeyPair, public_key_text, same
from zyre.security.secret import ClusterKeys, keys_of_all
from zyre.wire.discovery.envelope import ENVELOPE_SIZE, open_envelope
from zyre.wire.discovery.sealed_beacon import MAX_SEALED, sealed_time
from zyre.wire.zre import identity_frame

__all__ = ["SealedBeacons", "SecretProtection"]

#: A node with a fixed port derives its key from the secret and the port. Gossip hubs use this name in place of the
#: port, so all hubs of a cluster have the same key.
_HUB = "gossip"

#: Positions of the sender's identity and public key in a beacon (43/ZRE).
_UUID = slice(4, 20)
_KEY = slice(22, 54)
#: For this number of seconds after a change of secrets, beacons with the former keys are normal, and are not reported.
_TRANSITION_SECONDS = 60.0

_log = logging.getLogger("zyre")

_OnRefused: TypeAlias = Callable[[RefusalCode, str], object]


class SecretProtection(Protection):
    """The keys of a node with a shared secret, and the rules that say which peers may connect.

    ``identity`` is the node's UUID in bytes. ``envelope`` are the first bytes of all beacons in its cluster.
    """

    needs_keys = False

    def __init__(
        self, clusters: tuple[ClusterKeys, ...], identity: bytes, config: NodeConfig, envelope: bytes = b""
    ) -> None:
        self._clusters = clusters
        self._envelope = envelope
        self._place = _fixed_place(config)
        super().__init__(new_pair() if self._place is None else _pair_at(clusters[0], self._place))
        self._members = [pair_from(cluster.member) for cluster in clusters]
        self._hello_keys: dict[bytes, str] = {}
        """For each peer, the public key with which it sent its latest HELLO. That key is derived from a secret, so it
        shows which secret the peer uses.
        """
        self._max_peers = config.limits.peers
        self._changed_at = -math.inf
        self._replaced = SecretChange()
        """The time at which the secrets were last replaced."""
        self.file: SecretFile | None = None
        """The file with the secrets, which is checked for changes. None if the program has given the secrets."""
        self._file_error = ""
        """Why the file could not be used at the last check, so that this is logged only once."""
        self._seal = BeaconSeal(
            SecretProof(*(cluster.beacon for cluster in clusters)),
            identity,
            config.limits.beacon_age,
            config.limits.peers,
        )

    @property
    def clusters(self) -> tuple[ClusterKeys, ...]:
        """The keys derived from each secret that the node accepts. The first entry is the one with which it sends."""
        return self._clusters

    @property
    def link_keys(self) -> KeyPair:
        """The key pair that all nodes derive from the secret."""
        return self._members[0]

    @property
    def hub_keys(self) -> KeyPair:
        """The key pair that all gossip hubs of the cluster share."""
        return _pair_at(self._clusters[0], _HUB)

    @property
    def members_are_equal(self) -> bool:
        """True, because all nodes know the same secret."""
        return True

    def hub_key_at(self, endpoint: Endpoint) -> str | None:
        """Return the public key of a gossip hub: the key in the endpoint or, without one, the key that all hubs of the
        cluster derive from the secret.

        If we have several secrets, we can't know which one the hub uses. So each attempt to connect picks one at
        random, until an attempt succeeds.
        """
        return endpoint.key or _pair_at(secrets.choice(self._clusters), _HUB).public

    def prove(self, octets: bytes) -> bytes:
        """Return a proof that this node has the secret. Another node with the secret can compute and compare this
        proof.
        """
        return self._seal.proof.prove(octets)

    def judge(self, address: str, key: str) -> RefusalCode | None:
        """Accept peers that know one of the secrets."""
        known = [same(key, member.public) for member in self._members]  # compare with all keys, in constant time
        return None if any(known) else "wrong secret"

    def key_at(self, endpoint: Endpoint) -> str | None:
        """Return the public key of the node at ``endpoint``: the key in the endpoint or, without one, the key that is
        derived from the secret and the port.

        If we have several secrets, we can't know which one the other node uses. So each attempt to connect picks one at
        random, until an attempt succeeds.
        """
        return endpoint.key or _pair_at(secrets.choice(self._clusters), _name_of(endpoint)).public

    def on_hello(self, address: str, key: str, identity: bytes, hello: bytes) -> AccessDecision:
        """Check a peer's key again when its HELLO arrives. The peer may have connected long ago, with a secret that is
        no longer valid.
        """
        if not key:  # connections within this process (inproc) have no keys
            return AccessDecision(None, None)
        refused = self.judge(address, key)
        before = self._hello_keys.pop(identity, key)
        if refused is None:
            self._hello_keys[identity] = key
            while len(self._hello_keys) > self._max_peers:
                del self._hello_keys[next(iter(self._hello_keys))]
        return AccessDecision(refused, None, rekeyed=before != key)

    def use(self, clusters: tuple[ClusterKeys, ...]) -> None:
        """Replace the secrets. The node uses the first secret to send, and accepts all of them. Peers that know none of
        the secrets are disconnected.
        """
        self._replaced.note()
        speaks_otherwise = clusters[0] is not self._clusters[0]
        self._clusters = clusters
        self._members = [pair_from(cluster.member) for cluster in clusters]
        self._seal.proof = SecretProof(*(cluster.beacon for cluster in clusters))
        if speaks_otherwise:
            self._changed_at = clock.now()
            if self._place is not None:
                self.rekey(_pair_at(clusters[0], self._place))
            else:
                self.report_keys("", "")
        for peer, shown in self._keys_of_peers():
            if self.judge(peer.address, shown) is not None:
                self._report(PeerJudged(peer.uuid, "wrong secret", None))

    def lagging(self) -> tuple[Peer, ...]:
        """Return the peers that do not yet use the secret with which this node sends."""
        current = self.link_keys.public
        return tuple(peer for peer, shown in self._keys_of_peers() if shown != current)

    def _keys_of_peers(self) -> list[tuple[Peer, str]]:
        """Return the present peers, each with the public key by which it last proved that it knows a secret of the
        cluster. Peers in this process (inproc) are left out, because connections to them have no keys.
        """
        connected = (peer for peer in (*self._waiting(), *self._roster()) if peer.link != "on demand")
        shown = ((peer, self._hello_keys.get(identity_frame(peer.uuid.octets))) for peer in connected)
        return [(peer, key) for peer, key in shown if key is not None]

    def _poll(self) -> None:
        """Check whether the file with the secrets has changed."""
        if self.file is None:
            self.alarm.set(NEVER)
            return
        self.alarm.set(clock.now() + FILE_POLL_INTERVAL)
        try:
            secrets_now = self.file.changed()
            if secrets_now:
                self.use(keys_of_all(secrets_now))
            self._file_error = ""
        except InvalidConfig as error:
            if str(error) != self._file_error:
                self._file_error = str(error)
                _log.warning("cannot use the changed secrets, the former ones stay valid: %s", error)

    def expects(self, peer: PeerId, key: str) -> bool:
        """Whether to process a valid beacon with this key.

        Right after a change of secrets, a delayed beacon may still contain a peer's former key. So for a while, beacons
        are ignored if their key differs from the one by which we know the peer.
        """
        if clock.now() > self._changed_at + _TRANSITION_SECONDS:
            return True
        known = self._roster().get(peer)
        return known is None or self.key_of(known) == key

    def beacon_sockets(self, port: int, interfaces: Iterable[Interface]) -> BeaconSockets:
        """Open the sockets for encrypted beacons."""
        return SealedBeacons(
            port, interfaces, self._seal, self._envelope, self.refuse, self.expects, self._replaced.excuses
        )


class SecretChange:
    """Remembers when this node got its present secrets, or its present list of revoked keys.

    The node may now refuse beacons that other nodes sent before this change. This is normal, so such refusals are not
    reported. If ``code`` is given, this applies only to refusals with that reason.
    """

    __slots__ = ("_changed_at_monotonic", "_changed_at_wall", "_code")

    def __init__(self, code: RefusalCode | None = None) -> None:
        self._code = code
        self._changed_at_monotonic, self._changed_at_wall = -math.inf, 0.0

    def note(self) -> None:
        """Store the present time: the secrets or the list of revoked keys have just changed."""
        self._changed_at_monotonic, self._changed_at_wall = clock.now(), time.time()

    def excuses(self, code: RefusalCode, made: int) -> bool:
        """Whether a refused beacon should go unreported, because it was sent before a recent change of secrets or
        revocations. ``made`` is the timestamp in the beacon, as Unix time in milliseconds.
        """
        if self._code not in (None, code):
            return False
        return (
            0 < made < self._changed_at_wall * 1000 and clock.now() < self._changed_at_monotonic + _TRANSITION_SECONDS
        )


class SealedBeacons(BeaconSockets):
    """Sockets that encrypt the beacons of this node, and decrypt the beacons of others. Beacons that were not made with
    one of the cluster's keys are dropped.

    Unencrypted beacons are forwarded to the node, so that it can report them.
    """

    max_beacon_bytes = MAX_SEALED + ENVELOPE_SIZE

    def __init__(
        self,
        port: int,
        interfaces: Iterable[Interface],
        seal: BeaconSeal,
        envelope: bytes,
        on_refused: _OnRefused,
        expects: Callable[[PeerId, str], bool] = lambda peer, key: True,
        excuses: Callable[[RefusalCode, int], bool] = lambda code, made: False,
    ) -> None:
        super().__init__(port, interfaces)
        self._envelope = envelope
        self._seal = seal
        self._on_refused = on_refused
        self._expects = expects
        self._excuses = excuses

    def wrap(self, beacon: bytes, sources: Iterable[str] = ()) -> bytes:
        """Encrypt a beacon, together with a list of the addresses from which it is sent. The list lets a receiver
        detect an attacker that replays the beacon from another address.
        """
        addresses = dict.fromkeys((*filter(None, sources), *(interface.address for interface in self.interfaces)))
        envelope, plain = open_envelope(beacon)
        return envelope + self._seal.seal(plain, tuple(addresses), time.time())

    def unwrap(self, arrived: list[Datagram]) -> list[Datagram]:
        """Decrypt the beacons that have arrived, and return the valid ones.

        The beacons come from several sockets, so they are first sorted by their timestamps. If an older beacon were
        processed after a newer one, it would look like a replay attack.
        """
        arrived = sorted(arrived, key=lambda datagram: sealed_time(open_envelope(datagram[0])[1]))
        opened = ((self._open_one(data, source[0]), source) for data, source in arrived)
        return [(beacon, source) for beacon, source in opened if beacon is not None]

    def _open_one(self, data: bytes, source: str) -> bytes | None:
        """Decrypt a beacon. Returns None if it is not valid."""
        envelope, inner = open_envelope(data)
        if envelope != self._envelope:
            return data  # a beacon of another cluster; the node reports it
        try:
            beacon = self._seal.unseal(inner, source, time.time())
        except DecodeError:
            return data  # a malformed beacon; the node counts it
        if isinstance(beacon, str):
            if not self._excuses(beacon, sealed_time(inner)):
                self._on_refused(beacon, source)
            return None
        if len(beacon) > _KEY.start and not self._expects(PeerId.parse(beacon[_UUID]), public_key_text(beacon[_KEY])):
            return None
        return envelope + beacon


def _fixed_place(config: NodeConfig) -> str | None:
    """Return the name from which the node's key is derived. None if the node takes any free port: then its key is
    random.
    """
    if config.advertise is not None:
        return _name_of(Endpoint.parse(config.advertise))
    if config.endpoint is not None:
        endpoint = Endpoint.parse(config.endpoint)
        return None if endpoint.is_tcp and not endpoint.port else _name_of(endpoint)
    return _name_of(Endpoint("tcp", "*", config.peer_port)) if config.peer_port else None


def _name_of(endpoint: Endpoint) -> str:
    """Return the name of an endpoint, for deriving a key. For TCP, it does not contain the host, because peers may know
    a node by different host names and addresses.
    """
    return f"tcp:{endpoint.port}" if endpoint.is_tcp else f"{endpoint.transport}:{endpoint.host}"


def _pair_at(cluster: ClusterKeys, place: str) -> KeyPair:
    return pair_from(cluster.place(place))
