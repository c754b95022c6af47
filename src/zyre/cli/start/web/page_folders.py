"""Gives each page a data folder that depends only on what this page shows.

A home page has another link and folder for each set of files that it serves. If its pages kept their data there, an
option for one page would hide the data of all others.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

from zyre.cli.start.web.data_folder import DATA, lock_folder
from zyre.cli.start.web.earlier_data import move_own_pages, move_ready_page
from zyre.errors import StoreError
from zyre.web.digest import digest_of
from zyre.web.pages.results import home_folder

__all__ = ["UNSHOWN", "PageFolders", "as_store_error", "node_store", "paths_of", "subject_of"]

#: Options that name nothing that their page shows: the places of results and copies, and the inbox that a wall hides.
#: Changing them gives the page neither a new link nor another folder.
UNSHOWN: Final = ("out", "to", "cable", "inbox")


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
    """Locks the data folders of a site's pages until ``stack`` ends. ``site`` is the site's own data folder, ``link``
    names the purpose of its link, and ``is_direct`` says that it has no home page. Unless ``is_stored``, all pages use
    ``site``."""

    def __init__(self, stack: ExitStack, site: Path, link: str, is_stored: bool, is_direct: bool) -> None:
        self._stack, self._site, self._is_stored, self._is_direct = stack, site, is_stored, is_direct
        self._user = digest_of(site.parent.name, link).hex()

    def of_ready(self, name: str, options: Mapping[str, Any]) -> Path:
        """Return the folder of a ready page. Raises StoreError."""
        # A camera stores only the secret of its link. A door without a home page has other guests than one behind it.
        if not self._is_stored or name == "camera" or (name == "door" and self._is_direct):
            return self._site
        default = home_folder("Notes.md" if name == "notes" else name.title()).resolve()
        places = [str(path) for path in paths_of(options) if path != default]
        # The chat behind a home page has no option for its group, and other guests than 'zyre web chat'.
        group = options.get("group", "") if name == "chat" else ""
        with as_store_error():
            folder = self._lock(f"{name}-data", "\0".join([*places, group]))
            return folder if move_ready_page(self._site, name, folder, self._is_direct) else self._site

    def of_own(self, paths: Sequence[Path]) -> list[Path]:
        """Return the folder of each page of the user, which is also that of ``zyre web PATH``. Raises StoreError."""
        if self._is_stored and paths:
            with as_store_error():
                folders = {path: self._lock(path.resolve().stem, str(path.resolve())) for path in paths}
                if move_own_pages(self._site, folders, self._is_direct):
                    return [folders[path] for path in paths]
        return [self._site] * len(paths)

    def _lock(self, name: str, content: str) -> Path:
        (data := lock_folder(name, content, self._user, self._stack) / DATA).mkdir(exist_ok=True)
        return data


@contextmanager
def as_store_error() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise StoreError(f"the data of a page cannot be stored in {error.filename}: {error.strerror}") from None


def node_store(folders: Sequence[Path]) -> str | None:
    """Return the store for a node that serves the user's pages with these data folders. A node has only one store, so a
    folder is preferred if the node's services have stored data there. The order of the pages doesn't matter."""
    used = [folder for folder in folders if any(folder.glob("node.db.*/*"))]
    return str(min(used or folders) / "node.db") if folders else None
