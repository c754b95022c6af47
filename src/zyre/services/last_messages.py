"""Ends a node: finishes its work, lets its services send their last messages, and says goodbye. It also warns if the
program has probably sent or looked for peers too early, before the node had discovered any."""

from __future__ import annotations

import logging
import sys
import time
from collections.abc import Callable, Container
from functools import partial
from typing import TYPE_CHECKING, Final

from zyre.core.host import STOP_TIMEOUT, Host, Lifecycle
from zyre.errors import NodeStopped, Unfinished
from zyre.process.users import DelayedUndo
from zyre.roster import Roster
from zyre.services.ending import End, Source, Work
from zyre.services.failures import Failures
from zyre.support.deadline import require_seconds

if TYPE_CHECKING:
    from zyre.services.meeting.first_messages import FirstMessages

__all__ = ["LastMessages"]

#: Maximum time in seconds by which one service may delay the stop of its node. It is long enough for newly discovered
#: peers to reply and get the program's last data.
_MAX_DELAY_PER_SERVICE: Final = 0.5
#: The work that an end finishes while the node still serves its peers, because this work may need them: the worker of a
#: job may call our functions. After that, the node accepts no more work, and goes through all kinds in the order of
#: ``Work``. Earlier kinds can cause later ones, as when a callback puts a job.
_WHILE_SERVING: Final = (Work.CALLBACKS, Work.TRANSFERS, Work.JOBS)

_log = logging.getLogger("zyre")


class LastMessages:
    """The work and the shutdown hooks of one node's services."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._functions: list[Callable[[float], object]] = []
        self.failures = Failures()
        self._sources: dict[Source, Work] = {}
        self._ends: list[End] = []
        """The ends that are in progress. Several threads or tasks may stop a node at once."""
        self._created_at = time.monotonic()
        self.after_stop: list[Callable[[float], object]] = []
        """Hooks that finish writing files after the node has stopped. Each is called with the number of seconds that it
        may take."""
        self.reason: BaseException | None = None
        """While the node is ending: the exception that makes the program stop it, if any."""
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
        self.retained_topics: Container[str] = ()
        self.topics: Container[str] = ()
        """The groups to which the program has sent with ``publish``. A warning about them speaks of subscribers instead
        of members."""
        # Import these modules when the first node is created. At module level, they would make ``import zyre`` load
        # the whole core. On first use, it would delay the program's first shout.
        from zyre.services.meeting.first_messages import FirstMessages
        from zyre.services.unsent import refused_whispers, unsent_messages

        for source in (unsent_messages, refused_whispers):
            self.add_work(Work.MESSAGES, partial(source, host))
        self._first = FirstMessages(host)
        self.add_work(Work.MESSAGES, self._first.rest)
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
        """Call a function when the ending node stops accepting work, with the number of seconds that it may take."""
        self._functions.append(function)

    def remove(self, function: Callable[[float], object]) -> None:
        """Undo ``add``. The node keeps no reference to the function."""
        self._functions = [known for known in self._functions if known != function]

    def add_work(self, kind: Work, source: Source) -> None:
        """Make the end of the node wait for the work that ``source`` describes."""
        self._sources[source] = kind

    def remove_work(self, source: Source) -> None:
        self._sources.pop(source, None)

    def is_stopping(self, caller: object) -> bool:
        """Whether a thread, given by its id, or a task is inside ``stop``. Waiting for it would be a deadlock."""
        return any(end.caller == caller for end in tuple(self._ends))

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
        group = self._group_without_receivers or self._too_early or ""
        if group and self._host.ask(lambda machine: machine.lossless.absent.have_subscribed(group)):
            return  # the group has subscribers, although they are absent
        if group in self.retained_topics and not self._host.is_new:
            return  # the program has kept its value for late subscribers, as the warning would advise
        if group in self.topics:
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

    def begin(self, timeout: float | None, error: BaseException | None) -> End:
        """Begin an end, for ``stop_node``. ``error`` is the exception that causes it. Raises for a wrong timeout."""
        if timeout is not None:
            require_seconds(timeout)
        self.reason = error
        return End(self._host, timeout, error, self._created_at)

    def stop_node(self, end: End | None = None, *, is_starter: bool = True) -> None:
        """Finish the node's work, stop the node, and complete its files.

        An orderly end raises the node's failure or Unfinished. Any other end logs a warning. If the caller has not
        started the node, the one that has gets the error too, from ``run`` or at the end of its block.
        """
        end = end or self.begin(None, None)
        host, was_running = self._host, self._host.lifecycle is Lifecycle.RUNNING
        # zyre's signal wrappers are normally removed when the last node stops. Keep them until the ``after_stop`` hooks
        # have run, because signal handlers must not run while these hooks hold locks.
        with DelayedUndo():
            try:
                self._finish(end)
            finally:  # stop the node even if Ctrl-C has interrupted the wait
                failure = self._settle(end, keeps=not is_starter) if was_running or is_starter else None
                left = STOP_TIMEOUT if end.timeout is None else max(0.0, end.began + end.timeout - host.now())
                deadline = host.unadjusted_time() + left
                host.stop(left, end.timeout or 0.0)
            for function in self.after_stop:
                function(max(0.0, deadline - host.unadjusted_time()))
        if failure is not None:
            raise failure

    def finish_alone(self) -> bool:
        """Finish the work of a node that the program has not stopped. No code could catch an exception, so log it, and
        return False."""
        end = self.begin(None, None)
        if hasattr(sys, "last_exc"):  # an exception has ended the program
            end.hurry()
        try:
            self._finish(end)
        finally:
            failure = self._settle(end, keeps=False)
        if failure is not None:
            _log.error("zyre.%s: %s", type(failure).__name__, failure)
        return failure is None

    def _finish(self, end: End) -> None:
        self._ends.append(end)
        try:
            if self._host.lifecycle is Lifecycle.RUNNING:
                self._first.finish((STOP_TIMEOUT if end.timeout is None else end.timeout) / 2)
                for kind in () if end.is_quick else _WHILE_SERVING:
                    self._wait(end, kind)
                self._warn()
                end.is_closing = True
                self._call_hooks(end)
                for kind in Work:
                    self._wait(end, kind)
        except BaseException:
            end.hurry()
            raise
        finally:
            self._ends.remove(end)
            self.reason = None  # its traceback would keep the program's objects in memory

    def _wait(self, end: End, kind: Work) -> None:
        end.wait(kind, [source for source, its_kind in self._sources.copy().items() if its_kind is kind])

    def _call_hooks(self, end: End) -> None:
        """Call all hooks. If one fails, for example because the disk is full, the others are still called."""
        now = self._host.now
        deadline = now() + STOP_TIMEOUT / 2 if end.timeout is None else end.began + end.timeout / 2
        for function in self._functions:
            try:
                function(min(_MAX_DELAY_PER_SERVICE, max(0.0, deadline - now())))
            except NodeStopped:  # another thread has stopped the node
                break
            except Exception as error:
                _log.exception("the last messages of a service were not sent")
                self._host.note_raised(error, "the end of the node")

    def _settle(self, end: End, *, keeps: bool) -> Exception | None:
        """Return the error that an orderly end raises. With ``keeps``, it stays for another caller."""
        unfinished = Unfinished(self._host.machine.name, end.unfinished) if end.unfinished else None
        errors = list(filter(None, (*iter(self.failures.take, None), unfinished)))
        if not errors or not end.is_orderly:
            for error in errors:
                _log.warning("%s", error)
            return None
        failure, *others = errors
        for error in others:
            failure.add_note(str(error))
        if keeps:
            self.failures.report(failure)
        return failure
