"""Answers the requests of peers about the shared folders of a node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zyre.errors import DecodeError
from zyre.share.wire import SERVICE, decode_question

if TYPE_CHECKING:
    from zyre.calls.values import Request
    from zyre.node.base import BaseNode
    from zyre.share.folder import SharedFolder

__all__ = ["Shares"]


class Shares:
    """The shared folders of one node, by name."""

    def __init__(self, node: BaseNode) -> None:
        self.folders: dict[str, SharedFolder] = {}
        node.service(SERVICE)(self._serve)

    def _serve(self, request: Request) -> tuple[bytes, ...]:
        try:
            question = decode_question(request.content[0] if request.content else b"")
        except DecodeError:
            return ()
        folder = self.folders.get(question.folder)
        return () if folder is None else folder._serve(request.peer, question)
