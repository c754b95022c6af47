"""An inbox for the photos of phones. Each guest gets a WebDAV account, with a subfolder that other guests cannot
read."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

from zyre.errors import InvalidConfig
from zyre.web.pages.inbox.accounts import Accounts
from zyre.web.pages.inbox.contents import Contents
from zyre.web.pages.inbox.dav import Dav
from zyre.web.pages.inbox.logins import Logins
from zyre.web.pages.inbox.overview import Overview
from zyre.web.pages.inbox.returning import Returning
from zyre.web.pages.results import make_home_folder
from zyre.web.site.page import Page
from zyre.web.site.page_trash import PageTrash

if TYPE_CHECKING:
    from zyre.web.pages.inbox.backup.copier import Copier

__all__ = ["start"]

#: Seconds between two updates of the status text for the home page and the terminal.
_STATUS_INTERVAL: Final = 1.0


def start(page: Page, folder: Path | None = None, to: str | None = None, cable: str | None = None) -> None:
    """Receive files in ``folder``, and back them up to ``to``, which is a folder or an rclone remote.

    If ``cable`` is given, the backup runs only over that interface, or over any wired one if ``cable`` is empty. Raises
    InvalidConfig, OSError.
    """
    page.keep_private()
    folder = (folder or make_home_folder("Inbox")).resolve()
    folder.mkdir(parents=True, exist_ok=True)
    accounts, contents = Accounts(page, folder), Contents(folder, is_copied=bool(to))
    copier = _copier(page, contents, to, cable) if to else None
    returning = Returning(accounts, folder)
    overview = Overview(page, contents, accounts, copier, returning)
    trash = PageTrash(folder)  # it never expires, because a mistake on a phone may go unnoticed for months
    page.mounts["dav"] = dav = Dav(contents, trash, Logins(accounts.logins), accounts.on_file)
    page.on_end(dav.close)
    page.call(accounts.recover)
    page.call(accounts.passwords)
    for call in (returning.account, returning.recognize, returning.ask_host, returning.answer):
        page.call(call)
    for view in (overview.overview, overview.preview, overview.original, overview.retry):
        page.call(view)
    page.every(_STATUS_INTERVAL, overview.refresh)
    page.status, page.obstacle = lambda: overview.status, overview.obstacle

    def on_link(url: str) -> None:
        returning.on_link(url)
        if page.surroundings.is_direct:
            accounts.show_account(url)
        if copier is not None:
            # Start only now, so that the copier's messages are printed below the QR code.
            copier.start()

    page.on_link = on_link


def _copier(page: Page, contents: Contents, to: str, cable: str | None) -> Copier:
    # Imported late, because most home pages run without a backup.
    from zyre.web.pages.inbox.backup.cable import Cable
    from zyre.web.pages.inbox.backup.copier import Copier

    if cable is not None and sys.platform != "linux":
        raise InvalidConfig("--cable works only on Linux; here, give --to only while the cable is connected")
    copier = Copier(contents, to, page.data, page.report, None if cable is None else Cable(cable))
    page.on_end(copier.close)
    return copier
