"""What the clients for MicroPython, Java and C must all do, with a real ``zyre devices``."""

import json
import math
import threading

import pytest

import zyre
from tests.devices.boards import start_host
from tests.support.nodes import expect, until
from tests.support.patience import PATIENCE

pytestmark = [pytest.mark.slow, pytest.mark.lan]

AWKWARD = 'a "quote", \\, \n\t\x01\x7f, é, € and 😀'
VALUES = [None, True, -7, 2.5, "", AWKWARD, [1, [2, {}]], {'k"': {"sizes": [1], "type": "}"}}]


def to_json(value):
    return json.dumps(value, ensure_ascii=False)


@pytest.fixture
def host_process(running, laptop, port, puppet):
    """Starts ``zyre devices``, which is open because the C client has no TLS for a key. This fixture depends on
    ``puppet``, so that a missing compiler skips the test first."""

    def start(name="hall", *options):
        process = running(start_host("--open", "--name", name, "--port", port, "--interface", "lo", *options))
        laptop.wait_for(name, timeout=PATIENCE)
        return process

    return start


@pytest.fixture
def hall(host_process):
    return host_process()


@pytest.fixture
def bulb(hall, puppet, laptop):
    started = puppet()
    started.wait(lambda: started.events("ready"))
    laptop.wait_for("bulb", timeout=PATIENCE)
    return started


def at_bulb(laptop, function):
    return laptop.remote(function, peer="bulb", timeout=PATIENCE)


def wait_for_function(bulb, name):
    """Wait until the host has heard that the laptop offers a function without arguments."""

    def is_offered():
        bulb.send("call", "-", name, "[]")
        return bulb.answer()[0] == "ok"

    until(is_offered)


def test_each_number_is_read_right(bulb, laptop):
    numbers = [5.5e-17, 0.00001, 1e16, 1.8e18, 2**53 + 1, -(2**63), 2**70]
    assert at_bulb(laptop, "echo")(*numbers) == numbers
    assert at_bulb(laptop, "add")(2**53, 1) == 2**53 + 1


def test_a_stub_sends_its_defaults_in_one_list(bulb, laptop):
    def echo(first: int, second: int = 2) -> list[int]: ...

    assert at_bulb(laptop, echo)(1) == [1, 2]


def test_the_binary_format_is_never_taken_for_json(bulb, laptop, client):
    with pytest.raises(zyre.ServiceError):
        at_bulb(laptop, "echo")(math.nan)
    laptop.function(lambda: math.nan, name="nothing")
    laptop.function(lambda: 1, name="one")
    wait_for_function(bulb, "one")
    bulb.refuse("call", "laptop", "nothing", "[]")
    laptop.publish("climate", math.nan, retain=True)
    bulb.do("subscribe", "climate")
    if client != "micropython":  # there, ``message.json()`` raises in the program
        bulb.expect_problem("NaN, bytes or arrays")
    laptop.publish("climate", 22, retain=True)
    bulb.wait(bulb.messages)
    assert bulb.messages() == [("climate", "laptop", 22)]


def test_a_late_subscription_gets_the_retained_value(bulb, laptop):
    laptop.publish("climate", 21, retain=True)
    bulb.do("subscribe", "climate")
    bulb.wait(bulb.messages)
    laptop.publish("climate", 22, retain=True)
    bulb.wait(lambda: len(bulb.messages()) > 1)
    assert bulb.messages() == [("climate", "laptop", 21), ("climate", "laptop", 22)]


def test_topics_in_both_directions(bulb, laptop):
    topic = 'to "é" 😀'
    bulb.do("subscribe", topic)
    expect(laptop, zyre.Join, name="bulb", group=topic)
    laptop.publish("HOME", "not subscribed")
    for value in VALUES:
        laptop.publish(topic, value)
    bulb.wait(lambda: len(bulb.messages()) == len(VALUES))
    assert bulb.messages() == [(topic, "laptop", value) for value in VALUES]

    heard = laptop.subscribe("HOME")
    for value in VALUES:
        bulb.do("publish", "HOME", to_json(value))
    bulb.do("say", "HOME", AWKWARD.encode().hex())
    assert [heard.get(PATIENCE).value for _ in range(len(VALUES) + 1)] == [*VALUES, AWKWARD]

    laptop.publish(topic, "x" * 70_000)
    bulb.expect_problem("too long")
    bulb.do("publish", "HOME", '"last words"')
    bulb.do("close")
    assert bulb.process.wait(PATIENCE) == 0
    assert heard.get(PATIENCE).value == "last words"
    until(lambda: not laptop.peers.named("bulb"))


def test_the_own_group_is_also_a_topic(host, puppet, laptop):
    bulb = puppet()
    bulb.do("subscribe", "HOME")
    expect(laptop, zyre.Join, name="bulb", group="HOME")
    laptop.publish("HOME", 1)
    bulb.wait(lambda: bulb.messages() == [("HOME", "laptop", 1)])


def test_functions_in_both_directions(bulb, laptop):
    assert at_bulb(laptop, "add")(2, 3) == 5
    assert at_bulb(laptop, "echo")(*VALUES) == VALUES
    with pytest.raises(zyre.ServiceError, match='no "luck"'):
        at_bulb(laptop, "fail")()
    with pytest.raises(zyre.NoSuchService, match=r"check the name.*in Python"):
        at_bulb(laptop, "unknown")()
    with pytest.raises(zyre.ServiceError, match="too long"):
        at_bulb(laptop, "echo")("x" * 70_000)

    @laptop.function
    def collect(*values):
        return values

    @laptop.function
    def huge():
        return "x" * 70_000

    @laptop.function
    def halve(number: int = 0) -> float:
        return number / 2

    wait_for_function(bulb, "halve")
    assert bulb.do("call", "-", "collect", to_json(VALUES)) == VALUES
    assert bulb.do("call", "laptop", "halve", "[5]") == 2.5
    assert "number" in bulb.refuse("call", "-", "halve", '["five"]')
    assert "too long" in bulb.refuse("call", "-", "huge", "[]")
    assert "no node offers" in bulb.refuse("call", "-", "unknown", "[]")
    assert "no peer called" in bulb.refuse("call", "nobody", "halve", "[]")


def test_state_is_read_written_and_followed(hall, puppet, laptop):
    home = laptop.state("HOME")
    home["light"] = True
    bulb = puppet()
    bulb.wait(lambda: bulb.changes("light") == [True])
    assert (bulb.do("get", "light"), bulb.do("get", "level")) == (True, None)
    bulb.do("set", "level", to_json({"name": AWKWARD}))
    until(lambda: home.get("level") == {"name": AWKWARD})
    home["light"] = False
    bulb.wait(lambda: bulb.changes("light") == [True, False])
    home["light"] = "x" * 20_000
    bulb.expect_problem("left out")
    del home["light"]
    bulb.wait(lambda: bulb.changes("light") == [True, False, None])
    bulb.do("delete", "level")
    until(lambda: "level" not in home)
    assert bulb.do("get", "level") is None
    home.close()  # it waits for the host to have its writes, which takes seconds once the host is killed


def test_it_moves_to_a_second_host_and_repeats_no_call(bulb, hall, host_process, laptop, running):
    runs, may_end = [], threading.Event()

    @laptop.function
    def slow():
        runs.append(None)
        may_end.wait(2 * PATIENCE)

    laptop.function(name="quick")(lambda: 1)
    wait_for_function(bulb, "quick")
    bulb.do("subscribe", "news")
    assert at_bulb(laptop, "count")() == 1
    host_process("attic")
    attic = expect(laptop, zyre.Join, name="attic", group="HOME").peer
    bulb.send("call", "-", "slow", "[]")
    until(lambda: runs)
    hall.process.kill()
    assert bulb.answer()[0] == "error"
    may_end.set()
    bulb.do("set", "level", "3")
    until(lambda: [peer.via for peer in laptop.peers.named("bulb")] == [attic])
    until(lambda: laptop.state("HOME").get("level") == 3)
    assert at_bulb(laptop, "count")() == 2
    laptop.publish("news", "moved")
    bulb.wait(lambda: bulb.messages() == [("news", "laptop", "moved")])
    bulb.expect_problem("may be lost")
    assert len(runs) == 1


def test_it_queues_until_one_of_the_given_hosts_runs(puppet, new_host, laptop):
    heard = laptop.subscribe("HOME")
    bulb = puppet("bulb", "127.0.0.1:1,127.0.0.1:5667")
    for number in range(3):
        bulb.do("publish", "HOME", str(number))
    bulb.expect_problem("")
    new_host()  # it listens only when it knows the laptop; a process would do so after a fixed time
    assert [heard.get(PATIENCE).value for _ in range(3)] == [0, 1, 2]
