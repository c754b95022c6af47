"""Reports to each phone which of its files have arrived, and which are safe, meaning that they have a verified
backup."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import quote, unquote_to_bytes

from starlette.responses import Response

from zyre.support.folders.changes import State
from zyre.support.folders.names import readable
from zyre.support.plain_text import counted
from zyre.web.files.media.previews import FILMS, PICTURES, Previews
from zyre.web.pages.inbox.accounts import Accounts
from zyre.web.pages.inbox.contents import Contents
from zyre.web.pages.inbox.returning import Returning
from zyre.web.pages.preview_call import preview_answer
from zyre.web.site.page import Caller, Obstacle, Page, Refusal

if TYPE_CHECKING:
    from zyre.web.pages.inbox.backup.copier import Copier

__all__ = ["Overview"]

#: Number of files in one response. They fill a few screens, and the page requests more when it needs them.
_FILES_PER_RESPONSE: Final = 60
_PHOTOS: Final = (*PICTURES, ".dng", ".cr2", ".cr3", ".nef", ".arw", ".orf", ".raf", ".rw2")
#: The backup states of a file, in the order in which the page lists them. If the inbox has no backup target, every file
#: is "here". A "renamed" file has a verified copy, but not under its own name.
_STANDINGS: Final = ("failed", "waiting", "renamed", "safe", "here")
_COPIED: Final = ("renamed", "safe")
_CANNOT_STORE: Final = "The computer cannot store files."
_NOT_SEPARATE: Final = "No separate disk was found for the copies. Keep your photos on the phone."


class _File(NamedTuple):
    name: str
    state: State
    standing: str
    cause: str = ""
    copy_name: str = ""


class _View(NamedTuple):
    """The files that a guest sees, in the order of the page."""

    files: list[_File]
    safe: int
    summary: str
    amounts: dict[str, int]


def _kind_of(name: str) -> str:
    name = name.lower()
    return "photo" if name.endswith(_PHOTOS) else "video" if name.endswith(FILMS) else "file"


def _count(names: Iterable[str]) -> dict[str, int]:
    kinds = Counter(map(_kind_of, names))
    return {kind: kinds[kind] for kind in ("photo", "video", "file") if kinds[kind]}


def _words(amounts: dict[str, int]) -> str:
    """Return words such as "19 photos and 2 videos"."""
    *first, last = (counted(number, kind) for kind, number in amounts.items())
    return f"{', '.join(first)} and {last}" if first else last


def _shown(name: str, guest: Caller) -> str:
    return readable(name if guest.is_host else name.partition("/")[2])


def _where(copier: Copier) -> str:
    name = copier.target.folder_name
    return f"in the folder \u201c{name}\u201d" if name else "in the cloud"


class Overview:
    """The calls of the page. A guest sees the folder of its account, and the host sees all."""

    def __init__(
        self,
        page: Page,
        contents: Contents,
        accounts: Accounts,
        copier: Copier | None,
        returning: Returning,
    ) -> None:
        self._page, self._contents, self._accounts, self._copier = page, contents, accounts, copier
        self._returning = returning
        self._views: dict[frozenset[str] | None, tuple[tuple[int, int], _View]] = {}
        self.status = ""
        """The summary of the whole inbox, as of the last ``refresh``."""

    def overview(self, guest: Caller, start: int = 0) -> dict[str, Any]:
        """Return the summary for a guest, and its files from the position ``start`` on."""
        copier = self._copier
        # Read this before the view. If a new disk appeared in between, we would otherwise call the copies in an
        # outdated view safe.
        is_separate = copier is not None and copier.is_separate
        view = self._view_of(guest)
        start = max(0, min(start, len(view.files) - 1)) // _FILES_PER_RESPONSE * _FILES_PER_RESPONSE
        if copier is not None:
            copier.watch()
        return {
            "summary": view.summary or "No photo yet",
            "amounts": view.amounts,
            "targetFolder": copier.target.folder_name if copier else "",
            "total": len(view.files),
            "safe": view.safe,
            "isSeparate": is_separate,
            "where": _where(copier) if copier else "",
            "folder": self._accounts.folder_name(guest),
            "returning": self._returning.about(guest),
            "problem": self._problem(view) or (_NOT_SEPARATE if view.safe and not is_separate else ""),
            "needsCable": bool(copier and copier.no_cable),
            "start": start,
            "step": _FILES_PER_RESPONSE,
            "files": [
                self._describe(file, guest, is_separate) for file in view.files[start : start + _FILES_PER_RESPONSE]
            ],
        }

    def preview(self, guest: Caller, path: str, version: str = "", large: bool = False) -> Response:
        """Return a preview of a file. ``version`` is ignored; it gives a changed file a new URL, to bypass the
        browser's cache."""
        name = self._visible(guest, path)
        return preview_answer(self._page, self._previews, self._contents.folder / name, _shown(name, guest), large)

    def original(self, guest: Caller, path: str, version: str = "") -> Path:
        """Return a file as it has arrived."""
        return self._contents.folder / self._visible(guest, path)

    def retry(self, guest: Caller) -> None:
        """Try the failed copies again at once."""
        if self._copier is not None:
            self._copier.hurry()

    def refresh(self) -> None:
        """Follow the folder, and update ``status``."""
        self._contents.refresh()
        view = self._view(None)
        is_held = self._copier is not None and bool(self._copier.no_cable) and view.safe < len(view.files)
        self.status = view.summary + ", waiting for a cable" * is_held

    def obstacle(self) -> Obstacle | None:
        """Return the reason why files cannot be received or cannot be copied, or None. Waiting for a cable does not
        count as an obstacle."""
        if problem := self._contents.problem:
            return Obstacle(_CANNOT_STORE, f"Check {self._contents.folder}: {problem}.")
        if self._copier is not None and not self._copier.no_cable and (outage := self._copier.outage):
            remedy = f"Files still arrive, and are copied later. {outage.problem.detail}"
            return Obstacle(outage.problem.cause, remedy, is_hint=True)
        return None

    @cached_property
    def _previews(self) -> Previews:
        return Previews(self._page.data / "previews")

    def _visible(self, guest: Caller, path: str) -> str:
        """Return the name of a file, if the guest may see it."""
        name = os.fsdecode(unquote_to_bytes(path))
        is_own = guest.is_host or name.startswith(tuple(f"{folder}/" for folder in self._accounts.folders_of(guest)))
        if not is_own or name not in self._contents:
            raise Refusal("This file is not there any more.", code="file-gone")
        return name

    def _view_of(self, guest: Caller) -> _View:
        return self._view(None if guest.is_host else self._accounts.folders_of(guest))

    def _problem(self, view: _View) -> str:
        if obstacle := self.obstacle():
            return obstacle.sentence
        return view.files[0].cause if view.files else ""

    def _view(self, folders: frozenset[str] | None) -> _View:
        """Return the files in these account folders, with their summary. None stands for the whole inbox, as the host
        sees it."""
        version = self._contents.version, self._copier.version if self._copier else 0
        known = self._views.get(folders)
        if known is None or known[0] != version:
            prefixes = ("",) if folders is None else tuple(f"{folder}/" for folder in folders)
            files = [self._judge(*file) for file in self._contents.files().items() if file[0].startswith(prefixes)]
            files.sort(key=lambda file: (_STANDINGS.index(file.standing), -file.state[2]))  # the last arrival first
            safe = sum(file.standing in _COPIED for file in files)
            amounts = _count(file.name for file in files)
            summary = self._summary(_words(amounts), len(files), safe) if files else ""
            known = self._views[folders] = version, _View(files, safe, summary, amounts)
        return known[1]

    def _judge(self, name: str, state: State) -> _File:
        if self._copier is None:
            return _File(name, state, "here")
        if self._copier.ledger.is_safe(name, state):
            other = self._copier.other_name(name)
            return _File(name, state, "renamed" if other else "safe", copy_name=readable(other))
        failure = self._copier.failures.get(name)
        return _File(name, state, "failed", failure.problem.cause) if failure else _File(name, state, "waiting")

    def _summary(self, amounts: str, total: int, safe: int) -> str:
        if self._copier is None:
            return f"{amounts} on the computer"
        where = _where(self._copier)
        if safe == total:
            return f"{amounts}, all {where}" if safe > 1 else f"{amounts}, {where}"
        return f"{amounts}, {safe:,} {where}" if safe else f"{amounts} on the computer, not yet {where}"

    @staticmethod
    def _describe(file: _File, guest: Caller, is_separate: bool) -> dict[str, str]:
        return {
            "path": quote(os.fsencode(file.name)),  # a name need not be UTF-8
            "version": str(file.state[2]),
            "name": _shown(file.name, guest),
            "kind": _kind_of(file.name),
            "standing": "here" if file.standing in _COPIED and not is_separate else file.standing,
            "cause": file.cause,
            "copyName": file.copy_name,
        }
