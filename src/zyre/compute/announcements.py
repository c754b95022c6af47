"""The node headers in which the machines of a Dask cluster announce their schedulers and software versions, and the
rule by which all machines choose the same scheduler.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Iterable
from importlib.metadata import PackageNotFoundError, version
from typing import Final, NamedTuple

from zyre.config import DISCOVERY_PORT
from zyre.endpoint import Endpoint
from zyre.errors import InvalidConfig, InvalidEndpoint
from zyre.identity import PeerId
from zyre.roster import Peer, Roster
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.support.installation import how_to_install
from zyre.support.system.command_lines import quote
from zyre.valid_names import check_cluster
from zyre.version import PROTOCOL

__all__ = [
    "DASHBOARD_HEADER",
    "GROUP",
    "missing_extra",
    "SCHEDULER_HEADER",
    "VERSIONS_HEADER",
    "Place",
    "Scheduler",
    "Versions",
    "choose",
    "members_of",
    "new_identity",
    "schedulers",
]

#: The group that all machines of a Dask cluster join. Its prefix "zyre." keeps bridges from forwarding it to other
#: networks, which they could not do for Dask's own connections.
GROUP: Final = "zyre.dask"

#: Headers of a node that runs `zyre dask`.
SCHEDULER_HEADER: Final = "dask-scheduler"
DASHBOARD_HEADER: Final = "dask-dashboard"
#: A scheduler counts only if its node has this header, too. The name ends with the number of zyre's protocol, so a
#: machine with another number neither gets our tasks nor gives us any.
VERSIONS_HEADER: Final = f"dask-versions-{PROTOCOL}"


def missing_extra() -> InvalidConfig:
    """The error for an installation without the extra ``compute``."""
    return InvalidConfig(f"computing needs distributed and cryptography; {how_to_install('compute')}")


class Versions(NamedTuple):
    """The versions that must be equal on all machines: functions are sent as byte code, which differs between minor
    versions of Python, and messages differ between versions of Dask's ``distributed``.
    """

    python: str
    distributed: str

    @classmethod
    def here(cls) -> Versions:
        """The versions of this process. Raises InvalidConfig if distributed is not installed."""
        try:
            distributed = version("distributed")
        except PackageNotFoundError:
            raise missing_extra() from None
        return cls(f"{sys.version_info.major}.{sys.version_info.minor}", ".".join(distributed.split(".")[:2]))

    @classmethod
    def parse(cls, text: str) -> Versions | None:
        """Read the header with the versions of a node. Returns None if the text is not valid."""
        words = text.split()
        return cls(words[0], words[1]) if len(words) == 2 else None

    def __str__(self) -> str:
        return f"{self.python} {self.distributed}"

    def reason_against(self, other: Versions) -> str:
        """Explain why a machine with these versions cannot work with a scheduler that has the versions ``other``, and
        how to fix that. Returns "" if the versions are compatible.
        """
        if self.python != other.python:
            return (
                f"it has Python {self.python}, and the scheduler {other.python}; run zyre with Python {other.python} "
                "there"
            )
        if self.distributed != other.distributed:
            return (
                f"it has distributed {self.distributed}, and the scheduler {other.distributed}; run there: "
                f"pip install {quote(f'distributed=={other.distributed}.*')}"
            )
        return ""


class Place(NamedTuple):
    """The part of an address such as ``zyre://lab:5670`` after the scheme: a cluster's name and its UDP port."""

    cluster: str | None
    port: int = DISCOVERY_PORT

    @classmethod
    def parse(cls, text: object) -> Place:
        """Read the text after ``zyre://``. Without a name, the cluster is that of ZYRE_CLUSTER. Raises InvalidName,
        InvalidConfig.
        """
        if not isinstance(text, str):
            raise InvalidConfig(f"a cluster has a name such as 'lab', not {text!r}")
        name, colon, port = text.strip("/").rpartition(":")
        if not colon:
            name, port = port, str(DISCOVERY_PORT)
        if not port.isdecimal() or not 0 < int(port) < 65536:
            raise InvalidConfig(f"zyre://{text} has no valid UDP port; write zyre://NAME or zyre://NAME:PORT")
        return cls(check_cluster(name) if name else None, int(port))

    def __str__(self) -> str:
        port = "" if self.port == DISCOVERY_PORT else f":{self.port}"
        return f"zyre://{self.cluster or ''}{port}"


class Scheduler(NamedTuple):
    """A scheduler that a node announces."""

    node: PeerId
    name: str
    address: str
    """The address at which this machine reaches the scheduler, such as ``tls://192.168.1.7:5701``."""
    versions: Versions
    dashboard: str = ""


def members_of(node: ServiceNode) -> Roster:
    """The other members of the Dask cluster. Its tasks can do anything, so friends and strangers do not count."""
    admits = runtime_of(node).host.machine.trust.admits
    return Roster({peer.uuid: peer for peer in node.peers.in_group(GROUP) if admits(peer)})


def schedulers(peers: Iterable[Peer]) -> list[Scheduler]:
    """The schedulers that peers announce. An announcement that cannot be read is ignored."""
    found = []
    for peer in peers:
        announced = peer.headers.get(SCHEDULER_HEADER, "")
        versions = Versions.parse(peer.headers.get(VERSIONS_HEADER, ""))
        scheme, _, place = announced.partition("://")
        if not announced or versions is None or scheme not in ("tcp", "tls") or peer.via is not None:
            continue
        try:
            own, seen = Endpoint.parse(f"tcp://{place}"), Endpoint.parse(peer.address)
        except InvalidEndpoint:
            continue
        # A machine in several networks may announce an address that we cannot reach. So take only the port from the
        # header, and use the host address at which we already reach its node.
        host = seen.host if seen.is_tcp else own.host
        host = f"[{host}]" if ":" in host else host
        address = f"{scheme}://{host}:{own.port}"
        dashboard = peer.headers.get(DASHBOARD_HEADER, "")
        found.append(Scheduler(peer.uuid, peer.name, address, versions, dashboard))
    return found


def choose(announced: Iterable[Scheduler], present: Scheduler | None = None) -> Scheduler | None:
    """Return the scheduler to use: the ``present`` one as long as it is still announced, and otherwise the one on the
    oldest node. That matches the leader election, which the oldest node wins too.
    """
    by_age = sorted(announced, key=lambda scheduler: scheduler.node)
    if present is not None:
        for scheduler in by_age:
            if (scheduler.node, scheduler.address) == (present.node, present.address):
                return scheduler
    return by_age[0] if by_age else None


def new_identity() -> bytes:
    """Return a new node UUID that sorts after the UUIDs of nodes that started earlier.

    The lowest UUID wins an election, so the oldest node becomes leader, and a machine that joins never replaces a
    running scheduler. The UUID begins with the low three bytes of the time in seconds. These wrap around every 194
    days; ``Machine._stand`` handles that case.
    """
    return (int(time.time()) & 0xFFFFFF).to_bytes(3, "big") + os.urandom(13)
