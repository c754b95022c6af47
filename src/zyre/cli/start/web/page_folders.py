"""Gives each page a data folder that depends only on what this page shows.

A home page has another link and folder for each set of files that it serves. If its pages kept their data there, an
option for one page would hide the data of all others.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

from zyre.cli.start.web.data_folder import DATA, lock_folder
from zyre.errors import StoreError
from zyre.web.digest import digest_of
from zyre.web.pages.results import home_folder
from zyre.web.stores.registry import state_file

__all__ = ["UNSHOWN", "PageFolders", "node_store", "paths_of", "subject_of"]

#: Options that name nothing that their page shows: the places of results and copies, and the inbox that a wall hides.
#: Changing them gives the page neither a new link nor another folder.
UNSHOWN: Final = ("out", "to", "cable", "inbox")
#: Pages that store passwords or guests of one link. Their data stays in the folder that has the link.
_OF_THE_LINK: Final = ("door", "inbox", "camera")


def paths_of(options: Mapping[str, Any]) -> list[Path]:
    """Return the files and folders that a ready page shows with these options."""
    return [value.resolve() for option, value in options.items() if isinstance(value, Path) and option not in UNSHOWN]


def subject_of(name: str, options: Mapping[str, Any]) -> str:
    """Return a text for the group or question that a ready page shows. It is empty if the page has no such choice."""
    match name:
        case "chat" | "photos":
            return ascii(options.get("group", name.upper()))
        case "vote":
            return ascii((options.get("question", ""), *options.get("options", ())))
        case "map":
            return ascii(sorted(options.get("groups", ())))
    return ""


class PageFolders:
    """Locks the data folders of a site's pages until ``stack`` ends. ``site`` is the site's own data folder, and
    ``link`` names the purpose of its link. Unless ``is_stored``, all pages use ``site``.

    Versions before 2.0 kept the data of all pages in ``site``. A page that finds its data there continues to use it.
    """

    def __init__(self, stack: ExitStack, site: Path, link: str, is_stored: bool) -> None:
        self._stack, self._site, self._is_stored = stack, site, is_stored
        self._user = digest_of(site.parent.name, link).hex()

    def of_ready(self, name: str, options: Mapping[str, Any]) -> Path:
        """Return the folder of a ready page. Raises StoreError."""
        earlier = self._site / f"{name}.page", state_file(self._site, options.get("group", name.upper()))
        if name in _OF_THE_LINK or any(path.exists() for path in earlier):
            return self._site
        default = home_folder("Notes.md" if name == "notes" else name.title()).resolve()
        places = [str(path) for path in paths_of(options) if path != default]
        # The chat behind a home page has no option for its group, and other guests than 'zyre web chat'.
        group = options.get("group", "") if name == "chat" else ""
        return self._lock(f"{name}-data", "\0".join([*places, group]))

    def of_own(self, path: Path) -> Path:
        """Return the folder of a user's page, which is also that of ``zyre web PATH``. Raises StoreError."""
        if (self._site / "node.db").exists():
            return self._site
        return self._lock(path.resolve().stem, str(path.resolve()))

    def _lock(self, name: str, content: str) -> Path:
        if not self._is_stored:
            return self._site
        try:
            (data := lock_folder(name, content, self._user, self._stack) / DATA).mkdir(exist_ok=True)
        except OSError as error:
            raise StoreError(f"the data of a page cannot be stored in {error.filename}: {error.strerror}") from None
        return data


def node_store(folders: Sequence[Path]) -> str | None:
    """Return the store for a node that serves the user's pages with these data folders. A node keeps all event logs
    beside one store, so a folder that has logs already is preferred."""
    with_logs = [folder for folder in folders if any(folder.glob("node.db.eventlogs/*"))]
    return str((with_logs or folders)[0] / "node.db") if folders else None
