"""Jobs: a worker serves no stranger, and an issuer gives a stranger neither its jobs nor their list."""

import pytest

import zyre
from tests.cli.command import run
from tests.support.computers import overhear

ADVICE = "is here but not paired; run `zyre pair` on both"


def work(lan, node, group="RENDER", **options):
    """Let a node do jobs. Returns the list of their texts."""
    done, jobs = [], node.jobs(group, **options)
    lan.spawn(lambda: jobs.work(lambda job: done.append(job.text) or node.name))
    return done


@pytest.mark.parametrize("groups", [[], ["RENDER"]], ids=["hidden", "joined by the program"])
def test_no_job_passes_to_or_from_a_stranger(lan, groups):
    mine, eve = lan.node("mine", groups=groups), lan.node("eve", paired=False, open=True)
    mine.function(name="other", open=True)(lambda: None)  # with an open item, the messages of strangers reach services
    heard, taken = overhear(lan, eve), work(lan, eve)
    ticket = mine.jobs("RENDER").put("my scene")
    with pytest.raises(zyre.Timeout, match=f"'eve' {ADVICE}"):
        ticket.result(timeout=10)
    assert eve.jobs("RENDER").list_all() == []
    assert not eve.jobs("RENDER").cancel(ticket.id)
    assert taken == []
    assert b"my scene" not in heard
    assert (b"RENDER" in heard) == bool(groups)

    done = work(lan, mine, "PRINT")
    with pytest.raises(zyre.Timeout):
        eve.jobs("PRINT").put("his page").result(timeout=10)
    assert done == []


@pytest.mark.parametrize("is_late", [False, True])
def test_strangers_work_together_if_both_open_the_group(lan, is_late):
    issuer, worker = lan.node("issuer", groups=["RENDER"]), lan.node("worker", paired=False)
    work(lan, worker, open=True)
    closed = work(lan, worker, "PRINT")
    if is_late:
        issuer.jobs("RENDER")
        lan.settle()
    assert issuer.jobs("RENDER", open=True).put("scene").result(timeout=10).text == "worker"
    with pytest.raises(zyre.Timeout):
        issuer.jobs("PRINT", open=True).put("page").result(timeout=10)
    assert closed == []


def test_a_friend_gets_just_its_group(lan):
    worker, bob = lan.node("worker"), lan.node("bob", paired_for=["RENDER"])
    work(lan, worker)
    closed = work(lan, worker, "PRINT")
    assert bob.jobs("RENDER").put("scene").result(timeout=10).text == "worker"
    with pytest.raises(zyre.Timeout):
        bob.jobs("PRINT").put("page").result(timeout=10)
    assert closed == []


def test_a_job_that_waits_makes_an_unpaired_worker_log_the_remedy(lan, caplog):
    issuer, worker = lan.node("issuer"), lan.node("worker", paired=False)
    work(lan, worker)
    ticket = issuer.jobs("RENDER").put("scene")
    lan.spawn(lambda: (lan.sleep(60), ticket.cancel()))
    with pytest.raises(zyre.JobCancelled):
        ticket.result()
    assert f"'worker' {ADVICE}" in caplog.text
    assert caplog.text.count("refused a request of 'issuer'") == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "words", [["put", "RENDER", "scene"], ["list", "RENDER", "--timeout", "2"]], ids=["put", "list"]
)
def test_commands_name_the_remedy(own, computer, port, words):
    own("worker").jobs("RENDER")
    with computer().logged_in():
        code, lines, error = run("jobs", *words, "--interface", "lo", "--port", str(port))
    assert (code, lines) == (1, [])
    assert f"'worker' {ADVICE}" in error


@pytest.mark.parametrize("first", ["issuer", "worker"])
def test_a_worker_names_an_unpaired_issuer(lan, caplog, first):
    issuer, worker = lan.node("issuer"), lan.node("worker", paired=False)
    steps = {"issuer": lambda: issuer.jobs("RENDER").put("scene"), "worker": lambda: work(lan, worker)}
    steps.pop(first)()
    lan.sleep(10)
    assert "zyre pair" not in caplog.text
    steps.popitem()[1]()
    lan.sleep(2)
    lines = [line for line in caplog.messages if "'issuer'" in line and "zyre pair" in line]
    assert len(lines) == 1
    heard = overhear(lan, issuer)
    lan.sleep(60)
    assert b"jobs" not in heard


def test_a_worker_with_a_paired_issuer_names_no_stranger(lan, caplog):
    issuer, worker, eve = lan.node("issuer"), lan.node("worker"), lan.node("eve", paired=False)
    eve.jobs("HIS")
    work(lan, worker)
    issuer.jobs("RENDER").put("scene").result(timeout=10)
    lan.sleep(10)
    assert "zyre pair" not in caplog.text


@pytest.mark.slow
def test_put_ends_beside_an_open_stranger(home, stranger, port):
    stranger("worker", open=True).jobs("RENDER")
    code, _, error = run("jobs", "put", "RENDER", "scene", "--interface", "lo", "--port", str(port))
    assert (code, f"has a worker in RENDER. 'worker' {ADVICE}" in error) == (1, True)


def square(x: int) -> int:
    return x * x


def negate(x: int) -> int:
    return -x


def test_strangers_take_no_part_even_if_the_function_is_open(lan):
    mine, eve, calls = lan.node("mine"), lan.node("eve", paired=False, open=True), []
    mine.function(lambda x: calls.append(x), name="square", open=True)
    eve.function(lambda x: calls.append(x), name="negate")
    heard = overhear(lan, eve)
    for ticket in (mine.jobs(negate).put(987654), eve.jobs(square).put(1)):
        with pytest.raises(zyre.Timeout):
            ticket.result(20)
    with pytest.raises(zyre.Timeout):
        eve.jobs(square, peer="mine").put(1)
    with pytest.raises(zyre.Timeout, match="not paired"):
        mine.jobs(negate, peer="eve").put(987654)
    assert (calls, b"987654" in heard) == ([], False)


def test_a_friend_gets_the_jobs_of_its_function_but_no_keeper(lan):
    worker, bob = lan.node("worker"), lan.node("bob", paired_for=["square"])
    worker.function(square)
    worker.function(negate)
    assert bob.jobs(square).put(3).result(30) == 9
    with pytest.raises(zyre.Timeout):
        bob.jobs(negate).put(1).result(20)
    with pytest.raises(zyre.Timeout):
        bob.jobs(square, peer="worker").put(3)
