"""Tells each phone which of its files have arrived, and which are safe."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterable
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import quote, unquote_to_bytes

from starlette.responses import Response

from zyre.support.folders.changes import State
from zyre.support.folders.names import readable
from zyre.support.plain_text import counted
from zyre.web.files.media.previews import FILMS, PICTURES, Previews
from zyre.web.pages.inbox.accounts import Accounts
from zyre.web.pages.inbox.contents import Contents
from zyre.web.pages.preview_call import preview_answer
from zyre.web.site.page import Caller, Obstacle, Page, Refusal

if TYPE_CHECKING:
    from zyre.web.pages.inbox.backup.copier import Copier

__all__ = ["Overview"]

#: Files in one answer. They fill a few screens, and the page asks for further ones.
_PAGE: Final = 60
_PHOTOS: Final = (*PICTURES, ".dng", ".cr2", ".cr3", ".nef", ".arw", ".orf", ".raf", ".rw2")
#: The standings of files, in the order of the page. Without a target, all are "here".
_STANDINGS: Final = ("failed", "waiting", "safe", "here")
_NO_ROOM: Final = "The computer cannot store files."


class _File(NamedTuple):
    name: str
    state: State
    standing: str
    cause: str = ""


class _View(NamedTuple):
    """The files below one folder, in the order of the page."""

    files: list[_File]
    safe: int
    summary: str


def _kind_of(name: str) -> str:
    name = name.lower()
    return "photo" if name.endswith(_PHOTOS) else "video" if name.endswith(FILMS) else "file"


def _amounts(names: Iterable[str]) -> str:
    """Return words such as "19 photos and 2 videos"."""
    kinds = Counter(map(_kind_of, names))
    *first, last = (counted(kinds[kind], kind) for kind in ("photo", "video", "file") if kinds[kind])
    return f"{', '.join(first)} and {last}" if first else last


def _where(copier: Copier) -> str:
    name = copier.target.folder_name
    return f"in the folder \u201c{name}\u201d" if name else "in the cloud"


class Overview:
    """The calls of the page. A guest sees the folder of its account, and the host sees all."""

    def __init__(self, page: Page, contents: Contents, accounts: Accounts, copier: Copier | None) -> None:
        self._page, self._contents, self._accounts, self._copier = page, contents, accounts, copier
        self._views: dict[str, tuple[tuple[int, int], _View]] = {}
        self.status = ""
        """The summary of the whole inbox, as of the last ``refresh``."""

    def overview(self, guest: Caller, start: int = 0) -> dict[str, Any]:
        """Return the summary for a guest, and its files from the position ``start`` on."""
        prefix, copier = self._prefix(guest), self._copier
        view = _View([], 0, "") if prefix is None else self._view(prefix)
        start = max(0, min(start, len(view.files) - 1)) // _PAGE * _PAGE
        if copier is not None:
            copier.watch()
        return {
            "summary": view.summary or "No photo yet",
            "total": len(view.files),
            "safe": view.safe,
            "where": _where(copier) if copier else "",
            "folder": self._accounts.folder_name(guest),
            "problem": self._problem(view),
            "needsCable": bool(copier and copier.no_cable),
            "start": start,
            "step": _PAGE,
            "files": [self._describe(file, prefix or "") for file in view.files[start : start + _PAGE]],
        }

    def preview(self, guest: Caller, path: str, version: str = "") -> Response:
        """Return a small picture. ``version`` only gives a changed file another address."""
        name, prefix = os.fsdecode(unquote_to_bytes(path)), self._prefix(guest)
        if prefix is None or not name.startswith(prefix) or name not in self._contents:
            raise Refusal("This file is not there any more.")
        shown = readable(name.removeprefix(prefix))
        return preview_answer(self._page, self._previews, self._contents.folder / name, shown)

    def retry(self, guest: Caller) -> None:
        """Try the failed copies again at once."""
        if self._copier is not None:
            self._copier.hurry()

    def refresh(self) -> None:
        """Follow the folder, and update ``status``."""
        self._contents.refresh()
        view = self._view("")
        is_held = self._copier is not None and bool(self._copier.no_cable) and view.safe < len(view.files)
        self.status = view.summary + ", waiting for a cable" * is_held

    def obstacle(self) -> Obstacle | None:
        """Return the reason why no file can arrive, or none can be copied. Waiting for a cable is none."""
        if problem := self._contents.problem:
            return Obstacle(_NO_ROOM, f"Check {self._contents.folder}: {problem}.")
        if self._copier is not None and not self._copier.no_cable and (outage := self._copier.outage):
            return Obstacle(outage.problem.cause, f"Files still arrive, and are copied later. {outage.problem.detail}")
        return None

    @cached_property
    def _previews(self) -> Previews:
        return Previews(self._page.data / "previews")

    def _prefix(self, guest: Caller) -> str | None:
        """Return the beginning of the names that a guest may see, or None if it has no account."""
        if guest.is_host:
            return ""
        folder = self._accounts.folder_name(guest)
        return f"{folder}/" if folder else None

    def _problem(self, view: _View) -> str:
        if obstacle := self.obstacle():
            return obstacle.sentence
        return view.files[0].cause if view.files else ""

    def _view(self, prefix: str) -> _View:
        version = self._contents.version, self._copier.version if self._copier else 0
        known = self._views.get(prefix)
        if known is None or known[0] != version:
            files = [self._judge(*file) for file in self._contents.files().items() if file[0].startswith(prefix)]
            files.sort(key=lambda file: (_STANDINGS.index(file.standing), -file.state[2]))  # the last arrival first
            safe = sum(file.standing == "safe" for file in files)
            known = self._views[prefix] = version, _View(files, safe, self._summary(files, safe) if files else "")
        return known[1]

    def _judge(self, name: str, state: State) -> _File:
        if self._copier is None:
            return _File(name, state, "here")
        if self._copier.ledger.is_safe(name, state):
            return _File(name, state, "safe")
        failure = self._copier.failures.get(name)
        return _File(name, state, "failed", failure.problem.cause) if failure else _File(name, state, "waiting")

    def _summary(self, files: list[_File], safe: int) -> str:
        amounts = _amounts(file.name for file in files)
        if self._copier is None:
            return f"{amounts} on the computer"
        where = _where(self._copier)
        if safe == len(files):
            return f"{amounts}, all {where}" if safe > 1 else f"{amounts}, {where}"
        return f"{amounts}, {safe:,} {where}" if safe else f"{amounts} on the computer, not yet {where}"

    @staticmethod
    def _describe(file: _File, prefix: str) -> dict[str, str]:
        return {
            "path": quote(os.fsencode(file.name)),  # a name need not be UTF-8
            "version": str(file.state[2]),
            "name": readable(file.name.removeprefix(prefix)),
            "kind": _kind_of(file.name),
            "standing": file.standing,
            "cause": file.cause,
        }
