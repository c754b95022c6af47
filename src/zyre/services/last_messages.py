"""Lets the services of a node send their last messages before the node says goodbye. It also warns if the program has
probably sent or looked for peers too early, before the node had discovered any."""

from __future__ import annotations

import logging
import math
import sys
from collections.abc import Callable, Container
from typing import TYPE_CHECKING, Final

from zyre.core.host import Host, Lifecycle
from zyre.errors import NodeStopped
from zyre.process.users import DelayedUndo
from zyre.roster import Roster
from zyre.services.failures import Failures

if TYPE_CHECKING:
    from zyre.services.meeting.first_messages import FirstMessages

__all__ = ["LastMessages"]

#: Maximum time in seconds by which one service may delay the stop of its node. It is long enough for newly discovered
#: peers to reply and get the program's last data.
_MAX_DELAY_PER_SERVICE: Final = 0.5
#: If the program passes a timeout to ``stop``, we wait up to this fraction of it for another member to acknowledge the
#: program's last writes. The rest is reserved for the goodbye.
_HANDOVER_SHARE: Final = 0.8
#: If the program was interrupted, for example by Ctrl-C, we wait at most this many seconds for another member to
#: acknowledge its last writes.
_INTERRUPTED_HANDOVER_TIMEOUT: Final = 4.0

_log = logging.getLogger("zyre")


class LastMessages:
    """The shutdown hooks of one node's services. Each hook is called with the number of seconds that it may take."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._functions: list[Callable[[float], object]] = []
        self.failures = Failures()
        self.hand_over: Callable[[float], object] = lambda timeout: None
        """Waits until another member has the program's writes to shared data; see ``Handover``."""
        self.after_stop: list[Callable[[float], object]] = []
        """Hooks that finish writing files after the node has stopped. Each is called with the number of seconds that it
        may take."""
        self.reason: BaseException | None = None
        """The exception that makes the program stop the node, if any. An ``AsyncNode`` sets it, because it calls
        ``send`` in another thread, where ``sys.exc_info()`` does not show the exception."""
        self._found_no_peers: set[tuple[str, int]] = set()
        """The places in the program (file and line) that last found the list of peers empty while the node was new."""
        self._group_without_receivers: str | None = ""
        """The last group to which the program has shouted while it had no members. None once any message has had
        receivers, which rules out the warning."""
        self._too_early: str | None = ""
        """A group without members to which a new node has sent by other means than a shout; see ``before_sending``.
        None once no warning can be needed any more."""
        self.kept_groups: set[str] = set()
        """The groups in which sending without receivers needs no warning: those of pages, and those that retain
        messages for members that join later."""
        self.topics: Container[str] = ()
        """The groups to which the program has sent with ``publish``. A warning about them speaks of subscribers instead
        of members."""
        # Import this module when the first node is created. At module level, the import would make ``import zyre`` load
        # the whole core. On first use, it would delay the program's first shout.
        from zyre.services.meeting.first_messages import FirstMessages

        self._first = FirstMessages(host)
        self._is_first_used = False
        host.expects_peers = self._expects_peers

    def first_messages(self) -> FirstMessages | None:
        """The object that holds back the messages of a new node. None if they can be sent directly."""
        if self._host.is_new:
            self._is_first_used = True
        is_needed = self._is_first_used and not self._host.lifecycle.over and not self._first.is_over
        return self._first if is_needed else None

    @property
    def has_queued(self) -> bool:
        """Whether ``first_messages`` still has queued messages. If so, a new message must not be sent directly, or it
        would overtake them."""
        return self._first.has_queued

    def _expects_peers(self, name: str) -> bool:
        first = self.first_messages()
        return first is not None and first.peers.expects_more(name=name)

    def add(self, function: Callable[[float], object]) -> None:
        """Call a function before the node stops, or when the program ends without ``stop``."""
        self._functions.append(function)

    def remove(self, function: Callable[[float], object]) -> None:
        """Undo ``add``. The node keeps no reference to the function."""
        self._functions = [known for known in self._functions if known != function]

    def count_receivers(self, group: str, receivers: int) -> None:
        """Remember whether a message to a group had receivers."""
        if receivers:
            self._group_without_receivers = self._too_early = None
        elif self._group_without_receivers is not None and group not in self.kept_groups:
            self._group_without_receivers = group

    def before_sending(self, group: str, *, may_be_kept: bool = False, was_new: bool = False) -> None:
        """Called before the program sends to a group, except with a plain shout. If the node has just started and knows
        no members yet, note that, so that the program can be warned later that it has sent too early.

        ``was_new`` says that the node was new when the program made the call. It may be older by now, because the
        message has waited for members.
        """
        if self._too_early is None or (may_be_kept and group in self.kept_groups):
            return
        if self._host.receivers(group):
            self._too_early = None
        elif not self._too_early and self._host.lifecycle is Lifecycle.RUNNING:
            self._too_early = group if was_new or self._host.is_new else None

    def seen(self, peers: Roster, *, are_all: bool = False) -> Roster:
        """Return ``peers``, which the program has asked for. If there are none and the node has just started, note the
        calling line, so that the program can be warned later that it has looked too early.

        Calls from within zyre are ignored. ``are_all`` says that these are all peers, not the members of one group.
        """
        if self._found_no_peers or (not peers and self._host.is_new):
            caller = sys._getframe(2)
            place = caller.f_code.co_filename, caller.f_lineno
            # This line of the program has now found peers, or has retried until the node is no longer new. It is
            # probably a polling loop, which needs no warning.
            if peers or not self._host.is_new:
                self._found_no_peers.discard(place)
            elif not caller.f_globals.get("__name__", "").startswith("zyre."):
                self._found_no_peers.add(place)
        if are_all and self._host.is_new and not sys._getframe(2).f_globals.get("__name__", "").startswith("zyre."):
            return self._first.early_roster(peers, self.on_wait)
        return peers

    def on_wait(self) -> None:
        """Cancel the warning about an empty list of peers. A program that waits for a peer knows that a new node may
        have none."""
        self._found_no_peers.clear()

    def _warn(self) -> None:
        """Warn if the program has found no peers or receivers, probably because it looked right after the start."""
        if (group := self._group_without_receivers or self._too_early) and group in self.topics:
            _log.warning(
                "%r has published to %r, but no other node had subscribed to it. A value reaches only the subscribers "
                "that are running. For later ones, publish with retain=True, and keep this program running",
                self._host.machine.name,
                group,
            )
        elif group:
            _log.warning(
                "%r sent messages to the group %r, but no other node was in it. A shout reaches only the members that "
                "are present: node.group(%r).wait_for(1, timeout=10) waits for one",
                self._host.machine.name,
                group,
                group,
            )
        elif self._found_no_peers and self._host.is_new:
            _log.warning(
                "%r has seen no peers, because it has looked right after its start. A new node finds others within a "
                "second: node.wait_for(name) waits for one, and node.group(name).wait_for(1) for a member",
                self._host.machine.name,
            )

    def stop_node(self, timeout: float, drain: float) -> None:
        """Send the last messages, stop the node, and finish writing its files, all within ``timeout`` seconds.

        ``drain`` is how long queued messages are still sent afterwards. It equals ``timeout`` only if the program has
        given a timeout. Otherwise the wait for another member to acknowledge the program's writes does not count
        towards ``timeout``.
        """
        left, is_orderly = 0.0, timeout != drain and (self.reason or sys.exception()) is None
        # zyre's signal wrappers are normally removed when the last node stops. Keep them until the ``after_stop`` hooks
        # have run, because signal handlers must not run while these hooks hold locks.
        with DelayedUndo():
            try:
                left = self.send(timeout, is_strict=timeout == drain)
            finally:  # stop the node even if Ctrl-C has interrupted the wait
                deadline = self._host.unadjusted_time() + left
                self._host.stop(left, drain)
            for function in self.after_stop:
                function(max(0.0, deadline - self._host.unadjusted_time()))
        if (failure := self.failures.take()) is not None:
            if is_orderly:
                raise failure
            _log.warning("%s", failure)

    def send(self, timeout: float, *, is_strict: bool = False) -> float:
        """Call all hooks, and return how many of the ``timeout`` seconds are left. If a hook fails, for example because
        the disk is full, the others are still called."""
        began = self._host.now()
        if self._host.lifecycle is not Lifecycle.RUNNING:
            return timeout
        self._first.finish(timeout / 2)
        self._warn()
        self.reason = self.reason or sys.exc_info()[1]
        for function in self._functions:
            try:
                function(min(_MAX_DELAY_PER_SERVICE, max(0.0, began + timeout / 2 - self._host.now())))
            except NodeStopped:
                # Another thread has stopped the node.
                break
            except Exception:
                _log.exception("the last messages of a service were not sent")
        # Normally we wait for another member to receive the program's writes as long as the transfer makes progress.
        # After Ctrl-C or the cancellation of a task, the user wants a quick exit, so limit the wait even if a slow link
        # needs longer.
        handover_timeout = (
            math.inf
            if isinstance(self.reason, Exception | SystemExit | GeneratorExit | None)
            else _INTERRUPTED_HANDOVER_TIMEOUT
        )
        # Drop the exception, because its traceback would keep the program's objects in memory.
        self.reason = None
        before = self._host.now()
        try:
            self.hand_over(max(0.0, began + timeout * _HANDOVER_SHARE - before) if is_strict else handover_timeout)
        except Exception:
            _log.exception("the last writes may not have reached another member")
        return max(0.0, began + timeout - (self._host.now() if is_strict else before))
