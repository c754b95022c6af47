"""The folder in which ``zyre web`` keeps the data of a site, so that a restart loses nothing.

FOLDER/zyre-links.secret     the keys of the links for guests and for the host
FOLDER/zyre-history.secret   the links of earlier starts
FOLDER/zyre-lineage.secret   a record of the starts with --fresh, which keeps older data on other computers apart
FOLDER/zyre-data/            the store of the node with its event logs, and one file for each shared state;
                             NAME.page/ has the data of a page's program, and site.edition is used by --fresh
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from hashlib import blake2b
from itertools import count
from pathlib import Path
from typing import Final, NamedTuple

from zyre.cli.common.terminal import warn
from zyre.errors import StoreError
from zyre.support.disk.checked_text import read_or_give_up, write_checked
from zyre.support.disk.filelock import lock
from zyre.support.disk.textfiles import home_advice, user_path
from zyre.web.access.invitation import plain_key
from zyre.web.access.link_history import last_key
from zyre.web.access.new_links import new_key
from zyre.web.edition import Edition
from zyre.web.stores.lineage import Claim, read_claim, write_claim

__all__ = ["SiteStore", "open_site_store"]

_HOME: Final = "~/.zyre-pages"
_HISTORY: Final = "zyre-history.secret"
_LINEAGE: Final = "zyre-lineage.secret"
_TITLE: Final = "zyre links 1"


class SiteStore(NamedTuple):
    """The data folder and the link keys of a site. ``data`` is None if no folder can be written."""

    data: Path | None
    guest_key: str
    host_key: str
    replaced: tuple[str, ...] = ()
    """The link keys of the previous run, if this run has replaced them by new ones."""
    claim: Claim = Claim()
    chosen_key: str | None = None
    """The key that the user has chosen. If the last run's key looks the same, it is that one, because pages store their
    data under it.
    """

    @property
    def lineage(self) -> Path | None:
        """The file that records the site's starts with ``--fresh``; see ``Lineage``."""
        return self.data and self.data.with_name(_LINEAGE)

    @property
    def history(self) -> Path | None:
        """The file that records the links of earlier runs; see ``links_in_use``."""
        return self.data and self.data.with_name(_HISTORY)

    @property
    def rounds(self) -> Path | None:
        """The folder for the answers to votes and talks.

        It lies outside the site's own folder, because a site that runs twice on one computer gets its folder by the
        order in which the servers start.
        """
        return self.data and self.data.parent.with_name(".rounds")


@contextmanager
def open_site_store(
    name: str,
    content: str,
    given: str | None,
    is_fresh: bool = False,
    has_new_keys: bool = False,
    key: str | None = None,
) -> Iterator[SiteStore]:
    """Lock and open the data folder of a site during a ``with`` block. Raises StoreError.

    The folder is ``given``, or else a default that is derived from the site's ``name`` and from ``content``, the paths
    that it serves. ``is_fresh`` deletes the site's data, but keeps the keys of its links.

    ``has_new_keys`` replaces the stored keys. They are also replaced if the user has chosen a ``key`` that differs from
    the one of the last run, so that the old links don't become valid again in a later run without ``--key``.
    """
    with ExitStack() as stack:
        try:
            folder = _lock_default(name, content, stack, has_new_keys) if given is None else _lock(Path(given), stack)
            data = folder / "zyre-data"
            claim = read_claim(folder / _LINEAGE)._replace(has_data=_has_data(data))
            if is_fresh:
                _empty(data)
                write_claim(folder / _LINEAGE, claim := claim.renewed())
            if key is not None and (last := last_key(folder / _HISTORY)) is not None:
                key = last if plain_key(last) == plain_key(key) else key
                has_new_keys |= key != last
            store = SiteStore(data, *_keys(folder / "zyre-links.secret", has_new_keys), claim, key)
        except BlockingIOError:
            raise StoreError(f"the store {given} is in use by another 'zyre web'") from None
        except OSError as error:
            if given is not None:
                raise StoreError(f"the store {given} cannot be used: {error.strerror}") from None
            problem = f"{_HOME} cannot be used ({error.strerror}), so the shared state is not stored"
            warn(f"zyre: {problem}{home_advice(error)}")
            store = SiteStore(None, new_key(), new_key(), (), Claim().renewed() if is_fresh else Claim(), key)
        yield store


def _has_data(data: Path) -> bool:
    return any(data.glob("*.state")) or any(data.glob("*.eventlogs/*"))


def _empty(data: Path) -> None:
    edition = Edition(data)
    if data.exists():
        shutil.rmtree(data)
    edition.renew()


def _lock_default(name: str, content: str, stack: ExitStack, has_new_keys: bool) -> Path:
    """Lock and return the default data folder of a site. If another server of the same site holds it, try the same name
    with -2, -3 and so on."""
    name = f"{name[:30]}-{blake2b(os.fsencode(content), digest_size=4).hexdigest()}"
    for number in count(1):
        with suppress(BlockingIOError):
            return _lock(Path(user_path(_HOME), name if number == 1 else f"{name}-{number}"), stack)
        if has_new_keys and number == 1:
            warn("zyre: this site runs here already, and its link stays valid. End it first.")
    raise AssertionError("the numbers have no end")


def _lock(folder: Path, stack: ExitStack) -> Path:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    lock(stack.enter_context((folder / ".lock").open("ab")).fileno())
    return folder


def _keys(path: Path, are_new: bool) -> tuple[str, str, tuple[str, ...]]:
    """Return the guest key, the host key, and the old keys that these replace. Raises OSError.

    The keys stored in ``path`` are reused, unless there are none or ``are_new`` is true.
    """
    loss = "the site has new links, and printed codes are no longer valid"
    stored = (read_or_give_up(path, _TITLE, loss=loss, remedy="Give the new code to your guests") or "").split()
    if stored and not are_new:
        return stored[0], stored[1], ()
    guest, host = new_key(), new_key()
    write_checked(path, _TITLE, f"{guest} {host}")
    return guest, host, tuple(stored)
