"""Stores each event log, state and document of a page's program in the data folder of that page.

The pages of a site share a node, which has its store in the folder of one of them. If all data were beside that store,
a start without this page would hide the data of the others.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from zyre.node.node import Node
from zyre.services.runtime import runtime_of
from zyre.services.storage.file_names import file_name
from zyre.web.site.page import Page
from zyre.web.site.page_routes import groups_of

__all__ = ["keep_data_with_pages"]


def keep_data_with_pages(node: Node, folders: Sequence[Path], pages: Sequence[Page]) -> None:
    """``folders`` are the data folders of the user's pages. The caller adds each of these pages to ``pages`` before it
    starts the page's program."""

    def folder_for(ending: str, group: str) -> str:
        owners = [page for page in pages if page.group == group] or [page for page in pages if group in groups_of(page)]
        # If no page names the group, a program has chosen it, most likely the one that is starting.
        candidates = [*(page.surroundings.data for page in owners or pages[-1:]), *folders]
        places = [folder / f"node.db{ending}" for folder in candidates]
        names = file_name(group), f"{file_name(group)}.agreed"
        return str(next((place for place in places if any((place / name).exists() for name in names)), places[0]))

    runtime_of(node).host.choose_folder = folder_for
