"""Counts how many edits of each page the notes contain. So any tab can resend edits to any computer, and they are not
applied twice.

The count is stored in the Yjs document itself: each page is a Yjs writer that has one deleted character for each of its
edits. So the count is saved and replicated together with the text, and takes about 30 bytes. An entry in a Yjs map
would instead leave a tombstone at each change.
"""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple

from zyre.documents.replica import blank_update
from zyre.web.connection.yjs_frames import decode_state

__all__ = ["Span", "count_of", "note_count", "read_span"]

_TICKET: Final = re.compile(r"([0-9a-f]{12}) ([0-9]{1,7}) ([0-9]{1,7})( counted)?")
#: The Yjs writer ids of pages start here, so that they cannot collide with those of real Yjs editors, which have 32
#: bits.
_FIRST_WRITER: Final = 1 << 48


class Span(NamedTuple):
    """The range of edits in one change: ``page`` had made ``first`` edits before the change, and ``last`` edits after
    it."""

    page: int
    first: int
    last: int
    is_counted: bool
    """Whether the document's count would include an earlier attempt to send this change. It would not if --fresh has
    deleted the counts since."""


def read_span(ticket: str) -> Span | None:
    """Parse the ticket that a page sends with a change. Returns None for a change that a browser has stored under
    version 0.3, whose ticket is a random text."""
    match = _TICKET.fullmatch(ticket)
    return Span(_FIRST_WRITER + int(match[1], 16), int(match[2]), int(match[3]), bool(match[4])) if match else None


def count_of(document: Any, page: int) -> int:
    """Return the number of a page's edits that the document has."""
    return decode_state(document.get_state()).get(page, 0)


def note_count(document: Any, span: Span) -> None:
    """Record that the document has the page's edits up to ``span.last``. Call this in the transaction that applies
    them."""
    document.apply_update(blank_update(span.page, span.last))
