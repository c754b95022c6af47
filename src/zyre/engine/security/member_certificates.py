"""Secures a node in a cluster that has an authority: one key, which signs the keys of all nodes (members).

When a peer connects, libzmq shows the peer's public key, but not the authority's signature of this key. The node gets
the signature in one of two other ways:

- From the peer's beacon, the broadcast by which nodes find each other. A peer with a key from a signed beacon may
  connect.
- From the peer's certificate in its first message (HELLO), if no beacon has arrived. Such a peer is called a
  *stranger*. It may connect, but until its certificate is verified, nothing else from it is processed.

The number of strangers is limited (``Limits.strangers``), because libzmq cannot close a single connection.
"""

from __future__ import annotations

import logging
import os
import time
from collections.abc import Iterable
from typing import Final

import zmq

from zyre.config import NodeConfig
from zyre.core.admission.hello import IDENTITY_SIZE
from zyre.core.effects import KeysChanged, ListProven
from zyre.core.own_addresses import Interface
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.discovery.beacon_sockets import BeaconSockets
from zyre.engine.security.arguments_and_environment import PRIVATE_DIRECTORY
from zyre.engine.security.authority import (
    ISSUED_FOLDER,
    NODE,
    REVOKED,
    Member,
    load_member,
    read_authority,
    read_revoked,
    save_revoked,
)
from zyre.engine.security.certificate_files import CertificateStore
from zyre.engine.security.curve_protection import FILE_POLL_INTERVAL, AccessDecision, Protection
from zyre.engine.security.member_records import MemberRecords
from zyre.engine.security.roster_signatures import RosterSignatures
from zyre.engine.security.secret import SealedBeacons, SecretChange
from zyre.engine.security.signing import SigningKey, is_signed, signing_key_of
from zyre.errors import DecodeError, InvalidConfig, InvalidKey
from zyre.identity import PeerId
from zyre.refusals import RefusalCode
from zyre.security.access_rules import groups_of
from zyre.security.beacon_seal import BeaconSeal
from zyre.security.credential import (
    CREDENTIAL_SIZE,
    Credential,
    credential_of,
    format_certificate,
    parse_certificate,
)
from zyre.security.revocation import Revocations
from zyre.support.folders.changes import file_state
from zyre.support.system.dates import local_time
from zyre.wire import zre
from zyre.wire.discovery.envelope import ENVELOPE_SIZE
from zyre.wire.discovery.sealed_beacon import MAX_SIGNED, SIGNED_PROOF_SIZE, Sealed
from zyre.wire.extensions import CERTIFICATE_HEADER
from zyre.wire.security.revocations import decode_bulletin

__all__ = ["MemberProtection", "SignedBeacons", "SignedProof", "MemberRecords"]

#: Position of the sender's public key in a beacon.
_KEY: Final = slice(18, 50)
_START: Final = 4
#: Peers that haven't shown a certificate yet (strangers) may have ``Limits.strangers`` connections in all. That limit
#: is divided by this number to get the limit for one address, so that a single address can't lock out all others.
_PER_ADDRESS_DIVISOR: Final = 4
#: When only this fraction of a certificate's lifetime is left, a warning asks for its renewal. For a certificate of one
#: year, that is 18 days before it expires.
_REMINDER_FRACTION: Final = 0.05


_log = logging.getLogger("zyre")


class SignedProof:
    """Signs this node's beacons, and checks the beacons of other nodes.

    A beacon has two signatures: the sender has signed the beacon, and the authority has signed the sender's key.
    """

    stranger: RefusalCode = "unknown key"

    def __init__(self, credential: Credential, key: SigningKey, member_records: MemberRecords) -> None:
        self._signers = {credential.key: (credential.pack(), key)}
        self._member_records = member_records

    def add(self, credential: Credential, key: SigningKey) -> None:
        """Add a new key of this node. Each beacon is signed with the key that the beacon contains."""
        former = next(reversed(self._signers))
        self._signers = {former: self._signers[former], credential.key: (credential.pack(), key)}

    def prove(self, data: bytes) -> bytes:
        """Return two signatures: the authority's for this node's key, and this node's for the beacon."""
        credential, key = self._signers[data[_START:][_KEY]]
        return credential + key.sign(data + credential)

    def judge(self, sealed: Sealed, now: float) -> RefusalCode | None:
        """Check the signatures of a beacon. Returns None, or the reason to refuse it. The authority's signature of a
        key is verified only once.
        """
        if len(sealed.proof) != SIGNED_PROOF_SIZE:
            return self.stranger
        packed, signature = sealed.proof[:CREDENTIAL_SIZE], sealed.proof[CREDENTIAL_SIZE:]
        credential = Credential.unpack(packed)
        if credential.key != sealed.body[_KEY]:
            return "wrong key"
        refused = self._member_records.take(credential, None, now)
        # Our own beacons come back to us. Don't report them as refused if our certificate is revoked or has expired.
        if refused == "unknown key" or (refused is not None and credential.key not in self._signers):
            return refused
        signed = is_signed(credential.signing_key, signature, sealed.proven + packed)
        return None if signed else "wrong key"


class SignedBeacons(SealedBeacons):
    """The beacon sockets of a member, a node with a certificate that the authority has signed."""

    max_beacon_bytes = MAX_SIGNED + ENVELOPE_SIZE


class MemberProtection(Protection):
    """The keys of a node that is a member, and the rules that say which peers may connect.

    ``identity`` is the node's UUID in bytes. ``envelope`` are the first bytes of all beacons in its cluster.
    """

    proven = True
    admits_strangers = True
    signatures: RosterSignatures

    def __init__(self, member: Member, identity: bytes, config: NodeConfig, envelope: bytes = b"") -> None:
        super().__init__(member.certificate.pair)
        self.member = member
        self._envelope = envelope
        max_records = 2 * config.limits.peers + config.limits.members
        self.member_records = MemberRecords(member.authority, member.revocations, max_records)
        self.signatures = RosterSignatures(member.authority.octets, self.member_records, envelope)
        self.signatures.add(member.certificate)
        self._credential = credential_of(member.certificate)
        self.member_records.take(self._credential, member.certificate, time.time())
        self._proof = SignedProof(self._credential, signing_key_of(self.keys), self.member_records)
        self._seal = BeaconSeal(self._proof, identity, config.limits.beacon_age, config.limits.peers)
        self._revoked = SecretChange("revoked")
        """The time at which the present list of revoked keys arrived."""
        self._unsaved = False
        self._key_state = file_state(self.member.directory / NODE)
        self._unusable_state: tuple[int, ...] | None = None
        """The ``file_state`` of the last certificate file that could not be used, so that its warning is logged only
        once.
        """
        self._warnings: set[str] = set()
        """Other warnings that were logged, so that each is logged only once."""
        self._file_state = file_state(self.member.directory / REVOKED)
        self._issued = CertificateStore(member.directory / ISSUED_FOLDER)
        self._max_strangers = round(config.limits.strangers)
        self._handshake = config.timing.handshake
        self._recent_strangers: list[tuple[float, str]] = []

    @property
    def hello_certificate(self) -> str:
        """The certificate that this node sends in its first message to a peer (HELLO)."""
        return format_certificate(self.member.certificate.public)

    @property
    def certificate_fault(self) -> str:
        if self.public_key in self.member_records.revocations.keys:
            return "was revoked"
        if time.time() < self._credential.expires:
            return ""
        return f"expired on {local_time(self._credential.expires):%Y-%m-%d}, if its clock is right"

    def judge(self, address: str, key: str) -> RefusalCode | None:
        """Accept peers with a key that the authority has signed, and a few peers with an unknown key (strangers). This
        runs in the engine's background thread.
        """
        refused = self.member_records.judge(key, time.time())
        return self._judge_stranger(address) if refused == "unknown key" else refused

    def judge_client(self, address: str, key: str) -> RefusalCode | None:
        """Decide whether a client may use a gossip hub of this node.

        Such a client sends no certificate. So its key must be known from a beacon, or from a certificate on this
        computer.
        """
        now = time.time()
        if self.member_records.of(key) is None and (certificate := self._issued.scan().get(key)) is not None:
            try:
                self.member_records.take(credential_of(certificate), certificate, now)
            except InvalidKey:
                return "unknown key"
        return self.member_records.judge(key, now)

    def judge_client_from_memory(self, address: str, key: str) -> RefusalCode | None:
        """Accept a client of a gossip hub only if its key is already known. No files are read."""
        return self.member_records.judge(key, time.time())

    def _judge_stranger(self, address: str) -> RefusalCode | None:
        now = clock.now()
        self._recent_strangers = [entry for entry in self._recent_strangers if now < entry[0] + self._handshake]
        of_address = sum(entry[1] == address for entry in self._recent_strangers)
        if (
            len(self._recent_strangers) >= self._max_strangers
            or of_address >= max(1, self._max_strangers // _PER_ADDRESS_DIVISOR)
            or self.count_strangers() >= self._max_strangers
        ):
            return "crowded"
        self._recent_strangers.append((now, address))
        return None

    def key_at(self, endpoint: Endpoint) -> str | None:
        """Return the public key that ``endpoint`` contains, or None if it is missing or revoked, so that the node must
        not connect there.
        """
        return None if endpoint.key in self.member_records.revocations.keys else endpoint.key or None

    def standing(self, address: str, key: str) -> AccessDecision:
        """Return the permissions in the certificate of a connected peer."""
        member_record = self.member_records.of(key)
        return AccessDecision(
            self.member_records.judge(key, time.time()), None if member_record is None else member_record.groups
        )

    def on_hello(self, address: str, key: str, identity: bytes, hello: bytes) -> AccessDecision:
        """Check the certificate in a peer's first message (HELLO). The certificate must belong to the key with which
        the peer has connected.
        """
        try:
            shown = zre.decode_hello(hello).headers.get(CERTIFICATE_HEADER, "")
            certificate = parse_certificate(shown)
            credential = credential_of(certificate)
        except DecodeError, InvalidKey:
            return AccessDecision("unknown key", None)
        if certificate.public_key != key:  # connections within this process (inproc) have no key
            return AccessDecision("wrong key", None)
        refused = self.member_records.take(credential, certificate, time.time())
        known = self._roster().get(PeerId.parse(identity[1:])) if len(identity) == IDENTITY_SIZE else None
        rekeyed = known is not None and self._follows(self.key_of(known), key)
        return AccessDecision(refused, groups_of(certificate), rekeyed=rekeyed)

    def _follows(self, former: str, key: str) -> bool:
        """Whether ``key`` replaces ``former``: both keys belong to one member, and ``key`` was not signed before
        ``former``.
        """
        before, now = self.member_records.of(former), self.member_records.of(key)
        return before is not None and now is not None and before.name == now.name and before.issued <= now.issued

    def expects(self, peer: PeerId, key: str) -> bool:
        """Whether to process a validly signed beacon of ``peer`` that contains ``key``.

        If we know the peer by another key, there are two cases. If the peer has renewed its key, the beacon is ignored
        until the peer has sent a HELLO with the new key. If the key belongs to a different member, the beacon is
        processed, so that the node reports two nodes with one identity.
        """
        known = self._roster().get(peer)
        if known is None or (shown := self.key_of(known)) == key:
            return True
        before, said = self.member_records.of(shown), self.member_records.of(key)
        return before is not None and said is not None and said.name not in ("", before.name)

    def renew(self, member: Member) -> None:
        """Use a new certificate for this node from now on, also with the peers that are already connected.

        The certificate may have a new key, or only a new lifetime or other permissions. This runs in the engine's
        background thread.
        """
        self.member = member
        self._credential = credential_of(member.certificate)
        self.member_records.take(self._credential, member.certificate, time.time())
        self.signatures.add(member.certificate)
        self._proof.add(self._credential, signing_key_of(member.certificate.pair))
        if member.certificate.public_key == self.public_key:
            self._report(KeysChanged(self.public_key, self.hello_certificate))
        else:
            self.rekey(member.certificate.pair)

    def on_bulletin(self, message: bytes) -> None:
        """Process a list of revoked keys from another node. It is used only if the authority has signed it."""
        try:
            revocations = Revocations.unpack(decode_bulletin(message))
        except DecodeError:
            return  # the node counts malformed messages
        if self.learn(revocations):
            self._unsaved = True
            self.alarm.set(clock.now())

    def learn(self, revocations: Revocations) -> bool:
        """Replace the list of revoked keys, disconnect peers with revoked keys, and forward the list to other nodes.
        Returns False if the list is not newer, or not signed by the authority.
        """
        if not self.member_records.learn(revocations):
            return False
        self._revoked.note()
        self._report(ListProven(revocations.version, revocations.pack()))
        self.judge_again()
        return True

    def beacon_sockets(self, port: int, interfaces: Iterable[Interface]) -> BeaconSockets:
        """Open the sockets for signed beacons."""
        return SignedBeacons(
            port, interfaces, self._seal, self._envelope, self.refuse, self.expects, self._revoked.excuses
        )

    def guard_inbox(self, inbox: zmq.Socket[bytes], domain: str) -> None:
        """Let only accepted peers connect. Also report the stored list of revoked keys, so that the node sends it to
        its peers.
        """
        super().guard_inbox(inbox, domain)
        known = self.member_records.revocations
        if known.version:
            self._report(ListProven(known.version, known.pack()))
        self._check_validity()

    def _poll(self) -> None:
        """Check whether certificates of connected peers have expired, and whether files have changed."""
        self.alarm.set(clock.now() + FILE_POLL_INTERVAL)
        self._sync_revoked_keys()
        self._check_own_certificate()
        self._check_validity()
        now = time.time()
        if self.member_records.are_all_valid(now):  # the usual case, which needs no copy of the roster
            return
        if any(self.member_records.judge(key, now) for key in set(map(self.key_of, self._roster()))):
            self.judge_again()

    def _sync_revoked_keys(self) -> None:
        """Read the file with the revoked keys if it has changed. Write it if a peer has sent a newer list.

        An invalid or forged file is logged, and the previous list stays in use. If the file cannot be read or written,
        for example because the disk is full, this is tried again. If this computer has joined another cluster, the file
        belongs to that cluster, and is neither read nor written.
        """
        folder, authority = self.member.directory, self.member.authority
        unsaved, self._unsaved = self._unsaved, False
        try:
            state = file_state(folder / REVOKED)
            is_changed = state != self._file_state
            self._file_state = state
            if not (is_changed or unsaved) or read_authority(folder)[1].octets != authority.octets:
                return
            if is_changed:
                self.learn(read_revoked(folder, authority))
            if unsaved:
                save_revoked(folder, self.member_records.revocations)
                self._file_state = file_state(folder / REVOKED)
        except (OSError, InvalidConfig, InvalidKey) as error:
            self._unsaved |= unsaved
            if not isinstance(error, (InvalidConfig, InvalidKey)):
                self._file_state = ()  # read the file again, because its content is unknown
            self._warn(f"the list of revoked keys cannot be kept: {error}")

    def _check_own_certificate(self) -> None:
        """If this computer has a new certificate, use it. The two files of a certificate are written one after the
        other. So if they do not match yet, they are checked again later.
        """
        state = file_state(self.member.directory / NODE)
        if state == self._key_state:
            return
        try:
            member = load_member(self.member.directory)
        except (OSError, InvalidConfig, InvalidKey) as error:
            if state != self._unusable_state:
                self._unusable_state = state
                _log.warning("the certificate of this machine cannot be used: %s", error)
            return
        self._key_state = state
        if member.authority.octets != self.member.authority.octets:
            self._warn(f"this machine is now in the cluster {member.cluster!r}: restart this program to move it there")
        elif credential_of(member.certificate) != self._credential:
            self.renew(member)

    def _check_validity(self) -> None:
        """Warn if this machine's certificate is not valid any more, or expires soon. Other members would only refuse
        this node, without telling it the reason.
        """
        issued, expires, state = self._credential.issued, self._credential.expires, self.certificate_fault
        if not state and time.time() >= expires - _REMINDER_FRACTION * (expires - issued):
            state = f"expires on {local_time(expires):%Y-%m-%d}"
        if not state:
            return
        is_private = self.member.directory.name == os.path.basename(PRIVATE_DIRECTORY)
        if self.public_key in self.member_records.revocations.keys and is_private:
            self._warn(
                "this computer was removed with 'zyre private remove', so your other computers refuse it. To come "
                "back, run 'zyre private off' here, 'zyre private invite' on the first computer, and 'zyre private "
                "join' here"
            )
            return
        self._warn(
            f"the certificate of this machine {state}; other members refuse nodes without a valid one. To renew it, "
            "run 'zyre invite --renew' at the authority and 'zyre enroll --renew' here, or 'zyre keys renew' if this "
            "is the authority's machine"
        )

    def _warn(self, warning: str) -> None:
        if warning not in self._warnings:
            self._warnings.add(warning)
            _log.warning("%s", warning)
