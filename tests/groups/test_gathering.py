"""A short program or command reaches the whole group, or names the members that it has missed."""

import asyncio
import json

import pytest

import zyre
from tests.cli.command import run
from tests.support.nodes import until
from tests.support.patience import PATIENCE


@pytest.fixture
def members(lan):
    nodes = [lan.node(name, groups=["LAB"]) for name in ("ann", "bob", "cy")]
    lan.run_for(10)
    return nodes


@pytest.mark.parametrize("delay", [0.001, 2])
def test_the_wait_ends_when_the_last_member_is_met(lan, members, delay):
    lan.stall(members[0], delay)
    assert len(lan.node("new").group("LAB").wait_for_all()) == 3
    assert lan.now < 10.4 + delay


def test_a_member_that_stays_out_of_reach_is_named(lan, members):
    lan.stall(members[1], 20)
    with pytest.raises(zyre.Timeout, match=r"2 of 3 members; not reached: bob at \d"):
        lan.node("new").group("LAB").wait_for_all(3)


def test_a_node_of_another_group_is_not_waited_for(lan, members):
    members[1].leave("LAB")
    lan.run_for(1)
    lan.stall(members[1], 20)
    new = lan.node("new", config=zyre.NodeConfig(relay=False))  # a search for relays cannot know a peer's groups
    assert len(new.group("LAB").wait_for_all()) == 2
    assert lan.now < 11.4


def test_a_member_that_the_others_give_up_is_not_missed(lan, members):
    lan.stall(members[1], 100)
    assert len(lan.node("new").group("LAB").wait_for_all(60)) == 2


def test_plain_members_are_not_asked(lan):
    plain = lan.node("plain", groups=["LAB"], extensions=())
    assert len(lan.node("new", groups=["LAB"]).group("LAB", include_self=True).wait_for_all()) == 2
    assert not plain.statistics().violations


def test_a_task_waits_for_all_members(port):
    async def names():
        async with zyre.AsyncNode(port=port, interface="lo") as node:
            return [peer.name for peer in await node.group("LAB").wait_for_all(PATIENCE)]

    with zyre.Node("ann", port=port, interface="lo", groups=["LAB"]):
        assert asyncio.run(names()) == ["ann"]


@pytest.mark.full
@pytest.mark.parametrize(
    ("words", "code"), [(("shout", "LAB", "text"), 1), (("send", __file__, "LAB"), 1), (("peers",), 0)]
)
def test_a_command_names_the_member_that_it_has_missed(port, tmp_path, words, code, monkeypatch):
    monkeypatch.setattr("zyre.core.discovery.introductions.Introductions.entered", lambda *_: None)
    with (
        zyre.Node("ann", port=port, interface="lo", groups=["LAB"]) as ann,
        zyre.Node("hidden", port=0, interface="lo", groups=["LAB"]) as hidden,
    ):
        ann.files.receive(tmp_path, accept="always")
        hidden.connect(ann.endpoint)
        until(lambda: ann.peers_in("LAB"))
        result, lines, error = run(*words, "--json", "--port", port, "--interface", "lo")
    assert (result, "hidden at 127.0.0.1" in error) == (code, True)
    assert words[0] != "shout" or json.loads(lines[0])["peers"] == 1


@pytest.fixture
def no_confirmations(monkeypatch):
    monkeypatch.setattr("zyre.core.messaging.delivery_reports.DeliveryReports._send_report", lambda *_: None)
    monkeypatch.setattr("zyre.core.lossless.receiver.LosslessReceiver._acknowledge", lambda *_: None)


@pytest.mark.full
@pytest.mark.parametrize("words", [("shout", "LAB"), ("whisper", "ann")])
def test_a_command_does_not_report_what_was_not_confirmed(port, words, no_confirmations):
    with zyre.Node("ann", port=port, interface="lo", groups=["LAB"]):
        code, _, error = run(*words, "text", "--port", port, "--interface", "lo")
    assert (code, "no answer from ann" in error) == (1, True), error


#: Opens a new link right after the messages, as when a relay takes over.
NEW_LINK = """
from zyre.core.driver import Driver
def ask(driver, peers, ask=Driver.ask_for_reports):
    for record in map(driver.machine.directory.by_id.get, peers):
        driver.machine._membership.reopen(record, record.endpoint)
    return ask(driver, peers)
Driver.ask_for_reports = ask
"""


@pytest.mark.full
@pytest.mark.parametrize("words", [("shout", "LAB"), ("whisper", "ann")])
def test_a_new_link_does_not_confirm_the_messages_of_the_former_one(port, words, no_confirmations):
    with zyre.Node("ann", port=port, interface="lo", groups=["LAB"]):
        code, _, error = run(*words, "text", "--port", port, "--interface", "lo", first=NEW_LINK)
    assert (code, "no answer from ann" in error) == (1, True), error
