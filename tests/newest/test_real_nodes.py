"""Readers that want only the newest message, with real sockets."""

import os
import select
import signal
import subprocess
import sys

import pytest

import zyre
from tests.peers.harness import unused_port
from tests.support import loops
from tests.support.nodes import drain, expect, maker, meeting, until
from tests.support.patience import PATIENCE
from zyre import Exit, Shout, Whisper
from zyre.sim.replay import Replay

pytestmark = pytest.mark.lan

SENDERS = {"extended": None, "plain": ()}


def watch(reader, *cameras):
    reader.join("camera", newest=True)
    for camera in cameras:
        expect(camera, zyre.Join, peer=reader.uuid)


def film(camera, frames, size=8):
    for number in range(frames):
        assert camera.shout("camera", frame(number, size))


def frame(number, size=8):
    return number.to_bytes(4) * (size // 4)


def await_skipped(reader, frames, group="camera"):
    until(lambda: reader.statistics().skipped == {group: frames}, f"{frames} skipped frames")


def contents(reader):
    events = drain(reader)
    assert not any(isinstance(event, zyre.Gap) for event in events)
    return [event.content[0] for event in events if isinstance(event, (Shout, Whisper))]


@pytest.mark.parametrize("extensions", SENDERS.values(), ids=SENDERS)
@pytest.mark.parametrize(("frames", "size"), [(3000, 8), (30, 100_000), (6, 2_000_000)])
def test_one_reader_gets_the_last_frame_and_another_gets_all(extensions, frames, size):
    with maker(interface="lo") as make:
        camera, reader, other = make("camera", extensions=extensions), make("reader"), make("all", groups=["camera"])
        expect(camera, zyre.Join)
        watch(reader, camera)
        film(camera, frames, size)
        await_skipped(reader, frames - 1)
        assert contents(reader) == [frame(frames - 1, size)]
        assert all(expect(other, Shout).content == (frame(number, size),) for number in range(frames))
        fates = camera.statistics().fates
        assert (fates.offered, fates.balanced) == (2 * frames, True)


def test_a_secured_sender_that_stops_at_once_delivers_its_last_frame():
    with meeting("camera", "reader", secret="four long words suffice for this test") as (camera, reader):
        watch(reader, camera)
        film(camera, 5, 2_000_000)
        camera.stop(PATIENCE)
        until(lambda: not reader.peers)
        last, gone = drain(reader)
        assert last.content == (frame(4, 2_000_000),)
        assert isinstance(gone, Exit)


@pytest.mark.parametrize("when_full", ["drop_oldest", "drop_newest"])
def test_a_full_queue_keeps_the_newest_frame(when_full):
    config = zyre.NodeConfig(when_full=when_full, limits=zyre.Limits(mailbox_messages=100))
    with meeting("camera", "reader", config=config) as (camera, reader):
        watch(reader, camera)
        film(camera, 1)
        camera.whisper_many(reader, ["noise"] * 1000)
        film(camera, 5)
        await_skipped(reader, 5)
        assert reader.statistics().dropped["mailbox_full"]
        assert frame(4) in [event.content[0] for event in drain(reader) if isinstance(event, zyre.Shout)]


def test_a_stream_skips_unread_whispers_and_ends_its_wish_when_it_is_dropped():
    with meeting("camera", "reader") as (camera, reader):
        camera.whisper_many(reader, ["a", "b", "c"])
        until(lambda: reader.statistics().unread == 3)
        paced = camera._host.machine.outgoing.conflated
        frames = reader.stream().of(Whisper).about(camera).newest().timeout(PATIENCE)
        assert next(frames).text == "c"
        until(lambda: paced)
        for number in range(500):
            camera.whisper(reader, frame(number))
        await_skipped(reader, 501, "")
        assert next(frames).content == (frame(499),)
        del frames
        until(lambda: not paced)
        camera.whisper_many(reader, ["d", "e"])
        assert [expect(reader, Whisper).text for _ in range(2)] == ["d", "e"]


def test_handlers_and_the_descriptor_see_only_the_newest_frame():
    with meeting("camera", "reader") as (camera, reader):
        seen = []
        reader.on(Shout)(seen.append)
        watch(reader, camera)
        film(camera, 10)
        await_skipped(reader, 9)
        assert select.select([reader], [], [], PATIENCE)[0]
        assert contents(reader) == [event.content[0] for event in seen] == [frame(9)]
        assert not select.select([reader], [], [], 0)[0]


@pytest.mark.parametrize("loop", loops.LOOPS)
def test_tasks_get_the_newest_frame(loop):
    async def job():
        async with loops.meeting() as (camera, reader):
            watch(reader, camera)
            film(camera, 10)
            await_skipped(reader, 9)
            assert (await anext(aiter(reader))).content == (frame(9),)
            film(camera, 1)
            assert (await anext(reader.stream().newest())).content == (frame(0),)

    loop.run(job)


@pytest.mark.parametrize("has_contents", [True, False])
def test_the_journals_of_both_sides_can_be_replayed(tmp_path, has_contents):
    with maker(interface="lo", journal_contents=has_contents) as make:
        camera, reader = (make(name, journal=tmp_path / name) for name in ("camera", "reader"))
        watch(reader, camera)
        film(camera, 200)
        await_skipped(reader, 199)
    for node in (camera, reader):
        replay = Replay(tmp_path / node.name)
        assert list(replay)
        assert replay._driver.machine.counters.ledger.fates([]).expired == node.statistics().fates.expired
        assert replay._driver.machine.counters.sent == node.statistics().messages_sent


READER = """
import sys, zyre
with zyre.Node("reader", port=int(sys.argv[1]), interface="lo") as node:
    node.wait_for("camera")
    node.join("camera", newest=True)
    for event in node.stream().of(zyre.Shout).until(600):
        node.whisper(event, event.content[0][:4])
"""


@pytest.mark.not_on_windows("has no SIGSTOP")
def test_nothing_piles_up_for_a_stopped_process():
    port = unused_port()
    with meeting("camera", port=port) as camera, subprocess.Popen([sys.executable, "-c", READER, str(port)]) as child:
        try:
            expect(camera, zyre.Join)
            child.send_signal(signal.SIGSTOP)
            os.waitpid(child.pid, os.WUNTRACED)
            for number in range(100):
                camera.shout_nowait("camera", frame(number, 1_000_000))
            assert camera.fates("reader") == zyre.Fates(offered=100, expired=98, in_flight=2)
            child.send_signal(signal.SIGCONT)
            expect(camera, Whisper, content=(frame(99, 4),))
        finally:
            child.kill()
