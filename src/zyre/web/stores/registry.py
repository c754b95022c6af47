"""All stores of a site. Each is opened for the first page that wants it, and stays open for the others."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import Any, Final

from zyre.errors import UsageError
from zyre.node.base import BaseNode
from zyre.services.storage.file_names import file_name
from zyre.valid_names import check_group
from zyre.web.access.invitation import Invitation
from zyre.web.access.link_validity import Access, Grant, NotAdmitted
from zyre.web.edition import Edition
from zyre.web.files.shared_folder import SharedFolder
from zyre.web.limits import WebLimits
from zyre.web.stores.crowd_store import CrowdStore
from zyre.web.stores.file_list_store import FilesStore
from zyre.web.stores.log_store import LogStore
from zyre.web.stores.people_store import PeopleStore
from zyre.web.stores.state_store import StateStore
from zyre.web.stores.store import Store

__all__ = ["Stores", "state_file"]

#: Largest number of stores of a site. With a link to all groups, a page could otherwise open any number of them.
_MAX_STORES: Final = 1000
#: Seconds for which the records of event logs are kept if the site has a store: about a century.
_RECORD_RETENTION: Final = 100 * 366 * 86400.0


def state_file(folder: Path, group: str) -> Path:
    """Return the file in which a site keeps the shared state of a group."""
    return folder / f"{file_name(group)}.state"


class Stores:
    """The stores of a site. ``files`` is its shared folder, and ``folder`` is where it keeps shared states."""

    def __init__(
        self, node: BaseNode, access: Access, limits: WebLimits, files: SharedFolder | None, folder: Path | None
    ) -> None:
        self._node, self._access, self._limits, self._folder = node, access, limits, folder
        self.edition = Edition(folder)
        self.edition.start()
        self.files = {} if files is None else {"": files}
        """The shared folders, by the prefix of their page."""
        self.unstored: set[str] = set()
        """Groups with a state that is not kept in ``folder``."""
        self.folders: dict[str, Path] = {}
        """If a page has its own data folder, that folder for each of its groups."""
        self.guarded: set[str] = set()
        """Groups with a state in which guests with limited rights write only to maps and counters."""
        self._stores: dict[tuple[str, bool], Store] = {}

    def open(
        self,
        name: str,
        invitation: Invitation,
        prefix: str = "",
        grant: Grant | None = None,
        is_brief: bool = False,
        is_counted: bool = False,
    ) -> Store:
        """Return the store called ``name``: "files", or "state GROUP", "log GROUP" or "people GROUP". Raises
        UsageError, with a sentence for the user, if the link does not permit it.

        ``is_brief`` is explained at ``PeopleStore``. ``is_counted`` selects a ``CrowdStore``.
        """
        kind, _, group = name.partition(" ")
        if name != "files" and not invitation.permits(group):
            raise UsageError(f"This link does not include the group {group}. Serve the page with --group {group}.")
        is_reduced = is_brief if kind == "people" else is_counted
        limited = grant if name == "files" and grant is not None and self._opens_a_part(grant) else None
        place = (f"{name}{prefix} {limited}" if name == "files" else name, is_reduced)
        store = self._stores.get(place)
        if store is None or store.task.done():
            self._stores = {name: store for name, store in self._stores.items() if self._is_kept(store)}
            if len(self._stores) >= _MAX_STORES:
                raise UsageError(f"This site has {_MAX_STORES} states and logs, which is the limit.")
            store = self._stores[place] = self._make(name, kind, group, prefix, limited, is_reduced)
        return store

    def _opens_a_part(self, grant: Grant) -> bool:
        """Whether a link opens only some of the files of its page, and so needs a list of its own."""
        try:
            return grant.group in self._access.right(grant).copies
        except NotAdmitted:
            return True

    def _files_for(self, folder: SharedFolder, grant: Grant) -> list[dict[str, Any]]:
        try:
            return folder.files_for(self._access.right(grant))
        except NotAdmitted:
            return []

    def _is_kept(self, store: Store) -> bool:
        if isinstance(store, PeopleStore | FilesStore) and not store.followers:
            store.task.cancel()
            return False
        return not store.task.done()

    def _make(self, name: str, kind: str, group: str, prefix: str, limited: Grant | None, is_reduced: bool) -> Store:
        if name == "files":
            if prefix not in self.files:
                raise UsageError("This site shares no files. Serve the page with --files FOLDER.")
            folder = self.files[prefix]
            if limited is not None:
                return FilesStore(name, partial(self._files_for, folder, limited))
            store = FilesStore(name, folder.files)
            folder.on_upload = store.wake
            return store
        check_group(group)
        if kind == "state":
            make = CrowdStore if is_reduced else StateStore
            return make(name, self._node, group, self._limits, self._path(group), self.edition)
        if kind == "log":
            return LogStore(
                name, self._node, group, self._limits, None if self._folder is None else _RECORD_RETENTION, self.edition
            )
        if kind == "people":
            return PeopleStore(name, self._node, group, is_reduced)
        raise UsageError(f"There is no store {kind!r}.")

    def _path(self, group: str) -> Path | None:
        folder = self.folders.get(group, self._folder)
        return None if folder is None or group in self.unstored else state_file(folder, group)

    def restore(self, invitations: Iterable[Invitation]) -> None:
        """Open the states that an earlier run has stored, so that programs get them before any page has returned."""
        for invitation in invitations:
            for group in invitation.groups:
                if (path := self._path(group)) is not None and path.exists():
                    self.open(f"state {group}", invitation)

    def authors(self, but: str) -> list[str]:
        """Return the names of the guests that have written to a state, except for the one with this uuid."""
        states = [store for store in self._stores.values() if isinstance(store, StateStore)]
        return [name for state in states for uuid, name in state.authors.items() if uuid != but]

    def close(self) -> None:
        """Stop following the states and logs. They stay open on the node."""
        for store in self._stores.values():
            store.task.cancel()
        self._stores.clear()
