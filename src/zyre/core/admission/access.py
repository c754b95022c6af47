"""Access control: checks the keys, groups and addresses in beacons and HELLO messages. Counts and reports refusals.

A node with a public key accepts only peers with a key. The key in a HELLO is not trusted by itself. It must also be the
key in the peer's beacon and, if known, the key with which the peer has encrypted the connection. (The C implementation,
libzyre, does not check that.)
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from zyre.core.admission.hello import IDENTITY_SIZE, ReceivedHello
from zyre.core.admission.own_hello import PUBLIC_KEY_HEADER
from zyre.core.beacon import FoundPeer, GoodbyeBeacon, IncompatibleSecurity, OwnEcho, Verdict
from zyre.core.effects import PeerRefused
from zyre.core.part import Part, ReportHandler, Shared
from zyre.core.peers.directory import Directory
from zyre.core.peers.groups import permits
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import Violation
from zyre.events import Refused
from zyre.identity import NOBODY, PeerId
from zyre.refusals import RefusalCode
from zyre.security.keys import is_key

__all__ = ["FAILURES", "VIOLATIONS", "AccessControl"]

#: The counter of protocol violations for each reason to refuse a peer.
VIOLATIONS: Final[Mapping[RefusalCode, Violation]] = {
    "unknown key": Violation.KEY_UNKNOWN,
    "revoked": Violation.KEY_REVOKED,
    "expired": Violation.KEY_EXPIRED,
    "crowded": Violation.STRANGERS_FULL,
    "too often": Violation.TRIED_TOO_OFTEN,
    "other domain": Violation.DOMAIN_OTHER,
    "denied address": Violation.ADDRESS_DENIED,
    "open peer": Violation.BEACON_OPEN,
    "secured peer": Violation.BEACON_SECURED,
    "wrong key": Violation.KEY_WRONG,
    "wrong secret": Violation.BEACON_FORGED,
    "replayed": Violation.BEACON_REPLAYED,
    "redirected": Violation.BEACON_REDIRECTED,
    "stale": Violation.BEACON_STALE,
    "forbidden group": Violation.GROUP_FORBIDDEN,
    "other cluster": Violation.CLUSTER_OTHER,
    "out of scope": Violation.OUT_OF_SCOPE,
}

#: When ``Limits.refusals`` different refusals have been reported, no more are reported for this many seconds.
_REPORT_RESUME_DELAY: Final = 3600.0

#: Refusals that are counted as failures of this computer, because the peer has done nothing wrong.
FAILURES: Final[Mapping[RefusalCode, str]] = {"no descriptors": "descriptors"}


class AccessControl(Part):
    """Checks keys and groups, and counts every refusal. The application gets one event per reason and address."""

    __slots__ = ("_key", "_max_reported", "_reported", "_silent_until", "proven", "secured")

    def __init__(self, shared: Shared) -> None:
        super().__init__(shared)
        profile = shared.profile
        self.secured = bool(profile.public_key)
        self._key = profile.public_key
        self.proven = profile.proven
        self._max_reported = profile.config.limits.refusals
        self._reported: set[tuple[str, str]] = set()
        self._silent_until = 0.0

    def passes(self, verdict: Verdict, source: str, directory: Directory) -> bool:
        """Whether to process a received beacon. It must come from another node with compatible settings. If a key is
        already known for that node, the beacon must have the same key. Refused beacons are counted."""
        if isinstance(verdict, (FoundPeer, GoodbyeBeacon)):
            known = directory.by_id.get(verdict.peer)
            if known is None or known.is_presumed or not self.secured or known.endpoint.key in ("", verdict.key):
                return True
            self.refuse("wrong key", source, verdict.peer, known.name)
        elif isinstance(verdict, IncompatibleSecurity):
            self.refuse(verdict.code, source, verdict.peer)
        elif not isinstance(verdict, OwnEcho):
            self._counters.violations[verdict] += 1
        return False

    def check_key(
        self, hello: ReceivedHello, frame: bytes, source: str, known: PeerRecord | None, *, rekeyed: bool = False
    ) -> ReceivedHello | None:
        """Check the key in a HELLO, if this node uses encryption.

        Returns the HELLO with the key added to its endpoint, or None if it is refused. With ``rekeyed``, the key may
        differ from the one that is already known for the peer.
        """
        hello_fields = hello.hello_fields
        key = hello_fields.headers.get(PUBLIC_KEY_HEADER) or hello_fields.endpoint.key
        proven = frame[IDENTITY_SIZE:].decode("ascii", "replace")
        announced = "" if known is None or known.is_presumed else known.endpoint.key
        announced = self._directory.signed_key(hello.peer) or announced
        if not is_key(key) or (self.proven and key != proven) or (announced and key != announced and not rekeyed):
            self.refuse("wrong key", source, hello.peer, hello_fields.name)
            return None
        return ReceivedHello(
            hello.peer, replace(hello_fields, endpoint=hello_fields.endpoint.with_key(key)), hello.permitted
        )

    def rekey(self, public_key: str) -> None:
        self._key = public_key

    def check_own_identity(self, hello: ReceivedHello, frame: bytes, source: str) -> ReceivedHello | None:
        """Check a HELLO whose sender claims the identity of this node. If this node uses encryption, the sender must
        also have this node's key. Returns the HELLO, or None if it is refused."""
        hello_fields = hello.hello_fields
        key = hello_fields.headers.get(PUBLIC_KEY_HEADER) or hello_fields.endpoint.key
        proven = frame[IDENTITY_SIZE:].decode("ascii", "replace")
        if self.secured and (key != self._key or (self.proven and key != proven)):
            self.refuse("wrong key", source, hello.peer, hello_fields.name)
            return None
        return hello

    def remove_forbidden_groups(self, hello: ReceivedHello, permitted: tuple[str, ...], source: str) -> ReceivedHello:
        """Remove the groups that the sender of a HELLO may not join."""
        hello_fields = hello.hello_fields
        groups = tuple(group for group in hello_fields.groups if permits(permitted, group))
        if len(groups) < len(hello_fields.groups):
            self.refuse("forbidden group", source, hello.peer, hello_fields.name)
        return ReceivedHello(hello.peer, replace(hello_fields, groups=groups), permitted)

    def admits(self, record: PeerRecord, group: str) -> bool:
        """Whether a peer may join a group and send messages to it. If not, this method also counts and reports the
        refusal."""
        if record.permitted is None or permits(record.permitted, group):
            return True
        self.refuse("forbidden group", record.endpoint.host, record.peer, record.name)
        return False

    def accepts_shout(self, record: PeerRecord, group: str) -> bool:
        """Whether to deliver a peer's shout, in whichever mode it was sent. The peer's certificate must allow the
        group, and the group must not be hidden from the peer."""
        if record.permitted is not None and not self.admits(record, group):
            return False
        return (record.paired and bool(record.extensions)) or self._views.accepts(record, group)

    def refuse(self, code: RefusalCode, source: str, peer: PeerId = NOBODY, name: str = "", times: int = 1) -> bool:
        """Count a refusal. Returns True if the application gets an event: only for the first refusal with this reason
        from this address or peer.

        The number of events is limited, because an attacker can use any number of addresses.
        """
        if code in FAILURES:
            self._counters.failures[FAILURES[code]] += times
        else:
            self._counters.violations[VIOLATIONS[code]] += times
        if (code, source) in self._reported or len(self._reported) >= self._max_reported:
            return False
        # One peer may use several addresses, and should cause only one event.
        sources = {(code, source)} if peer is NOBODY else {(code, source), (code, str(peer))}
        is_new = self._reported.isdisjoint(sources)
        self._reported |= sources
        if is_new:
            self._events.append(Refused(peer, name, code, source))
        return is_new

    def report_again(self, now: float) -> None:
        """Resume the events about refused peers, an hour after their number has reached its limit. Otherwise a
        long-running node would never report a new mistake."""
        if len(self._reported) < self._max_reported:
            self._silent_until = now + _REPORT_RESUME_DELAY
        elif now >= self._silent_until:
            self._reported.clear()

    def report_handlers(self) -> Mapping[type, ReportHandler]:
        return {PeerRefused: self._on_refused}

    def _on_refused(self, report: PeerRefused, now: float) -> None:
        self.report_again(now)
        self.refuse(report.code, report.address, times=report.times)
