"""Stores each event log in the data folder of its page.

The pages of a site share a node, which has its store in the folder of one of them. If all logs were beside that store,
a start without this page would hide the logs of the others.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from zyre.eventlog.service import EventLogs
from zyre.node.node import Node
from zyre.services.runtime import service_of
from zyre.services.storage.file_names import file_name
from zyre.web.site.page import Page
from zyre.web.site.page_routes import groups_of

__all__ = ["keep_logs_with_pages"]

_LOGS: Final = "node.db.eventlogs"


def keep_logs_with_pages(node: Node, folders: Sequence[Path], pages: Sequence[Page]) -> None:
    """``folders`` are the data folders of the user's pages. The caller adds each of these pages to ``pages`` before it
    starts the page's program."""

    def folder_of(group: str) -> Path:
        owners = [page for page in pages if page.group == group] or [page for page in pages if group in groups_of(page)]
        # If no page names the group, a program has chosen it, most likely the one that is starting.
        candidates = [*(page.surroundings.data for page in owners or pages[-1:]), *folders]
        names = file_name(group), f"{file_name(group)}.agreed"
        stored = (folder for folder in candidates if any((folder / _LOGS / name).exists() for name in names))
        return next(stored, candidates[0]) / _LOGS

    service_of(node, "eventlog", EventLogs).folder_of = folder_of
