"""Versions of a shared file: how two nodes combine what they know of it, and which version wins a conflict.

A ``Record`` is all that a node knows of a file. It is a CRDT: a multi-value register with a version vector (often
called a vector clock). As in Syncthing (see syncthing-bep(7)), nodes exchange this metadata first, and then fetch the
contents that they lack. Here a record keeps all concurrent versions, and contents are requested by their digests.

Each copy of a shared folder is a *writer*, and numbers its changes. ``context`` is the version vector: for each writer,
it has the number of the latest change that the record includes. ``versions`` are the contents that no later change has
replaced:

=====================================  =============================================================================
``versions``                           meaning
=====================================  =============================================================================
one                                    the content of the file
none                                   the file was deleted: the record is a tombstone
several                                a conflict: nodes changed the file without knowing of each other's change
=====================================  =============================================================================

``merge`` is commutative, associative and idempotent, so the order in which nodes exchange records does not matter. A
deletion removes only the versions that its node knew. So a file that was deleted on one node and changed on another at
the same time is kept.

The stored format of a record has no fields for three facts, so they are appended to the writer id: ``+HASH`` names the
version that an older file has displaced, ``:600`` is the mode of a version, and ``@desk`` names the node that has
deleted a file. In the version vector, each of these strings counts as a separate writer.
"""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Container, Iterable, Iterator, Mapping
from functools import lru_cache
from hashlib import blake2b
from typing import Final, NamedTuple

__all__ = [
    "NOTHING",
    "Present",
    "Record",
    "Version",
    "best",
    "conflict_name",
    "covers",
    "deleter_of",
    "folders_of",
    "has_attributes",
    "is_displaced",
    "last_writer",
    "merge",
    "mode_of",
    "original_of",
    "plain_writer",
    "rival_writer",
    "version_with",
    "with_deleter",
    "with_mode",
    "without",
]

#: Longest name of a file in bytes that all common file systems allow.
_MAX_NAME_BYTES: Final = 255
#: The name of a conflict copy contains at most this many characters of a node's name.
_MAX_AUTHOR_CHARS: Final = 40
_MINUTE_NS: Final = 60 * 10**9
#: Number of days in a year before each month, without a leap day.
_MONTHS: Final = (0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334)
#: The part that `conflict_name` adds to a name, such as `` (desk, 2026-05-01 12.03)``.
_SUFFIX: Final = re.compile(r" \([^()]{1,40}, \d{4}-\d\d-\d\d \d\d\.\d\d(, [0-9a-f]{8})?\)$")


class Present(NamedTuple):
    """Digest (hash of the content), size and other attributes of a file on this disk, as the last scan found it."""

    digest: str
    size: int
    mtime_ns: int
    executable: bool = False
    fingerprint: int = 0
    mode: int = 0
    """The read and write permission bits, such as 0o644, or 0 if they are unknown. The owner's bits are always set."""


class Version(NamedTuple):
    """One version of a file. It is identified by the change that created it: ``writer`` is the id of the copy of the
    folder in which the change was made, and ``number`` is that writer's number for the change.
    """

    digest: str
    size: int
    mtime_ns: int
    executable: bool
    author: str
    """Name of the node on which the file was changed."""
    writer: str
    number: int


class Record(NamedTuple):
    """All that a node knows of one shared file; the top of this module explains the fields. ``versions`` are sorted by
    age, with the latest at the end."""

    context: Mapping[str, int]
    versions: tuple[Version, ...]


NOTHING: Final = Record({}, ())


def with_mode(writer: str, mode: int) -> str:
    """Return the writer id with a file's mode appended, as in ``id:600``. A mode of 0 is unknown, and is not
    appended.
    """
    return f"{writer}:{mode:03o}" if mode else writer


def mode_of(version: Version) -> int:
    """Return the mode that a file had where this version was made, or 0 if that is not known."""
    return _mode_in(version.writer)


@lru_cache(1024)
def _mode_in(writer: str) -> int:
    found = re.search(r":([0-7]{3})", writer)
    return int(found[1], 8) | 0o600 if found else 0


def with_deleter(writer: str, name: str) -> str:
    """Return the writer id for a deletion, with the name of the deleting node appended, as in ``id@desk``."""
    return f"{writer}@{name}"


def deleter_of(record: Record) -> str:
    """Return the name of the node that has deleted a file, or an empty string if that is not known."""
    return _last_in(record).partition("@")[2][:_MAX_NAME_BYTES]


def last_writer(record: Record) -> str:
    """Return the id of the writer (a copy of the shared folder) that made the latest change or deletion of a file,
    without an appended mode or node name.
    """
    return plain_writer(_last_in(record))


def _last_in(record: Record) -> str:
    return max(record.context, key=record.context.__getitem__, default="")


def plain_writer(writer: str) -> str:
    """Return a writer id without the mode or node name that may be appended to it."""
    return re.split("[:@]", writer, maxsplit=1)[0]


def rival_writer(writer: str, displaced: Version) -> str:
    """Return the writer id for an old file that has taken the place of the version ``displaced``."""
    return writer + _mark_of(displaced)


def is_displaced(record: Record, version: Version) -> bool:
    """Whether an old file has taken the place of a version. Its content may then be nowhere any more."""
    mark = _mark_of(version)
    return any(mark in writer for writer in record.context)


def _mark_of(version: Version) -> str:
    return "+" + blake2b(ascii((version.writer, version.number)).encode(), digest_size=8).hexdigest()


def covers(context: Mapping[str, int], version: Version) -> bool:
    """Whether the version vector ``context`` includes the change that created ``version``."""
    return context.get(version.writer, 0) >= version.number


def merge(one: Record, other: Record) -> Record:
    """Combine two nodes' records of a file.

    If a node's version vector includes a version, but the node no longer lists it, that version was replaced or deleted
    there. It is then left out of the result.
    """
    kept = [version for version in one.versions if version in other.versions or not covers(other.context, version)]
    kept += [v for v in other.versions if v not in one.versions and not covers(one.context, v)]
    context = dict(one.context)
    for writer, number in other.context.items():
        context[writer] = max(number, context.get(writer, 0))
    return Record(context, _in_order(kept) if len(kept) > 1 else tuple(kept))


def without(record: Record, digest: str) -> Record:
    """Return the record without the versions that have a certain content."""
    return Record(record.context, tuple(version for version in record.versions if version.digest != digest))


def best(record: Record, absent: Container[str] = ()) -> Version | None:
    """Return the version that the file must have in the shared folder: the latest one that some peer has. ``absent``
    has the digests of contents that no peer has."""
    for version in reversed(record.versions):
        if version.digest not in absent:
            return version
    return None


def version_with(record: Record, digest: str) -> Version | None:
    """Return the version that has a certain content, or None."""
    for version in record.versions:
        if version.digest == digest:
            return version
    return None


def _in_order(versions: Iterable[Version]) -> tuple[Version, ...]:
    """Sort versions by age. If several have the same content, only the latest of them is kept, so that all nodes keep
    the same one."""
    latest: dict[str, Version] = {}
    for version in sorted(versions, key=_age):
        latest[version.digest] = version
    return tuple(sorted(latest.values(), key=_age))


def _age(version: Version) -> tuple[int, str, bool, str, int]:
    return version.mtime_ns, version.digest, version.executable, version.writer, version.number


def conflict_name(path: str, version: Version, *, marked: bool = False) -> str:
    """Return the path at which the version that has lost a conflict is kept: ``plan (desk, 2026-05-01 12.03).txt``. It
    contains the name of the node that made this version, and its time in UTC.

    The name depends only on the arguments, so all nodes choose the same one. If another file has this name, a
    ``marked`` name is used, which also contains an eight-digit hash of path and content.
    """
    folder, slash, name = path.rpartition("/")
    stem, dot, extension = name.rpartition(".")
    if not stem or len(extension) > 16:
        stem, dot, extension = name, "", ""
    author = re.sub(r'[\x00-\x1f/\\<>:"|?*()]', "_", version.author)[:_MAX_AUTHOR_CHARS] or "_"
    about = f"{author}, {_minute(version.mtime_ns)}"
    if marked:
        about += ", " + blake2b(_encode(f"{path}\n{version.digest}"), digest_size=4).hexdigest()
    end = f" ({about}){dot}{extension}"
    room = _MAX_NAME_BYTES - len(_encode(end))
    stem = _SUFFIX.sub("", stem)[:room]
    while len(_encode(stem)) > room:
        stem = stem[:-1]
    return f"{folder}{slash}{stem}{end}"


def has_attributes(file: Present, version: Version) -> bool:
    """Whether a file has the time and the executable bit of a version. Windows rounds times down to 100 ns."""
    return file.mtime_ns in (version.mtime_ns, version.mtime_ns // 100 * 100) and file.executable == version.executable


def folders_of(path: str) -> Iterator[str]:
    """Yield the folders above a file, from the innermost to the outermost."""
    while "/" in path:
        path = path.rpartition("/")[0]
        yield path


def original_of(path: str) -> str | None:
    """Return the path of the file of which ``path`` is a conflict copy. Returns None if the name is not that of a
    conflict copy."""
    if " (" not in path:
        return None
    folder, slash, name = path.rpartition("/")
    stem, dot, extension = name.rpartition(".")
    if not _SUFFIX.search(stem):
        stem, dot, extension = name, "", ""
    original = _SUFFIX.sub("", stem)
    return None if original == stem else f"{folder}{slash}{original}{dot}{extension}"


def _encode(text: str) -> bytes:
    """Encode a file name. On Linux, a name need not be valid UTF-8; Python represents such bytes as surrogates."""
    return text.encode("utf-8", "surrogatepass")


def _minute(mtime_ns: int) -> str:
    """Return date and time in UTC, to the minute. A file system can also store times outside the years 1000 to 9999.
    These are replaced by the beginning of 1970."""
    days, minute = divmod(mtime_ns // _MINUTE_NS, 24 * 60)
    days += _days_before(1970)
    if not _days_before(1000) <= days < _days_before(10_000):
        days, minute = _days_before(1970), 0
    year = bisect_right(range(1, 10_000), days, key=_days_before)
    days -= _days_before(year)
    is_leap = _days_before(year + 1) - _days_before(year) == 366
    starts = [start + (is_leap and start > 31) for start in _MONTHS]
    month = bisect_right(starts, days)
    return f"{year}-{month:02}-{days - starts[month - 1] + 1:02} {minute // 60:02}.{minute % 60:02}"


def _days_before(year: int) -> int:
    """Return the number of days from the beginning of year 1 to the beginning of ``year``."""
    past = year - 1
    return 365 * past + past // 4 - past // 100 + past // 400
