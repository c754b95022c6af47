"""Descriptions and results of jobs, and the exceptions for jobs without a result."""

from __future__ import annotations

from base64 import b64decode, b64encode
from typing import Final, NamedTuple

from zyre.errors import InvalidConfig, PeerError, RecvTimeout
from zyre.identity import PeerId
from zyre.jobs.contents import Content
from zyre.jobs.store import State
from zyre.jobs.wire import QUEUE_BYTES, Row, unpack_with_forms
from zyre.support.plain_text import safe, text_of

__all__ = [
    "NOT_LISTED",
    "STATES",
    "JobCancelled",
    "JobFailed",
    "JobInfo",
    "JobTimeout",
    "Result",
    "id_of",
    "info_of",
    "parse_id",
    "reason_of",
    "require_priority_and_tries",
    "result_of",
    "split_reason",
    "with_details",
]

STATES: Final = {
    "scheduled": State.SCHEDULED,
    "waiting": State.WAITING,
    "retrying": State.RETRYING,
    "running": State.RUNNING,
    "done": State.DONE,
    "failed": State.FAILED,
    "cancelled": State.CANCELLED,
}
_NAMES: Final = {number: name for name, number in STATES.items()}
NOT_LISTED: Final = "it is not listed: the id is wrong, or the job has ended long ago"
_MAX_PRIORITY: Final = 1_000_000
_MAX_TRIES: Final = 10_000
_MICROSECOND: Final = 1e-6
#: The reason for a failure is cut off after this many characters.
_MAX_REASON_CHARS: Final = 2000
#: In a stored reason, this separates the text from the encoded exception that the issuer has asked for.
_DETAILS_MARK: Final = "\x1edetails:"


class JobInfo(NamedTuple):
    """A job in a list."""

    id: str
    state: str
    """"scheduled" for later, "waiting", "retrying" after a failure, "running", "done", "failed" or "cancelled"."""
    text: str
    """The beginning of the job's first frame, as text."""
    priority: int
    tries: int
    """How often a worker has begun the job."""
    worker: str
    """Name of the worker that has the job, or had it last."""
    reason: str
    """Why the last try has failed, or why the job of a function waits. If a cancelled job kept running, this has the
    source line that it was executing."""
    put_at: float
    """Time at which the job was put, in seconds since 1970."""
    changed_at: float
    """Time at which the state last changed, in seconds since 1970."""
    peer: PeerId
    """The node that has put the job."""


class Result(Content):
    """The result of a job, or a progress report: ``value``, ``text``, ``json()``, ``content``."""

    __slots__ = ("name", "peer")

    def __init__(self, content: tuple[bytes, ...], peer: PeerId, name: str, forms: bytes = b"") -> None:
        self.content, self._forms = content, forms
        self.peer = peer
        """The worker."""
        self.name = name
        """Name of the worker."""

    def __repr__(self) -> str:
        return f"<Result {self.text[:60]!r} of {safe(self.name)}>"


class JobFailed(PeerError):
    """The job ``id`` has reached its limit of failures. ``reason`` is the reason of the last one."""

    def __init__(self, id: str, reason: str) -> None:
        reason, self._details = split_reason(reason)
        super().__init__(id, reason)
        self.id = id
        self.reason = reason

    def __str__(self) -> str:
        return f"the job {self.id} has failed: {self.reason}"


class JobCancelled(JobFailed):
    """The job ``id`` was cancelled."""

    def __init__(self, id: str, reason: str = "") -> None:
        super().__init__(id, reason)

    def __str__(self) -> str:
        return f"the job {self.id} was cancelled"


class JobTimeout(RecvTimeout):
    """The job ``id`` had no result within ``timeout`` seconds. ``reason`` says what it waits for."""

    def __init__(self, timeout: float, id: str, reason: str) -> None:
        super().__init__(timeout)
        self.args = timeout, id, reason
        self.id = id
        self.reason = reason

    def __str__(self) -> str:
        return f"the job {self.id} has no result after {self.timeout:g} s: {self.reason}"


def result_of(packed: bytes, peer: PeerId, name: str) -> Result:
    content, forms = unpack_with_forms(packed)
    return Result(content, peer, name, forms)


def require_priority_and_tries(priority: object, tries: object) -> None:
    """Raise InvalidConfig unless a job can have these options."""
    if isinstance(priority, bool) or not isinstance(priority, int) or abs(priority) > _MAX_PRIORITY:
        raise InvalidConfig(f"priority= is a whole number up to {_MAX_PRIORITY:,}, not {priority!r}")
    if isinstance(tries, bool) or not isinstance(tries, int) or not 1 <= tries <= _MAX_TRIES:
        raise InvalidConfig(f"tries= is a whole number from 1 to {_MAX_TRIES:,}, not {tries!r}")


def id_of(queue: bytes, number: int) -> str:
    """Return the globally unique id of a job. ``queue`` is the random id of its issuer's queue, and ``number`` is the
    job's number in that queue."""
    return f"{queue.hex()}-{number}"


def reason_of(reason: object) -> str:
    """Return the reason of a failure as text."""
    text = text_of(reason)
    if isinstance(reason, BaseException):
        text = f"{type(reason).__name__}: {text}"
    return text if len(text) <= _MAX_REASON_CHARS else f"{text[:_MAX_REASON_CHARS]}…"


def with_details(reason: str, details: bytes) -> str:
    """Append an encoded exception to a reason, so that it is stored and sent with it."""
    return f"{reason}{_DETAILS_MARK}{b64encode(details).decode()}"


def split_reason(stored: str) -> tuple[str, bytes]:
    """Undo ``with_details``. An ordinary reason has no details."""
    reason, mark, details = stored.rpartition(_DETAILS_MARK)
    try:
        return (reason, b64decode(details, validate=True)) if mark else (stored, b"")
    except ValueError:
        return stored, b""


def parse_id(text: object) -> tuple[bytes, int]:
    """Split the id of a job into ``queue`` and ``number``; see ``id_of``. Raises InvalidConfig."""
    if isinstance(text, str):
        queue, _, number = text.strip().lower().partition("-")
        try:
            if len(queue) == 2 * QUEUE_BYTES and number.isascii() and number.isdigit() and 0 < int(number) < 1 << 62:
                return bytes.fromhex(queue), int(number)
        except ValueError:
            pass
    raise InvalidConfig(f"{text!r} is not the id of a job, such as '0a1b2c3d4e-17'; a list of the jobs shows them")


def info_of(peer: PeerId, queue: bytes, row: Row) -> JobInfo:
    """Convert a job's ``Row``, as stored or received from the issuer ``peer``, to the ``JobInfo`` that programs get."""
    return JobInfo(
        id_of(queue, row.number),
        _NAMES.get(row.state, "unknown"),
        row.preview.decode("utf-8", "replace"),
        row.priority,
        row.failures + row.losses + (row.state in (State.RUNNING, State.DONE)),
        row.worker,
        split_reason(row.reason)[0],
        row.put_at * _MICROSECOND,
        row.changed_at * _MICROSECOND,
        peer,
    )
