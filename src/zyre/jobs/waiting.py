"""Lets threads wait for jobs and results. While a thread waits, it reads the network and processes messages itself, so
no other thread has to be woken for a message."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from zyre.errors import RecvTimeout, WouldBlock
from zyre.services.bell import Bell, BellWait
from zyre.services.message_wait import MessageWait
from zyre.services.runner import Runner
from zyre.support.deadline import deadline_of
from zyre.waiting.parkers import may_be_interrupted
from zyre.waiting.waits import take_in_thread

__all__ = ["wait_in_thread"]


def wait_in_thread(runner: Runner[Any], bell: Bell, condition: Callable[[], bool], timeout: float | None) -> bool:
    """Let this thread wait until ``condition`` returns True. The condition is checked again each time ``bell`` signals
    a change. Returns False after ``timeout`` seconds. Exceptions of ``condition`` are raised here."""
    host = bell.host
    wait = BellWait(bell, condition)
    place = MessageWait(runner, wait.park, wait.unpark)

    def check() -> None:
        """Process the messages that have arrived. Raises WouldBlock if the condition is not true yet."""
        if runner.has_arrived:
            runner.catch_up()
        wait.check()

    deadline = deadline_of(host.now, timeout)
    while True:
        try:
            check()
            return True
        except WouldBlock:
            pass
        left = None if deadline is None else max(0.0, deadline - host.now())
        found = None if may_be_interrupted() else host.read_for(place, left)
        if found is None:  # another thread reads the network, and will wake this one
            try:
                take_in_thread(check, place, host, left)
                return True
            except RecvTimeout:
                return False
        if not found and left == 0.0:
            return False
