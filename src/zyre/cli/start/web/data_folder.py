"""The folder in which ``zyre web`` keeps the data of a site, so that a restart loses nothing.

FOLDER/zyre-links.secret      the lasting keys of the links for guests and for the host
FOLDER/zyre-purposes.secret   the keys and the port of the link to each chat, vote and so on
FOLDER/zyre-history.secret    the links of earlier starts
FOLDER/zyre-lineage.secret    a record of the starts with --fresh, which keeps older data on other computers apart
FOLDER/zyre-groups            the groups that a user's page has had as its default
FOLDER/zyre-data/             the store of the node with its event logs, and one file for each shared state;
                              NAME.page/ has the data of a page's program, and site.edition is used by --fresh

The data of most ready pages is in a further folder of this kind; see ``page_folders``.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from hashlib import blake2b
from itertools import chain, count, takewhile
from pathlib import Path
from typing import Final, NamedTuple

from zyre.cli.common.terminal import warn
from zyre.cli.start.web.site_links import HISTORY, Purpose, SiteLinks
from zyre.errors import StoreError
from zyre.support.disk.filelock import lock
from zyre.support.disk.syncing import write_file
from zyre.support.disk.textfiles import home_advice, user_path
from zyre.web.edition import Edition
from zyre.web.site.page_trash import PageTrash
from zyre.web.stores.lineage import Claim, read_claim, write_claim

__all__ = ["DATA", "SiteStore", "lock_folder", "open_site_store"]

DATA: Final = "zyre-data"
_HOME: Final = "~/.zyre-pages"
_LINEAGE: Final = "zyre-lineage.secret"
#: The file that names the last user of a folder. It is only a hint, so it needs no checksum.
_LAST_USER: Final = ".last-user"
#: If this empty file exists, the next start of a home page makes a new link.
_REVOKED: Final = ".revoked"


class SiteStore(NamedTuple):
    """The data folder and the links of a site. ``data`` is None if no folder can be written."""

    data: Path | None
    links: SiteLinks
    claim: Claim = Claim()

    @property
    def lineage(self) -> Path | None:
        """The file that records the site's starts with ``--fresh``; see ``Lineage``."""
        return self.data and self.data.with_name(_LINEAGE)

    @property
    def history(self) -> Path | None:
        """The file that records the links of earlier runs; see ``links_in_use``."""
        return self.data and self.data.with_name(HISTORY)

    @property
    def rounds(self) -> Path | None:
        """The folder for the answers to votes and talks. It lies outside the site's own folder, because other options
        can select another one."""
        return self.data and self.data.parent.with_name(".rounds")


@contextmanager
def open_site_store(
    name: str,
    content: str,
    given: str | None,
    is_fresh: bool = False,
    keep_link: bool | None = None,
    key: str | None = None,
    purpose: Purpose = Purpose(),  # noqa: B008, it is immutable
    is_home: bool = False,
) -> Iterator[SiteStore]:
    """Lock and open the data folder of a site during a ``with`` block. Raises StoreError.

    The folder is ``given``, or else a default that is derived from the site's ``name`` and from ``content``, the paths
    that it serves. ``is_fresh`` moves the site's data to the trash, but keeps the keys of its links. The other
    arguments are those of ``SiteLinks``.

    Home pages with different options share the data of their pages, such as the chat. So if ``is_home``, a new link
    also replaces the links of the other home pages.
    """
    with ExitStack() as stack:
        try:
            if given is None:
                folder = lock_folder(name, content, purpose.name, stack)
                if keep_link is False and folder != next(_numbered(name, content)):
                    warn("zyre: if this site runs here already, that link stays valid. End it first.")
            else:
                folder = _lock(Path(given), stack)
            data = folder / DATA
            claim = read_claim(folder / _LINEAGE)._replace(has_data=_has_data(data))
            with suppress(OSError):  # the next start tries again
                PageTrash(folder).expire()
            if is_fresh:
                _empty(data)
                write_claim(folder / _LINEAGE, claim := claim.renewed())
            revoked = is_home and (folder / _REVOKED).exists()
            store = SiteStore(data, SiteLinks(folder, purpose, keep_link, key, revoked), claim)
            if revoked:
                (folder / _REVOKED).unlink()
            if is_home and store.links.is_new:
                _revoke_stopped_sites(name)
        except BlockingIOError:
            raise StoreError(f"the store {given} is in use by another 'zyre web'") from None
        except OSError as error:
            if given is not None:
                raise StoreError(f"the store {given} cannot be used: {error.strerror}") from None
            problem = f"{_HOME} cannot be used ({error.strerror}), so the shared state is not stored"
            warn(f"zyre: {problem}{home_advice(error)}")
            store = SiteStore(
                None, SiteLinks(None, purpose, keep_link, key), Claim().renewed() if is_fresh else Claim()
            )
        yield store


def _revoke_stopped_sites(name: str) -> None:
    """A site that is running has page folders of its own, and keeps its link."""
    for history in Path(user_path(_HOME)).glob(f"{name}-*/{HISTORY}"):
        with suppress(BlockingIOError), ExitStack() as stack:
            write_file(_lock(history.parent, stack) / _REVOKED, b"")


def _has_data(data: Path) -> bool:
    return any(data.glob("*.state")) or any(data.glob("*.eventlogs/*"))


def _empty(data: Path) -> None:
    edition = Edition(data)
    if data.exists():
        PageTrash(data.parent).remove(*[path for path in data.rglob("*") if path.is_file()], by="--fresh")
        shutil.rmtree(data)
    edition.renew()


def lock_folder(name: str, content: str, user: str, stack: ExitStack) -> Path:
    """Lock and return the default folder for ``name`` and ``content``. Raises OSError.

    If another server holds the folder, the same name is tried with -2, -3 and so on. A folder that ``user`` has had
    last comes first, so servers that ran side by side can restart in any order.
    """
    own = [one for one in takewhile(Path.exists, _numbered(name, content)) if _last_user(one) == user]
    for folder in chain(own, _numbered(name, content)):
        with suppress(BlockingIOError):
            _lock(folder, stack)
            if folder not in own:
                with suppress(OSError):
                    (folder / _LAST_USER).write_text(user, "utf-8")
            return folder
    raise AssertionError("the numbers have no end")


def _numbered(name: str, content: str) -> Iterator[Path]:
    name = f"{name[:30]}-{blake2b(os.fsencode(content), digest_size=4).hexdigest()}"
    return (Path(user_path(_HOME), name if number == 1 else f"{name}-{number}") for number in count(1))


def _last_user(folder: Path) -> str:
    try:
        return (folder / _LAST_USER).read_text("utf-8", "replace")
    except OSError:
        return ""


def _lock(folder: Path, stack: ExitStack) -> Path:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    lock(stack.enter_context((folder / ".lock").open("ab")).fileno())
    return folder
