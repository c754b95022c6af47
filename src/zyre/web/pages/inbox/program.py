"""An inbox for the backup apps of phones. Each guest gets an account, with a subfolder that only it can read."""

from __future__ import annotations

from pathlib import Path

from zyre.web.pages.inbox.accounts import Accounts
from zyre.web.pages.inbox.dav import Dav
from zyre.web.pages.results import home_folder
from zyre.web.site.page import Page

__all__ = ["start"]


def start(page: Page, folder: Path | None = None) -> None:
    """Receive files in ``folder``. Raises OSError."""
    page.keep_private()
    folder = (folder or home_folder("Inbox")).resolve()
    folder.mkdir(parents=True, exist_ok=True)
    accounts = Accounts(page, folder)
    page.mounts["dav"] = dav = Dav(folder, accounts.folder_of, accounts.on_file)
    page.on_end(dav.close)
    page.call(accounts.account)
    page.status = accounts.status
    if page.surroundings.is_direct:
        page.on_link = accounts.show_account
