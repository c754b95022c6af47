"""Finds out which receivers have the messages of a command, before it ends."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

import zyre
from zyre.cli.common.sending import FAREWELL_DELAY
from zyre.cli.common.waiting import skip_events
from zyre.services.runtime import runtime_of

__all__ = ["Receivers", "links_of", "wait_for_confirmations"]

#: Seconds between two looks at the delivery reports.
_STEP: Final = 0.05


class Receivers(NamedTuple):
    """The fate of a command's messages."""

    unable: int
    """Number of receivers that never confirm: other implementations, guests, and far members of a large cluster."""
    missed: list[str]
    """The names and addresses of the receivers that should have confirmed all messages, and have not."""


def links_of(node: zyre.Node) -> dict[zyre.PeerId, int]:
    """Return the number of the present link to each connected peer."""
    return runtime_of(node).host.ask(lambda machine: {record.peer: record.link for record in machine.directory.ready()})


def wait_for_confirmations(
    node: zyre.Node, peers: Iterable[zyre.Peer], links: Mapping[zyre.PeerId, int], messages: int, patience: float
) -> Receivers:
    """Wait until the peers have confirmed the ``messages``, or none has been confirmed for ``patience`` seconds.
    ``links`` is the result of ``links_of`` from before the first message."""
    peers = list(peers)
    able = [peer for peer in peers if "tally" in peer.extensions and not peer.uuid.via and peer.link != "on demand"]
    with runtime_of(node).host.calling("sync") as driver:
        driver.ask_for_reports([peer.uuid for peer in able])
    skip_events(node, FAREWELL_DELAY)
    before, deadline = 0, 0.0
    while left := sum(fates.in_flight for peer in able if (fates := node.fates(peer))):
        if left != before:
            before, deadline = left, time.monotonic() + patience
        elif time.monotonic() > deadline:
            break
        skip_events(node, _STEP)
    missed = _unconfirmed(node, able, links, messages)
    return Receivers(len(peers) - len(able), [f"{one.name} at {one.address}" for one in missed])


def _unconfirmed(
    node: zyre.Node, peers: list[zyre.Peer], links: Mapping[zyre.PeerId, int], messages: int
) -> list[zyre.Peer]:
    present = {peer.uuid: fates for peer in peers if (fates := node.fates(peer))}
    total = node.statistics().fates
    # A peer that stops sends a last report, which shows only in the node's total.
    of_gone = total.delivered - sum(fates.delivered for fates in present.values())
    have_gone_all = of_gone >= messages * (len(peers) - len(present))
    whole = {peer: fates.delivered + fates.expired == fates.offered for peer, fates in present.items()}
    if total.lost or total.unknown:  # a peer's counts begin again with a new link, so they hide losses on the last one
        whole |= {peer: False for peer, link in links_of(node).items() if links.get(peer, link) != link}
    return [peer for peer in peers if not whole.get(peer.uuid, have_gone_all)]
