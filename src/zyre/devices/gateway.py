"""Connects devices with the guests that represent them in the cluster."""

from __future__ import annotations

import asyncio
import threading
import time
from contextlib import suppress
from functools import partial
from typing import Final

from zyre.core.messaging.outcome import Outcome
from zyre.core.peers.recent_peers import RecentPeers
from zyre.devices.admission import Admission, Rights
from zyre.devices.connection import Connection
from zyre.devices.handover import decode_handover, encode_handover, is_handover
from zyre.devices.hello import Hello, Slot
from zyre.devices.keys import Keyring
from zyre.devices.problems import Problems
from zyre.devices.session import Session
from zyre.devices.state_folder import StateFolder
from zyre.devices.states import HOST_HEADER, DeviceStates
from zyre.devices.subscriptions import first_subscriptions
from zyre.errors import DecodeError, NodeStopped, UsageError, ZyreError
from zyre.events import Collision, Event, Exit, Gap, Shout, Whisper
from zyre.functions.directory import providers_in
from zyre.guests.publishers import Publishers
from zyre.guests.retained import RetainedValues, may_bring_values
from zyre.identity import PeerId
from zyre.node.base import BaseNode
from zyre.peer_versions import speaks_other_protocol
from zyre.services.runtime import runtime_of
from zyre.services.trust import admits
from zyre.support.plain_text import counted

__all__ = ["Gateway"]

#: Name under which the host joins groups; see ``Host.join``.
_USER: Final = "devices"
#: Maximum number of events that are posted to the event loop but not yet processed. The loop's own queue is unbounded,
#: so further events wait in ``node.guests``, which has a limit.
_MAX_EVENTS_IN_FLIGHT: Final = 256
#: When a host stops, it waits up to this many seconds for its devices to move to other hosts, so that peers see no Exit
#: for them.
_MIGRATION_TIMEOUT: Final = 1.5
_POLL_INTERVAL: Final = 0.02


class Gateway:
    """All devices of one host. Everything but ``_hear`` runs in the host's event loop."""

    def __init__(self, node: BaseNode, admission: Admission, problems: Problems, folder: StateFolder | None) -> None:
        self._node, self._admission, self._problems = node, admission, problems
        self._loop = asyncio.get_running_loop()
        self._states = DeviceStates(node, self._on_change, folder)
        self._states.stand_by(admission.serves)
        self._sessions: dict[PeerId, Session] = {}
        self._connections: dict[PeerId, Connection] = {}
        self._orphans: RecentPeers[bool] = RecentPeers()
        """Guests of hosts that have died. If one of them connects, we must warn it of lost messages. We track this
        here, because a device forgets in deep sleep that it had a host."""
        self._former_values: RecentPeers[tuple[str, RetainedValues]] = RecentPeers()
        """If the session of a device times out, we keep its ``life`` and the values that it had got. If it returns
        without a restart, it must get only those that have changed."""
        self._searched: object = None
        self._groups: frozenset[str] = frozenset()
        self._in_flight = threading.Semaphore(_MAX_EVENTS_IN_FLIGHT)
        self._dropped = node.guests.dropped

    async def serve(self, hello: Hello, connection: Connection) -> None:
        """Admit a device, and serve its connection. Raises ZyreError, IncompleteReadError, OSError."""
        rights = self._admission.enter(hello, connection.is_encrypted)
        session, former_host = self._sessions.get(rights.uuid), self._other_host(rights.uuid)
        if session is None or not session.guest.is_here:
            had_host = (
                self._orphans.pop(rights.uuid, False) or hello.had_host or bool(self._node.peers.get(rights.uuid))
            )
            session = self._sessions[rights.uuid] = self._enter(hello, rights)
            # The new guest hears only of later exits. If the former host has exited since we looked, no handover will
            # come, and nothing else would tell the device that messages may be lost.
            if former_host is not None and self._node.peers.get(former_host) is None:
                had_host, former_host = True, None
            if had_host and former_host is None:
                session.report_lost_session()
        if (earlier := self._connections.get(rights.uuid)) is not None:
            earlier.end("another device has connected with this name or key")
        self._connections[rights.uuid] = connection
        try:
            if former_host is not None:
                self._follow_groups()
                await session.wait_for_handover(former_host, time.monotonic())
            session.connect(hello, time.monotonic())
            self._follow_groups()
            await connection.exchange(session, self._follow_groups)
        finally:
            if self._connections.get(rights.uuid) is connection:
                del self._connections[rights.uuid]

    def _other_host(self, uuid: PeerId) -> PeerId | None:
        """Return the other node that currently represents a device. Returns None if there is none, or if that node has
        exited."""
        peers = self._node.peers
        device = peers.get(uuid)
        return device.via if device and device.via and peers.get(device.via) else None

    def _enter(self, hello: Hello, rights: Rights) -> Session:
        groups, headers = first_subscriptions(hello, rights, self._node.guests.limits.header_value)
        hear = partial(self._hear, rights.uuid)
        guest = self._node.guests._add(
            hello.name, rights.uuid, headers, groups, hear, is_device=True, is_vouched=rights.is_vouched
        )
        warn = partial(self._problems.report, hello.name)
        providers = partial(providers_in, host=runtime_of(self._node).host)
        life, values = self._former_values.pop(rights.uuid, (None, None))
        if values is None or life != hello.life:
            values = RetainedValues(Publishers(self._node, rights.uuid))
        return Session(guest, hello, rights, self._states, warn, providers, partial(self._may_call, rights), values)

    def _may_call(self, rights: Rights, caller: PeerId, service: str) -> bool:
        """Whether a peer may call a service of a device. A device without a key belongs to nobody, and serves all."""
        return not rights.has_key or self._is_admitted(caller, "service", service)

    def _is_admitted(self, peer: PeerId, kind: str = "", name: str = "") -> bool:
        host = runtime_of(self._node).host
        return peer == self._node.uuid or host.machine.trust.admits_all or admits(host, peer, kind, name)

    def _follow_groups(self) -> None:
        """Keep the node itself in all groups of its devices. Other ZRE implementations don't know about guests, so
        their shouts arrive only if the node is a member."""
        wanted = frozenset(group for session in self._sessions.values() for group in session.guest.groups)
        for group in self._groups ^ wanted:
            change = runtime_of(self._node).host.join if group in wanted else runtime_of(self._node).host.release_group
            with suppress(NodeStopped, UsageError):  # the node may be in too many groups
                change(group, _USER)
        self._groups = wanted

    def _hear(self, uuid: PeerId, event: Event) -> None:
        if isinstance(event, Whisper | Shout | Exit | Gap | Collision) or may_bring_values(event):
            while not self._loop.is_closed() and not self._in_flight.acquire(timeout=_POLL_INTERVAL):
                pass
            with suppress(RuntimeError):  # the event loop has ended
                self._loop.call_soon_threadsafe(self._on_event, uuid, event)

    def _on_event(self, uuid: PeerId, event: Event) -> None:
        self._in_flight.release()
        if (session := self._sessions.get(uuid)) is None:
            return
        if isinstance(event, Whisper) and is_handover(event):
            try:
                if not session.rights.has_key and self._is_stranger(event.peer):
                    raise DecodeError("it is not paired")
                session.inherit(decode_handover(event, self._keyring_for(session)))
            except DecodeError as error:
                self._problems.report(session.hello.name, f"{event.name} may not pass on messages: {error}")
        elif isinstance(event, Collision) and not session.guest.is_here:
            self._hand_over(session)
        else:
            session.on_event(event)

    def _is_stranger(self, host: PeerId) -> bool:
        """Whether another host is present, and not paired. One that has just stopped can still hand devices over."""
        return host in self._node.peers and not self._is_admitted(host)

    def _keyring_for(self, session: Session) -> Keyring | None:
        return self._admission.keyring if session.rights.has_key else None

    def _hand_over(self, session: Session) -> None:
        frames = encode_handover(session.handover(), self._node.uuid, self._keyring_for(session))
        is_sent, new_host = False, self._other_host(session.guest.uuid)
        if new_host is None or not self._is_stranger(new_host):
            with suppress(NodeStopped):
                is_sent = runtime_of(self._node).host.sending.whisper_nowait(session.guest.uuid, frames) is Outcome.SENT
        self._end(session, "another host serves a device with this name or key", is_handed_over=is_sent)

    def _on_change(self, slot: Slot, was_unseen: bool) -> None:
        for session in self._sessions.values():
            session.on_change(slot, was_unseen)

    def look_after(self, now: float) -> None:
        """Remove silent and revoked devices, and end requests that have timed out."""
        self._states.stand_by(self._admission.serves)
        self._report_overflow()
        self._note_orphans()
        for session in tuple(self._sessions.values()):
            session.calls.expire(now)
            if not session.is_asleep:
                session.values.refill()
            if session.mailbox.answers or len(session.mailbox):
                session.has_output.set()
            try:
                self._admission.rights(session.hello)
            except ZyreError as error:
                self._problems.report(session.hello.name, str(error))
                self._end(session, str(error))
            connection = self._connections.get(session.guest.uuid)
            if now >= session.ends_at or (connection is not None and self._admission.denies(connection.address)):
                self._end(session)

    def _note_orphans(self) -> None:
        peers = self._node.peers
        if peers is not self._searched:
            self._searched, gateways = peers, {None, self._node.uuid, *(peer.uuid for peer in peers.nodes)}
            for peer in peers:
                if peer.via != self._node.uuid:  # another host may give the device other values
                    self._former_values.pop(peer.uuid, None)
                if peer.via not in gateways:
                    self._orphans[peer.uuid] = True
                elif peer.via is not None:
                    self._orphans.pop(peer.uuid, None)

    def _report_overflow(self) -> None:
        """If ``node.guests`` has dropped messages, report a loss to every device. We don't know which devices the
        messages were for."""
        if dropped := self._node.guests.dropped - self._dropped:
            self._dropped += dropped
            for session in self._sessions.values():
                session.mailbox.miss("the host was too slow; some may have been for other devices", dropped)
                session.has_output.set()

    def _end(self, session: Session, why: str = "", *, is_handed_over: bool = False) -> None:
        if not is_handed_over and (lost := len(session.mailbox.backlog().messages)):
            self._problems.report(session.hello.name, f"has left, with {counted(lost, 'message')} still waiting")
        self._sessions.pop(session.guest.uuid, None)
        if session.guest.is_here:
            self._former_values[session.guest.uuid] = session.hello.life, session.values.suspend()
        if (connection := self._connections.pop(session.guest.uuid, None)) is not None:
            connection.end(why)
        session.guest.remove()
        self._follow_groups()

    async def close(self) -> None:
        """Let the connected devices move to other hosts, and remove the rest."""
        moving = set(self._connections)
        for uuid in moving:
            self._connections.pop(uuid).end()
        deadline = time.monotonic() + _MIGRATION_TIMEOUT
        if any(HOST_HEADER in peer.headers and not speaks_other_protocol(peer) for peer in self._node.peers.nodes):
            while moving & self._sessions.keys() and time.monotonic() < deadline:
                await asyncio.sleep(_POLL_INTERVAL)
        for session in tuple(self._sessions.values()):
            self._end(session)
        self._states.close()
