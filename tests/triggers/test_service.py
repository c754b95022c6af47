"""The thread that starts programs, and the functions of users that it calls."""

import sys

import pytest

from tests.support.nodes import until
from zyre.errors import InvalidConfig
from zyre.events import Exit
from zyre.identity import PeerId
from zyre.triggers import Rule, Trigger

NOTHING = [sys.executable, "-S", "-c", "pass"]
GONE = Exit(PeerId("A" * 32), "cam", "left")


def test_an_error_in_on_run_does_not_end_the_trigger(caplog):
    def fail(run):
        raise OSError("the log is full")

    with Trigger(NOTHING, Rule("exit"), open=True, on_run=fail) as trigger:
        for count in (1, 2):
            trigger.take(GONE)
            until(lambda count=count: trigger.runs == count, f"run {count}")
        until(lambda: len([text for text in caplog.messages if "on_run" in text]) == 2, "both errors in the log")


def test_wrong_arguments_are_refused_at_once():
    """Later, they would only end the thread that starts the programs."""
    with pytest.raises(InvalidConfig, match="Rule"):
        Trigger(NOTHING, "exit")
    with pytest.raises(TypeError, match="number of seconds"):
        Trigger(NOTHING, Rule("exit"), timeout="30")


def test_on_run_may_close_the_trigger():
    def close(run):
        trigger.close()
        closed.append(True)

    closed = []
    with Trigger(NOTHING, Rule("exit"), open=True, on_run=close) as trigger:
        trigger.take(GONE)
        until(lambda: closed, "the end")
