"""One call that waits for a lock: its timeout, and the warnings that explain a long wait."""

from __future__ import annotations

import logging
from typing import Final

from zyre.core.host import Host
from zyre.errors import LockTimeout
from zyre.groups.lock_queue import Turn
from zyre.groups.lock_table import Key, LockTable
from zyre.services.group_admission import advice_for, is_admitted
from zyre.support.deadline import deadline_of
from zyre.support.system.callers import Caller, describe
from zyre.waiting.waits import SILENCE

__all__ = ["LockWait"]

#: Seconds after which a waiting call checks whether to log the reason for its wait. A free lock is granted sooner,
#: unless the node has just started and may not vote yet.
_EXPLAIN_AFTER: Final = 1.5
#: A new node may not vote until it has run for one lease. A warning explains this only if at least this many seconds
#: remain.
_MIN_WARNED_WAIT_SECONDS: Final = 1.0
#: If fewer than this many seconds of its timeout remain, a call skips the pause that lets other members go first. It
#: might otherwise time out although the lock is free.
_MIN_SECONDS_TO_YIELD: Final = 1.0
#: Maximum number of silent members that a message names.
_MAX_NAMES: Final = 8

_log = logging.getLogger("zyre")


class LockWait:
    """Puts the caller into the queue of a lock. The caller then repeats ``poll`` and waits for ``turn`` for
    ``next_sleep()`` seconds, until it has a token. After any exception, it calls ``give_up``."""

    def __init__(
        self,
        host: Host,
        table: LockTable,
        key: Key,
        caller: Caller,
        *,
        lease: float,
        size: int,
        timeout: float | None,
        is_block: bool,
    ) -> None:
        self._host, self._table, self._key = host, table, key
        self._lease, self._size, self._timeout, self._is_block = lease, size, timeout, is_block
        deadline = deadline_of(host.now, timeout)
        self._deadline = float("inf") if deadline is None else deadline
        self._began = host.now()
        self._explain_at = self._began + _EXPLAIN_AFTER
        self._ask_at = 0.0
        self._has_named_silent = False
        self.turn = table.enqueue(key, caller)

    def poll(self) -> int | None:
        """Return the token, or None if the caller must wait. Raises LockTimeout, NodeStopped."""
        now = self._host.now()
        ask_at = self._table.next_request_at(self.turn, self._lease)
        may_ask = now >= ask_at or self._deadline - now < _MIN_SECONDS_TO_YIELD
        self._ask_at = float("inf") if may_ask else ask_at
        return self._table.admit(self.turn, self._lease, self._size, is_block=self._is_block, may_ask=may_ask)

    def next_sleep(self) -> float | None:
        """Seconds after which the caller must poll again, even if it is not woken. Raises LockTimeout."""
        now = self._host.now()
        if now >= self._deadline:
            raise self._timed_out()
        if now >= self._explain_at:
            self._explain(now)
        until = min(self._deadline, self._explain_at, self._ask_at)
        return None if until == float("inf") else max(0.0, until - now)

    def give_up(self) -> None:
        self._table.give_up(self.turn, is_block=self._is_block)

    def _timed_out(self) -> LockTimeout:
        holder, timeout = self.turn.queue.holder, self._timeout or 0.0
        if holder is None or holder is self.turn:
            if why := self._lack_of_majority():
                return LockTimeout(*self._key, timeout, why, advice_for(self._host, *self._key))
            return LockTimeout(*self._key, timeout, advice=advice_for(self._host, *self._key))
        why = f"{describe(holder.caller)} of this program did not release it within {timeout:g} s"
        return LockTimeout(*self._key, timeout, why)

    def _lack_of_majority(self) -> str:
        """Name the silent members that a lock without a size is waiting for. Returns "" if there are none."""
        if self._size or self._host.lifecycle.over:
            return ""
        names = self._host.ask(lambda machine: machine.census.awaited_members(*self._key))
        if not names:
            return ""
        more = f" and {len(names) - _MAX_NAMES} more" if len(names) > _MAX_NAMES else ""
        return (
            f"the members that are here are no majority without {', '.join(map(repr, names[:_MAX_NAMES]))}{more}, "
            "which fell silent and could hold the lock on the other side of a network partition. Reconnect the silent "
            "members. If they are gone for good, stop the group's remaining programs and start them again"
        )

    def _explain(self, now: float) -> None:
        """Log why the call waits, unless it is for the usual reason that another member holds the lock."""
        first, waited = self.turn.queue.turns[0], now - self._began
        self._explain_at = now + SILENCE
        if first is self.turn:
            self._explain_votes(waited)
        elif self._timeout is None and first.is_admitted and min(waited, now - first.admitted_at) >= SILENCE:
            self._name_holder(first)

    def _name_holder(self, holder: Turn) -> None:
        if not holder.is_reported:
            holder.is_reported = True
            _log.warning(
                "still waiting for the lock %r of the group %r: %s of this program holds it. A lock admits one thread "
                "or task, so its holder must not wait for another one that needs it",
                self._key[1],
                self._key[0],
                describe(holder.caller),
            )

    def _explain_votes(self, waited: float) -> None:
        host, (group, name) = self._host, self._key
        if host.ask(lambda machine: machine.leases.has_voted_for_another(group, name, host.protocol_time())):
            return
        if why := self._lack_of_majority():
            if self._timeout is None and not self._has_named_silent:
                self._has_named_silent = True
                _log.warning("still waiting for the lock %r of the group %r: %s", name, group, why)
            return
        members = host.roster.nodes.in_group(group)
        present = 1 + sum(bool(peer.extensions) and is_admitted(host, peer, group, name) for peer in members)
        left = host.ask(lambda machine: machine.leases.votes_from(self._lease)) - host.protocol_time()
        if left >= _MIN_WARNED_WAIT_SECONDS and not self._table.has_explained_start:
            self._table.has_explained_start = True
            _log.warning(
                "the lock %r of the group %r takes about %.0f s more: a node votes only after it has run for one lease "
                "(%g s), because a vote from before a restart may still be valid. A shorter lease= shortens this wait",
                name,
                group,
                left,
                self._lease,
            )
        elif self._timeout is None and waited >= SILENCE and present < self._size // 2 + 1:
            self._explain_at = float("inf")
            _log.warning(
                "still waiting for the lock %r of the group %r: it needs the votes of %d members, and the group has "
                "%d%s",
                name,
                group,
                self._size // 2 + 1,
                present,
                advice_for(host, group, name),
            )
