"""``node.files``: file transfers and shared folders."""

from __future__ import annotations

import os

from zyre.files.service import FileNode, Files
from zyre.share.folder import SharedFolder

__all__ = ["NodeFiles"]


class NodeFiles(Files):
    """Sends files to peers and groups, receives theirs, and shares folders. Its methods may be called from any
    thread."""

    def __init__(self, node: FileNode) -> None:
        super().__init__(node)
        self._node = node

    def share(
        self, folder: str | os.PathLike[str], name: str, *, direction: str = "both", keep_deleted: bool = False
    ) -> SharedFolder:
        """Synchronise a folder with the folders that other nodes share under the same name, until ``close()`` or the
        end of a ``with`` block.

            with node.files.share("~/Pictures", "photos") as photos:
                for change in photos.changes():
                    print(change.kind, change.path, "by", change.name)

        The arguments are those of SharedFolder. Raises InvalidConfig, UsageError.
        """
        return SharedFolder(self._node, folder, name, direction=direction, keep_deleted=keep_deleted)
