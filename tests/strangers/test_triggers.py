"""Triggers: the events of a stranger start no program."""

import queue
import sys

import pytest

from tests.support.patience import PATIENCE
from zyre.triggers import Rule, Trigger


@pytest.mark.parametrize(
    ("node_is_open", "trigger_is_open", "expected"),
    [(False, False, "desk"), (True, False, "eve"), (False, True, "eve")],
)
def test_the_first_run_is_for_an_admitted_peer(lan, tmp_path, caplog, node_is_open, trigger_is_open, expected):
    node = lan.node("pump", groups=["PUMP"], open=node_is_open)
    for sender in (lan.node("eve", paired=False), lan.node("desk")):
        lan.settle()
        sender.shout("PUMP", "off")
        sender.stop()  # it has left the roster when its message is read
    lan.settle()
    runs, names = queue.SimpleQueue(), tmp_path / "names"
    command = [sys.executable, "-c", "import os; print(os.environ['ZYRE_NAME'], flush=True)"]
    rule = Rule("shout", groups="PUMP")
    with names.open("w") as file, Trigger(command, rule, on_run=runs.put, stdout=file, open=trigger_is_open) as trigger:
        for event in node.stream().until(0.1):
            trigger.take(event)
        runs.get(timeout=PATIENCE)
    assert names.read_text().split()[0] == expected
    assert ("refused an event of 'eve'" in caplog.text) == (expected == "desk")
