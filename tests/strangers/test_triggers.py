"""Triggers: the events of a stranger start no program."""

import queue
import sys

import pytest

import zyre
from tests.support.patience import PATIENCE
from zyre.events import Refused, Shout
from zyre.triggers import Rule, Trigger
from zyre.triggers.strangers import Strangers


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


def counted_shouts(node, rule):
    """The senders and groups of the shouts that a trigger would count."""
    strangers = Strangers(rule)
    events = [event for event in node.stream().until(0.1) if not strangers.take(event)]
    return {(event.name, event.group) for event in events if isinstance(event, Shout)}


def test_a_friend_counts_only_in_its_groups(lan):
    node, bob = lan.node("pump", groups=["PUMP", "DOOR"]), lan.node("bob", paired_for=["PUMP"])
    lan.settle()
    for group in ("PUMP", "DOOR"):
        bob.shout(group, "go")
    lan.run_for(1)
    assert counted_shouts(node, Rule("shout", groups="*")) == {("bob", "PUMP")}


def test_a_guest_counts_only_with_the_rights_of_a_paired_computer(lan):
    node, desk, eve = lan.node("pump", groups=["PUMP"]), lan.node("desk"), lan.node("eve", paired=False)
    guests = [gateway.guests.add(f"at {gateway.name}") for gateway in (desk, eve)]
    guests.append(desk.guests._add("without a key", None, {}, (), None, is_device=True, is_vouched=False))
    lan.run_for(3)
    for guest in guests:
        guest.shout("PUMP", "off")
    lan.run_for(1)
    assert counted_shouts(node, Rule("shout", groups="PUMP")) == {("at desk", "PUMP")}


def test_a_peer_without_an_enter_event_does_not_count_but_a_refusal_does(caplog):
    strangers, peer = Strangers(Rule("exit")), zyre.PeerId("A" * 32)
    assert strangers.take(zyre.Exit(peer, "cam", "left"))
    assert "Pass all events" in caplog.text
    assert not strangers.take(Refused(peer, "cam", "wrong secret", "192.0.2.1"))
