"""Warns when another node has the same name as this one, because peers can't address either of them by name then.

The other node may be a peer, or may still be running in this process, from an earlier notebook cell or an earlier
line at Python's prompt. There is no warning for commands that were run without ``--name``, for simulated nodes, or in
workers that were forked after their parent had created a node.
"""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Protocol, cast

from zyre.core.host import Host
from zyre.engine.background_thread import shared_engine
from zyre.engine.exit_and_fork import running_hosts
from zyre.errors import InvalidPeer
from zyre.support.event_loop import ask_if_loaded

if TYPE_CHECKING:
    from zyre.core.node import NodeMachine
    from zyre.events import Enter

    class _RealNode(Protocol):
        machine: NodeMachine
        is_dropped: bool
        stop_with_services: Callable[[], object]

        @property
        def identity_path(self) -> str: ...

        def allow_namesakes(self) -> None: ...


__all__ = ["name_holder", "stop_node", "warn_of_namesake", "warn_of_peer_with_name"]

_log = logging.getLogger("zyre")
#: This warning has its own logger, so that programs that share a name on purpose can silence it separately.
_names_log = logging.getLogger("zyre.names")
_IMPORTING_PROCESS = os.getpid()


def stop_node(uuid: str) -> None:
    """Stop a node of this process, given its ``uuid`` or the first digits of it.

    Use this if the program no longer has a variable for the node, for example after a notebook's cell was run again.
    Raises InvalidPeer unless exactly one running node matches.
    """
    found = [host for host in _nodes() if uuid and host.machine.identity.startswith(str(uuid).upper())]
    if len(found) != 1:
        raise InvalidPeer(uuid, f"is the uuid of {len(found) or 'no'} running nodes of this process")
    found[0].stop_with_services()


def warn_of_namesake(new: _RealNode) -> None:
    """In a notebook or at Python's prompt, warn if an earlier node with the same name is still running in this process.
    Peers can't address a node by an ambiguous name.
    """
    if hasattr(sys, "ps1") or ask_if_loaded("IPython", "get_ipython") is not None:
        for host in _nodes():
            if host is not new and host.machine.name == new.machine.name and not host.is_dropped:
                _log.warning("%s", _sentence(host))
                host.allow_namesakes()  # one warning is enough
                new.allow_namesakes()


def warn_of_peer_with_name(peer: Enter) -> None:
    """Warn that a newly discovered peer has the same name as our node. The caller may hold the node's lock."""
    if os.getpid() != _IMPORTING_PROCESS:
        return  # forked workers run the same code, so they share their name on purpose
    if any(host.is_dropped and host.machine.identity == peer.peer for host in _nodes()):
        # The peer is an earlier node of this process that the program no longer refers to. It is about to stop, so the
        # name won't stay ambiguous.
        return
    text = (
        f"another node is also named {peer.name!r}: {peer.peer.short} at {peer.address}. Whispers and requests to this "
        "name fail while both run, so give each node its own name. If they share it on purpose, "
        'logging.getLogger("zyre.names").setLevel("ERROR") hides this warning'
    )
    # Log later, without the node's lock: a log handler may send a message, which needs that lock.
    shared_engine().call_soon(partial(_names_log.warning, "%s", text))


def name_holder(error: Exception, identity_path: str) -> None:
    """If a node of this process is using the identity file, add a note to ``error`` that says how to stop that node."""
    for host in _nodes():
        if host.identity_path == identity_path:
            error.add_note(_sentence(host))


def _nodes() -> list[_RealNode]:
    return [cast("_RealNode", host) for host in running_hosts() if isinstance(host, Host)]  # without gossip hubs


def _sentence(host: _RealNode) -> str:
    name, uuid = host.machine.name, host.machine.identity.short
    return f"an earlier node {name!r} still runs in this process: stop it with zyre.stop_node({uuid!r})"
