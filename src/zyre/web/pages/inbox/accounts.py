"""The users, passwords and folders of an inbox."""

from __future__ import annotations

import hmac
import re
import threading
import unicodedata
from collections import Counter
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any, Final

from zyre.support.disk.checked_text import read_records, write_records
from zyre.support.folders.names import composed, is_system_file
from zyre.support.folders.walk import Walk
from zyre.web.access.new_links import new_key
from zyre.web.pages.inbox.logins import Login
from zyre.web.site.page import Caller, Page, Refusal

__all__ = ["HOST", "Accounts", "folder_for", "require_host"]

#: The account of the host, which has the whole folder.
HOST: Final = "zyre"
_TITLE: Final = "zyre inbox 1"
#: Characters of a password. It is typed once, and can be tried from the whole network.
_PASSWORD: Final = 12
_MOST_ACCOUNTS: Final = 1000
#: Characters in the name of a folder. Each may take 4 of the 255 bytes that disks allow.
_LONGEST_FOLDER: Final = 60


def folder_for(name: str) -> str:
    """Return a person's name as that of a folder, or an empty text if nothing of it is usable."""
    folder = re.sub(r"[^\w -]", "", composed(name))[:_LONGEST_FOLDER].strip(" -")
    return "" if is_system_file(folder) else folder


def require_host(guest: Caller) -> None:
    """Raise Refusal for any other guest."""
    if not guest.is_host:
        raise Refusal("Only the host can do this.", code="only-host")


class Accounts:
    """The accounts, by the uuid of their guest. Each has a user, a password, a folder, and the key of the link with
    which it was made. The password of a guest is valid only as long as the site has this link.
    Earlier accounts of a guest are under "UUID FOLDER"."""

    def __init__(self, page: Page, folder: Path) -> None:
        self._page, self._folder, self._path = page, folder, page.data / "accounts.secret"
        self._guard = threading.Lock()
        self._arrived: Counter[Path] = Counter()
        loss = "the passwords of the other accounts are no longer valid, but their files stay"
        remedy = "Their phones get new accounts on the page of the inbox"
        self._accounts: dict[str, dict[str, str]] = read_records(self._path, _TITLE, loss=loss, remedy=remedy) or {}
        self._key, former = page.surroundings.key, page.surroundings.former_key
        if not all("link" in one for one in self._accounts.values()):  # of an earlier version
            link = self._key if former is None else former
            self._accounts = {uuid: {"link": link} | one for uuid, one in self._accounts.items()}
            write_records(self._path, _TITLE, self._accounts)
        if HOST not in self._accounts:
            self._add(HOST, HOST, "")

    def _add(self, uuid: str, user: str, folder: str) -> None:
        account = {"user": user, "password": new_key(_PASSWORD), "folder": folder, "link": self._key}
        self._store({uuid: account})

    def _store(self, changes: dict[str, dict[str, str]]) -> None:
        accounts = self._accounts | changes
        write_records(self._path, _TITLE, accounts)
        self._accounts = accounts

    def _check_room(self) -> None:
        if len(self._accounts) >= _MOST_ACCOUNTS:
            raise Refusal("This inbox has no room for another phone.", code="inbox-full")

    def account(self, guest: Caller, name: str | None = None) -> dict[str, Any]:
        """Return the account of a guest, and the number of files that have arrived in it since the start. The folder of
        a new account is called ``name``, by default like the guest."""
        with self._guard:
            if guest.uuid not in self._accounts:
                self._check_room()
                wish = folder_for(guest.name if name is None else name) or "Phone"
                walk = Walk(self._folder, is_deep=False)
                taken = {name.casefold() for name in (*dict(walk), *walk.left_out)}
                taken |= {one["folder"].casefold() for one in self._accounts.values()}
                names = (f"{wish} {number}" if number > 1 else wish for number in count(1))
                user = re.sub(r"[^a-z]", "", wish.lower())[:12] or "phone"
                self._add(guest.uuid, user, next(name for name in names if name.casefold() not in taken))
            elif (former := self._accounts[guest.uuid])["link"] != self._key:
                self._add(guest.uuid, former["user"], former["folder"])
            own = {field: self._accounts[guest.uuid][field] for field in ("user", "password", "folder")}
            return {**own, "arrived": self._arrived[self._folder / own["folder"]]}

    def note(self, guest: Caller, signs: dict[str, str]) -> None:
        """Add fields to the account of a guest."""
        with self._guard, suppress(OSError):  # the inbox may be on another disk, which still has room
            if (account := self._accounts[guest.uuid] | signs) != self._accounts[guest.uuid]:
                self._store({guest.uuid: account})

    def of_guests(self) -> list[dict[str, str]]:
        """Return the accounts of all guests, also those of earlier links."""
        return [one for uuid, one in self._accounts.items() if uuid != HOST]

    def recover(self, guest: Caller, password: str) -> None:
        """Give a guest the folder with this password."""
        typed = unicodedata.normalize("NFKC", password).lower()
        given = "".join(str(unicodedata.decimal(char, char)) for char in typed if char.isalnum()).encode()
        valid = (one for one in self.of_guests() if one["link"] == self._key)
        wanted = next((one for one in valid if hmac.compare_digest(given, one["password"].encode())), None)
        if wanted is None:
            raise Refusal("No folder has this password.", code="wrong-password")
        self.grant(guest.uuid, wanted["folder"])

    def grant(self, uuid: str, folder: str) -> None:
        """Give a guest the folder of another account. It still sees its former one, and apps keep their accounts."""
        with self._guard:
            former = self._accounts.get(uuid)
            if f"{uuid} {folder}" in self._accounts or (former and former["folder"] == folder):
                return
            self._check_room()
            owners = (one for one in self.of_guests() if one["folder"] == folder)
            wanted = max(owners, key=lambda one: one["link"] == self._key)
            kept = {f"{uuid} {former['folder']}": former} if former else {}
            self._store(kept | {uuid: {field: wanted[field] for field in ("user", "password", "folder", "link")}})

    def passwords(self, guest: Caller) -> dict[str, str]:
        """Return a valid password for each folder, which the host passes on to a returning guest."""
        require_host(guest)
        with self._guard:
            uuids = {one["folder"]: uuid for uuid, one in self._accounts.items() if uuid != HOST}
            for folder, uuid in uuids.items():
                if self._accounts[uuid]["link"] != self._key:
                    self._add(uuid, self._accounts[uuid]["user"], folder)
            return {folder: self._accounts[uuid]["password"] for folder, uuid in sorted(uuids.items())}

    def folders_of(self, guest: Caller) -> frozenset[str]:
        """Return the names of all folders that a guest sees."""
        return frozenset(one["folder"] for key, one in self._accounts.items() if key.partition(" ")[0] == guest.uuid)

    def folder_name(self, guest: Caller) -> str:
        """Return the name of a guest's folder, or an empty text if it has no account yet."""
        return self._accounts.get(guest.uuid, {}).get("folder", "")

    def logins(self) -> list[Login]:
        """Return the valid accounts."""
        valid = (one for uuid, one in self._accounts.items() if uuid == HOST or one["link"] == self._key)
        return [Login(one["user"], one["password"], self._folder / one["folder"]) for one in valid]

    def on_file(self, folder: Path) -> None:
        """Count a file."""
        with self._guard:
            self._arrived[folder] += 1
            self._page.state["arrived"] = self._arrived.total()

    def show_account(self, url: str) -> None:
        """Print the account of the host."""
        address, password = f"{url.partition('#')[0]}dav/", self._accounts[HOST]["password"]
        sentence = f"WebDAV: {address}  user {HOST}  password {password}"
        self._page.report("webdav", sentence, url=address, user=HOST, password=password)
