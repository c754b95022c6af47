"""Reads the counters of a node."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final, get_args

from zyre.endpoint import Endpoint
from zyre.errors import ZyreError
from zyre.events import ExitReason
from zyre.fates import Fate
from zyre.metrics.families import FAMILIES, Report, Row, Sample
from zyre.node.base import BaseNode
from zyre.services.runtime import runtime_of
from zyre.support.plain_text import safe

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine

__all__ = ["PORT_HEADER", "address_of", "collect"]

#: Header with which a node announces that its computer serves metrics to the network. Its value is the port.
PORT_HEADER: Final = "X-METRICS"

#: These counters are exported from the start, with the value 0. If a series first appears with the value 1, Prometheus
#: sees no increase, and an alert would miss the first event.
_EXITS: Final = dict.fromkeys(get_args(ExitReason), 0)
_DROPPED: Final = dict.fromkeys(("mailbox_full", "peer_slow", "absent"), 0)

_OUTCOMES: Final = (Fate.DELIVERED, Fate.EXPIRED, Fate.REFUSED, Fate.LOST, Fate.UNKNOWN)


def collect(nodes: Iterable[BaseNode]) -> Report:
    """The counters of some nodes, and the computers on which their paired peers serve metrics."""
    samples: list[Sample] = []
    targets: dict[str, str] = {}
    for node in nodes:
        with suppress(ZyreError):  # the node stops at this moment
            samples += map(_escaped, _samples(node))
        trust = runtime_of(node).host.machine.trust
        for peer in node.peers:
            address = address_of(peer.address, peer.headers.get(PORT_HEADER, ""))
            if address is not None and trust.admits(peer):
                targets.setdefault(address, safe(peer.name))
    return Report(tuple(samples), tuple(targets.items()))


def _escaped(sample: Sample) -> Sample:
    return sample._replace(row=Row(sample.row.family, tuple(map(safe, sample.row.labels))))


def address_of(endpoint: str, port: str) -> str | None:
    """Return "host:port" of a peer's metrics, or None if the input is invalid.

    Only ``port`` comes from the peer's header. The host is taken from its ``endpoint``, so that the header cannot point
    Prometheus at another computer.
    """
    if not (port.isascii() and port.isdecimal() and len(port) < 6 and 0 < int(port) < 65536):
        return None
    try:
        place = Endpoint.parse(endpoint)
    except ZyreError:
        return None
    if not place.is_tcp:
        return None
    return f"[{place.host}]:{port}" if place.is_ipv6 else f"{place.host}:{port}"


def _samples(node: BaseNode) -> Iterator[Sample]:
    counted = node.statistics()
    origin, name = str(node.uuid), node.name
    numbers = {
        "nodes": 1,
        "peers": counted.peers,
        "unread_events": counted.unread,
        "messages_sent_total": counted.messages_sent,
        "messages_received_total": counted.messages_received,
        "messages_missed_total": counted.messages_missed,
        "beacons_sent_total": counted.beacons_sent,
        "beacons_received_total": counted.beacons_received,
        "deliveries_pending": counted.fates.in_flight,
    }
    for family, value in numbers.items():
        yield Sample(origin, Row(f"zyre_{family}", (name,)), value)
    for fate in _OUTCOMES:
        yield Sample(origin, Row("zyre_deliveries_total", (name, fate.value)), getattr(counted.fates, fate.value))
    for reason, value in {**_DROPPED, **counted.dropped}.items():
        yield Sample(origin, Row("zyre_messages_dropped_total", (name, reason)), value)
    for family, table in {
        "exits": {**_EXITS, **counted.exits},
        "requests": counted.calls,
        "violations": counted.violations,
        "failures": counted.failures,
    }.items():
        for kind, value in table.items():
            yield Sample(origin, Row(f"zyre_{family}_total", (kind,)), value)
    yield from _groups(node, origin)
    for peer, peer_name, sent, received in runtime_of(node).host.ask(_traffic):
        yield Sample(origin + peer, Row("zyre_peer_messages_total", (peer_name, "sent")), sent)
        yield Sample(origin + peer, Row("zyre_peer_messages_total", (peer_name, "received")), received)


def _groups(node: BaseNode, origin: str) -> Iterator[Sample]:
    """Yield the number of members of each group. The number of series is limited, so the node's own groups come first,
    and then the largest ones.
    """
    own = node.groups
    sizes = Counter(own)
    for peer in node.peers:
        sizes.update(peer.groups)
    ranked = sorted(sizes, key=lambda group: (group not in own, -sizes[group], group))
    for group in ranked[: FAMILIES["zyre_group_members"].busiest]:
        yield Sample(origin, Row("zyre_group_members", (group,)), sizes[group])


def _traffic(machine: NodeMachine) -> list[tuple[str, str, int, int]]:
    """Return (UUID, name, messages sent, messages received) for each peer with which the program has exchanged any."""
    return [
        (str(record.peer), record.name, counters.offered, counters.all_received)
        for record in machine.directory.ready()
        if (counters := record.counters_if_any) is not None and (counters.offered or counters.all_received)
    ]
