"""Groups that their sender calls live."""

import asyncio

import pytest

import zyre
from tests.newest import test_simulated
from tests.newest.test_real_nodes import await_skipped, contents, film, frame
from tests.peers.harness import unused_port
from tests.support.nodes import expect, maker, until
from tests.support.patience import PATIENCE
from zyre.core.journal.checkpoint import freeze, thaw
from zyre.core.newest.flow import Flow
from zyre.errors import InvalidType
from zyre.identity import NOBODY, PeerId
from zyre.sim.replay import Replay

READERS = {"extended": None, "plain": ()}
each_reader = pytest.mark.parametrize("extensions", READERS.values(), ids=READERS)


def pair(lan, extensions=None, **options):
    camera, reader = lan.node("camera", **options), lan.node("reader", groups=["camera"], extensions=extensions)
    camera.group("camera", live=True)
    lan.settle()
    lan.run_for(1)
    return camera, reader


def numbers(reader):
    return [int.from_bytes(content[:4]) for content in contents(reader)]


@each_reader
@pytest.mark.parametrize("size", [8, 900_000, 2_000_000])
def test_a_stopped_reader_slows_nobody_and_gets_the_newest_frame(lan, extensions, size):
    quick = lan.node("quick", groups=["camera"], extensions=extensions)
    camera, reader = pair(lan, extensions)
    lan.stall(reader, 4.5)
    for number in range(40):
        assert camera.shout_nowait("camera", frame(number, size)) == 2
        lan.run_for(0.1)
        assert numbers(quick) == [number]
    lan.run_for(3)
    assert numbers(reader) == ([39] if extensions is None else [0, 39])
    assert camera.statistics().fates.expired == 38


def test_a_slow_program_gets_the_newest_frame_and_all_shouts_of_other_senders(lan):
    other = lan.node("other")
    camera, reader = pair(lan, config=zyre.NodeConfig(mode="reliable"))
    for number in range(3):
        camera.shout("camera", frame(number))
        other.shout("camera", frame(10 + number))
        reader.join("more", newest=bool(number % 2))
        lan.run_for(0.1)
    assert sorted(numbers(reader)) == [2, 10, 11, 12]


@each_reader
def test_other_messages_pass_the_held_frame(lan, extensions):
    camera, reader = pair(lan, extensions)
    reader.service("status")(lambda request: "fine")
    camera.shout_many("camera", map(frame, range(5)))
    camera.whisper(reader, frame(100))
    assert [reply.text for reply in camera.ask("camera", "status")] == ["fine"]
    lan.run_for(1)
    assert numbers(reader) == ([4, 100] if extensions is None else [0, 100, 4])


def test_other_messages_pass_the_pieces_of_a_frame_on_a_slow_link(lan):
    camera, reader = pair(lan)
    film(camera, 1)
    lan.run_for(1)
    contents(reader)
    camera._host.machine.outgoing.conflated["camera"][reader.uuid].rates = (1e6,)
    camera.shout("camera", frame(1, 500_000))
    camera.whisper(reader, frame(100))
    lan.run_for(1)
    assert contents(reader) == [frame(100), frame(1, 500_000)]


@pytest.mark.parametrize(("transfer", "latency", "window"), [(0.01, 0.001, 0), (1, 0.075, 100_000), (0.1, 0.2, 0)])
def test_the_window_for_pieces_follows_the_link(transfer, latency, window):
    flow = Flow(NOBODY, "camera", last=(bytes(1_000_000),), latency=latency, latencies=(latency,))
    flow.flights.append((1, 0.0))
    flow.acknowledge(1, transfer + latency)
    assert flow.window_for(1_000_000) == pytest.approx(window, abs=1)


@pytest.mark.parametrize("seed", range(10))
def test_frames_in_pieces_keep_their_order_and_the_last_one_arrives_despite_faults(monkeypatch, seed):
    monkeypatch.setattr(test_simulated, "pair", pair)
    monkeypatch.setattr(Flow, "window_for", lambda flow, size: 30_000 * (size > 30_000))
    test_simulated.run_with_faults(seed)


@each_reader
def test_the_full_rate_returns_after_a_broken_connection(lan, extensions):
    camera, reader = pair(lan, extensions)
    film(camera, 2)
    lan.reset(camera, reader)
    lan.run_for(5)
    skipped = camera.statistics().fates.expired
    for _ in range(20):
        film(camera, 1)
        lan.run_for(0.02)
    assert camera.statistics().fates.expired == skipped


@each_reader
@pytest.mark.parametrize("keep_last", [False, True])
def test_a_late_joiner_gets_the_last_shout_if_it_is_kept(lan, extensions, keep_last):
    camera = lan.node("camera")
    for number in range(2):
        camera.group("map", live=True, keep_last=keep_last).shout(frame(number, 5_000_000))
    lan.run_for(1)  # a reader that starts in the same instant counts as present
    reader = lan.node("reader", groups=["map"], extensions=extensions)
    for _ in range(2):
        lan.run_for(2)
        assert numbers(reader) == [1] * keep_last
        reader.leave("map")
        reader.join("map")


def test_a_late_joiner_of_a_large_cluster_gets_the_last_shout(lan):
    config = zyre.NodeConfig(limits=zyre.Limits(mesh=4))
    camera, *readers = (lan.node(f"n{number}", config=config) for number in range(20))
    camera.group("map", keep_last=True).shout(frame(7))
    lan.run_for(90)
    assert camera._host.machine.directory.listed
    for reader in readers:
        reader.join("map")
    readers += [lan.node(f"late{number}", config=config, groups=["map"]) for number in range(3)]
    lan.run_for(10)
    assert [numbers(reader) for reader in readers] == [[7]] * 22


def test_frames_for_the_guests_of_a_stopped_node_are_skipped(lan):
    camera, gateway = pair(lan)
    gateway.leave("camera")
    assert not gateway._host.driver.put_guest(PeerId.parse("AB" * 16), "page", {}, ["camera"], 1)
    lan.run_for(2)
    lan.stall(gateway, 1)
    film(camera, 50, 900_000)
    lan.run_for(4)
    fates = camera.statistics().fates
    assert (fates.expired, fates.refused, fates.in_flight) == (48, 0, 0)


def test_a_checkpoint_without_contents_has_the_live_group_but_not_its_shout(lan):
    camera, _ = pair(lan, ())
    camera.group("camera", keep_last=True)
    film(camera, 3)
    outgoing = thaw(freeze(camera._host.machine, contents=False)).outgoing
    assert (outgoing.live, outgoing.live_groups._last["camera"].content) == ({"camera"}, (bytes(8),))


def test_a_wrong_argument_is_explained(lan):
    with pytest.raises(InvalidType, match="live is 'no'"):
        lan.node("camera").group("camera", live="no")


@pytest.mark.lan
@each_reader
@pytest.mark.parametrize(("frames", "size"), [(3000, 8), (100, 900_000)])
def test_real_nodes_deliver_the_last_frame_of_a_flood(extensions, frames, size, tmp_path):
    with maker(interface="lo") as make:
        camera = make("camera", journal=tmp_path / "journal", journal_contents=False)
        reader = make("reader", groups=["camera"], extensions=extensions)
        camera.group("camera", live=True)
        expect(camera, zyre.Join)
        film(camera, frames, size)
        if extensions is None:
            await_skipped(reader, frames - 1)
        until(lambda: frames - 1 in numbers(reader))
    assert list(Replay(tmp_path / "journal"))


@pytest.mark.lan
def test_an_async_node_keeps_its_last_shout_in_a_secured_cluster():
    async def main(**options):
        async with zyre.AsyncNode("robot", **options) as robot:
            await robot.group("map", keep_last=True).shout(frame(1, 5_000_000))
            async with zyre.AsyncNode("laptop", groups=["map"], **options) as laptop:
                return await anext(laptop.stream().of(zyre.Shout).timeout(PATIENCE))

    event = asyncio.run(main(interface="lo", port=unused_port(), secret="four long words suffice for this test"))
    assert event.content == (frame(1, 5_000_000),)
