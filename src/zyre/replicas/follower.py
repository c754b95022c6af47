"""Follows the log of a replica: applies its calls, takes part in snapshots, and deletes the records before them.

This is a state machine without threads. ``Member`` runs it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

import msgspec

from zyre.core.timers import NEVER
from zyre.eventlog.agreed.compacted import CompactedLog
from zyre.replicas.definition import Definition
from zyre.replicas.machine import Answer, Machine, Unfit
from zyre.replicas.records import Call, Hello, Mark, Part, Report, decode, encode
from zyre.replicas.snapshots import PATIENCE, Backlog, Item, Parts, Round

__all__ = ["Follower"]

#: A snapshot follows a call within this many seconds, so that a difference between members is found soon. If it is
#: large, it comes later, so that such snapshots write only this many bytes per second.
_MIN_INTERVAL, _BYTES_PER_SECOND = 1.0, 20_000
#: To keep the start short, a snapshot is also due after this many calls, or this many bytes of calls. A large snapshot
#: waits for as many bytes as it has itself, or for one call per ``_BYTES_PER_CALL``, which take equally long to load.
MAX_CALLS, _MAX_CALL_BYTES, _BYTES_PER_CALL = 20_000, 4 * 1024 * 1024, 500
#: Deleting records begins a new file, so we wait until that frees this many bytes.
MIN_FREED_BYTES = 256 * 1024
#: The bytes that the log adds to each record, roughly.
_RECORD_OVERHEAD: Final = 100
#: A step reads this many batches of records, so that readers get the lock in between.
_BATCHES_PER_STEP: Final = 256
#: A snapshot can arrive after later marks. We remember this many of them.
_MAX_OPEN_MARKS: Final = 16


class _Marked(NamedTuple):
    """What this member had at a mark: its hash, its place in the log, and how many calls and bytes it had read."""

    digest: bytes
    place: int
    calls: int
    size: int


class Follower:
    """``on_answer`` is called with the id and the answer of each call, and ``on_loaded`` with each new machine. With
    ``recover``, stored calls are applied even if their methods have changed."""

    def __init__(
        self,
        log: CompactedLog,
        definition: Definition,
        name: str,
        on_answer: Callable[[str, Answer], None],
        on_loaded: Callable[[Machine], None],
        recover: bool,
    ) -> None:
        self._log, self._definition, self._name = log, definition, name
        self._on_answer, self._on_loaded, self._recovers = on_answer, on_loaded, recover
        self.machine: Machine | None = None
        self.is_leaving = False
        """If so, a snapshot is due as soon as a call is in none."""
        self._hello = log.append(encode(Hello()))
        self._has_caught_up = False
        self._backlog: Backlog | None = Backlog()
        """Collects the records while there is no machine that could apply them."""
        self._place = log.first
        self._parts = Parts()
        self._round: Round | None = None
        self._marks: dict[int, _Marked] = {}
        self._mark = 0
        """Position of the last mark."""
        self._asked_after = -1
        """The value of ``_mark`` when we last asked for a new one."""
        self._marked_at = 0.0
        self._is_retry_due = False
        self._snapshot_bytes = self._call_bytes = 0
        self._calls = self._marked_calls = self._saved_calls = 0
        self._size = self._freed = 0

    @property
    def has_unsaved_calls(self) -> bool:
        return self._calls > self._saved_calls

    def step(self, now: float) -> float:
        """Process some new records. Returns the time of the next step, unless more arrive. Raises Unfit."""
        self._log.flush()
        self._has_caught_up = self._has_caught_up or self._log.is_agreed(self._hello)
        if self.machine is not None:
            self.machine.is_only_voter = self._log.is_only_voter
        self._place = self._read(self._place, now)
        if self._place < self._log.end:
            return now
        if self._backlog is not None and self._has_caught_up:
            if self._backlog.is_usable:
                self._load(self._backlog, now)
            elif self._log.is_only_voter:
                raise Unfit("some of its calls were lost in a damaged file. Restore the node's store from a backup")
        return NEVER if self._backlog is not None else self._tend(now)

    def load_stored(self) -> None:
        """Build a machine from the records that we have, for reading while no majority is reachable."""
        backlog = self._backlog
        if self.machine is None and backlog is not None and backlog.is_usable and backlog.items:
            machine = self._machine_for(backlog)
            for item in backlog.items:
                if type(item.record) is Call:
                    machine.apply(item.record)
            self.machine = machine

    def _machine_for(self, backlog: Backlog) -> Machine:
        """A changed method could give a stored call another effect than the one that its caller was told."""
        versions = {name: method.version for name, method in self._definition.methods.items()}
        for call in () if self._recovers else (item.record for item in backlog.items):
            if type(call) is Call and (own := versions.get(call.method)) and call.version not in (0, own):
                raise Unfit(
                    f"a call of {call.method}() is in no snapshot yet, and was made with another version of that "
                    "method. Run that version once more, and end it normally. Or start once with node.replica(..., "
                    "recover=True), which runs the call with this version"
                )
        return Machine(self._definition, backlog.snapshot)

    def _read(self, first: int, now: float) -> int:
        end = min(self._log.end, first + _BATCHES_PER_STEP)
        for place in range(first, end):
            if (records := self._log.records_at(place)) is None:
                self._backlog = self._backlog or Backlog()
                self._backlog.add_gap()
                continue
            for position, frame in records:
                try:
                    item = Item(position, place, len(frame), decode(frame))
                except msgspec.DecodeError as error:
                    raise Unfit(f"its log has an unknown record ({error}). Upgrade zyre on this computer") from error
                if self._backlog is not None:
                    self._backlog.add(item)
                else:
                    self._take(item, now)
        return end

    def _load(self, backlog: Backlog, now: float) -> None:
        self.machine = machine = self._machine_for(backlog)
        machine.is_only_voter = self._log.is_only_voter
        self._round, self._marks, self._parts, self._marked_at = None, {}, Parts(), now
        self._calls = self._marked_calls = self._saved_calls = self._call_bytes = 0
        self._snapshot_bytes = len(backlog.snapshot or b"")
        self._mark = 0
        if backlog.snapshot is not None:
            mark = backlog.items.pop(0)
            self._mark = mark.position
            self._log.delete_before(mark.place)
        for item in backlog.items:
            self._take(item, now)
        self._backlog = None
        # The members of the last round may be gone, so it may never end with a snapshot.
        self._is_retry_due = self._round is not None
        self._on_loaded(machine)

    def _take(self, item: Item, now: float) -> None:
        assert self.machine is not None
        self._size += item.size + _RECORD_OVERHEAD
        match record := item.record:
            case Call():
                self._calls += 1
                self._call_bytes += item.size
                self._on_answer(record.id, self.machine.apply(record))
            case Mark() if record.after == self._mark:
                self._begin_round(self.machine, item, now)
            case Report() if self._round is not None and record.mark == self._round.mark:
                self._count(self._round, record, now)
            case Part() if self._parts.add(record) is not None and record.mark in self._marks:
                self._on_saved(record)

    def _begin_round(self, machine: Machine, item: Item, now: float) -> None:
        if self._round is not None and self._round.doubt_ends < NEVER:
            raise self._round.difference()
        digest, snapshot = machine.take_snapshot()
        self._round = Round(item.position, digest, snapshot, now)
        self._mark, self._marked_at, self._marked_calls = item.position, now, self._calls
        self._snapshot_bytes, self._call_bytes, self._is_retry_due = len(snapshot), 0, False
        self._marks[item.position] = _Marked(digest, item.place, self._calls, self._size)
        if len(self._marks) > _MAX_OPEN_MARKS:
            del self._marks[next(iter(self._marks))]

    def _count(self, round: Round, report: Report, now: float) -> None:
        # A differing report from before our start may be of a version that has been corrected since.
        if self._backlog is not None and report.digest != round.digest:
            return
        is_decided = round.add(report, self._log.size, now)
        if is_decided and round.is_reported and report.voter == self._log.voter:
            for part in round.parts(report.voter):
                self._log.append(encode(part))

    def _on_saved(self, part: Part) -> None:
        """Called when the last part of a snapshot is committed."""
        marked = self._marks[part.mark]
        if marked.digest != part.digest:
            assert self._round is not None
            raise self._round.difference()
        self._marks = {mark: later for mark, later in self._marks.items() if mark > part.mark}
        self._saved_calls = marked.calls
        if part.mark == self._mark:
            self._round, self._is_retry_due = None, False
        if marked.size - self._freed >= MIN_FREED_BYTES:
            self._freed = marked.size
            self._log.delete_before(marked.place)

    def _tend(self, now: float) -> float:
        """Send our report, and ask for the next mark if it is due. Returns when to do that again."""
        round, voter = self._round, self._log.voter
        if round is not None and round.doubt_ends <= now:
            raise round.difference()
        if round is not None and voter and not round.is_reported:
            round.is_reported = True
            self._log.append(encode(Report(round.mark, voter, self._name, round.digest)))
        if round is not None and round.doubt_ends < NEVER:
            return round.doubt_ends
        calls = self._calls - self._marked_calls
        if not voter or self._asked_after == self._mark or not (calls or self._is_retry_due):
            return NEVER
        if (due := self._next_mark_at(calls)) > now:
            return due
        self._asked_after = self._mark
        self._log.append(encode(Mark(self._mark)))
        return NEVER

    def _next_mark_at(self, calls: int) -> float:
        size = self._snapshot_bytes
        interval = max(_MIN_INTERVAL, size / _BYTES_PER_SECOND)
        if self._round is not None:
            return self._marked_at + PATIENCE + interval
        is_long = calls >= max(MAX_CALLS, size // _BYTES_PER_CALL) or self._call_bytes >= max(_MAX_CALL_BYTES, size)
        return 0.0 if is_long or self.is_leaving else self._marked_at + interval
