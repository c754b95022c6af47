"""``zyre topics`` and its meter."""

import json

import pytest

import zyre
from tests.cli.command import Command, run, run_among
from tests.support.patience import PATIENCE
from zyre.cli.top.topics import Topic, TopicMeter
from zyre.services.interests import follow


def peer(name, *groups):
    return zyre.Peer(zyre.PeerId(name.encode().hex().upper().ljust(32, "0")), name, "", {}, frozenset(groups), "beacon")


def shout(sender, topic, *frames):
    return zyre.Shout(sender.uuid, sender.name, topic, frames)


def test_a_row_has_senders_subscribers_and_rates():
    meter, hob = TopicMeter(["*"], now=0), peer("hob")
    display, siren = peer("display", "climate/*", "zyre.clock"), peer("siren", "doors", "c*")
    for _ in range(10):
        meter.count(shout(hob, "climate/kitchen", b"21.5", b"C"), now=1)
    assert meter.table({display: ["climate/*"], siren: ["alarms/*"]}, now=2) == [
        Topic("alarms/*", [], ["siren"], 0, 0, 0),
        Topic("c*", [], ["siren"], 0, 0, 0),  # a joined group is a name, and gets nothing from climate/kitchen
        Topic("climate/kitchen", ["hob"], ["display"], 10, 5, 25),
        Topic("doors", [], ["siren"], 0, 0, 0),
    ]


def test_rates_fall_to_zero_and_a_sender_that_has_left_is_forgotten():
    meter, hob = TopicMeter(["*"], now=0), peer("hob")
    meter.count(shout(hob, "heat", b"1"), now=0)
    rates = [meter.table({}, now)[0].messages_per_second for now in range(1, 7)]
    assert rates == [1, 1 / 2, 1 / 3, 1 / 4, 1 / 5, 0]
    assert meter.table({hob: []}, now=100)[0].senders == ["hob"]
    assert meter.table({}, now=101) == []
    meter.count(shout(hob, "heat", b"1"), now=101)
    assert meter.table({}, now=102)[0].messages_per_second > 0


def test_endless_new_topics_are_only_counted():
    meter, sender = TopicMeter(["*"], now=0), peer("sender")
    for number in range(10_005):
        meter.count(shout(sender, f"topic{number}"), now=0)
    assert (len(meter.table({}, now=1)), meter.uncounted) == (10_000, 5)


@pytest.mark.slow
def test_a_sender_that_joins_nothing_is_seen_with_its_subscribers(make_node, place):
    sensor, display = make_node("sensor"), make_node("display")
    follow(display, "climate/*")
    with Command("topics", "climate/*", "--name", "topics", "--json", *place) as command:
        sensor.wait_for("topics", timeout=PATIENCE)
        command.wait_for("display")
        for _ in range(30):
            sensor.shout("other", "unseen")
            sensor.shout("climate/hall", "21.5")
        row = json.loads(command.wait_for('"messages": 30'))
    assert (row["topic"], row["senders"], row["subscribers"]) == ("climate/hall", ["sensor"], ["display"])
    assert row["bytes_per_second"] == pytest.approx(4 * row["messages_per_second"], abs=0.05)
    assert not any("other" in line for line in command.lines)


@pytest.mark.slow
def test_with_an_end_there_is_one_table_or_a_reason(make_node, place):
    assert run("topics", "--for", 0.1, *place) == (1, [], "zyre: no other node was found within 0.1 s\n")
    make_node("siren", "alarms")
    code, lines, _ = run_among(1, "topics", "--for", 0.3, *place)
    assert code == 0
    assert [line.split() for line in lines] == [
        ["TOPIC", "SENDERS", "SUBSCRIBERS", "MSG/S", "BYTES/S", "TOTAL"],
        ["alarms", "-", "siren", "0", "0", "0"],
    ]
