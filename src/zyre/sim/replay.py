"""Replay the journal of a node. This is a file in which a real node has recorded all its inputs: received messages,
timers, and calls of its program.

    for moment in Replay("alice.journal"):
        print(moment.at, moment.events)

The recorded inputs are fed to the same protocol code, with their recorded times. Sends that failed in the real run fail
again in the replay, so the node makes the same decisions. The resulting events are compared with the recorded ones, and
the first difference raises ReplayDiffers.

Only the version of zyre that wrote a journal can replay it, because another version may react differently to the same
inputs. ``Journal`` lists the inputs of a journal of any version.
"""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import IO, Any, Final, NamedTuple

from zyre.core.driver import Driver
from zyre.core.effects import DirectClosed, DirectReturned
from zyre.core.journal.checkpoint import thaw
from zyre.core.journal.inputs import decode_payload, plain_payload
from zyre.core.journal.journal import (
    BLOCK,
    VERSION_LINE,
    Decoder,
    EventDigest,
    Kind,
    Record,
    decode_profile,
    decode_records,
)
from zyre.core.messaging.outcome import Care
from zyre.core.node import NodeMachine
from zyre.core.own_addresses import Locality
from zyre.errors import DecodeError, ZyreError
from zyre.events import Event
from zyre.fates import Fate
from zyre.support.disk.damage import damage_text, report_damage
from zyre.support.disk.textfiles import user_path
from zyre.version import VERSION

__all__ = ["Input", "Journal", "Moment", "Replay", "ReplayDiffers"]


class ReplayDiffers(ZyreError):
    """Raised when the replayed node produces other events than the recorded one.

    ``at`` is the time of the difference, in seconds since the start of the journal. Up to this time, the replayed node
    has produced ``count`` events, and the recorded node ``expected``.
    """

    def __init__(self, at: float, count: int, expected: int) -> None:
        super().__init__(at, count, expected)
        self.at = at
        self.count = count
        self.expected = expected

    def __str__(self) -> str:
        made = "the same number, and not the same ones" if self.count == self.expected else f"{self.count} now"
        return (
            f"the events differ from {self.at:.6f} s on: {self.expected} were recorded until then, and there are {made}"
        )


class Moment(NamedTuple):
    """The events that one input of the node (a message, a timer, or a call of its program) caused. ``at`` is in seconds
    since the start of the journal, ``time`` is the date and time of the recording.
    """

    at: float
    time: datetime
    events: tuple[Event, ...]


class Input(NamedTuple):
    """One recorded input. ``kind`` is the name of the call, such as "join", and ``at`` and ``time`` are as in Moment.
    The ``arguments`` consist of JSON values, bytes and tuples.
    """

    at: float
    time: datetime
    kind: str
    arguments: tuple[Any, ...]


class Journal:
    """The files of a journal that any version of zyre has written.

    A long journal is rotated into two files; the older one is read first if the same process wrote it. Raises OSError
    if the file cannot be read, and DecodeError if it is not a journal or is damaged.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self.files = tuple(_files(Path(user_path(path))))
        self.about: dict[str, Any] = _read_about(self.files[0])
        try:
            self.name, stored_version = str(self.about["name"]), str(self.about["zyre"])
            self._recorded_at = datetime.fromisoformat(self.about["recorded_at"]).astimezone(UTC)
        except (KeyError, OverflowError, TypeError, ValueError) as error:
            raise DecodeError(f"{self.files[0]} begins with a profile that makes no sense") from error
        # The stored journals of all four releases before 1.0 say "0.1.0".
        self.version = "0.1 to 0.4" if stored_version == "0.1.0" else stored_version
        """The version of zyre that wrote the journal."""
        self._began: float | None = None

    @property
    def can_replay(self) -> bool:
        return self.version == VERSION

    def list_inputs(self) -> Iterator[Input]:
        """Yield the inputs, without replaying them. Raises DecodeError when it reaches damage."""
        for record in self._read_files(plain_payload):
            if record.kind >= Kind.SET_HEADER:
                yield Input(*self._times(record.now), record.kind.name.lower(), record.arguments)

    def _read_files(self, decode: Decoder) -> Iterator[Record]:
        """Yield the records of all files, except the profiles and the checkpoint of the second file."""
        for number, file in enumerate(self.files):
            if number and _read_about(file)["segment"] != self.about["segment"] + number:
                raise DecodeError(f"{file} was replaced meanwhile, because the node still runs: replay it again")
            for record in _read(file, decode):
                if self._began is None:
                    self._began = record.now
                if record.kind is not Kind.PROFILE and not (record.kind is Kind.CHECKPOINT and number):
                    yield record

    def _times(self, now: float) -> tuple[float, datetime]:
        """Convert a time of the node's clock to seconds since the start of the journal, and to a date and time."""
        seconds = now - (self._began or 0.0)
        try:
            return seconds, self._recorded_at + timedelta(seconds=seconds)
        except OverflowError as error:
            raise DecodeError(f"{self.files[0]} has a date that makes no sense") from error


class Replay(Journal):
    """Replays a journal, step by step, while a program iterates over this object. This is possible only once.

    Raises like Journal, and also DecodeError if another version of zyre wrote the journal. If the journal is damaged,
    everything before the damage is still replayed.
    """

    def __init__(self, path: str | os.PathLike[str]) -> None:
        super().__init__(path)
        if not self.can_replay:
            raise DecodeError(
                f"{self.files[-1]} was recorded by zyre {self.version}, and only that version can replay it. This is "
                f"zyre {VERSION}, which can only list the inputs"
            )
        self.profile = decode_profile(self.about)
        self.inputs = 0
        self.seconds = 0.0
        self.stopped = False
        """Whether the journal ends because the node was stopped. False if the node was killed or still runs."""
        self._host = _PaperHost()
        self._direct_links = _PaperDirectLinks(self._host)
        try:
            self.digest = EventDigest(bool(self.about["contents"]), *map(int, self.about["events"]))
            self._host.calls = int(self.about["calls"])
        except (KeyError, TypeError, ValueError) as error:
            raise DecodeError(f"{self.files[0]} begins with a profile that makes no sense") from error
        self._expected = (self.digest.count, self.digest.value)
        self._driver = self._new_driver(NodeMachine(self.profile))
        self._damage: DecodeError | None = None

    def _new_driver(self, machine: NodeMachine) -> Driver:
        host, direct = self._host, self._direct_links
        return Driver(
            machine, links=host, transport=host, clock=host, alarm=host, deliver=host.deliver, direct_links=direct
        )

    @property
    def events(self) -> int:
        """Number of events since the node started."""
        return self.digest.count

    def __iter__(self) -> Iterator[Moment]:
        """Replay the inputs, and yield those that caused events. Raises ReplayDiffers and DecodeError."""
        for group, is_last in _with_last(_grouped(self._records_before_damage())):
            yield from self._play(group, is_last)
        if self._damage is not None:
            raise self._damage

    def _records_before_damage(self) -> Iterator[Record]:
        """Yield records until the journal ends or turns out to be damaged.

        The DecodeError is stored instead of raised, so that the caller can first replay the inputs that precede the
        damage.
        """
        try:
            yield from self._records()
        except DecodeError as error:
            self._damage = error

    def _records(self) -> Iterator[Record]:
        for record in self._read_files(decode_payload):
            if record.kind is Kind.CHECKPOINT:
                try:
                    self._driver = self._new_driver(thaw(record.arguments[0]))
                except (AttributeError, TypeError) as error:
                    raise DecodeError(f"the checkpoint is of no complete node ({error})") from error
            else:
                yield record

    # -- inputs ------------------------------------------------------------------------------------------------------

    def _play(self, group: list[Record], is_last: bool) -> Iterator[Moment]:
        """Replay one input, or one batch of inputs that the node read together, and compare the resulting events with
        the recorded ones.
        """
        inputs = [record for record in group if record.kind >= Kind.SET_HEADER]
        host = self._host
        for record in group:
            if record.kind is Kind.REFUSED:
                host.refused[record.arguments[0]] = record.now
            elif record.kind is Kind.ANSWER:
                self._direct_links.answers.append(record)
            elif record.kind is Kind.EVENTS:
                self._expected = record.arguments
            elif record.kind is Kind.END:
                self.stopped = True
        if not inputs:
            return
        host.time = inputs[0].now
        self.inputs += len(inputs)
        self.seconds, time = self._times(host.time)
        try:
            _PLAYERS[inputs[0].kind](self._driver, inputs)
        except (ArithmeticError, AssertionError, AttributeError, LookupError, TypeError, ValueError) as error:
            raise DecodeError(f"the input at {self.seconds:.6f} s fits no node ({error!r})") from error
        events, host.events = tuple(host.events), []
        self.digest.add(events)
        if events:
            yield Moment(self.seconds, time, events)
        cut_short = is_last and not self.stopped and not any(record.kind is Kind.EVENTS for record in group)
        if not cut_short and self._expected != (self.digest.count, self.digest.value):
            raise ReplayDiffers(self.seconds, self.digest.count, self._expected[0])


class _PaperHost:
    """Stands in for the network, the clock and the timer of the replayed node. Its clock shows the recorded time, and a
    send fails if it failed in the recorded run.
    """

    def __init__(self) -> None:
        self.time = 0.0
        self.calls = 0
        self.refused: dict[int, float] = {}
        self.events: list[Event] = []
        self.locality: Locality

    def now(self) -> float:
        return self.time

    def set(self, deadline: float) -> None:
        """Do nothing: the journal contains the times at which the timer expired."""

    def deliver(self, events: list[Event]) -> None:
        self.events += events

    def open(self) -> Locality:
        return self.locality

    def open_link(self, link: int, endpoint: str) -> bool:
        return self._take()

    def send(self, link: int, frames: Sequence[bytes]) -> bool:
        return self._take()

    def _take(self) -> bool:
        self.calls += 1
        refused_at = self.refused.pop(self.calls, None)
        if refused_at is None:
            return True
        self.time = refused_at
        return False

    def close_link(self, link: int, flush: bool) -> None:
        pass

    def rebind_inbox(self) -> None:
        """Do nothing: whatever the change of encryption keys caused is recorded in the journal as later inputs."""

    def probe(self, link: int, endpoint: str) -> None:
        pass

    def try_way(self, link: int, host: str, port: int) -> None:
        pass

    def broadcast(self, payload: bytes) -> None:
        pass

    def close(self) -> None:
        pass


class _PaperDirectLinks:
    """Stands in for the direct connections of the replayed node. Its methods return the results that were recorded."""

    def __init__(self, host: _PaperHost) -> None:
        self._host = host
        self.answers: deque[Record] = deque()

    def _answer(self) -> tuple[Any, ...]:
        if not self.answers:  # the node was killed before the answer was written
            return 0, ()
        self._host.time, _, answer = self.answers.popleft()
        return answer

    def offer(self, link: int) -> bytes:
        return b"(not recorded)" if self._answer()[0] else b""

    def close(self, link: int) -> DirectClosed:
        return DirectClosed(link, self._answer()[0])

    def reclaim(self, link: int, received: int) -> DirectReturned:
        return DirectReturned(link, self._answer()[1])

    def switch(self, link: int, frames: Sequence[bytes]) -> bool:
        return self._host.send(link, frames)

    def dial(self, link: int, offer: bytes) -> None:
        """Do nothing, like the methods below: whatever these calls caused is recorded in the journal as later
        inputs.
        """

    def accept(self, link: int, acceptance: bytes) -> None:
        pass

    def expect(self, link: int, records: int) -> None:
        pass

    def check(self, link: int) -> None:
        pass

    def read(self, link: int) -> None:
        pass


def _start(driver: Driver, inputs: list[Record]) -> None:
    host: Any = driver._transport
    (host.locality,) = inputs[0].arguments
    driver.start()


class _Nobody:
    """Stands in for the program that sent a message, and ignores what became of the message."""

    def settle(self, fate: Fate) -> None: ...

    def store(self) -> None: ...


def _post(driver: Driver, inputs: list[Record]) -> None:
    peer, ticket, group, content = inputs[0].arguments
    driver.post(peer, group, content, _Nobody() if ticket else None)


def _keep(driver: Driver, inputs: list[Record]) -> None:
    peer, ticket, group, content, ttl = inputs[0].arguments
    driver.keep(peer, group, content, ttl, _Nobody() if ticket else None)


#: Inputs of the kind CHANGE begin with the name of a method. This table maps each recorded name to that method.
_CHANGES: Final[dict[str, Callable[..., object]]] = {
    "join": Driver.join,
    "remove_user": Driver.remove_user,
    "restrict_header": Driver.restrict_header,
    "restrict_name": Driver.restrict_name,
    "remove_header": Driver.remove_header,
    "claim": Driver.claim,
    "unclaim": Driver.unclaim,
    "seek": Driver.set_unicast_hosts,
    "stop_connecting": Driver.stop_connecting,
    "recall": Driver.connect_earlier_peers,
    "gossiped": Driver.on_gossip,
    "call_roll": Driver.call_roll,
    "ping": Driver.ping,
    "miss_shouts": Driver.miss_shouts,
    "ask_for_reports": Driver.ask_for_reports,
    "count_unhurried": lambda driver, peers: driver.machine.delivery_reports.count_unhurried(peers),
    "ask_for_last_reports": Driver.ask_for_last_reports,
    "probe_link": Driver.probe_link,
    "want_newest": Driver.want_newest,
    "make_live": Driver.make_live,
    "make_private": Driver.make_private,
    "refuse": Driver.refuse,
    "take_service_messages": Driver.take_service_messages,
    "put_guests": Driver.put_guests,
    "remove_guest": Driver.remove_guest,
    "number_message": Driver.number_message,
    "tell_site": Driver.tell_site,
}


def _change(driver: Driver, inputs: list[Record]) -> None:
    name, arguments = inputs[0].arguments
    _CHANGES[name](driver, *arguments)


def _send_lossless(driver: Driver, inputs: list[Record]) -> None:
    care, method, arguments = inputs[0].arguments
    if method == "begin_reliable_shout":
        driver.begin_reliable_shout(*arguments)
    else:
        _LOSSLESS[method](driver, *arguments, care=Care(care))


_LOSSLESS: Final[dict[str, Callable[..., object]]] = {
    method.__name__: method
    for method in (
        Driver.whisper,
        Driver.shout,
        Driver.shout_to,
        Driver.shout_to_guests,
        Driver.bundle,
        Driver.shout_bundle,
        Driver.keep_for_absent,
    )
}


def _call(method: Callable[..., object]) -> Callable[[Driver, list[Record]], object]:
    return lambda driver, inputs: method(driver, *inputs[0].arguments)


_PLAYERS: Final[dict[Kind, Callable[[Driver, list[Record]], object]]] = {
    Kind.START: _start,
    Kind.STOP: _call(Driver.stop),
    Kind.FAREWELL: _call(Driver.farewell),
    Kind.HANDLE_TIMEOUT: _call(Driver.on_alarm),
    Kind.RECEIVE_FRAMES: lambda driver, inputs: driver.on_messages([record.arguments[0] for record in inputs]),
    Kind.RECEIVE_DATAGRAM: lambda driver, inputs: driver.on_datagrams([record.arguments for record in inputs]),
    Kind.RECEIVE_REPORT: _call(Driver.on_report),
    Kind.JOIN: _call(Driver.join),
    Kind.LEAVE: _call(Driver.leave),
    Kind.CONTEST: _call(Driver.contest),
    Kind.CONNECT: _call(Driver.connect),
    Kind.SET_HEADER: _call(Driver.set_header),
    Kind.CHANGE: _change,
    Kind.WHISPER: _call(Driver.whisper),
    Kind.SHOUT: _call(Driver.shout),
    Kind.SHOUT_TO: _call(Driver.shout_to),
    Kind.SHED: _call(Driver.shed),
    Kind.BUNDLE: _call(Driver.bundle),
    Kind.SHOUT_BUNDLE: _call(Driver.shout_bundle),
    Kind.POST: _post,
    Kind.LOSSLESS: _send_lossless,
    Kind.SHOUT_MIXED: _call(Driver.shout_mixed),
    Kind.KEEP: _keep,
    Kind.WHISPER_FROM: _call(Driver.whisper_from),
    Kind.SHOUT_FROM: _call(Driver.shout_from),
}

_BATCHED: Final = (Kind.RECEIVE_FRAMES, Kind.RECEIVE_DATAGRAM)


def _grouped(records: Iterable[Record]) -> Iterator[list[Record]]:
    """Split the records into groups that each hold one input and the records of its effects. Messages that the node
    read in one batch have the same timestamp, and stay in one group.
    """
    group: list[Record] = []
    for record in records:
        is_input = record.kind >= Kind.SET_HEADER
        same_batch = (
            bool(group) and record.kind in _BATCHED and group[-1].kind is record.kind and group[-1].now == record.now
        )
        if group and is_input and not same_batch:
            yield group
            group = []
        group.append(record)
    if group:
        yield group


def _with_last(groups: Iterable[list[Record]]) -> Iterator[tuple[list[Record], bool]]:
    waiting: list[Record] | None = None
    for group in groups:
        if waiting is not None:
            yield waiting, False
        waiting = group
    if waiting is not None:
        yield waiting, True


# -- files -------------------------------------------------------------------------------------------------------------


def _files(path: Path) -> Iterator[Path]:
    """The files of a journal, oldest first. The older file, with the suffix ``.1``, is left out if another process
    wrote it.
    """
    about = _read_about(path)
    older = path.with_name(path.name + ".1")
    try:
        before = _read_about(older)
    except OSError:
        before = {}
    except DecodeError as error:
        before = {}
        if about["segment"]:
            report_damage(older, error.why, loss="it is left out", remedy=f"The replay begins with {path.name}")
    is_same_node = before.get("identity") == about["identity"]
    if about["segment"] and is_same_node and before.get("segment") == about["segment"] - 1:
        yield older
    yield path


def _read_about(path: Path) -> dict[str, Any]:
    for record in _read(path, plain_payload):
        about = record.arguments[0] if record.kind is Kind.PROFILE else None
        if isinstance(about, dict) and isinstance(about.get("segment"), int) and isinstance(about.get("identity"), str):
            return about
        break
    raise DecodeError(f"{path} does not begin with the profile of a node")


def _read(path: Path, decode: Decoder) -> Iterator[Record]:
    """The records of a journal file. Only one block at a time is in memory. Data that a running node appends after the
    start of the reading is ignored.
    """
    with open(path, "rb") as file:
        _check_beginning(file.read(len(VERSION_LINE)), path)
        left = os.fstat(file.fileno()).st_size - len(VERSION_LINE)
        while left:
            block, checksum = _read_block(file, left, path)
            left -= BLOCK.size + len(block)
            try:
                yield from decode_records(block, checksum, decode)
            except DecodeError as error:
                loss, remedy = "the replay ends here", "For the rest, use a copy of the journal"
                raise DecodeError(damage_text(path, error.why, loss=loss, remedy=remedy)) from error


def _check_beginning(line: bytes, path: Path) -> None:
    wanted = VERSION_LINE.decode().strip()
    if line != VERSION_LINE and line.startswith(VERSION_LINE.rpartition(b" ")[0]):
        found = line.decode("ascii", "replace").strip()
        raise DecodeError(f"{path} is of another version of zyre: it begins with {found!r}, and not with {wanted!r}")
    if line != VERSION_LINE:
        raise DecodeError(f"{path} is no journal of a node: it does not begin with {wanted!r}")


def _read_block(file: IO[bytes], left: int, path: Path) -> tuple[bytes, int]:
    start = file.read(BLOCK.size)
    size, checksum = BLOCK.unpack(start) if len(start) == BLOCK.size else (left, 0)
    block = file.read(min(size, left))
    if BLOCK.size + size > left or len(block) != size:
        raise DecodeError(f"{path} ends in the middle of a block: it was cut short, or is still being written")
    return block, checksum
