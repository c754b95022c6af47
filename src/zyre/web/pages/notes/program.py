"""Notes that all guests edit together. They exist both as a shared document (a Yjs CRDT) and as a text file, which
other editors may change, too.

A page sends the text that it last received, and the text that it has now. This program merges the difference into the
document, and replies with the edits that the page lacks. So the page needs no CRDT library.

Paired computers share their default notes. Two other files of the same name become one text if they are copies of each
other. They then stay one, also after a network cut or a restart, until a file is changed while its site is not running.
"""

from __future__ import annotations

import codecs
import os
import re
import threading
from collections import OrderedDict
from hashlib import blake2b
from pathlib import Path
from typing import Any, Final

from zyre.documents.replica import first_update, new_document
from zyre.errors import InvalidConfig
from zyre.state.shared import blind
from zyre.support.disk.textfiles import decode_text, not_utf8, read_bytes
from zyre.support.folders.changes import file_state
from zyre.support.plain_text import counted, safe
from zyre.web.digest import digest_of
from zyre.web.half_characters import replace_stand_ins
from zyre.web.pages.notes.base_copy import Base, read_base, write_base
from zyre.web.pages.notes.merging import edits_between, merged_edits
from zyre.web.pages.notes.receipts import Span, count_of, note_count, read_span
from zyre.web.pages.related_sites import RelatedSites
from zyre.web.pages.results import home_folder, replace_file
from zyre.web.site.page import Caller, Obstacle, Page, Refusal

__all__ = ["start"]

#: Maximum length of the notes: about 200 printed pages. The limit is needed because a page sends its whole text with
#: each change.
_MAX_TEXT_CHARS: Final = 500_000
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
_BYTE_ORDER_MARKS: Final = {codecs.BOM_UTF8: "utf-8-sig", codecs.BOM_UTF16_LE: "utf-16", codecs.BOM_UTF16_BE: "utf-16"}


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
        self._encoding, self._line_end = "utf-8", "\n"
        self._seen = self._read_at = file_state(path)
        text = self._read()
        stem = blake2b(ascii(path.resolve()).encode(), digest_size=6).hexdigest()
        self._copy = page.data / f"{stem}.base"
        base = read_base(self._copy)
        store = page.data / f"{stem}.document"
        is_new, is_base_lost = not store.exists(), base is None and store.exists() and bool(self._read_at)
        # If the file was changed while no site served it, it may be another file under the old name.
        self._first_text, self._matches = text, base.matches if base and base.text == text else ()
        self._default_name = ("default",) if path.resolve() == home_folder(_DEFAULT_FILE).resolve() else ()
        self._related = RelatedSites(page, *self._default_name, *self._matches)
        self._document = page.keep(page.node.document(page.group, store=store))
        if base and base.document:
            self._document.apply_update(base.document)
        elif text and self._text() != text and (is_new or self._document.is_empty):
            # If the file is a copy of a paired computer's notes, we have its text already. Adding it would double it.
            self._document.apply_update(first_update(text))
        self._saved = base.text if base else self._text() if is_base_lost else text
        """The text of the file when it was last equal to the document."""
        self._has_written = False
        self._is_unsaved = bool(blind(page.state).get("unsaved"))
        self._version = ""
        if self._read_at:
            self._take(text)
        page.state["name"] = safe(path.name)

    def _read(self) -> str:
        try:
            data = read_bytes(self._path)
            text = decode_text(data)
        except FileNotFoundError:
            return ""
        except OSError as error:
            raise InvalidConfig(f"{self._path} cannot be read: {error.strerror}") from None
        except UnicodeDecodeError as error:
            raise InvalidConfig("{}, line {} {}".format(self._path, *not_utf8(error))) from None
        if len(text) > _MAX_TEXT_CHARS or "\0" in text:
            raise InvalidConfig(f"{self._path} is no plain text of at most {_MAX_TEXT_CHARS:,} characters")
        self._encoding = next((name for mark, name in _BYTE_ORDER_MARKS.items() if data.startswith(mark)), "utf-8")
        self._line_end = "\r\n" if "\r\n" in text else "\n"
        return text.replace("\r\n", "\n").replace("\r", "\n")

    def _text(self) -> str:
        return str(self._document["text"])

    def _merge(self, base: str, mine: str, is_repeated: bool = False) -> None:
        with self._document.transaction():
            shared, now = self._document["text"], self._text()
            for start, end, text in reversed(merged_edits(base, mine, now, is_repeated)):
                first, last = len(now[:start].encode()), len(now[:end].encode())  # pycrdt counts bytes
                del shared[first:last]
                shared.insert(first, text)

    def _take(self, text: str) -> None:
        """Merge the text of the file into the document."""
        if text != self._saved or not self._copy.exists():
            self._merge(self._saved, text, is_repeated=True)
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
            self._rebuild_on(text)
            self._matches = (*self._matches, digest)[-_MAX_MATCHES:]
            self._related.set_names(*self._default_name, *self._matches)
            self._keep_base(text)

    def _rebuild_on(self, text: str) -> None:
        """Make the document begin with the edit that inserts ``text``, which is the same at all sites. Two documents
        that have reached one text by different edits would otherwise have it twice after their merge."""
        update, trial, now = first_update(text), new_document(), self._text()
        trial.apply_update(self._document.get_update())
        trial.apply_update(update)
        if str(trial["text"]) != now:
            self._merge(now, "")
            self._document.apply_update(update)
            self._merge(text, now)

    def _announce(self, text: str) -> str:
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
            if span := read_span(ticket):
                count = self._accept_counted(base, text, span, repeated)
            elif base != text:
                self._accept_once(guest, base, text, ticket[:64], repeated)
            version = self._announce(now := self._text())
        edits = [(_units(text[:start]), _units(text[:end]), new) for start, end, new in edits_between(text, now)]
        return {"edits": edits, "version": version, "count": count}

    def _accept(self, base: str, text: str, is_repeated: bool) -> None:
        if len(text) > len(base) and len(self._text()) + len(text) - len(base) > _MAX_TEXT_CHARS:
            raise Refusal(
                f"The notes are full: they have at most {_MAX_TEXT_CHARS:,} characters.",
                code="notes-full",
                count=_MAX_TEXT_CHARS,
            )
        self._merge(base, text.replace("\0", ""), is_repeated)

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
            is_calm, self._seen = self._seen == (seen := file_state(self._path)) or is_last, seen
            if seen and seen != self._read_at:  # if the file is missing, the notes are not emptied
                if not is_calm:
                    # The file has changed since the last check, so an editor may still be writing it. Wait for the next
                    # check.
                    return
                self._take(self._read())
                self._read_at = seen
            self._announce(text := self._text())
            if text != self._saved:
                self._write(text)
            self._show_unsaved(False)

    def _write(self, text: str) -> None:
        try:
            replace_file(self._path, text.replace("\n", self._line_end).encode(self._encoding))
        except OSError:
            self._show_unsaved(True)
            raise
        self._keep_base(text)
        self._has_written = True
        # ``_read_at`` is not updated, so the next check reads the file again. An editor may have saved it right after
        # our write.
        self._seen = file_state(self._path)

    def _show_unsaved(self, is_unsaved: bool) -> None:
        if is_unsaved != self._is_unsaved:
            self._page.state["unsaved"] = self._is_unsaved = is_unsaved

    def status(self) -> str:
        """Return the number of words."""
        return counted(len(self._saved.split()), "word") if self._saved.strip() else ""

    def obstacle(self) -> Obstacle | None:
        """Return an obstacle while the file cannot be written."""
        # If the folder is missing, that is no obstacle: the first write creates it.
        folder = os.path.dirname(os.path.realpath(self._path))
        if not self._is_unsaved and (os.access(folder, os.W_OK) or not os.path.exists(folder)):
            return None
        return Obstacle("The text cannot be saved.", f"Check the space and the rights for {self._path}.")

    def finish(self) -> None:
        """Save the last changes, and name the file."""
        self.compare(is_last=True)
        if self._has_written:
            self._page.report("saved", f"Saved: {self._path}", page=self._page.name, path=str(self._path))
