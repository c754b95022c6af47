"""Stores the addresses of peers in a file. So a node finds them again after a restart, even without broadcasts.

    {"zyre": 2, "peers": [["0123...", "tcp://10.0.0.7:5670", 1790000000], "89abcdef", ...]}

An entry has the UUID, the endpoint, and the time at which the peer was last seen. Its checksum follows it. Version 1
of the format had no checksums. Programs that only know version 1 skip them as invalid entries.

When the node starts, and after each change of the network, it tests each address with a plain TCP connection. It sends
HELLO to the peers that accept, and these introduce it to all others. The remaining addresses are retried like those of
lost peers.

The file keeps the 64 most recently seen peers. Addresses don't expire by time: a start with a wrong clock would delete
them all, and in a network without broadcasts the node would then stay alone. A background thread writes the file
shortly after new peers have appeared, and when the node stops.
"""

from __future__ import annotations

import contextlib
import json
import logging
import re
import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, Final, TypeAlias

from zyre.core.host import Host
from zyre.core.timers import NEVER
from zyre.endpoint import Endpoint
from zyre.engine import clock
from zyre.engine.background_thread import EngineAlarm
from zyre.errors import InvalidEndpoint, InvalidPeer, NodeStopped
from zyre.identity import PeerId
from zyre.support.disk.checked_format import checksum_of
from zyre.support.disk.damage import salvage
from zyre.support.disk.syncing import write_file

__all__ = ["Places", "KnownPeers", "read_places", "write_places"]

#: Largest number of peers' addresses in the file, and so of connections that are tried when the node starts. The most
#: recent addresses are kept.
_MAX_ADDRESSES: Final = 64
#: Timeout, in seconds, for testing the stored addresses when the node starts, and for writing the file when it stops.
_TIMEOUT: Final = 1.0
#: Seconds between two updates of the file with the peers' addresses, if new peers have come.
_SAVE_INTERVAL: Final = 5.0
#: Seconds to wait after a change of the network before the stored addresses are tried again. The delay is needed
#: because the system adds routes a moment later than addresses.
_ROUTES_DELAY: Final = 1.0
#: Largest size in bytes of the file with the peers' addresses. A longer file was not written by this package.
_MAX_FILE_BYTES: Final = 1 << 17
_ENTRY: Final = re.compile(rb'(\["\w+", "[^"]*", -?\d+\]), "([0-9a-f]{8})"')

#: For each UUID, the peer's endpoint and the Unix time at which the peer was last seen.
Places: TypeAlias = dict[str, tuple[str, float]]

_log = logging.getLogger("zyre")


class KnownPeers:
    """Reads and updates the file in which one node stores the addresses of its peers."""

    def __init__(self, path: Path, host: Host) -> None:
        self._host = host
        self.alarm = EngineAlarm(self._on_alarm)
        self._path = path
        self._open = False
        self._own_addresses: tuple[str, ...] = ()
        self._has_moved = False
        """Whether the network has changed since the addresses in the file were tried."""
        self._written: frozenset[tuple[str, str]] = frozenset()
        self._has_failed = False
        self._guard = threading.Lock()

    def open(self) -> None:
        """Try to reach the peers at the addresses in the file. Call this after the node has started."""
        self._open = True
        self._in_background(self._try_saved_places)
        self.alarm.set(clock.now() + _SAVE_INTERVAL)

    def try_again(self, own_addresses: tuple[str, ...]) -> None:
        """If this computer's own addresses have changed, soon try the addresses in the file again. A node often starts
        before its computer is connected to the network.
        """
        if self._open and own_addresses != self._own_addresses:
            self._own_addresses, self._has_moved = own_addresses, True
            self.alarm.set(clock.now() + _ROUTES_DELAY)

    def close(self) -> None:
        """Write the peers' addresses for the last time. Call this while the peers are still connected."""
        if self._open:
            self._open = False
            self.alarm.set(NEVER)
            writer = self._in_background(self._save)
            if writer is not None:
                writer.join(_TIMEOUT)

    def _on_alarm(self) -> None:
        if self._open:
            self._in_background(self._try_saved_places if self._has_moved else self._save)
            self._has_moved = False
            self.alarm.set(clock.now() + _SAVE_INTERVAL)

    @staticmethod
    def _in_background(job: Callable[[], object]) -> threading.Thread | None:
        """Run a function in a new thread, because a disk may be slow, and a network drive may not answer."""
        thread = threading.Thread(target=job, name="zyre-remember", daemon=True)
        try:
            thread.start()
        except RuntimeError:  # the interpreter is shutting down, and starts no more threads
            return None
        return thread

    def _try_saved_places(self) -> None:
        # imported only here, because most nodes do not store the addresses of peers
        from zyre.engine.doctor.doctor import Reach, reach

        with self._guard:
            places = read_places(self._path, time.time())
        answers = reach((place.partition("|")[0] for place, _ in places.values()), _TIMEOUT)
        tested = [
            [uuid, place] if answers.get(place.partition("|")[0]) == Reach.ANSWERS else [uuid, place, "no answer"]
            # Oldest first: if two peers had the same endpoint, the more recent one wins.
            for uuid, (place, _) in reversed(places.items())
        ]
        if tested and self._open:
            with contextlib.suppress(NodeStopped):
                self._host.connect_earlier_peers(tested)

    def _save(self) -> None:
        contacts = self._host.ask(lambda machine: machine.introductions.contacts())
        current = frozenset((str(uuid), place) for uuid, place in contacts)
        with self._guard:
            if not current or (self._open and current == self._written):
                return
            try:
                now = time.time()
                places = {uuid: (place, now) for uuid, place in sorted(current)}
                write_places(self._path, {**places, **_without(read_places(self._path, now), places)})
                self._written, self._has_failed = current, False
            except OSError as error:
                if not self._has_failed:  # warn only once, because the write is retried every few seconds
                    _log.warning("cannot save the known peers in %s: %s", self._path, error.strerror)
                self._has_failed = True


def _without(places: Places, others: Iterable[str]) -> Places:
    return {uuid: place for uuid, place in places.items() if uuid not in others}


def read_places(path: Path, now: float) -> Places:
    """Read the file with the addresses of earlier peers. Invalid addresses are left out, and the most recent ones come
    first. The result is empty if the file cannot be read.
    """
    try:
        with path.open("rb") as file:
            data = file.read(_MAX_FILE_BYTES)
    except OSError, ValueError:
        return {}
    read = [place for entry in _entries_in(data, path) if (place := _read_place(entry, now)) is not None]
    return dict(sorted(read, key=lambda place: -place[1][1])[:_MAX_ADDRESSES])


def _entries_in(data: bytes, path: Path) -> list[Any]:
    """Return the entries with a valid checksum. If the file is damaged, set it aside, and write these entries to a new
    one.
    """
    entries = [json.loads(entry) for entry, checksum in _ENTRY.findall(data) if checksum.decode() == checksum_of(entry)]
    whole = _format(entries)
    with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError, RecursionError):
        content = json.loads(data)
        if content.get("zyre", 1) == 1:
            return list(content["peers"])
    if data.strip() != whole.encode() and path.is_file():
        remedy = "If this node does not find them by itself, give it the address of one peer"
        salvage(path, f"{len(entries)} addresses can be read", whole, loss="other peers are forgotten", remedy=remedy)
    return entries


def _format(entries: list[Any]) -> str:
    checked = [item for entry in entries for item in (entry, checksum_of(json.dumps(entry)))]
    return json.dumps({"zyre": 2, "peers": checked})


def _read_place(entry: Any, now: float) -> tuple[str, tuple[str, float]] | None:
    try:
        uuid, place, seen = entry
        endpoint = Endpoint.parse(place)
        # If the time at which the peer was last seen lies in the future, the clock was wrong when the file was written.
        # Use the present time instead.
        seen = min(float(seen), now)
        if endpoint.is_tcp and endpoint.is_reachable:
            return str(PeerId.parse(uuid)), (endpoint.contact, seen)
    except TypeError, ValueError, InvalidEndpoint, InvalidPeer:
        pass
    return None


def write_places(path: Path, places: Places) -> None:
    """Replace the file with the peers' addresses in one step. Only the user of this process can read the new file.
    Raises OSError.
    """
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    entries = [[uuid, place, round(seen)] for uuid, (place, seen) in list(places.items())[:_MAX_ADDRESSES]]
    write_file(path, _format(entries))
