"""Lets a node examine the path to another node, together with that node, and answer other nodes that ask for such an
examination.
"""

from __future__ import annotations

import os
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

from zyre.core.node import NodeMachine
from zyre.core.own_addresses import is_loopback, without_scope
from zyre.core.states import PENDING
from zyre.doctor.computer import computer_id, forwards_packets, usual_nat
from zyre.doctor.examination import Examination
from zyre.doctor.machine import DiagnosisMachine
from zyre.doctor.messages import encode_json, name_tag, read_json
from zyre.doctor.probe_sockets import Station
from zyre.doctor.proofs import PairedProofs
from zyre.doctor.report import EndReport, HostAddress
from zyre.doctor.views import MAX_LINKS, UNPAIRED, Link, View
from zyre.endpoint import Endpoint
from zyre.engine.discovery.beacon_sockets import Datagram
from zyre.engine.doctor.join_check import host_to_join
from zyre.engine.network.interfaces import ChoiceReason, consider_interfaces, has_carrier, is_internal, selection_words
from zyre.engine.network.routes import own_address_toward
from zyre.engine.node_host import NodeHost
from zyre.errors import DecodeError, InvalidPeer, UsageError
from zyre.identity import PeerId
from zyre.roster import Peer
from zyre.services.machine import Frames
from zyre.services.runtime import ServiceNode, runtime_of, service_of
from zyre.services.sending import send_outbox
from zyre.support.system.identifiers import boot_id
from zyre.version import VERSION

__all__ = ["RemoteDiagnosis", "diagnosis_of"]

#: Maximum number of messages that wait to be processed. If the queue is full, a new message replaces the oldest.
_MAX_QUEUED_MESSAGES: Final = 256
#: Maximum number of datagrams from the beacon port to process in one call. The rest is dropped, so that a flood cannot
#: occupy the engine's thread. Senders retransmit them.
_MAX_KNOCKS_PER_CALL: Final = 8
_MAX_ADDRESSES: Final = 8
_MAX_NAME_CHARS: Final = 64


class RemoteDiagnosis:
    """Examines network paths for one node: sends its requests to other nodes, and replies to theirs."""

    def __init__(self, node: ServiceNode) -> None:
        host = runtime_of(node).host
        if not isinstance(host, NodeHost):
            raise UsageError("only a node on a real network can be examined; a simulated one has World.trace")
        self.host = host
        self._security = ""
        prove: Callable[[bytes], bytes] | None = None
        if runtime_of(node).protection is not None:
            prove = getattr(runtime_of(node).protection, "prove", None)
            self._security = "certificate" if prove is None else "secret"
        self.prove = prove
        self.proofs = None if host.paired_port is None else PairedProofs(host.paired_port.pairings)
        self.port = host.transport.beacon_port
        self.station = Station(self.port, self._on_datagram, host.forward_beacon, lambda: host.lifecycle.over)
        # All nodes on this computer share the UDP port, so one node may receive a cookie that another has issued. That
        # is why they all use the same key.
        cookie_key = boot_id().encode() or os.urandom(16)
        self._machine = DiagnosisMachine(
            node.uuid,
            node.name,
            cookie_key,
            self.find,
            self.describe,
            self.view,
            secured=bool(self._security),
            prove=prove,
            proofs=self.proofs,
            is_open=host.machine.trust.is_open,
        )
        self._lock = threading.Lock()
        """Protects the state machine ``_machine``. A thread that needs both this lock and the node's lock must take
        this lock first.
        """
        self._arrived: deque[tuple[float, PeerId, Frames]] = deque(maxlen=_MAX_QUEUED_MESSAGES)
        if host.machine.extensions:
            host.set_doctor(self._on_knocks, self._on_request)

    # -- information about this end ----------------------------------------------------------------------------------

    def describe(self) -> EndReport:
        """What this end knows about itself."""
        host = self.host
        considered = consider_interfaces(host.transport.selection)
        lan = [one for one in considered if not one.interface.is_loopback and not one.interface.is_ipv6]
        unused = (ChoiceReason.NOT_CHOSEN, ChoiceReason.EXCLUDED)
        addresses = [
            HostAddress(one.interface.name, one.interface.address, one.interface.prefix, one.why not in unused)
            for one in lan
            if one.why is not ChoiceReason.DOWN
        ]
        links = [one.interface.address for one in considered if one.interface.is_ipv6 and one.is_used]
        endpoint = Endpoint.parse(host.endpoint) if host.endpoint else None
        return EndReport(
            name=host.machine.name[:_MAX_NAME_CHARS],
            uuid=str(host.machine.identity),
            version=VERSION,
            port=self.port,
            tcp_port=endpoint.port if endpoint is not None and endpoint.is_tcp else 0,
            cluster=host.machine.cluster[:_MAX_NAME_CHARS],
            security=self._security,
            local=self._is_local,
            addresses=tuple(addresses[:_MAX_ADDRESSES]),
            links=tuple(links[:_MAX_ADDRESSES]),
            computer=computer_id(),
            tunnels=tuple(one.interface.name for one in lan if one.interface.kind == "vpn"),
            forwards=forwards_packets(),
            nat=usual_nat(),
            abstention=self._abstention(),
            confined=bool(selection_words(host.transport.selection)) and not host.config.relay,
        )

    def _abstention(self) -> str:
        return self.host.ask(lambda machine: machine.circuits.rules.abstention())

    def view(self, neighbour: PeerId) -> View:
        """Return this node's report and the list of its peers, for a survey that has arrived through ``neighbour``."""
        end, peers = self.describe(), tuple(self.host.roster.nodes)[:MAX_LINKS]
        refusals = self.host.ask(lambda machine: [machine.circuits.refusal(neighbour, peer.uuid) for peer in peers])
        links = {str(peer.uuid): self._link(peer, refusal) for peer, refusal in zip(peers, refusals, strict=True)}
        joins = tuple(map(host_to_join, self.host.seed_addresses))
        return View(replace(end, joins=joins, hidden=self.host.ask(_nats_of_hidden_nodes)), links)

    def _link(self, peer: Peer, refusal: str) -> Link:
        host, standing = Endpoint.parse(peer.address).host[:_MAX_NAME_CHARS], UNPAIRED * self.is_unpaired(peer)
        return Link(str(peer.uuid), name_tag(peer.name).hex(), host, str(peer.relay or ""), refusal, standing)

    def able_peers(self) -> Iterator[PeerId]:
        """The admitted peers that understand messages of services."""
        admitted = filter(self.host.machine.trust.admits, self.host.roster.nodes)
        return (peer.uuid for peer in admitted if peer.extensions)

    def is_unpaired(self, peer: Peer) -> bool:
        """Whether a peer would take part in examinations if its computer were paired with this one."""
        return bool(peer.extensions) and not self.host.machine.trust.admits(peer)

    def has_network(self, addresses: Iterable[str]) -> bool:
        """Whether this computer has a working link over which the other node could be reached.

        ``addresses`` are the other node's known addresses. If there are none, any link counts, except for the networks
        of containers inside this computer.
        """
        used = [one.interface for one in consider_interfaces(self.host.transport.selection) if one.is_used]
        used = [interface for interface in used if not interface.is_loopback]
        unplugged = {without_scope(interface.address) for interface in used if not has_carrier(interface.name)}
        if own := {without_scope(own_address_toward(address)) for address in addresses} - {""}:
            return not own <= unplugged
        return any(has_carrier(interface.name) and not is_internal(interface.name) for interface in used)

    @property
    def _is_local(self) -> bool:
        """Whether the node uses only loopback."""
        return self.host.scope == "host" or is_loopback(self.host.transport.listening_host())

    def find(self, target: str) -> PeerId | None:
        """Return the connected peer with the name, UUID or address ``target``, or None. If ``target`` is a guest, such
        as a web page or a device, return the node that hosts it.
        """
        roster = self.host.roster
        if named := roster.nodes.named(target) or roster.named(target):
            return named[0].via or named[0].uuid
        try:
            peer = roster.get(PeerId.parse(target))
            return None if peer is None else peer.via or peer.uuid
        except InvalidPeer:
            at = (peer.uuid for peer in roster.nodes if Endpoint.parse(peer.address).host == target)
            return next(at, None)

    def is_connected(self, other: EndReport) -> bool:
        """Whether the other end is a present peer."""
        return bool(other.uuid) and self.find(other.uuid) is not None

    # -- the machine -------------------------------------------------------------------------------------------------

    def take(self, peer: PeerId, frames: Sequence[bytes]) -> None:
        """Receive a message of a peer; see ``zyre.services.on_demand``."""
        self._arrived.append((self.host.unadjusted_time(), peer, tuple(frames)))
        if len(self._arrived) == 1:
            self.host.spawn(self._process)

    def _process(self) -> None:
        with self.use():
            pass

    @contextmanager
    def use(self) -> Iterator[DiagnosisMachine]:
        """Provide the state machine for a ``with`` block. Before the block, messages that have arrived are processed.
        After it, the machine's messages are sent, and new examinations begin.
        """
        machine = self._machine
        with self._lock:
            machine.follow(self.able_peers())
            while self._arrived:
                machine.abstention = self._abstention()
                now, sender, frames = self._arrived.popleft()
                machine.receive(sender, frames, now)
            yield machine
            self._after(self.host.unadjusted_time())

    # -- messages ----------------------------------------------------------------------------------------------------

    def _on_knocks(self, knocks: list[Datagram]) -> None:
        """Process datagrams from the beacon port. Called by the engine's thread."""
        for data, source in knocks[:_MAX_KNOCKS_PER_CALL]:
            self._on_datagram(data, source)

    def _on_datagram(self, data: bytes, source: tuple[str, int]) -> None:
        with self.use() as machine:
            if not machine.answers and self._is_local:
                # a node that is restricted to loopback ignores the network, unless it is waiting for replies itself
                return
            machine.receive_datagram(data, source, self.host.unadjusted_time())

    def _on_request(self, question: bytes) -> bytes:
        """Reply to a request that came over a separate TCP connection. Called by the thread that reads the inbox."""
        try:
            with self.use() as machine:
                return encode_json(machine.answer_stranger(read_json(question), self.host.unadjusted_time()))
        except DecodeError:
            return b""

    def _after(self, now: float) -> None:
        machine = self._machine
        send_outbox(self.host, machine)  # a message may be dropped if the queue is full; the requester retransmits
        while machine.tasks:
            task = machine.tasks.pop()
            examination = Examination(task.examination, 1, task.mine, task.other)
            self.station.begin(examination, task.seconds, self._finish_with(task.examination, task.other))
        if machine.open_until > now:
            self.station.keep_open(machine.open_until - now)
            machine.open_until = now
        while machine.datagrams:
            data, source = machine.datagrams.pop()
            if not self.station.reply(data, source) and self.host.transport.beacons is not None:
                self.host.transport.beacons.reply(data, source)

    def _finish_with(self, examination: bytes, other: EndReport) -> Callable[[EndReport], None]:
        def finish(report: EndReport) -> None:
            with self.use() as machine:
                machine.finish(examination, replace(report, connected=self.is_connected(other)))

        return finish


def _nats_of_hidden_nodes(machine: NodeMachine) -> tuple[str, ...]:
    pending = (one for one in machine.directory if one.state is PENDING)
    return tuple(f"{one.peer} {one.translated_from}" for one in pending if one.translated_from)


def diagnosis_of(node: ServiceNode) -> RemoteDiagnosis:
    """Return the service for the diagnosis of a node. The first call starts it."""
    return service_of(node, "doctor", RemoteDiagnosis)
