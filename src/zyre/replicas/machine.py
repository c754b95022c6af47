"""Applies calls to the object of a replica. All members apply the same calls in the same order.

If a method raises, it may already have changed the object. Copying the object before each call would be slow, so we
keep an older copy, and the calls that have succeeded since. After an exception, we apply those to the older copy.
"""

from __future__ import annotations

import zlib
from hashlib import blake2b
from typing import Any, Final, NamedTuple

import msgspec

from zyre.conversion import WrongValue
from zyre.errors import UsageError
from zyre.replicas.copies import clone
from zyre.replicas.definition import Definition, Method
from zyre.replicas.outcomes import Outcomes, UsedIds, describe_exception
from zyre.replicas.records import Call, Outcome, Snapshot, encode

__all__ = ["FORGOTTEN", "Answer", "Machine", "Unfit", "checksum_of"]

#: The outcomes of this many calls with an ``id=`` are remembered, with at most this many bytes of results. Older
#: ids are still recognised.
MAX_NAMED: Final = 100_000, 16 * 1024 * 1024
#: The same for calls without one. These are repeated only after a timeout, and each enlarges the snapshots.
MAX_RECENT: Final = 1000, 256 * 1024

_SAME_VERSION: Final = "Run the same version of the class on all members"
_KEEP_OLD_CALLS: Final = (
    f"{_SAME_VERSION}. If you have changed the class, let it take the old calls, too, for example with defaults for "
    "new parameters. To begin without the old data, give the replica another name"
)
_CORRECT: Final = "Correct the class, and start once with node.replica(..., recover=True)"


class Unfit(Exception):
    """This member cannot continue. The text says why."""


class Answer(NamedTuple):
    """The outcome of a call. If the method has raised just now, ``error`` is its exception."""

    outcome: Outcome
    error: BaseException | None = None


#: The answer to a call that was applied, but has no stored outcome any more.
FORGOTTEN: Final = Answer(Outcome(0, True, b""))


def checksum_of(call: Call) -> int:
    return zlib.crc32(encode((call.method, call.arguments)))


class Machine:
    """The object of one member, and the outcomes of earlier calls. It begins at an encoded ``snapshot``, or at the
    defaults of the class. The constructor and the methods raise Unfit."""

    def __init__(self, definition: Definition, snapshot: bytes | None) -> None:
        self._definition = definition
        saved = Snapshot(definition.initial, [], 0, [], [], {}, {})
        try:
            if snapshot is not None:
                saved = msgspec.msgpack.decode(snapshot, type=Snapshot)
            if lacking := set(saved.fields).difference(definition.encoding.paths):
                raise Unfit(f"its data has the field {min(lacking)!r}, which {definition.name} lacks. Put it back")
            self._begin_at(saved.state)
        except (WrongValue, msgspec.DecodeError) as error:
            raise Unfit(f"its stored data does not fit the class: {error}. {_SAME_VERSION}") from error
        self._results = saved.results
        """A checksum of all results so far, so that members also compare what their callers got."""
        self._named, self._recent = Outcomes(*MAX_NAMED, saved.named), Outcomes(*MAX_RECENT, saved.recent)
        self._runs = saved.runs
        """For each run of a member, the number of its last call."""
        self._used = UsedIds(saved.used)
        """The ids that have left ``_named``."""
        self.is_only_voter = False
        """If so, there is no other member to compare with, and we run the calls twice instead."""
        self.changes = 0
        """Number of calls that have succeeded in this machine."""

    def _begin_at(self, frame: bytes) -> None:
        self.state = self._definition.encoding.decode(frame)
        self._frame = frame
        self._older: Any = None
        """The object before the calls in ``_since``, or None if it is still that of ``_frame``."""
        self._since: list[tuple[Method, Call, bytes]] = []

    def answer_to(self, id: str) -> Answer | None:
        """Return the answer to a call if it has been applied, and otherwise None."""
        if (outcome := self._named.get(id) or self._recent.get(id)) is not None:
            return Answer(outcome)
        run, _, number = id.rpartition(".")
        is_numbered = run in self._runs and number.isdecimal() and int(number) <= self._runs[run]
        return FORGOTTEN if is_numbered or id in self._used else None

    def apply(self, call: Call) -> Answer:
        answer = self.answer_to(call.id)
        if answer is None:
            answer = self._run(call)
            if call.number:
                self._recent.add(call.id, answer.outcome)
            else:
                for id in self._named.add(call.id, answer.outcome):
                    self._used.add(id)
        if call.number:
            self._runs[call.id.rpartition(".")[0]] = call.number
        return answer

    def _run(self, call: Call) -> Answer:
        if (method := self._definition.methods.get(call.method)) is None:
            raise Unfit(f"it has a call of {call.method}(), which {self._definition.name} lacks. {_KEEP_OLD_CALLS}")
        try:
            arguments = method.decode_arguments(call.arguments)
        except WrongValue as error:
            raise Unfit(f"a stored call of {call.method}() does not fit: {error}. {_KEEP_OLD_CALLS}") from error
        try:
            result = method.run(self.state, arguments)
        except (Exception, SystemExit) as error:
            self._results = zlib.crc32(type(error).__name__.encode(), self._results)
            self._undo()
            return Answer(Outcome(checksum_of(call), True, describe_exception(error)), error)
        self._results = zlib.crc32(result, self._results)
        self._since.append((method, call, result))
        self.changes += 1
        return Answer(Outcome(checksum_of(call), False, result))

    def _undo(self) -> None:
        """Return to the object as it was before the call that has just raised."""
        if self._older is None:
            self._older = self._definition.encoding.decode(self._frame)
        twin = clone(self._older) if self.is_only_voter and self._since else None
        self._repeat_on(self._older)
        if twin is not None:
            self._require_same(twin, self._encode(self._older))
        self._since = []
        self.state = clone(self._older)

    def _repeat_on(self, state: object) -> None:
        for method, call, result in self._since:
            try:
                is_same = method.run(state, method.decode_arguments(call.arguments)) == result
            except Exception, SystemExit:
                is_same = False
            if not is_same:
                raise Unfit(not_deterministic(f"{call.method}() has given two results for the same call"))

    def _require_same(self, older: object, frame: bytes) -> None:
        self._repeat_on(older)
        if self._encode(older) != frame:
            methods = ", ".join(sorted({f"{call.method}()" for _, call, _ in self._since}))
            raise Unfit(not_deterministic(f"the same calls of {methods} have given two different objects"))

    def _encode(self, state: object) -> bytes:
        try:
            return self._definition.encoding.encode(state)
        except UsageError as error:
            raise Unfit(f"it cannot be stored: {error}. {_CORRECT}") from error

    def take_snapshot(self) -> tuple[bytes, bytes]:
        """Return the hash that members compare, and an encoded snapshot."""
        frame = self._encode(self.state)
        if self.is_only_voter and self._since:
            self._require_same(
                self._definition.encoding.decode(self._frame) if self._older is None else self._older, frame
            )
        # Continue with a decoded copy, as a member does that starts from this snapshot. It may differ in details, such
        # as 1.0 for 1, or the order within a set.
        self._begin_at(frame)
        tables = list(self._named.items()), list(self._recent.items())
        paths = self._definition.encoding.paths
        snapshot = Snapshot(frame, paths, self._results, *tables, self._runs, self._used.buckets)
        return blake2b(frame, digest_size=16, salt=self._results.to_bytes(4)).digest(), encode(snapshot)


def not_deterministic(finding: str) -> str:
    return (
        f"{finding}. A method must not use the time, random numbers, files, global variables or the order of a set: "
        f"pass such values as arguments, with defaults for the stored calls. {_CORRECT}"
    )
