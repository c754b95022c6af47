"""Remembers the outcomes of calls by their ids, so that a repeated call is answered without running it again."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final

from zyre.conversion import UnsendableValue, from_frames, to_frames, to_plain
from zyre.errors import ZyreError
from zyre.replicas.records import Outcome

__all__ = ["Outcomes", "ReplicaError", "describe_exception", "rebuild_exception"]

#: Largest stored form of an exception, in bytes. Beyond it, only the class and the start of the text are stored.
_MAX_EXCEPTION_BYTES: Final = 4096


class ReplicaError(ZyreError):
    """A replica has stopped, because its object may differ from that of the other members. Also raised for a repeated
    call that was applied so long ago that its result is gone. The text names the cause and the remedy."""


class Outcomes(OrderedDict[str, Outcome]):
    """The latest outcomes: at most ``count``, with at most ``size`` bytes of results."""

    def __init__(self, count: int, size: int, known: Iterable[tuple[str, Outcome]]) -> None:
        super().__init__(known)
        self._count, self._free = count, size - sum(map(_size_of, self.values()))

    def add(self, id: str, outcome: Outcome) -> None:
        self[id] = outcome
        self._free -= _size_of(outcome)
        while len(self) > self._count or self._free < 0:
            self._free += _size_of(self.popitem(last=False)[1])


def _size_of(outcome: Outcome) -> int:
    # All members must forget the same ids, but the text of an exception can differ between versions of Python.
    return 0 if outcome.has_raised else len(outcome.data)


def describe_exception(error: BaseException) -> bytes:
    """Encode the class of an exception, its arguments, and those of its attributes that can be sent."""
    kind, attributes = type(error), {}
    for name, value in vars(error).items():
        with suppress(UnsendableValue):
            attributes[name] = to_plain(value)
    with suppress(UnsendableValue):
        (data,) = to_frames([kind.__module__, kind.__qualname__, to_plain(error.args), attributes])
        if len(data) <= _MAX_EXCEPTION_BYTES:
            return data
    return to_frames([kind.__module__, kind.__qualname__, [str(error)[:500]], {}])[0]


def rebuild_exception(data: bytes) -> BaseException:
    """Undo ``describe_exception``. Only classes that the program has loaded are used."""
    module, name, arguments, attributes = from_frames((data,))
    # The module's name may differ, because a script is called "__main__" only on the computer that runs it.
    kinds = [kind for kind in _subclasses(BaseException) if kind.__qualname__ == name]
    for kind in sorted(kinds, key=lambda kind: kind.__module__ != module):
        with suppress(TypeError):
            # The constructor may have other parameters than ``args``, so it is not called.
            error = kind.__new__(kind, *arguments)
            error.args = tuple(arguments)
            vars(error).update(attributes)
            return error
    return ReplicaError(f"this call has raised {name}{tuple(arguments)}, and this program has no such class")


def _subclasses(kind: type[BaseException]) -> Iterator[type[BaseException]]:
    for subclass in kind.__subclasses__():
        yield subclass
        yield from _subclasses(subclass)
