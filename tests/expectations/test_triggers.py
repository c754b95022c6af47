"""What a programmer expects of a trigger: ``take`` like ``Executor.submit``, and ``on_run`` like a callback."""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.events import Exit
from zyre.identity import PeerId
from zyre.triggers import Rule, Trigger, service

NOTHING = [sys.executable, "-S", "-c", "pass"]
GONE = Exit(PeerId("A" * 32), "cam", "left")


def test_the_events_of_several_threads_all_reach_the_program():
    runs = []
    events = [Exit(PeerId(f"{number:032X}"), f"cam {number}", "left") for number in range(1, 41)]
    with Trigger(NOTHING, Rule("exit"), open=True, on_run=runs.append) as trigger, ThreadPoolExecutor(4) as pool:
        list(pool.map(trigger.take, events))
        until(lambda: sum(run.events for run in runs) == len(events))


def test_sys_exit_in_on_run_is_logged_and_ends_only_that_call(caplog):
    with Trigger(NOTHING, Rule("exit"), open=True, on_run=lambda run: sys.exit("no pager")) as trigger:
        for count in (1, 2):
            trigger.take(GONE)
            until(lambda count=count: caplog.text.count("SystemExit: no pager") == count)


def test_an_on_run_that_hangs_is_named_once(caplog, monkeypatch):
    monkeypatch.setattr(service, "STUCK_AFTER", 0.1)
    release = threading.Event()

    def page(run):
        release.wait(PATIENCE)

    with Trigger(NOTHING, Rule("exit"), open=True, on_run=page) as trigger:
        until(lambda: trigger.take(GONE) or "stands in page (test_triggers.py" in caplog.text)
        trigger.take(GONE)
        assert len(caplog.records) == 1
        release.set()
        until(lambda: trigger.runs > 1)
