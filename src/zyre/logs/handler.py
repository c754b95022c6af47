"""The logging handler that stores a program's log lines, so that viewers such as ``zyre logs`` can fetch them."""

from __future__ import annotations

import logging
import weakref
from collections.abc import Collection, Iterable
from typing import Any, Final

from zyre.engine.node_host import NodeHost
from zyre.errors import NodeStopped
from zyre.logs.store import Arguments, LineStore
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.support import log_shield

__all__ = ["Handler", "install", "loggers_with"]

#: Maximum length of one log line, in characters. Longer texts are truncated, so that a single line cannot push all
#: others out of the store.
_MAX_LINE_CHARS: Final = 16_384
#: Log arguments of these types are immutable, so formatting the message can wait until a viewer asks for the line.
_FIXED: Final = frozenset((str, int, float, bool, type(None)))
#: A message with an integer argument of this magnitude or more is formatted at once. Python's integers can be of any
#: size, so storing them would evade the store's memory limit.
_MAX_STORED_INTEGER: Final = 1 << 64

_formatter: Final = logging.Formatter()


class Handler(logging.Handler):
    """Keeps the newest lines of a program, so that ``zyre logs`` can show them on any machine:

        logging.getLogger().addHandler(zyre.logs.Handler(node))

    Keeps 1 MiB or 10 minutes in memory, whichever is less. Nothing is sent until a viewer asks. Logging never waits for
    the network, and never raises an exception because of this handler. ``zyre collect`` gets the warnings, too.

    Only the filters of the logger and of this handler apply, not those of other handlers. To hide passwords, add your
    filter to this handler: a filter on a logger does not see the lines of its child loggers. If an argument cannot be
    converted to text, the line says so. To stop sending lines, remove the handler from its logger.
    """

    def __init__(self, node: ServiceNode, level: int | str = logging.NOTSET) -> None:
        super().__init__(level)
        # This constructor may run inside ``logging.config.dictConfig``, which holds the global lock of ``logging``. It
        # must not take the node's lock then: another thread may hold the node's lock while it waits for the logging
        # lock, and the two would deadlock.
        self._store = store_of(node)
        self._store.handlers.add(self)
        self._is_unused = True
        host = runtime_of(node).host
        self._spawn = host.spawn
        recorder = host.flight_recorder if isinstance(host, NodeHost) else None
        self._recorded = None if recorder is None else recorder.program_warnings

    def handle(self, record: logging.LogRecord) -> bool:
        """Keep a record, unless a filter of this handler drops it."""
        try:
            if self._is_unused:
                self._is_unused = False
                self._store.had_handler_on_logger |= bool(loggers_with(self))
            last_resort = logging.lastResort  # None if the program has disabled Python's fallback handler
            if record.levelno >= logging.WARNING and last_resort is not None and self._is_alone(record.name):
                last_resort.handle(record)
            kept = self.filter(record)
            if kept:
                self.emit(record if kept is True else kept)  # a filter can return another record
            return bool(kept)
        except Exception:  # a filter of the program failed
            return False

    def _is_alone(self, name: str) -> bool:
        """Whether the logger ``name`` has only handlers of this class, and this handler is the first of them.

        Python prints warnings to standard error as long as a logger has no handler. Adding our handler would silence
        them, so ``handle`` prints them itself if this method returns True.
        """
        found: Handler | None = None
        known = logging.root.manager.loggerDict.get(name)
        logger: logging.Logger | None = known if isinstance(known, logging.Logger) else logging.root
        while logger is not None:
            for handler in logger.handlers:
                if not isinstance(handler, Handler):
                    return False
                found = found or handler
            logger = logger.parent if logger.propagate else None
        return found is self

    def emit(self, record: logging.LogRecord) -> None:
        """Keep a record."""
        if not self._store.is_open or _is_own(record):
            return
        try:
            self._keep(record)
            # the flight recorder already gets zyre's own warnings
            if self._recorded is not None and record.name not in log_shield.NAMES:
                self._recorded.keep(record)
        except Exception:  # a record that the program itself has built, with attributes of wrong types
            self._store.add(logging.NOTSET, "", str(record.name), "(a record that cannot be shown)", None, "", 0)

    def close(self) -> None:
        """Called by ``logging`` when the program ends, or when it reconfigures logging.

        A reconfiguration removes all handlers from the loggers that it names. Viewers still want the lines, so in that
        case this handler adds itself again.
        """
        super().close()
        lock: Any = getattr(logging, "_lock", None)
        # During a reconfiguration, the calling thread holds the global lock of ``logging``. If it doesn't hold the
        # lock, this is an ordinary close, as at the end of the program, and there is nothing to do.
        if self._store.is_open and hasattr(lock, "_is_owned") and lock._is_owned():
            places = loggers_with(self)
            self._spawn(lambda: self._return_to(places or [logging.root], lock))

    def _return_to(self, loggers: Iterable[logging.Logger], lock: Any) -> None:
        """Add this handler back to each of ``loggers``, unless that logger already has a handler for the same node.

        ``lock`` is the global lock of ``logging``. Taking it makes this call wait until the reconfiguration is over.
        """
        with lock:
            for logger in loggers:
                logger.addHandler(self)
                same = [one for one in logger.handlers if isinstance(one, Handler) and one._store is self._store]
                if len(same) > 1:
                    logger.removeHandler(self)
            # Configuring the module logging also empties its list of all handlers. So add this handler to the list
            # again. Otherwise the next configuration would remove the handler without calling ``close``.
            known: Any = getattr(logging, "_handlerList", None)
            if known is not None and not any(reference() is self for reference in known):
                logging._addHandlerRef(self)  # type: ignore[attr-defined]

    def _keep(self, record: logging.LogRecord) -> None:
        message, arguments = record.msg, record.args
        # Formatting is postponed only for a plain LogRecord. A subclass may hide passwords in its ``getMessage``, so it
        # is formatted at once.
        size = _size(arguments) if type(message) is str and type(record) is logging.LogRecord else -1
        if size >= 0:
            size += len(message)
        if not 0 <= size <= _MAX_LINE_CHARS:
            message, arguments = cut(_text(record)), None
            size = len(message)
        traceback = ""
        if record.exc_info or record.exc_text or record.stack_info:
            traceback = _traceback(record)
            size += len(traceback)
        # A record from ``logging.makeLogRecord`` can have any types in these fields. Convert them, because a viewer
        # refuses a whole batch of lines if one field has the wrong type.
        level, level_name, name = int(record.levelno), str(record.levelname), str(record.name)
        self._store.add(level, level_name, name, message, arguments, traceback, size)


def install(node: ServiceNode, level: int | str = logging.NOTSET) -> Handler:
    """Add a Handler for a node to the root logger, unless it has one, and return it."""
    root = logging.getLogger()
    store = store_of(node)
    for handler in [one for one in root.handlers if isinstance(one, Handler)]:
        if handler._store is store:
            handler.setLevel(level)
            return handler
        if not handler._store.is_open:  # remove the handler of a stopped node, which would keep that node in memory
            root.removeHandler(handler)
    handler = Handler(node, level)
    root.addHandler(handler)
    store.had_handler_on_logger = True
    return handler


def loggers_with(handler: logging.Handler) -> list[logging.Logger]:
    """The loggers to which a handler is added at present."""
    known = (logging.root, *list(logging.root.manager.loggerDict.values()))
    return [one for one in known if isinstance(one, logging.Logger) and handler in one.handlers]


def _is_own(record: logging.LogRecord) -> bool:
    """Whether this is one of zyre's own debug lines. These are never sent to viewers: sending a message logs more of
    them, which would cause an endless loop.
    """
    name = record.name
    return record.levelno <= logging.DEBUG and (name == "zyre" or name.startswith("zyre."))


def _size(arguments: Arguments) -> int:
    """Return the total length of the strings among the arguments, or -1 if the message must be formatted at once,
    because an argument is mutable or a huge integer.
    """
    if not arguments:
        return 0
    values: Collection[object] = arguments if type(arguments) is tuple else ()
    if type(arguments) is dict:
        values = arguments.values()
    elif type(arguments) is not tuple:
        return -1
    size = 0
    for value in values:
        kind = type(value)
        if kind is str:
            size += len(value)  # type: ignore[arg-type]
        elif kind not in _FIXED or (kind is int and not -_MAX_STORED_INTEGER < value < _MAX_STORED_INTEGER):  # type: ignore[operator]
            return -1
    return size


def _text(record: logging.LogRecord) -> str:
    try:
        return record.getMessage()
    except Exception as error:
        message = record.msg if isinstance(record.msg, str) else type(record.msg).__name__
        return f"{message} (its arguments cannot be shown: {type(error).__name__})"


def _traceback(record: logging.LogRecord) -> str:
    first = record.exc_text or (traceback_of(record.exc_info) if record.exc_info else "")
    return _cut_traceback("\n".join(filter(None, (first, str(record.stack_info or "")))))


def traceback_of(info: Any) -> str:
    """The traceback of an exception as text. ``info`` is a result of ``sys.exc_info``."""
    try:
        return _cut_traceback(_formatter.formatException(info))
    except Exception as error:
        return f"(the traceback cannot be shown: {type(error).__name__})"


def _cut_traceback(text: str) -> str:
    return (
        text if len(text) <= _MAX_LINE_CHARS else f"...\n{text[-_MAX_LINE_CHARS:]}"
    )  # keep the end, which names the error


def cut(text: str) -> str:
    """Truncate the text of a log line to the maximum length, and say how long it was."""
    return text if len(text) <= _MAX_LINE_CHARS else f"{text[:_MAX_LINE_CHARS]}… ({len(text):,} characters)"


# -- the store of a node -----------------------------------------------------------------------------------------------

_stores: Final[weakref.WeakKeyDictionary[ServiceNode, LineStore]] = weakref.WeakKeyDictionary()


def store_of(node: ServiceNode) -> LineStore:
    """The store with the lines of a node. The first call also starts the service that shows them to viewers."""
    store = _stores.get(node)
    if store is None:
        host = runtime_of(node).host
        store = LineStore(host.unadjusted_time)
        kept = _stores.setdefault(node, store)
        if kept is not store:  # another thread was faster
            return kept
        if runtime_of(node).hides_texts or host.lifecycle.over:
            store.close()
        else:
            host.spawn(lambda: _serve(node, store))
    return store


def _serve(node: ServiceNode, store: LineStore) -> None:
    from zyre.logs.service import logs_of  # imported here, because it imports this module

    try:
        logs_of(node).serve(store)
    except NodeStopped:
        store.close()
