"""Stores the event logs, states, documents and jobs of a page's program in the data folder of that page.

The pages of a site share a node, which has its store in the folder of one of them. If all data were beside that store,
a start without this page would hide the data of the others.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from traceback import walk_stack

from zyre.cli.start.web.earlier_data import move_group
from zyre.cli.start.web.page_folders import as_store_error
from zyre.node.node import Node
from zyre.services.runtime import runtime_of
from zyre.services.storage.file_names import file_name
from zyre.web.site.page import Page
from zyre.web.site.page_routes import groups_of

__all__ = ["PageStores"]


class PageStores:
    """``site`` is the data folder of the site, and ``folders`` are those of the user's pages."""

    def __init__(self, node: Node, site: Path, folders: Sequence[Path]) -> None:
        self._site, self._folders = site, folders
        self._pages: list[Page] = []
        runtime_of(node).host.choose_folder = self._folder_for

    def add(self, page: Page) -> None:
        """Call this before the program of a page starts."""
        self._pages.append(page)
        page.before_state = partial(self._claim, page.surroundings.data)

    def _claim(self, folder: Path, group: str) -> None:
        """Move what version 1.1 has stored for a group to the folder of a page. Raises StoreError."""
        with as_store_error():
            move_group(self._site, folder, group)

    def claim_named_groups(self, all_pages: Sequence[Page]) -> None:
        """Call this when all programs have chosen their groups. Raises StoreError."""
        for page in self._pages:
            for group in groups_of(page) - {other.group for other in all_pages if other is not page}:
                self._claim(page.surroundings.data, group)

    def _folder_for(self, ending: str, group: str) -> str:
        folders = [page.surroundings.data for page in self._owners_of(group)] + [*self._folders]
        places = [folder / f"node.db{ending}" for folder in folders]
        if ending == ".jobs":  # a node has one file for the jobs of all groups
            return str(next((place for place in places if place.exists()), places[0]))
        if ending == ".eventlogs":
            self._claim(folders[0], group)
        names = file_name(group), f"{file_name(group)}.agreed"
        return str(next((place for place in places if any((place / name).exists() for name in names)), places[0]))

    def _owners_of(self, group: str) -> list[Page]:
        """Return the pages that have or name a group. If there are none, return the page whose program is calling."""
        callers = [Path(frame.f_code.co_filename) for frame, _ in walk_stack(None)]
        return (
            [page for page in self._pages if page.group == group]
            or [page for page in self._pages if group in groups_of(page)]
            or [page for page in self._pages if any(file.is_relative_to(page.source) for file in callers)]
        )
