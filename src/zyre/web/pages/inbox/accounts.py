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
#: Length of a password in characters. It can be long, because a user types it only once, and it must be, because any
#: device in the network can try to guess it.
_PASSWORD_CHARS: Final = 12
_MAX_ACCOUNTS: Final = 1000
#: Maximum length of a folder's name in characters. A character takes up to 4 bytes, and file systems allow 255 bytes.
_MAX_FOLDER_CHARS: Final = 60
#: Number of other links for which an account keeps its passwords. Each run with ``--for`` can add one.
_MAX_OTHER_LINKS: Final = 100

type _Account = dict[str, Any]


def folder_for(name: str) -> str:
    """Turn a person's name into a safe folder name. Returns "" if no usable characters remain."""
    folder = re.sub(r"[^\w -]", "", composed(name))[:_MAX_FOLDER_CHARS].strip(" -")
    return "" if is_system_file(folder) else folder


def _for_link(account: _Account, key: str, is_link_new: bool) -> _Account:
    """Return an account with its password for the link ``key``. The passwords for other links are kept in case these
    links return, unless the host has asked for a new link."""
    passwords = account.get("other links", {}) | {account["link"]: account["password"]}
    password = passwords.pop(key, None) or new_key(_PASSWORD_CHARS)
    others = {} if is_link_new else dict(list(passwords.items())[-_MAX_OTHER_LINKS:])
    own = {field: value for field, value in account.items() if field != "other links"}
    return own | {"password": password, "link": key} | ({"other links": others} if others else {})


def require_host(guest: Caller) -> None:
    """Raise Refusal unless the guest is the host."""
    if not guest.is_host:
        raise Refusal("Only the host can do this.", code="only-host")


class Accounts:
    """The WebDAV accounts of an inbox, keyed by the uuid of their guest.

    Each account has a user name, a folder, and a password for each link with which the inbox has run. Only the
    passwords for the present link are valid. If a guest is given another folder, its former account stays under the key
    "UUID FOLDER".
    """

    def __init__(self, page: Page, folder: Path) -> None:
        self._page, self._folder, self._path = page, folder, page.data / "accounts.secret"
        self._guard = threading.Lock()
        self._arrived: Counter[Path] = Counter()
        loss = "the passwords of the other accounts are no longer valid, but their files stay"
        remedy = "Their phones get new accounts on the page of the inbox"
        self._accounts: dict[str, _Account] = read_records(self._path, _TITLE, loss=loss, remedy=remedy) or {}
        self._key, former = page.surroundings.key, page.surroundings.former_key
        # The accounts that version 0.3 has stored name no link.
        link = self._key if former is None else former
        is_new = page.surroundings.is_link_new
        renewed = {uuid: _for_link({"link": link} | one, self._key, is_new) for uuid, one in self._accounts.items()}
        if renewed != self._accounts:
            self._store(renewed)
        if is_new or HOST not in self._accounts:  # the host's link is new, even if --key has kept that of the guests
            self._add(HOST, HOST, "")

    def _add(self, uuid: str, user: str, folder: str) -> None:
        self._store({uuid: {"user": user, "password": new_key(_PASSWORD_CHARS), "folder": folder, "link": self._key}})

    def _store(self, changes: dict[str, _Account]) -> None:
        accounts = self._accounts | changes
        write_records(self._path, _TITLE, accounts)
        self._accounts = accounts

    def _check_capacity(self) -> None:
        if len(self._accounts) >= _MAX_ACCOUNTS:
            raise Refusal("This inbox has no room for another phone.", code="inbox-full")

    def account(self, guest: Caller, name: str | None = None) -> dict[str, Any]:
        """Return the account of a guest, creating it if needed, with the number of files that it has received in this
        run. The folder of a new account is named after ``name``, or by default after the guest."""
        with self._guard:
            if guest.uuid not in self._accounts:
                self._check_capacity()
                preferred = folder_for(guest.name if name is None else name) or "Phone"
                walk = Walk(self._folder, is_deep=False)
                taken = {name.casefold() for name in (*dict(walk), *walk.left_out)}
                taken |= {one["folder"].casefold() for one in self._accounts.values()}
                names = (f"{preferred} {number}" if number > 1 else preferred for number in count(1))
                user = re.sub(r"[^a-z]", "", preferred.lower())[:12] or "phone"
                self._add(guest.uuid, user, next(name for name in names if name.casefold() not in taken))
            own = {field: self._accounts[guest.uuid][field] for field in ("user", "password", "folder")}
            return {**own, "arrived": self._arrived[self._folder / own["folder"]]}

    def note(self, guest: Caller, signs: dict[str, str]) -> None:
        """Store ``signs``, the details by which a returning phone is recognized, in the account of a guest."""
        # Ignore a failed write. Even if the disk with the accounts is full, the inbox may be on another disk, and still
        # work.
        with self._guard, suppress(OSError):
            if (account := self._accounts[guest.uuid] | signs) != self._accounts[guest.uuid]:
                self._store({guest.uuid: account})

    def of_guests(self) -> list[_Account]:
        """Return the accounts of all guests."""
        return [one for uuid, one in self._accounts.items() if uuid != HOST]

    def recover(self, guest: Caller, password: str) -> None:
        """Give a guest the folder with this password."""
        typed = unicodedata.normalize("NFKC", password).lower()
        given = "".join(str(unicodedata.decimal(char, char)) for char in typed if char.isalnum()).encode()
        wanted = next((one for one in self.of_guests() if hmac.compare_digest(given, one["password"].encode())), None)
        if wanted is None:
            raise Refusal("No folder has this password.", code="wrong-password")
        self.grant(guest.uuid, wanted["folder"])

    def grant(self, uuid: str, folder: str) -> None:
        """Switch a guest to the existing ``folder``. The guest can still see its former folder, and the passwords that
        backup apps have stored stay valid."""
        with self._guard:
            former = self._accounts.get(uuid)
            if f"{uuid} {folder}" in self._accounts or (former and former["folder"] == folder):
                return
            self._check_capacity()
            wanted = next(one for one in self.of_guests() if one["folder"] == folder)
            kept = {f"{uuid} {former['folder']}": former} if former else {}
            self._store(kept | {uuid: {field: wanted[field] for field in ("user", "password", "folder", "link")}})

    def passwords(self, guest: Caller) -> dict[str, str]:
        """Return a valid password for each folder, so that the host can give it to a returning guest. Only the host may
        call this."""
        require_host(guest)
        return dict(sorted((one["folder"], one["password"]) for one in self.of_guests()))

    def folders_of(self, guest: Caller) -> frozenset[str]:
        """Return the names of all folders that a guest sees."""
        return frozenset(one["folder"] for key, one in self._accounts.items() if key.partition(" ")[0] == guest.uuid)

    def folder_name(self, guest: Caller) -> str:
        """Return the name of a guest's folder, or an empty text if it has no account yet."""
        return str(self._accounts.get(guest.uuid, {}).get("folder", ""))

    def logins(self) -> list[Login]:
        """Return all accounts."""
        return [Login(one["user"], one["password"], self._folder / one["folder"]) for one in self._accounts.values()]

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
