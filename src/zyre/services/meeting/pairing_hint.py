"""Tells the user to pair two computers, if shared data has no other member while unpaired nodes are present.

Strangers hide their data from each other, so neither side can know whether the other has data of the same name. The
hint is thus a guess, and a node gives it only once for each kind of data.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from zyre.config import OPEN
from zyre.core.host import DISCOVERY_PERIOD
from zyre.core.timers import NEVER
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.services.trust import pairing_advice

if TYPE_CHECKING:
    from zyre.core.host import Host
    from zyre.roster import Peer

__all__ = ["PairingHint", "is_unpaired", "omit_pairing_hints", "omits_pairing_hints", "unpaired_nodes"]

#: Seconds for which paired members may still appear and reply, after data was opened or a stranger has entered.
_HINT_DELAY: Final = 2.0

_log = logging.getLogger("zyre")


def is_unpaired(host: Host, peer: Peer, kind: str = "", name: str = "") -> bool:
    """Whether a node needs ``zyre pair`` to share an item with this one; without an item, all services."""
    if peer.paired or not peer.extensions or peer.via is not None:
        return False
    trust = host.machine.trust
    if trust.is_open:  # this node admits the peer, but a closed peer does not admit this node
        return OPEN not in peer.extensions and name not in peer.paired_for
    return not trust.admits(peer, kind, name)


def unpaired_nodes(host: Host, kind: str = "", name: str = "") -> list[Peer]:
    """The present nodes for which ``is_unpaired`` holds."""
    return [peer for peer in host.roster.nodes if is_unpaired(host, peer, kind, name)]


class _Settings:
    is_omitted = False


def omit_pairing_hints(node: ServiceNode) -> None:
    """Log no hint on this node, because its program names unpaired nodes itself, or needs no other member."""
    service_of(node, _Settings, lambda node: _Settings()).is_omitted = True


def omits_pairing_hints(node: ServiceNode) -> bool:
    return service_of(node, _Settings, lambda node: _Settings()).is_omitted


class PairingHint:
    """The hint for the shared objects of one ``kind``, such as "state"."""

    def __init__(self, node: ServiceNode, kind: str) -> None:
        self.due_at = NEVER
        """The time at which to call ``check``."""
        self.lonely: dict[str, str] = {}
        """The objects about which no member has sent a message: their names, and their subjects for the hint."""
        self._host, self._kind = runtime_of(node).host, kind
        self._settings = service_of(node, _Settings, lambda node: _Settings())
        self._has_met_stranger = self._is_given = False
        runtime_of(node).last_messages.add(lambda timeout: self.check())  # a short program ends before ``due_at``

    def on_open(self, name: str, subject: str, now: float) -> None:
        self.lonely[name] = subject
        if self._has_met_stranger and not self._is_given:
            self.due_at = now + _HINT_DELAY

    def on_close(self, name: str) -> None:
        if (subject := self.lonely.pop(name, None)) is not None:
            self._give(name, subject)

    def on_stranger(self, lonely: Iterable[tuple[str, str]], now: float) -> None:
        """Called when a stranger has entered. ``lonely`` yields the objects that have no other member at present."""
        self._has_met_stranger = True
        if self.due_at == NEVER and not self._is_given:
            self.lonely, self.due_at = dict(lonely), now + _HINT_DELAY

    def give_if_alone(self, subject: str) -> None:
        """Give the hint about a service of the whole node, if all other nodes are strangers. A program that has opened
        an item expects strangers, and gets no hint."""
        host = self._host
        others = (peer for peer in host.roster.nodes if peer.extensions)
        if not host.machine.trust.opened and all(is_unpaired(host, peer) and not peer.paired_for for peer in others):
            self._warn("", subject)

    def check(self) -> None:
        self.due_at = NEVER
        for name, subject in self.lonely.copy().items():
            self._give(name, subject)

    def _give(self, name: str, subject: str) -> None:
        is_early = self._host.unadjusted_time() < self._host.started_at + DISCOVERY_PERIOD
        if self._has_met_stranger and not is_early:
            self._warn(name, subject)

    def _warn(self, name: str, subject: str) -> None:
        if self._is_given or self._settings.is_omitted:
            return
        if advice := pairing_advice(unpaired_nodes(self._host, self._kind, name), name):
            self._is_given = True
            _log.warning("no other program shares %s; %s", subject, advice)
