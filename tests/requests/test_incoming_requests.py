from hypothesis import given
from hypothesis import strategies as st

from zyre.config import Limits
from zyre.identity import PeerId
from zyre.requests.incoming_requests import Job, Service, Serving
from zyre.requests.values import Request
from zyre.requests.wire import Ask, Fault, Reason

PEERS = [PeerId(bytes([number]) * 16) for number in range(5)]


class Rig:
    """A Serving with services and a fixed clock."""

    def __init__(self, limits=None, **at_once):
        self.now = 100.0
        self.serving = Serving(limits or Limits())
        for name, most in (at_once or {"add": None}).items():
            self.serving.offer(Service(name, lambda request: None, None, most, name.startswith("async")))

    def ask(self, id=1, peer=PEERS[0], service="add", content=(), left=5):
        request = Request(peer, "bob", service, None, content, self.now + left, lambda: self.now)
        return self.serving.on_ask(request, Ask(id, left, service))

    def job(self, **arguments):
        job = self.ask(**arguments)
        assert isinstance(job, Job), job
        return job

    def fault(self, **arguments):
        fault = self.ask(**arguments)
        assert isinstance(fault, Fault), fault
        return fault

    def next(self, in_loop=False):
        return self.serving.next_job(in_loop=in_loop)


def test_in_order_of_arrival():
    rig = Rig()
    jobs = [rig.job(id=number) for number in range(3)]
    assert [rig.next(), rig.next(), rig.next(), rig.next()] == [*jobs, None]
    for job in jobs:
        rig.serving.done(job)
        rig.serving.done(job)
    assert len(rig.serving) == 0


def test_an_unknown_name():
    assert Rig().fault(id=9, service="none") == Fault(9, Reason.UNKNOWN)


def test_a_duplicate_request_is_ignored():
    rig = Rig()
    rig.job()
    assert rig.ask() is None


def test_each_limit_has_its_own_message():
    rig = Rig(Limits(service_requests=4, service_requests_of_peer=2, service_bytes=10))
    held = rig.job(id=1, content=(b"12345", b"67890"))
    assert "bytes" in rig.fault(id=2, content=(b"1",)).text
    rig.job(id=2)
    assert "from this node" in rig.fault(id=3).text
    rig.job(id=1, peer=PEERS[1])
    rig.job(id=1, peer=PEERS[2])
    fault = rig.fault(id=1, peer=PEERS[3])
    assert (fault.reason, fault.text) == (Reason.BUSY, "is at its limit of open requests")
    rig.serving.done(held)
    rig.job(id=1, peer=PEERS[3], content=(b"1234567890",))


def test_a_single_request_may_exceed_the_limit_of_bytes():
    rig = Rig(Limits(service_bytes=10))
    held = rig.job(id=1, content=(b"12345678901",))
    assert "bytes" in rig.fault(id=2, content=(b"1",)).text
    rig.serving.done(held)
    rig.job(id=2, content=(b"1",))
    assert "bytes" in rig.fault(id=3, content=(b"12345678901",)).text


def test_a_full_service_does_not_block_others():
    rig = Rig(one=1, add=None)
    first, second, other = rig.job(id=1, service="one"), rig.job(id=2, service="one"), rig.job(id=3)
    assert [rig.next(), rig.next(), rig.next()] == [first, other, None]
    rig.serving.done(first)
    assert rig.next() is second


def test_coroutine_functions_wait_for_the_loop():
    rig = Rig(async_add=None, add=None)
    in_loop, plain = rig.job(id=1, service="async_add"), rig.job(id=2)
    assert [rig.next(), rig.next()] == [plain, None]
    assert [rig.next(in_loop=True), rig.next(in_loop=True)] == [in_loop, None]


def test_cancelled_and_expired_requests_are_not_started():
    rig = Rig()
    rig.job(id=1, left=1)
    cancelled, last = rig.job(id=2), rig.job(id=3)
    rig.now += 2
    assert rig.serving.on_cancel(PEERS[0], 2) == []
    assert rig.serving.on_cancel(PEERS[0], 77) == []
    assert rig.next() is last
    assert (cancelled.request.cancelled, rig.serving.expired, len(rig.serving)) == (True, 1, 1)
    assert last.request.time_left == 3


def test_running_jobs_are_cancelled_when_the_caller_leaves():
    rig = Rig()
    running, waiting, others = rig.job(id=1), rig.job(id=2), rig.job(id=1, peer=PEERS[1])
    assert rig.next() is running
    assert rig.serving.on_gone(PEERS[0]) == [running]
    assert rig.serving.on_gone(PEERS[4]) == []
    assert [job.request.cancelled for job in (running, waiting, others)] == [True, True, False]
    assert rig.next() is others
    assert rig.serving.stop() == [running, others]


STEPS = st.lists(
    st.tuples(st.sampled_from(["ask", "next", "done", "cancel", "gone", "time"]), st.integers(0, 4), st.integers(0, 9)),
    max_size=60,
)


@given(STEPS)
def test_counters_match_the_jobs(steps):
    """No sequence of inputs loses a slot or assigns it twice."""
    rig = Rig(Limits(service_requests=6, service_requests_of_peer=3, service_bytes=20), one=1, add=None)
    running = []
    actions = {
        "ask": lambda peer, id: rig.ask(id, PEERS[peer], "one" if id % 2 else "add", (b"x" * id,), 1 + id),
        "next": lambda *_: running.append(job) if (job := rig.next()) else None,
        "done": lambda *_: rig.serving.done(running.pop(0)) if running else None,
        "cancel": lambda peer, id: rig.serving.on_cancel(PEERS[peer], id),
        "gone": lambda peer, id: rig.serving.on_gone(PEERS[peer]),
        "time": lambda *_: setattr(rig, "now", rig.now + 0.7),
    }
    for what, peer, id in steps:
        actions[what](peer, id)
        jobs = rig.serving._jobs.values()
        assert rig.serving._size_bytes == sum(job.size_bytes for job in jobs) <= 20
        for queue in rig.serving.queues.values():
            own = {job for job in jobs if job.queue is queue}
            assert own == {*queue.waiting, *queue.running}
            assert sum(queue.of_peer.values()) == len(own) <= 6
            assert max(queue.of_peer.values(), default=0) <= 3
            assert queue.size_bytes == sum(job.size_bytes for job in own)
        assert rig.serving.running == set(running)
        assert len(rig.serving.queues["one"].running) <= 1
