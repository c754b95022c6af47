"""All replicas of one node."""

from __future__ import annotations

from typing import Any, Final

from zyre.errors import InvalidConfig
from zyre.eventlog.agreed.compacted import CompactedLog
from zyre.replicas.definition import Definition
from zyre.replicas.member import Member
from zyre.replicas.proxies import Replicated, proxy_for
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.services.trust import open_item
from zyre.support.signals import ShieldedLock
from zyre.valid_names import check_group

__all__ = ["Replicas"]

#: A replica deletes old records of its log, so it must never get the log that a program has opened under its name.
_GROUP_SUFFIX: Final = ".replica"


class Replicas:
    """The replicas of a node."""

    def __init__(self, node: ServiceNode) -> None:
        self._node = node
        self._members: dict[str, Member] = {}
        self._guard = ShieldedLock()

    def open(self, name: str, kind: Any, size: int, is_open: bool, recover: bool) -> Any:
        """Return a proxy for the replica called ``name``."""
        group, runtime = check_group(check_group(name) + _GROUP_SUFFIX), runtime_of(self._node)
        definition = Definition(kind, Replicated)
        with self._guard:
            if is_open:
                open_item(runtime.host, "log", group)
            member = self._members.get(name)
            if member is None or member.is_closed:
                log = CompactedLog(self._node, group, size, recover)
                member = self._members[name] = Member(self._node, name, definition, log, recover)
            elif member.definition.kind is not kind:
                raise InvalidConfig(f"this node has the replica {name!r} open with another class: close it first")
        return proxy_for(member, runtime.is_async)
