"""The results of a call to all providers. If some are missing, the program cannot take the others for the whole."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from functools import wraps
from typing import Any, Final

from zyre.errors import CallError, PayloadError, PeerError
from zyre.services.ending import End, Rest, Steps, Work, counted
from zyre.services.runtime import ServiceNode, runtime_of

__all__ = ["Errors", "IncompleteResults", "Results", "UnseenErrors"]

type Errors = dict[str, CallError | PayloadError]

#: The methods of a dict that reveal its content.
_READERS: Final = (
    *("__contains__", "__eq__", "__getitem__", "__iter__", "__len__", "__ne__", "__or__", "__reversed__", "__ror__"),
    *("copy", "get", "items", "keys", "pop", "popitem", "setdefault", "values"),
)

_log = logging.getLogger("zyre")


class Results[R](dict[str, R]):
    """The results of a call to all providers, keyed by the names of their nodes. If several nodes have the same name,
    their keys also include the uuid, as in ``"arm (A1B2C3)"``.

    If a provider has failed, each use of the dict raises its exception, until the program has read ``errors``.
    """

    def __init__(self, values: Mapping[str, R] | None = None, errors: Errors | None = None) -> None:
        super().__init__(values or {})
        self._errors = errors or {}

    @property
    def errors(self) -> Errors:
        """The exception for each provider that has no result."""
        return self._errors


class UnseenErrors:
    """Makes the end of a node fail if its program has discarded incomplete results without any use."""

    def __init__(self, node: ServiceNode) -> None:
        self.kept: dict[int, str] = {}
        """The first error of each result that still exists, by the result's ``id``."""
        self._dropped, self._last_dropped = 0, ""
        self._host = runtime_of(node).host
        runtime_of(node).last_messages.add_work(Work.CALLS, self._rest)

    def drop(self, key: int) -> None:
        """Note that the program can no longer use a result."""
        if (error := self.kept.pop(key, None)) is not None:
            self._dropped, self._last_dropped = self._dropped + 1, error
            # The end of a server may be months away.
            _log.error("the program has discarded the results of a call to all providers, and one failed: %s", error)
            self._host.note_raised(PeerError(error), "a call to all providers", id(self))

    def _rest(self, end: End) -> Steps:
        # A result that still exists may be used after the end, and then raises by itself.
        self._host.note_handled(id(self))
        while self._dropped:
            yield Rest(f"{counted(self._dropped, 'call')} to all providers ({self._last_dropped})", None, 0.0)


class IncompleteResults[R](Results[R]):
    """Results that lack at least one provider."""

    def __init__(self, values: Mapping[str, R], errors: Errors, unseen: UnseenErrors) -> None:
        super().__init__(values, errors)
        self._unseen, self._is_accepted = unseen, False
        unseen.kept[id(self)] = str(next(iter(errors.values())))

    @property
    def errors(self) -> Errors:
        self._is_accepted = True
        self._unseen.kept.pop(id(self), None)
        return self._errors

    def require_accepted(self) -> None:
        """Raise the first error, unless the program has read ``errors``."""
        if not self._is_accepted:
            error = next(iter(self._errors.values()))
            if self._unseen.kept.pop(id(self), None) is not None:
                error.add_note("To use the results of the other providers, read the attribute 'errors' first.")
            raise error.with_traceback(None)

    def __repr__(self) -> str:
        values = dict.__repr__(self)
        return values if self._is_accepted else f"<incomplete results {values}, without {', '.join(self._errors)}>"

    def __str__(self) -> str:
        self.require_accepted()
        return repr(self)

    def __reduce__(self) -> tuple[object, ...]:
        return Results, (self.copy(), self._errors)

    def __del__(self) -> None:
        self._unseen.drop(id(self))


def _guarded(method: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(method)
    def read(results: IncompleteResults[Any], /, *args: Any) -> Any:
        results.require_accepted()
        return method(results, *args)

    return read


for _name in _READERS:
    setattr(IncompleteResults, _name, _guarded(getattr(dict, _name)))
