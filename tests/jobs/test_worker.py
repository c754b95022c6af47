"""The state machine of a worker, without a node."""

from zyre.identity import PeerId
from zyre.jobs import wire
from zyre.jobs.wire import Assignment
from zyre.jobs.worker import Worker

ANN, BEN = PeerId("A" * 32), PeerId("B" * 32)
QUEUE = b"queue"


def begin():
    """A worker with the jobs 1 and 2 of both issuers, and its messages: receiver, kind, group, cursor, frames."""
    sent = []
    worker = Worker("RENDER", QUEUE, lambda peer, frames: sent.append((peer, *wire.open_message(frames[0]), frames)))
    for issuer in (ANN, BEN):
        worker.member_here(issuer, "issuer", QUEUE)
        worker.assign(issuer, 0, QUEUE, False, [Assignment(1, 0, b""), Assignment(2, 0, b"")], 10.0)
    return worker, sent


def test_jobs_that_have_not_begun_are_dropped_on_request_with_their_issuer_and_after_a_tenth_of_a_second():
    worker, _ = begin()
    worker.cancel(ANN, [1])
    assert [(task.peer, task.number) for task in worker._queue] == [(ANN, 2), (BEN, 1), (BEN, 2)]
    worker.member_left(BEN, 10.0)
    worker.handle_timeout(10.09)
    assert [task.peer for task in worker._queue] == [ANN]
    worker.handle_timeout(10.1)
    assert not worker.has_jobs


def test_a_worker_asks_the_next_issuer_after_two_seconds_without_an_answer():
    worker, sent = begin()
    worker.wait(5, 10.0)
    for issuer in (ANN, BEN):
        worker.offer(issuer, 10.0)
    for now, asked in ((11.9, ANN), (12.0, BEN)):
        worker.handle_timeout(now)
        assert sent[-1][:2] == (asked, wire.WANT)


def test_small_results_for_one_issuer_share_a_message_and_a_cancelled_job_has_none():
    worker, sent = begin()
    worker.assign(ANN, 0, QUEUE, False, [Assignment(3, 0, b""), Assignment(4, 0, b"")], 10.0)
    tasks = [worker.take(10.0, is_waiting=False) for _ in range(6)]
    worker.cancel(BEN, [2])
    small, large = wire.pack_content([b"1"]), wire.pack_content([bytes(2000)])
    sent.clear()
    worker.finish_all([(task, large if task.number == 3 else small) for task in tasks], 10.0)
    reported = [
        (peer, [one.number for one in wire.decode_done(cursor, frames[1:])]) for peer, *_, cursor, frames in sent
    ]
    assert sorted(reported) == [(ANN, [1, 2, 4]), (ANN, [3]), (BEN, [1])]
