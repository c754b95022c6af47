"""A simulated connection from one node to another. It behaves like a ZeroMQ DEALER socket over TCP.

The sender queues messages while it is not connected, and reconnects by itself. Messages keep their order. When a
connection breaks, only messages that are on their way are lost. If a receiver does not read, first its own queue fills,
then the sender's queue.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.core.effects import HelloFrom, LinkWritable
from zyre.endpoint import Endpoint
from zyre.sim.computer import Power
from zyre.wire import zre

if TYPE_CHECKING:
    from zyre.sim.computer import Box, Port
    from zyre.sim.transport import SimTransport

__all__ = ["SimLink", "Route"]

#: Seconds until a sender tries again after the receiver refused the connection, or had no room for messages. libzmq
#: waits this long after a refusal.
RETRY = 0.1
#: Seconds until TCP sends unanswered data again. Each further delay is twice as long, as in Linux (RFC 6298). So after
#: an interruption of ten seconds, messages may be delayed for ten more seconds.
RETRANSMIT = 0.2
#: Seconds until TCP repeats an unanswered attempt to connect.
RETRANSMIT_OPENING = 1.0
RETRANSMIT_MOST = 120.0

_HELLO = bytes((zre.HELLO,))
_ON = Power.ON
_NOTHING: Final[tuple[()]] = ()


class Route:
    """The route of packets from a node to an address."""

    __slots__ = ("endpoint", "sender")

    def __init__(self, sender: SimTransport, endpoint: Endpoint) -> None:
        self.sender = sender
        self.endpoint = endpoint

    def end(self, connected: bool) -> Port | None:
        """The network interface at the address, or None if packets do not get there and back.

        ``connected`` is False for a new connection. A new connection also fails if the receiver is behind a NAT or a
        firewall.
        """
        topology, box = self.sender.network.topology, self.sender.box
        if topology.is_flat:
            there = topology.at.get(self.endpoint.host)
            return there if there is not None and self._passes(box, there, connected) else None
        way = topology.way(box, self.endpoint.host)
        if not way or not self._passes(box, way[-1].target, connected):
            return None
        return way[-1].target if all(self._passes(source.box, target, True) for source, target in way) else None

    def _passes(self, box: Box, there: Port, connected: bool) -> bool:
        target, blocked = there.box, self.sender.network.blocked
        # a computer reaches itself even if its interfaces are off
        if target is box or (target.is_sound and box.is_sound and not blocked):
            return True
        if not there.up or target.power is not _ON or box.power is not _ON or (target.hidden and not connected):
            return False
        return (box, target) not in blocked and (target, box) not in blocked and box.leads_to(there.segment)

    def is_passable(self) -> bool:
        """Whether the packets of an existing connection get there and back."""
        return self.end(connected=True) is not None

    def listener(self, connected: bool) -> tuple[bool, SimTransport | None]:
        """Whether a computer answers, and the node that listens at the address."""
        end = self.end(connected)
        return (False, None) if end is None else (True, end.box.inboxes.get(self.endpoint.port))

    def delay(self) -> float:
        """The latency of one transmission, in seconds."""
        return self.sender.network.delay()

    def source(self) -> str:
        """The address from which the receiver sees the connection come."""
        return self.sender.network.topology.way(self.sender.box, self.endpoint.host)[-1].source.address


class SimLink(Route):
    """A queue of messages for one address, and the simulated connection that delivers them."""

    __slots__ = (
        "_departed",
        "_flight",
        "_last_arrival",
        "_number",
        "_patience",
        "_queue",
        "_reached",
        "_refused",
        "_waiting",
        "open",
    )

    def __init__(self, sender: SimTransport, number: int, endpoint: Endpoint) -> None:
        super().__init__(sender, endpoint)
        self.open = True
        self._number = number
        self._queue: Sequence[Sequence[bytes]] = _NOTHING
        self._flight = 0
        """Identifies the batch of messages that is on its way now. When the connection breaks, the value increases, so
        that earlier batches do not arrive.
        """
        self._departed = 0
        """Number of messages in the queue that are on their way."""
        self._reached: SimTransport | None = None
        """The node at the other end of the connection; None while there is no connection."""
        self._waiting = False
        self._refused = False
        self._last_arrival = 0.0
        self._patience = 0.0
        """Current TCP retransmission timeout in seconds; 0 while the other end answers."""

    def push(self, frames: Sequence[bytes]) -> bool:
        """Queue a message. Returns False if the queue is full."""
        queue = self._queue
        if not queue:
            self._queue = (frames,)  # a tuple, because a list for each idle connection would cost memory
        elif len(queue) >= self.sender.most_queued:
            self._refused = True
            return False
        elif isinstance(queue, list):
            queue.append(frames)
        else:
            self._queue = [*queue, frames]
        self.sender.network.queued += 1
        if not self._waiting:
            self._depart()
        return True

    def _depart(self) -> None:
        """Send all queued messages. They arrive after the latency of the network, but not before messages that were
        sent earlier.
        """
        network = self.sender.network
        delay = self.delay()
        if self._reached is None:  # a new connection needs a round trip before the first bytes
            delay *= 3
        arrival = network.agenda.time + delay
        if arrival > self._last_arrival:
            self._last_arrival = arrival
        else:
            arrival = self._last_arrival
        self._waiting = True
        self._departed = len(self._queue)
        network.arrive_at(arrival, partial(self.arrive, self._flight))

    def arrive(self, flight: int) -> None:
        """Deliver a batch of messages, unless the connection has broken since they were sent."""
        if flight != self._flight:
            return
        self._waiting = False
        reached = self._reached
        if reached is not None and reached.closed:
            self._lose(self._departed)
            reached = self._reached = None
        if not self._queue and not self._refused:
            self._end_if_closed()
            return
        answered, target = self.listener(reached is not None)
        if target is None:
            self._retry(answered)
            return
        if not self.open and self._is_replaced(target):
            self._lose(len(self._queue))
            return
        room = target.room()
        if reached is None and not target.host.ready:
            room = 0  # the kernel accepts the connection, but the process does not answer the ZMTP handshake
        if not room:
            self._retry(answered=True)
        elif self._queue:
            self._hand_over(target, room)
        else:  # A reset of the connection has emptied the full queue, and the receiver can be reached again.
            self._reached, self._patience = target, 0.0
            self._tell_of_room()

    def _is_replaced(self, target: SimTransport) -> bool:
        """Whether the receiver ignores this connection. Like libzmq, nodes read only a sender's newest connection."""
        read = target.link_from(self.sender.identity)
        if read is None:
            return self._reached is target
        if self._reached is None and read.sender is self.sender and read._number < self._number:
            return False  # the receiver has not noticed the end of the earlier connection yet, and this one takes over
        return read is not self

    def _hand_over(self, target: SimTransport, room: int) -> None:
        """Deliver as many queued messages as the receiver has room for."""
        self._reached, self._departed, self._patience = target, 0, 0.0
        sender, arrived = self.sender, self._queue
        if len(arrived) > room:
            arrived, self._queue = arrived[:room], arrived[room:]
        else:
            self._queue = _NOTHING
        sender.network.queued -= len(arrived)
        if sender.network.subscriber is not None:
            sender.network.subscriber(sender, target, arrived)
        for frames in arrived:
            if frames[0][2:3] == _HELLO:
                target.host.on_hello_from(HelloFrom(sender.identity, self.source()))
        target.take(sender.identity, arrived, self)
        if self._refused:
            self._tell_of_room()
        if self._queue and not self._waiting:
            self._depart()
        if not self.open:
            self._end_if_closed()

    def _retry(self, answered: bool) -> None:
        if not self.open:
            self._lose(len(self._queue))
            return
        if answered:
            self._patience = 0.0
        elif self._patience:
            self._patience = min(2 * self._patience, RETRANSMIT_MOST)
        else:
            self._patience = RETRANSMIT_OPENING if self._reached is None else RETRANSMIT
        self._waiting = True
        agenda = self.sender.network.agenda
        agenda.at(agenda.now() + (self._patience or RETRY), partial(self.arrive, self._flight))

    def close(self, flush: bool) -> None:
        """Close the connection. With ``flush``, queued messages are sent first.

        Without ``flush``, they are lost, unless the nodes are connected: then the kernel already has them.
        """
        self.open = False
        if self._waiting and (flush or self._reached is not None):
            return
        self.reset(told=True)

    def _end_if_closed(self) -> None:
        if not self.open and not self._queue:
            self._tell_of_end()

    def on_gone(self, target: SimTransport) -> None:
        """Called when the process at the other end has ended and its kernel closes the connection.

        Messages that are on their way are lost. The remaining messages go to the next process that listens at this
        address.
        """
        if self._reached is not target or not self.is_passable():
            return
        self._disconnect()

    def _disconnect(self) -> None:
        self._reached = None
        if self._waiting:
            self._flight += 1
            self._waiting = False
            self._lose(self._departed)
            if self._queue or self._refused:
                self._depart()
            else:
                self._end_if_closed()

    def _tell_of_end(self) -> None:
        """Inform the node at the other end that the connection has ended, if packets still get there."""
        reached, self._reached = self._reached, None
        if reached is None or not self.is_passable():
            return

        def arrive() -> None:
            if self.is_passable():
                reached.on_end(self.sender.identity, self)

        self.sender.network.after_delay(arrive)

    def reset(self, *, told: bool = False) -> None:
        """Break the connection. Messages that are on their way are lost, and the sender connects again.

        With ``told``, the node at the other end is informed at once, as by a TCP RST or FIN. Otherwise it notices
        nothing, as when an address disappears from the network.
        """
        if told:
            self._tell_of_end()
        if self._waiting:
            self._lose(len(self._queue))
        self._flight += 1
        self._waiting = False
        self._reached, self._patience = None, 0.0
        if self._refused and self.open:
            self._depart()

    def _lose(self, count: int) -> None:
        lost, self._queue = self._queue[:count], self._queue[count:]
        self._departed = 0
        if lost:
            network = self.sender.network
            network.queued -= len(lost)
            network.on_lost(self.sender, lost)

    def _tell_of_room(self) -> None:
        """Inform the sender that a full queue has room again."""
        if self._refused and self.open and len(self._queue) <= self.sender.most_queued // 2:
            self._refused = False
            self.sender.tell(LinkWritable(self._number))

    def ends_at(self, transport: SimTransport) -> bool:
        """Whether this connection goes to that node."""
        return self.endpoint.port == transport.tcp_port and self.leads_to(transport.box)

    def leads_to(self, box: Box) -> bool:
        """Whether this connection goes to the computer ``box``."""
        way = self.sender.network.topology.way(self.sender.box, self.endpoint.host)
        return bool(way) and way[-1].target.up and way[-1].target.box is box
