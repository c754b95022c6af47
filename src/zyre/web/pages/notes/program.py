"""Notes that all guests edit together. They exist both as a shared document (a Yjs CRDT) and as a text file, which
other editors may change, too.

A page sends the text that it last received, and the text that it has now. This program merges the difference into the
document, and replies with the edits that the page lacks. So the page needs no CRDT library.

Paired computers share their default notes. Two other files of the same name become one text if they are copies of each
other. They then stay one, also after a network cut or a restart, until a file is changed while its site is not running.
"""

from __future__ import annotations

import logging
import os
import re
import threading
from collections import OrderedDict
from hashlib import blake2b
from pathlib import Path
from typing import Any, Final

from zyre.errors import InvalidConfig
from zyre.state.shared import blind
from zyre.support.disk.busy_files import FileBusy
from zyre.support.folders.changes import file_state
from zyre.support.plain_text import counted, safe
from zyre.web.digest import digest_of
from zyre.web.half_characters import replace_stand_ins
from zyre.web.pages.notes.base_copy import Base, read_base, write_base
from zyre.web.pages.notes.earlier_versions import EarlierVersions
from zyre.web.pages.notes.merging import edits_between
from zyre.web.pages.notes.notes_file import MAX_TEXT_CHARS, NotesFile
from zyre.web.pages.notes.receipts import Span, count_of, note_count, read_span
from zyre.web.pages.notes.shared_text import SharedText
from zyre.web.pages.related_sites import RelatedSites
from zyre.web.pages.results import home_folder
from zyre.web.site.page import Caller, Obstacle, Page, Refusal

__all__ = ["start"]

#: Seconds between two comparisons of the document with the file.
_FILE_POLL_INTERVAL: Final = 0.25
#: Number of merged changes without counted edits that we remember, to detect duplicates; see ``_accept_once``.
_MAX_REMEMBERED_CHANGES: Final = 10_000
#: The ticket (the id of a change) for an unsent text that a browser has stored under version 0.3, without a ticket.
_LEFT: Final = "left"
#: Matches a text that is empty or only a heading. Unrelated files often begin like that, so they are no copies.
_BLANK: Final = re.compile(r"\s*+(#.*+)?\s*+")
#: A text that was typed in this run counts as a copy only from this length on, because the same first words can be
#: typed into two files.
_MIN_TYPED_CHARS: Final = 64
#: Maximum number of remembered matches; see ``Base.matches``. Each new copy adds one, which takes 33 bytes in a header.
_MAX_MATCHES: Final = 32
_DEFAULT_FILE: Final = "Notes.md"

_log = logging.getLogger("zyre")


def start(page: Page, path: Path | None = None) -> None:
    """Let all guests edit the file ``path``. Raises InvalidConfig, StoreError."""
    path = path or home_folder(_DEFAULT_FILE)
    page.group += " " + path.name[:50].encode("utf-8", "replace").decode()
    notes = _Notes(page, path)
    page.call(notes.sync)
    page.status, page.obstacle = notes.status, notes.obstacle
    page.on_end(notes.finish)
    page.every(_FILE_POLL_INTERVAL, notes.compare)
    page.every(_FILE_POLL_INTERVAL, notes.join_copies)


def _units(text: str) -> int:
    """Return the length of a text in UTF-16 code units, as JavaScript counts it."""
    return len(text.encode("utf-16-le")) // 2


class _Notes:
    """Keeps the document and the file equal."""

    def __init__(self, page: Page, path: Path) -> None:
        self._page, self._path = page, path
        self._guard = threading.RLock()
        self._done: OrderedDict[str, None] = OrderedDict()
        stem = blake2b(ascii(path.resolve()).encode(), digest_size=6).hexdigest()
        self._copy = page.data / f"{stem}.base"
        # Two sites may serve one file, so each needs its own names for temporary files.
        self._file = NotesFile(path, blake2b(ascii(self._copy).encode(), digest_size=6).hexdigest())
        self._seen = self._read_at = file_state(path)
        text = self._file.read()
        base = read_base(self._copy)
        store = page.data / f"{stem}.document"
        is_new, is_base_lost = not store.exists(), base is None and store.exists() and bool(self._read_at)
        # If the file was changed while no site served it, it may be another file under the old name.
        self._first_text, self._matches = text, base.matches if base and base.text == text else ()
        self._default_name = ("default",) if path.resolve() == home_folder(_DEFAULT_FILE).resolve() else ()
        self._related = RelatedSites(page, *self._default_name, *self._matches)
        self._document = page.keep(page.node.document(page.group, store=store))
        self._shared = SharedText(self._document)
        if base and base.document:
            self._document.apply_update(base.document)
        elif text and str(self._shared) != text and (is_new or self._document.is_empty):
            # If the file is a copy of a paired computer's notes, we have its text already. Adding it would double it.
            self._shared.begin_with(text)
        self._saved = base.text if base else str(self._shared) if is_base_lost else text
        """The text of the file when it was last equal to the document."""
        self._has_written = False
        self._versions = EarlierVersions(self._file, page.trash(self._file.target.parent), self._saved)
        self._is_unsaved, self._is_waiting = (bool(blind(page.state).get(key)) for key in ("unsaved", "waiting"))
        self._version = ""
        if self._read_at:
            self._take(text)
        page.state["name"] = safe(path.name)

    def _take(self, text: str) -> None:
        """Merge the text of the file into the document."""
        if text != self._saved or not self._copy.exists():
            self._shared.merge(self._saved, text, is_repeated=True)
            self._keep_base(text)

    def _keep_base(self, text: str) -> None:
        self._saved = text
        write_base(self._copy, Base(text, self._document.get_update(), self._matches))

    def join_copies(self) -> None:
        """Begin to share the notes with the sites whose file has the same text. Raises OSError."""
        with self._guard:
            text = self._saved
            is_distinct = not _BLANK.fullmatch(text) and (text == self._first_text or len(text) >= _MIN_TYPED_CHARS)
            digest = digest_of(self._page.group, text).hex()
            if not self._related.propose(digest if is_distinct else None) or digest in self._matches:
                return
            self._shared.rebuild_on(text)
            self._matches = (*self._matches, digest)[-_MAX_MATCHES:]
            self._related.set_names(*self._default_name, *self._matches)
            self._keep_base(text)

    def _announce(self, text: str, by: str = "") -> str:
        self._versions.notice(text, by)
        version = blake2b(text.encode(), digest_size=8).hexdigest()
        if version != self._version:
            self._page.state["version"] = self._version = version
        return version

    def sync(self, guest: Caller, base: str, text: str, ticket: str = "", repeated: bool = False) -> dict[str, Any]:
        """Merge a page's change from ``base`` to ``text``, and return the edits that the page lacks. ``ticket``
        identifies the change, so that a retry is not merged twice."""
        # Replace each invalid character with exactly one other, so that positions still match the page's text.
        base, text = (replace_stand_ins(one, "\ufffd") for one in (base, text))
        with self._guard:
            count = None
            self._versions.notice(str(self._shared))  # the edits of other computers are not this guest's
            if span := read_span(ticket):
                count = self._accept_counted(base, text, span, repeated)
            elif base != text:
                self._accept_once(guest, base, text, ticket[:64], repeated)
            version = self._announce(now := str(self._shared), safe(guest.name))
        edits = [(_units(text[:start]), _units(text[:end]), new) for start, end, new in edits_between(text, now)]
        return {"edits": edits, "version": version, "count": count}

    def _accept(self, base: str, text: str, is_repeated: bool) -> None:
        if len(text) > len(base) and len(str(self._shared)) + len(text) - len(base) > MAX_TEXT_CHARS:
            raise Refusal(
                f"The notes are full: they have at most {MAX_TEXT_CHARS:,} characters.",
                code="notes-full",
                count=MAX_TEXT_CHARS,
            )
        self._shared.merge(base, text.replace("\0", ""), is_repeated)

    def _accept_counted(self, base: str, text: str, span: Span, is_repeated: bool) -> int:
        """Merge a change with numbered edits, and return how many of the page's edits the notes have afterwards. If
        another tab has already sent some of these edits, nothing is merged; the page sees that from the count, and
        sends the rest."""
        with self._document.transaction():
            count = count_of(self._document, span.page)
            if count > span.first or span.last <= span.first:
                return max(count, span.first)
            self._accept(base, text, is_repeated and not span.is_counted)
            note_count(self._document, span)
        return span.last

    def _accept_once(self, guest: Caller, base: str, text: str, ticket: str, is_repeated: bool) -> None:
        """Merge an unsent change that a browser has stored under version 0.3. Its edits are not counted, and several
        tabs may send it."""
        if ticket == _LEFT:
            ticket = blake2b(ascii((guest.uuid, base, text)).encode(), digest_size=16).hexdigest()
        if ticket in self._done:
            return
        self._accept(base, text, is_repeated)
        self._done[ticket] = None
        if len(self._done) > _MAX_REMEMBERED_CHANGES:
            self._done.popitem(last=False)

    def compare(self, is_last: bool = False) -> None:
        """Merge changes of the file into the document, and then write the document to the file if they differ. Raises
        InvalidConfig, OSError."""
        with self._guard:
            try:
                self._compare(is_last)
            except FileBusy:
                self._show_saving(is_unsaved=True, is_waiting=True)
            except InvalidConfig, OSError:
                self._show_saving(is_unsaved=True)
                raise

    def _compare(self, is_last: bool) -> None:
        is_calm, self._seen = self._seen == (seen := file_state(self._path)) or is_last, seen
        is_changed = bool(seen) and seen != self._read_at  # if the file is missing, the notes are not emptied
        # If the file has changed since the last check, an editor may still be writing it. It is then read later.
        if is_changed and is_calm:
            self._take(self._file.read())
            self._read_at, is_changed = seen, False
        self._announce(text := str(self._shared))
        self._versions.store()
        if text != self._saved:
            if is_changed:
                self._file.require_unused()
            else:
                self._write(text)
        if text == self._saved:
            self._show_saving(is_unsaved=False)

    def _write(self, text: str) -> None:
        is_written = self._file.replace(self._saved, text)
        # Let the next check read the file again. An editor may have saved it right before or after our write.
        self._seen, self._read_at = file_state(self._path), ()
        if is_written:
            self._has_written = True
            self._keep_base(text)

    def _show_saving(self, is_unsaved: bool, is_waiting: bool = False) -> None:
        if (is_unsaved, is_waiting) != (self._is_unsaved, self._is_waiting):
            self._is_unsaved, self._is_waiting = is_unsaved, is_waiting
            self._page.state.update({"unsaved": is_unsaved, "waiting": is_waiting})

    def status(self) -> str:
        """Return the number of words."""
        return counted(len(self._saved.split()), "word") if self._saved.strip() else ""

    def obstacle(self) -> Obstacle | None:
        """Return an obstacle while the file cannot be written."""
        # If the folder is missing, that is no obstacle: the first write creates it.
        folder = os.path.dirname(os.path.realpath(self._path))
        if not self._is_unsaved and (os.access(folder, os.W_OK) or not os.path.exists(folder)):
            return None
        remedy = f"Check the space and the rights for {self._path}."
        if self._is_unsaved and self._is_waiting:
            remedy = f"Another program has {self._path} open for writing, so saving waits until it is closed."
        return Obstacle("The text cannot be saved.", remedy)

    def finish(self) -> None:
        """Save the last changes, and name the file."""
        self.compare(is_last=True)
        if self._is_waiting:
            _log.warning(
                "%s lacks the latest changes, because another program is writing it. They are kept: close that "
                "program, and run this command again",
                self._path,
            )
        elif self._has_written:
            self._page.report("saved", f"Saved: {self._path}", page=self._page.name, path=str(self._path))
