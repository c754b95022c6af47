"""Messages between the members of a group that share jobs. Numbers are big-endian.

    every message  version, 1 byte | kind, 1 | group, string    then the fields of its kind

    HERE           flags, 1 | queue, 5 | size, 4    to each member: this node is here, and may work. ``size``, the
                                                    largest content that the node accepts, is sent only by nodes with a
                                                    small budget of memory
    OFFER          flags, 1, or nothing             the issuer has jobs for free workers
    WANT           request, 4 | jobs, 2 | slots, 2 | flags, 1     a worker asks an issuer for up to ``jobs`` jobs
    JOBS           request, 4 | flags, 1 | queue, 5 | each job: number, 8 | earlier tries, 2      then its content
    DONE           each job: number, 8 | earlier tries, 2 | outcome, 1                  then its result or reason
    CONFIRM        numbers, 8 each                  the issuer has stored these outcomes
    CANCEL         numbers, 8 each                  the worker must drop these jobs and their outcomes
    AUDIT          turn, 4                          the issuer asks which of its jobs the worker has
    HELD           turn, 4 | numbers, 8 each        the answer
    PROGRESS       number, 8                                                            then the content
    LIST           request, 4 | after number, 8 | state, 1                              asks for a list of jobs
    LISTED         request, 4 | flags, 1 | queue, 5 | rows; see ``Row``
    TAKE_BACK      request, 4 | queue, 5 | numbers, 8 each                              cancels jobs from another node
    TAKEN_BACK     request, 4 | queue, 5 | numbers, 8 each                              those that were cancelled
    STUCK          each job: queue, 5 | number, 8   then the line of its function: all cancelled jobs that still run
    ADOPT          number, 8 | priority, 4 | tries, 2 | its group, string       then its content: an ending worker
                                                                                passes on a job that it has put
    ADOPTED        numbers, 8 each                  the receiver of ADOPT has put these jobs as its own
    ALONE          number, 8, or nothing            the only job that the worker's program runs; nothing if another one
                                                    has begun beside it
    SUBMIT         see ``Submit``                   then the content: a client puts a job into the queue of a keeper
    INQUIRE        see ``Inquire``                  a client asks about a job, cancels it or retries it
    TELL           see ``Tell``                     then the result, if it was asked for: the keeper's reply to both
    READY          nothing                          the keeper's reply to a summons; the group is empty
    RESET          nothing                          the keeper may have lost requests or replies; the group is empty

An issuer is the node that has put a job. It gives its jobs increasing numbers. ``queue`` is the random id of the
issuer's queue, which is stored with the jobs, so that a job keeps its identity after a restart. The content of each job
is one frame; see ``pack_content``. ``keeper`` explains clients and keepers, and ``summons`` how a node's jobs start.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Sequence
from itertools import batched
from typing import Annotated, Final, NamedTuple, TypeAlias

from zyre.errors import DecodeError
from zyre.wire.codec import Codec, Count, Number1, Number2, Number4, Number8, ShortStr, number, raw
from zyre.wire.fields import Cursor, pack_string

__all__ = [
    "ADOPT",
    "ADOPTED",
    "ALONE",
    "AUDIT",
    "CANCEL",
    "CONFIRM",
    "DONE",
    "HELD",
    "HERE",
    "INQUIRE",
    "JOBS",
    "KEEPING",
    "LIST",
    "LISTED",
    "MAX_JOBS_PER_MESSAGE",
    "MAX_STUCK_JOBS",
    "OFFER",
    "PROGRESS",
    "QUEUE_BYTES",
    "READY",
    "RESET",
    "STUCK",
    "SUBMIT",
    "SURVEY",
    "TAKEN_BACK",
    "TAKE_BACK",
    "TELL",
    "TO_ISSUER",
    "TO_WORKER",
    "WANT",
    "Action",
    "Adoption",
    "Assignment",
    "Flag",
    "Form",
    "Inquire",
    "List",
    "Listed",
    "Outcome",
    "Report",
    "Row",
    "StuckJob",
    "Submit",
    "SurveyMessage",
    "TakeBack",
    "TakenBack",
    "Tell",
    "Verdict",
    "batches",
    "begin",
    "decode_adopt",
    "decode_done",
    "decode_jobs",
    "decode_stuck",
    "encode_adopt",
    "encode_done",
    "encode_jobs",
    "encode_stuck",
    "numbers_of",
    "open_message",
    "pack_content",
    "pack_numbers",
    "unpack_content",
    "unpack_with_forms",
]

Frames: TypeAlias = tuple[bytes, ...]

VERSION: Final = 1
HERE: Final = 1
WANT: Final = 2
JOBS: Final = 3
DONE: Final = 4
CONFIRM: Final = 5
CANCEL: Final = 6
AUDIT: Final = 7
HELD: Final = 8
PROGRESS: Final = 9
LIST: Final = 10
LISTED: Final = 11
TAKE_BACK: Final = 12
TAKEN_BACK: Final = 13
OFFER: Final = 14
STUCK: Final = 15
ADOPT: Final = 16
ADOPTED: Final = 17
ALONE: Final = 18
SUBMIT: Final = 19
INQUIRE: Final = 20
TELL: Final = 21
READY: Final = 22
RESET: Final = 23

TO_ISSUER: Final = frozenset((WANT, DONE, HELD, PROGRESS, STUCK, ALONE))
TO_WORKER: Final = frozenset((OFFER, JOBS, CONFIRM, CANCEL, AUDIT))

QUEUE_BYTES: Final = 5
#: Largest number of jobs in one message.
MAX_JOBS_PER_MESSAGE: Final = 4096
#: Limits for a STUCK message: the number of jobs, and the size of the source location that is sent with each.
MAX_STUCK_JOBS: Final = 16
_MAX_PLACE_BYTES: Final = 500
#: Largest valid number of a job: SQLite stores signed numbers of eight bytes.
_MAX_JOB_NUMBER: Final = (1 << 63) - 1
_JOB: Final = struct.Struct(">QH")
_REPORT: Final = struct.Struct(">QHB")
_STUCK_JOB: Final = struct.Struct(f">{QUEUE_BYTES}sQ")
_ADOPTION: Final = struct.Struct(">QiH")
_MAX_TRIES: Final = 0xFFFF


class Flag:
    """Flags of HERE, OFFER, WANT, JOBS and LISTED."""

    ASKS: Final = 1
    """The receiver must answer with its own HERE."""
    WORKS: Final = 2
    """The program of the sender takes jobs."""
    HAS_MORE: Final = 4
    """The sender has waiting jobs, or further rows of a list."""
    AWAITED: Final = 1
    """Flag of OFFER: running jobs are blocked until the offered jobs are done."""
    STAYS: Final = 8
    """Flag of WANT: if no job waits, the issuer answers as soon as there is one. Without this flag, it answers at
    once.
    """
    SHARED: Final = 16
    """Flag of HERE: the worker has had jobs of several issuers or groups at once."""
    SUSPECT: Final = 32
    """Flag of JOBS: the job may have crashed a worker, and must run alone."""


class Outcome:
    """How a worker has ended a job."""

    DONE: Final = 1
    FAILED: Final = 2
    RETURNED: Final = 3
    """The worker gives the job back, usually without having begun it. This does not count as a try."""
    FINAL: Final = 4
    """The job has failed, and another try would fail too."""
    INTERRUPTED: Final = 5
    """The worker was stopped by a signal or a cancellation."""
    EXITED: Final = 6
    """The worker's program has ended by itself, perhaps because of the job."""


class Form:
    """How to read a frame of a content."""

    UNKNOWN: Final = 0
    BYTES: Final = 1
    TEXT: Final = 2
    VALUE: Final = 3
    """Encoded by ``zyre.conversion.to_frames``."""
    TUPLE: Final = 4
    """Like VALUE, and the value is a tuple."""
    MSGPACK: Final = 5


class Action:
    """What a client wants of a job."""

    DESCRIBE: Final = 1
    AWAIT: Final = 2
    """The keeper replies at once. If the job is not finished, it replies again when the job ends."""
    CANCEL: Final = 3
    RETRY: Final = 4


class Verdict:
    """How a keeper has handled a request."""

    YES: Final = 1
    NO: Final = 2
    """The job is not listed, or its state does not allow the action."""
    CONFLICT: Final = 3
    """The id belongs to another job."""
    NO_SPACE: Final = 4
    """The keeper cannot store the job, or cannot read it."""


class Report(NamedTuple):
    """The outcome of one job."""

    number: int
    tries: int
    """Number of tries before this one, as in the assignment."""
    outcome: int
    content: bytes
    """The result, encoded by ``pack_content``, or the reason of a failure as text. Empty if the job was returned."""
    queue: bytes = b""
    """The id of the issuer's queue to which ``number`` belongs. The worker keeps it for itself, and does not send
    it."""


class Assignment(NamedTuple):
    """A job as its worker gets it."""

    number: int
    tries: int
    """Number of earlier tries."""
    content: bytes
    is_suspect: bool = False
    """Whether the job must run alone. A suspect is the only job of its message."""


class Adoption(NamedTuple):
    """A job that an ending worker passes on. ``number`` is its number at that worker."""

    number: int
    priority: int
    tries: int
    group: str
    content: bytes


class StuckJob(NamedTuple):
    """A cancelled job that still runs."""

    queue: bytes
    number: int
    place: str
    """The source line that the job's function is executing."""


class Row(NamedTuple):
    """A job in a list."""

    number: Number8
    state: Annotated[int, number("b")]
    priority: Annotated[int, number("i")]
    failures: Number2
    losses: Number2
    put_at: Number8
    """Time at which the job was put, in microseconds since 1970."""
    changed_at: Number8
    worker: str
    reason: str
    preview: bytes
    """The beginning of the job's first frame."""


_Queue: TypeAlias = Annotated[bytes, raw(QUEUE_BYTES)]
_Numbers: TypeAlias = Annotated[
    tuple[Annotated[int, number("Q", 1, _MAX_JOB_NUMBER)], ...], Count("", MAX_JOBS_PER_MESSAGE)
]


class List(NamedTuple):
    group: ShortStr
    request: Number4
    after: Number8
    state: Annotated[int, number("b")]


class Listed(NamedTuple):
    group: ShortStr
    request: Number4
    flags: Number1
    queue: _Queue
    rows: Annotated[tuple[Row, ...], Count("")]


class TakeBack(NamedTuple):
    group: ShortStr
    request: Number4
    queue: _Queue
    numbers: _Numbers


class TakenBack(NamedTuple):
    group: ShortStr
    request: Number4
    queue: _Queue
    numbers: _Numbers


SurveyMessage: TypeAlias = List | Listed | TakeBack | TakenBack
#: The codec for the messages that list or cancel the jobs of other members: the kinds from LIST to TAKEN_BACK.
SURVEY: Final[Codec[SurveyMessage]] = Codec(*[None] * (LIST - 1), List, Listed, TakeBack, TakenBack, begin=b"\1")


class Submit(NamedTuple):
    group: ShortStr
    request: Number4
    priority: Annotated[int, number("i")]
    tries: Annotated[int, number("H", 1, _MAX_TRIES)]
    delay: Number8
    """In microseconds, like ``every``."""
    every: Number8
    key: ShortStr


class Inquire(NamedTuple):
    group: ShortStr
    request: Number4
    action: Number1
    id: ShortStr
    """The job's id, or the one that the program has chosen."""


class Tell(NamedTuple):
    group: ShortStr
    request: Number4
    verdict: Number1
    queue: _Queue
    why: str
    rows: Annotated[tuple[Row, ...], Count("", 1)]


#: The codec for the messages between a keeper and its clients: the kinds from SUBMIT to TELL.
KEEPING: Final[Codec[Submit | Inquire | Tell]] = Codec(*[None] * (SUBMIT - 1), Submit, Inquire, Tell, begin=b"\1")


def begin(kind: int, group: str, fields: bytes = b"") -> bytes:
    """Encode the first frame of a message."""
    return bytes((VERSION, kind)) + pack_string(group) + fields


def open_message(frame: bytes) -> tuple[int, str, Cursor]:
    """Return the kind and the group of a message, and a cursor at its other fields. The kind is 0 for a message of a
    later version. Raises DecodeError."""
    cursor = Cursor(frame)
    version = cursor.number1("version")
    kind = cursor.number1("kind")
    return (kind if version == VERSION else 0), cursor.string("group"), cursor


def pack_numbers(numbers: Sequence[int]) -> bytes:
    """Encode the numbers of jobs."""
    return struct.pack(f">{len(numbers)}Q", *numbers)


def numbers_of(cursor: Cursor) -> tuple[int, ...]:
    """Decode the rest of a frame, which has numbers of jobs. Raises DecodeError."""
    count, rest = divmod(cursor.left, 8)
    if rest or count > MAX_JOBS_PER_MESSAGE:
        raise DecodeError("the list of jobs has a wrong size")
    numbers = struct.unpack(f">{count}Q", cursor.raw(cursor.left, "numbers"))
    if any(not 0 < number <= _MAX_JOB_NUMBER for number in numbers):
        raise DecodeError("the number of a job is wrong")
    return numbers


def encode_jobs(group: str, request: int, queue: bytes, has_more: bool, jobs: Sequence[Assignment]) -> Frames:
    """Encode JOBS, the reply to a worker's WANT. ``queue`` is the id of the issuer's queue."""
    flags = (Flag.HAS_MORE if has_more else 0) | (Flag.SUSPECT if jobs and jobs[0].is_suspect else 0)
    fields = request.to_bytes(4, "big") + bytes((flags,)) + queue
    entries = (_JOB.pack(job.number, min(job.tries, _MAX_TRIES)) for job in jobs)
    return begin(JOBS, group, fields + b"".join(entries)), *(job.content for job in jobs)


def decode_jobs(cursor: Cursor, contents: Sequence[bytes]) -> tuple[int, bytes, bool, list[Assignment]]:
    """Decode JOBS. Returns the number of the worker's request, the id of the issuer's queue, whether more jobs wait
    there, and the jobs. Raises DecodeError."""
    request, flags, queue = cursor.number4("request"), cursor.number1("flags"), cursor.raw(QUEUE_BYTES, "queue")
    entries = _entries(cursor, _JOB, len(contents))
    is_suspect = bool(flags & Flag.SUSPECT)
    jobs = [
        Assignment(number, tries, content, is_suspect)
        for (number, tries), content in zip(entries, contents, strict=True)
    ]
    return request, queue, bool(flags & Flag.HAS_MORE), jobs


def encode_done(group: str, reports: Sequence[Report]) -> Frames:
    """Encode the outcomes of jobs."""
    entries = (_REPORT.pack(*report[:3]) for report in reports)
    return begin(DONE, group, b"".join(entries)), *(report.content for report in reports)


def decode_done(cursor: Cursor, contents: Sequence[bytes]) -> list[Report]:
    """Decode the outcomes of jobs. Raises DecodeError."""
    entries = _entries(cursor, _REPORT, len(contents))
    reports = [
        Report(number, tries, outcome, content)
        for (number, tries, outcome), content in zip(entries, contents, strict=True)
    ]
    for report in reports:
        if report.outcome == Outcome.DONE:
            unpack_content(report.content)
    return reports


def encode_stuck(group: str, jobs: Sequence[StuckJob]) -> Frames:
    """Encode STUCK, the list of cancelled jobs that still run on this worker. An empty list clears the previous one."""
    entries = b"".join(_STUCK_JOB.pack(job.queue, job.number) for job in jobs)
    return begin(STUCK, group, entries), *(job.place.encode("utf-8", "replace")[:_MAX_PLACE_BYTES] for job in jobs)


def decode_stuck(cursor: Cursor, places: Sequence[bytes]) -> list[StuckJob]:
    """Decode STUCK. Raises DecodeError."""
    if cursor.left != _STUCK_JOB.size * len(places) or len(places) > MAX_STUCK_JOBS:
        raise DecodeError("the list of jobs has a wrong size")
    entries = _STUCK_JOB.iter_unpack(cursor.raw(cursor.left, "entries"))
    jobs = [
        StuckJob(queue, number, place[:_MAX_PLACE_BYTES].decode("utf-8", "replace"))
        for (queue, number), place in zip(entries, places, strict=True)
    ]
    if any(not 0 < job.number <= _MAX_JOB_NUMBER for job in jobs):
        raise DecodeError("the number of a job is wrong")
    return jobs


def encode_adopt(group: str, job: Adoption) -> Frames:
    return begin(ADOPT, group, _ADOPTION.pack(*job[:3]) + pack_string(job.group)), job.content


def decode_adopt(cursor: Cursor, contents: Sequence[bytes]) -> Adoption:
    """Decode ADOPT. Raises DecodeError."""
    number, priority, tries = _ADOPTION.unpack(cursor.raw(_ADOPTION.size, "job"))
    group = cursor.string("group")
    if len(contents) != 1 or not tries or not 0 < number <= _MAX_JOB_NUMBER:
        raise DecodeError("the job to adopt is wrong")
    unpack_content(contents[0])
    return Adoption(number, priority, tries, group, contents[0])


def _entries(cursor: Cursor, entry: struct.Struct, count: int) -> Iterable[tuple[int, ...]]:
    """Decode the rest of the first frame, which has an entry for each of the other frames. Raises DecodeError."""
    if cursor.left != entry.size * count or count > MAX_JOBS_PER_MESSAGE:
        raise DecodeError("the list of jobs has a wrong size")
    entries = list(entry.iter_unpack(cursor.raw(cursor.left, "entries")))
    if any(not 0 < number <= _MAX_JOB_NUMBER for number, *_ in entries):
        raise DecodeError("the number of a job is wrong")
    return entries


def pack_content(frames: Sequence[bytes], forms: bytes = b"") -> bytes:
    """Encode the frames of a job, a result or a progress report: count, 4 | sizes, 4 each | frames | forms, 1 each.
    The jobs that zyre 1.1 or older has stored have no forms."""
    return b"".join((struct.pack(f">{len(frames) + 1}I", len(frames), *map(len, frames)), *frames, forms))


def unpack_with_forms(data: bytes) -> tuple[tuple[bytes, ...], bytes]:
    """Decode the frames and forms that ``pack_content`` has encoded. Raises DecodeError."""
    cursor = Cursor(data)
    sizes = [cursor.number4("size") for _ in cursor.count("frames", least=4)]
    frames = tuple(cursor.raw(size, "frame") for size in sizes)
    if cursor.left not in (0, len(frames)):
        raise DecodeError("the frames of a job have a wrong size")
    return frames, cursor.raw(cursor.left, "forms")


def unpack_content(data: bytes) -> tuple[bytes, ...]:
    """Like ``unpack_with_forms``, but returns only the frames."""
    return unpack_with_forms(data)[0]


def batches[T](entries: Iterable[T]) -> Iterable[Sequence[T]]:
    """Divide the entries for jobs into parts that fit into one message."""
    return list(map(list, batched(entries, MAX_JOBS_PER_MESSAGE, strict=False)))
