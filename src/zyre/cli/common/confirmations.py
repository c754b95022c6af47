"""Lets ``zyre shout`` and ``zyre whisper`` wait for delivery reports, to learn which peers have got the messages."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

import zyre
from zyre.cli.common.sending import FAREWELL_DELAY
from zyre.cli.common.waiting import skip_events
from zyre.services.runtime import runtime_of

__all__ = ["Receivers", "links_of", "wait_for_confirmations"]

#: Seconds between two checks of the delivery reports.
_REPORT_POLL_INTERVAL: Final = 0.05


class Receivers(NamedTuple):
    """The receivers of a command's messages that have not confirmed them."""

    unable: int
    """Number of receivers that cannot send delivery reports: other implementations of the protocol, guests such as
    browsers, and members of a large cluster that are connected only on demand."""
    missed: list[str]
    """The names and addresses of the receivers that can send delivery reports, but have not confirmed all messages."""


def links_of(node: zyre.Node) -> dict[zyre.PeerId, int]:
    """Return the link number of each connected peer. The number changes if the connection to the peer is replaced."""
    return runtime_of(node).host.ask(lambda machine: {record.peer: record.link for record in machine.directory.ready()})


def wait_for_confirmations(
    node: zyre.Node, peers: Iterable[zyre.Peer], links: Mapping[zyre.PeerId, int], messages: int, timeout: float
) -> Receivers:
    """Wait until ``peers`` have confirmed all messages, or until there has been no progress for ``timeout`` seconds.

    ``messages`` is the minimum number of messages that each peer should have got. ``links`` is the result of calling
    ``links_of`` before the first message was sent.
    """
    peers = list(peers)
    able = [peer for peer in peers if peer.extensions and not peer.uuid.via and peer.link != "on demand"]
    with runtime_of(node).host.calling("sync") as driver:
        driver.ask_for_reports([peer.uuid for peer in able])
    skip_events(node, FAREWELL_DELAY)
    before, deadline = 0, 0.0
    while left := sum(fates.in_flight for peer in able if (fates := node.fates(peer))):
        if left != before:
            before, deadline = left, time.monotonic() + timeout
        elif time.monotonic() > deadline:
            break
        skip_events(node, _REPORT_POLL_INTERVAL)
    missed = _unconfirmed(node, able, links, messages)
    return Receivers(len(peers) - len(able), [f"{one.name} at {one.address}" for one in missed])


def _unconfirmed(
    node: zyre.Node, peers: list[zyre.Peer], links: Mapping[zyre.PeerId, int], messages: int
) -> list[zyre.Peer]:
    present = {peer.uuid: fates for peer in peers if (fates := node.fates(peer))}
    total = node.statistics().fates
    # A peer that stops sends a last delivery report, but its own counters are then removed. So what the departed peers
    # have confirmed is the node's total minus the counters of the remaining peers.
    of_gone = total.delivered - sum(fates.delivered for fates in present.values())
    have_gone_all = of_gone >= messages * (len(peers) - len(present))
    whole = {peer: fates.delivered + fates.expired == fates.offered for peer, fates in present.items()}
    # A peer's counters restart with each new link, so they don't show what was lost on the previous link. If the node
    # may have lost any message, count each peer with a new link as unconfirmed.
    if total.lost or total.unknown:
        whole |= {peer: False for peer, link in links_of(node).items() if links.get(peer, link) != link}
    return [peer for peer in peers if not whole.get(peer.uuid, have_gone_all)]
