"""A pycrdt.Doc for several threads, which can be kept in a file.

A pycrdt.Doc lets a thread use the transaction that another thread has begun, and reading or writing then fails with a
RuntimeError. In a SharedDoc, a thread waits until the transaction of the other thread has ended.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from inspect import iscoroutinefunction
from types import TracebackType
from typing import Any, Final, cast

import pycrdt

from zyre.errors import NodeStopped, ObjectClosed, StoreError, UsageError
from zyre.services.closing import raise_first
from zyre.services.meeting.initial_sync import ReadTooLate, SharedData
from zyre.services.storage.content_file import ContentFile
from zyre.services.storage.file_pair import FilePair
from zyre.support.lent_values import LentValues
from zyre.support.signals import ends_program
from zyre.support.system.stuck_functions import place_of_thread
from zyre.waiting.waits import SILENCE

__all__ = ["SharedDoc", "holds_transaction"]

#: The encoded state of a document without edits.
_EMPTY: Final = b"\0"

_log = logging.getLogger("zyre")


class _Transactions(threading.local):
    """Counts the open transactions of the calling thread, on all documents."""

    count = 0


_transactions: Final = _Transactions()


def holds_transaction() -> bool:
    """Whether the calling thread has a transaction open. If so, it must not wait for the protocol's thread, which may
    be blocked on that transaction, or may be the calling thread itself."""
    return _transactions.count > 0


def _refuse_late_edit(name: str) -> None:
    error = NodeStopped("document")
    error.add_note(f"The edit of {name!r} is neither shared nor stored. Edit the document before the node stops.")
    raise error


class _Turn:
    """A transaction for a ``with`` block. It first waits until no other thread has a transaction. Then it calls
    ``begin``, which returns the transaction of pycrdt."""

    def __init__(self, document: SharedDoc, begin: Callable[[], pycrdt.Transaction], timeout: float | None) -> None:
        self._document, self._lock, self._begin = document, document._turn, begin
        self._timeout = timeout

    def _take(self) -> pycrdt.Transaction:
        if not self._lock.acquire(timeout=SILENCE if self._timeout is None else self._timeout):
            if self._timeout is not None:
                raise TimeoutError("another thread still edits the document")
            _log.warning(
                "still waiting for the document %r: another thread has had a transaction for %g s, and stands in %s. "
                "Do slow work outside of transactions, and of functions that observe a document",
                self._document._name,
                SILENCE,
                place_of_thread(self._document._editor),
            )
            self._lock.acquire()
        self._document._editor = threading.get_ident()
        _transactions.count += 1
        try:
            self._transaction = self._begin()
        except BaseException:
            self._release()
            raise
        return self._transaction

    def _release(self) -> None:
        _transactions.count -= 1
        self._lock.release()

    def __enter__(self) -> pycrdt.Transaction:
        transaction = self._take()
        try:
            return transaction.__enter__()
        except BaseException:
            self._release()
            raise

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        try:
            self._transaction.__exit__(kind, error, traceback)
        finally:
            check = self._document.take_edit_check()
            self._release()
        if kind is None:
            check()

    # All tasks of an event loop run in one thread. This thread has the lock while one of the tasks has a transaction.

    async def __aenter__(self) -> pycrdt.Transaction:
        transaction = self._take()
        try:
            return await transaction.__aenter__()
        except BaseException:
            self._release()
            raise

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> bool | None:
        try:
            is_handled = await self._transaction.__aexit__(kind, error, traceback)
        except BaseException:
            self._clean_up()
            raise
        finally:
            check = self._document.take_edit_check()
            self._release()
        if kind is None:
            check()
        return is_handled

    def _clean_up(self) -> None:
        """Work around a leak in pycrdt 0.14. If an exception or a cancellation leaves ``async with``, pycrdt keeps its
        task group and the lock of ``new_transaction``, and the next task would wait for that lock forever."""
        if self._document._txn is None:
            self._document._task_group = None
        if isinstance(self._transaction, pycrdt.NewTransaction):
            with suppress(RuntimeError):  # this task does not hold it
                self._document._txn_async_lock.release()


class SharedDoc(pycrdt.Doc[Any], SharedData):
    """A document that all threads can read and edit. ``client_id`` is the number by which Yjs identifies its edits.

    Tasks take turns with ``async with document.new_transaction()``. If a transaction or an observer blocks the others
    for ten seconds, a warning names the line at which it is stuck.

    Concurrent edits are merged by position, not by meaning: two edits of one word are both kept.
    """

    def __init__(self, client_id: int, name: str, remove: Callable[[SharedDoc], object] | None) -> None:
        self._turn = threading.RLock()
        self._editor = 0
        """The thread that has begun the last transaction."""
        self._shared: dict[str, Any] = {}
        """The texts, arrays and maps that the program has used. They are kept because pycrdt creates a new object for
        each access, and stops calling the functions that observe an object when the object is deleted."""
        self._file: ContentFile | FilePair | None = None
        self._followers: list[pycrdt.Subscription] = []
        self._name = name
        self._remove = remove
        self._is_closed = False
        self._is_unknown = False
        """Whether the node has stopped before the edits of its peers could arrive."""
        self._lent = LentValues()
        self._edit_check: Callable[[], None] | None = None
        """Called when the transaction has ended, because pycrdt wraps the exceptions of observers."""
        self._was_shared = False
        """Whether another node has had the document open during this run."""
        self._on_shared: dict[object, Callable[[], None]] = {}
        """Callbacks, keyed by their owner. Each is called once, when another node is first seen to have the document
        open."""
        super().__init__(client_id=client_id)

    def _await_content(self) -> None:
        if self._is_unknown:
            raise ReadTooLate(f"the document {self._name!r}")
        if (initial_sync := self._initial_sync) is not None and not initial_sync.is_known:
            if holds_transaction():  # the members' edits cannot arrive during a transaction
                initial_sync.require_known()
            else:
                initial_sync.before_read()

    def save_bypassed(self) -> None:
        """Save the calling thread's changes that have bypassed the methods of a plain list or dict."""
        # An observer cannot edit the document.
        if self._lent.has_any and not (holds_transaction() and isinstance(self._txn, pycrdt.ReadTransaction)):
            self._lent.save_own()

    def __getitem__(self, key: str) -> Any:
        self._await_content()
        shared = self._shared.get(key)
        return super().__getitem__(key) if shared is None else shared  # None if only peers have declared the key's type

    @contextmanager
    def _observing(self) -> Iterator[None]:
        """Convert a BaseException from an observer, such as SystemExit, into a RuntimeError.

        pycrdt collects only ordinary exceptions from observers. With any other exception, it would continue while the
        exception is still pending, and this edit and later ones would be lost.
        """
        try:
            yield
        except BaseException as error:
            if isinstance(error, Exception) or ends_program(error):
                raise
            failure = RuntimeError(f"a function that observes the document has raised {type(error).__name__}")
            failure.__cause__ = error
            self._exceptions.append(failure)

    @contextmanager
    def _read_transaction(self, _txn: Any) -> Iterator[Any]:  # type: ignore[override]
        """pycrdt calls the functions that observe a text, an array or a map within this block."""
        with super()._read_transaction(_txn) as transaction, self._observing():
            yield transaction

    def observe(self, callback: Callable[[pycrdt.TransactionEvent], Any]) -> pycrdt.Subscription:
        """Call a function for each edit. It cannot read the document."""

        def call(event: pycrdt.TransactionEvent) -> None:
            with self._observing():
                callback(event)

        with self._turn:  # pycrdt panics if another thread has a transaction
            return super().observe(callback if iscoroutinefunction(callback) else call)

    def observe_subdocs(self, callback: Callable[[pycrdt.SubdocsEvent], Any]) -> pycrdt.Subscription:
        """Call a function when a document within this one is added or removed."""
        with self._turn:
            return super().observe_subdocs(callback)

    def __setitem__(self, key: str, value: Any) -> None:
        super().__setitem__(key, value)
        self._shared[key] = value

    def get(self, key: str, *, type: type[Any]) -> Any:
        shared = self._shared.get(key)
        return shared if isinstance(shared, type) else super().get(key, type=type)

    @property
    def is_empty(self) -> bool:
        """Whether the document has never been edited."""
        return self.get_state() == _EMPTY

    def follow(self, function: Callable[[pycrdt.TransactionEvent], None]) -> None:
        """Call a function of the node for each edit, until ``release``."""
        self._followers.append(self.observe(function))

    def follow_always(self, function: Callable[[pycrdt.TransactionEvent], None]) -> None:
        """Call a function for each edit, also after ``release``. This bypasses ``observe``, which would give pycrdt a
        reference to the document, and so keep it in memory."""
        self._lasting = self._doc.observe(function)

    def release(self) -> None:
        """Remove the node's functions that observe the document, because the node has stopped or the program closes the
        document. Python's garbage collector cannot see pycrdt's references to them, so they would keep the node in
        memory."""
        self._is_unknown |= self._initial_sync is not None and self._initial_sync.was_cut_short
        self._remove = self._initial_sync = None
        while self._followers:
            self.unobserve(self._followers.pop())

    def keep(self, file: ContentFile) -> None:
        """Write all edits to a file from now on. If the file has content already, this content is added to the
        document. Raises StoreError.

        To survive damage, the file stores each edit redundantly, with copies 4 KiB apart. Only the last edits before a
        crash may lack the distant copy. The initial text is inserted only if the file is new.
        """
        subscription = None
        try:
            updates = file.open()
            # Hold the lock from loading until observing. Otherwise the file would miss an edit that another thread
            # makes in between.
            with self._turn:
                is_empty = self.is_empty
                for update in dict.fromkeys((*updates, *file.rescued)):  # Yjs accepts updates in any order
                    self.apply_update(update)
                subscription = self.observe(lambda event: file.write(event.update))
            if not is_empty:
                file.rewrite()
            file.start()
        except BaseException as error:
            if subscription is not None:
                self.unobserve(subscription)
            file.close()
            if isinstance(error, ValueError):  # pycrdt cannot read an update
                raise StoreError(f"the store {file.path} cannot be read: {error}") from error
            raise
        self._followers.append(subscription)

    def note_own_edit(self, *, is_too_late: bool) -> None:
        """Note that the transaction that is being committed has an edit of the program."""
        if is_too_late:
            self._edit_check = partial(_refuse_late_edit, self._name)
        elif self._file is not None:
            self._edit_check = self._file.require_written

    def take_edit_check(self) -> Callable[[], None]:
        """Return a function that raises NodeStopped or StoreError if the last commit was not shared or stored."""
        check, self._edit_check = self._edit_check, None
        return check or (lambda: None)

    def require_open(self) -> None:
        """Raise ObjectClosed if the program has closed the document."""
        if self._is_closed:
            raise ObjectClosed("document", self._name)

    def whole(self) -> bytes:
        """Return all edits for the file, also after the program has closed the document."""
        with self._turn, super().transaction():
            return self.get_update()

    def close(self) -> None:
        """Close the document on this node, for all threads. ``node.document`` opens it again.

        The call first waits until another node has the edits of this one, as ``node.stop`` does. The end of a ``with``
        block closes the document, too. Raises UsageError within a transaction, also of another document.
        """
        if holds_transaction():
            raise UsageError("a document cannot be closed within a transaction, or by a function that observes one")
        with self._turn:  # another thread may have a transaction
            remove = self._remove
        errors = []
        if remove is not None:
            errors = self._lent.save_all()
            remove(self)
        if self._file is not None:
            self._file.wait()
        raise_first(errors)

    def end(self, take_edits: Callable[[], object]) -> None:
        """Wait until no other thread has a transaction, call ``take_edits`` to process the last edits, and refuse all
        later transactions."""
        with self._turn:
            take_edits()
            self._is_closed = True
            self.release()
            self._shared.clear()  # functions that observe these objects would keep this document in memory

    @property
    def store_error(self) -> str:
        """The reason why the latest edits could not be written to the store, for instance a full disk. Writing is tried
        again every few seconds; as soon as it succeeds, this is an empty text."""
        return "" if self._file is None else self._file.failure

    def transaction(self, origin: Any = None) -> pycrdt.Transaction:
        """Return the open transaction of this thread, or a new one if there is none."""
        begin = partial(super().transaction, origin)
        return cast("pycrdt.Transaction", _Turn(self, partial(self._begin, begin), None))

    def new_transaction(self, origin: Any = None, timeout: float | None = None) -> pycrdt.NewTransaction:
        """Return a new transaction. This thread must not have one already."""
        begin = partial(super().new_transaction, origin)
        return cast("pycrdt.NewTransaction", _Turn(self, partial(self._begin, begin), timeout))

    def _begin(self, begin: Callable[[], pycrdt.Transaction]) -> pycrdt.Transaction:
        if self._txn is None:
            self.require_open()
        return begin()
