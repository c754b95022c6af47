"""A job is a call that waits in a queue: what programs see, on a simulated network."""

import itertools
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

import zyre
from zyre.jobs import JobCancelled, JobFailed


@dataclass
class Size:
    width: int
    height: int = 480


def square(x: int) -> int:
    return x * x


def turn(size: Size) -> Size:
    return Size(size.height, size.width)


@pytest.fixture(params=["own queue", "kept queue"])
def queue(request, lan):
    """Like ``node.jobs``. The queue is in the calling node, or in one that has no code for jobs."""
    node = lan.node("issuer")
    if request.param == "own queue":
        return node.jobs
    lan.node("keeper")
    return lambda function, **options: node.jobs(function, peer="keeper", **options)


def record(lan, seconds=0.0, fails=lambda x: False, name="worker", **options):
    """Offer ``square`` on a new node. Returns the list of its calls, each with its argument and time."""
    calls = []

    @lan.node(name).function(**options)
    def square(x: int) -> int:
        calls.append((x, lan.now))
        lan.sleep(seconds)
        if fails(x):
            raise OSError("no luck")
        return x * x

    return calls


def test_a_job_waits_for_a_worker_and_has_a_typed_result(lan, queue):
    ticket = queue(turn).put(Size(640))
    with pytest.raises(zyre.JobTimeout, match="offers the function 'turn'"):
        ticket.result(30)
    assert (ticket.info.state, ticket.finished) == ("waiting", False)
    assert "no worker that offers the function 'turn'" in ticket.info.reason
    lan.node("worker").function(turn)
    assert ticket.result(30) == Size(480, 640)
    assert (ticket.info.worker, ticket.info.reason, ticket.finished) == ("worker", "", True)
    assert queue(turn).ticket(ticket.id).result(0) == Size(480, 640)


def test_a_node_does_its_own_jobs(lan):
    node = lan.node("alone")
    node.function(square, name="other")
    assert node.jobs(square).put(3).result(10) == 9


def test_jobs_and_calls_share_at_once(lan):
    calls, issuer = record(lan, 10.0, at_once=2), lan.node("issuer")
    lan.spawn(issuer.remote(square, timeout=60), 9)
    lan.run_until(lambda: calls)
    assert list(issuer.jobs(square).map(range(5))) == [0, 1, 4, 9, 16]
    times = [time for _, time in calls]
    assert all(later - earlier >= 10 for earlier, later in zip(times, times[2:], strict=False))
    assert times[-1] - times[0] < 25


def test_higher_priorities_come_first(lan, queue):
    tickets = [queue(square, priority=priority).put(priority) for priority in (1, 3, 2)]
    calls = record(lan, 1.0, at_once=1)
    assert [ticket.result(30) for ticket in tickets] == [1, 9, 4]
    assert [x for x, _ in calls] == [3, 2, 1]


def test_an_exception_is_retried_but_wrong_arguments_are_not(lan, queue):
    def square(x: str) -> int: ...

    calls = record(lan, fails=lambda x: len(calls) <= 2)
    wrong = queue(square).put("three")
    with pytest.raises(JobFailed, match="wrong arguments: x"):
        wrong.result(30)
    assert wrong.info.tries == 1

    ticket = queue(globals()["square"], tries=2).put(3)
    with pytest.raises(JobFailed, match="OSError: no luck"):
        ticket.result(30)
    assert ticket.retry()
    assert (ticket.result(30), len(calls)) == (9, 3)


def test_another_worker_gets_the_job_of_a_crashed_one(lan, queue):
    first, begun = lan.node("first"), []
    first.function(lambda x: begun.append(x) or lan.sleep(1000), name="square")
    ticket = queue(square).put(4)
    lan.run_until(lambda: begun)
    record(lan)
    lan.kill(first)
    assert ticket.result(120) == 16


def test_a_cancelled_job_keeps_its_place_until_its_function_returns(lan, queue):
    calls = record(lan, 100.0, at_once=1)
    first, second = queue(square).put(1), queue(square).put(2)
    lan.run_until(lambda: calls)
    assert first.cancel()
    lan.run_for(50)
    assert second.info.state == "waiting"
    assert second.result(200) == 4


def test_an_id_finds_a_job_with_equal_arguments_after_the_stub_has_grown(queue):
    def before(scale: float, options: dict) -> None: ...
    def after(scale: float, options: dict, form: str = "pdf") -> None: ...

    first = queue(before, name="report", id="one").put(2, {"a": 1, "b": 2})
    again = queue(after, name="report", id="one")
    assert again.put(2.0, {"b": 2, "a": 1}).id == again.put(2, {"a": 1, "b": 2}, form="pdf").id == first.id
    with pytest.raises(zyre.InvalidConfig, match="other arguments"):
        again.put(2, {"a": 1, "b": 2}, form="png")
    assert first.cancel()


def test_an_id_finds_its_job_again(lan, queue):
    calls = record(lan)
    first = queue(square, id="one").put(2)
    assert first.result(30) == 4
    again = queue(square, id="one").put(x=2)
    assert (again.id, again.result(0), queue(square).ticket("one").result(0), len(calls)) == (first.id, 4, 4, 1)
    with pytest.raises(zyre.InvalidConfig, match="'one' belongs to a job with other arguments"):
        queue(square, id="one").put(3)
    unknown = queue(square).ticket("two")
    assert (unknown.info, unknown.cancel()) == (None, False)
    with pytest.raises(JobFailed, match="not listed"):
        unknown.result(10)


def test_a_delayed_job_waits_and_can_be_cancelled(lan, queue):
    calls, began = record(lan), lan.now
    ticket, other = queue(square, delay=100).put(2), queue(square, delay=50, id="other").put(3)
    assert ticket.info.state == "scheduled"
    assert other.cancel()
    assert ticket.result(200) == 4
    assert [(x, 100 <= time - began < 103) for x, time in calls] == [(2, True)]
    with pytest.raises(JobCancelled):
        other.result(1)
    assert queue(square, id="other").put(5).result(10) == 25


def test_a_periodic_job_survives_failures_and_ends_when_cancelled(lan, queue):
    lan.allow(OSError)
    calls = record(lan, fails=lambda x: len(calls) == 2)
    lan.settle()
    ticket = queue(square, every=20, tries=1).put(2)
    assert queue(square, every=20, tries=1).put(2).id == ticket.id
    lan.run_for(70)
    assert [round((time - calls[0][1]) / 5) for _, time in calls] == [0, 4, 8, 12]
    assert (ticket.result(0), ticket.cancel()) == (4, True)
    lan.run_for(70)
    assert len(calls) == 4


def test_the_runs_of_a_periodic_job_do_not_overlap(lan):
    calls = record(lan, 25.0)
    lan.settle()
    lan.node("issuer").jobs(square, every=10).put(2)
    lan.run_for(70)
    assert [round((time - calls[0][1]) / 10) for _, time in calls] == [0, 3, 6]


def test_a_periodic_job_does_not_hold_up_the_end(lan):
    record(lan)
    issuer = lan.node("issuer")
    issuer.jobs(square, every=1000).put(2).result(30)
    began = lan.now
    issuer.stop()
    assert lan.now - began < 5


def test_map_keeps_the_order_and_reads_few_items_ahead(lan, queue):
    for name in ("first", "second"):
        lan.node(name).function(lambda x: lan.sleep(x % 3) or x * x, name="square")
    items = itertools.count()
    results = queue(square).map(items)
    assert list(itertools.islice(results, 20)) == [x * x for x in range(20)]
    results.close()
    assert next(items) < 200


def test_map_keeps_many_workers_busy(lan):
    calls = [record(lan, 100.0, name=f"worker {number}", at_once=30) for number in range(2)]
    began = lan.now
    assert sum(lan.node("issuer").jobs(square).map([1] * 60)) == 60
    assert (sum(map(len, calls)), lan.now - began < 150) == (60, True)


def test_a_failed_map_cancels_its_other_jobs(lan):
    calls, issuer = record(lan, 1.0, fails=lambda x: x == 1, at_once=1), lan.node("issuer")
    with pytest.raises(JobFailed):
        list(issuer.jobs(square, tries=1).map(range(10)))
    lan.run_for(30)
    assert len(calls) <= 3


def test_map_with_an_id_repeats_only_the_failed_jobs(lan, queue):
    bad = {2}
    calls = record(lan, fails=bad.__contains__)
    with pytest.raises(JobFailed):
        list(queue(square, id="all", tries=1).map(range(5)))
    bad.clear()
    assert list(queue(square, id="all").map(range(5))) == [0, 1, 4, 9, 16]
    assert sorted(x for x, _ in calls) == [0, 1, 2, 2, 3, 4]


def test_a_job_may_wait_for_jobs_of_its_own_function(lan):
    worker = lan.node("worker")

    @worker.function
    def depth(n: int) -> int:
        return n and 1 + worker.jobs(depth).put(n - 1).result()

    assert lan.node("issuer").jobs(depth).put(12).result(100) == 12
    worker.function(depth, at_once=1, replace=True)
    with pytest.raises(JobFailed, match="without at_once"):
        worker.jobs(depth).put(1).result(100)


def test_clients_share_the_queue_of_a_keeper(lan):
    clients = [lan.node("first"), lan.node("second")]
    first, second = (client.jobs(square, peer="keeper") for client in clients)
    with pytest.raises(zyre.Timeout, match="'keeper', which keeps the queue, is not here"):
        first.put(1)
    keeper = lan.node("keeper")
    ticket = first.put(7)
    lan.partition([keeper], clients)
    with pytest.raises(zyre.JobTimeout):
        second.ticket(ticket.id).result(60)
    calls = record(lan)
    lan.heal()
    assert (second.ticket(ticket.id).result(60), ticket.result(60), len(calls)) == (49, 49, 1)


def test_a_keeper_puts_each_job_once_although_its_link_breaks(lan):
    client, keeper, calls = lan.node("client"), lan.node("keeper"), record(lan, 0.3, at_once=1)

    def break_link():
        for seconds in (0.1, 0.7, 3, 0.01, 40, 1, 12):
            lan.sleep(0.9)
            lan.partition([client], [keeper])
            lan.sleep(seconds)
            lan.heal()

    lan.spawn(break_link)
    jobs = client.jobs(square, peer="keeper", timeout=100)
    assert [jobs.put(x).result(200) for x in range(40)] == [x * x for x in range(40)]
    assert [x for x, _ in calls] == list(range(40))


def test_a_worker_sends_and_starts_nothing_before_a_job_exists(lan):
    worker, issuer = lan.node("worker"), lan.node("issuer")
    worker.function(square)
    jobs = issuer.jobs(square)
    lan.run_for(30)
    assert ("jobs" in worker._node_runtime.services, worker.groups) == (False, frozenset())
    assert jobs.put(2).result(10) == 4


def lines() -> Iterator[str]: ...


@pytest.mark.parametrize(
    ("queue", "options", "text"),
    [
        (lines, {}, "has one result"),
        (square, {"every": 0}, "every is 0"),
        (square, {"delay": float("inf")}, "delay"),
        (square, {"id": 5}, "must be a str"),
        (square, {"tries": 0}, "tries="),
        (square, {"timeout": 3}, "ticket.result"),
        (square, {"open": True}, "cannot be open"),
        ("RENDER", {"delay": 3}, "takes no delay="),
    ],
)
def test_wrong_options_are_refused(lan, queue, options, text):
    with pytest.raises(zyre.UsageError, match=text):
        lan.node("issuer").jobs(queue, **options)
