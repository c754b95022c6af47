"""The session of one device at one host. It outlives connections, deep sleep and restarts of the device."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import Final

from zyre.conversion.arrays.plain import plain_frames
from zyre.devices.admission import KEY_ADVICE, Rights
from zyre.devices.clock import DeviceClock, seconds_between
from zyre.devices.handover import Handover
from zyre.devices.hello import Hello, Slot, texts_field
from zyre.devices.late_writes import SentValues
from zyre.devices.mailbox import Delivery, Mailbox, first_number, message_delivery
from zyre.devices.retained import DeviceValues
from zyre.devices.states import DeviceStates
from zyre.devices.subscriptions import Subscriptions
from zyre.devices.values import decode_value, value_delivery
from zyre.errors import DecodeError, UsageError
from zyre.events import Event, Exit, Gap, Shout, Whisper
from zyre.functions.directory import require_one_object
from zyre.guests import Guest
from zyre.guests.fields import is_internal, number_field, plain_content, text_field
from zyre.guests.peer_calls import PeerCalls, require_same_protocol
from zyre.guests.retained import RetainedValues
from zyre.identity import PeerId
from zyre.node.protocol import ANY_GROUP
from zyre.peer_versions import upgrade_advice
from zyre.roster import Peer, Roster, preferred
from zyre.state.guest_writes import DELETED, GuestBatch, short_version
from zyre.support.default_names import without_host
from zyre.support.event_json import Record

__all__ = ["Session"]

#: Seconds for which a silent device stays a peer. This must cover a restart, in which a board needs several seconds to
#: rejoin the Wi-Fi.
_SESSION_TIMEOUT: Final = 30.0
#: The sleep time that a device announces is multiplied by this factor, because the oscillator that wakes the device is
#: inexact.
_SLEEP_MARGIN_FACTOR: Final = 1.1
#: Longest sleep during which a device stays a peer. Without a limit, a device with an empty battery might never be
#: removed.
_MAX_SLEEP_SECONDS: Final = 7 * 86_400.0
#: Seconds for which we delay the welcome while we wait for the session from the device's former host. This is short,
#: because that host may be dead, and the device should be back at work within two seconds.
_HANDOVER_TIMEOUT: Final = 0.5
#: Maximum number of unanswered requests in each direction, as for a node.
_MAX_PENDING_REQUESTS: Final = 64
#: Number of recent senders that we remember. A device may whisper back to them even if they are in none of its
#: permitted groups.
_MAX_RECENT_SENDERS: Final = 32
#: In the mailbox, this key stands for the delivery ``loaded``. No real key has this text, because UTF-8 lacks it.
_END_OF_VALUES: Final = "\ud800"


class Session:
    """Turns the records of a device into calls of its ``guest``, and the guest's events into deliveries. ``warn`` is
    called to log lost messages and refused records. ``providers`` returns the nodes among some peers that offer each
    function, and ``may_call`` whether a peer may call a service of the device. All methods run in the host's event
    loop."""

    def __init__(
        self,
        guest: Guest,
        hello: Hello,
        rights: Rights,
        states: DeviceStates,
        warn: Callable[[str], None],
        providers: Callable[[Roster], dict[str, list[Peer]]],
        may_call: Callable[[PeerId, str], bool],
        retained: RetainedValues,
    ) -> None:
        self.guest, self.hello, self.rights, self._states, self._warn = guest, hello, rights, states, warn
        self.mailbox = Mailbox(hello.longest, self._on_loss)
        self._advice = "" if rights.is_vouched else KEY_ADVICE
        options = _MAX_PENDING_REQUESTS, first_number()
        self.calls = PeerCalls(guest.whisper, self.mailbox, *options, admits=may_call, advice=self._advice)
        self.has_output = asyncio.Event()
        self.got = 0
        """Sequence number of the last record from the device that we have processed."""
        self.ends_at = 0.0
        self.is_asleep = False
        self._subscriptions = Subscriptions(guest, rights, hello.groups)
        self.values = DeviceValues(retained, self._subscriptions, self.mailbox)
        self._providers, self._turn = providers, 0
        self._epoch = hello.life
        self._former_host: PeerId | None = None
        self._lacks_handover = False
        self._may_begin = asyncio.Event()
        self._slots: dict[Slot, int] = {}
        self._written: dict[Slot, bytes] = {}
        """The keys that the device has written, each with its last JSON."""
        self._updated: set[Slot] = set()
        """The keys that the device has read and then written, while no other writer has replaced that value."""
        self._sent = SentValues()
        self._clock: DeviceClock | None = None
        self._senders: deque[str] = deque(maxlen=_MAX_RECENT_SENDERS)

    def _on_loss(self, reason: str) -> None:
        self._warn(f"a message is lost: {reason}")
        self.values.retained.ask_again()

    async def wait_for_handover(self, former_host: PeerId, now: float) -> None:
        """Wait until the former host has sent its session, has exited, or has taken too long."""
        self._former_host, self.ends_at, self._lacks_handover = former_host, now + _SESSION_TIMEOUT, True
        with suppress(TimeoutError):
            async with asyncio.timeout(_HANDOVER_TIMEOUT):
                await self._may_begin.wait()

    def report_lost_session(self) -> None:
        """Warn the device that its former session has ended without a handover. We don't know how many messages were
        lost with it."""
        self._lacks_handover = False
        why = "messages may be lost, because the former host has ended, or has given up the device"
        self._warn(why)
        self.mailbox.put(Delivery({"type": "gap", "missed": 0, "why": why}), first=True)

    def handover(self) -> Handover:
        """Return the state that the next host needs."""
        return Handover(self._epoch, self.got, self.is_asleep, self.mailbox.backlog())

    def inherit(self, handover: Handover) -> None:
        """Continue the session of the device's former host. If the handover arrives after we have welcomed the device,
        its sequence numbers are outdated, and only its messages are used."""
        is_late, self._lacks_handover = self._may_begin.is_set(), False
        if not is_late:
            self._epoch, self.got, self.is_asleep = handover.life, handover.got, handover.is_asleep
        self.mailbox.inherit(handover.backlog, is_late)
        self._may_begin.set()
        self.has_output.set()

    def connect(self, hello: Hello, now: float) -> None:
        """Attach a new connection to the session. The groups, patterns and state keys in its hello replace the earlier
        ones; the headers are merged."""
        has_restarted, self._epoch, self.hello = hello.life != self._epoch, hello.life, hello
        self._may_begin.set()
        self._written = {slot: text for slot, text in self._written.items() if slot in hello.slots}
        if has_restarted:
            self.got = 0
            self._written.clear()
            self.values.restart(was_asleep=self.is_asleep)
        self.calls.forget(hello.life)
        self.mailbox.has_float32 = hello.has_float32
        self._clock = None if hello.clock is None else DeviceClock(hello.clock, now)
        ends = [] if hello.clock is None else [Slot(slot.group, _END_OF_VALUES) for slot in hello.slots]
        self.mailbox.reconnect(hello.longest, reversed([*hello.slots, *ends]), has_restarted and not self.is_asleep)
        self.is_asleep, self.ends_at, self._slots = False, now + _SESSION_TIMEOUT, {}
        for group in self._subscriptions.joined - hello.groups:
            self._subscriptions.leave(group)
        with self._refusing("subscribe"):
            self._subscribe(hello.patterns)
        for group in hello.groups - self._subscriptions.joined:
            with self._refusing("join"):
                self._subscriptions.join(group)
        for name, value in hello.headers.items() - self.guest.headers.items():
            with self._refusing("header"):
                self.guest.set_header(name, value)
        for group in {slot.group for slot in hello.slots}:
            with self._refusing("state"):
                if not (self.rights.is_vouched or self._states.is_open(group)):
                    raise UsageError(f"{group} is only for paired computers{self._advice}")
                self._states.use(self.rights.check(group))
                self._slots |= {slot: longest for slot, longest in hello.slots.items() if slot.group == group}
        self.values.follow(had_host=hello.had_host)
        self.values.refill()

    async def loaded(self) -> None:
        """Wait until the host has the values that the device follows."""
        for group in {slot.group for slot in self._slots}:
            with self._refusing("state"):
                await self._states.loaded(group)

    @contextmanager
    def _refusing(self, what: str) -> Iterator[None]:
        """Catch an error, and report it to the device as a "refused" record. We keep the connection open, because after
        reconnecting the device would only retransmit the same record."""
        try:
            yield
        except (UsageError, DecodeError) as error:
            self.mailbox.put(self._refusal(f"{what} refused: {error}"))

    def _refusal(self, why: str) -> Delivery:
        self._warn(why)
        return Delivery({"type": "refused", "why": why})

    # -- records of the device -------------------------------------------------------------------------------------

    async def receive(self, head: Record, content: tuple[bytes, ...], now: float) -> None:
        """Process a record. Raises DecodeError if the connection must end."""
        self.ends_at = now + _SESSION_TIMEOUT
        self.mailbox.confirm(number_field(head, "seen", 0))
        kind = text_field(head, "type")
        if kind == "ack":
            self.values.refill()
            return
        number = int(number_field(head, "n"))
        if number <= self.got:
            raise DecodeError(f"record {number} is repeated: the host has all up to {self.got}")
        with self._refusing(kind):
            if kind == "write":
                await self._write(head, content, number, now)
            else:
                self._process(kind, head, content, now)
        # If the guest has moved to another host, the record may have had no effect. Don't acknowledge it then, so that
        # the device retransmits it there.
        if self.guest.is_here:
            self.got = number
        if kind in ("join", "leave", "subscribe"):
            self.values.follow()
        if self.is_asleep:
            self.values.retained.prefetch()
        else:
            self.values.refill()

    def _process(self, kind: str, head: Record, content: tuple[bytes, ...], now: float) -> None:
        match kind:
            case "join":
                self._subscriptions.join(text_field(head, "group"))
            case "leave":
                self._subscriptions.leave(text_field(head, "group"))
            case "subscribe":
                self._subscribe(texts_field(head, "patterns"))
            case "shout":
                self.guest.shout(self.rights.check(text_field(head, "group")), *plain_content(content))
            case "whisper":
                if not self.guest.whisper(self._find(head), *plain_content(content)):
                    raise UsageError(f"{head['peer']!r} has left, or reads too slowly")
            case "request":
                self._ask(head, content, now)
            case "answer":
                self.calls.answer(head, content)
            case "sleep":
                seconds = min(number_field(head, "seconds"), _MAX_SLEEP_SECONDS)
                self.is_asleep, self.ends_at = (
                    True,
                    (now + seconds * _SLEEP_MARGIN_FACTOR + _SESSION_TIMEOUT if seconds > 0 else now),
                )
            case "sync":
                pass
            case _:
                raise UsageError("this host does not know such a record")

    def _subscribe(self, patterns: Collection[str]) -> None:
        self._subscriptions.replace(patterns, lambda why: self.mailbox.put(self._refusal(f"subscribe refused: {why}")))

    def _ask(self, head: Record, content: tuple[bytes, ...], now: float) -> None:
        number = number_field(head, "id")
        try:
            if head.get("peer") is None:
                peer = self._next_provider(text_field(head, "service"))
            else:
                peer = self._find(head)
                require_same_protocol(self.guest.peers.get(peer))
                if head["peer"] != peer:
                    self.guest._check_name(peer, text_field(head, "service"))
            self.calls.ask(head, peer, content, now)
        except (UsageError, DecodeError) as error:
            self.calls.fail(number, str(error))

    def _next_provider(self, function: str) -> PeerId:
        """Return a node that offers a function, and that the device may reach. Raises UsageError."""
        groups, offering = self.rights.groups, self._providers(self.guest.peers).get(function, ())
        reached = [peer for peer in offering if groups is None or groups & peer.groups]
        require_one_object(reached, function)
        found = sorted(peer.uuid for peer in reached)
        if not found:
            where = "" if groups is None else " in the permitted groups"
            advice = upgrade_advice(peer for peer in self.guest.peers if groups is None or groups & peer.groups)
            raise UsageError(f"no node{where} offers the function {function!r}{advice or self._advice}")
        self._turn += 1
        return found[self._turn % len(found)]

    def _find(self, head: Record) -> PeerId:
        """Return the receiver of a whisper or request, if the device may reach it. Raises UsageError."""
        wanted, groups = text_field(head, "peer"), self.rights.groups
        senders = self._senders if head["type"] == "whisper" else ()
        found = preferred(
            peer
            for peer in self.guest.peers
            if wanted in (peer.uuid, peer.name, self._shown(peer.name))
            and (groups is None or groups & peer.groups or peer.uuid in senders)
        )
        if len(found) > 1:
            raise UsageError(f"{len(found)} peers are called {wanted!r}")
        if not found:
            raise UsageError(f"no peer called {wanted!r} is {'here' if groups is None else 'in the permitted groups'}")
        return found[0].uuid

    def _shown(self, name: str) -> str:
        """The name of a peer, as the device may know it."""
        return name if self.rights.is_vouched else without_host(name)

    async def _write(self, head: Record, content: tuple[bytes, ...], number: int, now: float) -> None:
        slot = Slot(self.rights.check(text_field(head, "group")), text_field(head, "key"))
        if slot not in self._slots:
            if slot in self.hello.slots and self._advice:
                raise UsageError(f"{slot.group} is only for paired computers{self._advice}")
            raise UsageError(f"the hello has not named the key {slot.key!r}")
        author = GuestBatch(self.guest.uuid, self.guest.name, self.hello.life, number, ())
        is_bytes = head.get("bytes") is True
        at, base = int(number_field(head, "at", 0)), int(number_field(head, "base", -1))
        age = self._clock.age(at, now) if self._clock and "at" in head else None
        delay = seconds_between(int(number_field(head, "read", at)), at)
        self._written[slot] = b""
        try:
            value = decode_value(content, is_bytes)
            is_update = base >= 0 and self._sent.is_update(slot, value, base, delay)
            (self._updated.add if is_update else self._updated.discard)(slot)
            await self._states.write(author, slot, value, age, base if is_update else None)
            self._written[slot] = content[0] if content and not is_bytes else b""
        finally:
            # The device ignores updates of this key while its write is pending, so send the current value. If the write
            # was refused, this also undoes it on the device.
            self.on_change(slot)

    # -- deliveries ------------------------------------------------------------------------------------------------

    def on_change(self, slot: Slot, was_unseen: bool = False) -> None:
        """Note that a key of a shared state has changed. If the new value ``was_unseen``, it has won against a
        concurrent write of this host."""
        if slot in self._updated and self._states.writer_of(slot) != self.guest.uuid:
            self._updated.remove(slot)
            if was_unseen:
                self.mailbox.put(self._refusal(f"write lost: another writer has changed {slot.key!r} at the same time"))
        if slot in self._slots:
            self.mailbox.put_slot(slot)
            self.has_output.set()

    def on_event(self, event: Event) -> None:
        """Process an event of the guest."""
        if isinstance(event, Whisper | Shout) and (name := self._shown(event.name)) != event.name:
            event = replace(event, name=name)
        if self.values.retained.take(event):
            pass
        elif isinstance(event, Exit):
            self.calls.on_exit(event.peer)
            if event.peer == self._former_host:
                if self._lacks_handover:
                    self.report_lost_session()
                self._may_begin.set()
        elif isinstance(event, Gap):
            # If the group of the lost shouts is unknown, they count only if the device has heard their sender before.
            if any(group != ANY_GROUP or event.peer in self._senders for group, _ in event.groups):
                sender = {"peer": event.peer, "name": self._shown(event.name)}
                self.mailbox.put_gap("on the way to the host", event.missed, sender)
        elif isinstance(event, Shout) and event.group not in self.guest.groups and is_internal(event.content):
            pass  # a request to a group is only for its members, and this device merely has a matching pattern
        elif isinstance(event, Whisper | Shout) and not self.calls.take(event) and not is_internal(event.content):
            group = event.group if isinstance(event, Shout) else ""
            self.mailbox.put_message(message_delivery(event.peer, event.name, group, plain_frames(event.content)))
        if not self.is_asleep:
            self.values.refill()
        self.has_output.set()

    def next_delivery(self) -> bytes:
        """Return the record of the delivery that is due, or nothing."""
        return b"" if self.is_asleep else self.mailbox.next(self._prepare)

    def _prepare(self, item: Delivery | Slot) -> Delivery | None:
        if isinstance(item, Slot) and item.key == _END_OF_VALUES:
            is_permitted = any(slot.group == item.group for slot in self._slots)
            return Delivery({"type": "loaded", "group": item.group}) if is_permitted else None
        if isinstance(item, Slot):
            return self._value(item) if item in self._slots else None
        if item.head["type"] == "request" and not self.calls.is_awaited(item.head["id"]):
            return None
        if item.head["type"] != "gap" and "peer" in item.head and item.head["peer"] not in self._senders:
            self._senders.append(item.head["peer"])
        return self.values.prepare(item) if item.head["type"] == "shout" else item

    def _value(self, slot: Slot) -> Delivery | None:
        try:
            value, time = self._states.read(slot)
            # We have never seen this key, which doesn't mean that it was deleted. Send nothing, so that the device
            # keeps its value.
            if not time and slot not in self._written:
                return None
            delivery = value_delivery(slot, value, self._slots[slot], self._written.get(slot, b""))
            if self._clock is not None:
                delivery.head["version"] = 0 if value is DELETED else short_version(time)
                self._sent.note(slot, short_version(time), value)
            return delivery
        except UsageError as error:
            return self._refusal(f"the new value of {slot.key!r} is left out: {error}")
