"""Connects the state machine for jobs to its node: role groups, providers, and limits on sizes and connections.

If the process cannot open more than 1,024 files, an issuer uses at most 200 workers at a time, and a worker serves
about 300 issuers.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from zyre.core.node import NodeMachine
from zyre.engine.node_host import NodeHost
from zyre.engine.transport.descriptor_budget import LINK, budget, open_limit
from zyre.errors import NodeStopped
from zyre.functions.directory import providers_in
from zyre.functions.wire import HEADER
from zyre.identity import PeerId
from zyre.jobs.contacts import Surroundings
from zyre.jobs.function_groups import item_of
from zyre.jobs.summons import Summonses
from zyre.process.limits import raise_open_limit
from zyre.roster import Peer, Roster
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.services.sending import send_to
from zyre.wire.services import JOBS, MARK, SUMMONS

__all__ = ["OwnNode"]

#: File descriptors that one member costs: those of its link, and one for a direct connection.
_DESCRIPTORS_PER_MEMBER: Final = LINK + 1
#: Jobs use this many connections fewer than the process could open. The rest is kept free for the node's neighbours in
#: the cluster, for dismissed workers that are still connected, and for the program's own files.
_SPARE_CONNECTIONS: Final = 56
#: A node always exchanges jobs with up to this many members, even if descriptors are scarce. Otherwise no job would get
#: done.
_MIN_MEMBERS: Final = 8


class OwnNode(Surroundings):
    def __init__(self, node: ServiceNode) -> None:
        self._host, self._limits = runtime_of(node).host, runtime_of(node).limits
        self.mesh = runtime_of(node).limits.mesh
        self.largest_message = self._limits.unfinished_bytes
        self._own_summonses = Summonses(node)
        self._providers: tuple[Roster | None, dict[str, list[Peer]]] = None, {}
        """The providers of all functions, and the roster from which they were read."""

    def providers(self, function: str) -> list[PeerId]:
        machine, roster = self._host.machine, self._host.roster
        if roster is not self._providers[0]:
            self._providers = roster, providers_in(roster, self._host)
        own = [machine.identity] if function in machine.headers.get(HEADER, "").split() else []
        return own + [peer.uuid for peer in self._providers[1].get(function, ()) if peer.via is None]

    def summon(self, peer: PeerId, function: str) -> None:
        if peer == self._host.machine.identity:
            self._own_summonses.follow(peer, function)
        else:
            send_to(self._host, peer, (MARK + bytes([SUMMONS]), function.encode()))

    def is_sparse(self) -> bool:
        return self._host.machine.is_sparse()

    def join(self, role: str, group: str) -> bool:
        with suppress(NodeStopped):
            if len(self._host.ask(lambda machine: machine.own_groups | {role})) > self._limits.groups:
                return False
            self._host.join(role, "jobs", item=item_of(group))
        return True

    def large_messages(self, peer: PeerId) -> tuple[bool, int]:
        def read(machine: NodeMachine) -> tuple[bool, int]:
            fates = machine.transfers.fates(peer)
            return machine.transfers.is_sending(peer, MARK + bytes([JOBS])), 0 if fates is None else fates.refused

        try:
            return self._host.ask(read)
        except NodeStopped:
            return False, 0

    def check_capacity(self, members: int) -> str:
        if members <= _MIN_MEMBERS:
            return ""
        if members + _SPARE_CONNECTIONS > self._limits.peers > self.mesh:
            return "raise Limits.peers"
        if not isinstance(self._host, NodeHost) or _has_descriptors(members):
            return ""
        wanted = _DESCRIPTORS_PER_MEMBER * self._limits.peers
        if raise_open_limit(wanted) and open_limit() >= _DESCRIPTORS_PER_MEMBER * (members + _SPARE_CONNECTIONS):
            return ""
        return f"raise the limit for open files, as with 'ulimit -n {max(wanted, 2 * open_limit())}'"


def _has_descriptors(members: int) -> bool:
    budget.take(0)  # refreshes ``are_scarce``, which covers all descriptors of the process
    return open_limit() >= _DESCRIPTORS_PER_MEMBER * (members + _SPARE_CONNECTIONS) and not budget.are_scarce
