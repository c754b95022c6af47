"""Lists and dicts that write through: each change, also of a nested list or dict, saves the whole value at its source.

They are subclasses of ``list`` and ``dict``, so reading them runs no Python code, and JSON encoders accept them.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any, Final, SupportsIndex

__all__ = ["CONTAINERS", "LiveDict", "LiveList", "Source", "live", "plain", "source_of"]


class Source(ABC):
    """The place from which a value was read."""

    __slots__ = ("saved",)

    #: The value as it was read or last saved, in a form that the subclass chooses.
    saved: Any

    @abstractmethod
    def changing(self) -> AbstractContextManager[object]:
        """Return a reentrant lock, which is held while the value is changed and saved."""

    @abstractmethod
    def save(self, value: Any) -> None:
        """Write the changed value, and replace ``saved``. If this raises before that, the change is undone."""


def _saving(change: Callable[..., Any], *, removes: bool = False) -> Any:
    """Wrap a method of list or dict so that it saves the value. With ``removes``, the method returns a part that it has
    removed, and the caller gets a plain copy of that part."""

    def method(self: LiveList | LiveDict, /, *args: Any, **kwargs: Any) -> Any:
        owner = getattr(self, "_owner", None)
        if owner is None:  # a library such as dataclasses has made this object with ``type(value)(...)``
            return change(self, *args, **kwargs)
        whole = self if isinstance(owner, Source) else owner
        source = whole._owner
        with source.changing():
            before, saved = self.copy(), source.saved
            try:
                result = change(self, *args, **kwargs)
                source.save(whole)
            except BaseException:
                if source.saved is saved:
                    self._restore(before)
                raise
            finally:
                _adopt_parts(self, whole)
        return plain(result) if removes else result

    method.__name__, method.__doc__ = change.__name__, change.__doc__
    return method


class LiveList(list[Any]):
    """A list that saves each change. Its copies and pickles are plain lists."""

    __slots__ = ("_owner",)

    #: The source if this is the whole value, and otherwise the whole value.
    _owner: Any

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

    def _restore(self, before: Any) -> None:
        list.__setitem__(self, slice(None), before)

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return list, (), None, iter(self)


class LiveDict(dict[Any, Any]):
    """A dict that saves each change. Its copies and pickles are plain dicts."""

    __slots__ = ("_owner",)

    #: The source if this is the whole value, and otherwise the whole value.
    _owner: Any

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

    def _restore(self, before: Any) -> None:
        dict.clear(self)
        dict.update(self, before)

    def __reduce_ex__(self, protocol: SupportsIndex) -> tuple[Any, ...]:
        return dict, (), None, None, iter(self.items())


#: The types of decoded values that a program can change in place.
CONTAINERS: Final[frozenset[type]] = frozenset((list, dict))
_LIVE: Final[frozenset[type]] = frozenset((LiveList, LiveDict))
_SCALARS: Final[frozenset[type]] = frozenset((str, int, float, bool, type(None)))


def live(value: Any, source: Source) -> Any:
    """Return a deep copy of a list or dict that saves its changes at ``source``."""
    whole = LiveDict(value) if isinstance(value, dict) else LiveList(value)
    whole._owner = source
    _adopt_parts(whole, whole)
    return whole


def _adopt_parts(container: LiveList | LiveDict, whole: LiveList | LiveDict) -> None:
    """Replace the nested lists and dicts that do not belong to ``whole`` yet with copies that do."""
    # This is a loop and not a recursion, because a peer's value may be nested more deeply than Python's stack allows.
    waiting: list[Any] = [container]
    for outer in waiting:
        is_dict = type(outer) is LiveDict
        if _SCALARS.issuperset(map(type, outer.values() if is_dict else outer)):
            continue
        put: Any = dict.__setitem__ if is_dict else list.__setitem__
        for place, part in outer.items() if is_dict else enumerate(outer):
            kind = type(part)
            if kind in _SCALARS or (kind in _LIVE and getattr(part, "_owner", None) is whole):
                continue
            if isinstance(part, (dict, list, tuple)):
                inner = LiveDict(part) if isinstance(part, dict) else LiveList(part)
                inner._owner = whole
                put(outer, place, inner)
                waiting.append(inner)


def source_of(value: object) -> Source | None:
    """Return the source of a value that ``live`` has returned, and None for any other value."""
    owner = getattr(value, "_owner", None) if type(value) in _LIVE else None
    return owner if isinstance(owner, Source) else None


def plain(value: Any) -> Any:
    """Return a deep copy of nested lists, dicts and tuples in which no part writes through."""
    kind = type(value)
    if kind is dict or kind is LiveDict:
        return {key: plain(part) for key, part in value.items()}
    if kind is list or kind is LiveList:
        return [plain(part) for part in value]
    return tuple(map(plain, value)) if kind is tuple else value
