"""Patterns on real sockets: floods, certificates, journals, and a sender of the last release without them."""

import os
import subprocess
import sys

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support.nodes import PATIENCE, expect, in_threads, maker, until
from tests.support.releases import released
from zyre.services.interests import PATTERNS_HEADER, follow, receivers
from zyre.sim.replay import Replay

OLD_SENDER = """
import sys, zyre
with zyre.Node("old", port=int(sys.argv[1]), interface="lo", groups=["a/1"], journal=sys.argv[2]) as node:
    node.group("a/1").wait_for(1, timeout=60)
    node.shout("a/2", "unseen")
    node.shout("a/1", "seen")
"""


@pytest.fixture
def start():
    with maker(interface="lo") as start:
        yield start


@pytest.mark.parametrize("mode", ["best_effort", "reliable"])
def test_a_follower_gets_all_messages_of_new_senders(start, mode):
    display = start("display")
    follow(display, "a/*")

    def send(name):
        sender = start(name)
        for number in range(200):
            sender.shout(f"a/{name}", str(number), mode=mode)

    in_threads(*(lambda name=name: send(name) for name in "12345"))
    got = [expect(display, zyre.Shout) for _ in range(1000)]
    for name in "12345":
        assert [int(event.content[0]) for event in got if event.name == name] == list(range(200))


def test_a_request_within_a_flood_reaches_only_members(start):
    display, member, sensor = start("display"), start("member", groups=["a/1"]), start("sensor")
    member.service("name")(lambda request: "member")
    follow(display, "a/*")
    until(lambda: len(receivers(sensor, "a/1")) == 2)
    for _ in range(500):
        sensor.shout("a/1", b"x")
    assert [reply.name for reply in sensor.ask("a/1", "name")] == ["member"]
    sensor.shout("a/1", b"end")
    assert [expect(display, zyre.Shout).content for _ in range(501)] == [(b"x",)] * 500 + [(b"end",)]


def test_a_large_message_reaches_a_follower(start):
    display, sensor = start("display"), start("sensor")
    follow(display, "a/*")
    for _ in range(3):
        sensor.shout("a/1", bytes(3 << 20))
        assert expect(display, zyre.Shout).content[0] == bytes(3 << 20)


def test_a_pattern_gives_no_more_than_the_certificate(start, tmp_path):
    guest, host = zyre.new_certificate(name="guest", groups="lab-*"), zyre.new_certificate(name="host")
    zyre.save_certificate(guest.public, tmp_path / "guest")
    zyre.save_certificate(host.public, tmp_path / "host")
    sensor = start("sensor", certificate=host, access=tmp_path)
    display = start("display", certificate=guest, access=tmp_path)
    follow(display, "*")
    until(lambda: receivers(sensor, "lab-1"))
    assert [sensor.shout("secret", "x", mode=mode) for mode in ("best_effort", "reliable")] == [0, 0]
    sensor.shout("lab-1", "x")
    assert expect(display, zyre.Shout).group == "lab-1"


@pytest.mark.parametrize("text", ["*a" * 17, "[\x01-\uffff]*", "a* " * 65, "*" + "a" * 300, "*" + "a" * 60_000])
def test_a_sender_ignores_expensive_patterns(start, caplog, text):
    sensor = start("sensor")
    start("greedy", headers={PATTERNS_HEADER: text})
    until(lambda: "X-PATTERNS of 'greedy'" in caplog.text)
    assert sensor.shout("a" * 200, "x") == 0


def test_journals_with_patterns_replay(start, tmp_path):
    display, sensor = (start(name, journal=tmp_path / name) for name in ("display", "sensor"))
    follow(display, "a/*")
    sensor.shout("a/1", "x")
    expect(display, zyre.Shout)
    for node in (sensor, display):
        node.stop()
        assert list(Replay(tmp_path / node.name))


@pytest.mark.slow
def test_a_follower_joins_the_visible_groups_for_version_1_0(start, tmp_path):
    port, journal = unused_port(), tmp_path / "journal"
    display = start("display", port=port)
    follow(display, "a/*")
    environment = os.environ | {"PYTHONPATH": str(released("480f5721") / "src")}
    command = [sys.executable, "-c", OLD_SENDER, str(port), journal]
    subprocess.run(command, env=environment, check=True, timeout=3 * PATIENCE)
    assert expect(display, zyre.Shout).content == (b"seen",)
    assert list(Replay(journal))  # the replay must not match patterns either
