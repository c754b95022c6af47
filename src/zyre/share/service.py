"""Passes the requests and notices of peers to the shared folders of a node."""

from __future__ import annotations

import time
from functools import partial
from typing import TYPE_CHECKING

from zyre.errors import DecodeError
from zyre.files.link.compression import Compressor
from zyre.services.machine import Frames, ServiceMachine
from zyre.services.runner import Runner
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.share.wire import SERVICE, decode_page, decode_request
from zyre.wire.services import SHARE

if TYPE_CHECKING:
    from zyre.identity import PeerId
    from zyre.requests.values import Request
    from zyre.share.folder import SharedFolder

__all__ = ["Shares"]


class Shares(ServiceMachine):
    """The shared folders of one node, by name."""

    service = SHARE
    has_items = True

    def __init__(self, node: ServiceNode) -> None:
        super().__init__()
        self.folders: dict[str, SharedFolder] = {}
        self._compressor = Compressor()
        runtime_of(node).calls.offer(SERVICE, self._serve, checks_callers=True)
        self.other_versions = Runner(runtime_of(node).host, self).other_versions
        runtime_of(node).last_messages.after_stop.append(self._await_release)

    def _await_release(self, timeout: float) -> None:
        """Wait until the folders of a stopped node are unlocked, so that they can be shared again at once."""
        deadline = time.monotonic() + timeout
        for folder in list(self.folders.values()):
            folder._await_release(max(0.0, deadline - time.monotonic()))

    def receive(self, peer: PeerId, frames: Frames, now: float) -> None:
        try:
            name, page, digest, *rest = map(bytes, frames)
            if (folder := self.folders.get(name.decode())) is not None:
                folder._notices.on_notice(peer, decode_page(page) if page else None, digest, rest)
        except ValueError as error:
            self.refuse(peer, error)

    def messages_lost(self, peer: PeerId, now: float) -> None:
        for folder in list(self.folders.values()):
            folder._notices.on_loss(peer)

    def peer_is_late(self, peer: PeerId, now: float) -> None:
        for folder in list(self.folders.values()):
            folder._notices.on_late(peer)

    def peer_exited(self, peer: PeerId, now: float) -> None:
        for folder in list(self.folders.values()):
            folder._notices.on_leaving(peer)

    def peer_left(self, peer: PeerId, group: str, now: float) -> None:
        self.peer_exited(peer, now)

    def _serve(self, request: Request) -> tuple[bytes, ...]:
        try:
            share_request = decode_request(request.content[0] if request.content else b"")
        except DecodeError:
            return ()
        folder = self.folders.get(share_request.folder)
        if folder is None or not folder._members.includes(request.peer):
            return ()
        reach, wish, *_ = (*request.content[1:], b"", b"")
        answer = partial(folder._serve, request.peer, share_request, (reach,) if reach else ())
        return self._compressor.reply(wish.decode(errors="replace"), answer)
