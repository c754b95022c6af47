"""A node on Windows and one on Linux, on two hosts of a LAN."""

import json
import subprocess
import sys

import pytest

import zyre
from tests.support.nodes import drain, expect, until
from tests.support.patience import PATIENCE
from tests.systems.talk import PROJECT, TOPICS, talking

pytestmark = [pytest.mark.full, pytest.mark.lan]

SECRET = "Grüße aus der Küche, 秘密の合言葉"
START = 3 * PATIENCE

#: Prints the system of the partner, and then the reason of its exit.
WATCHER = """
import sys, zyre
with zyre.Node("watcher", port=int(sys.argv[1])) as node:
    partner = next(event.peer for event in node if isinstance(event, zyre.Join) and event.group == "READY")
    print(node.request(partner, "about", timeout=float(sys.argv[2])).json()["platform"], flush=True)
    print(next(event.reason for event in node if isinstance(event, zyre.Exit)))
"""


@pytest.fixture
def interface(made):
    return made.join("lan")


@pytest.fixture
def start_partner(windows, port):
    def start(**options):
        options = json.dumps({"port": port, **options})
        return windows.start("-m", "tests.systems.talk_partner", r"C:\inbox", options, cwd=PROJECT)

    return start


def ready_partner(node):
    """Wait for the partner, exchange a message with it, and return its UUID."""
    peer = expect(node, zyre.Join, START, group="READY").peer
    node.whisper(peer, "hello")
    expect(node, zyre.Whisper, peer=peer, text="hello")
    return peer


@pytest.mark.parametrize("secret", [None, SECRET], ids=["open", "secret"])
def test_all_topics_work_in_both_directions(windows, interface, tmp_path, secret):
    with talking(windows.python, tmp_path, interface=None, secret=secret) as talk:
        assert talk.ask("about").json()["platform"] == "win32"
        assert talk.node.wait_for("partner").address.startswith(f"tcp://{windows.host.address}:")
        for topic in TOPICS:
            topic(talk)


def test_only_the_right_secret_meets_windows(start_partner, interface, port):
    with (
        zyre.Node("wrong", port=port, interface=interface, secret="quite another secret than that") as wrong,
        zyre.Node("open", port=port, interface=interface) as without,
        zyre.Node("right", port=port, interface=interface, secret=SECRET) as right,
    ):
        start_partner(secret=SECRET)
        peer = ready_partner(right)
        for stranger in (wrong, without):
            stranger.connect(right.peers[peer].address, peer=peer)
            until(lambda node=stranger: node.statistics().pending, "the attempt to connect")
            with pytest.raises(zyre.PeerTimeout):
                stranger.wait_for("partner", timeout=3)
            assert not [event for event in drain(stranger) if isinstance(event, zyre.Enter)]
        assert right.request(peer, "about", timeout=PATIENCE).json()["platform"] == "win32"


def test_linux_notices_a_killed_node_on_windows_and_meets_its_successor(start_partner, interface, port):
    with zyre.Node("here", port=port, interface=interface) as node:
        process = start_partner()
        first = ready_partner(node)
        process.kill()
        assert expect(node, zyre.Exit, peer=first).reason == "crashed"
        start_partner()
        assert ready_partner(node) != first


def test_windows_calls_a_node_on_linux_and_notices_when_it_is_killed(windows, linux, port, tmp_path):
    command = [*linux.prefix, sys.executable, "-m", "tests.systems.talk_partner", tmp_path, json.dumps({"port": port})]
    with subprocess.Popen(command, cwd=PROJECT, stdin=subprocess.PIPE) as partner:
        watcher = windows.start("-c", WATCHER, port, PATIENCE)
        assert watcher.stdout.readline() == "linux\n"
        partner.kill()
        assert watcher.communicate(timeout=PATIENCE) == ("crashed\n", "")
