"""Finds the peer that a user names on the command line."""

from __future__ import annotations

import re

import zyre
from zyre.cli.common.errors_and_exit_codes import NoResult
from zyre.core.host import wait_for_discovery
from zyre.roster import preferred
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.default_names import without_host

__all__ = ["find_only_peer", "find_peer", "hidden_name_advice"]

#: Shortest abbreviation of a uuid, in digits. With fewer digits, a name such as "ada" or "cafe" could be taken for a
#: uuid.
_MIN_UUID_DIGITS = 6
_PREFIX = re.compile(rf"[0-9A-F-]{{{_MIN_UUID_DIGITS},}}\Z")


def find_only_peer(node: zyre.Node, wanted: str) -> zyre.Peer | None:
    """Like ``find_peer``, but if the node has just started, first wait until it has discovered its other peers.

    Otherwise the command would pick the first peer with this name, and not notice that a second one has it, too.
    """
    if node.peers.named(wanted):
        wait_for_discovery(runtime_of(node).host, lambda: True, wanted)
    return find_peer(node.peers, wanted)


def find_peer(here: zyre.Roster, wanted: str) -> zyre.Peer | None:
    """The peer with this name, uuid or abbreviated uuid; None if there is none. Raises NoResult if several peers
    match."""
    found = preferred(here.named(wanted))
    if not found and _PREFIX.match(wanted.upper()):
        digits = wanted.upper().replace("-", "")
        found = tuple(peer for peer in here if peer.uuid.startswith(digits))
    if len(found) > 1:
        choices = ", ".join(sorted(peer.uuid for peer in found))
        raise NoResult(f"{len(found)} nodes match {wanted!r}; give the uuid of one: {choices}")
    return found[0] if found else None


def hidden_name_advice(node: zyre.Node, wanted: str) -> str:
    """The end of an error if no peer is called ``wanted``. A node such as "receive@desk" may be here all the same,
    because it shows strangers only "receive". The text begins with a semicolon, or is empty."""
    strangers = (peer for peer in node.peers.named(without_host(wanted)) if not (peer.paired or peer.paired_for))
    advice = pairing_advice(strangers) if "@" in wanted else ""
    return advice and f"; {advice}"
