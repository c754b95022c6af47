"""Encodes what a member of a log with agreed order must remember on its disk: its votes, the entries and other facts.

This is Raft's write-ahead log. The files contain one record for each write, in order. Numbers are big-endian. The
*place* of an entry is its index in the log.

    START      this member, 16 bytes | number of starts of its node, 8
    SEEN       the last known start of another member: member, 16 | starts, 8 | run, 8
    CHOICE     the voters that this member has chosen, as in an OFFER
    BALLOT     term, 8 | the member for which this one has voted, 16 or nothing
    ENTRIES    place of the first entry, 8 | entries, as in an APPEND
    BASE       all entries were removed; new ones follow after the base: base, as in an INSTALL
    TRIM       only the entries up to the base were removed: base, as in an INSTALL
    SKIP       the entries after this place and up to the base were missed; earlier ones are kept, see
               zyre.eventlog.agreed.stretches: place, 8 | base, as in an INSTALL
    COMMIT     place of the last entry that is known to be committed, 8 | lived time in milliseconds, 8, see
               zyre.services.storage.lived_time; earlier versions wrote none

Each new file repeats the current values of all these facts, except for ENTRIES and SKIP. So an old file can be deleted
as soon as its entries are not needed any more.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from zyre.errors import DecodeError
from zyre.eventlog.agreed.archive import Archive, Location
from zyre.eventlog.agreed.consensus import Ballot, Base, Entries, Entry, Member, Saved, Write
from zyre.eventlog.agreed.founding import NO_CHOICE, Choice
from zyre.eventlog.agreed.stretches import Stretch, trimmed
from zyre.eventlog.agreed.wire import CHOICE_FIELDS, REMOVED_FIELDS, Removed, decode_entry, encode_entry
from zyre.eventlog.wire import StreamKey
from zyre.wire.fields import Cursor

__all__ = ["Commit", "Memory", "Seen", "Skip", "Start", "Trim", "encode_write", "entries_in", "is_about_membership"]

_START: Final = 1
_SEEN: Final = 2
_CHOICE: Final = 3
_BALLOT: Final = 4
_ENTRIES: Final = 5
_BASE: Final = 6
_TRIM: Final = 7
_COMMIT: Final = 8
_SKIP: Final = 9
#: In ENTRIES, the entries begin after the kind and the place.
_ENTRIES_START: Final = 9
#: To save memory, commits share one time if they are within this fraction of the age limit: a minute of a day. The
#: latest time counts, so that no entry expires early. Without a limit, the span is an hour.
_AGE_FRACTION: Final = 1 / 1440
_MAX_AGE_SPAN: Final = 3600.0


class Start(NamedTuple):
    """This member, and how many times its node has been started."""

    member: Member
    starts: int


class Seen(NamedTuple):
    """A record on the disk: the latest incarnation of another member that we have accepted. ``starts`` counts the
    starts of its node, and ``run`` identifies that run."""

    member: Member
    starts: int
    run: int


class Trim(NamedTuple):
    """A record on the disk: the entries up to ``base`` were removed."""

    base: Base


class Skip(NamedTuple):
    """A record on the disk: this member has missed the entries after the index ``last``, up to ``base``. ``streams``
    has the number of each stream's last record up to ``base``."""

    last: int
    base: Base
    streams: dict[StreamKey, int]


class Commit(NamedTuple):
    """A record on the disk: the entries up to the index ``place`` are committed. ``born`` is the time of that commit,
    as lived time (the seconds for which the files have been in use)."""

    place: int
    born: float = 0.0


def encode_write(write: Write, streams: Mapping[StreamKey, int]) -> bytes:
    """Encode one write as a record.

    ``streams`` is used only for writes that remove entries (BASE and TRIM). It has the last record number of each
    stream in the removed entries, so that duplicates are still recognized after a restart.
    """
    if isinstance(write, Entries):
        return b"".join((b"%c" % _ENTRIES, write.first.to_bytes(8, "big"), *map(encode_entry, write.entries)))
    if isinstance(write, Ballot):
        return b"%c" % _BALLOT + write.term.to_bytes(8, "big") + write.vote
    if isinstance(write, Base):
        return b"%c" % _BASE + REMOVED_FIELDS.encode(Removed(write, dict(streams)))
    if isinstance(write, Trim):
        return b"%c" % _TRIM + REMOVED_FIELDS.encode(Removed(write.base, dict(streams)))
    if isinstance(write, Skip):
        return b"%c" % _SKIP + write.last.to_bytes(8, "big") + REMOVED_FIELDS.encode(Removed(write.base, write.streams))
    if isinstance(write, Choice):
        return b"%c" % _CHOICE + CHOICE_FIELDS.encode(write)
    if isinstance(write, Seen):
        return b"%c" % _SEEN + write.member + write.starts.to_bytes(8, "big") + write.run.to_bytes(8, "big")
    if isinstance(write, Start):
        return b"%c" % _START + write.member + write.starts.to_bytes(8, "big")
    assert isinstance(write, Commit)
    return b"%c" % _COMMIT + write.place.to_bytes(8, "big") + int(max(0.0, write.born) * 1000).to_bytes(8, "big")


def is_about_membership(record: bytes) -> bool:
    """Whether a record names this member or the voters. Its first byte is its kind."""
    return record[0] in (_START, _CHOICE)


def entries_in(record: bytes) -> list[Entry]:
    """Return the entries in a record; only ENTRIES has any. Raises DecodeError."""
    cursor, entries = Cursor(record, _ENTRIES_START), []
    while record[0] == _ENTRIES and cursor.left:
        entries.append(decode_entry(cursor))
    return entries


class Memory:
    """What a member remembers from earlier runs of its node. It is built from all records in its files. ``age`` is the
    number of seconds for which entries are kept."""

    def __init__(self, age: float = 0.0) -> None:
        self.member: Member = b""
        self.starts = 0
        self.seen: dict[Member, tuple[int, int]] = {}
        self.choice = NO_CHOICE
        self.ballot = Ballot(0, b"")
        self.streams: dict[StreamKey, int] = {}
        self.stretches: list[Stretch] = []
        self.lived = 0.0
        """The lived time at the start of the node."""
        self.commits: list[Commit] = []
        """The successive commit indexes with their times, from which the ages of the entries are restored."""
        self.archive = Archive()
        self._age_span = min(age * _AGE_FRACTION, _MAX_AGE_SPAN)
        self._span_began = 0.0
        self._base = Base(0, 0, ())
        self._changes: list[tuple[int, tuple[Member, ...]]] = []
        """The index and the voters of each entry that changes the membership."""
        self._last = 0
        self._commit = 0

    def add(self, record: bytes, location: Location | None = None) -> None:
        """Process the next record from the files. Without a ``location``, its entries stay in memory. Raises
        DecodeError."""
        cursor = Cursor(record)
        kind = cursor.number1("kind")
        if kind == _ENTRIES:
            first, entries = cursor.number8("place"), entries_in(record)
            while self._changes and self._changes[-1][0] >= first:
                self._changes.pop()
            self._changes += ((index, entry.voters) for index, entry in enumerate(entries, first) if entry.voters)
            self._last = max(first + len(entries) - 1, self._base.place)
            if location is None:
                self.archive.hold(first, entries)
            else:
                self.archive.add(first, len(entries), location)
        elif kind == _BASE:
            self._last, self.stretches = 0, []
            self._set_base(*cursor.value(REMOVED_FIELDS.form.take))
            self.archive.clear()
        elif kind == _TRIM:
            base, streams = cursor.value(REMOVED_FIELDS.form.take)
            self.stretches = trimmed(self.stretches, base.place, streams)
            if base.place >= self._base.place:
                self._set_base(base, streams)
            self.archive.trim(base.place)
        elif kind == _SKIP:
            self._skip(Skip(cursor.number8("place"), *cursor.value(REMOVED_FIELDS.form.take)))
        elif kind == _BALLOT:
            self.ballot = Ballot(cursor.number8("term"), cursor.raw(cursor.left, "vote"))
        elif kind == _CHOICE:
            self.choice = cursor.value(CHOICE_FIELDS.form.take)
        elif kind == _COMMIT:
            self._commit = cursor.number8("place")
            born = cursor.number8("lived time") / 1000 if cursor.left else 0.0
            if not self.commits or self._commit > self.commits[-1].place:
                if self.commits and 0 <= born - self._span_began <= self._age_span:
                    self.commits.pop()
                else:
                    self._span_began = born
                self.commits.append(Commit(self._commit, born))
        elif kind == _SEEN:
            self.seen[cursor.raw(16, "member")] = cursor.number8("starts"), cursor.number8("run")
        elif kind == _START:
            self.member, self.starts = cursor.raw(16, "member"), cursor.number8("starts")
        else:
            raise DecodeError(f"unknown kind {kind}")

    def _set_base(self, base: Base, streams: dict[StreamKey, int]) -> None:
        self._base, self.streams = base, streams
        self._last = max(self._last, base.place)
        self._changes = [change for change in self._changes if base.place < change[0] <= self._last]

    def _skip(self, skip: Skip) -> None:
        if skip.base.place > self._base.place:  # otherwise the record was repeated after a failed write
            if skip.last > self._base.place:
                self.stretches.append(Stretch(self._base, self.streams, skip.last))
            self.archive.hold(skip.last + 1, ())
            self._last = 0
            self._set_base(skip.base, skip.streams)

    def note_written(self, record: bytes, location: Location) -> None:
        """Update ``archive`` for a record that this run has written."""
        if record[0] in (_ENTRIES, _BASE, _TRIM, _SKIP):
            self.add(record, location)

    def saved(self) -> Saved:
        """Return the vote and the newest entries; ``archive`` has the others. Raises DecodeError if an entry is
        missing, and StoreError."""
        base = self._base
        if hole := next(self.archive.holes(base.place + 1, self._last), None):
            raise DecodeError(f"entry {hole.start} is missing")
        if not base.voters and self.choice.is_founded:
            base = base._replace(voters=tuple(voter.member for voter in self.choice.voters))
        for stretch in self.stretches:  # Raft does not rely on these entries, and readers notice missing records
            for hole in list(self.archive.holes(stretch.first, stretch.last)):
                self.archive.fill(hole, 0)
        self.archive.publish()
        first = max(base.place + 1, self.archive.start_of(min(self._commit, self._last)))
        entries = list(self.archive.entries(first, self._last))
        changes = [change for change in self._changes if change[0] < first]
        return Saved(self.ballot, base, entries, self._commit, first - base.place - 1, changes)

    @property
    def is_only_voter(self) -> bool:
        """Whether this member is the only voter of the log."""
        voters = self._base.voters or tuple(voter.member for voter in self.choice.voters)
        return self.choice.is_founded and (self._changes[-1][1] if self._changes else voters) == (self.member,)

    def fill(self) -> int:
        """Replace the entries that were lost in a damaged file by no-op entries, so that the log has no holes. Returns
        how many were lost. Raises StoreError."""
        self.archive.publish()
        holes = list(self.archive.holes(self._base.place + 1, self._last))
        for hole in holes:
            before = hole.start - 1
            term = self._base.term if before == self._base.place else next(self.archive.entries(before, before)).term
            self.archive.fill(hole, term)
        return sum(map(len, holes))
