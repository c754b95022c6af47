"""``zyre web``: all votes count, the code stays on the screen, and a map only watches."""

import signal
from contextlib import ExitStack

import pytest
from click.testing import CliRunner

import zyre
from tests.cli.command import Command
from tests.support.nodes import until
from tests.support.patience import PATIENCE
from zyre.cli.web import vote
from zyre.web.poll import Poll
from zyre.web.traffic import Traffic


def test_the_result_has_all_votes_and_the_code_stays_on_the_screen(port):
    """Nodes that only watch do not answer, and the command waited two seconds for each of them."""
    with ExitStack() as stack:
        place = ("--interface", "lo", "--port", port, "--http", "0")
        command = stack.enter_context(Command("web", "vote", "Q", "Yes", "No", *place))
        command.wait_for("http://")
        voters = [
            stack.enter_context(zyre.Node(f"voter {number}", interface="lo", port=port, groups=["VOTE Q"]))
            for number in range(4)
        ]
        for voter in voters:
            until(lambda voter=voter: len(voter.group("VOTE Q")) == len(voters))
        for voter in voters:
            voter.shout("VOTE Q", {"vote": "Yes"}, codec="json", mode="reliable").wait(PATIENCE)
        command.interrupt()
        command.end()
        link = next(number for number, line in enumerate(command.lines) if "http://" in line)
        assert [line for line in command.lines[link + 1 :] if line] == ["Yes: 4, No: 0"]


def test_a_vote_counts_if_ctrl_c_comes_while_it_is_read(port, monkeypatch):
    count = Poll.on_event

    def interrupt_and_count(poll, event):
        if isinstance(event, zyre.Shout):
            signal.raise_signal(signal.SIGINT)
        count(poll, event)

    def give_a_vote(site, output):
        until(lambda: voter.peers_in("VOTE Q"))
        voter.shout("VOTE Q", {"vote": "No"}, codec="json")

    monkeypatch.setattr(Poll, "on_event", interrupt_and_count)
    monkeypatch.setattr("zyre.cli.web._show_link", give_a_vote)
    with ExitStack() as stack:
        stack.callback(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        voter = stack.enter_context(zyre.Node("voter", interface="lo", port=port))
        place = ["--interface", "lo", "--port", str(port), "--http", "0", "--for", str(PATIENCE)]
        result = CliRunner().invoke(vote, ["Q", "Yes", "No", *place])
    assert "Yes: 0, No: 1" in result.output
    assert "Aborted" in result.output


@pytest.mark.parametrize(("options", "joined"), [({}, set()), ({"extensions": ()}, {"LAB"})])
def test_a_map_counts_messages_and_joins_only_the_groups_of_other_implementations(port, monkeypatch, options, joined):
    """They send nothing to guests, so the node itself must be a member."""
    monkeypatch.setattr("zyre.web.traffic._PAUSE", 0.01)
    with (
        zyre.Node("camera", interface="lo", port=port, groups=["LAB"], **options) as camera,
        zyre.Node("map", interface="lo", port=port) as watcher,
        Traffic(watcher),
    ):
        events = []
        watcher.guests.add("page", on_event=events.append)
        until(lambda: any("LAB" in guest.groups for guest in watcher.guests), "the guest that counts is a member")
        until(lambda: camera.shout("LAB", "hello"))
        until(lambda: any(isinstance(event, zyre.Whisper) for event in events))
        reports = [event.json() for event in events if isinstance(event, zyre.Whisper)]
        assert reports == [{"traffic": [{"group": "LAB", "peer": camera.uuid, "count": 1}]}]
        assert watcher.groups == joined
