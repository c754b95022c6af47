"""Caches the member keys for which this node has seen the authority's signature, and holds the list of revoked keys."""

from __future__ import annotations

import threading
from collections import OrderedDict
from typing import NamedTuple

from zyre.engine.security.signing import VerifyingKey, is_signed
from zyre.refusals import RefusalCode
from zyre.security.access_rules import groups_of
from zyre.security.certificate import Certificate
from zyre.security.credential import NAME, Credential
from zyre.security.keys import public_key_text
from zyre.security.revocation import Revocations

__all__ = ["MemberRecord", "MemberRecords", "record_of"]


class MemberRecord(NamedTuple):
    """The node's knowledge about a key that the authority has signed. ``name`` and ``groups`` are known only after the
    peer has sent its certificate.
    """

    expires: int
    issued: int
    name: str = ""
    groups: tuple[str, ...] | None = None


def record_of(credential: Credential, certificate: Certificate) -> MemberRecord:
    name = certificate.metadata.get(NAME, "")
    return MemberRecord(credential.expires, credential.issued, name, groups_of(certificate))


class MemberRecords:
    """The keys for which this node has seen a signature of the authority. If there are more than ``max_records``, the
    least recently seen ones are dropped. Any thread may use this object.
    """

    def __init__(self, authority: VerifyingKey, revocations: Revocations, max_records: int) -> None:
        self.revocations = revocations
        self._authority = authority
        self._max_records = max_records
        self._known: OrderedDict[str, MemberRecord] = OrderedDict()
        self._verified: dict[Credential, None] = {}
        self._guard = threading.Lock()

    def judge(self, key: str, now: float) -> RefusalCode | None:
        """Decide whether a peer with this key may connect. Returns None, or the reason for a refusal."""
        if key in self.revocations.keys:
            return "revoked"
        member_record = self._known.get(key)
        if member_record is None:
            return "unknown key"
        return None if now < member_record.expires else "expired"

    def are_all_valid(self, now: float) -> bool:
        """Whether no key that this node has seen is expired or revoked. False if the cache is full, because keys may
        have been dropped from it.
        """
        with self._guard:
            return len(self._known) < self._max_records and not any(self.judge(key, now) for key in self._known)

    def of(self, key: str) -> MemberRecord | None:
        """Return the record of a key, or None if the key is unknown."""
        return self._known.get(key)

    def take(self, credential: Credential, certificate: Certificate | None, now: float) -> RefusalCode | None:
        """Store a key if the authority has signed it. Returns None if a peer with this key may connect, otherwise the
        reason for a refusal.
        """
        if not self._is_signed(credential):
            return "unknown key"
        key = public_key_text(credential.key)
        with self._guard:
            known = self._known.get(key)
            if certificate is not None:
                known = record_of(credential, certificate)
            elif known is None:
                known = MemberRecord(credential.expires, credential.issued)
            elif known.issued < credential.issued:
                known = known._replace(expires=credential.expires, issued=credential.issued)
            self._store(key, known)
        return self.judge(key, now)

    def admits(self, key: str, record: MemberRecord, now: float) -> bool:
        """Store the record of a certificate with a verified signature, and return whether it is neither expired nor
        revoked.

        Any member may have forwarded the certificate, so it may be outdated. If the record of a newer certificate is
        already stored, that record stays.
        """
        if self._known.get(key) != record:
            with self._guard:
                if (known := self._known.get(key)) is None or known.issued <= record.issued:
                    self._store(key, record)
        return now < record.expires and key not in self.revocations.keys

    def _store(self, key: str, record: MemberRecord) -> None:
        # Overwrite the entry without removing it first. Other threads read without the lock, and would take a briefly
        # missing key for an unknown one.
        self._known[key] = record
        self._known.move_to_end(key)
        while len(self._known) > self._max_records:  # forget the keys that were not seen for the longest time
            self._known.popitem(last=False)

    def _is_signed(self, credential: Credential) -> bool:
        if credential in self._verified:
            return True
        if not is_signed(self._authority.octets, credential.signature, credential.signed):
            return False
        with self._guard:
            self._verified[credential] = None
            while len(self._verified) > self._max_records:
                del self._verified[next(iter(self._verified))]
        return True

    def learn(self, revocations: Revocations) -> bool:
        """Replace the list of revoked keys, if ``revocations`` is newer and signed by the authority. Returns whether it
        was replaced.
        """
        if revocations.version <= self.revocations.version:
            return False
        if not self._authority.verifies(revocations.signature, revocations.signed):
            return False
        self.revocations = revocations
        return True
