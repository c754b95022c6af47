"""The counters of a node. Everything that it refuses, drops or cannot decode is counted here."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from zyre.fates import Fates

__all__ = ["Statistics"]


@dataclass(frozen=True, slots=True)
class Statistics:
    """Counters of one node since its start, as returned by ``node.statistics()``."""

    peers: int
    """Peers that are present now."""
    pending: int
    """Nodes that were found, but have not yet answered."""
    messages_sent: int
    """Messages of the protocol that were sent, including PINGs and other messages that programs do not see."""
    messages_received: int
    """Messages of the protocol that were accepted from peers, including PINGs and other messages that programs do not
    see.
    """
    messages_missed: int
    """Messages from peers that never arrived, as detected by gaps in the sequence numbers."""
    beacons_sent: int
    """Broadcasts (beacons) that were sent by UDP, counted for each interface."""
    beacons_received: int
    """Valid broadcasts (beacons) of other nodes."""
    unread: int
    """Events that wait for the program."""
    dropped: Mapping[str, int]
    """Messages that were not delivered, by reason: ``mailbox_full`` (this program reads too slowly), ``peer_slow`` (the
    peer reads too slowly), ``absent`` (the peer was not present).
    """
    violations: Mapping[str, int]
    """Malformed or unexpected input from peers, by kind. ``Violation`` in ``zyre/core/states.py`` lists the kinds."""
    failures: Mapping[str, int]
    """Failures of the operating system, by kind: ``beacon`` (a broadcast could not be sent), ``link`` (a connection
    could not be opened), ``descriptors`` (too few are left to open a connection), ``datagram`` (received, but dropped,
    because it was no beacon or because too many arrived).
    """
    fates: Fates = field(default_factory=Fates)
    """How many of the program's messages arrived, were lost, and so on."""
    calls: Mapping[str, int] = field(default_factory=dict)
    """Requests of this node: ``asked``, ``answered``, ``unanswered`` (after the timeout), and ``late`` answers.
    Requests of peers: ``served``, ``failed`` (an exception was raised), ``refused`` (for an unknown service, or over a
    limit), ``cancelled``, ``expired`` (the timeout ended before the request was started), ``malformed``, ``stuck`` (the
    function ran on long after its caller had given up).
    """
    exits: Mapping[str, int] = field(default_factory=dict)
    """Peers that were present and are gone, by the reason of their Exit event."""
    skipped: Mapping[str, int] = field(default_factory=dict)
    """Messages that were skipped because this program asked for only the newest message (conflation), by group. The key
    for whispers is ``""``. The counts include messages that were already skipped at the sender.
    """
