"""Readers that want only the newest message, in virtual time."""

import random

import pytest

import zyre
from tests.newest.test_real_nodes import contents, film, frame
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.core.newest import wire as newest
from zyre.core.newest.flow import Flow
from zyre.core.newest.subscription import NewestSubscription, format_subscriptions, read_subscriptions
from zyre.errors import InvalidType, UsageError
from zyre.identity import NOBODY
from zyre.requests.wire import MAGIC
from zyre.sim import Conditions, Fixed
from zyre.testing import Lan, simulated
from zyre.wire import zre

PERIOD = 1 / 30


def pair(lan, **options):
    camera, reader = lan.node("camera", **options), lan.node("reader", start=False, **options)
    reader.group("camera").join(newest=True)
    reader.start()
    lan.settle()
    lan.run_for(1)
    return camera, reader


def test_other_senders_groups_and_modes_lose_nothing(lan):
    second = lan.node("second")
    camera, reader = pair(lan, groups=["chat"], store=True)
    for number in range(3):
        camera.shout("chat", f"chat {number}")
        camera.whisper(reader, f"whisper {number}")
        camera.shout("camera", MAGIC + b"%d" % number)
        for mode in ("reliable", "durable"):
            camera.shout("camera", f"{mode} {number}", mode=mode)
    film(camera, 10)
    film(second, 5)
    lan.run_for(3)
    kinds = (b"chat ", b"whisper ", MAGIC, b"reliable ", b"durable ")
    kept = [kind + b"%d" % number for kind in kinds for number in range(3)]
    assert sorted(contents(reader)) == sorted([*kept, frame(9), frame(4)])
    assert reader.statistics().skipped == {"camera": 13}
    assert second.fates(reader) == second.statistics().fates == zyre.Fates(offered=5, delivered=2, expired=3)


@pytest.mark.parametrize(
    ("change", "frames"),
    [
        (lambda node: None, 1),
        (lambda node: node.leave("camera"), 5),
        (lambda node: node.join("camera", newest=False), 5),
        (lambda node: (node.leave("camera"), node.join("camera", newest=True)), 1),
    ],
)
def test_the_wish_lasts_until_it_is_ended(lan, change, frames):
    camera, reader = pair(lan)
    film(camera, 3)
    change(reader)
    reader.join("camera")
    lan.run_for(1)
    contents(reader)
    film(camera, 5)
    lan.run_for(1)
    assert contents(reader) == [frame(number) for number in range(5 - frames, 5)]


def test_latency_alone_makes_a_sender_skip_only_until_it_knows_the_link(lan):
    lan.weather(Conditions(latency=Fixed(0.1)))
    camera, _ = pair(lan)
    skipped = []
    for number in range(400):
        camera.shout("camera", frame(number))
        lan.run_for(PERIOD)
        skipped.append(camera.statistics().fates.expired)
    assert 0 < skipped[-100] == skipped[-1]


def test_a_reader_that_was_stopped_waits_for_the_newest_frame(lan):
    camera, reader = pair(lan)
    seen = []
    lan.spawn(lambda: seen.extend(event.content[0] for event in reader.stream().of(zyre.Shout)))
    for number in range(20):
        if number == 10:
            lan.stall(reader, 1)
        camera.shout("camera", frame(number))
        lan.run_for(PERIOD)
    lan.run_for(2)
    assert seen[-2:] == [frame(9), frame(19)]


@pytest.mark.parametrize(("transfer", "start"), [(0.1, 10.25), (0.75, 10.75)])
def test_a_slow_link_waits_for_a_fresh_frame_but_not_forever(transfer, start):
    flow = Flow(NOBODY, "camera", held=(b"",), held_at=10.0, period=0.5, transfers=(transfer,))
    assert flow.starts_at(10.25) == start
    flow.set_held_time(10.5)
    assert flow.starts_at(10.5) == 10.5


@pytest.mark.parametrize("carrier", ["HELLO", "JOIN"])
def test_a_sender_knows_the_wish_as_early_as_the_membership(lan, carrier):
    lan.weather(Conditions(latency=Fixed(0.05), broadcasts=False))
    camera, reader = lan.node("camera"), lan.node("reader")
    reader.join("camera" if carrier == "HELLO" else "other", newest=True)
    reader.connect(camera.endpoint)
    reader.join("camera", newest=True)
    camera.group("camera").wait_for(1)
    film(camera, 5)
    assert camera.statistics().fates.expired == 3
    lan.run_for(1)
    assert (contents(reader), reader.statistics().skipped) == ([frame(4)], {"camera": 4})


def test_a_wish_that_ends_during_the_greeting_skips_nothing(lan):
    lan.weather(Conditions(broadcasts=False))
    camera, reader = lan.node("camera"), lan.node("reader")
    reader.join("camera", newest=True)
    reader.connect(camera.endpoint)
    reader.join("camera", newest=False)
    lan.run_for(1)
    film(camera, 5)
    lan.run_for(1)
    assert len(contents(reader)) == 5


def test_a_hello_has_only_whole_wishes():
    wishes = [NewestSubscription(whispers=False, group="a,b;ü%"), NewestSubscription(shouts=False, name="camera")]
    text = format_subscriptions(wishes, 100)
    assert read_subscriptions(f"junk;{text}s,,,cut") == wishes
    assert read_subscriptions(format_subscriptions(wishes, len(text) - 1)) == wishes[:1]


def test_large_frames_of_two_groups_take_turns(lan):
    camera, reader = pair(lan)
    reader.join("right", newest=True)
    lan.run_for(1)
    flows = [camera._host.machine.outgoing.conflated[group][reader.uuid] for group in ("camera", "right")]
    on_their_way = []
    for number in range(10):
        for flow in flows:
            camera.shout(flow.group, frame(number, 20_000))
        on_their_way.append(sum(len(flow.flights) for flow in flows))
        lan.run_for(PERIOD)
    assert set(on_their_way[1:]) == {1}
    assert (contents(reader), camera.statistics().fates.expired) == ([frame(9, 20_000)] * 2, 0)


def test_the_first_group_does_not_take_each_turn(lan):
    camera, reader = pair(lan)
    reader.join("right", newest=True)
    lan.run_for(1)
    flows = [camera._host.machine.outgoing.conflated[group][reader.uuid] for group in ("camera", "right")]
    turns = []
    for number in range(30):
        if number >= 10:
            lan.stall(reader, 0.75 * PERIOD)  # like the transfer on a slow link
        for flow in flows:
            flow.transfers = (0.75 * PERIOD,)
            camera.shout(flow.group, frame(number, 20_000))
        turns += [flow.group for flow in flows if flow.flights]
        lan.run_for(PERIOD)
    assert turns[-10:].count("right") == 5


def run_with_faults(seed):
    chance = random.Random(seed)
    with simulated(seed=seed) as lan:
        camera, reader = pair(lan)
        faults = [
            lambda: lan.reset(camera, reader),
            lambda: lan.stall(reader, chance.random()),
            lambda: lan.unplug(reader, chance.random()),
            *[lambda: None] * 6,
        ]
        seen = []
        lan.spawn(lambda: seen.extend(event.content[0][:4] for event in reader.stream().of(zyre.Shout)))
        frames = chance.choice([1, 2, 20])
        for number in range(frames):
            assert camera.shout("camera", frame(number, chance.choice([8, 8, 70_000, 1_200_000])))
            chance.choice(faults)()
            lan.run_for(chance.choice([0.0005, PERIOD, 0.3]))
        lan.run_for(20)
        assert seen == sorted(set(seen))
        assert seen[-1] == frame(frames - 1, 4)
        fates = camera.statistics().fates
        assert (fates.balanced, fates.in_flight) == (True, 0)


@pytest.mark.parametrize("seed", range(20))
def test_frames_keep_their_order_and_the_last_one_arrives_despite_faults(seed):
    run_with_faults(seed)


def test_a_lost_last_frame_is_sent_again(lan):
    camera, reader = pair(lan)
    film(camera, 1)
    lan.reset(camera, reader)
    lan.run_for(5)
    assert next(reader.stream().of(zyre.Shout).timeout(1)).content == (frame(0),)


def test_a_held_frame_gets_a_fate_when_its_reader_dies(lan):
    camera, reader = pair(lan)
    film(camera, 5)
    lan.kill(reader)
    lan.run_for(20)
    assert camera.statistics().fates == zyre.Fates(offered=5, expired=3, refused=1, unknown=1)


def test_no_frame_overtakes_the_exit_of_its_sender(lan):
    camera, reader = pair(lan)
    film(camera, 3)
    camera.stop()
    lan.run_for(1)
    camera = lan.restart(camera, same_identity=True)
    lan.run_for(3)
    film(camera, 5)
    lan.run_for(1)
    assert contents(reader) == [frame(2), frame(4)]


def test_in_a_large_cluster_each_reader_gets_the_last_frame(lan):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=4))
    camera, *readers = (lan.node(f"n{number}", config=config) for number in range(24))
    for reader in readers:
        reader.join("camera", newest=True)
    lan.run_for(90)
    film(camera, 5)
    camera.shout_many("camera", [frame(5), frame(6)])
    lan.run_for(10)
    assert camera.statistics().fates.expired
    assert camera._host.machine.counters.ledger.relayed
    for reader in readers:
        assert (contents(reader), reader.statistics().skipped) == ([frame(6)], {"camera": 6})


@pytest.mark.parametrize(("has_contents", "held"), [(True, frame(2)), (False, bytes(8))])
def test_a_checkpoint_has_the_held_frame(lan, has_contents, held):
    nodes = pair(lan)
    film(nodes[0], 3)
    camera, reader = (thaw(freeze(n._host.machine, contents=has_contents)) for n in nodes)
    assert camera.outgoing.conflated["camera"][reader.identity].held == (held,)


def test_malformed_messages_are_counted():
    lan = Lan(checkers=())  # they decode the messages, too
    camera, reader = pair(lan)
    machine = camera._host.machine
    for message_id in (zre.WHISPER, *newest.MESSAGE_NAMES):
        for fields in (b"\x09", b"\xff" * 256 + bytes(32)):
            machine._delivery.send(machine.directory.by_id[reader.uuid], message_id, fields)
    film(camera, 2)
    lan.run_for(0.1)
    assert reader.statistics().violations == {"frame_malformed": 5}  # elsewhere, a wrong text is only replaced
    assert contents(reader)[-1] == frame(1)
    lan.close()


def test_mistakes_are_explained(lan):
    node = lan.node("reader")
    with pytest.raises(InvalidType, match="True or False"):
        node.join("camera", newest=3)
    with pytest.raises(UsageError, match="must follow"):
        node.stream().filter(bool).newest()
    with pytest.raises(UsageError, match="has none"):
        node.stream().of(zyre.Enter).newest()
    assert not node.groups
