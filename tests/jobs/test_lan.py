"""Programs with jobs on a simulated network that splits."""

import pytest

import zyre
from zyre.jobs import JobFailed, contents


def test_a_job_of_a_worker_that_is_cut_off_is_done_by_another_one(lan):
    issuer, first, second = (lan.node(name) for name in ("issuer", "first", "second"))
    begun, seen = [], {}

    def work(node, seconds):
        for job in node.jobs("RENDER"):
            begun.append(node.name)
            lan.sleep(seconds)
            seen[node.name] = job.cancelled, job.done(node.name)

    lan.spawn(work, first, 60.0)
    lan.run_for(5.0)
    jobs = issuer.jobs("RENDER")
    ticket = jobs.put("scene")
    lan.run_until(lambda: begun == ["first"])
    lan.spawn(work, second, 1.0)
    lan.partition([first], [issuer, second])
    lan.run_until(lambda: ticket.finished)
    assert ticket.result(0).text == "second"
    lan.heal()
    lan.run_until(lambda: "first" in seen)
    assert seen == {"first": (True, False), "second": (False, True)}
    assert [info.tries for info in jobs.list()] == [2]


def poll(jobs):
    try:
        return jobs.get_nowait()
    except zyre.WouldBlock:
        return None


def test_a_program_that_polls_gets_jobs_too(lan):
    issuer, worker = lan.node("issuer").jobs("RENDER"), lan.node("worker").jobs("RENDER")
    lan.settle()
    tickets = [issuer.put(f"{number}") for number in range(3)]
    done = []
    for _ in range(20):
        lan.run_for(0.5)
        if (job := poll(worker)) is not None:
            done.append(job.text)
            job.done()
    assert done == ["0", "1", "2"]
    assert all(ticket.finished for ticket in tickets)


def test_a_job_for_a_program_that_polls_no_more_goes_to_another_one(lan):
    issuer, first, second = (lan.node(name) for name in ("issuer", "first", "second"))
    lan.settle()
    assert poll(first.jobs("RENDER")) is None
    lan.run_for(1)
    ticket = issuer.jobs("RENDER").put("scene")
    lan.run_for(0.1)
    assert ticket.info.worker == "first"
    lan.spawn(second.jobs("RENDER").work, lambda job: second.name)
    lan.run_for(5)
    assert ticket.result(0).text == "second"


def test_the_list_of_another_member_is_read_page_by_page_up_to_the_limit(lan, monkeypatch):
    monkeypatch.setattr("zyre.jobs.all_jobs._MAX_ROWS", 2)
    issuer = lan.node("issuer").jobs("RENDER")
    assert not issuer.wait_for_members(1)
    other = lan.node("other").jobs("RENDER")
    for text in "abcde":
        issuer.put(text)
    assert other.wait_for_members(1000)
    assert lan.now < 10
    assert ["".join(info.text for info in other.list_all(limit=limit)) for limit in (4, 5)] == ["abcd", "abcde"]


def test_a_new_node_lists_and_cancels_the_jobs_of_the_running_members(lan):
    issuer = lan.node("issuer").jobs("RENDER")
    tickets = [issuer.put("scene") for _ in range(1600)]
    lan.node("without jobs", groups=["RENDER"])
    lan.run_for(5)
    jobs = lan.node("script").jobs("RENDER")
    assert len(jobs.list_all()) == 1600
    began = lan.now
    jobs.list_all()
    assert lan.now - began < 0.2, "a member without jobs delays only the first list"
    assert lan.node("another script").jobs("RENDER").cancel(tickets[0].id)


@pytest.mark.parametrize("has_met", [True, False])
def test_a_list_without_the_jobs_of_a_paused_member_raises(lan, has_met):
    issuer, reader = lan.node("issuer"), lan.node("reader")
    issuer.jobs("RENDER").put("scene")
    if has_met:
        reader.jobs("RENDER")
    lan.run_for(5)
    lan.suspend(issuer, 4)
    with pytest.raises(zyre.Timeout, match=r"issuer.*incomplete"):
        reader.jobs("RENDER").list_all(timeout=2)
    assert len(reader.jobs("RENDER").list_all()) == 1


def test_a_list_raises_if_a_member_is_lost_meanwhile(lan):
    issuer, jobs = lan.node("issuer"), lan.node("reader").jobs("RENDER")
    issuer.jobs("RENDER").put("scene")
    lan.run_for(5)
    lan.kill(issuer)
    with pytest.raises(zyre.PeerGone, match="issuer"):
        jobs.list_all()
    assert jobs.list_all() == []


def test_a_job_that_waits_for_another_one_keeps_its_timeout(lan):
    node = lan.node("alone")
    lan.spawn(node.jobs("RENDER").work, lambda job: node.jobs("PRINT").put().result(2.5))
    with pytest.raises(JobFailed, match=r"after 2\.5 s: no other node is in the group 'PRINT'; start a worker"):
        node.jobs("RENDER").put(tries=1).result(2.6)


def test_a_job_and_its_result_may_reach_the_limit(lan, monkeypatch):
    monkeypatch.setattr(contents, "MAX_BYTES", 8 << 20)
    jobs = lan.node("alone").jobs("RENDER")
    largest = bytes((8 << 20) - 9)  # the number of frames, and the size and form of this one count, too
    ticket, job = jobs.put(largest), jobs.get(1)
    for call in (jobs.put, job.done):
        with pytest.raises(zyre.InvalidConfig, match="at most 8 MiB"):
            call(largest + b"!")
    job.done(*job.content)
    assert ticket.result(1).content == (largest,)
