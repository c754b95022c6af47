"""Remembers the outcomes of calls by their ids, so that a repeated call is answered without running it again."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from hashlib import blake2b
from typing import Final

import msgspec

from zyre.errors import InvalidType, ServiceError, ZyreError
from zyre.functions.own_exceptions import Expected, details_of
from zyre.replicas.records import Outcome, Raised, encode
from zyre.support.plain_text import text_of

__all__ = ["Outcomes", "ReplicaError", "UsedIds", "describe_exception", "rebuild_exception"]

#: The arguments and attributes of a stored exception may have this many bytes, and its text this many characters.
_MAX_EXCEPTION_SIZE: Final = 2048


class ReplicaError(ZyreError):
    """A replica has stopped, because its object may differ from that of the other members. Also raised for a repeated
    call that was applied so long ago that its result is gone. The text names the cause and the remedy."""


class Outcomes(OrderedDict[str, Outcome]):
    """The latest outcomes: at most ``count``, with at most ``size`` bytes of results."""

    def __init__(self, count: int, size: int, known: Iterable[tuple[str, Outcome]]) -> None:
        super().__init__(known)
        self._count, self._free = count, size - sum(map(_size_of, self.values()))

    def add(self, id: str, outcome: Outcome) -> list[str]:
        """Returns the ids of the outcomes that have been removed to make room."""
        self[id] = outcome
        self._free -= _size_of(outcome)
        removed = []
        while len(self) > self._count or self._free < 0:
            oldest, its_outcome = self.popitem(last=False)
            self._free += _size_of(its_outcome)
            removed.append(oldest)
        return removed


class UsedIds:
    """A set of ids that takes eight bytes for each. ``buckets`` has their hashes, sorted by the first ten bits. A false
    match is very unlikely, and would only make a call raise."""

    def __init__(self, buckets: dict[int, bytes]) -> None:
        self.buckets = buckets

    def add(self, id: str) -> None:
        bucket, digest = _hash_of(id)
        self.buckets[bucket] = self.buckets.get(bucket, b"") + digest

    def __contains__(self, id: str) -> bool:
        if not self.buckets:
            return False
        bucket, digest = _hash_of(id)
        return digest in self.buckets.get(bucket, b"")


def _hash_of(id: str) -> tuple[int, bytes]:
    digest = blake2b(id.encode(), digest_size=10).digest()
    return int.from_bytes(digest[:2]) >> 6, digest[2:]


def _size_of(outcome: Outcome) -> int:
    # All members must forget the same ids, but the text of an exception can differ between versions of Python.
    return 0 if outcome.has_raised else len(outcome.data)


def describe_exception(error: BaseException) -> bytes:
    kind, text = type(error), text_of(error)[:_MAX_EXCEPTION_SIZE].encode(errors="replace").decode()
    details = details_of(error, ["Exception"], _MAX_EXCEPTION_SIZE) if isinstance(error, Exception) else b""
    return encode(Raised(kind.__module__, kind.__qualname__, text, details))


def rebuild_exception(data: bytes, method: str, replica: str) -> ServiceError:
    """Undo ``describe_exception``, as for ``raises=``. If the program has not loaded the class, the result is a plain
    ServiceError."""
    raised = msgspec.msgpack.decode(data, type=Raised)
    error = ServiceError(method, f"the replica {replica!r}", raised.kind, raised.text)
    error._details = raised.details
    kinds = [kind for kind in _subclasses(Exception) if kind.__qualname__ == raised.kind]
    # The module's name may differ, because a script is called "__main__" only on the computer that runs it.
    for kind in sorted(kinds, key=lambda kind: (kind.__module__ != raised.module, issubclass(kind, ServiceError))):
        with suppress(InvalidType):
            return Expected(kind).rebuild(error)
    return error


def _subclasses(kind: type[Exception]) -> Iterator[type[Exception]]:
    yield kind
    for subclass in kind.__subclasses__():
        yield from _subclasses(subclass)
