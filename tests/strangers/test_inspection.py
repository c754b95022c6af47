"""Log lines, counters and recent history are only for paired computers. Commands name the nodes that they leave out."""

import logging

import pytest

import zyre
import zyre.logs
from tests.cli.command import Command, run_among
from tests.support.computers import meet, overhear
from tests.support.nodes import until
from zyre.metrics.collector import collect as collect_metrics
from zyre.recording import collect

SECRET, NAME = "plum-4711", "diary-of-ada"
ADVICE = "'server' is here but not paired; run `zyre pair` on both"
#: The commands that need a paired node, with the options that end them soon.
COMMANDS = {
    "state": ("state", NAME, "--timeout", 1),
    "state delete": ("state", NAME, "delete", "code", "--timeout", 1),
    "log": ("log", NAME, "--timeout", 1),
    "log append": ("log", NAME, "forged", "--timeout", 1),
    "clock": ("clock", "--wait", 1),
    "collect": ("collect", "--next", 0, "--timeout", 1),
    "logs": ("logs", "--no-follow"),
    "logs follow": ("logs", "--level", "debug", "--for", 2),
    "top": ("top", "--once"),
}


@pytest.fixture
def logger():
    logger = logging.getLogger("shop")
    logger.setLevel(logging.WARNING)
    yield logger
    logger.handlers.clear()
    logger.setLevel(logging.NOTSET)


@pytest.fixture
def server(own, logger):
    """A node of the user that has something for each command."""
    node = own("server")
    node.state(NAME)["code"] = SECRET
    node.eventlog(NAME).append(SECRET)
    logger.addHandler(zyre.logs.Handler(node))
    logger.warning(SECRET)
    return node


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "options"),
    [*((command, ()) for command in COMMANDS), *((command, ("--open",)) for command in ("state", "logs", "top"))],
)
def test_a_command_of_a_stranger_gets_nothing_and_teaches(
    server, computer, port, monkeypatch, tmp_path, command, options
):
    monkeypatch.chdir(tmp_path)
    with computer().logged_in():
        code, lines, error = run_among(1, *COMMANDS[command], *options, "--interface", "lo", "--port", port)
    assert code == 1
    assert ADVICE in " ".join(error.split())
    assert not any(SECRET in text or NAME in text for text in lines)
    assert not list(tmp_path.iterdir())
    assert dict(server.state(NAME)) == {"code": SECRET}
    assert [record.text for record in server.eventlog(NAME).read("beginning").at_hand()] == [SECRET]


@pytest.mark.slow
def test_a_friend_uses_the_commands_for_its_names(server, home, computer, port):
    home.pair(friend := computer(), [NAME])
    with friend.logged_in():
        for command, is_served in {"state": True, "log": True, "logs": False}.items():
            words = COMMANDS[command][:2]
            code, lines, _ = run_among(1, *words, "--interface", "lo", "--port", port)
            assert (code == 0) == (SECRET in "".join(lines)) == is_served


@pytest.mark.slow
def test_a_recorder_does_not_reveal_the_name_of_a_state(server, stranger, port, tmp_path):
    eve = stranger("eve")
    with Command("record", tmp_path / "all.jsonl", "--name", "recorder", "--interface", "lo", "--port", port):
        until(lambda: any(peer.name == "recorder" for peer in server.peers_in(NAME)))
        server.join("PUBLIC")
        until(lambda: eve.peers_in("PUBLIC") and len(eve.peers) == 2)
        assert not eve.peers_in(NAME)


@pytest.mark.parametrize("is_open", [False, True])
def test_a_stranger_reads_log_lines_and_lowers_levels_only_at_an_open_node(lan, logger, is_open):
    ada, eve = lan.node("ada", open=is_open), lan.node("eve", paired=False, open=True)
    ada.state("for all", open=True)
    heard = overhear(lan, eve)
    logger.addHandler(zyre.logs.Handler(ada))
    logger.warning(SECRET)
    with zyre.logs.watch(eve, level="debug", logger="shop"):
        lan.run_for(3)
        assert logger.isEnabledFor(logging.DEBUG) == (SECRET.encode() in heard) == is_open
    lan.run_for(1)


def test_a_viewer_does_not_ask_an_open_stranger(lan, logger):
    ada, eve = lan.node("ada"), lan.node("eve", paired=False, open=True)
    logger.addHandler(zyre.logs.Handler(eve))
    with zyre.logs.watch(ada) as view:
        lan.run_for(3)
        assert (view.asked, view.answered) == (0, 0)


def test_the_removal_of_a_computer_ends_its_view_of_the_log(server, home, computer, logger):
    home.pair(laptop := computer())
    with zyre.logs.watch(laptop.node("viewer"), level="debug", logger="shop"):
        until(lambda: logger.isEnabledFor(logging.DEBUG))
        home.pairings.change(lambda stored: stored.without(laptop.pairings.keys.public))
        until(lambda: not logger.isEnabledFor(logging.DEBUG))


@pytest.mark.slow
def test_a_node_does_not_answer_a_stranger_that_asks_for_its_history(server, stranger, monkeypatch, tmp_path):
    monkeypatch.setattr("zyre.flight.service.is_unpaired", lambda host, peer: False)  # so that it does ask
    meet(server, eve := stranger("eve", open=True))
    result = collect(eve, tmp_path / "all.jsonl", following=0, timeout=1, include_self=False)
    assert [(one.name, one.error) for one in result.missing] == [("server", None)]
    assert NAME not in result.path.read_text()


def test_prometheus_is_not_sent_to_a_stranger(lan):
    ada = lan.node("ada")
    lan.node("desk", headers={"X-METRICS": "80"})
    lan.node("eve", paired=False, headers={"X-METRICS": "80"})
    lan.settle()
    assert [name for _, name in collect_metrics([ada]).targets] == ["desk"]
