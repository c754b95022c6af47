"""Chooses the keys and the port of a site's links, so that open pages continue after a restart.

A site has one pair of *lasting* keys. Its link uses them if the command has ``--keep-link``, or if it cannot show
anything else than in its earlier runs. Otherwise the link gets keys of its own for each ``Purpose``, so the link to one
chat or vote does not open the next one.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple

from zyre.support.disk.busy_files import remove_file
from zyre.support.disk.checked_text import read_or_give_up, read_records, write_checked, write_records
from zyre.web.access.invitation import plain_key
from zyre.web.access.link_history import last_key
from zyre.web.access.new_links import new_key
from zyre.web.digest import digest_of

__all__ = ["HISTORY", "Purpose", "SiteLinks"]

HISTORY: Final = "zyre-history.secret"
_LASTING: Final = "zyre-links.secret"
_LASTING_TITLE: Final = "zyre links 1"
_PURPOSES: Final = "zyre-purposes.secret"
_PURPOSES_TITLE: Final = "zyre link purposes 1"
#: Number of links that a site remembers. The link that was unused for the longest time ends first.
_MAX_PURPOSES: Final = 100

_log = logging.getLogger("zyre")


class Purpose(NamedTuple):
    """What a link is for."""

    subject: str = ""
    """What the site shows, such as the group of a chat or the question of a vote."""
    rights: str = ""
    """What guests may do there. ``--new-link`` replaces the links of a subject for all rights."""
    seconds: float | None = None
    """The time after which the link expires."""

    @property
    def name(self) -> str:
        """A hash of the subject, a space, and a hash of the rest."""
        rest = digest_of(self.rights, str(self.seconds is None))
        return f"{digest_of(self.subject).hex()[:16]} {rest.hex()[:16]}"


class _Link(NamedTuple):
    """The stored link of one purpose."""

    keys: tuple[str, ...] = ()
    """The keys for guests and for the host. Empty if the purpose always has the lasting keys."""
    until: float | None = None
    """The time after which a start makes a new link."""
    port: int = 0
    is_running: bool = False

    @property
    def has_ended(self) -> bool:
        return self.until is not None and time.time() >= self.until


class SiteLinks:
    """The links of the site that has locked ``folder``. Without a folder, the keys are new and not stored.

    ``keep_link`` is True for ``--keep-link``, and False for ``--new-link``. The stored keys are also replaced if the
    user has chosen a ``key`` that differs from the one of the last run, so that the old links don't become valid again
    in a later run without ``--key``, and if another site has ``revoked`` them. Raises OSError.
    """

    def __init__(
        self, folder: Path | None, purpose: Purpose, keep_link: bool | None, key: str | None, revoked: bool = False
    ) -> None:
        self._folder, self._name = folder, purpose.name
        self._deadline = None if purpose.seconds is None else time.time() + purpose.seconds
        self.lasting, self._links = ((), {}) if folder is None else _read(folder)
        self.replaced: tuple[str, ...] = ()
        """The keys that this start has revoked."""
        stored_lasting, last = self.lasting, self._links.pop(self._name, _Link())
        self.port, self.has_crashed = last.port, last.is_running

        is_new = keep_link is False
        if key is not None and folder is not None and (former := last_key(folder / HISTORY)) is not None:
            # Use the last run's spelling of the key, because pages store their data under it.
            key = former if plain_key(former) == plain_key(key) else key
            is_new |= key != former
        self.is_new = is_new
        """Whether the host has asked for a new link, with ``--new-link`` or another key."""
        is_new |= revoked
        is_kept, is_plain = bool(keep_link) or key is not None, purpose == Purpose()
        self.is_timed = purpose.seconds is not None and not is_kept
        if is_new:
            self._revoke_subject(last)
        elif last.has_ended and is_plain and not is_kept:
            self.replaced, self.lasting = self.lasting, ()
        if is_new or last.has_ended:
            last = _Link(port=last.port)

        if is_kept or is_plain:
            keys = self.lasting = self.lasting or last.keys or (new_key(), new_key())
        else:
            keys = last.keys or (new_key(), new_key())
        self.guest_key, self.host_key = keys[0] if key is None else key, keys[1]
        own = () if is_plain else last.keys or (keys if key is None else ())
        self._links[self._name] = last._replace(keys=own, until=self._deadline or last.until)
        self._save_start(self.lasting != stored_lasting, is_needed=is_new or own != last.keys)

    @property
    def valid_keys(self) -> set[str]:
        """The keys that this run uses, or that a later start can use again."""
        keys = (key for link in self._links.values() if not link.has_ended for key in link.keys)
        return {*map(plain_key, (self.guest_key, *self.lasting, *keys))}

    def end_at(self, until: float | None) -> None:
        """Let a start after this time make a new link. With None, the link lasts."""
        self._update(until=min((one for one in (until, self._deadline) if one is not None), default=None))

    @contextmanager
    def running(self, port: int) -> Iterator[None]:
        """Record that the site serves at ``port`` during a ``with`` block."""
        self._update(port=port, is_running=True)
        try:
            yield
        finally:
            self._update(is_running=False)

    def _revoke_subject(self, last: _Link) -> None:
        subject = self._name.split()[0]
        ended = [name for name, link in self._links.items() if name.startswith(subject) or link.keys == self.lasting]
        self.replaced = (*self.lasting, *last.keys, *(key for name in ended for key in self._links.pop(name).keys))
        self.lasting = ()

    def _save_start(self, is_lasting_new: bool, is_needed: bool) -> None:
        """Store the keys. Unless they have changed, the site also starts on a full disk."""
        if self._folder is None:
            return
        if is_lasting_new and self.lasting:
            write_checked(self._folder / _LASTING, _LASTING_TITLE, " ".join(self.lasting))
        elif is_lasting_new:
            remove_file(self._folder / _LASTING)
        try:
            self._write()
        except OSError:
            if is_needed:
                raise

    def _update(self, **changes: Any) -> None:
        if (link := self._links[self._name]._replace(**changes)) != self._links[self._name]:
            self._links[self._name] = link
            try:
                self._write()
            except OSError as error:
                _log.warning("%s cannot be written (%s): a restart may change the link", self._folder, error.strerror)

    def _write(self) -> None:
        if self._folder is not None:
            newest = list(self._links.items())[-_MAX_PURPOSES:]
            write_records(self._folder / _PURPOSES, _PURPOSES_TITLE, {name: link._asdict() for name, link in newest})


def _read(folder: Path) -> tuple[tuple[str, ...], dict[str, _Link]]:
    """Return the lasting keys, and the link of each purpose. Raises OSError."""
    loss, remedy = "the site has new links, and printed codes are no longer valid", "Give the new code to your guests"
    lasting = read_or_give_up(folder / _LASTING, _LASTING_TITLE, loss=loss, remedy=remedy) or ""
    records = read_records(folder / _PURPOSES, _PURPOSES_TITLE, loss="the site may have a new link", remedy=remedy)
    links = {name: _Link(**record | {"keys": tuple(record["keys"])}) for name, record in (records or {}).items()}
    return tuple(lasting.split()), links
