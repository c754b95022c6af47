"""Connects a document of the library pycrdt with the protocol of documents.

There are two copies: one that the program edits, in any thread, and one for the protocol. Received updates are applied
to both. The program's copy reports every change, also those from received updates. If the protocol's copy lacks a
reported change, the change is an edit of the program, and is sent to the other nodes.
"""

from __future__ import annotations

import logging
import secrets
from collections import deque
from collections.abc import Callable, Iterator
from hashlib import blake2b
from typing import Any

import pycrdt

from zyre.documents.shared_doc import SharedDoc

__all__ = ["DocReplica", "blank_update", "first_update", "new_document"]

#: Size in bits of a Yjs client id: the random number that identifies a *writer*, which is a replica that makes edits.
_WRITER_BITS = 53
#: If more changes or more bytes than this are queued, they are merged into one update. Processing thousands of changes
#: one by one would take seconds, and the program might exit before they are sent.
_MAX_UNMERGED_CHANGES = 16
_MAX_UNMERGED_BYTES = 65_536
_log = logging.getLogger("zyre")


def new_document(name: str = "", remove: Callable[[SharedDoc], object] | None = None) -> SharedDoc:
    """Return a new, thread-safe document with an empty text. ``remove`` is called when the program closes the document.

    The writer id is random, so that it is never used twice. If two replicas had the same id, Yjs could mistake two
    different edits for the same one, and the replicas would never converge.
    """
    document = SharedDoc(secrets.randbits(_WRITER_BITS), name, remove)
    document.get("text", type=pycrdt.Text)
    return document


def first_update(text: str) -> bytes:
    """Return the edit that inserts the initial text of a document.

    The edit is identical on all nodes, so the text appears only once even if several nodes insert it. Its writer id is
    a hash of the text. With a fixed id, Yjs would mistake different initial texts for the same edit, and the replicas
    would never converge.
    """
    document: pycrdt.Doc[Any] = pycrdt.Doc(client_id=_writer_of(text))
    content = document.get("text", type=pycrdt.Text)
    content += text
    return document.get_update()


def _writer_of(initial: str) -> int:
    return int.from_bytes(blake2b(initial.encode(), digest_size=8).digest()) >> (64 - _WRITER_BITS)


def blank_update(writer: int, count: int) -> bytes:
    """Return an update without visible content that advances the entry of ``writer`` in a document's state vector to
    ``count``."""
    document: pycrdt.Doc[Any] = pycrdt.Doc(client_id=writer)
    content = document.get("zyre", type=pycrdt.Text)
    content += " " * count
    content.clear()
    return document.get_update()


class DocReplica:
    """Implements zyre.documents.machine.Replica for a document of pycrdt. Only one thread may use it, except for
    ``note_change``. ``on_edit`` is called with each edit of the program, or with several edits together.
    ``initial`` is the initial text, if this node has just inserted one. ``on_error`` gets the exceptions of
    observers."""

    def __init__(
        self,
        document: SharedDoc,
        on_edit: Callable[[bytes], None],
        initial: str = "",
        on_error: Callable[[Exception, str], object] = lambda error, place: None,
    ) -> None:
        self._document = document
        self._initial_writer = _writer_of(initial) if initial else None
        self._copy: pycrdt.Doc[Any] = pycrdt.Doc()
        self._copy.apply_update(document.get_update())
        self._on_edit, self._on_error = on_edit, on_error
        self._subscription = self._copy.observe(self._changed)
        self._is_edit = False
        self._changes: deque[bytes] = deque()
        self._new_updates: list[bytes] | None = None

    def note_change(self, update: bytes) -> None:
        """Called with each change of the program's copy, in the thread that has made it. ``take_edits`` must be called
        afterwards."""
        self._changes.append(update)

    def take_edits(self) -> None:
        """Process the new changes of the program's copy. If the protocol's copy does not have them yet, ``on_edit`` is
        called."""
        changes = [self._changes.popleft() for _ in range(len(self._changes))]
        if len(changes) > _MAX_UNMERGED_CHANGES or sum(map(len, changes)) > _MAX_UNMERGED_BYTES:
            changes = [self._document.get_update(self._copy.get_state())]
        self._is_edit = True
        try:
            for update in changes:
                self._copy.apply_update(update)
        finally:
            self._is_edit = False

    def _changed(self, event: pycrdt.TransactionEvent) -> None:
        if self._is_edit:
            self._on_edit(event.update)
        elif self._new_updates is not None:
            self._new_updates.append(event.update)

    def release(self) -> None:
        """End the use of this replica; see ``SharedDoc.release``."""
        self._copy.unobserve(self._subscription)

    def note_partner(self) -> None:
        """Note that another node has a replica of the document."""
        self._document._was_shared = True
        while self._document._on_shared:
            self._document._on_shared.popitem()[1]()

    def digest(self) -> int:
        """Return a hash of all insertions and deletions. They are sorted first, because Yjs encodes them in no fixed
        order."""
        state = self._copy.get_state()
        numbers = _numbers(state)
        written = sorted((next(numbers), next(numbers)) for _ in range(next(numbers)))
        numbers = _numbers(self._copy.get_update(state))
        next(numbers)  # the number of insertions, which is 0; the deletions follow
        deleted = sorted((next(numbers), _ranges(numbers)) for _ in range(next(numbers)))
        return int.from_bytes(blake2b(repr((written, deleted)).encode(), digest_size=8).digest())

    def state(self) -> bytes:
        """Return the state vector of Yjs: how many operations this replica has from each writer."""
        return self._copy.get_state()

    def missing(self, state: bytes) -> bytes:
        """Return the operations that another replica lacks, given the state vector of that replica."""
        update = self._copy.get_update(state)
        if self._initial_writer is not None:
            self._check_beginning(state)
        return update

    def _check_beginning(self, state: bytes) -> None:
        """Warn if the first non-empty replica of a peer lacks this node's initial text, because the document will then
        contain both texts. The initial text is not dropped, because it may be the content of a file that the program
        overwrites later."""
        if writers := list(_numbers(state))[1::2]:
            if self._initial_writer not in writers:
                _log.warning(
                    "another node has begun the document %r without this node's initial text, so it now has the texts "
                    "of both. To avoid that, let all nodes begin with the same text",
                    self._document._name,
                )
            self._initial_writer = None

    def apply(self, update: bytes) -> None:
        """Add the edits of a peer to the program's copy and to that of the protocol."""
        self._copy.apply_update(update)
        try:
            with self._document.new_transaction():
                self._document.apply_update(update)
        except ExceptionGroup as errors:
            _log.exception("a function that observes a document failed")
            self._on_error(errors, "a function that observes a document")

    def apply_and_return_new(self, update: bytes) -> list[bytes]:
        """Like ``apply``. Returns the edits that were new."""
        self._new_updates = []
        try:
            self.apply(update)
            return self._new_updates
        finally:
            self._new_updates = None

    def join(self, updates: list[bytes]) -> bytes:
        """Return one update with the edits of several."""
        return updates[0] if len(updates) == 1 else pycrdt.merge_updates(*updates)


def _numbers(encoded: bytes) -> Iterator[int]:
    """Decode numbers in the variable-length format of Yjs: seven bits in each byte, the lowest first."""
    number = shift = 0
    for byte in encoded:
        number |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            yield number
            number = shift = 0


def _ranges(numbers: Iterator[int]) -> list[tuple[int, int]]:
    """Read the numbers of deleted operations as ranges. Adjacent ranges are joined, because nodes may have split them
    differently."""
    joined: list[tuple[int, int]] = []
    for start, length in sorted((next(numbers), next(numbers)) for _ in range(next(numbers))):
        if joined and joined[-1][1] >= start:
            joined[-1] = (joined[-1][0], max(joined[-1][1], start + length))
        else:
            joined.append((start, start + length))
    return joined
