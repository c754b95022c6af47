"""The circuits of a node, and its listener for circuit connections, which is open only while it is needed."""

from __future__ import annotations

from enum import Enum
from hashlib import sha256
from typing import Final

from zyre.core.circuits.circuit import Circuit
from zyre.core.circuits.effects import CloseDoor, DoorOpened, DropCircuit, OpenDoor, SetCircuit
from zyre.core.part import Component, Shared
from zyre.core.peers.peer import PeerRecord
from zyre.core.states import READY
from zyre.identity import PeerId
from zyre.wire.circuits import CIRCUIT, CODEC, TOKEN_SIZE, Closed, Message

__all__ = ["CircuitTable", "Upkeep"]


class Upkeep(Enum):
    """Timer for the periodic check of all circuits. It runs while the listener is open."""

    DUE = "due"


#: A peer needs two circuits while its link moves from one to the other.
_CIRCUITS_PER_PEER: Final = 2


class CircuitTable(Component):
    """Adds and removes circuits, and notifies the I/O layer of them."""

    def __init__(self, shared: Shared) -> None:
        super().__init__(shared)
        self.by_token = shared.directory.circuits
        self.listener_port = 0
        """The port of the circuit listener, or 0 while the listener is closed."""
        self._timing = shared.profile.config.timing
        self._max_ends = _CIRCUITS_PER_PEER * shared.profile.config.limits.mesh
        self._seed = ""
        self._tokens = 0
        self._waiting: list[object] = []
        self._needed_at = 0.0

    def send(self, record: PeerRecord, message: Message) -> None:
        self._delivery.send(record, CIRCUIT, CODEC.encode(message))

    # -- the listener --------------------------------------------------------------------------------------------

    def ensure_listener(self, timer: object) -> bool:
        """Return whether the listener is open. If it is not, start opening it, and fire ``timer`` when it is open."""
        if not self.listener_port:
            if not self._waiting:
                self._delivery.effects.append(OpenDoor())
            if len(self._waiting) < self._max_ends:
                self._waiting.append(timer)
        return bool(self.listener_port)

    def on_listener_opened(self, report: DoorOpened, now: float) -> None:
        self.listener_port, self._seed, self._needed_at = report.port, report.seed, now
        waiting, self._waiting = self._waiting, []
        if self.listener_port:
            for timer in (*waiting, Upkeep.DUE):
                self._timers.add(now, timer)
        else:
            self._counters.failures["link"] += 1

    def schedule_upkeep(self, now: float) -> None:
        """Schedule the next periodic check of the circuits. If there has been no circuit for ``Timing.expired``, close
        the listener for circuits instead.

        The delay lets the last messages of a closed circuit pass.
        """
        is_used = self.by_token or any(record.circuit for record in self._directory)
        if is_used or now < self._needed_at + self._timing.expired:
            self._timers.add(now + self._timing.ping, Upkeep.DUE)
        else:
            self.close_listener()

    def close_listener(self) -> None:
        self.listener_port = 0
        self._delivery.effects.append(CloseDoor())

    # -- circuits ------------------------------------------------------------------------------------------------

    def new_token(self) -> str:
        self._tokens += 1
        return sha256(f"{self._tokens} {self._seed}".encode()).digest()[:TOKEN_SIZE].hex()

    @property
    def transits(self) -> int:
        """Number of circuits for which this node is a relay."""
        return sum(circuit.is_transit for circuit in self.by_token.values())

    @property
    def can_add_end(self) -> bool:
        return len(self.by_token) - self.transits < self._max_ends

    def recent(self, peer: PeerId, now: float) -> list[Circuit]:
        """Return the circuits to a peer that were opened so recently that their handshake may still be in progress."""
        since = now - self._timing.handshake
        return [one for one in self.by_token.values() if one.began_at > since and one.peer == peer]

    def user_of(self, circuit: Circuit) -> PeerRecord | None:
        """Return the peer to which this node sends through a circuit, or None if no link uses the circuit."""
        record = None if circuit.peer is None else self._directory.by_id.get(circuit.peer)
        return record if record is not None and record.circuit is circuit else None

    def add(self, circuit: Circuit) -> None:
        self.by_token[circuit.token] = circuit

    def open(self, circuit: Circuit, *, stands_by: bool = False) -> None:
        circuit.is_open = True
        self._delivery.effects.append(SetCircuit(circuit.token, circuit.back, circuit.forth, stands_by))

    def forward(self, circuit: Circuit, message: Message, sender: PeerId | None = None) -> None:
        """Send a control message to the nodes next to this one on a circuit's path, except to ``sender``, from which it
        came."""
        for peer in circuit.neighbours:
            if peer != sender and self._directory.state_of(peer) is READY:
                self.send(self._directory.by_id[peer], message)

    def close(self, circuit: Circuit, now: float, reason: str = "", sender: PeerId | None = None) -> None:
        del self.by_token[circuit.token]
        circuit.closed_at = self._needed_at = now
        self.forward(circuit, Closed(circuit.token, reason), sender)
        if circuit.is_open:
            self._delivery.effects.append(DropCircuit(circuit.token, self._timing.expired))
