"""Messages of peers, damaged in all ways: they are counted, and change nothing else."""

import random

import pytest

from tests.jobs.world import GROUP, World
from zyre.errors import DecodeError
from zyre.jobs import wire
from zyre.jobs.wire import pack_content, unpack_content
from zyre.wire.fields import Cursor


def recorded():
    """All messages of a short history, as receiver and frames."""
    messages = []
    world = World(3, failures=0.3)
    world.on_message = lambda sender, receiver, frames: messages.append(frames)
    for name in world.names:
        world.start(name)
    world.put_jobs("issuer 0", 20)
    world.run_for(10.0)
    member = world.programs["worker 0"]
    _, answers = member.section.survey.list(None, 100)
    world.run_for(1.0)
    assert not answers.missing
    assert len(answers.rows) == 20
    messages.append(wire.encode_stuck(GROUP, [wire.StuckJob(b"queue", 1, "fetch (crawl.py, line 3)")]))
    return world, messages


def test_damaged_messages_change_nothing():
    world, messages = recorded()
    kinds = {wire.open_message(frames[0])[0] for frames in messages}
    assert kinds >= wire.TO_ISSUER - {wire.PROGRESS} | wire.TO_WORKER - {wire.CANCEL} | {wire.LIST, wire.LISTED}
    pick = random.Random(1)
    issuer = world.programs["issuer 1"]
    stranger = world.programs["worker 1"].member.peer
    for _ in range(5000):
        frames = list(pick.choice(messages))
        place = pick.randrange(len(frames))
        frame = bytearray(frames[place])
        match pick.randrange(4):
            case 0:
                del frame[pick.randrange(len(frame) + 1) :]
            case 1 if frame:
                frame[pick.randrange(len(frame))] = pick.randrange(256)
            case 2:
                frame += pick.randbytes(pick.choice((1, 8, 100)))
            case _:
                frames.append(b"more")
        frames[place] = bytes(frame)
        issuer.machine.receive(stranger, tuple(frames), world.now)
        issuer.machine.before_sending(world.now)
    assert issuer.machine.refused > 1000
    assert issuer.machine.failure == ""
    world.put_jobs("issuer 1", 10)
    world.check()
    world.close()


def test_contents_keep_their_values():
    for frames in ((), (b"",), (b"a", b"", b"\0" * 1000)):
        assert unpack_content(pack_content(frames)) == frames
    with pytest.raises(DecodeError):
        unpack_content(pack_content((b"a",)) + b"bb")


def test_the_longest_lists_that_a_node_sends_are_accepted():
    longest, _ = wire.batches(range(1, wire.MAX_JOBS_PER_MESSAGE + 2))
    assert list(wire.numbers_of(Cursor(wire.pack_numbers(longest)))) == longest
    first, *contents = wire.encode_jobs(GROUP, 1, b"queue", False, [wire.Assignment(job, 0, b"") for job in longest])
    assert [job.number for job in wire.decode_jobs(wire.open_message(first)[2], contents)[3]] == longest


def test_an_answer_that_is_cut_takes_no_job_from_a_worker():
    """A worker with many tasks has more jobs than one message can name."""
    world = World(1, issuers=1, workers=1)
    issuer, worker = world.start("issuer 0"), world.start("worker 0")
    jobs = issuer.section.issuer
    numbers = [issuer.machine.put(GROUP, pack_content(()), 0, 3, 0.0) for _ in range(wire.MAX_JOBS_PER_MESSAGE + 100)]
    for request in range(2):
        jobs.want(worker.member.peer, request, wire.MAX_JOBS_PER_MESSAGE, 5000, False, 0.0)
    assert jobs.waiting == 0
    jobs.held(worker.member.peer, 1 << 30, numbers[: wire.MAX_JOBS_PER_MESSAGE], 0.0)
    assert jobs.waiting == 0
    jobs.held(worker.member.peer, 1 << 30, numbers[:-200], 0.0)
    assert jobs.waiting == 200
    world.close()
