"""Names the nodes that still run from an earlier cell of a notebook, or from earlier lines at Python's prompt."""

from __future__ import annotations

import logging
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol, cast

from zyre.core.host import Host, stop_times
from zyre.engine.exit_and_fork import running_hosts
from zyre.errors import InvalidPeer
from zyre.support.event_loop import ask_if_loaded

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine

    class _RealNode(Protocol):
        machine: NodeMachine
        is_dropped: bool
        stop_with_services: Callable[[float, float], object]

        @property
        def identity_path(self) -> str: ...


__all__ = ["name_holder", "stop_node", "warn_of_namesake"]

_log = logging.getLogger("zyre")


def stop_node(uuid: str) -> None:
    """Stop a node of this process for which the program has no variable any more, such as one from an earlier run of a
    notebook's cell. The first six digits of its uuid are enough. Raises InvalidPeer."""
    found = [host for host in _nodes() if uuid and host.machine.identity.startswith(str(uuid).upper())]
    if len(found) != 1:
        raise InvalidPeer(uuid, f"is the uuid of {len(found) or 'no'} running nodes of this process")
    found[0].stop_with_services(*stop_times(None))


def warn_of_namesake(new: _RealNode) -> None:
    """In an interactive program, warn if a node has the name of an earlier one, because peers cannot use it then."""
    if hasattr(sys, "ps1") or ask_if_loaded("IPython", "get_ipython") is not None:
        for host in _nodes():
            if host is not new and host.machine.name == new.machine.name and not host.is_dropped:
                _log.warning("%s", _sentence(host))


def name_holder(error: Exception, identity_path: str) -> None:
    """Add a note to an exception if a node of this process has the identity file."""
    for host in _nodes():
        if host.identity_path == identity_path:
            error.add_note(_sentence(host))


def _nodes() -> list[_RealNode]:
    return [cast("_RealNode", host) for host in running_hosts() if isinstance(host, Host)]  # without gossip hubs


def _sentence(host: _RealNode) -> str:
    name, uuid = host.machine.name, host.machine.identity.short
    return f"an earlier node {name!r} still runs in this process: stop it with zyre.stop_node({uuid!r})"
