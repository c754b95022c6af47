"""Lets a program find the scheduler of a Dask cluster, although it does not know the scheduler's address."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any, Final

from zyre.compute.announcements import GROUP, Place, Scheduler, choose, members_of, schedulers
from zyre.compute.authority import KEY_SIZE, Authority, secrets_given
from zyre.config import DISCOVERY_PORT
from zyre.errors import RecvTimeout
from zyre.events import Refused
from zyre.node.async_node import AsyncNode
from zyre.peer_versions import upgrade_advice
from zyre.services.runtime import runtime_of
from zyre.services.trust import pairing_advice
from zyre.support.default_names import default_node_name
from zyre.support.system.command_lines import quote

__all__ = ["KEY_SERVICE", "Access", "Finder"]

#: The name of the service through which the scheduler's node gives the key of the cluster's certificate authority to
#: members of the group.
KEY_SERVICE: Final = "zyre.dask.key"
#: Seconds between connection attempts. We retry because a scheduler that was just killed is still announced for a
#: moment.
_RETRY_INTERVAL: Final = 0.1


@dataclass(frozen=True)
class Access:
    """The name and the UDP port of a cluster, and the settings with which this program gets access to it."""

    place: Place
    secret: str | None = None
    membership: str | None = None
    interface: str | None = None
    timeout: float | None = None

    def make_node(self) -> AsyncNode:
        """Create a node that can find the scheduler. An open node would trust every scheduler, so it looks only on this
        computer.
        """
        arguments: dict[str, Any] = {
            "port": self.place.port,
            "cluster": self.place.cluster,
            "secret": self.secret,
            "membership": self.membership,
            "interface": self.interface,
            "groups": [GROUP],
        }
        name = default_node_name("client")
        node = AsyncNode(name, **arguments)
        if runtime_of(node).host.machine.trust.is_open:
            node = AsyncNode(name, scope="host", **arguments)
        runtime_of(node).host.allow_namesakes()
        runtime_of(node).host.restrict_name()
        return node

    def derived_authority(self) -> Authority | None:
        """Return the certificate authority that is derived from the cluster's secret, or None if there is no secret."""
        secrets = secrets_given(self.secret, self.membership)
        return Authority.of_secrets(secrets) if secrets else None


class Finder:
    """A node that looks for schedulers: ``async with Finder(access) as finder``."""

    def __init__(self, access: Access) -> None:
        self._access = access
        self._node = access.make_node()
        self._refused: Refused | None = None
        self.tried: Scheduler | None = None
        """The last scheduler to which the program could not connect."""

    async def __aenter__(self) -> Finder:
        await self._node.start()
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self._node.stop(timeout=0.1)

    async def found(self) -> AsyncIterator[Scheduler]:
        """Yield the present scheduler repeatedly: after each change, and every 0.1 seconds, because a failed attempt to
        connect may succeed later. Waits while there is no scheduler. The caller ends the loop.
        """
        while True:
            scheduler = choose(schedulers(members_of(self._node)))
            if scheduler is not None:
                yield scheduler
            try:
                event = await self._node.recv(None if scheduler is None else _RETRY_INTERVAL)
            except RecvTimeout:
                continue
            if isinstance(event, Refused):
                self._refused = event

    async def authority(self, scheduler: Scheduler) -> Authority | None:
        """The authority that has signed a scheduler's certificate. None if the scheduler does not encrypt. Raises
        CallError.
        """
        if not scheduler.address.startswith("tls:"):
            return None
        derived = self._access.derived_authority()
        if derived is not None:
            return derived
        answer = await self._node.request(scheduler.node, KEY_SERVICE)
        return Authority(*answer.content) if {len(key) for key in answer.content} == {KEY_SIZE} else None

    def why_nothing(self) -> str:
        """Explain why the search has found no scheduler, or none that answers."""
        if self.tried is not None:
            return (
                f"{self.tried.name} schedules at {self.tried.address}, but does not answer there. If a firewall blocks "
                "the port, run 'zyre ports' on that computer: it shows what to open"
            )
        if self._refused is not None:
            return f"a node at {self._refused.address} was refused: {self._refused.explanation}"
        if advice := upgrade_advice(self._node.peers_in(GROUP)):
            return f"found no scheduler{advice}"
        members = members_of(self._node)
        if advice := pairing_advice(peer for peer in self._node.peers_in(GROUP) if peer.uuid not in members):
            return f"no paired computer runs a scheduler. {advice}"
        place, command = self._access.place, "zyre dask"
        if place.cluster:
            command += f" --cluster {quote(place.cluster)}"
        if place.port != DISCOVERY_PORT:
            command += f" --port {place.port}"
        if not runtime_of(self._node).host.machine.trust.is_open:
            return f"found no scheduler. On the machines that are to compute, run: {command}"
        return (
            f"found no scheduler on this computer. Run: {command} --scope host (to use other computers, unset "
            "ZYRE_OPEN, and pair them with `zyre pair`)"
        )
