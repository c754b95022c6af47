"""The parts of a node that shared folders use: a group for each folder, its members, and requests to them."""

from __future__ import annotations

import random
import threading
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from zyre.core.peers.recent_peers import RecentPeers
from zyre.errors import ZyreError
from zyre.events import Enter, Join
from zyre.files.link.adaptive_timeout import AdaptiveTimeout
from zyre.files.link.compression import Decompressor
from zyre.files.service import FileNode
from zyre.peer_versions import speaks_other_protocol
from zyre.requests import outgoing_requests
from zyre.services.circles import circles_of
from zyre.services.group_limit import GroupLimit
from zyre.services.meeting.pairing_hint import omits_pairing_hints, unpaired_nodes
from zyre.services.runtime import runtime_of
from zyre.services.sending import send_to
from zyre.services.trust import open_item, pairing_advice
from zyre.share.wire import SERVICE, ShareRequest, encode_request
from zyre.support.patterns import FOLDER_PREFIX
from zyre.support.refusal_log import RefusalLog
from zyre.wire.services import MARK, SHARE

if TYPE_CHECKING:
    from zyre.identity import PeerId
    from zyre.roster import Peer

__all__ = ["GROUP", "Members"]

#: First part of the name of the group that all nodes with the same shared folder join.
GROUP: Final = FOLDER_PREFIX
#: The kind of item that a folder is; see ``zyre.services.trust``.
_KIND: Final = "folder"

#: Timeout in seconds for a request that only tells a member about changed files, and has an empty reply.
_NOTICE_TIMEOUT = 5.0
#: On a slow link, a timeout grows by at most this factor. It is limited because requests to the other members wait
#: while one member does not reply.
_MAX_TIMEOUT_FACTOR: Final = 4


class Members:
    """The interface to the other nodes that share a folder. All of them join one group. ``on_join`` is called with each
    new member, ``on_stranger`` when a peer appears that is not paired, and ``on_end`` when the node stops."""

    def __init__(
        self,
        node: FileNode,
        name: str,
        on_join: Callable[[PeerId], object],
        on_stranger: Callable[[], object],
        on_end: Callable[[], object],
    ) -> None:
        self._node = node
        self.name = name
        self.group = GROUP + name
        self._on_join, self._on_stranger, self._on_end = on_join, on_stranger, on_end
        self._refusals = RefusalLog()
        self._circles = circles_of(node)
        self._limit = GroupLimit(node, "node.files.share")
        self._limit.require_now(self.group)
        self._was_too_large = False
        self._adaptive_timeouts: RecentPeers[AdaptiveTimeout] = RecentPeers()
        self._decompressor = Decompressor(lambda peer: node.files.own_node.is_near(peer))
        self.first: PeerId | None = None
        """The member that is asked first for contents, because it probably has the ones that are needed now."""

    def is_too_large(self) -> bool:
        """Whether the group has too many members for an exchange. Logs a warning when that begins."""
        count = self._limit.count(self.group) if self._limit.is_large_cluster() else 0
        was_too_large, self._was_too_large = self._was_too_large, count > self._limit.max_members
        if self._was_too_large and not was_too_large:
            self._limit.warn(self.group, count)
        return self._was_too_large

    def join(self, *, is_open: bool) -> None:
        """Join the group of the folder, which only admitted peers see. Raises InvalidName."""
        if is_open:
            open_item(runtime_of(self._node).host, _KIND, self.name)
        runtime_of(self._node).host.join(self.group, _KIND, (_KIND, self.name))
        runtime_of(self._node).host.subscribe(self, lambda machine: None)
        self._circles.listeners.append(self._on_circle)

    def close(self) -> None:
        runtime_of(self._node).host.unsubscribe(self)
        with suppress(ValueError):  # it was closed before
            self._circles.listeners.remove(self._on_circle)
        try:
            runtime_of(self._node).host.release_group(self.group, _KIND)
        except ZyreError:  # the node has been stopped
            pass

    @property
    def peers(self) -> list[Peer]:
        """The other nodes that share the folder. ``first`` comes first, and the rest are shuffled to spread
        the load.
        """
        peers = [peer for peer in self._node.peers.in_group(self.group) if self._admits(peer)]
        random.shuffle(peers)
        return sorted(peers, key=lambda peer: peer.uuid != self.first)

    def includes(self, peer: PeerId) -> bool:
        """Whether a peer is in the folder's group, and is admitted to it. Each exchange with a peer depends on this."""
        known = self._node.peers.get(peer)
        return known is not None and self.group in known.groups and self._admits(known)

    def _admits(self, peer: Peer) -> bool:
        is_trusted = self._node.files.own_node.admits(peer, _KIND, self.name)
        return is_trusted and not speaks_other_protocol(peer) and self._circles.admits(self.group, peer.uuid)

    def name_strangers(self) -> None:
        """Log the computers that would have to be paired to take part.

        A stranger hides its folders from this node, unless they are open. So while this folder has no other member, any
        stranger may be the one for which the user waits.
        """
        if omits_pairing_hints(self._node):
            return
        members = {peer.uuid for peer in self.peers}
        for peer in unpaired_nodes(runtime_of(self._node).host, _KIND, self.name):
            if peer.uuid not in members and (not members or self.group in peer.groups):
                text = f"the folder {self.name!r} is not shared: {pairing_advice([peer])}"
                self._refusals.warn_once(peer.address, text)

    def request(self, peer: PeerId, request: ShareRequest, timeout: float, reach: bytes = b"") -> tuple[bytes, ...]:
        """Send a request and return the frames of the reply. On a slow link, a request for data gets more time than
        ``timeout``. Raises CallError, DecodeError, NodeStopped."""

        def send(wish: str) -> tuple[bytes, ...]:
            rest = (reach, wish.encode()) if wish else (reach,) if reach else ()
            ask = partial(
                outgoing_requests.request, runtime_of(self._node).calls, peer, SERVICE, (encode_request(request), *rest)
            )
            # We don't need the replies to these two requests, so a timeout does no harm, and need not grow on a slow
            # link.
            if request.do in ("news", "locks"):
                return ask(timeout).content
            return (
                self._adaptive_timeouts.setdefault(peer, AdaptiveTimeout())
                .request(ask, timeout, _MAX_TIMEOUT_FACTOR * timeout)
                .content
            )

        return self._decompressor.request(peer, send) if request.do in ("changes", "small") else send("")

    def takes_notices(self, peer: PeerId) -> bool:
        """Whether notices can reach a peer. Unlike requests, they need the protocol extension ``services``, and cannot
        cross a bridge.
        """
        own_node = self._node.files.own_node
        return own_node.is_in_site(peer) and own_node.is_ours(peer)

    def send(self, peer: PeerId, *frames: bytes) -> bool:
        """Send a notice. Returns False if it cannot reach the peer, or if the queue to the peer is full."""
        content = MARK + bytes([SHARE]), self.name.encode(), *frames
        return self.takes_notices(peer) and send_to(runtime_of(self._node).host, peer, content)

    def notify(self, peers: Collection[PeerId], request: ShareRequest | None = None) -> None:
        """Send a request to several members in parallel, and ignore their replies.

        The default request is ``news``, which prompts a member to ask for this node's changes.
        """
        notify = partial(self._notify, request=request)
        threads = [threading.Thread(target=notify, args=(peer,), name="zyre-share", daemon=True) for peer in peers]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    def _notify(self, peer: PeerId, request: ShareRequest | None = None) -> None:
        with suppress(ZyreError):  # if the request is lost, the member still polls for changes every 30 s
            self.request(peer, request or ShareRequest("news", self.name), _NOTICE_TIMEOUT)

    def _on_circle(self, group: str, peer: PeerId) -> None:
        if group == self.group and self._circles.admits(group, peer):
            self._on_join(peer)
            # If the peer asked for our changes before it was admitted, it got an empty reply. Prompt it to ask again.
            runtime_of(self._node).host.spawn(partial(self._notify, peer))

    # -- called by the node, under its lock -----------------------------------------------------------------------

    def begin(self, answer: None) -> None:
        """Do nothing. This method exists only because the node calls ``begin`` on each new subscriber to its events."""

    def on_events(self, events: list[Any]) -> None:
        """Pass new members of the group to ``on_join``, and report strangers."""
        machine = runtime_of(self._node).host.machine
        for event in events:
            is_member = isinstance(event, Join) and event.group == self.group
            if is_member or isinstance(event, Enter):
                record = machine.directory.by_id.get(event.peer)
                if record is not None and not record.paired:
                    self._on_stranger()
                is_trusted = record is None or machine.trust.admits(record, _KIND, self.name)
                if is_member and is_trusted and self._circles.admits(self.group, event.peer):
                    self._on_join(event.peer)

    def ended(self, defect: BaseException | None) -> None:
        self._on_end()
