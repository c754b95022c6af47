"""Jobs that crash their workers, on a simulated network."""

import pytest

from zyre.jobs import JobFailed


class Farm:
    """Workers that die of the job "huge" after half a second. Any other job takes two seconds."""

    def __init__(self, lan, workers, groups=("PHOTOS",)):
        self.lan, self.deaths = lan, []
        self.groups = groups
        for _ in range(workers):
            self.add()

    def add(self):
        node = self.lan.node("worker")
        for group in self.groups:
            self.lan.spawn(node.jobs(group).work, lambda job: self._convert(node, job), on=node)
        return node

    def _convert(self, node, job):
        self.lan.sleep(0.5 if job.text == "huge" else 2)
        if job.text == "huge":
            self.deaths.append(node)
            self.lan.sleep(1e6)

    def run(self, seconds, replaces=False):
        """Let time pass, and return the times at which workers were killed."""
        times = []
        for _ in range(seconds * 10):
            self.lan.run_for(0.1)
            while self.deaths:
                self.lan.kill(self.deaths.pop())
                times.append(self.lan.now)
                if replaces:
                    self.add()
        return times


def test_each_crash_costs_a_try_with_the_usual_delay(lan):
    jobs, farm = lan.node("desk").jobs("PHOTOS"), Farm(lan, 4)
    lan.settle()
    huge = jobs.put("huge", tries=3)
    first, second, third = farm.run(20)
    assert (second - first > 1.4, third - second > 2.4) == (True, True)
    with pytest.raises(JobFailed, match="the worker worker has crashed"):
        huge.result(0)
    jobs.put("small").result(5)


@pytest.mark.parametrize(
    ("other_issuer", "other_group"),
    [(False, "PHOTOS"), (True, "PHOTOS"), (False, "FILMS"), (True, "FILMS")],
)
def test_jobs_that_only_shared_the_worker_do_not_fail(lan, other_issuer, other_group):
    desk = lan.node("desk")
    others = (lan.node("other") if other_issuer else desk).jobs(other_group)
    farm = Farm(lan, 1, ["PHOTOS", other_group, other_group])
    jobs = desk.jobs("PHOTOS")
    lan.run_for(3)
    harmless = [others.put("small", tries=1)]
    huge = jobs.put("huge", tries=1)
    harmless += [others.put("small", tries=1) for _ in range(8)]
    assert len(farm.run(40, replaces=True)) == 2
    assert huge.info.state == "failed"
    assert {ticket.info.state for ticket in harmless} == {"done"}


def test_a_program_that_needs_two_jobs_at_once_gets_them_after_a_crash(lan):
    def work(node, seconds):
        batch = [node.jobs("PHOTOS").get() for _ in range(2)]
        lan.sleep(seconds)
        for job in batch:
            job.done()

    jobs, first = lan.node("desk").jobs("PHOTOS"), lan.node("first")
    tickets = [jobs.put("small", tries=1) for _ in range(2)]
    lan.spawn(work, first, 1e6, on=first)
    lan.run_until(lambda: jobs.count("running") == 2)
    lan.kill(first)
    lan.spawn(work, lan.node("second"), 1)
    for ticket in tickets:
        ticket.result(200)


def test_a_job_that_was_sent_to_a_dead_worker_does_not_fail(lan):
    jobs, farm = lan.node("desk").jobs("PHOTOS"), Farm(lan, 0)
    worker = farm.add()
    jobs.put("small").result(10)
    lan.run_for(1)
    lan.kill(worker)
    ticket = jobs.put("small", tries=1)
    assert ticket.info.state == "running"
    farm.add()
    ticket.result(30)


def test_a_worker_that_is_cut_off_costs_no_try(lan):
    desk = lan.node("desk")
    worker = Farm(lan, 0).add()
    ticket = desk.jobs("PHOTOS").put("small", tries=1)
    lan.run_until(lambda: ticket.info.state == "running")
    lan.partition([worker], [desk])
    lan.run_until(lambda: ticket.info.state != "running")
    assert ticket.info.state == "waiting"
    lan.heal()
    ticket.result(60)
