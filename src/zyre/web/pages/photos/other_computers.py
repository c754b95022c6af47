"""Synchronizes the folder of the photo wall between paired computers."""

from __future__ import annotations

from contextlib import ExitStack
from typing import Final

from zyre.web.files.shared_folder import SharedFolder
from zyre.web.site.page import Page

__all__ = ["share_with_paired"]

#: If the folder has more files than this, we start sharing it only when another node appears. Sharing begins by reading
#: every file, which would slow down the page for the first guests.
_MAX_EAGERLY_SHARED_FILES: Final = 200
#: Seconds between two checks whether another node has appeared.
_PEER_POLL_INTERVAL: Final = 1.0


def share_with_paired(page: Page, files: SharedFolder) -> None:
    """Share the folder until the page ends. Raises InvalidConfig; a later failure is logged and retried."""
    name, is_shared = f"photos {page.group}", False
    ends = page.keep(ExitStack())

    def share_if_needed() -> None:
        nonlocal is_shared
        if not is_shared and (
            len(files.latest) <= _MAX_EAGERLY_SHARED_FILES or any(peer.via is None for peer in page.node.peers)
        ):
            ends.enter_context(page.node.files.share(files.folder, name))
            is_shared = True

    share_if_needed()
    if not is_shared:
        page.every(_PEER_POLL_INTERVAL, share_if_needed)
