"""Anti-entropy for gossip services: two services compare their tables by checksums, and send only the differences. The
checksums form a hash tree (Merkle tree) with two levels: one root for the whole table, and one checksum for each
bucket.

Each table is divided into buckets by a hash of the key. The client sends the checksum of each bucket. The hub replies
with the versions of all tuples in the buckets that differ. The client then sends the tuples that the hub lacks, and
requests those that it lacks itself.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from zyre.core.gossip.tuple_table import TupleTable, bucket_of
from zyre.wire.discovery.gossip import Entry, Listing, Tuple

__all__ = ["Difference", "compare", "in_frames", "listings"]


#: Approximate maximum size of a message in bytes. Larger ones would delay the messages behind them.
_MAX_FRAME_BYTES: Final = 65536


class Difference(NamedTuple):
    """Differences between this service's table of key-value pairs and that of another one: ``lacks`` has the keys of
    tuples to send to the other service, ``wanted`` the keys of tuples to request from it."""

    lacks: list[str]
    wanted: list[str]


def listings(table: TupleTable, sums: Sequence[int], now: float) -> list[Listing]:
    """Build the messages that list the versions of all tuples in the buckets that differ from a client's checksums,
    ``sums``. A bucket is never split between two messages. The last message marks the end, and may be empty."""
    differing = [bucket for bucket, (ours, theirs) in enumerate(zip(table.sums, sums, strict=True)) if ours != theirs]
    by_bucket: dict[int, list[Entry]] = {bucket: [] for bucket in differing}
    for key, entry in table.entries(differing, now).items():
        bucket = bucket_of(key)
        if sums[bucket] or not entry.gone:
            # The client needs tombstones only to delete its own tuples. So they are left out if its bucket is empty,
            # which the checksum 0 shows.
            by_bucket[bucket].append(entry)
    found: list[Listing] = []
    buckets: list[int] = []
    entries: list[Entry] = []
    size = 0
    for bucket, listed in by_bucket.items():
        buckets.append(bucket)
        entries += listed
        size += sum(len(entry.key) + 26 for entry in listed)
        if size >= _MAX_FRAME_BYTES:
            found.append(Listing(frozenset(buckets), tuple(entries), more=True))
            buckets, entries, size = [], [], 0
    return [*found, Listing(frozenset(buckets), tuple(entries))]


def compare(table: TupleTable, listing: Listing, now: float) -> Difference:
    """Compare this service's table with the versions that a hub has sent."""
    ours = table.entries(listing.buckets, now)
    theirs = {entry.key: entry for entry in listing.entries}
    return Difference(_newer(ours, theirs), _newer(theirs, ours))


def _newer(here: dict[str, Entry], there: dict[str, Entry]) -> list[str]:
    """Keys with a newer version in ``here`` than in ``there``, or that exist only in ``here`` and were not deleted."""
    return [key for key, entry in here.items() if (there[key].stamp < entry.stamp if key in there else not entry.gone)]


def in_frames(tuples: Iterable[Tuple]) -> Iterator[list[Tuple]]:
    """Split tuples into groups that each fit into one message."""
    portion: list[Tuple] = []
    size = 0
    for item in tuples:
        portion.append(item)
        size += len(item.key) + len(item.value) + 38
        if size >= _MAX_FRAME_BYTES:
            yield portion
            portion, size = [], 0
    if portion:
        yield portion
