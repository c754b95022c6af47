"""The shared states that a host keeps for devices."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from zyre.core.admission.views import STRANGERS
from zyre.devices.hello import Slot, texts_field
from zyre.devices.state_folder import StateFolder
from zyre.errors import DecodeError, InvalidConfig, NodeStopped, StoreError, UsageError
from zyre.node.base import BaseNode
from zyre.services.machine import REPLY_TIMEOUT
from zyre.services.runtime import runtime_of
from zyre.state import State
from zyre.state.guest_access import GuestAccess
from zyre.state.guest_writes import LOST, GuestBatch, GuestWrite, Quota
from zyre.state.wrong_clocks import SECOND
from zyre.support.event_json import json_object

__all__ = ["HOST_HEADER", "DeviceStates"]

#: The header by which a host lists the shared states of its devices. Other hosts open these states, too, so that the
#: values survive if this host fails.
HOST_HEADER: Final = "X-DEVICE-HOST"
#: Maximum number of shared states on one host. Their names must fit into the header.
_MAX_STATES: Final = 200
#: Devices may only add to a state until it has this size. The remaining capacity is reserved for programs.
_GUEST_QUOTA: Final = Quota(keys=50_000, bytes=16 << 20)
#: Seconds between two checks whether another member has a write.
_POLL_INTERVAL: Final = 0.005
#: Timestamp for a write that counts as made on arrival. It lies far in the future, so it replaces any existing value.
_LATEST: Final = 1 << 62


class DeviceStates:
    """Opens states when devices need them, and calls ``on_change`` in the event loop for each changed key. Its second
    argument says whether the new value has won against a concurrent write of this node."""

    def __init__(self, node: BaseNode, on_change: Callable[[Slot, bool], None], folder: StateFolder | None) -> None:
        self._node, self._on_change, self._folder = node, on_change, folder
        self._loop = asyncio.get_running_loop()
        self._open: dict[str, GuestAccess] = {}
        self._woken: set[str] = set()
        self._announced: set[str] = set()
        self._trust = runtime_of(node).host.machine.trust
        runtime_of(node).host.restrict_header(HOST_HEADER)
        self._announce()

    def is_open(self, group: str) -> bool:
        """Whether this node's program has opened a state to strangers."""
        return self._trust.admits(STRANGERS, "state", group)

    def _announce(self) -> None:
        self._node.set_header(HOST_HEADER, json.dumps({"states": sorted(self._announced)}, ensure_ascii=False))

    def use(self, group: str) -> None:
        """Open a state for a device of this host. Raises UsageError."""
        self._access(group)
        if group not in self._announced:
            self._announced.add(group)
            self._announce()

    def stand_by(self, permits: Callable[[str], bool]) -> None:
        """Open the states that other hosts list, so that this host has replicas of them. Also open the states that an
        earlier run has stored, and reopen our own if the program has closed them. Only groups that ``permits`` accepts
        are opened."""
        groups = self._announced.union(self._folder.groups if self._folder else ())
        for peer in filter(self._trust.admits, self._node.peers.nodes):
            if header := peer.headers.get(HOST_HEADER):
                with suppress(DecodeError):
                    groups.update(texts_field(json_object(header), "states")[:_MAX_STATES])
        for group in filter(permits, groups):
            with suppress(UsageError):  # ignore it here; a device that uses the state gets the error
                self._access(group)

    def _access(self, group: str) -> GuestAccess:
        if group not in self._open and len(self._open) >= _MAX_STATES:
            raise UsageError(f"this host keeps {_MAX_STATES} states, which is the limit")
        if group not in self._open or self._open[group].is_closed:
            self._open[group] = GuestAccess(self._state(group), _GUEST_QUOTA, partial(self._wake, group))
        return self._open[group]

    def _state(self, group: str) -> State:
        try:
            state = self._node.state(group)  # first, so that a group that this node may not use is not remembered
            with suppress(InvalidConfig):  # the program keeps the state in a file of its own
                self._node.state(group, store=self._folder.file_for(group) if self._folder else None)
        except StoreError as error:
            raise UsageError(str(error)) from None
        return state

    def _wake(self, group: str) -> None:
        """Schedule the processing of a state's changes in the event loop. Called in any thread, with the state's lock
        held."""
        if group not in self._woken:
            self._woken.add(group)
            with suppress(RuntimeError):  # the event loop has ended
                self._loop.call_soon_threadsafe(self._pass_on, group)

    def _pass_on(self, group: str) -> None:
        self._woken.discard(group)
        with suppress(NodeStopped):  # the state was closed, or the node has stopped
            for entry in self._open[group].take():
                if not entry.section:
                    self._on_change(Slot(group, entry.key), entry.was_unseen)

    async def loaded(self, group: str) -> None:
        """Wait until a state has the values of the other members. Raises UsageError."""
        await self._access(group).wait_until_known()

    def read(self, slot: Slot) -> tuple[object, int]:
        """Return the value of a key or DELETED, and its timestamp, which is 0 if the key was never written. Raises
        UsageError."""
        entry = self._access(slot.group).read(slot.key)
        return entry.value, entry.time

    def writer_of(self, slot: Slot) -> str:
        """Return the uuid of the guest that has written the value of a key, or "" if there is no such guest."""
        with suppress(NodeStopped):
            return self._open[slot.group].read(slot.key).guest
        return ""

    async def write(self, author: GuestBatch, slot: Slot, value: object, age: float | None, base: int | None) -> None:
        """Write a value for a device, and wait briefly until another member has a replica of it. Raises UsageError.

        ``author`` is a batch without writes that identifies the device and its record. With it, the write is applied
        only once, even if the device retransmits it to another host. ``age`` is the time in seconds for which the write
        has waited for a host, if it has. ``base`` is the version that the device has read before, if it has.
        """
        at = _LATEST if age is None else round((self._node.clock.now() - age) * SECOND)
        await self.loaded(slot.group)
        access = self._access(slot.group)
        write = GuestWrite("", {slot.key: value}, at, bases={} if base is None else {slot.key: base})
        (outcome,), written_at = access.write(author._replace(writes=[write], is_in_order=True))
        if outcome.message or outcome == LOST:
            raise UsageError(outcome.message or f"{slot.key!r} was changed later, while this write waited for a host")
        deadline = time.monotonic() + REPLY_TIMEOUT
        while access.replicated_upto < written_at and time.monotonic() < deadline:
            await asyncio.sleep(_POLL_INTERVAL)

    def close(self) -> None:
        """Stop following the states. They stay open on the node."""
        for access in self._open.values():
            access.close()
        with suppress(NodeStopped):
            runtime_of(self._node).host.remove_header(HOST_HEADER)
