"""Defines the SQLite tables that store jobs, and migrates stored files from earlier versions of the format."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from typing import Final

from zyre.engine.storage.sqlite_format import Format, FormerRows
from zyre.engine.storage.sqlite_rows import Damaged, Table
from zyre.engine.storage.sqlite_tables import SealedTables
from zyre.errors import DecodeError
from zyre.jobs.wire import pack_content, unpack_content

__all__ = ["CONTENTS", "FORMAT", "JOBS", "MAX_INLINE_BYTES", "LOST", "PLANS", "Column", "Kind", "State"]

_NAME: Final = "zyre jobs"
#: The ``reason`` that users see for a job that was lost in a damaged file.
LOST: Final = "it was lost through damage to the file of jobs; put it again"

#: A job's row is rewritten at each change of its state, which is slow if the row is large. So a content above this many
#: bytes is stored in the table CONTENTS instead.
MAX_INLINE_BYTES: Final = 4096

#: In the tables JOBS and CONTENTS, the id of a row is the number of its job. A small content is stored in the column
#: ``content`` of JOBS. If that column is empty, the content is in CONTENTS.
JOBS: Final = Table(
    _NAME,
    "jobs",
    integers="state priority tries failures losses",
    reals="put_at changed_at",
    texts="groupname worker reason",
    blobs="peer preview content",
)
CONTENTS: Final = Table(_NAME, "contents", integers="kind", blobs="content", is_bulky=True)
#: Only a job with an id, a delay or a period has a row here, with the job's number as its id; see ``store.Plan``.
PLANS: Final = Table(_NAME, "plans", reals="due slot span every", texts="groupname key", blobs="digest")


class Column:
    """Positions in a row of ``JOBS``."""

    STATE, PRIORITY, TRIES, FAILURES, LOSSES, PUT_AT, CHANGED_AT = range(2, 9)
    GROUP, WORKER, REASON, PEER, PREVIEW, CONTENT = range(9, 15)


class State:
    """States of a job. The states from DONE on are final."""

    SCHEDULED: Final = -2
    """Waits until it is due."""
    WAITING: Final = 0
    RETRYING: Final = 1
    """Waits for another try after a failure."""
    RUNNING: Final = 2
    """Assigned to a worker."""
    DONE: Final = 3
    FAILED: Final = 4
    CANCELLED: Final = 5


class Kind:
    """Whether a row of CONTENTS holds a job's input (TASK) or its result, or marks the content as lost.

    After damage to the file, a job can be listed as waiting although its result has already replaced its input. The
    kind reveals that, so that we don't send the result to a worker as input.
    """

    TASK: Final = 0
    RESULT: Final = 1
    LOST: Final = 2


_MISMATCHES: Final = f"""SELECT id FROM jobs LEFT JOIN contents USING (id) WHERE jobs.content = x'' AND (kind IS NULL
    OR (kind = {Kind.RESULT}) != (state = {State.DONE}) OR (kind = {Kind.LOST} AND state < {State.FAILED}))"""


def _reconcile(tables: SealedTables) -> int:
    """After a repair, mark the jobs that have lost their content as failed, so that the program can see which ones to
    put again. Returns the number of affected jobs."""
    ask = tables.ask
    tables.delete(
        CONTENTS, ask("SELECT id FROM contents WHERE id NOT IN (SELECT id FROM jobs WHERE content = x'')").fetchall()
    )
    tables.delete(PLANS, ask("SELECT id, seal FROM plans WHERE id NOT IN (SELECT id FROM jobs)").fetchall())
    released = f"WHERE due > 0 AND id NOT IN (SELECT id FROM jobs WHERE state = {State.SCHEDULED})"
    for number, seal, _, *others in list(tables.read(PLANS, released)):
        tables.write(PLANS, [number, seal, 0.0, *others])
    unplanned = f"WHERE state = {State.SCHEDULED} AND id NOT IN (SELECT id FROM plans WHERE due > 0)"
    undated = [list(row) for row in tables.read(JOBS, unplanned)]
    for job in undated:
        job[Column.STATE], job[Column.REASON] = State.FAILED, LOST
        tables.write(JOBS, job)
    numbers = [number for (number,) in ask(_MISMATCHES)]
    for number in numbers:
        job = list(tables.require(JOBS, number))
        if job[Column.STATE] != State.CANCELLED:
            job[Column.STATE], job[Column.REASON] = State.FAILED, LOST
            tables.write(JOBS, job)
        tables.write(CONTENTS, [number, None, Kind.LOST, pack_content(())])
    return len({*numbers, *(job[0] for job in undated)})


def _upgrade(former: FormerRows, tables: SealedTables) -> None:
    states: dict[int, int] = {}
    for number, group, state, priority, *counts, put_at, changed_at, peer, worker, reason, preview in former("jobs"):
        has_worker = len(peer) == 16 or state in (State.WAITING, State.FAILED, State.CANCELLED)
        in_range = all(0 <= value < 1 << 36 for value in (*counts, put_at, changed_at)) and 0 < number < 1 << 62
        if has_worker and in_range and State.WAITING <= state <= State.CANCELLED and number not in states:
            states[number] = state
            values = state, priority, *counts, put_at, changed_at, group, worker, reason, peer, preview
            tables.write(JOBS, [number, None, *values, b""])
        elif not tables.is_draft:
            raise Damaged("a row has impossible values")
    for number, content in former("contents"):
        # Skip a content that is damaged or belongs to no job. If a job is left without content, ``_reconcile`` later
        # marks it as failed.
        with suppress(DecodeError, KeyError):
            unpack_content(content)
            tables.write(
                CONTENTS, [number, None, Kind.RESULT if states.pop(number) == State.DONE else Kind.TASK, content]
            )


_VERSION_2: Final = Format(
    name=_NAME,
    version=2,
    records=JOBS,
    others=(CONTENTS,),
    index="CREATE INDEX turns ON jobs (groupname, state, priority DESC, id)",
    synchronous="NORMAL",
    # SQLite waits for the disk only at a checkpoint, which happens when its write-ahead log has this many pages.
    log_pages=2000,
    noun="jobs",
    remedy="Put the jobs again that are missing or listed as failed, and check the disk",
    former_tables={"about": ("tt",), "jobs": ("itiiiiirrbttb",), "contents": ("ib",)},
    sign=b"CREATE INDEX turns ON jobs",
    upgrade=_upgrade,
    mismatches=_MISMATCHES,
    reconcile=_reconcile,
    owns_name=True,
)
FORMAT: Final = replace(
    _VERSION_2,
    version=3,
    others=(CONTENTS, PLANS),
    other_indexes=(
        "CREATE INDEX keys ON plans (groupname, key)",
        "CREATE INDEX dues ON plans (groupname, due) WHERE due > 0",
    ),
    previous=_VERSION_2,
)
