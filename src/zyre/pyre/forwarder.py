"""Forwards the events of a node to a ZeroMQ socket, as the frames that a program for pyre expects."""

from __future__ import annotations

import json
import logging
import threading
import weakref
from collections.abc import Container
from typing import Final

import zmq

from zyre.errors import InternalError, NodeStopped
from zyre.events import Enter, Event, Exit, Gap, Join, Leave, Shout, Whisper
from zyre.node import Node
from zyre.pyre.inbox import Inbox
from zyre.pyre.zsocket import ZSocket
from zyre.services.runtime import runtime_of

__all__ = ["Forwarder", "is_visible"]

#: While the inbox is full, check at this interval whether the program has closed it. ZeroMQ does not report that.
_POLL_INTERVAL_MS: Final = 250
#: ``stop`` usually waits for microseconds. This limit matters only if a handler of ``node.on`` hangs.
_FLUSH_TIMEOUT: Final = 2.0

_log = logging.getLogger("zyre")


def is_visible(group: str, joined: Container[str]) -> bool:
    """Whether a program that has joined these groups is told about a group. zyre's own groups are hidden from it."""
    return not group.startswith("zyre.") or group in joined


def _frames_of(event: Event, joined: Container[str]) -> list[bytes] | None:
    """Return the frames of an event, or None if pyre has no such event."""
    match event:
        case Whisper():
            kind, rest = b"WHISPER", [*(event.content or [b""])]  # a message of pyre has at least one frame
        case Shout() if event.group in joined:  # the node may also be in groups for its services, such as a state
            kind, rest = b"SHOUT", [event.group.encode(), *(event.content or [b""])]
        case Enter():
            kind, rest = b"ENTER", [json.dumps(dict(event.headers)).encode(), event.address.encode()]
        case Exit():
            kind, rest = b"EXIT", []
        case Join() if is_visible(event.group, joined):
            kind, rest = b"JOIN", [event.group.encode()]
        case Leave() if is_visible(event.group, joined):
            kind, rest = b"LEAVE", [event.group.encode()]
        case _:
            return None
    return [kind, event.peer.octets, event.name.encode(), *rest]


class Forwarder:
    """A thread that reads the events of a node and writes them to its inbox, with a STOP event after the last.

    While the inbox is full, the thread waits, so events collect in the node's event queue, which slows the senders
    down. pyre has no event for lost messages, so a Gap is logged.

    If the node stops while the inbox is full, the thread lives on until the program has read the rest, or has closed or
    dropped the inbox. It is a daemon, so it never keeps the program from ending.
    """

    def __init__(self, node: Node, inbox: Inbox, writer: ZSocket, joined: Container[str]) -> None:
        self._node, self._writer, self._joined = node, writer, joined
        self._inbox = weakref.ref(inbox)
        # ZeroMQ lets this thread write again only when the inbox is half empty. Until then, the node would take a slow
        # program for one that has stopped reading, and would drop its messages.
        inbox.on_read = runtime_of(node).host.event_queue.note_progress
        self._lost = self._reported = 0
        self._cannot_write = threading.Event()
        """Set while the inbox is full, and after the STOP event."""
        self._thread = threading.Thread(target=self._run, name="zyre-pyre", daemon=True)
        self._thread.start()

    def flush(self) -> None:
        """Wait until the last events of the stopped node are in the inbox, or the inbox is full."""
        if threading.current_thread() is not self._thread:  # a handler of ``node.on`` may call ``stop``
            self._cannot_write.wait(_FLUSH_TIMEOUT)

    def _run(self) -> None:
        try:
            while (event := self._next_event()) is not None:
                if isinstance(event, Gap):
                    self._count_loss(event)
                elif (frames := _frames_of(event, self._joined)) is not None:
                    self._write(frames)
            if self._lost > self._reported:
                _log.warning("%r has lost about %d messages in all", self._node.name, self._lost)
            self._write([b"STOP", self._node.uuid.octets, self._node.name.encode()])
        finally:
            if (inbox := self._inbox()) is not None:
                inbox.on_read = None
            self._writer.close()
            self._cannot_write.set()

    def _next_event(self) -> Event | None:
        """Wait for an event. Returns None after the last one."""
        while True:
            try:
                return self._node.recv()
            except NodeStopped, SystemExit:  # SystemExit: zyre has stopped the node because the program is exiting
                return None
            except InternalError:
                _log.exception("%r has stopped because of a fault in zyre", self._node.name)
                return None
            except Exception:
                _log.exception("a handler of node.on() has failed, so Pyre.recv() will not return its event")

    def _count_loss(self, gap: Gap) -> None:
        self._lost += gap.missed
        # A reader that stays too slow gets many Gap events, so warn again only when the total has doubled.
        if self._lost >= 2 * self._reported:
            self._reported = self._lost
            _log.warning(
                "%r has lost about %d messages, most recently from %r: either the program calls recv() too slowly, or "
                "a connection broke",
                self._node.name,
                self._lost,
                gap.name,
            )

    def _write(self, frames: list[bytes]) -> None:
        while self._has_reader():
            try:
                self._writer.send_multipart(frames, zmq.DONTWAIT)
                return
            except zmq.Again:
                self._wait_for_room()

    def _wait_for_room(self) -> None:
        self._cannot_write.set()
        while self._has_reader() and not self._writer.poll(_POLL_INTERVAL_MS, zmq.POLLOUT):
            pass
        self._cannot_write.clear()

    def _has_reader(self) -> bool:
        inbox = self._inbox()
        return inbox is not None and not inbox.closed
