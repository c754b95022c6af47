"""Reads an event log across its gaps."""

from zyre.eventlog.records import Missed, Record


def entries(reading):
    """Yield the records that have arrived, and the exception of each gap."""
    while True:
        try:
            yield from reading.at_hand()
            return
        except Missed as gap:
            yield gap


def kept_records(reading):
    """Return the records that have arrived, and skip the gaps."""
    return [entry for entry in entries(reading) if isinstance(entry, Record)]
