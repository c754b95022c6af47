"""Test rig for a NodeMachine without driver and network: tests pass inputs in and read outputs as plain values."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from zyre.config import BASE_EXTENSIONS, ClusterConfig, Limits, NodeConfig, Timing
from zyre.core.dispatch import ForGuests
from zyre.core.effects import Broadcast, CloseLink, Effect, OpenLink, Report, Send
from zyre.core.node import NodeMachine
from zyre.core.own_addresses import Interface, Locality
from zyre.core.peers.peer import PeerRecord
from zyre.core.profile import NodeProfile
from zyre.core.states import PeerState
from zyre.endpoint import Endpoint
from zyre.events import Enter, Event, Exit, Refused
from zyre.identity import PeerId
from zyre.wire import circuits, delivery_reports, incarnations, indirect_probe, lossless, state_sync, zre
from zyre.wire.discovery import introductions
from zyre.wire.discovery.beacon import Beacon, encode_beacon
from zyre.wire.elections import leases, terms
from zyre.wire.extensions import EXTENSION_HEADER
from zyre.wire.security import key_rotation, revocations

OWN = PeerId("5" * 32)
ADDRESS = "10.0.0.1"
PORT = 49152
BEACON_PORT = 5670
LOCALITY = Locality(Endpoint("tcp", ADDRESS, PORT), (Interface("eth0", ADDRESS, 24, "10.0.0.255"),))
#: The headers of a peer with the base set of extensions, and without options.
EXTENDED = {EXTENSION_HEADER: ""}


class Sent(NamedTuple):
    """One sent message, decoded."""

    command: str
    sequence: int
    fields: bytes
    content: tuple[bytes, ...]


def read(effect: Send) -> Sent:
    message_id, sequence = zre.unpack_header(effect.frames[0])
    names = {
        **zre.MESSAGE_NAMES,
        **circuits.MESSAGE_NAMES,
        **lossless.MESSAGE_NAMES,
        **introductions.MESSAGE_NAMES,
        **state_sync.MESSAGE_NAMES,
        **incarnations.MESSAGE_NAMES,
        **leases.MESSAGE_NAMES,
        **terms.MESSAGE_NAMES,
        **revocations.MESSAGE_NAMES,
        **key_rotation.MESSAGE_NAMES,
        delivery_reports.TALLY: "TALLY",
        indirect_probe.ENQUIRE: "ENQUIRE",
    }
    return Sent(names[message_id], sequence, effect.frames[0][6:], tuple(effect.frames[1:]))


def peer_id(number: int) -> PeerId:
    """A small identity, below OWN. It is not a valid UUID of version 4, as those of other nodes may be."""
    return PeerId(f"{number:032X}")


def peer_record(number: int = 1, host: str = "") -> PeerRecord:
    """The record of a peer that was found by its beacon."""
    return PeerRecord(peer_id(number), Endpoint("tcp", host or f"10.0.0.{number + 1}", PORT), number, "beacon")


class Rig:
    """A started machine with a simulated clock. Records all events and open links.

    Without ``extensions`` the machine is a plain 36/ZRE node. Otherwise it also has the whole base set.
    """

    def __init__(
        self,
        *,
        groups: Iterable[str] = (),
        headers: Mapping[str, str] | None = None,
        extensions: Iterable[str] = (),
        timing: Timing | None = None,
        limits: Limits | None = None,
        port: int = BEACON_PORT,
        locality: Locality = LOCALITY,
        public_key: str = "",
        proven: bool = False,
        incarnation: int = 0,
        certificate: str = "",
        votes_to_all: bool = False,
        start: bool = True,
        presumes_paired: bool = True,
    ) -> None:
        profile = NodeProfile(
            identity=OWN,
            name="own",
            headers=headers or {},
            groups=tuple(groups),
            cluster=ClusterConfig(port),
            config=NodeConfig(timing=timing or Timing(), limits=limits or Limits(), votes_to_all=votes_to_all),
            extensions=BASE_EXTENSIONS.union(extensions) if extensions else frozenset(),
            public_key=public_key,
            proven=proven,
            incarnation=incarnation,
            certificate=certificate,
            presumes_paired=presumes_paired,
        )
        self.machine = NodeMachine(profile)
        self.now = 100.0
        self.history: list[Event] = []
        self.links: dict[int, str] = {}
        if start:
            self.machine.start(locality, self.now)

    def run_for(self, seconds: float) -> None:
        """Advance the clock and handle each timeout on the way."""
        end = self.now + seconds
        while self.machine.next_timeout() <= end:
            self.now = max(self.now, self.machine.next_timeout())
            self.machine.handle_timeout(self.now)
            assert self.machine.next_timeout() > self.now
        self.now = end

    def events(self) -> list[Event]:
        """Return new events."""
        taken = self.machine.take_events()
        self.history += taken
        return taken

    def effects(self) -> list[Effect]:
        """Return new effects, and check that they use links correctly."""
        taken = self.machine.take_effects()
        for effect in taken:
            if isinstance(effect, OpenLink):
                assert effect.link not in self.links, "a link's number is used once"
                self.links[effect.link] = effect.endpoint
            elif isinstance(effect, CloseLink):
                assert self.links.pop(effect.link, None) is not None, "a link is closed once"
            elif isinstance(effect, Send):
                assert effect.link in self.links, "nothing is sent on a link that is not open"
        return taken

    def sent(self, peer: Foreign | None = None) -> list[Sent]:
        """Return newly sent messages in order, or only those to ``peer``."""
        sends = [effect for effect in self.effects() if isinstance(effect, Send)]
        return [read(effect) for effect in sends if peer is None or effect.link == peer.link]

    def frames(self, message_id: int, peer: Foreign | None = None) -> list[bytes]:
        """Return the first frames of newly sent messages of one kind. All other effects are discarded."""
        sends = [one for one in self.effects() if isinstance(one, Send) and (peer is None or one.link == peer.link)]
        return [one.frames[0] for one in sends if zre.unpack_header(one.frames[0])[0] == message_id]

    def report(self, report: Report) -> None:
        self.machine.receive_report(report, self.now)

    def commands(self, peer: Foreign | None = None) -> list[str]:
        return [message.command for message in self.sent(peer)]

    def beacons(self) -> list[bytes]:
        return [effect.payload for effect in self.effects() if isinstance(effect, Broadcast)]

    def count(self, kind: str) -> int:
        """Number of protocol violations of one kind, by its public name."""
        return {str(key): value for key, value in self.machine.counters.violations.items()}.get(kind, 0)

    def state(self, peer: PeerId) -> PeerState:
        return self.machine.directory.state_of(peer)

    def ready(self, number: int = 1, *, address: str | None = None, **said: object) -> Foreign:
        """Return a simulated peer that has entered. Its events and effects are already consumed."""
        peer = Foreign(self, number, address=address, port=PORT + number if address == ADDRESS else PORT)
        peer.hello(**said)  # type: ignore[arg-type]
        self.events()
        self.effects()
        return peer


class Foreign:
    """A simulated peer that can send any bytes."""

    def __init__(self, rig: Rig, number: int = 1, *, address: str | None = None, port: int = PORT) -> None:
        self.rig = rig
        self.id = peer_id(number)
        self.address = address or f"10.0.0.{number + 1}"
        self.endpoint = f"tcp://{self.address}:{port}"
        self.port = port
        self.sequence = 0
        self.name = f"peer{number}"

    @property
    def link(self) -> int:
        return self.record.link

    @property
    def record(self):  # type: ignore[no-untyped-def]
        return self.rig.machine.directory.by_id[self.id]

    def beacon(self, port: int | None = None, source_port: int = BEACON_PORT) -> None:
        data = encode_beacon(Beacon(self.id.octets, self.port if port is None else port))
        self.rig.machine.receive_datagram(data, (self.address, source_port), self.rig.now)

    def send(
        self, message_id: int, fields: bytes = b"", *content: bytes, sequence: int | None = None, skip: int = 0
    ) -> None:
        self.sequence = (self.sequence + 1 + skip) % 65536 if sequence is None else sequence
        frame = zre.pack_header(message_id, self.sequence) + fields
        self.rig.machine.receive_frames([zre.identity_frame(self.id.octets), frame, *content], self.rig.now)

    def hello(
        self,
        *,
        groups: tuple[str, ...] = (),
        status: int = 0,
        headers: Mapping[str, str] | None = None,
        endpoint: str | None = None,
        name: str | None = None,
        sequence: int = 1,
    ) -> None:
        hello = zre.Hello(
            self.endpoint if endpoint is None else endpoint,
            self.name if name is None else name,
            groups,
            status,
            headers or {},
        )
        self.send(zre.HELLO, zre.encode_hello(hello), sequence=sequence)

    def whisper(self, *content: bytes, **how: int) -> None:
        self.send(zre.WHISPER, b"", *content, **how)

    def join(self, group: str, status: int = 1) -> None:
        self.send(zre.JOIN, zre.encode_group_change(group, status))

    def leave(self, group: str, status: int = 2) -> None:
        self.send(zre.LEAVE, zre.encode_group_change(group, status))


def fates(node):
    """The fates of all messages of a simulated node."""
    return node.host.statistics().fates


def names(events: Iterable[Event]) -> list[str]:
    return [type(event).__name__ for event in events]


def check_lives(events: Iterable[Event], own: PeerId = OWN) -> set[PeerId]:
    """Check that events about a peer come only between its Enter and Exit. Returns the peers that are present at the
    end."""
    here: set[PeerId] = set()
    for event in events:
        if isinstance(event, Enter):
            assert event.peer not in here, f"entered twice: {event}"
            here.add(event.peer)
        elif not isinstance(event, (Refused, ForGuests)) and event.peer != own:
            assert event.peer in here, f"told of somebody who is not here: {event}"
            if isinstance(event, Exit):
                here.discard(event.peer)
    return here
