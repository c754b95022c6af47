"""The classes with which programs use shared state: a dict, its maps and its counters."""

from __future__ import annotations

from collections.abc import Callable, ItemsView, Iterable, Iterator, KeysView, Mapping, MutableMapping, ValuesView
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import Any, Final, Self, cast, overload

from zyre.conversion import WrongValue, check_annotation
from zyre.errors import NodeStopped, RecvTimeout
from zyre.services.feed import Feed
from zyre.services.meeting.initial_sync import SharedData
from zyre.state import counters
from zyre.state.content import Content
from zyre.state.guest_notes import author_of
from zyre.state.live_objects import can_change, source_of
from zyre.state.origins import registry
from zyre.state.overwriting import encode_over, has_fields
from zyre.state.replica import COUNTER, MAP, Replica, Slot, Update
from zyre.state.sources import CounterTotals, KeySource, ObjectSource, check_open
from zyre.state.values import (
    PACKED,
    Change,
    StateError,
    UnfitChange,
    check_key,
    check_name,
    decode_value,
    decode_values,
    encode_value,
    has_marks,
    is_packed,
    read_value,
)
from zyre.support.live_values import CONTAINERS, Source

__all__ = ["Counter", "State", "StateMap", "blind"]


#: Default of an argument for which None is a valid value.
_MISSING: Final[Any] = object()
_NONE: Final[Any] = None
#: If a state has more keys than this, ``repr`` shows only their number.
_MAX_KEYS_IN_REPR: Final = 100
_SCALARS: Final = frozenset((type(None), bool, int, float, str, bytes))


class _Section[T](MutableMapping[str, T]):
    """A dict with the plain keys of a state, or with those of one of its maps. Returned values write through: changing
    one of them writes its key."""

    def __init__(self, content: Content, section: str, annotation: Any, until: float | None = None) -> None:
        self._kept_node = content.owner()
        self._content = content
        self._section = section
        self._annotation = annotation
        self._until = until
        self._is_blind = False
        """Whether this object was made by ``blind``."""

    def __getitem__(self, key: str) -> T:
        value: T = self.get(key, _MISSING)
        if value is _MISSING:
            raise KeyError(key)
        return value

    @overload
    def get(self, key: str, default: None = None) -> T | None: ...

    @overload
    def get[D](self, key: str, default: D) -> T | D: ...

    def get(self, key: str, default: Any = None) -> Any:
        """Return the value of a key, or ``default`` if there is none."""
        slot = self._section, key
        encoded = self._content.peek(slot) if self._is_blind else self._content.get(slot)
        if encoded is None:
            return default
        value = read_value(encoded) if self._annotation is Any else PACKED
        if type(value) in _SCALARS:
            return value
        if self._is_blind:
            return decode_value(encoded, self._annotation, key)
        if value is not PACKED:
            return self._content.lent.lend(value, KeySource(self._content, slot, encoded, self._until))
        value = decode_value(encoded, self._annotation, key)
        return _lend(self._content, self._until, self._annotation, slot, value, encoded)

    def __setitem__(self, key: str, value: T) -> None:
        self._check_open(check_key(key))
        slot, kind = (self._section, key), type(value)
        # The usual case: nothing of the stored value has to be kept.
        if self._annotation is Any and (
            kind in _SCALARS or (kind in CONTAINERS and not has_marks(self._content.known(slot) or b""))
        ):
            self._content.write({slot: encode_value(key, value)})
        elif (source := source_of(value)) is None:
            self._content.write({slot: self._encode(key, value, None)})
        else:
            self._content.assign_back(slot, self._encode(key, value, source), source)

    def _encode(self, key: str, value: object, source: Source | None) -> bytes:
        """Encode the new value of a key. ``source`` is the place from which the value was read."""
        slot, annotation = (self._section, key), self._annotation
        if annotation is Any or not has_fields(annotation):
            return encode_over(key, value, annotation, self._content.known(slot))
        # The stored value may have fields that we must keep, so a new node has to wait for it.
        return encode_over(key, value, annotation, self._content.peek(slot), is_in_place=source is not None)

    def _decode_popped(self, key: str, encoded: bytes) -> Any:
        return _detach(decode_value(encoded, self._annotation, key), self._annotation, encoded)

    def _decode_all(self, encoded: dict[str, bytes]) -> dict[str, T]:
        return decode_values(encoded, self._annotation)

    def __delitem__(self, key: str) -> None:
        if key not in self:
            raise KeyError(key)
        self._check_open(key)
        self._content.write({(self._section, key): None})

    def __contains__(self, key: object) -> bool:
        if not isinstance(key, str):
            return False
        slot = self._section, key
        return self._content.peek(slot) is not None if self._is_blind else self._content.has(slot)

    def __iter__(self) -> Iterator[str]:
        return iter(self._encoded())

    def __len__(self) -> int:
        self._content.begin_use()
        count = self._content.count(self._section)
        if not (count or self._is_blind):
            self._content.note_empty(self._section)
        return count

    def _encoded(self) -> dict[str, bytes]:
        self._content.begin_use()
        return self._content.section(self._section)

    def _read_all(self) -> dict[str, bytes]:
        """Like ``_encoded``, for values on which the program's later writes may rest."""
        encoded = self._encoded()
        if not self._is_blind:
            self._content.note_read(self._section, encoded)
        return encoded

    def __eq__(self, other: object) -> bool:
        """A comparison yields no value, so later writes don't rest on it."""
        if isinstance(other, _Section):
            other = other._decode_all(other._encoded())
        if not isinstance(other, Mapping):
            return NotImplemented
        return self._decode_all(self._encoded()) == dict(other.items())

    def copy(self) -> dict[str, T]:
        """Return a copy of the present content as a plain dict. Changing its values does not change the state."""
        return self._decode_all(self._read_all())

    # The next three methods return views of a copy, because another node can delete a key at any time.

    def keys(self) -> KeysView[str]:
        """Return a copy of the present keys. Later changes do not affect it."""
        return dict.fromkeys(self).keys()

    def values(self) -> ValuesView[T]:
        """Return a copy of the present values. Later changes do not affect it."""
        return self._live_copy().values()

    def items(self) -> ItemsView[str, T]:
        """Return a copy of the present keys and values. Later changes do not affect it."""
        return self._live_copy().items()

    def _live_copy(self) -> dict[str, T]:
        """Like ``copy``, but the values write through."""
        encoded = self._read_all()
        values = self._decode_all(encoded)
        for key, value in () if self._is_blind else values.items():
            if type(value) not in _SCALARS:
                slot = self._section, key
                values[key] = _lend(self._content, self._until, self._annotation, slot, value, encoded[key])
        return values

    def update(self, other: Mapping[str, T] | Iterable[tuple[str, T]] = (), /, **more: T) -> None:  # type: ignore[override]
        """Write several keys at once: other nodes get them together. If this raises StateError, no key has changed."""
        values = {check_key(key): value for key, value in (dict(other) | more).items()}
        for key in values:
            self._check_open(key)
        encoded: dict[Slot, bytes | None] = {
            (self._section, key): self._encode(key, value, source_of(value)) for key, value in values.items()
        }
        self._content.write(encoded)

    def __ior__(self, other: Mapping[str, T] | Iterable[tuple[str, T]]) -> Self:
        self.update(other)
        return self

    def setdefault(self, key: str, default: T = _NONE) -> T:
        """Return the value of a key. If there is none, write ``default``. A default never replaces a value that another
        member has written, even if that value arrives later.

        If two members set different defaults, all members keep the same one, which is not always the first. If another
        member has deleted the key and this node did not know of that yet, the deletion may remove the default, too.
        """
        slot = self._section, check_key(key)
        if self.get(key, _MISSING) is _MISSING:
            self._check_open(key)
            self._content.write_default(slot, self._encode(key, default, source_of(default)))
        return self.get(key, default)

    def clear(self) -> None:
        """Delete all keys."""
        keys = self.keys()
        for key in keys:
            self._check_open(key)
        self._content.write({(self._section, key): None for key in keys})

    @overload
    def pop(self, key: str) -> T: ...

    @overload
    def pop[D](self, key: str, default: D) -> T | D: ...

    def pop(self, key: str, default: Any = _MISSING) -> Any:
        """Delete a key, and return its value. If there is none, return ``default`` or raise KeyError. If several
        threads pop the same key at once, only one gets the value."""
        if key in self:
            self._check_open(key)
            decode = partial(self._decode_popped, key)
            value = self._content.take((self._section, key), decode, _MISSING, is_blind=self._is_blind)
            if value is not _MISSING:
                return value
        if default is _MISSING:
            raise KeyError(key)
        return default

    def popitem(self) -> tuple[str, T]:
        """Delete the last key, and return it with its value. Raises KeyError if there is none."""
        while keys := list(self):
            for key in reversed(keys):
                with suppress(KeyError):  # another thread or node has deleted it
                    return key, self.pop(key)
        raise KeyError("popitem(): there are no keys")

    def changes(self) -> Feed[Change[T]]:
        """Iterate with ``for`` or ``async for`` over the present content, one change for each key, and then over each
        later change. The iteration ends when the node stops. A slow reader gets only the last change of each key.

        The result also has ``get(timeout)``, which returns one change, and ``get_nowait()``, which raises WouldBlock if
        there is none. If several threads or tasks share the result, each change goes to one of them.
        """
        return self._content.watch(self._section, partial(_change, self._content, self._until, self._annotation))

    def on_change[R](self, function: Callable[[Change[T]], R]) -> Callable[[Change[T]], R]:
        """Decorate a function that is called with each item of ``changes``, until the state is closed.

            @show.on_change
            def report(change):
                print(change.key, change.value)

        The function runs in a thread of its own, so the program need not call ``run``. On an ``AsyncNode`` it runs in a
        task, and may be a coroutine function. If it raises an exception, that is logged, and it gets the next change.
        """
        self._content.call_on_change(
            self._section, partial(_change, self._content, self._until, self._annotation), function
        )
        return function

    def _check_open(self, key: str) -> None:
        """Raise MapClosed if this is a map, and its deadline for writes has passed."""
        if self._until is not None:
            check_open(self._content, (self._section, key), self._until)

    def _summary(self) -> str:
        """Return the content for ``repr``. If there are many keys, return only their number, because debuggers and logs
        show this text."""
        try:
            count = self._content.count(self._section)
        except NodeStopped:
            return "closed"
        if count <= _MAX_KEYS_IN_REPR:
            with suppress(WrongValue):
                return repr(self._decode_all(self._content.section(self._section)))
        return f"with {count:,} keys"


class State[T = Any](_Section[T], SharedData):
    """A dict shared by all members of a group: see ``node.state``."""

    def __init__(self, content: Content, annotation: Any = Any) -> None:
        super().__init__(content, "", annotation)
        self._initial_sync = content.initial_sync

    @property
    def group(self) -> str:
        """Name of the group."""
        return self._content.group

    def counter(self, name: str) -> Counter:
        """Return a counter to which all nodes can add. Increments are also counted if they were made while the network
        was divided."""
        return Counter(self._content, check_name(name))

    @property
    def counters(self) -> dict[str, float]:
        """The values of all counters."""
        totals: dict[str, float] = {name: self._content.total(name) for name in self._content.names(COUNTER)}
        return cast("dict[str, float]", CounterTotals().live(totals))

    @property
    def maps(self) -> dict[str, StateMap[T]]:
        """All maps with content."""
        return {name: self._map(name, None, self._annotation) for name in self._content.names(MAP)}

    @overload
    def map(self, name: str, until: float | None = None) -> StateMap[T]: ...

    @overload
    def map[V](self, name: str, until: float | None = None, *, type: type[V]) -> StateMap[V]: ...

    @overload
    def map(self, name: str, until: float | None = None, *, type: Any) -> StateMap[Any]: ...

    def map(self, name: str, until: float | None = None, *, type: Any = _MISSING) -> StateMap[Any]:
        """Return a separate dict within this state, for instance for the votes on a question.

        ``until`` is a time of the cluster's clock, after which this node can no longer write to the dict. Earlier
        writes of other nodes count, however late they arrive. Give all nodes the same time, for instance as a value of
        the state. The values have the type of the state's values, unless you give another ``type``.
        """
        if until is not None and (isinstance(until, bool) or not isinstance(until, (int, float))):
            raise StateError(name, f"until= is a time of node.clock in seconds, not {until!r}")
        annotation = self._annotation if type is _MISSING else type
        check_annotation(annotation, "a map's value")
        return self._map(check_name(name), until, annotation)

    def _map(self, name: str, until: float | None, annotation: Any) -> StateMap[Any]:
        found: StateMap[Any] = StateMap(self._content, name, until, annotation)
        found._is_blind = self._is_blind
        return found

    def batch(self) -> AbstractContextManager[None]:
        """Make all writes of a ``with`` block together at its end, or none if the block raises an exception.

        The batch collects only the writes of the calling thread or task, and of tasks that are started within the
        block. Batches can be nested: if an inner block raises an exception, only its own writes are dropped.
        """
        return self._content.batch()

    def sync(self, timeout: float | None = None) -> int:
        """Wait up to ``timeout`` seconds until this node and all other members have the same writes. Returns the number
        of members that have all writes of this node, which can be 0. Raises Conflict, NodeStopped.

        If some members can be reached only through other members, the call waits for them too, but the result counts
        only this node's peers. After a timeout, this node may still lack writes of others.
        """
        try:
            members = self._content.agreement().get(timeout)
        except RecvTimeout:
            members = self._content.agreeing
        self._content.raise_lost_update()
        return members

    async def sync_async(self, timeout: float | None = None) -> int:
        """Like ``sync``, for a task of asyncio or trio."""
        try:
            members = await self._content.agreement().get_async(timeout)
        except RecvTimeout:
            members = self._content.agreeing
        self._content.raise_lost_update()
        return members

    def close(self) -> None:
        """Close the state on this node, for all threads, and leave the group if nothing else of this node needs it.

        The call first waits until another member has the writes of this node, as ``node.stop`` does. Loops over
        ``changes`` end. ``node.state`` opens the state again. The end of a ``with`` block closes it, too.

        Raises Conflict if an update has lost and no thread has been told. The state is closed all the same.
        """
        self._content.close()

    @property
    def refused(self) -> dict[str, float]:
        """Members with clocks that differ from this node's clock by more than a minute, and the seconds by which each
        clock is ahead. No writes are exchanged with them until the clocks agree."""
        return self._content.refused

    @property
    def store_error(self) -> str:
        """The reason why the latest changes could not be written to the store, for instance a full disk. The write is
        retried every few seconds, and this becomes "" as soon as it succeeds."""
        return self._content.store_error

    def __repr__(self) -> str:
        return f"<State {self.group} {self._summary()}>"


class StateMap[T = Any](_Section[T]):
    """A dict within a state: see ``State.map``."""

    def __init__(self, content: Content, name: str, until: float | None, annotation: Any = Any) -> None:
        super().__init__(content, MAP + name, annotation, until)
        self.name = name

    @property
    def until(self) -> float | None:
        """The time of the cluster's clock after which this node can no longer write to the map."""
        return self._until

    @until.setter
    def until(self, until: float | None) -> None:
        self._until = until

    @property
    def closed(self) -> bool:
        """Whether ``until`` has passed."""
        return self.until is not None and self._content.time > self.until

    def __repr__(self) -> str:
        return f"<StateMap {self.name} {self._summary()}>"


class Counter:
    """A number to which all nodes add: see ``State.counter``."""

    def __init__(self, content: Content, name: str) -> None:
        self._kept_node = content.owner()
        self._content = content
        self.name = name

    def add(self, amount: float = 1) -> None:
        """Add a number, which may be negative. Raises StateError."""
        self._content.add(self.name, counters.check_amount(self.name, amount))

    @property
    def value(self) -> float:
        """The sum of all increments that have arrived at this node."""
        return self._content.total(self.name)

    def changes(self) -> Feed[Change]:
        """Iterate over the present value, and then over each new one; see ``State.changes``."""
        # Pass the static method ``_change``, not a bound method. The returned feed is part of a reference cycle, so a
        # bound method would keep this counter and its node alive until the next garbage collection.
        return self._content.watch(COUNTER + self.name, partial(self._change, self.name))

    def on_change[OnChange: Callable[[Change], object]](self, function: OnChange) -> OnChange:
        """Decorate a function that is called with each item of ``changes``; see ``State.on_change``."""
        self._content.call_on_change(COUNTER + self.name, partial(self._change, self.name), function)
        return function

    @staticmethod
    def _change(name: str, replica: Replica, update: Update) -> Change:
        return Change(name, counters.total(replica, name), replica.names.get(update.item.writer_id, ""))

    def __repr__(self) -> str:
        try:
            return f"<Counter {self.name} {self.value}>"
        except NodeStopped:
            return f"<Counter {self.name} closed>"


def blind[S](state: S) -> S:
    """Return a view of a state and its maps for zyre's own pages, which want the later write to win. Keys are read as
    plain copies, and no write or ``pop`` rests on these reads, so none raises Conflict. Other mappings are returned as
    they are."""
    if not isinstance(state, State):
        return state
    view: State[Any] = State(state._content, state._annotation)
    view._is_blind = True
    return cast("S", view)


def _lend(content: Content, until: float | None, annotation: Any, slot: Slot, value: Any, encoded: bytes) -> Any:
    """Return a decoded value in a form that writes through."""
    if annotation is Any and not is_packed(encoded):
        return content.lent.lend(value, KeySource(content, slot, encoded, until))
    if not can_change(value):
        return _detach(value, annotation, encoded)
    return content.lent.lend(value, ObjectSource(content, slot, encoded, until).begin(annotation))


def _detach(value: Any, annotation: Any, encoded: bytes) -> Any:
    """Return a value that doesn't write through. If the program assigns it to a key, its unknown fields follow it."""
    if annotation is not Any and has_fields(annotation):
        registry.add(value, encoded)
    return value


def _change(content: Content, until: float | None, annotation: Any, replica: Replica, update: Update) -> Change:
    slot, item, lost = update
    _, writer_id, encoded = item
    author = author_of(replica, slot, item)
    name = replica.names.get(writer_id, "") if author is None else author.name
    value = _value_or_error(encoded, annotation, slot[1])
    lost_value = lost and _value_or_error(lost, annotation, slot[1])
    make = UnfitChange if type(value) is WrongValue or type(lost_value) is WrongValue else Change
    if encoded is not None and type(value) not in _SCALARS and type(value) is not WrongValue:
        content.lent.tidy()  # the program may only watch the state
        value = _lend(content, until, annotation, slot, value, encoded)
    content.note_shown(slot, encoded)
    return make(slot[1], value, name, lost_value, encoded is None)


def _value_or_error(encoded: bytes | None, annotation: Any, key: str) -> Any:
    try:
        return decode_value(encoded, annotation, key)
    except WrongValue as error:
        return WrongValue(*error.args)  # without the traceback, which refers to the state
