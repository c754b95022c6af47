"""Lists and dicts that write through: each change, also of a nested list or dict, saves the whole value at its source.

They are subclasses of ``list`` and ``dict``, so reading them runs no Python code, and JSON encoders accept them.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from functools import partial
from sys import getrefcount
from threading import current_thread
from typing import Any, Final, SupportsIndex

__all__ = ["CONTAINERS", "LiveDict", "LiveList", "LiveSet", "Source", "change_and_save", "plain", "source_of"]


class Source(ABC):
    """The place from which a value was read. ``saved`` is the value as it was read or last saved, in a form that the
    subclass chooses."""

    __slots__ = ("_links", "_parts", "_snapshot", "reader", "saved")

    def __init__(self, saved: Any) -> None:
        self.saved = saved
        self.reader = current_thread()
        self._parts: list[Any] = []
        """The whole value, followed by its nested lists and dicts."""
        self._links = 0
        """The number of references from one part to another."""
        self._snapshot: Any = None
        """A plain copy of the value after its last known change. None during a change."""

    def live(self, value: Any) -> Any:
        """Return a deep copy of a list or dict that saves its changes here. The caller must not change ``value``."""
        whole = LiveDict(value) if isinstance(value, dict) else LiveList(value)
        whole._source = self
        self._find_parts(whole, adopts=True)
        self._snapshot = value
        return whole

    @property
    def whole(self) -> Any:
        """The value, or None after ``release``."""
        return self._parts[0] if self._parts else None

    @property
    def is_held(self) -> bool:
        """Whether the program still refers to any part of the value."""
        # Weak references cannot tell us, because we need the value after the program has dropped it. ``_parts`` and the
        # argument of ``getrefcount`` account for two references to each part.
        return sum(map(getrefcount, self._parts)) > 2 * len(self._parts) + self._links

    @property
    def was_bypassed(self) -> bool:
        """Whether the value was changed without its methods."""
        snapshot = self._snapshot
        try:
            return snapshot is not None and self._parts[0] != snapshot
        except RecursionError:  # a peer's value may be nested more deeply than the stack allows
            return False
        except ValueError:  # an array has replaced another part
            return True

    def save_bypassed(self) -> None:
        """Save a change that has bypassed the value's methods. If this raises, the change is not tried again."""
        with self.changing():
            if self.was_bypassed:
                whole, self._snapshot = self._parts[0], None
                try:
                    self.save(whole)
                finally:
                    # Leave new parts as they are: ``heapq`` could not compare its next tuple with a list.
                    self._note_change(whole, adopts=False)

    def release(self) -> None:
        """Free a value that the program has dropped. Its parts and this object refer to each other."""
        self._snapshot, self._parts = None, []

    def _note_change(self, whole: Any, *, adopts: bool) -> None:
        self._find_parts(whole, adopts=adopts)
        with suppress(RecursionError):
            self._snapshot = plain(whole)

    def _find_parts(self, whole: Any, *, adopts: bool) -> None:
        """List the parts of the value. With ``adopts``, replace nested lists, tuples and dicts that do not save their
        changes here with copies that do."""
        parts, links, seen = [whole], 0, {id(whole)}
        # This is a loop and not a recursion, because a peer's value may be nested more deeply than the stack allows.
        for outer in parts:
            is_dict = type(outer) is LiveDict
            if _SCALARS.issuperset(map(type, outer.values() if is_dict else outer)):
                continue
            put: Any = dict.__setitem__ if is_dict else list.__setitem__
            for place, part in outer.items() if is_dict else enumerate(outer):
                if type(part) in _LIVE and getattr(part, "_source", None) is self:
                    inner = part
                elif adopts and isinstance(part, (dict, list, tuple)):
                    inner = LiveDict(part) if isinstance(part, dict) else LiveList(part)
                    inner._source = self
                    put(outer, place, inner)
                else:
                    continue
                links += 1
                if id(inner) not in seen:
                    seen.add(id(inner))
                    parts.append(inner)
        self._parts, self._links = parts, links

    def before_change(self) -> None:  # noqa: B027
        """Called before a method changes the value. If this raises, the change is not made."""

    @abstractmethod
    def changing(self) -> AbstractContextManager[object]:
        """Return a reentrant lock, which is held while the value is changed and saved."""

    @abstractmethod
    def save(self, value: Any) -> None:
        """Write the changed value, and replace ``saved``. If this raises before that, the change is undone."""


def change_and_save(
    source: Source, whole: Any, change: Callable[[], Any], undoer: Callable[[], Callable[[], object]]
) -> Any:
    """Change a part of the value ``whole``, save the value, and return the result of ``change``. ``undoer`` is called
    before the change, and returns the function that undoes it."""
    source.before_change()
    with source.changing():
        undo, saved, snapshot = undoer(), source.saved, source._snapshot
        source._snapshot = None
        try:
            result = change()
            source.save(whole)
        except BaseException:
            if source.saved is saved:
                undo()
                source._snapshot = snapshot
            else:
                source._note_change(whole, adopts=True)
            raise
        source._note_change(whole, adopts=True)
    return result


def _saving(change: Callable[..., Any], *, removes: bool = False) -> Any:
    """Wrap a method of list or dict so that it saves the value. With ``removes``, the method returns a part that it has
    removed, and the caller gets a plain copy of that part."""

    def method(self: LiveList | LiveDict | LiveSet, /, *args: Any, **kwargs: Any) -> Any:
        source: Source | None = getattr(self, "_source", None)
        # A library such as dataclasses may have made this object with ``type(value)(...)``. Or the program has removed
        # it from a value, and has dropped that value.
        if source is None or not (parts := source._parts):
            return change(self, *args, **kwargs)
        result = change_and_save(source, parts[0], partial(change, self, *args, **kwargs), self._undoer)
        return plain(result) if removes else result

    method.__name__, method.__doc__ = change.__name__, change.__doc__
    return method


class LiveList(list[Any]):
    """A list that saves each change. Its copies and pickles are plain lists."""

    __slots__ = ("_source",)

    _source: Source

    append = _saving(list.append)
    clear = _saving(list.clear)
    extend = _saving(list.extend)
    insert = _saving(list.insert)
    pop = _saving(list.pop, removes=True)
    remove = _saving(list.remove)
    reverse = _saving(list.reverse)
    sort = _saving(list.sort)
    __delitem__ = _saving(list.__delitem__)
    __iadd__ = _saving(list.__iadd__)
    __imul__ = _saving(list.__imul__)
    _assign = _saving(list.__setitem__)

    def __setitem__(self, index: SupportsIndex | slice, value: Any) -> None:
        # ``rows[0] += [1]`` ends by assigning a part that has saved itself already.
        if not (type(value) in _LIVE and isinstance(index, int) and self[index] is value):
            self._assign(index, value)

    def _undoer(self) -> Callable[[], object]:
        return partial(list.__setitem__, self, slice(None), self.copy())

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return list, (), None, iter(self)


class LiveDict(dict[Any, Any]):
    """A dict that saves each change. Its copies and pickles are plain dicts."""

    __slots__ = ("_source",)

    _source: Source

    clear = _saving(dict.clear)
    pop = _saving(dict.pop, removes=True)
    popitem = _saving(dict.popitem, removes=True)
    update = _saving(dict.update)
    __delitem__ = _saving(dict.__delitem__)
    __ior__ = _saving(dict.__ior__)
    _assign = _saving(dict.__setitem__)

    def __setitem__(self, key: Any, value: Any) -> None:
        # ``game["tags"] += [1]`` ends by assigning a part that has saved itself already.
        if not (type(value) in _LIVE and self.get(key) is value):
            self._assign(key, value)

    def setdefault(self, key: Any, default: Any = None, /) -> Any:
        if key not in self:
            self._assign(key, default)
        return self[key]

    def _undoer(self) -> Callable[[], object]:
        return partial(_refill, dict, self, self.copy())

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return dict, (), None, None, iter(self.items())


class LiveSet(set[Any]):
    """A set that saves each change. Its copies and pickles are plain sets."""

    __slots__ = ("_source",)

    _source: Source

    add = _saving(set.add)
    clear = _saving(set.clear)
    difference_update = _saving(set.difference_update)
    discard = _saving(set.discard)
    intersection_update = _saving(set.intersection_update)
    pop = _saving(set.pop)
    remove = _saving(set.remove)
    symmetric_difference_update = _saving(set.symmetric_difference_update)
    update = _saving(set.update)
    __iand__ = _saving(set.__iand__)
    __ior__ = _saving(set.__ior__)
    __isub__ = _saving(set.__isub__)
    __ixor__ = _saving(set.__ixor__)

    def _undoer(self) -> Callable[[], object]:
        return partial(_refill, set, self, self.copy())

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return set, (list(self),)

    def __repr__(self) -> str:
        return repr(set(self))


def _refill(kind: Any, container: object, content: object) -> None:
    kind.clear(container)
    kind.update(container, content)


#: The types of decoded values that a program can change in place.
CONTAINERS: Final[frozenset[type]] = frozenset((list, dict))
_LIVE: Final[frozenset[type]] = frozenset((LiveList, LiveDict, LiveSet))
_SCALARS: Final[frozenset[type]] = frozenset((str, int, float, bool, type(None)))


def source_of(value: object) -> Source | None:
    """Return the source of a list or dict that writes through, and None for any other value."""
    return getattr(value, "_source", None) if type(value) in _LIVE else None


def plain(value: Any) -> Any:
    """Return a deep copy of nested lists, dicts and tuples in which no part writes through."""
    kind = type(value)
    if kind is dict or kind is LiveDict:
        return {key: plain(part) for key, part in value.items()}
    if kind is list or kind is LiveList:
        return [part if type(part) in _SCALARS else plain(part) for part in value]
    if kind is LiveSet:
        return set(value)
    return tuple(map(plain, value)) if kind is tuple else value
