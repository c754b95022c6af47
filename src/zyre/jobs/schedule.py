"""The jobs of one issuer that have an id, a delay or a period: a part of the state machine.

A delayed job is stored in the state SCHEDULED until it is due. Each run of a periodic job is a job of its own, with the
same id. The next run is put when the previous one ends, in the same transaction, so runs never overlap.

Times are stored as dates, because they must survive a restart. While the node runs, the date is derived from the
monotonic clock, so setting the computer's clock moves no job.
"""

from __future__ import annotations

from typing import NamedTuple

from zyre.core.timers import NEVER
from zyre.errors import InvalidConfig
from zyre.jobs.digests import digest_of
from zyre.jobs.store import JobStore, Plan, State

__all__ = ["Options", "Schedule"]


class Options(NamedTuple):
    """The options of a job that need a ``Plan``."""

    key: str = ""
    """The id that the program has chosen."""
    delay: float = 0.0
    every: float = 0.0


class Schedule:
    """``date`` is the time in seconds since 1970 at the moment ``now``."""

    def __init__(self, group: str, store: JobStore, date: float, now: float) -> None:
        self._group, self._store = group, store
        self._offset = date - now
        self.periodic: set[int] = set()
        """The unfinished run of each periodic job."""
        self.next_timeout = NEVER

    def restore(self, now: float) -> None:
        """Rebuild the state in memory from the database."""
        store, date = self._store, now + self._offset
        self.periodic = set(store.periodic(self._group))
        # If the computer's date has gone back, a job must not wait longer than the program has asked for.
        for number, plan in store.plans_too_late(self._group, date):
            store.set_plan(number, plan._replace(due=date + plan.span, slot=date + plan.span))
        self._set_timer()

    def _set_timer(self) -> None:
        first = self._store.first_due(self._group)
        self.next_timeout = NEVER if first is None else first[1] - self._offset

    def put(self, content: bytes, priority: int, tries: int, options: Options, now: float) -> tuple[int, bool]:
        """Add a job, unless one with its id is stored. Returns the job's number, and whether it is new. Raises
        InvalidConfig if the stored job differs."""
        key, delay, every = options
        date, digest = now + self._offset, digest_of(content) if key or every else b""
        if every and not key:  # or else each restart of the program would add another series
            key = digest.hex()
        plan = Plan(self._group, key, digest, date + delay if delay else 0.0, date + delay, max(delay, every), every)
        if key and (number := self._find_same(plan)) is not None:
            return number, False
        return self._add(content, priority, tries, plan, date), True

    def _add(self, content: bytes, priority: int, tries: int, plan: Plan, date: float) -> int:
        number = self._store.put(self._group, content, priority, tries, date, plan)
        if plan.every:
            self.periodic.add(number)
        if plan.due:
            self.next_timeout = min(self.next_timeout, plan.due - self._offset)
        return number

    def _find_same(self, new: Plan) -> int | None:
        number = self._store.number_of(self._group, new.key)
        if number is None or (job := self._store.find(number)) is None or (plan := self._store.plan(number)) is None:
            return None
        if job.state == State.CANCELLED or (plan.every and number not in self.periodic):
            return None
        if plan.digest != new.digest or bool(plan.every) != bool(new.every):
            what = "other arguments" if plan.digest != new.digest else "every=" if plan.every else "no every="
            remedy = "" if job.state >= State.DONE else f", or cancel that job with jobs.ticket({new.key!r}).cancel()"
            raise InvalidConfig(f"the id {new.key!r} belongs to a job with {what}: choose another id{remedy}")
        if plan.every != new.every:
            slot = min(plan.slot, new.slot + new.every)
            self._store.set_plan(number, new._replace(due=plan.due and slot, slot=slot))
            self._set_timer()
        return number

    def take_due(self, now: float) -> int | None:
        """Return a job that is due. The caller must change its state."""
        self._set_timer()
        first = self._store.first_due(self._group) if self.next_timeout <= now else None
        return None if first is None else first[0]

    def repeat(self, number: int, now: float) -> int | None:
        """If ``number`` is the run of a periodic job, put the next run, and return its number. Call this before a
        result replaces the job's content."""
        if number not in self.periodic:
            return None
        self.periodic.remove(number)
        plan, job, date = self._store.plan(number), self._store.assignment(number), now + self._offset
        kept, row = self._store.find(number), self._store.row(self._group, number)
        if plan is None or job is None or kept is None or row is None:
            return None
        due = date + plan.every - (date - plan.slot) % plan.every  # skips the periods that have passed
        return self._add(job.content, row.priority, kept.tries, plan._replace(due=due, slot=due), date)

    def present_run(self, number: int) -> int:
        """For any run of a periodic job, return the number of its latest run. Other numbers are returned unchanged."""
        plan = self._store.plan(number) if self.periodic else None
        return number if plan is None or not plan.every else self._store.number_of(self._group, plan.key) or number
