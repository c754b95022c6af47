"""Warns if shared data does not reach some members, because they run a version of zyre with another protocol.

Such a member may have a state, log or folder of the same name. Neither side gets an error, but their copies diverge.
"""

from __future__ import annotations

import logging

from zyre.core.host import Host
from zyre.identity import PeerId
from zyre.peer_versions import speaks_other_protocol, upgrade_advice
from zyre.roster import Peer
from zyre.services.group_limit import CLUSTER

__all__ = ["OtherVersions"]

_log = logging.getLogger("zyre")


class OtherVersions:
    """Logs at most one warning for each group in which a service is used. The ``Runner`` reports the peers, and any
    thread may call ``watch`` and ``unwatch``."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._peers: set[PeerId] = set()
        """The present peers with another protocol. While there are none, the roster need not be copied."""
        self._subjects: dict[str, str] = {}
        self._warned: set[str] = set()

    def watch(self, group: str, subject: str) -> None:
        """Warn as soon as a group, or ``CLUSTER``, has such a member. ``subject`` names the data in the warning."""
        if group not in self._warned:
            self._subjects[group] = subject
            self._check(group)

    def unwatch(self, group: str) -> None:
        self._subjects.pop(group, None)

    def on_enter(self, peer: Peer) -> None:
        if speaks_other_protocol(peer):
            self._peers.add(peer.uuid)
            for group in (CLUSTER, *sorted(peer.groups)):
                self._check(group)

    def on_join(self, peer: PeerId, group: str) -> None:
        if peer in self._peers:
            self._check(group)

    def on_exit(self, peer: PeerId) -> None:
        self._peers.discard(peer)

    def _check(self, group: str) -> None:
        if not self._peers or group not in self._subjects:
            return
        roster = self._host.roster
        advice = upgrade_advice(roster if group == CLUSTER else roster.in_group(group))
        if advice and (subject := self._subjects.pop(group, None)):  # another thread may have warned meanwhile
            self._warned.add(group)
            _log.warning("%s is not shared with all members%s", subject, advice)
