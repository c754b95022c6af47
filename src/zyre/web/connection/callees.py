"""Decides which functions and services a page may call, and at which peers.

A page may call the functions that its link names, at every node that the gateway's node would call itself. Its own
program needs no name in the link: that is ``program.py``, and the scripts of other pages. The functions of a node that
calls ``serve`` must be named, because that node may also have functions that are meant only for other programs.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from zyre.errors import UsageError
from zyre.functions.directory import providers_in, require_one_object
from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.requests.admission import require_more_than_name
from zyre.roster import Peer, Roster
from zyre.services.runtime import runtime_of
from zyre.web.access.invitation import Invitation
from zyre.web.stores.gateway_machine import runner_of

__all__ = ["Callees", "NodeCallees"]


class Callees:
    """Checks the requests of one page, for a session that has no node."""

    def providers(self, function: str, peers: Roster) -> list[Peer]:
        """Return the peers that offer a function."""
        return []

    def is_trusted(self, peer: Peer, function: str) -> bool:
        """Whether a peer outside the link's groups may be asked for a function."""
        return False

    def is_of_page(self, peer: PeerId, function: str) -> bool:
        """Whether a peer's function belongs to the page's own program."""
        return False

    def find(self, function: str, wanted: str | None, peers: Roster, visible: Collection[PeerId]) -> list[PeerId]:
        """Return the peers that a request can mean, sorted. ``wanted`` is the name or uuid of a peer, if the page has
        given one. ``visible`` are the peers that the page knows. Raises UsageError."""
        if wanted is None:
            providers = self.providers(function, peers)
            require_one_object(providers, function)
            return sorted(peer.uuid for peer in providers)
        named = [peer for peer in peers if wanted in (peer.uuid, peer.name)]
        found = [peer for peer in named if peer.uuid in visible or self.is_trusted(peer, function)]
        return [peer.uuid for peer in found if peer.paired] or [peer.uuid for peer in found]

    def check_name(self, peer: PeerId, function: str) -> None:
        """Check a request to a peer that the page has given by its name. Raises UsageError."""

    def permitted(self, invitation: Invitation, function: str, peers: list[PeerId]) -> list[PeerId]:
        """Return those of the peers at which a link may call a function. Raises UsageError if the link lacks the
        function."""
        if invitation.permits_function(function):
            return peers
        if own := [peer for peer in peers if self.is_of_page(peer, function)]:
            return own
        raise UsageError(
            f"this link does not include the function {function!r}; serve the page with --function {function}, or "
            f"with functions=[{function!r}]"
        )


class NodeCallees(Callees):
    """Checks the requests of a page at a node. ``has_program`` says that the node runs only the programs of pages.
    ``is_local_page`` tells whether a peer is a page at this gateway."""

    def __init__(self, node: BaseNode, has_program: bool, is_local_page: Callable[[PeerId], bool]) -> None:
        self._node, self._has_program, self._is_local_page = node, has_program, is_local_page
        self._runtime = runtime_of(node)

    def providers(self, function: str, peers: Roster) -> list[Peer]:
        """Return the peers that offer a function."""
        offering = providers_in(peers, self._runtime.host).get(function, ())
        return [peer for peer in offering if self._is_admitted(peer, function)]

    def check_name(self, peer: PeerId, function: str) -> None:
        require_more_than_name(self._runtime.host, peer, function)

    def is_trusted(self, peer: Peer, function: str) -> bool:
        """Whether a peer outside the link's groups may be asked for a function. Devices and pages may not."""
        return peer.via is None and self._is_admitted(peer, function)

    def _is_admitted(self, peer: Peer, function: str) -> bool:
        return peer.uuid == self._node.uuid or self._runtime.host.machine.trust.admits(peer, "function", function)

    def is_of_page(self, peer: PeerId, function: str) -> bool:
        """Whether a peer's function belongs to the page's own program."""
        if peer == self._node.uuid:
            calls = self._runtime.made_calls
            return self._has_program and calls is not None and calls.offers(function)
        if self._is_local_page(peer):
            return True
        with runner_of(self._node).use() as machine:
            return peer in machine.people.present
