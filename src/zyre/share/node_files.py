"""``node.files``: file transfers and shared folders."""

from __future__ import annotations

import os
from functools import partial, wraps
from typing import Any, cast

from zyre.files.outgoing import Outgoing
from zyre.files.service import FileNode, Files, Inbox
from zyre.services.handles import Handle
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.share.folder import SharedFolder

__all__ = ["FilesHandle", "NodeFiles"]


class NodeFiles(Files):
    """Sends files to peers and groups, receives theirs, and shares folders. Its methods may be called from any
    thread."""

    def __init__(self, node: ServiceNode) -> None:
        super().__init__(node)
        self._host = runtime_of(node).host

    def share(
        self,
        folder: str | os.PathLike[str],
        name: str,
        *,
        direction: str = "both",
        keep_deleted: bool = False,
        open: bool = False,
    ) -> SharedFolder:
        """Synchronise a folder with the folders that paired nodes share under the same name, until ``close()`` or the
        end of a ``with`` block.

            with node.files.share("~/Pictures", "photos") as photos:
                for change in photos.changes():
                    print(change.kind, change.path, "by", change.name)

        The arguments are those of SharedFolder. Raises InvalidConfig, UsageError.
        """
        node = cast("FileNode", self._host.owner())
        return SharedFolder(node, folder, name, direction=direction, keep_deleted=keep_deleted, open=open)


def _keep_until_end(node: object, transfer: Outgoing) -> None:
    """Hold a reference to ``node`` until the transfer has ended, so that the node is not garbage-collected."""
    transfer.wait()


class FilesHandle(Handle, NodeFiles):
    """The object that programs get as ``node.files``. Outgoing transfers and the inbox work in the background, so this
    class keeps the node alive for them, even if the program drops all its references.
    """

    @wraps(NodeFiles.send)
    def send(self, *arguments: Any, **options: Any) -> Outgoing:
        transfer: Outgoing = self._original.send(*arguments, **options)
        self.own_node.spawn(partial(_keep_until_end, self._kept_node, transfer))
        return transfer

    @wraps(NodeFiles.receive)
    def receive(self, *arguments: Any, **options: Any) -> Inbox:
        inbox: Inbox = self._original.receive(*arguments, **options)
        # Keep the node alive for as long as it receives files. This short-lived handle shares its ``__dict__`` with the
        # node's file service, so the reference stays after the handle is gone.
        self._receiving_node = self._kept_node
        return inbox
