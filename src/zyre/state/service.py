"""Runs the protocol of shared state on one node."""

from __future__ import annotations

import logging
import os
from contextlib import suppress
from hashlib import blake2b
from typing import Final

from zyre.clock.service import clock_of
from zyre.core.host import require_started
from zyre.core.timers import NEVER
from zyre.errors import NodeStopped
from zyre.identity import PeerId
from zyre.services.ending import End, Rest, Steps, Work
from zyre.services.meeting.handover import handover_of
from zyre.services.runner import Runner
from zyre.services.runtime import ServiceNode, runtime_of
from zyre.state.content import Content
from zyre.state.machine import StateMachine
from zyre.support.signals import ShieldedLock
from zyre.waiting.waits import SILENCE

__all__ = ["States"]

#: Name under which this service joins groups; see ``Host.join``.
_USER: Final = "state"

_log = logging.getLogger("zyre")


class States:
    """All shared states of one node."""

    def __init__(self, node: ServiceNode) -> None:
        host = require_started(runtime_of(node).host, "state")
        clock = clock_of(node).now
        seed = f"{node.uuid} {clock()!r}".encode()
        writer_id = int.from_bytes(blake2b(seed, digest_size=8).digest())
        self._host = host
        self._runtime = runtime_of(node)
        self._clock = clock
        self._contents: dict[str, Content] = {}
        self._guard = ShieldedLock()
        """Held while a state is opened or closed, so that no thread leaves a group while another one opens its
        state."""
        machine = StateMachine(node.uuid, node.name, writer_id, clock)
        machine.attach(node, "node.state")
        self._require_opening = machine.require_opening
        self._wrong_clocks = machine.wrong_clocks
        self._warn_at: float | None = None
        """The time at which to warn that a member has a wrong clock. None while all clocks agree, and NEVER after the
        warning."""
        self._runner = Runner(host, machine, self._dispatch_updates)
        runtime_of(node).last_messages.add(self._save_bypassed)
        runtime_of(node).last_messages.add(self._runner.send_rest)
        runtime_of(node).replicators.append(self._runner.call)
        # Messages are the last kind of work, so the round trip that hands over the writes is done by then.
        runtime_of(node).last_messages.add_work(Work.MESSAGES, self._lost_updates)
        self._handover = handover_of(node)
        self._handover.sources.append(lambda: [one for content in [*self._contents.values()] for one in content.writes])
        machine.circles.listeners.append(self._on_circle)

    def _save_bypassed(self, timeout: float) -> None:
        for content in [*self._contents.values()]:
            for error in content.lent.save_all():
                self._runtime.last_messages.failures.report(error)

    def _lost_updates(self, end: End) -> Steps:
        """Name the lost updates of which the program has not been told."""
        lost = [error for content in [*self._contents.values()] for error in content.take_conflicts()]
        more = f" ({len(lost) - 1:,} more keys have lost an update)" if len(lost) > 1 else ""
        while lost:
            yield Rest(f"its writes: {lost[0]}{more}", None, 0.0)

    def _on_circle(self, group: str, peer: PeerId) -> None:
        with self._runner.use() as machine:
            machine.circle_changed(group, peer, group, self._host.unadjusted_time())

    def open(self, group: str, store: str | os.PathLike[str] | None = None) -> Content:
        """Join a group and return its shared state. It is saved in the file ``store``, or else beside the node's store.
        Raises StoreError, UsageError, NodeStopped."""
        with self._guard:
            if group not in self._contents:
                self._require_opening(group)
            self._host.join(group, _USER, (StateMachine.kind, group))
            with self._host.opening_turn(), self._runner.use() as machine:
                content = self._contents.get(group)
                is_new = content is None
                if content is None:
                    sync = machine.open(group, self._host.unadjusted_time())
                    content = Content(
                        self._runtime,
                        self._runner,
                        sync,
                        self._clock,
                        self._remove,
                        machine.require_size_limit,
                        self._handover,
                    )
                    self._contents[group] = content
                    self._runner.other_versions.watch(group, f"the state of {group!r}")
            if is_new and store is None and (folder := self._host.folder_for(".states", group)):
                from zyre.services.storage.file_names import file_name  # most nodes have no store

                try:
                    content.keep(os.path.join(folder, file_name(group)), is_automatic=True)
                except BaseException:
                    self._forget(content)  # or the next call would return a state that is not stored
                    raise
        if store is not None:
            content.keep(store)
        return content

    def _remove(self, content: Content) -> None:
        """Stop replicating a state that the program has closed, and leave its group unless the node still needs it."""
        with self._guard:
            self._forget(content)

    def _forget(self, content: Content) -> None:
        group = content.group
        with self._runner.use() as machine:
            if self._contents.get(group) is not content:  # another thread has closed it at the same time
                return
            machine.close(group, self._host.unadjusted_time())
            content.removed()
            del self._contents[group]
            self._runner.other_versions.unwatch(group)
        with suppress(NodeStopped):
            self._host.release_group(group, _USER)

    def _dispatch_updates(self, now: float) -> None:
        """Pass changes to their readers. The caller must hold the lock of the state machine."""
        for content in self._contents.values():
            content.dispatch_updates()
        if self._wrong_clocks:
            self._warn_of_wrong_clock(now)
        else:
            self._warn_at = None

    def _warn_of_wrong_clock(self, now: float) -> None:
        """Warn about a member's wrong clock, but only if it stays wrong for a while: the clocks of nodes that have just
        connected take a few seconds to agree."""
        if self._warn_at is None:
            self._warn_at = now + SILENCE
        elif now >= self._warn_at:
            self._warn_at = NEVER
            peer, ahead = next(iter(self._wrong_clocks.items()))
            _log.warning(
                "no state is exchanged with %s, because its clock differs from this node's by %.0f s. Set the date of "
                "both computers",
                found.name if (found := self._host.roster.get(peer)) else peer.short,
                abs(ahead),
            )
