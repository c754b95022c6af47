"""Patterns on real sockets: floods, certificates and journals."""

import pytest

import zyre
from tests.support.nodes import expect, in_threads, maker, until
from zyre.services.interests import PATTERNS_HEADER, follow, receivers
from zyre.sim.replay import Replay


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


@pytest.mark.parametrize("text", ["*a" * 17, "[\x01-\uffff]*", "a* " * 20_001, "*" + "a" * 300, "*" + "a" * 60_000])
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
